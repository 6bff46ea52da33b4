/**
 * The snapshots of a simulated server: the same as src/service/server/data-directory/snapshots.ts,
 * on the simulated disk.
 */

import { crc32 } from 'node:zlib';
import type { Clock } from '../../../src/core/base/clock.ts';
import type { Log } from '../../../src/core/base/log.ts';
import { addState, type OpenedLog } from '../../../src/core/replica/data-directory.ts';
import type { DiskError } from '../../../src/core/storage/disk/disk.ts';
import type { Scrub, ScrubFinding } from '../../../src/core/storage/log/log-store.ts';
import type { OpenedWal } from '../../../src/core/storage/log/open-wal.ts';
import { Scrubber } from '../../../src/core/storage/log/scrubber.ts';
import { SnapshotFiles } from '../../../src/core/storage/snapshots/snapshot-files.ts';
import { storeScrub } from '../../../src/service/server/data-directory/store-scrub.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import { machineFactory } from '../../../src/service/state/restoring.ts';
import type { SimDisk } from './sim-disk.ts';
import { type SimStore, type StoreWatcher, simStoreDirectory } from './sim-store.ts';

/** The directory of the snapshots. */
export const snapshotDirectory = '/data/snapshots';

/** The directory of a snapshot received from another server. */
export const incomingPath = '/data/incoming';

const checksum = (bytes: Uint8Array, seed: number): number => crc32(bytes, seed);

/** Where snapshots are written. */
export interface SnapshotContext {
  readonly disk: SimDisk;
  readonly log: Log;
}

/** Adds its state to a log. */
export function withState(
  place: SnapshotContext & { readonly events: StoreWatcher },
  of: { readonly clusterId: string; readonly newestVersion: number },
  opened: OpenedWal,
  done: (error: DiskError | null, opened: OpenedLog<Machine> | null) => void,
): void {
  const snapshots = filesOf(place);
  const directory = simStoreDirectory(place.disk, place.events);
  addState(opened, { ...of, machines: machineFactory, snapshots, directory, log: place.log }, done);
}

/** Creates the scrubber, as in data-directory.ts. A day is a few seconds here.
 * @param damaged called before the server is notified of damage. */
export function scrubOf(
  deps: { readonly disk: SimDisk; readonly clock: Clock; readonly log: Log },
  { state }: OpenedLog<Machine>,
  bytesPerSecond: number,
  damaged: (finding: ScrubFinding) => void,
): Scrub {
  const pace = { bytesPerSecond, restMillis: 500, roundMillis: 3000 };
  const store = storeScrub(state.store.engine as SimStore, state.store, deps.log);
  const scrubber = new Scrubber('/data', pace, { ...deps, checksum, store });
  return {
    get status() {
      return scrubber.status;
    },
    start: (listener) => {
      const found = (finding: ScrubFinding): void => {
        damaged(finding);
        listener.found(finding);
      };
      scrubber.start({ found, roundEnded: () => listener.roundEnded() });
    },
    stop: () => scrubber.stop(),
  };
}

function filesOf({ disk, log }: SnapshotContext): SnapshotFiles {
  return new SnapshotFiles('/data', { disk, checksum, log });
}
