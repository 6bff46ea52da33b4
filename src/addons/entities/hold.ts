/**
 * The hold of a transaction on an entity that has written for it. The entity keeps its steps in
 * memory, can undo each, and serves no other transaction meanwhile.
 *
 * Invariants: a call runs on exactly the steps that its caller knows, so it never builds on a call
 * that has timed out, or whose caller has thrown. A hold ends only when its steps can no longer be
 * stored: after a final notice, a write of the shard's guard, or the loss of the shard.
 */

import type { Timer } from '../../core/base/clock.ts';
import type { Activation } from './activation.ts';
import type { Notice, Outcome, Transaction } from './protocol.ts';
import type { Reservation } from './result-leases.ts';
import type { Run } from './run.ts';

/** How long a transaction that still runs may hold an entity for which others wait, milliseconds:
 * the default time limit of their calls. */
const contestedMillisMax = 30_000;

/** A step, as its own entity remembers it. */
export interface Taken {
  readonly id: string;
  /** The caller and the number of its call. */
  readonly call: string;
  readonly run: Run;
  readonly outcome: Outcome & { readonly result: Uint8Array };
  /** For a call with an idempotency key: its name, and the room for its result. */
  readonly keyed: { readonly name: string; readonly reservation: Reservation } | undefined;
}

/** The hold of each entity that has one. */
export const holds = new WeakMap<Activation, Hold>();

/** The hold of one transaction on one entity. Begin and change it only under the entity's lock. */
export class Hold {
  readonly transaction: string;
  readonly origin: Transaction['origin'];
  readonly steps: Taken[] = [];
  /** Resolves when the hold has ended. */
  readonly ended: Promise<void>;
  readonly #entity: Activation;
  readonly #holdMillis: number;
  readonly #beganAt: number;
  readonly #end = Promise.withResolvers<Pick<Notice, 'state' | 'lastStep'>>();
  /** The earliest alarm of any step, also of an undone one, which may be stored all the same. */
  #alarmAt = Number.POSITIVE_INFINITY;
  #timer: Timer | undefined;

  constructor(entity: Activation, { id, origin, holdMillis }: Transaction) {
    this.transaction = id;
    this.origin = origin;
    this.#entity = entity;
    this.#holdMillis = holdMillis;
    this.#beganAt = entity.deps.core.clock.monotonicMillis();
    this.ended = this.#last();
  }

  get ageMillis(): number {
    return Math.round(this.#entity.deps.core.clock.monotonicMillis() - this.#beganAt);
  }

  add(step: Taken): void {
    this.steps.push(step);
    this.#alarmAt = Math.min(this.#alarmAt, step.run.draft.alarmAt);
    this.#prolong();
  }

  /** Undoes the steps after this one; undefined: all. @returns false if there is no such step */
  backTo(step: string | undefined): boolean {
    const kept = this.steps.findIndex(({ id }) => id === step) + 1;
    if (step !== undefined && kept === 0) return false;
    for (const { run, keyed } of this.steps.splice(kept).reverse()) {
      run.draft.undo();
      this.#entity.unload();
      if (keyed === undefined) continue;
      keyed.reservation.settle(false);
      // The commit may have failed because the lease of that result is gone.
      this.#entity.deps.results.reset();
    }
    return true;
  }

  hear(notice: Notice): void {
    if (notice.state !== 'running') return this.#end.resolve(notice);
    if (this.ageMillis < contestedMillisMax || !this.#entity.lock.isWantedByOthers) this.#prolong();
  }

  /** Ends the hold without a word of its transaction. */
  giveUp(): void {
    this.#end.resolve({ state: 'unknown' });
  }

  #prolong(): void {
    this.#timer?.cancel();
    this.#timer = this.#entity.deps.core.clock.after(this.#holdMillis, () => this.giveUp());
  }

  async #last(): Promise<void> {
    const entity = this.#entity;
    using _kept = entity.keep();
    holds.set(entity, this);
    entity.lock.holdFor(this.transaction);
    const { state, lastStep } = await this.#end.promise;
    using _turn = await entity.lock.take(this.transaction);
    this.#timer?.cancel();
    // The outermost host does not know the calls of a step whose reply has not reached it.
    if (state === 'undone') for (const { run } of this.steps) void run.branch?.tell(state);
    if (state === 'unknown') await entity.shard.changeGuard();
    if (state === 'unknown' || !this.backTo(lastStep)) entity.drop();
    holds.delete(entity);
    entity.lock.holdFor(null);
    // Only now would a read of the index find the alarm.
    entity.shard.onAlarm(this.#alarmAt);
  }
}
