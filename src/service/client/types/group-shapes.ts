/**
 * Options and results of the calls about consumer groups: plain shapes, part of the public API.
 */

import type { StreamRecord } from '../../proto/client/client-messages.ts';
import type { CallOptions } from './calls.ts';
import type { KeyAction } from './key-shapes.ts';

/**
 * Options of `consume`. The cluster stores none of these options, so give all consumers of a group
 * the same ones.
 */
export interface ConsumeOptions {
  /** Name of the stream. @default 'log' */
  readonly stream?: string | undefined;
  /** Name of the group. Each group gets every record; its consumers share them.
   * @default 'workers' */
  readonly group?: string | undefined;
  /** Where a new group begins: a sequence, or 'end' for new records only. An existing group keeps
   * its position. @default the first record that is kept */
  readonly from?: number | 'end' | undefined;
  /** How many handlers run at the same time, at most 1000. @default 1 */
  readonly concurrency?: number | undefined;
  /** If this process dies or is cut off, others get its records after this time, milliseconds. At
   * least 1000. @default 10000, or `ackTimeoutMillis` if that is shorter */
  readonly ttlMillis?: number | undefined;
  /** If a handler takes longer than this, its record is delivered again, milliseconds.
   * @default 30 minutes */
  readonly ackTimeoutMillis?: number | undefined;
  /** The delay after a handler has thrown, milliseconds. It doubles with each delivery, up to an
   * hour. @default 1000 */
  readonly retryMillis?: number | undefined;
  /** After this many deliveries, a record is copied to `deadLetterStream` and acknowledged. If
   * the last one was lost with a worker that runs several handlers, the record runs once more,
   * alone. @default 5 */
  readonly deliveriesMax?: number | undefined;
  /**
   * The stream for the records that the group gives up. Their errors go to a second stream, whose
   * name ends in `.errors`.
   * @default `dead/STREAM/GROUP`
   */
  readonly deadLetterStream?: string | undefined;
  /** Trim the records that all groups of the stream have acknowledged. @default false */
  readonly deleteAcknowledged?: boolean | undefined;
  /** Gets what a handler has thrown, and is awaited. If it throws too, `consume` rejects.
   * @default prints it with `console.error` */
  readonly onError?: ((error: unknown, job: Job) => unknown) | undefined;
  /** Stops the consumer. `consume` resolves when the running handlers have returned. */
  readonly signal?: AbortSignal | undefined;
}

/** A record that was delivered to a consumer. */
export interface Job extends StreamRecord {
  /** How often the record was delivered, including this time. */
  readonly deliveries: number;
  /** A text for the handler's own writes. It is the same in each delivery of this record to this
   * group, and in no other. Add a suffix for each further write. */
  readonly idempotencyKey: string;
  /** Aborted when the consumer does not hold the record any more, so that another one may get it.
   * The reason is a `QuorateError` with FENCED. */
  readonly signal: AbortSignal;
  /** How long the consumer's lease lasts at least, even if no server answers or the process is
   * suspended, milliseconds; 0: the record is lost, or may be. */
  readonly remainingMillis: number;
  /**
   * Acknowledges the record now, and resolves when that is committed. The `actions` are done in the
   * same transaction, so they take effect exactly once. Rejects with FENCED if the consumer does
   * not hold the record any more, or with the error of an action; then nothing was done.
   */
  ack(actions?: readonly KeyAction[]): Promise<void>;
  /**
   * Gives the record back, for another delivery. Rejects with FENCED if the consumer does not hold
   * the record any more.
   */
  retry(options?: RetryOptions): Promise<void>;
}

/** Options of `Job.retry`. */
export interface RetryOptions {
  /** When to deliver the record again, milliseconds. @default as after a handler has thrown */
  readonly delayMillis?: number | undefined;
}

/** Processes a record. If it returns or resolves, the record is acknowledged. If it throws or
 * rejects, the record is delivered again later. */
export type JobHandler = (job: Job) => unknown;

/** Options of `deadLetters`. The time limit applies to each request. */
export interface DeadLetterOptions
  extends CallOptions,
    Pick<ConsumeOptions, 'stream' | 'group' | 'deadLetterStream'> {}

/** Options of `retryDeadLetters`. */
export interface RetryDeadLettersOptions extends DeadLetterOptions {
  /** Retry only this many dead letters, the oldest first. @default all */
  readonly limit?: number | undefined;
  /** Retry also if the queue has other groups. They get the records a second time.
   * @default false */
  readonly toAllGroups?: boolean | undefined;
}

/** Why a consumer group has given up a record. */
export interface JobFailure {
  /** The stream from which the record was consumed. `group` is the group that gave it up. */
  readonly stream: string;
  readonly group: string;
  /** The sequence of the record in the stream from which it was consumed. */
  readonly seq: number;
  /** How often the record was delivered to a handler. */
  readonly deliveries: number;
  /** What the last handler has thrown, as one line of at most 1,024 bytes. */
  readonly error: string;
}

/** A record of a dead-letter stream. It has the `data` and the `key` of the original. */
export interface DeadLetter extends StreamRecord {
  /**
   * Why the record was given up. Null if something other than a consumer has appended it to the
   * dead-letter stream, or if its failure was deleted.
   */
  readonly failure: JobFailure | null;
}
