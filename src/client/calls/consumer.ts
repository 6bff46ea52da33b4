/**
 * One consumer of a group: it gets records, runs the program's handler for each, and reports the
 * results. One command is in flight at a time. It carries all results since the last one, and asks
 * for more records. While there is nothing to do, the consumer waits at its server and writes
 * nothing but keepalives.
 *
 * Invariants: a handler starts only while the lease that holds its record is certainly valid. Each
 * delivery ends once: by an acknowledgement, a retry, or the end of the lease.
 * Source: docs/adr/0022.
 */

import type { Clock, Timer } from '../../base/clock.js';
import { Queue } from '../../base/collections/queue.js';
import type { GroupName, RecordRetry } from '../../base/data.js';
import { hasCode, QuorateError } from '../../base/errors.js';
import { deliveredAtOnceMax } from '../../base/limits.js';
import type { StreamRecord } from '../../proto/client/client-messages.js';
import type { ConsumeRequest } from '../../proto/generated/quorate/v1/quorate.js';
import type { Writable } from '../../proto/protobuf.js';
import { jobTakes } from '../arguments.js';
import { isFinal } from '../connection/routing.js';
import type { Job, JobHandler, RetryOptions } from '../types/group-shapes.js';
import type { KeyAction } from '../types/key-shapes.js';
import { deadLetterOps } from './dead-letters.js';
import type { Op } from './key-ops.js';
import type { Lease } from './lease.js';

/** A consumer holds as many records in advance as its handlers have finished in this time. So fast
 * jobs need few commands, and slow jobs do not wait behind each other in one process. */
const prefetchMillis = 50;

/** Records that no handler has begun are returned after one to two times this. */
const checkMillis = 250;

/** The longest delay after a handler has thrown, milliseconds. */
const retryMillisMax = 3_600_000;

/** The error of a dead letter whose last handler has not thrown. */
const noResult = 'its last consumer ended, took too long, or asked for a retry';

/** The checked options of `consume`. */
export interface ConsumerSettings extends GroupName {
  readonly concurrency: number;
  readonly ackTimeoutMillis: number;
  readonly retryMillis: number;
  readonly deliveriesMax: number;
  readonly deadLetterStream: string;
  readonly deleteAcknowledged: boolean;
  readonly onError: (error: unknown, job: Job) => unknown;
}

/** The calls that a consumer makes. */
export interface ConsumerDeps {
  readonly clock: Clock;
  readonly lease: Lease;
  consume(request: Writable<ConsumeRequest>): Promise<Delivered>;
  /** Reads consecutive records, at least one, of the stream that existed at a log entry. */
  read(from: number, limit: number, existedAt: number): Promise<readonly StreamRecord[]>;
  /** Executes operations in one transaction. */
  write(ops: readonly Op[]): Promise<unknown>;
  /** Calls `then` once, when the group may have a record. @returns a function that cancels it. */
  wait(then: (error?: unknown) => void): () => void;
}

/** The records that a command has delivered. */
export interface Delivered {
  readonly seqs: readonly number[];
  readonly deliveries: number;
  /** The command's log entry. */
  readonly index: number;
}

/** The results that the next command carries. */
class Results {
  readonly acknowledged: number[] = [];
  readonly returned: number[] = [];
  readonly retries: RecordRetry[] = [];
  /** A transaction has acknowledged records, and only the next command deletes them. */
  needsTrim = false;
  resolve: () => void = () => {};
  reject: (error: unknown) => void = () => {};
  readonly committed = new Promise<void>((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });

  constructor() {
    // A program does not have to wait for an acknowledgement.
    this.committed.catch(() => {});
  }

  get size(): number {
    return this.acknowledged.length + this.returned.length + this.retries.length;
  }
}

/** The work of a consumer under one lease. */
export class Consumer {
  /** Resolves when it has stopped and reported all results. Rejects when it cannot continue under
   * this lease. Its handlers may still run then. */
  readonly ended: Promise<void>;
  readonly #settings: ConsumerSettings;
  readonly #deps: ConsumerDeps;
  readonly #handler: JobHandler;
  /** Delivered, but not begun. */
  readonly #prefetched = new Queue<Delivery>();
  /** Deliveries whose handler has not returned. */
  readonly #running = new Set<Delivery>();
  /** These include handlers of earlier leases, which count for `concurrency` too. */
  readonly #handlers: RunningHandlers;
  #results = new Results();
  #finish: (error?: unknown) => void = () => {};
  #isSending = false;
  /** Whether results must be sent at once, because a handler waits for that or they are old. */
  #isUrgent = false;
  /** `stopping`: no further handler starts, and the consumer ends when the running ones have. */
  #state: 'running' | 'stopping' | 'ended' = 'running';
  /** Cancels the wait at the server; null: the group may have records. */
  #cancelWait: (() => void) | null = null;
  #check: Timer;
  /** Handlers that finished since `#countedAt`, and in the period before. */
  #finished = 0;
  #finishedBefore = 0;
  #countedAt = 0;
  /** Monotonic: when the last handler returned. */
  #finishedAt = 0;
  /** The last command delivered a record again: get no other before a handler is free. */
  #sawRedelivery = false;
  /** The cluster has rejected a request because of a limit: ask again with results, or later. */
  #isAtLimit = false;

  constructor(
    settings: ConsumerSettings,
    handler: JobHandler,
    handlers: RunningHandlers,
    deps: ConsumerDeps,
  ) {
    this.#settings = settings;
    this.#handler = handler;
    this.#handlers = handlers;
    this.#deps = deps;
    this.ended = new Promise((resolve, reject) => {
      this.#finish = (error) => (error === undefined ? resolve() : reject(error));
    });
    handlers.onFree = () => this.#continue();
    const { signal } = deps.lease;
    signal.addEventListener('abort', () => this.#end(signal.reason));
    this.#check = deps.clock.after(checkMillis, () => this.#checkTimes());
    this.#continue();
  }

  /** Begins no further handler. It ends when the running ones have returned. */
  stop(): void {
    if (this.#state === 'running') this.#state = 'stopping';
    this.#returnPrefetched(Number.POSITIVE_INFINITY);
    this.#continue();
  }

  /** Ends without waiting for handlers: reports the results so far, and aborts the others. */
  close(reason: QuorateError): void {
    for (const delivery of this.#running) {
      if (delivery.lose(reason)) this.#results.retries.push({ seq: delivery.seq, delayMillis: 0 });
    }
    this.#running.clear();
    this.stop();
  }

  /** For Delivery only. Resolves when the acknowledgement is committed. */
  acknowledge(seq: number, ops: readonly Op[]): Promise<void> {
    if (ops.length === 0) return this.#report(this.#results.acknowledged, seq);
    const { stream, group } = this.#settings;
    const value = { stream, group, lease: `${this.#deps.lease.id}`, seqs: [seq] };
    return this.#deps.write([{ op: { $case: 'acknowledge', value } }, ...ops]).then(() => {
      if (!this.#settings.deleteAcknowledged) return;
      this.#results.needsTrim = true;
      this.#sendSoon();
    });
  }

  /** For Delivery only. @param delayMillis undefined: the delay doubles with each delivery */
  retry({ seq, deliveries }: Delivery, delayMillis: number | undefined): Promise<void> {
    const { retryMillis, deliveriesMax } = this.#settings;
    const doubled = Math.min(retryMillis * 2 ** Math.min(deliveries - 1, 32), retryMillisMax);
    // After the last attempt, the next delivery only moves the record to the dead letters.
    const delay = deliveries === deliveriesMax ? 0 : (delayMillis ?? doubled);
    return this.#report(this.#results.retries, { seq, delayMillis: delay });
  }

  #report<Result>(list: Result[], result: Result): Promise<void> {
    list.push(result);
    this.#sendSoon();
    return this.#results.committed;
  }

  /** Starts handlers while there are records and free places. */
  #continue(): void {
    if (this.#state === 'ended') return;
    while (this.#handlers.count < this.#settings.concurrency && this.#prefetched.length > 0) {
      // The process may have been paused: the keeper aborts the lease at its next check.
      if (this.#deps.lease.remainingMillis === 0) return;
      void this.#run(this.#prefetched.shift() as Delivery);
    }
    this.#sendSoon();
  }

  async #run(delivery: Delivery): Promise<void> {
    const { deliveriesMax, onError } = this.#settings;
    const deadLetter = (error: string): readonly Op[] =>
      deadLetterOps(this.#settings, delivery, { deliveries: deliveriesMax, error });
    this.#handlers.count += 1;
    this.#running.add(delivery);
    delivery.sinceMillis = this.#deps.clock.monotonicMillis();
    let failure: { readonly error: unknown } | null = null;
    try {
      if (delivery.deliveries <= deliveriesMax) await this.#handler(delivery);
      else await delivery.commit(deadLetter(noResult));
    } catch (error) {
      failure = { error };
    }
    const isGivenUp = failure !== null && delivery.deliveries === deliveriesMax;
    await delivery.finish(failure === null, isGivenUp ? deadLetter(textOf(failure?.error)) : null);
    this.#running.delete(delivery);
    this.#finished += 1;
    this.#finishedAt = this.#deps.clock.monotonicMillis();
    try {
      if (failure !== null) await onError(failure.error, delivery);
    } catch (error) {
      this.#handlers.fail(error);
    }
    this.#handlers.count -= 1;
    this.#handlers.onFree();
  }

  /** How many more records it should ask for. */
  get #wanted(): number {
    if (this.#state === 'stopping' || this.#cancelWait !== null) return 0;
    if (this.#isAtLimit && this.#results.size === 0) return 0;
    const nowMillis = this.#deps.clock.monotonicMillis();
    const periods = (nowMillis - this.#countedAt) / prefetchMillis;
    if (periods >= 1) {
      this.#finishedBefore = Math.floor(this.#finished / periods);
      this.#finished = 0;
      this.#countedAt = nowMillis;
    }
    // A crash counts as a delivery of the prefetched records too. It must not be their last one.
    const mayPrefetch = !this.#sawRedelivery && this.#settings.deliveriesMax > 1;
    const ahead = mayPrefetch ? Math.max(this.#finished - 1, this.#finishedBefore - 1, 0) : 0;
    const free = this.#settings.concurrency - this.#handlers.count;
    const target = Math.min(free + ahead, deliveredAtOnceMax);
    return this.#prefetched.length > target / 2 ? 0 : target - this.#prefetched.length;
  }

  #sendSoon(): void {
    if (this.#isSending || this.#state === 'ended') return;
    this.#isSending = true;
    this.#deps.clock.afterTurn(() => void this.#send().catch((error) => this.#end(error)));
  }

  async #send(): Promise<void> {
    const limit = this.#wanted;
    const results = this.#results;
    // Results wait for the next request for records, unless that may take long.
    const mayWait = this.#prefetched.length > 0 && !this.#isUrgent;
    const isEmpty = results.size === 0 && !results.needsTrim;
    if (this.#state === 'ended' || (limit === 0 && (isEmpty || mayWait))) {
      this.#isSending = false;
      if (this.#state === 'stopping' && this.#running.size === 0) this.#end();
      return;
    }
    this.#results = new Results();
    this.#isUrgent = false;
    const { clock } = this.#deps;
    const sentAt = clock.monotonicMillis();
    const delivered = await this.#exchange(results, limit);
    this.#isAtLimit = delivered === null;
    if (delivered === null) {
      this.#isSending = false;
      return this.#continue();
    }
    await this.#receive(delivered);
    // Time in which all handlers wait for the cluster does not count. Otherwise a slow cluster
    // would make fast jobs look slow, and each would need a command of its own.
    if (this.#handlers.count === 0) {
      this.#countedAt += clock.monotonicMillis() - Math.max(sentAt, this.#finishedAt);
    }
    if (delivered.seqs.length < limit && delivered.deliveries === 1) this.#wait();
    this.#isSending = false;
    this.#continue();
  }

  /** For Delivery only: a handler may wait for its result. */
  hurry(): void {
    this.#isUrgent = true;
    this.#sendSoon();
  }

  /** @returns null if a limit keeps further records from this consumer */
  async #exchange(results: Results, limit: number): Promise<Delivered | null> {
    const { stream, group, deleteAcknowledged: trims } = this.#settings;
    const { acknowledged, returned, retries } = results;
    const asked = { stream, group, lease: `${this.#deps.lease.id}`, createAt: null, trims, limit };
    try {
      const delivered = await this.#deps.consume({ ...asked, acknowledged, returned, retries });
      results.resolve();
      return delivered;
    } catch (error) {
      const code = error instanceof QuorateError ? error.code : null;
      if (results.size === 0 && (code === 'TOO_LARGE' || code === 'STATE_FULL')) return null;
      results.reject(error);
      throw error;
    }
  }

  /** Reads the delivered records from the server. */
  async #receive({ seqs, deliveries, index }: Delivered): Promise<void> {
    if (seqs.length === 0) return;
    this.#sawRedelivery = deliveries > 1;
    const nowMillis = this.#deps.clock.monotonicMillis();
    const runs = await Promise.all(runsOf(seqs).map(([from, end]) => this.#read(from, end, index)));
    for (const record of runs.flat()) {
      this.#prefetched.push(new Delivery(this, record, deliveries, nowMillis));
    }
    if (this.#state === 'stopping') this.#returnPrefetched(Number.POSITIVE_INFINITY);
  }

  async #read(first: number, end: number, index: number): Promise<readonly StreamRecord[]> {
    const records: StreamRecord[] = [];
    for (let seq = first; seq < end; ) {
      try {
        const page = await this.#deps.read(seq, end - seq, index);
        records.push(...page);
        seq += page.length;
      } catch (error) {
        if (!hasCode(error, 'TRIMMED')) throw error;
        // The group counts the returned records as trimmed.
        const kept = Math.min(error.hints.expected ?? end, end);
        for (; seq < kept; seq++) this.#results.returned.push(seq);
      }
    }
    return records;
  }

  #wait(): void {
    if (this.#state !== 'running') return;
    this.#cancelWait = this.#deps.wait((error) => {
      this.#cancelWait = null;
      if (error === undefined) this.#sendSoon();
      else this.#end(error);
    });
  }

  /** Ends deliveries whose handler takes too long, and returns records that wait behind them. */
  #checkTimes(): void {
    const { clock } = this.#deps;
    const { ackTimeoutMillis } = this.#settings;
    const nowMillis = clock.monotonicMillis();
    for (const delivery of this.#running) {
      if (nowMillis - delivery.sinceMillis < ackTimeoutMillis) break;
      const message = `record ${delivery.seq} was not acknowledged within ${ackTimeoutMillis} ms`;
      if (delivery.lose(new QuorateError('FENCED', message))) void this.retry(delivery, 0);
    }
    this.#returnPrefetched(nowMillis - checkMillis);
    if (this.#results.size > 0 || this.#isAtLimit) this.hurry();
    this.#isAtLimit = false;
    this.#check = clock.after(checkMillis, () => this.#checkTimes());
  }

  #returnPrefetched(beforeMillis: number): void {
    while ((this.#prefetched.at(0)?.sinceMillis ?? beforeMillis) < beforeMillis) {
      this.#results.returned.push((this.#prefetched.shift() as Delivery).seq);
    }
  }

  #end(error?: unknown): void {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    this.#check.cancel();
    this.#cancelWait?.();
    const why = error instanceof Error ? error.message : 'the consumer has ended';
    const lost = new QuorateError('FENCED', `the consumer has lost its records (${why})`);
    this.#results.reject(lost);
    for (const delivery of this.#running) delivery.lose(lost);
    this.#finish(error);
  }
}

/** Counts the handlers of one `consume` call, across its leases. */
export interface RunningHandlers {
  count: number;
  /** Called when a handler has returned. */
  onFree: () => void;
  /** Stops the call, because `onError` has thrown this. */
  readonly fail: (error: unknown) => void;
}

/** Whether a consumer can continue after this error, under a new lease. */
export function isTemporary(error: unknown): boolean {
  if (!(error instanceof QuorateError)) return false;
  const { code } = error;
  const passing = ['LEASE_NOT_FOUND', 'FENCED', 'SESSION_EXPIRED', 'STATE_FULL'];
  return !isFinal(code) || passing.includes(code);
}

/** One delivery of a record. */
class Delivery implements Job {
  readonly seq: number;
  readonly index: number;
  readonly term: number;
  readonly timeMillis: number;
  readonly data: Uint8Array;
  declare readonly key?: string;
  readonly deliveries: number;
  /** Monotonic: when it arrived, and later when its handler began. */
  sinceMillis: number;
  readonly #consumer: Consumer;
  /** The acknowledgement or retry; null: the consumer still holds the record. */
  #outcome: Promise<void> | null = null;
  /** The last `ack` with actions, or a call with wrong arguments. It never rejects. */
  #committing: Promise<void> | null = null;
  /** Why the consumer does not hold it any more; null: it does. */
  #lost: QuorateError | null = null;
  /** Created on demand: most handlers never use it. */
  #aborter: AbortController | null = null;

  constructor(consumer: Consumer, record: StreamRecord, deliveries: number, nowMillis: number) {
    this.#consumer = consumer;
    this.seq = record.seq;
    this.index = record.index;
    this.term = record.term;
    this.timeMillis = record.timeMillis;
    this.data = record.data;
    if (record.key !== undefined) this.key = record.key;
    this.deliveries = deliveries;
    this.sinceMillis = nowMillis;
  }

  get signal(): AbortSignal {
    this.#aborter ??= new AbortController();
    return this.#aborter.signal;
  }

  ack(actions?: readonly KeyAction[]): Promise<void> {
    return this.#end(() => this.commit(actions === undefined ? [] : jobTakes.ack.actions(actions)));
  }

  /** The same as `ack`, with checked operations. */
  commit(ops: readonly Op[]): Promise<void> {
    const outcome = this.#consumer.acknowledge(this.seq, ops);
    this.#outcome = outcome;
    if (ops.length === 0) this.#consumer.hurry();
    else {
      this.#committing = outcome.catch(() => {
        this.#outcome = null;
        // Its time ran out meanwhile. Without a retry, the lease would hold the record for ever.
        if (this.#lost !== null && this.lose(this.#lost)) void this.#consumer.retry(this, 0);
      });
    }
    return outcome;
  }

  retry(options?: RetryOptions): Promise<void> {
    return this.#end(() => {
      this.#outcome = this.#consumer.retry(this, jobTakes.retry.options(options).delayMillis);
      this.#consumer.hurry();
      return this.#outcome;
    });
  }

  /** Its handler has returned or thrown. A record whose transaction has failed is never
   * acknowledged without it. @param deadLetter replaces the retry; null: it is not the last one */
  finish(hasReturned: boolean, deadLetter: readonly Op[] | null): Promise<void> | undefined {
    const committing = this.#committing;
    this.#committing = null;
    if (committing !== null) return committing.then(() => this.finish(false, deadLetter));
    if (this.#outcome !== null) return undefined;
    if (deadLetter !== null) {
      void this.commit(deadLetter);
      return this.finish(false, null);
    }
    const consumer = this.#consumer;
    this.#outcome = hasReturned
      ? consumer.acknowledge(this.seq, [])
      : consumer.retry(this, undefined);
    return undefined;
  }

  /** The consumer does not hold it any more. @returns false if it had ended before. */
  lose(reason: QuorateError): boolean {
    this.#lost = reason;
    if (this.#outcome !== null) return false;
    this.#outcome = Promise.resolve();
    this.#aborter ??= new AbortController();
    this.#aborter.abort(reason);
    return true;
  }

  /** Ends the delivery in the way that the program asks for, if it still can. */
  #end(how: () => Promise<void>): Promise<void> {
    if (this.#outcome !== null) {
      const twice = `record ${this.seq} was already acknowledged or retried: nothing was written`;
      const late = Promise.reject(this.#lost ?? new QuorateError('BAD_REQUEST', twice));
      // A program does not have to wait for the result.
      late.catch(() => {});
      return late;
    }
    try {
      return how();
    } catch (error) {
      this.#committing = Promise.resolve();
      return Promise.reject(error);
    }
  }
}

/** A program may throw anything, also what cannot be converted to text. */
function textOf(error: unknown): string {
  try {
    return String(error);
  } catch {
    return 'the handler has thrown something that is no error';
  }
}

/** Splits ascending numbers into ranges of consecutive ones: the first, and the first after it. */
function runsOf(seqs: readonly number[]): [number, number][] {
  const runs: [number, number][] = [];
  for (const seq of seqs) {
    const last = runs.at(-1);
    if (last?.[1] === seq) last[1] += 1;
    else runs.push([seq, seq + 1]);
  }
  return runs;
}
