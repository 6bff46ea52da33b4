/**
 * One call of an entity at its caller, until it has an outcome or its caller waits no longer.
 *
 * Invariant: a call that may have been stored fails only with TIMEOUT, DISCONNECTED or the reason
 * of its signal.
 */

import type { Clock, Timer } from '../../core/base/clock.ts';
import { QuorateError } from '../../core/base/errors.ts';
import { oneLine } from '../../core/base/text/one-line.ts';
import type { Failure } from '../../service/client/fleet/handlers.ts';
import { AbortWatch, abortReason } from '../../service/client/support/abort.ts';
import type { entityTakes } from './arguments.ts';
import type { Branch } from './branch.ts';
import { busyMark, type Held, keyMark, type Outcome } from './protocol.ts';
import type { CallName, Run } from './run.ts';
import type { Carrier } from './traces.ts';
import { Trail } from './trail.ts';

/** A result is kept this much longer than its caller may repeat the call, milliseconds. */
const marginMillis = 30_000;

/** What the program has asked for. */
export interface Ask {
  readonly id: string;
  readonly method: string;
  readonly argument: Uint8Array;
  readonly trace: Carrier | undefined;
  readonly options: ReturnType<typeof entityTakes.options>;
  /** One of these is aborted when the entities through which the program calls have ended. */
  readonly closed: readonly (AbortSignal | undefined)[];
}

/** The method that has made a call. */
export interface Maker {
  readonly run: Run;
  readonly name: CallName;
  /** The branch that waits for the call; null: the method has returned without awaiting it. */
  readonly branch: Branch | null;
  /** Whether the call is a part of the run's transaction. */
  readonly isNested: boolean;
}

/** The calls of one caller to one entity, which run in their order. */
export interface Line {
  readonly calls: Set<OpenCall>;
  /** The method of the first call that was sent and given up since the last outcome. */
  givenUp: string | null;
}

/** An outcome that needs no repeat of the call. */
export type Final = Exclude<Outcome, { again: unknown }>;

/** A call without an outcome. */
export class OpenCall {
  readonly ask: Ask;
  readonly maker: Maker | undefined;
  readonly once: string | null;
  readonly keepMillis: number;
  /** When the time is over, monotonic milliseconds. */
  readonly endsAt: number;
  /** Resolves with the outcome, and rejects when the caller waits no longer. */
  readonly outcome: Promise<Final>;
  readonly trail = new Trail();
  number = 0;
  line: Line | null = null;
  isOpen = true;
  /** Why the call has no outcome yet. */
  trouble: Failure = unsent;
  /** The owner that has the call now; null: no attempt is under way. */
  sentTo: Held | null = null;
  /** The first owner that has got the call and given no outcome; null: there is none. */
  silentOwner: { readonly token: number } | null = null;
  /** Whether its outcome may be in a record that a host of 0.3.0 cannot read. */
  hasTravelledWithOthers = false;
  /** Called when the caller waits no longer. */
  onStopped = (): void => {};
  readonly #subject: () => string;
  readonly #clock: Clock;
  readonly #endsAtWall: number;
  readonly #end = Promise.withResolvers<Final>();
  readonly #timer: Timer;
  readonly #watches: AbortWatch[] = [];
  #lastOwner: Held | null = null;

  /** @param subject names the entity */
  constructor(ask: Ask, maker: Maker | undefined, clock: Clock, subject: () => string) {
    const { timeoutMillis, idempotencyKey, idempotencyMillis } = ask.options;
    const isKeyed = idempotencyKey !== undefined;
    const onceMillis = isKeyed ? idempotencyMillis : (maker?.run.task.keepMillis ?? 0);
    this.ask = ask;
    this.maker = maker;
    this.once = isKeyed ? keyMark + idempotencyKey : (maker?.name.once ?? null);
    this.keepMillis = Math.max(onceMillis, timeoutMillis + marginMillis);
    this.endsAt = clock.monotonicMillis() + timeoutMillis;
    this.outcome = this.#end.promise;
    this.#subject = subject;
    this.#clock = clock;
    this.#endsAtWall = clock.wallMillis() + timeoutMillis;
    this.#timer = clock.after(timeoutMillis, () => this.giveUp());
    for (const signal of ask.closed) this.#watch(signal, (reason) => this.#closed(reason));
    this.#watch(ask.options.signal, (reason) => this.#stop(reason));
    this.#watch(maker?.branch?.stopped, (reason) => this.#stop(reason));
  }

  /** Whether an attempt may have been stored. A nested call without an outcome never is. */
  get isInDoubt(): boolean {
    return this.silentOwner !== null && !this.maker?.isNested;
  }

  /** Notes an attempt that has ended without an outcome. */
  missed(trouble: Failure, token: number): void {
    this.trouble = trouble;
    if (trouble.code === 'TIMEOUT') {
      this.silentOwner ??= { token };
      this.#lastOwner = this.sentTo;
    }
    this.sentTo = null;
    // The monotonic clock stands still while a machine is suspended, but results expire.
    if (this.#clock.wallMillis() > this.#endsAtWall + marginMillis / 2) this.giveUp();
  }

  settle(outcome: Final): void {
    if (!this.#close()) return;
    this.maker?.branch?.take(outcome);
    this.#end.resolve(outcome);
  }

  /** Fails the call with the reason why it has no outcome. */
  giveUp(): void {
    // A busy entity says so just before the time is over, and the repeat may still be on its way.
    const isBusy = this.trouble.message.startsWith(busyMark);
    if (this.sentTo !== null && !isBusy) this.trouble = unanswered;
    const { code } = this.trouble;
    const message = this.#troubleText();
    const nothing = `the call of ${this.#subject()} did nothing: ${message}`;
    this.#stop(
      this.#mayBeStored ? this.#doubt('TIMEOUT', message) : new QuorateError(code, nothing),
    );
  }

  /** Like `giveUp`, because no owner will come. If the calling method is on a shard that moves, its
   * next owner repeats it. */
  strand(): void {
    this.#cutMaker();
    this.giveUp();
  }

  /** A call without any answer may only have waited behind an earlier one, which is then named. */
  #troubleText(): string {
    const { trouble, line } = this;
    const [first] = line?.calls ?? [];
    const earlier = line?.givenUp ?? (first === this ? undefined : first?.ask.method);
    if (earlier === undefined || ![unsent, unanswered].includes(trouble)) return trouble.message;
    const call = `an earlier call of "${oneLine(earlier, 64)}" has had no answer`;
    return `${call}, and that method may still be running; ${hint}`;
  }

  get #mayBeStored(): boolean {
    return this.isInDoubt || (this.sentTo !== null && !this.maker?.isNested);
  }

  #doubt(code: 'TIMEOUT' | 'DISCONNECTED', why: string): QuorateError {
    const text = `was not confirmed; it may still take effect (${why})`;
    return new QuorateError(code, `the call of ${this.#subject()} ${text}`);
  }

  #closed(reason: unknown): void {
    this.#cutMaker();
    this.#stop(this.#mayBeStored ? this.#doubt('DISCONNECTED', (reason as Error).message) : reason);
  }

  #cutMaker(): void {
    if (this.maker?.branch && this.maker.run.scene.stopping.aborted) this.maker.branch.isCut = true;
  }

  #stop(error: unknown): void {
    if (!this.#close()) return;
    const held = this.sentTo ?? this.#lastOwner;
    // The call may hold its entity, which must learn of the transaction's end.
    if (held !== null && this.maker?.isNested) this.maker.branch?.add([{ held }]);
    this.#end.reject(error);
    this.onStopped();
  }

  #close(): boolean {
    if (!this.isOpen) return false;
    this.isOpen = false;
    this.#timer.cancel();
    this.trail.cancel();
    for (const watch of this.#watches) watch.stop();
    return true;
  }

  #watch(signal: AbortSignal | undefined, then: (reason: unknown) => void): void {
    if (signal === undefined || !this.isOpen) return;
    if (signal.aborted) then(abortReason(signal));
    else this.#watches.push(new AbortWatch(signal, () => then(abortReason(signal))));
  }
}

const hint = 'see "quorate entities show"';

/** The trouble of a call before its first attempt. */
const unsent: Failure = { code: 'OVERLOADED', message: 'its time was over before it could leave' };

/** The trouble of an attempt that has had no reply. */
export const unanswered: Failure = {
  code: 'TIMEOUT',
  message: `it has had no answer, and the method may still be running; ${hint}`,
};
