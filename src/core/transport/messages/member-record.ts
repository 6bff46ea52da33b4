/**
 * What gossip spreads: the signed record in which each server describes itself, and reports that a
 * member is suspect or dead. cluster/gossip/rules/table.ts decides which records a server keeps.
 */

import * as v from 'valibot';
import type * as proto from '../../../proto/generated/core/quorate/peer/v1/peer.ts';
import { counter, hex, line, list, positive } from '../../base/encoding/schemas.ts';
import {
  backupErrorBytesMax,
  settingsBytesMax,
  zoneBytesMax,
} from '../../base/encoding/text-limits.ts';
import { addresses, hexId, name, peerId, version } from '../../wire/rare-messages.ts';
import { diskFitnesses, problems } from '../../wire/status/problems.ts';
import { type Tags, whyNoTags } from '../../wire/status/tags.ts';

/** The values of the setting `role`. A `follower` votes, but gives the leadership away at once. A
 * `replica` never votes. With `any`, a server may vote and lead. */
export const serverRoles = ['any', 'follower', 'replica'] as const;

/** Whether a server may vote and lead: the value of its setting `role`. */
export type ServerRole = (typeof serverRoles)[number];

/** The worst value of a server's local health score, as in Lifeguard (an extension of SWIM). 0 is
 * the best. */
export const localHealthMax = 8;

/** The most standbys that a leader lists in its gossip record, and also the most unhealthy
 * members. */
export const standbysMax = 64;

/** The most members that a record lists as without a link. */
export const unlinkedMax = 16;

/** The member ids of the standbys, as the leader of `term` reports them. */
const standbys = v.object({ term: positive, ids: list(positive, standbysMax) });

const stateHash = v.object({ index: counter, hash: hex(32, 32) });

/** The hash of a server's state at one log entry (replica/health/state-check), as 32 hexadecimal
 * digits. */
export type StateHash = Readonly<v.InferOutput<typeof stateHash>>;

const loopDelayMillisMax = 3_600_000;

/** The highest sequence number that a member record may have. Above it, there would be little space
 * to raise the number. Sequences start at the clock, which will not get there for 280,000 years. */
const sequenceMax = Number.MAX_SAFE_INTEGER - 2 ** 32;

const cappedAt = (max: number) => v.pipe(counter, v.toMaxValue(max));

/** The limits that a received member record must keep. The compiler checks that each field of
 * peer.proto has one. */
export const memberRecord = v.object({
  peerId,
  incarnation: hexId,
  /** The version of this record: higher is newer. It begins at the wall clock's milliseconds, so
   * that records after a restart are newer than those before. */
  sequence: v.pipe(positive, v.maxValue(sequenceMax, 'is beyond all clocks')),
  clusterName: name,
  /** The id of the server's cluster; null while it is in no cluster. */
  clusterId: v.nullish(hexId, null),
  memberId: v.nullish(positive, null),
  name,
  version,
  /** The newest version of the state machine that the server supports (machine/versions.ts). */
  machineVersion: positive,
  /** The addresses at which the server can be dialled, `host:port`. */
  addresses,
  /** The zone that the operator configured; null: none. */
  zone: v.nullish(line(zoneBytesMax), null),
  /** An id of the server's machine, equal for all servers on that machine; null: unknown. */
  host: v.nullish(line(zoneBytesMax), null),
  role: v.nullish(v.picklist(serverRoles), 'any'),
  /** When the server's process started, by its own clock. Only a change of the value matters: it
   * shows a restart. */
  startedAt: counter,
  /** Roughly how long a write to the server's log takes, milliseconds; 0: a few milliseconds. */
  writeMillis: counter,
  /** Roughly the server's round-trip time to a majority of the voters, milliseconds.
   * @default the server does not vote, or has not measured yet */
  majorityMillis: v.optional(counter),
  /** The number of voters to which the server has no link. */
  unlinkedVoters: counter,
  /** The members to which the server has had no link for a second, the voters first. Empty unless
   * it votes. */
  unlinked: list(positive, unlinkedMax),
  /** The members from which data stops again and again on its way to the server. A voter lists them
   * as `unlinked` too. @default none */
  stalled: v.optional(list(positive, unlinkedMax)),
  /** How late the server's event loop runs, milliseconds. */
  loopDelayMillis: cappedAt(loopDelayMillisMax),
  /** The server's estimate of its own health, as in Lifeguard: from 0 (healthy) to
   * `localHealthMax`. */
  localHealth: cappedAt(localHealthMax),
  disk: v.picklist(diskFitnesses),
  /** How full the server's disk is, in percent, for operators. @default not known */
  diskPercent: v.exactOptional(counter),
  /** The space for data that the server would have if it deleted its own, bytes.
   * @default the server is not left behind with a full disk */
  freeableBytes: v.optional(counter),
  /** Whether the server cannot catch up within its disk, and so asks to be evicted.
   * @default it reports no `freeableBytes` */
  isStranded: v.optional(v.boolean()),
  /** The size of the server's state, bytes.
   * @default the server has space, and does not lead a member with a full disk */
  stateBytes: v.optional(counter),
  /** The learners that stand by; null if the server does not lead, or has no learner. */
  standbys: v.nullish(standbys, null),
  /** The members that the server, as leader, considers unhealthy, and why. Empty unless it
   * leads. */
  unhealthy: list(v.object({ id: positive, problem: v.picklist(problems) }), standbysMax),
  /** Why the server, as leader, takes no writes: its data has reached a `limit`, or its commits
   * have `stalled`. @default it takes writes, or does not lead */
  stoppage: v.optional(v.picklist(['limit', 'stalled'])),
  /** Whether another cluster of the same name looks for a member at the server. @default no */
  isMissed: v.optional(v.boolean()),
  /** The latest hash of the server's state, to compare with other members; null: none was computed
   * since the server started. */
  stateHash: v.nullish(stateHash, null),
  /** Time of the newest full backup that the server knows, milliseconds since 1970; 0: none yet.
   * @default the server takes no backups */
  backupAt: v.exactOptional(counter),
  /** Why the server fails to ship backups, in one line.
   * @default it does not fail, or does not try */
  backupError: v.optional(line(backupErrorBytesMax)),
  /** The server's settings for backups and security that differ from the default, as words `name`
   * or `name=hash`, so that servers can compare them.
   * @default not reported yet */
  settings: v.optional(line(settingsBytesMax)),
  /** `stopping`: the server gives its vote away before it exits. `leaving`: its membership too. */
  phase: v.optional(v.picklist(['running', 'stopping', 'leaving']), 'running'),
  /** Whether the server's disk is not expected to come back after a stop. @default it is */
  leavesOnStop: v.optional(v.boolean()),
  /** What the server's program or operator says about it. @default no tags */
  tags: v.optional(v.custom<Tags>((tags) => whyNoTags(tags as Tags) === null, 'are not valid')),
  /** True in the last record before a normal exit. */
  leaving: v.boolean(),
} satisfies Record<keyof proto.MemberRecord, unknown>);

/** What a server reports about itself to all others, by gossip. */
export type MemberRecord = Readonly<v.InferOutput<typeof memberRecord>>;

/** A member record as gossip sends it. `payload` has exactly the bytes that were signed. */
export interface SignedRecord {
  readonly record: MemberRecord;
  readonly payload: Uint8Array;
  readonly signature: Uint8Array;
}

/** A report that a member is suspect or dead. */
export interface MembershipUpdate {
  readonly kind: 'suspect' | 'dead';
  /** The peer id of the member that is suspect or dead. `reporter` is a peer id too. */
  readonly subject: string;
  /** The sequence number of the subject's own record that this report contradicts. */
  readonly sequence: number;
  readonly reporter: string;
}

/** Gives access to the records that servers have gossiped about themselves. */
export interface RecordSource {
  /** The latest record of a server, which may be this server itself; null: none was received. */
  record(peerId: string): MemberRecord | null;
}
