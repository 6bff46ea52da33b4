/**
 * A state as the beginning of another cluster: what clients stored stays, their sessions and the
 * members go, and no number is given twice.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Machine } from '../../../../src/service/state/machine.ts';
import {
  bumpedFloor,
  floorAt,
  numbersBehind,
  rowsForNewCluster,
} from '../../../../src/service/state/new-cluster.ts';
import { MachineRestoring } from '../../../../src/service/state/restoring.ts';
import { table } from '../../../../src/service/state/rows/tables.ts';
import {
  Bench,
  base,
  configurationOf,
  countRows,
  outcome,
  text,
} from '../../../support/state/fixtures.ts';
import { put, range } from '../../../support/state/key-ops.ts';
import { timeCheckpoint } from '../../../support/state/time-checkpoint.ts';

const nowMillis = Date.UTC(2027, 0, 1);
const now = nowMillis * 1000;

/** The machine of the new cluster. */
function reborn({ machine }: Bench): Machine {
  machine.beginAnew(now);
  const { base: last, timeMillis, version, rows } = machine.freeze();
  const { term } = last;
  const index = numbersBehind(last.index, now);
  const configuration = configurationOf([1], [], 'restored');
  const about = { base: { index, term, configuration, configurationIndex: index } };
  const restoring = new MachineRestoring({ ...about, timeMillis, version });
  const beginning = { index, term, timeMillis, reason: 'restored', bootstrapMember: 1 };
  for (const row of rowsForNewCluster(rows, beginning)) restoring.take(row);
  return restoring.finish();
}

test('keys, streams and leases stay, members and their history go', () => {
  const bench = new Bench();
  bench.put('a', '1');
  bench.put('a', '2');
  bench.append('s', 3);
  bench.apply({ op: 'grantLease', tag: null, lease: 7, ttlMillis: 5000 });
  bench.apply(timeCheckpoint(4000));
  bench.machine.applyConfiguration(bench.meta(), configurationOf([1, 2]));
  bench.machine.applyConfiguration(bench.meta(), configurationOf([1]));
  const machine = reborn(bench);
  assert.is(machine.keyCount, 1);
  assert.is(machine.stream('s')?.nextSeq, 4);
  assert.is(machine.leases.state(7)?.endMillis, null, 'its whole life is before it');
  assert.equal(machine.members.tombstones, []);
  assert.equal(
    machine.members.history.map(({ reason }) => reason),
    ['restored'],
  );
});

test('revisions are skipped once, only forwards, and within a limit', () => {
  const bench = new Bench();
  const skip = (revision: number): string => {
    const reply = bench.apply({ op: 'skipRevisions', revision, tag: null });
    const { revision: now, keyChanges } = bench.machine;
    return `${outcome(reply)} ${now} ${keyChanges.compactedRevision}`;
  };
  assert.is(skip(500), `compacted ${1e12} ${1e12}`);
  assert.is(skip(500), `compacted ${1e12} ${1e12}`);
  bench.put('a', '1');
  assert.is(skip(600), `compacted ${1e12 + 1} ${1e12}`);
  assert.is(skip(2 ** 52 + 1), `BAD_REQUEST ${1e12 + 1} ${1e12}`);
});

test('sessions end: what they ask for is answered by nobody else', () => {
  const bench = new Bench();
  const session = bench.register();
  bench.put('a', '1'.repeat(5000), { session, sequence: 1, acknowledgedBelow: 1 });
  const other = { session: bench.register(), sequence: 1, acknowledgedBelow: 1 };
  bench.apply({ op: 'deleteRange', key: text('a'), end: null, prevKv: true, tag: other });
  const machine = reborn(bench);
  assert.is(machine.sessions.size, 0);
  assert.is(countRows(machine, table.sessionReplies), 0);
  const meta = { index: machine.appliedIndex + 1, term: 2, timeMillis: 9000 };
  const tag = { session, sequence: 2, acknowledgedBelow: 1 };
  const put = {
    op: 'put',
    tag,
    key: text('a'),
    value: text('2'),
    lease: 0,
    prevKv: false,
  } as const;
  assert.is(outcome(machine.apply(meta, put)), 'SESSION_EXPIRED');
});

test('numbers continue at the clock, unless it is wrong', () => {
  const table = [
    [500, nowMillis, now],
    // A cluster that was restored a second ago. More would put the next restore below this one.
    [now - 1e6 + 500, nowMillis, now],
    [now + 500, nowMillis, 1_799e12],
    [500, 86_400_000, 1e12],
    [500, Date.UTC(2200, 0, 1), 1e12],
  ] as const;
  for (const [last, timeMillis, first] of table) {
    assert.is(numbersBehind(last, floorAt(timeMillis)), first, `${last} at ${timeMillis}`);
  }
});

test('a bump raises the revision only if the clock does not', () => {
  const table = [
    [now, 500, 1e9, now],
    [now, now - 1e6, 1e9, now - 1e6 + 1e9],
    [0, 500, 1, 1e12],
    [0, 500, now, now + 500],
  ] as const;
  for (const [floor, revision, bump, first] of table) {
    assert.is(numbersBehind(revision, bumpedFloor(floor, revision, bump)), first);
  }
});

test('a later restore has higher revisions, zxids and lease ids, even from an older state', () => {
  const restored = (puts: number, timeMillis: number): readonly number[] => {
    const bench = new Bench();
    for (let i = 0; i < puts; i++) bench.put('a', '1');
    bench.machine.beginAnew(floorAt(timeMillis));
    bench.apply({ op: 'grantLease', tag: null, lease: 0, ttlMillis: 5000 });
    const { revision, znodes, leases } = bench.machine;
    return [revision, znodes.zxid, ...leases.list(0, 1).map(Number)];
  };
  assert.equal(restored(5, nowMillis), [now, now, now + 1]);
  assert.equal(restored(1, nowMillis + 1), [now + 1000, now + 1000, now + 1001]);
});

test('without a clock no number is given twice, however often a cluster is restored', () => {
  const free = 100_000_000_000;
  let last: number = base.index;
  for (let i = 0; i < 1000; i++) {
    const next = numbersBehind(last, 0);
    assert.ok(next >= last + free, `${next} behind ${last}`);
    assert.ok(Number.isSafeInteger(next + free));
    last = next + free - 1;
  }
  const bench = new Bench();
  bench.put('a', '1');
  const { revision } = bench.machine;
  assert.ok(reborn(bench).revision >= revision + free);
});

test('what clients remember of keys from before is rejected, and never means another thing', () => {
  const bench = new Bench();
  for (const value of ['1', '2', '3']) bench.put('a', value);
  const machine = reborn(bench);
  const { revision } = machine;
  for (const seen of [2, 4, 5, 1_000_000]) {
    const read = machine.scanKeys(range('a', { revision: seen })).step(100);
    assert.ok(read !== null && 'code' in read);
    assert.equal([read.code, read.expected], ['COMPACTED', revision]);
  }
  assert.is(machine.keyChanges.compactedRevision, revision);
  assert.is(machine.keyCount, 1);
});

test('a stream tells where it goes on behind a log entry', () => {
  const bench = new Bench();
  const ends = [3, 1, 4].map((records) => {
    bench.append('s', records);
    return bench.machine.appliedIndex;
  });
  const { machine } = bench;
  assert.equal(
    ends.map((index) => machine.firstSeqAfter('s', index)),
    [4, 5, 9],
  );
  assert.is(machine.firstSeqAfter('s', (ends[0] as number) - 1), 1);
  assert.is(machine.firstSeqAfter('none', 5), 1);
});

test('a restore stops at its revision, also among puts that share an entry', () => {
  const bench = new Bench();
  bench.machine.stopAt(3);
  const puts = [put('a', '1'), put('denied', '2', { lease: 7 }), put('b', '3'), put('c', '4')];
  bench.apply({ op: 'putEach', tag: null, puts });
  assert.equal([bench.machine.revision, bench.machine.keyCount], [3, 2]);
});

test.run();
