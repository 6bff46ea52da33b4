/**
 * Keeps a reserve inside the store's file. The store needs free pages even to delete rows, and
 * space that a server frees on a full disk may go to another program. So the file is made longer
 * in advance, by free pages for the reserve and for the rows that are not written yet. If the file
 * cannot grow, the disk counts as full before the reserve is used up.
 *
 * Invariant: commands that add data never get more than half of the reserve, apart from those that
 * were accepted in the last tick. Source: docs/adr/0016.
 */

import type { StoreError, StoreRoom } from '../../base/store.ts';
import { mebibyte } from '../../base/text/units.ts';
import { isOutOfSpace } from '../../storage/disk/disk.ts';
import type { LogStore } from '../../storage/log/log-store.ts';
import { freeBytesOf } from '../health/short-disk.ts';
import type { PartDeps } from '../part-deps.ts';
import type { Checkpointer } from './checkpointer.ts';

/** The reserve of an empty store, bytes: a checkpoint may then change 128 scattered rows. A log
 * with very short segments, as in the simulator, lowers this to a quarter of a segment. */
const reserveBytesMin = mebibyte;

/** The reserve grows with this share of the store, up to `growthBytesMax`. A larger reserve only
 * allows larger checkpoints, which delete faster. */
const storeShare = 1 / 8;
const growthBytesMax = 64 * mebibyte;

/** The reserve holds one step of a deletion, bytes, unless the whole store is smaller. A step
 * cannot be divided, and removes up to a thousand rows, each perhaps from another page. */
export const deletionStepBytes = 4 * mebibyte;

/** The file has this share of the reserve more than it needs. A shortage ends only when that is
 * free again, so the shortage does not come and go with each write. */
const marginShare = 1 / 4;

/** With more free space than this, a checkpoint comes before the disk can fill. Space for unwritten
 * rows is then not taken in advance, which would write each new page twice. Bytes. */
const plentyBytes = 8 * 1024 * mebibyte;

/** How long to wait after the file could not grow, milliseconds. */
const retryMillis = 500;

export interface StoreReserveDeps extends PartDeps<'clock' | 'diskSpace'> {
  readonly room: StoreRoom;
  readonly wal: Pick<LogStore, 'reportFreePages' | 'segmentBytes' | 'lacksSegment'>;
  readonly checkpointer: Pick<Checkpointer, 'heapBytes' | 'unwrittenPagesBytes' | 'want'>;
}

/** Keeps the reserve of one member's store, and tells the log when the reserve is incomplete. */
export class StoreReserve {
  readonly #deps: StoreReserveDeps;
  /** Why the file could not grow at the last try; null while it has all the room that is wanted. */
  #noSpace: StoreError | null = null;
  #isShort = false;
  #isResizing = false;
  #retryAt = 0;
  /** The room that was last asked for, bytes; Infinity until then, because the file may have more
   * from before the start. */
  #askedBytes = Number.POSITIVE_INFINITY;

  constructor(deps: StoreReserveDeps) {
    this.#deps = deps;
  }

  /** The size of the reserve, bytes. It includes the size of the state that is kept on the heap,
   * because even a checkpoint that only deletes rows may have to write all of that state again. */
  get bytes(): number {
    const { room, wal, checkpointer } = this.#deps;
    const step = Math.min(deletionStepBytes, room.usedBytes);
    const growth = Math.max(step, Math.min(growthBytesMax, room.usedBytes * storeShare));
    return Math.min(reserveBytesMin, wal.segmentBytes() / 4) + growth + checkpointer.heapBytes;
  }

  /** Whether the store needs space that the disk does not have. */
  get lacksSpace(): boolean {
    return this.#noSpace !== null;
  }

  /** Resizes the store's file if that is due, and reports the result. Call it once a tick. */
  ticked(): void {
    const { room, wal, checkpointer } = this.#deps;
    const reserve = this.bytes;
    const isCovered = this.lacksSpace || (this.#deps.diskSpace?.()?.freeBytes ?? 0) < plentyBytes;
    const unwritten = isCovered ? checkpointer.unwrittenPagesBytes(room.usedBytes) : 0;
    const wanted = reserve * (1 + marginShare) + unwritten;
    const { freeBytes } = room;
    if (freeBytes >= wanted) this.#noSpace = null;
    if (this.#isResizeDue(wanted, reserve, unwritten)) this.#resize(wanted);
    const isLow = freeBytes < Math.max(reserve, reserve / 2 + unwritten);
    this.#isShort = this.lacksSpace && (this.#isShort || isLow);
    // Only a checkpoint shows what the unwritten rows really take, and frees the pages of deleted
    // rows.
    if (this.#isShort || (this.lacksSpace && freeBytes < reserve + unwritten)) checkpointer.want();
    wal.reportFreePages(freeBytes, this.#isShort ? this.#noSpace : null);
  }

  /** Tries to grow the file at the next tick, because the log has freed space. */
  retry(): void {
    this.#retryAt = 0;
  }

  #isResizeDue(wanted: number, reserve: number, unwritten: number): boolean {
    const { clock, room, wal } = this.#deps;
    if (this.#isResizing || clock.monotonicMillis() < this.#retryAt) return false;
    const margin = reserve * marginShare;
    if (room.freeBytes < wanted) return this.lacksSpace || room.freeBytes < wanted - margin / 2;
    // On a full disk, surplus room is given back only for the log. Another program might take it.
    const mayRelease = freeBytesOf(this.#deps) >= reserve || wal.lacksSegment();
    return mayRelease && unwritten === 0 && this.#askedBytes > wanted + margin;
  }

  #resize(bytes: number): void {
    const { clock, room } = this.#deps;
    this.#isResizing = true;
    this.#askedBytes = bytes;
    room.resize(Math.ceil(bytes), (error) => {
      this.#isResizing = false;
      // Any other error is left to the next checkpoint, which ends the server on a broken disk.
      this.#noSpace = error !== null && isOutOfSpace(error) ? error : null;
      if (error !== null) this.#retryAt = clock.monotonicMillis() + retryMillis;
    });
  }
}
