/**
 * The `Disk` of one process on the disk of its machine. Every operation takes virtual time and can
 * fail on request. If the process ends during an operation, it is done, partly done or not done.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type {
  Disk,
  DiskError,
  DiskFile,
  Done,
  OpenOptions,
} from '../../../src/core/storage/disk/disk.ts';
import { Content, type DiskContents, type NameModel } from './disk-contents.ts';
import type { SimProcess } from './sim-process.ts';

/** The current behaviour of a disk. The nemesis changes it. */
export interface DiskHabits {
  /** Minimum time of a write or sync, and the maximum addition to it, milliseconds. */
  syncMillisMin: number;
  syncMillisSpread: number;
  /** One write in `tailEvery` takes up to `tailMillis`; 0: none. */
  tailEvery: number;
  tailMillis: number;
  names: NameModel;
  /** Free space, bytes. A write beyond it is cut short and fails with ENOSPC. */
  spaceBytes: number;
  /** Every write needs free space, as on file systems that never overwrite in place. */
  isCopying: boolean;
  /** The next operation of this kind fails. */
  failNext: 'write' | 'sync' | null;
  /** No change of the disk ends. @default false */
  isHung?: boolean;
}

/** How often a hanging operation looks whether it may end, milliseconds. */
const hungMillis = 100;

/** A running operation. If the process ends, it may still be applied, entirely or in part. */
interface Running {
  /** `part`: number of bytes that a write applies; Infinity: all. */
  readonly apply: (part: number) => void;
  readonly bytes: number;
}

/** A disk as one process sees it. */
export class SimDisk implements Disk {
  readonly contents: DiskContents;
  readonly habits: DiskHabits;
  /** Number of injected failures. */
  faults = 0;
  readonly #process: SimProcess;
  readonly #rng: Rng;
  readonly #running = new Set<Running>();

  constructor(contents: DiskContents, habits: DiskHabits, process: SimProcess, rng: Rng) {
    this.contents = contents;
    this.habits = habits;
    this.#process = process;
    this.#rng = rng;
  }

  /** Called when the process has ended. Each running operation is done, partly done or not done. */
  processEnded(): void {
    for (const { apply, bytes } of this.#running) {
      const fate = this.#rng.below(3);
      if (fate === 0) apply(Number.POSITIVE_INFINITY);
      else if (fate === 1 && bytes > 0) apply(512 * this.#rng.below(Math.ceil(bytes / 512) + 1));
    }
    this.#running.clear();
  }

  open(
    path: string,
    options: OpenOptions,
    done: (error: DiskError | null, file: DiskFile | null) => void,
  ): void {
    if (!options.create) {
      return this.#read(() => {
        const content = this.contents.get(path);
        if (content === undefined) done(missing('open', path), null);
        else done(null, new SimFile(this, path, content, options));
      });
    }
    const content = new Content();
    let error: DiskError | null = null;
    const apply = (): void => {
      if (this.habits.spaceBytes <= 0) error = full('open', path);
      else if (this.contents.get(path) !== undefined) {
        error = { code: 'EEXIST', message: `open ${path}: EEXIST` };
      } else this.contents.set(path, content);
    };
    this.change(apply, 0, () => {
      if (error !== null) done(error, null);
      else done(null, new SimFile(this, path, content, options));
    });
  }

  size(path: string, done: (error: DiskError | null, bytes: number) => void): void {
    this.#read(() => {
      const content = this.contents.get(path);
      if (content === undefined) done(missing('stat', path), 0);
      else done(null, content.size);
    });
  }

  list(path: string, done: (error: DiskError | null, names: readonly string[]) => void): void {
    this.#read(() => done(null, this.contents.list(path)));
  }

  makeDirectory(_path: string, done: Done): void {
    this.#read(() => done(null));
  }

  rename(from: string, to: string, done: Done): void {
    let error: DiskError | null = null;
    const apply = (): void => {
      const content = this.contents.get(from);
      if (content === undefined) {
        error = missing('rename', from);
        return;
      }
      this.habits.spaceBytes += this.contents.get(to)?.size ?? 0;
      this.contents.set(to, content);
      this.contents.delete(from);
    };
    this.change(apply, 0, () => done(error));
  }

  remove(path: string, done: Done): void {
    let removed = false;
    const apply = (): void => {
      this.habits.spaceBytes += this.contents.get(path)?.size ?? 0;
      removed = this.contents.delete(path);
    };
    this.change(apply, 0, () => done(removed ? null : missing('unlink', path)));
  }

  space(_path: string, done: (error: DiskError | null, bytes: number) => void): void {
    this.#read(() => done(null, this.habits.spaceBytes));
  }

  /** Takes free space for a write. @returns how many of its bytes fit. */
  takeSpace(growth: number, bytes: number): number {
    const { habits } = this;
    const wanted = habits.isCopying ? bytes : growth;
    const missing = Math.max(0, wanted - habits.spaceBytes);
    // A rewrite frees the space of the replaced data.
    habits.spaceBytes = Math.max(0, habits.spaceBytes - growth);
    return bytes - missing;
  }

  syncDirectory(path: string, done: Done): void {
    const apply = (): void => this.contents.syncDirectory(path, this.habits.names);
    this.change(apply, 0, () => done(null), true);
  }

  /** Runs an operation that changes the disk: after its time `apply`, then `done`. */
  change(apply: (part: number) => void, bytes: number, done: () => void, isSync = false): void {
    if (!this.#process.isUp) return;
    const running = { apply, bytes };
    this.#running.add(running);
    const end = (): void => {
      if (this.habits.isHung === true) return void this.#process.after(hungMillis, end);
      this.#running.delete(running);
      apply(Number.POSITIVE_INFINITY);
      done();
    };
    this.#process.after(isSync || bytes > 0 ? this.#syncMillis() : 0.02, end);
  }

  /** Whether the next operation of this kind must fail. Resets the fault. */
  takeFault(kind: 'write' | 'sync'): boolean {
    if (this.habits.failNext !== kind) return false;
    this.habits.failNext = null;
    this.faults += 1;
    return true;
  }

  /** Draws from the disk's random stream. */
  below(bound: number): number {
    return this.#rng.below(bound);
  }

  /** Runs a read after its time. @param millis that time. @default that of a short read */
  readLater(run: () => void, millis?: number): void {
    this.#read(run, millis);
  }

  #read(run: () => void, millis = 0.02): void {
    if (this.#process.isUp) this.#process.after(millis, run);
  }

  #syncMillis(): number {
    const { syncMillisMin, syncMillisSpread, tailEvery, tailMillis } = this.habits;
    const rng = this.#rng;
    if (tailEvery > 0 && rng.below(tailEvery) === 0) return rng.below(tailMillis) + syncMillisMin;
    return syncMillisMin + (rng.below(1024) * syncMillisSpread) / 1024;
  }
}

class SimFile implements DiskFile {
  readonly path: string;
  readonly #disk: SimDisk;
  readonly #content: Content;
  readonly #options: OpenOptions;

  constructor(disk: SimDisk, path: string, content: Content, options: OpenOptions) {
    this.#disk = disk;
    this.path = path;
    this.#content = content;
    this.#options = options;
  }

  write(parts: readonly Uint8Array[], position: number, done: Done): void {
    const disk = this.#disk;
    const content = this.#content;
    disk.contents.writes += 1;
    if (!this.#options.write) {
      const rejected = { code: 'EBADF', message: `write ${this.path}: EBADF` };
      return disk.readLater(() => done(rejected));
    }
    let bytes = 0;
    for (const part of parts) bytes += part.length;
    if (disk.takeFault('write')) {
      // Part of the write may be in the page cache and never reach the disk.
      const taken = disk.below(3) * Math.ceil(bytes / 2);
      const lie = (part: number): void => {
        content.write(parts, position, Math.min(taken, part));
        content.loseDirty();
      };
      return disk.change(lie, bytes, () => done(failed('write', this.path)));
    }
    const { dataSync } = this.#options;
    let fitting = bytes;
    const apply = (part: number): void => {
      fitting = disk.takeSpace(Math.max(0, position + bytes - content.size), bytes);
      // A write interrupted by the end of the process is at most in the page cache.
      if (dataSync && Math.min(part, fitting) >= bytes) {
        return content.writeThrough(parts, position, bytes);
      }
      content.write(parts, position, Math.min(fitting, part));
      // A full disk may drop the bytes that it accepted.
      if (fitting < bytes && disk.below(2) === 0) content.loseDirty();
    };
    disk.change(apply, bytes, () => done(fitting < bytes ? full('write', this.path) : null));
  }

  read(
    into: Uint8Array,
    position: number,
    done: (error: DiskError | null, count: number) => void,
  ): void {
    this.#disk.readLater(() => {
      const { bytes, size } = this.#content;
      const end = Math.max(position, Math.min(size, position + into.length));
      into.set(bytes.subarray(position, end));
      done(null, end - position);
    });
  }

  sync(done: Done): void {
    const disk = this.#disk;
    const content = this.#content;
    if (disk.takeFault('sync')) {
      disk.change(
        () => content.loseDirty(),
        0,
        () => done(failed('sync', this.path)),
        true,
      );
      return;
    }
    disk.change(
      () => content.sync(),
      0,
      () => done(null),
      true,
    );
  }

  truncate(size: number, done: Done): void {
    this.#disk.change(
      () => this.#content.truncate(size),
      0,
      () => done(null),
    );
  }

  close(done: Done): void {
    this.#disk.readLater(() => done(null));
  }
}

function missing(operation: string, path: string): DiskError {
  return { code: 'ENOENT', message: `${operation} ${path}: ENOENT` };
}

function full(operation: string, path: string): DiskError {
  return { code: 'ENOSPC', message: `${operation} ${path}: ENOSPC` };
}

function failed(operation: string, path: string): DiskError {
  return { code: 'EIO', message: `${operation} ${path}: EIO` };
}
