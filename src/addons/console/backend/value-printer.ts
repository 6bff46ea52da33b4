/**
 * Prints decoded values for people, as Node prints them.
 *
 * Invariant: the work and the text of one printer are limited, whatever was stored.
 */

import { inspect } from 'node:util';

/** The most parts that one printer walks through, and the most characters that it prints. */
const partsMax = 50_000;
const charsMax = 512 * 1024;

/** The library stores no deeper value. */
const depthMax = 100;

const tooLarge = '(too large to show here: use quorate entities show)';

/** Prints the values of one response. */
export class ValuePrinter {
  #partsLeft = partsMax;
  #charsLeft = charsMax;

  print(value: unknown): string {
    const left = [this.#partsLeft, this.#charsLeft] as const;
    if (this.#fits(value, 0)) {
      const all = { depth: null, maxArrayLength: null, maxStringLength: null };
      return inspect(value, all).toWellFormed();
    }
    // One large value leaves room for the small ones after it. Halving bounds the repeated work.
    this.#partsLeft = left[0] / 2;
    this.#charsLeft = left[1] / 2;
    return tooLarge;
  }

  /** Counts a value. Decoded bytes may refer to one part many times, or contain themselves. */
  #fits(value: unknown, depth: number): boolean {
    const isBytes = ArrayBuffer.isView(value) || value instanceof ArrayBuffer;
    this.#partsLeft -= 1 + (isBytes ? value.byteLength : 0);
    this.#charsLeft -= 2 * depth + (typeof value === 'string' ? value.length : 0);
    if (this.#partsLeft < 0 || this.#charsLeft < 0 || depth > 2 * depthMax) return false;
    if (typeof value !== 'object' || value === null || isBytes) return true;
    for (const part of partsOf(value)) if (!this.#fits(part, depth + 1)) return false;
    return true;
  }
}

function partsOf(value: object): Iterable<unknown> {
  if (Array.isArray(value) || value instanceof Set || value instanceof Map) return value;
  return Object.getOwnPropertyNames(value).flatMap((name) => [name, Reflect.get(value, name)]);
}
