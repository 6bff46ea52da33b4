/**
 * Rows by which states are compared: equal for equal states, however the machines came to them.
 * The seeds of a failure are in its message.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import { MachineRestoring } from '../../../../../src/service/state/restoring.ts';
import { canonicalRows } from '../../../../../src/service/state/snapshots/canonical-rows.ts';
import { decodeRows, StateChunks } from '../../../../../src/service/state/snapshots/state-codec.ts';
import { Bench, base, text } from '../../../../support/state/fixtures.ts';
import { put } from '../../../../support/state/key-ops.ts';
import { stateHash } from '../../../../support/state/state-hash.ts';
import { applyStep, History } from '../snapshot-world.ts';

/** The same machine, made of its rows. */
function reborn(machine: Machine): Machine {
  const frozen = machine.freeze();
  const restoring = new MachineRestoring(frozen);
  const chunks = new StateChunks(frozen.rows);
  for (let chunk = chunks.next(); chunk !== null; chunk = chunks.next()) {
    decodeRows(chunk, (row) => restoring.take(row));
  }
  return restoring.finish();
}

test('a machine that started over from snapshots gives the same rows as one that never did', () => {
  for (let seed = 1; seed <= 60; seed++) {
    const rng = new Rng(seed);
    const history = new History(rng, base.index);
    const steady = new Machine(base);
    let restless = new Machine(base);
    for (let i = 0; i < 600; i++) {
      const step = history.next();
      applyStep(steady, step);
      applyStep(restless, step);
      if (rng.below(100) === 0) restless = reborn(restless);
      if (rng.below(60) > 0) continue;
      assert.is(stateHash(restless), stateHash(steady), `seed ${seed}, step ${i}`);
    }
  }
});

test('the words of an error are no part of the state, its code is', () => {
  const bench = new Bench();
  const { session } = bench.apply({ op: 'registerSession' }) as { session: number };
  const tag = { session, sequence: 1, acknowledgedBelow: 1 };
  bench.apply({ op: 'deleteRange', tag, key: text(''), end: null, prevKv: false });
  const rows = [...canonicalRows(bench.machine.freeze().rows)];
  const reply = rows.find((row) => row.kind === 'reply')?.reply;
  assert.is(reply?.kind, 'rejected');
  assert.equal(reply?.kind === 'rejected' && reply.error, { code: 'BAD_REQUEST', message: '' });
});

test('neither are the words of an error among gathered puts', () => {
  const bench = new Bench();
  const tag = { session: bench.register(), sequence: 1, acknowledgedBelow: 1 };
  bench.apply({ op: 'putEach', tag, puts: [put('a', '1', { lease: 7 })] });
  const rows = [...canonicalRows(bench.machine.freeze().rows)];
  const reply = rows.find((row) => row.kind === 'reply')?.reply;
  const [first] = reply?.kind === 'putEach' ? reply.replies : [];
  assert.equal(first?.kind === 'rejected' && first.error, { code: 'LEASE_NOT_FOUND', message: '' });
});

test.run();
