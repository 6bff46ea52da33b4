/**
 * The files in a store's directory. The rows are in `N.mdb`, with the highest N. A new file is
 * written as `new.mdb`, and gets the next number when it is complete and on disk. So a crash at any
 * time leaves a complete store. Beside each file is LMDB's table of readers, `….mdb-lock`.
 *
 * Only the writing process may open that table. The addon loses its lock on it when a second thread
 * opens the file, and another process would then reset the table while it is in use.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { LmdbFile, lockFileBytes } from './lmdb-file.js';
import { checkBeforeOpening } from './lmdb-pages.js';
import { initializeRecords } from './record-writer.js';

/** Address space that a file may fill before LMDB maps it a second time. It costs no memory. */
const mapBytesUsual = 64 * 2 ** 30;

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

/** The most that a file may grow to: unlimited, unless the process's address space is limited.
 * LMDB crashes if it cannot enlarge its map. Half of the rest is left to the heap and to a copy. */
export function fileBytesMax(): number {
  if (process.platform !== 'linux') return Number.POSITIVE_INFINITY;
  const limit = /^Max address space +(\d+)/m.exec(fs.readFileSync('/proc/self/limits', 'latin1'));
  const used = /^VmSize:\s+(\d+)/m.exec(fs.readFileSync('/proc/self/status', 'latin1'));
  if (limit === null || used === null) return Number.POSITIVE_INFINITY;
  return Math.floor((Number(limit[1]) - Number(used[1]) * 1024) / 3 / 2 ** 20) * 2 ** 20;
}

/** Opens a file for writing, and creates it if it is missing. */
export function openToWrite(path: string, bytesMax: number): LmdbFile {
  prepareLock(path);
  const size = fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  const isLimited = Number.isFinite(bytesMax);
  const mapBytes = isLimited ? bytesMax : Math.max(mapBytesUsual, 4 * size);
  return new LmdbFile(path, { mode: 'write', mapBytes });
}

/** LMDB would map a sparse file, and a full disk would then end the process with SIGBUS. */
function prepareLock(path: string): void {
  if (fs.statSync(`${path}-lock`, { throwIfNoEntry: false })?.size === lockFileBytes) return;
  fs.writeFileSync(`${path}-lock`, new Uint8Array(lockFileBytes), { mode: 0o600 });
}

/** Opens a file that nobody writes, without changing its directory. */
export function openToRead(path: string): LmdbFile {
  checkBeforeOpening(path);
  let temporary: string | undefined;
  try {
    // Under another name the file gets a table of its own.
    temporary = fs.mkdtempSync(join(tmpdir(), 'quorate-store-'));
    const link = join(temporary, basename(path));
    fs.symlinkSync(resolve(path), link);
    prepareLock(link);
    return new LmdbFile(path, { mode: 'read', mapBytes: 1, link });
  } catch {
    // This needs no temporary directory, but the addon prints a warning.
    return new LmdbFile(path, { mode: 'unlocked', mapBytes: 1 });
  } finally {
    if (temporary !== undefined) fs.rmSync(temporary, { recursive: true, force: true });
  }
}

/** Creates an empty store as `new.mdb`. */
export function createNewFile(directory: string, bytesMax: number): LmdbFile {
  const path = join(directory, 'new.mdb');
  removeFile(path);
  let file: LmdbFile | undefined;
  try {
    // The addon's own report of a full disk is unreliable while it creates a file.
    fs.writeFileSync(path, new Uint8Array(2 * lockFileBytes), { mode: 0o600 });
    fs.truncateSync(path);
    file = openToWrite(path, bytesMax);
    initializeRecords(file);
    return file;
  } catch (error) {
    file?.close();
    removeFile(path);
    throw error;
  }
}

/** Closes a new file, whose last transaction is on disk, and makes it the current one.
 * @returns its path */
export function publish(file: LmdbFile): string {
  const directory = dirname(file.path);
  // First, because the listing needs a free file descriptor.
  file.close();
  const path = join(directory, `${numberOf(currentFile(directory) ?? '0') + 1}.mdb`);
  fs.renameSync(`${file.path}-lock`, `${path}-lock`);
  fs.renameSync(file.path, path);
  syncDirectory(directory);
  return path;
}

/** Removes a file and its table of readers. */
export function removeFile(path: string): void {
  for (const each of [path, `${path}-lock`]) fs.rmSync(each, { force: true });
}

/** Brings the names in a directory to the disk. Windows does that by itself. */
export function syncDirectory(directory: string): void {
  if (process.platform === 'win32') return;
  const descriptor = fs.openSync(directory, 'r');
  try {
    fs.fsyncSync(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}
