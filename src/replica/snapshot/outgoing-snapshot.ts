/**
 * A snapshot that this server sends, to a follower or as a backup. It is encoded from a frozen
 * state while it is read, so it needs no space on the disk. Memory holds the part that the receiver
 * has not acknowledged.
 *
 * First come the entries that still hold records, which streams read from the log, then the bytes
 * of a snapshot file. Entries without records are skipped, and so are those removed meanwhile,
 * because their records are trimmed.
 *
 * If an entry is damaged and another server can send it, the read fails. If none can, the entry is
 * skipped with a warning. The follower then lacks its records as this server does, and both report
 * it when they are read. Otherwise one bad sector of old records would keep new members out
 * forever.
 */

import type { Log } from '../../base/log.js';
import { StoreDamageError } from '../../base/store.js';
import type { Machine } from '../../machine/machine.js';
import type { RetainedRecords } from '../../machine/streams/retained-records.js';
import type { Index } from '../../raft/types.js';
import type { DiskError } from '../../storage/disk/disk.js';
import type { SnapshotStore } from '../../storage/snapshots/snapshot-store.js';
import type { SnapshotHeader } from '../../wire/log/snapshot-codec.js';
import { StateChunks } from '../../wire/log/state-codec.js';
import type { TransferMessage } from '../../wire/peer/transfer-messages.js';
import type { TransferPosition } from '../../wire/peer/transfer-position.js';
import {
  type ReadFailure,
  type RetainedEntryDeps,
  RetainedEntryReader,
} from './retained-entry-reader.js';

/** Errors that a later read would meet again. After any other, no entry is skipped. */
const lastingErrors: ReadonlySet<string> = new Set(['DAMAGED', 'EIO', 'ENOENT']);

/** Damage is logged at most once for this many entries. */
const warnEveryEntries = 1024;

/** How much is encoded in one turn of the event loop, bytes: a few milliseconds. */
const bytesPerTurn = 256 * 1024;

/** The state at one moment, as the bytes of a snapshot file. */
export interface EncodedState {
  readonly header: SnapshotHeader;
  /** The length of the file, roughly. */
  readonly estimatedBytes: number;
  /** Encodes the file frame by frame. It may throw `StoreDamageError`. */
  readonly frames: Iterator<Uint8Array>;
  /** Releases the frozen state. Call it once. */
  readonly release: () => void;
}

/** Freezes a machine. That costs almost nothing: rows are read when their frame is encoded. */
export function encodeState(
  clusterId: string,
  machine: Machine,
  snapshots: Pick<SnapshotStore, 'encode'>,
): EncodedState {
  const { base, timeMillis, version, rows, done } = machine.freeze();
  const header = { clusterId, base, timeMillis, version };
  const frames = snapshots.encode(header, new StateChunks(rows));
  return { header, estimatedBytes: machine.weight.total, frames, release: done };
}

/** The entries that a transfer has to send. */
export type WantedRecords = Pick<RetainedRecords, 'entries' | 'release'>;

/** The sources of a transfer. */
export interface TransferSources extends RetainedEntryDeps {
  readonly machine: { retainedRecords(): WantedRecords };
  /** Freezes the state as it is now. */
  readonly encodeState: () => EncodedState;
  /** The last entry that can be read from this server's log. It may have applied later ones. */
  readonly persistedIndex: () => Index;
  readonly log: Log;
  /** An entry with records is damaged. @returns whether another server is to send them: then the
   * read fails. @default false */
  readonly damageMet?: (index: Index, error: DiskError) => boolean;
}

/** The content of one frame, and where the next one begins. */
export interface TransferPart {
  readonly body:
    | Omit<Extract<TransferMessage, { type: 'entries' }>, 'transfer'>
    | Omit<Extract<TransferMessage, { type: 'piece' }>, 'transfer'>;
  readonly end: TransferPosition;
}

/** Ends a read. If `part` is null, nothing was found yet: read again in a later turn. */
export type PartRead = (error: DiskError | null, part: TransferPart | null) => void;

/** One snapshot (see the file header). Until it is closed, the store cannot reuse changed pages. */
export class OutgoingSnapshot {
  readonly #id: number;
  readonly #sources: TransferSources;
  readonly #state: EncodedState;
  /** Null once the receiver has all entries. */
  #wanted: WantedRecords | null;
  /** A reader of the entries, and the last one that it has returned. */
  #reading: { readonly reader: RetainedEntryReader; after: Index } | null = null;
  #warnedTo: Index = 0;
  /** The frames that the receiver may still need, and the offsets where they begin and end. */
  readonly #frames: Uint8Array[] = [];
  #firstOffset = 0;
  #endOffset = 0;
  #isFrozen = true;
  #isReading = false;

  /** Takes a snapshot of the state as it is now. @param id must differ from earlier ones */
  constructor(id: number, sources: TransferSources) {
    this.#id = id;
    this.#sources = sources;
    this.#wanted = sources.machine.retainedRecords();
    this.#state = sources.encodeState();
  }

  /** Its last entry. */
  get index(): Index {
    return this.#state.header.base.index;
  }

  /** Whether a read may begin: none is in progress, and this server's log has all entries. */
  get isReadable(): boolean {
    return !this.#isReading && this.#sources.persistedIndex() >= this.index;
  }

  /** The message that offers it. */
  offer(transfer: number): Extract<TransferMessage, { type: 'offer' }> {
    const { header, estimatedBytes } = this.#state;
    return { type: 'offer', transfer, header, id: this.#id, estimatedBytes };
  }

  /**
   * Drops what the receiver has. A frame is kept until all of it is there, because a receiver that
   * restarts continues after its last whole frame.
   * @returns false if reading cannot continue at `place`: those bytes were dropped or never sent
   */
  acknowledge({ entriesAfter, fileOffset }: TransferPosition): boolean {
    if (fileOffset < this.#firstOffset || fileOffset > this.#endOffset) return false;
    if (entriesAfter >= this.index) this.#releaseRecords();
    for (let first = this.#frames[0]; first !== undefined; first = this.#frames[0]) {
      if (this.#firstOffset + first.length > fileOffset) break;
      this.#firstOffset += first.length;
      this.#frames.shift();
    }
    return true;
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
    this.#releaseState();
  }

  #readEntries(begin: TransferPosition, bytesMax: number, done: PartRead): void {
    const { entriesAfter: after, fileOffset } = begin;
    const last = this.index;
    // A follower that has restarted asks again. It needs no records that were trimmed since.
    this.#wanted ??= this.#sources.machine.retainedRecords();
    // A part that could not be sent is read again.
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
      if (failure !== null && !this.#passesOver(failure)) return done(failure.error, null);
      const upTo = reading.reader.isEnded ? last : entries.at(-1)?.index;
      if (upTo === undefined) return done(null, null);
      reading.after = upTo;
      const body = { type: 'entries' as const, after, upTo, entries };
      done(null, { body, end: { entriesAfter: upTo, fileOffset } });
    });
  }

  /** Returns false if the entries are to be sent later, or by another server. */
  #passesOver({ index, error }: ReadFailure): boolean {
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
    const wantedEnd = fileOffset + bytesMax;
    try {
      this.#encodeUpTo(Math.min(wantedEnd, this.#endOffset + bytesPerTurn));
    } catch (error) {
      if (!(error instanceof StoreDamageError)) throw error;
      return done({ code: 'DAMAGED', message: error.message }, null);
    }
    if (this.#isFrozen && this.#endOffset < wantedEnd) return done(null, null);
    const end = Math.min(wantedEnd, this.#endOffset);
    const body = { type: 'piece' as const, offset: fileOffset, bytes: this.#copy(fileOffset, end) };
    done(null, { body, end: { entriesAfter, fileOffset: end } });
  }

  #encodeUpTo(offset: number): void {
    while (this.#isFrozen && this.#endOffset < offset) {
      const step = this.#state.frames.next();
      if (step.done === true) return this.#releaseState();
      this.#frames.push(step.value);
      this.#endOffset += step.value.length;
    }
  }

  #copy(from: number, end: number): Uint8Array {
    const bytes = new Uint8Array(end - from);
    let offset = this.#firstOffset;
    for (const frame of this.#frames) {
      const part = frame.subarray(Math.max(0, from - offset), Math.max(0, end - offset));
      if (part.length > 0) bytes.set(part, Math.max(0, offset - from));
      offset += frame.length;
    }
    return bytes;
  }

  #releaseRecords(): void {
    this.#reading?.reader.stop();
    this.#wanted?.release();
    this.#wanted = null;
    this.#reading = null;
  }

  #releaseState(): void {
    if (this.#isFrozen) this.#state.release();
    this.#isFrozen = false;
  }
}
