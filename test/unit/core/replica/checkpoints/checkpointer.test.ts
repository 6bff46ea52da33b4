/**
 * When checkpoints are written, and what a machine that begins from one knows.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  type RowChanges,
  StoreDamageError,
  type StoreError,
} from '../../../../../src/core/base/store.ts';
import { numberKey, rowsIn, withPrefix } from '../../../../../src/core/base/store-keys.ts';
import type { CoreStatus } from '../../../../../src/core/raft/status.ts';
import {
  checkpointHeader,
  restoreCheckpoint,
} from '../../../../../src/core/replica/checkpoints/checkpoint.ts';
import {
  Checkpointer,
  checkpointDefaults,
} from '../../../../../src/core/replica/checkpoints/checkpointer.ts';
import {
  GuardedStore,
  guardedClock,
  guardedDisk,
} from '../../../../../src/core/replica/checkpoints/guarded-store.ts';
import { machineSink } from '../../../../../src/core/replica/consensus/restore.ts';
import type { DiskError } from '../../../../../src/core/storage/disk/disk.ts';
import { Machine, MachineParts } from '../../../../../src/service/state/machine.ts';
import { machineFactory } from '../../../../../src/service/state/restoring.ts';
import { Rows } from '../../../../../src/service/state/rows/rows.ts';
import { table } from '../../../../../src/service/state/rows/tables.ts';
import { StateChunks } from '../../../../../src/service/state/snapshots/state-codec.ts';
import { MemoryStore } from '../../../../sim/env/memory-store.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench as MachineBench, text } from '../../../../support/state/fixtures.ts';
import { range, txn } from '../../../../support/state/key-ops.ts';
import { stateHash } from '../../../../support/state/state-hash.ts';
import { MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { base, EventLog } from '../../../../support/storage/wal-fixture.ts';
import { applyPuts } from '../puts.ts';

class FailingStore extends MemoryStore {
  error: StoreError | null = null;
  isRotten = false;
  writes = 0;

  override get(key: string): Uint8Array | null {
    if (this.isRotten) throw new StoreDamageError('a wrong checksum');
    return super.get(key);
  }

  override write(changes: RowChanges, done: (error: StoreError | null) => void): void {
    this.writes += 1;
    if (this.error === null) super.write(changes, done);
    else done(this.error);
  }
}

class Bench {
  readonly engine = new FailingStore();
  readonly store = new GuardedStore(this.engine);
  readonly rows = new Rows(this.store);
  readonly machine = new Machine(base, MachineParts.of(base, this.rows));
  readonly clock = new FakeClock();
  freeBytes = 1e12;
  readonly shortages: (string | null)[] = [];
  /** The checkpoints behind which the log may be compacted. */
  readonly reported: number[] = [];
  persisted = Number.POSITIVE_INFINITY;
  readonly checkpointer = new Checkpointer(
    { ...checkpointDefaults, entries: 10, unwrittenBytesMax: 100_000 },
    {
      clusterId: 'cluster-1',
      machine: this.machine,
      store: this.store,
      core: { status: () => ({ persisted: this.persisted }) as CoreStatus },
      wal: { reportShortage: (error) => this.shortages.push(error?.code ?? null) },
      clock: this.clock,
      log: new EventLog(),
      diskSpace: () => ({ totalBytes: 2 ** 40, freeBytes: this.freeBytes }),
      reserveBytes: () => 400_000,
      isBetweenEntries: () => true,
      written: ({ index }) => this.reported.push(index - base.index),
      fatal: assert.unreachable,
    },
  );

  /** Applies so many entries. @returns how many the store has afterwards */
  apply(count: number): number {
    applyPuts(this.machine, count);
    this.checkpointer.poll();
    this.clock.settle();
    return this.stored;
  }

  get stored(): number {
    return (checkpointHeader(this.engine)?.base.index ?? base.index) - base.index;
  }

  restored(): Machine {
    const header = checkpointHeader(this.engine);
    assert.ok(header);
    return restoreCheckpoint(machineFactory, header, this.engine);
  }
}

test('a checkpoint is due after enough entries, and gives the same machine', () => {
  const bench = new Bench();
  assert.is(bench.apply(9), 0);
  assert.is(bench.apply(1), 10);
  assert.is(stateHash(bench.restored()), stateHash(bench.machine));
  assert.is(bench.rows.unwrittenBytes, 0);
});

test('the store is never ahead of the durable log', () => {
  const bench = new Bench();
  bench.persisted = base.index + 9;
  assert.is(bench.apply(10), 0);
  bench.persisted += 1;
  assert.is(bench.apply(3), 10);
});

test('the log may be compacted only behind a checkpoint that is on disk', () => {
  const bench = new Bench();
  bench.engine.error = { code: 'ENOSPC', message: 'no space' };
  bench.apply(10);
  assert.equal(bench.reported, []);
  bench.engine.error = null;
  bench.clock.pass(2000);
  bench.apply(0);
  assert.equal(bench.reported, [10]);
});

test('an idle server writes one checkpoint, and a server that stops a last one', () => {
  const bench = new Bench();
  bench.apply(1);
  for (let i = 0; i < 3; i++) {
    bench.clock.pass(10_000);
    assert.is(bench.apply(0), 1);
  }
  assert.is(bench.engine.writes, 1);
  bench.apply(1);
  let storedAtClose = 0;
  bench.checkpointer.close(() => {
    storedAtClose = bench.stored;
  });
  bench.clock.settle();
  assert.is(storedAtClose, 2);
});

test('on a full disk the batch is repeated, and unwritten rows have a limit', () => {
  const bench = new Bench();
  bench.engine.error = { code: 'ENOSPC', message: 'no space' };
  assert.is(bench.apply(10), 0);
  bench.rows.put('y1', new Uint8Array(100_000));
  assert.ok(bench.checkpointer.hasRoom, 'deletions must still be applied');
  bench.rows.put('y2', new Uint8Array(100_000));
  assert.not(bench.checkpointer.hasRoom);
  bench.engine.error = null;
  bench.clock.pass(2000);
  assert.is(bench.apply(0), 10);
  assert.equal(bench.shortages, ['ENOSPC', null]);
  assert.ok(bench.checkpointer.hasRoom);
  assert.is(bench.engine.get('y2')?.length, 100_000);
});

test('on a disk that is nearly full, few scattered rows make a checkpoint due', () => {
  const bench = new Bench();
  const change = (count: number): void => {
    for (let i = 0; i < count; i++) bench.rows.put(`y${numberKey(i)}`, Uint8Array.of(1));
  };
  change(60);
  assert.is(bench.apply(1), 0);
  assert.ok(bench.checkpointer.hasRoom);
  bench.freeBytes = 1_000_000;
  assert.not(bench.checkpointer.hasRoom);
  assert.is(bench.apply(0), 1);
  change(30);
  assert.is(bench.apply(1), 2);
});

test('sweeping leaves room for entries while the store is slow, and goes on by itself', () => {
  const bench = new Bench();
  let steps = 0;
  bench.machine.sweep = () => {
    if (steps < 1000) bench.rows.delete(`y${numberKey(steps++)}`);
    return steps < 1000;
  };
  // No checkpoint can be written.
  bench.persisted = base.index;
  for (let i = 0; i < 5; i++) bench.apply(1);
  assert.ok(steps > 0 && bench.rows.unwrittenBytes < 50_000, `${bench.rows.unwrittenBytes} bytes`);
  bench.persisted = Number.POSITIVE_INFINITY;
  for (let i = 0; i < 30; i++) bench.apply(0);
  assert.is(steps, 1000);
});

test('a checkpoint that lacks a chunk is damaged', () => {
  const bench = new Bench();
  bench.apply(10);
  bench.engine.write([[`C${numberKey(0)}`, null]], () => {});
  assert.throws(() => bench.restored(), /digest/);
  bench.engine.write([['D', text('other')]], () => {});
  assert.throws(() => bench.restored(), /digest/);
});

test('damage is reported once, whoever reads, and nothing is written afterwards', () => {
  const bench = new Bench();
  const reasons: string[] = [];
  bench.store.onDamage = (reason) => reasons.push(reason);
  applyPuts(bench.machine, 10);
  bench.engine.isRotten = true;
  assert.throws(() => bench.store.get('k'));
  bench.engine.isRotten = false;
  assert.throws(() => bench.store.get('k'));
  assert.is(bench.apply(0), 0);
  assert.equal(reasons, ['a wrong checksum']);
});

test('damage that a batch meets is reported, and the batch is not repeated', () => {
  const bench = new Bench();
  const reasons: string[] = [];
  bench.store.onDamage = (reason) => reasons.push(reason);
  bench.engine.error = { code: 'DAMAGED', message: 'a broken link' };
  bench.apply(10);
  bench.clock.pass(2000);
  bench.apply(10);
  assert.equal([reasons, bench.engine.writes, bench.shortages], [['a broken link'], 1, []]);
});

test('a read in the background that meets damage is logged, and other errors are thrown', () => {
  const { clock, store, engine } = new Bench();
  const log = new EventLog();
  const guarded = guardedClock(clock, log);
  engine.isRotten = true;
  guarded.afterTurn(() => store.get('k'));
  guarded.after(5, () => store.get('k'));
  clock.settle();
  clock.pass(5);
  assert.equal(log.events, Array(2).fill('a read of the store failed'));
  guarded.afterTurn(() => {
    throw new Error('a bug');
  });
  assert.throws(() => clock.settle(), /a bug/);
});

test('a snapshot is loaded into a store in batches', () => {
  const { machine, rows } = new Bench();
  for (let i = 0; i < 20; i++) rows.put(`y${numberKey(i)}`, new Uint8Array(1024 * 1024).fill(i));
  const frozen = machine.freeze();
  const engine = new FailingStore();
  let hash = '';
  const keep = (loaded: Machine): void => {
    hash = stateHash(loaded);
  };
  const sink = machineSink(machineFactory, { ...frozen, clusterId: 'cluster-1' }, keep, engine);
  const chunks = new StateChunks(frozen.rows);
  for (let chunk = chunks.next(); chunk !== null; chunk = chunks.next()) {
    sink.chunk(chunk);
    sink.drain((error) => assert.is(error, null));
  }
  sink.drain((error) => assert.is(error, null), true);
  sink.end();
  assert.is(engine.writes, 10);
  assert.is(hash, stateHash(machine));
});

test('the next batch is decoded while one is written, and the end waits for the result', () => {
  const { machine, rows } = new Bench();
  for (let i = 0; i < 4; i++) rows.put(`y${numberKey(i)}`, new Uint8Array(1024 * 1024).fill(i));
  const frozen = machine.freeze();
  const writes: ((error: DiskError | null) => void)[] = [];
  const store = Object.assign(new MemoryStore(), {
    write: (_changes: unknown, done: (typeof writes)[number]) => writes.push(done),
  });
  const sink = machineSink(machineFactory, { ...frozen, clusterId: 'cluster-1' }, () => {}, store);
  const chunks = new StateChunks(frozen.rows);
  const drained: (string | undefined)[] = [];
  const done = (error: DiskError | null): number => drained.push(error?.code);
  for (let chunk = chunks.next(); chunk !== null; chunk = chunks.next()) {
    sink.chunk(chunk);
    sink.drain(done);
  }
  assert.equal([writes.length, drained.length], [1, 3]);
  writes[0]?.(null);
  sink.drain(done, true);
  assert.equal([writes.length, drained.length], [2, 4]);
  writes[1]?.({ code: 'ENOSPC', message: 'the disk is full' });
  assert.is(drained[4], 'ENOSPC');
});

test('damage that is met after a write, or after an answer of the disk, is not thrown', () => {
  const { store, engine } = new Bench();
  const [disk, log] = [new MemoryDisk(), new EventLog()];
  engine.isRotten = true;
  store.write([], () => store.get('k'));
  assert.ok(store.isDamaged);
  const guarded = guardedDisk(disk, log);
  guarded.makeDirectory('log', () => store.get('k'));
  guarded.open('log/a', { write: true, create: true, dataSync: false }, (_error, file) => {
    file?.read(new Uint8Array(1), 0, () => store.get('k'));
    store.get('k');
  });
  disk.drain();
  assert.equal(log.events, Array(3).fill('a read of the store failed'));
});

test('a row that the machine misses is not taken for damage that is being repaired', () => {
  const [bench, clock] = [new MachineBench(), new FakeClock()];
  const rows = bench.machine.rows as Rows;
  bench.put('k', 'v'.repeat(10_000));
  for (const [name] of rowsIn(rows, withPrefix(table.values))) rows.delete(name);
  guardedClock(clock, new EventLog()).afterTurn(() =>
    bench.machine.readKeys(txn([], [range('k')])),
  );
  assert.throws(() => clock.settle(), /is missing/);
});

test.run();
