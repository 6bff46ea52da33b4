/**
 * Splits the body of a gRPC request into messages, and checks the login and the memory for each
 * message before reading it.
 * Source: docs/adr/0030.
 *
 * Invariants: a large message is neither decompressed nor decoded before its sender has logged in,
 * and its memory is reserved. All bytes that wait are counted in the account of the connection.
 */

import { joinBytes, trimBuffer } from '../../../core/base/encoding/join-bytes.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { decodedBytes, decodeRequest, ProtobufError } from '../../../core/wire/protobuf.ts';
import { type GrpcError, GrpcFailure, statusCode } from '../../proto/grpc/grpc-status.ts';
import type { Http2Stream } from '../../proto/grpc/http2-stream.ts';
import { messageLength, prefixBytes } from '../../proto/grpc/message-splitter.ts';
import { type Account, Reservation, smallMessageBytes } from '../admission/client-memory.ts';
import {
  checkLogin,
  type MessageReceiver,
  type MessageTransport,
  type Method,
  noMemory,
} from './methods.ts';

/** `partCost` is the estimated memory of a received chunk without its bytes. Chunks below
 * `copiedBytesMax` are copied out of the socket's buffer. Both are bytes. */
const partCost = 200;
const copiedBytesMax = 8192;

/** The most memory that one byte of a hostile message takes after decoding, bytes: two bytes can
 * become an object. */
const decodedFactor = 50;

/** A request up to this length needs no estimate of its decoded size, bytes. The fixed cost of its
 * call covers about that much. */
const plainBytesMax = 128;

/** The HTTP/2 flow-control window of each stream of a client that has logged in, bytes. Each call
 * can make the server buffer that much. A method with its own limit for messages (Batch) gets more,
 * because it has one call for a whole connection. */
const windowBytes = { usual: 256 * 1024, ownLimit: 2 * 1024 * 1024 };

/** The stream, the call and the limits that a `MessageReader` works with. */
export interface MessageReaderDeps {
  /** A socket has no `widen`, because only TCP's flow control applies to it. */
  readonly stream: Pick<Http2Stream, 'setPaused'> & Partial<Pick<Http2Stream, 'widen'>>;
  readonly account: Account;
  readonly method: Method;
  readonly call: MessageTransport<never>;
  readonly receiver: MessageReceiver<never>;
  /** The largest message that the client may send, bytes. */
  readonly bytesMax: number;
  /** Decompresses gzip; null when the result is larger than allowed or the input is malformed. */
  readonly gunzip: (bytes: Uint8Array, bytesMax: number) => Uint8Array | null;
}

/** What the next message of a call waits for. A turn is the call's place in the queue of an
 * overloaded server (`Account.pace`). `wantsTurn` lasts until the end of `#deliver`: the queue may
 * grant the turn at once, which must not happen in the middle of a delivery. */
type State = 'ready' | 'awaitsLogin' | 'awaitsMemory' | 'wantsTurn' | 'awaitsTurn';

/** Reads the request messages of one gRPC call. */
export class MessageReader {
  readonly #deps: MessageReaderDeps;
  /** The received bytes that are not processed yet. */
  #parts: Uint8Array[] = [];
  #length = 0;
  #state: State = 'ready';
  /** True if the call has waited in the server's queue (`Account.pace`), so that its next message
   * may be decoded now. */
  #hasTurn = false;
  /** Cancels the last wait for memory; null: there was no wait. */
  #stopWaiting: (() => void) | null = null;
  /** True if the client has ended its stream, and the receiver has not been told yet. */
  #isComplete = false;
  /** True while the receiver wants no messages. The HTTP/2 stream itself is paused only when bytes
   * pile up. */
  #isPaused = false;
  #isStreamPaused = false;
  #isDelivering = false;
  #hasLogin = false;
  /** True once the receiver has got a message. */
  #hasDelivered = false;
  /** `#admitted` reserves the memory of the large message that is being read. `#kept` reserves that
   * of all other buffered and decoded bytes. */
  readonly #admitted: Reservation;
  readonly #kept: Reservation;
  /** The estimated memory of the last decoded message, bytes. It is counted only if the sender has
   * no login, or the message is the only request of its call. */
  #decodedBytes = 0;

  constructor(deps: MessageReaderDeps) {
    this.#deps = deps;
    this.#admitted = new Reservation(deps.account, 'transit');
    this.#kept = new Reservation(deps.account, 'kept');
  }

  /** True if a part of a message has arrived, and has not been delivered yet. */
  get isReceiving(): boolean {
    return this.#length > 0;
  }

  data(bytes: Uint8Array): void {
    if (this.#deps.call.isClosed || bytes.length === 0) return;
    this.#parts.push(bytes);
    this.#length += bytes.length;
    if (this.#admitted.bytes > 0) this.#deps.account.progress(bytes.length);
    this.#deliver();
    // A small chunk that stays buffered is copied. As a view, it would keep the socket's whole read
    // buffer in memory, uncounted.
    const last = this.#parts.at(-1);
    if (last === undefined || last.length >= copiedBytesMax) return;
    if (last.buffer.byteLength - last.length <= partCost) return;
    this.#parts[this.#parts.length - 1] = new Uint8Array(last);
  }

  ended(): void {
    this.#isComplete = true;
    this.#deliver();
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#deliver();
  }

  /** Keeps counting the memory of a cancelled request for a while. Call this before `close` if the
   * handler may still work on the request.
   * @param callBytes the memory that the handler may keep besides the request */
  abandon(callBytes: number): void {
    const [transit, kept] = this.#hasDelivered ? [this.#admitted.bytes, this.#kept.bytes] : [0, 0];
    this.#deps.account.reserveAbandoned({ transit, kept: kept + callBytes });
  }

  /** Moves the request's memory from the pool `transit` to the pool `kept`, so that the request
   * takes no room from its own reply. */
  keepRequest(): void {
    const bytes = this.#admitted.bytes;
    this.#admitted.resize(0);
    if (!this.#kept.resize(this.#kept.bytes + bytes)) return this.#fail(noMemory);
    this.#decodedBytes += bytes;
  }

  /** Frees the reader's memory, when the call needs its requests no more. */
  close(): void {
    this.#stopWaiting?.();
    // The stream is resumed, so that the client is not blocked. The bytes that still arrive are
    // dropped.
    if (this.#isStreamPaused) this.#deps.stream.setPaused(false);
    this.#parts = [];
    this.#length = 0;
    this.#admitted.resize(0);
    this.#kept.resize(0);
  }

  get #mayRead(): boolean {
    return !this.#isPaused && this.#state === 'ready' && !this.#deps.call.isClosed;
  }

  #deliver(): void {
    // A receiver may pause and resume while it handles a message, which calls this method again.
    if (this.#isDelivering) return;
    const { account, call, receiver } = this.#deps;
    this.#isDelivering = true;
    try {
      this.#detectLogin();
      while (this.#length >= prefixBytes && this.#mayRead && this.#readMessage());
      if (this.#isComplete && this.#mayRead) {
        this.#isComplete = false;
        if (this.#length > 0) throw failure(statusCode.internal, 'the last message is cut off');
        receiver.ended();
      }
      if (!call.isClosed) this.#applyBackpressure();
    } catch (error) {
      if (!(error instanceof GrpcFailure)) throw error;
      this.#fail(error.error);
    } finally {
      this.#isDelivering = false;
    }
    if (this.#state !== 'wantsTurn') return;
    this.#state = 'awaitsTurn';
    account.pace(() => {
      this.#hasTurn = true;
      this.#resume();
    });
  }

  #detectLogin(): void {
    const { stream, account, method, call, receiver } = this.#deps;
    if (this.#hasLogin) return account.authenticate();
    if (!account.isAuthenticated && method.login?.isValid(call, receiver) !== true) return;
    this.#hasLogin = true;
    this.#decodedBytes = 0;
    account.authenticate();
    stream.widen?.(method.requestBytesMax ? windowBytes.ownLimit : windowBytes.usual);
  }

  /** Pauses the HTTP/2 stream if its bytes would only pile up, and counts the buffered bytes in the
   * connection's account.
   * @throws GrpcFailure if there is no memory for them */
  #applyBackpressure(): void {
    const waiting = Math.max(0, this.#length - this.#admitted.bytes);
    const isPaused = !this.#mayRead && !this.#isComplete && waiting > smallMessageBytes;
    if (isPaused !== this.#isStreamPaused) this.#deps.stream.setPaused(isPaused);
    this.#isStreamPaused = isPaused;
    const bytes = waiting + this.#parts.length * partCost + this.#decodedBytes;
    if (!this.#kept.resize(bytes)) throw new GrpcFailure(noMemory);
  }

  /** Decodes the next message, and passes it to the receiver.
   * @returns false: the message is incomplete, or has to wait */
  #readMessage(): boolean {
    const { account, method, bytesMax, gunzip } = this.#deps;
    const first = this.#parts[0] as Uint8Array;
    const start = first.length >= prefixBytes ? first : this.#joined();
    const length = messageLength(start);
    if (length > bytesMax) {
      const message = `grpc: received message larger than max (${length} vs. ${bytesMax})`;
      throw failure(statusCode.resourceExhausted, message);
    }
    const end = prefixBytes + length;
    const isCompressed = start[0] === 1;
    const isWhole = this.#length >= end;
    const plainBytes = isCompressed && isWhole ? uncompressedLength(this.#joined(), end) : length;
    if (plainBytes > bytesMax) throw badlyCompressed();
    const needed = Math.max(length, plainBytes);
    if ((needed > smallMessageBytes && !this.#admit(needed)) || !isWhole) return false;
    if ('handle' in method) {
      if (this.#length > end) throw failure(statusCode.internal, 'a call with several requests');
      // The only request is decoded when the stream has ended. A client that delays the end would
      // otherwise hold the decoded form, which takes far more memory.
      if (!this.#isComplete) return false;
    }
    // While a client leaves its replies unread, its requests wait. Otherwise the replies would fill
    // the memory.
    if (this.#admitted.bytes === 0 && !account.hasRoom(0)) return this.#waitForRoom(0);
    // A message is decoded and served in turn with the messages of all other calls. Only a small
    // message with priority and a login skips that queue: a few hundred compressed bytes can take
    // 30 ms.
    const hasPriority = method.hasPriority && needed <= smallMessageBytes && this.#hasLogin;
    if (!hasPriority && !this.#takeTurn()) return false;
    const all = this.#joined();
    const bytes = all.subarray(prefixBytes, end);
    const plain = isCompressed ? gunzip(bytes, Math.max(plainBytes, smallMessageBytes)) : bytes;
    if (plain === null || plain.length > bytesMax) throw badlyCompressed();
    this.#length -= end;
    this.#parts = this.#length === 0 ? [] : [trimBuffer(all.subarray(end))];
    this.#decodeAndDeliver(trimBuffer(plain));
    return true;
  }

  #decodeAndDeliver(bytes: Uint8Array): void {
    const { method, receiver } = this.#deps;
    if (!this.#hasLogin) {
      this.#decodedBytes = bytes.length * decodedFactor;
      this.#applyBackpressure();
    }
    // The only request of a call stays counted until it is answered. The handler of a stream limits
    // its memory itself, by pausing.
    this.#admitted.resize('handle' in method ? Math.min(bytes.length, this.#admitted.bytes) : 0);
    let value: never;
    try {
      value = decodeRequest(method.request, bytes) as never;
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      const message = `grpc: error unmarshalling request: ${error.message}`;
      throw new GrpcFailure(
        method.malformed?.(error.message) ?? { code: statusCode.internal, message },
      );
    }
    if ('handle' in method && bytes.length > plainBytesMax) {
      // The estimate is capped. Otherwise the largest transaction would never fit into a small
      // budget.
      const estimate = Math.min(decodedBytes(value), commandBytesMax) - smallMessageBytes;
      this.#decodedBytes = Math.max(this.#decodedBytes, estimate);
      this.#applyBackpressure();
    }
    this.#hasDelivered = true;
    receiver.message(value, bytes.length);
  }

  /** Checks the sender's login, and reserves the memory of a large message.
   * @returns false: the message has to wait */
  #admit(bytes: number): boolean {
    const { account, method, call, receiver } = this.#deps;
    if (this.#admitted.bytes >= bytes) return true;
    this.#admitted.resize(0);
    if (method.login?.isValid(call, receiver) !== true) {
      this.#state = 'awaitsLogin';
      checkLogin(method, call, receiver, (error) => {
        if (error === null) this.#resume();
        else this.#fail(error);
      });
      return this.#mayRead && this.#admit(bytes);
    }
    if (!account.hasRoom(bytes)) return this.#waitForRoom(bytes);
    return this.#admitted.resize(bytes);
  }

  /** Uses the call's turn in the server's queue, or asks for a turn.
   * @returns false: the message has to wait */
  #takeTurn(): boolean {
    const hasTurn = this.#hasTurn;
    this.#hasTurn = false;
    if (!hasTurn) this.#state = 'wantsTurn';
    return hasTurn;
  }

  #waitForRoom(bytes: number): false {
    this.#state = 'awaitsMemory';
    this.#stopWaiting = this.#deps.account.wait(bytes, () => this.#resume());
    return false;
  }

  #resume(): void {
    this.#state = 'ready';
    this.#deliver();
  }

  /** All received bytes that are not processed yet, in one piece. */
  #joined(): Uint8Array {
    const all = joinBytes(this.#parts);
    this.#parts = [all];
    return all;
  }

  #fail(error: GrpcError): void {
    const { call, receiver } = this.#deps;
    if (call.isClosed) return;
    call.fail(error);
    receiver.cancelled();
  }
}

function failure(code: number, message: string): GrpcFailure {
  return new GrpcFailure({ code, message });
}

function badlyCompressed(): GrpcFailure {
  const message = 'grpc: a compressed message is malformed or too large';
  return failure(statusCode.resourceExhausted, message);
}

/** The uncompressed length that the last four bytes of gzip data announce (RFC 1952). A large
 * message is decompressed only up to this length. */
function uncompressedLength(bytes: Uint8Array, end: number): number {
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(end - 4, true);
}
