/**
 * The link: a client's way to the cluster. The link finds a server (search.ts), judges whether its
 * connection still works (progress.ts), and passes replies to their receivers. It repeats nothing:
 * when a connection ends, the link forgets its requests, and the link's owner sends them again. A
 * lost server is replaced at once if a call is pending, and else at the next request.
 *
 * Invariants: at most one connection is in use, and at most one more is offered to the owner. No
 * receiver gets replies of a connection that has ended. A connection is used only after its
 * server's hello was checked, so nothing is sent to a wrong cluster. A connection without progress
 * is kept until another server has answered.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import type { Rng } from '../../../core/base/rng.ts';
import { transmissionMillis } from '../../../core/base/transmission-time.ts';
import type { ClientDialer, ClientStream } from '../../../core/transport/transport.ts';
import { copyOf, type Decoded, ProtobufError, type Writable } from '../../../core/wire/protobuf.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import { batchResponseOf, errorOf } from '../../proto/client/api.ts';
import type { Login } from '../../proto/client/client-messages.ts';
import type { ClientSettings } from '../options.ts';
import type { Guard } from '../support/guard.ts';
import type { ClusterBinding, ClusterMove } from './cluster-binding.ts';
import { Connection, type Receiver, type Reply } from './connection.ts';
import type { Progress, Waits } from './progress.ts';
import { Search } from './search.ts';
import type { Targets } from './targets.ts';
import { Window } from './window.ts';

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
  /** For an owner that prepares each new connection while the old one still serves. @default the
   * link uses a new connection at once */
  readonly overlap?: OverlapHandlers;
}

/** What the link reports to an owner that has two connections during a move. */
export interface OverlapHandlers {
  /** A new connection takes requests. The link looks for no other until the owner has called `use`
   * or `drop`, or the connection has ended. */
  offered(connection: Connection): void;
  /** A connection has ended, whether it was in use or offered. */
  ended(connection: Connection): void;
}

/** One attempt to reach a server. */
export interface Attempt {
  /** Aborts the attempt, until the server's hello has come. */
  readonly signal: AbortSignal;
  /** Called when the server has accepted the TCP connection. */
  readonly accepted: () => void;
  /** Called when the server has answered. The link moves there when `move` is called, and the
   * connection in use serves until then. @default the link moves at once */
  readonly prepare?: (move: () => void) => void;
}

/** The server that a link looks for while its connection still works: any other, or one that has a
 * leader. */
export type Sought = 'other' | 'led';

type ServerHello = Decoded<v1.BatchResponse_Hello>;

/** What the link works with. */
export interface LinkDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly dialer: ClientDialer;
  readonly targets: Targets;
  readonly binding: ClusterBinding;
  /** Wraps the handlers of a stream's events. */
  readonly guard: Guard;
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
  #connection: Connection | null = null;
  /** The connection that the owner prepares, and who waits to learn whether it gets used. */
  #offer: { readonly connection: Connection; readonly end: (isUsed: boolean) => void } | null =
    null;
  #address = '';
  #openedAtMillis = 0;
  readonly #search: Search;
  #lastId = 0;
  /**
   * Set while the stream in use makes no progress: which time limit it has exceeded, and whether
   * its own server may be dialled again.
   */
  #stall: { readonly cause: keyof Waits; readonly mayRedial: boolean } | null = null;
  #sought: Sought | null = null;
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
      reach: async (address, signal, accepted) => {
        await this.reach(address, { signal, accepted });
      },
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
      isInUse: (address) => {
        const isKept = this.#stall === null ? this.#sought !== null : !this.#stall.mayRedial;
        return isKept && this.serverAddresses.includes(address);
      },
      isPatient: () => this.#needsLeader,
    });
  }

  get isOpen(): boolean {
    return this.#connection !== null;
  }

  /** Whether the stream in use makes no progress, so that another server is looked for. */
  get isStalled(): boolean {
    return this.#stall !== null;
  }

  /** Whether a request would be sent now: there is a stream, and its queue has space. */
  get isWritable(): boolean {
    return this.#connection?.isWritable === true;
  }

  /** The address of the server in use, or of the last one. */
  get address(): string {
    return this.#address;
  }

  /** How long the server in use took to accept the connection, milliseconds; 0 without a socket. */
  get connectMillis(): number {
    return this.#connection?.connectMillis ?? 0;
  }

  /** The progress of the stream in use; null: there is none. */
  get progress(): Progress | null {
    return this.#connection?.progress ?? null;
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
    const isContent = this.#connection !== null && this.#sought === null;
    if (!this.#ended && !isContent && this.#offer === null) this.#search.begin();
  }

  /** Looks for a better server until one is found, while the server in use still serves.
   * @param sought null: that server is good enough again */
  seek(sought: Sought | null): void {
    if (sought === this.#sought || this.#connection === null) return;
    this.#sought = sought;
    if (this.#stall !== null) return;
    this.#search.end();
    this.#replace();
  }

  /** Whether only a server with a leader is better than the one in use. */
  get #needsLeader(): boolean {
    return this.#sought === 'led' && this.#stall === null;
  }

  /** Registers a receiver, and returns the id for the request that it is about to `post`. */
  expect(receiver: Receiver, connection = this.#connection): number {
    this.#lastId += 1;
    const { kind } = receiver;
    connection?.receivers.set(this.#lastId, receiver);
    connection?.progress.sent(kind, this.#lastId);
    if (kind === 'write' || kind === 'request') this.window.sent(kind);
    return this.#lastId;
  }

  /** Ignores further replies to a follow. Other calls count until the server has answered them. */
  forget(id: number): void {
    this.#connection?.receivers.delete(id);
  }

  /** Queues a request. Without a connection, the request is dropped. */
  post(call: Writable<v1.BatchCall>): void {
    this.#connection?.post(call);
  }

  /** Sends the requests that `work` posts at once. Without a connection, `work` does not run. */
  postNow(work: () => void): void {
    this.#connection?.postNow(work);
  }

  /** Sends the queued requests now, without waiting for the end of this turn of the event loop. */
  flush(): void {
    this.#connection?.flush();
  }

  /** Leaves the server in use, for `reason`, and looks for another. */
  move(reason: string): void {
    if (this.#connection === null) this.#replace();
    else this.drop(this.#connection, reason);
  }

  /** Closes a connection that does not serve, for `reason`. Its server is dialled again last. */
  drop(connection: Connection, reason: string): void {
    if (connection.isEnded) return;
    this.#lastLeft = { address: connection.address, reason };
    this.#trouble = '';
    this.#lose(connection);
    this.#targets.left(connection.address);
    connection.close();
    this.#replace();
  }

  /**
   * Dials a server, and switches to it when its hello has shown that it is in the client's cluster.
   * Otherwise rejects with the reason, and closes the new stream.
   * @returns false if the connection was offered to the owner, and has ended without being used
   */
  async reach(address: string, attempt: Attempt): Promise<boolean> {
    if (this.#trouble === untried) this.#trouble = `${address}: no answer yet`;
    const dialledMillis = this.#clock.monotonicMillis();
    let connectMillis = 0;
    const stream = await this.#deps.dialer.dial(address, attempt.signal, () => {
      connectMillis = this.#clock.monotonicMillis() - dialledMillis;
      attempt.accepted();
    });
    const connection = new Connection(stream, { address, connectMillis }, this.#clock);
    return await this.#adopt(stream, connection, attempt);
  }

  #adopt(stream: ClientStream, connection: Connection, attempt: Attempt): Promise<boolean> {
    const { signal, prepare = (move) => move() } = attempt;
    const { guard } = this.#deps;
    return new Promise((resolve, reject) => {
      let isWaiting = true;
      const stopWaiting = (): void => {
        isWaiting = false;
        late.cancel();
        signal.removeEventListener('abort', giveUp);
      };
      const fail = (error: unknown): void => {
        stopWaiting();
        connection.close();
        reject(error);
      };
      const giveUp = (): void => fail(signal.reason);
      const limitMillis = busyAttempts * this.#settings.attemptTimeoutMillis;
      const late = this.#clock.after(limitMillis, () => {
        fail(new Error(`no welcome within ${limitMillis} ms`));
      });
      signal.addEventListener('abort', giveUp);
      const closed = (reason: string): void => {
        if (isWaiting) fail(new Error(reason));
        else this.#closed(connection, reason);
      };
      const first: Uint8Array[] = [];
      const move = (): void => {
        if (!isWaiting) return;
        const hello = this.#validate(first, connection.address);
        if (hello instanceof Error) return fail(hello);
        stopWaiting();
        this.#begin(connection, hello, resolve);
        this.#receive(connection, first.splice(0).slice(1));
      };
      const received = (frames: readonly Uint8Array[]): void => {
        if (!isWaiting) return this.#receive(connection, frames);
        const hasAnswered = first.length > 0;
        first.push(...frames);
        if (!hasAnswered) prepare(move);
      };
      stream.onDrain(guard(() => this.#drained(connection)));
      stream.onClose(guard(closed));
      stream.onFrames(guard(received));
      if (signal.aborted) giveUp();
    });
  }

  /** Makes the offered connection the one in use, and closes the former one. */
  use(connection: Connection): void {
    if (this.#offer?.connection !== connection) return;
    this.#offer.end(true);
    this.#offer = null;
    const old = this.#switchTo(connection);
    this.#handlers.opened();
    old?.close();
    if (connection.askedToLeave) this.#handlers.askedToLeave(connection.askedToLeave.isStopping);
  }

  /** Called regularly: looks for another server while the connection in use makes no progress, and
   * drops an offered connection that makes none.
   * @param bytes of the writes in flight, which the servers must also send to each other */
  checkProgress(nowMillis: number, bytes: number): void {
    const limits = this.#waitLimits(bytes);
    if (this.#offer !== null) {
      const { connection } = this.#offer;
      const cause = stallCauseOf(connection.progress.waits(nowMillis), limits);
      if (cause !== undefined) this.drop(connection, stallReasonOf(cause, limits));
    }
    if (this.#connection === null) return;
    const waits = this.#connection.progress.waits(nowMillis);
    const cause = stallCauseOf(waits, limits);
    if (cause === undefined) return this.#endStall();
    if (this.#stall === null) {
      this.#trouble = '';
      this.#fresh = true;
      this.#targets.left(this.#address);
      // A patient search may be in a long pause.
      if (this.#needsLeader) this.#search.end();
    }
    this.#lastLeft = { address: this.#address, reason: stallReasonOf(cause, limits) };
    const { timeoutMillis, attemptTimeoutMillis } = this.#settings;
    const isLong = waits[cause] - limits[cause] >= redialAttempts * attemptTimeoutMillis;
    this.#stall = { cause, mayRedial: isLong || waits.silentMillis >= timeoutMillis / 2 };
    if (this.#offer === null && this.#handlers.isNeeded()) this.#search.begin();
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
    if (this.#sought !== null) this.#replace();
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
    for (const connection of [this.#offer?.connection, this.#connection]) {
      if (!connection) continue;
      connection.flush();
      this.#lose(connection);
      connection.close();
    }
  }

  /**
   * Returns the server's hello from the first frame of a stream, or why the server cannot be used.
   */
  #validate([first = nothing]: readonly Uint8Array[], address: string): ServerHello | Error {
    const hello = readMessage(first)?.hello ?? null;
    if (hello === null) return new Error('it answers, but not as a Quorate server');
    if (this.#ended) return new Error('the client is closed');
    if (this.#offer !== null) return new Error('another server has answered first');
    if (this.#needsLeader && !hello.hasLeader) return new Error('it has no leader either');
    return this.#deps.binding.error(address, hello) ?? hello;
  }

  /** Uses a new connection, or offers it to the owner. @param end gets whether it is used */
  #begin(connection: Connection, hello: ServerHello, end: (isUsed: boolean) => void): void {
    const { overlap } = this.#handlers;
    const old = overlap === undefined ? this.#switchTo(connection) : null;
    this.#search.end();
    const move = this.#deps.binding.enter(hello);
    // The log indexes of the old cluster mean nothing in the new one.
    if (move !== null) this.#seenIndex = 0;
    connection.begin({ seenIndex: this.#seenIndex, login: loginOf(this.#deps.login) });
    if (move !== null) {
      this.#targets.moved();
      this.#handlers.moved(move);
    }
    if (overlap === undefined) {
      end(true);
      this.#handlers.opened();
    } else {
      this.#offer = { connection, end };
      overlap.offered(connection);
    }
    connection.flush();
    old?.close();
  }

  /** @returns the former connection. The caller closes it last, because that takes time. */
  #switchTo(connection: Connection): Connection | null {
    const old = this.#connection;
    const cause = this.#stall?.cause;
    if (cause === 'writeMillis') this.#writeStallMoves += 1;
    else if (cause !== undefined) this.#stallMoves += 1;
    if (old) this.#lose(old, cause === undefined);
    this.#connection = connection;
    this.#address = connection.address;
    this.serverAddresses = [connection.address];
    this.#openedAtMillis = this.#clock.monotonicMillis();
    this.#fresh = true;
    return old;
  }

  #closed(connection: Connection, reason: string): void {
    if (connection.isEnded) return;
    this.#trouble = `${connection.address}: ${reason}`;
    this.#lose(connection);
    this.#replace();
  }

  /** Ends the connection in use, or the offered one, and tells the owner. */
  #lose(connection: Connection, isReplaced = false): void {
    connection.end();
    if (connection === this.#connection) {
      const stayMillis = this.#clock.monotonicMillis() - this.#openedAtMillis;
      if (stayMillis >= stayAttempts * this.#settings.attemptTimeoutMillis) this.#targets.stayed();
      if (this.#needsLeader) this.#search.end();
      this.#connection = null;
      this.#stall = null;
      this.#sought = null;
      this.window.closed();
      this.#handlers.closed(isReplaced);
    } else {
      this.#offer?.end(false);
      this.#offer = null;
    }
    this.#handlers.overlap?.ended(connection);
  }

  /** Looks for another server after one was lost, if a call is pending. */
  #replace(): void {
    if (this.#handlers.isNeeded()) this.open();
  }

  #drained(connection: Connection): void {
    connection.drained();
    if (connection.isWritable && connection === this.#connection) this.#handlers.drained();
  }

  #receive(connection: Connection, frames: readonly Uint8Array[]): void {
    for (const frame of frames) {
      // The client may have moved to another server before this frame came.
      if (connection.isEnded) return;
      const message = readMessage(frame);
      if (message === null) {
        return this.drop(connection, 'it answered with bytes that are no Quorate reply');
      }
      this.#seenIndex = Math.max(this.#seenIndex, message.shownIndex);
      const nowMillis = this.#clock.monotonicMillis();
      connection.progress.received(message, nowMillis);
      if (message.quietMillis > 0) this.window.overloaded(message.quietMillis, nowMillis);
      this.#deliverAll(connection, message.results, nowMillis);
      // A reply may have made the client move to another server.
      if (connection.isEnded) return;
      this.window.wake();
      if (message.isStatusNew) this.#handlers.statusChanged();
      if (message.goAway !== null) this.#sentAway(connection, message.goAway);
    }
  }

  #sentAway(connection: Connection, goAway: Decoded<v1.BatchResponse_GoAway>): void {
    const { error, addresses, isStopping } = goAway;
    if (error === null) {
      connection.askedToLeave = { isStopping };
      if (connection === this.#connection) this.#handlers.askedToLeave(isStopping);
      return;
    }
    this.#targets.recommend(addresses);
    if (error.code === 'OVERLOADED') this.#targets.full();
    this.drop(connection, error.message);
  }

  #deliverAll(
    connection: Connection,
    results: Decoded<v1.BatchResponse>['results'],
    nowMillis: number,
  ): void {
    for (const { id, otherIds, response, error, isApplied, isSkipped } of results) {
      const reply = { response, error: error && errorOf(error), isApplied, isSkipped };
      for (const other of otherIds) {
        // One result answers several calls. Each call gets its own copy of the data, because the
        // program may change it.
        this.#deliver(connection, other, { ...reply, response: copyOf(response) }, nowMillis);
      }
      this.#deliver(connection, id, reply, nowMillis);
    }
  }

  #deliver(connection: Connection, id: number, reply: Reply, nowMillis: number): void {
    const receiver = connection.receivers.get(id);
    if (!receiver) return;
    const { kind, deadlineMillis = Number.POSITIVE_INFINITY } = receiver;
    connection.progress.replied(kind, id, nowMillis);
    if (kind === 'write' || kind === 'request') {
      this.window.answered(kind, reply.error, nowMillis > deadlineMillis, nowMillis);
    }
    if (kind !== 'follow' || reply.error !== null) connection.receivers.delete(id);
    if (reply.error?.leader) {
      const { addresses } = reply.error.leader;
      this.#targets.recommend(addresses);
      if (reply.error.code === 'BEHIND') this.#targets.recovered(addresses);
    }
    try {
      receiver.replied(reply, id);
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      this.drop(connection, `its reply cannot be read: ${error.message}`);
    }
  }
}

/** The first time limit that a connection has exceeded; undefined: it makes progress. */
function stallCauseOf(waits: Waits, limits: Waits): keyof Waits | undefined {
  return stallCauses.find((name) => waits[name] >= limits[name]);
}

function stallReasonOf(cause: keyof Waits, limits: Waits): string {
  if (cause === 'writeMillis') return 'writes are not answered';
  return `no reply for ${Math.round(limits[cause])} ms`;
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
