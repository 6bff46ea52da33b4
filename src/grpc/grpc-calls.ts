/**
 * gRPC calls over an HTTP/2 connection: finds the method, reads messages from the request's body
 * and writes those of the response. Source: grpc.io, "gRPC over HTTP2".
 *
 * Invariant: each call gets one status, whatever the client sends. An error before the first
 * message is sent as headers only, because Go's client otherwise loses the status.
 */

import type { Account } from '../base/client-memory.js';
import type { Begun, RequestMeter } from '../base/meters.js';
import {
  errorName,
  type GrpcError,
  GrpcFailure,
  percentEncoded,
  statusCode,
} from './grpc-status.js';
import type { Headers, Http2Stream, StreamListener } from './http2-stream.js';
import { MessageReader, type MessageReaderDeps, prefixBytes } from './message-reader.js';
import {
  type Call,
  type ClientPath,
  type MessageReceiver,
  type Method,
  noMemory,
  type ReplyPart,
  type UnaryMethod,
} from './methods.js';
import { encode, type MessageType, type Writable } from './protobuf.js';
import { ReplyRoom } from './reply-room.js';

/** Options that all calls of a connection share. */
export interface GrpcOptions {
  /** Returns the method at a path such as `/etcdserverpb.KV/Range`. */
  readonly methodAt: (path: string) => Method | undefined;
  /** Largest message that a client may send, bytes. */
  readonly messageBytesMax: number;
  /** For how long this server has had no leader, milliseconds; null: it has one. */
  readonly leaderlessMillis: () => number | null;
  readonly gunzip: MessageReaderDeps['gunzip'];
}

/** Estimated memory of a stream and its call, bytes. */
const callCost = 4096;

/** While more bytes of a call wait for its client, the call receives no more messages. */
const unreadBytesMax = 1024 * 1024;

/** Calls with the header `hasleader` need a leader. Without one, etcd rejects new calls at once.
 * Here they first wait for an election, so that clients do not notice a failover. Open streams end
 * after the second time, as in etcd. Milliseconds. */
const leaderlessMillisMax = { waiting: 1000, open: 3000 } as const;

/** Only etcd's clients send that header. They compare the text. */
const noLeader: GrpcError = { code: statusCode.unavailable, message: 'etcdserver: no leader' };

const stopping: GrpcError = { code: statusCode.unavailable, message: 'this server is stopping' };

const emptyPrefix = new Uint8Array(prefixBytes);

const responseHeaders: Headers = { ':status': '200', 'content-type': 'application/grpc' };
const succeeded: Headers = { 'grpc-status': '0' };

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
class GrpcCall<R> implements Call<R>, StreamListener {
  readonly client: ClientPath;
  readonly account: Account;
  readonly token: string | undefined;
  readonly room: ReplyRoom;
  queuedBytes = 0;
  /** Null until the call has started. */
  reader: MessageReader | null = null;
  receiver: MessageReceiver<never> | null = null;
  readonly #stream: Http2Stream;
  readonly #calls: GrpcCalls;
  readonly #response: MessageType;
  /** Null: the call is not counted. */
  #meter: RequestMeter | null = null;
  #begun: Begun = 0;
  #hasHeaders = false;
  #isClosed = false;
  #isPaused = false;
  #drained: () => void = () => undefined;
  /** Called when the client cancels the call before it is answered. */
  #left: () => void = () => undefined;

  constructor(stream: Http2Stream, calls: GrpcCalls, response: MessageType) {
    const { token, authorization } = stream.headers;
    this.client = calls.client;
    this.account = calls.account;
    this.token = token ?? authorization;
    this.room = new ReplyRoom(calls.account, (error) => this.fail(error));
    this.#stream = stream;
    this.#calls = calls;
    this.#response = response;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get isReceiving(): boolean {
    return this.reader?.isReceiving ?? false;
  }

  data(bytes: Uint8Array): void {
    this.reader?.data(bytes);
  }

  ended(): void {
    this.reader?.ended();
  }

  sent(bytes: number): void {
    const wasFull = this.queuedBytes > unreadBytesMax;
    this.queuedBytes -= bytes;
    this.account.hold(-bytes);
    if (this.isClosed) return;
    if (wasFull) this.#regulate();
    this.#drained();
  }

  closed(): void {
    this.account.hold(-this.queuedBytes);
    this.queuedBytes = 0;
    this.#calls.closed(this as GrpcCall<never>);
    if (this.isClosed) return;
    this.#finish(statusCode.cancelled);
    this.receiver?.cancelled();
  }

  mustWait(): boolean {
    return this.room.mustWait(this.#drained);
  }

  wrote(): void {
    this.room.repeat = null;
  }

  onDrained(then: () => void): void {
    this.#drained = then;
  }

  onCancelled(then: () => void): void {
    this.#left = then;
  }

  /** Counts the start of the call. */
  countIn(meter: RequestMeter): void {
    this.#meter = meter;
    this.#begun = meter.begin(this.#stream.rawHeaders);
  }

  /** Ends it with an error that its method has not chosen, and tells the method. Otherwise its
   * watches, or its place in a queue, would remain. */
  abort(error: GrpcError): void {
    if (this.isClosed) return;
    this.fail(error);
    this.receiver?.cancelled();
  }

  #finish(code: number): void {
    this.#isClosed = true;
    this.#meter?.end(this.#begun, errorName(code));
    this.reader?.close();
    this.room.close();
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
    this.reader?.setPaused(this.#isPaused || this.queuedBytes > unreadBytesMax);
  }

  send(message: Writable<R>): void {
    if (this.isClosed) return;
    const framed = this.#framed(message);
    // Only the replies of writes that were under way cannot wait for `onDrained`.
    const isUnread = this.queuedBytes > unreadBytesMax;
    if (isUnread && !this.account.mayExceed(framed.length)) this.abort(noMemory);
    else this.#sendBytes(framed);
  }

  #sendBytes(bytes: Uint8Array): void {
    this.#respond();
    this.queuedBytes += bytes.length;
    this.account.hold(bytes.length);
    this.#stream.send(bytes);
    if (this.queuedBytes > unreadBytesMax) this.#regulate();
  }

  end(): void {
    if (this.isClosed) return;
    this.#finish(statusCode.ok);
    this.#respond();
    this.#stream.end(succeeded);
  }

  /** Protocol Buffers join the lists of such parts. */
  encodePart(part: Writable<R>): ReplyPart {
    return [encode(this.#response, part as never)];
  }

  beginReply(message: Writable<R>, partsBytes: number): void {
    this.reader?.close();
    this.room.close();
    if (!this.isClosed) this.#sendBytes(this.#framed(message, partsBytes));
  }

  sendPart(part: ReplyPart): void {
    for (const bytes of part) if (!this.isClosed) this.#sendBytes(bytes);
  }

  reply(message: Writable<R>): void {
    if (this.isClosed) return;
    const framed = this.#framed(message);
    this.reader?.close();
    if (!this.room.admits(framed.length)) return;
    this.#sendBytes(framed);
    this.end();
  }

  fail({ code, message, details }: GrpcError): void {
    if (this.isClosed) return;
    this.#finish(code);
    const text = percentEncoded(message);
    const status = { 'grpc-status': String(code), 'grpc-message': text, ...details };
    if (this.#hasHeaders) this.#stream.end(status);
    else this.#stream.respond({ ...responseHeaders, ...status }, true);
  }

  #respond(): void {
    if (!this.#hasHeaders) this.#stream.respond(responseHeaders, false);
    this.#hasHeaders = true;
  }

  /** The prefix and the message. @param laterBytes the length of parts that follow */
  #framed(message: Writable<R>, laterBytes = 0): Uint8Array {
    const bytes = encode(this.#response, message as never, emptyPrefix);
    const length = bytes.length - prefixBytes + laterBytes;
    for (let i = 1; i < prefixBytes; i++) bytes[i] = (length >>> (8 * (4 - i))) & 0xff;
    return bytes;
  }
}

/** The calls of one connection. */
export class GrpcCalls {
  readonly client: ClientPath;
  readonly account: Account;
  readonly #options: GrpcOptions;
  readonly #open = new Set<GrpcCall<never>>();
  /** Open calls with a time limit, and when each expires, by the time of `tick`. */
  readonly #deadlines = new Map<GrpcCall<never>, number>();
  #nowMillis = 0;
  /** Calls that need a leader: those that wait for one, and open streams. */
  readonly #needLeader = { waiting: new Set<GrpcCall<never>>(), open: new Set<GrpcCall<never>>() };
  #hasLeft = false;

  constructor(options: GrpcOptions, client: ClientPath, account: Account) {
    this.#options = options;
    this.client = client;
    this.account = account;
  }

  /** Whether it has a call for which `tick` matters. */
  get needsTicks(): boolean {
    return this.#deadlines.size + this.#needLeader.waiting.size + this.#needLeader.open.size > 0;
  }

  /** Serves a request with the content type of gRPC. */
  open(stream: Http2Stream): StreamListener {
    const { ':path': path = '', 'grpc-encoding': encoding = 'identity' } = stream.headers;
    const { rejection } = this.client;
    const method = this.#options.methodAt(path);
    const call = new GrpcCall<never>(stream, this, method?.response as MessageType);
    if (rejection !== undefined) {
      call.fail({ code: statusCode.permissionDenied, message: rejection });
    } else if (this.#hasLeft) call.fail(stopping);
    else if (method === undefined) call.fail(unknownMethod(path));
    else if (encoding !== 'identity' && encoding !== 'gzip') {
      const name = encoding.slice(0, textCharsMax);
      const message = `Decompressor is not installed for grpc-encoding "${name}"`;
      call.fail({ code: statusCode.unimplemented, message });
    } else this.#start(call, method, stream);
    return call;
  }

  /** Advances the time, and ends calls whose time limit has expired. */
  tick(elapsedMillis: number): void {
    this.#nowMillis += elapsedMillis;
    this.#checkLeader('waiting');
    this.#checkLeader('open');
    for (const [call, atMillis] of this.#deadlines) {
      if (atMillis > this.#nowMillis) continue;
      this.#deadlines.delete(call);
      call.abort({ code: statusCode.deadlineExceeded, message: 'context deadline exceeded' });
    }
  }

  /** Ends all calls after their queued messages, and begins no more. */
  leave(): void {
    this.#hasLeft = true;
    for (const call of this.#open) call.abort(stopping);
  }

  /** For calls: the stream of one has closed. */
  closed(call: GrpcCall<never>): void {
    if (!this.#open.delete(call)) return;
    this.account.keep(-callCost);
    this.#deadlines.delete(call);
    this.#needLeader.waiting.delete(call);
    this.#needLeader.open.delete(call);
  }

  #checkLeader(kind: keyof typeof leaderlessMillisMax): void {
    const calls = this.#needLeader[kind];
    if (calls.size === 0) return;
    const millis = this.#options.leaderlessMillis();
    for (const call of calls) {
      if (millis === null && kind === 'waiting') {
        calls.delete(call);
        call.setPaused(false);
      } else if (millis !== null && millis > leaderlessMillisMax[kind]) call.abort(noLeader);
    }
  }

  #start(call: GrpcCall<never>, method: Method, stream: Http2Stream): void {
    const { account } = this;
    const { gunzip, messageBytesMax } = this.#options;
    if (method.meter !== undefined) call.countIn(method.meter);
    if (!account.isAuthenticated && method.login?.isValid(call)) account.authenticate();
    if (!account.keep(callCost)) return call.fail(noMemory);
    this.#open.add(call);
    const timeout = timeoutOf(stream.headers);
    if (timeout !== null) this.#deadlines.set(call, this.#nowMillis + timeout);
    const receiver = 'open' in method ? method.open(call) : unaryReceiver(method, call);
    const bytesMax = method.requestBytesMax ?? messageBytesMax;
    call.receiver = receiver;
    call.reader = new MessageReader({ stream, account, method, call, receiver, bytesMax, gunzip });
    if (stream.headers['hasleader'] !== 'true') return;
    if ('open' in method || method.sendsMany) this.#needLeader.open.add(call);
    if (this.#options.leaderlessMillis() === null) return;
    this.#needLeader.waiting.add(call);
    call.setPaused(true);
  }
}

/** Most characters of a client's text in an error: a client can repeat a long one for few bytes. */
const textCharsMax = 200;

function unknownMethod(path: string): GrpcError {
  const [, service = '', name = ''] = path.slice(0, textCharsMax).split('/');
  const message = `unknown method ${name} for service ${service}`;
  return { code: statusCode.unimplemented, message };
}

/** The time limit of a call, milliseconds; null: none. */
function timeoutOf(headers: Headers): number | null {
  const text = headers['grpc-timeout'];
  const unit = timeoutUnits[text?.slice(-1) ?? ''];
  const count = Number(text?.slice(0, -1));
  return unit === undefined || !Number.isFinite(count) ? null : count * unit;
}

function unaryReceiver(method: UnaryMethod, call: GrpcCall<never>): MessageReceiver<never> {
  let request: never | undefined;
  return {
    message: (value) => {
      request = value;
    },
    ended: () => {
      if (request === undefined) {
        throw new GrpcFailure({ code: statusCode.internal, message: 'a call without a request' });
      }
      call.room.repeat = () => method.handle(request as never, call);
      call.room.repeat();
    },
    cancelled: () => call.cancelled(),
  };
}

/** Whether a request is a gRPC call. */
export function isGrpc({ ':method': method, 'content-type': type = '' }: Headers): boolean {
  const isKnown = type === 'application/grpc' || type.startsWith('application/grpc+proto');
  return method === 'POST' && isKnown;
}
