/**
 * Giving up a cluster: of a write and a `giveUp`, only the earlier one in the log succeeds.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Command } from '../../../../../src/service/state/commands/commands.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import { rowsForNewCluster } from '../../../../../src/service/state/new-cluster.ts';
import { MachineRestoring } from '../../../../../src/service/state/restoring.ts';
import { Bench, base, configurationOf, outcome, text } from '../../../../support/state/fixtures.ts';
import { put } from '../../../../support/state/key-ops.ts';
import { timeCheckpoint } from '../../../../support/state/time-checkpoint.ts';

const giveUp: Command = { op: 'giveUp' };
const listing = { id: 1n, peerId: 'p1', peerUrls: [], clientUrls: ['http://a'], isLearner: false };
const listings = { op: 'setListings', tag: null, index: 0 } as const;

const writes: readonly (readonly [string, Command])[] = [
  ['a key', { ...put('a', '1'), tag: null }],
  ['a record', { op: 'append', tag: null, stream: 's', records: [text('r')] }],
  ['a lease', { op: 'grantLease', tag: null, lease: 7, ttlMillis: 5000 }],
  ['a policy', { op: 'setPolicy', words: [{ name: 'voters', value: '3' }], expectedIndex: null }],
  ['an alarm', { op: 'setAlarm', tag: null, type: 'NOSPACE', member: 1n, isRaised: true }],
  [
    'a new member of etcd',
    { ...listings, listings: [listing, { ...listing, id: 2n, peerId: '' }] },
  ],
];

for (const [what, write] of writes) {
  test(`a cluster with ${what} cannot be given up`, () => {
    const bench = new Bench();
    assert.is.not(bench.apply(write).kind, 'rejected');
    assert.equal([outcome(bench.apply(giveUp)), bench.machine.stage], ['CONFLICT', 'used']);
  });

  test(`a cluster that was given up rejects ${what}`, () => {
    const bench = new Bench();
    assert.is(outcome(bench.apply(giveUp)), 'givenUp');
    assert.equal([outcome(bench.apply(write)), bench.machine.stage], ['STOPPING', 'givenUp']);
  });
}

test('what servers and idle clients send by themselves leaves a cluster unused', () => {
  const bench = new Bench();
  bench.apply({ op: 'closeSession', session: bench.register() });
  bench.apply(timeCheckpoint(1000));
  bench.apply({ op: 'checkState' });
  bench.apply({ ...listings, listings: [listing] });
  assert.is(outcome(bench.apply(giveUp)), 'givenUp');
});

test('a cluster that has ever had another member cannot be given up', () => {
  const bench = new Bench();
  bench.machine.applyConfiguration(bench.meta(), configurationOf([1], [2]));
  bench.machine.applyConfiguration(bench.meta(), configurationOf([1]));
  assert.is(outcome(bench.apply(giveUp)), 'CONFLICT');
  const together = { ...base, index: 3, configuration: configurationOf([1, 2, 3]) };
  assert.is(new Machine(together).stage, 'used');
});

test('each stage survives a checkpoint', () => {
  const rows = [
    [{ op: 'checkState' }, 'unused'],
    [giveUp, 'givenUp'],
    [writes[0]?.[1] as Command, 'used'],
  ] as const;
  for (const [command, stage] of rows) {
    const bench = new Bench();
    bench.apply(command);
    const frozen = bench.machine.freeze();
    const restoring = new MachineRestoring(frozen);
    for (const row of { [Symbol.iterator]: () => frozen.rows }) restoring.take(row);
    assert.is(restoring.finish().stage, stage);
  }
});

test('a cluster that is restored from an unused one counts as used', () => {
  const frozen = new Bench().machine.freeze();
  const restoring = new MachineRestoring(frozen);
  const beginning = { index: 1, term: 0, timeMillis: 0, reason: 'restored', bootstrapMember: 1 };
  for (const row of rowsForNewCluster(frozen.rows, beginning)) restoring.take(row);
  assert.is(restoring.finish().stage, 'used');
});

test.run();
