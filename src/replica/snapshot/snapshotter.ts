/**
 * Writes snapshots of the machine while it applies entries. It freezes the state, which costs
 * almost nothing, and encodes it chunk by chunk. A chunk is made only when the one before it is on
 * its way to the disk, so the event loop has its turn in between, and memory holds one chunk. While
 * commands come, it pauses after each, because all servers write snapshots at about the same time.
 *
 * A snapshot is due when `snapshotEntries` entries, or `snapshotBytes` of them, were applied since
 * the last one, and at least a quarter of its length. So the cost for the disk stays in proportion
 * to the log, however large the state is. If there is only one snapshot, or one is damaged, another
 * is due at once. While the disk is full, one is due only if it replaces a far larger one: so the
 * space of deleted keys becomes free.
 *
 * Invariants: one snapshot is written at a time. It gets its name only when its last entry is on
 * this server's own disk (an entry may be applied before that), so it is never ahead of the log. A
 * failed one is dropped and tried again later, because the log has everything.
 */

import type { Clock } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import type { Machine } from '../../machine/machine.js';
import type { FrozenState } from '../../machine/snapshot/state-rows.js';
import type { StateWeight } from '../../machine/state-weight.js';
import type { RaftCore } from '../../raft/core.js';
import type { Entry, Index } from '../../raft/types.js';
import type { DiskError } from '../../storage/disk/disk.js';
import type { SnapshotStore, SnapshotWriter } from '../../storage/snapshots/snapshot-store.js';
import { StateChunks } from '../../wire/log/state-codec.js';

/** Default of `SnapshotterDeps.snapshotBytes`. */
const snapshotBytesDefault = 64 * 1024 * 1024;

/** The overhead of an entry in the log, bytes. */
const entryOverheadBytes = 32;

/** A snapshot is due only after 1/`lengthShare` of the last one's length in entries. */
const lengthShare = 4;

/** On a full disk, a snapshot is due if the state has shrunk to 1/`reliefShare` of a kept one, and
 * that has at least this length, bytes. */
const reliefShare = 4;
const reliefBytesMin = 1024 * 1024;


/** While commands come, a pause is this many times as long as a chunk took, processor and disk. On
 * three servers with two cores in all, the 99th percentile of appends tripled without pauses, rose
 * by half with 3, and hardly with 8. */
const restShare = 8;

/** The longest pause, milliseconds: a server that stops waits for its end. */
const restMillisMax = 100;

/** The time after a failure until the next snapshot, milliseconds. */
const retryAfterMillis = 30_000;

/** How long a server may write a snapshot when it stops, milliseconds. */
const stopMillisMax = 1000;

/** At a stop, a snapshot is due after 1/`stopShare` of `snapshotEntries`. */
const stopShare = 10;

/** The minimum time between two lines about a snapshot that takes long, milliseconds. */
const reportEveryMillis = 5000;

const stopping = 'the server stops';

export interface SnapshotterDeps {
  readonly clusterId: string;
  readonly machine: Machine;
  readonly core: RaftCore;
  readonly store: SnapshotStore;
  /** False while the disk is full: the space that is left belongs to the log. */
  readonly hasSpace: () => boolean;
  readonly clock: Clock;
  readonly log: Log;
  /** A snapshot is due after this many bytes of entries, however few entries these are.
   * @default 67108864 */
  readonly snapshotBytes?: number | undefined;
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
  /** What was applied between the last snapshot and this one, bytes. */
  readonly bytesBefore: number;
  writer: SnapshotWriter | null;
  /** All chunks are written, but this server's disk does not have the last entry yet. */
  isWaiting: boolean;
}

/** Writes the snapshots of one member. */
export class Snapshotter {
  readonly #snapshotEntries: number;
  readonly #snapshotBytes: number;
  readonly #deps: SnapshotterDeps;
  /** Applied since the last snapshot was frozen, or since the log began, bytes. */
  #bytesSince = 0;
  /** The last index that was frozen. It is set back if that snapshot is dropped. */
  #lastIndex: Index;
  /** The index of the last snapshot on disk, or the one at which the machine began. */
  #goodIndex: Index;
  /** The log begins where the newest snapshot ends, as after an installation. If that one is
   * damaged, there is no other to start from. */
  #isOnly: boolean;
  #retryAt = Number.NEGATIVE_INFINITY;
  readonly #weight: StateWeight;
  /** Length of the snapshot before the newest, if it was the newest in this run. */
  #olderBytes = 0;
  #work: Work | null = null;
  #requests: SnapshotRequest[] = [];
  /** Set when the server stops; called when no work is in progress. */
  #stopped: (() => void) | null = null;

  /** @param snapshotEntries a snapshot is due after this many entries. */
  constructor(snapshotEntries: number, deps: SnapshotterDeps) {
    this.#snapshotEntries = snapshotEntries;
    this.#snapshotBytes = deps.snapshotBytes ?? snapshotBytesDefault;
    this.#deps = deps;
    this.#weight = deps.machine.weigh();
    this.#goodIndex = deps.machine.appliedIndex;
    this.#lastIndex = this.#goodIndex;
    const { index } = deps.store.newest;
    this.#isOnly = index > 0 && index === deps.core.status().baseIndex;
  }

  /** An entry was applied. */
  applied(entry: Entry): void {
    this.#bytesSince += entryOverheadBytes + entry.data.length;
  }

  /** A slice of entries was applied, so the machine can be frozen between two entries. */
  sliceEnded(): void {
    if (this.#work !== null || this.#stopped !== null || !this.#isDue()) return;
    const { clock, core, machine } = this.#deps;
    if (clock.monotonicMillis() < this.#retryAt) return;
    // If more is to be applied than was since, the snapshot would be out of date when complete.
    const behind = core.status().commit - machine.appliedIndex;
    if (behind <= machine.appliedIndex - this.#lastIndex) this.#begin();
  }

  /** Once a tick: this server's disk may have the last entry of a waiting snapshot by now. */
  ticked(): void {
    const work = this.#work;
    if (work?.isWaiting === true) this.#finish(work);
    else if (!this.#deps.hasSpace()) this.sliceEnded();
  }

  /** Requests a snapshot of everything applied by now, due or not. */
  want(done: (fault: string | null) => void): void {
    if (this.#stopped !== null) return done(stopping);
    this.#requests.push({ index: this.#deps.machine.appliedIndex, done });
    this.#fulfil();
  }

  /**
   * Finishes the snapshot in progress. If there is none, and the next start would have much to
   * apply, it writes a last one. It takes at most a second. No entry may be applied any more.
   */
  stop(done: () => void): void {
    const { clock, machine, store, hasSpace } = this.#deps;
    this.#disappoint(stopping);
    const late = clock.after(stopMillisMax, () => this.#giveUp());
    this.#stopped = () => {
      late.cancel();
      done();
    };
    const entries = machine.appliedIndex - this.#lastIndex;
    const isWorth = hasSpace() && entries * stopShare >= this.#snapshotEntries;
    // A large one would not be complete in time.
    const isSmall = store.newest.fileBytes <= snapshotBytesDefault;
    if (this.#work === null && isWorth && isSmall) this.#begin();
    if (this.#work === null) this.#ended();
    else if (this.#work.isWaiting) this.#giveUp();
  }

  /** Whether a snapshot would be far smaller than one that is kept. Two are kept, so a large one is
   * gone after two more. */
  #isRelief(): boolean {
    const { machine, store } = this.#deps;
    const { index, fileBytes } = store.newest;
    const largest = Math.max(fileBytes, this.#olderBytes);
    if (largest < reliefBytesMin || machine.appliedIndex <= index) return false;
    return this.#weight.now.total * reliefShare <= largest;
  }

  #isDue(): boolean {
    const { machine, store, hasSpace } = this.#deps;
    if (!hasSpace()) return this.#isRelief();
    const entries = machine.appliedIndex - this.#lastIndex;
    if (store.isOneWanted || this.#isOnly) return machine.appliedIndex > store.newest.index;
    const isTime = entries >= this.#snapshotEntries || this.#bytesSince >= this.#snapshotBytes;
    return isTime && this.#bytesSince * lengthShare >= store.newest.fileBytes;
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
      bytesBefore: this.#bytesSince,
      writer: null,
      isWaiting: false,
    };
    this.#work = work;
    this.#lastIndex = base.index;
    this.#bytesSince = 0;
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
    const chunk = chunks.next();
    if (chunk === null) {
      work.frozen.done();
      return this.#finish(work);
    }
    work.bytes += chunk.length;
    this.#report(work);
    work.writer?.add(chunk, chunks.count - before, (error) => {
      if (error !== null) this.#failed(work, error);
      else this.#rest(work);
    });
  }

  /** Pauses if commands came meanwhile, then continues. It does not pause if the next snapshot is
   * due already: the log must not grow without limit. */
  #rest(work: Work): void {
    const { clock, machine } = this.#deps;
    const goOn = (): void => {
      if (this.#work !== work) this.#abandon(work);
      else this.#next(work);
    };
    const { appliedIndex } = machine;
    const now = clock.monotonicMillis();
    const isIdle = appliedIndex === work.restedIndex;
    const isNeedless = isIdle || this.#stopped !== null || this.#isDue();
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
    const { fileBytes: olderBytes } = this.#deps.store.newest;
    work.writer?.finish((error, fileBytes) => {
      if (error !== null) return this.#failed(work, error);
      this.#olderBytes = olderBytes;
      const millis = Math.round(clock.monotonicMillis() - work.beganAt);
      const { index, term } = work.frozen.base;
      this.#goodIndex = index;
      this.#isOnly = false;
      log.debug({ index, term, rows: work.chunks.count, fileBytes, millis }, 'snapshot written');
      this.#ended();
    });
  }

  /** The disk did not accept it. Earlier snapshots and the log are unchanged. */
  #failed(work: Work, error: DiskError): void {
    const { log, clock } = this.#deps;
    this.#retryAt = clock.monotonicMillis() + retryAfterMillis;
    const { index } = work;
    log.warn({ index, code: error.code, error: error.message }, 'snapshot dropped');
    this.#disappoint(error.message);
    this.#abandon(work);
  }

  /** Gives up: the server stops, and this takes too long. The write in progress ends first. */
  #giveUp(): void {
    const work = this.#work;
    if (work === null) return;
    this.#work = null;
    this.#deps.log.debug({ index: work.index }, 'snapshot cancelled by the shutdown');
    if (work.isWaiting) this.#abandon(work);
  }

  #abandon(work: Work): void {
    work.frozen.done();
    // Entries since the last good snapshot count again.
    this.#lastIndex = this.#goodIndex;
    this.#bytesSince += work.bytesBefore;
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
    const { store, machine } = this.#deps;
    const { index: newest } = store.newest;
    // If the newest is damaged, only the next one counts.
    const upTo = store.isOneWanted ? 0 : newest;
    const fulfilled = this.#requests.filter(({ index }) => index <= upTo);
    this.#requests = this.#requests.filter(({ index }) => index > upTo);
    const isTime = this.#requests.length > 0 && machine.appliedIndex > newest;
    if (isTime && this.#work === null) this.#begin();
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
