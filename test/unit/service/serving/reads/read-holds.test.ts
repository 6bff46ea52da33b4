/**
 * A list that is read in pages keeps its revision through a compaction. No reader does so for ever.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { etcdStorage } from '../../../../../src/addons/etcd/files/etcd-storage.ts';
import { QuorateError } from '../../../../../src/core/base/errors.ts';
import { ViewEndedError } from '../../../../../src/core/base/store.ts';
import { GuardedStore } from '../../../../../src/core/replica/checkpoints/guarded-store.ts';
import { StateHashing } from '../../../../../src/core/replica/health/state-check.ts';
import { localReads } from '../../../../../src/service/serving/reads/local-reads.ts';
import { ReadHolds } from '../../../../../src/service/serving/reads/read-holds.ts';
import type { ServedReplica } from '../../../../../src/service/serving/served-replica.ts';
import type { RangeOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { Machine, MachineParts } from '../../../../../src/service/state/machine.ts';
import { Rows } from '../../../../../src/service/state/rows/rows.ts';
import { MemoryStore } from '../../../../sim/env/memory-store.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench } from '../../../../support/state/fixtures.ts';
import { range, remove } from '../../../../support/state/key-ops.ts';
import { base } from '../../../../support/storage/wal-fixture.ts';

const noViews = { endViews: () => {} };

/** A server on which a list of `a`, `b` and `c` has begun. Then its revision was compacted. */
class Stage {
  readonly #bench = new Bench();
  readonly #clock = new FakeClock();
  readonly #holds = new ReadHolds(this.#bench.machine.keyChanges, {
    clock: this.#clock,
    rows: noViews,
  });
  readonly #reads: ReturnType<typeof localReads>;

  /** @param idleMillis for so long before, other lists have read that revision */
  constructor(idleMillis = 0) {
    const bench = this.#bench;
    const { machine } = bench;
    const replica = { machine, holds: this.#holds, stopped: null } as unknown as ServedReplica;
    const serving = () => ({ ok: true, value: replica }) as const;
    this.#reads = localReads({ clock: this.#clock, serving });
    for (const key of ['a', 'b', 'c']) bench.put(key, `old ${key}`);
    for (let millis = 0; millis <= idleMillis; millis += 20_000) {
      if (millis > 0) this.pass(20_000);
      this.read('a', { revision: 0, page: 'first' });
    }
    for (const key of ['a', 'b', 'c']) bench.put(key, 'new');
    bench.apply({ op: 'compactKeys', tag: null, revision: bench.machine.revision });
  }

  /** Sweeps, and reads a page of one key. @returns its value, or the code of the error */
  read(from: string, how: Partial<RangeOp> = { page: 'next' }): string {
    while (this.#bench.machine.sweep());
    let found = '';
    const op = range(`${from}..`, { revision: 4, limit: 1, ...how });
    this.#reads.readKeys(op, 'stale', (outcome) => {
      if (!outcome.ok) found = outcome.error.code;
      else if (outcome.value.result.kind === 'range') {
        found = new TextDecoder().decode(outcome.value.result.keys[0]?.value);
      }
    });
    return found;
  }

  pass(millis: number): void {
    this.#clock.pass(millis);
    this.#holds.ticked();
  }
}

test('a list outlasts a compaction, however often other lists read their last page', () => {
  const stage = new Stage();
  assert.equal(
    ['c', 'c', 'c', 'b', 'c'].map((from) => stage.read(from)),
    ['old c', 'old c', 'old c', 'old b', 'old c'],
  );
});

test('other reads of a held revision are rejected once it is compacted', () => {
  const stage = new Stage();
  assert.is(stage.read('a', { page: 'first' }), 'COMPACTED');
  assert.is(stage.read('a', {}), 'COMPACTED', "as etcd's ranges");
});

test('a hold ends after a pause of 30 seconds', () => {
  const stage = new Stage();
  stage.pass(29_999);
  assert.is(stage.read('b'), 'old b');
  stage.pass(30_000);
  assert.is(stage.read('b'), 'COMPACTED');
});

test('a hold ends after five minutes, though it is used', () => {
  const stage = new Stage(280_000);
  for (let seconds = 20; seconds <= 300; seconds += 20) {
    stage.pass(20_000);
    assert.is(stage.read('b'), seconds < 300 ? 'old b' : 'COMPACTED', `after ${seconds} s`);
  }
});

/** Begins a read. @returns a function that finishes it, and says whether that has succeeded */
type Reader = (machine: Machine) => () => boolean;

function inSteps(steps: Generator<unknown>): () => boolean {
  steps.next();
  return () => {
    try {
      for (const _ of steps);
      return true;
    } catch (error) {
      assert.is(error instanceof QuorateError && error.code, 'COMPACTED');
      return false;
    }
  };
}

const readers: Readonly<Record<string, Reader>> = {
  'a range': (machine) => {
    const scan = machine.scanKeys(range('..'));
    scan.step(1);
    return () => !('code' in (scan.step(1000) as object));
  },
  'the state check': (machine) => {
    const clock = new FakeClock();
    const hashes: (string | null)[] = [];
    new StateHashing(machine, clock, (hash) => void hashes.push(hash));
    return () => {
      while (hashes.length === 0) clock.pass(8);
      return hashes[0] !== null;
    };
  },
  "etcd's snapshot": (machine) => inSteps(etcdStorage.snapshot(machine)),
  "etcd's hash": (machine) => inSteps(etcdStorage.hash(machine, machine.revision)),
};

/** Minutes for which a reader holds 2 MB, the free bytes of the disk, and whether it may go on. */
const waits = [
  [29, 2_000_000, true],
  [60, 2_000_000, false],
  [1, 500_000, false],
] as const;

for (const [name, begin] of Object.entries(readers)) {
  test(`a hold ends within an hour, or when the disk is short: ${name}`, () => {
    for (const [minutes, freeBytes, isKept] of waits) {
      const [bench, clock] = [new Bench(), new FakeClock()];
      const { machine } = bench;
      const holds = new ReadHolds(machine.keyChanges, {
        clock,
        rows: noViews,
        diskSpace: () => ({ totalBytes: 2 ** 40, freeBytes }),
      });
      for (let i = 0; i < 20; i++) bench.put(`${i}`, 'v'.repeat(100_000));
      const finish = begin(machine);
      bench.apply({ ...remove('..'), tag: null });
      bench.apply({ op: 'compactKeys', tag: null, revision: machine.revision });
      for (let minute = 0; minute < minutes; minute++) {
        clock.pass(60_000);
        holds.ticked();
        while (machine.sweep());
      }
      assert.equal(
        [finish(), machine.keyChanges.heldBytes > 0],
        [isKept, isKept],
        `${minutes} min`,
      );
    }
  });
}

test('a view ends before the store fills the disk, and a younger one goes on', () => {
  const [engine, clock] = [new MemoryStore(), new FakeClock()];
  const rows = new GuardedStore(engine);
  const machine = new Machine(base, MachineParts.of(base, new Rows(rows)));
  const diskSpace = () => ({ totalBytes: 2 ** 40, freeBytes: 30e6 - engine.spareBytes });
  const holds = new ReadHolds(machine.keyChanges, { clock, rows, diskSpace });
  const hashes: (string | null)[] = [];
  new StateHashing(machine, clock, (hash) => void hashes.push(hash));
  const old = rows.view();
  engine.spareBytes = 19e6;
  holds.ticked();
  assert.is(old.get('a'), null);
  const young = rows.view();
  engine.spareBytes = 21e6;
  holds.ticked();
  assert.is(engine.openViews, 1);
  assert.is(young.get('a'), null);
  assert.throws(
    () => old.get('a'),
    (error: unknown) => error instanceof ViewEndedError,
  );
  while (hashes.length === 0) clock.pass(8);
  assert.equal(hashes, [null], 'the state check is given up');
});

test.run();
