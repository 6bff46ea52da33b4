/**
 * A program among the members of a cluster: its methods, and its life from the join to the close. A
 * client that joins is one, and so is the program that embeds a server. It joins the parts:
 * lines.ts keeps it connected, sends.ts has what it sends, deliveries.ts what it gets, and
 * observers.ts its events of members.
 *
 * Invariant: no promise settles in the turn of the event loop that made it, or a program that sends
 * in an endless loop would never read its connection.
 */

import * as v from 'valibot';
import { callback, optionsOf, take, text } from '../../../core/base/arguments.ts';
import type { Clock } from '../../../core/base/clock.ts';
import {
  type ErrorCode,
  type ErrorInfo,
  hasCode,
  QuorateError,
} from '../../../core/base/errors.ts';
import { programName } from '../../../core/transport/network/program-name.ts';
import { changedTags, type Tags } from '../../../core/wire/status/tags.ts';
import type { ProgramMessage } from '../../../proto/generated/quorate/v1/quorate.ts';
import { errorOf } from '../../proto/client/api.ts';
import type { MemberChanges } from '../../proto/client/member-events.ts';
import { signal, takes } from '../arguments.ts';
import type { LinkDeps } from '../connection/link.ts';
import { isFinal } from '../connection/routing.ts';
import type { ClientSettings } from '../options.ts';
import type { MemberEvents } from '../readers/member-watch.ts';
import type { Fleet, MemberCallOptions, MessageHandler } from '../types/fleet-shapes.ts';
import type { WatchMembersOptions } from '../types/member-shapes.ts';
import { Deliveries } from './deliveries.ts';
import { Handlers, type TopicHooks } from './handlers.ts';
import type { LineEvent, Step } from './line.ts';
import { Lines, type LinesOwner } from './lines.ts';
import { encoded, topicOf } from './message-parts.ts';
import { Observers } from './observers.ts';
import { type Report, throttled } from './reports.ts';
import { overloadMillis, Sends, type SentCall } from './sends.ts';
import { Workload } from './workload.ts';

/** How long a program that closes waits for its handlers, and then for its last messages,
 * milliseconds. With the stop of a server, that must fit into an orchestrator's ten seconds. */
const drainMillis = 3000;

/** The most topics in one step. */
const topicsMax = 1000;

/** The errors that are mistakes of the program, and so must not go unnoticed. */
const callerCodes: readonly ErrorCode[] = ['BAD_REQUEST', 'TOO_LARGE'];

const callOptions = optionsOf<MemberCallOptions>()({
  timeoutMillis: v.optional(v.message(v.pipe(v.number(), v.gtValue(0)), 'a number above 0'), 5000),
  signal: v.optional(signal),
});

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
  readonly report: Report;
  /** With true, keeps the process alive. False undoes one such call. */
  readonly hold: (isHeld: boolean) => void;
}

/** @internal */
export class Program implements Fleet {
  readonly name: string;
  readonly workload: Workload;
  readonly #identity: Identity;
  readonly #hello: { readonly label: string; readonly token: string; readonly startedAt: number };
  readonly #deps: ProgramDeps;
  readonly #clock: Clock;
  readonly #lines: Lines;
  readonly #sends: Sends;
  readonly #handlers: Handlers;
  readonly #deliveries: Deliveries;
  readonly #observers: Observers;
  readonly #report: Report;
  #tags: Tags;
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
    this.workload = new Workload(clock);
    this.#handlers = new Handlers(this.name, deps.bytesMax, this.workload);
    this.#lines = new Lines(settings, deps, this.#owner(), !isServer);
    const firstId = 2 ** 32 * (1 + rng.below(2 ** 15)) + rng.uint32();
    this.#sends = new Sends(this.#lines, { ...deps, firstId, waitMillis: settings.timeoutMillis });
    this.#report = throttled(clock, deps.report);
    this.#observers = new Observers(this.#report);
    this.#deliveries = new Deliveries({
      self: this.name,
      handlers: this.#handlers,
      report: this.#report,
      answer: (answer) => this.#sends.answer(answer),
      gap: () => this.#lines.gap(),
    });
  }

  /** Connects, unless that has begun. Any use of the program does so too. */
  start(): void {
    if (!this.#isEnded) this.#lines.start();
  }

  /** Connects, and from then on keeps the process alive. Resolves when the servers know of it.
   * Others see it sooner, so their calls wait one turn longer, in which it can set its handlers. */
  async join(signal?: AbortSignal): Promise<void> {
    const release = this.#deliveries.hold();
    this.#deps.hold(true);
    await this.ready(signal);
    this.#clock.afterTurn(release);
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

  /** For how long the members of a majority could not reach this program, milliseconds. */
  get unreachableMillis(): number {
    return this.#lines.unreachableMillis;
  }

  /** @param until ends the watch without an error */
  watchMembers(options?: WatchMembersOptions, until?: AbortSignal): MemberEvents {
    const { signal } = takes.watchMembers.options(options);
    const isFirst = !this.#observers.needsMembers;
    const watch = this.#observers.watch(signal, until);
    if (this.#isEnded) watch.close();
    else if (isFirst) this.#tell({ $case: 'watch', value: {} });
    return watch;
  }

  setTags(changes: Readonly<Record<string, string | null>>): void {
    const tags = changedTags(this.#tags, changes);
    this.#assertOpen();
    this.#tags = tags;
    this.#tell({ $case: 'tags', value: { tags } });
  }

  handle<Data>(given: string, handler: MessageHandler<Data>, hooks: TopicHooks = {}): () => void {
    const topic = topicOf(given);
    const checked = take(callback<MessageHandler<never>>(), handler, 'handler');
    const remove = this.#handlers.add(topic, checked, hooks);
    const tell = (isHandled: boolean) =>
      this.#tell({ $case: 'topics', value: { topics: [topic], isHandled } });
    tell(true);
    return () => void (remove() && tell(false));
  }

  onGap(listener: () => void): () => void {
    return this.#observers.onGap(take(callback<() => void>(), listener, 'listener'));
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

  /** Like `call`, for a caller that keeps its own time.
   * @param left called when the call has left this program, and so may have an effect */
  request<Reply>(name: string, topic: string, data: unknown, left: () => void): SentCall<Reply> {
    const { promise, resolve, reject } = Promise.withResolvers<Reply>();
    try {
      const message = this.#message('call', name, topic, data);
      const id = this.#sends.begin(message, { resolve, reject, left });
      return { answer: promise, cancel: () => this.#sends.cancel(id) };
    } catch (error) {
      this.#later(error, reject);
      return { answer: promise, cancel: () => {} };
    }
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
    this.#deliveries.refuseCalls();
    this.#closing ??= this.#drain();
    return this.#closing;
  }

  /** Ends the program at once. @param why what has happened, as a clause */
  end(why: string): void {
    this.#isEnded = true;
    this.#closing ??= Promise.resolve();
    this.#deliveries.refuseCalls();
    this.#sends.end(why);
    this.#observers.end();
    this.#lines.stop();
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
        value: {
          ...this.#handlers.report(),
          openCalls: this.#sends.size,
          workload: this.workload.report(),
        },
      }),
      tick: (delayMillis) => {
        this.workload.tick(delayMillis);
        this.#sends.expire();
      },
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
    if (this.#observers.needsMembers) yield { $case: 'watch', value: {} };
  }

  #received({ $case, value }: LineEvent): boolean {
    if ($case === 'message') {
      if (value.kind === 'reply' || value.kind === 'failure') this.#sends.answered(value);
      else this.#deliveries.received(value);
    } else if ($case === 'done') this.#sends.done(value);
    else if ($case === 'broke') this.#sends.disconnect(value, 'it failed, or lost its server');
    else if ($case === 'members') this.#observers.membersChanged(value as MemberChanges);
    else if ($case === 'refused' && value.error !== null) {
      this.#topicRefused(value.topic, QuorateError.from(errorOf(value.error)));
    } else if ($case === 'gap' && this.#handlers.hasTopics) {
      this.#observers.missed(this.name);
      // The loops over members get their event before the next handler begins.
      return false;
    }
    return true;
  }

  #topicRefused(topic: string, error: QuorateError): void {
    const refused = this.#handlers.refusedOf(topic);
    if (refused !== undefined) return refused(error);
    this.#refusal = error;
    this.#report('a handler gets no messages', error);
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
    // A client that only sends misses nothing: its next call gets the error.
    const onlySends = this.#identity.kind === 'caller' && !this.#handlers.hasTopics;
    if (this.#sends.refuse(error) || onlySends) return;
    this.#report('this program cannot join again', error);
  }

  /** Rejects in a later turn. A refusal for overload waits, so that a loop of retries cannot
   * spin. */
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
}
