/**
 * The server's end of an HTTP/2 connection, without a socket: `receive` takes bytes from the
 * client, and `takeOutput` returns those to send. Source: RFC 9113.
 *
 * Deviations that existing clients need: any `:authority` is accepted, even none; priorities are
 * ignored; there is no server push.
 *
 * A client that breaks a rule of a stream loses that stream. One that breaks a rule of the
 * connection, or floods it, receives GOAWAY with the reason, and `isOver` becomes true.
 */

import { joinBytes } from '../base/join-bytes.js';
import { FloodLimits } from './flood-limits.js';
import {
  frameFlag,
  frameHeaderBytes,
  frameType,
  payloadBytesMax,
  u32,
  u32At,
  windowMax,
} from './frames.js';
import { type HeaderList, HpackDecoder, headerOf } from './hpack.js';
import { errorCode, Http2Error } from './http2-error.js';
import { Http2Sender, type OutgoingStream } from './http2-sender.js';
import { Http2Stream } from './http2-stream.js';
import { RequestHeaders } from './request-headers.js';

/** The first bytes of each connection, section 3.4. */
export const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';

/** Clients wait when they reach this number, so it is high. Memory limits protect the server. */
const streamsMax = 65_536;

/** Bytes that a client may send before we have read them: on one stream, and on all together. */
const streamWindow = 1 << 20;
const connectionWindow = 4 << 20;

/** Most frames and bytes in one header block (CVE-2024-27316). */
const blockFramesMax = 8;
const blockBytesMax = 32 * 1024;

/** Resets of streams that were open for this long do not count: calls may time out together. */
const briefMillis = 1000;

/** Most streams to remember that we ended before the client did. Their frames are ignored. */
const leftMax = 1000;

/** A smaller DATA frame must begin or complete a message, bytes. */
const smallBytes = 64;

/** Estimated memory of a stream and its call, bytes. */
const streamCost = 1500;

/** Receives the body of a request. */
export interface RequestReceiver {
  /** The memory of the part of the body that it has not processed yet. @default 0 */
  readonly heldBytes?: number;
  /** Part of the body, possibly empty. The bytes are a view of what the socket has read. */
  data(bytes: Uint8Array, isLast: boolean): void;
  /** The client has cancelled the request, or the connection has closed. */
  cancelled(): void;
}

/** What the connection needs from its owner. */
export interface Http2Owner {
  /** A request has begun. @param isLast it has no body */
  request(stream: Http2Stream, headers: HeaderList, isLast: boolean): RequestReceiver;
  /** There is output: call `takeOutput` before the turn ends. May be called many times. */
  hasOutput(): void;
}

interface OpenStream {
  readonly out: OutgoingStream;
  receiver: RequestReceiver | null;
  readonly openedMillis: number;
  /** Bytes of the body that are still missing; null when the client announced no length. */
  bodyBytesLeft: number | null;
  /** Bytes received since the last window update. */
  received: number;
  /** Its memory as last counted, bytes. */
  held: number;
  isPaused: boolean;
  /** The client has sent everything. */
  isComplete: boolean;
}

/** The server's end of one connection. */
export class Http2Connection {
  /** The estimated memory of its open requests, bytes. */
  heldBytes = 0;
  /** It was ended because of a flood. */
  wasFlooded = false;
  readonly #owner: Http2Owner;
  readonly #sender: Http2Sender;
  readonly #decoder = new HpackDecoder();
  readonly #streams = new Map<number, OpenStream>();
  /** Ids of streams that we ended before the client did. */
  readonly #left = new Set<number>();
  readonly #limits = new FloodLimits();
  /** The start of a frame that has not arrived completely. */
  #rest: Uint8Array = new Uint8Array(0);
  #hasPreface = false;
  #hasSettings = false;
  /** The header block that is not complete yet. */
  #block: { id: number; flags: number; parts: Uint8Array[]; bytes: number } | null = null;
  #lastId = 0;
  #received = 0;
  #nowMillis = 0;
  #isLeaving = false;
  #isOver = false;

  constructor(owner: Http2Owner) {
    this.#owner = owner;
    this.#sender = new Http2Sender(() => owner.hasOutput());
    const settings: [number, number][] = [
      [3, streamsMax],
      [4, streamWindow],
      [6, RequestHeaders.bytesMax],
    ];
    const payload = settings.flatMap(([id, value]) => [0, id, ...u32(value)]);
    this.#sender.frame(frameType.settings, 0, 0, payload);
    this.#sender.frame(frameType.windowUpdate, 0, 0, u32(connectionWindow - 65_535));
  }

  /** The connection has ended: send the output, then close the socket. */
  get isOver(): boolean {
    return this.#isOver || (this.#isLeaving && this.#streams.size === 0);
  }

  /** Requests that are not answered yet. */
  get streamCount(): number {
    return this.#streams.size;
  }

  /** Processes bytes from the socket. */
  receive(chunk: Uint8Array): void {
    if (this.#isOver) return;
    let bytes = chunk;
    if (this.#rest.length > 0) {
      bytes = new Uint8Array(this.#rest.length + chunk.length);
      bytes.set(this.#rest);
      bytes.set(chunk, this.#rest.length);
    }
    try {
      this.#rest = bytes.subarray(this.#read(bytes));
    } catch (error) {
      if (!(error instanceof Http2Error)) throw error;
      this.wasFlooded = error.code === errorCode.enhanceYourCalm;
      this.#goAway(this.#lastId, error.code, error.message);
      this.closed();
    }
  }

  /** Returns what to write to the socket. @param socketBytes bytes that already wait there */
  takeOutput(socketBytes: number): readonly Uint8Array[] {
    return this.#sender.take(socketBytes);
  }

  /** Advances the time. Call it at least once a second. */
  tick(elapsedMillis: number): void {
    this.#nowMillis += elapsedMillis;
    this.#limits.elapsed(elapsedMillis);
  }

  /** Asks the client to send no new requests here. Open ones continue; call `leave` next. */
  announceLeaving(): void {
    this.#goAway(windowMax, errorCode.none, '');
  }

  /** Accepts no new requests. The connection ends with the last open one. */
  leave(): void {
    this.#isLeaving = true;
    this.#goAway(this.#lastId, errorCode.none, '');
  }

  /** The socket has closed, or must close: cancels all requests. */
  closed(): void {
    this.#isOver = true;
    for (const { out, receiver } of this.#streams.values()) {
      this.#sender.drop(out);
      receiver?.cancelled();
    }
    this.#streams.clear();
    this.heldBytes = 0;
  }

  /** See `Http2Stream.setPaused`. */
  setPaused(id: number, isPaused: boolean): void {
    const stream = this.#streams.get(id);
    if (stream === undefined || stream.isComplete) return;
    stream.isPaused = isPaused;
    this.#widen(stream);
  }

  /** Ends a stream with an error. */
  reset(id: number, code: number): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    this.#remove(stream);
    this.#sender.drop(stream.out);
    this.#sender.frame(frameType.rstStream, 0, id, u32(code));
    if (!stream.isComplete) this.#ignore(id);
  }

  #goAway(lastId: number, code: number, message: string): void {
    const text = Array.from(message, (char) => char.charCodeAt(0) & 0x7f);
    this.#sender.frame(frameType.goAway, 0, 0, [...u32(lastId), ...u32(code), ...text]);
  }

  /** Processes all complete frames. @returns how many bytes they have */
  #read(bytes: Uint8Array): number {
    let at = 0;
    if (!this.#hasPreface) {
      const length = Math.min(bytes.length, preface.length);
      for (let i = 0; i < length; i++) {
        if (bytes[i] !== preface.charCodeAt(i)) throw protocolError('this is not HTTP/2');
      }
      if (length < preface.length) return 0;
      this.#hasPreface = true;
      at = length;
    }
    while (at + frameHeaderBytes <= bytes.length && !this.#isOver) {
      const length = u32At(bytes, at) >>> 8;
      if (length > payloadBytesMax) {
        throw new Http2Error(errorCode.frameSize, `a frame of ${length} bytes`);
      }
      const start = at + frameHeaderBytes;
      if (start + length > bytes.length) break;
      const id = u32At(bytes, at + 5) & windowMax;
      const payload = bytes.subarray(start, start + length);
      this.#frame(bytes[at + 3] as number, bytes[at + 4] as number, id, payload);
      at = start + length;
    }
    return at;
  }

  #frame(type: number, flags: number, id: number, payload: Uint8Array): void {
    if (!this.#hasSettings && type !== frameType.settings) {
      throw protocolError('the first frame is not SETTINGS');
    }
    if (this.#block !== null && (type !== frameType.continuation || id !== this.#block.id)) {
      throw protocolError('another frame within a header block');
    }
    switch (type) {
      case frameType.data:
        this.#data(flags, id, payload);
        return;
      case frameType.headers:
        this.#headers(flags, id, payload);
        return;
      case frameType.continuation:
        this.#continue(flags, payload);
        return;
      case frameType.rstStream:
        expect(payload.length === 4, errorCode.frameSize, 'RST_STREAM');
        this.#resetByClient(id);
        return;
      case frameType.settings:
        this.#settings(flags, id, payload);
        return;
      case frameType.pushPromise:
        throw protocolError('PUSH_PROMISE from a client');
      case frameType.ping:
        expect(payload.length === 8, errorCode.frameSize, 'PING');
        expect(id === 0, errorCode.protocol, 'PING on a stream');
        this.#idle('too_many_pings');
        if ((flags & frameFlag.ack) !== 0) return;
        this.#sender.frame(frameType.ping, frameFlag.ack, 0, payload);
        return;
      case frameType.windowUpdate:
        expect(payload.length === 4, errorCode.frameSize, 'WINDOW_UPDATE');
        this.#windowUpdate(id, u32At(payload, 0) & windowMax);
        return;
      case frameType.priority:
        expect(id !== 0, errorCode.protocol, 'PRIORITY without a stream');
        this.#idle('too many PRIORITY frames');
        if (payload.length !== 5) this.#refuse(id, errorCode.frameSize);
        else if ((u32At(payload, 0) & windowMax) === id) this.#refuse(id, errorCode.protocol);
        return;
      case frameType.goAway:
        expect(id === 0, errorCode.protocol, 'GOAWAY on a stream');
        return this.#idle('too many GOAWAY frames');
      default:
        this.#idle('too many unknown frames');
    }
  }

  #data(flags: number, id: number, payload: Uint8Array): void {
    const { length } = payload;
    this.#received += length;
    if (this.#received >= connectionWindow / 2) {
      this.#sender.frame(frameType.windowUpdate, 0, 0, u32(this.#received));
      this.#received = 0;
    }
    const stream = this.#known(id);
    if (stream === null) return length < smallBytes ? this.#limits.late() : undefined;
    if (stream.isComplete) {
      this.#refuse(id, errorCode.streamClosed);
      return;
    }
    const body = withoutPadding(flags, payload);
    const isLast = (flags & frameFlag.endStream) !== 0;
    if (body.length === 0 && !isLast) this.#idle('too many empty DATA frames');
    stream.received += length;
    if (stream.received > streamWindow) {
      this.#refuse(id, errorCode.flowControl);
      return;
    }
    if (!isLast) this.#widen(stream);
    if (stream.bodyBytesLeft !== null) {
      stream.bodyBytesLeft -= body.length;
      if (stream.bodyBytesLeft < 0 || (isLast && stream.bodyBytesLeft > 0)) {
        this.#refuse(id, errorCode.protocol);
        return;
      }
    }
    this.#deliver(stream, body, isLast);
  }

  #widen(stream: OpenStream): void {
    if (stream.received < streamWindow / 2 || stream.isPaused) return;
    this.#sender.frame(frameType.windowUpdate, 0, stream.out.id, u32(stream.received));
    stream.received = 0;
  }

  #deliver(stream: OpenStream, body: Uint8Array, isLast: boolean): void {
    if (isLast) stream.isComplete = true;
    const { receiver } = stream;
    const before = receiver?.heldBytes ?? 0;
    receiver?.data(body, isLast);
    const after = receiver?.heldBytes ?? 0;
    if (stream.held === streamCost + after || !this.#streams.has(stream.out.id)) return;
    this.#hold(stream, streamCost + after);
    const isCrumb = body.length < smallBytes && before > 0 && after > before;
    if (isCrumb && !stream.isPaused) this.#idle('too many small DATA frames');
  }

  #hold(stream: OpenStream, bytes: number): void {
    this.heldBytes += bytes - stream.held;
    stream.held = bytes;
  }

  #remove(stream: OpenStream): void {
    if (this.#streams.delete(stream.out.id)) this.#hold(stream, 0);
  }

  #headers(flags: number, id: number, payload: Uint8Array): void {
    expect(id % 2 === 1, errorCode.protocol, 'HEADERS on a stream that no client can open');
    let fragment = withoutPadding(flags, payload);
    if ((flags & frameFlag.priority) !== 0) {
      expect(fragment.length >= 5, errorCode.frameSize, 'HEADERS');
      expect((u32At(fragment, 0) & windowMax) !== id, errorCode.protocol, 'a stream needs itself');
      fragment = fragment.subarray(5);
    }
    this.#block = { id, flags, parts: [], bytes: 0 };
    this.#continue(flags, fragment);
  }

  #continue(flags: number, fragment: Uint8Array): void {
    const block = this.#block;
    if (block === null) throw protocolError('CONTINUATION without HEADERS');
    block.parts.push(fragment);
    block.bytes += fragment.length;
    if (block.parts.length > blockFramesMax || block.bytes > blockBytesMax) {
      throw new Http2Error(errorCode.enhanceYourCalm, 'a header block is too long');
    }
    if ((flags & frameFlag.endHeaders) === 0) return;
    this.#block = null;
    const headers = new RequestHeaders();
    this.#decoder.decode(joinBytes(block.parts), headers.add);
    this.#headersRead(block.id, (block.flags & frameFlag.endStream) !== 0, headers);
  }

  #headersRead(id: number, isLast: boolean, headers: RequestHeaders): void {
    if (id > this.#lastId) {
      this.#open(id, isLast, headers);
      return;
    }
    const stream = this.#known(id);
    if (stream === null) return this.#limits.late();
    if (stream.isComplete) this.#refuse(id, errorCode.streamClosed);
    else if (!isLast || !headers.isTrailers || (stream.bodyBytesLeft ?? 0) > 0) {
      this.#refuse(id, errorCode.protocol);
    } else this.#deliver(stream, new Uint8Array(0), true);
  }

  #open(id: number, isLast: boolean, headers: RequestHeaders): void {
    if (this.#isLeaving) {
      // The client repeats it elsewhere: its id is above the last one that GOAWAY contained.
      return;
    }
    this.#lastId = id;
    this.#limits.opened();
    const out = this.#sender.stream(id);
    const stream: OpenStream = {
      out,
      receiver: null,
      openedMillis: this.#nowMillis,
      bodyBytesLeft: null,
      received: 0,
      held: 0,
      isPaused: false,
      isComplete: isLast,
    };
    this.#streams.set(id, stream);
    this.#hold(stream, streamCost);
    if (this.#streams.size > streamsMax) {
      this.#refuse(id, errorCode.refusedStream);
      return;
    }
    const length = headerOf(headers.list, 'content-length');
    if (length !== undefined) stream.bodyBytesLeft = Number(length);
    if (!headers.isRequest || (isLast && (stream.bodyBytesLeft ?? 0) !== 0)) {
      this.#refuse(id, errorCode.protocol);
      return;
    }
    out.ended = () => this.#ended(id, stream);
    if (headers.isTooLarge) {
      this.#sender.headers(out, [':status', '431'], true);
      return;
    }
    const handle = new Http2Stream(this, this.#sender, out);
    stream.receiver = this.#owner.request(handle, headers.list, isLast);
    if (this.#streams.has(id)) this.#hold(stream, streamCost + (stream.receiver.heldBytes ?? 0));
  }

  /** The response has been sent. */
  #ended(id: number, stream: OpenStream): void {
    this.#limits.responded();
    if (stream.isComplete) this.#remove(stream);
    // We do not need the rest of the request (section 8.1).
    else this.reset(id, errorCode.none);
  }

  #resetByClient(id: number): void {
    const stream = this.#known(id, true);
    if (stream === null) return this.#limits.late();
    this.#remove(stream);
    this.#sender.drop(stream.out);
    stream.receiver?.cancelled();
    // Clients of gRPC end a stream like this when they have the message that they wanted.
    if (stream.out.hasSentData) return;
    if (this.#nowMillis - stream.openedMillis < briefMillis) this.#limits.reset();
  }

  /** Ends a stream whose client has broken a rule. */
  #refuse(id: number, code: number): void {
    const receiver = this.#streams.get(id)?.receiver;
    if (this.#streams.has(id)) this.reset(id, code);
    else this.#sender.frame(frameType.rstStream, 0, id, u32(code));
    receiver?.cancelled();
    this.#limits.reset();
  }

  /** Counts a frame without effect. @throws Http2Error when there are too many */
  #idle(tooMany: string): void {
    this.#limits.idle(tooMany, this.#sender.dataFrames);
    this.#sender.dataFrames = 0;
  }

  /** The open stream of a frame; null when the frame is to be ignored. */
  #known(id: number, isReset = false): OpenStream | null {
    const stream = this.#streams.get(id);
    if (stream !== undefined) return stream;
    if (id === 0 || id > this.#lastId) {
      if (this.#isLeaving && id !== 0) return null;
      throw protocolError('a frame on a stream that was not opened');
    }
    // The client's reset may cross the end of our response.
    if (isReset || this.#left.has(id)) return null;
    throw new Http2Error(errorCode.streamClosed, `stream ${id} has ended`);
  }

  #ignore(id: number): void {
    this.#left.add(id);
    if (this.#left.size <= leftMax) return;
    const [oldest] = this.#left;
    this.#left.delete(oldest as number);
  }

  #windowUpdate(id: number, bytes: number): void {
    this.#idle('too many WINDOW_UPDATE frames');
    if (id === 0) {
      expect(bytes > 0, errorCode.protocol, 'WINDOW_UPDATE of 0 bytes');
      this.#sender.openWindow(null, bytes);
      return;
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      expect(
        id <= this.#lastId,
        errorCode.protocol,
        'WINDOW_UPDATE on a stream that was not opened',
      );
    } else if (bytes === 0) this.#refuse(id, errorCode.protocol);
    else if (stream.out.window + bytes > windowMax) this.#refuse(id, errorCode.flowControl);
    else this.#sender.openWindow(stream.out, bytes);
  }

  #settings(flags: number, id: number, payload: Uint8Array): void {
    expect(id === 0, errorCode.protocol, 'SETTINGS on a stream');
    if ((flags & frameFlag.ack) !== 0) {
      expect(payload.length === 0, errorCode.frameSize, 'SETTINGS');
      return this.#idle('too many SETTINGS frames');
    }
    expect(payload.length % 6 === 0, errorCode.frameSize, 'SETTINGS');
    this.#hasSettings = true;
    this.#idle('too many SETTINGS frames');
    let window: number | null = null;
    for (let at = 0; at < payload.length; at += 6) {
      const name = ((payload[at] as number) << 8) | (payload[at + 1] as number);
      const value = u32At(payload, at + 2);
      if (name === 4) {
        expect(value <= windowMax, errorCode.flowControl, 'SETTINGS_INITIAL_WINDOW_SIZE');
        window = value;
      } else this.#setting(name, value);
    }
    // Once for each frame, because it changes all streams.
    if (window !== null) {
      this.#limits.changed(this.#streams.size);
      const open = Array.from(this.#streams.values(), ({ out }) => out);
      this.#sender.setStreamWindow(window, open);
    }
    this.#sender.frame(frameType.settings, frameFlag.ack, 0, []);
  }

  /** Applies a setting of the client (section 6.5.2). */
  #setting(name: number, value: number): void {
    switch (name) {
      case 1:
        this.#sender.setTableBytes(value);
        return;
      case 2:
        expect(value <= 1, errorCode.protocol, 'SETTINGS_ENABLE_PUSH');
        return;
      case 5:
        expect(value >= payloadBytesMax && value < 1 << 24, errorCode.protocol, 'a frame size');
    }
  }
}

function protocolError(message: string): Http2Error {
  return new Http2Error(errorCode.protocol, message);
}

function expect(isRight: boolean, code: number, message: string): void {
  if (!isRight) throw new Http2Error(code, `malformed: ${message}`);
}

function withoutPadding(flags: number, payload: Uint8Array): Uint8Array {
  if ((flags & frameFlag.padded) === 0) return payload;
  const padding = payload[0] ?? payload.length;
  if (padding >= payload.length) throw protocolError('padding beyond the end of a frame');
  return payload.subarray(1, payload.length - padding);
}
