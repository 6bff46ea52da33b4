/**
 * What a server begins from after an installation or a restore: the snapshot on which its log
 * begins, if it belongs to that log.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { LogBase } from '../../../../../src/core/raft/types.ts';
import { misfit, restoreMachine } from '../../../../../src/core/replica/consensus/restore.ts';
import type { RecoveredLog } from '../../../../../src/core/storage/log/log-store.ts';
import type { Machine } from '../../../../../src/service/state/machine.ts';
import { machineFactory } from '../../../../../src/service/state/restoring.ts';
import { MemoryStore } from '../../../../sim/env/memory-store.ts';
import { configurationOf } from '../../../../support/state/fixtures.ts';
import { stateHash } from '../../../../support/state/state-hash.ts';
import { MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { headerAt, SnapshotFixture } from '../../../../support/storage/snapshot-fixture.ts';
import { base } from '../../../../support/storage/wal-fixture.ts';
import { emptyLog, withSnapshot } from '../with-snapshot.ts';

/** A log of term 1. */
function logOf(lastIndex: number, given: Partial<RecoveredLog> = {}): RecoveredLog {
  return { ...emptyLog, lastIndex, termRuns: [{ firstIndex: base.index + 1, term: 1 }], ...given };
}

/** The machine of a log that begins at `at`, or the code of the error. */
function restore(disk: MemoryDisk, at: LogBase, clusterId = 'cluster-1'): Machine | string {
  const { log, files: snapshots } = new SnapshotFixture(disk);
  const recovered = { ...emptyLog, base: at, lastIndex: at.index };
  const store = new MemoryStore();
  let found: Machine | string = 'it never ended';
  const order = { clusterId, recovered, snapshots, store, newestVersion: 1, log };
  restoreMachine({ ...order, machines: machineFactory }, (error, machine) => {
    found = machine ?? String(error?.code);
  });
  disk.drain();
  return found;
}

test('a snapshot gives the same machine', () => {
  const { machine, header, disk } = withSnapshot(130);
  assert.is(stateHash(restore(disk, header.base) as Machine), stateHash(machine));
});

test('trap 42: what is restored knows which entry it is of, and no other is applied to it', () => {
  const { header, disk } = withSnapshot(10);
  const restored = restore(disk, header.base) as Machine;
  assert.is(restored.appliedIndex, base.index + 10);
  assert.is(restored.appliedTerm, 1);
  const again = { index: base.index + 10, term: 1, timeMillis: 0 };
  assert.throws(() => restored.applyNoop(again), /in order, each once/);
});

test('trap 12: a state that is not of this log is not used', () => {
  const { header, disk } = withSnapshot(10);
  assert.is(restore(disk, header.base, 'cluster-2'), 'DAMAGED');
  const fits = (recovered: RecoveredLog): boolean =>
    misfit(header, { clusterId: 'cluster-1', recovered, newestVersion: 1 }) === null;
  const { index } = header.base;
  assert.ok(fits(logOf(index)));
  assert.not(fits(logOf(index - 1)), 'ahead of the log');
  const termRuns = [
    { firstIndex: base.index + 1, term: 1 },
    { firstIndex: index, term: 2 },
  ];
  assert.not(fits(logOf(index + 5, { termRuns })), 'another term there');
  const later = [
    { firstIndex: base.index + 1, term: 1 },
    { firstIndex: index + 1, term: 2 },
  ];
  assert.ok(fits(logOf(index + 5, { termRuns: later })));
  const configurations = [{ index: index - 3, configuration: configurationOf([1, 2]) }];
  assert.not(fits(logOf(index, { configurations })), 'another configuration');
  const behind = [{ index: index + 1, configuration: configurationOf([1, 2]) }];
  assert.ok(fits(logOf(index + 5, { configurations: behind })));
  const late: LogBase = { ...base, index: index + 1 };
  assert.not(fits({ ...logOf(index + 5), base: late }), 'before the log begins');
});

test('a snapshot whose rows are no state is damaged', () => {
  const disk = new MemoryDisk();
  assert.is(new SnapshotFixture(disk).write(12), null);
  assert.is(restore(disk, headerAt(12).base), 'DAMAGED');
});

test.run();
