/**
 * What clients ask a replica, and what it answers, as plain data. The library shows many of these
 * types to its programs. The reports for operators extend messages of quorate.proto, which
 * describes their fields. They add what a schema cannot say, such as the values of a string.
 */

import type { Decoded } from '../../base/decoded.ts';
import type { KeyRange, KeyValue, SameStream, StreamState } from '../../model/data.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import type { ReplacedCluster } from '../../raft/types.ts';
import type { CertificateExpiry } from '../../wire/status/certificate-expiry.ts';
import type { DiskFitness, Problem } from '../../wire/status/problems.ts';
import type * as v1 from '../generated/types/quorate/v1/quorate.ts';

export type { ReplacedCluster } from '../../raft/types.ts';

/** What a client must know about a server before it sends a request. */
export interface ServerHello {
  /** Name of the server. */
  readonly server: string;
  /** Name of the server's cluster. */
  readonly cluster: string;
  /** The id of the server's cluster; null: the server is in no cluster yet. The id never changes
   * during a stream, because the server ends the stream instead. */
  readonly clusterId: string | null;
  /** The lost clusters that this cluster has replaced. Their clients may continue here. */
  readonly replaces: readonly ReplacedCluster[];
}

/**
 * How fresh a read must be. `linearizable` sees every write acknowledged before the request.
 * `stale` sees what the asked server has applied, however old that is. `maxStalenessMillis` sees
 * every write acknowledged at least that long before the request.
 */
export type Consistency = 'linearizable' | 'stale' | { readonly maxStalenessMillis: number };

/** A record of a stream, as readers see it. */
export interface StreamRecord {
  readonly seq: number;
  readonly index: number;
  readonly term: number;
  /** The leader's wall-clock time when the record was appended, milliseconds since 1970. */
  readonly timeMillis: number;
  readonly data: Uint8Array;
  /** The key by which readers can select the record. Missing if it was appended without a key. */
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
  /** The log index at which the reader began. Records that were trimmed by that entry or earlier do
   * not count as missed. Null: the reader begins now. */
  readonly beganAt: number | null;
}

/** The name of a stream and its state. */
export interface NamedStream {
  readonly name: string;
  readonly state: StreamState;
}

/** The state of a lease, as clients read it. */
export interface LeaseStatus {
  readonly lease: LeaseId;
  /** The lease's time to live, which each renewal restores, milliseconds. */
  readonly ttlMillis: number;
  /** The time until the lease expires, milliseconds. It may be too high, because the asked server's
   * clock for leases can lag behind the leader's. */
  readonly remainingMillis: number;
  /** The keys that are attached to the lease, in ascending order; empty if they were not asked
   * for. */
  readonly keys: readonly Uint8Array[];
  /** Whether the lease has more keys than fit into an answer. */
  readonly more: boolean;
}

/** Which keys to watch, and how. */
export interface WatchRequest extends KeyRange {
  /** The first revision whose changes are wanted, at least 1. It may be a future revision. */
  readonly revision: number;
  /** The only kind of change to report; null: both puts and deletions. */
  readonly only: 'put' | 'delete' | null;
  /** Whether each change also has the key as it was before. */
  readonly previous: boolean;
}

/** One item of a watch event: a change of a key, or (`previous`) the key as it was before the
 * change in the preceding item. */
export interface WatchRow {
  readonly kind: 'put' | 'delete' | 'previous';
  /** The key and its value. For a deletion, only the key and `modRevision` are set. */
  readonly pair: KeyValue;
}

/** The approximate size of a watched change in a message, bytes. */
export function watchedBytes({ pair }: WatchRow): number {
  return 41 + pair.key.length + pair.value.length;
}

/** Describes a reader's position in a stream, if that position comes from a lost cluster that this
 * cluster has replaced. */
export interface FollowOrigin {
  /** Up to the entry with this index, the lost cluster and this cluster certainly have the same
   * log. */
  readonly sharedIndex: number;
  /** The index, term and time of the last record that the reader has got; all 0: it has got
   * none. */
  readonly index: number;
  readonly term: number;
  readonly timeMillis: number;
}

/** Which records of a stream to read. */
export interface ReadRange extends SameStream {
  /**
   * Where to begin. `seq` is a sequence number, which fails with TRIMMED if that record was
   * trimmed; 0 means the first kept record, or with `backwards` the last. `timeMillis` means the
   * first record appended at or after that time since 1970, or with `backwards` the last record
   * appended before it.
   */
  readonly from: { readonly seq: number } | { readonly timeMillis: number };
  /** Whether to read towards the first record, in descending order. */
  readonly backwards: boolean;
  /** Only records with this key are read. @default all records */
  readonly key?: string;
  readonly limit: number;
  /** The most bytes of records, but at least one record is read; 0: as many as fit into an
   * answer. */
  readonly bytesMax: number;
}

/** The health of a member, as the asked server sees it. `left`: the member has shut down
 * gracefully, and announced that. */
export type Health = 'alive' | 'suspect' | 'dead' | 'left' | 'unknown';

/** A member of the cluster, as `quorate members` and `quorate status` show it. A field that is not
 * set is null. */
export interface MemberStatus extends Decoded<v1.Member> {
  readonly role: 'voter' | 'learner' | 'standby' | 'replica';
  readonly health: Health;
  readonly problem: Problem | null;
  readonly disk: DiskFitness | null;
  readonly snapshot: SnapshotOnItsWay | null;
}

/** A snapshot that a server receives from its leader, because the log lacks entries it needs. */
export interface SnapshotOnItsWay extends v1.Member_Snapshot {}

/** Another cluster with the same name, which the asked server has met. */
export interface OtherCluster extends v1.StatusResponse_OtherCluster {}

/** The status of the cluster, as the asked server sees it. A field that is not set is null. This
 * type must stay stable, because `--json` prints it as it is. */
export interface ClusterStatus
  extends Omit<Decoded<v1.StatusResponse>, 'backup' | 'self' | 'verdict' | RareField> {
  readonly verdict: Verdict;
  readonly members: readonly MemberStatus[];
  readonly otherClusters: readonly OtherCluster[];
  /** Names the running members whose settings for backups or security differ, in one line.
   * @default none differ */
  readonly differingSettings?: string;
  /** Names the servers that cannot join or catch up until their disks have space, in one line.
   * @default none waits */
  readonly waitingForSpace?: string;
  /** Names the running voters without a link to each other, in one line. @default all have one */
  readonly missingLinks?: string;
  /** The newest members that were evicted, for a damaged server that asks whether it may join
   * again. @internal */
  readonly evictedIds?: readonly number[];
  /** The state of the continuous backups. @default no server has `backup-to` */
  readonly backup?: BackupStatus;
  readonly self: ServerStatus;
}

type RareField = 'differingSettings' | 'waitingForSpace' | 'missingLinks' | 'evictedIds';

/** A status before it is judged. */
export type ObservedStatus = Omit<ClusterStatus, 'verdict'>;

/** How the asked server judges the health of its cluster. */
export interface Verdict extends v1.Verdict {
  readonly level: 'healthy' | 'degraded' | 'unavailable' | 'starting';
  readonly findings: readonly Finding[];
}

/** One thing that is wrong with a cluster, and what to do about it. */
export interface Finding extends v1.Verdict_Finding {
  readonly severity: 'outage' | 'alarm' | 'warning' | 'note';
}

/** The state of the continuous backups. A field that is not set is null. */
export interface BackupStatus extends Decoded<v1.StatusResponse_Backup> {}

/** What the asked server reports about itself. A field that is not set is null. */
export interface ServerStatus
  extends Omit<Decoded<v1.Server>, 'run' | keyof SecurityStatus>,
    SecurityStatus {
  readonly role: 'leader' | 'follower' | 'candidate' | 'joining' | 'stopped';
  /** Identifies this start of the server's process by a random id. `hasServed`: since that start,
   * the server has answered a write, or was connected to another server. */
  readonly run?: { readonly id: string; readonly hasServed: boolean };
  readonly gossipSent: { readonly frames: number; readonly bytes: number };
  readonly clients: number;
}

/** The fields of a status that show how the asked server is protected. */
export interface SecurityStatus {
  /** What unauthenticated clients can do at this server because of `--open` or `--zookeeper-open`.
   * @default nothing */
  readonly open?: string;
  /** When the certificates that the server depends on expire.
   * @default the server has no certificate */
  readonly certificates?: readonly CertificateExpiry[];
}

/** A set of voters, and how many failures it survives. */
export interface QuorumReport extends v1.PlanResponse_Quorum {}

/** What the leader would do if it were asked to remove a voter. */
export interface RemovalReport extends v1.PlanResponse_Removal {
  readonly after: QuorumReport | null;
}

/** Which change of membership the leader would make now, and why. A field that is not set is
 * null. */
export interface PlanReport extends v1.PlanResponse {
  readonly outcome: 'change' | 'rest';
  readonly now: QuorumReport;
  readonly during: { readonly old: QuorumReport; readonly next: QuorumReport } | null;
  readonly after: QuorumReport | null;
  readonly lags: readonly { readonly memberId: number; readonly entries: number }[];
  readonly removals: readonly RemovalReport[];
}

/** The answer to `quorate members why`: the state of one server, and what it waits for. A field
 * that is not set is null. */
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

/** A committed configuration of the cluster, as a row of its history. Lists of such rows begin with
 * the oldest. */
export interface HistoryRow extends v1.HistoryResponse_Configuration {}

/** One setting of the cluster's membership policy, and where its value comes from. */
export interface PolicyRow extends v1.PolicyResponse_Setting {
  readonly from: 'default' | 'log' | 'ignored';
}

/** The cluster's membership policy, as the asked server applies it. */
export interface PolicyReport {
  /** The index of the log entry that last set the policy; 0: no entry did. */
  readonly index: number;
  readonly words: readonly PolicyRow[];
}

/** The credentials with which a client logs in: a name and a password, or a token. */
export type Login =
  { readonly user: string; readonly password: string } | { readonly token: string };
