/**
 * The rows in which a snapshot has the core's own state: the operator's policy, and the directory
 * of members. Every state machine has them among its own rows.
 */

import {
  flag,
  list,
  record,
  text,
  type UnionOf,
  u16,
  u64,
  type ValueOf,
} from '../base/encoding/format.ts';
import { policySettings } from './core-commands.ts';

/** The longest text in a snapshot row, in UTF-8 bytes. The limit equals that for texts in a Raft
 * configuration (storage/codecs/configuration-codec.ts). */
const textBytesMax = 16 * 1024;

const line = text(textBytesMax, 'text');
const memberIds = list(u16, u64, 0xffff, 'members');

const policy = record({
  /** Index of the log entry that last changed the policy; 0: the policy was never set. */
  index: u64,
  /** The settings that the operator has set. All other settings have their defaults. */
  words: policySettings(u16, textBytesMax),
});

/** The operator's cluster-wide settings, and the log entry that last changed them. */
export type PolicyState = ValueOf<typeof policy>;

const tombstone = record({
  id: u64,
  peerId: line,
  name: line,
  /** Log index of the first configuration without this member. */
  removedAtIndex: u64,
  /** True if the leader evicted the member automatically, not an operator. The server may then
   * rejoin by itself, as a new member. */
  mayRejoin: flag,
});

/** The record of a removed member. It is kept for ever, because the member's id is never reused. */
export type Tombstone = ValueOf<typeof tombstone>;

const history = record({
  index: u64,
  term: u64,
  /** When the leader proposed the configuration, milliseconds since 1970; 0 for the bootstrap. */
  timeMillis: u64,
  reason: line,
  voters: memberIds,
  votersOutgoing: memberIds,
  learners: memberIds,
  learnersNext: memberIds,
});

/** An entry in the history of Raft configurations. */
export type HistoryRow = ValueOf<typeof history>;

/** The format of the policy's row. */
export const policyRows = { policy: { code: 1, occurs: 'once', body: policy } } as const;

/** The row with the operator's policy. */
export type PolicyRow = UnionOf<'kind', typeof policyRows>;

/** The formats of the rows of removed members, and of the history of configurations. */
export const memberRows = {
  tombstone: { code: 2, body: tombstone },
  history: { code: 3, body: history },
};

/** A row of the directory of members. */
export type MemberRow = UnionOf<'kind', typeof memberRows>;
