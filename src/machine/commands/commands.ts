/**
 * The commands of the replicated machine and their replies, as plain data. `wire` encodes them,
 * clients send them, and front ends translate to them. Payload bytes are not interpreted here.
 */

import type { ErrorInfo } from '../../base/errors.js';
import type { Index, Term } from '../../raft/types.js';
import type { AuthReply, ChangeAuth } from './auth-commands.js';
import type {
  ClusterReply,
  SessionCommand,
  SetAlarm,
  SetListings,
  SetPolicy,
  VersionCommand,
} from './cluster-commands.js';
import type { GroupCommand, GroupReply } from './group-commands.js';
import type {
  AddResult,
  AppendOp,
  DeleteRangeResult,
  KeyCommand,
  PutEach,
  PutResult,
  TxnResult,
  WriteOp,
} from './key-commands.js';
import type { LeaseCommand, LeaseReply } from './lease-commands.js';
import type { SessionTag } from './session-tag.js';
import type { ZnodeCommand, ZnodeReply } from './znode-commands.js';

/** Appends records to a stream. Reply: `appended`. */
export interface Append extends AppendOp {
  readonly tag: SessionTag | null;
}

/** Applies a write unless one with the same idempotency key was applied before. The reply is that
 * of the first write. */
export interface WriteOnce {
  readonly op: 'writeOnce';
  readonly tag: SessionTag | null;
  /** At most `idempotencyKeyBytesMax` (base/limits). */
  readonly key: Uint8Array;
  /** How long the key is kept at least. */
  readonly ttlMillis: number;
  readonly write: WriteOp;
}

/** How much a stream keeps; null: no such limit. What exceeds a limit is deleted at once; time
 * checkpoints in the log delete what is too old. Bytes are counted in intervals of less than a
 * second and, except for their last entry, less than 64 KiB and 1000 records. */
export interface Retention {
  readonly recordsMax: number | null;
  /** Bytes of record payloads. The newest intervals that fit together are kept, and always the last
   * one. */
  readonly bytesMax: number | null;
  /** Age in uptime. Records are deleted later by up to 2 % or 2 seconds, never earlier. */
  readonly ageMillisMax: number | null;
}

/** Changes of a stream other than appends. */
export type StreamChange =
  /** Closes the newest view for ever; no effect if it is closed already. `view`: CONFLICT unless
   * that is the newest view; null: no check. Creates the stream, empty, if it does not exist. */
  | { readonly kind: 'seal'; readonly view: number | null }
  /** Opens view `after` + 1. CONFLICT unless `after` is the newest view and sealed. NOT_FOUND if
   * the stream does not exist. */
  | { readonly kind: 'openView'; readonly after: number }
  /** Deletes the records below `beforeSeq`, for ever; above the end it deletes all. NOT_FOUND if
   * the stream does not exist. */
  | { readonly kind: 'trim'; readonly beforeSeq: number }
  /** Sets the retention; limits are at least 1. Creates the stream if it does not exist. */
  | ({ readonly kind: 'setRetention' } & Retention);

/** Ties a request to the stream that its sender has seen. After a deletion, the name may belong to
 * a new stream, whose sequences, views and fence begin again. */
export interface SameStream {
  /** A log entry after which the stream existed, such as its id. NOT_FOUND if it was deleted since.
   * @default whichever stream has the name */
  readonly existedAt?: Index;
}

/** Deletes a stream with its records, groups, delays, views, fence and retention. Reply:
 * `streamDeleted`. NOT_FOUND if it does not exist. */
export interface DeleteStream extends SameStream {
  readonly op: 'deleteStream';
  readonly tag: SessionTag | null;
  readonly stream: string;
}

/** Changes a stream. Reply: `streamChanged`. */
export interface ChangeStream extends SameStream {
  readonly op: 'changeStream';
  readonly tag: SessionTag | null;
  readonly stream: string;
  readonly change: StreamChange;
}

/** A view of a stream: a range of its sequences, which ends when the view is sealed. */
export interface StreamView {
  /** Counts from 1. */
  readonly view: number;
  readonly firstSeq: number;
  /** The first sequence after the view; null: the view is open. */
  readonly endSeq: number | null;
}

/** The state of a stream. */
export interface StreamState {
  /** The log entry that created it. It tells the stream from others that had its name. */
  readonly id: Index;
  /** The first kept record; `nextSeq` when there is none. */
  readonly firstSeq: number;
  readonly nextSeq: number;
  /** Bytes of the kept records. An interval that is partly trimmed counts in full until all of it
   * is deleted. */
  readonly bytes: number;
  /** The greatest fence so far; 0: none. */
  readonly fence: number;
  /** The newest 100 views, the oldest first, without gaps. Views without any kept record are
   * deleted, except the newest. */
  readonly views: readonly StreamView[];
  readonly retention: Retention;
}

/** Commands about streams. */
export type StreamCommand = Append | ChangeStream | DeleteStream;

/** Every command. */
export type Command =
  | SessionCommand
  | StreamCommand
  | KeyCommand
  | PutEach
  | LeaseCommand
  | GroupCommand
  | WriteOnce
  | ChangeAuth
  | ZnodeCommand
  | SetPolicy
  | SetAlarm
  | SetListings
  | VersionCommand;

/** The command with this `op`. */
export type CommandOf<Op extends Command['op']> = Extract<Command, { readonly op: Op }>;

/** Data of the log entry that contains a command. */
export interface ApplyMeta {
  readonly index: Index;
  readonly term: Term;
  /** The leader's timestamp, milliseconds since 1970. It goes back when a clock is corrected. */
  readonly timeMillis: number;
}

/** The entry that applied the command. A repeat returns that of the first time. */
interface Done {
  readonly index: Index;
  readonly term: Term;
}

/** Replies to `StreamCommand`. */
export type StreamReply =
  /** Sequence numbers of the first and the last record; streams count from 1. */
  | ({ readonly kind: 'appended'; readonly firstSeq: number; readonly lastSeq: number } & Done)
  /** `state`: the state right after the change. */
  | ({ readonly kind: 'streamChanged'; readonly state: StreamState } & Done)
  /** How many kept records and how many groups were deleted with it. */
  | ({ readonly kind: 'streamDeleted'; readonly records: number; readonly groups: number } & Done);

/** The reply to a command that was rejected. */
type Rejection = { readonly kind: 'rejected'; readonly error: ErrorInfo } & Done;

/** The reply to a put. */
export type PutReply = (PutResult & { readonly revision: number } & Done) | Rejection;

/** Replies to `KeyCommand`. */
export type KeyReply =
  /** `revision`: that of this change, or the store's current one if nothing changed. */
  | ((PutResult | AddResult | DeleteRangeResult | TxnResult) & { readonly revision: number } & Done)
  /** The reply of each put, in their order. */
  | ({ readonly kind: 'putEach'; readonly replies: readonly PutReply[] } & Done)
  /** `revision`: the oldest one that can still be read. */
  | ({ readonly kind: 'compacted'; readonly revision: number } & Done);

/** The reply to a command, or the error if it was rejected. */
export type Reply =
  | StreamReply
  | KeyReply
  | LeaseReply
  | GroupReply
  | AuthReply
  | ZnodeReply
  | ClusterReply
  | Rejection;

/** The place of a record in the log: it is record number `offset`, from 0, of entry `index`. */
export interface RecordPosition {
  readonly seq: number;
  readonly index: Index;
  readonly offset: number;
}
