/**
 * What `client.entities(name)` returns to a program that only calls. All results for one name share
 * one set, with its watch and its order of calls, so a program may ask for it in each request.
 *
 * Invariant: closing one result ends only its own calls. The set ends after the last is closed.
 */

import type { Clock, Timer } from '../../core/base/clock.ts';
import { QuorateError } from '../../core/base/errors.ts';
import type { CallOptions } from '../../service/client/types/calls.ts';
import type { EntitySet } from './entity-set.ts';
import type { Entities, EntitiesMetrics, Entity, EntityMethods } from './entity-shapes.ts';
import { currentRun } from './run.ts';

/** How long a set outlasts its last user, milliseconds. The next request may need it again. */
const lingerMillis = 1000;

interface Shared {
  readonly set: EntitySet;
  users: number;
  timer?: Timer;
}

/** The sets that one client only calls. */
export class SharedSets {
  readonly #clock: Clock;
  readonly #open: (name: string) => EntitySet;
  readonly #sets = new Map<string, Shared>();

  constructor(clock: Clock, open: (name: string) => EntitySet) {
    this.#clock = clock;
    this.#open = open;
  }

  use(name: string): Entities<EntityMethods> {
    if (this.#sets.get(name)?.set.signal.aborted) this.#sets.delete(name);
    // The set outlives the method that may be its first user.
    const open = () => ({ set: currentRun.exit(() => this.#open(name)), users: 0 });
    const shared: Shared = this.#sets.getOrInsertComputed(name, open);
    shared.users += 1;
    shared.timer?.cancel();
    return new SetUse(shared.set, () => {
      shared.users -= 1;
      if (shared.users > 0) return;
      shared.timer = this.#clock.after(lingerMillis, () => {
        if (this.#sets.get(name) === shared) this.#sets.delete(name);
        void shared.set.close();
      });
    });
  }
}

/** One use of a shared set. The set does not refer to it, so an unclosed one costs no memory. */
class SetUse implements Entities<EntityMethods> {
  readonly #set: EntitySet;
  readonly #release: () => void;
  readonly #closed = new AbortController();
  #signal: AbortSignal | undefined;

  constructor(set: EntitySet, release: () => void) {
    this.#set = set;
    this.#release = release;
  }

  get signal(): AbortSignal {
    this.#signal ??= AbortSignal.any([this.#set.signal, this.#closed.signal]);
    return this.#signal;
  }

  get(id: string): Entity<EntityMethods> {
    return this.#set.entity(id, this.#closed.signal);
  }

  async ready(options?: CallOptions): Promise<void> {
    this.#closed.signal.throwIfAborted();
    await this.#set.ready(options);
  }

  metrics(): EntitiesMetrics {
    return this.#set.metrics();
  }

  async close(): Promise<void> {
    if (this.#closed.signal.aborted) return;
    this.#closed.abort(new QuorateError('STOPPING', 'these entities were closed'));
    this.#release();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
