/**
 * The table of signed, numbered records in which servers describe themselves. Of two records of one
 * server, the higher sequence counts. The table decides which records it keeps. Its owner verifies
 * signatures before it calls `take`.
 *
 * Invariants: records of the configuration's members always have space. Unknown peers share
 * `unknownPeersMax` places. Records of other clusters are never kept. The table makes no server a
 * member, and no vote depends on it.
 */

import type { Problem } from '../../base/problems.js';
import type { Index, MemberInfo } from '../../raft/types.js';

/** The state of a server's disk, as it reports it. `failed`: written data does not read back. */
export type DiskFitness = 'well' | 'slow' | 'full' | 'failed';

/** All values of `DiskFitness`. */
export const diskFitnesses: readonly DiskFitness[] = ['well', 'slow', 'full', 'failed'];

/** What a server may be. A `follower` votes, but gives the leadership away at once. A `replica`
 * never votes. */
export const serverRoles = ['any', 'follower', 'replica'] as const;

/** One of `serverRoles`. */
export type ServerRole = (typeof serverRoles)[number];

/** The worst local health; 0 is the best. As in Lifeguard. */
export const localHealthMax = 8;

/** The most records of servers that are not members: new servers, and peers with invented keys. */
export const unknownPeersMax = 64;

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
  /** The newest version of the state machine that it supports (machine/versions). */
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

/**
 * How a record relates to this table. `newer`: to be kept. `ours`: it describes this server.
 * `older`: the table has an equal or newer one. `otherName`, `otherCluster`: it belongs to another
 * cluster. `otherDirectory`: it has a member's key but another incarnation, so it is not that
 * member.
 */
export type RecordVerdict =
  | 'newer'
  | 'ours'
  | 'older'
  | 'otherName'
  | 'otherCluster'
  | 'otherDirectory';

/** The server that keeps the table. */
export interface TableOwner {
  readonly peerId: string;
  readonly clusterName: string;
}

/** The records of other servers, by peer id. */
export class RecordTable {
  readonly #owner: TableOwner;
  #clusterId: string | null = null;
  /** Incarnations of the configuration's members, by peer id. */
  #members: ReadonlyMap<string, string> = new Map();
  readonly #held = new Map<string, SignedRecord>();
  /** Peers in `#held` that are not members, the one heard longest ago first. */
  readonly #unknownPeers = new Set<string>();

  constructor(owner: TableOwner) {
    this.#owner = owner;
  }

  /** This server joined a cluster: drops the records of others. */
  joined(clusterId: string): void {
    this.#clusterId = clusterId;
    for (const { record } of [...this.#held.values()]) {
      if (this.#isOfOther(record)) this.#drop(record.peerId);
    }
  }

  /** Sets the members of the active configuration. */
  configured(members: readonly MemberInfo[]): void {
    this.#members = new Map(members.map(({ peerId, incarnation }) => [peerId, incarnation]));
    for (const [peerId, { record }] of [...this.#held]) {
      const incarnation = this.#members.get(peerId);
      if (incarnation === undefined) this.#unknownPeers.add(peerId);
      else if (incarnation !== record.incarnation) this.#drop(peerId);
      else this.#unknownPeers.delete(peerId);
    }
    this.#makeSpace();
  }

  /** Compares a record with this table, without changing it. */
  validate(record: MemberRecord): RecordVerdict {
    if (record.clusterName !== this.#owner.clusterName) return 'otherName';
    if (record.peerId === this.#owner.peerId) return 'ours';
    if (this.#isOfOther(record)) return 'otherCluster';
    const incarnation = this.#members.get(record.peerId);
    if (incarnation !== undefined && incarnation !== record.incarnation) return 'otherDirectory';
    return record.sequence > this.sequenceOf(record.peerId) ? 'newer' : 'older';
  }

  /** Takes a record with a verified signature. Keeps it only if it is `newer`. Returns the
   * verdict. */
  take(signed: SignedRecord): RecordVerdict {
    const { record } = signed;
    const verdict = this.validate(record);
    if (verdict !== 'newer') return verdict;
    const { peerId } = record;
    this.#held.set(peerId, signed);
    if (!this.#members.has(peerId)) {
      // Moves it to the end: the peer heard longest ago is dropped first.
      this.#unknownPeers.delete(peerId);
      this.#unknownPeers.add(peerId);
      this.#makeSpace();
    }
    return verdict;
  }

  get(peerId: string): SignedRecord | undefined {
    return this.#held.get(peerId);
  }

  /** 0 when there is no record. */
  sequenceOf(peerId: string): number {
    return this.#held.get(peerId)?.record.sequence ?? 0;
  }

  #isOfOther({ clusterId }: MemberRecord): boolean {
    return clusterId !== null && this.#clusterId !== null && clusterId !== this.#clusterId;
  }

  #makeSpace(): void {
    for (const peerId of this.#unknownPeers) {
      if (this.#unknownPeers.size <= unknownPeersMax) return;
      this.#drop(peerId);
    }
  }

  #drop(peerId: string): void {
    this.#held.delete(peerId);
    this.#unknownPeers.delete(peerId);
  }
}
