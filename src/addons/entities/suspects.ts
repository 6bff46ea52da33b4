/**
 * Keeps one bad call, alarm or send from crashing one host after another.
 *
 * A task is a suspect if a former owner may have begun it. A suspect leaves a mark in the cluster
 * while its method runs. An owner that finds such a mark does not run the task, which has then
 * lost two owners. Other tasks cost no write for this.
 *
 * A mark belongs to one round of an alarm or a send. So the next round, which may follow a deploy,
 * finds none: neither its own, nor that of a call which it makes.
 *
 * Invariant: a host's suspects begin one at a time. Otherwise a crash would leave the marks of all
 * tasks that were merely beside the bad one when the first host crashed.
 */

import { hasCode } from '../../core/base/errors.ts';
import type { FleetDeps } from '../../service/client/support/fleet.ts';
import type { ShardStore } from './shard-store.ts';

/** How long a mark stays after a crash, milliseconds: the longest time limit of a call. */
const markMillis = 3_600_000;

/** The next suspect begins after this time at the latest, milliseconds. A slow method must not
 * delay other entities for long. */
const aloneMillis = 100;

/** The suspects of one host. */
export class Suspects {
  readonly #deps: FleetDeps;
  #last: Promise<unknown> = Promise.resolve();

  constructor(deps: FleetDeps) {
    this.#deps = deps;
  }

  /**
   * Waits for the turn of a suspect, and marks it.
   * @param isNested whether the call is a part of another suspect, which has the turn
   * @returns what to dispose of when the method has ended; null: the task must be held back
   */
  async mark(key: string, store: ShardStore, isNested: boolean): Promise<Disposable | null> {
    const { promise: passed, resolve: pass } = Promise.withResolvers<void>();
    if (!isNested) {
      const earlier = this.#last;
      this.#last = passed;
      await earlier;
    }
    try {
      if (!(await store.create(key, markMillis))) {
        pass();
        return null;
      }
    } catch (error) {
      // A full cluster takes no mark, but must still be emptied through its entities.
      if (!hasCode(error, 'STATE_FULL')) {
        this.clear(key);
        pass();
        throw error;
      }
    }
    this.#deps.core.clock.after(aloneMillis, pass);
    return {
      [Symbol.dispose]: () => {
        this.clear(key);
        pass();
      },
    };
  }

  /** Deletes a mark, before any later write of this host. That needs no fence: a host that has
   * lost its shard but still runs has not crashed. If the deletion fails, the mark expires. */
  clear(key: string): void {
    this.#deps.keys.delete(key).catch(() => {});
  }
}
