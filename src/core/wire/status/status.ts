/**
 * What a server reports about its cluster, as plain data. The types extend messages of
 * quorate.proto, which describes their fields. They add what a schema cannot say, such as the
 * values of a string.
 */

import type * as v1 from '../../../proto/generated/core/types/quorate/v1/quorate.ts';
import type { Decoded } from '../../base/decoded.ts';
import type { CertificateExpiry } from './certificate-expiry.ts';
import type { DiskFitness, Problem } from './problems.ts';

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
