/**
 * Reads the arguments of a request from its JSON. Each method throws BAD_REQUEST if an argument is
 * missing or wrong.
 */

import { QuorateError } from '../../base/errors.js';
import { keyBytesMax } from '../../base/limits.js';

export class Args {
  readonly #given: Readonly<Record<string, unknown>>;

  constructor(given: unknown) {
    this.#given = typeof given === 'object' && given !== null ? { ...given } : {};
  }

  text(name: string, charsMax = 4096): string {
    const value = this.#given[name];
    if (typeof value === 'string' && value.length <= charsMax) return value;
    throw wrong(name, `a text of at most ${charsMax} characters`);
  }

  /** A text with one character for each byte. */
  bytes(name: string, bytesMax = keyBytesMax + 1): string {
    const value = this.text(name, bytesMax);
    if (/[^\0-\xff]/.test(value)) throw wrong(name, 'bytes');
    return value;
  }

  whole(name: string, max = Number.MAX_SAFE_INTEGER): number {
    const value = this.#given[name] as number;
    if (Number.isInteger(value) && value >= 0 && value <= max) return value;
    throw wrong(name, `a whole number up to ${max}`);
  }

  list(name: string, lengthMax: number): readonly unknown[] {
    const value = this.#given[name];
    if (Array.isArray(value) && value.length <= lengthMax) return value;
    throw wrong(name, `a list of at most ${lengthMax}`);
  }

  oneOf<const T>(name: string, choices: readonly T[]): T {
    const value = this.#given[name] as T;
    if (choices.includes(value)) return value;
    throw wrong(name, `one of ${choices.join(', ')}`);
  }

  isNull(name: string): boolean {
    return this.#given[name] === null;
  }
}

function wrong(name: string, wanted: string): QuorateError {
  return new QuorateError('BAD_REQUEST', `${name} must be ${wanted}`);
}
