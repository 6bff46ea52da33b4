/**
 * A log in small segments on a disk that fills: what the tests of full disks share.
 */

import { reserveName } from '../../../../../src/core/storage/log/disk-space-guard.ts';
import type {
  LogAppend,
  LogStore,
  Shortage,
} from '../../../../../src/core/storage/log/log-store.ts';
import { MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { WalFixture } from '../../../../support/storage/wal-fixture.ts';

/** What a batch has beside its entries. */
export const none = { truncateFrom: null, hardState: null };
/** A segment's length, bytes. */
export const segmentBytesMax = 8192;
/** Where the reserve is. */
export const reserve = `data/wal/${reserveName}`;

/** A log in small segments, and what its watcher was told. */
export class FullDiskFixture extends WalFixture {
  readonly reported: (string | null)[] = [];
  readonly done: number[] = [];

  constructor(disk = new MemoryDisk()) {
    super(disk, { segmentBytesMax });
  }

  /** Creates or opens the log, and watches it. */
  begin(how: 'create' | 'open'): LogStore {
    const { store } = this[how]();
    store.watchSpace((shortage: Shortage | null) => this.reported.push(shortage?.code ?? null));
    return store;
  }

  append(store: LogStore, batches: readonly LogAppend[]): void {
    for (const batch of batches) {
      const place = this.done.length + this.#waiting++;
      store.append(batch, () => {
        this.#waiting--;
        this.done.push(place);
      });
    }
    this.settle();
  }
  #waiting = 0;

  /** Time passes: the log looks for space, and writes what it then can. */
  look(): void {
    this.clock.fire();
    this.settle();
  }
}
