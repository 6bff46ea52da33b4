/**
 * The messages of the native client protocol, between a client and a server on one stream. Many
 * requests may be open, and replies come by id, in any order. client-codec.ts encodes them.
 *
 * All are encoded by hand, but the answers to `status` and to operators contain JSON.
 */

import type { CertificateExpiry } from '../../base/certificate-expiry.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { LeaseId } from '../../base/lease-id.js';
import type { AuthReport } from '../../machine/commands/auth-commands.js';
import type { Reply, SameStream, StreamState } from '../../machine/commands/commands.js';
import type { GroupName, GroupState } from '../../machine/commands/group-commands.js';
import type {
  KeyRange,
  KeyValue,
  RangeOp,
  RangeResult,
  TxnOp,
  TxnResult,
} from '../../machine/commands/key-commands.js';
import type { DiskFitness } from '../../membership/gossip/table.js';
import type { HistoryRow, PlanReport, WhyReport } from '../../membership/planner/report.js';
import type { ReplacedCluster } from '../../raft/types.js';
import type { TransferPlace } from '../peer/transfer-position.js';

export type {
  HistoryRow,
  PlanReport,
  QuorumReport,
  WhyReport,
} from '../../membership/planner/report.js';
export type { ReplacedCluster } from '../../raft/types.js';

/** What a client must know about a server before it sends a request. */
export interface Welcome {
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
  /** Bytes of rows (`watchedBytes`, wire/client/client-codec) that the server may send before more
   * is granted; a message is not cut for it. */
  readonly credit: number;
}

/** A change of a key, or what was there before the change in the row above. */
export interface WatchRow {
  readonly kind: 'put' | 'delete' | 'previous';
  /** A deletion has only the key and `modRevision`. */
  readonly pair: KeyValue;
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
   * Only leaders report it, so a server without a leader returns `learner`. */
  readonly role: 'voter' | 'learner' | 'standby';
  readonly health: Health;
  readonly addresses: readonly string[];
  /** Last index known to be on its disk; null: unknown, because this server does not lead or has
   * not heard from it since it does. */
  readonly matchIndex: number | null;
  /** For how long the asked server has had no link to it, milliseconds; 0 while there is one; null
   * when there was none since that server started. */
  readonly silentMillis: number | null;
  /** Its zone, as its operator named it; null: none, or unknown to the asked server. */
  readonly zone: string | null;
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
   * not answer the asked server; 0 if one more is too many, or too many have failed already. */
  readonly faultTolerance: number;
  /** Whether a joint configuration is active. */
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
  /** The last good scheduled backup, and the server that took it; nulls: there is none yet.
   * @default no server takes any, or this version does not report it */
  readonly backup?: { readonly ageMillis: number | null; readonly server: string | null };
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
  /** What strangers can do there because of `--open` or `--zookeeper-open`. @default nothing */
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

/** The requests of an operator. */
export type OperatorRequest =
  /** What the leader would change now, or why nothing. */
  | { readonly type: 'plan' }
  /** The state of one server: by its name, or its member id. */
  | { readonly type: 'why'; readonly name: string }
  /** Past configurations, as the asked server has applied them. */
  | { readonly type: 'history' }
  | { readonly type: 'policy' }
  /** `text`: settings such as `voters=5 dead-after=10s`; `name=default` removes one. */
  | { readonly type: 'setPolicy'; readonly text: string }
  /** `name`: the member that leaves, because the request may be repeated at another server. */
  | { readonly type: 'leave'; readonly name: string }
  /** `to`: a member's name; empty: the best follower. */
  | { readonly type: 'transferLeader'; readonly to: string }
  /** `force`: even if only one voter is left. */
  | { readonly type: 'removeMember'; readonly name: string; readonly force: boolean };

/** The answers to an operator. */
export type OperatorReply =
  | { readonly type: 'plan'; readonly plan: PlanReport }
  | { readonly type: 'why'; readonly why: WhyReport }
  /** Oldest first. */
  | { readonly type: 'history'; readonly rows: readonly HistoryRow[] }
  | { readonly type: 'policy'; readonly policy: PolicyReport }
  | { readonly type: 'done'; readonly message: string };

/** What a client proves its user with. */
export type Login =
  | { readonly user: string; readonly password: string }
  | { readonly token: string };

/** The requests of a client. `id` is its own number, unique among the stream's open requests. */
export type ClientRequest =
  /** `command`: the bytes of a machine command (wire/log/command-codec). */
  | { readonly type: 'command'; readonly id: number; readonly command: Uint8Array }
  | {
      readonly type: 'read';
      readonly id: number;
      readonly stream: string;
      readonly range: ReadRange;
      readonly consistency: Consistency;
    }
  /** The state of a stream; NOT_FOUND if it does not exist. */
  | {
      readonly type: 'tail';
      readonly id: number;
      readonly stream: string;
      readonly consistency: Consistency;
    }
  /** Streams that begin with `prefix`, by name, after `after` (empty: from the first). */
  | {
      readonly type: 'streams';
      readonly id: number;
      readonly prefix: string;
      readonly after: string;
      readonly limit: number;
      readonly consistency: Consistency;
    }
  /** Records from `fromSeq` on, for as long as the stream is open, in `records` replies. The client
   * grants more with `credit` requests of the same id. */
  | {
      readonly type: 'follow';
      readonly id: number;
      readonly stream: string;
      readonly fromSeq: number;
      /** TRIMMED if the stream continued with other records after this origin.
       * @default the reader came to `fromSeq` in this cluster */
      readonly origin?: FollowOrigin;
      /** See `SameStream`. @default the first stream of this name that the follow sees */
      readonly existedAt?: number;
      /** Only records with this key. A reply without records reports the position, as `nextSeq`.
       * @default all */
      readonly key?: string;
      readonly credit: number;
    }
  /** The same for all streams with a prefix, in the order of the log, in `prefixRecords`
   * replies. */
  | {
      readonly type: 'followPrefix';
      readonly id: number;
      readonly prefix: string;
      readonly position: PrefixPosition;
      readonly credit: number;
    }
  /** Waits until a group has a record for a consumer. There is one reply: `deliverable`. */
  | ({ readonly type: 'awaitGroup'; readonly id: number } & GroupName)
  /** Only as the first request, and without a reply. If it is wrong, all requests are refused. */
  | { readonly type: 'login'; readonly id: 0; readonly login: Login }
  /** All users and roles. */
  | { readonly type: 'auth'; readonly id: number; readonly consistency: Consistency }
  /** The consumer groups of a stream. */
  | {
      readonly type: 'groups';
      readonly id: number;
      readonly stream: string;
      readonly consistency: Consistency;
    }
  /** Changes of keys from a revision on, in `watched` replies, for as long as the stream is
   * open. */
  | ({ readonly type: 'watch'; readonly id: number } & WatchRequest)
  /** Asks how far the earlier watches of this stream have come. */
  | { readonly type: 'progress'; readonly id: number }
  /** `amount`: this many more records of a follow, or bytes of a watch. */
  | { readonly type: 'credit'; readonly id: number; readonly amount: number }
  | { readonly type: 'cancel'; readonly id: number }
  /** A range of keys, or a transaction that only reads. */
  | {
      readonly type: 'readKeys';
      readonly id: number;
      readonly op: RangeOp | TxnOp;
      readonly consistency: Consistency;
    }
  /** The state of a lease; LEASE_NOT_FOUND if it does not exist. */
  | {
      readonly type: 'lease';
      readonly id: number;
      readonly lease: LeaseId;
      readonly withKeys: boolean;
      readonly consistency: Consistency;
    }
  /** Numbers of leases after `after`, rising. */
  | {
      readonly type: 'leases';
      readonly id: number;
      readonly after: LeaseId;
      readonly limit: number;
      readonly consistency: Consistency;
    }
  /** The next frame of a backup that the asked server makes. */
  | {
      readonly type: 'backup';
      readonly id: number;
      /** The client's own number for the backup, so that it can repeat a request. */
      readonly backup: number;
      /** What the client has; null: nothing, and it asks for the offer. */
      readonly after: TransferPlace | null;
      readonly consistency: Consistency;
    }
  | { readonly type: 'status'; readonly id: number }
  /** A link to the console of the asked server, in a reply `done`. `{address}` stands for the
   * address at which the client reaches that server. */
  | { readonly type: 'consoleLink'; readonly id: number }
  /** The client has seen the effect of log entry `index`, at any server. Reads of this stream must
   * not show an older state. */
  | { readonly type: 'seen'; readonly id: 0; readonly index: number }
  | (OperatorRequest & { readonly id: number });

/** Requests that are answered from the state a server has applied, as fresh as they demand. */
export type ReadRequest = Extract<ClientRequest, { readonly consistency: Consistency }>;

/** The answers of a server. */
export type ClientReply =
  /** The first message on every stream; it answers no request. */
  | ({ readonly type: 'welcome'; readonly id: 0 } & Welcome)
  | { readonly type: 'refused'; readonly id: number; readonly error: ErrorInfo }
  | { readonly type: 'commandReply'; readonly id: number; readonly reply: Reply }
  | {
      readonly type: 'records';
      readonly id: number;
      readonly records: readonly StreamRecord[];
      /** The stream's id; 0: it does not exist. */
      readonly streamId: number;
      /** The stream's next sequence when it was read. */
      readonly nextSeq: number;
      /** The first record kept at that time. */
      readonly firstSeq: number;
      /** False in answers to `follow`, and if a size limit cut a `read` short of its own limit. */
      readonly complete: boolean;
    }
  | {
      readonly type: 'prefixRecords';
      readonly id: number;
      readonly records: readonly NamedRecord[];
      /** For the next `PrefixPosition`. */
      readonly beganAt: number;
    }
  | { readonly type: 'deliverable'; readonly id: number }
  | { readonly type: 'auth'; readonly id: number; readonly report: AuthReport }
  | { readonly type: 'groups'; readonly id: number; readonly groups: readonly GroupState[] }
  | {
      readonly type: 'keysRead';
      readonly id: number;
      /** The revision of the store when it was read. */
      readonly revision: number;
      readonly result: RangeResult | TxnResult;
    }
  /** All rows of one revision for a watch. With `more`, the next message continues them. */
  | {
      readonly type: 'watched';
      readonly id: number;
      readonly revision: number;
      readonly rows: readonly WatchRow[];
      readonly more: boolean;
    }
  /** The same for several watches at once: `id` and `others`. */
  | {
      readonly type: 'watchedAlike';
      readonly id: number;
      readonly others: readonly number[];
      readonly revision: number;
      readonly rows: readonly WatchRow[];
      readonly more: boolean;
    }
  /** Every earlier watch, except those in `behind`, has received everything up to `revision`, that
   * one included. */
  | {
      readonly type: 'progress';
      readonly id: number;
      readonly revision: number;
      readonly behind: readonly number[];
    }
  | { readonly type: 'tail'; readonly id: number; readonly state: StreamState }
  | {
      readonly type: 'streams';
      readonly id: number;
      readonly streams: readonly NamedStream[];
      readonly more: boolean;
    }
  | { readonly type: 'lease'; readonly id: number; readonly state: LeaseStatus }
  | {
      readonly type: 'leases';
      readonly id: number;
      readonly leases: readonly LeaseId[];
      /** Whether there are more after the last. */
      readonly more: boolean;
    }
  /** A message of wire/peer/transfer-codec: the offer, entries, or a piece of the snapshot. */
  | { readonly type: 'backup'; readonly id: number; readonly frame: Uint8Array }
  | { readonly type: 'status'; readonly id: number; readonly status: ClusterStatus }
  | (OperatorReply & { readonly id: number })
  /** Until the next message of this type, no answer shows a log entry after `index`. */
  | { readonly type: 'shown'; readonly id: 0; readonly index: number }
  /** The client must change servers. `error` is the reason, `addresses` are those of others. */
  | {
      readonly type: 'goAway';
      readonly id: 0;
      readonly error: ErrorInfo;
      readonly addresses: readonly string[];
    };
