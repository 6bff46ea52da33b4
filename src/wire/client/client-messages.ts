/**
 * What clients ask a replica, and what it answers, as plain data. The library shows many of these
 * types to its programs. src/proto/quorate has them as messages.
 */

import type { CertificateExpiry } from '../../base/certificate-expiry.js';
import type { KeyRange, KeyValue, SameStream, StreamState } from '../../base/data.js';
import type { LeaseId } from '../../base/lease-id.js';
import type { Problem } from '../../base/problems.js';
import type { DiskFitness } from '../../membership/gossip/table.js';
import type { ReplacedCluster } from '../../raft/types.js';

export type {
  HistoryRow,
  PlanReport,
  QuorumReport,
  WhyReport,
} from '../../membership/planner/report.js';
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

/** A row of `members` and `status`. */
export interface MemberStatus {
  readonly name: string;
  readonly memberId: number;
  readonly peerId: string;
  /** `standby`: a learner that has caught up, and has no vote, to keep the number of voters odd.
   * Only leaders report it, so a server without a leader returns `learner`. `replica`: a learner
   * that never votes. */
  readonly role: 'voter' | 'learner' | 'standby' | 'replica';
  readonly health: Health;
  /** Why the leader does not count on it although it is not dead; null: no such reason. */
  readonly problem: Problem | null;
  /** An operator prepares to stop it: clients should use other servers. */
  readonly drained: boolean;
  readonly addresses: readonly string[];
  /** Last index known to be on its disk; null: unknown, because this server does not lead or has
   * not heard from it since it does. */
  readonly matchIndex: number | null;
  /** For how long the asked server has had no link to it, milliseconds; 0 while there is one; null
   * when there was none since that server started. */
  readonly silentMillis: number | null;
  /** Its zone, as its operator named it; null: none, or unknown to the asked server. */
  readonly zone: string | null;
  /** The same for all servers on one machine; null: unknown to the asked server. */
  readonly host: string | null;
  /** The state of its disk, as it reports it; null: unknown to the asked server. */
  readonly disk: DiskFitness | null;
  /** The program version that it last reported; null: unknown to the asked server. */
  readonly version: string | null;
  /** How far its wall clock is ahead of the median of all clocks, milliseconds. If fewer than three
   * are known, it is compared with the asked server's. Null: not measured by the asked server. */
  readonly clockOffsetMillis: number | null;
  /** The snapshot that it is receiving, as it or its leader reports; null: none, or unknown
   * here. */
  readonly snapshot: SnapshotOnItsWay | null;
}

/** A snapshot that a server receives from its leader, because the log lacks entries it needs. */
export interface SnapshotOnItsWay {
  /** The last entry that it covers. */
  readonly index: number;
  readonly percent: number;
}

/** Another cluster of the same name, as the asked server met it. */
export interface OtherCluster {
  /** Its name. */
  readonly cluster: string;
  readonly clusterId: string;
  /** How many of its servers were met, up to a limit. */
  readonly servers: number;
  /** Name and addresses of the one that was met last. */
  readonly server: string;
  readonly addresses: readonly string[];
  /** How long ago that was, milliseconds. */
  readonly seenMillis: number;
}

/** The answer to `status`. Stable: `--json` prints exactly this. */
export interface ClusterStatus {
  readonly cluster: string;
  readonly clusterId: string | null;
  readonly version: string;
  readonly term: number;
  readonly leader: { readonly name: string; readonly memberId: number } | null;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  /** Term of the last entry: the more advanced log has the higher one, then the higher index. */
  readonly lastTerm: number;
  /** How many more voters may fail: 1 of three that are all alive, 2 of five. Fewer if voters do
   * not answer the asked server, are unhealthy or are drained; 0 if one more is too many, or too
   * many have failed already. */
  readonly faultTolerance: number;
  /** How many hosts may fail instead, with all their servers. */
  readonly hostTolerance: number;
  /** The same for zones; null: no member has a zone. */
  readonly zoneTolerance: number | null;
  /** Whether a change of voters is in progress: its final configuration is not committed yet. */
  readonly joint: boolean;
  /** Index of the entry that holds the active configuration; 0: there is none. */
  readonly configurationIndex: number;
  /** The active machine version, and what a newer one waits for, one line; null: there is none.
   * Null as a whole: the server is in no cluster, or its version does not report it. */
  readonly machine: {
    readonly version: number;
    readonly waitsFor: string | null;
    /** The last entry at which a majority had the same state as the asked server; 0: none since it
     * started. */
    readonly alikeAt: number;
  } | null;
  readonly members: readonly MemberStatus[];
  /** Clusters of the same name that the asked server has met since it started. They never merge. */
  readonly otherClusters: readonly OtherCluster[];
  /** Names the running members whose settings for backups or security differ, in one line.
   * @default none differ */
  readonly differingSettings?: string;
  /** The continuous backups. @default no server has `backup-to` */
  readonly backup?: {
    /** The age of the newest full backup, and a server that has reported it; nulls: none yet. */
    readonly ageMillis: number | null;
    readonly server: string | null;
    /** The servers that ship the log, or try to: the leader, and others while it fails. */
    readonly shippers: readonly string[];
    /** Why the first of them fails; null: it does not. */
    readonly error: string | null;
  };
  readonly self: SecurityStatus & {
    readonly name: string;
    readonly memberId: number | null;
    readonly peerId: string;
    /** The run of the process: a random id. `hasServed`: it has answered a write, or was linked
     * with another server. @default this version does not report it */
    readonly run?: { readonly id: string; readonly hasServed: boolean };
    readonly role: 'leader' | 'follower' | 'candidate' | 'joining';
    /** What a joining or leaderless server waits for, one line; null: nothing. */
    readonly waitingFor: string | null;
    /** If there is no leader: for how long, milliseconds, and who led before; else null. */
    readonly leaderless: {
      readonly millis: number;
      /** Null: none since this server started. */
      readonly lastLeader: string | null;
    } | null;
    /** What is wrong with this server, and what to do, one line; null: nothing. */
    readonly alarm: string | null;
    /** What its gossip has sent in this run, each copy of a publication counted; bytes before
     * framing and encryption. Null: its version does not report it. */
    readonly gossipSent: { readonly frames: number; readonly bytes: number } | null;
    /** The number of clients connected to it, with the one that asks. Null: its version does not
     * report it. */
    readonly clients: number | null;
    /** Its search for damage: how often it has read all its files in this run, the progress of this
     * round, and the damaged places it knows. Null: it does not search, or its version does not
     * report it. */
    readonly scrub: {
      readonly rounds: number;
      readonly percent: number;
      readonly damagedPlaces: number;
    } | null;
  };
}

/** How the asked server is protected. */
export interface SecurityStatus {
  /** What unauthenticated clients can do there because of `--open` or `--zookeeper-open`. @default
   * nothing */
  readonly open?: string;
  /** @default it has no certificate */
  readonly certificates?: readonly CertificateExpiry[];
}

/** One setting of the policy. */
export interface PolicyRow {
  readonly name: string;
  readonly value: string;
  /** `default`: from the asked server's settings; `log`: set by the operator, alike on all servers;
   * `ignored`: in the log, but the asked server's version does not know or allow it. */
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
