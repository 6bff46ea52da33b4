/**
 * Splits the body of a gRPC response into messages, for our clients. Each message has a prefix: a
 * byte that marks compression, which our clients do not ask for, and the length. Source: grpc.io,
 * "gRPC over HTTP2".
 */

import { joinBytes } from '../../../core/base/encoding/join-bytes.ts';

/** Size of the compression flag and the length before each message, bytes. */
export const prefixBytes = 5;

/** The gRPC prefix of an uncompressed message of this length. */
export function prefixOf(length: number): Uint8Array {
  return Uint8Array.of(0, length >>> 24, length >>> 16, length >>> 8, length);
}

/** The length of the message that a gRPC prefix announces, bytes. */
export function messageLength(prefix: Uint8Array): number {
  let length = 0;
  for (let i = 1; i < prefixBytes; i++) length = length * 256 + (prefix[i] as number);
  return length;
}

/** Collects chunks, and returns whole messages. A large message is joined once, when it is
 * complete. */
export class MessageSplitter {
  #chunks: Uint8Array[] = [];
  #length = 0;
  /** The length of the next message with its prefix, bytes. Until the prefix has arrived, only the
   * length of the prefix. */
  wanted = prefixBytes;

  /** Adds received bytes.
   * @returns the messages that this chunk has completed, as plain Uint8Arrays */
  add(chunk: Uint8Array): readonly Uint8Array[] {
    this.#chunks.push(chunk);
    this.#length += chunk.length;
    if (this.#length < this.wanted) return [];
    const { buffer, byteOffset } = joinBytes(this.#chunks);
    const view = new DataView(buffer, byteOffset, this.#length);
    const part = (at: number, length: number) => new Uint8Array(buffer, byteOffset + at, length);
    const messages: Uint8Array[] = [];
    for (let at = 0; ; at += this.wanted) {
      const left = view.byteLength - at;
      this.wanted = prefixBytes + (left < prefixBytes ? 0 : view.getUint32(at + 1));
      if (left < this.wanted) {
        this.#chunks = left === 0 ? [] : [part(at, left)];
        this.#length = left;
        return messages;
      }
      messages.push(part(at + prefixBytes, this.wanted - prefixBytes));
    }
  }
}
