/**
 * The real disk, and all that differs between the disks of operating systems: how a write becomes
 * durable, how a disk is measured, and what the lock of a directory may rely on. This file adds
 * four rules to those of the system: a short write and a failed close are errors; so is a durable
 * write to a file that was deleted or replaced; files have mode 0600 and directories 0700; every
 * error message has operation, path and reason in one line.
 */

import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { basename, dirname, resolve } from 'node:path';
import { lengthOf } from '../../base/encoding/join-bytes.ts';
import { QuorateError } from '../../base/errors.ts';
import type {
  BytesDone,
  Disk,
  DiskError,
  DiskFile,
  Done,
  OpenOptions,
  ResultDone,
} from './disk.ts';
import { sync } from './syncs.ts';

const { O_CREAT, O_DSYNC, O_EXCL, O_RDONLY, O_RDWR } = fs.constants;

const isLinux = (): boolean => process.platform === 'linux';

/** Whether this system can keep a data directory. Windows can neither sync a directory nor listen
 * on a socket in one. */
export const canKeepData = (): boolean => process.platform !== 'win32';

/** Longest socket path that all systems support, bytes. Node truncates longer ones. */
const socketPathBytesMax = 100;

/** File systems that only one kernel writes to, by their type in Linux's statfs: ext, XFS, Btrfs,
 * tmpfs, overlay, ZFS, F2FS, bcachefs. */
const oneKernelTypes = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630, 0x2fc12fc1, 0xf2f52010, 0xca451a4e,
]);

/** How many file descriptors are held back for when the process runs out of them: enough to create
 * a log segment and to read another. */
const sparesMax = 4;

/** Pause before opening is tried again while too many files are open, milliseconds. */
const reopenMillis = 100;
const refillMillis = 1000;

/** Least time between two checks that a file being written was not deleted or replaced,
 * milliseconds. */
const nameCheckMillis = 100;

/** Callback of an `fs` function that opens something. */
type Opened<T> = (error: NodeJS.ErrnoException | null, value: T) => void;

/** Options of `NodeDisk`. */
export interface NodeDiskOptions {
  /**
   * Called once each time too many files are open, in this process or on the machine. With this
   * option, opening does not fail in that case: it frees one of a few spare file descriptors, or
   * waits.
   * @default opening fails
   */
  readonly outOfFiles?: (reason: string) => void;
}

/** The file system of this machine. */
export class NodeDisk implements Disk {
  readonly #spares: SpareFiles | null;

  constructor({ outOfFiles }: NodeDiskOptions = {}) {
    this.#spares = outOfFiles === undefined ? null : new SpareFiles(outOfFiles);
  }

  /** Closes the spare file descriptors that are held for when too many files are open. */
  close(): void {
    this.#spares?.close();
  }

  open(path: string, options: OpenOptions, done: ResultDone<DiskFile>): void {
    let flags = options.write ? O_RDWR : O_RDONLY;
    if (options.create) flags |= O_CREAT | O_EXCL;
    if (options.dataSync && isLinux()) flags |= O_DSYNC;
    this.#open<number>(
      (opened) => fs.open(path, flags, 0o600, opened),
      (error, descriptor) => {
        if (error) done(failure('open', path, error), null);
        else done(null, new NodeFile(path, descriptor, options.dataSync));
      },
    );
  }

  size(path: string, done: BytesDone): void {
    fs.stat(path, (error, stats) => {
      if (error) done(failure('stat', path, error), 0);
      else done(null, stats.size);
    });
  }

  list(path: string, done: (error: DiskError | null, names: readonly string[]) => void): void {
    this.#open<string[]>(
      (read) => fs.readdir(path, read),
      (error, names) => {
        if (error) done(failure('readdir', path, error), []);
        else done(null, names.sort());
      },
    );
  }

  /** Creates a directory and its parents, one level at a time. Node's asynchronous `recursive`
   * option reports a full disk as ENOENT, and the server would then exit instead of waiting for
   * space. */
  makeDirectory(path: string, done: Done): void {
    const make = (then: Done): void => {
      const made: Done = (error) => then(error?.code === 'EEXIST' ? null : error);
      fs.mkdir(path, 0o700, reporting('mkdir', path, made));
    };
    make((error) => {
      const parent = path.replace(/[/\\][^/\\]*$/, '');
      if (error?.code !== 'ENOENT' || parent === path) return done(error);
      this.makeDirectory(parent, (failed) => (failed === null ? make(done) : done(failed)));
    });
  }

  rename(from: string, to: string, done: Done): void {
    fs.rename(from, to, reporting('rename', from, done));
  }

  remove(path: string, done: Done): void {
    fs.unlink(path, reporting('unlink', path, done));
  }

  space(path: string, done: BytesDone): void {
    fs.statfs(path, (error, stats) => {
      if (error) done(failure('statfs', path, error), 0);
      else done(null, spaceOf(stats).freeBytes);
    });
  }

  syncDirectory(path: string, done: Done): void {
    // A client on Windows still saves backups and exports.
    if (!canKeepData()) return process.nextTick(done, null);
    const syncOpened = (openError: NodeJS.ErrnoException | null, descriptor: number): void => {
      if (openError) return done(failure('open', path, openError));
      sync('fsync', descriptor, (syncError) => {
        fs.close(descriptor, (closeError) => {
          const error = syncError ?? closeError;
          done(error ? failure('fsync', path, error) : null);
        });
      });
    };
    this.#open<number>((opened) => fs.open(path, O_RDONLY, opened), syncOpened);
  }

  /** Opens a file or directory. Waits while too many files are open. */
  #open<T>(open: (opened: Opened<T>) => void, done: Opened<T>): void {
    open((error, value) => {
      const isOutOfFiles = error?.code === 'EMFILE' || error?.code === 'ENFILE';
      if (!isOutOfFiles || this.#spares === null) done(error, value);
      else this.#spares.make(error, () => this.#open(open, done));
    });
  }
}

/** @throws QuorateError on a system that cannot keep a data directory, with what to do */
export function checkSystem(): void {
  if (canKeepData()) return;
  const message = 'on Windows, Quorate is only a client: run servers and restores in WSL 2';
  throw new QuorateError('DISK_FAILED', message);
}

/** The size and the free space of a disk, bytes. Blocks count in units of `frsize`. `bsize` is the
 * best size of a write, which on virtiofs is 256 times as much. */
export function spaceOf({ blocks, bavail, frsize }: fs.StatsFs) {
  return { totalBytes: blocks * frsize, freeBytes: bavail * frsize };
}

/** Identifies the running kernel; null: unknown. On Linux, the id changes with each boot. */
export async function kernelId(): Promise<string | null> {
  if (!isLinux()) return `${process.platform} ${hostname()}`;
  return await fs.promises.readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch((error) => {
    if (error.code !== 'ENOENT') throw error;
    return null;
  });
}

/** Whether it is certain that no other kernel writes to a directory. */
export async function isOfOneKernel(directory: string): Promise<boolean> {
  return isLinux() && oneKernelTypes.has((await fs.promises.statfs(directory)).type);
}

/** Calls `use` with a path to the socket that fits the system's limit. A long path leads through a
 * link to its directory: on Linux in /proc, which needs no writable disk, and else in /tmp, because
 * macOS's own temporary directory has a long path too. */
export async function withSocketPath<T>(path: string, use: (path: string) => Promise<T>) {
  if (Buffer.byteLength(path) <= socketPathBytesMax) return await use(path);
  if (isLinux()) {
    await using directory = await fs.promises.open(dirname(path), 'r');
    return await use(`/proc/self/fd/${directory.fd}/${basename(path)}`);
  }
  await using links = await fs.promises.mkdtempDisposable('/tmp/quorate-');
  await fs.promises.symlink(resolve(dirname(path)), `${links.path}/to`);
  return await use(`${links.path}/to/${basename(path)}`);
}

/** Holds a few spare file descriptors, and closes one of them whenever a file cannot be opened
 * because too many files are open. */
class SpareFiles {
  readonly #outOfFiles: (reason: string) => void;
  readonly #open: number[] = [];
  #refilling: NodeJS.Timeout | null = null;

  constructor(outOfFiles: (reason: string) => void) {
    this.#outOfFiles = outOfFiles;
    this.#refill();
  }

  /** Closes a spare file, or waits a moment if no spare is left, then calls `again`. */
  make(error: Error, again: () => void): void {
    if (this.#refilling === null) {
      this.#outOfFiles(error.message);
      this.#refillLater();
    }
    const spare = this.#open.pop();
    if (spare === undefined) {
      setTimeout(again, reopenMillis);
      return;
    }
    fs.closeSync(spare);
    again();
  }

  close(): void {
    if (this.#refilling !== null) clearTimeout(this.#refilling);
    for (const spare of this.#open.splice(0)) fs.closeSync(spare);
  }

  #refill(): void {
    this.#refilling = null;
    try {
      while (this.#open.length < sparesMax) this.#open.push(fs.openSync('/dev/null', 'r'));
    } catch {
      this.#refillLater();
    }
  }

  #refillLater(): void {
    this.#refilling = setTimeout(() => this.#refill(), refillMillis).unref();
  }
}

class NodeFile implements DiskFile {
  readonly path: string;
  readonly #descriptor: number;
  readonly #isDurable: boolean;
  #nextCheckAt = 0;

  constructor(path: string, descriptor: number, isDurable: boolean) {
    this.path = path;
    this.#descriptor = descriptor;
    this.#isDurable = isDurable;
  }

  write(parts: readonly Uint8Array[], position: number, done: Done): void {
    const wanted = lengthOf(parts);
    // Node wants a mutable array but does not change it.
    fs.writev(this.#descriptor, parts as Uint8Array[], position, (error, count) => {
      if (error) return done(failure('write', this.path, error));
      if (count === wanted) return this.#finishWrite(done);
      // A write to a file is only short when the disk is (nearly) full.
      const message = `write ${this.path}: ${count} of ${wanted} bytes were taken`;
      done({ code: 'ENOSPC', message });
    });
  }

  read(into: Uint8Array, position: number, done: BytesDone): void {
    this.#readFrom(into, 0, position, done);
  }

  sync(done: Done): void {
    sync('fdatasync', this.#descriptor, reporting('fdatasync', this.path, done));
  }

  truncate(size: number, done: Done): void {
    fs.ftruncate(this.#descriptor, size, reporting('truncate', this.path, done));
  }

  close(done: Done): void {
    fs.close(this.#descriptor, reporting('close', this.path, done));
  }

  /** Makes a durable write reach the medium. Only on Linux does O_DSYNC flush the drive's cache. On
   * macOS that takes F_FULLFSYNC, which Node's `fdatasync` uses. Source: Apple's fsync(2). */
  #finishWrite(done: Done): void {
    if (!this.#isDurable || isLinux()) this.#checkName(done);
    else this.sync((error) => (error === null ? this.#checkName(done) : done(error)));
  }

  /** Fails if this file's path no longer leads to the open file. The system goes on writing to a
   * file that was deleted or moved, but a restart would not find the data. SQLite makes the same
   * check (SQLITE_READONLY_DBMOVED). */
  #checkName(done: Done): void {
    if (!this.#isDurable || performance.now() < this.#nextCheckAt) return done(null);
    fs.fstat(this.#descriptor, { bigint: true }, (failed, own) => {
      fs.stat(this.path, { bigint: true }, (error, named) => {
        // Only ENOENT or a different inode shows that the file is gone. Another error of `stat`
        // must not fail a write that has succeeded.
        if (error ? error.code === 'ENOENT' : !failed && own.ino !== named.ino) {
          const message = `write ${this.path}: the file was deleted or replaced while in use`;
          return done({ code: 'ESTALE', message });
        }
        this.#nextCheckAt = performance.now() + nameCheckMillis;
        done(null);
      });
    });
  }

  /** Reads until `into` is full or the file ends. One system call may return fewer bytes than
   * requested (after a signal, or above 2 GiB). Only a count of 0 means the end of the file. */
  #readFrom(into: Uint8Array, filled: number, position: number, done: BytesDone): void {
    const wanted = into.length - filled;
    fs.read(this.#descriptor, into, filled, wanted, position + filled, (error, count) => {
      if (error) done(failure('read', this.path, error), filled);
      else if (count === 0 || count === wanted) done(null, filled + count);
      else this.#readFrom(into, filled + count, position, done);
    });
  }
}

function failure(operation: string, path: string, error: NodeJS.ErrnoException): DiskError {
  const code = error.code ?? 'EIO';
  // Node's own message has the form `CODE: reason, operation 'path'`.
  const [, reason = error.message] = /^\w+: ([^,]+), \w+/.exec(error.message) ?? [];
  return { code, message: `${operation} ${path}: ${code} ${reason}` };
}

/** Adapts `done` to the callback of an `fs` function without a result, and converts Node's error to
 * a `DiskError`. */
function reporting(operation: string, path: string, done: Done): fs.NoParamCallback {
  return (error) => done(error ? failure(operation, path, error) : null);
}
