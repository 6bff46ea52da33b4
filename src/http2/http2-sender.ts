/**
 * The sending half of a connection: frames, header compression, and the client's flow control.
 *
 * Data that exceeds the client's window waits in its stream. Streams with data take turns, so a
 * large response does not delay the others on its connection. Data that fits is sent at once.
 */

import { FrameWriter, frameFlag, frameType, payloadBytesMax, windowMax } from './frames.js';
import { type HeaderList, HpackEncoder } from './hpack.js';
import { errorCode, Http2Error } from './http2-error.js';

/** Initial window of a connection, and of each stream until the client sets another, bytes. */
const windowDefault = 65_535;

/** While this many bytes wait for the socket, no more data of streams is written. */
const unsentMax = 256 * 1024;

/** Small data may pass what waits for the socket, up to this many bytes: then the client reads too
 * slowly. */
const unsentSmallMax = 1024 * 1024;

/** A stream may send this much before the next one has its turn, bytes. */
const turnBytes = 4 * payloadBytesMax;

/** These headers have the same value in most responses. */
const constantHeaders = new Set(['content-type', 'grpc-status', 'grpc-accept-encoding', 'server']);
const isConstant = (name: string): boolean => constantHeaders.has(name);

/** The sending half of a stream. */
export class OutgoingStream {
  readonly id: number;
  /** Bytes that the client accepts now; negative after it has reduced its window. */
  window: number;
  readonly queue: Uint8Array[] = [];
  queuedBytes = 0;
  /** Trailers after the queued data; may be empty. Null while the end is not known. */
  trailers: HeaderList | null = null;
  /** It is in the queue of streams that take turns. */
  isWaiting = false;
  isEnded = false;
  /** A part of its body has been written. */
  hasSentData = false;
  /** Called when data that had to wait has been sent. */
  drained: () => void = () => undefined;
  /** Called when the last frame has been sent. */
  ended: () => void = () => undefined;

  constructor(id: number, window: number) {
    this.id = id;
    this.window = window;
  }
}

/** Writes the frames of one connection. */
export class Http2Sender {
  readonly #frames = new FrameWriter();
  readonly #encoder = new HpackEncoder();
  readonly #hasOutput: () => void;
  #window = windowDefault;
  #streamWindow = windowDefault;
  /** Unsent data of all streams, bytes. */
  queuedBytes = 0;
  /** DATA frames written since the owner last set this to 0. */
  dataFrames = 0;
  /** Bytes that waited in the socket after the last `take`. */
  #unsent = 0;
  /** Streams with something to send, in the order of their turns. */
  readonly #waiting: OutgoingStream[] = [];

  /** @param hasOutput is called when something was written, possibly many times in a turn */
  constructor(hasOutput: () => void) {
    this.#hasOutput = hasOutput;
  }

  stream(id: number): OutgoingStream {
    return new OutgoingStream(id, this.#streamWindow);
  }

  /** Writes a frame that is not subject to flow control. */
  frame(type: number, flags: number, streamId: number, payload: ArrayLike<number>): void {
    this.#frames.frame(type, flags, streamId, payload);
    this.#hasOutput();
  }

  /** Writes headers of a response, or its trailers. @param isLast they end the stream */
  headers(stream: OutgoingStream, headers: HeaderList, isLast: boolean): void {
    const block = this.#encoder.encode(headers, isConstant);
    const endStream = isLast ? frameFlag.endStream : 0;
    let type: number = frameType.headers;
    for (let at = 0; at === 0 || at < block.length; at += payloadBytesMax) {
      const isWhole = at + payloadBytesMax >= block.length;
      const flags = (isWhole ? frameFlag.endHeaders : 0) | (at === 0 ? endStream : 0);
      const part = block.length <= payloadBytesMax ? block : block.slice(at, at + payloadBytesMax);
      this.frame(type, flags, stream.id, part);
      type = frameType.continuation;
    }
    if (!isLast) return;
    stream.isEnded = true;
    stream.ended();
  }

  /** Sends part of the body. The bytes must not change afterwards. */
  data(stream: OutgoingStream, bytes: Uint8Array): void {
    if (stream.isEnded || bytes.length === 0) return;
    stream.queue.push(bytes);
    stream.queuedBytes += bytes.length;
    this.queuedBytes += bytes.length;
    this.#send(stream);
  }

  /** Ends the stream after its data. @param trailers headers after the body; may be empty */
  end(stream: OutgoingStream, trailers: HeaderList): void {
    if (stream.isEnded || stream.trailers !== null) return;
    stream.trailers = trailers;
    this.#send(stream);
  }

  /** Ends the stream and drops its unsent data. */
  drop(stream: OutgoingStream): void {
    stream.isEnded = true;
    this.queuedBytes -= stream.queuedBytes;
    stream.queue.length = 0;
    stream.queuedBytes = 0;
    stream.trailers = null;
  }

  /** The client accepts more bytes. @throws Http2Error when the window becomes too large */
  openWindow(stream: OutgoingStream | null, bytes: number): void {
    const window = (stream?.window ?? this.#window) + bytes;
    if (window > windowMax) throw new Http2Error(errorCode.flowControl, 'a window above 2^31 - 1');
    if (stream === null) this.#window = window;
    else {
      stream.window = window;
      this.#wait(stream);
    }
    if (this.#waiting.length > 0) this.#hasOutput();
  }

  /** The client has changed the initial window of streams; this changes open ones as well. */
  setStreamWindow(bytes: number, open: Iterable<OutgoingStream>): void {
    const added = bytes - this.#streamWindow;
    this.#streamWindow = bytes;
    for (const stream of open) this.openWindow(stream, added);
  }

  /** Sets the size of the table that the client keeps for our headers. */
  setTableBytes(bytes: number): void {
    this.#encoder.resize(bytes);
  }

  /** Returns what to write to the socket now. @param socketBytes bytes that already wait there */
  take(socketBytes: number): readonly Uint8Array[] {
    const waiting = this.#waiting;
    // A stream whose window is empty leaves the queue until the client opens it again.
    while (
      waiting.length > 0 &&
      this.#window > 0 &&
      socketBytes + this.#frames.length < unsentMax
    ) {
      const stream = waiting.shift() as OutgoingStream;
      stream.isWaiting = false;
      this.#write(stream, turnBytes);
      if (stream.queue.length === 0 && !stream.isEnded) stream.drained();
      this.#wait(stream);
    }
    this.#unsent = socketBytes + this.#frames.length;
    return this.#frames.take();
  }

  /** Sends at once if it delays no other stream. */
  #send(stream: OutgoingStream): void {
    const { queuedBytes, window } = stream;
    const fits = queuedBytes <= payloadBytesMax && queuedBytes <= Math.min(window, this.#window);
    const unsent = this.#unsent + this.#frames.length;
    if (fits && !stream.isWaiting && unsent < unsentSmallMax) {
      this.#write(stream, payloadBytesMax);
    } else this.#wait(stream);
    this.#hasOutput();
  }

  #wait(stream: OutgoingStream): void {
    const hasWork = stream.queue.length > 0 ? stream.window > 0 : stream.trailers !== null;
    if (stream.isWaiting || stream.isEnded || !hasWork) return;
    stream.isWaiting = true;
    this.#waiting.push(stream);
  }

  #write(stream: OutgoingStream, bytesMax: number): void {
    let left = Math.min(bytesMax, stream.window, this.#window);
    while (stream.queue.length > 0 && left > 0) {
      const first = stream.queue[0] as Uint8Array;
      const length = Math.min(first.length, left, payloadBytesMax);
      const payload = length === first.length ? first : first.subarray(0, length);
      this.#frames.frame(frameType.data, 0, stream.id, payload);
      this.dataFrames += 1;
      stream.hasSentData = true;
      if (length === first.length) stream.queue.shift();
      else stream.queue[0] = first.subarray(length);
      left -= length;
      stream.window -= length;
      this.#window -= length;
      stream.queuedBytes -= length;
      this.queuedBytes -= length;
    }
    if (stream.queue.length > 0 || stream.trailers === null) return;
    if (stream.trailers.length > 0) this.headers(stream, stream.trailers, true);
    else {
      this.#frames.frame(frameType.data, frameFlag.endStream, stream.id, []);
      stream.isEnded = true;
      stream.ended();
    }
  }
}
