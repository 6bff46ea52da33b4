/**
 * Encrypts and decrypts a stream of bytes, piece by piece, with XSalsa20. Source: libp2p's private
 * networks, PSK v1. The cipher is from a library.
 *
 * Small pieces use keystream bytes that were generated in advance, because a call of the cipher
 * costs as much as a few hundred bytes. The rest of a large piece is passed to the cipher whole.
 *
 * Invariant: no byte of the keystream is used twice. It has an end: call `covers` before `apply`.
 */

import { xsalsa20 } from '@noble/ciphers/salsa.js';
import { assert } from '../../base/assert.js';

/** Length of a nonce, bytes. Each direction of each connection has its own random one. */
export const nonceBytes = 24;

const blockBytes = 64;

/** Bytes generated in advance. Fewer cost more time per byte, more cost memory per connection. */
const intervalBytes = 4096;

/** The library counts blocks in 32 bits, so a keystream ends after 256 GiB. The last interval is
 * not used, so that the counter never overflows. */
const blocksMax = 2 ** 32 - intervalBytes / blockBytes;

const zeros = new Uint8Array(intervalBytes);

export class Keystream {
  readonly #key: Uint8Array;
  readonly #nonce: Uint8Array;
  readonly #interval = new Uint8Array(intervalBytes);
  /** Bytes of the interval that are used. */
  #used = intervalBytes;
  /** The first block after the interval. */
  #block: number;

  /** @param block where the stream begins, in blocks */
  constructor(key: Uint8Array, nonce: Uint8Array, block = 0) {
    this.#key = key;
    // An aligned copy: the cipher copies any other at each call.
    this.#nonce = new Uint8Array(nonce);
    this.#block = block;
  }

  /** Whether the keystream has enough bytes left. */
  covers(byteCount: number): boolean {
    return this.#block + Math.ceil(byteCount / blockBytes) + 1 < blocksMax;
  }

  /** Encrypts or decrypts `bytes` in place, with the next bytes of the keystream. */
  apply(bytes: Uint8Array): void {
    assert(this.covers(bytes.length), 'the stream is used up');
    let at = this.#mix(bytes, 0);
    const whole = Math.floor((bytes.length - at) / blockBytes);
    if (whole * blockBytes >= intervalBytes) {
      const middle = bytes.subarray(at, at + whole * blockBytes);
      xsalsa20(this.#key, this.#nonce, middle, middle, this.#block);
      this.#block += whole;
      at += middle.length;
    }
    while (at < bytes.length) {
      xsalsa20(this.#key, this.#nonce, zeros, this.#interval, this.#block);
      this.#block += intervalBytes / blockBytes;
      this.#used = 0;
      at = this.#mix(bytes, at);
    }
  }

  /** Uses the rest of the interval. @returns where it stopped */
  #mix(bytes: Uint8Array, from: number): number {
    const interval = this.#interval;
    const ahead = this.#used - from;
    const end = Math.min(bytes.length, from + intervalBytes - this.#used);
    for (let at = from; at < end; at += 1) {
      bytes[at] = (bytes[at] as number) ^ (interval[at + ahead] as number);
    }
    this.#used += end - from;
    return end;
  }
}

/** Whether `sealed`, the first bytes of a stream, decrypts to `plain` with this key and nonce. */
export function opens(
  { key, nonce }: { readonly key: Uint8Array; readonly nonce: Uint8Array },
  sealed: Uint8Array,
  plain: Uint8Array,
): boolean {
  const opened = xsalsa20(key, nonce, sealed.slice(0, plain.length));
  return plain.every((byte, i) => byte === opened[i]);
}
