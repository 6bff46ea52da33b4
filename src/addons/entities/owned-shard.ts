/**
 * One ownership of a shard, as its entities see it: its fence, its guard, and whether new tasks may
 * begin. A shard that is to move takes no new tasks, and moves when the last one has ended. While
 * slow methods delay that, it serves its other entities again.
 */

import { Backoff } from '../../core/base/backoff.ts';
import { waitAtMost } from '../../core/base/node-clock.ts';
import { until } from '../../service/client/support/abort.ts';
import type { ShardLock } from '../shards/shard-shapes.ts';
import type { Condition } from './changes.ts';
import type { HostDeps } from './host-deps.ts';
import { LostShard, ShardStore } from './shard-store.ts';

/** How long a moving shard refuses tasks before it serves them again, milliseconds. The time grows
 * with each try, so that a shard whose methods are all slow moves too. */
const closings = new Backoff(250, 4000);

/** The pause before the guard is written again, milliseconds. */
const guardPauses = new Backoff(50, 1000);

/** A shard that this host owns. */
export class OwnedShard {
  readonly number: number;
  readonly lock: ShardLock;
  /** Aborted when the shard is to move. */
  readonly stopping: AbortSignal;
  readonly store: ShardStore;
  /** Called when the index of alarms may have got a key with this time. */
  onAlarm: (at: number) => void = () => {};
  readonly #deps: HostDeps;
  /** The guard's last write is before this revision. At first that is the token, because no former
   * owner can write after it. So the guard needs no read, and no key until a hold is given up. */
  #guardBelow: number;
  #working = 0;
  #onIdle = (): void => {};
  #isReopened = false;

  constructor(number: number, lock: ShardLock, stopping: AbortSignal, deps: HostDeps) {
    this.number = number;
    this.lock = lock;
    this.stopping = stopping;
    this.store = new ShardStore(lock, deps);
    this.#deps = deps;
    this.#guardBelow = lock.token;
  }

  /** Whether a new task may begin. */
  get isOpen(): boolean {
    return this.lock.remainingMillis > 0 && (!this.stopping.aborted || this.#isReopened);
  }

  /** The condition that holds until the next `changeGuard`. */
  get guard(): Condition {
    return { key: this.#deps.names.guard(this.number), changedBefore: this.#guardBelow };
  }

  /** Makes sure that no step of this shard that is not stored yet will ever be. Never rejects. */
  async changeGuard(): Promise<void> {
    const change = { key: this.guard.key, value: new Uint8Array() };
    for (let failures = 1; !this.lock.signal.aborted; failures++) {
      try {
        const revision = await this.store.commit([change]);
        this.#guardBelow = Math.max(this.#guardBelow, revision + 1);
        return;
      } catch (error) {
        if (error instanceof LostShard) return;
        await this.pause(guardPauses.after(failures));
      }
    }
  }

  /** Waits, unless the shard is lost. */
  pause(millis: number): Promise<void> {
    return until(this.lock.signal, (next) => this.#deps.core.clock.after(millis, next));
  }

  /** Call this with 1 when work begins that keeps the shard here, and with -1 after it. */
  working(change: 1 | -1): void {
    this.#working += change;
    if (this.#working === 0) this.#onIdle();
  }

  /** Resolves when the shard is to move, and has no work.
   * @param runsEnded resolves when the runs that are under way at its call have ended */
  async drained(runsEnded: () => Promise<unknown>): Promise<void> {
    await until(this.stopping, () => {});
    for (let tries = 1; this.#working > 0; tries++) {
      const idle = new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
      await waitAtMost(this.#deps.core.clock, closings.after(tries), idle);
      if (this.#working === 0) return;
      this.#isReopened = true;
      await runsEnded();
      this.#isReopened = false;
    }
  }
}
