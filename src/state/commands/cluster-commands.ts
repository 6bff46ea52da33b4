/**
 * The commands about the cluster itself: the sessions of clients, the operator's policy and the
 * version of the machine. Also what etcd's API stores about a cluster: alarms that an operator has
 * raised, and the ids and URLs under which members are listed.
 */

import type { Format, UnionOf, ValueOf } from '../../base/encoding/format.js';
import {
  flag,
  list,
  optional,
  record,
  text,
  u16,
  u32,
  u64,
  word,
} from '../../base/encoding/format.js';
import { commandBytesMax } from '../../base/limits.js';
import { type CommandTable, logPosition, sessionTag } from '../command-format.js';
import { sessionCaller } from './auth-commands.js';

/** The commands about sessions. `frees`, because a client needs a session to free space. The number
 * of sessions is limited. */
export const sessionCommands = {
  /** Opens a session. Reply: `session`. Untagged: a repeat opens another, unused session. */
  registerSession: { code: 1, weight: 'frees', body: record({}) },
  /** Opens a session whose commands need the permissions of a caller when they are applied. Those
   * of other sessions need none. Reply: `session`. */
  registerCaller: { code: 51, weight: 'frees', body: record({ caller: sessionCaller }) },
  /** Closes a session and deletes its stored replies. */
  closeSession: { code: 2, weight: 'frees', body: record({ session: u64 }) },
} satisfies CommandTable;

/** One of `sessionCommands`. */
export type SessionCommand = UnionOf<'op', typeof sessionCommands>;

/** One setting of the operator's policy, such as `voters` = `5`. `membership` interprets it. */
export interface PolicySetting {
  readonly name: string;
  /** Empty in a command: removes the setting, so its default applies again. */
  readonly value: string;
}

/** A list of settings. The machine's own limits are lower. */
export function policySettings(count: Format<number>, bytesMax: number) {
  const setting = { name: text(bytesMax, 'name'), value: text(bytesMax, 'value') };
  return list(count, record<PolicySetting>(setting), 0xffff, 'words');
}

/** The command about the policy. */
export const policyCommands = {
  /** Changes settings; others keep their values. It needs no session, because a repeat has no
   * further effect. */
  setPolicy: {
    code: 6,
    weight: 'keeps',
    body: record({
      /** Index at which the policy must have been set last (0: never), else CONFLICT; null: any. */
      expectedIndex: optional(u64),
      words: policySettings(u32, commandBytesMax),
    }),
  },
} satisfies CommandTable;

/** One of `policyCommands`. */
export type SetPolicy = UnionOf<'op', typeof policyCommands>;

/** The commands about the machine itself. Only the leader proposes them. */
export const versionCommands = {
  /** Activates a version of the machine (versions.ts), once every member supports it. Reply:
   * `versionRaised`. */
  raiseVersion: { code: 64, weight: 'keeps', body: record({ version: u64 }) },
  /** Makes every member hash its state at this entry (replica/health/state-check). It changes
   * nothing. Reply: `stateChecked`. */
  checkState: { code: 65, weight: 'keeps', body: record({}) },
} satisfies CommandTable;

/** One of `versionCommands`. */
export type VersionCommand = UnionOf<'op', typeof versionCommands>;

/** The command about the life of the cluster. Only its single server proposes it. */
export const lifecycleCommands = {
  /** Gives up a cluster that was never used: from here on it rejects writes (cluster/lifecycle.ts).
   * CONFLICT if it was used. Reply: `givenUp`. */
  giveUp: { code: 66, weight: 'frees', body: record({}) },
} satisfies CommandTable;

/** One of `lifecycleCommands`. */
export type GiveUp = UnionOf<'op', typeof lifecycleCommands>;

/** Ids have 64 bits without a sign, as in etcd. */
const id: Format<bigint> = {
  write: (writer, value) => writer.i64(BigInt.asIntN(64, value)),
  read: (reader) => BigInt.asUintN(64, BigInt(reader.i64())),
};

/** `NOSPACE` rejects new leases and writes of keys. `CORRUPT` also rejects deletions, compactions
 * and revocations. `member` is any number; it is only shown. */
export const alarm = { type: word(['NOSPACE', 'CORRUPT'] as const), member: id };

/** The values of `alarm`. */
export type Alarm = Pick<SetAlarm, keyof typeof alarm>;

/** The command about alarms. `frees`, because an alarm may reject the commands that free space. */
export const alarmCommands = {
  /** Raises or clears an alarm. TOO_LARGE if too many are raised. */
  setAlarm: {
    code: 40,
    weight: 'frees',
    body: record({ tag: sessionTag, ...alarm, isRaised: flag }),
  },
} satisfies CommandTable;

/** One of `alarmCommands`. */
export type SetAlarm = UnionOf<'op', typeof alarmCommands>;

/** Most listings, most URLs of each kind in one, and the longest URL in bytes. */
export const listingLimits = { listings: 256, urls: 16, urlBytes: 300 } as const;

const url = text(listingLimits.urlBytes, 'URL');
const urls = list(u16, url, listingLimits.urls, 'URLs');

const listing = record({
  id,
  /** Empty: the member was announced, and has not joined yet. */
  peerId: url,
  /** Empty: the member's addresses are shown. */
  peerUrls: urls,
  clientUrls: urls,
  /** It was announced as a learner, and nobody has promoted it. */
  isLearner: flag,
});

/** How a member is shown to etcd's clients. It has no effect on the membership. */
export type Listing = ValueOf<typeof listing>;

/** All listings, and the entry that set them; 0: none has. */
export const listings = {
  index: u64,
  listings: list(u16, listing, listingLimits.listings, 'members'),
};

/** The values of `listings`. */
export type Listings = Pick<SetListings, keyof typeof listings>;

/** The command about listings. */
export const listingCommands = {
  /** Replaces all listings. CONFLICT unless `index` is that of the present ones. */
  setListings: { code: 41, weight: 'keeps', body: record({ tag: sessionTag, ...listings }) },
} satisfies CommandTable;

/** One of `listingCommands`. */
export type SetListings = UnionOf<'op', typeof listingCommands>;

/** The replies to all these commands. */
export const clusterReplies = {
  session: { code: 1, body: record({ ...logPosition, session: u64 }) },
  closed: { code: 2, body: record(logPosition) },
  policySet: { code: 7, body: record(logPosition) },
  alarmSet: { code: 40, body: record({ ...logPosition, wasRaised: flag }) },
  listingsSet: { code: 41, body: record(logPosition) },
  /** `version`: the active one. */
  versionRaised: { code: 64, body: record({ ...logPosition, version: u64 }) },
  stateChecked: { code: 65, body: record(logPosition) },
  givenUp: { code: 66, body: record(logPosition) },
};

/** One of `clusterReplies`. */
export type ClusterReply = UnionOf<'kind', typeof clusterReplies>;
