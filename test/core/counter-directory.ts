/**
 * The data directory of a counter's server: the core's log and snapshots on a simulated disk. These
 * servers never restart, so their identity and their store stay in memory.
 */

import { crc32 } from 'node:zlib';
import type { BaseDeps } from '../../src/core/base/base-deps.ts';
import { rowCounter } from '../../src/core/machine/row-chunks.ts';
import { firstVersion } from '../../src/core/machine/versions.ts';
import type { Membership } from '../../src/core/raft/types.ts';
import type { StoreDirectory } from '../../src/core/replica/checkpoints/open-state.ts';
import { addState, type DataDirectory } from '../../src/core/replica/data-directory.ts';
import type { Disk, DiskError } from '../../src/core/storage/disk/disk.ts';
import { createWal, type OpenedWal, openWal } from '../../src/core/storage/log/open-wal.ts';
import { openIncoming } from '../../src/core/storage/snapshots/incoming-files.ts';
import { installSnapshot } from '../../src/core/storage/snapshots/installing.ts';
import { SnapshotFiles } from '../../src/core/storage/snapshots/snapshot-files.ts';
import { MemoryStore } from '../sim/env/memory-store.ts';
import { type Counter, counterFormats, counters } from './counter.ts';

type Opened = Parameters<DataDirectory<Counter>['createLog']>[2];

/** Short, so that a few hundred writes fill a segment which compaction can drop. */
export const segmentBytes = 65_536;

const logDirectory = '/data/log';

export function counterDirectory(disk: Disk, { clock, log }: BaseDeps): DataDirectory<Counter> {
  const files = { disk, directory: '/data', checksum: crc32 };
  const onFatal = ({ message }: DiskError): never => {
    throw new Error(message);
  };
  const deps = { ...files, clock, log, onFatal };
  const optionsOf = ({ clusterId, memberId }: Membership) => {
    return { directory: logDirectory, clusterId, memberId, segmentBytesMax: segmentBytes };
  };
  const directory: StoreDirectory = {
    open: (done) => done(null, new MemoryStore()),
    remove: (done) => done(null),
  };
  const snapshots = new SnapshotFiles(files.directory, deps);
  const sources = { machines: counters, newestVersion: firstVersion, directory, snapshots, log };
  const withCounter = ({ clusterId }: Membership, done: Opened) => {
    return (error: DiskError | null, wal: OpenedWal | null): void => {
      if (wal === null) done(error, null);
      else addState(wal, { ...sources, clusterId }, done);
    };
  };
  let owner: Membership;
  return {
    createLog: (membership, base, done) => {
      owner = membership;
      createWal(optionsOf(membership), base, deps, withCounter(membership, done));
    },
    openIncoming: (offer, signal, done) => {
      const place = { directory: files, logDirectory, owner, segmentBytesMax: segmentBytes };
      openIncoming({ ...place, signal, countingSink: rowCounter(counterFormats.row) }, offer, done);
    },
    installIncoming: (membership, _signal, done) => {
      installSnapshot(files, optionsOf(membership), deps, (error) => {
        if (error !== null) done(error, null);
        else openWal(optionsOf(membership), deps, withCounter(membership, done));
      });
    },
    keepIdentity: (done) => done(null),
    saveMembership: (_membership, done) => done(null),
    saveAddresses: () => {},
  };
}
