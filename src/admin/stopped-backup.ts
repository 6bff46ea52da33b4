/**
 * Backs up a stopped server from its data directory, for when no server of the cluster runs any
 * more. The backup contains the records, and the state after the last log entry. The same code
 * writes and checks it as for a running server (replica/snapshot/backups.ts).
 *
 * The last entries may not be committed: a single log does not show which of them are. Opening the
 * directory changes only what a start would change.
 */

import { crc32 } from 'node:zlib';
import { QuorateError } from '../base/errors.js';
import { silentLog } from '../base/log.js';
import type { Machine } from '../machine/machine.js';
import { machineVersions } from '../machine/versions.js';
import { nodeClock } from '../network/node-clock.js';
import type { Membership } from '../raft/types.js';
import { Applier } from '../replica/consensus/applier.js';
import { closeOpened, type OpenedLog } from '../replica/data-directory.js';
import {
  encodeState,
  OutgoingSnapshot,
  type TransferPart,
} from '../replica/snapshot/outgoing-snapshot.js';
import { lockDataDirectory } from '../server/directory/directory-access.js';
import { withState } from '../server/directory/snapshots.js';
import { programVersion } from '../server/program-version.js';
import { type Identity, loadIdentity } from '../storage/directory/directory-files.js';
import { promised } from '../storage/disk/disk-errors.js';
import { NodeDisk } from '../storage/disk/node-disk.js';
import { type OpenedWal, openWal } from '../storage/log/open-wal.js';
import { settleLog } from '../storage/offline/rescue.js';
import { isLastPart, type TransferPart as Part } from '../wire/peer/transfer-position.js';
import { type BackupSummary, type Reported, saveBackup, wait } from './backup.js';

/** Size of one read, bytes. */
const partBytes = 1024 * 1024;

const disk = new NodeDisk();

/**
 * Writes a backup file of a stopped server's data directory.
 * @throws QuorateError when it is not a data directory, a server runs on it, or it is damaged.
 */
export async function saveStopped(
  file: string,
  data: string,
  reported: Reported,
): Promise<BackupSummary> {
  const lock = await lockDataDirectory(data);
  try {
    const directory = { disk, directory: data, checksum: crc32 };
    const identity = await promised<Identity>((done) => loadIdentity(directory, done));
    const { membership, error } = identity;
    if (error !== undefined) {
      const message = `${data}: ${error}; take the backup of another member`;
      throw new QuorateError('DAMAGED', message);
    }
    if (membership === null) {
      throw new QuorateError('NOT_MEMBER', `${data} belongs to no cluster: there is nothing in it`);
    }
    return await saveMember(file, data, membership, reported);
  } finally {
    lock.release();
  }
}

async function saveMember(
  file: string,
  data: string,
  { clusterName: cluster, clusterId, memberId }: Membership,
  reported: Reported,
): Promise<BackupSummary> {
  await wait((done) => settleLog(disk, data, clusterId, done));
  const options = { directory: `${data}/log`, clusterId, memberId, waitsForDiskSpace: false };
  const deps = { disk, checksum: crc32, clock: nodeClock, log: silentLog, onFatal: () => {} };
  const log = await promised<OpenedWal>((done) => openWal(options, deps, done));
  const opened = await withState(data, clusterId, log, silentLog);
  try {
    const machine = await wholeMachine(opened);
    const server = machine.memberNames().get(memberId) ?? `member ${memberId}`;
    const snapshot = new OutgoingSnapshot(1, {
      store: opened.store,
      machine,
      encodeState: () => encodeState(clusterId, machine, opened.snapshots),
      persistedIndex: () => opened.recovered.lastIndex,
      clock: nodeClock,
      log: silentLog,
    });
    try {
      const from = { cluster, server, version: programVersion() };
      const sent = { offer: snapshot.offer(1), parts: partsOf(snapshot) };
      return await saveBackup(file, from, sent, reported);
    } finally {
      snapshot.close();
    }
  } finally {
    await new Promise<void>((closed) => closeOpened(opened, closed));
  }
}

/** The state after the last entry of the log. The entries after the checkpoint may not be
 * committed, so their changes stay in memory. */
export async function wholeMachine(opened: OpenedLog): Promise<Machine> {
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

/** The entries with records, then the state, as a running server sends them. */
async function* partsOf(snapshot: OutgoingSnapshot): AsyncGenerator<Part, void> {
  let place = { entriesAfter: 0, fileOffset: 0 };
  for (;;) {
    snapshot.acknowledge(place);
    const found = await new Promise<TransferPart | null>((resolve, reject) => {
      snapshot.read(place, partBytes, (error, part) => {
        if (error === null) resolve(part);
        else reject(new QuorateError('DAMAGED', error.message));
      });
    });
    if (found === null) continue;
    const part = { ...found.body, transfer: 1 };
    if (isLastPart(part)) return;
    place = found.end;
    yield part;
  }
}
