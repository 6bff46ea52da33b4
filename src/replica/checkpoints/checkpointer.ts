/**
 * Writes the checkpoints of a member while it applies entries, and lets the machine sweep. One is
 * due when enough rows have changed, when a start would have too much log to apply, when the log
 * has been idle for a while, and at a stop. The heap parts are encoded one chunk in each turn.
 *
 * The store writes each changed page anew, so scattered rows need far more space than their bytes,
 * even to be deleted. On a disk that is nearly full, checkpoints are therefore small.
 *
 * Invariants: a checkpoint is written only when its last entry is in this server's durable log. One
 * is in progress at a time, and none is dropped while the member runs: the next one builds on it.
 * Nothing is written after damage.
 */

import { assert } from '../../base/assert.js';
import type { StoreError } from '../../base/store.js';
import { mebibyte } from '../../base/text/units.js';
import type { Entry, Index, LogBase } from '../../raft/types.js';
import type { Machine } from '../../state/machine.js';
import { isOutOfSpace } from '../../storage/disk/disk.js';
import type { LogStore } from '../../storage/log/log-store.js';
import type { PartDeps } from '../part-deps.js';
import { freeBytesOf } from '../reads/read-holds.js';
import { Checkpoint } from './checkpoint.js';
import type { GuardedStore } from './guarded-store.js';

/** When checkpoints are due. */
export interface CheckpointOptions {
  /** After this many entries. */
  readonly entries: number;
  /** After this many bytes of entries. */
  readonly logBytes: number;
  /** When changed rows take this much memory, bytes. */
  readonly overlayBytes: number;
  /** When no entry has come for this long, milliseconds. */
  readonly idleMillis: number;
  /** The applier pauses while rows that the store lacks take this much memory, bytes. */
  readonly unwrittenBytesMax: number;
  /** It also pauses while writing them may take a share of the free disk, but they may always take
   * this much, bytes. Twice as much must fit into the log's reserve. */
  readonly diskBytesMin: number;
}

/** With these, a start applies entries for about half a second at most. */
export const checkpointDefaults: CheckpointOptions = {
  entries: 50_000,
  logBytes: 16 * mebibyte,
  overlayBytes: 8 * mebibyte,
  idleMillis: 10_000,
  unwrittenBytesMax: 16 * mebibyte,
  diskBytesMin: 32 * mebibyte,
};

/** The overhead of an entry in the log, bytes. */
const entryOverheadBytes = 32;

/** In the worst case each changed row is on a page of its own, of this many bytes. */
const pageBytes = 4096;

/** The share of the free disk that unwritten rows may need. The store reuses the pages that they
 * replace only two checkpoints later. */
const diskShare = 1 / 8;

/** The heap parts may be this many times as long as the changes that make a checkpoint due. */
const heapShare = 4;

/** How often a write is repeated on a full disk, milliseconds. */
const retryMillis = 2000;

/** Calls of `Machine.sweep` in one turn of the event loop, and their time, milliseconds. */
const sweepsPerTurn = 8;
const sweepMillisMax = 2;

/** Then sweeping rests this many times as long. It still keeps up with writes, which cost ten times
 * as much as sweeping them. */
const sweepRestFactor = 3;

/** Sweeping may add this share of the limit for unwritten rows to a checkpoint. The rest belongs to
 * entries, which would otherwise wait while the store removes rows. */
const sweptShare = 1 / 8;

export interface CheckpointerDeps extends PartDeps<'clock' | 'log' | 'core' | 'diskSpace'> {
  readonly clusterId: string;
  readonly machine: Machine;
  readonly store: GuardedStore;
  readonly wal: Pick<LogStore, 'reportShortage'>;
  /** False while the machine prepares a long command. */
  readonly isBetweenEntries: () => boolean;
  /** The store has a new checkpoint, so a paused applier may go on. */
  readonly written: (base: LogBase) => void;
  readonly fatal: (reason: string) => void;
}

/** Writes the checkpoints of one member. */
export class Checkpointer {
  readonly #options: CheckpointOptions;
  readonly #deps: CheckpointerDeps;
  #pending: Checkpoint | null = null;
  #phase: 'encoding' | 'waiting' | 'writing' = 'encoding';
  /** The entry of the last checkpoint that was begun, and the length of the entries since. */
  #index: Index;
  #logBytes = 0;
  #heapBytes = 0;
  /** What sweeping has added to the changed rows since then, as a share of their limit. */
  #swept = 0;
  /** When `#seenIndex` was first seen as the last applied entry. */
  #seenAt = 0;
  #seenIndex: Index = 0;
  /** When a write that found no space is repeated; null: the last one found enough. */
  #retryAt: number | null = null;
  #isSweeping = false;
  #sweepAt = 0;
  #isWanted = false;
  #stopped: (() => void) | null = null;

  constructor(options: CheckpointOptions, deps: CheckpointerDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#index = deps.machine.appliedIndex;
  }

  /** Whether the machine may change more rows. On a full disk the limit is doubled: only commands
   * that free space are accepted then, and they must not wait for the store. */
  get hasRoom(): boolean {
    const { unwrittenBytes, unwrittenCount } = this.#deps.machine.rows;
    return this.#shareOf(unwrittenBytes, unwrittenCount) < (this.#retryAt === null ? 1 : 2);
  }

  /** An entry was applied. */
  applied(entry: Entry): void {
    this.#logBytes += entryOverheadBytes + entry.data.length;
  }

  /** Makes a checkpoint due. */
  want(): void {
    this.#isWanted = true;
  }

  /** Call it after each slice of entries, and once a tick. */
  poll(): void {
    if (this.#stopped !== null || this.#deps.store.isDamaged) return;
    if (!this.#isSweeping) this.#sweep();
    if (this.#pending === null) {
      if (this.#isDue()) this.#begin();
    } else if (this.#phase === 'waiting') this.#write(this.#pending);
  }

  /** Writes a last checkpoint, if that is possible at once. No entry may be applied any more. */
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
    // The next tick polls again.
    if (begun < this.#sweepAt) return;
    for (let count = 0; count < sweepsPerTurn; count++) {
      if (this.#swept >= sweptShare) return this.want();
      const { overlayBytes: bytes, overlayCount: rows } = machine.rows;
      const hasMore = machine.sweep();
      const { overlayBytes, overlayCount } = machine.rows;
      this.#swept += this.#shareOf(overlayBytes - bytes, overlayCount - rows);
      if (!hasMore) return;
      const millis = clock.monotonicMillis() - begun;
      this.#sweepAt = begun + millis * (1 + sweepRestFactor);
      if (millis >= sweepMillisMax) return;
    }
    this.#isSweeping = true;
    clock.afterTurn(() => this.#sweep());
  }

  /** The share of the limit for unwritten rows that these take, in memory or on the disk. */
  #shareOf(bytes: number, count: number): number {
    const { unwrittenBytesMax, diskBytesMin } = this.#options;
    const diskBytesMax = Math.max(diskBytesMin, diskShare * freeBytesOf(this.#deps));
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
    const { clusterId, machine, store, clock } = this.#deps;
    assert(this.#pending === null, 'one checkpoint is in progress at a time');
    assert(machine.appliedIndex >= this.#index, 'checkpoints go forward');
    const checkpoint = new Checkpoint(clusterId, machine, store);
    this.#pending = checkpoint;
    this.#phase = 'encoding';
    this.#index = machine.appliedIndex;
    this.#logBytes = 0;
    this.#swept = 0;
    this.#isWanted = false;
    clock.afterTurn(() => this.#encode(checkpoint));
  }

  #encode(checkpoint: Checkpoint): void {
    const { clock, store } = this.#deps;
    try {
      if (checkpoint.encodeNext()) return clock.afterTurn(() => this.#encode(checkpoint));
    } catch (error) {
      // The store has reported its damage, and the member must still be able to stop.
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
    // After a stop there is no later chance, and the log has everything.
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
