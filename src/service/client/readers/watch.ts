/**
 * The watches of a client. Each joins the server's messages into whole revisions. After a loss, it
 * continues behind the last revision received, also on a server that is behind. Invariant: no
 * revision that concerns a watch is skipped, or the watch ends with COMPACTED.
 *
 * Watches that begin at the current revision share the request for it. Writes that the program
 * makes after it began such a watch wait for the answer, or the watch might miss them. The server
 * reports its progress once a second. So a watch of quiet keys resumes from a recent revision, not
 * from one that may be compacted.
 */

import type { Clock } from '../../../core/base/clock.ts';
import type { Decoded, Writable } from '../../../core/wire/protobuf.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import { callOf, type EncodedCall, methods, responseOf } from '../../proto/client/api.ts';
import type { Requests } from '../connection/requests.ts';
import type { Session } from '../connection/session.ts';
import { keyValueOf } from '../support/messages.ts';
import type { KeyEvent, Watch, WatchedRevision } from '../types/key-shapes.ts';
import { Reader, type ReaderDeps } from './reader.ts';

/** How often the server reports its progress, unless a watch wants that more often,
 * milliseconds. */
const progressEveryMillis = 1000;

/** The estimated memory of a received change besides its keys and values, bytes. */
const changeBytes = 128;

/** A watch as the program requested it. */
export interface WatchPlan {
  readonly request: Writable<v1.WatchRequest>;
  /** The first revision to report; 0: the one after the store's current revision. */
  readonly revision: number;
  /** How often to report progress while nothing happens, milliseconds; 0: never. */
  readonly progressMillis: number;
  readonly signal: AbortSignal | undefined;
}

/**
 * One watch. After a restore it needs no adjustment: a cluster that has lost revisions ends the
 * affected watches itself.
 */
class OpenWatch extends Reader<WatchedRevision> implements Watch {
  readonly #clock: Clock;
  readonly #progressMillis: number;
  readonly #request: WatchPlan['request'];
  /**
   * The next revision to give to the program; 0: the first revision of the watch is not known yet.
   */
  #next: number;
  /** Changes of a revision that is not complete yet. */
  #events: KeyEvent[] = [];
  #eventsBytes = 0;
  /**
   * True once the server has confirmed the request. The confirmation is its first message, and has
   * no changes.
   */
  #isConfirmed = false;
  /** When the program was last given an item, monotonic milliseconds. */
  #givenMillis: number;

  constructor({ request, revision, progressMillis, signal }: WatchPlan, deps: ReaderDeps) {
    super(deps, signal);
    this.#clock = deps.clock;
    this.#request = request;
    this.#next = revision;
    this.#progressMillis = progressMillis;
    this.#givenMillis = deps.clock.monotonicMillis();
    this.ask();
  }

  /** Starts a watch that named no revision, after the store's current `revision`. */
  beginBehind(revision: number): void {
    this.#next = revision + 1;
    this.ask();
  }

  override ask(): void {
    if (this.#next > 0) super.ask();
  }

  /**
   * Drops an incomplete revision when the connection ends. The next request gets all of it again.
   */
  override forgetStream(): void {
    super.forgetStream();
    this.#events = [];
    this.#eventsBytes = 0;
  }

  protected request(): EncodedCall {
    this.#isConfirmed = false;
    const wanted = this.#progressMillis || progressEveryMillis;
    const progressMillis = Math.min(wanted, progressEveryMillis);
    return callOf(methods.watch, { ...this.#request, fromRevision: this.#next, progressMillis });
  }

  protected take(response: Uint8Array): void {
    const { revision, changes, more } = responseOf(methods.watch.responseType, response);
    if (!this.#isConfirmed) {
      this.#isConfirmed = true;
      return;
    }
    for (const change of changes) this.#events.push(eventOf(change));
    this.#eventsBytes += response.length + changes.length * changeBytes;
    if (more) return;
    const [events, bytes] = [this.#events, this.#eventsBytes];
    this.#events = [];
    this.#eventsBytes = 0;
    this.#next = revision + 1;
    const nowMillis = this.#clock.monotonicMillis();
    const isDue = this.#progressMillis > 0 && nowMillis - this.#givenMillis >= this.#progressMillis;
    // A program that has unread items needs no progress report.
    if (events.length === 0 && !(isDue && this.length === 0)) return;
    this.#givenMillis = nowMillis;
    this.give({ revision, events }, bytes);
  }
}

function eventOf({ key, deleted, previous }: Decoded<v1.Change>): KeyEvent {
  const event = { type: deleted ? 'delete' : 'put', ...keyValueOf(key) } as const;
  return previous === null ? event : { ...event, previous: keyValueOf(previous) };
}

/** What watches work with. */
interface WatchesDeps extends ReaderDeps {
  readonly requests: Requests;
  readonly session: Session;
}

/** Starts the watches of a client, and finds the revision for watches that name none. */
export class Watches {
  readonly #deps: WatchesDeps;
  /** Watches that begin at the store's current revision, and wait for that to be requested. */
  #atNewest: OpenWatch[] = [];
  /** The watches for which the current revision is being requested; empty: there is no request. */
  #asked: OpenWatch[] = [];
  /** Ends the request for the current revision when no watch needs it any more. */
  #asking = new AbortController();

  constructor(deps: WatchesDeps) {
    this.#deps = deps;
  }

  /** Starts a watch. */
  start(plan: WatchPlan): Watch {
    const watch = new OpenWatch(plan, this.#deps);
    if (!watch.isOpen || plan.revision > 0) return watch;
    // Later writes are held back until the revision is known, or the watch might miss them. Each
    // request for it has its own hold, so a write does not wait for watches that began after it.
    if (this.#atNewest.length === 0) this.#deps.session.hold();
    this.#atNewest.push(watch);
    if (this.#asked.length === 0) void this.#askNow();
    return watch;
  }

  /** Called regularly: aborts the request for the current revision if its watches have ended. */
  check(): void {
    // The length is checked because `abort` is slow: each call makes an error with a stack trace.
    if (this.#asked.length > 0 && !this.#asked.some(({ isOpen }) => isOpen)) this.#asking.abort();
  }

  /** Asks for the current revision until no watch waits for it. Each request is sent after the
   * watches that it is for were begun. */
  async #askNow(): Promise<void> {
    while (this.#atNewest.length > 0) {
      this.#asked = this.#atNewest;
      this.#atNewest = [];
      this.#asking = new AbortController();
      try {
        const revision = await this.#revisionNow();
        for (const watch of this.#asked) watch.beginBehind(revision);
      } catch (error) {
        for (const watch of this.#asked) watch.fail(error);
      }
      this.#deps.session.release();
    }
    this.#asked = [];
  }

  async #revisionNow(): Promise<number> {
    const limits = { deadlineMillis: Number.POSITIVE_INFINITY, signal: this.#asking.signal };
    const request = { ...callOf(methods.txn, {}), consistency: 'linearizable' } as const;
    return ((await this.#deps.requests.ask(request, limits)) as v1.TxnResponse).revision;
  }
}
