/**
 * gRPC calls over an HTTP/2 connection: finds the method, reads messages from the request's body
 * and writes those of the response. Source: grpc.io, "gRPC over HTTP2".
 *
 * Invariant: each call gets one status, whatever the client sends. An error before the first
 * message is sent as headers only, because Go's client otherwise loses the status.
 */

import { joinBytes, lengthOf } from '../base/join-bytes.js';
import type { Begun, RequestMeter } from '../base/meters.js';
import { type HeaderList, headerOf } from '../http2/hpack.js';
import type { RequestReceiver } from '../http2/http2-connection.js';
import type { Http2Stream } from '../http2/http2-stream.js';
import {
  errorName,
  type GrpcError,
  GrpcFailure,
  percentEncoded,
  statusCode,
} from './grpc-status.js';
import type {
  Call,
  ClientPath,
  MessageReceiver,
  Method,
  ReplyPart,
  UnaryMethod,
} from './methods.js';
import {
  decodeRequest,
  encode,
  type MessageType,
  ProtobufError,
  type Writable,
} from './protobuf.js';

/** Options that all calls of a connection share. */
export interface GrpcOptions {
  /** Returns the method at a path such as `/etcdserverpb.KV/Range`. */
  readonly methodAt: (path: string) => Method | undefined;
  /** Largest message that a client may send, bytes. */
  readonly messageBytesMax: number;
  /** For how long this server has had no leader, milliseconds; null: it has one. */
  readonly leaderlessMillis: () => number | null;
  /** Decompresses gzip; null when the result is larger than allowed or the input is malformed. */
  readonly gunzip: (bytes: Uint8Array, bytesMax: number) => Uint8Array | null;
}

/** Large replies fail while more bytes than this wait for the client (CVE-2019-9517). Small ones,
 * such as those of writes, are limited by the number of streams. */
const queuedBytesMax = 64 * 1024 * 1024;
const smallReplyBytesMax = 1024;

/** While more bytes of a call wait for its client, the call receives no more messages. */
const unreadBytesMax = 1024 * 1024;

/** Calls with the header `hasleader` need a leader. Without one, etcd refuses new calls at once.
 * Here they first wait for an election, so that clients do not notice a failover. Open streams end
 * after the second time, as in etcd. Milliseconds. */
const leaderlessMillisMax = { waiting: 1000, open: 3000 } as const;

/** Only etcd's clients send that header. They compare the text. */
const noLeader: GrpcError = { code: statusCode.unavailable, message: 'etcdserver: no leader' };

/** Size of the compression flag and the length before each message, bytes. */
const prefixBytes = 5;
const emptyPrefix = new Uint8Array(prefixBytes);

const responseHeaders: HeaderList = [':status', '200', 'content-type', 'application/grpc'];

/** The units of `grpc-timeout`, milliseconds. */
const timeoutUnits: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 0.001,
  n: 0.000_001,
};

/** A call over an HTTP/2 stream. */
class GrpcCall<R> implements Call<R> {
  readonly client: ClientPath;
  token: string | undefined;
  /** Null until the call has started. */
  reader: MessageReader | null = null;
  readonly #stream: Http2Stream;
  readonly #response: MessageType;
  /** Null: the call is not counted, or not any more. */
  #meter: RequestMeter | null = null;
  #begun: Begun = 0;
  #hasHeaders = false;
  #hasStatus = false;
  #isPaused = false;
  #drained: () => void = () => undefined;
  /** Called when the client cancels the call before it is answered. */
  #left: () => void = () => undefined;

  constructor(stream: Http2Stream, client: ClientPath, response: MessageType) {
    this.#stream = stream;
    this.client = client;
    this.#response = response;
  }

  get isOver(): boolean {
    return this.#hasStatus || this.#stream.isEnded;
  }

  get queuedBytes(): number {
    return this.#stream.queuedBytes;
  }

  get isReceiving(): boolean {
    return (this.reader?.heldBytes ?? 0) > 0;
  }

  onDrained(then: () => void): void {
    this.#drained = then;
  }

  onCancelled(then: () => void): void {
    this.#left = then;
  }

  /** Counts the start of the call. */
  countIn(meter: RequestMeter, headers: HeaderList): void {
    this.#meter = meter;
    this.#begun = meter.begin(headers);
  }

  /** Counts the end of the call, once. */
  count(code: number): void {
    this.#meter?.end(this.#begun, errorName(code));
    this.#meter = null;
  }

  /** The client has cancelled the call. */
  cancelled(): void {
    this.#left();
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#regulate();
  }

  #regulate(): void {
    const isPaused = this.#isPaused || this.queuedBytes > unreadBytesMax;
    this.#stream.setPaused(isPaused);
    this.reader?.setPaused(isPaused);
  }

  send(message: Writable<R>): void {
    if (!this.isOver) this.#sendBytes(this.#framed(message));
  }

  #sendBytes(parts: readonly Uint8Array[]): void {
    if (!this.#hasHeaders) {
      this.#stream.onDrained(() => {
        this.#regulate();
        this.#drained();
      });
    }
    this.#respond();
    for (const bytes of parts) this.#stream.send(bytes);
    if (this.queuedBytes > unreadBytesMax) this.#regulate();
  }

  end(): void {
    if (this.isOver) return;
    this.#hasStatus = true;
    this.count(statusCode.ok);
    this.#respond();
    this.#stream.end(['grpc-status', '0']);
  }

  /** Protocol Buffers join the lists of such parts. */
  encodePart(part: Writable<R>): ReplyPart {
    return [encode(this.#response, part as never)];
  }

  beginReply(message: Writable<R>, partsBytes: number): void {
    if (this.#maySend(partsBytes)) this.#sendBytes(this.#framed(message, partsBytes));
  }

  sendPart(part: ReplyPart): void {
    if (this.#maySend(lengthOf(part))) this.#sendBytes(part);
  }

  reply(message: Writable<R>): void {
    if (this.isOver) return;
    const framed = this.#framed(message);
    if (!this.#maySend(lengthOf(framed))) return;
    this.#respond();
    for (const bytes of framed) this.#stream.send(bytes);
    this.end();
  }

  /** Fails the call if it is large, and its client does not read. */
  #maySend(bytes: number): boolean {
    if (bytes > smallReplyBytesMax && this.#stream.connectionQueuedBytes > queuedBytesMax) {
      this.fail({ code: statusCode.resourceExhausted, message: 'too many responses are waiting' });
    }
    return !this.isOver;
  }

  fail({ code, message, details = {} }: GrpcError): void {
    if (this.isOver) return;
    this.#hasStatus = true;
    this.count(code);
    const status = ['grpc-status', String(code), 'grpc-message', percentEncoded(message)];
    status.push(...Object.entries(details).flat());
    if (this.#hasHeaders) this.#stream.end(status);
    else this.#stream.respond([...responseHeaders, ...status], true);
  }

  #respond(): void {
    if (!this.#hasHeaders) this.#stream.respond(responseHeaders);
    this.#hasHeaders = true;
  }

  /** The prefix and the message. @param laterBytes the length of parts that follow */
  #framed(message: Writable<R>, laterBytes = 0): readonly Uint8Array[] {
    const bytes = encode(this.#response, message as never, emptyPrefix);
    const length = bytes.length - prefixBytes + laterBytes;
    for (let i = 1; i < prefixBytes; i++) bytes[i] = (length >>> (8 * (4 - i))) & 0xff;
    return [bytes];
  }
}

/** The calls of one connection. */
export class GrpcCalls {
  readonly #options: GrpcOptions;
  readonly #client: ClientPath;
  /** Open calls with a time limit: when each expires, by the time of `tick`, and its receiver. */
  readonly #deadlines = new Map<
    GrpcCall<never>,
    { readonly atMillis: number; readonly receiver: MessageReceiver<never> }
  >();
  #nowMillis = 0;
  /** Calls that need a leader, and their receivers: those that wait for one, and open streams. */
  readonly #needLeader = {
    waiting: new Map<GrpcCall<never>, MessageReceiver<never>>(),
    open: new Map<GrpcCall<never>, MessageReceiver<never>>(),
  };

  constructor(options: GrpcOptions, client: ClientPath) {
    this.#options = options;
    this.#client = client;
  }

  /** Serves a request with the content type of gRPC. */
  open(stream: Http2Stream, headers: HeaderList, isLast: boolean): RequestReceiver {
    const path = headerOf(headers, ':path') ?? '';
    const method = this.#options.methodAt(path);
    const type = method?.response as MessageType;
    const call = new GrpcCall<never>(stream, this.#client, type);
    const encoding = headerOf(headers, 'grpc-encoding') ?? 'identity';
    if (method === undefined) call.fail(unknownMethod(path));
    else if (encoding !== 'identity' && encoding !== 'gzip') {
      const name = encoding.slice(0, textCharsMax);
      const message = `Decompressor is not installed for grpc-encoding "${name}"`;
      call.fail({ code: statusCode.unimplemented, message });
    } else return this.#start(call, method, headers, isLast);
    return ignored;
  }

  /** Advances the time, and ends calls whose time limit has expired. */
  tick(elapsedMillis: number): void {
    this.#nowMillis += elapsedMillis;
    this.#checkLeader('waiting');
    this.#checkLeader('open');
    for (const [call, { atMillis, receiver }] of this.#deadlines) {
      if (!call.isOver && atMillis > this.#nowMillis) continue;
      this.#deadlines.delete(call);
      if (call.isOver) continue;
      call.fail({ code: statusCode.deadlineExceeded, message: 'context deadline exceeded' });
      // Otherwise its watches, or its place in a queue, would remain.
      receiver.cancelled();
    }
  }

  #checkLeader(kind: keyof typeof leaderlessMillisMax): void {
    const calls = this.#needLeader[kind];
    if (calls.size === 0) return;
    const millis = this.#options.leaderlessMillis();
    for (const [call, receiver] of calls) {
      if (call.isOver) calls.delete(call);
      else if (millis === null && kind === 'waiting') {
        calls.delete(call);
        call.setPaused(false);
      } else if (millis !== null && millis > leaderlessMillisMax[kind]) {
        call.fail(noLeader);
        receiver.cancelled();
      }
    }
  }

  #start(
    call: GrpcCall<never>,
    method: Method,
    headers: HeaderList,
    isLast: boolean,
  ): RequestReceiver {
    if (method.meter !== undefined) call.countIn(method.meter, headers);
    const timeout = timeoutOf(headers);
    call.token = headerOf(headers, 'token') ?? headerOf(headers, 'authorization');
    const receiver = 'open' in method ? method.open(call) : unaryReceiver(method, call);
    const atMillis = this.#nowMillis + (timeout ?? 0);
    if (timeout !== null) this.#deadlines.set(call, { atMillis, receiver });
    const { requestBytesMax: messageBytesMax } = method;
    const options = messageBytesMax ? { ...this.#options, messageBytesMax } : this.#options;
    const messages = new MessageReader(options, method, call, receiver);
    call.reader = messages;
    if (headerOf(headers, 'hasleader') === 'true') {
      if ('open' in method || method.sendsMany) this.#needLeader.open.set(call, receiver);
      if (this.#options.leaderlessMillis() !== null) {
        this.#needLeader.waiting.set(call, receiver);
        call.setPaused(true);
      }
    }
    if (isLast) messages.data(new Uint8Array(0), true);
    return messages;
  }
}

/** Most characters of a client's text in an error: a client can repeat a long one for few bytes. */
const textCharsMax = 200;

const ignored: RequestReceiver = { data: () => undefined, cancelled: () => undefined };

function unknownMethod(path: string): GrpcError {
  const [, service = '', name = ''] = path.slice(0, textCharsMax).split('/');
  const message = `unknown method ${name} for service ${service}`;
  return { code: statusCode.unimplemented, message };
}

/** The time limit of a call, milliseconds; null: none. */
function timeoutOf(headers: HeaderList): number | null {
  const text = headerOf(headers, 'grpc-timeout');
  const unit = timeoutUnits[text?.slice(-1) ?? ''];
  const count = Number(text?.slice(0, -1));
  return unit === undefined || !Number.isFinite(count) ? null : count * unit;
}

function unaryReceiver(method: UnaryMethod, call: GrpcCall<never>): MessageReceiver<never> {
  let request: never | undefined;
  let count = 0;
  return {
    message: (value) => {
      request = value;
      count += 1;
    },
    ended: () => {
      if (count !== 1) {
        const message = `a call with ${count} requests, not one`;
        call.fail({ code: statusCode.internal, message });
        return;
      }
      method.handle(request as never, call);
    },
    cancelled: () => call.cancelled(),
  };
}

/** The estimated memory of a part of a message without its bytes, and the largest one to copy. */
const partCost = 200;
const copiedBytesMax = 8192;

/** Splits the body of a request into messages. */
class MessageReader implements RequestReceiver {
  readonly #options: GrpcOptions;
  readonly #method: Method;
  readonly #call: GrpcCall<never>;
  readonly #receiver: MessageReceiver<never>;
  /** The received bytes that are not processed yet. */
  #parts: Uint8Array[] = [];
  #length = 0;
  /** The last bytes have arrived, and the receiver does not know it yet. */
  #isComplete = false;
  #isPaused = false;
  #isReading = false;

  constructor(
    options: GrpcOptions,
    method: Method,
    call: GrpcCall<never>,
    receiver: MessageReceiver<never>,
  ) {
    this.#options = options;
    this.#method = method;
    this.#call = call;
    this.#receiver = receiver;
  }

  data(bytes: Uint8Array, isLast: boolean): void {
    if (this.#call.isOver) return;
    if (bytes.length > 0) {
      this.#parts.push(bytes);
      this.#length += bytes.length;
    }
    this.#isComplete = isLast;
    this.#deliver();
    // A small part that stays must not keep all that the socket has read with it.
    const last = this.#parts.at(-1);
    if (last === undefined || bytes.length === 0 || last.length >= copiedBytesMax) return;
    this.#parts[this.#parts.length - 1] = new Uint8Array(last);
  }

  get heldBytes(): number {
    return this.#length + this.#parts.length * partCost;
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#deliver();
  }

  #deliver(): void {
    // A receiver may pause and resume while it handles a message.
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      this.#read();
      if (!this.#isComplete || this.#isPaused || this.#call.isOver) return;
      this.#isComplete = false;
      if (this.#length === 0) this.#receiver.ended();
      else this.#fail(statusCode.internal, 'the last message is cut off');
    } catch (error) {
      if (!(error instanceof GrpcFailure)) throw error;
      this.#call.fail(error.error);
      this.#receiver.cancelled();
    } finally {
      this.#isReading = false;
    }
  }

  cancelled(): void {
    this.#parts = [];
    this.#call.count(statusCode.cancelled);
    this.#receiver.cancelled();
  }

  #read(): void {
    while (this.#length >= prefixBytes && !this.#isPaused && !this.#call.isOver) {
      const first = this.#parts[0] as Uint8Array;
      const start = first.length >= prefixBytes ? first : this.#joined();
      const length = messageLength(start);
      const { messageBytesMax } = this.#options;
      if (length > messageBytesMax) {
        const sizes = `(${length} vs. ${messageBytesMax})`;
        const message = `grpc: received message larger than max ${sizes}`;
        this.#fail(statusCode.resourceExhausted, message);
        return;
      }
      const end = prefixBytes + length;
      if (this.#length < end) return;
      const all = this.#joined();
      this.#length -= end;
      this.#parts = this.#length === 0 ? [] : [all.subarray(end)];
      this.#message(all.subarray(prefixBytes, end), all[0] === 1);
    }
  }

  /** All received bytes that are not processed yet, in one piece. */
  #joined(): Uint8Array {
    const all = joinBytes(this.#parts);
    this.#parts = [all];
    return all;
  }

  #message(bytes: Uint8Array, isCompressed: boolean): void {
    const { gunzip, messageBytesMax } = this.#options;
    const plain = isCompressed ? gunzip(bytes, messageBytesMax) : bytes;
    if (plain === null) {
      const message = 'grpc: a compressed message is malformed or too large';
      this.#fail(statusCode.resourceExhausted, message);
      return;
    }
    let value: never;
    try {
      value = decodeRequest(this.#method.request, plain) as never;
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      const message = `grpc: error unmarshalling request: ${error.message}`;
      throw new GrpcFailure(
        this.#method.malformed?.(error.message) ?? { code: statusCode.internal, message },
      );
    }
    this.#receiver.message(value);
  }

  #fail(code: number, message: string): void {
    this.#call.fail({ code, message });
    this.#receiver.cancelled();
  }
}

function messageLength(bytes: Uint8Array): number {
  let length = 0;
  for (let i = 1; i < prefixBytes; i++) length = length * 256 + (bytes[i] as number);
  return length;
}

/** Whether a request is a gRPC call. */
export function isGrpc(headers: HeaderList): boolean {
  const type = headerOf(headers, 'content-type') ?? '';
  const isKnown = type === 'application/grpc' || type.startsWith('application/grpc+proto');
  return headerOf(headers, ':method') === 'POST' && isKnown;
}

/** Ends a call at once with PERMISSION_DENIED, whatever its method. */
export function rejectCall(stream: Http2Stream, message: string): RequestReceiver {
  const code = String(statusCode.permissionDenied);
  const status = ['grpc-status', code, 'grpc-message', percentEncoded(message)];
  stream.respond([...responseHeaders, ...status], true);
  return { data: () => undefined, cancelled: () => undefined };
}
