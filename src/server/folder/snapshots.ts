/**
 * The snapshots of a data folder: their files, and the machine restored from the newest good one.
 * They belong to one log: a new log begins without snapshots.
 */

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { crc32 } from 'node:zlib';
import type { Log } from '../../base/log.js';
import type { Machine } from '../../machine/machine.js';
import { machineVersions } from '../../machine/versions.js';
import { restoreMachine } from '../../replica/consensus/restore.js';
import type { OpenedLog } from '../../replica/data-folder.js';
import { NodeDisk } from '../../storage/disk/node-disk.js';
import { ProgressLog } from '../../storage/disk/progress-log.js';
import type { OpenedWal } from '../../storage/log/open-wal.js';
import { incomingFolder } from '../../storage/snapshots/incoming-files.js';
import { SnapshotFiles, snapshotsFolder } from '../../storage/snapshots/snapshot-files.js';
import type { NewHash } from '../../storage/snapshots/snapshot-format.js';
import { nodeClock } from '../../transport/api/node-clock.js';
import { promised } from './disk-faults.js';

/** Starts a SHA-256 hash. */
export const newHash: NewHash = () => createHash('sha256');

/**
 * Adds to an opened log its snapshots, and the machine restored from the newest good one.
 * @throws QuorateError when the log needs a snapshot, and there is no good one.
 */
export async function withSnapshots(
  dataFolder: string,
  clusterId: string,
  opened: OpenedWal,
  log: Log,
): Promise<OpenedLog> {
  const store = snapshotFiles(dataFolder, log);
  const { recovered } = opened;
  const { newest: newestVersion } = machineVersions;
  const reading = new ProgressLog('reading the snapshot', { clock: nodeClock, log });
  const moved = (index: number, bytes: number): void => reading.moved({ index, bytes });
  const machine = await promised<Machine | null>((done) => {
    restoreMachine({ clusterId, recovered, snapshots: store, newestVersion, log, moved }, done);
  });
  return { ...opened, snapshots: { store, machine } };
}

/** Adds to a new log its snapshots, of which there are none yet. */
export function withoutSnapshots(dataFolder: string, opened: OpenedWal, log: Log): OpenedLog {
  return { ...opened, snapshots: { store: snapshotFiles(dataFolder, log), machine: null } };
}

/** Removes the snapshots of a log that will be replaced, and incoming ones. A power cut may bring
 * some back; that is harmless, since each one is checked against the log. */
export function removeSnapshots(
  dataFolder: string,
  done: (error: NodeJS.ErrnoException | null) => void,
): void {
  fs.rm(`${dataFolder}/${snapshotsFolder}`, { recursive: true, force: true }, (error) => {
    if (error !== null) done(error);
    else fs.rm(`${dataFolder}/${incomingFolder}`, { recursive: true, force: true }, done);
  });
}

function snapshotFiles(dataFolder: string, log: Log): SnapshotFiles {
  return new SnapshotFiles(dataFolder, { disk: new NodeDisk(), checksum: crc32, newHash, log });
}
