/**
 * The commands about the cluster itself: the sessions of clients, the operator's policy and the
 * version of the machine. Also what etcd's API stores about a cluster: alarms that an operator has
 * raised, and the ids and URLs under which members are listed.
 */

import type { Format, UnionOf, ValueOf } from '../../../core/base/encoding/format.ts';
import { flag, list, record, text, u16, u64, word } from '../../../core/base/encoding/format.ts';
import { coreCommands, coreReplies, logPosition } from '../../../core/machine/core-commands.ts';
import { type CommandTable, sessionTag } from '../command-format.ts';
import { sessionCaller } from './auth-commands.ts';

/** The commands that open and close client sessions. They count as `frees`, so they are accepted
 * when space has run out: a client needs a session to delete data. The number of sessions is
 * limited. */
export const sessionCommands = {
  /** Opens a session. Reply: `session`. The command itself belongs to no session, so a repeat opens
   * a second session, which stays unused. */
  registerSession: { code: 1, weight: 'frees', body: record({}) },
  /** Opens a session for a user, whose permissions are checked when the session's commands are
   * applied. Commands of sessions from `registerSession` are not checked. Reply: `session`. */
  registerCaller: { code: 51, weight: 'frees', body: record({ caller: sessionCaller }) },
  /** Closes a session and deletes its stored replies. */
  closeSession: { code: 2, weight: 'frees', body: record({ session: u64 }) },
} satisfies CommandTable;

/** A command that opens or closes a client session. */
export type SessionCommand = UnionOf<'op', typeof sessionCommands>;

/** The command that changes the operator's policy: the cluster-wide settings. */
export const policyCommands = {
  setPolicy: { ...coreCommands.setPolicy, weight: 'keeps' },
} satisfies CommandTable;

/** The command that changes settings of the operator's policy. */
export type SetPolicy = UnionOf<'op', typeof policyCommands>;

/** The commands about the state machine itself. Only the leader proposes them. */
export const versionCommands = {
  raiseVersion: { ...coreCommands.raiseVersion, weight: 'keeps' },
  checkState: { ...coreCommands.checkState, weight: 'keeps' },
} satisfies CommandTable;

/** A command that raises the state machine version, or makes the members compare their states. */
export type VersionCommand = UnionOf<'op', typeof versionCommands>;

/** The command that gives up an unused cluster. Only the cluster's single server proposes it. */
export const lifecycleCommands = {
  giveUp: { ...coreCommands.giveUp, weight: 'frees' },
} satisfies CommandTable;

/** The command that gives up an unused cluster, so that its server can join another cluster. */
export type GiveUp = UnionOf<'op', typeof lifecycleCommands>;

/** The byte format of a member id in etcd's API: an unsigned 64-bit integer. */
const id: Format<bigint> = {
  write: (writer, value) => writer.i64(BigInt.asIntN(64, value)),
  read: (reader) => BigInt.asUintN(64, BigInt(reader.i64())),
};

/** The fields of an etcd alarm. `NOSPACE` rejects new leases and writes of keys. `CORRUPT` also
 * rejects deletions, compactions and revocations. `member` may be any number, and is only
 * displayed. */
export const alarm = { type: word(['NOSPACE', 'CORRUPT'] as const), member: id };

/** An etcd alarm: its type, and the member for which it was raised. */
export type Alarm = Pick<SetAlarm, keyof typeof alarm>;

/** The command about etcd's alarms. It counts as `frees`, so it is accepted when space has run out:
 * the alarm that it clears may be blocking the commands that free space. */
export const alarmCommands = {
  /** Raises or clears an alarm. TOO_LARGE if too many are raised. */
  setAlarm: {
    code: 40,
    weight: 'frees',
    body: record({ tag: sessionTag, ...alarm, isRaised: flag }),
  },
} satisfies CommandTable;

/** The command that raises or clears an etcd alarm. */
export type SetAlarm = UnionOf<'op', typeof alarmCommands>;

/** Limits for etcd's member list: the most members, the most peer URLs and client URLs of one
 * member, and the longest URL in bytes. */
export const listingLimits = { listings: 256, urls: 16, urlBytes: 300 } as const;

const url = text(listingLimits.urlBytes, 'URL');
const urls = list(u16, url, listingLimits.urls, 'URLs');

const listing = record({
  id,
  /** The peer id of the member's server. Empty: the member was added through etcd's API, and its
   * server has not joined yet. */
  peerId: url,
  /** The peer URLs to show. Empty: the member's actual addresses are shown. */
  peerUrls: urls,
  clientUrls: urls,
  /** True if the member was added as a learner through etcd's API, and has not been promoted
   * there. */
  isLearner: flag,
});

/** The id and URLs under which etcd's clients see a member. They do not affect Raft's
 * membership. */
export type Listing = ValueOf<typeof listing>;

/** The fields of etcd's member list: the index of the log entry that set the list (0: never set),
 * and the id and URLs of each member. */
export const listings = {
  index: u64,
  listings: list(u16, listing, listingLimits.listings, 'members'),
};

/** The member list as etcd's clients see it, with the index of the log entry that set the list. */
export type Listings = Pick<SetListings, keyof typeof listings>;

/** The command that sets the member list that etcd's clients see. */
export const listingCommands = {
  /** Replaces the whole list. CONFLICT unless `index` is the log index of the present list. */
  setListings: { code: 41, weight: 'keeps', body: record({ tag: sessionTag, ...listings }) },
} satisfies CommandTable;

/** The command that replaces the member list that etcd's clients see. */
export type SetListings = UnionOf<'op', typeof listingCommands>;

/** The formats of the replies to commands about sessions, policy, alarms, member lists and
 * versions. */
export const clusterReplies = {
  ...coreReplies,
  session: { code: 1, body: record({ ...logPosition, session: u64 }) },
  closed: { code: 2, body: record(logPosition) },
  alarmSet: { code: 40, body: record({ ...logPosition, wasRaised: flag }) },
  listingsSet: { code: 41, body: record(logPosition) },
};

/** A reply to a command about sessions, policy, alarms, member lists or versions. */
export type ClusterReply = UnionOf<'kind', Omit<typeof clusterReplies, 'rejected'>>;
