/**
 * One consumer of a group: it gets records, runs the program's handler for each, and reports the
 * results. One `Consume` command is in flight at a time. It carries all results since the previous
 * command, and asks for more records. While there is nothing to do, the consumer waits at its
 * server and writes nothing but keepalives.
 *
 * Invariants: a handler starts only while the lease that holds its record is certainly valid. Each
 * delivery ends once: by an acknowledgement, a retry, or the end of the lease. Source:
 * docs/adr/0022.
 */

import type { Clock, Timer } from '../../base/clock.js';
import { Queue } from '../../base/collections/queue.js';
import type { GroupName, RecordRetry } from '../../base/data.js';
import { hasCode, invalidInput, QuorateError, unlessThrown } from '../../base/errors.js';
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

/**
 * A consumer prefetches as many records as its handlers have finished in this time. So fast jobs
 * need few commands, and slow jobs do not wait behind each other in one process.
 */
const prefetchMillis = 50;

/**
 * Interval of a consumer's periodic check. A prefetched record that no handler has begun goes back
 * to the group after one to two intervals.
 */
const checkMillis = 250;

/** The longest delay after a handler has thrown, milliseconds. */
const retryMillisMax = 3_600_000;

/** The error text of a dead letter whose last delivery failed without an exception. */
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
  /**
   * Reads consecutive records of the stream, at least one.
   * @param existedAt a log index at which the stream existed; a later stream of its name is not
   *   read
   */
  read(from: number, limit: number, existedAt: number): Promise<readonly StreamRecord[]>;
  /** Executes operations in one transaction. */
  write(ops: readonly Op[]): Promise<unknown>;
  /** Calls `then` once, when the group may have a record. @returns a function that cancels it. */
  wait(then: (error?: unknown) => void): () => void;
}

/** The records that one `Consume` command has assigned to this consumer. */
export interface Delivered {
  readonly seqs: readonly number[];
  readonly deliveries: number;
  /** The log index of the `Consume` command. */
  readonly index: number;
}

/** The acknowledgements, returned records and retries that the next `Consume` command carries. */
class Results {
  readonly acknowledged: number[] = [];
  readonly returned: number[] = [];
  readonly retries: RecordRetry[] = [];
  /**
   * True if a transaction has acknowledged records that are to be deleted. Only a `Consume` command
   * deletes them, so one must be sent even without other results.
   */
  needsTrim = false;
  resolve: () => void = () => {};
  reject: (error: unknown) => void = () => {};
  readonly committed = new Promise<void>((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });

  constructor() {
    // A program does not have to await an acknowledgement. Without this handler, a failure would be
    // an unhandled rejection.
    this.committed.catch(() => {});
  }

  get size(): number {
    return this.acknowledged.length + this.returned.length + this.retries.length;
  }
}

/** The work of a consumer under one lease. */
export class Consumer {
  /**
   * Resolves when the consumer has stopped and reported all results. Rejects when the consumer
   * cannot continue under its lease; its handlers may still be running at that time.
   */
  readonly ended: Promise<void>;
  readonly #settings: ConsumerSettings;
  readonly #deps: ConsumerDeps;
  readonly #handler: JobHandler;
  /** Records that were delivered to this consumer, and whose handler has not begun. */
  readonly #prefetched = new Queue<Delivery>();
  /** Deliveries whose handler has not returned. */
  readonly #running = new Set<Delivery>();
  /** Counts running handlers, also those of earlier leases, which count for `concurrency` too. */
  readonly #handlers: RunningHandlers;
  #results = new Results();
  #finish: (error?: unknown) => void = () => {};
  #isSending = false;
  /** True if the results must be sent at once: a handler waits for them, or they are old. */
  #isUrgent = false;
  /** `stopping`: no further handler starts, and the consumer ends when the running ones have. */
  #state: 'running' | 'stopping' | 'ended' = 'running';
  /**
   * Cancels the wait for new records at the server; null: not waiting, the group may have records.
   */
  #cancelWait: (() => void) | null = null;
  #check: Timer;
  /** How many handlers have finished since `#countedAt`, and in the prefetch period before. */
  #finished = 0;
  #finishedBefore = 0;
  #countedAt = 0;
  /** When the last handler returned, monotonic milliseconds. */
  #finishedAt = 0;
  /**
   * True if the last delivered records had been delivered before. The consumer then prefetches
   * nothing, and asks for records only when a handler is free.
   */
  #sawRedelivery = false;
  /**
   * True after the cluster has rejected a request for records because of a limit. The consumer asks
   * again when it has results to report, or after its next periodic check.
   */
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

  /** How long the lease of this consumer lasts at least, milliseconds. */
  get remainingMillis(): number {
    return this.#deps.lease.remainingMillis;
  }

  /** Starts no further handler. The consumer ends when the running handlers have returned. */
  stop(): void {
    if (this.#state === 'running') this.#state = 'stopping';
    this.#returnPrefetched(Number.POSITIVE_INFINITY);
    this.#continue();
  }

  /**
   * Ends the consumer without waiting for its handlers. Reports the results so far, aborts the
   * running deliveries, and asks for their records to be delivered again.
   */
  close(reason: QuorateError): void {
    for (const delivery of this.#running) {
      if (delivery.lose(reason)) this.#results.retries.push({ seq: delivery.seq, delayMillis: 0 });
    }
    this.#running.clear();
    this.stop();
  }

  /**
   * Acknowledges a record, in one transaction with `ops` if there are any. Resolves when the
   * acknowledgement is committed. Only `Delivery` calls this.
   */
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

  /**
   * Asks the group to deliver a record again after a delay. Only `Delivery` calls this.
   * @param delayMillis undefined: the delay doubles with each delivery
   */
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

  /** Starts handlers while there are prefetched records and fewer than `concurrency` run. */
  #continue(): void {
    if (this.#state === 'ended') return;
    while (this.#handlers.count < this.#settings.concurrency && this.#prefetched.length > 0) {
      // The lease may have expired while the process was paused, and another consumer may have the
      // record. `LeaseKeeper` aborts the lease at its next check.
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

  /** How many more records the consumer should ask for now. */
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
    // A crash counts as a delivery of the prefetched records too. If that were their last delivery,
    // they would become dead letters although no handler has seen them.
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
    // Results are sent with the next request for records, which saves a command, unless they are
    // urgent or no prefetched record is left.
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

  /** Sends the results at once, without waiting for the next request for records. */
  hurry(): void {
    this.#isUrgent = true;
    this.#sendSoon();
  }

  /**
   * Sends one `Consume` command, which reports `results` and asks for up to `limit` records.
   * @returns null if a limit of the cluster keeps further records from this consumer
   */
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
        // These records were trimmed after their delivery. They are returned to the group, which
        // counts them as trimmed.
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

  /**
   * The periodic check: ends deliveries whose handler has exceeded `ackTimeoutMillis`, and returns
   * prefetched records that have waited too long.
   */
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
  /** Makes the `consume` call fail with this error, for example one that `onError` has thrown. */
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
  /** When the record arrived, and later when its handler began; monotonic milliseconds. */
  sinceMillis: number;
  readonly #consumer: Consumer;
  /** The acknowledgement or retry; null: the consumer still holds the record. */
  #outcome: Promise<void> | null = null;
  /**
   * Settles when the last `ack` with actions has ended, and never rejects. Also set after an `ack`
   * or `retry` with wrong arguments. If set, `finish` does not acknowledge the record.
   */
  #committing: Promise<void> | null = null;
  /** Why the consumer does not hold the record any more; null: the record was not lost. */
  #lost: QuorateError | null = null;
  /** The controller of `signal`. Created on demand, because most handlers never use the signal. */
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

  get remainingMillis(): number {
    return this.#lost === null ? this.#consumer.remainingMillis : 0;
  }

  ack(actions?: readonly KeyAction[]): Promise<void> {
    return this.#end(() => this.commit(actions === undefined ? [] : jobTakes.ack.actions(actions)));
  }

  /** Acknowledges the record in one transaction with `ops`, which are already checked. */
  commit(ops: readonly Op[]): Promise<void> {
    const outcome = this.#consumer.acknowledge(this.seq, ops);
    this.#outcome = outcome;
    if (ops.length === 0) this.#consumer.hurry();
    else {
      this.#committing = outcome.catch(() => {
        this.#outcome = null;
        // The delivery timed out during the failed transaction. Without a retry, the lease would
        // hold the record for ever.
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

  /**
   * Acknowledges or retries the record after its handler has returned or thrown, unless the handler
   * has done so. A record whose transaction has failed is retried, never acknowledged.
   * @param deadLetter the operations that replace the retry; null: this is not the last delivery
   */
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

  /**
   * Notes that the consumer does not hold the record any more, and aborts `signal`.
   * @returns false if the delivery had already ended
   */
  lose(reason: QuorateError): boolean {
    this.#lost = reason;
    if (this.#outcome !== null) return false;
    this.#outcome = Promise.resolve();
    this.#aborter ??= new AbortController();
    this.#aborter.abort(reason);
    return true;
  }

  /** Runs the program's `ack` or `retry`. Rejects if the delivery has already ended. */
  #end(how: () => Promise<void>): Promise<void> {
    if (this.#outcome !== null) {
      const twice = `record ${this.seq} was already acknowledged or retried: nothing was written`;
      const late = Promise.reject(this.#lost ?? invalidInput(twice));
      // A program does not have to await the result. Without this handler, the rejection would be
      // unhandled.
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

/** The text of a thrown value. A program may throw anything, even a value that `String` rejects. */
function textOf(error: unknown): string {
  return unlessThrown(() => String(error)) ?? 'the handler has thrown something that is no error';
}

/** Splits ascending numbers into ranges of consecutive numbers, each as [first, last + 1]. */
function runsOf(seqs: readonly number[]): [number, number][] {
  const runs: [number, number][] = [];
  for (const seq of seqs) {
    const last = runs.at(-1);
    if (last?.[1] === seq) last[1] += 1;
    else runs.push([seq, seq + 1]);
  }
  return runs;
}
