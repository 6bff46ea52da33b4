/**
 * Serves one stream of the method Batch, which carries many calls, whether it comes over a socket
 * of the library, over HTTP/2 or from this process. All results of one turn of the event loop
 * return in one message. The calls begin in turn with the calls of all other clients
 * (docs/adr/0039), and count in the memory budget for clients. While results cannot be sent, no new
 * call begins.
 *
 * Invariants: after the stream has ended, no result is kept for it. No read shows an older state
 * than the client has seen before, here or at another server.
 */

import { assert } from '../../../../core/base/assert.ts';
import { Queue } from '../../../../core/base/collections/queue.ts';
import { type ErrorInfo, queuedTooLong } from '../../../../core/base/errors.ts';
import { readMillisMax } from '../../../../core/base/limits.ts';
import {
  type Decoded,
  decodedBytes,
  decodeRequest,
  encode,
  type MessageType,
  type Writable,
} from '../../../../core/wire/protobuf.ts';
import { addressesForRemote, errorForRemote } from '../../../../core/wire/status/remote-view.ts';
import * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import { loginBytesMax } from '../../../model/limits.ts';
import { withPriority } from '../../../proto/client/priority.ts';
import type { ClientLimit } from '../../admission/client-limit.ts';
import { type Account, smallMessageBytes } from '../../admission/client-memory.ts';
import { Principal, type Resume } from '../../auth/authorizer.ts';
import type { Backend } from '../../common/api.ts';
import type { RedirectedClient } from '../../common/redirects.ts';
import {
  type ClientPath,
  isFull,
  type MessageReceiver,
  type MessageTransport,
} from '../../grpc/methods.ts';
import { badRequest, failure, queuedBytesMax, shortText } from '../calls.ts';
import { BatchKeepalives } from './batch-keepalives.ts';
import { reserveCall, type WaitingCall, WaitingCalls } from './batch-memory.ts';
import type { BatchMethod } from './batch-methods.ts';
import { BatchResults, type Result } from './batch-results.ts';
import { BatchedCall, type CallKind, errorOfRequest } from './batched-call.ts';
import { SessionWrite, type WriteOwner } from './session-write.ts';

const overloaded: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'too many requests of this client are in progress: await some of them first',
  retryAfterMillis: 20,
};

/** When a client should retry at a server that has reached its limit of clients, milliseconds. By
 * then the client has been sent to another server. */
const fullRetryMillis = 200;

/** After `operatorMillisMax`, a stream beyond the limit of clients is closed once it has no open
 * request. After `anonymousMillisMax`, a stream that needs a login and has none is closed. */
const operatorMillisMax = 5000;
const anonymousMillisMax = 10_000;

/** The most calls of Status and Members that a stream may make in one turn of the event loop. Each
 * costs the server far more than its request costs the client. */
const statusesPerTurnMax = 16;

/** How much a read of many rows counts against a stream's limit of concurrent reads. A read of a
 * single row counts 1. */
const rowsWeight = 8;

/** The most priority calls of a stream that skip the server's queue in one turn of the event loop.
 * Without a limit, a flood of them would keep all other clients waiting. */
const overtakersPerTurnMax = 16;

/** While its calls wait in the server's queue, a stream is still read, because the renewal of a
 * lease may come behind them. Reading pauses at this many bytes of waiting calls. */
const readAheadBytesMax = 512 * 1024;

/** The methods and limits that all Batch streams of a replica share. */
export interface BatchConnectionDeps extends Backend {
  readonly methods: ReadonlyMap<string, BatchMethod>;
  readonly limits: Readonly<Record<CallKind, ClientLimit>>;
  /** The most reads of one stream that run at once, by weight. See `BatchOptions.readWeightMax`. */
  readonly readWeightMax: number;
  /** Called once, when the stream has ended. */
  readonly ended: (connection: BatchConnection) => void;
}

/** The state of a Batch stream. `new`: no message has arrived. `halfClosed`: the client sends no
 * more, but awaits results. */
type Phase = 'new' | 'open' | 'halfClosed' | 'closed';

/** A read that waits for other reads of its stream to end. */
interface WaitingRead extends Pick<WaitingCall, 'beginByMillis'> {
  readonly call: BatchedCall;
  readonly weight: number;
  readonly isStale: boolean;
}

/** Serves one stream of the method Batch: begins its calls, and sends their results. */
export class BatchConnection
  implements MessageReceiver<Decoded<v1.BatchRequest>>, RedirectedClient, WriteOwner
{
  readonly client: ClientPath;
  readonly account: Account;
  principal: Principal;
  clientId = '';
  usesData = false;
  /** How many calls of each kind are open. */
  readonly open: Record<CallKind, number> = { requests: 0, follows: 0, watches: 0 };
  readonly userWatches = { size: 0 };
  readonly #transport: MessageTransport<v1.BatchResponse>;
  readonly #deps: BatchConnectionDeps;
  /** The id of this server's cluster when the stream began, as sent in its first message; null: no
   * cluster. */
  readonly #clusterId: string | null;
  /** The server's limit of clients if this stream is beyond it, and so serves only operators.
   * Otherwise null. */
  readonly #clientsMax: number | null;
  /** The open calls by their ids, except the writes in a session, which cannot be cancelled. */
  readonly #calls = new Map<number, BatchedCall>();
  /** `#arrived` has the calls that have not begun. `#reads` has the reads that wait for other reads
   * to end. */
  readonly #arrived: WaitingCalls;
  readonly #reads = new Queue<WaitingRead>();
  #readWeight = 0;
  /** The last write of a session that was rejected as OVERLOADED. Its later writes get the same
   * error, because the state machine would reject them as out of order. Null: there is none. */
  #rejectedWrite: (Pick<v1.BatchCall, 'session' | 'sequence'> & { error: ErrorInfo }) | null = null;
  readonly #results = new BatchResults();
  #phase: Phase = 'new';
  #willFlush = false;
  readonly #keepalives: BatchKeepalives;
  /** True if calls were told to wait because the client had not read its results. They must be
   * resumed later. */
  #wasFull = false;
  /** True while a login or a write waits for its check of permissions. Later calls wait too. */
  #isChecking = false;
  /** Whether this stream waits in the server's queue of all clients (`Account.pace`) to begin
   * calls, or is beginning them now. */
  #turn: 'none' | 'awaited' | 'given' = 'none';
  /** The outcome of the stream's login: the key for signing tokens at that time, and the error if
   * the password was not accepted. Null: there was no login. */
  #login: { readonly key: Uint8Array | null; readonly error: ErrorInfo | null } | null = null;
  /** The index of the last log entry whose effect the client may have seen, and the last such index
   * that was reported to the client. */
  #seenIndex = 0;
  #reportedIndex = 0;
  /** Counters for this turn of the event loop: the calls of Status and Members, and the priority
   * calls that have skipped the server's queue. */
  #statuses = 0;
  #overtakers = 0;
  #isStatusNew = false;
  /** True from the first frame of a backup until the client uses data. */
  #isBackingUp = false;

  /** @param clientsMax the limit of clients, if the server had reached it before this stream */
  constructor(
    transport: MessageTransport<v1.BatchResponse>,
    deps: BatchConnectionDeps,
    clientsMax: number | null,
  ) {
    const { client, account } = transport;
    assert(account !== undefined, 'a stream has a connection');
    this.client = { ...client, isRedirected: true };
    if (client.meter) client.meter.transport = 'library';
    this.principal = new Principal(deps.authorizer, 'quorate.v1', transport);
    this.#transport = transport;
    this.#deps = deps;
    this.account = account;
    this.#arrived = new WaitingCalls(account);
    this.#clientsMax = clientsMax;
    this.#clusterId = deps.replica.clusterId;
    this.#keepalives = new BatchKeepalives(deps.clock.monotonicMillis());
    transport.onDrained(() => this.#drained());
    const hasLeader = this.#clusterId !== null && deps.replica.leaderless() === null;
    this.#send({ hello: { ...deps.replica.serverHello(), hasLeader } });
  }

  get hasReaders(): boolean {
    return this.open.follows + this.open.watches > 0;
  }

  get needsThisServer(): boolean {
    if (this.#calls.values().some(({ receive }) => receive !== null)) return true;
    const local = this.#calls.values().reduce((sum, { isLocal }) => sum + Number(isLocal), 0);
    return this.#isBackingUp || (local > 0 && local === this.open.requests && !this.hasReaders);
  }

  get receivedBytes(): number {
    return this.#transport.receivedBytes ?? 0;
  }

  get queuedBytes(): number {
    return this.#isFull ? Number.POSITIVE_INFINITY : this.#transport.queuedBytes;
  }

  message({ calls, seenIndex, login, clientId }: Decoded<v1.BatchRequest>): void {
    this.#seenIndex = Math.max(this.#seenIndex, seenIndex);
    // The id is copied, because a slice of a string would keep the client's whole long text in
    // memory.
    if (clientId !== '') this.clientId ||= [...clientId.slice(0, 64)].join('');
    if (login !== null) this.#logIn(login);
    if (this.#phase === 'new') this.#phase = 'open';
    const nowMillis = this.#deps.clock.monotonicMillis();
    for (const call of calls) this.#arrived.push(call, nowMillis);
    this.#pump();
    if (this.#turn === 'awaited' && calls.some(hasPriority)) this.#beginPriorities(nowMillis);
    if (this.#arrived.tryReserve()) return;
    for (const item of this.#arrived.take()) {
      if (item.method === '') this.#begin(item, nowMillis);
      else this.reject(item, overloaded);
    }
    this.#pump();
  }

  /** Called when the client has ended its side of the stream. The client still gets the results of
   * its open calls. */
  ended(): void {
    if (!this.isClosed) this.#phase = 'halfClosed';
    this.#flushLater();
  }

  cancelled(): void {
    if (this.isClosed) return;
    this.#phase = 'closed';
    for (const call of [...this.#calls.values()]) this.#cancel(call);
    this.#results.take();
    this.#arrived.take();
    this.#reads.drain();
    this.#deps.ended(this);
  }

  /** Sends the client to other servers, with the reason. With `close`, also ends the stream. */
  goAway(error: ErrorInfo, addresses: readonly string[], close: boolean): void {
    if (this.isClosed) return;
    const reported = this.client.isOnThisHost ? addresses : addressesForRemote(addresses);
    // Without the address of another server, the client would only come back, so it is not sent
    // away.
    if (reported.length === 0 && !close) return;
    this.#flush();
    this.#send({ goAway: { error: this.#errorFor(error), addresses: reported } });
    if (close) this.#close();
  }

  /** Has the next message tell the client that the status of the cluster has changed. */
  statusChanged(): void {
    this.#isStatusNew = true;
  }

  askToLeave(isStopping = false): void {
    if (!this.isClosed) this.#send({ goAway: { isStopping } });
  }

  /** Called when users or roles have changed. Ends the stream if its login is not valid any more,
   * so that the client logs in again. */
  authChanged(): void {
    if (this.#login === null) return;
    const { key, error } = this.#login;
    const isSame = this.#deps.authorizer.logins.hasKey(key);
    if (!isSame || error !== null || this.principal.denial(() => []) !== null) this.#close();
  }

  /** Whether `keepAlive` would send a message. Call this regularly. */
  needsKeepalive(nowMillis: number): boolean {
    const { isReceiving, receivedBytes = 0 } = this.#transport;
    const isHeld = this.#isChecking || this.#turn === 'awaited' || isReceiving === true;
    const otherwise = this.hasReaders ? 'event' : 'nothing';
    const expected = isHeld || this.open.requests > 0 ? 'result' : otherwise;
    return this.#keepalives.isDue(expected, receivedBytes, nowMillis) && !this.#isFull;
  }

  keepAlive(): void {
    if (!this.isClosed && this.needsKeepalive(this.#deps.clock.monotonicMillis())) this.#send({});
  }

  /** Called regularly. Ends a stream that lacks a required login, or that is beyond the limit of
   * clients and is not in use by an operator.
   * @param ageMillis how long the stream has been open */
  check(ageMillis: number): void {
    const mustLogIn = this.client.needsLogin && !this.#isChecking && ageMillis > anonymousMillisMax;
    if (mustLogIn && this.principal.denial(() => []) !== null) return this.#close();
    if (this.#clientsMax === null) return;
    const isIdle = this.open.requests === 0 && ageMillis > operatorMillisMax;
    // Beyond the limit of clients, only operators may stay. A client with a wrong login stays a
    // while too, so that it gets the error of its login.
    if (!isIdle && (!this.usesData || this.#login?.error)) return;
    this.goAway(this.#serverFullError(), this.#deps.replica.otherAddresses(), true);
  }

  /** Queues the response of a call.
   * @returns the length of the encoded response; null: there is no memory for it yet */
  respond(call: BatchedCall, type: MessageType, message: object): number | null {
    this.#isBackingUp ||= type === v1.BackupResponse;
    const sharedBytes = this.#results.share(call.id, message);
    if (sharedBytes !== null) return sharedBytes;
    const response = encode(type, message);
    if (!call.admits(response.length)) return null;
    this.#add({ id: call.id, response }, message);
    return response.length;
  }

  /** Queues an error as the result of call `id`. */
  fail(id: number, error: ErrorInfo): void {
    this.#add({ id, error: this.#errorFor(error) });
  }

  /** Queues the error of a call that was not applied. */
  reject({ id, session, sequence }: v1.BatchCall, error: ErrorInfo): void {
    if (session > 0 && error.code === 'OVERLOADED')
      this.#rejectedWrite = { session, sequence, error };
    this.fail(id, error);
  }

  applied(result: Result): void {
    // Without memory for a large response, the stream is closed. That is safe: the client repeats
    // the write, and its session has stored the reply.
    const bytes = result.response?.length ?? 0;
    const isLarge = bytes > smallMessageBytes && !this.isClosed;
    if (isLarge && !this.account.hasUrgentRoom(bytes)) this.#close();
    const error = result.error as ErrorInfo | undefined;
    this.#add(error === undefined ? result : { ...result, error: this.#errorFor(error) });
  }

  saw(index: number): void {
    if (index > this.#seenIndex) this.#seenIndex = index;
  }

  /** Called once by each call when it ends. Frees the call's memory and its share of the limits. */
  callEnded(call: BatchedCall): void {
    const { id, kind, weight } = call;
    if (!(call instanceof SessionWrite)) {
      if (call.hasWritten) this.saw(this.#deps.local.answeredIndex);
      this.#calls.delete(id);
    }
    this.open[kind] -= 1;
    this.account.releaseKept(call.keptBytes);
    this.#readWeight -= weight;
    if (weight > 0) this.#pump();
  }

  #cancel(call: BatchedCall): void {
    if (this.#deps.clock.monotonicMillis() < call.waitsUntil)
      this.account.reserveAbandoned({ transit: 0, kept: call.keptBytes });
    call.cancel();
  }

  /** Reserves the memory of a call, and counts the call as open.
   * @returns the bytes that were reserved
   * @throws GrpcFailure if there is no room */
  #reserve(kind: CallKind, bytes: number): number {
    const counted = reserveCall(this.account, kind, bytes, this.open.requests === 0);
    if (counted === null) {
      const message = 'the open calls of this client fill its share of the memory: end one';
      const expected = this.open[kind];
      throw failure(kind === 'requests' ? overloaded : { code: 'OVERLOADED', message, expected });
    }
    this.open[kind] += 1;
    return counted;
  }

  get isClosed(): boolean {
    return this.#phase === 'closed';
  }

  get #isFull(): boolean {
    const mustWait = isFull(this.#transport, queuedBytesMax);
    this.#wasFull ||= mustWait;
    return mustWait;
  }

  /** Logs the stream in. From now on the client has only the permissions of this login, even if it
   * has the cluster's secret. */
  #logIn(login: NonNullable<Decoded<v1.BatchRequest>['login']>): void {
    // A login must be in the first message. Otherwise calls that were opened before would belong to
    // another user.
    if (this.#phase !== 'new')
      throw failure({ code: 'BAD_REQUEST', message: 'a login must come first' });
    const texts = login.$case === 'token' ? { token: login.value } : login.value;
    for (const [field, text] of Object.entries(texts)) shortText(field, text, loginBytesMax);
    const { authorizer, local, replica } = this.#deps;
    const token = login.$case === 'token' ? login.value : undefined;
    const principal = new Principal(authorizer, 'quorate.v1', {
      client: { ...this.client, isRoot: false },
      token,
    });
    this.principal = principal;
    const resume = this.holdCalls((error) => {
      if (error !== null) this.goAway(error, replica.otherAddresses(), true);
    });
    local.catchUpIfLed(() => {
      const { key } = authorizer.logins;
      const checked = (error: ErrorInfo | null): void => {
        const isWrong = error?.code === 'UNAUTHENTICATED';
        this.#login = { key, error: isWrong ? error : null };
        // The token is verified now, while it is fresh. At the stream's first call it might have
        // expired.
        principal.denial(() => []);
        resume(isWrong ? null : error);
      };
      if (login.$case === 'token') checked(null);
      else principal.logIn(login.value.name, login.value.password, checked);
    });
  }

  holdCalls(then: Resume): Resume {
    this.#isChecking = true;
    return (error) => {
      this.#deps.clock.afterTurn(() => {
        this.#isChecking = false;
        this.account.guard(() => then(error));
        this.#pump();
      });
    };
  }

  /** Queues the stream to begin its waiting calls, in turn with all other clients. They begin at
   * once unless the server is overloaded. Also pauses or resumes the reading of the stream. */
  #pump(): void {
    if (this.#turn === 'none' && this.#next() !== null) {
      this.#turn = 'awaited';
      this.account.pace(this.#takeTurn);
    }
    // A call may end while `#takeTurn` begins it, which leads here. `#takeTurn` calls this method
    // again at its end.
    if (this.isClosed || this.#turn === 'given') return;
    // A login has no result, so without this flush a half-closed stream might never end.
    if (this.#phase === 'halfClosed') this.#flushLater();
    const bytesMax = this.#turn === 'awaited' ? readAheadBytesMax : 0;
    this.#transport.setPaused(this.#isChecking || this.#arrived.bytes > bytesMax);
  }

  /** What may begin next: a read that has waited for other reads, a new call, or nothing (null). */
  #next(): 'read' | 'call' | null {
    if (this.isClosed || this.#isFull) return null;
    if (this.#reads.length > 0 && this.#readWeight < this.#deps.readWeightMax) return 'read';
    return this.#isChecking || this.#arrived.length === 0 ? null : 'call';
  }

  /** Begins waiting calls, but only for a limited time. One message may have many costly calls,
   * which would block the event loop. */
  readonly #takeTurn = (): void => {
    const { clock } = this.#deps;
    this.#turn = 'given';
    for (let next = this.#next(); next !== null; next = this.#next()) {
      const nowMillis = clock.monotonicMillis();
      if (next === 'read') this.#beginRead(this.#reads.shift() as WaitingRead, nowMillis);
      else this.#begin(this.#arrived.shift(), nowMillis);
      if (this.account.mustPause()) break;
    }
    this.#turn = 'none';
    this.#pump();
  };

  /** Begins the waiting calls that have priority, such as renewals of leases, ahead of the server's
   * queue. */
  #beginPriorities(nowMillis: number): void {
    if (this.#isChecking || this.#overtakers >= overtakersPerTurnMax) return;
    const mayOvertake = (call: WaitingCall): boolean =>
      hasPriority(call) && this.#overtakers++ < overtakersPerTurnMax;
    for (const call of this.#arrived.take(mayOvertake)) this.#begin(call, nowMillis);
    this.#flushLater();
  }

  #begin(item: WaitingCall, nowMillis: number): void {
    const { id, method: name } = item;
    if (name === '') {
      const call = this.#calls.get(id);
      if (item.request.length > 0) return call?.receive?.(item.request);
      if (!item.cancel) return call?.grant(item.credit);
      // Only follows and watches can be cancelled. The work for a request would go on, and no limit
      // would count it any more.
      return call === undefined || call.kind === 'requests' ? undefined : this.#cancel(call);
    }
    // The server has joined a cluster since the stream began. The client's calls were not meant for
    // that cluster, so the stream ends.
    if (this.#deps.replica.clusterId !== this.#clusterId) return this.#close();
    const method = this.#deps.methods.get(name);
    if (method === undefined || this.#calls.has(id)) {
      const message = method ? `a call with id ${id} is open` : 'a batch has no such method';
      return this.fail(id, { code: 'BAD_REQUEST', message });
    }
    this.usesData ||= !method.isForOperators;
    this.#isBackingUp &&= method.isForOperators;
    const rejection = this.#login?.error ?? this.#overload(item, method, nowMillis);
    if (rejection !== null) return this.reject(item, rejection);
    try {
      if (item.session > 0) this.#write(item, method);
      else this.#serve(item, method);
    } catch (error) {
      this.reject(item, errorOfRequest(error));
    }
  }

  /** The error if a limit or an overload keeps a call from beginning; null: the call may begin. */
  #overload(item: WaitingCall, method: BatchMethod, nowMillis: number): ErrorInfo | null {
    const { session, sequence } = item;
    const { name, kind } = method;
    if (this.#clientsMax !== null && !method.isForOperators) return this.#serverFullError();
    // Status and Members are answered even by an overloaded server, so that operators can find the
    // cause.
    if (name === 'Status' || name === 'Members') {
      return ++this.#statuses > statusesPerTurnMax ? overloaded : null;
    }
    const rejected = this.#rejectedWrite;
    if (session === rejected?.session) {
      if (sequence > rejected.sequence) return rejected.error;
      this.#rejectedWrite = null;
    }
    if (nowMillis > item.beginByMillis) return queuedTooLong;
    const limit = this.#deps.limits[kind];
    if (limit.admits(this.open[kind])) return null;
    if (kind === 'requests') return overloaded;
    const { most } = limit;
    // The error has `expected` instead of `retryAfterMillis`, because a retry is useless until the
    // client ends a follow or watch itself.
    const message = `this client already has ${most} open ${kind}, which is the limit: end one`;
    return { code: 'OVERLOADED', message, expected: most };
  }

  #serve({ id, credit, request: bytes, beginByMillis }: WaitingCall, method: BatchMethod): void {
    const { kind, plain: checked, response, reads } = method;
    const request = decodeRequest(method.request, bytes) as never;
    const requestBytes = bytes.length;
    // A watch or follow counts three times its request, because its keys are also kept as text, and
    // in an index.
    const moreBytes = kind === 'requests' ? decodedBytes(request) : 2 * requestBytes;
    const keptBytes = this.#reserve(kind, requestBytes + moreBytes);
    const meter = kind === 'requests' ? method.meter : null;
    const init = { id, kind, checked, response, meter, credit, requestBytes, keptBytes };
    const call = new BatchedCall(this, init, request);
    const { stale, maxStalenessMillis } = request as Partial<v1.GetRequest>;
    call.isLocal = kind === 'requests' && (stale === true || !method.needsLeader);
    if (kind !== 'requests') call.waitsUntil = this.#deps.clock.monotonicMillis() + readMillisMax;
    this.#calls.set(id, call);
    // A follow waits until this server has applied all that the client has seen. A server that is
    // behind may still have a stream that the client has deleted.
    if (kind === 'follows' && method.sendsMany) return this.#startWhenSeen(call);
    if (reads === undefined) return call.start();
    call.isRepeatable = true;
    // Only a stale read must wait for what the client has seen. A linearizable read includes all
    // earlier commits anyway.
    const isStale = stale === true || maxStalenessMillis != null;
    this.#reads.push({ call, beginByMillis, isStale, weight: reads(request) ? 1 : rowsWeight });
  }

  #beginRead({ call, beginByMillis, isStale, weight }: WaitingRead, nowMillis: number): void {
    if (call.isClosed) return;
    if (nowMillis > beginByMillis) return call.start(queuedTooLong);
    call.weight = weight;
    this.#readWeight += weight;
    if (isStale) this.#startWhenSeen(call);
    else call.start();
  }

  #startWhenSeen(call: BatchedCall): void {
    const { replica } = this.#deps;
    if (this.#seenIndex <= replica.appliedIndex) call.start();
    else replica.whenApplied(this.#seenIndex, (error) => call.start(error));
  }

  #write(item: v1.BatchCall, method: BatchMethod): void {
    const { id, skip, request: bytes } = item;
    const { inSession, response } = method;
    if (inSession === null) throw badRequest(`${method.name} has no session: it is no write`);
    const request = (skip ? {} : decodeRequest(method.request, bytes)) as never;
    const init = {
      id,
      kind: 'requests',
      checked: skip ? inSession.skip : inSession.write,
      response,
      meter: method.meter,
      credit: 0,
      requestBytes: bytes.length,
      keptBytes: this.#reserve('requests', bytes.length + decodedBytes(request)),
      item,
      method,
    } as const;
    new SessionWrite(this, init, request).start();
  }

  #serverFullError(): ErrorInfo {
    const message =
      `this server is full: it has ${this.#clientsMax} clients, which is its limit; use ` +
      `another server, or end some clients`;
    return { code: 'OVERLOADED', message, retryAfterMillis: fullRetryMillis };
  }

  #errorFor(error: ErrorInfo): ErrorInfo {
    return this.client.isOnThisHost ? error : errorForRemote(error);
  }

  /** Queues a result. All results of one turn of the event loop are sent in one message, unless
   * they are large. */
  #add(result: Result, message?: object): void {
    if (this.isClosed) return;
    this.#results.add(result, message);
    if (this.#results.bytes >= queuedBytesMax) this.#flush();
    this.#flushLater();
  }

  #flushLater(): void {
    if (this.#willFlush) return;
    this.#willFlush = true;
    this.#deps.clock.atTurnEnd(() => {
      this.#willFlush = false;
      this.#statuses = 0;
      this.#overtakers = 0;
      this.#flush();
      const isIdle = this.open.requests + this.#arrived.length === 0 && !this.#isChecking;
      if (this.#phase === 'halfClosed' && isIdle && !this.hasReaders) this.#close();
    });
  }

  /** Sends the queued results, with the index of the newest state that they may show. The client
   * passes that index on when it moves to another server. */
  #flush(): void {
    if (this.isClosed || this.#results.bytes === 0) return;
    this.#seenIndex = Math.max(this.#seenIndex, this.#deps.replica.appliedIndex);
    const shownIndex = this.#seenIndex === this.#reportedIndex ? 0 : this.#seenIndex;
    this.#reportedIndex = this.#seenIndex;
    this.#send({ results: this.#results.take(), shownIndex });
  }

  #send(message: Writable<v1.BatchResponse>): void {
    const { receivedBytes = 0 } = this.#transport;
    const isStatusNew = this.#isStatusNew;
    const nowMillis = this.#deps.clock.monotonicMillis();
    const { overloadMillis } = this.account;
    const more = this.#keepalives.sending(overloadMillis, receivedBytes, nowMillis);
    const isPlain = more === null && !isStatusNew;
    this.#transport.send(isPlain ? message : { ...message, ...more, isStatusNew });
    this.#isStatusNew = false;
  }

  #drained(): void {
    if (!this.#wasFull || this.#isFull) return;
    this.#wasFull = false;
    this.#pump();
    for (const call of [...this.#calls.values()]) call.drained();
  }

  /** Sends the queued results, and ends the stream. */
  #close(): void {
    this.#flush();
    this.#transport.end();
    this.cancelled();
  }
}

function hasPriority({ method }: v1.BatchCall): boolean {
  return withPriority.has(method);
}
