/**
 * The bodies of a call on a stream of Node.js: one of HTTP/2, or a TLS socket.
 *
 * Invariant: Node buffers at most one piece of a response, and nothing of a request. So the memory
 * for clients counts all the rest.
 */

import { type Duplex, Readable } from 'node:stream';
import { Queue } from '../../base/collections/queue.js';
import { joinBytes } from '../../base/encoding/join-bytes.js';
import { clientWriteBytesMax } from '../../base/limits.js';

/** How long a client may take to read its last messages, milliseconds. */
export const lingerMillis = 1000;

/** Writes a response piece by piece, and pauses a request. */
export abstract class BodyStream<Stream extends Duplex> {
  protected readonly stream: Stream;
  readonly #unsent = new Queue<Uint8Array>();
  #isWriting = false;
  /** Ends the response; null: more of it may come. */
  #finish: (() => void) | null = null;

  constructor(stream: Stream) {
    this.stream = stream;
  }

  protected abstract get isClosed(): boolean;

  /** Whether the client may still send. */
  protected abstract get isReadable(): boolean;

  /** A piece of this many bytes has left. */
  protected abstract sent(bytes: number): void;

  /** A piece of this many bytes is about to leave. */
  protected sending(_bytes: number): void {}

  send(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; at += clientWriteBytesMax) {
      const isWhole = bytes.length <= clientWriteBytesMax;
      this.#unsent.push(isWhole ? bytes : bytes.subarray(at, at + clientWriteBytesMax));
    }
    if (!this.#isWriting) this.#write();
  }

  /** With `pause`, Node would buffer what still arrives where no budget sees it. So that is passed
   * on, and Node is only told that the stream is full. */
  setPaused(isPaused: boolean): void {
    const { stream } = this;
    const { push } = Readable.prototype;
    if (isPaused) {
      stream.push = (bytes: Uint8Array | null): boolean => {
        if (bytes === null) push.call(stream, null);
        else stream.emit('data', bytes);
        return false;
      };
      return;
    }
    stream.push = push;
    // Completes the read in progress, so that the stream begins the next one.
    if (this.isReadable) stream.push(Buffer.alloc(0));
  }

  /** Calls `finish` when Node has the last piece, unless the stream closes before. */
  protected afterBody(finish: () => void): void {
    this.#finish = finish;
    if (this.#unsent.length === 0 && !this.isClosed) finish();
  }

  #write(): void {
    const unsent = this.#unsent;
    if (unsent.length === 0 || this.isClosed) return;
    const parts: Uint8Array[] = [];
    let length = 0;
    while (
      unsent.length > 0 &&
      length + (unsent.at(0) as Uint8Array).length <= clientWriteBytesMax
    ) {
      length += (unsent.at(0) as Uint8Array).length;
      parts.push(unsent.shift() as Uint8Array);
    }
    this.#isWriting = true;
    this.sending(length);
    this.stream.write(joinBytes(parts), () => {
      this.#isWriting = false;
      this.#write();
      if (!this.isClosed) this.sent(length);
    });
    if (unsent.length === 0) this.#finish?.();
  }
}
