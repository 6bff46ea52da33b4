/**
 * A restore that keeps its temporary store gives the new cluster the same state as one that writes
 * the rows of a snapshot.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  checkpointHeader,
  restoreCheckpoint,
} from '../../../../../src/core/replica/checkpoints/checkpoint.ts';
import { promised } from '../../../../../src/core/storage/disk/disk-errors.ts';
import { openStore } from '../../../../../src/core/storage/store/lmdb-store.ts';
import { adoptFile } from '../../../../../src/core/storage/store/store-files.ts';
import { receivedStoreFile } from '../../../../../src/service/server/data-directory/snapshots.ts';
import type { Machine } from '../../../../../src/service/state/machine.ts';
import { rowsForNewCluster } from '../../../../../src/service/state/new-cluster.ts';
import { MachineRestoring, machineFactory } from '../../../../../src/service/state/restoring.ts';
import { Rows } from '../../../../../src/service/state/rows/rows.ts';
import { table } from '../../../../../src/service/state/rows/tables.ts';
import type { StateRow } from '../../../../../src/service/state/snapshots/state-rows.ts';
import { writeFirstSnapshot } from '../../../../../src/service/tools/backup/first-snapshot.ts';
import { withStoreIn } from '../../../../../src/service/tools/temporary-store.ts';
import { Bench, configurationOf, countRows, text } from '../../../../support/state/fixtures.ts';
import { rowsHash } from '../../../../support/state/state-hash.ts';

const index = 1e15;
const configuration = configurationOf([1], [], 'restored');
const base = { index, term: 1, configuration, configurationIndex: index };
const beginning = { index, term: 1, timeMillis: 5, reason: 'restored', bootstrapMember: 1 };

function machineOf(
  header: Parameters<typeof restoreCheckpoint>[1],
  all: Iterable<StateRow>,
  rows?: Rows,
) {
  const restoring = new MachineRestoring(header, rows);
  for (const row of all) restoring.take(row);
  return restoring.finish();
}

const rowsOf = (machine: Machine) => Iterator.from(machine.freeze().rows);

test('the file of the store has the state of the new cluster, and no old session', async () => {
  using directory = fs.mkdtempDisposableSync(join(tmpdir(), 'quorate-first-'));
  const bench = new Bench();
  bench.append('s', 3);
  bench.apply({ op: 'grantLease', tag: null, lease: 7, ttlMillis: 5000 });
  for (const key of ['a', 'b', 'b']) bench.put(key, key.repeat(5000));
  const tag = { session: bench.register(), sequence: 1, acknowledgedBelow: 1 };
  bench.apply({ op: 'deleteRange', key: text('a'), end: null, prevKv: true, tag });
  assert.is(countRows(bench.machine, table.sessionReplies), 1);
  const old = { clusterId: 'old', ...bench.machine.freeze() };
  const header = { clusterId: 'new', base, timeMillis: 5, version: old.version };

  const wanted = await withStoreIn(directory.path, async (store) => {
    // As in a restore, the store has the old rows, and the changes of `beginAnew` are in memory.
    const rows = new Rows(store);
    const machine = machineOf(old, rowsOf(bench.machine), rows);
    const batch = rows.takeBatch();
    await promised((done) => store.write(batch.changes, done));
    batch.written();
    machine.beginAnew(index);
    const expected = machineOf(header, rowsForNewCluster(rowsOf(machine), beginning));
    await writeFirstSnapshot(directory.path, { machine, header, beginning }, store);
    return rowsHash(rowsOf(expected));
  });

  adoptFile(receivedStoreFile(directory.path, index), directory.path);
  const store = await openStore(directory.path, { readOnly: true });
  const found = checkpointHeader(store);
  assert.ok(found);
  assert.equal([found.clusterId, found.base.index], ['new', index]);
  const machine = restoreCheckpoint(machineFactory, found, store);
  assert.is(countRows(machine, table.sessionReplies), 0);
  assert.is(rowsHash(rowsOf(machine)), wanted);
  await new Promise<void>((closed) => store.close(closed));
});

test.run();
