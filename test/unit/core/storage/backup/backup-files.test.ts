/**
 * Backup files and the directory that is made of one, over a disk in memory: a disk that is full or
 * fails, or loses power, at any step leaves a whole file under its name or none, and a directory
 * that is a server's whole or not at all.
 */

import { Readable } from 'node:stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../../../src/core/base/log.ts';
import type { Entry, Membership } from '../../../../../src/core/raft/types.ts';
import { encodeBackup } from '../../../../../src/core/storage/backup/backup-format.ts';
import {
  type ReadBackup,
  readBackup,
} from '../../../../../src/core/storage/backup/backup-reader.ts';
import {
  type Identity,
  loadIdentity,
} from '../../../../../src/core/storage/directory/directory-files.ts';
import type { Done } from '../../../../../src/core/storage/disk/disk.ts';
import { writeNewDirectory } from '../../../../../src/core/storage/offline/new-directory.ts';
import { outputStep, writeOutput } from '../../../../../src/core/storage/offline/output-file.ts';
import { SnapshotFiles } from '../../../../../src/core/storage/snapshots/snapshot-files.ts';
import {
  countingSink,
  StateChunks,
} from '../../../../../src/service/state/snapshots/state-codec.ts';
import { Bench } from '../../../../support/state/fixtures.ts';
import { type Fate, MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { newHash, SnapshotFixture } from '../../../../support/storage/snapshot-fixture.ts';
import { untilIdle } from '../../../../support/storage/until-idle.ts';
import { base, checksum, commands, WalFixture } from '../../../../support/storage/wal-fixture.ts';
import { leaderSnapshot } from '../incoming-fixture.ts';

const last = 40;
const state = leaderSnapshot(last, { keys: 5 });
const about = {
  cluster: 'quorate',
  clusterId: 'cluster-1',
  index: last,
  term: 3,
  time: '2026-12-18T00:00:00.000Z',
  server: 'a',
  version: '0.1.0',
};
const path = 'backups/one';

/** What reading gave. */
interface Found {
  readonly code: string;
  readonly entries: number;
  readonly backup: ReadBackup | null;
}

/** Writes a backup; the error, or 'none': no answer, for the power went. */
function write(disk: MemoryDisk): Promise<Error | null | 'none'> {
  const sent = Readable.from([
    { after: 0, upTo: 20, entries: commands(4, 20, 1, 300) },
    { after: 20, upTo: last, entries: [] },
    { bytes: state.bytes.subarray(0, 100) },
    { bytes: state.bytes.subarray(100) },
  ]);
  const output = { parts: encodeBackup(about, sent, { checksum, newHash }), check: () => null };
  const name = { directory: 'backups', name: 'one' };
  return untilIdle(disk, () => writeOutput(disk, name, output).catch((error: Error) => error));
}

function read(disk: MemoryDisk): Found {
  disk.isManual = true;
  let code = 'no answer';
  let entries = 0;
  let found: ReadBackup | null = null;
  const sink = {
    entries: (some: readonly Entry[], done: Done): void => {
      entries += some.length;
      done(null);
    },
    state: () => countingSink,
    progress: () => {},
  };
  readBackup(path, { disk, checksum, newHash }, sink, (error, backup) => {
    code = error?.code ?? 'whole';
    found = backup;
  });
  disk.drain();
  return { code, entries, backup: found };
}

test('a backup reads back as it was written', async () => {
  const disk = new MemoryDisk();
  assert.is(await write(disk), null);
  const { code, entries, backup } = read(disk);
  assert.is(code, 'whole');
  assert.is(entries, 17);
  assert.equal(backup?.about, about);
  assert.is(backup?.state.fileBytes, state.bytes.length);
  assert.is(await write(disk), null, 'another one takes its place');
});

test('every bit of it counts', async () => {
  const disk = new MemoryDisk();
  await write(disk);
  const bytes = disk.peek(path);
  for (let at = 0; at < bytes.length; at += 7) {
    const was = bytes[at] as number;
    bytes[at] = was ^ (1 << (at % 8));
    assert.is.not(read(disk).code, 'whole', `byte ${at}`);
    bytes[at] = was;
  }
  assert.is(read(disk).code, 'whole');
});

test('a disk that is full or fails at any step leaves only the file before', async () => {
  const counted = new MemoryDisk();
  await write(counted);
  for (let at = 1; at <= counted.operations; at++) {
    const disk = new MemoryDisk();
    disk.put(path, new Uint8Array([1, 2, 3]));
    disk.faultAt = (n) => (n === at ? { code: 'ENOSPC', taken: 'half' } : null);
    const outcome = await write(disk);
    if (outcome === null) continue;
    assert.match(String(outcome), /: ENOSPC; free some space/, `operation ${at}`);
    let names: readonly string[] = [];
    disk.list('backups', (_error, found) => {
      names = found;
    });
    disk.drain();
    assert.equal(names, ['one'], `operation ${at}: ${disk.trace.at(-1)}`);
  }
});

test('a power cut at any step leaves under its name a whole backup or none', async () => {
  const counted = new MemoryDisk();
  await write(counted);
  const fates: readonly Fate[] = ['old', 'new', 'zero'];
  for (let at = 0; at <= counted.operations; at++) {
    for (const fate of fates) {
      const disk = new MemoryDisk();
      disk.crashAt = at;
      await write(disk);
      const { code } = read(disk.afterCrash(() => fate));
      assert.ok(['whole', 'ENOENT'].includes(code), `operation ${at}, ${fate}: ${code}`);
    }
  }
});

const membership: Membership = {
  clusterName: 'quorate',
  clusterId: 'cluster-2',
  memberId: 2,
  joinIndex: 0,
};
const identity = { privateKey: Uint8Array.of(1, 2), incarnation: 'aabb', membership };
const begins = { ...base, index: 1000, term: 3, configurationIndex: 1000 };

/** Makes a directory of the backup on this disk. */
async function restore(disk: MemoryDisk): Promise<void> {
  const bench = new Bench();
  bench.put('key', 'value');
  const { rows } = bench.machine.freeze();
  const header = { clusterId: 'cluster-2', base: begins, timeMillis: 1, version: 1 };
  const snapshots = new SnapshotFiles('data', { disk, checksum, log: silentLog });
  const order = {
    directory: { disk, directory: 'data', checksum, newHash },
    identity,
    origin: base,
    base: begins,
    writeSnapshot: () => outputStep((done) => snapshots.write(header, new StateChunks(rows), done)),
    backup: path,
    segmentBytesMax: 4096,
    progress: () => {},
  };
  await untilIdle(disk, () => writeNewDirectory(order));
}

function identityOn(disk: MemoryDisk): Identity | null {
  disk.isManual = true;
  let found: Identity | null = null;
  loadIdentity({ disk, directory: 'data', checksum }, (_error, loaded) => {
    found = loaded;
  });
  disk.drain();
  return found;
}

test('a power cut while a directory is made leaves no server, or one that has all', async () => {
  const counted = new MemoryDisk();
  await write(counted);
  const before = counted.operations;
  await restore(counted);
  let whole = 0;
  for (let at = before; at <= counted.operations; at++) {
    for (const fate of ['old', 'new', 'zero'] as const) {
      const disk = new MemoryDisk();
      await write(disk);
      disk.crashAt = at;
      await restore(disk);
      const after = disk.afterCrash(() => fate);
      if (identityOn(after) === null) continue;
      whole += 1;
      const options = { directory: 'data/log', clusterId: 'cluster-2', segmentBytesMax: 4096 };
      const wal = new WalFixture(after, options);
      const { store, recovered } = wal.open();
      assert.is(recovered.base.index, 1000);
      assert.is(recovered.origin.index, base.index);
      assert.is(wal.readRecords(store, 4, 20).length, 17, 'the records are there');
      let index = 0;
      new SnapshotFixture(after).files.load(
        1000,
        () => countingSink,
        (error) => {
          index = error === null ? 1000 : 0;
        },
      );
      after.drain();
      assert.is(index, 1000);
    }
  }
  assert.ok(whole > 0, 'at the end it is one');
});

test.run();
