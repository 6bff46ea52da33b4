/**
 * The client's one stream to the cluster. It finds a server (search.ts), sends the requests of a
 * turn together, passes replies to their receivers, and leaves a silent server. It repeats nothing:
 * when a stream ends, the link forgets its requests, and the owner sends them again. It replaces a
 * lost server at once if something is open, else at the next request. Invariants: at most one
 * stream is in use. No receiver gets replies of a former stream. A stream is used only after its
 * server's welcome was checked, so nothing is sent to a wrong cluster.
 */

import type { Clock } from '../../base/clock.js';
import { QuorateError } from '../../base/errors.js';
import { transmissionMillis } from '../../base/transmission-time.js';
import type { ClientDialer, ClientStream } from '../../transport/api/transport.js';
import { decodeReply, encodeRequest } from '../../wire/client/client-codec.js';
import type {
  ClientReply,
  ClientRequest,
  Login,
  WatchRow,
  Welcome,
} from '../../wire/client/client-messages.js';
import type { ClientSettings } from '../options.js';
import type { ClusterBinding, ClusterMove } from './cluster-binding.js';
import { Search, type Targets } from './search.js';

type Alike = Extract<ClientReply, { readonly type: 'watchedAlike' }>;

const nothing = new Uint8Array(0);

/** How many `attemptTimeoutMillis` a reply may take while the server shows that it is alive. */
const busyAttempts = 5;

/** The state of a link before its first dial. */
const untried = 'no server was tried yet';

/** Receives the replies to a request. */
export interface Receiver {
  /** `request`: one reply is due. `follow`: many replies have the same id, and silence is no fault.
   * `probe`: one reply is due, but it does not show progress of the requests. */
  readonly manner: 'request' | 'follow' | 'probe';
  /** Called for a reply with `id`, which may be older than the receiver's last request. */
  replied(reply: ClientReply, id: number): void;
}

/** What the link reports to its owner. */
export interface LinkHandlers {
  /** The next stream leads to another cluster than the one before. */
  moved(move: ClusterMove): void;
  /** A new stream is open: everything without a reply must be sent again. */
  opened(): void;
  /** The stream has ended, and with it all pending replies. `isReplaced`: another stream is already
   * in use. */
  closed(isReplaced: boolean): void;
  /** The stream accepts requests again after its queue was full. */
  drained(): void;
  /** See `SearchDeps`. */
  rejected(error: QuorateError): void;
  /** Whether anything is open that needs a stream. */
  isNeeded(): boolean;
}

/** What the link works with. */
interface LinkDeps {
  readonly clock: Clock;
  readonly dialer: ClientDialer;
  readonly targets: Targets;
  readonly binding: ClusterBinding;
  /** The first request on each stream. @default none */
  readonly login?: Login | undefined;
}

/** The connection to the server in use. */
export class Link {
  readonly #settings: ClientSettings;
  readonly #clock: Clock;
  readonly #dialer: ClientDialer;
  readonly #targets: Targets;
  readonly #binding: ClusterBinding;
  readonly #login: Login | undefined;
  readonly #handlers: LinkHandlers;
  #stream: ClientStream | null = null;
  #address = '';
  readonly #search: Search;
  #receivers = new Map<number, Receiver>();
  #lastId = 0;
  #out: Uint8Array[] = [];
  #flushing = false;
  #blocked = false;
  /** Requests without a reply, follows not counted. */
  #unanswered = 0;
  /** Since when a reply is due. Every reply resets it. */
  #waitingSinceMillis = 0;
  #stallsInVain = 0;
  /** True from the opening of a stream to the first reply that shows that its server serves. */
  #fresh = false;
  #trouble = untried;
  /** Why the client left the last server that answered but did not serve. */
  #leftFor: { readonly address: string; readonly reason: string } | null = null;
  /** The last log entry whose effect this client may have seen, at any server. */
  #seenIndex = 0;
  #ended = false;

  constructor(settings: ClientSettings, deps: LinkDeps, handlers: LinkHandlers) {
    this.#settings = settings;
    this.#clock = deps.clock;
    this.#dialer = deps.dialer;
    this.#targets = deps.targets;
    this.#binding = deps.binding;
    this.#login = deps.login;
    this.#handlers = handlers;
    this.#search = new Search(settings, {
      clock: deps.clock,
      targets: deps.targets,
      reach: (address, signal, accepted) => this.#reach(address, signal, accepted),
      failed: (address, error) => {
        if (this.#leftFor?.address === address) this.#leftFor = null;
        const trouble = describe(address, error);
        // An answer of another server explains more than a refused connection at this address.
        const isKnown = this.#trouble !== untried && !this.#trouble.startsWith(address);
        if (isKnown && this.#trouble !== '' && trouble.includes('connection refused')) return;
        this.#trouble = trouble;
      },
      rejected: (error) => handlers.rejected(error),
      isNeeded: () => handlers.isNeeded(),
    });
  }

  get isOpen(): boolean {
    return this.#stream !== null;
  }

  /** Whether a request would be sent now: there is a stream, and its queue has space. */
  get isWritable(): boolean {
    return this.#stream !== null && !this.#blocked;
  }

  /** The address of the server in use, or of the last one. */
  get address(): string {
    return this.#address;
  }

  /** How long nothing has arrived from the server in use, milliseconds. */
  get silentMillis(): number {
    return this.#stream?.silentMillis ?? 0;
  }

  /** Why no server serves, one line. A server's answer explains more than a failed connection. */
  get trouble(): string {
    return this.said ?? this.#trouble;
  }

  /** The reason for leaving the last server that answered but did not serve; null: one has served
   * since, or that one is gone. */
  get said(): string | null {
    return this.#leftFor === null ? null : `${this.#leftFor.address}: ${this.#leftFor.reason}`;
  }

  /** As in `Search`. */
  get lostCluster(): QuorateError | null {
    return this.#search.lostCluster;
  }

  /** The error of a call that no server served in time. @param what became of it, one line */
  unserved(what: string): QuorateError {
    const lost = this.lostCluster;
    if (lost === null) return new QuorateError('NO_LEADER', `${what} (${this.trouble})`);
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
    if (receiver.manner !== 'follow') {
      if (this.#unanswered === 0) this.#waitingSinceMillis = this.#clock.monotonicMillis();
      this.#unanswered += 1;
    }
    return this.#lastId;
  }

  /** Ignores further replies with this id. */
  forget(id: number): void {
    const receiver = this.#receivers.get(id);
    if (!receiver) return;
    this.#receivers.delete(id);
    if (receiver.manner !== 'follow') this.#unanswered -= 1;
  }

  /** Queues a request; all requests of a turn are sent together. Without a stream it is dropped. */
  post(request: ClientRequest): void {
    if (!this.#stream) return;
    this.#out.push(encodeRequest(request));
    if (this.#flushing) return;
    this.#flushing = true;
    this.#clock.afterTurn(() => {
      this.#flushing = false;
      this.flush();
    });
  }

  /** Sends the queue now, for a caller that knows that the turn has ended. */
  flush(): void {
    if (!this.#stream || this.#blocked || this.#out.length === 0) return;
    const frames = this.#out;
    if (this.#stream.send(frames)) this.#out = [];
    else this.#blocked = true;
  }

  /** Leaves the server in use, for `reason`, and looks for another. */
  move(reason: string): void {
    const stream = this.#stream;
    if (stream) {
      this.#leftFor = { address: this.#address, reason };
      this.#trouble = '';
      this.#lose();
      stream.close();
    }
    this.#replace();
  }

  /**
   * Replaces the stream in use by a new one, after the new server's welcome has shown that it is in
   * the client's cluster. Otherwise rejects with the reason and closes the new stream.
   * @param signal aborts this.
   */
  adopt(stream: ClientStream, address: string, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      let isWaiting = true;
      const settle = (error: unknown): void => {
        if (!isWaiting) return;
        isWaiting = false;
        late.cancel();
        signal.removeEventListener('abort', giveUp);
        if (error === null) return resolve();
        stream.close();
        reject(error);
      };
      const giveUp = (): void => settle(signal.reason);
      const limitMillis = busyAttempts * this.#settings.attemptTimeoutMillis;
      const late = this.#clock.after(limitMillis, () => {
        settle(new Error(`no welcome within ${limitMillis} ms`));
      });
      signal.addEventListener('abort', giveUp);
      stream.onDrain(() => {
        if (this.#stream === stream) this.#drain();
      });
      stream.onClose((reason) => {
        settle(new Error(reason));
        if (this.#stream === stream) this.#closed(reason);
      });
      stream.onFrames((frames) => {
        if (!isWaiting) return this.#receive(stream, frames);
        const welcome = this.#validate(frames, address);
        if (welcome instanceof Error) return settle(welcome);
        settle(null);
        this.#take(stream, address, welcome);
        this.#receive(stream, frames.slice(1));
      });
      if (signal.aborted) giveUp();
    });
  }

  /** Called regularly: leaves a server that has been silent for too long. One that shows that it is
   * alive gets more time: it may be busy, and another one would be, too. @param bytes of writes in
   * flight */
  checkSilence(nowMillis: number, bytes: number): void {
    if (!this.#stream || this.#unanswered === 0) return;
    const doublings = Math.min(Math.floor(this.#stallsInVain / this.#targets.given.length), 3);
    const attemptMillis = this.#settings.attemptTimeoutMillis * 2 ** doublings;
    const isSilent = this.#stream.silentMillis >= attemptMillis;
    const patienceMillis = isSilent
      ? attemptMillis
      : busyAttempts * attemptMillis + transmissionMillis(bytes);
    if (nowMillis - this.#waitingSinceMillis < patienceMillis) return;
    this.#stallsInVain += 1;
    this.move(`no reply for ${Math.round(patienceMillis)} ms`);
  }

  /** A reply has shown that the server in use serves: the next search starts from scratch. */
  served(): void {
    this.#leftFor = null;
    if (this.#stallsInVain === 0 && !this.#fresh) return;
    this.#fresh = false;
    this.#stallsInVain = 0;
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

  async #reach(address: string, signal: AbortSignal, accepted: () => void): Promise<void> {
    if (this.#trouble === untried) this.#trouble = `${address}: no answer yet`;
    const stream = await this.#dialer.dial(address, signal, accepted);
    await this.adopt(stream, address, signal);
  }

  /** The welcome that a stream begins with, or why the client cannot use the server. */
  #validate([first = nothing]: readonly Uint8Array[], address: string): Welcome | Error {
    const welcome = readReply(first);
    if (welcome?.type === 'refused') {
      return new QuorateError(welcome.error.code, `${address}: ${welcome.error.message}`);
    }
    if (welcome?.type !== 'welcome') return new Error('it answers, but not as a Quorate server');
    if (this.#ended) return new Error('the client is closed');
    return this.#binding.error(address, welcome) ?? welcome;
  }

  #take(stream: ClientStream, address: string, welcome: Welcome): void {
    const old = this.#stream;
    if (old) this.#lose(true);
    this.#search.end();
    this.#stream = stream;
    this.#address = address;
    this.#fresh = true;
    this.#blocked = false;
    if (this.#login !== undefined) this.post({ type: 'login', id: 0, login: this.#login });
    const move = this.#binding.enter(welcome);
    if (move !== null) {
      // The new cluster has log indexes of its own.
      this.#seenIndex = 0;
      this.#targets.moved();
      this.#handlers.moved(move);
    }
    if (this.#seenIndex > 0) this.post({ type: 'seen', id: 0, index: this.#seenIndex });
    this.#handlers.opened();
    old?.close();
  }

  #closed(reason: string): void {
    this.#trouble = `${this.#address}: ${reason}`;
    this.#lose();
    this.#replace();
  }

  #lose(isReplaced = false): void {
    this.#stream = null;
    this.#receivers = new Map();
    this.#unanswered = 0;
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
    const nowMillis = this.#clock.monotonicMillis();
    for (const frame of frames) {
      const reply = readReply(frame);
      if (reply === null) {
        this.move('it answered with bytes that are no Quorate reply');
        return;
      }
      if (reply.type === 'watchedAlike') this.#deliverAlike(reply, nowMillis);
      else this.#deliver(reply, nowMillis);
      // The reply may have made the client move to another server.
      if (this.#stream !== stream) return;
    }
  }

  /** Delivers one message for each watch, with its own copy of the data, which it may change. */
  #deliverAlike({ id, others, ...reported }: Alike, nowMillis: number): void {
    const stream = this.#stream;
    for (const each of [id, ...others]) {
      const rows = each === id ? reported.rows : reported.rows.map(copyOf);
      this.#deliver({ ...reported, rows, type: 'watched', id: each }, nowMillis);
      if (this.#stream !== stream) return;
    }
  }

  #deliver(reply: ClientReply, nowMillis: number): void {
    if (reply.type === 'goAway') {
      this.#targets.recommend(reply.addresses);
      if (reply.error.code === 'OVERLOADED') this.#targets.full();
      this.move(reply.error.message);
      return;
    }
    if (reply.type === 'shown') {
      this.#seenIndex = Math.max(this.#seenIndex, reply.index);
      return;
    }
    const receiver = this.#receivers.get(reply.id);
    if (!receiver) {
      if (reply.id === 0 && reply.type === 'refused') this.move(reply.error.message);
      return;
    }
    if (receiver.manner !== 'probe') this.#waitingSinceMillis = nowMillis;
    if (receiver.manner !== 'follow' || reply.type === 'refused') this.forget(reply.id);
    receiver.replied(reply, reply.id);
  }
}

function copyOf({ kind, pair }: WatchRow): WatchRow {
  const [key, value] = [new Uint8Array(pair.key), new Uint8Array(pair.value)];
  return { kind, pair: { ...pair, key, value } };
}

function readReply(frame: Uint8Array): ClientReply | null {
  try {
    return decodeReply(frame);
  } catch {
    return null;
  }
}

function describe(address: string, error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  const line = text.split('\n', 1)[0] ?? '';
  return line.includes(address) ? line : `${address}: ${line}`;
}
