/**
 * When snapshots are written, and what a server begins from: over snapshot files on a disk in
 * memory, with a machine that applies commands and a log whose disk may be behind.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Machine } from '../../src/machine/machine.js';
import type { LogBase } from '../../src/raft/types.js';
import { restoreMachine } from '../../src/replica/consensus/restore.js';
import type { RecoveredLog } from '../../src/storage/log/log-store.js';
import { snapshotName } from '../../src/storage/snapshots/snapshot-files.js';
import { configurationOf } from '../machine/fixtures.js';
import { stateHash } from '../machine/state-hash.js';
import { MemoryDisk } from '../storage/memory-disk.js';
import { SnapshotFixture } from '../storage/snapshot-fixture.js';
import { base } from '../storage/wal-fixture.js';
import { ServerRun } from './snapshot-life.js';

const nothing: RecoveredLog = {
  hardState: { term: 1, vote: 0 },
  origin: base,
  base,
  termRuns: [],
  configurations: [],
  lastIndex: base.index,
  tail: [],
  tornBytes: 0,
};

/** The log that has what a machine of `ServerRun` applied. */
function logOf(lastIndex: number, given: Partial<RecoveredLog> = {}): RecoveredLog {
  return { ...nothing, lastIndex, termRuns: [{ firstIndex: base.index + 1, term: 1 }], ...given };
}

/** What the next life begins from: the index, 0: nothing. */
function restoredIndex(disk: MemoryDisk, recovered: RecoveredLog, clusterId = 'cluster-1'): number {
  const { log, files } = new SnapshotFixture(disk);
  let found: Machine | null | undefined;
  restoreMachine(
    { clusterId, recovered, snapshots: files, newestVersion: 1, log },
    (_, machine) => {
      found = machine;
    },
  );
  disk.drain();
  assert.ok(found !== undefined, 'it never ended');
  return found?.appliedIndex ?? 0;
}

const at = (index: number): string => snapshotName(base.index + index);

test('only one is under way', () => {
  const run = new ServerRun(10);
  run.apply(10);
  run.apply(10);
  run.settle();
  assert.equal(run.names, [at(20)]);
  assert.equal(run.fixture.log.events, ['snapshot written', 'snapshot written']);
});

test('a snapshot waits for the own disk: it is never ahead of the log', () => {
  const run = new ServerRun(10);
  run.persisted = base.index + 9;
  run.apply(10);
  run.settle();
  run.snapshotter.ticked();
  run.settle();
  assert.equal(run.names, [`${at(10)}.tmp`]);
  run.persisted = base.index + 10;
  run.snapshotter.ticked();
  run.settle();
  assert.equal(run.names, [at(10)]);
});

test('what the disk does not take is dropped', () => {
  const run = new ServerRun(10);
  let isFull = true;
  run.fixture.disk.faultAt = (_n, name) => {
    return isFull && name.startsWith('write') ? { code: 'ENOSPC' } : null;
  };
  run.apply(10);
  run.settle();
  assert.equal(run.names, []);
  assert.equal(run.fixture.log.events, ['snapshot dropped']);
  isFull = false;
  run.apply(10);
  run.settle();
  assert.equal(run.names, [at(20)]);
});

test('who wants a snapshot of now gets one, and none is made without success', () => {
  const run = new ServerRun(1000);
  const reported: (string | null)[] = [];
  const want = (): void => run.snapshotter.want((fault) => reported.push(fault));
  run.apply(5);
  want();
  run.settle();
  want();
  run.apply(1);
  want();
  run.apply(1);
  want();
  run.settle();
  assert.equal(run.names, [at(7)], 'the last was asked for while one was under way');
  assert.equal(reported, [null, null, null, null]);
  run.stop();
  want();
  assert.is(reported.at(-1), 'the server stops');
});

test('a stop does not wait for a disk that hangs, nor for a log that is behind', () => {
  const hanging = new ServerRun(10);
  hanging.apply(10);
  let isDone = false;
  hanging.snapshotter.stop(() => {
    isDone = true;
  });
  hanging.fixture.disk.drain(3);
  hanging.clock.pass(1000);
  assert.not(isDone, 'what is in flight ends first');
  hanging.settle();
  assert.ok(isDone);
  assert.equal(hanging.names, []);
  const behind = new ServerRun(10);
  behind.persisted = 0;
  behind.apply(10);
  behind.settle();
  assert.ok(behind.stop());
  assert.equal(behind.names, []);
});

test('a snapshot gives the same machine', () => {
  const first = new ServerRun(100);
  first.apply(130);
  first.settle();
  const { disk } = first.fixture;
  const recovered = logOf(base.index + 130);
  let machine: Machine | null = null;
  const { log, files } = new SnapshotFixture(disk);
  restoreMachine(
    { clusterId: 'cluster-1', recovered, snapshots: files, newestVersion: 1, log },
    (_, found) => {
      machine = found;
    },
  );
  disk.drain();
  assert.equal(log.events, ['snapshot restored']);
  const restored = machine as unknown as Machine;
  assert.is(stateHash(restored), stateHash(first.machine));
});

test('trap 42: what is restored knows which entry it is of, and no other is applied to it', () => {
  const run = new ServerRun(10);
  run.apply(10);
  run.settle();
  let machine: Machine | null = null;
  const { log, files } = new SnapshotFixture(run.fixture.disk);
  const recovered = logOf(base.index + 12);
  restoreMachine(
    { clusterId: 'cluster-1', recovered, snapshots: files, newestVersion: 1, log },
    (_, found) => {
      machine = found;
    },
  );
  run.fixture.disk.drain();
  const restored = machine as unknown as Machine;
  assert.is(restored.appliedIndex, base.index + 10);
  assert.is(restored.appliedTerm, 1);
  const again = { index: base.index + 10, term: 1, timeMillis: 0 };
  assert.throws(() => restored.applyNoop(again), /in order, each once/);
});

test('a log that was compacted cannot begin without a snapshot', () => {
  const disk = new MemoryDisk();
  const { log, files } = new SnapshotFixture(disk);
  const recovered = logOf(50, { base: { ...base, index: 40, term: 1 } });
  let code: string | undefined;
  restoreMachine(
    { clusterId: 'cluster-1', recovered, snapshots: files, newestVersion: 1, log },
    (error) => {
      code = error?.code;
    },
  );
  disk.drain();
  assert.is(code, 'DAMAGED');
});

test('trap 12: a snapshot that is not of this log is skipped', () => {
  const run = new ServerRun(10);
  run.apply(10);
  run.settle();
  const { disk } = run.fixture;
  const index = base.index + 10;
  assert.is(restoredIndex(disk, logOf(index)), index);
  assert.is(restoredIndex(disk, logOf(index), 'cluster-2'), 0, 'another cluster');
  assert.is(restoredIndex(disk, logOf(index - 1)), 0, 'ahead of the log');
  const termRuns = [
    { firstIndex: base.index + 1, term: 1 },
    { firstIndex: index, term: 2 },
  ];
  assert.is(restoredIndex(disk, logOf(index + 5, { termRuns })), 0, 'another term there');
  const later = [
    { firstIndex: base.index + 1, term: 1 },
    { firstIndex: index + 1, term: 2 },
  ];
  assert.is(restoredIndex(disk, logOf(index + 5, { termRuns: later })), index);
  const configurations = [{ index: index - 3, configuration: configurationOf([1, 2]) }];
  assert.is(restoredIndex(disk, logOf(index, { configurations })), 0, 'another configuration');
  const behind = [{ index: index + 1, configuration: configurationOf([1, 2]) }];
  assert.is(restoredIndex(disk, logOf(index + 5, { configurations: behind })), index);
  const late: LogBase = { ...base, index: index + 1 };
  assert.is(restoredIndex(disk, { ...logOf(index + 5), base: late }), 0, 'before the log begins');
});

test('a snapshot is deleted a minute after its last use', () => {
  const run = new ServerRun(10);
  run.apply(10);
  run.settle();
  const namesAfterMinute = (isUsed: boolean): readonly string[] => {
    run.isUsed = isUsed;
    run.clock.pass(60_000);
    run.snapshotter.ticked();
    run.settle();
    return run.names;
  };
  assert.equal(namesAfterMinute(true), [at(10)]);
  assert.equal(namesAfterMinute(false), []);
});

test('a snapshot that went bad is not sent again: another one is written', () => {
  const run = new ServerRun(10);
  run.apply(10);
  run.settle();
  const bytes = run.fixture.disk.peek(`data/snapshots/${at(10)}`);
  bytes[bytes.length - 50] = (bytes[bytes.length - 50] as number) ^ 1;
  run.fixture.files.validateNewest();
  run.settle();
  run.snapshotter.want(() => {});
  run.settle();
  assert.equal(run.fixture.log.events, [
    'snapshot written',
    'snapshot skipped',
    'snapshot written',
  ]);
});

test('a snapshot whose rows are no state is skipped', () => {
  const disk = new MemoryDisk();
  assert.is(new SnapshotFixture(disk).write(base.index + 12), null);
  const termRuns = [{ firstIndex: base.index + 1, term: 7 }];
  assert.is(restoredIndex(disk, logOf(base.index + 20, { termRuns })), 0);
});

test.run();
