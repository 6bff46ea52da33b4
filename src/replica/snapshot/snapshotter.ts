/**
 * Writes snapshots of the machine while it applies entries. It freezes the state, which costs
 * almost nothing, and encodes it chunk by chunk. A chunk is made only when the one before it is on
 * its way to the disk, so the event loop has its turn in between, and memory holds one chunk. While
 * commands come, it pauses after each, so that clients hardly notice it.
 *
 * A snapshot is written only on request, for a follower or a backup. It is kept for a while after
 * its last use, so that a transfer can resume, and then deleted.
 *
 * Invariants: one snapshot is written at a time. It gets its name only when its last entry is on
 * this server's own disk (an entry may be applied before that), so it is never ahead of the log. A
 * failed one is dropped.
 */

import type { Clock } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import { StoreDamageError } from '../../base/store.js';
import type { Machine } from '../../machine/machine.js';
import type { FrozenState } from '../../machine/snapshot/state-rows.js';
import type { RaftCore } from '../../raft/core.js';
import type { Index } from '../../raft/types.js';
import type { DiskError } from '../../storage/disk/disk.js';
import type { SnapshotStore, SnapshotWriter } from '../../storage/snapshots/snapshot-store.js';
import { StateChunks } from '../../wire/log/state-codec.js';

/** A snapshot is deleted when no transfer has used it for this long, milliseconds. */
const unusedMillisMax = 60_000;

/** While commands come, a pause is this many times as long as a chunk took, processor and disk. On
 * three servers with two cores in all, the 99th percentile of appends tripled without pauses, rose
 * by half with 3, and hardly with 8. */
const restShare = 8;

/** The longest pause, milliseconds: a server that stops waits for its end. */
const restMillisMax = 100;

/** The minimum time between two lines about a snapshot that takes long, milliseconds. */
const reportEveryMillis = 5000;

const stopping = 'the server stops';

export interface SnapshotterDeps {
  readonly clusterId: string;
  readonly machine: Machine;
  readonly core: RaftCore;
  readonly store: SnapshotStore;
  /** Whether a transfer or a backup is in progress. */
  readonly isUsed: () => boolean;
  readonly clock: Clock;
  readonly log: Log;
}

/** A request for a snapshot of everything up to `index`. */
interface SnapshotRequest {
  readonly index: Index;
  /** @param fault why there is none; null: the newest one contains `index`. */
  readonly done: (fault: string | null) => void;
}

/** A snapshot that is being written. */
interface Work {
  readonly index: Index;
  readonly frozen: FrozenState;
  readonly chunks: StateChunks;
  readonly beganAt: number;
  reportedAt: number;
  bytes: number;
  /** When the last pause ended, and what was applied when it began. */
  restedAt: number;
  restedIndex: Index;
  writer: SnapshotWriter | null;
  /** All chunks are written, but this server's disk does not have the last entry yet. */
  isWaiting: boolean;
}

/** Writes the snapshots of one member. */
export class Snapshotter {
  /** Total length of all chunks so far, bytes. */
  writtenBytes = 0;
  readonly #deps: SnapshotterDeps;
  #usedAt = 0;
  #isClearing = false;
  #work: Work | null = null;
  #requests: SnapshotRequest[] = [];
  /** Set when the server stops; called when no work is in progress. */
  #stopped: (() => void) | null = null;

  constructor(deps: SnapshotterDeps) {
    this.#deps = deps;
  }

  /** The log must keep the entries after this one. Infinity: no snapshot is being written. */
  get keepAfter(): Index {
    return this.#work?.index ?? Number.POSITIVE_INFINITY;
  }

  /** Once a tick: this server's disk may have the last entry of a waiting snapshot by now. */
  ticked(): void {
    const { clock, store, machine, isUsed } = this.#deps;
    const work = this.#work;
    if (work?.isWaiting === true) this.#finish(work);
    const now = clock.monotonicMillis();
    if (work !== null || isUsed()) this.#usedAt = now;
    if (store.newest.index === 0 || now - this.#usedAt < unusedMillisMax) return;
    this.#isClearing = true;
    store.clear(machine.appliedIndex, () => {
      this.#isClearing = false;
      this.#ended();
    });
  }

  /** Requests a snapshot. @param index it must contain this entry. @default the last applied one */
  want(done: (fault: string | null) => void, index = this.#deps.machine.appliedIndex): void {
    if (this.#stopped !== null) return done(stopping);
    this.#requests.push({ index, done });
    this.#fulfil();
  }

  /** Gives up the snapshot in progress. Calls `done` when nothing is written any more. */
  stop(done: () => void): void {
    this.#disappoint(stopping);
    this.#stopped = done;
    if (this.#work !== null) this.#giveUp();
    else if (!this.#isClearing) done();
  }

  #begin(): void {
    const { machine, store, clock, clusterId } = this.#deps;
    const frozen = machine.freeze();
    const { base, timeMillis, version } = frozen;
    const now = clock.monotonicMillis();
    const work: Work = {
      index: base.index,
      frozen,
      chunks: new StateChunks(frozen.rows),
      beganAt: now,
      reportedAt: now,
      bytes: 0,
      restedAt: now,
      restedIndex: base.index,
      writer: null,
      isWaiting: false,
    };
    this.#work = work;
    store.begin({ clusterId, base, timeMillis, version }, (error, writer) => {
      work.writer = writer;
      if (error !== null) this.#failed(work, error);
      else if (this.#work !== work) this.#abandon(work);
      else this.#next(work);
    });
  }

  /** Makes one chunk and writes it. */
  #next(work: Work): void {
    const { chunks } = work;
    const before = chunks.count;
    let chunk: Uint8Array | null;
    try {
      chunk = chunks.next();
    } catch (error) {
      if (!(error instanceof StoreDamageError)) throw error;
      return this.#failed(work, { code: 'DAMAGED', message: error.message });
    }
    if (chunk === null) {
      work.frozen.done();
      return this.#finish(work);
    }
    work.bytes += chunk.length;
    this.writtenBytes += chunk.length;
    this.#report(work);
    work.writer?.add(chunk, chunks.count - before, (error) => {
      if (error !== null) this.#failed(work, error);
      else this.#rest(work);
    });
  }

  /** Pauses if commands came meanwhile, then continues. */
  #rest(work: Work): void {
    const { clock, machine } = this.#deps;
    const goOn = (): void => {
      if (this.#work !== work) this.#abandon(work);
      else this.#next(work);
    };
    const { appliedIndex } = machine;
    const now = clock.monotonicMillis();
    const isIdle = appliedIndex === work.restedIndex;
    const isNeedless = isIdle || this.#stopped !== null;
    const millis = Math.min((now - work.restedAt) * restShare, restMillisMax);
    // Timers cannot be shorter: the time is added to the next pause.
    if (!isNeedless && millis < 1) return goOn();
    work.restedIndex = appliedIndex;
    work.restedAt = now;
    if (isNeedless) return goOn();
    clock.after(millis, () => {
      work.restedAt = clock.monotonicMillis();
      goOn();
    });
  }

  #finish(work: Work): void {
    const { core, clock, log } = this.#deps;
    work.isWaiting = core.status().persisted < work.index;
    if (work.isWaiting) {
      // The core learns of no more writes once the server stops.
      if (this.#stopped !== null) this.#giveUp();
      return;
    }
    work.writer?.finish((error, fileBytes) => {
      if (error !== null) return this.#failed(work, error);
      const millis = Math.round(clock.monotonicMillis() - work.beganAt);
      const { index, term } = work.frozen.base;
      log.debug({ index, term, rows: work.chunks.count, fileBytes, millis }, 'snapshot written');
      this.#ended();
    });
  }

  /** The disk did not accept it. Earlier snapshots and the log are unchanged. */
  #failed(work: Work, error: DiskError): void {
    const { log } = this.#deps;
    const { index } = work;
    log.warn({ index, code: error.code, error: error.message }, 'snapshot dropped');
    this.#disappoint(error.message);
    this.#abandon(work);
  }

  /** Gives up: the server stops. The write in progress ends first. */
  #giveUp(): void {
    const work = this.#work;
    if (work === null) return;
    this.#work = null;
    this.#deps.log.debug({ index: work.index }, 'snapshot cancelled by the shutdown');
    if (work.isWaiting) this.#abandon(work);
  }

  #abandon(work: Work): void {
    work.frozen.done();
    if (work.writer === null) this.#ended();
    else work.writer.abandon(() => this.#ended());
  }

  #ended(): void {
    this.#work = null;
    if (this.#stopped === null) this.#fulfil();
    else this.#stopped();
  }

  /** Answers requests whose snapshot exists, and begins one for the others. */
  #fulfil(): void {
    const { index: upTo } = this.#deps.store.newest;
    const fulfilled = this.#requests.filter(({ index }) => index <= upTo);
    this.#requests = this.#requests.filter(({ index }) => index > upTo);
    if (this.#requests.length > 0 && this.#work === null && !this.#isClearing) this.#begin();
    for (const { done } of fulfilled) done(null);
  }

  #disappoint(fault: string): void {
    for (const { done } of this.#requests.splice(0)) done(fault);
  }

  #report(work: Work): void {
    const { clock, log } = this.#deps;
    const now = clock.monotonicMillis();
    if (now - work.reportedAt < reportEveryMillis) return;
    work.reportedAt = now;
    log.info({ index: work.index, bytes: work.bytes }, 'writing a snapshot');
  }
}
