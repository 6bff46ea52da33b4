/**
 * Provides disk space for the log. It creates the next segment and a reserve, and handles a full
 * disk (ENOSPC, EDQUOT). On a full disk, writes wait instead of failing. The reserve is used for
 * them, the watcher is notified, and every few seconds the guard tries again until there is space.
 * No restart is needed. Any other error is reported to the log, and is fatal.
 *
 * Invariants: a reported shortage ends only when the next segment and a reserve are on disk and no
 * write waits, so it does not flap when little space is free. The log repeats a write that found no
 * space with the same bytes at the same place; a part that was written before does not count. The
 * next segment is never created while the reserve becomes it. Source: docs/adr/0016.
 */

import { assert } from '../../base/assert.js';
import type { Clock, Timer } from '../../base/clock.js';
import {
  type Disk,
  type DiskError,
  type DiskFile,
  type Done,
  inSequence,
  isOutOfSpace,
  type ResultDone,
  type Step,
} from '../disk/disk.js';
import { openSegment, segmentPath, writeWhole } from '../segments/segment-files.js';
import { segmentName } from '../segments/segment-header.js';
import type { Shortage } from './log-store.js';

/** How often the guard checks for free space during a shortage, milliseconds. */
const lookMillis = 2000;

/** Time from opening a log to creating its first reserve, milliseconds. A starting server has more
 * urgent writes. */
const reserveAfterMillis = 5000;

/**
 * The pause doubles up to this, milliseconds, if the disk reports free space but has none (a
 * quota). Each try fills the space that is left, and so takes it from others for a moment.
 */
const lookMillisMax = 60_000;

/** Options of `DiskSpaceGuard`. */
export interface DiskSpaceGuardOptions {
  readonly directory: string;
  readonly segmentBytesMax: number;
  /** See `WalOptions`. */
  readonly waitsForDiskSpace: boolean;
}

/** Dependencies of `DiskSpaceGuard`. */
export interface DiskSpaceGuardDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  /** Called when the log has to wait for space. */
  readonly stuck: () => void;
  /** Called on a fatal disk error in a shortage, which the log itself might not notice. */
  readonly failed: (error: DiskError) => void;
}

/** The files that exist when a log is opened. */
export interface DiskSpaceGuardStart {
  readonly nextSegmentId: number;
  readonly hasSpare: boolean;
  readonly hasReserve: boolean;
}

/** Name of the reserve in the directory of the log. */
export const reserveName = 'reserve';

type FileDone = ResultDone<DiskFile>;

/** Provides disk space for one log. */
export class DiskSpaceGuard {
  readonly #options: DiskSpaceGuardOptions;
  readonly #deps: DiskSpaceGuardDeps;
  /** The next segment. It is created in the background while the current one fills, so that
   * switching to it takes no longer than any other write. */
  #spare: 'none' | 'preparing' | DiskFile = 'none';
  /**
   * Space for a full disk: a file of zeros beside the segments, as long as one of them. On a full
   * disk it becomes the next segment, which needs no new space, or it is deleted to free space for
   * other files. So a server with a full disk can still write terms, votes and truncations.
   * `busy`: it is being made, used or removed.
   *
   * Invariant: a file with its name is complete and on disk (`writeWhole`).
   */
  #reserve: 'none' | 'busy' | 'there';
  #nextSegmentId: number;
  #shortage: Shortage | null = null;
  #watcher: ((shortage: Shortage | null) => void) | null = null;
  /** Set while the log waits for its next segment. */
  #taker: FileDone | null = null;
  /** Repeats a write that found no space. */
  #again: (() => void) | null = null;
  /** Why a file could not be created, except for lack of space. Reported when the log needs one. */
  #error: DiskError | null = null;
  #timer: Timer | null = null;
  #pauseMillis = lookMillis;
  /** The log will soon need its next segment. */
  #isSpareWanted = false;
  #isStuck = false;
  /** The reserve is becoming the next segment. */
  #isReserveGiven = false;
  /** The store waits for space. */
  #isStoreShort = false;
  #isAsking = false;
  #isStopped = false;
  /** Set by `close`, which waits for the operations in progress. */
  #closed: (() => void) | null = null;

  constructor(
    options: DiskSpaceGuardOptions,
    deps: DiskSpaceGuardDeps,
    start: DiskSpaceGuardStart,
  ) {
    this.#options = options;
    this.#deps = deps;
    this.#nextSegmentId = start.nextSegmentId;
    this.#reserve = start.hasReserve ? 'there' : 'none';
    if (start.hasSpare) this.#makeSpare(true);
    if (options.waitsForDiskSpace && !start.hasReserve) this.#lookLater(reserveAfterMillis);
  }

  /** Whether the log waits for space, which may take long. */
  get isStuck(): boolean {
    return this.#isStuck;
  }

  /** Sets the watcher. It receives a shortage when it begins, or at once if there is one, and null
   * when it ends. */
  watch(watcher: (shortage: Shortage | null) => void): void {
    this.#watcher = watcher;
    if (this.#shortage !== null) watcher(this.#shortage);
  }

  /** Creates the next segment in advance, after the reserve if that is missing. */
  prepare(): void {
    const isIdle = this.#spare === 'none' && this.#error === null;
    // In a shortage, `#look` does this.
    if (!isIdle || this.#shortage !== null || this.#isStopped) return;
    this.#isSpareWanted = true;
    if (this.#reserve === 'there' || !this.#options.waitsForDiskSpace) this.#makeSpare(false);
    else if (this.#reserve === 'none') this.#makeReserve();
  }

  /** Passes the next segment to `done` as soon as it is ready. */
  take(done: FileDone): void {
    this.#taker = done;
    this.#serve();
  }

  /**
   * Handles a failed write of the log. @returns true if the guard waits for space, and calls
   * `again` to repeat the write; false if the error is fatal.
   */
  waitForSpace(error: DiskError, again: () => void): boolean {
    if (!this.#isShort(error) || this.#isStopped) return false;
    this.#begin(error);
    if (this.#isStopped) return true;
    this.#again = again;
    if (this.#reserve === 'there') this.#removeReserve(() => this.#reserveSpent());
    else this.#getStuck();
    return true;
  }

  /** Deletes the reserve to make space for a small file that is needed to delete large ones. The
   * reserve is created again later. @param done receives whether there was one. */
  freeSpace(done: (isMade: boolean) => void): void {
    if (this.#reserve !== 'there' || this.#isStopped) return done(false);
    this.#removeReserve(() => {
      done(true);
      this.#lookLater();
      this.#reserveSpent();
    });
  }

  /** See `LogStore.reportShortage`. */
  reportShortage(error: DiskError | null): void {
    if (this.#isStopped) return;
    this.#isStoreShort = error !== null;
    if (error === null) return this.#lookLater();
    this.#begin(error);
    this.freeSpace(() => {});
  }

  /** Stops all further tries. */
  stop(): void {
    this.#isStopped = true;
    this.#taker = null;
    this.#again = null;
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

  /** Gives the log its next segment, if it waits for one and there is a way to get it. */
  #serve(): void {
    const taker = this.#taker;
    if (taker === null) return;
    if (this.#error !== null) return this.#give(taker, this.#error, null);
    const spare = this.#spare;
    if (spare === 'preparing') return;
    if (spare !== 'none') {
      this.#spare = 'none';
      return this.#give(taker, null, spare);
    }
    if (this.#shortage === null) return this.#makeSpare(false);
    if (this.#reserve === 'there') return this.#giveReserve(taker);
    this.#getStuck();
  }

  /** Turns the reserve into the next segment. After an error it may be gone too. */
  #giveReserve(taker: FileDone): void {
    const { disk } = this.#deps;
    const { directory } = this.#options;
    const path = segmentPath(directory, this.#nextSegmentId);
    const rename: Step[] = [
      (next) => disk.rename(`${directory}/${reserveName}`, path, next),
      (next) => disk.syncDirectory(directory, next),
    ];
    this.#useReserve('there');
    this.#isReserveGiven = true;
    this.#openNext(rename, (error, file) => {
      this.#reserve = 'none';
      this.#isReserveGiven = false;
      if (this.#maybeFinishClose()) return file?.close(() => {});
      if (error !== null && this.#isShort(error)) this.#getStuck();
      else this.#give(taker, error, file);
      this.#reserveSpent();
    });
  }

  /** The reserve was used or deleted. Continues what had to wait for that. */
  #reserveSpent(): void {
    if (this.#shortage !== null) this.#lookLater();
    this.#tryAgain();
  }

  #give(taker: FileDone, error: DiskError | null, file: DiskFile | null): void {
    if (this.#isStopped) return file?.close(() => {});
    this.#taker = null;
    this.#isStuck = false;
    if (file !== null) this.#nextSegmentId++;
    taker(error, file);
  }

  #tryAgain(): void {
    const again = this.#again;
    if (again === null) return;
    this.#again = null;
    this.#isStuck = false;
    again();
  }

  #getStuck(): void {
    this.#isStuck = true;
    this.#deps.stuck();
  }

  // ---- shortage ----

  #isShort(error: DiskError): boolean {
    return this.#options.waitsForDiskSpace && isOutOfSpace(error);
  }

  #begin({ code, message }: DiskError): void {
    this.#lookLater();
    if (this.#shortage !== null) return;
    this.#shortage = { code, directory: this.#options.directory, message };
    this.#watcher?.(this.#shortage);
    if (this.#error !== null) this.#deps.failed(this.#error);
  }

  #end(): void {
    if (this.#shortage === null) return;
    this.#shortage = null;
    this.#watcher?.(null);
  }

  #lookLater(pauseMillis = this.#pauseMillis): void {
    if (this.#timer !== null || this.#isStopped) return;
    this.#timer = this.#deps.clock.after(pauseMillis, () => {
      this.#timer = null;
      this.#look();
    });
  }

  #look(): void {
    if (this.#again !== null) {
      // Repeating the write shows whether there is space. Files are created at the next look.
      this.#lookLater();
      this.#tryAgain();
    } else this.#refill();
  }

  /** Creates the next missing file, or ends the shortage if none is missing. */
  #refill(): void {
    const { disk } = this.#deps;
    const { directory, segmentBytesMax } = this.#options;
    if (this.#isStopped || this.#isAsking || this.#again !== null || this.#error !== null) return;
    // When this is done, `#refill` is called again.
    if (this.#spare === 'preparing' || this.#reserve === 'busy') return;
    // Free space goes to the store first, unless the log waits for it.
    if (this.#isStoreShort && this.#taker === null) return this.#lookLater();
    const wantsSpare = this.#shortage !== null && this.#spare === 'none';
    const wantsReserve = this.#reserve === 'none';
    if (!wantsSpare && !wantsReserve) return this.#end();
    // Wait until both fit, to leave some space to others. A log that waits needs only one.
    const files = wantsSpare && wantsReserve && this.#taker === null ? 2 : 1;
    const wanted = files * segmentBytesMax;
    this.#isAsking = true;
    disk.space(directory, (error, space) => {
      this.#isAsking = false;
      if (this.#isStopped) return;
      if (error === null && space < wanted) {
        this.#pauseMillis = lookMillis;
        const message = `${directory}: space for ${space} bytes, ${wanted} are wanted`;
        return this.#begin({ code: 'ENOSPC', message });
      }
      // Meanwhile the log may have continued, with the reserve as its next segment.
      if (this.#spare === 'preparing' || this.#reserve === 'busy') return;
      if (wantsSpare && this.#spare === 'none') this.#makeSpare(false);
      else if (this.#reserve === 'none') this.#makeReserve();
    });
  }

  // ---- the files ----

  /** @param isMade the file exists already, all zeros, and only has to be opened. */
  #makeSpare(isMade: boolean): void {
    assert(!this.#isReserveGiven, 'the reserve becomes the segment that is to be made');
    assert(this.#spare === 'none', 'a second spare segment');
    this.#isSpareWanted = false;
    this.#spare = 'preparing';
    const make: Step = (next) => this.#writeZeros(segmentName(this.#nextSegmentId), next);
    this.#openNext(isMade ? [] : [make], (error, file) => {
      this.#spare = file ?? 'none';
      if (!this.#maybeFinishClose() && !this.#isStopped) this.#finished(error);
    });
  }

  #makeReserve(): void {
    this.#useReserve('none');
    this.#writeZeros(reserveName, (error) => {
      this.#reserve = error === null ? 'there' : 'none';
      if (!this.#maybeFinishClose() && !this.#isStopped) this.#finished(error);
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

  #writeZeros(name: string, done: Done): void {
    const { directory, segmentBytesMax: bytes } = this.#options;
    writeWhole(this.#deps.disk, { directory, name, content: new Uint8Array(0), bytes }, done);
  }

  /** Opens the next segment, after the steps that create it. */
  #openNext(steps: readonly Step[], done: FileDone): void {
    const segmentId = this.#nextSegmentId;
    inSequence(steps, (error) => {
      if (error !== null) done(error, null);
      else openSegment(this.#deps.disk, this.#options.directory, segmentId, done);
    });
  }

  /** Ends `close` if no operation is in progress any more. @returns whether it was called. */
  #maybeFinishClose(): boolean {
    const [closed, spare] = [this.#closed, this.#spare];
    if (closed === null) return false;
    if (spare === 'preparing' || this.#reserve === 'busy') return true;
    // The spare contains only zeros, so a failed close loses nothing.
    if (spare === 'none') closed();
    else spare.close(() => closed());
    return true;
  }

  /** Handles the result of creating a file. */
  #finished(error: DiskError | null): void {
    if (error === null) {
      this.#pauseMillis = lookMillis;
      this.#serve();
      if (this.#shortage !== null) this.#refill();
      else if (this.#isSpareWanted) this.prepare();
      return;
    }
    if (this.#isShort(error)) {
      const isRetry = this.#shortage !== null;
      if (isRetry) this.#pauseMillis = Math.min(2 * this.#pauseMillis, lookMillisMax);
      this.#begin(error);
    } else {
      this.#error = error;
      if (this.#shortage !== null) return this.#deps.failed(error);
    }
    this.#serve();
  }
}
