/**
 * Backs up a stopped server from its data directory, for when no server of the cluster runs any
 * more. The backup contains the records, and the state after the last log entry. The same code
 * writes and checks it as for a running server (replica/snapshots/backups.ts).
 *
 * The last entries may not be committed: a single log does not show which of them are. Opening the
 * directory changes only what a start would change, and does not migrate it.
 */

import { dirname, resolve } from 'node:path';
import { QuorateError } from '../../../core/base/errors.ts';
import { silentLog } from '../../../core/base/log.ts';
import { nodeClock } from '../../../core/base/node-clock.ts';
import { Applier } from '../../../core/replica/consensus/applier.ts';
import { closeOpened, type OpenedLog } from '../../../core/replica/data-directory.ts';
import {
  encodeState,
  OutgoingSnapshot,
  type TransferPart,
} from '../../../core/replica/snapshots/outgoing-snapshot.ts';
import {
  isLastPart,
  type TransferPart as Part,
} from '../../../core/transport/messages/transfer-position.ts';
import { lockDataDirectory } from '../../server/data-directory/directory-access.ts';
import { withState } from '../../server/data-directory/snapshots.ts';
import { programVersion } from '../../server/program-version.ts';
import type { Machine } from '../../state/machine.ts';
import { machineVersions } from '../../state/versions.ts';
import { memberIdentity, openStoppedLog, withMigratedDirectory } from '../stopped-directory.ts';
import { type BackupSummary, type Reported, saveBackup } from './backup.ts';

/** The size of the parts in which the data directory is read for a backup, bytes. */
const partBytes = 1024 * 1024;

/**
 * Writes a backup file of a stopped server's data directory.
 * @throws QuorateError when `data` is no data directory or is damaged, or a server runs on it.
 */
export async function saveStopped(
  file: string,
  data: string,
  reported: Reported,
): Promise<BackupSummary> {
  using _lock = await lockDataDirectory(data);
  return await saveLocked(file, data, reported);
}

/** Like `saveStopped`, for a caller that holds the lock of the directory. */
export async function saveLocked(
  file: string,
  data: string,
  reported: Reported,
): Promise<BackupSummary> {
  const parent = dirname(resolve(file));
  return await withMigratedDirectory(data, parent, reported, (present) =>
    savePresent(file, present, reported),
  );
}

async function savePresent(file: string, data: string, reported: Reported): Promise<BackupSummary> {
  const { membership } = await memberIdentity(data, 'there is nothing in it');
  const { clusterName: cluster, clusterId, memberId } = membership;
  const log = await openStoppedLog(data, membership);
  const opened = await withState(data, clusterId, log, { log: silentLog });
  try {
    const machine = await wholeMachine(opened);
    const server = machine.members.names().get(memberId) ?? `member ${memberId}`;
    const snapshot = new OutgoingSnapshot(1, {
      store: opened.store,
      machine,
      encodeState: () => encodeState(clusterId, machine, opened.snapshots),
      persistedIndex: () => opened.recovered.lastIndex,
      spareBytes: () => opened.state.store.spareBytes,
      snapshots: opened.snapshots,
      clock: nodeClock,
      log: silentLog,
    });
    const from = { cluster, server, version: programVersion() };
    const sent = { offer: snapshot.offer(1), parts: partsOf(snapshot) };
    return await saveBackup(file, from, sent, reported).finally(() => snapshot.close());
  } finally {
    await new Promise<void>((closed) => closeOpened(opened, closed));
  }
}

/** Applies the rest of the log, and returns the state machine after the last entry. Entries after
 * the last checkpoint may not be committed, so their changes stay in memory. */
async function wholeMachine(opened: OpenedLog<Machine>): Promise<Machine> {
  const { machine } = opened.state;
  const { lastIndex } = opened.recovered;
  if (machine.appliedIndex >= lastIndex) return machine;
  await new Promise<void>((resolve, reject) => {
    const applier = new Applier({
      machine,
      core: { entriesInMemory: () => null },
      store: opened.store,
      clock: nodeClock,
      newestVersion: machineVersions.newest,
      listener: {
        applied: () => {},
        sliceEnded: (index) => {
          if (index >= lastIndex) resolve();
        },
        fatal: (reason) => reject(new QuorateError('DAMAGED', reason)),
      },
    });
    applier.applyUpTo(lastIndex);
  });
  return machine;
}

/** Yields the parts of a backup as a running server sends them: the log entries that hold records,
 * then the state. */
async function* partsOf(snapshot: OutgoingSnapshot): AsyncGenerator<Part, void> {
  let position = { entriesAfter: 0, fileOffset: 0 };
  for (;;) {
    snapshot.acknowledge(position);
    const found = await new Promise<TransferPart | null>((resolve, reject) => {
      snapshot.read(position, partBytes, (error, part) => {
        if (error === null) resolve(part);
        else reject(new QuorateError('DAMAGED', error.message));
      });
    });
    if (found === null) continue;
    const part = { ...found.body, transfer: 1 };
    if (isLastPart(part)) return;
    position = found.end;
    yield part;
  }
}
