/**
 * What gossip spreads: the signed record in which each server describes itself, and reports that a
 * member is suspect or dead. cluster/gossip/rules/table.ts decides which records a server keeps.
 */

import type { DiskFitness, Problem } from '../../proto/client/problems.js';
import type { Index } from '../../raft/types.js';

/** What a server may be. A `follower` votes, but gives the leadership away at once. A `replica`
 * never votes. */
export const serverRoles = ['any', 'follower', 'replica'] as const;

/** One of `serverRoles`. */
export type ServerRole = (typeof serverRoles)[number];

/** The worst local health; 0 is the best. As in Lifeguard. */
export const localHealthMax = 8;

/** The learners that are standbys, as a leader reports them. */
export interface Standbys {
  /** The leader's term. */
  readonly term: number;
  /** Member ids of learners that are ready to vote. */
  readonly ids: readonly number[];
}

/** The most standbys in one record, and the most unhealthy members. */
export const standbysMax = 64;

/** The hash of a server's state at one log entry (replica/health/state-check). */
export interface StateHash {
  readonly index: Index;
  /** 32 hexadecimal digits. */
  readonly hash: string;
}

/** What a server reports about itself. */
export interface MemberRecord {
  readonly peerId: string;
  readonly incarnation: string;
  /** Higher is newer. Begins at the wall clock's milliseconds, so that a restart is newer. */
  readonly sequence: number;
  readonly clusterName: string;
  /** Null while it is in no cluster. */
  readonly clusterId: string | null;
  readonly memberId: number | null;
  readonly name: string;
  readonly version: string;
  /** The newest version of the state machine that it supports (state/versions). */
  readonly machineVersion: number;
  /** Its addresses, `host:port`. */
  readonly addresses: readonly string[];
  /** The zone that the operator configured; null: none. */
  readonly zone: string | null;
  /** The same for all servers on one machine; null: unknown. */
  readonly host: string | null;
  readonly role: ServerRole;
  /** When this run began by its own clock. Only a change of it matters: that is a restart. */
  readonly startedAt: number;
  /** Roughly how long a write to its log takes; 0: a few milliseconds. */
  readonly writeMillis: number;
  /** Roughly its round trip to a majority. @default it does not vote, or has not measured yet */
  readonly majorityMillis?: number | undefined;
  /** The number of voters to which it has no link. */
  readonly unlinkedVoters: number;
  /** The delay of its event loop. */
  readonly loopDelayMillis: number;
  /** 0 (healthy) … `localHealthMax`. */
  readonly localHealth: number;
  readonly disk: DiskFitness;
  /** How full the disk is, for operators. @default it is not known */
  readonly diskPercent?: number;
  /** Null when it does not lead, or when there is no standby. */
  readonly standbys: Standbys | null;
  /** Empty unless it leads. */
  readonly unhealthy: readonly { readonly id: number; readonly problem: Problem }[];
  /** Null when its state was not hashed since it started. */
  readonly stateHash: StateHash | null;
  /** Time of the newest full backup that it knows, milliseconds since 1970; 0: none yet.
   * @default it takes no backups */
  readonly backupAt?: number;
  /** Why it fails to ship backups, one line. @default it does not fail, or does not try */
  readonly backupError?: string | undefined;
  /** Its settings for backups and security that are not the default, as words `name` or
   * `name=hash`. @default not reported yet */
  readonly settings?: string | undefined;
  /** It is shutting down normally. */
  readonly leaving: boolean;
}

/** A record as it is sent: `payload` has exactly the bytes that were signed. */
export interface SignedRecord {
  readonly record: MemberRecord;
  readonly payload: Uint8Array;
  readonly signature: Uint8Array;
}

/** A report that a member is suspect or dead. */
export interface MembershipUpdate {
  readonly kind: 'suspect' | 'dead';
  /** Peer id of that member; `reporter` is a peer id too. */
  readonly subject: string;
  /** Sequence of the record that it contradicts. */
  readonly sequence: number;
  readonly reporter: string;
}

/** What servers reported about themselves. */
export interface RecordSource {
  /** The last record of a server, or of this one; null: none was received. */
  record(peerId: string): MemberRecord | null;
}
