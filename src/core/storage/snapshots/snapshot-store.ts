/**
 * The interface through which replica/ uses snapshots on disk. `snapshot-files.ts` implements it
 * over a `Disk`. Chunks are only bytes here; machine/row-chunks.ts defines their content.
 */

import type { RowChunks } from '../../machine/row-chunks.ts';
import type { Entry, Index } from '../../raft/types.ts';
import type { SnapshotHeader } from '../codecs/snapshot-codec.ts';
import type { Done } from '../disk/disk.ts';

/** How many bytes of an incoming snapshot may be queued for the disk, and so the most that is
 * written at once. The limit covers the flow-control window of a correct sender, a frame with the
 * largest entry, and a margin. */
export const waitingBytesMax = 16 * 1024 * 1024;

/** The longest single write to an incoming store's file, bytes. Pages have no checksum that would
 * show a torn write, so a transfer resumes this far before the end of the file. */
export const pagesWriteBytesMax = 4 * 1024 * 1024;

/** Makes the chunks of a snapshot. */
export type ChunkSource = Pick<RowChunks<unknown>, 'next' | 'count'>;

/** Receives the chunks of a snapshot that is being read. */
export interface SnapshotSink {
  /** Processes the next chunk; its CRC is correct. @returns the number of its rows. @throws
   * WireError, StoreDamageError */
  chunk(bytes: Uint8Array): number;
  /** Lets the sink slow the reader down. Called before the next chunk is read, and with `isLast`
   * before `end`. The reading waits for `done`. @default it never waits */
  readonly drain?: (done: Done, isLast?: boolean) => void;
  /** Called after all chunks of a good file.
   * @throws WireError when they are not a whole state; StoreDamageError */
  end(): void;
}

/** A snapshot that another server offers to send. */
export interface SnapshotOffer {
  readonly header: SnapshotHeader;
  /** Identifies the snapshot's content. Offers with the same id have identical files, so a transfer
   * can resume. */
  readonly id: number;
  /** The approximate size of the snapshot's file, bytes. */
  readonly estimatedBytes: number;
  /** Set if the snapshot is the sender's store's file: its format. @default it has rows */
  readonly storeFormat?: string | undefined;
  /** The receiving server's own entries up to this index are committed and on its disk. It keeps
   * these entries, so they need not be sent. */
  readonly committed: Index;
}

/**
 * A snapshot being received from another server, with the log entries whose stream records this
 * server lacks. One call at a time. After an error only `close` is allowed.
 */
export interface IncomingSnapshot {
  /** The entries up to this index are on disk. The sender needs to send only later entries. */
  readonly entriesAfter: Index;
  /** How many bytes of the snapshot's file are on disk. The transfer continues from there. */
  readonly fileOffset: number;
  /** Adds entries in ascending order. Their indexes may have gaps, where the sender lacks entries.
   * The entries are on disk when `done` is called. */
  addEntries(entries: readonly Entry[], done: Done): void;
  /** Appends the next bytes of the file. On disk when done. */
  addBytes(parts: readonly Uint8Array[], done: Done): void;
  /** Verifies the whole snapshot. It may be installed after `done` without an error. Error DAMAGED:
   * the file is deleted and must be sent again.
   * @param moved is told how many bytes of chunks are verified so far */
  complete(moved: (bytes: number) => void, done: Done): void;
  /** Closes the files. What is on disk stays, so that the transfer can continue later. */
  close(): void;
}

/** A temporary file that buffers a snapshot for a slow receiver. Its operations run in the order of
 * their calls. */
export interface Spool {
  append(parts: readonly Uint8Array[], done: Done): void;
  /** Fills `into` with bytes that were appended earlier, from `position` on. */
  read(into: Uint8Array, position: number, done: Done): void;
  /** Closes and deletes the file. No call may follow. */
  remove(): void;
}

/** The snapshots of one server. A file exists while it is received, and until it is loaded. */
export interface SnapshotStore {
  /** Encodes a snapshot file, lazily, one frame for each step of the iterator. Nothing is written
   * to the disk. */
  encode(header: SnapshotHeader, chunks: ChunkSource): Iterator<Uint8Array>;
  /** Creates a temporary file to buffer the rest of a snapshot whose receiver is slow. */
  newSpool(): Spool;
  /** Whether a snapshot file for this log index exists. The file is not verified. */
  has(index: Index, done: (exists: boolean) => void): void;
  /**
   * Reads the snapshot at this entry. Errors: DAMAGED, OLDER_FORMAT, NEWER_FORMAT, NOT_ADMITTED,
   * STORE_DAMAGED, the sink's or the disk's own.
   * @param admit checks the header before the rest is read. Returns the receiver of the chunks, or
   * the reason not to use this snapshot, one line.
   */
  load(index: Index, admit: (header: SnapshotHeader) => SnapshotSink | string, done: Done): void;
  /** Removes all snapshots except a snapshot that is being received, and all temporary files of
   * `newSpool`. Errors are only logged. */
  clear(done: () => void): void;
  /** Removes the incoming snapshot, unless it covers entries after `upTo`. Its files must not be
   * open. */
  dropIncoming(upTo: Index, done: (isKept: boolean) => void): void;
}
