/**
 * Provides disk space for the log. It creates the next segment and a reserve, and handles a full
 * disk (ENOSPC, EDQUOT). On a full disk, writes wait instead of failing. The reserve is used for
 * them, the watcher is notified, and every few seconds the guard tries again until there is space.
 * No restart is needed. Any other error is reported to the log, and is fatal.
 *
 * Invariants: a reported shortage ends only when the next segment and a reserve are on disk and no
 * write waits, so it does not flap when little space is free. The log repeats a write that found no
 * space with the same bytes at the same place; a part that was written before does not count. The
 * next segment is never created while the reserve becomes it. Source:
 * docs/adr/0015-full-disk.md.
 */

import { assert } from '../../base/assert.js';
import type { Clock, Timer } from '../../base/clock.js';
import { type Disk, type DiskError, type DiskFile, type Done, isOutOfSpace } from '../disk/disk.js';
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

type FileDone = (error: DiskError | null, file: DiskFile | null) => void;

/** Provides disk space for one log. */
export class DiskSpaceGuard {
  readonly #options: DiskSpaceGuardOptions;
  readonly #deps: DiskSpaceGuardDeps;
  readonly #spare: SpareSegment;
  readonly #reserve: Reserve;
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

  constructor(
    options: DiskSpaceGuardOptions,
    deps: DiskSpaceGuardDeps,
    start: DiskSpaceGuardStart,
  ) {
    this.#options = options;
    this.#deps = deps;
    this.#nextSegmentId = start.nextSegmentId;
    const { directory, segmentBytesMax } = options;
    this.#spare = new SpareSegment(deps.disk, directory, segmentBytesMax);
    this.#reserve = new Reserve(deps.disk, directory, segmentBytesMax, start.hasReserve);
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
    const isIdle = this.#spare.state === 'none' && this.#error === null;
    // In a shortage, `#look` does this.
    if (!isIdle || this.#shortage !== null || this.#isStopped) return;
    this.#isSpareWanted = true;
    if (this.#reserve.state === 'there' || !this.#options.waitsForDiskSpace) this.#makeSpare(false);
    else if (this.#reserve.state === 'none') this.#makeReserve();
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
    if (this.#reserve.state === 'there') this.#reserve.remove(() => this.#reserveSpent());
    else this.#getStuck();
    return true;
  }

  /** Deletes the reserve to make space for a small file that is needed to delete large ones. The
   * reserve is created again later. @param done receives whether there was one. */
  freeSpace(done: (isMade: boolean) => void): void {
    if (this.#reserve.state !== 'there' || this.#isStopped) return done(false);
    this.#reserve.remove(() => {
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
    this.#spare.close(() => this.#reserve.close(done));
  }

  // ---- what the log waits for ----

  /** Gives the log its next segment, if it waits for one and there is a way to get it. */
  #serve(): void {
    const taker = this.#taker;
    if (taker === null) return;
    if (this.#error !== null) return this.#give(taker, this.#error, null);
    if (this.#spare.state === 'ready') return this.#give(taker, null, this.#spare.take());
    if (this.#spare.state === 'preparing') return;
    if (this.#shortage === null) return this.#makeSpare(false);
    if (this.#reserve.state === 'there') return this.#giveReserve(taker);
    this.#getStuck();
  }

  #giveReserve(taker: FileDone): void {
    this.#isReserveGiven = true;
    this.#reserve.become(this.#nextSegmentId, (error, file) => {
      this.#isReserveGiven = false;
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
    if (this.#spare.state === 'preparing' || this.#reserve.state === 'busy') return;
    // Free space goes to the store first, unless the log waits for it.
    if (this.#isStoreShort && this.#taker === null) return this.#lookLater();
    const wantsSpare = this.#shortage !== null && this.#spare.state === 'none';
    const wantsReserve = this.#reserve.state === 'none';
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
      if (this.#spare.state === 'preparing' || this.#reserve.state === 'busy') return;
      if (wantsSpare && this.#spare.state === 'none') this.#makeSpare(false);
      else if (this.#reserve.state === 'none') this.#makeReserve();
    });
  }

  #makeSpare(isMade: boolean): void {
    assert(!this.#isReserveGiven, 'the reserve becomes the segment that is to be made');
    this.#isSpareWanted = false;
    this.#spare.prepare(this.#nextSegmentId, isMade, (error) => {
      if (!this.#isStopped) this.#settled(error);
    });
  }

  #makeReserve(): void {
    this.#reserve.make((error) => {
      if (!this.#isStopped) this.#settled(error);
    });
  }

  /** Handles the result of creating a file. */
  #settled(error: DiskError | null): void {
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

/**
 * The next segment. It is created in the background while the current one fills, so that switching
 * to it takes no longer than any other write.
 */
class SpareSegment {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #bytes: number;
  #state: 'none' | 'preparing' | 'ready' = 'none';
  #file: DiskFile | null = null;
  #closed: (() => void) | null = null;

  /** @param bytes length of a segment. */
  constructor(disk: Disk, directory: string, bytes: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#bytes = bytes;
  }

  get state(): 'none' | 'preparing' | 'ready' {
    return this.#state;
  }

  /**
   * Creates segment `segmentId`. After an error there is no spare, as before.
   * @param isMade the file exists already, all zeros, and only has to be opened.
   */
  prepare(segmentId: number, isMade: boolean, done: Done): void {
    assert(this.#state === 'none', 'a second spare segment');
    this.#state = 'preparing';
    const settle = (error: DiskError | null, file: DiskFile | null): void => {
      this.#file = file;
      this.#state = file === null ? 'none' : 'ready';
      if (this.#closed !== null) this.#close(this.#closed);
      else done(error);
    };
    const open = (error: DiskError | null): void => {
      if (error !== null) settle(error, null);
      else openSegment(this.#disk, this.#directory, segmentId, settle);
    };
    if (isMade) return open(null);
    const content = new Uint8Array(0);
    const name = segmentName(segmentId);
    const whole = { directory: this.#directory, name, content, bytes: this.#bytes };
    writeWhole(this.#disk, whole, open);
  }

  /** Returns the spare, which must be ready. */
  take(): DiskFile {
    assert(this.#file !== null, 'no spare segment is ready');
    const file = this.#file;
    this.#file = null;
    this.#state = 'none';
    return file;
  }

  /** Closes the spare, if there is one, as soon as it is no longer being created. */
  close(done: () => void): void {
    if (this.#state === 'preparing') this.#closed = done;
    else this.#close(done);
  }

  #close(done: () => void): void {
    // It contains only zeros, so a failed close loses nothing.
    if (this.#file === null) done();
    else this.#file.close(() => done());
  }
}

/** Name of the reserve in the directory of the log. */
export const reserveName = 'reserve';

/**
 * Space for a full disk: a file of zeros beside the segments, as long as one of them. On a full
 * disk it becomes the next segment, which needs no new space, or it is deleted to free space for
 * other files. So a server with a full disk can still write terms, votes and truncations.
 *
 * Invariant: a file with its name is complete and on disk (`writeWhole`).
 */
class Reserve {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #bytes: number;
  /** `busy`: it is being made, used or removed. */
  #state: 'none' | 'busy' | 'there';
  #closed: (() => void) | null = null;

  /** @param bytes its length, that of a segment. */
  constructor(disk: Disk, directory: string, bytes: number, isThere: boolean) {
    this.#disk = disk;
    this.#directory = directory;
    this.#bytes = bytes;
    this.#state = isThere ? 'there' : 'none';
  }

  get state(): 'none' | 'busy' | 'there' {
    return this.#state;
  }

  make(done: Done): void {
    const directory = this.#directory;
    const content = new Uint8Array(0);
    const whole = { directory, name: reserveName, content, bytes: this.#bytes };
    const ended = this.#begin('none');
    writeWhole(this.#disk, whole, (error) => {
      if (ended(error === null ? 'there' : 'none')) done(error);
    });
  }

  /** Turns the reserve into segment `segmentId`. After an error it may be gone too. */
  become(segmentId: number, done: (error: DiskError | null, file: DiskFile | null) => void): void {
    const disk = this.#disk;
    const directory = this.#directory;
    const ended = this.#begin('there');
    const over = (error: DiskError | null, file: DiskFile | null): void => {
      if (ended('none')) done(error, file);
      else file?.close(() => {});
    };
    disk.rename(`${directory}/${reserveName}`, segmentPath(directory, segmentId), (error) => {
      if (error !== null) return over(error, null);
      disk.syncDirectory(directory, (failed) => {
        if (failed !== null) over(failed, null);
        else openSegment(disk, directory, segmentId, over);
      });
    });
  }

  /** Deletes the reserve to free its space. */
  remove(done: () => void): void {
    const ended = this.#begin('there');
    this.#disk.remove(`${this.#directory}/${reserveName}`, () => {
      if (ended('none')) done();
    });
  }

  /** Calls `done` at the end of any operation in progress, whose own callback is not called. */
  close(done: () => void): void {
    if (this.#state === 'busy') this.#closed = done;
    else done();
  }

  /** Begins an operation. @returns a callback for its end; that returns false after `close`. */
  #begin(from: 'none' | 'there'): (state: 'none' | 'there') => boolean {
    assert(this.#state === from, `the reserve is ${this.#state}, not ${from}`);
    this.#state = 'busy';
    return (state) => {
      this.#state = state;
      this.#closed?.();
      return this.#closed === null;
    };
  }
}
