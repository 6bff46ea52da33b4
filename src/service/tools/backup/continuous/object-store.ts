/**
 * The interface to the object store that receives backups, and its implementation for a local
 * directory. Names of objects are paths with `/`.
 *
 * Invariant: an object is either complete and durable, or it does not exist.
 */

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs/promises';
import * as path from 'node:path';
import type { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { sync as syncDescriptor } from '../../../../core/storage/disk/syncs.ts';

/** Matches the suffix that the name of an object has until its upload is complete. */
export const temporaryPattern = /\.[0-9a-f]+\.tmp$/;

/** What `RetryingStore` gives to an upload. */
export interface UploadControl {
  /** Aborted when the upload has been given up. It must then not replace a later upload. */
  readonly signal: AbortSignal;
  /** Makes one of the upload's requests, with retries. */
  readonly repeat: <T>(request: () => Promise<T>) => Promise<T>;
}

/** A bucket of S3 with a prefix, or a directory. Its methods reject with the system's errors, and
 * may hang. So only `RetryingStore` calls them. */
export interface ObjectStore {
  /** Yields the names in a folder that sort after `after`, in order and without the folder's path.
   * The names of subfolders end with `/`.
   * @param folder empty, or a path that ends with `/` */
  list(folder: string, after: string): AsyncIterable<string>;
  /** Opens an object for reading; null if there is no such object.
   * @param from the offset of the first byte @default 0 */
  get(name: string, from?: number): Promise<Readable | null>;
  put(name: string, body: Readable, control: UploadControl): Promise<void>;
  /** Writes an object unless it exists. Some stores ignore that condition: see write-once.ts.
   * @returns whether it was written; null if the store refuses such writes */
  create(name: string, body: string): Promise<boolean | null>;
  /** Deletes an object. Succeeds also if there is no such object. */
  delete(name: string): Promise<void>;
  /** Makes the next call read the credentials and the other settings anew. */
  renew?(): void;
}

/** The errors of file systems that lack an operation, as SMB, exFAT and many of FUSE do. */
const unsupported = ['ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EPERM', 'EINVAL'];

/** An object store in a local directory. The directory itself is never created, because it may be
 * the mount point of a missing disk. */
export class DirectoryStore implements ObjectStore {
  readonly #root: string;

  constructor(root: string) {
    this.#root = path.resolve(root);
  }

  async *list(folder: string, after: string): AsyncGenerator<string> {
    if ((await fs.access(this.#root).catch(ignoring('ENOENT'))) === null) {
      throw new Error('there is no such directory: check its name, and that its disk is mounted');
    }
    const entries = await fs
      .readdir(this.#path(folder), { withFileTypes: true })
      .catch(ignoring('ENOENT'));
    const names = (entries ?? []).map((entry) => entry.name + (entry.isDirectory() ? '/' : ''));
    yield* names.filter((name) => name > after).sort();
  }

  async get(name: string, start = 0): Promise<Readable | null> {
    const file = await fs.open(this.#path(name)).catch(ignoring('ENOENT'));
    return file?.createReadStream({ start }) ?? null;
  }

  put(name: string, body: Readable, { signal }: UploadControl): Promise<void> {
    return this.#write(name, body, (temporary, file) => {
      signal.throwIfAborted();
      return fs.rename(temporary, file);
    });
  }

  create(name: string, body: string): Promise<boolean | null> {
    return this.#write(name, body, (temporary, file) =>
      fs
        .link(temporary, file)
        .then(() => true, ignoring('EEXIST'))
        .then(Boolean, ignoring(...unsupported, 'EACCES', 'EMLINK')),
    );
  }

  delete(name: string): Promise<void> {
    return fs.rm(this.#path(name), { force: true });
  }

  #path(name: string): string {
    return path.join(this.#root, name);
  }

  async #write<T>(
    name: string,
    body: Readable | string,
    giveName: (temporary: string, file: string) => Promise<T>,
  ): Promise<T> {
    const file = this.#path(name);
    // The temporary name is random, because two servers may write the same object at once.
    const temporary = `${file}.${randomBytes(6).toString('hex')}.tmp`;
    await this.#makeFolder(path.dirname(file));
    try {
      await writeDurably(temporary, body);
      const result = await giveName(temporary, file);
      await sync(path.dirname(file));
      return result;
    } finally {
      await fs.rm(temporary, { force: true });
    }
  }

  async #makeFolder(folder: string): Promise<void> {
    if (folder === this.#root) return;
    const parent = path.dirname(folder);
    await this.#makeFolder(parent);
    if ((await fs.mkdir(folder, 0o700).catch(ignoring('EEXIST'))) !== null) await sync(parent);
  }
}

async function writeDurably(file: string, body: Readable | string): Promise<void> {
  await using handle = await fs.open(file, 'w', 0o600);
  await fs.writeFile(handle, body);
  await syncHandle(handle);
}

async function sync(directory: string): Promise<void> {
  await using handle = await fs.open(directory);
  await syncHandle(handle).catch(ignoring(...unsupported));
}

function syncHandle({ fd }: fs.FileHandle): Promise<void> {
  return promisify(syncDescriptor)('fsync', fd);
}

/** Returns a handler for `catch` that turns an error with one of these codes into null, and
 * throws other errors again. */
function ignoring(...codes: readonly string[]): (error: NodeJS.ErrnoException) => null {
  return (error) => {
    if (!codes.includes(error.code ?? '')) throw error;
    return null;
  };
}
