/**
 * What clients ask a replica, and what it answers, as plain data. The library shows many of these
 * types to its programs. The reports for operators extend messages of quorate.proto, which
 * describes their fields. They add what a schema cannot say, such as the values of a string.
 */

import type { KeyRange, KeyValue, SameStream, StreamState } from '../../base/data.js';
import type { Decoded } from '../../base/decoded.js';
import type { LeaseId } from '../../base/lease-id.js';
import type { ReplacedCluster } from '../../raft/types.js';
import type * as v1 from '../generated/types/quorate/v1/quorate.js';
import type { CertificateExpiry } from './certificate-expiry.js';
import type { DiskFitness, Problem } from './problems.js';

export type { ReplacedCluster } from '../../raft/types.js';

/** What a client must know about a server before it sends a request. */
export interface ServerHello {
  /** Name of the server. */
  readonly server: string;
  /** Name of its cluster. */
  readonly cluster: string;
  /** Null: it is in none yet. A stream never changes its cluster: the server ends it instead. */
  readonly clusterId: string | null;
  /** The clusters that this one replaced: their clients belong here. */
  readonly replaces: readonly ReplacedCluster[];
}

/**
 * How fresh a read must be. `linearizable` sees every write acknowledged before the request.
 * `stale` sees what the asked server has applied, however old that is. `maxStalenessMillis` sees
 * every write acknowledged at least that long before the request.
 */
export type Consistency = 'linearizable' | 'stale' | { readonly maxStalenessMillis: number };

/** A record as readers see it. */
export interface StreamRecord {
  readonly seq: number;
  readonly index: number;
  readonly term: number;
  /** The leader's stamp, milliseconds since 1970. */
  readonly timeMillis: number;
  readonly data: Uint8Array;
  /** Missing if it was appended without one. */
  readonly key?: string;
}

/** A record with the name of its stream. */
export interface NamedRecord extends StreamRecord {
  readonly stream: string;
}

/** A position among the records of several streams: after record `seq` of `stream`, which is in log
 * entry `index`. With an empty `stream`: before all records of that entry. */
export interface PrefixPosition {
  readonly index: number;
  readonly stream: string;
  readonly seq: number;
  /** Records that were trimmed by this entry or earlier are not missed. Null: by now. */
  readonly beganAt: number | null;
}

/** A stream and its name. */
export interface NamedStream {
  readonly name: string;
  readonly state: StreamState;
}

/** A lease as readers see it. */
export interface LeaseStatus {
  readonly lease: LeaseId;
  /** The time that a keepalive gives it, milliseconds. */
  readonly ttlMillis: number;
  /** The time left, milliseconds. It may be too high: the asked server's lease time can lag. */
  readonly remainingMillis: number;
  /** Its keys, rising; empty if not asked for. */
  readonly keys: readonly Uint8Array[];
  /** Whether it has more keys than fit an answer. */
  readonly more: boolean;
}

/** Which keys to watch, and how. */
export interface WatchRequest extends KeyRange {
  /** The first revision wanted, from 1 on. It may be a future one. */
  readonly revision: number;
  /** Null: both. */
  readonly only: 'put' | 'delete' | null;
  /** Also send what was there before. */
  readonly previous: boolean;
}

/** A change of a key, or what was there before the change in the row above. */
export interface WatchRow {
  readonly kind: 'put' | 'delete' | 'previous';
  /** A deletion has only the key and `modRevision`. */
  readonly pair: KeyValue;
}

/** Roughly what a row takes in a message, bytes. */
export function watchedBytes({ pair }: WatchRow): number {
  return 41 + pair.key.length + pair.value.length;
}

/** The origin of a reader's position in a stream: a cluster that this one replaced. */
export interface FollowOrigin {
  /** Up to this entry, both clusters certainly have the same log. */
  readonly sharedIndex: number;
  /** The entry with the last record before that position; all 0: the reader had none. */
  readonly index: number;
  readonly term: number;
  readonly timeMillis: number;
}

/** Which records to read. */
export interface ReadRange extends SameStream {
  /**
   * Where to begin: at a sequence (0: the first record kept, or with `backwards` the last; one that
   * is trimmed away is TRIMMED), or at the first record appended at or after a time, milliseconds
   * since 1970 (with `backwards`: at the last one appended before it).
   */
  readonly from: { readonly seq: number } | { readonly timeMillis: number };
  /** Reads towards the first record: falling sequences. */
  readonly backwards: boolean;
  /** Only records with this key. @default all */
  readonly key?: string;
  readonly limit: number;
  /** Bytes of records at most, but at least one record; 0: as many as fit an answer. */
  readonly bytesMax: number;
}

/** Health of a member, for the asked server. `left`: it was stopped in order, and reported so. */
export type Health = 'alive' | 'suspect' | 'dead' | 'left' | 'unknown';

/** A row of `members` and `status`. A field that is not set is null. */
export interface MemberStatus extends Decoded<v1.Member> {
  readonly role: 'voter' | 'learner' | 'standby' | 'replica';
  readonly health: Health;
  readonly problem: Problem | null;
  readonly disk: DiskFitness | null;
  readonly snapshot: SnapshotOnItsWay | null;
}

/** A snapshot that a server receives from its leader, because the log lacks entries it needs. */
export interface SnapshotOnItsWay extends v1.Member_Snapshot {}

/** Another cluster of the same name, as the asked server met it. */
export interface OtherCluster extends v1.StatusResponse_OtherCluster {}

/** The answer to `status`. A field that is not set is null. Stable: `--json` prints exactly this. */
export interface ClusterStatus
  extends Omit<Decoded<v1.StatusResponse>, 'backup' | 'self' | 'differingSettings'> {
  readonly members: readonly MemberStatus[];
  readonly otherClusters: readonly OtherCluster[];
  /** Names the running members whose settings for backups or security differ, in one line.
   * @default none differ */
  readonly differingSettings?: string;
  /** The continuous backups. @default no server has `backup-to` */
  readonly backup?: BackupStatus;
  readonly self: ServerStatus;
}

/** The state of the continuous backups. A field that is not set is null. */
export interface BackupStatus extends Decoded<v1.StatusResponse_Backup> {}

/** What the asked server reports about itself. A field that is not set is null. */
export interface ServerStatus
  extends Omit<Decoded<v1.Server>, 'run' | keyof SecurityStatus>,
    SecurityStatus {
  readonly role: 'leader' | 'follower' | 'candidate' | 'joining';
  /** The run of the process: a random id. `hasServed`: it has answered a write, or was linked with
   * another server. */
  readonly run?: { readonly id: string; readonly hasServed: boolean };
  readonly gossipSent: { readonly frames: number; readonly bytes: number };
  readonly clients: number;
}

/** How the asked server is protected. */
export interface SecurityStatus {
  /** What unauthenticated clients can do there because of `--open` or `--zookeeper-open`. @default
   * nothing */
  readonly open?: string;
  /** @default it has no certificate */
  readonly certificates?: readonly CertificateExpiry[];
}

/** A set of voters and its state. */
export interface QuorumReport extends v1.PlanResponse_Quorum {}

/** What the planner would do now, and why. A field that is not set is null. */
export interface PlanReport extends v1.PlanResponse {
  readonly outcome: 'change' | 'rest';
  readonly now: QuorumReport;
  readonly during: { readonly old: QuorumReport; readonly next: QuorumReport } | null;
  readonly after: QuorumReport | null;
  readonly lags: readonly { readonly memberId: number; readonly entries: number }[];
}

/** The state of one server and what it waits for. A field that is not set is null. */
export interface WhyReport extends Decoded<v1.WhyResponse> {
  readonly state:
    | 'voter'
    | 'standby'
    | 'learner'
    | 'replica'
    | 'leaving'
    | 'joining'
    | 'removed'
    | 'unknown';
}

/** A committed configuration. Lists begin with the oldest. */
export interface HistoryRow extends v1.HistoryResponse_Configuration {}

/** One setting of the policy. */
export interface PolicyRow extends v1.PolicyResponse_Setting {
  readonly from: 'default' | 'log' | 'ignored';
}

/** The policy of the asked server. */
export interface PolicyReport {
  /** Index of the entry that set it last; 0: none did. */
  readonly index: number;
  readonly words: readonly PolicyRow[];
}

/** What a client proves its user with. */
export type Login =
  | { readonly user: string; readonly password: string }
  | { readonly token: string };
