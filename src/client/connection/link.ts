/**
 * The client's one stream to the cluster. It finds a server (search.ts), sends the requests of a
 * turn together, and passes replies to their receivers. It repeats nothing: when a stream ends, the
 * link forgets its requests, and the owner sends them again. It replaces a lost server at once if
 * something is open, else at the next request.
 *
 * Invariants: at most one stream is in use. No receiver gets replies of a former stream. A stream
 * is used only after its server's welcome was checked, so nothing is sent to a wrong cluster. A
 * stream without progress (progress.ts) is kept until another server has answered.
 */

import type { Clock } from '../../base/clock.js';
import { type ErrorInfo, QuorateError } from '../../base/errors.js';
import type { Rng } from '../../base/rng.js';
import { transmissionMillis } from '../../base/transmission-time.js';
import { batchResponseOf, errorOf } from '../../proto/client/api.js';
import type { Login, ServerHello } from '../../proto/client/client-messages.js';
import * as v1 from '../../proto/generated/quorate/v1/quorate.js';
import {
  copyOf,
  type Decoded,
  encode,
  ProtobufError,
  type Writable,
} from '../../proto/protobuf.js';
import type { ClientDialer, ClientStream } from '../../transport/transport.js';
import type { ClientSettings } from '../options.js';
import type { ClusterBinding, ClusterMove } from './cluster-binding.js';
import { Progress, type ReplyKind, type Waits } from './progress.js';
import { Search, type Targets } from './search.js';
import { Window } from './window.js';

/** A message takes no further call when it has this many bytes, or this many calls. */
const messageLimits = { bytes: 1024 * 1024, calls: 4096 };

const nothing = new Uint8Array(0);

/** How many `attemptTimeoutMillis` a server that shows that it is alive may take for any reply, and
 * for the reply to a write. */
const busyAttempts = 5;
const writeAttempts = 3;

/** A silent server is itself dialled again after half the time limit of a call, in case only the
 * connection is dead. Any server is, after a stall of this many `attemptTimeoutMillis`. */
const redialAttempts = 14;

/** After this many `attemptTimeoutMillis` at one server, earlier failures of others are forgotten.
 * A client leaves a server that does not answer its writes much sooner. */
const stayAttempts = 120;

const stallCauses = ['silentMillis', 'replyMillis', 'writeMillis'] as const;

/** The state of a link before its first dial. */
const untried = 'no server was tried yet';

/** A result of a call. See `BatchResult` in quorate.proto. */
export interface Reply extends Pick<v1.BatchResult, 'response' | 'isApplied' | 'isSkipped'> {
  readonly error: ErrorInfo | null;
}

/** Receives the replies to a request. */
export interface Receiver {
  /** Send a `write` or a `request` only if the window has room. */
  readonly kind: ReplyKind;
  /** When its caller gives up, monotonic milliseconds. @default never */
  readonly deadlineMillis?: number;
  /** Called for a reply with `id`, which may be older than the receiver's last request.
   * @throws ProtobufError before it has changed anything. The client then leaves the server. */
  replied(reply: Reply, id: number): void;
}

/** What the link reports to its owner. */
export interface LinkHandlers {
  /** The next stream leads to another cluster than the one before. */
  moved(move: ClusterMove): void;
  /** A new stream is open: everything without a reply must be sent again. */
  opened(): void;
  /** The stream has ended, and with it all pending replies. `isReplaced`: the client has chosen
   * another server, although this one served. */
  closed(isReplaced: boolean): void;
  /** Requests may be sent again, after the stream's queue or the window was full. */
  drained(): void;
  /** The server in use still serves, but another one would be better. */
  askedToLeave(): void;
  /** The status of the server in use has changed. */
  statusChanged(): void;
  /** See `SearchDeps`. */
  rejected(error: QuorateError): void;
  /** Whether anything is open that needs a stream. */
  isNeeded(): boolean;
}

/** What the link works with. */
interface LinkDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly dialer: ClientDialer;
  readonly targets: Targets;
  readonly binding: ClusterBinding;
  /** The first request on each stream. @default none */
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
  /** Of the stream in use. */
  #progress: Progress | null = null;
  /** While that stream is without progress: which limit it has exceeded, and what to dial. */
  #stall: { readonly cause: keyof Waits; readonly mayRedial: boolean } | null = null;
  /** How often the client has left a server for a stall, since a call or a write last succeeded. */
  #stallMoves = 0;
  #writeStallMoves = 0;
  /** True from the opening of a stream to the first reply that shows that its server serves. */
  #fresh = false;
  #trouble = untried;
  /** Why the client left the last server that answered but did not serve. */
  #lastLeft: { readonly address: string; readonly reason: string } | null = null;
  /** The last log entry whose effect this client may have seen, at any server. */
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

  /** How long that server took to accept the connection, milliseconds; 0: it has no socket. */
  get connectMillis(): number {
    return this.#connectMillis;
  }

  /** The progress of the stream in use; null: there is none. */
  get progress(): Progress | null {
    return this.#progress;
  }

  /** Why no server serves, one line. A server's answer explains more than a failed connection. */
  get trouble(): string {
    return this.leaveReason ?? this.#trouble;
  }

  /** The reason for leaving the last server that answered but did not serve; null: one has served
   * since, or that one is gone. */
  get leaveReason(): string | null {
    return this.#lastLeft === null ? null : `${this.#lastLeft.address}: ${this.#lastLeft.reason}`;
  }

  /** As in `Search`. */
  get lostCluster(): QuorateError | null {
    return this.#search.lostCluster;
  }

  /** The error of a call for which no server was reached in time. @param what became of it, one line */
  unserved(what: string): QuorateError {
    const lost = this.lostCluster;
    if (lost === null) return new QuorateError('UNREACHABLE', `${what} (${this.trouble})`);
    return new QuorateError('WRONG_CLUSTER', `${what}: ${lost.message}`);
  }

  /** Starts to look for a server, unless one is in use or being looked for. */
  open(): void {
    if (!this.#ended && this.#stream === null) this.#search.begin();
  }

  /** Returns an id for a request that `receiver` is about to post. */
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

  /** Queues a request; all requests of a turn are sent together. Without a stream it is dropped. */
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

  /** Sends the queue now, for a caller that knows that the turn has ended. */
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
   * Dials a server, and uses it instead of the one in use after its welcome has shown that it is in
   * the client's cluster. Otherwise rejects with the reason and closes the new stream.
   * @param signal aborts this.
   * @param accepted as in `ClientDialer.dial`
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

  /** The limits double while moves do not help: then all servers are slow. */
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

  /** A reply has shown that the server in use serves: the next search starts from scratch. */
  served(kind?: 'write'): void {
    if (kind === 'write') this.#writeStallMoves = 0;
    if (this.#stall?.cause === 'writeMillis') return;
    this.#lastLeft = null;
    if (this.#stallMoves === 0 && !this.#fresh) return;
    this.#fresh = false;
    this.#stallMoves = 0;
    this.#targets.succeeded(this.#address);
  }

  /** Sends what is queued, then closes, for good. */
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

  /** The welcome that a stream begins with, or why the client cannot use the server. */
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
    // A new cluster has log indexes of its own.
    if (move !== null) this.#seenIndex = 0;
    const first = {
      clientId: stream.clientId,
      seenIndex: this.#seenIndex,
      login: loginOf(this.#deps.login),
    };
    // Before the login, a server takes only small messages.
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

  /** Looks for another server after the loss of one. */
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
      const { error, addresses } = message.goAway;
      if (error === null) {
        this.#handlers.askedToLeave();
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
        // Each gets its own copy of the data, which its program may change.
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
