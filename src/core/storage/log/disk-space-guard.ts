/**
 * Provides disk space for the log. It creates the next segment and a reserve (a file of zeros that
 * holds space for emergencies), and handles a full disk (ENOSPC, EDQUOT). On a full disk, writes
 * wait instead of failing. The reserve is used for them, the watcher is notified, and every few
 * seconds the guard tries again until there is space. No restart is needed. Any other error is
 * reported to the log, and is fatal.
 *
 * The log needs no new space to go on: where a file cannot be created, an old segment is filled
 * with zeros and takes its place. Free pages in the store's file can stand in for the reserve.
 *
 * Invariants: a file gets the name of the next segment or of the reserve only when its zeros are on
 * disk. A reported shortage ends only when the next segment and a reserve exist and no write waits,
 * so it does not flap when little space is free. The log repeats a write that found no space with
 * the same bytes at the same place; a part that was written before does not count. The next segment
 * is never created while the reserve becomes it. Source: docs/adr/0016.
 */

import { assert } from '../../base/assert.ts';
import { Backoff } from '../../base/backoff.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import {
  type Disk,
  type DiskError,
  type DiskFile,
  type Done,
  inSequence,
  isOutOfSpace,
  type ResultDone,
  type Step,
} from '../disk/disk.ts';
import { openSegment, recycleFile, segmentPath, writeWhole } from '../segments/segment-files.ts';
import { segmentName } from '../segments/segment-header.ts';
import type { Shortage } from './log-store.ts';
import { lengthWithin, type SegmentBounds, usableLength } from './segment-length.ts';

/** How often the guard checks for free space during a shortage, milliseconds. */
const checkMillis = 2000;

/** Time from creating a log to creating its next segment and its reserve file, milliseconds. A new
 * member has more urgent writes. Any other log lacks these files only because its start needed
 * their space, and takes it back at once. */
const reserveAfterMillis = 1000;

/**
 * The pauses between two tries to create a file, in milliseconds. The pause doubles while the
 * disk reports free space but writes fail, as under a quota. Each try fills the remaining space,
 * and so takes it from other programs for a moment.
 */
const createBackoff = new Backoff(checkMillis, 60_000);

/** Options of `DiskSpaceGuard`. */
export interface DiskSpaceGuardOptions extends SegmentBounds {
  readonly directory: string;
  /** Whether to keep a reserve file, and to wait for space on a full disk. If false, a full disk is
   * fatal. */
  readonly waitsForDiskSpace: boolean;
}

/** Dependencies of `DiskSpaceGuard`. */
export interface DiskSpaceGuardDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  /** The length that a new segment and the reserve should have now, bytes. */
  readonly segmentBytes: () => number;
  /** The size of the log's latest write, bytes. */
  readonly writeBytes: () => number;
  /** Called when the log has to wait for space. */
  readonly stuck: () => void;
  /** Called on a fatal disk error while the disk is full. The log itself may not be writing then,
   * and so might not notice the error. */
  readonly failed: (error: DiskError) => void;
}

/** The files that exist when a log is opened, with their lengths; null: the file is missing. */
export interface DiskSpaceGuardStart {
  readonly isNew: boolean;
  readonly nextSegmentId: number;
  readonly spareBytes: number | null;
  readonly reserveBytes: number | null;
}

/** Name of the file of zeros, in the log's directory, that holds space for when the disk is
 * full. */
export const reserveName = 'reserve';

/** An open segment that contains only zeros. */
interface EmptySegment {
  readonly file: DiskFile;
  readonly bytes: number;
}

type FileDone = ResultDone<EmptySegment>;

/** A way to make a file of zeros in the directory of the log. */
interface Zeros {
  readonly bytes: number;
  readonly make: (name: string, done: Done) => void;
}

/** Provides disk space for one log. */
export class DiskSpaceGuard {
  readonly #options: DiskSpaceGuardOptions;
  readonly #deps: DiskSpaceGuardDeps;
  /** The next segment. It is created as soon as the log begins the current segment, so that the log
   * has two files to alternate between whenever the disk fills. */
  #spare: 'none' | 'preparing' | EmptySegment = 'none';
  /**
   * The state of the reserve, which is a file of zeros beside the segments, as long as a segment.
   * On a full disk it becomes the next segment, which needs no new space, or it is deleted to free
   * space for other files. So a server with a full disk can still write terms, votes and
   * truncations. `busy`: it is being made, used or removed.
   *
   * Invariant: a file named `reserve` is complete and on disk (`writeWhole`).
   */
  #reserve: 'none' | 'busy' | 'there';
  /** The length of the reserve while it is there, bytes. */
  #reserveBytes: number;
  /** The wanted length of the files when `maybeResize` last looked, bytes. A resize that has found
   * no space is tried again only with the next segment. */
  #wantedBytes = 0;
  #nextSegmentId: number;
  #shortage: Shortage | null = null;
  #watcher: ((shortage: Shortage | null) => void) | null = null;
  /** The callback of the log while it waits for its next segment; null: the log is not waiting. */
  #segmentWaiter: FileDone | null = null;
  /** Repeats the log's write that failed on a full disk; null: no write is waiting. */
  #retryWrite: (() => void) | null = null;
  /** The error, other than lack of space, with which creating a file has failed. The log gets this
   * error when it asks for its next segment. */
  #error: DiskError | null = null;
  #timer: Timer | null = null;
  #pauseMillis = checkMillis;
  /** True once the log has announced that it will soon need its next segment, until it gets that
   * segment. */
  #isSpareDue = false;
  /** The out-of-space error from creating the next segment or the reserve file; null once both
   * files exist. */
  #noSpace: DiskError | null = null;
  /** The size of the free pages within the LMDB store's file, as last reported, bytes. */
  #freePagesBytes = 0;
  /** Why the reserve in the store's file is incomplete; null while it is complete. */
  #storeLack: DiskError | null = null;
  /** True if a write of the log has failed for lack of space since the reserve was created. The log
   * only overwrites existing space, so the file system may be copy-on-write. Free pages in the
   * store's file are then of no use. */
  #hasWriteFailed = false;
  #isStuck = false;
  /** True while the reserve file is being renamed to the next segment. */
  #isReserveGiven = false;
  /** True while a write to the LMDB store waits for disk space. */
  #isStoreWaiting = false;
  #isQueryingSpace = false;
  #isStopped = false;
  /** The callback of `close`, while `close` waits for the file operations in progress. */
  #closed: (() => void) | null = null;

  constructor(
    options: DiskSpaceGuardOptions,
    deps: DiskSpaceGuardDeps,
    start: DiskSpaceGuardStart,
  ) {
    this.#options = options;
    this.#deps = deps;
    this.#nextSegmentId = start.nextSegmentId;
    const { spareBytes, reserveBytes } = start;
    this.#reserve = reserveBytes === null ? 'none' : 'there';
    this.#reserveBytes = reserveBytes ?? 0;
    if (spareBytes !== null) this.#makeSpare({ bytes: spareBytes, make: (_, done) => done(null) });
    const pauseMillis = start.isNew ? reserveAfterMillis : 0;
    if (spareBytes === null || reserveBytes === null) this.#checkLater(pauseMillis);
  }

  /** Whether the log waits for space, which may take long. */
  get isStuck(): boolean {
    return this.#isStuck;
  }

  /** Whether the next segment is missing because the disk had no space for it. */
  get lacksSegment(): boolean {
    return this.#isDiskFull && this.#spare === 'none';
  }

  /** The length of the next segment, bytes; 0 unless that segment is ready. */
  get nextSegmentBytes(): number {
    return typeof this.#spare === 'object' ? this.#spare.bytes : 0;
  }

  /** The length of the next segment and the reserve together, bytes. */
  get fileBytes(): number {
    return this.nextSegmentBytes + (this.#reserve === 'there' ? this.#reserveBytes : 0);
  }

  get #isDiskFull(): boolean {
    return this.#noSpace !== null || this.#shortage !== null;
  }

  /** Sets the callback that is told about a shortage of disk space. It gets the shortage when one
   * begins, or at once if the disk is already full, and null when the shortage ends. */
  watch(watcher: (shortage: Shortage | null) => void): void {
    this.#watcher = watcher;
    if (this.#shortage !== null) watcher(this.#shortage);
  }

  /** Announces that the log will soon need its next segment, and creates that file. If there is no
   * space for the file, a shortage is reported. */
  prepare(): void {
    this.#isSpareDue = true;
    if (this.#spare !== 'none' || this.#error !== null || this.#isStopped) return;
    // If the disk was found full before, do not try again now: the timer of `#check` does that.
    if (this.#isDiskFull) this.#updateShortage();
    else this.#makeSpare(this.#newZeros());
  }

  /** Gives the next segment and the reserve another length soon, if the data has grown or
   * shrunk. */
  maybeResize(): void {
    const bytes = this.#deps.segmentBytes();
    if (bytes !== this.#wantedBytes && this.#misfit() !== null) this.#checkLater();
    if (this.#spare !== 'preparing') this.#wantedBytes = bytes;
  }

  /** Passes the next segment to `done` as soon as it is ready. */
  take(done: FileDone): void {
    this.#segmentWaiter = done;
    this.#isSpareDue = true;
    this.#serve();
  }

  /**
   * Handles a failed write of the log. @returns true if the guard waits for space, and calls
   * `again` to repeat the write; false if the error is fatal.
   */
  waitForSpace(error: DiskError, again: () => void): boolean {
    if (!this.#mayWaitAfter(error) || this.#isStopped) return false;
    this.#beginShortage(error);
    if (this.#isStopped) return true;
    this.#retryWrite = again;
    this.#hasWriteFailed = true;
    if (this.#reserve === 'there') this.#removeReserve(() => this.#reserveSpent());
    else this.#getStuck();
    return true;
  }

  /** Deletes the reserve to make space for a small file, such as the manifest, that must be written
   * before large files can be deleted. The reserve is created again later. @param done receives
   * whether a reserve existed. */
  freeSpace(done: (wasThere: boolean) => void): void {
    if (this.#reserve !== 'there' || this.#isStopped) return done(false);
    this.#removeReserve(() => {
      done(true);
      this.#checkLater();
      this.#reserveSpent();
    });
  }

  /** Notes that the LMDB store has found the disk full, or with null that it has space again. On a
   * full disk, the reserve file is deleted for the store. */
  reportShortage(error: DiskError | null): void {
    if (this.#isStopped) return;
    this.#isStoreWaiting = error !== null;
    if (error === null) return this.#checkLater();
    this.#beginShortage(error);
    this.freeSpace(() => {});
  }

  /** Notes how many bytes of free pages the LMDB store has in its file. Enough free pages make up
   * for a missing reserve file. With `lack`, the store has too few, which is a shortage. */
  reportFreePages(bytes: number, lack: DiskError | null): void {
    this.#freePagesBytes = bytes;
    this.#storeLack = lack;
    this.#updateShortage();
  }

  /**
   * Turns an old segment into the next segment or the reserve, if there was no space to create that
   * file. The manifest on disk must not name the segment.
   * @param done is called when the attempt has ended. The segment may still exist after an error.
   * @returns false if the segment is not needed; then `done` is not called.
   */
  recycle(path: string, bytes: number, done: () => void): boolean {
    const usableBytes = usableLength(this.#options, bytes);
    if (!this.#isDiskFull || this.#isStopped || usableBytes === null) return false;
    const reuse = this.#zerosIn(path, Math.min(usableBytes, 2 * this.#deps.segmentBytes()));
    // The next segment has priority over the reserve. And while the store waits for space, the old
    // segment must be deleted to free some, not kept as the reserve.
    const isStoreShort = this.#isStoreWaiting || this.#storeLack !== null;
    const mayBeReserve = typeof this.#spare === 'object' && !isStoreShort;
    if (this.#spare === 'none' && !this.#isReserveGiven) this.#makeSpare(reuse, done);
    else if (this.#reserve === 'none' && mayBeReserve) this.#makeReserve(reuse, done);
    else return false;
    return true;
  }

  /** Stops all retries and checks for free space, and forgets the write that waits. */
  stop(): void {
    this.#isStopped = true;
    this.#segmentWaiter = null;
    this.#retryWrite = null;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Stops, and calls `done` when no file is being written any more. */
  close(done: () => void): void {
    this.stop();
    this.#closed = done;
    this.#maybeFinishClose();
  }

  // ---- what the log waits for ----

  /** Gives the log its next segment, if the log is waiting. Creates the segment or uses the reserve
   * where necessary. */
  #serve(): void {
    const waiter = this.#segmentWaiter;
    if (waiter === null) return;
    if (this.#error !== null) return this.#give(waiter, this.#error, null);
    const spare = this.#spare;
    if (spare === 'preparing') return;
    if (spare !== 'none') {
      this.#spare = 'none';
      return this.#give(waiter, null, spare);
    }
    if (this.#shortage === null) return this.#makeSpare(this.#newZeros());
    if (this.#reserve === 'there') return this.#giveReserve(waiter);
    this.#getStuck();
  }

  /** Turns the reserve into the next segment. After an error, the reserve counts as lost. */
  #giveReserve(waiter: FileDone): void {
    const { disk } = this.#deps;
    const { directory } = this.#options;
    const path = segmentPath(directory, this.#nextSegmentId);
    const rename: Step[] = [
      (next) => disk.rename(`${directory}/${reserveName}`, path, next),
      (next) => disk.syncDirectory(directory, next),
    ];
    this.#useReserve('there');
    this.#isReserveGiven = true;
    this.#openNext(rename, this.#reserveBytes, (error, segment) => {
      this.#reserve = 'none';
      this.#isReserveGiven = false;
      if (this.#maybeFinishClose()) return segment?.file.close(() => {});
      if (error !== null && this.#mayWaitAfter(error)) this.#getStuck();
      else this.#give(waiter, error, segment);
      this.#reserveSpent();
    });
  }

  /** Called after the reserve file was used or deleted. Repeats a waiting write, and schedules the
   * next check for space. */
  #reserveSpent(): void {
    if (this.#shortage !== null) this.#checkLater();
    this.#tryAgain();
  }

  #give(waiter: FileDone, error: DiskError | null, segment: EmptySegment | null): void {
    if (this.#isStopped) return segment?.file.close(() => {});
    this.#segmentWaiter = null;
    this.#isStuck = false;
    this.#isSpareDue = false;
    if (segment !== null) this.#nextSegmentId++;
    waiter(error, segment);
    if (this.#timer === null) this.#refill();
  }

  #tryAgain(): void {
    const again = this.#retryWrite;
    if (again === null) return;
    this.#retryWrite = null;
    this.#isStuck = false;
    again();
  }

  #getStuck(): void {
    this.#isStuck = true;
    this.#deps.stuck();
  }

  // ---- shortage ----

  #mayWaitAfter(error: DiskError): boolean {
    return this.#options.waitsForDiskSpace && isOutOfSpace(error);
  }

  #beginShortage({ code, message }: DiskError): void {
    this.#checkLater();
    if (this.#shortage !== null) return;
    this.#shortage = { code, directory: this.#options.directory, message };
    this.#watcher?.(this.#shortage);
    if (this.#error !== null) this.#deps.failed(this.#error);
  }

  #foundNoSpace(error: DiskError): void {
    this.#noSpace = error;
    this.#checkLater();
    this.#updateShortage();
  }

  /** Begins a shortage if there is no space for a file that is needed now, or ends the shortage. */
  #updateShortage(): void {
    if (this.#isStopped || this.#isStoreWaiting || this.#retryWrite !== null) return;
    const hasSpare = typeof this.#spare === 'object';
    if (hasSpare && this.#reserve === 'there') this.#noSpace = null;
    if (hasSpare && this.#reserve === 'there' && this.#misfit() === null) {
      this.#timer?.cancel();
      this.#timer = null;
    }
    if (this.#storeLack !== null) {
      if (this.#shortage === null) this.#beginShortage(this.#storeLack);
    } else if (this.#shortage === null) {
      const lacksSpare = this.#isSpareDue && this.#spare === 'none';
      const lacksReserve = this.#reserve === 'none' && !this.#hasFreePages;
      if (this.#noSpace !== null && (lacksSpare || lacksReserve))
        this.#beginShortage(this.#noSpace);
    } else if (hasSpare && (this.#reserve === 'there' || this.#hasFreePages)) {
      this.#shortage = null;
      this.#watcher?.(null);
    }
  }

  /** Whether the LMDB store has as much free space within its own file as deleting the shortest
   * reserve would give it. */
  get #hasFreePages(): boolean {
    return !this.#hasWriteFailed && this.#freePagesBytes >= this.#options.segmentBytesMin;
  }

  #checkLater(pauseMillis = this.#pauseMillis): void {
    if (this.#timer !== null || this.#isStopped || !this.#options.waitsForDiskSpace) return;
    this.#timer = this.#deps.clock.after(pauseMillis, () => {
      this.#timer = null;
      this.#check();
    });
  }

  #check(): void {
    if (this.#retryWrite !== null) {
      // Repeating the write shows whether there is space. Missing files are created at the next
      // check, so that they do not take the space from the write.
      this.#checkLater();
      this.#tryAgain();
    } else this.#refill();
  }

  /** Creates the next segment or the reserve, whichever is missing, or ends the shortage if both
   * exist. Then it corrects their lengths. */
  #refill(): void {
    const { disk } = this.#deps;
    const { directory, waitsForDiskSpace } = this.#options;
    if (!waitsForDiskSpace || this.#isStopped || this.#isQueryingSpace) return;
    if (this.#retryWrite !== null || this.#error !== null) return;
    if (this.#spare === 'preparing' || this.#reserve === 'busy') return this.#checkLater();
    // While the store waits for space, creating a file here would take that space away. Only a log
    // that waits for its next segment has priority.
    if (this.#isStoreWaiting && this.#segmentWaiter === null) return this.#checkLater();
    const wantsSpare = this.#spare === 'none';
    if (this.#storeLack !== null && !wantsSpare) return this.#checkLater();
    const wantsReserve = this.#reserve === 'none';
    if (!wantsSpare && !wantsReserve) {
      this.#updateShortage();
      if (this.#misfit() === null) return;
    }
    // During a shortage, wait until both missing files fit. Creating just one would not end the
    // shortage, and would take the last space from others. A waiting log needs only one file.
    const needsBoth = wantsSpare && wantsReserve && this.#shortage !== null && !this.#hasFreePages;
    const files = needsBoth && this.#segmentWaiter === null ? 2 : 1;
    this.#isQueryingSpace = true;
    disk.space(directory, (error, space) => {
      this.#isQueryingSpace = false;
      if (this.#isStopped) return;
      // During the query, the log may have begun to create its next segment, or to use the reserve
      // as that segment. Creating a file now would collide with that.
      if (this.#spare === 'preparing' || this.#reserve === 'busy') return this.#checkLater();
      this.#useSpace(error === null ? space : Number.POSITIVE_INFINITY, files);
    });
  }

  /** Makes or resizes one file, if the free space suffices for this number of files. */
  #useSpace(spaceBytes: number, files: number): void {
    if (this.#spare !== 'none' && this.#reserve !== 'none') return this.#resize(spaceBytes);
    const bytes = lengthWithin(this.#options, this.#deps.segmentBytes(), spaceBytes / files);
    if (bytes === null) {
      const { directory, segmentBytesMin } = this.#options;
      this.#pauseMillis = checkMillis;
      const wanted = files * segmentBytesMin;
      const message = `${directory}: space for ${spaceBytes} bytes, ${wanted} are wanted`;
      this.#foundNoSpace({ code: 'ENOSPC', message });
    } else if (this.#spare === 'none') this.#makeSpare(this.#newZeros(bytes));
    else this.#makeReserve(this.#newZeros(bytes));
  }

  /** The file whose length does not fit the data, if any. A short next segment is left alone,
   * because the log soon uses it up. No file shrinks during a shortage: another program might take
   * the space. */
  #misfit(): 'spare' | 'reserve' | null {
    if (typeof this.#spare !== 'object' || this.#reserve !== 'there') return null;
    if (this.#shortage !== null) return null;
    const bytes = this.#deps.segmentBytes();
    if (this.#spare.bytes > 2 * bytes) return 'spare';
    return this.#reserveBytes < bytes || this.#reserveBytes > 2 * bytes ? 'reserve' : null;
  }

  #resize(spaceBytes: number): void {
    const { directory } = this.#options;
    const bytes = this.#deps.segmentBytes();
    const misfit = this.#misfit();
    if (misfit === 'spare') {
      (this.#spare as EmptySegment).file.close(() => {});
      this.#spare = 'none';
      this.#makeSpare(this.#zerosIn(segmentPath(directory, this.#nextSegmentId), bytes));
    } else if (misfit === 'reserve' && (bytes < this.#reserveBytes || spaceBytes >= 2 * bytes)) {
      this.#reserve = 'none';
      this.#makeReserve(this.#zerosIn(`${directory}/${reserveName}`, bytes));
    }
  }

  // ---- the files ----

  /** Creates and opens the next segment. */
  #makeSpare({ bytes, make }: Zeros, done?: () => void): void {
    assert(!this.#isReserveGiven, 'the reserve becomes the segment that is to be made');
    assert(this.#spare === 'none', 'a second spare segment');
    this.#spare = 'preparing';
    const name = segmentName(this.#nextSegmentId);
    this.#openNext([(next) => make(name, next)], bytes, (error, segment) => {
      this.#spare = segment ?? 'none';
      if (!this.#maybeFinishClose() && !this.#isStopped) this.#finished(error);
      done?.();
    });
  }

  #makeReserve({ bytes, make }: Zeros, done?: () => void): void {
    this.#useReserve('none');
    this.#reserveBytes = bytes;
    make(reserveName, (error) => {
      this.#reserve = error === null ? 'there' : 'none';
      if (error === null) this.#hasWriteFailed = false;
      if (!this.#maybeFinishClose() && !this.#isStopped) this.#finished(error);
      done?.();
    });
  }

  #removeReserve(done: () => void): void {
    this.#useReserve('there');
    this.#deps.disk.remove(`${this.#options.directory}/${reserveName}`, () => {
      this.#reserve = 'none';
      if (!this.#maybeFinishClose()) done();
    });
  }

  #useReserve(from: 'none' | 'there'): void {
    assert(this.#reserve === from, `the reserve is ${this.#reserve}, not ${from}`);
    this.#reserve = 'busy';
  }

  #newZeros(bytes = this.#deps.segmentBytes()): Zeros {
    const [{ disk, writeBytes }, { directory }] = [this.#deps, this.#options];
    const whole = { directory, content: new Uint8Array(0), bytes, writeBytes };
    return { bytes, make: (name, done) => writeWhole(disk, { ...whole, name }, done) };
  }

  /** Zeros that overwrite the file at `path`. */
  #zerosIn(path: string, bytes: number): Zeros {
    const [{ disk, writeBytes }, { directory }] = [this.#deps, this.#options];
    return {
      bytes,
      make: (name, done) => recycleFile(disk, path, { directory, name, bytes, writeBytes }, done),
    };
  }

  /** Opens the next segment, after the steps that create it. */
  #openNext(steps: readonly Step[], bytes: number, done: FileDone): void {
    const segmentId = this.#nextSegmentId;
    inSequence(steps, (error) => {
      if (error !== null) return done(error, null);
      openSegment(this.#deps.disk, this.#options.directory, segmentId, (failure, file) => {
        done(failure, file && { file, bytes });
      });
    });
  }

  /** Ends `close` if no operation is in progress any more. @returns whether `close` has been
   * called. */
  #maybeFinishClose(): boolean {
    const [closed, spare] = [this.#closed, this.#spare];
    if (closed === null) return false;
    if (spare === 'preparing' || this.#reserve === 'busy') return true;
    // The prepared next segment contains only zeros, so a failed close loses nothing.
    if (spare === 'none') closed();
    else spare.file.close(() => closed());
    return true;
  }

  /** Handles the result of creating a file. */
  #finished(error: DiskError | null): void {
    if (error === null) {
      this.#pauseMillis = checkMillis;
      this.#serve();
      this.#updateShortage();
      if (this.#shortage !== null || this.#timer === null || this.#isSpareDue) this.#refill();
      return;
    }
    if (this.#mayWaitAfter(error)) {
      const isRetry = this.#noSpace !== null;
      if (isRetry) this.#pauseMillis = createBackoff.next(this.#pauseMillis);
      this.#foundNoSpace(error);
    } else {
      this.#error = error;
      if (this.#shortage !== null) return this.#deps.failed(error);
    }
    this.#serve();
  }
}
