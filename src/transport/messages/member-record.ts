/**
 * What gossip spreads: the signed record in which each server describes itself, and reports that a
 * member is suspect or dead. cluster/gossip/rules/table.ts decides which records a server keeps.
 */

import type { DiskFitness, Problem } from '../../proto/client/problems.js';
import type { Index } from '../../raft/types.js';

/** The values of the setting `role`. A `follower` votes, but gives the leadership away at once. A
 * `replica` never votes. With `any`, a server may vote and lead. */
export const serverRoles = ['any', 'follower', 'replica'] as const;

/** Whether a server may vote and lead: the value of its setting `role`. */
export type ServerRole = (typeof serverRoles)[number];

/** The worst value of a server's local health score, as in Lifeguard (an extension of SWIM). 0 is
 * the best. */
export const localHealthMax = 8;

/** The standbys (learners that have caught up and can replace a voter), as a leader reports
 * them. */
export interface Standbys {
  /** The leader's term. */
  readonly term: number;
  /** Member ids of learners that are ready to vote. */
  readonly ids: readonly number[];
}

/** The most standbys that a leader lists in its gossip record, and also the most unhealthy
 * members. */
export const standbysMax = 64;

/** The hash of a server's state at one log entry (replica/health/state-check). */
export interface StateHash {
  readonly index: Index;
  /** The hash of the state, as 32 hexadecimal digits. */
  readonly hash: string;
}

/** What a server reports about itself to all others, by gossip. */
export interface MemberRecord {
  readonly peerId: string;
  readonly incarnation: string;
  /** The version of this record: higher is newer. It begins at the wall clock's milliseconds, so
   * that records after a restart are newer than those before. */
  readonly sequence: number;
  readonly clusterName: string;
  /** The id of the server's cluster; null while it is in no cluster. */
  readonly clusterId: string | null;
  readonly memberId: number | null;
  readonly name: string;
  readonly version: string;
  /** The newest version of the state machine that the server supports (state/versions.ts). */
  readonly machineVersion: number;
  /** The addresses at which the server can be dialled, `host:port`. */
  readonly addresses: readonly string[];
  /** The zone that the operator configured; null: none. */
  readonly zone: string | null;
  /** An id of the server's machine, equal for all servers on that machine; null: unknown. */
  readonly host: string | null;
  readonly role: ServerRole;
  /** When the server's process started, by its own clock. Only a change of the value matters: it
   * shows a restart. */
  readonly startedAt: number;
  /** Roughly how long a write to the server's log takes, milliseconds; 0: a few milliseconds. */
  readonly writeMillis: number;
  /** Roughly the server's round-trip time to a majority of the voters, milliseconds.
   * @default the server does not vote, or has not measured yet */
  readonly majorityMillis?: number | undefined;
  /** The number of voters to which the server has no link. */
  readonly unlinkedVoters: number;
  /** How late the server's event loop runs, milliseconds. */
  readonly loopDelayMillis: number;
  /** The server's estimate of its own health, as in Lifeguard: from 0 (healthy) to
   * `localHealthMax`. */
  readonly localHealth: number;
  readonly disk: DiskFitness;
  /** How full the server's disk is, in percent, for operators. @default not known */
  readonly diskPercent?: number;
  /** The learners that are ready to replace a voter; null if the server does not lead, or has no
   * such learner. */
  readonly standbys: Standbys | null;
  /** The members that the server, as leader, considers unhealthy, and why. Empty unless it
   * leads. */
  readonly unhealthy: readonly { readonly id: number; readonly problem: Problem }[];
  /** The latest hash of the server's state, to compare with other members; null: none was computed
   * since the server started. */
  readonly stateHash: StateHash | null;
  /** Time of the newest full backup that the server knows, milliseconds since 1970; 0: none yet.
   * @default the server takes no backups */
  readonly backupAt?: number;
  /** Why the server fails to ship backups, in one line.
   * @default it does not fail, or does not try */
  readonly backupError?: string | undefined;
  /** The server's settings for backups and security that differ from the default, as words `name`
   * or `name=hash`, so that servers can compare them.
   * @default not reported yet */
  readonly settings?: string | undefined;
  /** True if the server is shutting down normally. */
  readonly leaving: boolean;
}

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
