/**
 * The log of a simulated replica. The checkers are notified when a batch is on disk, and when free
 * space runs out or returns.
 */

import type { Index } from '../../../src/core/raft/types.ts';
import type { LogStore } from '../../../src/core/storage/log/log-store.ts';

/** Receives the events of a log. */
export interface LogWatcher {
  /** The oldest pending batch is on disk. */
  persisted(): void;
  /** The log will drop its entries up to this one. */
  compacts(index: Index): void;
  spaceChanged(hasSpace: boolean): void;
  /** The log has closed all its files. */
  closed(): void;
}

/** Wraps `store` so that `watcher` receives its events. */
export function watchedLog(store: LogStore, watcher: LogWatcher): LogStore {
  return {
    append: (batch, done) => {
      store.append(batch, () => {
        watcher.persisted();
        done();
      });
    },
    read: (first, last, bytesMax, done) => store.read(first, last, bytesMax, done),
    readRecords: (indexes, bytesMax, done) => store.readRecords(indexes, bytesMax, done),
    rangesUpTo: (baseIndex) => store.rangesUpTo(baseIndex),
    bytesAfter: (index) => store.bytesAfter(index),
    compact: (base, holdsRecords, done) => {
      watcher.compacts(base.index);
      store.compact(base, holdsRecords, done);
    },
    archive: store.archive,
    watchSpace: (space) => {
      store.watchSpace((shortage) => {
        watcher.spaceChanged(shortage === null);
        space(shortage);
      });
    },
    reportShortage: (error) => store.reportShortage(error),
    reportFreePages: (bytes, lack) => store.reportFreePages(bytes, lack),
    reportStateBytes: (bytes) => store.reportStateBytes(bytes),
    segmentBytes: () => store.segmentBytes(),
    freeableBytes: () => store.freeableBytes(),
    lacksSegment: () => store.lacksSegment(),
    segmentLeft: (more) => store.segmentLeft(more),
    writeTimes: () => store.writeTimes(),
    close: (done) => {
      store.close(() => {
        watcher.closed();
        done();
      });
    },
  };
}
