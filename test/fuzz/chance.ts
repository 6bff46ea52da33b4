/**
 * Random choices for the fuzzers, and damage to valid inputs. Each layer of a protocol damages its
 * content before the next one adds lengths. So the damage gets past the outer parsers.
 */

import { Rng } from '../../src/core/base/rng.ts';
import { changed } from '../support/codecs/fuzz.ts';

/** Texts that parsers treat specially. */
const words = [
  ...['__proto__', 'constructor', 'null', 'true', '-1', '1e999', '18446744073709551616', '0.5'],
  ...['"', '\\', '\\ud800', '{', '}', '[', ']', ',', ':', '=', '%', '%zz', '/', '..', '?', '\0'],
  ...['\r\n', ' ', '\u00e9', '\u{1f600}', '{"a":', '""', '[]', '{}'],
].map((word) => Buffer.from(word));

const edges = [0, 1, 0x7f, 0x80, 0xffff, 0xf_ffff, 0xff_ffff, 0x7fff_ffff, 2 ** 31, 2 ** 32 - 1];

const inputBytesMax = 1 << 20;

/** Joins bytes and texts. */
export function joined(...parts: readonly (Uint8Array | string)[]): Buffer {
  return Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(part) : part)));
}

export class Chance extends Rng {
  pick<T>(of: readonly T[]): T {
    return of[this.below(of.length)] as T;
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  /** Between one and `most` values. */
  some<T>(most: number, make: (at: number) => T): T[] {
    return Array.from({ length: 1 + this.below(most) }, (_, at) => make(at));
  }

  bytes(length: number): Uint8Array {
    return Uint8Array.from({ length }, () => this.below(256));
  }

  /** A copy with a few changes in one of `rarity` calls, and otherwise an equal one. */
  damaged(valid: Uint8Array | string, rarity = 1): Buffer {
    let input = joined(valid);
    if (!this.oneIn(rarity)) return input;
    for (let left = 1 + this.below(3); left > 0; left--) input = this.#changed(input);
    return input.subarray(0, inputBytesMax);
  }

  /** The same for a text. */
  damagedText(valid: string, rarity = 1): string {
    return this.damaged(valid, rarity).toString();
  }

  #changed(input: Buffer): Buffer {
    const at = this.below(input.length + 1);
    const [before, part] = [input.subarray(0, at), input.subarray(at, at + this.below(12))];
    const after = input.subarray(at + part.length);
    switch (this.below(8)) {
      case 0:
        return joined(before, this.pick(words), this.oneIn(2) ? part : '', after);
      case 1:
        if (at + 4 <= input.length) input.writeUInt32BE(this.pick(edges), at);
        return input;
      case 2: {
        // Makes long lists and deep nesting.
        const times = this.oneIn(20) ? this.below(20_000) : this.below(8);
        return joined(before, Buffer.alloc(part.length * times, part.length > 0 ? part : 0), after);
      }
      default:
        return joined(changed(input, [input], this));
    }
  }
}
