/**
 * The port through which replica/ uses snapshots on disk. `snapshot-files.ts` implements it over a
 * `Disk`. Chunks are only bytes here; wire/ and machine/ define their content.
 */

import type { Entry, Index } from '../../raft/types.js';
import type { SnapshotHeader } from '../../wire/log/snapshot-codec.js';
import type { DiskError, Done } from '../disk/disk.js';

/** A snapshot being written. One call at a time. After an error only `abandon` is allowed. */
export interface SnapshotWriter {
  /** Adds a chunk of `rows` rows. The next one may be added after `done`. */
  add(chunk: Uint8Array, rows: number, done: Done): void;
  /**
   * Ends the snapshot. After `done` without an error it is on disk under its name, and all older
   * ones are removed. Only for a state whose last entry is on disk in this server's log.
   */
  finish(done: (error: DiskError | null, fileBytes: number) => void): void;
  /** Deletes the unfinished snapshot. Errors are only logged. */
  abandon(done: () => void): void;
}

/** Receives the chunks of a snapshot that is being read. */
export interface SnapshotSink {
  /** Processes the next chunk; its CRC is correct. @returns its rows. @throws WireError */
  chunk(bytes: Uint8Array): number;
  /** Called before the next chunk is read, which waits for `done`. @default it never waits */
  readonly drain?: (done: Done) => void;
  /** Called after all chunks of a good file. @throws WireError when they are not a whole state. */
  end(): void;
}

/** The newest good snapshot, opened for sending. */
export interface SnapshotSource {
  readonly header: SnapshotHeader;
  readonly fileBytes: number;
  /** SHA-256 in the end of the file, hex. */
  readonly sha256: string;
  /** Fills `into` with the file's bytes from `position` on, as far as the file reaches. */
  read(
    position: number,
    into: Uint8Array,
    done: (error: DiskError | null, count: number) => void,
  ): void;
  /** Closes the file, which may then be deleted. */
  close(): void;
}

/** A snapshot that another server offers to send. */
export interface SnapshotOffer {
  readonly header: SnapshotHeader;
  readonly fileBytes: number;
  /** As in `SnapshotSource`. */
  readonly sha256: string;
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
  addBytes(bytes: Uint8Array, done: Done): void;
  /** Verifies the whole snapshot. It may be installed after `done` without an error. Error DAMAGED:
   * the file is deleted and must be sent again. */
  complete(done: Done): void;
  /** Closes the files. What is on disk stays, so that the transfer can continue later. */
  close(): void;
}

/** The snapshots of one server. They exist only while they are transferred or loaded. */
export interface SnapshotStore {
  /**
   * Removes unfinished files of a crash, then reads snapshots, the newest first, until one is good.
   * One that is damaged or not admitted is skipped and logged. `loaded` is the header of the good
   * one, or null.
   * @param admit checks a header before the rest is read. Returns the receiver of the chunks, or
   * the reason not to use this snapshot, one line.
   */
  load(
    admit: (header: SnapshotHeader) => SnapshotSink | string,
    done: (loaded: SnapshotHeader | null) => void,
  ): void;
  /** Begins a snapshot; one at a time. Its index must be above `newest`. */
  begin(
    header: SnapshotHeader,
    done: (error: DiskError | null, writer: SnapshotWriter | null) => void,
  ): void;
  /**
   * Opens the newest good snapshot for sending. It stays readable until it is closed, even if newer
   * ones are written. `source` is null when there is none.
   */
  openNewest(done: (error: DiskError | null, source: SnapshotSource | null) => void): void;
  /** Index and length of the newest good snapshot; zeros when there is none. Valid after `load`. */
  readonly newest: { readonly index: Index; readonly fileBytes: number };
  /** Whether there is a file of a snapshot, good or not. */
  hasAny(done: (hasAny: boolean) => void): void;
  /** Removes all snapshots, and an incoming one that does not go beyond `upTo`. None may be begun
   * before `done`. */
  clear(upTo: Index, done: () => void): void;
  /** Reads the newest snapshot to its end, in the background, after a report that it is damaged. If
   * it is, it is skipped. */
  validateNewest(): void;
}
