/**
 * The interface to the disk: the file system operations that the log needs, with callbacks.
 * `node-disk.ts` implements it for real disks. The simulator has its own, with power cuts and
 * damaged data. A callback always comes after the call has returned. A read past the end returns a
 * short count. A short write is reported as an error.
 */

/** An error of a disk operation. `code` is the system's (ENOSPC, EIO …) or ours (DAMAGED …). */
export interface DiskError {
  readonly code: string;
  /** One line: operation, path, reason. */
  readonly message: string;
  /** The location of the damage, if the code is DAMAGED and the location is known. */
  readonly damage?: DamagedRange;
}

/** A part of a file that differs from what was written. */
export interface DamagedRange {
  readonly file: string;
  /** Where the damage begins, in bytes from the start of the file. */
  readonly offset: number;
  /** The log entries that are lost with the damaged part; null: unknown. If `last` is null, all
   * entries from `first` on are affected. */
  readonly entries: { readonly first: number; readonly last: number | null } | null;
  /** What is wrong with the damaged part, in one line. */
  readonly reason: string;
}

/**
 * Whether an operation failed for lack of space: the disk is full, or a quota is used up. This is
 * the only disk error that a server waits out; all others are fatal (docs/adr/0016).
 */
export function isOutOfSpace({ code }: DiskError): boolean {
  return code === 'ENOSPC' || code === 'EDQUOT';
}

/** Callback of an operation. `error` is null if it succeeded. */
export type Done = (error: DiskError | null) => void;

/** Callback of an operation whose result is a number of bytes. */
export type BytesDone = (error: DiskError | null, bytes: number) => void;

/** Callback of an operation with a result, which is null after an error. */
export type ResultDone<T> = (error: DiskError | null, result: T | null) => void;

/** An open file. Positions and sizes are bytes. */
export interface DiskFile {
  readonly path: string;
  /**
   * Writes all `parts` in order, from `position` on. When done, the system has the data. It is on
   * disk only if the file was opened with `dataSync`.
   */
  write(parts: readonly Uint8Array[], position: number, done: Done): void;
  /** Reads from `position` until `into` is full or the file ends. `done` gets the bytes read. */
  read(into: Uint8Array, position: number, done: BytesDone): void;
  /** All data written so far, and the size, is on disk when done (fdatasync). */
  sync(done: Done): void;
  truncate(size: number, done: Done): void;
  close(done: Done): void;
}

/** How to open a file. */
export interface OpenOptions {
  /** Create the file, which must not exist yet. If false, it must exist. */
  readonly create: boolean;
  readonly write: boolean;
  /** Each write returns only when it is on disk, and not only in the drive's cache. */
  readonly dataSync: boolean;
}

/** A file system. Paths are absolute, or relative to the working directory. */
export interface Disk {
  open(path: string, options: OpenOptions, done: ResultDone<DiskFile>): void;
  /** Gets the size of a file, bytes. */
  size(path: string, done: BytesDone): void;
  /** Names in a directory, sorted. */
  list(path: string, done: (error: DiskError | null, names: readonly string[]) => void): void;
  /** Makes a directory and its parents, mode 0700. */
  makeDirectory(path: string, done: Done): void;
  rename(from: string, to: string, done: Done): void;
  remove(path: string, done: Done): void;
  /** Free bytes on the disk of `path`. This is a hint, because it ignores quotas. */
  space(path: string, done: BytesDone): void;
  /** When done, names that were created, renamed or removed in the directory are on disk. */
  syncDirectory(path: string, done: Done): void;
}

/** Computes the CRC-32 of `bytes` as zlib does, continued from `seed`. The function is injected,
 * because this code must not import Node's modules.
 * @returns 0 … 2³²−1. */
export type Checksum = (bytes: Uint8Array, seed: number) => number;

/** The options that open an existing file for reading. */
export const readOnly: OpenOptions = { create: false, write: false, dataSync: false };

/** One asynchronous step of a sequence of disk operations. A step calls `done` only after it has
 * returned. */
export type Step = (done: Done) => void;

/** Runs steps one after the other, up to the first that fails. */
export function inSequence(steps: Iterable<Step>, done: Done): void {
  const iterator = steps[Symbol.iterator]();
  const next: Done = (error) => {
    const step: Step | undefined = error === null ? iterator.next().value : undefined;
    if (step === undefined) done(error);
    else step(next);
  };
  next(null);
}

/** Runs asynchronous tasks one at a time, in the order in which they were added. */
export class TaskQueue {
  /** The running task first, then the waiting tasks. */
  readonly #tasks: (() => void)[] = [];

  /** Runs `task` after all earlier tasks. Its result goes to `done`, after the next task has
   * started. */
  add<Result extends unknown[]>(
    task: (ended: (...result: Result) => void) => void,
    done?: (...result: Result) => void,
  ): void {
    const run = (): void => {
      task((...result) => {
        this.#tasks.shift();
        this.#tasks[0]?.();
        done?.(...result);
      });
    };
    if (this.#tasks.push(run) === 1) run();
  }
}

/** Makes one asynchronous step for each item, to be run by `inSequence`. */
export function stepsOf<T>(items: Iterable<T>, step: (item: T, done: Done) => void): Step[] {
  return Array.from(items, (item) => (done) => step(item, done));
}

/** Returns the asynchronous steps to run on an open file. */
export type FileSteps = (file: DiskFile) => Iterable<Step>;

/** Runs steps on a file, and closes it in any case. */
export function useAndClose(file: DiskFile, steps: FileSteps, done: Done): void {
  inSequence(steps(file), (error) => file.close((closeError) => done(error ?? closeError)));
}

/** Opens an existing file, runs steps on it, and closes it. Steps that write must also sync the
 * file. */
export function withFile(
  disk: Disk,
  { path, write }: { readonly path: string; readonly write: boolean },
  steps: FileSteps,
  done: Done,
): void {
  disk.open(path, { ...readOnly, write }, (error, file) => {
    if (file === null) done(error);
    else useAndClose(file, steps, done);
  });
}

/** Reads an open file of `size` bytes. */
export type FileReader<T> = (file: DiskFile, size: number, done: ResultDone<T>) => void;

/** Opens a file, passes it to `read`, and closes it. */
export function readFile<T>(
  disk: Disk,
  path: string,
  read: FileReader<T>,
  done: ResultDone<T>,
): void {
  disk.size(path, (sizeError, size) => {
    if (sizeError !== null) return done(sizeError, null);
    disk.open(path, readOnly, (openError, file) => {
      if (file === null) return done(openError, null);
      read(file, size, (error, result) => {
        file.close((closeError) => done(error ?? closeError, error || closeError ? null : result));
      });
    });
  });
}

/** Creates the error for a damaged part of a file. All such messages give file, offset and entries
 * in the same wording, so that one search of the logs finds them all. @param advice what to do, if
 * known */
export function damageError(damage: DamagedRange, advice = ''): DiskError {
  const { file, offset, entries, reason } = damage;
  const text = `${file}: damaged at byte ${offset}${entriesText(entries)} (${reason})`;
  return { code: 'DAMAGED', message: advice === '' ? text : `${text}; ${advice}`, damage };
}

/** Describes the lost log entries, as a suffix for an error message; empty if they are unknown. */
export function entriesText(entries: DamagedRange['entries']): string {
  if (entries === null) return '';
  const { first, last } = entries;
  return last === null ? `, entries from ${first} on` : `, entries ${first} … ${last}`;
}
