/**
 * Writes the snapshot on which the log of a restored cluster begins. A large state is in a
 * temporary store already. Then the snapshot is that store's file, like one from another server, so
 * that the first start need not build the store again.
 *
 * Invariant: both kinds of snapshot give the same state.
 */

import { constants, copyFile, mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { silentLog } from '../../../core/base/log.ts';
import type { RowChanges, Store } from '../../../core/base/store.ts';
import { rowsIn, withPrefix } from '../../../core/base/store-keys.ts';
import { Checkpoint } from '../../../core/replica/checkpoints/checkpoint.ts';
import type { SnapshotHeader } from '../../../core/storage/codecs/snapshot-codec.ts';
import { diskErrorOf } from '../../../core/storage/disk/disk-errors.ts';
import { outputStep } from '../../../core/storage/offline/output-file.ts';
import { SnapshotFiles } from '../../../core/storage/snapshots/snapshot-files.ts';
import { syncDirectory } from '../../../core/storage/store/store-files.ts';
import { directoryAt } from '../../server/data-directory/directory-access.ts';
import { receivedStoreFile } from '../../server/data-directory/snapshots.ts';
import type { Machine } from '../../state/machine.ts';
import { type Beginning, rowsForNewCluster } from '../../state/new-cluster.ts';
import { MachineRestoring } from '../../state/restoring.ts';
import { Rows } from '../../state/rows/rows.ts';
import { table } from '../../state/rows/tables.ts';
import { StateChunks } from '../../state/snapshots/state-codec.ts';
import type { TemporaryStore } from '../temporary-store.ts';

/** The state of the old cluster, and how the new cluster begins with it. */
export interface FirstState {
  readonly machine: Machine;
  readonly header: SnapshotHeader;
  readonly beginning: Beginning;
}

/** Writes the snapshot into the data directory, durably. Afterwards the machine's rows are gone.
 * @param store the store of the machine, if it has a temporary one */
export async function writeFirstSnapshot(data: string, first: FirstState, store?: TemporaryStore) {
  const { machine, header, beginning } = first;
  if (store === undefined) {
    const chunks = new StateChunks(rowsForNewCluster(machine.freeze().rows, beginning));
    const snapshots = new SnapshotFiles(data, { ...directoryAt(data), log: silentLog });
    return await outputStep((done) => snapshots.write(header, chunks, done));
  }
  await writeCheckpoint(first, store);
  const file = receivedStoreFile(data, header.base.index);
  const source = await store.closedFile();
  mkdirSync(dirname(file), 0o700);
  // A renamed file would keep the group and the security label of the temporary directory.
  await outputStep((done) =>
    copyFile(source, file, constants.COPYFILE_FICLONE, (error) =>
      done(error && diskErrorOf(error)),
    ),
  );
  // The call syncs a file too.
  for (const path of [file, dirname(file), data]) syncDirectory(path);
}

/** Turns the store of the old cluster's machine into that of the new cluster's. */
async function writeCheckpoint({ machine, header, beginning }: FirstState, store: Store) {
  const write = (changes: RowChanges) => outputStep((done) => store.write(changes, done));
  const old = machine.takeCheckpoint();
  await write(old.batch.changes);
  const rows = new Rows(store);
  for (const [key] of rowsIn(store, withPrefix(table.sessionReplies))) rows.delete(key);
  const restoring = new MachineRestoring(header, rows);
  for (const row of rowsForNewCluster(old.rows, beginning)) restoring.take(row);
  old.done();
  const checkpoint = new Checkpoint(header.clusterId, restoring.finish(), store);
  while (checkpoint.encodeNext());
  await write(checkpoint.changes);
}
