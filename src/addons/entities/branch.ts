/**
 * The calls of one run, as a part of its transaction. Those calls store nothing. They return steps,
 * which the branch gathers for the outermost host, and whose entities it keeps held by notices.
 *
 * Invariant: the gathered steps of an entity form one chain, or the transaction runs again.
 */

import { Backoff } from '../../core/base/backoff.ts';
import type { Timer } from '../../core/base/clock.ts';
import type { Change, Condition } from './changes.ts';
import type { EntityRun } from './entity-view-shapes.ts';
import type { HostDeps } from './host-deps.ts';
import type { Notice, Outcome, Part, Repeat, Transaction } from './protocol.ts';

/** The pauses between the notices that a transaction still runs, milliseconds. Their replies find
 * the deadlocks of held entities. The longest is half of the shortest `ttlMillis`. */
const beats = new Backoff(100, 500);

type Callee = EntityRun['awaits'][number];

/** What the calls of one run have done. */
export class Branch {
  parts: Part[] = [];
  /** Set when the whole transaction must run again, whatever the method returns. */
  repeat: Repeat | null = null;
  /** Whether a call has failed only because the program stops. The next owner repeats the run. */
  isCut = false;
  /** Whether a call has failed because it, or one of its own calls, has crashed hosts. */
  isHeldBack = false;
  /** For how long at least one call has been under way, milliseconds. */
  awaitedMillis = 0;
  readonly #transaction: Transaction;
  readonly #deps: HostDeps;
  readonly #known: Record<string, string>;
  /** What waits for each held entity, by its address. */
  readonly #waiting = new Map<string, readonly string[]>();
  readonly #stop = new AbortController();
  /** The calls that are under way, by their ends. */
  readonly #open = new Map<Promise<unknown>, Callee>();
  #lastCall: Promise<unknown> = Promise.resolve();
  #awaitsSince = 0;
  #beat: Timer | undefined;
  #isClosed = false;

  constructor(transaction: Transaction, deps: HostDeps) {
    this.#transaction = transaction;
    this.#deps = deps;
    this.#known = { ...transaction.known };
  }

  /** The transaction, as the next call must see it. */
  get transaction(): Transaction {
    return { ...this.#transaction, known: this.#known };
  }

  /** Aborted when the outcomes of the calls no longer matter. */
  get stopped(): AbortSignal {
    return this.#stop.signal;
  }

  /** What waits for the entities that this branch holds. */
  get waiting(): string[] {
    return [...this.#waiting.values()].flat();
  }

  /** The calls that are under way. */
  get awaited(): Callee[] {
    return [...this.#open.values()];
  }

  /** Whether a call has written something that is still to be stored. */
  get hasWritten(): boolean {
    return this.parts.some(({ step }) => step !== undefined);
  }

  get changes(): Change[] {
    return this.parts.flatMap(({ step }) => step?.changes ?? []);
  }

  /** What must hold before anybody learns the outcome. That includes the fences of undone steps,
   * because the method may have used their results. */
  get conditions(): Condition[] {
    return this.parts.flatMap(({ fence, step }) => [fence ?? [], step?.guard ?? []].flat());
  }

  /** Makes a call, which the run waits for even if its method does not. */
  call<Result>(callee: Callee, make: () => Promise<Result>): Promise<Result> {
    const result = this.#transaction.isSerial ? this.#lastCall.then(make) : make();
    const { clock } = this.#deps.core;
    if (this.#open.size === 0) this.#awaitsSince = clock.monotonicMillis();
    const forget = (): void => {
      this.#open.delete(ended);
      if (this.#open.size === 0) this.awaitedMillis += clock.monotonicMillis() - this.#awaitsSince;
    };
    const ended: Promise<unknown> = result.then(forget, forget);
    this.#open.set(ended, callee);
    this.#lastCall = ended;
    return result;
  }

  /** Resolves when the calls that are under way have ended. */
  async settled(): Promise<void> {
    await Promise.all(this.#open.keys());
  }

  /** Gathers what a call has returned. */
  take(outcome: Outcome): void {
    this.add(outcome.parts ?? []);
    if ('repeat' in outcome) this.runAgain(outcome.repeat);
    if ('failed' in outcome && outcome.isHeldBack) this.isHeldBack = true;
  }

  add(parts: readonly Part[]): void {
    for (const part of parts) {
      const { held, step } = part;
      this.parts.push(part);
      if (step === undefined) continue;
      if (step.after !== this.#known[held.address]) this.runAgain('serially');
      this.#known[held.address] = step.id;
    }
    if (this.parts.length > 0 && this.#beat === undefined) this.#beatAfter(1);
  }

  runAgain(how: Repeat): void {
    if (this.repeat !== 'serially') this.repeat = how;
    this.stop(new Error('the method will run again, and this run stores nothing'));
  }

  /** Ends the calls that are under way, and refuses further ones. */
  stop(reason: unknown): void {
    this.#stop.abort(reason);
  }

  /** Takes all steps out of the commit. */
  undo(): void {
    this.parts = this.parts.map((part) => ({ ...part, step: undefined }));
  }

  /** Ends the notices that the transaction runs. */
  close(): void {
    this.#isClosed = true;
    this.#beat?.cancel();
  }

  /** Sends a notice to each held entity. Never rejects. */
  async tell(state: Notice['state']): Promise<void> {
    const all = new Map(this.parts.map(({ held }) => [held.owner + held.address, held]));
    const transaction = this.#transaction.id;
    const replies = all.values().map(async (held) => {
      const lastStep = state === 'stored' ? this.#known[held.address] : undefined;
      const notice = { id: held.id, transaction, state, lastStep };
      this.#waiting.set(held.address, await this.#deps.notifier.send(held, notice));
    });
    await Promise.all(replies);
  }

  #beatAfter(number: number): void {
    if (this.#isClosed) return;
    this.#beat = this.#deps.core.clock.after(beats.after(number), () => {
      void this.tell('running');
      this.#beatAfter(number + 1);
    });
  }
}
