/**
 * Lets only one process use a data directory, even if two containers or machines mount it. Node has
 * no flock, and a process id proves nothing in another container. So the holder listens on a socket
 * in the directory. The kernel knows whether it runs, in any namespace, also after kill -9. If
 * other kernels may use the directory (NFS, SMB, virtiofs), or it does not support sockets, the
 * holder also renews a file. Other processes watch it for several seconds before they take the
 * directory.
 *
 * `lock/` contains the claim, which is two files: `ID.holder` and `ID.socket`. They are created in
 * another directory, which is then renamed to `lock`. That works only while `lock` is missing or
 * empty. Source: docs/adr/0008.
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
  statfs,
  writeFile,
} from 'node:fs/promises';
import * as net from 'node:net';
import { hostname } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { QuorateError } from '../../base/errors.js';
import { isOutOfSpace } from '../disk/disk.js';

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
  /** Called before a check of several seconds whether the holder still runs. @default no call */
  readonly watching?: (holder: string) => void;
  /** A file that may be deleted if the disk has no space for the lock, and no process holds the
   * directory. @default none */
  readonly reserve?: string;
  /** A holder that does not renew its file for this time has ended, milliseconds. File servers and
   * busy machines may pause for seconds. @default 8000 */
  readonly silenceMillisMax?: number;
}

/** Contents of `ID.holder`. */
interface Holder {
  readonly pid: number;
  readonly host: string;
  /** The kernel that it runs on; null if unknown. */
  readonly kernel: string | null;
  /** Whether the holder renews this file, because its socket is not proof enough. */
  readonly isRenewed: boolean;
  /** Changes with each renewal, but keeps its length. */
  readonly keepalive: string;
}

const silenceMillisDefault = 8000;

/** How often a holder checks and renews its lock, milliseconds. */
const renewMillis = 1000;
const pollMillis = 250;

/** Longest socket path that all systems support, bytes. Node truncates longer ones. */
const socketPathBytesMax = 100;

/** File systems that only one kernel writes to, by their type in statfs: ext, XFS, Btrfs, tmpfs,
 * overlay, ZFS, F2FS, bcachefs. */
const oneKernelTypes = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630, 0x2fc12fc1, 0xf2f52010, 0xca451a4e,
]);

/** A claim that is not in its place after this time is abandoned, milliseconds. */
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
  try {
    const claim = await takeClaim(directory, options).catch(async (error) => {
      const { reserve } = options;
      if (reserve === undefined || !isOutOfSpace(error)) throw error;
      // The reserve of a running server must stay.
      rejectHeld(directory, await removeDead(new LockDirectory(directory, options)));
      await rm(reserve, { force: true });
      return await takeClaim(directory, options);
    });
    claim.hold(options.lost ?? (() => {}));
    await removeAbandoned(directory);
    return claim;
  } catch (error) {
    if (error instanceof QuorateError) throw error;
    throw new QuorateError('DISK_FAILED', `cannot lock ${directory}: ${(error as Error).message}`);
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

/** The claim of this process. */
class OwnClaim implements DirectoryLock {
  readonly id = randomBytes(8).toString('hex');
  readonly #directory: string;
  /** Its directory: first one beside `lock`, then `lock`. */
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

  /** Creates the complete claim beside its place. */
  async make(): Promise<void> {
    await mkdir(this.#location, { mode: 0o700 });
    const hasSocket = await this.#listen();
    const kernel = await kernelId();
    const isProved = hasSocket && kernel !== null && (await isOfOneKernel(this.#directory));
    const who = { pid: process.pid, host: hostname(), kernel };
    this.#holder = { ...who, isRenewed: !isProved, keepalive: keepalive(0) };
    await writeFile(this.#path('holder'), JSON.stringify(this.#holder), { mode: 0o600 });
  }

  /** Checks and renews the claim from now on. It must be in its place. */
  hold(lost: (reason: string) => void): void {
    this.#location = lockDirectoryOf(this.#directory);
    const scheduleCheck = (count: number): void => {
      this.#timer = setTimeout(() => {
        void this.#check(count, lost).then(() => this.#isClosed || scheduleCheck(count + 1));
      }, renewMillis).unref();
    };
    scheduleCheck(1);
    try {
      // Where supported, this reports a removal before another process reads the directory.
      const watching = { persistent: false };
      this.#watcher = fs.watch(this.#location, watching, (event) => {
        if (event === 'rename') void this.#check(0, lost);
      });
      this.#watcher.on('error', () => {});
    } catch {
      // The system has no more watches to give: the looks are enough.
    }
  }

  release(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#watcher?.close();
    // This comes first, or NFS would keep the file of the open socket.
    this.#server.close();
    for (const remove of [
      () => fs.unlinkSync(this.#path('holder')),
      () => fs.unlinkSync(this.#path('socket')),
      () => fs.rmdirSync(this.#location),
    ]) {
      try {
        remove();
      } catch {
        // It is gone, or the disk takes no changes: nobody listens, so it is in nobody's way.
      }
    }
  }

  [Symbol.dispose](): void {
    this.release();
  }

  /** @returns false if the file system does not support sockets. */
  #listen(): Promise<boolean> {
    return withSocketPath(this.#path('socket'), (path) => {
      return new Promise((resolve) => {
        // Stays registered, so that later errors, such as too many open files, are ignored.
        this.#server.on('error', () => resolve(false));
        // The lock alone must not keep a process alive that has nothing else to do.
        this.#server.listen({ path }, () => resolve(true)).unref();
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
      // Other errors pass, or the log has them too.
      if (this.#isClosed || !['ENOENT', 'ENOTDIR', 'ESTALE'].includes(codeOf(error))) return;
      this.release();
      lost(`${path} was deleted, so another process may use the data directory`);
    }
  }

  #path(part: Part): string {
    return pathOf(this.#location, this.id, part);
  }
}

/** What file systems and file managers leave in any directory. */
const systemFiles = /^(?:\.(?:DS_Store|_|nfs|smb|fuse_hidden)|@eaDir$|Thumbs\.db$|desktop\.ini$)/;

function foreignFile(path: string): Error {
  return new Error(`${path} is not from Quorate: move it away, or use another directory`);
}

type Part = 'holder' | 'socket';

/** The directory `lock` of a directory, which all processes see. */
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
    // Its owner, or a process that found it dead, is removing it.
    if (text === null) return null;
    const kernel = await kernelId();
    if (answer === 'dead' && kernel !== null && holder?.kernel === kernel) return null;
    if (holder?.isRenewed !== true) {
      // After a power cut the file may be empty.
      if (await isOfOneKernel(this.#directory)) return null;
      if (holder !== null) return `${name}; if that has ended, remove ${lockDirectory}`;
    }
    this.#options.watching?.(name);
    return (await this.#isRenewed(path, text)) ? name : null;
  }

  async remove(claim: string): Promise<void> {
    const lockDirectory = lockDirectoryOf(this.#directory);
    // In this order, because a holder file alone would look like a claim without a socket.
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
    // Others, such as a full queue or missing permissions, mean that the socket is in use.
    return codeOf(error) === 'ENOENT' ? 'unknown' : 'alive';
  }
}

/** Calls `use` with a path of the socket that is short enough. */
async function withSocketPath<T>(path: string, use: (path: string) => Promise<T>): Promise<T> {
  if (Buffer.byteLength(path) <= socketPathBytesMax) return await use(path);
  const slash = path.lastIndexOf('/');
  const directory = await open(path.slice(0, slash), 'r');
  try {
    return await use(`/proc/self/fd/${directory.fd}${path.slice(slash)}`);
  } finally {
    await directory.close();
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

/** Identifies the running kernel. On Linux, the id changes with each boot. */
async function kernelId(): Promise<string | null> {
  if (process.platform !== 'linux') return `${process.platform} ${hostname()}`;
  return await textOf('/proc/sys/kernel/random/boot_id');
}

async function isOfOneKernel(directory: string): Promise<boolean> {
  const { type } = await statfs(directory);
  return oneKernelTypes.has(type);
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
  try {
    return JSON.parse(text ?? 'null') as Holder | null;
  } catch {
    return null;
  }
}

function nameOf(holder: Holder | null): string {
  if (holder === null) return 'another process';
  const where = holder.host === hostname() ? '' : ` on ${holder.host}`;
  return `process ${holder.pid}${where}`;
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? '';
}

/** Where the claims of one directory are kept. */
export interface ClaimStore {
  /** Puts a claim in, if there is none. @returns false if there is one. */
  enter(claim: string): Promise<boolean>;
  /** Ids of the claims in the place: at most one, which may be incomplete. */
  list(): Promise<readonly string[]>;
  /** The process that holds the directory by this claim; null if it has ended. */
  holder(claim: string): Promise<string | null>;
  /** Removes a claim, if it still exists. */
  remove(claim: string): Promise<void>;
}

/**
 * Puts a claim in its place. This works only while there is none, in one atomic step. A claim is
 * removed by its own name, after its owner has ended. So if two processes find the same dead claim,
 * neither can remove the new claim of the other, and at most one running owner has its claim there.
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
