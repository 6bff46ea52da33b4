/**
 * The link: the client's one stream to the cluster. The link finds a server (search.ts), sends all
 * requests of one turn of the event loop together, and passes replies to their receivers. It
 * repeats nothing: when a stream ends, the link forgets its requests, and the link's owner sends
 * them again. A lost server is replaced at once if a call is pending, and else at the next request.
 *
 * Invariants: at most one stream is in use. No receiver gets replies of a former stream. A stream
 * is used only after its server's hello was checked, so nothing is sent to a wrong cluster. A
 * stream without progress (progress.ts) is kept until another server has answered.
 */

import type { Clock } from '../../base/clock.ts';
import { type ErrorInfo, QuorateError } from '../../base/errors.ts';
import type { Rng } from '../../base/rng.ts';
import { transmissionMillis } from '../../base/transmission-time.ts';
import { batchResponseOf, errorOf } from '../../proto/client/api.ts';
import type { Login, ServerHello } from '../../proto/client/client-messages.ts';
import * as v1 from '../../proto/generated/quorate/v1/quorate.ts';
import {
  copyOf,
  type Decoded,
  encode,
  ProtobufError,
  type Writable,
} from '../../proto/protobuf.ts';
import type { ClientDialer, ClientStream } from '../../transport/transport.ts';
import type { ClientSettings } from '../options.ts';
import type { ClusterBinding, ClusterMove } from './cluster-binding.ts';
import { Progress, type ReplyKind, type Waits } from './progress.ts';
import { Search } from './search.ts';
import type { Targets } from './targets.ts';
import { Window } from './window.ts';

/** A message takes no further call when it has this many bytes, or this many calls. */
const messageLimits = { bytes: 1024 * 1024, calls: 4096 };

const nothing = new Uint8Array(0);

/**
 * How long a server that is not silent may take to answer any call, in units of
 * `attemptTimeoutMillis`. `writeAttempts` is the corresponding limit for writes.
 */
const busyAttempts = 5;
const writeAttempts = 3;

/**
 * After a stall of this many `attemptTimeoutMillis`, the stalled server itself is dialled again, in
 * case only the connection is dead. A silent server is also dialled again after half the time limit
 * of a call.
 */
const redialAttempts = 14;

/** After this many `attemptTimeoutMillis` at one server, earlier failures of others are forgotten.
 * A client leaves a server that does not answer its writes much sooner. */
const stayAttempts = 120;

const stallCauses = ['silentMillis', 'replyMillis', 'writeMillis'] as const;

/** The state of a link before its first dial. */
const untried = 'no server was tried yet';

/** The result of one call, as the server sent it. `BatchResult` in quorate.proto has the fields. */
export interface Reply extends Pick<v1.BatchResult, 'response' | 'isApplied' | 'isSkipped'> {
  readonly error: ErrorInfo | null;
}

/** Receives the replies to a request. */
export interface Receiver {
  /**
   * Which replies the receiver expects. Send a `write` or a `request` only if the congestion window
   * has room.
   */
  readonly kind: ReplyKind;
  /** When the request's caller gives up, monotonic milliseconds. @default never */
  readonly deadlineMillis?: number;
  /**
   * Called for each reply. `id` may be that of an earlier request than the receiver's last one.
   * @throws ProtobufError if the reply cannot be decoded, before changing any state. The client
   *   then leaves the server.
   */
  replied(reply: Reply, id: number): void;
}

/** What the link reports to its owner. */
export interface LinkHandlers {
  /**
   * Called when a new stream leads to another cluster than the previous stream, before `opened`.
   */
  moved(move: ClusterMove): void;
  /** A new stream is open: everything without a reply must be sent again. */
  opened(): void;
  /**
   * The stream has ended, and its pending replies will never arrive.
   * @param isReplaced the client has moved to a better server, although the old one still worked
   */
  closed(isReplaced: boolean): void;
  /** Requests may be sent again, after the stream's queue or the congestion window was full. */
  drained(): void;
  /** The server in use asks the client to move to another server, but still serves it. */
  askedToLeave(isStopping: boolean): void;
  /** The status of the server in use has changed. */
  statusChanged(): void;
  /** Every given server has failed, and one has rejected the client's secret or certificate. */
  rejected(error: QuorateError): void;
  /** Whether a call, follow or watch is pending, so that the client needs a stream. */
  isNeeded(): boolean;
}

/** What the link works with. */
export interface LinkDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly dialer: ClientDialer;
  readonly targets: Targets;
  readonly binding: ClusterBinding;
  /** The credentials that are sent in the first message of each stream. @default none */
  readonly login?: Login | undefined;
}

/** What the parts of a client that send requests over the link work with. */
export interface LinkUserDeps {
  readonly link: Link;
  readonly clock: Clock;
  readonly rng: Rng;
}

/** The connection to the server in use. */
export class Link {
  readonly window: Window;
  /** The addresses that are known to lead to the server in use. */
  serverAddresses: readonly string[] = [];
  readonly #settings: ClientSettings;
  readonly #clock: Clock;
  readonly #deps: LinkDeps;
  readonly #targets: Targets;
  readonly #handlers: LinkHandlers;
  #stream: ClientStream | null = null;
  #address = '';
  #connectMillis = 0;
  #openedAtMillis = 0;
  readonly #search: Search;
  #receivers = new Map<number, Receiver>();
  #lastId = 0;
  /** Calls that are not encoded yet, and encoded messages that are not sent yet. */
  #calls: Writable<v1.BatchCall>[] = [];
  #callsBytes = 0;
  #out: Uint8Array[] = [];
  #flushing = false;
  #blocked = false;
  /** Tracks the progress of the stream in use; null: there is no stream. */
  #progress: Progress | null = null;
  /**
   * Set while the stream in use makes no progress: which time limit it has exceeded, and whether
   * its own server may be dialled again.
   */
  #stall: { readonly cause: keyof Waits; readonly mayRedial: boolean } | null = null;
  /**
   * How often the client has left a server for a stall since a call last succeeded. Stalls of
   * writes are counted separately, since the last successful write.
   */
  #stallMoves = 0;
  #writeStallMoves = 0;
  /** True from the opening or the stall of a stream until a reply shows that its server works. */
  #fresh = false;
  #trouble = untried;
  /** Why the client left the last server that answered but did not serve. */
  #lastLeft: { readonly address: string; readonly reason: string } | null = null;
  /**
   * The highest log index whose effect this client may have seen, at any server. Each new server is
   * told this index, so that the client never sees an older state.
   */
  #seenIndex = 0;
  #ended = false;

  constructor(settings: ClientSettings, deps: LinkDeps, handlers: LinkHandlers) {
    this.#settings = settings;
    this.#clock = deps.clock;
    this.#deps = deps;
    this.#targets = deps.targets;
    this.#handlers = handlers;
    const opened = (): void => handlers.drained();
    this.window = new Window(settings.timeoutMillis, { clock: deps.clock, rng: deps.rng, opened });
    this.#search = new Search(settings, {
      clock: deps.clock,
      targets: deps.targets,
      reach: (address, signal, accepted) => this.reach(address, signal, accepted),
      resolve: deps.dialer.resolve,
      failed: (address, error) => {
        if (this.#lastLeft?.address === address) this.#lastLeft = null;
        const trouble = describe(address, error);
        // An answer of another server explains more than a refused connection at this address.
        const isKnown = this.#trouble !== untried && !this.#trouble.startsWith(address);
        if (isKnown && this.#trouble !== '' && trouble.includes('connection refused')) return;
        this.#trouble = trouble;
      },
      rejected: (error) => handlers.rejected(error),
      isNeeded: () => handlers.isNeeded(),
      isInUse: (address) =>
        this.#stall?.mayRedial === false && this.serverAddresses.includes(address),
    });
  }

  get isOpen(): boolean {
    return this.#stream !== null;
  }

  /** Whether the stream in use makes no progress, so that another server is looked for. */
  get isStalled(): boolean {
    return this.#stall !== null;
  }

  /** Whether a request would be sent now: there is a stream, and its queue has space. */
  get isWritable(): boolean {
    return this.#stream !== null && !this.#blocked;
  }

  /** The address of the server in use, or of the last one. */
  get address(): string {
    return this.#address;
  }

  /** How long the server in use took to accept the connection, milliseconds; 0 without a socket. */
  get connectMillis(): number {
    return this.#connectMillis;
  }

  /** The progress of the stream in use; null: there is none. */
  get progress(): Progress | null {
    return this.#progress;
  }

  /**
   * Why the client has no working server, one line. The reason for leaving a server that answered
   * is preferred, because it explains more than a failed connection.
   */
  get trouble(): string {
    return this.leaveReason ?? this.#trouble;
  }

  /**
   * Why the client left the last server that answered but did not serve its requests. Null: a
   * request has succeeded since, or a later dial of that server has failed.
   */
  get leaveReason(): string | null {
    return this.#lastLeft === null ? null : `${this.#lastLeft.address}: ${this.#lastLeft.reason}`;
  }

  /** The error that shows that the client's cluster is gone, or null. `Search` decides that. */
  get lostCluster(): QuorateError | null {
    return this.#search.lostCluster;
  }

  /**
   * The error for a call that has reached no server in time.
   * @param what what happened to the call, one line
   */
  unserved(what: string): QuorateError {
    const lost = this.lostCluster;
    if (lost === null) return new QuorateError('UNREACHABLE', `${what} (${this.trouble})`);
    return new QuorateError('WRONG_CLUSTER', `${what}: ${lost.message}`);
  }

  /** Starts to look for a server, unless one is in use or being looked for. */
  open(): void {
    if (!this.#ended && this.#stream === null) this.#search.begin();
  }

  /** Registers a receiver, and returns the id for the request that it is about to `post`. */
  expect(receiver: Receiver): number {
    this.#lastId += 1;
    this.#receivers.set(this.#lastId, receiver);
    const { kind } = receiver;
    this.#progress?.sent(kind, this.#lastId);
    if (kind === 'write' || kind === 'request') this.window.sent(kind);
    return this.#lastId;
  }

  /** Ignores further replies to a follow. Other calls count until the server has answered them. */
  forget(id: number): void {
    this.#receivers.delete(id);
  }

  /**
   * Queues a request. All requests of one turn of the event loop are sent together. Without a
   * stream, the request is dropped.
   */
  post(call: Writable<v1.BatchCall>): void {
    if (!this.#stream) return;
    this.#callsBytes += call.request?.length ?? 0;
    const isFull = this.#calls.push(call) >= messageLimits.calls;
    if (isFull || this.#callsBytes >= messageLimits.bytes) this.#endMessage();
    if (this.#flushing) return;
    this.#flushing = true;
    this.#clock.afterTurn(() => {
      this.#flushing = false;
      this.flush();
    });
  }

  /** Sends the requests that `work` posts at once, which saves `post` from scheduling that. */
  postNow(work: () => void): void {
    const wasFlushing = this.#flushing;
    this.#flushing = true;
    try {
      work();
    } finally {
      this.#flushing = wasFlushing;
    }
    this.flush();
  }

  /** Sends the queued requests now, without waiting for the end of this turn of the event loop. */
  flush(): void {
    this.#endMessage();
    if (!this.#stream || this.#blocked || this.#out.length === 0) return;
    const frames = this.#out;
    if (this.#stream.send(frames)) this.#out = [];
    else this.#blocked = true;
  }

  /** Leaves the server in use, for `reason`, and looks for another. */
  move(reason: string): void {
    const stream = this.#stream;
    if (stream) {
      this.#lastLeft = { address: this.#address, reason };
      this.#trouble = '';
      this.#lose();
      this.#targets.left(this.#address);
      stream.close();
    }
    this.#replace();
  }

  /**
   * Dials a server, and switches to it when its hello has shown that it is in the client's cluster.
   * Otherwise rejects with the reason, and closes the new stream.
   * @param signal aborts the attempt
   * @param accepted called when the server has accepted the TCP connection
   */
  async reach(address: string, signal: AbortSignal, accepted: () => void): Promise<void> {
    if (this.#trouble === untried) this.#trouble = `${address}: no answer yet`;
    const dialledMillis = this.#clock.monotonicMillis();
    let connectMillis = 0;
    const stream = await this.#deps.dialer.dial(address, signal, () => {
      connectMillis = this.#clock.monotonicMillis() - dialledMillis;
      accepted();
    });
    await this.#adopt(stream, address, signal, connectMillis);
  }

  #adopt(
    stream: ClientStream,
    address: string,
    signal: AbortSignal,
    connectMillis: number,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      let isWaiting = true;
      const finish = (error: unknown): void => {
        if (!isWaiting) return;
        isWaiting = false;
        late.cancel();
        signal.removeEventListener('abort', giveUp);
        if (error === null) return resolve();
        stream.close();
        reject(error);
      };
      const giveUp = (): void => finish(signal.reason);
      const limitMillis = busyAttempts * this.#settings.attemptTimeoutMillis;
      const late = this.#clock.after(limitMillis, () => {
        finish(new Error(`no welcome within ${limitMillis} ms`));
      });
      signal.addEventListener('abort', giveUp);
      stream.onDrain(() => {
        if (this.#stream === stream) this.#drain();
      });
      stream.onClose((reason) => {
        finish(new Error(reason));
        if (this.#stream === stream) this.#closed(reason);
      });
      stream.onFrames((frames) => {
        if (!isWaiting) return this.#receive(stream, frames);
        const serverHello = this.#validate(frames, address);
        if (serverHello instanceof Error) return finish(serverHello);
        finish(null);
        this.#connectMillis = connectMillis;
        this.#take(stream, address, serverHello);
        this.#receive(stream, frames.slice(1));
      });
      if (signal.aborted) giveUp();
    });
  }

  /** Called regularly: looks for another server while the stream in use makes no progress.
   * @param bytes of the writes in flight, which the servers must also send to each other */
  checkProgress(nowMillis: number, bytes: number): void {
    if (this.#progress === null) return;
    const [waits, limits] = [this.#progress.waits(nowMillis), this.#waitLimits(bytes)];
    const cause = stallCauses.find((name) => waits[name] >= limits[name]);
    if (cause === undefined) return this.#endStall();
    if (this.#stall === null) {
      this.#trouble = '';
      this.#fresh = true;
      this.#targets.left(this.#address);
    }
    const waited = `no reply for ${Math.round(limits[cause])} ms`;
    const reason = cause === 'writeMillis' ? 'writes are not answered' : waited;
    this.#lastLeft = { address: this.#address, reason };
    const { timeoutMillis, attemptTimeoutMillis } = this.#settings;
    const isLong = waits[cause] - limits[cause] >= redialAttempts * attemptTimeoutMillis;
    this.#stall = { cause, mayRedial: isLong || waits.silentMillis >= timeoutMillis / 2 };
    if (this.#handlers.isNeeded()) this.#search.begin();
  }

  /**
   * How long the stream may be without progress. The limits double while moves to other servers do
   * not help, because that means that all servers are slow.
   */
  #waitLimits(bytes: number): Waits {
    const { attemptTimeoutMillis } = this.#settings;
    const rounds = Math.floor(this.#stallMoves / this.#targets.given.length);
    const silentMillis = attemptTimeoutMillis * 2 ** Math.min(rounds, 3);
    const writeMillis = attemptTimeoutMillis * 2 ** Math.min(this.#writeStallMoves, 4);
    return {
      silentMillis,
      replyMillis: busyAttempts * silentMillis + transmissionMillis(bytes),
      writeMillis: writeAttempts * writeMillis + transmissionMillis(bytes),
    };
  }

  #endStall(): void {
    if (this.#stall === null) return;
    this.#stall = null;
    this.#lastLeft = null;
    this.#search.end();
  }

  /** Called when a reply shows that the server in use works. Resets the counts of failures. */
  served(kind?: 'write'): void {
    if (kind === 'write') this.#writeStallMoves = 0;
    if (this.#stall?.cause === 'writeMillis') return;
    this.#lastLeft = null;
    if (this.#stallMoves === 0 && !this.#fresh) return;
    this.#fresh = false;
    this.#stallMoves = 0;
    this.#targets.succeeded(this.#address);
  }

  /** Sends the queued requests, and closes the link for good. */
  end(): void {
    this.#ended = true;
    this.#search.end();
    const stream = this.#stream;
    if (!stream) return;
    this.flush();
    this.#lose();
    stream.close();
  }

  #endMessage(): void {
    if (this.#calls.length === 0) return;
    this.#out.push(encode(v1.BatchRequest, { calls: this.#calls }));
    this.#calls = [];
    this.#callsBytes = 0;
  }

  /**
   * Returns the server's hello from the first frame of a stream, or why the server cannot be used.
   */
  #validate([first = nothing]: readonly Uint8Array[], address: string): ServerHello | Error {
    const serverHello = readMessage(first)?.hello ?? null;
    if (serverHello === null) return new Error('it answers, but not as a Quorate server');
    if (this.#ended) return new Error('the client is closed');
    return this.#deps.binding.error(address, serverHello) ?? serverHello;
  }

  #take(stream: ClientStream, address: string, serverHello: ServerHello): void {
    const old = this.#stream;
    const cause = this.#stall?.cause;
    if (cause === 'writeMillis') this.#writeStallMoves += 1;
    else if (cause !== undefined) this.#stallMoves += 1;
    if (old) this.#lose(cause === undefined);
    this.#search.end();
    this.#stream = stream;
    this.#progress = new Progress(stream, this.#clock);
    this.#address = address;
    this.serverAddresses = [address];
    this.#openedAtMillis = this.#clock.monotonicMillis();
    this.#fresh = true;
    this.#blocked = false;
    const move = this.#deps.binding.enter(serverHello);
    // The log indexes of the old cluster mean nothing in the new one.
    if (move !== null) this.#seenIndex = 0;
    const first = {
      clientId: stream.clientId,
      seenIndex: this.#seenIndex,
      login: loginOf(this.#deps.login),
    };
    // The login goes first, in a message of its own: before it, a server takes only small messages.
    this.#out.unshift(encode(v1.BatchRequest, first));
    if (move !== null) {
      this.#targets.moved();
      this.#handlers.moved(move);
    }
    this.#handlers.opened();
    this.flush();
    old?.close();
  }

  #closed(reason: string): void {
    this.#trouble = `${this.#address}: ${reason}`;
    this.#lose();
    this.#replace();
  }

  #lose(isReplaced = false): void {
    const stayMillis = this.#clock.monotonicMillis() - this.#openedAtMillis;
    if (stayMillis >= stayAttempts * this.#settings.attemptTimeoutMillis) this.#targets.stayed();
    this.#stream = null;
    this.#receivers = new Map();
    this.#progress = null;
    this.#stall = null;
    this.window.closed();
    this.#calls = [];
    this.#callsBytes = 0;
    this.#out = [];
    this.#blocked = false;
    this.#handlers.closed(isReplaced);
  }

  /** Looks for another server after one was lost, if a call is pending. */
  #replace(): void {
    if (this.#handlers.isNeeded()) this.open();
  }

  #drain(): void {
    this.#blocked = false;
    this.flush();
    if (!this.#blocked) this.#handlers.drained();
  }

  #receive(stream: ClientStream, frames: readonly Uint8Array[]): void {
    // The client may have moved to another server before these frames came.
    if (this.#stream !== stream) return;
    for (const frame of frames) {
      const message = readMessage(frame);
      if (message === null) return this.move('it answered with bytes that are no Quorate reply');
      this.#seenIndex = Math.max(this.#seenIndex, message.shownIndex);
      const nowMillis = this.#clock.monotonicMillis();
      this.#progress?.received(message, nowMillis);
      if (message.quietMillis > 0) this.window.overloaded(message.quietMillis, nowMillis);
      this.#deliverAll(message.results, nowMillis);
      // A reply may have made the client move to another server.
      if (this.#stream !== stream) return;
      this.window.wake();
      if (message.isStatusNew) this.#handlers.statusChanged();
      if (message.goAway === null) continue;
      const { error, addresses, isStopping } = message.goAway;
      if (error === null) {
        this.#handlers.askedToLeave(isStopping);
        continue;
      }
      this.#targets.recommend(addresses);
      if (error.code === 'OVERLOADED') this.#targets.full();
      return this.move(error.message);
    }
  }

  #deliverAll(results: Decoded<v1.BatchResponse>['results'], nowMillis: number): void {
    const stream = this.#stream;
    for (const { id, otherIds, response, error, isApplied, isSkipped } of results) {
      const reply = { response, error: error && errorOf(error), isApplied, isSkipped };
      for (const other of otherIds) {
        // One result answers several calls. Each call gets its own copy of the data, because the
        // program may change it.
        const copy = { ...reply, response: copyOf(response) };
        if (this.#stream === stream) this.#deliver(other, copy, nowMillis);
      }
      if (this.#stream === stream) this.#deliver(id, reply, nowMillis);
    }
  }

  #deliver(id: number, reply: Reply, nowMillis: number): void {
    const receiver = this.#receivers.get(id);
    if (!receiver) return;
    const { kind, deadlineMillis = Number.POSITIVE_INFINITY } = receiver;
    this.#progress?.replied(kind, id, nowMillis);
    if (kind === 'write' || kind === 'request') {
      this.window.answered(kind, reply.error, nowMillis > deadlineMillis, nowMillis);
    }
    if (kind !== 'follow' || reply.error !== null) this.forget(id);
    if (reply.error?.leader) {
      const { addresses } = reply.error.leader;
      this.#targets.recommend(addresses);
      if (reply.error.code === 'BEHIND') this.#targets.recovered(addresses);
    }
    try {
      receiver.replied(reply, id);
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      this.move(`its reply cannot be read: ${error.message}`);
    }
  }
}

function loginOf(login: Login | undefined): Writable<v1.BatchRequest['login']> {
  if (login === undefined) return null;
  if ('token' in login) return { $case: 'token', value: login.token };
  return { $case: 'user', value: { name: login.user, password: login.password } };
}

function readMessage(frame: Uint8Array): Decoded<v1.BatchResponse> | null {
  try {
    return batchResponseOf(frame);
  } catch {
    return null;
  }
}

function describe(address: string, error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  const line = text.split('\n', 1)[0] ?? '';
  return line.includes(address) ? line : `${address}: ${line}`;
}
