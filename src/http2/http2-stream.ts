/**
 * One request of HTTP/2 and its response, as the owner of a connection sees them.
 */

import type { HeaderList } from './hpack.js';
import { errorCode } from './http2-error.js';
import type { Http2Sender, OutgoingStream } from './http2-sender.js';

/** What a stream needs of its connection. */
interface StreamControl {
  setPaused(id: number, isPaused: boolean): void;
  reset(id: number, code: number): void;
}

/** One request and its response. */
export class Http2Stream {
  readonly #connection: StreamControl;
  readonly #sender: Http2Sender;
  readonly #out: OutgoingStream;

  constructor(connection: StreamControl, sender: Http2Sender, out: OutgoingStream) {
    this.#connection = connection;
    this.#sender = sender;
    this.#out = out;
  }

  /** The response has ended, or the client no longer wants it. */
  get isEnded(): boolean {
    return this.#out.isEnded;
  }

  /** Bytes of the response that wait for the client. */
  get queuedBytes(): number {
    return this.#out.queuedBytes;
  }

  /** The same for all streams of the connection. */
  get connectionQueuedBytes(): number {
    return this.#sender.queuedBytes;
  }

  /** Calls `then` whenever data that had to wait has been sent. */
  onDrained(then: () => void): void {
    this.#out.drained = then;
  }

  /** Sends the headers of the response. @param isLast it has no body */
  respond(headers: HeaderList, isLast = false): void {
    if (!this.isEnded) this.#sender.headers(this.#out, headers, isLast);
  }

  /** Sends part of the body. The bytes must not change afterwards. */
  send(bytes: Uint8Array): void {
    this.#sender.data(this.#out, bytes);
  }

  /** Ends the response after its body. */
  end(trailers: HeaderList = []): void {
    this.#sender.end(this.#out, trailers);
  }

  /** Ends the response at once, as incomplete. */
  reset(): void {
    this.#connection.reset(this.#out.id, errorCode.internal);
  }

  /** While a stream is paused, the client may only send the rest of its window. */
  setPaused(isPaused: boolean): void {
    this.#connection.setPaused(this.#out.id, isPaused);
  }
}
