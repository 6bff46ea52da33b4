/**
 * What clients ask a replica, and what it answers, as plain data. The library shows many of these
 * types to its programs. The reports for operators are the core's.
 */

import type { ReplacedCluster } from '../../../core/raft/types.ts';
import type { KeyRange, KeyValue, SameStream, StreamState } from '../../model/data.ts';
import type { LeaseId } from '../../model/lease-id.ts';

export type { ReplacedCluster } from '../../../core/raft/types.ts';
export type * from '../../../core/wire/status/status.ts';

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

/** The credentials with which a client logs in: a name and a password, or a token. */
export type Login =
  { readonly user: string; readonly password: string } | { readonly token: string };
