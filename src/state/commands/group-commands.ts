/**
 * Commands of consumer groups and their replies. A group is a named reader of one stream. The
 * cluster stores its position and shares the records among its consumers. A consumer is identified
 * by a lease: it holds a delivered record until it acknowledges or releases it, or its lease ends.
 * Source: docs/adr/0022.
 */

import type { RecordRetry } from '../../base/data.js';
import type { UnionOf } from '../../base/encoding/format.js';
import {
  flag,
  list,
  maybe,
  numbers,
  optional,
  record,
  text,
  u16,
  u64,
} from '../../base/encoding/format.js';
import { leasesPerCommandMax } from '../../base/limits.js';
import { type CommandTable, logPosition, sessionTag } from '../command-format.js';

/** The machine's own limit for names is lower. */
const name = text(1024, 'name');

/** The fields of `GroupName`. */
export const groupName = { stream: name, group: name };

const retry = record<RecordRetry>({ seq: u64, delayMillis: u64 });

const ofGroup = record({ tag: sessionTag, ...groupName });

/** The commands about groups. */
export const groupCommands = {
  /**
   * Ends deliveries of a consumer, and then delivers more records to it. Reply: `delivered`.
   * LEASE_NOT_FOUND; NOT_FOUND if the group does not exist; FENCED if the consumer does not hold a
   * record that it acknowledges. NOT_FOUND also if a group of this name was deleted while the lease
   * held records of it. A command without results gets TOO_LARGE or STATE_FULL instead of an empty
   * reply if a limit keeps records from it.
   */
  consume: {
    code: 30,
    // Not `adds`: consumers must be able to empty a queue when memory is short.
    weight: ({ limit }: { readonly limit: number }) => (limit === 0 ? 'frees' : 'keeps'),
    body: record({
      tag: sessionTag,
      ...groupName,
      lease: u64,
      /** Creates the group if it does not exist. It begins at this record, but not before the first
       * kept one and not after the next new one. Null: the group must exist. */
      createAt: optional(u64),
      /** Records that are done. The group never gets them again. */
      acknowledged: numbers,
      /** Records that the consumer has not begun. These deliveries are not counted. */
      returned: numbers,
      retries: list(u16, retry, leasesPerCommandMax, 'retries'),
      /** Trims the stream up to the first record that one of its groups has not acknowledged. */
      trims: flag,
      /** The most records to deliver, and never more than `deliveredAtOnceMax` (base/limits). */
      limit: u64,
      /** The leader sets it while the quota is reached: see `openAtLimitMax`. @default false */
      isFull: maybe(flag),
    }),
  },
  /** Deletes a group, but no record. NOT_FOUND if it does not exist. */
  deleteGroup: { code: 31, weight: 'frees', body: ofGroup },
  /** `consume` still takes the results of a paused group, but delivers nothing. Reply of both:
   * `groupChanged`, also if it was so before. NOT_FOUND if the group does not exist. */
  pauseGroup: { code: 32, weight: 'keeps', body: ofGroup },
  // A paused queue cannot be emptied.
  resumeGroup: { code: 34, weight: 'frees', body: ofGroup },
} satisfies CommandTable;

/** Their replies. */
export const groupReplies = {
  /** `seqs`: the records that the consumer holds now, ascending. A record that was delivered before
   * comes alone. `deliveries`: how often each of them was delivered, including this time. */
  delivered: { code: 30, body: record({ ...logPosition, seqs: numbers, deliveries: u64 }) },
  groupDeleted: { code: 31, body: record(logPosition) },
  groupChanged: { code: 32, body: record(logPosition) },
};

/** One of `groupCommands`. */
export type GroupCommand = UnionOf<'op', typeof groupCommands>;

/** The command of a consumer. */
export type Consume = Extract<GroupCommand, { readonly op: 'consume' }>;

/** One of `groupReplies`. */
export type GroupReply = UnionOf<'kind', typeof groupReplies>;
