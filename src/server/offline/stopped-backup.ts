/**
 * Backs up a stopped server from its data folder, for when no server of the cluster runs any more.
 * The backup contains the records, and the state after the last log entry. The same code writes and
 * checks it as for a running server (replica/snapshot/backups.ts).
 *
 * The last entries may not be committed: a single log does not show which of them are. Opening the
 * folder changes only what a start would change.
 */

import * as fs from 'node:fs';
import * as path from 'node:path';
import { crc32 } from 'node:zlib';
import { QuorateError } from '../../base/errors.js';
import { silentLog } from '../../base/log.js';
import type { Machine } from '../../machine/machine.js';
import { machineVersions } from '../../machine/versions.js';
import type { Membership } from '../../raft/types.js';
import { Applier } from '../../replica/consensus/applier.js';
import { closeOpened, type OpenedLog } from '../../replica/data-folder.js';
import { type TransferPart, TransferReader } from '../../replica/snapshot/transfer-reader.js';
import type { DiskError } from '../../storage/disk/disk.js';
import { NodeDisk } from '../../storage/disk/node-disk.js';
import { type Identity, loadIdentity } from '../../storage/folder/folder-files.js';
import { type OpenedWal, openWal } from '../../storage/log/open-wal.js';
import { settleLog } from '../../storage/offline/rescue.js';
import { openSnapshot } from '../../storage/snapshots/snapshot-reader.js';
import type { SnapshotSource, SnapshotWriter } from '../../storage/snapshots/snapshot-store.js';
import { beginSnapshot, writeWholeState } from '../../storage/snapshots/snapshot-writer.js';
import { nodeClock } from '../../transport/api/node-clock.js';
import { encodeSnapshotHeader } from '../../wire/log/snapshot-codec.js';
import { StateChunks } from '../../wire/log/state-codec.js';
import {
  goalOf,
  isAllThere,
  type TransferPart as Part,
} from '../../wire/peer/transfer-position.js';
import { promised } from '../folder/disk-faults.js';
import { lockDataFolder } from '../folder/folder-access.js';
import { newHash, withState } from '../folder/snapshots.js';
import { programVersion } from '../program-version.js';
import { type BackupSummary, type Reported, saveBackup, wait } from './backup.js';

/** Size of one read, bytes. */
const partBytes = 1024 * 1024;

const disk = new NodeDisk();

/**
 * Writes a backup file of a stopped server's data folder.
 * @throws QuorateError when it is not a data folder, a server runs on it, or it is damaged.
 */
export async function saveStopped(
  file: string,
  data: string,
  reported: Reported,
): Promise<BackupSummary> {
  const lock = await lockDataFolder(data);
  try {
    const folder = { disk, directory: data, checksum: crc32 };
    const identity = await promised<Identity>((done) => loadIdentity(folder, done));
    const { membership, fault } = identity;
    if (fault !== undefined) {
      const message = `${data}: ${fault}; take the backup of another member`;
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
    const source = await stateOf(machine, clusterId, file);
    try {
      const { header, fileBytes, sha256 } = source;
      const offer = { type: 'offer', transfer: 1, header, fileBytes, sha256 } as const;
      const parts = partsOf(source, machine, opened);
      const from = { cluster, server, version: programVersion() };
      return await saveBackup(file, from, { offer, parts }, reported);
    } finally {
      source.close();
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

/** Writes the state to a temporary snapshot file beside the backup, and deletes its name at once.
 * It must never be among the server's own snapshots: its last entries may not be committed. */
async function stateOf(machine: Machine, clusterId: string, file: string): Promise<SnapshotSource> {
  const { base, timeMillis, version, rows } = machine.freeze();
  const whole = path.resolve(`${file}.state.tmp`);
  const plan = {
    disk,
    directory: path.dirname(whole),
    name: path.basename(whole),
    header: encodeSnapshotHeader({ clusterId, base, timeMillis, version }),
    checksum: crc32,
    newHash,
    made: (_fileBytes: number, then: () => void) => then(),
    failedAtEnd: () => {},
  };
  try {
    const writer = await promised<SnapshotWriter>((done) => beginSnapshot(plan, done));
    await wait((done) => writeWholeState(new StateChunks(rows), writer, done));
    const deps = { disk, checksum: crc32, newHash };
    return await promised<SnapshotSource>((done) => openSnapshot(whole, deps, done));
  } finally {
    fs.rmSync(whole, { force: true });
  }
}

/** The entries with records, then the state, as a running server sends them. */
async function* partsOf(
  source: SnapshotSource,
  machine: Machine,
  { store }: OpenedWal,
): AsyncGenerator<Part, void> {
  const reader = new TransferReader(source, { store, machine, clock: nodeClock, log: silentLog });
  const goal = goalOf(source);
  let place = { entriesAfter: 0, fileOffset: 0 };
  while (!isAllThere(place, goal)) {
    const part = await new Promise<TransferPart | null>((resolve, reject) => {
      reader.read(place, partBytes, (error: DiskError | null, found) => {
        if (error === null) resolve(found);
        else reject(new QuorateError('DAMAGED', error.message));
      });
    });
    if (part === null) continue;
    place = part.end;
    yield { ...part.body, transfer: 1 };
  }
  reader.close();
}
