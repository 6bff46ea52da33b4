/**
 * The write-ahead log while it is open. Only one write is in flight. Appends that arrive meanwhile
 * wait and share the next write (group commit). A write ends when it is on disk, because segments
 * are opened `dataSync`. Then the index is updated and the callbacks are called in order. A write
 * without disk space waits (`disk-space-guard.ts`). Any other failure is fatal, and no callback is
 * called any more (docs/adr/0016). `open-wal.ts` creates and opens logs, `batch.ts` has
 * the format of batches, and `wal-reader.ts` reads them.
 *
 * Invariant: a byte of a segment never changes once it was written, and a write starts only when
 * the previous write is on disk. Recovery depends on both.
 */

import { assert } from '../../base/assert.ts';
import type { Timer } from '../../base/clock.ts';
import { frameBytesMax } from '../../base/limits.ts';
import type { Entry, HardState, Index, LogBase } from '../../raft/types.ts';
import { encodeEntries } from '../codecs/entry-codec.ts';
import type { DiskError, DiskFile } from '../disk/disk.ts';
import { batchOverheadBytes, WriteBuilder } from '../segments/batch.ts';
import type { Manifest } from '../segments/manifest.ts';
import { SegmentPool } from '../segments/segment-files.ts';
import { sectorBytes } from '../segments/segment-header.ts';
import type { LogIndex, SegmentIndex } from '../segments/segment-index.ts';
import { DiskSpaceGuard } from './disk-space-guard.ts';
import { type LiveLog, LogCleaner } from './log-cleaner.ts';
import type {
  Archive,
  IndexRange,
  LogAppend,
  LogStore,
  ReadDone,
  RecordsDone,
  Shortage,
  WriteTimes,
} from './log-store.ts';
import { nothingFor, readScattered } from './scattered-reader.ts';
import { segmentLength } from './segment-length.ts';
import type { WalDeps, WalOptions } from './wal-options.ts';
import { readEntries, type SegmentFiles } from './wal-reader.ts';
import type { RecoveredFiles } from './wal-recovery.ts';
import { WriteTimer } from './write-timer.ts';

/**
 * Longest write to the disk, bytes, so that the first appends of a long queue do not wait for all
 * later appends. The largest entry fits with its overhead.
 */
const writeBytesMax = frameBytesMax;

/**
 * After this time without a write, an empty batch is written. It proves that the last batch was on
 * disk, so later damage to that batch is not taken for a torn tail. Milliseconds.
 */
const markDelayMillis = 100;

/** What a new server takes, in segments: the current one, the next, the reserve, and the reserve of
 * its store. */
const newServerSegments = 3.5;

/** A queued append, and how much of it was already passed to a write. */
interface Pending {
  readonly request: LogAppend;
  readonly done: () => void;
  /** The number of the request's entries that were passed to a write; −1 if not even its truncation
   * and hard state were passed yet. */
  taken: number;
}

/** The state from which an opened log continues. */
export interface WalStart extends Omit<RecoveredFiles, 'manifest'> {
  readonly manifest: Manifest;
  /** The open segment file to which the log appends next. */
  readonly file: DiskFile;
}

/** The log of one member. */
export class Wal implements LogStore {
  readonly #options: Required<WalOptions>;
  readonly #deps: WalDeps;
  readonly #index: LogIndex;
  readonly #cleaner: LogCleaner;
  readonly #files: SegmentFiles;
  readonly #space: DiskSpaceGuard;
  readonly #builder: WriteBuilder;
  readonly #timer: WriteTimer;

  // The next write goes to offset `#end` of this segment. Everything before that is on disk.
  #file: DiskFile;
  #segmentId: number;
  #segmentBytes: number;
  #end: number;
  #previousEnd = 0;
  #nextSequence: number;
  #hardState: HardState;

  /** The index of the last entry that was passed to `append`, whether or not it is on disk yet. */
  #lastAppended: Index;
  /** The last index that `read` may return: it is on disk, and no queued truncation removes it. */
  #readableLast: Index;
  /** Counts truncations, so that a read can detect that the log was truncated while it was
   * reading. */
  #truncations = 0;

  /** The size of the state, as last reported, bytes. */
  #stateBytes = 0;
  /** The most bytes that waited for a new segment, halved with each later segment. As many may
   * still have to be written when the disk fills. */
  #burstBytes = 0;

  readonly #queue: Pending[] = [];
  /** True if the next entry is the first in a new segment. Such an entry is accepted at any length,
   * because it would not fit into another segment either. */
  #mayOverflow = false;
  #isWriting = false;
  #isDead = false;
  #closing: (() => void) | null = null;
  /** True while no later batch proves that the newest batch is on disk. An empty batch (a mark) is
   * then written after a short idle time. */
  #needsMark: boolean;
  #markTimer: Timer | null = null;
  /** True if the newest batch is the mark of a clean stop. */
  #isStopWritten = false;

  constructor(options: Required<WalOptions>, deps: WalDeps, start: WalStart) {
    this.#options = options;
    this.#deps = deps;
    const { index, hardState } = start.image;
    this.#index = index;
    this.#file = start.file;
    this.#segmentId = start.segmentId;
    this.#segmentBytes = start.segmentBytes;
    this.#end = start.end;
    this.#nextSequence = start.nextSequence;
    this.#hardState = hardState;
    this.#lastAppended = index.lastIndex;
    this.#readableLast = index.lastIndex;
    const { disk, checksum, clock, log, meters } = deps;
    const { directory } = options;
    const pool = new SegmentPool(disk, directory);
    this.#files = { pool, directory, checksum };
    const freeSpace = (done: (wasThere: boolean) => void): void => this.#space.freeSpace(done);
    const segmentBytes = (): number => this.segmentBytes();
    this.#cleaner = new LogCleaner(start.manifest, {
      ...this.#files,
      disk,
      clock,
      log,
      meters,
      options,
      segmentBytes,
      freeSpace,
      recycle: (path, bytes, done) => this.#space.recycle(path, bytes, done),
    });
    const stuck = (): void => this.#maybeGiveUp();
    const failed = (error: DiskError): void => this.#die(error);
    const files = { ...start, nextSegmentId: start.segmentId + 1 };
    const sizes = { segmentBytes, writeBytes: () => this.#builder.bytes };
    this.#space = new DiskSpaceGuard(options, { disk, clock, ...sizes, stuck, failed }, files);
    // The first survey tells the length of the archived files, on which the reserve depends.
    if (start.manifest.archive.length > 0) this.#cleaner.survey(() => {});
    this.#builder = new WriteBuilder(options, checksum);
    this.#timer = new WriteTimer(clock, meters?.syncs);
    this.#needsMark = start.needsMark;
    this.#maybePrepareSpare();
    this.#maybeArmMark();
  }

  append(request: LogAppend, done: () => void): void {
    if (this.#isDead) return;
    assert(this.#closing === null, 'append to a log that is closing');
    this.#admit(request);
    this.#queue.push({ request, done, taken: -1 });
    if (!this.#isWriting) this.#startWrite();
  }

  read(firstIndex: Index, lastIndex: Index, bytesMax: number, done: ReadDone): void {
    const last = Math.min(lastIndex, this.#readableLast);
    if (firstIndex > last || firstIndex < this.#index.firstIndex) {
      this.#deps.clock.afterTurn(() => done(null, []));
      return;
    }
    const truncations = this.#truncations;
    const { moves } = this.#cleaner;
    readEntries(
      this.#files,
      this.#index,
      { first: firstIndex, last, bytesMax },
      (error, entries) => {
        // Truncated entries must not be returned, and compaction may have removed a segment that
        // cannot be read. In both cases, read again.
        const isStale =
          truncations !== this.#truncations || (error !== null && moves !== this.#cleaner.moves);
        if (isStale) this.read(firstIndex, lastIndex, bytesMax, done);
        else done(error, entries);
      },
    );
  }

  readRecords(indexes: readonly Index[], bytesMax: number, done: RecordsDone): void {
    const { moves, archive } = this.#cleaner;
    const ended: RecordsDone = (error, entries) => {
      // A compaction may have removed the file during the read, and its records may be in another
      // file now. So the read is repeated.
      if (error !== null && moves !== this.#cleaner.moves)
        this.readRecords(indexes, bytesMax, done);
      else done(error, entries);
    };
    const index = indexes[0] as Index;
    const isLive = (each: Index): boolean => {
      return each >= this.#index.firstIndex && each <= this.#readableLast;
    };
    if (isLive(index)) {
      const batches = this.#index.segmentOf(index) as SegmentIndex;
      const last = Math.min(this.#readableLast, this.#index.lastOf(batches, batches.count - 1));
      const segment = { batches, first: batches.firstAt(0), last };
      readScattered(this.#files, segment, { indexes, bytesMax }, ended);
    } else if (archive.holds(index)) archive.read({ indexes, bytesMax }, ended);
    else {
      const missing = nothingFor(indexes, (each) => !isLive(each) && !archive.holds(each));
      this.#deps.clock.afterTurn(() => done(null, missing));
    }
  }

  rangesUpTo(baseIndex: Index): readonly IndexRange[] {
    return this.#cleaner.rangesUpTo(baseIndex, this.#live);
  }

  bytesAfter(index: Index): number {
    return this.#index.bytesAfter(index);
  }

  compact(
    base: LogBase,
    holdsRecords: (range: IndexRange) => boolean,
    done: (freedBytes: number) => void,
  ): void {
    if (this.#isDead || this.#closing !== null) return;
    this.#cleaner.compact(base, this.#live, holdsRecords, done);
  }

  get archive(): Archive {
    return this.#cleaner;
  }

  watchSpace(watcher: (shortage: Shortage | null) => void): void {
    this.#space.watch(watcher);
  }

  reportShortage(error: DiskError | null): void {
    this.#space.reportShortage(error);
  }

  reportFreePages(bytes: number, lack: DiskError | null = null): void {
    this.#space.reportFreePages(bytes, lack);
  }

  reportStateBytes(bytes: number): void {
    this.#stateBytes = bytes;
    this.#space.maybeResize();
  }

  segmentBytes(): number {
    // On a full disk, the reserve takes the copy of an archived file that is at most half full.
    const neededBytes = Math.max(this.#burstBytes, this.#cleaner.archivedBytesMax / 2);
    return segmentLength(this.#options, this.#stateBytes + this.#index.fileBytes, neededBytes);
  }

  freeableBytes(): number {
    const bytes = this.#index.fileBytes + this.#cleaner.archivedBytes + this.#space.fileBytes;
    return bytes - newServerSegments * segmentLength(this.#options);
  }

  lacksSegment(): boolean {
    return this.#space.lacksSegment;
  }

  segmentLeft(more: { readonly entries: number; readonly bytes: number }): number {
    if (this.#space.isStuck) return 0;
    const { firstIndex, lastIndex } = this.#index;
    const written = this.#index.fileBytes - this.#segmentBytes + this.#end;
    const wanted = (more.entries * written) / Math.max(1, lastIndex + 1 - firstIndex);
    const taken = this.#end + this.#unwrittenBytes() + more.bytes + wanted;
    const rest = this.#segmentBytes - taken;
    // An entry that does not fit leaves the rest of its segment unused.
    const left = this.#space.nextSegmentBytes + (rest < 0 ? rest - more.bytes : rest);
    return Math.max(0, left / this.#segmentBytes);
  }

  writeTimes(): WriteTimes {
    return this.#timer.times;
  }

  close(done: () => void): void {
    assert(this.#closing === null, 'a log is closed once');
    this.#closing = done;
    this.#markTimer?.cancel();
    this.#markTimer = null;
    if (this.#isDead) this.#closeFiles();
    else if (!this.#isWriting) this.#writeMark(true);
    else if (this.#space.isStuck) this.#maybeGiveUp();
  }

  get #live(): LiveLog {
    // A segment without a batch has no term and vote yet, so a compaction must keep the previous
    // segment.
    const newestSegment = this.#hasBatch ? this.#segmentId : this.#segmentId - 1;
    return { index: this.#index, newestSegment };
  }

  /** Whether the current segment has a batch. A crash can leave a segment with only its header. */
  get #hasBatch(): boolean {
    return this.#end > sectorBytes;
  }

  /** The most that the write in flight and the queue add to the log, bytes. */
  #unwrittenBytes(): number {
    let bytes = this.#isWriting ? this.#builder.bytes : 0;
    for (const { request, taken } of this.#queue) {
      const entries = request.entries.slice(Math.max(0, taken));
      bytes += batchOverheadBytes;
      for (const { encoded } of entries) bytes += (encoded as Uint8Array).length;
    }
    return bytes;
  }

  /** Checks that an append continues the log, and updates the last indexes. */
  #admit(request: LogAppend): void {
    const { entries } = request;
    encodeEntries(entries);
    const from = request.truncateFrom;
    if (from !== null) {
      assert(from > this.#cleaner.base.index, 'a truncation reaches below the base');
      this.#lastAppended = Math.min(this.#lastAppended, from - 1);
      this.#readableLast = Math.min(this.#readableLast, from - 1);
      this.#truncations++;
    }
    for (let i = 0; i < entries.length; i++) {
      const { index } = entries[i] as Entry;
      assert(index === this.#lastAppended + 1, `entry ${index} after ${this.#lastAppended}`);
      this.#lastAppended = index;
    }
  }

  /** Writes as much of the queue as fits; the queue is not empty, and no write is in flight. */
  #startWrite(): void {
    this.#isWriting = true;
    this.#beginWrite();
    const taken = this.#takeFromQueue();
    if (taken < 0) return this.#rotate();
    this.#write(this.#queue.splice(0, taken));
    this.#needsMark = true;
  }

  #beginWrite(): void {
    this.#builder.begin({
      segmentId: this.#segmentId,
      offset: this.#end,
      durableEnd: this.#end,
      sequence: this.#nextSequence,
      previousEnd: this.#previousEnd,
    });
    // Every segment starts with the hard state, so that older segments can be deleted.
    if (!this.#hasBatch) this.#builder.setHardState(this.#hardState);
  }

  /** Adds as many queued appends to the next write as fit. @returns the number of appends that were
   * added completely; −1 if nothing fits. */
  #takeFromQueue(): number {
    const space = this.#segmentBytes - this.#end;
    const limit = Math.min(space, writeBytesMax);
    // An entry longer than a segment makes its own segment longer.
    this.#mayOverflow = this.#end === 0;
    let isEmpty = true;
    for (let i = 0; i < this.#queue.length; i++) {
      const pending = this.#queue[i] as Pending;
      const before = pending.taken;
      const isWhole = this.#take(pending, limit);
      if (pending.taken > before) isEmpty = false;
      if (!isWhole) return isEmpty ? -1 : i;
    }
    return this.#queue.length;
  }

  /** Adds as much of one append to the write as fits. @returns whether all of it fits. */
  #take(pending: Pending, limit: number): boolean {
    const builder = this.#builder;
    const { truncateFrom, hardState, entries } = pending.request;
    if (pending.taken < 0) {
      const isFull = builder.bytesMax + 2 * batchOverheadBytes > limit;
      if (isFull && !this.#mayOverflow) return false;
      if (truncateFrom !== null) builder.truncate(truncateFrom);
      if (hardState !== null) builder.setHardState(hardState);
      pending.taken = 0;
      if (entries.length === 0) this.#mayOverflow = false;
    }
    for (; pending.taken < entries.length; pending.taken++) {
      const entry = entries[pending.taken] as Entry;
      const count = (entry.encoded as Uint8Array).length;
      const isFull = builder.bytesMax + batchOverheadBytes + count > limit;
      if (isFull && !this.#mayOverflow) return false;
      builder.addEntry(entry);
      this.#mayOverflow = false;
    }
    return true;
  }

  #write(finished: readonly Pending[]): void {
    this.#builder.finish();
    this.#writeParts(finished);
  }

  /**
   * Writes the prepared bytes, and repeats the write while the disk has no space. Each try writes
   * the same bytes to the same place. So a crash leaves at most a torn tail.
   */
  #writeParts(finished: readonly Pending[]): void {
    this.#timer.begun();
    this.#file.write(this.#builder.parts, this.#end, (error) => {
      this.#timer.ended();
      if (error === null) this.#written(finished);
      else if (!this.#space.waitForSpace(error, () => this.#writeParts(finished))) this.#die(error);
    });
  }

  /** Handles a write that is on disk: updates the index, starts the next write, calls callbacks. */
  #written(finished: readonly Pending[]): void {
    assert(this.#isWriting, 'the log has one write at a time');
    const builder = this.#builder;
    for (const batch of builder.written) {
      if (batch.truncateFrom !== null) this.#index.truncateFrom(batch.truncateFrom);
      if (batch.firstIndex !== 0) {
        this.#index.add(batch.firstIndex, batch.lastIndex, batch.offset, batch.length);
      }
    }
    this.#end += builder.bytes;
    this.#nextSequence = builder.sequence;
    if (builder.hardState !== null) this.#hardState = builder.hardState;
    this.#readableLast = this.#cutByQueue(this.#index.lastIndex);
    this.#isWriting = false;
    this.#maybePrepareSpare();
    if (this.#queue.length > 0) this.#startWrite();
    else if (this.#closing !== null) this.#writeMark(true);
    else this.#maybeArmMark();
    for (let i = 0; i < finished.length; i++) (finished[i] as Pending).done();
  }

  /** Returns `last`, lowered to below any truncation that is still in the queue. */
  #cutByQueue(last: Index): Index {
    let readable = last;
    for (const { request } of this.#queue) {
      if (request.truncateFrom !== null) readable = Math.min(readable, request.truncateFrom - 1);
    }
    return readable;
  }

  /** Switches to the next segment, then writes. */
  #rotate(): void {
    this.#burstBytes = Math.max(this.#burstBytes / 2, this.#unwrittenBytes());
    this.#space.take((error, segment) => {
      if (segment === null) return this.#die(error as DiskError);
      const old = this.#file;
      this.#file = segment.file;
      this.#segmentBytes = segment.bytes;
      this.#segmentId++;
      this.#previousEnd = this.#end;
      this.#end = 0;
      this.#index.addSegment(this.#segmentId, segment.bytes);
      // All data of the old segment is on disk already, so a failed close loses nothing.
      old.close(() => {});
      this.#startWrite();
    });
  }

  /** Asks for the next segment file once the current segment is half full. */
  #maybePrepareSpare(): void {
    const isTime = this.#end * 2 >= this.#segmentBytes;
    if (isTime && this.#closing === null) this.#space.prepare();
  }

  #maybeArmMark(): void {
    if (!this.#needsMark || this.#markTimer !== null) return;
    this.#markTimer = this.#deps.clock.after(markDelayMillis, () => {
      this.#markTimer = null;
      if (!this.#isWriting && !this.#isDead) this.#writeMark(false);
    });
  }

  /** Writes an empty batch (a mark), which proves to recovery that the previous batch was on disk.
   * The mark may make the segment longer than its nominal size. */
  #writeMark(cleanStop: boolean): void {
    if (cleanStop && this.#isStopWritten) return this.#closeFiles();
    this.#isWriting = true;
    this.#needsMark = false;
    this.#isStopWritten = cleanStop;
    this.#beginWrite();
    this.#builder.addMark(cleanStop);
    this.#write([]);
  }

  /** If the log is being closed, closes it without waiting for disk space. The appends that wait
   * for space were never acknowledged, so they may be dropped. */
  #maybeGiveUp(): void {
    if (this.#closing === null || this.#isDead) return;
    this.#isDead = true;
    this.#queue.length = 0;
    this.#closeFiles();
  }

  #closeFiles(): void {
    const done = this.#closing;
    this.#files.pool.close();
    this.#cleaner.close(() => {
      this.#space.close(() => {
        // The file is closed without a sync. After a clean stop all data is on disk, and after a
        // failed write or sync nothing may be synced any more.
        this.#file.close(() => done?.());
      });
    });
  }

  #die(error: DiskError): void {
    if (this.#isDead) return;
    this.#isDead = true;
    this.#queue.length = 0;
    this.#space.stop();
    this.#markTimer?.cancel();
    this.#deps.log.error({ code: error.code, error: error.message }, 'writing the log failed');
    this.#deps.onFatal(error);
    if (this.#closing !== null) this.#closeFiles();
  }
}
