/**
 * A temporary store for the state of a backup or an import while it is verified, restored or
 * converted, so that the work takes bounded memory.
 */

import * as fs from 'node:fs';
import * as path from 'node:path';
import { QuorateError } from '../../core/base/errors.ts';
import type { Store } from '../../core/base/store.ts';
import { mebibyte } from '../../core/base/text/units.ts';
import { GuardedStore } from '../../core/replica/checkpoints/guarded-store.ts';
import { canKeepData } from '../../core/storage/disk/node-disk.ts';
import { openStore } from '../../core/storage/store/lmdb-store.ts';
import { currentFile } from '../../core/storage/store/store-files.ts';
import { temporaryPath } from './temporary-path.ts';

/** The state of a backup file of up to this many bytes stays in memory, so that reading the backup
 * needs no writable directory. */
const inMemoryBytesMax = 16 * mebibyte;

/** A store that is removed after its use. */
export interface TemporaryStore extends Store {
  /** Closes the store, and returns the path of its file, which then no longer changes. */
  closedFile(): Promise<string>;
}

/**
 * Calls `use` with an empty store for the state of a backup, and removes the store afterwards.
 * @param parent the directory in which the store is created
 * @param use gets no store if the backup is small, or this system has no storage engine
 * @throws QuorateError when the store cannot be created, or is damaged; errors of `use`.
 */
export async function withTemporaryStore<T>(
  backup: string,
  parent: string,
  use: (store: TemporaryStore | undefined) => Promise<T>,
): Promise<T> {
  const bytes = fs.statSync(backup, { throwIfNoEntry: false })?.size ?? 0;
  const staysInMemory = bytes <= inMemoryBytesMax || !canKeepData();
  return staysInMemory ? await use(undefined) : await withStoreIn(parent, use);
}

/** Like `withTemporaryStore`, for data of any size. */
export async function withStoreIn<T>(
  parent: string,
  use: (store: TemporaryStore) => Promise<T>,
): Promise<T> {
  using directory = await temporaryDirectoryIn(parent, 'store');
  const store = await openStore(directory.path).catch(failure(parent, 'store'));
  const close = () => new Promise<void>((closed) => store.close(closed));
  const closedFile = () => close().then(() => currentFile(directory.path) as string);
  try {
    return await withDamageCheck(store, (it) => use(Object.assign(it, { closedFile })));
  } finally {
    await close();
  }
}

/** Creates a directory in `parent`, which is removed at the end of a `using` block.
 * @param what what the directory is for, in one word
 * @throws QuorateError if that fails */
export async function temporaryDirectoryIn(parent: string, what: string) {
  const prefix = path.join(parent, `quorate-${what}-`);
  return temporaryPath(await fs.promises.mkdtemp(prefix).catch(failure(parent, what)));
}

function failure(parent: string, what: string): (error: Error) => never {
  return (error) => {
    if (error instanceof QuorateError) throw error;
    const { message } = error;
    const advice = `make ${parent} writable, with space for the data`;
    throw new QuorateError('DISK_FAILED', `no temporary ${what} (${message}): ${advice}`);
  };
}

/**
 * Calls `use` with a temporary store. If `use` fails after the store has found damage, the error
 * names the store. The error of `use` may blame a good backup, or give no advice.
 * @throws QuorateError when the store is damaged; errors of `use`.
 */
export function withDamageCheck<T>(store: Store, use: (store: Store) => Promise<T>): Promise<T> {
  const guarded = new GuardedStore(store);
  let damage: string | null = null;
  guarded.onDamage = (reason) => {
    damage = reason;
  };
  return use(guarded).catch((error: unknown) => {
    if (damage === null) throw error;
    const advice = 'check the disk of this temporary store, and try again';
    throw new QuorateError('DISK_FAILED', `${damage}; ${advice}`);
  });
}
