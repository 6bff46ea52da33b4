/**
 * The request and response bodies of a call on a Node.js stream, which is an HTTP/2 stream or a TLS
 * socket.
 *
 * Invariant: Node buffers at most one piece of a response, and nothing of a request. So the memory
 * budget for clients counts all the rest.
 */

import { type Duplex, Readable } from 'node:stream';
import { Queue } from '../../../core/base/collections/queue.ts';
import { joinBytes } from '../../../core/base/encoding/join-bytes.ts';
import { clientWriteBytesMax } from '../../../core/base/limits.ts';
import type { StreamListener } from '../../proto/grpc/http2-stream.ts';

/** How long a client may take to read its last messages before the server closes the connection,
 * milliseconds. */
export const lingerMillis = 1000;

/** Runs the handler of an event with `Account.guard` of the connection, so that an exception ends
 * only that connection. */
export type EventGuard = (handle: () => void) => void;

/** Writes the body of a response piece by piece, and can pause the body of the request. */
export class BodyStream<Stream extends Duplex = Duplex> {
  /** Learns when pieces of the response have left; null: the call is not open yet. */
  listener: Pick<StreamListener, 'sent'> | null = null;
  protected readonly stream: Stream;
  protected readonly guard: EventGuard;
  /** The pieces that wait for the write in progress; null: there are none. */
  #unsent: Queue<Uint8Array> | null = null;
  #isWriting = false;
  /** The callback that ends the response after its last piece; null: more of the body may come. */
  #finish: (() => void) | null = null;

  constructor(stream: Stream, guard: EventGuard) {
    this.stream = stream;
    this.guard = guard;
  }

  protected get isClosed(): boolean {
    return this.stream.destroyed;
  }

  /** Whether the client may still send. */
  protected get isReadable(): boolean {
    return this.stream.readable;
  }

  /** Called before a piece of the response with this many bytes is written. */
  protected sending(_bytes: number): void {}

  send(bytes: Uint8Array): void {
    if (bytes.length === 0 || this.isClosed) return;
    if (!this.#isWriting && bytes.length <= clientWriteBytesMax) return this.#writePiece(bytes);
    this.#unsent ??= new Queue();
    for (let at = 0; at < bytes.length; at += clientWriteBytesMax) {
      const isWhole = bytes.length <= clientWriteBytesMax;
      this.#unsent.push(isWhole ? bytes : bytes.subarray(at, at + clientWriteBytesMax));
    }
    if (!this.#isWriting) this.#writeUnsent();
  }

  /** Pauses or resumes the request. With Node's own `pause`, Node would buffer the bytes that still
   * arrive, where no budget counts them. So these bytes are still emitted as `data`, and Node is
   * only told that the stream is full. */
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
    // An empty push completes Node's read in progress. Without it, the stream would not read again.
    if (this.isReadable) stream.push(Buffer.alloc(0));
  }

  /** Calls `finish` when the last piece of the response has been handed to Node, unless the stream
   * closes first. */
  afterBody(finish: () => void): void {
    this.#finish = finish;
    if (this.#unsent === null && !this.isClosed) finish();
  }

  /** Writes as many of the waiting pieces together as one write may have. */
  #writeUnsent(): void {
    const unsent = this.#unsent;
    if (unsent === null || this.isClosed) return;
    const parts: Uint8Array[] = [];
    let length = 0;
    while (
      unsent.length > 0 &&
      length + (unsent.at(0) as Uint8Array).length <= clientWriteBytesMax
    ) {
      length += (unsent.at(0) as Uint8Array).length;
      parts.push(unsent.shift() as Uint8Array);
    }
    if (unsent.length === 0) this.#unsent = null;
    this.#writePiece(joinBytes(parts));
    if (unsent.length === 0) this.#finish?.();
  }

  #writePiece(piece: Uint8Array): void {
    const { length } = piece;
    this.#isWriting = true;
    this.sending(length);
    this.stream.write(piece, () => {
      this.#isWriting = false;
      this.#writeUnsent();
      if (!this.isClosed) this.guard(() => this.listener?.sent(length));
    });
  }
}
