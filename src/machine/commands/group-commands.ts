/**
 * Commands of consumer groups and their replies. A group is a named reader of one stream. The
 * cluster stores its position and shares the records among its consumers. A consumer is identified
 * by a lease: it holds a delivered record until it acknowledges or releases it, or its lease ends.
 * Source: docs/adr/0065-queue-deliveries.md.
 */

import type { Index, Term } from '../../raft/types.js';
import type { SessionTag } from './session-tag.js';

/** Identifies a group. */
export interface GroupName {
  readonly stream: string;
  readonly group: string;
}

/** A record that the consumer could not process. It is delivered again after the delay. */
export interface RecordRetry {
  readonly seq: number;
  readonly delayMillis: number;
}

/**
 * Ends deliveries of a consumer, and then delivers more records to it. Reply: `delivered`.
 * LEASE_NOT_FOUND; NOT_FOUND if the group does not exist; FENCED if the consumer does not hold a
 * record that it acknowledges. NOT_FOUND also if a group of this name was deleted while the lease
 * held records of it. A command without results gets TOO_LARGE or STATE_FULL instead of an empty
 * reply if a limit keeps records from it.
 */
export interface Consume extends GroupName {
  readonly op: 'consume';
  readonly tag: SessionTag | null;
  readonly lease: number;
  /** Creates the group if it does not exist. It begins at this record, but not before the first
   * kept one and not after the next new one. Null: the group must exist. */
  readonly createAt: number | null;
  /** Records that are done. The group never gets them again. */
  readonly acknowledged: readonly number[];
  /** Records that the consumer has not begun. These deliveries are not counted. */
  readonly returned: readonly number[];
  readonly retries: readonly RecordRetry[];
  /** Trims the stream up to the first record that one of its groups has not acknowledged. */
  readonly trims: boolean;
  /** The most records to deliver; more than `deliveredAtOnceMax` (base/limits) are never sent. */
  readonly limit: number;
  /** The leader sets it while the quota is reached: see `openAtLimitMax`. @default false */
  readonly isFull?: boolean | undefined;
}

/** Deletes a group, but no record. NOT_FOUND if it does not exist. */
export interface DeleteGroup extends GroupName {
  readonly op: 'deleteGroup';
  readonly tag: SessionTag | null;
}

/** All commands about groups. */
export type GroupCommand = Consume | DeleteGroup;

/** Replies to `GroupCommand`. */
export type GroupReply = { readonly index: Index; readonly term: Term } & (
  | {
      readonly kind: 'delivered';
      /** The records that the consumer holds now, ascending. A record that was delivered before
       * comes alone. */
      readonly seqs: readonly number[];
      /** How often each of them was delivered, including this time. */
      readonly deliveries: number;
    }
  | { readonly kind: 'groupDeleted' }
);

/** The state of a consumer group. */
export interface GroupState {
  readonly name: string;
  /** The first record that is neither acknowledged nor deleted. */
  readonly firstOpenSeq: number;
  /** Number of records that wait for a consumer. */
  readonly waiting: number;
  /** Number of records that consumers hold. */
  readonly held: number;
  /** Number of records whose delay has not passed. Those that no consumer has reached yet count as
   * waiting. */
  readonly delayed: number;
  /** Number of records that were trimmed before the group had acknowledged them. */
  readonly trimmed: number;
}
