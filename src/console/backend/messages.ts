/**
 * What the console's page and its server say to each other, as JSON. This file has only types, so
 * the page can import it. Keys and values are strings with one character for each byte.
 *
 * The interface is private: a server only talks to the page that it has served itself.
 */

import type { AuthReport, Permission } from '../../machine/commands/auth-commands.js';
import type { StreamState } from '../../machine/commands/commands.js';
import type { GroupState } from '../../machine/commands/group-commands.js';
import type { Names } from '../../machine/commands/permission-names.js';
import type { ReplicaDetails } from '../../replica/api.js';
import type {
  ClusterStatus,
  NamedStream,
  PlanReport,
  PolicyReport,
} from '../../wire/client/client-messages.js';

/** The cluster, as one server sees it. */
export interface ClusterView extends ReplicaDetails {
  readonly status: ClusterStatus;
  /** Their number; 0: no client of ZooKeeper has come yet. */
  readonly znodes: number;
  /** Whether the console may change anything. */
  readonly mayWrite: boolean;
  /** Whether the user had to prove who they are. */
  readonly isSignedIn: boolean;
  /** The stored data in memory; null: it has no limit, and is not measured. */
  readonly data: { readonly used: number; readonly limit: number } | null;
}

/** Something that happened. */
export interface TimelineEvent {
  /** Milliseconds since 1970. */
  readonly time: number;
  readonly level: 'info' | 'warn' | 'error';
  readonly text: string;
  /** The reason, or other facts; may be empty. */
  readonly detail: string;
  /** How often it happened in a row. `time` is that of the last one. */
  readonly count: number;
}

/** The work of a server in one interval. Null: nothing was measured. */
export interface LoadSample {
  /** The end of the interval, milliseconds since 1970. */
  readonly time: number;
  /** For each second. `entries` are those of the whole cluster. */
  readonly requests: number;
  readonly errors: number;
  readonly entries: number;
  /** Milliseconds. */
  readonly latency50: number | null;
  readonly latency99: number | null;
  readonly sync50: number | null;
  readonly sync99: number | null;
  readonly dataBytes: number | null;
}

/** When a revision was written, as far as this server knows. */
export interface RevisionTime {
  /** Milliseconds since 1970; up to a few seconds late. */
  readonly time: number;
  /** It was written at an unknown time before that. */
  readonly isBefore: boolean;
}

/** A row in the tree of keys. */
export interface DirectoryRow {
  /** The key that it stands for; null: it is only a prefix. */
  readonly key: string | null;
  /** The prefix of the keys below it; null: there are none. */
  readonly prefix: string | null;
  /** The number of keys below it. */
  readonly count: number;
  /** The length of its value. */
  readonly bytes: number;
}

/** A part of a list, and where the next part begins; null: it is the last. */
export interface Part<Row> {
  readonly rows: readonly Row[];
  readonly next: string | null;
}

/** A write to a key, or its deletion. */
export interface VersionRow {
  readonly revision: number;
  /** Null: the key was deleted. */
  readonly bytes: number | null;
  readonly written: RevisionTime;
}

/** A lease. */
export interface LeaseRow {
  /** Hexadecimal, as etcdctl shows it. */
  readonly id: string;
  readonly ttlMillis: number;
  readonly remainingMillis: number;
  /** The first few of its keys. */
  readonly keys: readonly string[];
  readonly hasMoreKeys: boolean;
}

/** A key without its values. */
export interface KeyView {
  /** The newest first; empty: nothing is known of the key. */
  readonly versions: readonly VersionRow[];
  /** Whether older versions existed that are not listed. */
  readonly hasOlder: boolean;
  readonly lease: LeaseRow | null;
  /** More to show, as pairs of a label and a text. */
  readonly facts: readonly (readonly [string, string])[];
}

/** A key that a search has found. */
export interface Hit {
  readonly key: string;
  /** The value around the match; null: the key itself matches. */
  readonly excerpt: string | null;
}

/** A key with its value. */
export interface Pair {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

/** A record of a stream. */
export interface RecordRow {
  readonly seq: number;
  readonly time: number;
  readonly key: string | null;
  /** The beginning of its data, and the whole length. */
  readonly data: string;
  readonly bytes: number;
}

/** The queue of a lock or an election. */
export interface LockRow {
  /** The keys do not show which of the two a queue of etcd's clients is. */
  readonly kind: 'lock' | 'election' | 'etcd';
  readonly name: string;
  /** How many may hold it at once: that many of the first places do. */
  readonly holders: number;
  /** The number of all places. */
  readonly length: number;
  readonly places: readonly {
    readonly key: string;
    /** Its beginning. Clients usually put their name there. */
    readonly value: string;
    readonly lease: string;
    readonly since: RevisionTime;
  }[];
}

/** `Names`, with the bytes of the name as a string. */
type ShownNames = Omit<Names, 'name'> & { readonly name: string };

/** A permission of a role. */
export interface PermissionRow {
  readonly access: Permission['access'];
  /** Null: its range is neither one name nor a prefix. */
  readonly names: ShownNames | null;
  readonly range: { readonly space: string; readonly key: string; readonly end: string | null };
}

/** All users and roles. Their names are text, not bytes. */
export interface Users extends Omit<AuthReport, 'roles'> {
  readonly roles: readonly { readonly name: string; readonly permissions: PermissionRow[] }[];
  /** What a permission can be for. */
  readonly kinds: readonly Names['on'][];
}

/** A change of a user or a role. A user whose password is null logs in only by certificate. */
export type UserChange =
  | { kind: 'addUser'; user: string; password: string | null }
  | { kind: 'setPassword'; user: string; password: string }
  | { kind: 'deleteUser'; user: string }
  | { kind: 'grantRole' | 'revokeRole'; user: string; role: string }
  | { kind: 'addRole' | 'deleteRole'; role: string }
  | ({ kind: 'grantPermission'; role: string; access: Permission['access'] } & ShownNames)
  | ({ kind: 'revokePermission'; role: string } & PermissionRow['range']);

/** The two trees of a cluster. */
export type Space = 'keys' | 'znodes';

/** Each query with its arguments and its answer. A page can ask once, or follow the answer. */
export interface Queries {
  cluster: [object, ClusterView];
  plan: [object, PlanReport];
  policy: [object, PolicyReport];
  /** The newest first. */
  timeline: [{ limit: number }, readonly TimelineEvent[]];
  load: [{ minutes: number }, readonly LoadSample[]];
  /** `from`: `next` of the part before, or empty. */
  directory: [{ space: Space; prefix: string; from: string }, Part<DirectoryRow>];
  key: [{ space: Space; key: string }, KeyView];
  value: [{ space: Space; key: string; revision: number }, string];
  search: [{ space: Space; text: string; from: string }, Part<Hit> & { scanned: number }];
  /** The values of some keys, or of those with a prefix. Keys that do not exist are left out.
   * For znodes, the prefix `/a/` also returns `/a`. */
  pairs: [
    { space: Space; keys: readonly string[]; prefix: string | null; from: string },
    Part<Pair>,
  ];
  streams: [{ prefix: string; from: string }, Part<NamedStream>];
  /** From a sequence number, or else from a time. If both are 0: the last ones. */
  records: [
    { stream: string; seq: number; time: number },
    { state: StreamState; groups: readonly GroupState[]; rows: readonly RecordRow[] },
  ];
  locks: [object, { rows: readonly LockRow[]; isComplete: boolean }];
  leases: [{ from: string }, Part<LeaseRow> & { count: number }];
  users: [object, Users];
}

/** Sets or deletes a key or a znode. */
export interface Change {
  readonly key: string;
  /** Null: deletes it. */
  readonly value: string | null;
  /** The revision or zxid of its last write; 0: it must not exist; null: any. */
  readonly expected: number | null;
}

/** Each action with its arguments. Its answer is one line of text. */
export interface Actions {
  /** All changes or none. CONFLICT if a key is not as expected. */
  write: { space: Space; changes: readonly Change[] };
  /** NOT_FOUND if the stream with this id was deleted already. */
  deleteStream: { stream: string; id: number };
  transfer: { name: string };
  remove: { name: string };
  setPolicy: { text: string };
  changeUsers: UserChange;
  /** Answers with the path of a file, which can be fetched once. */
  backup: object;
}

/** A query in the request for an event stream. */
export type Followed = readonly [name: keyof Queries, args: object];

/** An event: the new answer to one of the queries, by its place in the request. */
export type Update = { readonly at: number } & (
  | { readonly value: unknown }
  | { readonly error: Failure }
);

/** Why a request failed. */
export interface Failure {
  readonly code: string;
  readonly message: string;
}
