/**
 * A data directory on disk with every kind of file that a server leaves, and small ones: a log with
 * closed segments, an archive of its own and one that came with a backup, a snapshot, a reserve.
 * It belongs to a member whose log went on after a restore.
 */

import { crc32 } from 'node:zlib';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import type { Entry, LogBase, Membership } from '../../../src/core/raft/types.ts';
import { restoreMachine } from '../../../src/core/replica/consensus/restore.ts';
import {
  type Identity,
  loadIdentity,
  saveAddressBook,
  saveBootstrap,
} from '../../../src/core/storage/directory/directory-files.ts';
import type { Done } from '../../../src/core/storage/disk/disk.ts';
import { promised } from '../../../src/core/storage/disk/disk-errors.ts';
import { NodeDisk } from '../../../src/core/storage/disk/node-disk.ts';
import { reserveName } from '../../../src/core/storage/log/disk-space-guard.ts';
import { type OpenedWal, openWal } from '../../../src/core/storage/log/open-wal.ts';
import { writeWhole } from '../../../src/core/storage/segments/segment-files.ts';
import { SnapshotFiles } from '../../../src/core/storage/snapshots/snapshot-files.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import type { Command } from '../../../src/service/state/commands/commands.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import { machineFactory } from '../../../src/service/state/restoring.ts';
import { StateChunks } from '../../../src/service/state/snapshots/state-codec.ts';
import { machineVersions } from '../../../src/service/state/versions.ts';
import { saveBackup } from '../../../src/service/tools/backup/backup.ts';
import { restoreBackup } from '../../../src/service/tools/backup/restore-backup.ts';
import { MemoryStore } from '../../sim/env/memory-store.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { text } from '../../support/state/fixtures.ts';
import { EventLog } from '../../support/storage/wal-fixture.ts';

const segmentBytesMax = 8192;
const disk = new NodeDisk();

/** Makes it at `data`; `backup` is where the backup that it came from is written. */
export async function makeSmallDirectory(data: string, backup: string): Promise<void> {
  await makeBackup(`${data}.first`, backup);
  await restoreBackup(backup, { data, id: 'a', segmentBytesMax }, () => {});
  const directory = { disk, directory: data, checksum: crc32 };
  const identity = await promised<Identity>((done) => loadIdentity(directory, done));
  const run = await SmallRun.open(data, identity.membership as Membership);
  await run.write(40);
  const base = await run.snapshot();
  await run.write(40);
  await run.compact(base);
  await run.write(40);
  await run.close();
  const record = {
    format: 1,
    clusterName: 'quorate',
    bootstrapMembers: [{ peerId: 'p1', incarnation: '0123456789abcdef', name: 'a' }],
    nonce: '00112233445566778899',
  };
  const signatures = [{ peerId: 'p1', signature: 'aabb' }];
  await wait((done) => saveBootstrap(directory, { record, signatures }, done));
  await wait((done) => saveAddressBook(directory, [{ peerId: 'p2', addresses: ['b:1'] }], done));
  const space = { directory: `${data}/log`, name: reserveName, content: new Uint8Array(0) };
  await wait((done) => writeWhole(disk, { ...space, bytes: segmentBytesMax }, done));
}

/** Has a server run for a moment, and takes a backup of it. */
async function makeBackup(data: string, backup: string): Promise<void> {
  const server = await createTestServer({ id: 'a', data });
  const client = await connect({ server });
  for (let i = 0; i < 40; i++) await client.append('x'.repeat(300), { stream: `s${i % 3}` });
  await client.put('key', 'value');
  const from = { cluster: 'quorate', server: 'a', version: '0' };
  await saveBackup(backup, from, await client.backup(), () => {});
  await client.close();
  await server.stop();
}

/** A member without a network: its log, its machine, its snapshots. */
class SmallRun {
  readonly #clusterId: string;
  readonly #opened: OpenedWal;
  readonly #snapshots: SnapshotFiles;
  readonly #machine: Machine;

  private constructor(
    clusterId: string,
    parts: { opened: OpenedWal; snapshots: SnapshotFiles; machine: Machine },
  ) {
    this.#clusterId = clusterId;
    this.#opened = parts.opened;
    this.#snapshots = parts.snapshots;
    this.#machine = parts.machine;
  }

  static async open(data: string, { clusterId, memberId }: Membership): Promise<SmallRun> {
    const log = new EventLog();
    const options = { directory: `${data}/log`, clusterId, memberId, segmentBytesMax };
    const fatal = (): void => {
      throw new Error('the writing the log failed');
    };
    const deps = { disk, checksum: crc32, clock: nodeClock, log, onFatal: fatal };
    const own = { ...options, waitsForDiskSpace: false };
    const opened = await promised<OpenedWal>((done) => openWal(own, deps, done));
    const snapshots = new SnapshotFiles(data, { disk, checksum: crc32, log });
    const { recovered } = opened;
    const { newest: newestVersion } = machineVersions;
    const order = { clusterId, recovered, snapshots, newestVersion, log, store: new MemoryStore() };
    const machine = await promised<Machine>((done) =>
      restoreMachine({ ...order, machines: machineFactory }, done),
    );
    return new SmallRun(clusterId, { opened, snapshots, machine });
  }

  /** Writes so many entries, some of them with records. */
  async write(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const index = this.#machine.appliedIndex + 1;
      const key = text(`key ${index}`);
      const command: Command =
        i % 2 === 0
          ? { op: 'append', tag: null, stream: 's1', records: [text('y'.repeat(400))] }
          : { op: 'put', tag: null, key, value: key, lease: 0, prevKv: false };
      const term = this.#machine.appliedTerm + (i === 0 ? 1 : 0);
      const timeMillis = this.#machine.timeMillis + 1;
      const data = encodeCommand(command).slice();
      const about = { index, term, timeMillis };
      const entry: Entry = { ...about, kind: 'command', data, configuration: null, encoded: null };
      const hardState = i === 0 ? { term, vote: 1 } : null;
      await new Promise<void>((done) => {
        this.#opened.store.append({ truncateFrom: null, hardState, entries: [entry] }, done);
      });
      this.#machine.apply(about, command);
    }
  }

  /** @returns where it stands. */
  async snapshot(): Promise<LogBase> {
    const { base, timeMillis, version, rows } = this.#machine.freeze();
    const header = { clusterId: this.#clusterId, base, timeMillis, version };
    await new Promise<void>((done) => this.#snapshots.clear(done));
    await wait((done) => this.#snapshots.write(header, new StateChunks(rows), done));
    return base;
  }

  async compact(base: LogBase): Promise<void> {
    const { store } = this.#opened;
    const retainedRanges = this.#machine.countRecords(store.rangesUpTo(base.index));
    retainedRanges.look(Number.POSITIVE_INFINITY);
    await new Promise((done) => store.compact(base, retainedRanges.holdsRecords(), done));
  }

  close(): Promise<void> {
    return new Promise((done) => this.#opened.store.close(done));
  }
}

function wait(work: (done: Done) => void): Promise<null> {
  return promised<null>((done) => work((error) => done(error, null)));
}
