/**
 * The state of an outgoing snapshot, as the bytes of a snapshot file. They are encoded from a view
 * of the store when the receiver needs them, and memory holds those that it has not acknowledged.
 *
 * While the view is open, the store keeps every page that a checkpoint replaces: 4 KiB for a put of
 * a few bytes. So for a slow receiver the rest is encoded at once into a file, the spool, and the
 * view is closed.
 *
 * Invariant: the bytes are the same whether they come from the view or from the spool. After an
 * error nothing more is read, because the encoder would seem to have reached its end.
 */

import { lengthOf } from '../../base/encoding/join-bytes.ts';
import { StoreDamageError, ViewEndedError } from '../../base/store.ts';
import type { SnapshotHeader } from '../../storage/codecs/snapshot-codec.ts';
import type { DiskError } from '../../storage/disk/disk.ts';
import type { SnapshotStore, Spool } from '../../storage/snapshots/snapshot-store.ts';
import { freeBytesOf, isDiskShort, shortDisk } from '../health/short-disk.ts';
import type { PartDeps } from '../part-deps.ts';

/** How much is encoded in one turn of the event loop, bytes: a few milliseconds. */
const bytesPerTurn = 256 * 1024;

/**
 * An open snapshot may make the store grow by the size of its unsent rest before that rest is moved
 * to a temporary file (the spool), so a fast receiver needs no spool. But the growth may take only
 * this share of the free disk, so that the spool still fits.
 */
const growthShareMax = 1 / 8;

/** What a snapshot's reader gets after it was closed. */
export const closedSnapshot: DiskError = { code: 'ABORT_ERR', message: 'the snapshot is closed' };

/** Whether the unsent rest of a snapshot must go to a spool now, and has room there.
 * @param grownBytes how much the open snapshot has made the store grow */
export function isSpoolDue(grownBytes: number, restBytes: number, freeBytes: number): boolean {
  const hasGrown = grownBytes > Math.min(restBytes, freeBytes * growthShareMax);
  return hasGrown && !isDiskShort(restBytes, freeBytes - restBytes);
}

/** Why a snapshot fails if a read of the store throws `error`. Throws any other error again. */
export function readFailure(error: unknown): DiskError {
  if (error instanceof ViewEndedError) return shortDisk;
  if (error instanceof StoreDamageError) return { code: 'DAMAGED', message: error.message };
  throw error;
}

/** The state at one moment, as the bytes of a snapshot file. */
export interface EncodedState {
  readonly header: SnapshotHeader;
  /** The estimated length of the snapshot file, bytes. */
  readonly estimatedBytes: number;
  /** Encodes the file frame by frame. Iterating may throw ViewEndedError or StoreDamageError. */
  readonly frames: Iterator<Uint8Array>;
  /** Releases the frozen state. Call it once. */
  readonly release: () => void;
}

export interface StateBytesDeps extends PartDeps<'diskSpace'> {
  /**
   * The bytes in the store's files that hold no current row. Open snapshots make this number grow.
   */
  readonly spareBytes: () => number;
  readonly snapshots: Pick<SnapshotStore, 'newSpool'>;
}

/** Receives the result of a read. If both arguments are null, the bytes are not encoded yet: read
 * again in a later turn of the event loop. */
export type BytesRead = (error: DiskError | null, bytes: Uint8Array | null) => void;

export class StateBytes {
  readonly #state: EncodedState;
  readonly #deps: StateBytesDeps;
  readonly #spareBytesBefore: number;
  /** The frames in memory, and the offsets where they begin and end. */
  readonly #frames: Uint8Array[] = [];
  #firstOffset = 0;
  #endOffset = 0;
  /** The temporary file for a slow receiver, which has the snapshot's bytes from `offset` up to the
   * frames in memory; null if there is none. */
  #spool: { readonly file: Spool; readonly offset: number } | null = null;
  #isFrozen = true;
  #error: DiskError | null = null;

  /**
   * @param state must have been frozen just now, because the store's growth is measured from here
   */
  constructor(state: EncodedState, deps: StateBytesDeps) {
    this.#state = state;
    this.#deps = deps;
    this.#spareBytesBefore = deps.spareBytes();
  }

  /**
   * Drops the frames that the receiver has. A frame is kept until all of it is acknowledged,
   * because a receiver that restarts continues after its last whole frame.
   * @returns false if reading cannot continue at `offset`: those bytes were dropped or never sent
   */
  acknowledge(offset: number): boolean {
    if (offset < (this.#spool?.offset ?? this.#firstOffset) || offset > this.#endOffset) {
      return false;
    }
    if (this.#spool !== null) return true;
    for (let first = this.#frames[0]; first !== undefined; first = this.#frames[0]) {
      if (this.#firstOffset + first.length > offset) break;
      this.#drop(1);
    }
    return true;
  }

  /**
   * Reads at most `bytesMax` bytes from `offset` on. An empty result marks the end of the snapshot.
   */
  read(offset: number, bytesMax: number, done: BytesRead): void {
    const wantedEnd = offset + bytesMax;
    if (this.#spool !== null && this.#error === null && offset < this.#firstOffset) {
      const bytes = new Uint8Array(Math.min(wantedEnd, this.#firstOffset) - offset);
      return this.#spool.file.read(bytes, offset - this.#spool.offset, (error) => {
        done(error, bytes);
      });
    }
    this.#encodeUpTo(Math.min(wantedEnd, this.#endOffset + bytesPerTurn));
    const isEarly = this.#isFrozen && this.#endOffset < wantedEnd;
    if (this.#error !== null || isEarly) return done(this.#error, null);
    done(null, this.#copy(offset, Math.min(wantedEnd, this.#endOffset)));
  }

  /** Begins to move the unsent bytes to a temporary file (the spool) if the open snapshot has made
   * the store grow too much. Fails the snapshot if the disk needs the spool's space. */
  watchDisk(): void {
    if (this.#error !== null) return;
    const freeBytes = freeBytesOf(this.#deps);
    if (this.#spool !== null) {
      if (isDiskShort(this.#firstOffset - this.#spool.offset, freeBytes)) this.close(shortDisk);
      return;
    }
    const grownBytes = this.#deps.spareBytes() - this.#spareBytesBefore;
    const restBytes = Math.max(0, this.#state.estimatedBytes - this.#firstOffset);
    if (!this.#isFrozen || !isSpoolDue(grownBytes, restBytes, freeBytes)) return;
    this.#spool = { file: this.#deps.snapshots.newSpool(), offset: this.#firstOffset };
    this.#spoolNext(this.#spool.file);
  }

  /** Releases the frozen state and deletes the temporary file. @param error what later reads get */
  close(error: DiskError = closedSnapshot): void {
    if (this.#error !== null) return;
    this.#error = error;
    this.#releaseState();
    this.#spool?.file.remove();
  }

  #spoolNext(file: Spool): void {
    this.#encodeUpTo(this.#endOffset + bytesPerTurn);
    const frames = [...this.#frames];
    if (this.#error !== null || frames.length === 0) return;
    file.append(frames, (error) => {
      if (error !== null) return this.close(error);
      this.#drop(frames.length);
      this.#spoolNext(file);
    });
  }

  #drop(count: number): void {
    this.#firstOffset += lengthOf(this.#frames.splice(0, count));
  }

  #encodeUpTo(offset: number): void {
    try {
      while (this.#isFrozen && this.#endOffset < offset) {
        const step = this.#state.frames.next();
        if (step.done === true) return this.#releaseState();
        this.#frames.push(step.value);
        this.#endOffset += step.value.length;
      }
    } catch (error) {
      this.close(readFailure(error));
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

  #releaseState(): void {
    if (this.#isFrozen) this.#state.release();
    this.#isFrozen = false;
  }
}
