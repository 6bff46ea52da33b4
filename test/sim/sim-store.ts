/**
 * The store of a simulated server. Its name is a file of the simulated disk, so it is lost with
 * that disk. A write takes time, needs free space and may fail. If the process ends meanwhile, the
 * batch is written or not, but never in part.
 */

import type { RowChanges, Store, StoreError } from '../../src/base/store.js';
import type { StoreDirectory } from '../../src/replica/checkpoints/open-state.js';
import { Content } from './media.js';
import { MemoryStore } from './memory-store.js';
import type { SimDisk } from './sim-disk.js';

/** The name of the store on the simulated disk. */
export const storePath = '/data/store';

const rowsOf = new WeakMap<Content, MemoryStore>();

/** The directory of the store on a simulated disk. */
export function simStoreDirectory(disk: SimDisk): StoreDirectory {
  const create = (): void => {
    if (disk.media.get(storePath) !== undefined) return;
    const file = new Content();
    rowsOf.set(file, new MemoryStore());
    disk.media.set(storePath, file);
  };
  return {
    open: (done) => {
      disk.change(create, 0, () => {
        const rows = rowsOf.get(disk.media.get(storePath) as Content) as MemoryStore;
        disk.syncDirectory('/data', () => done(null, simStore(disk, rows)));
      });
    },
    remove: (done) => disk.remove(storePath, () => done(null)),
  };
}

function simStore(disk: SimDisk, rows: MemoryStore): Store {
  const write = (changes: RowChanges, done: (error: StoreError | null) => void): void => {
    let error: StoreError | null = null;
    const apply = (): void => {
      let bytes = 0;
      for (const [key, value] of changes) bytes += key.length + (value?.length ?? 0);
      // It writes copies of pages, so even a batch that adds nothing needs free space.
      if (bytes > disk.habits.spaceBytes) error = { code: 'ENOSPC', message: 'store: ENOSPC' };
      else if (disk.takeFault('write')) error = { code: 'EIO', message: 'store: EIO' };
      else rows.write(changes, () => {});
    };
    disk.change(apply, 0, () => done(error), true);
  };
  return {
    get: (key) => rows.get(key),
    scan: (span, direction, take) => rows.scan(span, direction, take),
    view: () => rows.view(),
    write,
    close: (done) => disk.readLater(done),
  };
}
