/**
 * Stores the runs of one entity, and holds their outcomes back until then. The next runs need not
 * wait: all that end during one commit share the next.
 *
 * Invariants: at most one commit is under way, because a second one could succeed after the first
 * was refused. After a failure the gate stores nothing more, because each later run has built on
 * the failed one. Source: the output gates of Cloudflare's Durable Objects.
 */

import type { Clock } from '../../core/base/clock.ts';
import { Queue } from '../../core/base/collections/queue.ts';
import { hasCode } from '../../core/base/errors.ts';
import { bytesOf, type Change, type Condition, hasConditions } from './changes.ts';
import type { Reservation, Result, ResultLeases } from './result-leases.ts';
import { isRefusal, type ShardStore } from './shard-store.ts';

/** Runs share a commit up to this size, bytes: an eighth of what a command may have. Each change
 * counts at least 96 bytes, so the commit also stays below the limit for operations. */
const sharedBytesMax = 512 * 1024;

/** What one run has to store, or only to confirm. */
export interface Entry {
  readonly changes: readonly Change[];
  /** The fences and guards of the other entities of its transaction. */
  readonly conditions: readonly Condition[];
  readonly result?: Result | undefined;
}

/** Nothing of a run was sent, because it has built on a run whose commit has failed. */
export class Discarded extends Error {}

interface Waiting extends Entry, PromiseWithResolvers<void> {
  readonly bytes: number;
  mayShare: boolean;
}

/** What a gate works with. */
export interface GateDeps {
  readonly clock: Clock;
  readonly store: ShardStore;
  readonly results: ResultLeases;
}

/** The commits of one entity, from the loading of its storage to the first failure. */
export class OutputGate {
  isBroken = false;
  readonly #deps: GateDeps;
  readonly #waiting = new Queue<Waiting>();
  #waitingBytes = 0;
  /** The end of the last entry. */
  #last: Promise<void> = Promise.resolve();

  constructor(deps: GateDeps) {
    this.#deps = deps;
  }

  /** Whether the next run must wait, or the writes would pile up in memory. */
  get isFull(): boolean {
    return this.#waitingBytes >= sharedBytesMax;
  }

  /** Resolves when the entry is stored, or confirmed. @throws Discarded, or the commit's error */
  add(entry: Entry): Promise<void> {
    if (this.isBroken) return Promise.reject(new Discarded());
    const { changes, conditions, result } = entry;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const mayShare = conditions.length === 0 && !hasConditions(changes);
    const bytes = bytesOf(changes);
    this.#waiting.push({ changes, conditions, result, promise, resolve, reject, bytes, mayShare });
    this.#waitingBytes += bytes;
    this.#last = promise;
    if (this.#waiting.length === 1) void this.#drain();
    return promise;
  }

  /** Waits until the entries so far have ended. @throws Discarded if one has failed */
  async drained(): Promise<void> {
    await this.#last.catch(() => Promise.reject(new Discarded()));
  }

  async #drain(): Promise<void> {
    // The calls that have come together run in this turn of the event loop.
    await new Promise<void>((next) => this.#deps.clock.afterTurn(next));
    while (this.#waiting.length > 0) {
      const group = this.#nextGroup();
      try {
        await this.#commit(group);
        for (const { resolve, bytes } of group) {
          this.#waiting.shift();
          this.#waitingBytes -= bytes;
          resolve();
        }
      } catch (error) {
        // Only the run that has caused a refusal may get it.
        if (isRefusal(error) && group.length > 1) for (const one of group) one.mayShare = false;
        else this.#break(group, error);
      }
    }
  }

  #nextGroup(): Waiting[] {
    const group = [this.#waiting.at(0) as Waiting];
    let { bytes, mayShare } = group[0] as Waiting;
    for (
      let next = this.#waiting.at(1);
      next !== undefined;
      next = this.#waiting.at(group.length)
    ) {
      bytes += next.bytes;
      mayShare &&= next.mayShare;
      if (!mayShare || bytes > sharedBytesMax) break;
      group.push(next);
    }
    return group;
  }

  async #commit(group: readonly Waiting[]): Promise<void> {
    const { store, results } = this.#deps;
    const { conditions } = group[0] as Waiting;
    const changes = group.flatMap((entry) => entry.changes);
    const lastResults = new Map<string, Result>();
    for (const { result } of group) if (result !== undefined) lastResults.set(result.key, result);
    const reservations: Reservation[] = [];
    try {
      for (const result of lastResults.values()) reservations.push(await results.reserve(result));
      await store.commit([...changes, ...reservations.map(({ change }) => change)], conditions);
      for (const { settle } of reservations) settle(true);
    } catch (error) {
      for (const { settle } of reservations) settle(false);
      if (hasCode(error, 'LEASE_NOT_FOUND')) results.reset();
      // A refusal is an outcome too, which a former owner must not give.
      if (isRefusal(error) && group.length === 1) await store.commit([], conditions);
      throw error;
    }
  }

  #break(failed: readonly Waiting[], error: unknown): void {
    this.isBroken = true;
    for (const [at, { reject }] of this.#waiting.drain().entries()) {
      reject(at < failed.length ? error : new Discarded());
    }
  }
}
