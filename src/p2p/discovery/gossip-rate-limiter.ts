/**
 * Limits what a peer sends on its gossipsub streams, before gossipsub reads it: gossipsub buffers
 * without limit, and each invalid message costs it an exception. A stream is closed if the peer
 * sends faster than an honest server ever does, or sends a message that is too long.
 *
 * It reads only the length prefixes (an unsigned varint before each message), and stores no data.
 * The budget is charged before the decision, so opening many streams in turn gains nothing.
 */

import type { Uint8ArrayList } from 'uint8arraylist';
import { type Rate, TokenBucket } from '../../base/token-bucket.js';

/** Longest message of gossipsub, bytes: a publication of 32 KiB, its envelope, and a reserve. */
export const gossipFrameBytesMax = 64 * 1024;

/** Bytes of a length prefix below 2²¹. */
const lengthDigitsMax = 3;

/** Four times the most that a server forwards (gossip-filter.ts). */
const bytesRate: Rate = { burst: 8 * 1024 * 1024, perSecond: 4 * 1024 * 1024 };

/** Four times as many too. Each may cause a small reply that it is not wanted again. */
const framesRate: Rate = { burst: 8000, perSecond: 4000 };

/** The budget of a peer, over all streams of its link. */
export class GossipRateLimiter {
  readonly #bytes = new TokenBucket(bytesRate);
  readonly #frames = new TokenBucket(framesRate);

  /** The budget is used up: accept nothing now. */
  get isSpent(): boolean {
    return !(this.#bytes.has(0) && this.#frames.has(0));
  }

  spend(bytes: number, frames: number): void {
    this.#bytes.spend(bytes);
    this.#frames.spend(frames);
  }

  elapsed(millis: number): void {
    this.#bytes.elapsed(millis);
    this.#frames.elapsed(millis);
  }
}

/** Checks the rate and the lengths of the messages on one stream. */
export class GossipReader {
  readonly #meter: GossipRateLimiter;
  /** Missing bytes of the current message; 0: a length comes next. */
  #toCome = 0;
  /** The length read so far, and its number of bytes. */
  #length = 0;
  #digits = 0;

  constructor(meter: GossipRateLimiter) {
    this.#meter = meter;
  }

  /** @returns null, or one line on why the stream must end. */
  read(chunk: Uint8Array | Uint8ArrayList): string | null {
    let error: string | null = null;
    let frames = 0;
    for (const buffer of chunk instanceof Uint8Array ? [chunk] : chunk) {
      let at = 0;
      while (at < buffer.length && error === null) {
        if (this.#toCome > 0) {
          const taken = Math.min(this.#toCome, buffer.length - at);
          this.#toCome -= taken;
          at += taken;
          continue;
        }
        error = this.#readDigit(buffer[at] as number);
        at += 1;
        if (this.#digits === 0) frames += 1;
      }
    }
    this.#meter.spend(chunk.byteLength, frames);
    if (error === null && this.#meter.isSpent) return 'it sends more than any server has cause to';
    return error;
  }

  #readDigit(digit: number): string | null {
    this.#length += (digit & 0x7f) * 2 ** (7 * this.#digits);
    this.#digits += 1;
    if (digit >= 0x80) {
      return this.#digits < lengthDigitsMax ? null : 'a length of too many digits';
    }
    if (this.#length > gossipFrameBytesMax) {
      return `a message of ${this.#length} bytes, the limit is ${gossipFrameBytesMax}`;
    }
    this.#toCome = this.#length;
    this.#length = 0;
    this.#digits = 0;
    return null;
  }
}
