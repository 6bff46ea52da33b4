/**
 * Lets only one process use a data directory, even if two containers or machines mount it. Node has
 * no flock, and a process id proves nothing in another container. So the holder listens on a socket
 * in the directory. The kernel knows whether it runs, in any namespace, also after kill -9. If
 * other kernels may use the directory (NFS, SMB, virtiofs), or it does not support sockets, the
 * holder also renews a file. Other processes watch that file for several seconds before they take
 * the directory.
 *
 * `lock/` contains the holder's claim, which is two files: `ID.holder` and `ID.socket`. They are
 * created in another directory, which is then renamed to `lock`. That works only while `lock` is
 * missing or empty. Source: docs/adr/0008.
 */

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import {
  lstat,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rm,
  rmdir,
  stat,
  writeFile,
} from 'node:fs/promises';
import * as net from 'node:net';
import { hostname } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { QuorateError, unlessThrown } from '../../base/errors.ts';
import { isOutOfSpace } from '../disk/disk.ts';
import { checkSystem, isOfOneKernel, kernelId, withSocketPath } from '../disk/node-disk.ts';

/** A lock that is held until `release`, the end of a `using` block, or the end of the process. */
export interface DirectoryLock extends Disposable {
  /** Releases the directory. It is safe to call it twice. */
  release(): void;
}

/** Options of `lockDirectory`. */
export interface DirectoryLockOptions {
  /** Called when the lock is lost. Another process may use the directory, so stop writing.
   * @default no call */
  readonly lost?: (reason: string) => void;
  /** Called with a description of the present holder, before this process spends several seconds to
   * check whether that holder still runs. @default no call */
  readonly watching?: (holder: string) => void;
  /** Frees a few blocks. Called if the disk has no space for the lock, and no process holds
   * the directory. @default nothing is freed */
  readonly freeSpace?: () => Promise<void>;
  /** A holder counts as dead if it does not renew its file for this many milliseconds. File servers
   * and busy machines may pause for seconds. @default 8000 */
  readonly silenceMillisMax?: number;
}

/** The JSON in the file `ID.holder`, which describes the process that holds the lock. */
interface Holder {
  readonly pid: number;
  readonly host: string;
  /** Identifies the running kernel of the holder's machine (the boot id on Linux); null if
   * unknown. */
  readonly kernel: string | null;
  /** Whether the holder rewrites this file regularly to show that it is alive. It does so where
   * other processes may be unable to reach its socket, as on NFS. */
  readonly isRenewed: boolean;
  /** A counter that changes with each renewal of the file. Its length is fixed, so that the file
   * can be overwritten in place. */
  readonly keepalive: string;
}

const silenceMillisDefault = 8000;

/** How often a holder checks and renews its lock, milliseconds. */
const renewMillis = 1000;
const pollMillis = 250;

/** A staging directory of the lock that is this old was left by a crashed process, and is removed,
 * milliseconds. */
const abandonedMillis = 3_600_000;

/**
 * Locks an existing directory.
 * @throws QuorateError CONFLICT when another process holds it, in one line that names it; else
 * DISK_FAILED.
 */
export async function lockDirectory(
  directory: string,
  options: DirectoryLockOptions = {},
): Promise<DirectoryLock> {
  checkSystem();
  try {
    const claim = await takeClaim(directory, options).catch(async (error) => {
      const { freeSpace } = options;
      if (freeSpace === undefined || !isOutOfSpace(error)) throw error;
      // No file may be changed under a running server, so check for a holder first.
      rejectHeld(directory, await removeDead(new LockDirectory(directory, options)));
      await freeSpace();
      return await takeClaim(directory, options);
    });
    claim.hold(options.lost ?? (() => {}));
    await removeAbandoned(directory);
    return claim;
  } catch (error) {
    if (error instanceof QuorateError) throw error;
    const message = `cannot lock ${directory}: ${(error as Error).message}`;
    throw Object.assign(new QuorateError('DISK_FAILED', message), { cause: error });
  }
}

async function takeClaim(directory: string, options: DirectoryLockOptions): Promise<OwnClaim> {
  const claim = new OwnClaim(directory);
  try {
    await claim.make();
    rejectHeld(directory, await enterClaim(new LockDirectory(directory, options), claim.id));
    return claim;
  } catch (error) {
    claim.release();
    throw error;
  }
}

function rejectHeld(directory: string, holder: string | null): void {
  if (holder === null) return;
  throw new QuorateError('CONFLICT', `data directory ${directory} is in use by ${holder}`);
}

/** This process's claim on a directory: a holder file and a listening socket. */
class OwnClaim implements DirectoryLock {
  readonly id = randomBytes(8).toString('hex');
  readonly #directory: string;
  /** The directory with the claim's files: a staging directory at first, and `lock` once the claim
   * has succeeded. */
  #location: string;
  readonly #server = net.createServer((socket) => socket.destroy());
  #holder: Holder | null = null;
  #timer: NodeJS.Timeout | null = null;
  #watcher: fs.FSWatcher | null = null;
  #isClosed = false;

  constructor(directory: string) {
    this.#directory = directory;
    this.#location = stagingDirectory(directory, this.id);
  }

  /** Creates the claim's socket and holder file in a staging directory beside `lock`. */
  async make(): Promise<void> {
    await mkdir(this.#location, { mode: 0o700 });
    const hasSocket = await this.#listen();
    const kernel = await kernelId();
    const isProved = hasSocket && kernel !== null && (await isOfOneKernel(this.#directory));
    const who = { pid: process.pid, host: hostname(), kernel };
    this.#holder = { ...who, isRenewed: !isProved, keepalive: keepalive(0) };
    await writeFile(this.#path('holder'), JSON.stringify(this.#holder), { mode: 0o600 });
  }

  /** Starts to check and renew the claim periodically. The staging directory must have been renamed
   * to `lock`. */
  hold(lost: (reason: string) => void): void {
    this.#location = lockDirectoryOf(this.#directory);
    const scheduleCheck = (count: number): void => {
      this.#timer = setTimeout(() => {
        void this.#check(count, lost).then(() => this.#isClosed || scheduleCheck(count + 1));
      }, renewMillis).unref();
    };
    scheduleCheck(1);
    try {
      // Where the system supports watches, the holder notices at once that its claim was removed,
      // before another process reads the data directory.
      const watching = { persistent: false };
      this.#watcher = fs.watch(this.#location, watching, (event) => {
        if (event === 'rename') void this.#check(0, lost);
      });
      this.#watcher.on('error', () => {});
    } catch {
      // The system has run out of file watches. The periodic check still finds a lost lock.
    }
  }

  release(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#watcher?.close();
    // The socket is closed before its file is removed, or NFS would keep the file.
    this.#server.close();
    for (const remove of [
      () => fs.unlinkSync(this.#path('holder')),
      () => fs.unlinkSync(this.#path('socket')),
      () => fs.rmdirSync(this.#location),
    ]) {
      try {
        remove();
      } catch {
        // The file is already gone, or the disk is read-only. A leftover claim blocks nobody,
        // because no process listens on its socket.
      }
    }
  }

  [Symbol.dispose](): void {
    this.release();
  }

  /** Listens on the claim's socket.
   * @returns false if the file system does not support sockets. */
  #listen(): Promise<boolean> {
    return withSocketPath(this.#path('socket'), (path) => {
      return new Promise((resolve) => {
        // This handler stays registered, so that a later error, such as too many open files, does
        // not crash the process.
        this.#server.on('error', () => resolve(false));
        // The lock alone must not keep a process alive that has nothing else to do.
        // Without `exclusive`, the primary of `node:cluster` would hold the socket of its worker.
        this.#server.listen({ path, exclusive: true }, () => resolve(true)).unref();
      });
    });
  }

  /** Checks that the claim still exists. If `count` is above 0, also renews it where needed. */
  async #check(count: number, lost: (reason: string) => void): Promise<void> {
    const path = this.#path('holder');
    try {
      if (count > 0 && this.#holder?.isRenewed === true) {
        const file = await open(path, 'r+');
        const text = JSON.stringify({ ...this.#holder, keepalive: keepalive(count) });
        await file.write(text, 0).finally(() => file.close());
      } else await stat(path);
    } catch (error) {
      // Only a missing file means that the lock is lost. Other errors are transient, or will also
      // make the write-ahead log fail.
      if (this.#isClosed || !['ENOENT', 'ENOTDIR', 'ESTALE'].includes(codeOf(error))) return;
      this.release();
      lost(`${path} was deleted, so another process may use the data directory`);
    }
  }

  #path(part: Part): string {
    return pathOf(this.#location, this.id, part);
  }
}

/** Names of files that file systems and file managers create in any directory. */
const systemFiles = /^(?:\.(?:DS_Store|_|nfs|smb|fuse_hidden)|@eaDir$|Thumbs\.db$|desktop\.ini$)/;

function foreignFile(path: string): Error {
  return new Error(`${path} is not from Quorate: move it away, or use another directory`);
}

type Part = 'holder' | 'socket';

/** The subdirectory `lock` of a data directory, through which processes see each other's claims. */
class LockDirectory implements ClaimStore {
  readonly #directory: string;
  readonly #options: DirectoryLockOptions;

  constructor(directory: string, options: DirectoryLockOptions) {
    this.#directory = directory;
    this.#options = options;
  }

  async enter(claim: string): Promise<boolean> {
    try {
      await rename(stagingDirectory(this.#directory, claim), lockDirectoryOf(this.#directory));
      return true;
    } catch (error) {
      if (['ENOTEMPTY', 'EEXIST', 'ENOTDIR'].includes(codeOf(error))) return false;
      throw error;
    }
  }

  async list(): Promise<readonly string[]> {
    const lockDirectory = lockDirectoryOf(this.#directory);
    const found = await lstat(lockDirectory).catch(() => null);
    if (found?.isDirectory() === false) throw foreignFile(lockDirectory);
    const names = await readdir(lockDirectory).catch((error) => {
      if (codeOf(error) !== 'ENOENT') throw error;
      return [];
    });
    // Some file systems cannot rename onto a directory, even an empty one.
    if (names.length === 0) await rmdir(lockDirectory).catch(() => {});
    const isClaim = (name: string): boolean => /^[0-9a-f]{16}\.(holder|socket)$/.test(name);
    const foreign = names.find((name) => !isClaim(name) && !systemFiles.test(name));
    if (foreign !== undefined) throw foreignFile(`${lockDirectory}/${foreign}`);
    for (const name of names) {
      if (!isClaim(name)) await rm(`${lockDirectory}/${name}`, { recursive: true, force: true });
    }
    return [...new Set(names.filter(isClaim).map((name) => name.slice(0, 16)))];
  }

  async holder(claim: string): Promise<string | null> {
    const lockDirectory = lockDirectoryOf(this.#directory);
    const answer = await probeSocket(pathOf(lockDirectory, claim, 'socket'));
    const path = pathOf(lockDirectory, claim, 'holder');
    const text = await textOf(path);
    const holder = parse(text);
    const name = nameOf(holder);
    if (answer === 'alive') return name;
    // The holder file is gone, so the claim is being removed, by its owner or by a process that
    // found the owner dead.
    if (text === null) return null;
    const kernel = await kernelId();
    if (answer === 'dead' && kernel !== null && holder?.kernel === kernel) return null;
    if (holder?.isRenewed !== true) {
      // On a local file system, a claim without a live socket is dead. That includes a claim whose
      // holder file is empty after a power cut.
      if (await isOfOneKernel(this.#directory)) return null;
      if (holder !== null) return `${name}; if that has ended, remove ${lockDirectory}`;
    }
    this.#options.watching?.(name);
    return (await this.#isRenewed(path, text)) ? name : null;
  }

  async remove(claim: string): Promise<void> {
    const lockDirectory = lockDirectoryOf(this.#directory);
    // The holder file goes first. Left alone, it would look like the claim of a live process on a
    // file system without sockets.
    await rm(pathOf(lockDirectory, claim, 'holder'), { force: true });
    await rm(pathOf(lockDirectory, claim, 'socket'), { force: true });
  }

  /** Watches a file for `silenceMillisMax`. @returns whether its owner renews it. */
  async #isRenewed(path: string, before: string): Promise<boolean> {
    const { silenceMillisMax = silenceMillisDefault } = this.#options;
    for (let millis = 0; millis < silenceMillisMax; millis += pollMillis) {
      await pause(pollMillis);
      const now = await textOf(path);
      if (now !== before) return now !== null;
    }
    return false;
  }
}

/** Whether a process of this kernel listens on a socket. */
async function probeSocket(socketPath: string): Promise<'alive' | 'dead' | 'unknown'> {
  try {
    await withSocketPath(socketPath, (path) => {
      return new Promise<void>((connected, failed) => {
        const socket = net.connect({ path }, () => {
          socket.destroy();
          connected();
        });
        socket.on('error', failed);
      });
    });
    return 'alive';
  } catch (error) {
    if (codeOf(error) === 'ECONNREFUSED') return 'dead';
    // Errors other than a missing file, such as a full backlog or missing permissions, mean that
    // the socket may be in use.
    return codeOf(error) === 'ENOENT' ? 'unknown' : 'alive';
  }
}

async function removeAbandoned(directory: string): Promise<void> {
  const names = await readdir(directory).catch(() => []);
  for (const name of names.filter(isStaging)) {
    const path = `${directory}/${name}`;
    const since = await stat(path).catch(() => null);
    if (since === null || Date.now() - since.mtimeMs < abandonedMillis) continue;
    await rm(path, { recursive: true, force: true }).catch(() => {});
  }
}

const lockName = 'lock';
const stagingPrefix = '.lock-';

/** Whether a file in a data directory belongs to its lock. */
export function isOfLock(name: string): boolean {
  return name === lockName || isStaging(name);
}

function isStaging(name: string): boolean {
  return name.startsWith(stagingPrefix) && /^[0-9a-f]{16}$/.test(name.slice(stagingPrefix.length));
}

function stagingDirectory(directory: string, claim: string): string {
  return `${directory}/${stagingPrefix}${claim}`;
}

function lockDirectoryOf(directory: string): string {
  return `${directory}/${lockName}`;
}

function pathOf(directory: string, claim: string, part: Part): string {
  return `${directory}/${claim}.${part}`;
}

function keepalive(count: number): string {
  return String(count).padStart(12, '0');
}

/** Reads a file. Returns null if it does not exist. */
async function textOf(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'ESTALE'].includes(codeOf(error))) return null;
    throw error;
  }
}

function parse(text: string | null): Holder | null {
  return unlessThrown(() => JSON.parse(text ?? 'null') as Holder | null);
}

function nameOf(holder: Holder | null): string {
  if (holder === null) return 'another process';
  const where = holder.host === hostname() ? '' : ` on ${holder.host}`;
  return `process ${holder.pid}${where}`;
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? '';
}

/** The operations on the `lock` directory that the locking algorithm needs. A claim is the files by
 * which one process holds the lock. */
export interface ClaimStore {
  /** Atomically installs a claim, if the lock has no claim yet.
   * @returns false if there already is a claim. */
  enter(claim: string): Promise<boolean>;
  /** The ids of the claims in the lock directory. There is at most one claim, and some of its files
   * may be missing. */
  list(): Promise<readonly string[]>;
  /** Describes the process that owns this claim; null if that process has ended. */
  holder(claim: string): Promise<string | null>;
  /** Removes a claim, if it still exists. */
  remove(claim: string): Promise<void>;
}

/**
 * Takes the lock by installing a claim. That is one atomic step, and works only while no other
 * claim is installed. A claim is removed by its own name, after its owner has ended. So if two
 * processes find the same dead claim, neither can remove the new claim of the other, and at most
 * one running owner has its claim there.
 * @returns null, or the process that holds the directory.
 */
export async function enterClaim(lockDirectory: ClaimStore, claim: string): Promise<string | null> {
  while (!(await lockDirectory.enter(claim))) {
    const holder = await removeDead(lockDirectory);
    if (holder !== null) return holder;
  }
  return null;
}

/** Removes the claims whose owners have ended. @returns null, or the process that still runs. */
async function removeDead(lockDirectory: ClaimStore): Promise<string | null> {
  for (const other of await lockDirectory.list()) {
    const holder = await lockDirectory.holder(other);
    if (holder !== null) return holder;
    await lockDirectory.remove(other);
  }
  return null;
}
