/**
 * The port through which replica/ uses snapshots on disk. `snapshot-files.ts` implements it over a
 * `Disk`. Chunks are only bytes here; wire/ and machine/ define their content.
 */

import type { Entry, Index } from '../../raft/types.js';
import type { StateChunks } from '../../state/snapshots/state-codec.js';
import type { SnapshotHeader } from '../codecs/snapshot-codec.js';
import type { Done } from '../disk/disk.js';

/** How much of an incoming snapshot may wait for the disk, and so the most that is added at once,
 * bytes: the window of a correct sender, a frame of the largest entry, and a reserve. */
export const waitingBytesMax = 16 * 1024 * 1024;

/** Makes the chunks of a snapshot. */
export type ChunkSource = Pick<StateChunks, 'next' | 'count'>;

/** Receives the chunks of a snapshot that is being read. */
export interface SnapshotSink {
  /** Processes the next chunk; its CRC is correct. @returns its rows. @throws WireError */
  chunk(bytes: Uint8Array): number;
  /** Called before the next chunk is read, and with `isLast` before `end`. The reading waits for
   * `done`. @default it never waits */
  readonly drain?: (done: Done, isLast?: boolean) => void;
  /** Called after all chunks of a good file. @throws WireError when they are not a whole state. */
  end(): void;
}

/** A snapshot that another server offers to send. */
export interface SnapshotOffer {
  readonly header: SnapshotHeader;
  /** Offers with the same id have the same file. */
  readonly id: number;
  /** Length of the file, roughly. */
  readonly estimatedBytes: number;
  /** This server's own entries up to here are committed and on its disk. They are kept. */
  readonly committed: Index;
}

/**
 * A snapshot being received from another server, with the entries whose records this server lacks.
 * One call at a time. After an error only `close` is allowed.
 */
export interface IncomingSnapshot {
  /** Entries up to here are on disk. Only later ones are needed. */
  readonly entriesAfter: Index;
  /** Bytes of the file that are on disk. */
  readonly fileOffset: number;
  /** Adds entries in ascending order. The sender lacks those in gaps. On disk when done. */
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

/** A temporary file. Its operations run in the order of their calls. */
export interface Spool {
  append(parts: readonly Uint8Array[], done: Done): void;
  /** Fills `into` with appended bytes. */
  read(into: Uint8Array, position: number, done: Done): void;
  /** Call it once, and nothing afterwards. */
  remove(): void;
}

/** The snapshots of one server. A file exists while it is received, and until it is loaded. */
export interface SnapshotStore {
  /** Encodes a snapshot file, one frame for each step. It touches no disk. */
  encode(header: SnapshotHeader, chunks: ChunkSource): Iterator<Uint8Array>;
  /** Creates a file for the rest of a snapshot whose receiver is slow. */
  newSpool(): Spool;
  /** Whether there is a snapshot at this entry, good or not. */
  has(index: Index, done: (exists: boolean) => void): void;
  /**
   * Reads the snapshot at this entry. Errors: DAMAGED, OLDER_FORMAT, NEWER_FORMAT, NOT_ADMITTED,
   * the sink's or the disk's own.
   * @param admit checks the header before the rest is read. Returns the receiver of the chunks, or
   * the reason not to use this snapshot, one line.
   */
  load(index: Index, admit: (header: SnapshotHeader) => SnapshotSink | string, done: Done): void;
  /** Removes all snapshots but an incoming one, and all spools. Errors are only logged. */
  clear(done: () => void): void;
  /** Removes the incoming snapshot, unless it goes beyond `upTo`. It must not be open. */
  dropIncoming(upTo: Index, done: (isKept: boolean) => void): void;
}
