/**
 * One consumer of a group: it gets records, runs the program's handler for each, and reports the
 * results. One `Consume` command is in flight at a time. It carries all results since the previous
 * command, and asks for more records. While there is nothing to do, the consumer waits at its
 * server and writes nothing but keepalives.
 *
 * Invariants: a handler starts only while the lease that holds its record is certainly valid. Each
 * delivery ends once: by an acknowledgement, a retry, or the end of the lease. A record that was
 * lost with its worker runs alone before it becomes a dead letter. Source: docs/adr/0022.
 */

import { Backoff } from '../../../core/base/backoff.ts';
import type { Clock, Timer } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import { hasCode, QuorateError, unlessThrown } from '../../../core/base/errors.ts';
import type { Writable } from '../../../core/wire/protobuf.ts';
import type { ConsumeRequest } from '../../../proto/generated/quorate/v1/quorate.ts';
import type { GroupName, RecordRetry } from '../../model/data.ts';
import { deliveredAtOnceMax } from '../../model/limits.ts';
import type { StreamRecord } from '../../proto/client/client-messages.ts';
import type { Refusals } from '../support/refusals.ts';
import type { Job, JobHandler } from '../types/group-shapes.ts';
import { deadLetterOps } from './dead-letters.ts';
import { Delivery, type DeliveryOwner } from './delivery.ts';
import { isTemporary } from './holding-loop.ts';
import type { Op } from './key-ops.ts';
import type { Lease } from './lease.ts';
import type { LoneRuns } from './lone-runs.ts';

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

/** If the periodic check is this late, the process was blocked; milliseconds. */
const blockedMillis = 2 * checkMillis;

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
  readonly refusals: Refusals;
  readonly loneRuns: LoneRuns;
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
  readonly committed = Promise.withResolvers<void>();

  constructor() {
    // A program does not have to await an acknowledgement. Without this handler, a failure would be
    // an unhandled rejection.
    this.committed.promise.catch(() => {});
  }

  get size(): number {
    return this.acknowledged.length + this.returned.length + this.retries.length;
  }
}

/** The work of a consumer under one lease. */
export class Consumer implements DeliveryOwner {
  /**
   * Resolves when the consumer has stopped and reported all results. Rejects when the consumer
   * cannot continue under its lease; its handlers may still be running at that time.
   */
  readonly ended: Promise<void>;
  readonly name: DeliveryOwner['name'];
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
   * After the cluster has rejected a request for records because of a limit: when the consumer asks
   * again, unless it has results to report before; monotonic milliseconds.
   */
  #limitedUntil: number | null = null;
  /** The delivery that runs alone, or is about to. `wanted`: the group's next record must run
   * alone, and the consumer waits for its turn. */
  #turn: Delivery | 'wanted' | null = null;
  /** The time of the last periodic check, and of the last one that a blocked process had delayed;
   * monotonic milliseconds. */
  #checkedAt: number;
  #blockedAt = Number.NEGATIVE_INFINITY;

  constructor(
    settings: ConsumerSettings,
    handler: JobHandler,
    handlers: RunningHandlers,
    deps: ConsumerDeps,
  ) {
    this.#settings = settings;
    this.name = settings;
    this.#handler = handler;
    this.#handlers = handlers;
    this.#deps = deps;
    this.ended = new Promise((resolve, reject) => {
      this.#finish = (error) => (error === undefined ? resolve() : reject(error));
    });
    handlers.onFree = () => this.wake();
    this.#checkedAt = deps.clock.monotonicMillis();
    const { signal } = deps.lease;
    signal.addEventListener('abort', () => this.#end(signal.reason));
    this.#check = deps.clock.after(checkMillis, () => this.#checkTimes());
    this.wake();
  }

  /** How long the lease of this consumer lasts at least, milliseconds. */
  get remainingMillis(): number {
    return this.#deps.lease.remainingMillis;
  }

  /** Starts no further handler. The consumer ends when the running handlers have returned. */
  stop(): void {
    if (this.#state === 'running') this.#state = 'stopping';
    this.#returnPrefetched(Number.POSITIVE_INFINITY);
    if (this.#turn === 'wanted') this.#endTurn();
    this.wake();
  }

  /**
   * Ends the consumer without waiting for its handlers. Reports the results so far, aborts the
   * running deliveries, and returns their records. These deliveries do not count.
   */
  close(reason: QuorateError): void {
    for (const delivery of this.#running) {
      if (delivery.lose(reason)) this.#results.returned.push(delivery.seq);
    }
    this.#running.clear();
    this.stop();
  }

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

  retry({ seq, deliveries }: Job, delayMillis: number | undefined): Promise<void> {
    const { retryMillis, deliveriesMax } = this.#settings;
    const doubled = new Backoff(retryMillis, retryMillisMax).after(deliveries);
    // After the last attempt, the next delivery decides on the dead letter, so it need not wait.
    const delay = deliveries === deliveriesMax ? 0 : (delayMillis ?? doubled);
    return this.#report(this.#results.retries, { seq, delayMillis: delay });
  }

  fail(job: Job, delayMillis: number | undefined): Promise<void> {
    if (job.deliveries < this.#settings.deliveriesMax) return this.retry(job, delayMillis);
    // The record is given up now, because the next consumer would take it for a lost one.
    const ops = this.#deadLetter(job, job.deliveries, noResult);
    const outcome = this.acknowledge(job.seq, ops).catch(() => this.retry(job, delayMillis));
    outcome.catch(() => {});
    return outcome;
  }

  #deadLetter(job: Job, deliveries: number, error: string): readonly Op[] {
    return deadLetterOps(this.#settings, job, { deliveries, error });
  }

  /**
   * The number of the last delivery that a handler gets. That delivery runs alone. If handlers run
   * side by side, it is an additional one for lost records: otherwise each record that merely keeps
   * failing would stop all other handlers once.
   */
  get #loneDelivery(): number {
    const { concurrency, deliveriesMax } = this.#settings;
    return concurrency === 1 && this.#deps.loneRuns.calls === 1 ? deliveriesMax : deliveriesMax + 1;
  }

  #endTurn(): void {
    this.#turn = null;
    this.#deps.loneRuns.release(this);
  }

  #report<Result>(list: Result[], result: Result): Promise<void> {
    list.push(result);
    this.#sendSoon();
    return this.#results.committed.promise;
  }

  /** Starts handlers while there are prefetched records and fewer than `concurrency` run. */
  wake(): void {
    if (this.#state === 'ended') return;
    while (this.#handlers.count < this.#settings.concurrency && this.#prefetched.length > 0) {
      if (this.#turn !== this.#prefetched.at(0) && this.#deps.loneRuns.pauses(this)) break;
      // The lease may have expired while the process was paused, and another consumer may have the
      // record. `LeaseKeeper` aborts the lease at its next check.
      if (this.#deps.lease.remainingMillis === 0) return;
      void this.#run(this.#prefetched.shift() as Delivery);
    }
    this.#sendSoon();
  }

  async #run(delivery: Delivery): Promise<void> {
    const { deliveriesMax, ackTimeoutMillis, onError } = this.#settings;
    const { clock, loneRuns } = this.#deps;
    const { deliveries } = delivery;
    const isAlone = this.#turn === delivery;
    const isTried = isAlone || deliveries <= deliveriesMax;
    this.#handlers.count += 1;
    this.#running.add(delivery);
    delivery.sinceMillis = clock.monotonicMillis();
    const run = { deadlineMillis: delivery.sinceMillis + ackTimeoutMillis };
    loneRuns.began(run);
    let failure: { readonly error: unknown } | null = null;
    try {
      const tries = Math.min(deliveries - 1, this.#loneDelivery);
      if (isTried) await this.#handler(delivery);
      else await delivery.commit(this.#deadLetter(delivery, tries, noResult));
    } catch (error) {
      failure = { error };
    }
    const deadLetter = () =>
      this.#deadLetter(delivery, deliveries, failure === null ? noResult : textOf(failure.error));
    const isLast = isTried && deliveries >= deliveriesMax;
    await delivery.finish(failure === null, isLast ? deadLetter : null);
    if (this.#turn === delivery) {
      // Other handlers wait for the result, or their crash would make this record a dead letter.
      this.hurry();
      await delivery.settled();
      if (this.#turn === delivery) this.#endTurn();
    }
    loneRuns.ended(run);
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
    if (this.#limitedUntil !== null && this.#results.size === 0) return 0;
    const { clock, loneRuns } = this.#deps;
    const nowMillis = clock.monotonicMillis();
    const free = this.#settings.concurrency - this.#handlers.count;
    if (loneRuns.pauses(this)) {
      return this.#turn === 'wanted' && free > 0 && loneRuns.hasTurn(this, nowMillis) ? 1 : 0;
    }
    const periods = (nowMillis - this.#countedAt) / prefetchMillis;
    if (periods >= 1) {
      this.#finishedBefore = Math.floor(this.#finished / periods);
      this.#finished = 0;
      this.#countedAt = nowMillis;
    }
    // A crash counts as a delivery of the prefetched records too, so it must not be their last.
    const mayPrefetch = !this.#sawRedelivery && this.#settings.deliveriesMax > 1;
    const ahead = mayPrefetch ? Math.max(this.#finished - 1, this.#finishedBefore - 1, 0) : 0;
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
    const hasTurn = this.#turn === 'wanted' && limit > 0;
    const delivered = await this.#exchange(results, limit, hasTurn ? 0 : this.#loneDelivery);
    if (delivered === null) {
      if (hasTurn) this.#endTurn();
      this.#isSending = false;
      return this.wake();
    }
    await this.#receive(delivered, hasTurn);
    // Time in which all handlers wait for the cluster does not count. Otherwise a slow cluster
    // would make fast jobs look slow, and each would need a command of its own.
    if (this.#handlers.count === 0) {
      this.#countedAt += clock.monotonicMillis() - Math.max(sentAt, this.#finishedAt);
    }
    if (delivered.seqs.length < limit && delivered.deliveries === 1) this.#wait();
    this.#isSending = false;
    this.wake();
  }

  hurry(): void {
    this.#isUrgent = true;
    this.#sendSoon();
  }

  /**
   * Sends one `Consume` command, which reports `results` and asks for up to `limit` records.
   * @param loneDelivery the redelivery that the group must keep back; 0: none
   * @returns null if a limit of the cluster keeps further records from this consumer
   */
  async #exchange(
    results: Results,
    limit: number,
    loneDelivery: number,
  ): Promise<Delivered | null> {
    const { stream, group, deleteAcknowledged: trims } = this.#settings;
    const { lease, refusals, clock } = this.#deps;
    const { acknowledged, returned, retries } = results;
    const asked = {
      stream,
      group,
      lease: `${lease.id}`,
      createAt: null,
      trims,
      limit,
      loneDelivery,
    };
    try {
      const delivered = await this.#deps.consume({ ...asked, acknowledged, returned, retries });
      results.committed.resolve();
      this.#limitedUntil = null;
      refusals.served(this);
      return delivered;
    } catch (error) {
      if (results.size === 0 && (hasCode(error, 'TOO_LARGE') || hasCode(error, 'STATE_FULL'))) {
        const pauseMillis = refusals.note(this, nameOf(this.#settings), error);
        this.#limitedUntil = clock.monotonicMillis() + pauseMillis;
        return null;
      }
      results.committed.reject(error);
      throw error;
    }
  }

  /** Reads the delivered records from the server. @param hasTurn the request was for a lone run */
  async #receive({ seqs, deliveries, index }: Delivered, hasTurn: boolean): Promise<void> {
    const isKeptBack = deliveries > 1 && seqs.length === 0;
    if (isKeptBack && !hasTurn) return this.#askForTurn();
    const isLone = deliveries > 1 && deliveries === this.#loneDelivery;
    if (seqs.length > 0) this.#sawRedelivery = deliveries > 1;
    const nowMillis = this.#deps.clock.monotonicMillis();
    const runs = await Promise.all(runsOf(seqs).map(([from, end]) => this.#read(from, end, index)));
    const got = runs.flat().map((record) => new Delivery(this, record, deliveries, nowMillis));
    for (const delivery of got) this.#prefetched.push(delivery);
    if (this.#state !== 'running') this.#returnPrefetched(Number.POSITIVE_INFINITY);
    else if (isLone && got[0] !== undefined) this.#turn = got[0];
    else if (hasTurn) this.#endTurn();
  }

  #askForTurn(): void {
    this.#returnPrefetched(Number.POSITIVE_INFINITY);
    if (this.#state !== 'running') return;
    this.#turn = 'wanted';
    this.#deps.loneRuns.ask(this);
  }

  async #read(first: number, end: number, index: number): Promise<readonly StreamRecord[]> {
    const records: StreamRecord[] = [];
    for (let seq = first; seq < end;) {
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
      else if (isTemporary(error)) this.#end(error);
      // The consumer stops in order, so that its running handlers keep their records.
      else this.#handlers.fail(error);
    });
  }

  /**
   * The periodic check: ends deliveries whose handler has exceeded `ackTimeoutMillis`, and returns
   * prefetched records that have waited too long.
   */
  #checkTimes(): void {
    const { clock, loneRuns } = this.#deps;
    const { ackTimeoutMillis, concurrency } = this.#settings;
    const nowMillis = clock.monotonicMillis();
    if (nowMillis - this.#checkedAt > checkMillis + blockedMillis) this.#blockedAt = nowMillis;
    this.#checkedAt = nowMillis;
    for (const delivery of this.#running) {
      if (nowMillis - delivery.sinceMillis < ackTimeoutMillis) break;
      const message = `record ${delivery.seq} was not acknowledged within ${ackTimeoutMillis} ms`;
      if (this.#turn === delivery) this.#endTurn();
      if (!delivery.lose(new QuorateError('FENCED', message))) continue;
      // Another handler may have blocked the process, so the record counts as lost, not as failed.
      if (delivery.sinceMillis <= this.#blockedAt) void this.retry(delivery, 0);
      else void this.fail(delivery, 0);
    }
    this.#returnPrefetched(nowMillis - checkMillis);
    // If all handlers of this consumer hang, its turn would stop the other consumers for ever.
    const isStuck = this.#handlers.count >= concurrency && loneRuns.hasTurn(this, nowMillis);
    if (this.#turn === 'wanted' && isStuck) this.#endTurn();
    const mayAsk = nowMillis >= (this.#limitedUntil ?? Number.POSITIVE_INFINITY);
    if (mayAsk) this.#limitedUntil = null;
    if (this.#results.size > 0 || mayAsk || this.#turn === 'wanted') this.hurry();
    this.#check = clock.after(checkMillis, () => this.#checkTimes());
  }

  #returnPrefetched(beforeMillis: number): void {
    while ((this.#prefetched.at(0)?.sinceMillis ?? beforeMillis) < beforeMillis) {
      const delivery = this.#prefetched.shift() as Delivery;
      this.#results.returned.push(delivery.seq);
      if (this.#turn === delivery) this.#endTurn();
    }
  }

  #end(error?: unknown): void {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    this.#check.cancel();
    this.#cancelWait?.();
    this.#endTurn();
    const why = error instanceof Error ? error.message : 'the consumer has ended';
    const lost = new QuorateError('FENCED', `the consumer has lost its records (${why})`);
    this.#results.committed.reject(lost);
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

/** Names a consumer in messages. */
export function nameOf({ stream, group }: GroupName): string {
  return `the consumer of the group "${group}" of "${stream}"`;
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
