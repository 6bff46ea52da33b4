/**
 * Requests outside sessions: reads, status, administration. Repeating them is harmless, so each is
 * sent again, here and elsewhere, until it is answered, finally refused or out of time. Invariant:
 * every request is settled exactly once, and only open ones are in `#open`.
 *
 * A read that promises fresh data first waits for the writes of this client that are in doubt.
 * Otherwise a program would read, miss its write, and repeat it, and both would take effect.
 */

import type { Clock, Timer } from '../../base/clock.js';
import { type ErrorInfo, QuorateError } from '../../base/errors.js';
import type { Rng } from '../../base/rng.js';
import { WireError } from '../../wire/bytes/wire-error.js';
import { encodeRequest } from '../../wire/client/client-codec.js';
import type { ClientReply, ClientRequest } from '../../wire/client/client-messages.js';
import { AbortWatch, abortReason } from '../support/abort.js';
import type { Link, Receiver } from './link.js';
import { isFinal, nextStep } from './routing.js';
import type { Targets } from './search.js';

/** A request before it has an id. */
export type Question = ClientRequest extends infer R
  ? R extends ClientRequest
    ? Omit<R, 'id'>
    : never
  : never;

/** Deadline and abort signal of a request. */
export interface RequestLimits {
  readonly deadlineMillis: number;
  readonly signal: AbortSignal | undefined;
}

/** A write whose caller gave up. */
interface Doubt {
  /** False once it is done, or can never be done. */
  readonly isInDoubt: boolean;
}

/** What requests need to know of the session. */
interface Writes {
  readonly doubt: Doubt | null;
  readonly trouble: string;
}

/** A request and its caller. */
class PlainRequest implements Receiver {
  readonly manner = 'request';
  readonly question: Question;
  readonly deadlineMillis: number;
  readonly resolve: (reply: ClientReply) => void;
  readonly reject: (error: unknown) => void;
  readonly #owner: Requests;
  id = 0;
  /** How often it was sent. */
  attempts = 0;
  /** The last error that caused a retry. */
  error: ErrorInfo | null = null;
  /** An attempt was sent and not answered: a change may still take effect. */
  isInDoubt = false;
  /** The write in doubt that it waits for; null: it may be sent. */
  awaits: Doubt | null = null;
  watch: AbortWatch | null = null;

  constructor(
    owner: Requests,
    question: Question,
    deadlineMillis: number,
    settle: { resolve: (reply: ClientReply) => void; reject: (error: unknown) => void },
  ) {
    this.#owner = owner;
    this.question = question;
    this.deadlineMillis = deadlineMillis;
    this.resolve = settle.resolve;
    this.reject = settle.reject;
  }

  replied(reply: ClientReply): void {
    this.#owner.replied(this, reply);
  }
}

/** What requests and sessions work with. */
export interface RequestsDeps {
  readonly link: Link;
  readonly clock: Clock;
  readonly targets: Targets;
  readonly rng: Rng;
}

/** All open requests outside sessions. */
export class Requests {
  readonly #link: Link;
  readonly #clock: Clock;
  readonly #targets: Targets;
  readonly #rng: Rng;
  readonly #writes: Writes;
  readonly #open = new Set<PlainRequest>();
  #again: Timer | null = null;
  #failures = 0;

  constructor(deps: RequestsDeps, writes: Writes) {
    this.#writes = writes;
    this.#link = deps.link;
    this.#clock = deps.clock;
    this.#targets = deps.targets;
    this.#rng = deps.rng;
  }

  get size(): number {
    return this.#open.size;
  }

  /**
   * Repeats a request until it is answered.
   * @throws QuorateError a final error, or the reason why it timed out. If aborted, the signal's
   *   reason.
   */
  ask(question: Question, limits: RequestLimits): Promise<ClientReply> {
    const { signal } = limits;
    if (signal?.aborted) return Promise.reject(abortReason(signal));
    const isFresh = 'consistency' in question && question.consistency !== 'stale';
    const awaits = isFresh ? this.#writes.doubt : null;
    // A request that is sent at once is also encoded at once, which finds the same faults.
    const fault = this.#link.isOpen && awaits === null ? null : requestFault(question);
    if (fault) return Promise.reject(fault);
    return new Promise((resolve, reject) => {
      const settle = { resolve, reject };
      const request = new PlainRequest(this, question, limits.deadlineMillis, settle);
      request.awaits = awaits;
      this.#open.add(request);
      if (signal) {
        const abort = () => this.#fail(request, abortReason(signal));
        request.watch = new AbortWatch(signal, abort);
      }
      try {
        this.#put(request);
      } catch (error) {
        this.#fail(request, wordingFault(error));
      }
    });
  }

  /** A new stream is open: sends every open request again. */
  opened(): void {
    for (const request of this.#open) this.#put(request);
  }

  /** Writes are no longer in doubt: sends the reads that waited for them. */
  writesSettled(): void {
    for (const request of this.#open) {
      if (request.awaits === null || request.awaits.isInDoubt) continue;
      request.awaits = null;
      this.#put(request);
    }
  }

  closed(): void {
    for (const request of this.#open) {
      request.isInDoubt ||= request.id !== 0;
      request.id = 0;
    }
  }

  /** Rejects requests that timed out. */
  expire(nowMillis: number): void {
    for (const request of this.#open) {
      if (request.deadlineMillis <= nowMillis) this.#fail(request, this.#lateness(request));
    }
  }

  /** Rejects all requests. */
  end(error: QuorateError): void {
    this.#again?.cancel();
    for (const request of this.#open) this.#fail(request, error);
  }

  /** For PlainRequest only. */
  replied(request: PlainRequest, reply: ClientReply): void {
    if (!this.#open.has(request)) return;
    request.id = 0;
    if (reply.type !== 'refused') {
      this.#failures = 0;
      this.#link.served();
      this.#succeed(request, reply);
      return;
    }
    const { error } = reply;
    if (isFinal(error.code)) {
      const done = doneBefore(request, error);
      if (done) this.#succeed(request, done);
      else this.#fail(request, QuorateError.from(error));
      return;
    }
    request.error = error;
    // Errors that come together count as one failure.
    if (this.#again === null) this.#failures += 1;
    const step = nextStep(error, this.#failures, this.#rng);
    if (error.leader) this.#targets.recommend(error.leader.addresses);
    if (step.move) this.#link.move(error.message);
    else this.#putLater(step.delayMillis);
  }

  #put(request: PlainRequest): void {
    if (request.awaits !== null) return;
    if (!this.#link.isOpen) {
      this.#link.open();
      return;
    }
    request.id = this.#link.expect(request);
    request.attempts += 1;
    this.#link.post({ ...request.question, id: request.id } as ClientRequest);
  }

  #putLater(delayMillis: number): void {
    this.#again ??= this.#clock.after(delayMillis, () => {
      this.#again = null;
      for (const request of this.#open) if (request.id === 0) this.#put(request);
    });
  }

  #succeed(request: PlainRequest, reply: ClientReply): void {
    this.#open.delete(request);
    request.watch?.stop();
    request.resolve(reply);
  }

  #fail(request: PlainRequest, error: unknown): void {
    if (!this.#open.delete(request)) return;
    request.watch?.stop();
    if (request.id !== 0) this.#link.forget(request.id);
    request.reject(error);
  }

  #lateness(request: PlainRequest): QuorateError {
    const { error, question } = request;
    const { said } = this.#link;
    if (changes.has(question.type) && (request.isInDoubt || request.id !== 0)) {
      const why = said ?? error?.message ?? `no answer from ${this.#link.address}`;
      return new QuorateError(
        'TIMEOUT',
        `not confirmed in time; it may still take effect (${why})`,
      );
    }
    const isLinearizable = 'consistency' in question && question.consistency === 'linearizable';
    const other = isLinearizable ? '; a stale read (--stale) needs no leader' : '';
    if (request.awaits !== null && this.#link.lostCluster === null) {
      const why = `an earlier write of this client is still in doubt (${this.#writes.trouble})`;
      return new QuorateError('NO_LEADER', `nothing was read: ${why}${other}`);
    }
    if (error?.code === 'NO_LEADER')
      return QuorateError.from({ ...error, message: `${error.message}${other}` });
    if (error) return QuorateError.from(error);
    if (said !== null) return new QuorateError('NO_LEADER', `${said}${other}`);
    if (request.attempts > 0) {
      return new QuorateError('TIMEOUT', `${this.#link.address} did not answer in time`);
    }
    return this.#link.unserved('no server could be reached');
  }
}

/** Requests for a change. One that was sent may take effect without an answer. */
const changes: ReadonlySet<Question['type']> = new Set<Question['type']>([
  'setPolicy',
  'leave',
  'transferLeader',
  'removeMember',
]);

/** Why a request cannot be encoded, before it is queued with others; null if it can. */
export function requestFault(question: Question): QuorateError | null {
  try {
    encodeRequest({ ...question, id: 1 } as ClientRequest);
    return null;
  } catch (error) {
    return wordingFault(error);
  }
}

function wordingFault(error: unknown): QuorateError {
  if (!(error instanceof WireError)) throw error;
  return new QuorateError('BAD_REQUEST', `the request cannot be sent: ${error.message}`);
}

/** If a repeated removal does not find the member, the first attempt removed it. */
function doneBefore(request: PlainRequest, error: ErrorInfo): ClientReply | null {
  const { question } = request;
  if (question.type !== 'removeMember' && question.type !== 'leave') return null;
  if (error.code !== 'NOT_FOUND' || request.attempts < 2) return null;
  return { type: 'done', id: 0, message: `${question.name} is not a member any more` };
}
