/**
 * The changes of another store as a machine: how much history stays, and that a snapshot of the
 * result can be loaded.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { leaseTtlMillisMax } from '../../../../src/service/model/limits.ts';
import { MachineImporting } from '../../../../src/service/state/importing.ts';
import type { Machine } from '../../../../src/service/state/machine.ts';
import { MachineRestoring } from '../../../../src/service/state/restoring.ts';
import { table } from '../../../../src/service/state/rows/tables.ts';
import { text } from '../../../support/state/fixtures.ts';
import { stateHash } from '../../../support/state/state-hash.ts';

/** Revision, key, create revision and version. */
type Change = readonly [number, string, number, number];

/** The machine after a snapshot. */
function imported(changes: readonly Change[], { value = text('v'), lease = 0 } = {}): Machine {
  const importing = new MachineImporting();
  for (const [modRevision, key, createRevision, version] of changes) {
    const has = version === 0 ? { value: text(''), lease: 0 } : { value, lease };
    importing.change({
      key: text(key),
      createRevision,
      modRevision,
      version,
      subRevision: 0,
      ...has,
    });
  }
  const machine = importing.finish(changes.at(-1)?.[0] ?? 1, 0, 0, 0);
  const frozen = machine.freeze();
  const restoring = new MachineRestoring(frozen);
  for (const row of { [Symbol.iterator]: () => frozen.rows }) restoring.take(row);
  const restored = restoring.finish();
  assert.is(stateHash(restored), stateHash(machine));
  assert.equal(restored.keyChanges.gap, { after: changes.at(-1)?.[0] ?? 1, before: 1e12 });
  return restored;
}

const created: Change = [2, 'a', 2, 1];

const histories: readonly (readonly [string, number, ...Change[]])[] = [
  ['no change', 0],
  ['a complete history', 0, created, [3, 'a', 2, 2], [4, 'a', 0, 0], [5, 'a', 5, 1]],
  ['a missing version', 4, created, [4, 'a', 2, 3], [5, 'b', 5, 1]],
  ['the deletion of an unknown key', 3, created, [3, 'b', 0, 0], [4, 'b', 4, 1]],
  ['a missing version within a revision', 4, created, [3, 'a', 2, 2], [3, 'a', 2, 4]],
  ['two changes of a key in one revision', 3, created, [3, 'a', 2, 3], [3, 'a', 0, 0]],
];

for (const [what, revision, ...changes] of histories) {
  test(`${what}: the history is compacted at ${revision}`, () => {
    assert.is(imported(changes).keyChanges.compactedRevision, revision);
  });
}

test('the newest history stays, as much as fits', () => {
  const importing = new MachineImporting();
  const pair = { key: text('a'), value: new Uint8Array(2 ** 20), createRevision: 2, lease: 0 };
  for (let version = 1; version <= 520; version++) {
    importing.change({ ...pair, modRevision: version + 1, version, subRevision: 0 });
  }
  assert.is(importing.finish(521, 0, 0, 0).keyChanges.compactedRevision, 521 - 511);
});

test('the imported keys are divided into sections, which count any range of them', () => {
  const keyOf = (n: number): string => `${10_000 + ((n * 7919) % 5000)}`;
  const machine = imported(Array.from({ length: 5000 }, (_, n) => [n + 2, keyOf(n), n + 2, 1]));
  assert.is(machine.keyChanges.measure({ from: '10123', end: '14567' }).count, 4444);
  const { changes } = machine.takeCheckpoint().batch;
  const sections = [...changes].filter(([key]) => key.startsWith(table.keySections));
  assert.is(sections.length, 13);
});

test('a missing lease comes back only while one of its keys is left', () => {
  const written: readonly Change[] = [created, [3, 'a', 2, 2], [4, 'b', 4, 1], [5, 'a', 0, 0]];
  assert.equal([...(imported(written, { lease: 7 }).leases.state(7)?.keys ?? [])], ['b']);
  assert.is(imported([...written, [6, 'b', 0, 0]], { lease: 7 }).leases.size, 0);
});

test('a key whose lease is missing does not expire', () => {
  const state = imported([created], { lease: 7 }).leases.state(7);
  assert.equal([state?.ttlMillis, [...(state?.keys ?? [])]], [leaseTtlMillisMax, ['a']]);
});

test('changes that no store can have are rejected', () => {
  assert.throws(() => imported([[3, 'b', 3, 1], created]), /a change too late/);
  assert.throws(() => imported([[2, 'a', 3, 1]]), /a key of no revision/);
});

test('imported users do not pass for those of 0.2.0, for whom authentication is turned on', () => {
  assert.ok(imported([]).version >= 3);
});

test.run();
