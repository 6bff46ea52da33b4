/**
 * Requests outside sessions: reads, status, administration. Repeating them is harmless, so each is
 * sent again, here and elsewhere, until it is answered, finally rejected or out of time. Invariant:
 * every request is settled exactly once, and only open ones are in `#open`.
 *
 * A read that promises fresh data first waits for the writes of this client that are in doubt.
 * Otherwise a program would read, miss its write, and repeat it, and both would take effect.
 */

import type { Timer } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import { type ErrorInfo, errorTable, QuorateError } from '../../../core/base/errors.ts';
import { type EncodedCall, responseOf } from '../../proto/client/api.ts';
import type { Consistency } from '../../proto/client/client-messages.ts';
import { withPriority } from '../../proto/client/priority.ts';
import { AbortWatch, abortReason } from '../support/abort.ts';
import type { Receiver, Reply } from './connection.ts';
import type { Link, LinkUserDeps } from './link.ts';
import { bestReason, isFinal, nextStep, timeoutOf } from './routing.ts';
import { lastSendMillis } from './window.ts';

/** A request before it has an id. */
export interface Query extends EncodedCall {
  /** The consistency of a read. @default the request is no read */
  readonly consistency?: Consistency | undefined;
  /** The name of the member that this request removes from the cluster. @default none */
  readonly removes?: string | undefined;
}

/** Deadline and abort signal of a request. */
export interface RequestLimits {
  readonly deadlineMillis: number;
  /** The whole time that the call may take. @default it has no limit of its own */
  readonly timeoutMillis?: number | undefined;
  readonly signal: AbortSignal | undefined;
}

/** What requests need to know of the session. */
interface Writes {
  /**
   * The positions of the writes in doubt: they may still take effect, but their callers gave up.
   */
  readonly doubts: ReadonlySet<number>;
  readonly trouble: string;
}

/** A request and its caller. */
interface PlainRequest extends Receiver {
  readonly query: Query;
  readonly deadlineMillis: number;
  readonly timeoutMillis: number | undefined;
  readonly resolve: (response: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** The id of the attempt that awaits its reply; 0: there is none. */
  id: number;
  /** How often the request was sent. */
  attempts: number;
  /** The last error that caused a retry. */
  error?: ErrorInfo;
  /**
   * True if the outcome of an earlier attempt is unknown, so that its change may still take effect.
   */
  isInDoubt?: boolean;
  /**
   * The request is held back until no write up to this position is in doubt; null: it may be sent.
   */
  awaits: number | null;
  watch?: AbortWatch;
}

/** Sends and repeats a client's requests other than the writes of its session. */
export class Requests {
  readonly #link: Link;
  readonly #deps: LinkUserDeps;
  readonly #writes: Writes;
  readonly #open = new Set<PlainRequest>();
  /**
   * Requests that wait for room in the congestion window, the oldest first. Some may have ended
   * since.
   */
  readonly #unsent = new Queue<PlainRequest>();
  #retryTimer: Timer | null = null;
  #failures = 0;

  constructor(deps: LinkUserDeps, writes: Writes) {
    this.#writes = writes;
    this.#link = deps.link;
    this.#deps = deps;
  }

  get size(): number {
    return this.#open.size;
  }

  /**
   * Repeats a request until it is answered.
   * @returns the decoded response
   * @throws QuorateError a final error, or the reason why it timed out. If aborted, the signal's
   *   reason.
   */
  ask(query: Query, limits: RequestLimits): Promise<unknown> {
    const { signal } = limits;
    if (signal?.aborted) return Promise.reject(abortReason(signal));
    const isFresh = (query.consistency ?? 'stale') !== 'stale';
    const { doubts } = this.#writes;
    const awaits = isFresh && doubts.size > 0 ? Math.max(...doubts) : null;
    return new Promise((resolve, reject) => {
      const request: PlainRequest = {
        kind: withPriority.has(query.method) ? 'priority' : 'request',
        replied: (reply) => this.#replied(request, reply),
        query,
        deadlineMillis: limits.deadlineMillis,
        timeoutMillis: limits.timeoutMillis,
        resolve,
        reject,
        id: 0,
        attempts: 0,
        awaits,
      };
      this.#open.add(request);
      if (signal) {
        const abort = () => this.#fail(request, abortReason(signal));
        request.watch = new AbortWatch(signal, abort);
      }
      this.#put(request);
    });
  }

  /** Sends every open request that has no attempt in flight: on a new stream, or after a pause. */
  sendAll(): void {
    this.#unsent.drain();
    for (const request of this.#open) if (request.id === 0) this.#put(request);
  }

  /** Sends the waiting requests for which the congestion window has room. */
  drained(): void {
    const { window, isOpen } = this.#link;
    for (let first = this.#unsent.at(0); isOpen && first; first = this.#unsent.at(0)) {
      const isWanted = this.#open.has(first);
      if (isWanted && !window.hasRoom('request')) return;
      this.#unsent.shift();
      if (isWanted) this.#send(first);
    }
  }

  /** Called when some writes are no longer in doubt: sends the reads that waited for them. */
  doubtsEnded(): void {
    const firstDoubt = Math.min(...this.#writes.doubts);
    for (const request of this.#open) {
      if (request.awaits === null || request.awaits >= firstDoubt) continue;
      request.awaits = null;
      this.#put(request);
    }
  }

  closed(): void {
    this.#unsent.drain();
    for (const request of this.#open) {
      request.isInDoubt ||= request.id !== 0;
      request.id = 0;
    }
  }

  /** Rejects requests that timed out. */
  expire(nowMillis: number): void {
    const { window } = this.#link;
    const marginMillis = window.marginMillis(nowMillis);
    for (const request of this.#open) {
      const { kind, id, awaits } = request;
      const isUnsent = kind === 'request' && id === 0 && awaits === null;
      if (lastSendMillis(request, isUnsent ? marginMillis : 0) > nowMillis) continue;
      const congestion = isUnsent ? window.expired(nowMillis) : null;
      // If the server has rejected the request before, that error explains more than congestion.
      const isExplained = congestion === null || request.error !== undefined;
      this.#fail(request, isExplained ? this.#lateness(request) : congestion);
    }
    if (this.#unsent.length > 2 * this.#open.size)
      this.#unsent.filter((one) => this.#open.has(one));
  }

  /** Rejects all requests. */
  end(error: QuorateError): void {
    this.#retryTimer?.cancel();
    for (const request of this.#open) this.#fail(request, error);
  }

  #replied(request: PlainRequest, { error, response }: Reply): void {
    if (!this.#open.has(request)) return;
    if (error === null) {
      this.#succeed(request, responseOf(request.query.responseType, response));
      this.#failures = 0;
      this.#link.served();
      return;
    }
    request.id = 0;
    if (isFinal(error.code)) {
      const done = doneBefore(request, error);
      if (done) this.#succeed(request, done);
      else this.#fail(request, QuorateError.from(error));
      return;
    }
    const leftMillis = request.deadlineMillis - this.#deps.clock.monotonicMillis();
    request.error = bestReason(request.error, error, leftMillis);
    // STOPPING leaves the request in doubt too: a leader may have proposed the change before it
    // stops.
    request.isInDoubt ||= errorTable[error.code].retry === 'session' || error.code === 'STOPPING';
    // Errors that arrive before the pending retry count as one failure for the backoff.
    if (this.#retryTimer === null) this.#failures += 1;
    const step = nextStep(error, this.#failures, this.#deps.rng);
    if (step.move) this.#link.move(error.message);
    else this.#putLater(step.delayMillis);
  }

  #put(request: PlainRequest): void {
    if (request.awaits !== null) return;
    if (!this.#link.isOpen) {
      this.#link.open();
      return;
    }
    if (request.kind === 'priority') {
      this.#send(request);
      // A priority request is sent at once, because the program may block the event loop before the
      // usual flush.
      this.#link.flush();
    } else {
      this.#unsent.push(request);
      this.drained();
    }
  }

  #send(request: PlainRequest): void {
    request.id = this.#link.expect(request);
    request.attempts += 1;
    const { method, request: bytes } = request.query;
    const timeoutMillis = timeoutOf(request.deadlineMillis, this.#deps.clock.monotonicMillis());
    this.#link.post({ id: request.id, method, request: bytes, timeoutMillis });
  }

  #putLater(delayMillis: number): void {
    this.#retryTimer ??= this.#deps.clock.after(delayMillis, () => {
      this.#retryTimer = null;
      this.sendAll();
    });
  }

  #succeed(request: PlainRequest, response: unknown): void {
    this.#open.delete(request);
    request.watch?.stop();
    request.resolve(response);
  }

  #fail(request: PlainRequest, error: unknown): void {
    if (!this.#open.delete(request)) return;
    request.watch?.stop();
    request.reject(error);
  }

  #lateness(request: PlainRequest): QuorateError {
    const { error, query } = request;
    const { leaveReason } = this.#link;
    if (changes.has(query.method) && (request.isInDoubt || request.id !== 0)) {
      const why = error?.message ?? leaveReason ?? `no answer from ${this.#link.address}`;
      return new QuorateError(
        'TIMEOUT',
        `not confirmed in time; it may still take effect (${why})`,
      );
    }
    const isLinearizable = query.consistency === 'linearizable';
    const other = isLinearizable ? '; a stale read (--stale) needs no leader' : '';
    if (request.awaits !== null && this.#link.lostCluster === null) {
      const why = `an earlier write of this client is still in doubt (${this.#writes.trouble})`;
      return new QuorateError('NO_LEADER', `nothing was read: ${why}${other}`);
    }
    if (error?.code === 'NO_LEADER')
      return QuorateError.from({ ...error, message: `${error.message}${other}` });
    if (error) return QuorateError.from(error);
    if (leaveReason !== null) return new QuorateError('NO_LEADER', `${leaveReason}${other}`);
    if (request.attempts > 0 && this.#link.isOpen) {
      return new QuorateError('TIMEOUT', `${this.#link.address} did not answer in time`);
    }
    return this.#link.unserved('no server could be reached');
  }
}

/**
 * The methods that change the cluster. Such a request may take effect although no answer arrives.
 */
const changes: ReadonlySet<string> = new Set([
  'SetPolicy',
  'Leave',
  'TransferLeader',
  'RemoveMember',
  'Drain',
  'Undrain',
]);

/**
 * The successful response for a repeated removal that does not find its member: an earlier attempt,
 * whose outcome was unknown, has removed it. Null in all other cases.
 */
function doneBefore({ query: { removes }, isInDoubt }: PlainRequest, error: ErrorInfo) {
  if (removes === undefined || error.code !== 'NOT_FOUND' || !isInDoubt) return null;
  return { message: `${removes} is not a member any more` };
}
