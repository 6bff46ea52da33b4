/**
 * The watches of a client. Each joins the server's messages into whole revisions. After a loss, it
 * continues behind the last revision received, also on a server that is behind. Invariant: no
 * revision that concerns a watch is skipped, or the watch ends with COMPACTED.
 *
 * The watches share two requests. One asks for the current revision, for watches that begin there.
 * Writes that the program makes after it began such a watch wait for the answer, or the watch might
 * miss them. The other asks once a second how far the server has come with all watches. So a watch
 * of quiet keys resumes from a recent revision, not from one that may be compacted.
 */

import { QuorateError } from '../../base/errors.js';
import { Queue } from '../../base/queue.js';
import { watchedBytes } from '../../wire/client/client-codec.js';
import type {
  ClientReply,
  ClientRequest,
  WatchRequest,
  WatchRow,
} from '../../wire/client/client-messages.js';
import type { ClusterMove } from '../link/cluster-binding.js';
import type { Receiver } from '../link/link.js';
import { type Requests, requestFault } from '../link/requests.js';
import type { Session } from '../link/session.js';
import type { KeyEvent, Watch, WatchedRevision } from '../types/key-shapes.js';
import { Reader, type ReaderDeps, Readers } from './reader.js';

/** Maximum bytes that are on their way to a watch or wait for its reader. A larger revision is sent
 * whole all the same. */
const spaceBytes = 1024 * 1024;

/** A watch as the program requested it. */
export interface WatchPlan {
  /** `revision` 0: from the next revision on. */
  readonly request: Omit<WatchRequest, 'credit'>;
  /** How often to report progress while nothing happens, milliseconds; 0: never. */
  readonly progressMillis: number;
  readonly signal: AbortSignal | undefined;
}

class OpenWatch extends Reader<WatchedRevision> implements Watch {
  readonly #progressMillis: number;
  readonly #request: WatchPlan['request'];
  /** Bytes of each revision that waits for the reader, and of all of them. */
  readonly #sizes = new Queue<number>();
  #waitingBytes = 0;
  /** The next revision to give; 0: the beginning of the watch is not known yet. */
  #next: number;
  /** Bytes that the server may still send. */
  #granted = 0;
  /** Changes of a revision that is not complete yet. */
  #rows: WatchRow[] = [];
  #rowsBytes = 0;
  /** When the last item was given, monotonic. */
  #givenMillis: number;

  constructor(
    { request, progressMillis, signal }: WatchPlan,
    deps: ReaderDeps,
    ended: (gone: OpenWatch) => void,
  ) {
    super(deps, signal, ended);
    this.#request = request;
    this.#next = request.revision;
    this.#progressMillis = progressMillis;
    this.#givenMillis = deps.clock.monotonicMillis();
  }

  /** Begins after the store's current revision, for a watch that named none. */
  beginBehind(revision: number): void {
    this.#next = revision + 1;
    this.ask();
  }

  override ask(): void {
    if (this.#next > 0) super.ask();
  }

  /** An incomplete revision is dropped with the stream. */
  override forgetStream(): void {
    super.forgetStream();
    this.#rows = [];
    this.#rowsBytes = 0;
  }

  override next(): Promise<IteratorResult<WatchedRevision, undefined>> {
    this.#waitingBytes -= this.#sizes.shift() ?? 0;
    return super.next();
  }

  /** The server has sent all changes for this watch up to a revision. */
  reached(revision: number, nowMillis: number): void {
    // The server is behind: this is not new.
    if (revision < this.#next - 1) return;
    this.#next = revision + 1;
    const isDue = this.#progressMillis > 0 && nowMillis - this.#givenMillis >= this.#progressMillis;
    // A program that has unread items needs no progress report.
    if (isDue && this.length === 0) this.#give({ revision, events: [] }, 0);
  }

  protected question(id: number): ClientRequest {
    this.#granted = Math.max(0, spaceBytes - this.#waitingBytes);
    return { type: 'watch', ...this.#request, id, revision: this.#next, credit: this.#granted };
  }

  protected take(reply: ClientReply): void {
    if (reply.type !== 'watched') return;
    const { revision, rows, more } = reply;
    const bytes = rows.reduce((sum, row) => sum + watchedBytes(row), 0);
    this.#granted -= bytes;
    this.#rowsBytes += bytes;
    for (const row of rows) this.#rows.push(row);
    if (!more) {
      const [whole, wholeBytes] = [this.#rows, this.#rowsBytes];
      this.#rows = [];
      this.#rowsBytes = 0;
      this.#next = revision + 1;
      this.#give({ revision, events: eventsOf(whole) }, wholeBytes);
    }
    this.grantMore();
  }

  /** Grants more when half of the space is free. An incomplete revision takes no space, or its end
   * could never arrive. */
  protected grantMore(): void {
    if (this.id === 0) return;
    const free = spaceBytes - this.#granted - this.#waitingBytes;
    if (free < spaceBytes / 2) return;
    this.#granted += free;
    this.grant(free);
  }

  #give(item: WatchedRevision, bytes: number): void {
    this.#givenMillis = this.deps.clock.monotonicMillis();
    if (this.give(item)) return;
    this.#sizes.push(bytes);
    this.#waitingBytes += bytes;
  }
}

/** The changes of a revision, each with the previous key and value if requested. */
function eventsOf(rows: readonly WatchRow[]): readonly KeyEvent[] {
  const events: KeyEvent[] = [];
  for (const { kind, pair } of rows) {
    const last = events.at(-1);
    if (kind !== 'previous') events.push({ type: kind, ...pair });
    else if (last !== undefined) events[events.length - 1] = { ...last, previous: pair };
  }
  return events;
}

/** How often to ask how far the watches are, milliseconds; more often if a watch wants progress
 * reports more often. */
const progressEveryMillis = 1000;

/** What watches work with. */
interface WatchesDeps extends ReaderDeps {
  readonly requests: Requests;
  readonly session: Session;
}

/** All watches of a client. */
export class Watches extends Readers<OpenWatch> implements Receiver {
  readonly manner = 'probe';
  readonly #deps: WatchesDeps;
  /** Watches that begin at the current revision, which was not requested yet. */
  #atNewest: OpenWatch[] = [];
  #isAskingNow = false;
  /** Ends the request for the current revision when no watch needs it any more. */
  #asking = new AbortController();
  #askedMillis = Number.NEGATIVE_INFINITY;
  /** The shortest progress interval that a watch has requested. It never grows. */
  #everyMillis = progressEveryMillis;
  /** The id of the pending progress request; 0: none. */
  #awaits = 0;

  constructor(deps: WatchesDeps) {
    super();
    this.#deps = deps;
  }

  /** Starts a watch. @throws QuorateError if the request cannot be encoded. */
  start(plan: WatchPlan): Watch {
    const fault = requestFault({ type: 'watch', ...plan.request, credit: 0 });
    if (fault) throw fault;
    const watch = new OpenWatch(plan, this.#deps, this.ended);
    if (!watch.isOpen) return watch;
    this.open.add(watch);
    if (plan.progressMillis > 0) {
      this.#everyMillis = Math.min(this.#everyMillis, plan.progressMillis);
    }
    if (plan.request.revision > 0) watch.ask();
    else {
      // One hold for each request: a write does not wait for watches that were begun after it.
      if (this.#atNewest.length === 0) this.#deps.session.hold();
      this.#atNewest.push(watch);
      if (!this.#isAskingNow) void this.#askNow();
    }
    return watch;
  }

  override closed(): void {
    this.#awaits = 0;
    super.closed();
  }

  /** Called regularly. */
  check(nowMillis: number): void {
    const { link } = this.#deps;
    // Each call of `abort` makes an error with a stack trace.
    if (this.open.size === 0 && this.#isAskingNow) this.#asking.abort();
    if (this.open.size === 0 || !link.isOpen || this.#awaits !== 0) return;
    if (nowMillis - this.#askedMillis < this.#everyMillis) return;
    this.#askedMillis = nowMillis;
    this.#awaits = link.expect(this);
    link.post({ type: 'progress', id: this.#awaits });
  }

  /** The client has moved to another cluster. If that one replaced the old one and lost revisions,
   * it ends the watches from there itself. */
  moved({ reason, sharedIndex }: ClusterMove): void {
    if (sharedIndex === null) this.end(new QuorateError('WRONG_CLUSTER', reason));
  }

  replied(reply: ClientReply, id: number): void {
    if (id === this.#awaits) this.#awaits = 0;
    if (reply.type !== 'progress') return;
    const behind = new Set(reply.behind);
    const nowMillis = this.#deps.clock.monotonicMillis();
    for (const watch of this.open) {
      // The reply does not cover watches that were requested later.
      const isMeant = watch.id !== 0 && watch.id < id && !behind.has(watch.id);
      if (isMeant) watch.reached(reply.revision, nowMillis);
    }
  }

  /** Asks for the current revision until no watch waits for it. Each request is sent after the
   * watches that it is for were begun. */
  async #askNow(): Promise<void> {
    this.#isAskingNow = true;
    while (this.#atNewest.length > 0) {
      const begun = this.#atNewest;
      this.#atNewest = [];
      this.#asking = new AbortController();
      try {
        const revision = await this.#revisionNow();
        for (const watch of begun) watch.beginBehind(revision);
      } catch (error) {
        for (const watch of begun) watch.fail(error);
      }
      this.#deps.session.release();
    }
    this.#isAskingNow = false;
  }

  async #revisionNow(): Promise<number> {
    const limits = { deadlineMillis: Number.POSITIVE_INFINITY, signal: this.#asking.signal };
    const op = { op: 'txn', compares: [], success: [], failure: [] } as const;
    const question = { type: 'readKeys', op, consistency: 'linearizable' } as const;
    const reply = await this.#deps.requests.ask(question, limits);
    return reply.type === 'keysRead' ? reply.revision : 0;
  }
}
