/**
 * The log of a stopped server and the machine that it makes, in this process: to measure how fast
 * the server's own code reads, without a socket.
 */

import { crc32 } from 'node:zlib';
import { wholeMachine } from '../../src/admin/stopped-backup.js';
import { nodeClock } from '../../src/network/node-clock.js';
import type { Membership } from '../../src/raft/types.js';
import { closeOpened } from '../../src/replica/data-directory.js';
import { RecordReader } from '../../src/replica/reads/record-reader.js';
import { withState } from '../../src/server/directory/snapshots.js';
import { type Identity, loadIdentity } from '../../src/storage/directory/directory-files.js';
import { promised } from '../../src/storage/disk/disk-errors.js';
import { NodeDisk } from '../../src/storage/disk/node-disk.js';
import { type OpenedWal, openWal } from '../../src/storage/log/open-wal.js';
import { EventLog } from '../storage/wal-fixture.js';

/** A reader of all records there are, from disk alone, and what closes the log. */
export interface StoppedLog {
  readonly reader: RecordReader;
  readonly close: () => Promise<void>;
}

/** Opens the log in a data directory. */
export async function openStopped(data: string): Promise<StoppedLog> {
  const disk = new NodeDisk();
  const directory = { disk, directory: data, checksum: crc32 };
  const identity = await promised<Identity>((done) => loadIdentity(directory, done));
  const { clusterId, memberId } = identity.membership as Membership;
  const options = { directory: `${data}/log`, clusterId, memberId, waitsForDiskSpace: false };
  const deps = { disk, checksum: crc32, clock: nodeClock, log: new EventLog(), onFatal: () => {} };
  const opened = await promised<OpenedWal>((done) => openWal(options, deps, done));
  const whole = await withState(data, clusterId, opened, deps.log);
  const { store } = opened;
  const machine = await wholeMachine(whole);
  const reader = new RecordReader({ machine, store, core: { entriesInMemory: () => null } });
  return { reader, close: () => new Promise((closed) => closeOpened(whole, closed)) };
}
