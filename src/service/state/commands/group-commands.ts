/**
 * Commands of consumer groups and their replies. A group is a named reader of one stream. The
 * cluster stores its position and shares the records among its consumers. A consumer is identified
 * by a lease: the consumer holds a delivered record until it acknowledges or releases the record,
 * or its lease ends.
 * Source: docs/adr/0022.
 */

import type { UnionOf } from '../../../core/base/encoding/format.ts';
import {
  added,
  flag,
  list,
  maybe,
  numbers,
  optional,
  record,
  text,
  u16,
  u64,
} from '../../../core/base/encoding/format.ts';
import { logPosition } from '../../../core/machine/core-commands.ts';
import type { RecordRetry } from '../../model/data.ts';
import { leasesPerCommandMax } from '../../model/limits.ts';
import { type CommandTable, sessionTag } from '../command-format.ts';

/** The byte format of the name of a stream or group. The state machine enforces a lower limit. */
const name = text(1024, 'name');

/** The byte formats of the two names that identify a consumer group. */
export const groupName = { stream: name, group: name };

const retry = record<RecordRetry>({ seq: u64, delayMillis: u64 });

const ofGroup = record({ tag: sessionTag, ...groupName });

/** The formats of the commands about consumer groups. */
export const groupCommands = {
  /**
   * Acknowledges or releases records that a consumer holds, and then delivers more records to the
   * consumer. Reply: `delivered`. Errors: LEASE_NOT_FOUND; FENCED if the consumer does not hold a
   * record that it acknowledges; NOT_FOUND if the group does not exist, or if a group of this name
   * was deleted while the lease held its records. A command that only asks for records gets
   * TOO_LARGE or STATE_FULL, instead of an empty reply, if a limit prevents any delivery.
   */
  consume: {
    code: 30,
    // The weight is never `adds`, which is rejected when space is short. Consumers could then not
    // empty the queue that takes the space.
    weight: ({ limit }: { readonly limit: number }) => (limit === 0 ? 'frees' : 'keeps'),
    since: ({ loneDelivery }: { readonly loneDelivery?: number }) =>
      loneDelivery === undefined ? 1 : 2,
    body: record({
      tag: sessionTag,
      ...groupName,
      lease: u64,
      /** Creates the group if it does not exist. The group begins at this sequence number, but not
       * before the first retained record and not after the next new record. Null: the group must
       * exist. */
      createAt: optional(u64),
      /** Sequence numbers of the records that the consumer has finished. They are never delivered
       * again. */
      acknowledged: numbers,
      /** Sequence numbers of records that the consumer gives back without having begun them. These
       * deliveries do not count as attempts. */
      returned: numbers,
      retries: list(u16, retry, leasesPerCommandMax, 'retries'),
      /** The number of a redelivery that this consumer cannot run now, because it must run alone.
       * If that one is next, the reply has this number in `deliveries`, and no record. @default
       * none */
      loneDelivery: added(u64),
      /** If true, the stream is trimmed up to the first record that some group has not
       * acknowledged. */
      trims: flag,
      /** The most records to deliver, and never more than `deliveredAtOnceMax` (model/limits). */
      limit: u64,
      /** Set by the leader while the cluster's storage quota is reached. The group may then have
       * only `openAtLimitMax` unacknowledged records. @default false */
      isFull: maybe(flag),
    }),
  },
  /** Deletes a consumer group, but none of the stream's records. NOT_FOUND if there is no such
   * group. */
  deleteGroup: { code: 31, weight: 'frees', body: ofGroup },
  /** Pauses a group: `consume` still accepts acknowledgements, but delivers nothing. The reply to
   * pausing and resuming is `groupChanged`, also if nothing changed. NOT_FOUND without such a
   * group. */
  pauseGroup: { code: 32, weight: 'keeps', body: ofGroup },
  // Resuming counts as `frees`, so it is accepted when space is short. Otherwise a paused queue
  // could never be emptied.
  resumeGroup: { code: 34, weight: 'frees', body: ofGroup },
} satisfies CommandTable;

/** The formats of the replies to commands about consumer groups. */
export const groupReplies = {
  /** The reply to `consume`. `seqs`: the newly delivered records, ascending. A redelivered record
   * always comes alone. `deliveries`: how often each record was delivered, including this time. */
  delivered: { code: 30, body: record({ ...logPosition, seqs: numbers, deliveries: u64 }) },
  groupDeleted: { code: 31, body: record(logPosition) },
  groupChanged: { code: 32, body: record(logPosition) },
};

/** A command about a consumer group. */
export type GroupCommand = UnionOf<'op', typeof groupCommands>;

/** The command by which a consumer acknowledges records and asks for more. */
export type Consume = Extract<GroupCommand, { readonly op: 'consume' }>;

/** A reply to a command about a consumer group. */
export type GroupReply = UnionOf<'kind', typeof groupReplies>;
