/**
 * What the core needs of the state machine that it replicates: apply an entry, give and take rows,
 * tell its size and version, and name the entries that it still needs. Commands, replies and rows
 * belong to the machine. The core knows only its own few (core-commands.ts, core-rows.ts).
 *
 * Invariant: equal sequences of entries, applied to equal states, give equal states and replies.
 */

import type { Format } from '../base/encoding/format.ts';
import { WireError } from '../base/encoding/wire-error.ts';
import type { Outcome } from '../base/outcome.ts';
import type { ReadableStore, RowChanges } from '../base/store.ts';
import type { Configuration, ConfigurationAt, Index, LogBase, Term } from '../raft/types.ts';
import type { ClusterStage } from './cluster-stage.ts';
import type { CoreCommand } from './core-commands.ts';
import type { PolicyState } from './core-rows.ts';
import type { EntryMeta } from './entry-meta.ts';
import type { Members } from './members.ts';
import type { EntryRange, NeededEntries, RecordSearch } from './retention.ts';
import type { StateDigest } from './state-digest.ts';

/** A replicated state machine. It reads no clock, and rejects a bad command with a reply. */
export interface StateMachine<
  Command extends AnyCommand = AnyCommand,
  Reply extends AnyReply = AnyReply,
> {
  readonly formats: MachineFormats<Command, Reply>;

  // ---- applying entries: in order, each once ----

  readonly appliedIndex: Index;
  /** Time of the last applied entry, milliseconds since 1970. */
  readonly timeMillis: number;
  /** Returns short steps that do the work of a slow command before its `apply`; null: the command
   * is fast. The steps change nothing that readers see. */
  prepare(command: Command): Iterator<void> | null;
  apply(meta: EntryMeta, command: Command): Reply;
  applyConfiguration(meta: EntryMeta, configuration: Configuration): void;
  applyNoop(meta: EntryMeta): void;

  // ---- the core's own state, which the machine keeps for it ----

  /** The active version, which selects the rules for applying entries (versions.ts). */
  readonly version: number;
  readonly stage: ClusterStage;
  readonly members: Pick<Members, 'tombstones' | 'history' | 'names'>;
  /** The newest applied configuration, with its log index. */
  configuration(): ConfigurationAt;
  policy(): PolicyState;

  // ---- giving rows: each call is cheap, and later entries do not change its result ----

  /** The whole state, for a snapshot. */
  freeze(): FrozenRows;
  /** The state on the heap, and the rows of the store that have changed since the last call. */
  takeCheckpoint(): FrozenRows & { readonly batch: RowBatch };
  /** The whole state, for a comparison with the other members. */
  freezeForHash(): HashedState;
  /** Deletes a few rows that no reader needs. @returns whether more are left */
  sweep(): boolean;

  // ---- size ----

  /** The estimated size of the state, with its records, bytes. */
  readonly weight: { readonly total: number };
  /** The part of `weight` that is records in the log (retention.ts), bytes. */
  readonly recordBytes: number;
  /** The changed rows that the store lacks: all (`unwritten`), and those that no checkpoint has
   * taken (`overlay`). */
  readonly rows: Readonly<Record<`${'overlay' | 'unwritten'}${'Bytes' | 'Count'}`, number>>;
  /** How an encoded command would help a cluster whose disks are full. */
  reliefOf(command: Uint8Array): Relief;

  // ---- the entries that it still needs ----

  /** Begins to search these ascending ranges of the log for needed records. */
  countRecords(ranges: readonly EntryRange[]): RecordSearch;
  /** A view of the needed entries, which the caller must release. */
  retainedRecords(): NeededEntries;
}

/** Makes the state machines of one program. */
export interface MachineFactory<Machine extends StateMachine = StateMachine> {
  /** The machine of a log that begins at `base`, over an empty store. */
  create(base: LogBase, store: ReadableStore): Machine;
  /**
   * Begins to rebuild a machine from the chunks of a snapshot or a checkpoint.
   * @param store where the machine's rows are. @default in memory
   * @param keepRun writes packed rows of a table to `store`. @default they stay in memory
   */
  restore(
    header: StateHeader,
    store?: ReadableStore,
    keepRun?: (run: Uint8Array, table: number) => void,
  ): Restoring<Machine>;
}

/** A machine that is being rebuilt. Both methods may throw WireError or StateRowError. */
export interface Restoring<Machine> {
  /** Takes the rows of the next chunk. @returns their number */
  takeChunk(chunk: Uint8Array): number;
  finish(): Machine;
}

/** What the core knows of every command. */
export interface AnyCommand {
  readonly op: string;
}

/** What the core knows of every reply. */
export interface AnyReply {
  readonly kind: string;
}

/** The replies of a kind of machine. */
export type ReplyOf<Machine extends StateMachine> = ReturnType<Machine['apply']>;

/** How a machine's commands, replies and rows are written. */
export interface MachineFormats<Command extends AnyCommand = AnyCommand, Reply = AnyReply> {
  encode(command: CoreCommand): Uint8Array;
  /** @throws WireError */
  decode(bytes: Uint8Array): Command;
  /** Whether an encoded command may overtake others, and is exempt from the limits of queues. */
  isUrgent(bytes: Uint8Array): boolean;
  readonly reply: Format<Reply>;
  readonly row: Format<unknown>;
}

/** Decodes a command, and returns a WireError instead of throwing it. */
export function tryDecode<Command extends AnyCommand>(
  formats: Pick<MachineFormats<Command>, 'decode'>,
  bytes: Uint8Array,
): Command | WireError {
  try {
    return formats.decode(bytes);
  } catch (error) {
    if (error instanceof WireError) return error;
    throw error;
  }
}

/** The log entry that produced a reply. */
export interface AppliedEntry {
  readonly index: Index;
  readonly term: Term;
}

/** The result of a command. */
export type Executed<Reply = AnyReply> =
  | { readonly ok: true; readonly value: Reply; readonly entry: AppliedEntry }
  | Extract<Outcome<Reply>, { readonly ok: false }>;

/** `frees`: the command frees space. `sustains`: it keeps a client connected that may free some. */
export type Relief = 'frees' | 'sustains' | 'none';

/** Where in the log a copy of the state was taken. */
export interface StateHeader {
  /** The last applied entry, and the newest applied configuration with its index. */
  readonly base: LogBase;
  /** The machine's time, milliseconds since 1970. */
  readonly timeMillis: number;
  /** The active state machine version (versions.ts). */
  readonly version: number;
}

/** A copy of a state, as rows. */
export interface FrozenRows<Row = unknown> extends StateHeader {
  /** The rows, created on demand. They can be iterated only once. */
  readonly rows: Iterator<Row>;
  /** Must be called when the rows are not needed any more. Until then the machine does not reuse
   * the memory of deleted values. */
  readonly done: () => void;
}

/** A copy of a state that can be hashed. Equal states give equal hashes, whatever their pasts. */
export interface HashedState extends StateHeader {
  /** Adds the state to a digest. Each step yields about how many bytes it has added, and may throw
   * ViewEndedError. */
  addTo(digest: StateDigest): Iterator<number>;
  /** Whether the machine has dropped data of this copy, so that it cannot be hashed any more. */
  readonly isLost: () => boolean;
  readonly done: () => void;
}

/** A batch of changed rows that must be written to the disk store. */
export interface RowBatch {
  readonly changes: RowChanges;
  /** The estimated memory of the changes, in bytes. */
  readonly bytes: number;
  /** Must be called once the store has the changes. Batches must be written in the order in which
   * they were taken. */
  readonly written: () => void;
}
