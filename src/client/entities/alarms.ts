/**
 * Finds the due alarms of one shard. It reads only the first keys of the shard's index, so the
 * number of alarms affects neither its memory nor the cost of a move.
 *
 * Invariant: the index has no key before `#from`, apart from those of ringing alarms. An alarm's
 * key is deleted only by the commit of its turn, so a crash makes it ring again.
 */

import type { Timer } from '../../base/clock.ts';
import { isTemporary } from '../calls/holding-loop.ts';
import { until } from '../support/abort.ts';
import type { HostDeps } from './activation.ts';
import { shardCount } from './protocol.ts';

/** Most alarms of one shard that ring at once. */
const ringingMax = 16;

/** The longest sleep before an alarm, milliseconds. The wall clock may jump meanwhile. */
const sleepMillisMax = 60_000;

/** The pause after a read or a commit that failed, milliseconds. */
const retryMillis = 1000;

/** A new owner first reads the index after one to two times this, milliseconds. Shards move by the
 * dozen, and all their reads would delay the calls that have waited for the move. */
const firstReadMillis = 300;

const decoder = new TextDecoder();

/** The alarms of one shard, for one ownership. */
export class Alarms {
  readonly #shard: number;
  readonly #signal: AbortSignal;
  readonly #deps: HostDeps;
  readonly #ring: (id: string, at: number) => Promise<void>;
  /** The entities whose alarms ring, with the earliest of their keys that a read has skipped. */
  readonly #ringing = new Map<string, number>();
  /** The earliest time that an alarm may have; Infinity: there is none. */
  #from = 0;
  /** The index is not read before this time. */
  #readsAt: number;
  #wake = (): void => {};

  /** @param ring runs an alarm, and removes its key from the index unless it rejects */
  constructor(
    shard: number,
    signal: AbortSignal,
    deps: HostDeps,
    ring: (id: string, at: number) => Promise<void>,
  ) {
    this.#shard = shard;
    this.#signal = signal;
    this.#deps = deps;
    this.#ring = ring;
    this.#readsAt = deps.core.clock.wallMillis() + firstReadMillis * (1 + shard / shardCount);
  }

  /** Call this when the index may have got a key with this time. */
  expect(at: number): void {
    if (at >= this.#from && at >= this.#readsAt) return;
    this.#from = Math.min(at, this.#from);
    this.#readsAt = Math.min(at, this.#readsAt);
    this.#wake();
  }

  /** Rings alarms until the signal is aborted. */
  async run(): Promise<void> {
    while (!this.#signal.aborted) {
      const leftMillis = Math.max(this.#from, this.#readsAt) - this.#deps.core.clock.wallMillis();
      const isIdle = leftMillis === Number.POSITIVE_INFINITY || this.#ringing.size >= ringingMax;
      if (isIdle) await this.#sleep(Number.POSITIVE_INFINITY);
      else if (leftMillis > 0) await this.#sleep(Math.min(leftMillis, sleepMillisMax));
      else await this.#read();
    }
  }

  async #read(): Promise<void> {
    const { keys, names, core } = this.#deps;
    const [from, signal] = [this.#from, this.#signal];
    // One key more than may ring, so that a full page always ends with a time to go on from.
    const options = { limit: ringingMax + 1, keysOnly: true, signal };
    this.#from = Number.POSITIVE_INFINITY;
    try {
      const found = await Array.fromAsync(
        keys.rangeAll(names.alarmsFrom(this.#shard, from), options),
        ({ key }) => names.parseAlarm(this.#shard, decoder.decode(key)),
      );
      for (const { at, id } of found) {
        const isDue = at <= core.clock.wallMillis();
        if (!isDue || this.#ringing.size >= ringingMax) return this.expect(at);
        const skipped = this.#ringing.get(id);
        this.#ringing.set(id, Math.min(at, skipped ?? at));
        if (skipped === undefined) void this.#begin(id, at);
      }
    } catch (error) {
      await this.#pauseAfter(error);
      this.expect(from);
    }
  }

  async #begin(id: string, at: number): Promise<void> {
    await this.#ring(id, at).catch((error) => this.#pauseAfter(error));
    this.expect(this.#ringing.get(id) ?? at);
    this.#ringing.delete(id);
    this.#wake();
  }

  async #pauseAfter(error: unknown): Promise<void> {
    if (this.#signal.aborted) return;
    if (!isTemporary(error) || error.code === 'STATE_FULL') this.#deps.report(error);
    await until(this.#signal, (done) => this.#deps.core.clock.after(retryMillis, done));
  }

  async #sleep(millis: number): Promise<void> {
    let timer: Timer | undefined;
    await until(this.#signal, (done) => {
      this.#wake = done;
      if (Number.isFinite(millis)) timer = this.#deps.core.clock.after(millis, done);
    });
    timer?.cancel();
  }
}
