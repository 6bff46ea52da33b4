/**
 * Finds the due alarms, or the due sends, of one shard. It reads only the first keys of the shard's
 * index, so the number of later items affects neither its memory nor the cost of a move.
 *
 * Invariants: the index has no key before `#from`, apart from those of the items that this agenda
 * has in memory. An item is handled by one call at a time. Its keys are deleted only by the commit
 * of its run, so a crash makes it run again.
 */

import { Backoff } from '../../core/base/backoff.ts';
import type { Timer } from '../../core/base/clock.ts';
import { isTemporary } from '../../service/client/calls/holding-loop.ts';
import { until } from '../../service/client/support/abort.ts';
import type { HostDeps } from './host-deps.ts';
import { type Due, shardCount, type TimeIndex } from './names.ts';
import { isRefusal } from './shard-store.ts';

/** Most entities of one shard whose items are handled at once. */
const entitiesMax = 16;

/** Most items of one entity that are handled at once, and most keys in one read of the index. */
const batchMax = 64;

/** The longest sleep, milliseconds. The wall clock may jump meanwhile. */
const sleepMillisMax = 60_000;

/** A new owner first reads the index after one to two times this, milliseconds. Shards move by the
 * dozen, and all their reads would delay the calls that have waited for the move. */
const firstReadMillis = 300;

/** The pause before an item that has failed runs again, milliseconds. */
export const failurePauses = new Backoff(1000, 300_000);

/** The pause after a read or a commit that has had no outcome, milliseconds. */
export const retryMillis = failurePauses.firstMillis;

const decoder = new TextDecoder();

/** Runs an item. It may find that the item is gone.
 * @param share the part of the entity's batch that the item may fill, from 1 on
 * @returns the pause before the item is handled again, milliseconds; null: it is done */
export type Handle = (item: Due, share: number) => Promise<number | null>;

/** What an agenda follows. */
export interface AgendaOptions {
  readonly index: TimeIndex;
  readonly shard: number;
  /** Aborted when the ownership has ended. */
  readonly signal: AbortSignal;
  readonly handle: Handle;
  /** Whether the agenda will be told of all items, so that it need not look for older ones. */
  readonly isEmpty: boolean;
}

/** The alarms or the sends of one shard, for one ownership. */
export class Agenda {
  readonly #options: AgendaOptions;
  readonly #deps: HostDeps;
  /** For each entity that is being served: its items that are still to be handled, by key. */
  readonly #due = new Map<string, Map<string, Due>>();
  readonly #paused = new Set<string>();
  /** How often the cluster has refused to note a failure of an item, as it does when it is full. */
  readonly #refusals = new Map<string, number>();
  /** The earliest time that an item may have; Infinity: there is none. */
  #from: number;
  /** The index is not read before this time. */
  #readsAt: number;
  #wake = (): void => {};

  constructor(options: AgendaOptions, deps: HostDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#from = options.isEmpty ? Number.POSITIVE_INFINITY : 0;
    const delayMillis = Math.ceil(firstReadMillis * (1 + options.shard / shardCount));
    this.#readsAt = deps.core.clock.wallMillis() + delayMillis;
  }

  /** Call this when the index may have got a key with this time. */
  expect(at: number): void {
    if (at >= this.#from && at >= this.#readsAt) return;
    this.#from = Math.min(at, this.#from);
    this.#readsAt = Math.min(at, this.#readsAt);
    this.#wake();
  }

  /** Call this when the index has got this item. That saves a read of the index. */
  found(item: Due): void {
    if (this.#isDue(item) && this.#hasRoomFor(item)) this.#add(item);
    else this.expect(item.at);
  }

  /** Call this when an operator has run or deleted a part of this item. That ends its pause. */
  resume(item: Due): void {
    this.#refusals.delete(item.key);
    if (this.#paused.delete(item.key)) this.found(item);
  }

  /** Handles items until the signal is aborted. */
  async run(): Promise<void> {
    while (!this.#options.signal.aborted) {
      const leftMillis = Math.max(this.#from, this.#readsAt) - this.#deps.core.clock.wallMillis();
      if (leftMillis > 0) await this.#sleep(leftMillis);
      else await this.#scan();
    }
  }

  async #scan(): Promise<void> {
    const { index, shard, signal } = this.#options;
    const earliest = this.#from;
    const options = { limit: batchMax, keysOnly: true, signal };
    this.#from = Number.POSITIVE_INFINITY;
    try {
      for (let from = index.key(shard, earliest, ''), isLast = false; !isLast;) {
        const { keys } = await this.#deps.keys.range({ from, to: index.end(shard) }, options);
        for (const item of keys.map(({ key }) => index.parse(decoder.decode(key)))) {
          if (!this.#isDue(item)) return this.expect(item.at);
          while (!this.#hasRoomFor(item) && !signal.aborted) await this.#sleep(sleepMillisMax);
          this.#add(item);
          from = item.next;
        }
        isLast = keys.length < batchMax;
      }
    } catch (error) {
      this.#report(error);
      await until(signal, (done) => this.#deps.core.clock.after(retryMillis, done));
      this.expect(earliest);
    }
  }

  #isDue({ at }: Due): boolean {
    return at <= this.#deps.core.clock.wallMillis();
  }

  #hasRoomFor({ id }: Due): boolean {
    return this.#due.size < entitiesMax || this.#due.has(id);
  }

  #add(item: Due): void {
    if (this.#paused.has(item.key)) return;
    const items = this.#due.get(item.id);
    if (items !== undefined) items.set(item.key, item);
    else void this.#serve(item.id, new Map([[item.key, item]]));
  }

  async #serve(id: string, items: Map<string, Due>): Promise<void> {
    this.#due.set(id, items);
    while (items.size > 0 && !this.#options.signal.aborted) {
      const batch = items.values().take(batchMax).toArray();
      for (const { key } of batch) items.delete(key);
      const share = Math.floor(batchMax / batch.length);
      await Promise.all(batch.map((item) => this.#handle(item, share)));
    }
    this.#due.delete(id);
    this.#wake();
  }

  async #handle(item: Due, share: number): Promise<void> {
    const refusals = this.#refusals.get(item.key) ?? 0;
    this.#refusals.delete(item.key);
    const pauseMillis = await this.#options.handle(item, share).catch((error) => {
      this.#report(error);
      if (!isRefusal(error)) return retryMillis;
      this.#refusals.set(item.key, refusals + 1);
      return failurePauses.after(refusals + 1);
    });
    if (pauseMillis === null) return;
    if (pauseMillis <= 0) return this.#add(item);
    this.#paused.add(item.key);
    this.#due.get(item.id)?.delete(item.key);
    this.#deps.core.clock.after(pauseMillis, () => {
      this.#paused.delete(item.key);
      if (!this.#options.signal.aborted) this.found(item);
    });
  }

  #report(error: unknown): void {
    if (this.#options.signal.aborted || !isRefusal(error)) return;
    if (!isTemporary(error) || error.code === 'STATE_FULL') this.#deps.report(error);
  }

  async #sleep(millis: number): Promise<void> {
    const { clock } = this.#deps.core;
    let timer: Timer | undefined;
    await until(this.#options.signal, (done) => {
      this.#wake = done;
      if (Number.isFinite(millis)) timer = clock.after(Math.min(millis, sleepMillisMax), done);
    });
    timer?.cancel();
  }
}
