/**
 * The commands of the replicated machine and their replies, as plain data. `wire` encodes them,
 * clients send them, and front ends translate to them. Payload bytes are not interpreted here.
 */

import type {
  AddResult,
  DeleteRangeResult,
  PutResult,
  Retention,
  SameStream,
  StreamState,
  TxnResult,
} from '../../base/data.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { SessionTag } from '../../base/session-tag.js';
import type { Index, Term } from '../../raft/types.js';
import type { ZnodeCommand, ZnodeReply } from '../zookeeper/znode-commands.js';
import type { AuthReply, ChangeAuth } from './auth-commands.js';
import type {
  ClusterReply,
  GiveUp,
  SessionCommand,
  SetAlarm,
  SetListings,
  SetPolicy,
  VersionCommand,
} from './cluster-commands.js';
import type { GroupCommand, GroupReply } from './group-commands.js';
import type { AppendOp, KeyCommand, KeyOp, PutEach, WriteOp } from './key-commands.js';
import { leavesOf } from './key-commands.js';
import type { LeaseCommand, LeaseReply } from './lease-commands.js';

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
  | VersionCommand
  | GiveUp;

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

/** The operations of a command, without the idempotency key and the transactions around them. Both
 * branches of a transaction are included. Any other command is its own only operation. */
export function operationsOf(command: Command | KeyOp): readonly (Command | KeyOp)[] {
  const write = command.op === 'writeOnce' ? command.write : command;
  return write.op === 'txn' ? leavesOf(write) : [write];
}
