/**
 * A snapshot that this server sends, to a follower or as a backup.
 *
 * First come the entries that still hold records which the machine needs, then the bytes
 * of a snapshot file (state-bytes.ts) or the pages of the store's file (page-bytes.ts). Entries
 * without records are skipped, and so are those removed meanwhile, because their records are
 * trimmed.
 *
 * If an entry is damaged and another server can send it, the read fails. If no server can, the
 * entry is skipped with a warning. The follower then lacks its records as this server does, and
 * both servers report the damage when the records are read. Otherwise one bad sector of old records
 * would keep new members out forever.
 */

import { packedPageEnds, pageBytes } from '../../base/encoding/packed-pages.ts';
import type { Log } from '../../base/log.ts';
import type { NeededEntries } from '../../machine/retention.ts';
import { RowChunks } from '../../machine/row-chunks.ts';
import type { StateMachine } from '../../machine/state-machine.ts';
import type { Index } from '../../raft/types.ts';
import type { DiskError } from '../../storage/disk/disk.ts';
import type { SnapshotStore } from '../../storage/snapshots/snapshot-store.ts';
import type { TransferMessage } from '../../transport/messages/transfer-codec.ts';
import type { TransferPosition } from '../../transport/messages/transfer-position.ts';
import { PageBytes, type StoreFile } from './page-bytes.ts';
import {
  type ReadFailure,
  type RetainedEntryDeps,
  RetainedEntryReader,
} from './retained-entry-reader.ts';
import { type EncodedState, StateBytes, type StateBytesDeps } from './state-bytes.ts';

/** Codes of read errors that a later read would meet again. Only after these errors may an entry be
 * skipped. */
const lastingErrors: ReadonlySet<string> = new Set(['DAMAGED', 'EIO', 'ENOENT']);

/** Damage is logged at most once for this many entries. */
const warnEveryEntries = 1024;

/** Freezes the state machine's present state for sending. Freezing costs almost nothing, because
 * rows are read only when their frame is encoded. */
export function encodeState(
  clusterId: string,
  machine: StateMachine,
  snapshots: Pick<SnapshotStore, 'encode'>,
): EncodedState {
  const { base, timeMillis, version, rows, done } = machine.freeze();
  const header = { clusterId, base, timeMillis, version };
  const frames = snapshots.encode(header, new RowChunks(machine.formats.row, rows));
  return { header, estimatedBytes: machine.weight.total, frames, release: done };
}

/** The log entries with retained records that a snapshot transfer has to send. */
export type WantedRecords = Pick<NeededEntries, 'entries' | 'reduce' | 'release'>;

/** What an outgoing snapshot reads from: the state machine, the log and the disk. */
export interface TransferSources extends RetainedEntryDeps, StateBytesDeps {
  readonly machine: { retainedRecords(): WantedRecords };
  /** Freezes the state as it is now. */
  readonly encodeState: () => EncodedState;
  /** The last entry that can be read from this server's log on disk. The server may have applied
   * later entries. */
  readonly persistedIndex: () => Index;
  readonly log: Log;
  /** Called when an entry with records is damaged.
   * @returns true if another server should send the snapshot, which makes the read fail; false to
   * skip the entry. @default false */
  readonly damageMet?: (index: Index, error: DiskError) => boolean;
}

/** The content of one frame of a snapshot, and the position at which the next frame begins. */
export interface TransferPart {
  readonly body:
    | Omit<Extract<TransferMessage, { type: 'entries' }>, 'transfer'>
    | Omit<Extract<TransferMessage, { type: 'piece' }>, 'transfer'>;
  readonly end: TransferPosition;
}

/**
 * Receives the result of a read. If both arguments are null, nothing was found yet: read again in a
 * later turn of the event loop.
 */
export type PartRead = (error: DiskError | null, part: TransferPart | null) => void;

/** One snapshot for a follower or a backup, read frame by frame. The snapshot keeps old data on the
 * disk until it is closed. */
export class OutgoingSnapshot {
  /** The format of the store's file that this snapshot is; undefined: it has rows. */
  readonly storeFormat: string | undefined;
  readonly #id: number;
  readonly #sources: TransferSources;
  readonly #state: Pick<EncodedState, 'header' | 'estimatedBytes'>;
  readonly #bytes: StateBytes | PageBytes;
  /** The log entries with records that are to be sent; null once the receiver has all of them. */
  #wanted: WantedRecords | null;
  /** The reader of those log entries that hold records, and the last index that the reader has
   * returned. */
  #reading: { readonly reader: RetainedEntryReader; after: Index } | null = null;
  #warnedTo: Index = 0;
  #isReading = false;

  /** Takes a snapshot of the state as it is now.
   * @param id must differ from the ids of earlier snapshots
   * @param file the store's file, to be sent instead of rows */
  constructor(id: number, sources: TransferSources, file?: StoreFile) {
    this.#id = id;
    this.#sources = sources;
    this.#wanted = sources.machine.retainedRecords();
    this.storeFormat = file?.format;
    if (file === undefined) {
      const state = sources.encodeState();
      this.#state = state;
      this.#bytes = new StateBytes(state, sources);
    } else {
      this.#state = { header: file.header, estimatedBytes: file.image.bytes };
      this.#bytes = new PageBytes(file, sources);
    }
  }

  /** The index of the last entry that the snapshot covers. */
  get index(): Index {
    return this.#state.header.base.index;
  }

  /** Whether a read may begin: none is in progress, and this server's log has all entries. */
  get isReadable(): boolean {
    return !this.#isReading && this.#sources.persistedIndex() >= this.index;
  }

  /** The message that offers this snapshot to a receiver. */
  offer(transfer: number): Extract<TransferMessage, { type: 'offer' }> {
    const { header, estimatedBytes } = this.#state;
    const kind = this.storeFormat === undefined ? {} : { storeFormat: this.storeFormat };
    return { type: 'offer', transfer, header, id: this.#id, estimatedBytes, ...kind };
  }

  /** Frees the data that the receiver has acknowledged.
   * @returns false if reading cannot continue at that position */
  acknowledge({ entriesAfter, fileOffset }: TransferPosition): boolean {
    if (entriesAfter >= this.index) this.#releaseRecords();
    return this.#bytes.acknowledge(fileOffset);
  }

  /** Moves the unsent state to a temporary file if the open snapshot makes the store grow too much.
   * Call it every few milliseconds. */
  ticked(): void {
    // Sending the entries also keeps a view of the store open. Until they are sent, moving the
    // state to a temporary file would not stop the store's growth.
    if (this.#wanted === null) this.#bytes.watchDisk();
  }

  /** Reads about `bytesMax` bytes after `begin`, which must not be before what was acknowledged. An
   * empty piece is the end. */
  read(begin: TransferPosition, bytesMax: number, done: PartRead): void {
    if (begin.entriesAfter >= this.index) this.#readPiece(begin, bytesMax, done);
    else this.#readEntries(begin, bytesMax, done);
  }

  /** Releases the state. Nothing may be read afterwards. */
  close(): void {
    this.#releaseRecords();
    this.#bytes.close();
  }

  #readEntries(begin: TransferPosition, bytesMax: number, done: PartRead): void {
    const { entriesAfter: after, fileOffset } = begin;
    const last = this.index;
    // A follower that has restarted may ask for entries again after they were released. A new view
    // of the records will do, because the follower needs none that were trimmed since.
    this.#wanted ??= this.#sources.machine.retainedRecords();
    // The reader only moves forward, so a new reader is needed to repeat a part that could not be
    // sent.
    if (this.#reading?.after !== after) {
      const range = { first: after + 1, last };
      this.#reading = {
        reader: new RetainedEntryReader(this.#wanted, range, this.#sources),
        after,
      };
    }
    const reading = this.#reading;
    this.#isReading = true;
    reading.reader.read(bytesMax, (failure, entries) => {
      this.#isReading = false;
      if (failure !== null && !this.#maySkip(failure)) return done(failure.error, null);
      const upTo = reading.reader.isEnded ? last : entries.at(-1)?.index;
      if (upTo === undefined) return done(null, null);
      reading.after = upTo;
      const body = { type: 'entries' as const, after, upTo, entries };
      done(null, { body, end: { entriesAfter: upTo, fileOffset } });
    });
  }

  /** Whether entries that cannot be read may be left out of the snapshot. Returns false if they are
   * to be sent later, or by another server. */
  #maySkip({ index, error }: ReadFailure): boolean {
    const { log, damageMet } = this.#sources;
    if (!lastingErrors.has(error.code) || damageMet?.(index, error) === true) return false;
    if (index <= this.#warnedTo) return true;
    this.#warnedTo = index + warnEveryEntries;
    log.warn({ index, error: error.message }, 'damaged records were not sent');
    return true;
  }

  #readPiece(
    { entriesAfter, fileOffset }: TransferPosition,
    bytesMax: number,
    done: PartRead,
  ): void {
    this.#isReading = true;
    this.#bytes.read(fileOffset, bytesMax, (error, bytes) => {
      this.#isReading = false;
      if (error !== null || bytes === null) return done(error, null);
      const body = { type: 'piece' as const, offset: fileOffset, bytes };
      const isPacked = this.storeFormat !== undefined;
      const length = isPacked ? packedPageEnds(bytes).length * pageBytes : bytes.length;
      done(null, { body, end: { entriesAfter, fileOffset: fileOffset + length } });
    });
  }

  #releaseRecords(): void {
    this.#reading?.reader.stop();
    this.#wanted?.release();
    this.#wanted = null;
    this.#reading = null;
  }
}
