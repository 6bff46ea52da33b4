/**
 * Estimates the size of the state. Each part counts its own as it changes.
 */

import type { StatePart, Weight } from './state-part.js';

/** The sum of the weights of all parts. */
export class StateWeight {
  readonly #parts: readonly StatePart[];

  constructor(parts: readonly StatePart[]) {
    this.#parts = parts;
  }

  /** The present estimate. */
  get now(): Weight {
    let [total, heap] = [0, 0];
    for (const { weight } of this.#parts) {
      total += weight?.total ?? 0;
      heap += weight?.heap ?? 0;
    }
    return { total, heap };
  }
}
