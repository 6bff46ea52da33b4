/**
 * Splits a stream into messages that each follow their length, an unsigned varint. This is libp2p's
 * usual framing: the negotiation of protocols, gossipsub and our own channels all use it.
 *
 * libp2p's decoders keep a view of every chunk of an incomplete message. So a peer that sends it
 * byte by byte, each in a large packet, could fill the memory (docs/adr/0003).
 *
 * Invariant: memory for an incomplete message grows only with its bytes that have arrived.
 */

import type { Uint8ArrayList } from 'uint8arraylist';
import { WireError } from '../../../base/encoding/wire-error.ts';

/** What a stream of libp2p delivers. */
export type Chunk = Uint8Array | Uint8ArrayList;

/** Up to this size, memory for a message that spans chunks is allocated at once, bytes. */
const eagerBytesMax = 64 * 1024;

const nothing = new Uint8Array(0);

export class LengthPrefixedReader {
  readonly #bytesMax: number;
  /** The value of the current length prefix as far as it was read, and how many of its varint bytes
   * (digits) were read. */
  #length = 0;
  #digits = 0;
  #hasLength = false;
  /** The beginning of a message that spans chunks, and how much of that memory is filled. */
  #partial = nothing;
  #filled = 0;

  /** @param bytesMax the longest message that is accepted */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** True if a message has begun to arrive, and is not complete yet. */
  get isPartial(): boolean {
    return this.#digits > 0;
  }

  /**
   * Yields the messages that end in this chunk. A message that lies wholly within the chunk is a
   * view of it, not a copy.
   * @throws WireError for an invalid length; then the stream cannot be read any more
   */
  *read(chunk: Chunk): Generator<Uint8Array> {
    for (const buffer of chunk instanceof Uint8Array ? [chunk] : chunk) {
      for (let at = 0; at < buffer.length;) {
        if (!this.#hasLength) this.#readDigit(buffer[at++] as number);
        if (!this.#hasLength) continue;
        const part = buffer.subarray(at, at + this.#length - this.#filled);
        at += part.length;
        const message = part.length === this.#length ? part : this.#append(part);
        if (message === null) continue;
        this.#length = this.#digits = this.#filled = 0;
        this.#hasLength = false;
        this.#partial = nothing;
        yield message;
      }
    }
  }

  #readDigit(digit: number): void {
    // The varint specification forbids a trailing zero byte. Gossipsub would split such a stream
    // into other messages than this reader, which checks its limits.
    if (digit === 0 && this.#digits > 0) throw new WireError('a length with needless digits');
    this.#length += (digit & 0x7f) * 0x80 ** this.#digits;
    this.#digits += 1;
    this.#hasLength = digit < 0x80;
    if (!this.#hasLength && 0x80 ** this.#digits > this.#bytesMax) {
      throw new WireError(`a length of too many digits, the limit is ${this.#bytesMax} bytes`);
    }
    if (this.#length > this.#bytesMax) {
      throw new WireError(`a message of ${this.#length} bytes, the limit is ${this.#bytesMax}`);
    }
  }

  /** Copies a part of the current message. @returns the message, if it is complete */
  #append(part: Uint8Array): Uint8Array | null {
    const filled = this.#filled + part.length;
    if (filled > this.#partial.length) {
      // The buffer doubles, so it is at most twice as large as the bytes received, and each byte is
      // copied twice on average.
      const grown = new Uint8Array(Math.min(this.#length, Math.max(eagerBytesMax, 2 * filled)));
      grown.set(this.#partial.subarray(0, this.#filled));
      this.#partial = grown;
    }
    this.#partial.set(part, this.#filled);
    this.#filled = filled;
    return filled === this.#length ? this.#partial : null;
  }
}
