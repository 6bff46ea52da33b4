/**
 * The files in a store's directory. The rows are in `N.mdb`, with the highest N. A new file is
 * written as `new.mdb`, and gets the next number when it is complete and on disk. So a crash at any
 * time leaves a complete store.
 *
 * LMDB maps its table of readers, `….mdb-lock`, and writes to that table even to read. On a full
 * copy-on-write file system, such as btrfs, such a write ends the process with SIGBUS. So a file is
 * opened by a symbolic link in a directory in memory, and its table is beside the link. Only where
 * there is no such directory is the table beside the file.
 *
 * Only the writing process may open that table. The addon loses its lock on the table when a second
 * thread opens the file, and another process would then reset the table while it is in use.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { syncNow } from '../disk/syncs.ts';
import { LmdbFile, lockFileBytes } from './lmdb-file.ts';
import { checkBeforeOpening } from './lmdb-pages.ts';
import { initializeRecords } from './record-writer.ts';

/** Address space that a file may fill before LMDB maps it a second time. It costs no memory. */
const mapBytesUsual = 64 * 2 ** 30;

/** A file system in memory that Linux has, also in containers. */
const memoryDirectory = '/dev/shm';

/** The file that holds the rows; null: the directory has no store. */
export function currentFile(directory: string): string | null {
  const names = fs.existsSync(directory) ? fs.readdirSync(directory) : [];
  const numbers = names.filter((name) => /^\d+\.mdb$/.test(name)).map(numberOf);
  return numbers.length === 0 ? null : join(directory, `${Math.max(...numbers)}.mdb`);
}

function numberOf(path: string): number {
  return Number.parseInt(basename(path), 10);
}

/** Removes what a crash has left beside the current file. */
export function removeLeftovers(directory: string): void {
  const current = currentFile(directory);
  for (const name of fs.readdirSync(directory)) {
    const path = join(directory, name);
    const isCurrent = path === current || path === `${current}-lock`;
    if (/\.mdb(?:-lock)?$/.test(name) && !isCurrent) fs.rmSync(path, { force: true });
  }
}

/** The largest size that the store's file may reach, bytes: unlimited, unless the process's address
 * space is limited. LMDB crashes if it cannot enlarge its map. The file gets a third of the free
 * address space, which leaves room for the heap and for a copy of the file. */
export function fileBytesMax(): number {
  const limit = processLimit('address space');
  if (!Number.isFinite(limit)) return limit;
  const used = /^VmSize:\s+(\d+)/m.exec(fs.readFileSync('/proc/self/status', 'latin1'));
  if (used === null) return Number.POSITIVE_INFINITY;
  return Math.floor((limit - Number(used[1]) * 1024) / 3 / 2 ** 20) * 2 ** 20;
}

/** The most data that a store can hold within the limits of this process (`ulimit -v` and `-f`).
 * That is a fifth of the largest file: rows may take twice their size in pages, one write may copy
 * all these pages, and the write adds new pages too. */
export function storeCapacityBytes(): number {
  return Math.floor(Math.min(fileBytesMax(), processLimit('file size')) / 5);
}

/** A limit of this process, bytes. */
function processLimit(name: 'address space' | 'file size'): number {
  if (process.platform !== 'linux') return Number.POSITIVE_INFINITY;
  const limits = fs.readFileSync('/proc/self/limits', 'latin1');
  return Number(
    new RegExp(`^Max ${name} +(\\d+)`, 'm').exec(limits)?.[1] ?? Number.POSITIVE_INFINITY,
  );
}

/** Opens an existing file for writing. Another thread must open it through the same symbolic link
 * (`link` of the result), if there is a link. Call `removeLink` once all threads have opened the
 * file. */
export function openToWrite(path: string, bytesMax: number): LmdbFile {
  const isLimited = Number.isFinite(bytesMax);
  const mapBytes = isLimited ? bytesMax : Math.max(mapBytesUsual, 4 * fs.statSync(path).size);
  const link = createLink(path, memoryDirectory);
  if (link === undefined) prepareLock(path);
  try {
    return new LmdbFile(path, { mode: 'write', mapBytes, link });
  } catch (error) {
    removeLink(link);
    throw error;
  }
}

/** Writes LMDB's lock file in full. LMDB itself would create and map a sparse file, and a full disk
 * would then end the process with SIGBUS. */
function prepareLock(path: string): void {
  if (fs.statSync(`${path}-lock`, { throwIfNoEntry: false })?.size === lockFileBytes) return;
  fs.writeFileSync(`${path}-lock`, new Uint8Array(lockFileBytes), { mode: 0o600 });
}

/** Creates a symbolic link to a store's file, with a new LMDB lock file beside the link, in a new
 * directory in `parent`.
 * @returns undefined if `parent` is missing, read-only or full */
function createLink(path: string, parent: string): string | undefined {
  let link: string | undefined;
  try {
    link = join(fs.mkdtempSync(join(parent, 'quorate-store-')), basename(path));
    fs.symlinkSync(resolve(path), link);
    prepareLock(link);
    return link;
  } catch {
    removeLink(link);
    return undefined;
  }
}

/** Removes the directory with a symbolic link and its LMDB lock file, so that a crash leaves
 * nothing behind. Threads that have opened the store keep their mapping of the lock file. */
export function removeLink(link: string | undefined): void {
  if (link !== undefined) fs.rmSync(dirname(link), { recursive: true, force: true });
}

/** Opens a file that nobody writes, without changing its directory. */
export function openToRead(path: string): LmdbFile {
  checkBeforeOpening(path);
  const link = createLink(path, memoryDirectory) ?? createLink(path, tmpdir());
  try {
    // The `unlocked` mode is only the fallback, because the addon prints a warning in that mode.
    return new LmdbFile(path, {
      mode: link === undefined ? 'unlocked' : 'read',
      mapBytes: 1,
      link,
    });
  } finally {
    removeLink(link);
  }
}

/** Creates an empty store as `new.mdb`. */
export function createNewFile(directory: string, bytesMax: number): LmdbFile {
  const path = join(directory, 'new.mdb');
  removeFile(path);
  let file: LmdbFile | undefined;
  try {
    // Write and discard some bytes, to detect a full disk here. The addon does not report a full
    // disk reliably while it creates a file.
    fs.writeFileSync(path, new Uint8Array(2 * lockFileBytes), { mode: 0o600 });
    fs.truncateSync(path);
    file = openToWrite(path, bytesMax);
    removeLink(file.link);
    initializeRecords(file);
    return file;
  } catch (error) {
    file?.close();
    removeFile(path);
    throw error;
  }
}

/** Closes a new file, whose last transaction is on disk, and renames it to be the store's current
 * file.
 * @returns its path */
export function publish(file: LmdbFile): string {
  const directory = dirname(file.path);
  // The file is closed first, because listing the directory needs a free file descriptor.
  file.close();
  const path = nextFile(directory);
  if (file.link === undefined) fs.renameSync(`${file.path}-lock`, `${path}-lock`);
  fs.renameSync(file.path, path);
  syncDirectory(directory);
  return path;
}

/** Makes a verified file from another server the current file of a store that is closed. The rename
 * is the single step that switches. The next opening removes the old file. */
export function adoptFile(path: string, directory: string): void {
  fs.renameSync(path, nextFile(directory));
  syncDirectory(directory);
  // If a power cut brought the old name back, the file would be adopted again after it has changed.
  syncDirectory(dirname(path));
}

function nextFile(directory: string): string {
  return join(directory, `${numberOf(currentFile(directory) ?? '0') + 1}.mdb`);
}

/** Removes a file of the store and its LMDB lock file. */
export function removeFile(path: string): void {
  for (const each of [path, `${path}-lock`]) fs.rmSync(each, { force: true });
}

/** Syncs a directory, so that the names in it are on disk. */
export function syncDirectory(directory: string): void {
  using closing = new DisposableStack();
  const descriptor = closing.adopt(fs.openSync(directory, 'r'), fs.closeSync);
  syncNow(descriptor);
}
