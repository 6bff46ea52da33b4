/**
 * A program among the members of a cluster: its topics and tags, its broadcasts and calls, and its
 * events of members. A client that joins is one, and so is the program that embeds a server.
 *
 * Invariants: the handlers of one sender's messages begin at most once, and in order. No promise
 * settles in the turn of the event loop that made it, or a program that sends in an endless loop
 * would never read its connection.
 */

import * as v from 'valibot';
import { callback, optionsOf, take, text } from '../../base/arguments.ts';
import type { Clock } from '../../base/clock.ts';
import { label } from '../../base/encoding/schemas.ts';
import {
  type ErrorCode,
  type ErrorInfo,
  hasCode,
  invalidInput,
  QuorateError,
} from '../../base/errors.ts';
import { messageBytesMax, topicBytesMax } from '../../base/limits.ts';
import { errorOf } from '../../proto/client/api.ts';
import { type MemberChanges, ToldMembers } from '../../proto/client/member-events.ts';
import { changedTags, type Tags } from '../../proto/client/tags.ts';
import type { ProgramMessage } from '../../proto/generated/quorate/v1/quorate.ts';
import { programName } from '../../transport/network/program-name.ts';
import { signal, takes } from '../arguments.ts';
import type { LinkDeps } from '../connection/link.ts';
import { isFinal } from '../connection/routing.ts';
import type { ClientSettings } from '../options.ts';
import { MemberEvents } from '../readers/member-watch.ts';
import { AbortWatch } from '../support/abort.ts';
import { encodeValue } from '../support/structured.ts';
import type { Fleet, MemberCallOptions, MessageHandler } from '../types/fleet-shapes.ts';
import type { WatchMembersOptions } from '../types/member-shapes.ts';
import { type Failure, Handlers, type Refused } from './handlers.ts';
import type { LineEvent, Step } from './line.ts';
import { Lines, type LinesOwner } from './lines.ts';
import { overloadMillis, Sends } from './sends.ts';

/** The shortest time between two reports of one kind, milliseconds. A flood would otherwise
 * continue in the log. */
const reportMillis = 10_000;

/** How long a program that closes waits for its handlers, and then for its last messages,
 * milliseconds. With the stop of a server, that must fit into an orchestrator's ten seconds. */
const drainMillis = 3000;

/** The most topics in one step. */
const topicsMax = 1000;

/** The last ids of at least this many senders are kept. */
const sendersMax = 50_000;

/** The id of a server's broadcast or call counts as a copy only if it is this close below the last.
 * A server keeps its name when it restarts, and then begins with another id. */
const idsWindow = 2 ** 24;

/** The errors that are mistakes of the program, and so must not go unnoticed. */
const callerCodes: readonly ErrorCode[] = ['BAD_REQUEST', 'TOO_LARGE'];

const callOptions = optionsOf<MemberCallOptions>()({
  timeoutMillis: v.optional(v.message(v.pipe(v.number(), v.gtValue(0)), 'a number above 0'), 5000),
  signal: v.optional(signal),
});
const topicLine = label(topicBytesMax);

/** Who a program is. A `caller` has not joined, and a `server` has the name `label`. */
export interface Identity {
  readonly kind: 'program' | 'caller' | 'server';
  readonly label: string;
  readonly tags: Tags;
}

export interface ProgramDeps extends LinkDeps {
  /** Makes a text that nobody can guess. */
  readonly token: () => string;
  /** The limit for messages that wait to be sent, and for those whose handlers run, bytes. */
  readonly bytesMax: number;
  /** Gets an error that no caller may see. @param what what has happened, as a sentence */
  readonly report: (what: string, error: QuorateError) => void;
  /** With true, keeps the process alive. False undoes one such call. */
  readonly hold: (isHeld: boolean) => void;
}

/** @internal */
export class Program implements Fleet {
  readonly name: string;
  readonly #identity: Identity;
  readonly #hello: { readonly label: string; readonly token: string; readonly startedAt: number };
  readonly #deps: ProgramDeps;
  readonly #clock: Clock;
  readonly #lines: Lines;
  readonly #sends: Sends;
  readonly #handlers: Handlers;
  readonly #watches = new Set<MemberEvents>();
  readonly #gapListeners = new Set<() => void>();
  /** The members, once a watch has asked for them. */
  #members: ToldMembers | null = null;
  #tags: Tags;
  /** The last id of each sender: of the recent senders, and of those before. */
  #lastIds = [new Map<string, number>(), new Map<string, number>()] as const;
  /** When each kind of error was last reported, monotonic milliseconds. */
  readonly #reportedAt = new Map<string, number>();
  /** The messages that have come while the program joins; null: it does not. */
  #early: ProgramMessage[] | null = null;
  /** Why a server has refused a topic since the last flush, which the next one fails with. */
  #refusal: QuorateError | null = null;
  #closing: Promise<void> | null = null;
  #isEnded = false;

  constructor(identity: Identity, settings: ClientSettings, deps: ProgramDeps) {
    const { clock, rng } = deps;
    const isServer = identity.kind === 'server';
    const startedAt = Math.floor(clock.wallMillis());
    this.#hello = { label: isServer ? 'server' : identity.label, token: deps.token(), startedAt };
    this.name = isServer ? identity.label : programName(identity.label, this.#hello.token);
    this.#identity = identity;
    this.#tags = identity.tags;
    this.#deps = deps;
    this.#clock = clock;
    this.#handlers = new Handlers(this.name, deps.bytesMax);
    this.#lines = new Lines(settings, deps, this.#owner(), !isServer);
    const firstId = 2 ** 32 * (1 + rng.below(2 ** 15)) + rng.uint32();
    this.#sends = new Sends(this.#lines, { ...deps, firstId, waitMillis: settings.timeoutMillis });
  }

  /** Connects, unless that has begun. Any use of the program does so too. */
  start(): void {
    if (!this.#isEnded) this.#lines.start();
  }

  /** Connects, and from then on keeps the process alive. Resolves when the servers know of it.
   * Others see it sooner, so their calls wait one turn longer, in which it can set its handlers. */
  async join(signal?: AbortSignal): Promise<void> {
    const early: ProgramMessage[] = [];
    this.#early = early;
    this.#deps.hold(true);
    await this.ready(signal);
    this.#clock.afterTurn(() => {
      this.#early = null;
      for (const message of early) this.#handle(message);
    });
  }

  /** Like `flush`, but a server that is late is no error. It gets the topics later, and the program
   * is told of that gap. */
  async ready(signal?: AbortSignal): Promise<void> {
    await this.flush(signal).catch((error) => {
      if (signal?.aborted || !(hasCode(error, 'TIMEOUT') || hasCode(error, 'DISCONNECTED')))
        throw error;
    });
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Whether the program has begun to connect. */
  get isStarted(): boolean {
    return this.#lines.isStarted;
  }

  /** @param until ends the watch without an error */
  watchMembers(options?: WatchMembersOptions, until?: AbortSignal): MemberEvents {
    const { signal } = takes.watchMembers.options(options);
    const ending = until && new AbortWatch(until, () => watch.close());
    const watch: MemberEvents = new MemberEvents(signal, () => {
      ending?.stop();
      this.#watches.delete(watch);
    });
    this.#watches.add(watch);
    if (this.#isEnded) watch.close();
    else if (this.#members !== null) watch.update(this.#members.whole);
    else this.#tell({ $case: 'watch', value: {} });
    this.#members ??= new ToldMembers();
    return watch;
  }

  setTags(changes: Readonly<Record<string, string | null>>): void {
    const tags = changedTags(this.#tags, changes);
    this.#assertOpen();
    this.#tags = tags;
    this.#tell({ $case: 'tags', value: { tags } });
  }

  /** @param refused gets the error if a server gives this program no messages of the topic */
  handle<Data>(given: string, handler: MessageHandler<Data>, refused?: Refused): () => void {
    const topic = topicOf(given);
    const checked = take(callback<MessageHandler<never>>(), handler, 'handler');
    const remove = this.#handlers.add(topic, checked, refused);
    const tell = (isHandled: boolean) =>
      this.#tell({ $case: 'topics', value: { topics: [topic], isHandled } });
    tell(true);
    return () => void (remove() && tell(false));
  }

  onGap(listener: () => void): () => void {
    const checked = take(callback<() => void>(), listener, 'listener');
    const own = (): void => checked();
    this.#gapListeners.add(own);
    return () => void this.#gapListeners.delete(own);
  }

  broadcast(topic: string, data?: unknown): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const failed = (error: unknown): void => {
      this.#later(error, reject);
      if (!(error instanceof QuorateError) || callerCodes.includes(error.code)) return;
      // Many programs await no broadcast. An unhandled rejection would end them, just when their
      // fleet is busy or upgrades.
      promise.catch(() => {});
      this.#report('a broadcast was not sent to all', error);
    };
    try {
      this.#sends.begin(this.#message('broadcast', '', topic, data), { resolve, reject: failed });
    } catch (error) {
      failed(error);
    }
    return promise;
  }

  call<Reply>(name: string, topic: string, data?: unknown, options?: MemberCallOptions) {
    const { promise, resolve, reject: rejectNow } = Promise.withResolvers<Reply>();
    const reject = (error: unknown): void => this.#later(error, rejectNow);
    try {
      const limits = callOptions(options);
      const message = this.#message('call', take(text, name, 'name'), topic, data);
      this.#sends.begin(message, { resolve, reject, ...limits });
    } catch (error) {
      reject(error);
    }
    return promise;
  }

  flush(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#assertOpen();
      this.start();
      const confirmed = (): void => {
        const refusal = this.#refusal;
        this.#refusal = null;
        if (refusal === null) resolve();
        else reject(refusal);
      };
      this.#sends.begin(null, { resolve: confirmed, reject, signal });
    });
  }

  /** Refuses new calls, waits for the handlers, sends what is queued, and leaves. */
  close(): Promise<void> {
    this.#closing ??= this.#drain();
    return this.#closing;
  }

  /** Ends the program at once. @param why what has happened, as a clause */
  end(why: string): void {
    this.#isEnded = true;
    this.#closing ??= Promise.resolve();
    this.#lines.stop();
    this.#sends.end(why);
    for (const watch of this.#watches) watch.close();
  }

  /** Waits a limited time for the handlers that run now. */
  settle(): Promise<void> {
    return this.#limited((done) => void this.#handlers.settled().then(done));
  }

  async #drain(): Promise<void> {
    if (this.isStarted) {
      await this.settle();
      this.#handlers.abandon();
      if (this.#lines.isConnected || this.#sends.size > 0) {
        await this.#limited((done) => this.#sends.whenSent(() => this.#lines.leave(done)));
      }
    }
    this.end('this program has closed');
  }

  async #limited(begin: (done: () => void) => void): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const late = this.#clock.after(drainMillis, resolve);
    this.#deps.hold(true);
    begin(resolve);
    await promise;
    this.#deps.hold(false);
    late.cancel();
  }

  #owner(): LinesOwner {
    return {
      introduction: (epoch, isMove) => this.#introduction(epoch, isMove),
      ping: () => ({
        $case: 'ping',
        value: { ...this.#handlers.report(), openCalls: this.#sends.size },
      }),
      tick: () => this.#sends.expire(),
      received: (event) => this.#received(event),
      writable: () => this.#sends.pump(),
      broke: () => this.#sends.disconnect(null, 'the connection to the server was lost'),
      refused: (error) => this.#refused(error),
    };
  }

  *#introduction(epoch: number, isMove: boolean): Iterable<Step> {
    const { kind } = this.#identity;
    yield { $case: 'hello', value: { ...this.#hello, epoch, isMove, kind, tags: this.#tags } };
    for (const all = [...this.#handlers.topics]; all.length > 0;) {
      yield { $case: 'topics', value: { topics: all.splice(-topicsMax), isHandled: true } };
    }
    if (this.#members !== null) yield { $case: 'watch', value: {} };
  }

  #received(event: LineEvent): boolean {
    if (event.$case === 'message') this.#handle(event.value);
    else if (event.$case === 'done') this.#sends.done(event.value);
    else if (event.$case === 'broke')
      this.#sends.disconnect(event.value, 'it failed, or lost its server');
    else if (event.$case === 'refused') {
      const { topic, error } = event.value;
      const report: Refused = (refusal) => {
        this.#refusal = refusal;
        this.#report('a handler gets no messages', refusal);
      };
      if (error !== null)
        (this.#handlers.refusedOf(topic) ?? report)(QuorateError.from(errorOf(error)));
    } else if (event.$case === 'members') {
      for (const one of [this.#members, ...this.#watches])
        one?.update(event.value as MemberChanges);
    } else if (event.$case === 'gap' && this.#handlers.hasTopics) {
      for (const watch of this.#watches) watch.missed(this.name);
      for (const listener of [...this.#gapListeners]) this.#guard(listener);
      // The loops over members get their event before the next handler begins.
      return false;
    }
    return true;
  }

  #handle(message: ProgramMessage): void {
    const { kind, id, name, topic } = message;
    if (kind === 'reply' || kind === 'failure') return this.#sends.answered(message);
    if (this.#early !== null) return void this.#early.push(message);
    if (!this.#isNew(name, id)) return;
    if (kind === 'broadcast') {
      const failed = ({ code, message }: Failure): void => {
        // A program without a handler has just lost its interest in the topic.
        if (code === 'NOT_FOUND') return;
        this.#report('a broadcast was not handled', new QuorateError(code, message));
        if (code === 'OVERLOADED') this.#lines.gap();
      };
      return this.#handlers.run(message, { returned: () => {}, failed });
    }
    const answer = (kind: string, data: Uint8Array) =>
      this.#sends.answer({ kind, id, name, topic, data });
    const failed = (failure: Failure): void => answer('failure', encodeValue(failure, 'an error'));
    const returned = (value: unknown): void => {
      try {
        answer('reply', encoded(value, 'its result'));
      } catch (error) {
        failed(this.#handlers.failureOf(topic, error));
      }
    };
    if (this.#closing === null)
      this.#handlers.run(message, { returned, failed, awaitsAnswer: true });
    else failed({ code: 'STOPPING', message: `${this.name} is stopping: no handler ran` });
  }

  /** Whether a message is neither a copy nor overtaken. */
  #isNew(sender: string, id: number): boolean {
    const [recent, older] = this.#lastIds;
    const last = recent.get(sender) ?? older.get(sender) ?? 0;
    if (id > 0 && id <= last && last - id < idsWindow) return false;
    if (recent.set(sender, id).size > sendersMax) this.#lastIds = [new Map(), recent];
    return true;
  }

  /** Encodes a message, unless it would be refused: a program that floods would otherwise fill
   * each turn of the event loop with encoding what is never sent. */
  #message(kind: string, name: string, given: string, data: unknown): ProgramMessage {
    const topic = topicOf(given);
    this.#assertOpen();
    this.#sends.assertRoom();
    this.start();
    return { kind, id: 0, name, topic, data: encoded(data, 'data') };
  }

  #tell(step: Step): void {
    this.start();
    this.#lines.tell(step);
  }

  /** Handlers that are being drained may still send, so only the end refuses that. */
  #assertOpen(): void {
    if (this.#isEnded) throw new QuorateError('STOPPING', 'this program has stopped');
  }

  #refused(info: ErrorInfo): void {
    if (!isFinal(info.code)) return;
    const error = QuorateError.from(info);
    if (info.code === 'PERMISSION_DENIED') this.#handlers.refuseAll(error);
    if (!this.#sends.refuse(error)) this.#report('this program cannot join again', error);
  }

  /** Rejects in a later turn. A refusal for overload waits, so that a loop of retries cannot spin. */
  #later(error: unknown, reject: (error: unknown) => void): void {
    const delayMillis = hasCode(error, 'OVERLOADED') ? overloadMillis : 0;
    this.#deps.hold(true);
    const then = (): void => {
      this.#deps.hold(false);
      reject(error);
    };
    if (delayMillis > 0) this.#clock.after(delayMillis, then);
    else this.#clock.afterTurn(then);
  }

  #guard(listener: () => void): void {
    try {
      listener();
    } catch (error) {
      this.#report(
        'a listener of onGap has thrown',
        new QuorateError('HANDLER_FAILED', `${error}`),
      );
    }
  }

  #report(what: string, error: QuorateError): void {
    const [kind, now] = [`${what} ${error.code}`, this.#clock.monotonicMillis()];
    if (now - (this.#reportedAt.get(kind) ?? -reportMillis) < reportMillis) return;
    this.#reportedAt.set(kind, now);
    this.#clock.afterTurn(() => this.#deps.report(what, error));
  }
}

function topicOf(topic: unknown): string {
  if (typeof topic === 'string' && v.is(topicLine, topic)) return topic;
  throw invalidInput(`topic must be one line of text, of 1 to ${topicBytesMax} bytes`);
}

function encoded(value: unknown, name: string): Uint8Array {
  const bytes = encodeValue(value, name);
  if (bytes.length <= messageBytesMax) return bytes;
  const size = `it has ${bytes.length} bytes, and may have ${messageBytesMax}`;
  throw new QuorateError('TOO_LARGE', `${name} cannot be sent: ${size}`);
}
