/**
 * The state in a data directory: its store, and the files of snapshots that it has received.
 * Both belong to one log: a new log begins without them.
 */

import * as fs from 'node:fs';
import type { Log } from '../../../core/base/log.ts';
import { nodeClock } from '../../../core/base/node-clock.ts';
import { ProgressLog } from '../../../core/base/progress-log.ts';
import type { Index } from '../../../core/raft/types.ts';
import type { StoreDirectory } from '../../../core/replica/checkpoints/open-state.ts';
import { addState, type OpenedLog } from '../../../core/replica/data-directory.ts';
import { promised } from '../../../core/storage/disk/disk-errors.ts';
import type { OpenedWal } from '../../../core/storage/log/open-wal.ts';
import { incomingDirectory } from '../../../core/storage/snapshots/incoming-files.ts';
import {
  SnapshotFiles,
  type SnapshotFilesDeps,
  snapshotsDirectory,
  storeFileName,
} from '../../../core/storage/snapshots/snapshot-files.ts';
import { openStore } from '../../../core/storage/store/lmdb-store.ts';
import { storeError } from '../../../core/storage/store/store-error.ts';
import { adoptFile, syncDirectory } from '../../../core/storage/store/store-files.ts';
import type { Machine } from '../../state/machine.ts';
import { machineFactory } from '../../state/restoring.ts';
import { machineVersions } from '../../state/versions.ts';
import type { ConsumedSnapshot } from './consumed-snapshot.ts';
import { directoryAt } from './directory-access.ts';

/** Name of the store's directory within the data directory. */
export const storeName = 'store';

/** The subdirectories of a data directory that hold the state. `removeState` deletes them. */
export const stateDirectories = [storeName, snapshotsDirectory, incomingDirectory] as const;

/**
 * Opens the state machine's state that belongs to an opened log. After an error the log is closed.
 * @param deps.consumed lets a full disk consume the snapshot that is loaded
 * @throws QuorateError when neither the store, a snapshot nor the log gives the state.
 */
export async function withState(
  data: string,
  clusterId: string,
  opened: OpenedWal,
  deps: Pick<SnapshotFilesDeps, 'log' | 'signal'> & {
    readonly consumed?: ConsumedSnapshot | undefined;
  },
): Promise<OpenedLog<Machine>> {
  const { log, signal } = deps;
  const { readThrough, rewrite } = deps.consumed ?? {};
  const snapshots = new SnapshotFiles(data, { ...directoryAt(data), log, signal, readThrough });
  const { newest: newestVersion } = machineVersions;
  const reading = new ProgressLog('reading the snapshot', { clock: nodeClock, log });
  const moved = (index: number, bytes: number): void => reading.moved({ index, bytes });
  const directory = storeDirectory(data, receivedStoreFile(data, opened.recovered.base.index), log);
  const sources = { clusterId, snapshots, directory, newestVersion, log, moved, rewrite };
  return await promised((done) => addState(opened, { ...sources, machines: machineFactory }, done));
}

/** Removes the state of a log that will be replaced, and incoming snapshots. A power cut may bring
 * some of it back; that is harmless, since it is checked against the log. */
export async function removeState(data: string): Promise<void> {
  for (const name of stateDirectories) {
    await fs.promises.rm(`${data}/${name}`, { recursive: true, force: true });
  }
}

/** The path that another server's store's file has if the log begins on it, at this index. The file
 * is there from its installation until the store is opened. */
export function receivedStoreFile(data: string, index: Index): string {
  return `${data}/${snapshotsDirectory}/${storeFileName(index)}`;
}

function storeDirectory(data: string, received: string, log: Log): StoreDirectory {
  const path = `${data}/${storeName}`;
  const open = async () => {
    fs.mkdirSync(path, { recursive: true, mode: 0o700 });
    syncDirectory(data);
    if (fs.existsSync(received)) adoptFile(received, path);
    const verifying = new ProgressLog('verifying the store', { clock: nodeClock, log });
    let verifiedBytes = 0;
    return await openStore(path, {
      onVerify: () => log.warn({ path }, 'verifying the store, because this server keeps crashing'),
      onProgress: (bytes) => {
        verifiedBytes += bytes;
        verifying.moved({ bytes: verifiedBytes });
      },
      onShrink: (before, after) => {
        log.info({ from: before.fileBytes, to: after.fileBytes }, 'the store has given space back');
      },
    });
  };
  return {
    // The callbacks run outside the promise, so that what they throw is an ordinary exception.
    open: (done) => {
      open().then(
        (store) => process.nextTick(done, null, store),
        (error) => process.nextTick(done, storeError(error), null),
      );
    },
    remove: (done) => {
      fs.rm(path, { recursive: true, force: true }, (error) => done(error && storeError(error)));
    },
  };
}
