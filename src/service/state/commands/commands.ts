/**
 * The commands of the replicated state machine and their replies, as plain data. Clients send these
 * commands, the handlers of each protocol translate requests to them, and command-codec.ts encodes
 * them. Payload bytes are not interpreted here.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { EntryMeta } from '../../../core/machine/entry-meta.ts';
import type { Index, Term } from '../../../core/raft/types.ts';
import type {
  AddResult,
  DeleteRangeResult,
  PutResult,
  Retention,
  SameStream,
  StreamState,
  TxnResult,
} from '../../model/data.ts';
import type { SessionTag } from '../../model/sessions/session-tag.ts';
import type { ZnodeCommand, ZnodeReply } from '../zookeeper/znode-commands.ts';
import type { AuthReply, ChangeAuth } from './auth-commands.ts';
import type {
  ClusterReply,
  GiveUp,
  SessionCommand,
  SetAlarm,
  SetListings,
  SetPolicy,
  VersionCommand,
} from './cluster-commands.ts';
import type { GroupCommand, GroupReply } from './group-commands.ts';
import type { AppendOp, KeyCommand, KeyOp, PutEach, WriteOp } from './key-commands.ts';
import { leavesOf } from './key-commands.ts';
import type { LeaseCommand, LeaseReply } from './lease-commands.ts';

/** Appends records to a stream. Reply: `appended`. */
export interface Append extends AppendOp {
  readonly tag: SessionTag | null;
}

/** Applies a write unless a write with the same idempotency key was applied before. The reply is
 * that of the first write. */
export interface WriteOnce {
  readonly op: 'writeOnce';
  readonly tag: SessionTag | null;
  /** The idempotency key: at most `idempotencyKeyBytesMax` bytes (model/limits). */
  readonly key: Uint8Array;
  /** How long the idempotency key is remembered at least. */
  readonly ttlMillis: number;
  readonly write: WriteOp;
}

/** Changes of a stream other than appends. */
export type StreamChange =
  /** Closes the stream's newest view (range of records) for ever; no effect if it is closed
   * already. If `view` is not null, CONFLICT unless `view` is the newest. Creates a missing stream,
   * empty. */
  | { readonly kind: 'seal'; readonly view: number | null }
  /** Opens view number `after` + 1, so that the stream accepts records again. CONFLICT unless
   * `after` is the newest view and sealed. NOT_FOUND if the stream does not exist. */
  | { readonly kind: 'openView'; readonly after: number }
  /** Deletes the records below `beforeSeq`, for ever; a `beforeSeq` beyond the end deletes all
   * records. NOT_FOUND if the stream does not exist. Without `force`, CONFLICT if a consumer group
   * has not acknowledged all of these records. */
  | { readonly kind: 'trim'; readonly beforeSeq: number; readonly force?: boolean | undefined }
  /** Sets how many records, bytes or milliseconds the stream retains; each limit is at least 1.
   * Creates the stream if it does not exist. */
  | ({ readonly kind: 'setRetention' } & Retention);

/** Deletes a stream with its records, groups, delays, views, fence and retention. Reply:
 * `streamDeleted`. NOT_FOUND if it does not exist. */
export interface DeleteStream extends SameStream {
  readonly op: 'deleteStream';
  readonly tag: SessionTag | null;
  readonly stream: string;
}

/** Seals or trims a stream, opens its next view, or sets its retention. Reply: `streamChanged`. */
export interface ChangeStream extends SameStream {
  readonly op: 'changeStream';
  readonly tag: SessionTag | null;
  readonly stream: string;
  readonly change: StreamChange;
}

/** Commands about streams. */
export type StreamCommand = Append | ChangeStream | DeleteStream;

/** The commands of which the small ones may share a log entry (`mayShare` in shared-entry.ts). */
export type SharedWrite = Extract<
  Append | KeyCommand | ZnodeCommand,
  { readonly op: 'append' | 'put' | 'add' | 'deleteRange' | 'txn' | 'writeZnodes' }
>;

/** Independent writes in one log entry. Each has its own session, user, revision and reply. Reply:
 * `shared`. */
export interface SharedEntry {
  readonly op: 'shared';
  readonly writes: readonly SharedWrite[];
}

/** Every command. */
export type Command =
  | SessionCommand
  | StreamCommand
  | KeyCommand
  | PutEach
  | SharedEntry
  | LeaseCommand
  | GroupCommand
  | WriteOnce
  | ChangeAuth
  | ZnodeCommand
  | SetPolicy
  | SetAlarm
  | SetListings
  | VersionCommand
  | GiveUp;

/** The command with this `op`. */
export type CommandOf<Op extends Command['op']> = Extract<Command, { readonly op: Op }>;

/** Data of the log entry that contains a command. */
export interface ApplyMeta extends EntryMeta {
  /** For an append in a shared entry: how many records the entry's earlier appends have for the
   * same stream, whether or not they were applied. @default 0 */
  readonly recordsBefore?: number;
}

/** The position of the log entry that applied a command. The reply to a repeated command has the
 * position of the first execution. */
interface Done {
  readonly index: Index;
  readonly term: Term;
}

/** Replies to `StreamCommand`. */
export type StreamReply =
  /** The reply to an append: the sequence numbers of its first and last record, counted from 1. */
  | ({ readonly kind: 'appended'; readonly firstSeq: number; readonly lastSeq: number } & Done)
  /** The reply to a change of a stream, with the stream's state right after the change. */
  | ({ readonly kind: 'streamChanged'; readonly state: StreamState } & Done)
  /** The reply to the deletion of a stream: how many records and consumer groups were deleted. */
  | ({ readonly kind: 'streamDeleted'; readonly records: number; readonly groups: number } & Done);

/** The reply to a command that was rejected. */
type Rejection = { readonly kind: 'rejected'; readonly error: ErrorInfo } & Done;

/** The reply to a put. */
export type PutReply = (PutResult & { readonly revision: number } & Done) | Rejection;

/** Replies to `KeyCommand`. */
export type KeyReply =
  /** The reply to a write. `revision` is the revision of this change, or the store's current
   * revision if nothing changed. */
  | ((PutResult | AddResult | DeleteRangeResult | TxnResult) & { readonly revision: number } & Done)
  /** The reply to `PutEach`: one reply for each put, in the order of the puts. */
  | ({ readonly kind: 'putEach'; readonly replies: readonly PutReply[] } & Done)
  /** The reply to a compaction. `revision` is the oldest revision that can still be read. */
  | ({ readonly kind: 'compacted'; readonly revision: number } & Done);

/** The reply to a command, or the error if it was rejected. */
export type Reply =
  | SingleReply
  /** The reply to a shared entry: one reply for each write, in the order of the writes. */
  | ({ readonly kind: 'shared'; readonly replies: readonly SingleReply[] } & Done);

/** The reply to any command but a shared entry. */
export type SingleReply =
  | StreamReply
  | KeyReply
  | LeaseReply
  | GroupReply
  | AuthReply
  | ZnodeReply
  | ClusterReply
  | Rejection;

/** Where the stream record `seq` is in the Raft log: it is the stream's record number `offset`,
 * from 0, in log entry `index`. */
export interface RecordPosition {
  readonly seq: number;
  readonly index: Index;
  readonly offset: number;
}

/** The records that one stream retains in one log entry. */
export interface KeptRecords {
  readonly stream: string;
  /** Their offsets (`RecordPosition`), as ascending ranges that exclude their ends. */
  readonly spans: readonly (readonly [from: number, end: number])[];
}

/** The operations of a command, without the idempotency key and the transactions around them. Both
 * branches of a transaction are included. Any other command is its own only operation. */
export function operationsOf(command: Command | KeyOp): readonly (Command | KeyOp)[] {
  const write = command.op === 'writeOnce' ? command.write : command;
  return write.op === 'txn' ? leavesOf(write) : [write];
}
