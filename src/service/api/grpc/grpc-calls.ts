/**
 * gRPC calls over an HTTP/2 connection: finds the method, reads messages from the request's body
 * and writes those of the response. Source: grpc.io, "gRPC over HTTP2".
 *
 * Invariant: each call gets one status, whatever the client sends. An error before the first
 * message is sent as headers only, because Go's client otherwise loses the status.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import { lengthOf } from '../../../core/base/encoding/join-bytes.ts';
import { queuedTooLong } from '../../../core/base/errors.ts';
import { clientWriteBytesMax } from '../../../core/base/limits.ts';
import type { Begun, RequestMeter } from '../../../core/base/metrics/meters.ts';
import { senderOf } from '../../../core/transport/port/client-path.ts';
import { encodedPartsOf, type MessageType } from '../../../core/wire/protobuf.ts';
import { queueShareMax } from '../../model/limits.ts';
import {
  errorName,
  type GrpcError,
  GrpcFailure,
  percentEncoded,
  statusCode,
} from '../../proto/grpc/grpc-status.ts';
import type { Headers, Http2Stream, StreamListener } from '../../proto/grpc/http2-stream.ts';
import { type Account, smallMessageBytes } from '../admission/client-memory.ts';
import { MessageReader, type MessageReaderDeps } from './message-reader.ts';
import { MessageWriter } from './message-writer.ts';
import {
  type Call,
  type ClientPath,
  isStream,
  type MessageReceiver,
  type Method,
  noMemory,
  replyDropped,
  stopping,
  type UnaryMethod,
} from './methods.ts';
import { ReplyRoom } from './reply-room.ts';

/** Options that all calls of a connection share. */
export interface GrpcOptions {
  readonly clock: Clock;
  /** Returns the method at a path such as `/etcdserverpb.KV/Range`. */
  readonly methodAt: (path: string) => Method | undefined;
  /** Largest message that a client may send, bytes. */
  readonly messageBytesMax: number;
  /** For how long this server has had no leader, milliseconds; null: it has a leader. */
  readonly leaderlessMillis: () => number | null;
  readonly gunzip: MessageReaderDeps['gunzip'];
}

/** Estimated memory of a stream and its call, bytes. */
const callCost = 4096;

/** How long calls with etcd's header `hasleader` tolerate a missing leader, milliseconds. etcd
 * rejects new calls at once. Here they wait up to `waiting` for an election, so that clients do not
 * notice a failover. Open streams end after `open`, as in etcd. */
const leaderlessMillisMax = { waiting: 1000, open: 3000 } as const;

/** How often a call with the header `hasleader` checks for a leader, milliseconds: while there is a
 * leader, and while there is none. */
const leaderCheckMillis = { led: 1000, leaderless: 100 };

/** How often the deadlines of calls are checked, milliseconds. A timer for each call would slow
 * down puts. */
const deadlineCheckMillis = 100;

/** A call is rejected on arrival if it would begin only after this share of its time limit. That
 * costs far less than a rejection after the wait, and the calls that stay have time to succeed. */
const delayShareMax = 0.5;

/** The same for a call without a time limit, milliseconds. etcd fails a write after this time. */
const delayMillisMax = 7000;

const timedOut: GrpcError = {
  code: statusCode.deadlineExceeded,
  message: 'context deadline exceeded',
};

/** The error for a call with the header `hasleader` at a server without a leader. Only etcd's
 * clients send that header, and they compare the text. */
const noLeader: GrpcError = { code: statusCode.unavailable, message: 'etcdserver: no leader' };

/** The error for a call that has waited too long to begin. etcd's clients compare the text. */
function tooLate({ ':path': path = '' }: Headers): GrpcError {
  const code = statusCode.resourceExhausted;
  if (!path.startsWith('/quorate.')) return { code, message: 'etcdserver: too many requests' };
  return { code, message: queuedTooLong.message, details: { error: queuedTooLong.code } };
}

/** Whether a call shows that its connection must always be read: for renewals of leases, for the
 * flow control of a stream, or for an operator. */
function isLasting(method: Method, { headers }: Http2Stream): boolean {
  return method.hasPriority || isStream(method) || headers[':path']?.includes('Lease') === true;
}

const noParts: readonly Uint8Array[] = [];

const responseHeaders: Headers = { ':status': '200', 'content-type': 'application/grpc' };
const succeeded: Headers = { 'grpc-status': '0' };

/** The milliseconds of each unit in the header `grpc-timeout`. */
const timeoutUnits: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 0.001,
  n: 0.000_001,
};

/** Opens and tracks the gRPC calls of one connection. */
export class GrpcCalls {
  readonly options: GrpcOptions;
  readonly client: ClientPath;
  readonly account: Account;
  /** The calls that have started, and whose streams are not closed. */
  readonly started = new Set<GrpcCall>();
  #timer: Timer | null = null;
  #hasLeft = false;

  constructor(options: GrpcOptions, client: ClientPath, account: Account) {
    this.options = options;
    this.client = client;
    this.account = account;
  }

  /** Serves a request with the content type of gRPC. */
  open(stream: Http2Stream): StreamListener {
    const { ':path': path = '', 'grpc-encoding': encoding = 'identity' } = stream.headers;
    const { rejection } = this.client;
    const method = this.options.methodAt(path);
    const call = new GrpcCall(stream, this, method?.response as MessageType);
    if (rejection !== undefined) {
      call.fail({ code: statusCode.permissionDenied, message: rejection });
    } else if (this.#hasLeft) call.fail(stopping);
    else if (method === undefined) call.fail(unknownMethod(path));
    else if (encoding !== 'identity' && encoding !== 'gzip') {
      const name = encoding.slice(0, textCharsMax);
      const message = `Decompressor is not installed for grpc-encoding "${name}"`;
      call.fail({ code: statusCode.unimplemented, message });
    } else call.start(method);
    if (call.deadline !== null) this.#checkDeadlinesLater();
    return call;
  }

  /** Ends all calls of the connection after their queued messages, and rejects new calls. */
  leave(): void {
    this.#hasLeft = true;
    for (const call of this.started) call.abort(stopping);
  }

  #checkDeadlinesLater(): void {
    const { clock } = this.options;
    this.#timer ??= clock.after(deadlineCheckMillis, () => {
      const now = clock.monotonicMillis();
      this.#timer = null;
      for (const call of this.started) {
        if (call.deadline === null) continue;
        if (call.deadline <= now) call.abort(timedOut);
        else this.#checkDeadlinesLater();
      }
    });
  }
}

const nothing = (): void => undefined;

/** A call over an HTTP/2 stream. */
class GrpcCall implements Call<never>, StreamListener {
  readonly client: ClientPath;
  readonly account: Account;
  readonly token: string | undefined;
  isClosed = false;
  receivedBytes = 0;
  /** When the call's `grpc-timeout` expires, monotonic milliseconds; null: it has no timeout. */
  deadline: number | null = null;
  readonly #room: ReplyRoom;
  readonly #stream: Http2Stream;
  readonly #calls: GrpcCalls;
  readonly #writer: MessageWriter;
  /** Reads the call's requests. Null until the call has started, and after it has ended. */
  #reader: MessageReader | null = null;
  #receiver: MessageReceiver<never> | null = null;
  #meter: RequestMeter | undefined;
  #begun: Begun = 0;
  #leaderCheck: Timer | null = null;
  #hasHeaders = false;
  #isPaused = false;
  #drained = nothing;

  constructor(stream: Http2Stream, calls: GrpcCalls, response: MessageType) {
    const { token, authorization } = stream.headers;
    this.client = senderOf(calls.client, stream.headers);
    this.account = calls.account;
    this.token = token ?? authorization;
    this.#room = new ReplyRoom(calls.account, (error) => this.fail(error));
    this.#stream = stream;
    this.#calls = calls;
    this.#writer = new MessageWriter(stream, calls.account, response);
  }

  start(method: Method): void {
    const [stream, { account, options, started }] = [this.#stream, this.#calls];
    const { clock, gunzip } = options;
    this.#meter = method.meter;
    this.#begun = method.meter?.begin(stream.rawHeaders) ?? 0;
    if (!account.isAuthenticated && method.login?.isValid(this)) account.authenticate();
    const timeout = timeoutOf(stream.headers);
    if (account.reader?.isUrgent === false) account.reader.isUrgent = isLasting(method, stream);
    if (this.#isSurplus(method, timeout)) return this.fail(tooLate(stream.headers));
    if (!account.tryReserveKept(callCost)) return this.fail(noMemory);
    started.add(this);
    if (timeout !== null) this.deadline = clock.monotonicMillis() + timeout;
    const receiver = 'open' in method ? method.open(this) : this.#unaryReceiver(method, timeout);
    const bytesMax = method.requestBytesMax ?? options.messageBytesMax;
    const deps = { stream, account, method, call: this, receiver, bytesMax, gunzip };
    this.#receiver = receiver;
    this.#reader = new MessageReader(deps);
    if (stream.headers['hasleader'] !== 'true') return;
    const isWaiting = options.leaderlessMillis() !== null;
    if (isWaiting) this.setPaused(true);
    this.#checkLeaderLater(isWaiting, isStream(method));
  }

  /** Whether an overloaded server could not begin the call in time. Streams always wait: a client
   * opens a watch once, and its time limit is for the whole watch. */
  #isSurplus(method: Method, timeout: number | null): boolean {
    if (method.hasPriority || isStream(method)) return false;
    return this.account.delayMillis > (timeout === null ? delayMillisMax : delayShareMax * timeout);
  }

  /** Schedules the next check for a leader, for a call with the header `hasleader`.
   * @param isWaiting the call has not begun, because there was no leader */
  #checkLeaderLater(isWaiting: boolean, isStream: boolean): void {
    if (this.isClosed || !(isWaiting || isStream)) return;
    const { clock, leaderlessMillis } = this.#calls.options;
    const pauseMillis = leaderCheckMillis[leaderlessMillis() === null ? 'led' : 'leaderless'];
    this.#leaderCheck = clock.after(pauseMillis, () => {
      const millis = leaderlessMillis();
      if ((millis ?? 0) > leaderlessMillisMax[isWaiting ? 'waiting' : 'open']) this.abort(noLeader);
      else if (isWaiting && millis === null) this.setPaused(false);
      this.#checkLeaderLater(isWaiting && millis !== null, isStream);
    });
  }

  /** Makes the receiver that runs the method's handler once the only request is complete.
   * @param timeout the time limit of the call, milliseconds; null: it has none */
  #unaryReceiver(method: UnaryMethod, timeout: number | null): MessageReceiver<never> {
    const [room, unreadMillis] = [this.#room, this.account.reader?.unreadMillis ?? 0];
    return {
      message: (request) => {
        room.repeat = () => method.handle(request, this);
      },
      ended: () => {
        if (timeout !== null && this.account.overloadMillis > 0) {
          const leftMillis =
            (this.deadline as number) - this.#calls.options.clock.monotonicMillis();
          const isLate = leftMillis - unreadMillis < (1 - queueShareMax) * timeout;
          if (isLate) throw new GrpcFailure(tooLate(this.#stream.headers));
        }
        if (room.repeat !== null) return room.repeat();
        throw new GrpcFailure({ code: statusCode.internal, message: 'a call without a request' });
      },
      cancelled: nothing,
    };
  }

  get isReceiving(): boolean {
    return this.#reader?.isReceiving ?? false;
  }

  get queuedBytes(): number {
    return this.#writer.queuedBytes;
  }

  get movedBytes(): number {
    return this.receivedBytes + this.#writer.writtenBytes;
  }

  data(bytes: Uint8Array): void {
    this.receivedBytes += bytes.length;
    this.#reader?.data(bytes);
  }

  ended(): void {
    this.#reader?.ended();
  }

  sent(bytes: number): void {
    const wasUnread = this.#writer.isUnread;
    this.#writer.sent(bytes);
    if (this.isClosed) return;
    if (wasUnread) this.#updatePause();
    this.#drained();
  }

  closed(): void {
    this.#writer.close();
    if (this.#calls.started.delete(this)) this.account.releaseKept(callCost);
    if (this.isClosed) return;
    const receiver = this.#receiver;
    this.#abandon();
    this.#finish(statusCode.cancelled);
    receiver?.cancelled();
  }

  mustWait(): boolean {
    const drained = this.#drained;
    return this.#stream.waitsForTurn?.(drained) === true || this.#room.mustWait(drained);
  }

  wrote(): void {
    this.#room.repeat = null;
  }

  onDrained(then: () => void): void {
    this.#drained = then;
  }

  onCancelled(then: () => void): void {
    if (this.#receiver !== null) this.#receiver.cancelled = then;
  }

  /** Ends the call with an error that does not come from its handler, and tells the handler.
   * Otherwise the call's watches, or its key in a lock's queue, would remain. */
  abort(error: GrpcError): void {
    if (this.isClosed) return;
    const receiver = this.#receiver;
    this.#abandon();
    this.fail(error);
    receiver?.cancelled();
  }

  /** Keeps counting the memory of a call that ends early. Until its first response, the handler may
   * be in a wait that cannot be cancelled, and so still hold the request. */
  #abandon(): void {
    if (!this.#hasHeaders) this.#reader?.abandon(callCost);
  }

  #finish(code: number): void {
    this.isClosed = true;
    this.#leaderCheck?.cancel();
    this.#meter?.end(this.#begun, errorName(code));
    this.#reader?.close();
    this.#room.close();
    // This object lives until the client has read the stream. Each of these fields could keep a
    // request in memory for that long, uncounted.
    this.#room.repeat = null;
    this.#reader = null;
    this.#receiver = null;
    this.#drained = nothing;
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#updatePause();
  }

  #updatePause(): void {
    this.#reader?.setPaused(this.#isPaused || this.#writer.isUnread);
  }

  send(message: never): void {
    if (this.isClosed) return;
    this.#respond();
    if (!this.#writer.write(message)) this.abort(replyDropped);
    else if (this.#writer.isUnread) this.#updatePause();
  }

  #sendBytes(bytes: Uint8Array): void {
    this.#respond();
    this.#writer.writeBytes(bytes);
    if (this.#writer.isUnread) this.#updatePause();
  }

  end(): void {
    if (this.isClosed) return;
    this.#finish(statusCode.ok);
    this.#respond();
    this.#stream.end(succeeded);
  }

  beginReply(message: never, partsBytes: number): void {
    // Counting the request as kept can fail for lack of memory. A write has been applied and must
    // not fail now, so its request is released instead.
    if (this.#room.repeat === null) this.#reader?.close();
    else this.#reader?.keepRequest();
    this.#room.close();
    if (!this.isClosed) this.#sendBytes(this.#writer.framed(message, partsBytes));
  }

  sendPart(part: Uint8Array): void {
    if (!this.isClosed) this.#sendBytes(part);
  }

  reply(message: never): void {
    if (this.isClosed) return;
    // A long range is sent as its parts, because a copy would double the garbage of its buffers.
    const all = encodedPartsOf(message) ?? noParts;
    const parts = lengthOf(all) > clientWriteBytesMax ? all : noParts;
    const framed = this.#writer.framed(message, lengthOf(parts));
    const bytes = framed.length + lengthOf(parts);
    const canWait = bytes > smallMessageBytes && this.#room.repeat !== null;
    if (canWait) this.#reader?.keepRequest();
    else this.#reader?.close();
    if (this.isClosed) return;
    if (canWait && this.#stream.waitsForTurn?.(() => this.#room.retry())) return;
    if (!this.#room.admits(bytes)) return;
    this.#sendBytes(framed);
    for (const part of parts) this.#sendBytes(part);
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
}

/** The most characters of a client's header that an error quotes. With HPACK, a client can repeat a
 * long header for a few bytes. */
const textCharsMax = 200;

function unknownMethod(path: string): GrpcError {
  const [, service = '', name = ''] = path.slice(0, textCharsMax).split('/');
  const message = `unknown method ${name} for service ${service}`;
  return { code: statusCode.unimplemented, message };
}

/** The time limit in the header `grpc-timeout`, milliseconds; null: there is none. */
function timeoutOf(headers: Headers): number | null {
  const text = headers['grpc-timeout'];
  const unit = timeoutUnits[text?.slice(-1) ?? ''];
  const count = Number(text?.slice(0, -1));
  return unit === undefined || !Number.isFinite(count) ? null : count * unit;
}

/** Whether a request is a gRPC call. */
export function isGrpc({ ':method': method, 'content-type': type = '' }: Headers): boolean {
  const isKnown = type === 'application/grpc' || type.startsWith('application/grpc+proto');
  return method === 'POST' && isKnown;
}
