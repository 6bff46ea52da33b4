/**
 * One client's stream: receives requests, and sends all replies of a turn together. It limits what
 * a client can make this server hold: requests in progress, follows, and unread replies. While
 * replies cannot be sent, no new request begins. Requests that still arrive are held up to a limit,
 * and then the stream is closed.
 *
 * Invariants: after the stream has ended, no answer is kept for it. Each id is answered once. No
 * read shows an older state than the client has seen before, here or at another server.
 */

import { type ErrorInfo, errorTable } from '../../base/errors.js';
import type { RequestMeter } from '../../base/meters.js';
import { Queue } from '../../base/queue.js';
import type { Command, Reply } from '../../machine/commands/commands.js';
import type { RangeOp, TxnOp } from '../../machine/commands/key-commands.js';
import type { ClientWatches, Outcome, ReplicaApi, WatchListener } from '../../replica/api.js';
import type { ClientStream } from '../../transport/api/transport.js';
import { addressesBeyondHost, replyBeyondHost } from '../../wire/bytes/beyond-host.js';
import { WireError } from '../../wire/bytes/wire-error.js';
import { decodeRequest, encodeReply } from '../../wire/client/client-codec.js';
import type {
  ClientReply,
  ClientRequest,
  Login,
  OperatorReply,
  ReadRequest,
} from '../../wire/client/client-messages.js';
import type { ClientLimit } from '../base/client-limit.js';
import { type FollowRequest, Follows } from '../base/follows.js';
import { Alike } from './alike.js';
import { checkedCommand } from './command-fault.js';
import type { Checked, NativeAccess } from './native-access.js';
import type { NativeFrontDeps, NativeFrontSettings } from './native-options.js';
import { performRead } from './native-reads.js';

const overloadedRetryMillis = 20;
/** By then the client has been sent away. */
const fullRetryMillis = 200;

/** Requests that a full server still answers. Otherwise nobody could find out why it is full, or
 * change that. */
const forOperators: ReadonlySet<ClientRequest['type']> = new Set<ClientRequest['type']>([
  'status',
  'plan',
  'why',
  'history',
  'policy',
  'setPolicy',
  'leave',
  'transferLeader',
  'removeMember',
  'backup',
  'consoleLink',
  // It belongs to requests that were refused.
  'progress',
]);

/** How long an operator's stream beyond the limit may be without a request, milliseconds. */
const operatorMillisMax = 5000;

/** How long a client without the secret may keep a stream without a login, milliseconds. */
const strangerMillisMax = 10_000;

/** Memory that a held request takes besides its payload, bytes. */
const heldFrameBytes = 128;

/** Most replies to `status` in a turn: each costs far more than its request. */
const statusesPerTurnMax = 16;

/** The weight of a read of many rows. A read of a single row has weight 1. */
const rowsWeight = 8;

/** Requests that do not count as in progress. */
type Standing = 'command' | FollowRequest['type'] | 'watch' | 'progress' | 'consoleLink' | 'status';

/** The limits for each client. */
export type ClientLimits = Readonly<Record<'requests' | 'follows' | 'watches', ClientLimit>>;

export interface NativeConnectionDeps extends Omit<NativeFrontDeps, 'gate' | 'isRoot'> {
  readonly access: NativeAccess;
  readonly replica: ReplicaApi;
  readonly limits: ClientLimits;
  readonly meterOf: (method: string) => RequestMeter;
}

/** Serves one client stream. */
export class NativeConnection {
  readonly #stream: ClientStream;
  readonly #settings: NativeFrontSettings;
  readonly #deps: NativeConnectionDeps;
  readonly #follows: Follows;
  readonly #watches: ClientWatches;
  /** The cluster in the welcome that the client received; null: none. */
  readonly #clusterId: string | null;
  #out: Uint8Array[] = [];
  /** The last changes for watches. They are sent after `#out`. */
  readonly #alike = new Alike();
  #flushing = false;
  /** The stream's queue is full: `#out` waits until it has drained. */
  #blocked = false;
  /** A login or a request waits for its check. Later ones are held. */
  #isWaiting = false;
  #hasBegun = false;
  #isClosed = false;
  /** Beyond the limit of clients, and with a request that is not for operators. */
  #isOneTooMany = false;
  #inflight = 0;
  /** The last log entry whose effect the client may have seen, and the last one reported to it. */
  #seenIndex = 0;
  #reportedIndex = 0;
  #readWeight = 0;
  /** Reads that wait for others to finish, in order. */
  #reads: ReadRequest[] = [];
  /** Frames that arrived while blocked or waiting. */
  readonly #held = new Queue<Uint8Array>();
  #heldBytes = 0;
  /** Replies to `status` in this turn. */
  #statuses = 0;
  #ended: (reason: string) => void = () => {};

  constructor(stream: ClientStream, settings: NativeFrontSettings, deps: NativeConnectionDeps) {
    this.#stream = stream;
    this.#settings = settings;
    this.#deps = deps;
    this.#follows = new Follows(deps.replica, {
      mayProduce: () => !this.#blocked && !this.#isClosed,
      produced: (reply) => this.#reply(reply),
      refused: (id, error) => this.#refuse(id, error),
    });
    this.#watches = deps.replica.watches({
      mayReport: () => !this.#blocked && !this.#isClosed,
      reported: (id, changes) => this.#report(id, changes),
      ended: (id, error) => this.#refuse(id, error),
    });
    this.#clusterId = deps.replica.clusterId;
    // The welcome is always the first message.
    stream.send([replyFrame({ type: 'welcome', id: 0, ...deps.replica.welcome() })]);
    stream.onClose((reason) => this.#end(reason));
    stream.onDrain(() => this.#drained());
    stream.onFrames((frames) => this.#receive(frames));
  }

  /** How many of each are open. */
  get open(): Readonly<Record<keyof ClientLimits, number>> {
    return {
      requests: this.#inflight,
      follows: this.#follows.size,
      watches: this.#watches.size,
    };
  }

  /** Whether the client waits for entries that are applied here. */
  get hasReaders(): boolean {
    return this.#follows.size > 0 || this.#watches.size > 0;
  }

  /** The client's identity, the same for all its connections. */
  get clientId(): string {
    return this.#stream.clientId;
  }

  /** Calls `handler` once, when the stream has ended. */
  onEnd(handler: (reason: string) => void): void {
    this.#ended = handler;
  }

  /** Sends the client to other servers, with the reason. With `close`, also closes the stream. */
  goAway(error: ErrorInfo, addresses: readonly string[], close: boolean): void {
    if (this.#isClosed) return;
    const reported = this.#stream.isOnThisHost ? addresses : addressesBeyondHost(addresses);
    // Without another server, the client would only come back.
    if (reported.length === 0 && !close) return;
    this.#reply({ type: 'goAway', id: 0, error, addresses: reported });
    if (close) this.#close(error.message);
  }

  /** Ends what is under way, if the client has lost its access. */
  authChanged(): void {
    if (this.#deps.access.hasLostAccess()) this.#close('its permissions have changed');
  }

  /** Closes a stream beyond the limit of clients that no operator uses, or one of a stranger.
   * @param ageMillis how long it has been open */
  freeSpace(ageMillis: number): void {
    if (ageMillis > strangerMillisMax && this.#deps.access.isStranger) {
      return this.#close('the client has not logged in');
    }
    if (this.#stream.clientsMax == null) return;
    const isIdle = this.#inflight === 0 && ageMillis > operatorMillisMax;
    if (!this.#isOneTooMany && !isIdle) return;
    this.goAway(this.#fullness(), this.#deps.replica.otherAddresses(), true);
  }

  #receive(frames: readonly Uint8Array[]): void {
    for (const frame of frames) {
      if (this.#isClosed) return;
      if (this.#blocked || this.#isWaiting) this.#hold(frame);
      else this.#begin(frame);
    }
  }

  #hold(frame: Uint8Array): void {
    this.#heldBytes += frame.length + heldFrameBytes;
    if (this.#heldBytes > this.#settings.heldBytesMax) {
      this.#close('the client sends requests but does not read the replies');
      return;
    }
    this.#held.push(frame);
  }

  #begin(frame: Uint8Array): void {
    let request: ClientRequest;
    try {
      request = decodeRequest(frame);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const { remoteAddress: client } = this.#stream;
      this.#deps.log.debug({ client, fault: error.message }, 'bad request');
      this.#refuse(0, { code: 'BAD_REQUEST', message: `not a Quorate request: ${error.message}` });
      this.#close('the client sent an invalid request');
      return;
    }
    this.#dispatch(request);
    this.#hasBegun = true;
  }

  #dispatch(request: ClientRequest): void {
    // Requests to a server without a cluster were not meant for the one that it has joined since.
    if (this.#deps.replica.clusterId !== this.#clusterId) {
      this.#close('this server has joined a cluster: connect again');
      return;
    }
    switch (request.type) {
      case 'login':
        return this.#logIn(request.login);
      case 'seen':
        this.#seenIndex = Math.max(this.#seenIndex, request.index);
        return;
      case 'credit':
        this.#follows.grant(request.id, request.amount);
        return this.#watches.grant(request.id, request.amount);
      case 'cancel':
        this.#follows.cancel(request.id);
        return this.#watches.cancel(request.id);
      default:
        return this.#admit(request);
    }
  }

  #logIn(login: Login): void {
    // Otherwise what was opened before would no longer be checked against its user.
    if (this.#hasBegun) return this.#close('a login must be the first request');
    const resume = this.#pause((error) => {
      if (error !== null) this.goAway(error, this.#deps.replica.otherAddresses(), true);
    });
    this.#deps.access.logIn(login, resume);
  }

  /** Only the newest permissions refuse a request. */
  #admit(request: Checked): void {
    const { access } = this.#deps;
    const { recordBytesMax } = this.#settings;
    const command =
      request.type === 'command' ? checkedCommand(request.command, recordBytesMax) : null;
    if (command !== null && 'code' in command) return this.#refuse(request.id, command);
    if (access.mayBegin(request, command)) return this.#serve(request, command, null);
    access.catchUp(
      request,
      this.#pause((error) =>
        this.#serve(request, command, error ?? access.denial(request, command)),
      ),
    );
  }

  /** Holds all requests. @returns the function that ends this, after it has called `then` */
  #pause(then: (error: ErrorInfo | null) => void): (error: ErrorInfo | null) => void {
    this.#isWaiting = true;
    return (error) => {
      this.#deps.clock.afterTurn(() => {
        this.#isWaiting = false;
        if (!this.#isClosed) then(error);
        this.#receiveHeld();
      });
    };
  }

  #serve(request: Checked, command: Command | null, denial: ErrorInfo | null): void {
    const { access } = this.#deps;
    const refusal = access.decide(command?.op ?? request.type, denial);
    if (refusal !== null) return this.#refuse(request.id, refusal);
    if (this.#stream.clientsMax != null && !forOperators.has(request.type)) {
      this.#isOneTooMany = true;
      this.#refuse(request.id, this.#fullness());
      return;
    }
    switch (request.type) {
      case 'watch':
        this.#watch(request);
        return;
      case 'progress':
        this.#reply({ type: 'progress', id: request.id, ...this.#watches.progress() });
        return;
      case 'follow':
      case 'followPrefix':
      case 'awaitGroup':
        this.#follow(request);
        return;
      case 'consoleLink':
        return this.#reply(linkReply(request.id, this.#deps.consoleLink?.(access.isRoot) ?? null));
      case 'status':
        // Answered even when overloaded, so that people can find out why.
        this.#statuses += 1;
        if (this.#statuses > statusesPerTurnMax) return this.#overloaded(request.id);
        this.#reply({ type: 'status', id: request.id, status: this.#deps.replica.status() });
        return;
      default:
        if (!this.#deps.limits.requests.admits(this.#inflight)) this.#overloaded(request.id);
        else if (request.type !== 'command') this.#perform(request);
        else this.#execute(request.id, command as Command, request.command);
    }
  }

  #perform(request: Exclude<Checked, { readonly type: Standing }>) {
    switch (request.type) {
      case 'read':
      case 'tail':
      case 'streams':
      case 'groups':
      case 'auth':
      case 'readKeys':
      case 'lease':
      case 'leases':
      case 'backup':
        this.#inflight += 1;
        this.#reads.push(request);
        this.#startReads();
        return;
      default: {
        const { id, ...question } = request;
        this.#inflight += 1;
        this.#deps.access.operate(question, (outcome) => this.#operated(id, outcome));
      }
    }
  }

  #execute(id: number, command: Command, bytes: Uint8Array): void {
    this.#inflight += 1;
    const meter = this.#deps.meterOf('write');
    const begun = meter.begin();
    this.#deps.access.execute(command, bytes, (outcome) => {
      meter.end(begun, errorCodeOf(outcome));
      this.#inflight -= 1;
      if (!outcome.ok) return this.#refuse(id, outcome.error);
      this.#seenIndex = Math.max(this.#seenIndex, outcome.entry?.index ?? outcome.value.index);
      this.#reply({ type: 'commandReply', id, reply: outcome.value });
    });
  }

  #operated(id: number, outcome: Outcome<OperatorReply>): void {
    this.#inflight -= 1;
    if (outcome.ok) this.#reply({ ...outcome.value, id });
    else this.#refuse(id, outcome.error);
  }

  /** Begins as many waiting reads as may run together. */
  #startReads(): void {
    while (!this.#blocked && this.#readWeight < this.#settings.readWeightMax) {
      const request = this.#reads.shift();
      if (!request) return;
      this.#startRead(request);
    }
  }

  #startRead(request: ReadRequest): void {
    const { replica } = this.#deps;
    const { id, type } = request;
    const isSmall =
      type === 'tail' || type === 'lease' || (type === 'readKeys' && isOfOneKey(request.op));
    const weight = isSmall ? 1 : rowsWeight;
    this.#readWeight += weight;
    const meter = this.#deps.meterOf(type);
    const begun = meter.begin();
    const done = (read: Outcome<ClientReply>): void => {
      // The permissions or the keys of a lease may have changed while the read waited.
      const showsData = read.ok || errorTable[read.error.code].retry === 'never';
      const error = showsData ? this.#deps.access.denial(request, null) : null;
      const outcome = error === null ? read : ({ ok: false, error } as const);
      meter.end(begun, outcome.ok ? null : outcome.error.code);
      this.#read(id, weight, outcome);
    };
    // A linearizable read includes all earlier commits, and so everything seen before.
    if (request.consistency === 'linearizable' || this.#seenIndex <= replica.appliedIndex) {
      performRead(replica, request, done);
      return;
    }
    replica.whenApplied(this.#seenIndex, (error) => {
      if (error === null) performRead(replica, request, done);
      else done({ ok: false, error });
    });
  }

  #read(id: number, weight: number, outcome: Outcome<ClientReply>): void {
    this.#inflight -= 1;
    this.#readWeight -= weight;
    if (outcome.ok) this.#reply(outcome.value);
    else this.#refuse(id, outcome.error);
    this.#startReads();
  }

  #follow(request: FollowRequest): void {
    const { follows } = this.#deps.limits;
    const excess = this.#deps.access.watchFault(this.#follows);
    if (excess !== null) this.#refuse(request.id, excess);
    else if (follows.admits(this.#follows.size)) this.#follows.begin(request);
    else this.#oneTooMany(request.id, 'follows', follows.most);
  }

  #watch(request: Extract<ClientRequest, { type: 'watch' }>): void {
    const { id } = request;
    const { watches } = this.#deps.limits;
    if (!watches.admits(this.#watches.size)) return this.#oneTooMany(id, 'watches', watches.most);
    const error = this.#deps.access.watchFault(this.#watches) ?? this.#watches.watch(id, request);
    if (error !== null) this.#refuse(id, error);
  }

  /** `expected`, not `retryAfterMillis`: there is no room until the client ends one itself. */
  #oneTooMany(id: number, what: 'follows' | 'watches', most: number): void {
    const message = `this client already has ${most} open ${what}, which is the limit: end one`;
    this.#refuse(id, { code: 'OVERLOADED', message, expected: most });
  }

  #overloaded(id: number): void {
    const message = 'too many requests of this client are in progress: await some of them first';
    this.#refuse(id, { code: 'OVERLOADED', message, retryAfterMillis: overloadedRetryMillis });
  }

  #fullness(): ErrorInfo {
    const message =
      `this server is full: it has ${this.#stream.clientsMax} clients, which is its limit; use ` +
      `another server, or end some clients`;
    return { code: 'OVERLOADED', message, retryAfterMillis: fullRetryMillis };
  }

  #refuse(id: number, error: ErrorInfo): void {
    this.#reply({ type: 'refused', id, error });
  }

  /** Queues a reply. All replies of a turn are sent together. */
  #reply(reply: ClientReply): void {
    if (this.#isClosed) return;
    this.#endAlike();
    this.#out.push(replyFrame(this.#stream.isOnThisHost ? reply : replyBeyondHost(reply)));
    this.#flushLater();
  }

  #report(id: number, changes: Parameters<WatchListener['reported']>[1]): void {
    if (this.#isClosed) return;
    if (!this.#alike.join(id, changes)) {
      this.#endAlike();
      this.#alike.begin(id, changes);
    }
    this.#flushLater();
  }

  #endAlike(): void {
    const reported = this.#alike.take();
    if (reported !== null) this.#out.push(replyFrame(reported));
  }

  #flushLater(): void {
    if (this.#flushing || this.#blocked) return;
    this.#flushing = true;
    this.#deps.clock.afterTurn(() => {
      this.#flushing = false;
      this.#flush();
    });
  }

  #flush(): void {
    this.#statuses = 0;
    if (this.#isClosed || this.#blocked) return;
    this.#endAlike();
    if (this.#out.length === 0) return;
    this.#reportShown();
    if (this.#stream.send(this.#out, this.#inflight > 0)) this.#out = [];
    else this.#blocked = true;
  }

  /** Reports how new the state is that the client is about to see. The client passes this on when
   * it moves to another server. */
  #reportShown(): void {
    this.#seenIndex = Math.max(this.#seenIndex, this.#deps.replica.appliedIndex);
    if (this.#seenIndex === this.#reportedIndex) return;
    this.#reportedIndex = this.#seenIndex;
    this.#out.unshift(replyFrame({ type: 'shown', id: 0, index: this.#reportedIndex }));
  }

  #drained(): void {
    if (!this.#blocked || this.#isClosed) return;
    this.#blocked = false;
    this.#flush();
    if (this.#blocked) return;
    this.#receiveHeld();
    this.#startReads();
    this.#follows.drained();
    this.#watches.drained();
  }

  #receiveHeld(): void {
    while (this.#held.length > 0 && !this.#blocked && !this.#isWaiting) {
      const frame = this.#held.shift() as Uint8Array;
      this.#heldBytes -= frame.length + heldFrameBytes;
      this.#begin(frame);
    }
  }

  /** Sends what is queued, if possible, and closes the stream. */
  #close(reason: string): void {
    this.#flush();
    this.#stream.close();
    this.#end(reason);
  }

  #end(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#follows.stop();
    this.#watches.stop();
    this.#out = [];
    this.#held.drain();
    this.#reads = [];
    this.#ended(reason);
  }
}

function errorCodeOf(outcome: Outcome<Reply>): string | null {
  if (!outcome.ok) return outcome.error.code;
  return outcome.value.kind === 'refused' ? outcome.value.error.code : null;
}

function linkReply(id: number, link: string | null): ClientReply {
  if (link !== null) return { type: 'done', id, message: link };
  const message = 'the console of this server is off: start it with --console read';
  return { type: 'refused', id, error: { code: 'NOT_FOUND', message } };
}

function isOfOneKey(op: RangeOp | TxnOp): boolean {
  return op.op === 'range' && op.end === null;
}

/** Encodes a reply. If it does not fit a frame, it becomes an error, so that every request is
 * answered. */
export function replyFrame(reply: ClientReply): Uint8Array {
  try {
    return encodeReply(reply);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    const message = `the answer cannot be sent: ${error.message}; ask for less at a time`;
    return encodeReply({ type: 'refused', id: reply.id, error: { code: 'TOO_LARGE', message } });
  }
}
