/**
 * Snapshots of the machine: what is frozen stays as it was while the machine goes on, and a machine
 * made of its rows is the same machine. The seeds of a failure are in its message.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { PackedRows } from '../../../../../src/core/base/encoding/packed-rows.ts';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { StateRowError } from '../../../../../src/core/machine/row-chunks.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import { MachineRestoring } from '../../../../../src/service/state/restoring.ts';
import { Rows } from '../../../../../src/service/state/rows/rows.ts';
import { StoredRows } from '../../../../../src/service/state/rows/stored-rows.ts';
import { decodeRows, StateChunks } from '../../../../../src/service/state/snapshots/state-codec.ts';
import type {
  FrozenState,
  RowOf,
  StateRow,
} from '../../../../../src/service/state/snapshots/state-rows.ts';
import { Bench, base, configurationOf, text } from '../../../../support/state/fixtures.ts';
import { put } from '../../../../support/state/key-ops.ts';
import { stateHash } from '../../../../support/state/state-hash.ts';
import { applyStep, History } from '../snapshot-world.ts';

/** A machine of what was frozen, through its bytes. `between` runs between two chunks. */
function restored(frozen: FrozenState, between: () => void = () => {}): Machine {
  const restoring = new MachineRestoring(frozen);
  const chunks = new StateChunks(frozen.rows);
  for (let chunk = chunks.next(); chunk !== null; chunk = chunks.next()) {
    decodeRows(chunk, (row) => restoring.take(row));
    between();
  }
  return restoring.finish();
}

/** All rows of what is frozen, copied. */
function rowsOf(frozen: FrozenState): StateRow[] {
  const rows: StateRow[] = [];
  for (let step = frozen.rows.next(); step.done !== true; step = frozen.rows.next()) {
    rows.push(structuredClone(step.value));
  }
  return rows;
}

test('a machine restored while the frozen one went on is the same, and goes on the same', () => {
  for (let seed = 1; seed <= 150; seed++) {
    const rng = new Rng(seed);
    const history = new History(rng, base.index);
    const machine = new Machine(base);
    for (let i = rng.below(600); i > 0; i--) applyStep(machine, history.next());
    const hash = stateHash(machine);
    const frozen = machine.freeze();
    const steps: ReturnType<History['next']>[] = [];
    const replies: unknown[] = [];
    const goOn = (): void => {
      for (let i = rng.below(60); i > 0; i--) {
        const step = history.next();
        steps.push(step);
        replies.push(applyStep(machine, step));
      }
    };
    // Frozen again in between, what was frozen first stays as well.
    goOn();
    if (seed % 3 === 0) machine.freeze();
    const twin = restored(frozen, goOn);
    goOn();
    assert.is(stateHash(twin), hash, `seed ${seed}: another state`);
    for (const [i, step] of steps.entries()) {
      assert.equal(applyStep(twin, step), replies[i], `seed ${seed}: another reply`);
    }
    assert.is(stateHash(twin), stateHash(machine), `seed ${seed}: another course`);
    assert.equal(twin.members.members, machine.members.members);
    assert.equal(twin.configuration(), machine.configuration());
    assert.equal(twin.members.tombstones, machine.members.tombstones);
    assert.equal(twin.policy(), machine.policy());
    assert.equal(
      twin.streams.list({ prefix: '', after: '', limit: 100 }),
      machine.streams.list({ prefix: '', after: '', limit: 100 }),
    );
    assert.equal(twin.streams.locate('log', 1, 1000), machine.streams.locate('log', 1, 1000));
  }
});

test('a snapshot of a restored machine has the same rows', () => {
  for (let seed = 1; seed <= 30; seed++) {
    const rng = new Rng(1000 + seed);
    const history = new History(rng, base.index);
    const machine = new Machine(base);
    for (let i = 500; i > 0; i--) applyStep(machine, history.next());
    const twin = restored(machine.freeze());
    assert.equal(rowsOf(twin.freeze()), rowsOf(machine.freeze()), `seed ${seed}`);
    assert.equal(twin.freeze().base, machine.freeze().base);
  }
});

test('trap 45: a request that was repeated before the snapshot is not done again after it', () => {
  const bench = new Bench();
  const session = bench.register();
  const tag = { session, sequence: 1, acknowledgedBelow: 1 };
  const first = bench.append('log', 3, tag);
  const twin = restored(bench.machine.freeze());
  const meta = { index: twin.appliedIndex + 1, term: 1, timeMillis: 2000 };
  const again = twin.apply(meta, { op: 'append', tag, stream: 'log', records: [text('r')] });
  assert.equal(again, first);
  assert.is(twin.stream('log')?.nextSeq, 4);
});

test('trap 45: configuration, tombstones and history are in a snapshot', () => {
  const bench = new Bench();
  bench.machine.applyConfiguration(bench.meta(), configurationOf([1, 2, 3]));
  bench.machine.applyConfiguration(bench.meta(), configurationOf([1, 3], [4], 'swap'));
  bench.put('k', 'v');
  const frozen = bench.machine.freeze();
  assert.is(frozen.base.index, 4);
  assert.is(frozen.base.configurationIndex, 3);
  assert.equal(frozen.base.configuration, configurationOf([1, 3], [4], 'swap'));
  const twin = restored(frozen);
  assert.equal(twin.members.tombstones, bench.machine.members.tombstones);
  assert.equal(twin.members.history, bench.machine.members.history);
  assert.equal([...twin.members.names()], [...bench.machine.members.names()]);
});

test('a long value is written once, and a chunk has at most one', () => {
  const bench = new Bench();
  const value = new Uint8Array(3_000_000).map((_, i) => i % 251);
  for (const key of ['a', 'b']) {
    bench.apply({ ...put(key, null, { value }), tag: null });
  }
  const chunks = new StateChunks(bench.machine.freeze().rows);
  const restoring = new MachineRestoring({ ...bench.machine.freeze(), timeMillis: 1000 });
  let count = 0;
  for (let chunk = chunks.next(); chunk !== null; chunk = chunks.next()) {
    assert.ok(chunk.length <= value.length + 64 * 1024, `${chunk.length} bytes`);
    decodeRows(chunk, (row) => restoring.take(row));
    count += 1;
  }
  assert.is(count, 2);
  assert.is(stateHash(restoring.finish()), stateHash(bench.machine));
});

test('freezing costs no more when the state is large', () => {
  const large = new Bench();
  for (let i = 0; i < 100_000; i++) {
    large.put(`key ${i}`, 'value');
    large.append(`stream ${i % 20_000}`, 1);
  }
  // If each freeze walked the state, these would visit ten billion items, and never end in time.
  for (let i = 0; i < 50_000; i++) {
    const { base, done } = large.machine.freeze();
    assert.is(base.index, large.machine.appliedIndex);
    done();
  }
});

test('rows that are no state are rejected with an error of their own', () => {
  const rng = new Rng(7);
  const history = new History(rng, base.index);
  const machine = new Machine(base);
  for (let i = 400; i > 0; i--) applyStep(machine, history.next());
  const frozen = machine.freeze();
  const rows = rowsOf(frozen);
  const take = (list: readonly StateRow[]): void => {
    const restoring = new MachineRestoring(frozen);
    for (const row of list) restoring.take(row);
    restoring.finish();
  };
  take(rows);
  let rejected = 0;
  for (let i = 0; i < rows.length; i++) {
    for (const list of [rows.toSpliced(i, 1), rows.toSpliced(i, 0, rows[i] as StateRow)]) {
      try {
        take(list);
      } catch (error) {
        assert.instance(error, StateRowError);
        rejected += 1;
      }
    }
  }
  // A tombstone, a session without replies, or a stream may be missing without contradiction:
  // that all are there is what the end of the file says.
  assert.ok(rejected > rows.length, `${rejected} of ${2 * rows.length}`);
});

test('stored rows travel in short runs of one table, and a wrong run is rejected', () => {
  const rows = new Rows();
  const sizes = { ya: 20_000, yb: 10_000, yc: 10_000, yd: 50_000, ye: 1, za: 1 };
  for (const [key, bytes] of Object.entries(sizes)) rows.put(key, new Uint8Array(bytes));
  const runs = [...new StoredRows(rows).freeze('all').rows] as RowOf<'stored'>[];
  const keys = runs.map(({ run }) => [...new PackedRows([run])].map(([key]) => key).join(' '));
  assert.equal(keys, ['ya yb', 'yc', 'yd', 'ye', 'za']);
  const [first, second] = runs as [RowOf<'stored'>, RowOf<'stored'>];
  const restoring = (...some: RowOf<'stored'>[]) => {
    const part = new StoredRows(new Rows());
    return () => some.map((row) => part.restore(row));
  };
  assert.not.throws(restoring(...runs));
  assert.throws(restoring(second, first), /out of order/);
  assert.throws(restoring(second, second), /out of order/);
  assert.throws(restoring({ ...first, table: 0 }), /out of order/);
  assert.throws(restoring({ ...first, run: first.run.subarray(0, -1) }), /bytes wanted/);
});

test.run();
