/**
 * The transfer of the leadership that this server has begun, for an operator or for the planner.
 *
 * Invariant: writes wait during the last phase of a transfer. So after a failed transfer, the
 * membership planner has to wait before it tries again, longer each time.
 */

import { Backoff } from '../../base/backoff.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import type { Outcome } from '../../base/outcome.ts';
import type { MemberId, Term } from '../../raft/types.ts';
import type { PartDeps } from '../../replica/part-deps.ts';

/** How long a leadership transfer may take, milliseconds: catching up and one election. */
const transferMillisMax = 5000;

/** The backoff after the first failed leadership transfer, and the longest backoff,
 * milliseconds. */
const backoff = new Backoff(500, 30_000);

/** Receives the result of a request, once. */
export type Answer<T> = (outcome: Outcome<T>) => void;

interface Open {
  readonly ref: number;
  readonly answer: Answer<string>;
  readonly deadline: number;
}

export class LeaderTransfer {
  readonly #deps: PartDeps<'clock' | 'refs' | 'driver'>;
  #open: Open | null = null;
  #failures = 0;
  #backoffUntil = Number.NEGATIVE_INFINITY;

  constructor(deps: PartDeps<'clock' | 'refs' | 'driver'>) {
    this.#deps = deps;
  }

  get isOpen(): boolean {
    return this.#open !== null;
  }

  /** How many transfers have failed since this server was elected. */
  get failures(): number {
    return this.#failures;
  }

  /** Whether the last failed transfer is too recent for another try. */
  get isBackingOff(): boolean {
    return this.#deps.clock.monotonicMillis() < this.#backoffUntil;
  }

  /** Starts a transfer of the leadership to member `to`. `answer` is called once another server
   * leads, or the transfer has failed.
   * @param isForced whether the transfer may drop entries that are not committed */
  begin(to: MemberId, answer: Answer<string>, isForced = false): void {
    if (this.#open !== null) return answer({ ok: false, error: underWay });
    const { clock, refs, driver } = this.#deps;
    const ref = refs.next();
    this.#open = { ref, answer, deadline: clock.monotonicMillis() + transferMillisMax };
    driver.input({ type: 'transfer', ref, to, ...(isForced && { isForced }) });
  }

  /** Forgets earlier failures and the backoff. Called when this server is elected. */
  restart(): void {
    this.#failures = 0;
    this.#backoffUntil = Number.NEGATIVE_INFINITY;
  }

  /** Ends the transfer in progress, if any, with success. Called when another server leads. */
  succeeded(name: string, term: Term): void {
    this.#end({ ok: true, value: leadsNow(name, term) });
  }

  /**
   * Handles a request that the Raft core has rejected.
   * @returns whether the request was the transfer in progress, which then fails
   */
  rejected(ref: number, error: ErrorInfo): boolean {
    if (this.#open?.ref !== ref) return false;
    this.fail(error);
    return true;
  }

  /** Fails the transfer in progress if its deadline has passed. Called once per Raft tick. */
  ticked(nowMillis: number): void {
    if (this.#open !== null && this.#open.deadline <= nowMillis) this.fail(tooSlow);
  }

  /** Ends the transfer in progress, if any, with an error, and starts the backoff. */
  fail(error: ErrorInfo): void {
    if (this.#open === null) return;
    this.#failures += 1;
    this.#backoffUntil = this.#deps.clock.monotonicMillis() + backoff.after(this.#failures);
    this.#end({ ok: false, error });
  }

  #end(outcome: Outcome<string>): void {
    const open = this.#open;
    this.#open = null;
    open?.answer(outcome);
  }
}

/** The message for operators after a successful leadership transfer. Every server uses this
 * text. */
export function leadsNow(name: string, term: Term): string {
  return `${name} is the leader now, in term ${term}`;
}

const underWay: ErrorInfo = {
  code: 'CHANGE_IN_PROGRESS',
  message: 'a leadership transfer is in progress',
};

const tooSlow: ErrorInfo = {
  code: 'TIMEOUT',
  message: `no other member became the leader within ${transferMillisMax} ms; see "quorate status"`,
};
