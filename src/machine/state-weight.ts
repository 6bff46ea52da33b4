/**
 * Estimates the memory of the state: keys and values, streams with the index of their records, and
 * leases. These grow with use and have no fixed bound; sessions and the history of keys have one.
 * Keys and leases are counted as they change. The indexes of streams are measured in rounds, a few
 * streams at a time, so their total is that of the last complete round.
 */

import type { StatePart, Weight } from './state-part.js';
import type { Stream } from './streams/stream.js';
import type { Streams } from './streams/streams.js';

/** See the head of the file. */
export class StateWeight {
  readonly #streams: Streams;
  readonly #parts: readonly StatePart[];
  #round: Iterator<Stream>;
  /** Bytes of record indexes: the sum of this round so far, and that of the last complete round. */
  #found = { total: 0, heap: 0 };
  #indexes: Weight = { total: 0, heap: 0 };

  constructor(parts: readonly StatePart[], streams: Streams) {
    this.#parts = parts;
    this.#streams = streams;
    this.#round = streams.all();
  }

  /** Measures up to `streamsMax` more streams. @returns whether that completed a round. */
  look(streamsMax: number): boolean {
    for (let i = 0; i < streamsMax; i++) {
      const next = this.#round.next();
      if (next.done === true) {
        this.#indexes = this.#found;
        this.#found = { total: 0, heap: 0 };
        this.#round = this.#streams.all();
        return true;
      }
      const { heldBytes, heapBytes } = next.value;
      this.#found.total += heldBytes + heapBytes;
      this.#found.heap += heapBytes;
    }
    return false;
  }

  /** The present estimate. */
  get now(): Weight {
    let { total, heap } = this.#indexes;
    for (const { weight } of this.#parts) {
      total += weight?.total ?? 0;
      heap += weight?.heap ?? 0;
    }
    return { total, heap };
  }
}
