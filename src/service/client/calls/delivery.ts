/**
 * One delivery of a record to a handler: the `Job` that the program gets. Its consumer
 * (consumer.ts) sends the result.
 *
 * Invariant: a delivery ends once, and a record whose transaction has failed is never acknowledged.
 */

import { hash } from 'node:crypto';
import { invalidInput, type QuorateError } from '../../../core/base/errors.ts';
import type { GroupName } from '../../model/data.ts';
import type { StreamRecord } from '../../proto/client/client-messages.ts';
import { jobTakes } from '../arguments.ts';
import type { Job, RetryOptions } from '../types/group-shapes.ts';
import type { KeyAction } from '../types/key-shapes.ts';
import type { Op } from './key-ops.ts';

/** The consumer of a delivery. Each promise resolves when the result is committed. */
export interface DeliveryOwner {
  readonly name: GroupName;
  /** How long the consumer's lease lasts at least, milliseconds. */
  readonly remainingMillis: number;
  /** Acknowledges a record, in one transaction with `ops` if there are any. */
  acknowledge(seq: number, ops: readonly Op[]): Promise<void>;
  /** Asks the group to deliver a record again. @param delayMillis undefined: the delay doubles with
   * each delivery */
  retry(job: Job, delayMillis: number | undefined): Promise<void>;
  /** Like `retry`, but after the last delivery the record becomes a dead letter. */
  fail(job: Job, delayMillis: number | undefined): Promise<void>;
  /** Sends the results at once, without waiting for the next request for records. */
  hurry(): void;
}

/** One delivery of a record. */
export class Delivery implements Job {
  readonly seq: number;
  readonly index: number;
  readonly term: number;
  readonly timeMillis: number;
  readonly data: Uint8Array;
  declare readonly key?: string;
  readonly deliveries: number;
  /** When the record arrived, and later when its handler began; monotonic milliseconds. */
  sinceMillis: number;
  readonly #consumer: DeliveryOwner;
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

  constructor(
    consumer: DeliveryOwner,
    record: StreamRecord,
    deliveries: number,
    nowMillis: number,
  ) {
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

  /** A new stream of the same name repeats the sequences, and a restored cluster the indexes. Two
   * streams can get records in one entry of the log, and two groups must not share their keys. */
  get idempotencyKey(): string {
    const { stream, group } = this.#consumer.name;
    const parts = [stream, group, this.seq, this.index, this.timeMillis];
    return `job-${hash('sha256', JSON.stringify(parts), 'hex').slice(0, 32)}`;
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
        if (this.#lost !== null && this.lose(this.#lost)) void this.#consumer.fail(this, 0);
      });
    }
    return outcome;
  }

  retry(options?: RetryOptions): Promise<void> {
    return this.#end(() => {
      this.#outcome = this.#consumer.fail(this, jobTakes.retry.options(options).delayMillis);
      this.#consumer.hurry();
      return this.#outcome;
    });
  }

  /**
   * Acknowledges or retries the record after its handler has returned or thrown, unless the handler
   * has done so. A record whose transaction has failed is retried, never acknowledged.
   * @param deadLetter makes the operations that replace a retry; null: more deliveries are left
   */
  finish(
    hasReturned: boolean,
    deadLetter: (() => readonly Op[]) | null,
  ): Promise<void> | undefined {
    const committing = this.#committing;
    this.#committing = null;
    if (committing !== null) return committing.then(() => this.finish(false, deadLetter));
    if (this.#outcome !== null) return undefined;
    if (!hasReturned && deadLetter !== null) {
      void this.commit(deadLetter());
      return this.finish(false, null);
    }
    const consumer = this.#consumer;
    this.#outcome = hasReturned
      ? consumer.acknowledge(this.seq, [])
      : consumer.retry(this, undefined);
    return undefined;
  }

  /** Resolves when the acknowledgement or retry is committed, or has failed. */
  async settled(): Promise<void> {
    await Promise.allSettled([this.#outcome]);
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
