/**
 * Creates and opens segment files. New files are filled with zeros, and synced with their names.
 * The log then writes into existing space, so a data-sync write changes neither size nor extents.
 * On the reference machine one O_DSYNC write of 512 bytes took 117–139 µs into zero-filled space
 * and 150–162 µs when the file grew. write + fdatasync took 111–211 µs, with one more call each.
 */

import {
  type Disk,
  type DiskError,
  type DiskFile,
  type Done,
  type FileReader,
  type FileSteps,
  inSequence,
  isOutOfSpace,
  type ResultDone,
  readFile,
  readOnly,
  type Step,
  useAndClose,
  withFile,
} from '../disk/disk.ts';
import { segmentName } from './segment-header.ts';

/** A file is synced after every so many bytes, so that other writes can run in between. */
const syncBytes = 1024 * 1024;

/** The smallest part in which zeros are written, bytes. Linux caches a part as one large page, and
 * each later write into that page takes longer the larger the page is. */
const partBytesMin = 128 * 1024;

const zeros = new Uint8Array(syncBytes);

/** Suffix of a file that does not have its final name yet. Such files are removed at opening. */
export const temporarySuffix = '.tmp';

/** Path of a segment. */
export function segmentPath(directory: string, segmentId: number): string {
  return `${directory}/${segmentName(segmentId)}`;
}

/** Opens a segment for the log to write to. */
export function openSegment(
  disk: Disk,
  directory: string,
  segmentId: number,
  done: ResultDone<DiskFile>,
): void {
  const path = segmentPath(directory, segmentId);
  disk.open(path, { create: false, write: true, dataSync: true }, done);
}

/** Reads a whole file. */
export function readWhole(
  disk: Disk,
  path: string,
  done: (error: DiskError | null, bytes: Uint8Array) => void,
): void {
  const read: FileReader<Uint8Array> = (file, size, ended) => {
    const bytes = new Uint8Array(size + 1);
    file.read(bytes, 0, (error, count) =>
      ended(error, count > size ? null : bytes.subarray(0, count)),
    );
  };
  readFile(disk, path, read, (error, bytes) => {
    // The file was replaced by a longer one after its size was read.
    if (error === null && bytes === null) readWhole(disk, path, done);
    else done(error, bytes ?? new Uint8Array(0));
  });
}

/** A file to create. */
export interface WholeFile {
  readonly directory: string;
  readonly name: string;
  readonly content: Uint8Array;
  /** Length of the file, bytes. Zeros fill it up after the content. */
  readonly bytes: number;
  /** The size of the log's latest write, bytes. Each part of the file takes a turn of the event
   * loop, so parts must be larger than such writes, or the log would wait for its next segment.
   * @default 0 */
  readonly writeBytes?: () => number;
}

/**
 * Creates a file: temporary name, sync, rename, directory sync. When done, all of it is on disk
 * under its name. An existing file of that name stays unchanged until the rename.
 */
export function writeWhole(disk: Disk, whole: WholeFile, done: Done): void {
  createFile(disk, whole, (file) => fill(file, whole), done);
}

/** Like `writeWhole`, but `steps` write the content, and sync it. */
export function createFile(disk: Disk, name: FileName, steps: FileSteps, done: Done): void {
  openTemporary(disk, name, (openError, file) => {
    if (file === null) return done(openError);
    useAndClose(file, steps, (error) => {
      if (error === null) giveName(disk, file.path, name, done);
      // On a full disk, half a file would only take space from others.
      else if (isOutOfSpace(error)) disk.remove(file.path, () => done(error));
      else done(error);
    });
  });
}

/**
 * Like `writeWhole` for a file of zeros, but overwrites the file at `from`, and so needs no new
 * space. The old bytes stay under a temporary name until the zeros are on disk: after a crash they
 * could otherwise pass for batches of the new segment.
 */
export function recycleFile(
  disk: Disk,
  from: string,
  target: Omit<WholeFile, 'content'>,
  done: Done,
): void {
  const path = `${target.directory}/${target.name}${temporarySuffix}`;
  const overwrite: FileSteps = (file) => [
    (next) => file.truncate(target.bytes, next),
    ...fill(file, { ...target, content: new Uint8Array(0) }),
  ];
  const steps: Step[] = [
    (next) => disk.rename(from, path, next),
    (next) => withFile(disk, { path, write: true }, overwrite, next),
    (next) => giveName(disk, path, target, next),
  ];
  inSequence(steps, (error) =>
    error === null ? done(null) : disk.remove(path, () => done(error)),
  );
}

/** A file by its directory and name. */
export type FileName = Pick<WholeFile, 'directory' | 'name'>;

/** Creates a file under its temporary name. First removes any file of that name that a crash has
 * left. */
export function openTemporary(
  disk: Disk,
  { directory, name }: FileName,
  done: ResultDone<DiskFile>,
): void {
  const temporary = `${directory}/${name}${temporarySuffix}`;
  disk.remove(temporary, (error) => {
    if (error !== null && error.code !== 'ENOENT') return done(error, null);
    disk.open(temporary, { create: true, write: true, dataSync: false }, done);
  });
}

/** Renames the file at `from`, which is whole and on disk, to its final name, durably. */
export function giveName(
  disk: Disk,
  from: string,
  { directory, name }: FileName,
  done: Done,
): void {
  disk.rename(from, `${directory}/${name}`, (error) => {
    if (error !== null) done(error);
    else disk.syncDirectory(directory, done);
  });
}

/**
 * Writes `content` and zeros up to `bytes`, and syncs each MiB before the next. Syncing tens of
 * MiB of dirty pages at once delayed the log's own writes by 130–190 ms on the reference machine.
 */
function* fill(file: DiskFile, { content, bytes, writeBytes }: WholeFile): Generator<Step> {
  const end = Math.max(bytes, content.length);
  for (let at = 0; at < end;) {
    const rest = at < content.length ? content.subarray(at) : zeros.subarray(0, bytes - at);
    const wanted = partBytesMin * (1 + Math.floor((4 * (writeBytes?.() ?? 0)) / partBytesMin));
    const part = rest.subarray(0, Math.min(wanted, syncBytes - (at % syncBytes)));
    const position = at;
    yield (next) => file.write([part], position, next);
    at += part.length;
    if (at === end || at % syncBytes === 0) yield (next) => file.sync(next);
  }
}

/** Maximum number of files kept open for reading. */
const openFilesMax = 16;

interface OpenFile {
  readonly file: DiskFile;
  /** The number of reads of this file that are in progress. */
  users: number;
  /** Whether the file stays open for later reads. False if two reads have opened the same segment
   * at once and this is the second file, or if the segment may have been removed. The last read
   * closes such a file. */
  isPooled: boolean;
}

/**
 * Reads from segments by id. Some files stay open for the next read. The least recently used file
 * is closed first, but never during a read.
 */
export class SegmentPool {
  readonly #disk: Disk;
  readonly #directory: string;
  /** The open files by segment id, the least recently used first. A Map keeps the order of
   * insertion. */
  readonly #openFiles = new Map<number, OpenFile>();
  /** Counts the calls of `forget`. If the count changes while a file is being opened, that segment
   * may have been removed, so the file is not kept open. */
  #removals = 0;
  #isClosed = false;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  /** Fills `into` from `position` of a segment. Reaching the end of the file is an error. */
  read(segmentId: number, into: Uint8Array, position: number, done: Done): void {
    const open = this.#openFiles.get(segmentId);
    if (open !== undefined) {
      this.#openFiles.delete(segmentId);
      this.#openFiles.set(segmentId, open);
      return this.#readFrom(open, into, position, done);
    }
    const path = segmentPath(this.#directory, segmentId);
    const removals = this.#removals;
    this.#disk.open(path, readOnly, (error, file) => {
      if (file === null) return done(error);
      const isPooled = !this.#openFiles.has(segmentId) && removals === this.#removals;
      const opened: OpenFile = { file, users: 0, isPooled };
      if (opened.isPooled) this.#openFiles.set(segmentId, opened);
      this.#readFrom(opened, into, position, done);
    });
  }

  /** Closes a segment that is about to be removed. Its space is freed only when no file is open. */
  forget(segmentId: number): void {
    this.#removals += 1;
    const open = this.#openFiles.get(segmentId);
    if (open === undefined) return;
    this.#openFiles.delete(segmentId);
    open.isPooled = false;
    if (open.users === 0) open.file.close(() => {});
  }

  /** Closes the files without reads in progress. The others close after their last read. */
  close(): void {
    this.#isClosed = true;
    this.#evict();
  }

  #readFrom(open: OpenFile, into: Uint8Array, position: number, done: Done): void {
    open.users++;
    open.file.read(into, position, (error, count) => {
      open.users--;
      if (!open.isPooled && open.users === 0) open.file.close(() => {});
      this.#evict();
      if (error === null && count < into.length) {
        const message = `${open.file.path}: ends at byte ${position + count}`;
        return done({ code: 'DAMAGED', message });
      }
      done(error);
    });
  }

  #evict(): void {
    const keep = this.#isClosed ? 0 : openFilesMax;
    for (const [segmentId, open] of this.#openFiles) {
      if (this.#openFiles.size <= keep) return;
      if (open.users > 0) continue;
      this.#openFiles.delete(segmentId);
      // Files are only read: a failing close loses nothing.
      open.file.close(() => {});
    }
  }
}
