/**
 * Writes the checkpoints of a member while it applies entries, and lets the state machine sweep
 * (delete rows that no reader needs). A checkpoint is due when enough rows have changed, when a
 * start would have too much log to apply, when the log has been idle for a while, and at a stop.
 * The parts of the state on the heap are encoded one chunk in each turn of the event loop.
 *
 * The store writes each changed page anew, so scattered rows need far more space than their bytes,
 * even to be deleted. On a disk that is nearly full, checkpoints are therefore small.
 *
 * Invariants: a checkpoint is written only when its last entry is in this server's durable log. One
 * checkpoint is in progress at a time, and none is dropped while the member runs: the next one
 * builds on it. Nothing is written after damage.
 */

import { assert } from '../../base/assert.ts';
import { Lane } from '../../base/scheduler.ts';
import type { StoreError } from '../../base/store.ts';
import { mebibyte } from '../../base/text/units.ts';
import type { StateMachine } from '../../machine/state-machine.ts';
import type { Entry, Index, LogBase } from '../../raft/types.ts';
import { isOutOfSpace } from '../../storage/disk/disk.ts';
import type { LogStore } from '../../storage/log/log-store.ts';
import { freeBytesOf } from '../health/short-disk.ts';
import type { PartDeps } from '../part-deps.ts';
import { Checkpoint } from './checkpoint.ts';
import type { GuardedStore } from './guarded-store.ts';

/** When checkpoints are due. */
export interface CheckpointOptions {
  /** A checkpoint is due after this number of applied entries. */
  readonly entries: number;
  /** A checkpoint is due after this many bytes of applied entries. */
  readonly logBytes: number;
  /** A checkpoint is due when the changed rows take this much memory, bytes. */
  readonly overlayBytes: number;
  /** A checkpoint is due when no entry has been applied for this long, milliseconds. */
  readonly idleMillis: number;
  /**
   * Applying pauses while changed rows that are not written to the store yet take this much memory,
   * bytes.
   */
  readonly unwrittenBytesMax: number;
}

/** The default thresholds for checkpoints. With these values, a restart replays entries for about
 * half a second at most. */
export const checkpointDefaults: CheckpointOptions = {
  entries: 50_000,
  logBytes: 16 * mebibyte,
  overlayBytes: 8 * mebibyte,
  idleMillis: 10_000,
  unwrittenBytesMax: 16 * mebibyte,
};

/** The overhead of an entry in the log, bytes. */
const entryOverheadBytes = 32;

/** The size of a page of the store, bytes. In the worst case each changed row makes the store write
 * a page of its own. */
const pageBytes = 4096;

/**
 * Applying also pauses while writing the changed rows could take more than this share of the free
 * space, on the disk and in the store. The share is small because the store reuses replaced pages
 * only two checkpoints later.
 */
const diskShare = 1 / 8;

/** Each checkpoint encodes all state on the heap. So a checkpoint for a long log or many changed
 * rows is put off while that state is more than this many times as large as the changes. */
const heapShare = 4;

/** How often a write is repeated on a full disk, milliseconds. */
const retryMillis = 2000;

/** The most calls of `StateMachine.sweep`, which deletes rows that no reader needs, in one turn
 * of the event loop. */
const sweepsPerTurn = 8;

/**
 * After deleting obsolete rows, sweeping rests this many times as long as it worked. Sweeping still
 * keeps up with writes, because writing a row costs ten times as much as sweeping it.
 */
const sweepRestFactor = 3;

/** Sweeping (deleting obsolete rows) may use this share of the limit for unwritten rows in each
 * checkpoint. The rest belongs to log entries, which would otherwise wait while the store removes
 * rows. */
const sweptShare = 1 / 8;

export interface CheckpointerDeps extends PartDeps<'clock' | 'log' | 'core' | 'diskSpace'> {
  readonly clusterId: string;
  readonly machine: StateMachine;
  readonly store: GuardedStore;
  readonly wal: Pick<LogStore, 'reportShortage'>;
  /** The size of the store's reserve (store-reserve.ts), bytes. The changed rows may always take
   * half as much. */
  readonly reserveBytes: () => number;
  /** False while the machine prepares a long command. */
  readonly isBetweenEntries: () => boolean;
  /** Called when the store has a new checkpoint at `base`, so that a paused applier can go on. */
  readonly written: (base: LogBase) => void;
  readonly fatal: (reason: string) => void;
}

/** Writes the checkpoints of one member. */
export class Checkpointer {
  readonly #options: CheckpointOptions;
  readonly #deps: CheckpointerDeps;
  readonly #lane: Lane;
  #pending: Checkpoint | null = null;
  #phase: 'encoding' | 'waiting' | 'writing' = 'encoding';
  /**
   * The index of the last checkpoint that was begun, and the bytes of the entries applied since.
   */
  #index: Index;
  #logBytes = 0;
  #heapBytes = 0;
  /**
   * The row changes that sweeping has made since the last checkpoint began, as a share of the limit
   * for unwritten rows.
   */
  #swept = 0;
  /** When `#seenIndex` was first seen as the last applied entry, monotonic milliseconds. Shows how
   * long the log has been idle. */
  #seenAt = 0;
  #seenIndex: Index = 0;
  /** When a checkpoint that found the disk full is written again, monotonic milliseconds; null if
   * the last write succeeded. */
  #retryAt: number | null = null;
  #isSweeping = false;
  #sweepAt = 0;
  #isWanted = false;
  #stopped: (() => void) | null = null;

  constructor(options: CheckpointOptions, deps: CheckpointerDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#lane = new Lane(deps.clock, 'background');
    this.#index = deps.machine.appliedIndex;
  }

  /** Whether the machine may change more rows. On a full disk the limit is doubled: only commands
   * that free space are accepted then, and they must not wait for the store. */
  get hasRoom(): boolean {
    const { unwrittenBytes, unwrittenCount } = this.#deps.machine.rows;
    return this.#shareOf(unwrittenBytes, unwrittenCount) < (this.#retryAt === null ? 1 : 2);
  }

  /** The size of the state on the heap in the last checkpoint, bytes. */
  get heapBytes(): number {
    return this.#heapBytes;
  }

  /** The most space that the store needs to write the changed rows, bytes. New pages may be half
   * empty, and each row may replace one of the store's `usedBytes` of pages. */
  unwrittenPagesBytes(usedBytes: number): number {
    const { unwrittenBytes, unwrittenCount } = this.#deps.machine.rows;
    return 2 * unwrittenBytes + Math.min(unwrittenCount * pageBytes, usedBytes);
  }

  /** Counts an applied entry towards the next checkpoint. */
  applied(entry: Entry): void {
    this.#logBytes += entryOverheadBytes + entry.data.length;
  }

  /** Makes a checkpoint due. */
  want(): void {
    this.#isWanted = true;
  }

  /** Sweeps obsolete rows, and begins or continues a checkpoint if one is due. Call it after each
   * batch of applied entries, and once a tick. */
  poll(): void {
    if (this.#stopped !== null || this.#deps.store.isDamaged) return;
    if (!this.#isSweeping) this.#sweep();
    if (this.#pending === null) {
      if (this.#isDue()) this.#begin();
    } else if (this.#phase === 'waiting') this.#write(this.#pending);
  }

  /** Writes a last checkpoint, if that is possible at once, and calls `done`. No entry may be
   * applied after this call. */
  close(done: () => void): void {
    this.#stopped = done;
    if (this.#pending === null) this.#next();
    else if (this.#phase === 'waiting') this.#write(this.#pending);
  }

  #sweep(): void {
    const { machine, clock, store, isBetweenEntries } = this.#deps;
    this.#isSweeping = false;
    if (this.#stopped !== null || store.isDamaged || !isBetweenEntries()) return;
    const begun = clock.monotonicMillis();
    // Sweeping is resting. No timer is needed to resume it, because the next tick calls `poll`
    // again.
    if (begun < this.#sweepAt) return;
    this.#lane.begin();
    for (let count = 0; count < sweepsPerTurn; count++) {
      if (this.#swept >= sweptShare) return this.want();
      const { overlayBytes: bytes, overlayCount: rows } = machine.rows;
      const hasMore = machine.sweep();
      const { overlayBytes, overlayCount } = machine.rows;
      this.#swept += this.#shareOf(overlayBytes - bytes, overlayCount - rows);
      if (!hasMore) return;
      const millis = clock.monotonicMillis() - begun;
      this.#sweepAt = begun + millis * (1 + sweepRestFactor);
      if (this.#lane.mustPause()) return;
    }
    this.#isSweeping = true;
    clock.afterTurn(() => this.#sweep());
  }

  /**
   * The share of the limit for unwritten rows that `count` rows of `bytes` bytes take, in memory or
   * on the disk, whichever share is larger.
   */
  #shareOf(bytes: number, count: number): number {
    const { unwrittenBytesMax } = this.#options;
    const { store, reserveBytes } = this.#deps;
    const freeBytes = freeBytesOf(this.#deps) + store.room.freeBytes;
    const diskBytesMax = Math.max(reserveBytes() / 2, diskShare * freeBytes);
    return Math.max(bytes / unwrittenBytesMax, (bytes + count * pageBytes) / diskBytesMax);
  }

  #isDue(): boolean {
    const { machine, clock } = this.#deps;
    const { entries, logBytes, overlayBytes, idleMillis } = this.#options;
    const { appliedIndex, rows } = machine;
    const now = clock.monotonicMillis();
    if (appliedIndex !== this.#seenIndex) [this.#seenIndex, this.#seenAt] = [appliedIndex, now];
    if (appliedIndex === this.#index && rows.overlayBytes === 0) return false;
    if (this.#isWanted) return true;
    if (now - this.#seenAt >= idleMillis) return true;
    if (this.#shareOf(rows.overlayBytes, rows.overlayCount) >= 1 / 2) return true;
    if ((rows.overlayBytes + this.#logBytes) * heapShare < this.#heapBytes) return false;
    const isLogLong = appliedIndex - this.#index >= entries || this.#logBytes >= logBytes;
    return isLogLong || rows.overlayBytes >= overlayBytes;
  }

  #begin(): void {
    const { clusterId, machine, store } = this.#deps;
    assert(this.#pending === null, 'one checkpoint is in progress at a time');
    assert(machine.appliedIndex >= this.#index, 'checkpoints go forward');
    const checkpoint = new Checkpoint(clusterId, machine, store);
    this.#pending = checkpoint;
    this.#phase = 'encoding';
    this.#index = machine.appliedIndex;
    this.#logBytes = 0;
    this.#swept = 0;
    this.#isWanted = false;
    this.#lane.later(() => this.#encode(checkpoint));
  }

  #encode(checkpoint: Checkpoint): void {
    const { store } = this.#deps;
    try {
      if (checkpoint.encodeNext()) return this.#lane.later(() => this.#encode(checkpoint));
    } catch (error) {
      // An error from a damaged store is swallowed. The store has already reported the damage, and
      // the member must still be able to stop.
      if (!store.isDamaged) throw error;
    }
    this.#heapBytes = checkpoint.heapBytes;
    this.#write(checkpoint);
  }

  #write(checkpoint: Checkpoint): void {
    const { core, clock, store } = this.#deps;
    this.#phase = 'waiting';
    const isAhead = core.status().persisted < checkpoint.header.base.index;
    const isEarly = clock.monotonicMillis() < (this.#retryAt ?? 0);
    // The checkpoint cannot be written now, and `poll` tries again. A member that is stopping gives
    // the checkpoint up, which is safe because the log has all its entries.
    if (isAhead || isEarly || store.isDamaged) return this.#stopped?.();
    this.#phase = 'writing';
    store.write(checkpoint.changes, (error) => {
      if (error === null) this.#written(checkpoint);
      else this.#failed(error);
    });
  }

  #written(checkpoint: Checkpoint): void {
    const { wal, log, written } = this.#deps;
    const { base } = checkpoint.header;
    assert(checkpoint === this.#pending, 'no checkpoint is dropped');
    checkpoint.written();
    this.#pending = null;
    if (this.#retryAt !== null) wal.reportShortage(null);
    this.#retryAt = null;
    log.debug({ index: base.index, heapBytes: checkpoint.heapBytes }, 'checkpoint written');
    if (this.#stopped === null) written(base);
    this.#next();
  }

  #next(): void {
    const { machine, store } = this.#deps;
    if (this.#stopped === null) return this.poll();
    if (machine.appliedIndex > this.#index && !store.isDamaged) this.#begin();
    else this.#stopped();
  }

  #failed(error: StoreError): void {
    const { wal, clock, store, fatal } = this.#deps;
    if (!isOutOfSpace(error) && !store.isDamaged) {
      const advice = 'check the disk before you start this server again';
      return fatal(`the store cannot be written (${error.code}): ${error.message}; ${advice}`);
    }
    this.#phase = 'waiting';
    this.#retryAt = clock.monotonicMillis() + retryMillis;
    if (this.#stopped !== null) this.#stopped();
    else if (!store.isDamaged) wal.reportShortage(error);
  }
}
