/**
 * Serves one stream of the method Batch, which carries many calls. All results of a turn return in
 * one message. The calls begin in turn with those of all other clients (docs/adr/0039), and count
 * in the memory for clients. While results cannot be sent, no new call begins.
 *
 * Invariants: after the stream has ended, no result is kept for it. No read shows an older state
 * than the client has seen before, here or at another server.
 */

import { assert } from '../../base/assert.js';
import { Queue } from '../../base/collections/queue.js';
import { type ErrorInfo, queuedTooLong } from '../../base/errors.js';
import { loginBytesMax, readMillisMax } from '../../base/limits.js';
import { busyMillisMax } from '../../base/pacer.js';
import { forOperators, withPriority } from '../../proto/client/priority.js';
import { addressesForRemote, errorForRemote } from '../../proto/client/remote-view.js';
import type * as v1 from '../../proto/generated/quorate/v1/quorate.js';
import { catchFailure } from '../../proto/grpc/grpc-status.js';
import {
  type Decoded,
  decodedBytes,
  decodeRequest,
  encode,
  type MessageType,
  type Writable,
} from '../../proto/protobuf.js';
import type { ClientLimit } from '../admission/client-limit.js';
import { type Account, smallMessageBytes } from '../admission/client-memory.js';
import { Principal } from '../auth/authorizer.js';
import { isSameKey } from '../auth/logins.js';
import type { Backend } from '../common/api.js';
import type { RedirectedClient } from '../common/redirects.js';
import { type Call, type ClientPath, isFull, type MessageReceiver } from '../grpc/methods.js';
import { BatchKeepalives } from './batch-keepalives.js';
import { reserveCall, type WaitingCall, WaitingCalls } from './batch-memory.js';
import { BatchResults, type Result } from './batch-results.js';
import {
  BatchedCall,
  type BatchedCallOwner,
  type BatchMethod,
  type CallKind,
  errorOfRequest,
  kindOf,
} from './batched-call.js';
import { failure, grpcError, queuedBytesMax, shortText } from './calls.js';
import { SessionWrite } from './sessions.js';

const overloaded: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'too many requests of this client are in progress: await some of them first',
  retryAfterMillis: 20,
};

/** By then the client has been sent away. */
const fullRetryMillis = 200;

/** How long an operator's stream beyond the limit may be without a call, and how long a client
 * that must log in may keep a stream without that, milliseconds. */
const operatorMillisMax = 5000;
const anonymousMillisMax = 10_000;

/** Most calls of Status and Members in a turn: each costs far more than its request. */
const statusesPerTurnMax = 16;

/** The weight of a read of many rows. A read of a single row has weight 1. */
const rowsWeight = 8;

/** Most calls of a stream that overtake others in a turn. Otherwise a flood of them would keep all
 * other clients waiting. */
const overtakersPerTurnMax = 16;

/** A stream is read on while its calls wait for their turn, because a renewal may come behind them.
 * That ends at this many bytes of such calls. */
const readAheadBytesMax = 512 * 1024;

/** What a multiplexer works with. */
export interface MultiplexerDeps extends Backend {
  readonly methods: ReadonlyMap<string, BatchMethod>;
  readonly limits: Readonly<Record<CallKind, ClientLimit>>;
  /** See `BatchOptions`. */
  readonly readWeightMax: number;
  /** Called once, when the stream has ended. */
  readonly ended: (multiplexer: Multiplexer) => void;
}

/** `new`: no message has arrived. `halfClosed`: the client sends no more, but awaits results. */
type Phase = 'new' | 'open' | 'halfClosed' | 'closed';

/** Serves one stream. */
export class Multiplexer
  implements MessageReceiver<Decoded<v1.BatchRequest>>, RedirectedClient, BatchedCallOwner
{
  readonly client: ClientPath;
  readonly account: Account;
  principal: Principal;
  clientId = '';
  usesData = false;
  /** How many calls of each kind are open. */
  readonly open: Record<CallKind, number> = { requests: 0, follows: 0, watches: 0 };
  readonly userWatches = { size: 0 };
  readonly #call: Call<v1.BatchResponse>;
  readonly #deps: MultiplexerDeps;
  /** The cluster in the first message. */
  readonly #clusterId: string | null;
  /** The limit of clients, if this client is beyond the limit. */
  readonly #clientsMax: number | null;
  readonly #calls = new Map<number, BatchedCall>();
  /** Calls that have not begun, and reads that wait for others to end. */
  readonly #arrived: WaitingCalls;
  readonly #reads = new Queue<(nowMillis: number) => void>();
  #readWeight = 0;
  /** The last write that was rejected for an overload. Later writes would be out of order. */
  #rejectedWrite: (Pick<v1.BatchCall, 'session' | 'sequence'> & { error: ErrorInfo }) | null = null;
  readonly #results = new BatchResults();
  #phase: Phase = 'new';
  #willFlush = false;
  readonly #keepalives: BatchKeepalives;
  /** Calls were told to wait, because the client had not read. */
  #wasFull = false;
  /** A login or a write waits for its check. Later calls wait too. */
  #isChecking = false;
  /** Whether this stream waits for its turn among all clients to begin calls, or has the turn. */
  #turn: 'none' | 'awaited' | 'given' = 'none';
  /** The key for tokens at the login, and why that has failed; null: there was no login. */
  #login: { readonly tokenKey: Uint8Array | null; readonly error: ErrorInfo | null } | null = null;
  /** The last log entry whose effect the client may have seen, and the last one reported to it. */
  #seenIndex = 0;
  #reportedIndex = 0;
  /** Of this turn of the event loop: calls for the status, and calls that have overtaken others. */
  #statuses = 0;
  #overtakers = 0;
  #isStatusNew = false;

  /** @param clientsMax the limit of clients, if the server had reached it before this one */
  constructor(call: Call<v1.BatchResponse>, deps: MultiplexerDeps, clientsMax: number | null) {
    this.client = { ...call.client, isRedirected: true };
    if (call.client.meter) call.client.meter.transport = 'library';
    this.principal = new Principal(deps.authorizer, 'quorate.v1', call);
    this.#call = call;
    this.#deps = deps;
    assert(call.account !== undefined, 'a stream has a connection');
    this.account = call.account;
    this.#arrived = new WaitingCalls(call.account);
    this.#clientsMax = clientsMax;
    this.#clusterId = deps.replica.clusterId;
    this.#keepalives = new BatchKeepalives(deps.clock.monotonicMillis());
    call.onDrained(() => this.#drained());
    this.#send({ hello: deps.replica.serverHello() });
  }

  get hasReaders(): boolean {
    return this.open.follows + this.open.watches > 0;
  }

  get queuedBytes(): number {
    return this.#isFull ? Number.POSITIVE_INFINITY : this.#call.queuedBytes;
  }

  message({ calls, seenIndex, login, clientId }: Decoded<v1.BatchRequest>): void {
    this.#seenIndex = Math.max(this.#seenIndex, seenIndex);
    // The copy lets go of a long text.
    this.clientId ||= [...clientId.slice(0, 64)].join('');
    if (login !== null) this.#logIn(login);
    if (this.#phase === 'new') this.#phase = 'open';
    const nowMillis = this.#deps.clock.monotonicMillis();
    for (const call of calls) this.#arrived.push(call, nowMillis);
    this.#pump();
    if (this.#turn === 'awaited' && calls.some(hasPriority)) this.#beginPriorities(nowMillis);
    if (this.#arrived.tryReserve()) return;
    for (const item of this.#arrived.take()) {
      if (item.method === '') this.#begin(item, nowMillis);
      else this.#reject(item, overloaded);
    }
    this.#pump();
  }

  /** The client sends nothing more. It still gets the results of its calls. */
  ended(): void {
    if (!this.#isClosed) this.#phase = 'halfClosed';
    this.#flushLater();
  }

  cancelled(): void {
    if (this.#isClosed) return;
    this.#phase = 'closed';
    for (const call of [...this.#calls.values()]) this.#cancel(call);
    this.#results.take();
    this.#arrived.take();
    this.#reads.drain();
    this.#deps.ended(this);
  }

  /** Sends the client to other servers, with the reason. With `close`, also ends the stream. */
  goAway(error: ErrorInfo, addresses: readonly string[], close: boolean): void {
    if (this.#isClosed) return;
    const reported = this.client.isOnThisHost ? addresses : addressesForRemote(addresses);
    // Without another server, the client would only come back.
    if (reported.length === 0 && !close) return;
    this.#flush();
    this.#send({ goAway: { error: this.#errorFor(error), addresses: reported } });
    if (close) this.#close();
  }

  /** The next message reports that the status of the cluster has changed. */
  statusChanged(): void {
    this.#isStatusNew = true;
  }

  askToLeave(): void {
    if (!this.#isClosed) this.#send({ goAway: {} });
  }

  /** Ends the stream if its login is not valid any more. The client then tries it again. */
  authChanged(): void {
    if (this.#login === null) return;
    const isSame = isSameKey(this.#login.tokenKey, this.#tokenKey) && this.#login.error === null;
    if (!isSame || this.principal.denial(() => []) !== null) this.#close();
  }

  /** Whether `keepAlive` would send a message. Call it regularly. */
  needsKeepalive(nowMillis: number): boolean {
    const { isReceiving, receivedBytes = 0 } = this.#call;
    const isHeld = this.#isChecking || this.#turn === 'awaited' || isReceiving === true;
    const otherwise = this.hasReaders ? 'event' : 'nothing';
    const expected = isHeld || this.open.requests > 0 ? 'result' : otherwise;
    return this.#keepalives.isDue(expected, receivedBytes, nowMillis) && !this.#isFull;
  }

  keepAlive(): void {
    if (!this.#isClosed && this.needsKeepalive(this.#deps.clock.monotonicMillis())) this.#send({});
  }

  /** Called regularly: ends a stream that only takes up space.
   * @param ageMillis how long it has been open */
  check(ageMillis: number): void {
    const mustLogIn = this.client.needsLogin && !this.#isChecking && ageMillis > anonymousMillisMax;
    if (mustLogIn && this.principal.denial(() => []) !== null) return this.#close();
    if (this.#clientsMax === null) return;
    const isIdle = this.open.requests === 0 && ageMillis > operatorMillisMax;
    // Beyond the limit of clients, only operators may stay. A wrong login keeps its own error.
    if (!isIdle && (!this.usesData || this.#login?.error)) return;
    this.goAway(this.#serverFullError(), this.#deps.replica.otherAddresses(), true);
  }

  /** For BatchedCall. @returns the length of the response; null: there is no memory for it yet */
  respond(call: BatchedCall, type: MessageType, message: object): number | null {
    const sharedBytes = this.#results.share(call.id, message);
    if (sharedBytes !== null) return sharedBytes;
    const response = encode(type, message);
    if (!call.admits(response.length)) return null;
    this.#add({ id: call.id, response }, message);
    return response.length;
  }

  /** For BatchedCall. */
  fail(id: number, error: ErrorInfo): void {
    this.#add({ id, error: this.#errorFor(error) });
  }

  /** For BatchedCall. */
  callEnded({ id, kind, weight, bytes, hasWritten }: BatchedCall): void {
    if (hasWritten) this.#seenIndex = Math.max(this.#seenIndex, this.#deps.local.answeredIndex);
    this.#calls.delete(id);
    this.#readWeight -= weight;
    this.#release(kind, bytes, weight > 0);
  }

  #cancel(call: BatchedCall): void {
    if (this.#deps.clock.monotonicMillis() < call.waitsUntil)
      this.account.reserveAbandoned({ transit: 0, kept: call.bytes });
    call.cancel();
  }

  /** @returns the bytes that were reserved @throws GrpcFailure if there is no room */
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

  /** @param wasRead a read has ended, so the next one may begin */
  #release(kind: CallKind, bytes: number, wasRead = false): void {
    this.open[kind] -= 1;
    this.account.releaseKept(bytes);
    if (wasRead) this.#pump();
  }

  get #isClosed(): boolean {
    return this.#phase === 'closed';
  }

  get #tokenKey(): Uint8Array | null {
    return this.#deps.replica.auth?.state.tokenKey ?? null;
  }

  get #isFull(): boolean {
    const mustWait = isFull(this.#call, queuedBytesMax);
    this.#wasFull ||= mustWait;
    return mustWait;
  }

  /** From now on the client has only the permissions of this login, also if it has the secret. */
  #logIn(login: NonNullable<Decoded<v1.BatchRequest>['login']>): void {
    // Otherwise what was opened before would belong to another user.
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
    const resume = this.#wait((error) => {
      if (error !== null) this.goAway(error, replica.otherAddresses(), true);
    });
    local.catchUpIfLed(() => {
      const tokenKey = this.#tokenKey;
      const checked = (error: ErrorInfo | null): void => {
        const isWrong = error?.code === 'UNAUTHENTICATED';
        this.#login = { tokenKey, error: isWrong ? error : null };
        // This reads a token while it is fresh.
        principal.denial(() => []);
        resume(isWrong ? null : error);
      };
      if (login.$case === 'token') checked(null);
      else principal.logIn(login.value.name, login.value.password, checked);
    });
  }

  /** Holds back all calls. @returns the function that ends this, after it has called `then` */
  #wait(then: (error: ErrorInfo | null) => void): (error: ErrorInfo | null) => void {
    this.#isChecking = true;
    return (error) => {
      this.#deps.clock.afterTurn(() => {
        this.#isChecking = false;
        this.account.guard(() => then(error));
        this.#pump();
      });
    };
  }

  /** Has calls begin, in this stream's turn among all clients. That is now, unless the server is
   * overloaded. */
  #pump(): void {
    if (this.#turn === 'none' && this.#next() !== null) {
      this.#turn = 'awaited';
      this.account.pace(this.#takeTurn);
    }
    // A call may end while it begins.
    if (this.#isClosed || this.#turn === 'given') return;
    // A login has no result, so without this flush a half-closed stream might never end.
    if (this.#phase === 'halfClosed') this.#flushLater();
    const bytesMax = this.#turn === 'awaited' ? readAheadBytesMax : 0;
    this.#call.setPaused(this.#isChecking || this.#arrived.bytes > bytesMax);
  }

  /** What may begin next; null: nothing. */
  #next(): 'read' | 'call' | null {
    if (this.#isClosed || this.#isFull) return null;
    if (this.#reads.length > 0 && this.#readWeight < this.#deps.readWeightMax) return 'read';
    return this.#isChecking || this.#arrived.length === 0 ? null : 'call';
  }

  /** Begins calls for a limited time, because one message may have many costly ones. */
  readonly #takeTurn = (): void => {
    const { clock } = this.#deps;
    let nowMillis = clock.monotonicMillis();
    const endMillis = nowMillis + busyMillisMax;
    this.#turn = 'given';
    for (let next = this.#next(); next !== null && nowMillis <= endMillis; next = this.#next()) {
      if (next === 'read') this.#reads.shift()?.(nowMillis);
      else this.#begin(this.#arrived.shift(), nowMillis);
      nowMillis = clock.monotonicMillis();
    }
    this.#turn = 'none';
    this.#pump();
  };

  /** Begins the waiting calls that have priority, without a turn. */
  #beginPriorities(nowMillis: number): void {
    if (this.#isChecking || this.#overtakers >= overtakersPerTurnMax) return;
    const mayOvertake = (call: WaitingCall): boolean =>
      hasPriority(call) && this.#overtakers++ < overtakersPerTurnMax;
    for (const call of this.#arrived.take(mayOvertake)) this.#begin(call, nowMillis);
    this.#flushLater();
  }

  #begin(item: WaitingCall, nowMillis: number): void {
    const { id, method: name } = item;
    // Calls to a server without a cluster were not meant for the one that it has joined since.
    if (this.#deps.replica.clusterId !== this.#clusterId) return this.#close();
    if (name === '') {
      const call = this.#calls.get(id);
      if (!item.cancel) return call?.grant(item.credit);
      // The work for a request would go on, and no limit would count it any more.
      return call === undefined || call.kind === 'requests' ? undefined : this.#cancel(call);
    }
    const method = this.#deps.methods.get(name);
    if (method === undefined || this.#calls.has(id)) {
      const message = method ? `a call with id ${id} is open` : 'a batch has no such method';
      return this.fail(id, { code: 'BAD_REQUEST', message });
    }
    this.usesData ||= !forOperators.has(name);
    const kind = kindOf(name, method);
    const rejection = this.#login?.error ?? this.#overload(item, kind, nowMillis);
    if (rejection !== null) return this.#reject(item, rejection);
    try {
      if (item.session > 0) this.#write(item, method);
      else this.#serve(item, method, kind);
    } catch (error) {
      this.#reject(item, errorOfRequest(error));
    }
  }

  #reject({ id, session, sequence }: v1.BatchCall, error: ErrorInfo): void {
    if (session > 0 && error.code === 'OVERLOADED')
      this.#rejectedWrite = { session, sequence, error };
    this.fail(id, error);
  }

  /** Why a call cannot begin now; null: it can. */
  #overload(item: WaitingCall, kind: CallKind, nowMillis: number): ErrorInfo | null {
    const { method: name, session, sequence } = item;
    if (this.#clientsMax !== null && !forOperators.has(name)) return this.#serverFullError();
    // Answered even when overloaded, so that people can find out why.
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
    // `expected`, not `retryAfterMillis`: there is no room until the client ends one itself.
    const message = `this client already has ${most} open ${kind}, which is the limit: end one`;
    return { code: 'OVERLOADED', message, expected: most };
  }

  #serve(item: WaitingCall, method: BatchMethod, kind: CallKind): void {
    const { id, credit, request: bytes } = item;
    const request = decodeRequest(method.request, bytes) as never;
    // A watch or follow also has its keys as text, and in an index.
    const moreBytes = kind === 'requests' ? decodedBytes(request) : 2 * bytes.length;
    const held = this.#reserve(kind, bytes.length + moreBytes);
    const call = new BatchedCall(this, { id, credit, kind, method, bytes: held });
    call.movedBytes = bytes.length;
    if (kind !== 'requests') call.waitsUntil = this.#deps.clock.monotonicMillis() + readMillisMax;
    this.#calls.set(id, call);
    const handle = (error: ErrorInfo | null = null): void => {
      if (call.isClosed) return;
      if (error !== null) call.fail(grpcError(error));
      else
        catchFailure(
          () => method.handle(request, call),
          (thrown) => call.fail(thrown),
        );
    };
    const { replica } = this.#deps;
    const handleWhenSeen = (): void => {
      if (this.#seenIndex <= replica.appliedIndex) handle();
      else replica.whenApplied(this.#seenIndex, call.whileOpen(handle));
    };
    const { reads, sendsMany } = method;
    // A server that is behind may still have a stream that the client has deleted.
    if (kind === 'follows' && sendsMany) return handleWhenSeen();
    if (reads === undefined) return handle();
    call.repeat = handle;
    this.#reads.push((nowMillis) => {
      if (call.isClosed) return;
      if (nowMillis > item.beginByMillis) return handle(queuedTooLong);
      call.weight = reads(request) ? 1 : rowsWeight;
      this.#readWeight += call.weight;
      // A linearizable read includes all earlier commits, and so everything seen before.
      const { stale, maxStalenessMillis } = request as Partial<v1.GetRequest>;
      if (stale === true || maxStalenessMillis != null) handleWhenSeen();
      else handle();
    });
  }

  #write(item: v1.BatchCall, method: BatchMethod): void {
    const write = new SessionWrite(this.#deps, this.principal, item, method);
    const held = this.#reserve('requests', item.request.length + decodedBytes(write.request ?? {}));
    const execute = (error: ErrorInfo | null): void => {
      if (this.#isClosed) return this.#release('requests', held);
      // Its command is a second copy. While these fill the client's share, its stream is not read.
      this.account.reserve(item.request.length);
      write.execute(error, this.client, (result) => {
        const { response, isApplied, isSkipped, index } = result;
        this.account.release(item.request.length);
        this.#seenIndex = Math.max(this.#seenIndex, index);
        // The client repeats the write, and its session has kept the response.
        const isLarge = !this.#isClosed && response && response.length > smallMessageBytes;
        if (isLarge && !this.account.hasUrgentRoom(response.length)) this.#close();
        const failed = result.error && this.#errorFor(result.error);
        if (result.error && !isApplied) this.#reject(item, result.error);
        else this.#add({ id: item.id, response, error: failed, isApplied, isSkipped });
        this.#release('requests', held);
      });
    };
    if (write.mayBegin()) execute(null);
    else this.#deps.authorizer.local.catchUp(this.#wait(execute));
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

  /** Queues a result. All results of a turn are sent together, unless they are many. */
  #add(result: Result, message?: object): void {
    if (this.#isClosed) return;
    this.#results.add(result, message);
    if (this.#results.bytes >= queuedBytesMax) this.#flush();
    this.#flushLater();
  }

  #flushLater(): void {
    if (this.#willFlush) return;
    this.#willFlush = true;
    this.#deps.clock.afterTurn(() => {
      this.#willFlush = false;
      this.#statuses = 0;
      this.#overtakers = 0;
      this.#flush();
      const isIdle = this.open.requests + this.#arrived.length === 0 && !this.#isChecking;
      if (this.#phase === 'halfClosed' && isIdle && !this.hasReaders) this.#close();
    });
  }

  /** Also reports how new the state is that the client is about to see. The client passes this on
   * when it moves to another server. */
  #flush(): void {
    if (this.#isClosed || this.#results.bytes === 0) return;
    this.#seenIndex = Math.max(this.#seenIndex, this.#deps.replica.appliedIndex);
    const shownIndex = this.#seenIndex === this.#reportedIndex ? 0 : this.#seenIndex;
    this.#reportedIndex = this.#seenIndex;
    this.#send({ results: this.#results.take(), shownIndex });
  }

  #send(message: Writable<v1.BatchResponse>): void {
    const [call, isStatusNew] = [this.#call, this.#isStatusNew];
    const nowMillis = this.#deps.clock.monotonicMillis();
    const { overloadMillis } = this.account;
    const more = this.#keepalives.sending(overloadMillis, call.receivedBytes ?? 0, nowMillis);
    call.send(more !== null || isStatusNew ? { ...message, ...more, isStatusNew } : message);
    this.#isStatusNew = false;
  }

  #drained(): void {
    if (!this.#wasFull || this.#isFull) return;
    this.#wasFull = false;
    this.#pump();
    for (const call of [...this.#calls.values()]) call.drained();
  }

  /** Sends what is queued, and ends the stream. */
  #close(): void {
    this.#flush();
    this.#call.end();
    this.cancelled();
  }
}

function hasPriority({ method }: v1.BatchCall): boolean {
  return withPriority.has(method);
}
