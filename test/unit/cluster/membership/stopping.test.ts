/**
 * The steps of an orderly stop. Member 1 leads.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { whyNotStop } from '../../../../src/cluster/membership/planner/draining.ts';
import type { PlannerInput } from '../../../../src/cluster/membership/planner/plan.ts';
import { planStop } from '../../../../src/cluster/membership/planner/stopping.ts';
import { mayRejoin } from '../../../../src/state/cluster/may-rejoin.ts';
import { dead, reporting, silent, stepsOf, well, world } from './planner-world.ts';

const stops = reporting({ phase: 'stopping' });
const leaves = reporting({ phase: 'leaving' });
const replica = reporting({ role: 'replica' });
const fresh = { ...well, healthyForMillis: 0 };
const behind = { ...well, matchIndex: 10 };
const stopped = { ...stops, alive: false, update: 'left' } as const;
const [three, five] = [
  [1, 2, 3],
  [1, 2, 3, 4, 5],
];

function step(input: PlannerInput, member: number, waitedMillis = 0, isBusy = false): string {
  const made = planStop(input, { member, waitedMillis, isBusy, probeIndex: 100 });
  return made.kind === 'change' || made.kind === 'transfer' ? stepsOf(made) : made.kind;
}

const rows: readonly (readonly [string, PlannerInput, number, string])[] = [
  ['a standby takes the vote', world(three, [4], { 2: stops }), 2, '-2 +4'],
  ['so does a learner that has caught up', world(three, [4], { 2: stops, 4: fresh }), 2, '-2 +4'],
  ['a standby is preferred', world(three, [4, 5], { 2: stops, 4: fresh }), 2, '-2 +5'],
  ['without a learner, the vote stays', world(three, [], { 2: stops }), 2, 'release'],
  ['a stopping learner gets none', world(three, [4], { 2: stops, 4: stops }), 2, 'release'],
  ['nor does a read replica', world(three, [4], { 2: stops, 4: replica }), 2, 'release'],
  ['nor a dead learner', world(three, [4], { 2: stops, 4: dead }), 2, 'release'],
  ['nor a drained one', world(three, [4], { 2: stops }, { drained: [4] }), 2, 'release'],
  ['a learner may exit', world(three, [4], { 4: stops }), 4, 'release'],
  ['nothing happens before the record has come', world(three, [4]), 2, 'wait'],
  ['a stopped voter is replaced first', world(three, [4], { 2: stops, 3: stopped }), 2, '-3 +4'],
  ['so is a silent one', world(three, [4], { 2: stops, 3: silent }), 2, '-3 +4'],
  ['two voters get a third', world([1, 2], [4], { 2: stops }), 2, '+4'],
  ['a leader first hands over', world(three, [4], { 1: stops, 2: stops }), 1, '>3'],
  ['the only voter is replaced', world([1], [2], { 1: stops }), 1, '-1 +2'],
  ['a leader exits last', world(three, [], { 1: stops, 2: stops, 3: stops }), 1, 'wait'],
  ['a leaving learner is removed', world(three, [4], { 4: leaves }), 4, 'x4'],
  ['a leaving voter is replaced', world(three, [4], { 2: leaves }), 2, 'x2 +4'],
  ['five voters become three', world(five, [], { 2: leaves, 3: stops }), 2, 'x2 -3'],
  ['three become two', world(three, [], { 2: leaves }), 2, 'x2'],
  ['or one, if the third is down', world(three, [], { 2: leaves, 3: dead }), 2, 'x2 -3'],
  ['or drained', world(three, [], { 2: leaves }, { drained: [3] }), 2, 'x2 -3'],
  ['two become one', world([1, 2], [], { 2: leaves }), 2, 'x2'],
  ['the last voter stays', world([1], [2], { 1: leaves, 2: replica }), 1, 'release'],
];

for (const [what, input, member, expected] of rows) {
  test(`a stop: ${what}`, () => assert.is(step(input, member), expected));
}

test('no member exits during a change, because the change may need it', () => {
  assert.is(step(world(three, [4], { 4: stops }), 4, 5000, true), 'wait');
});

test('a stop waits a moment for a learner, and longer if the majority depends on it', () => {
  const spare = world(three, [4], { 2: stops, 4: behind });
  assert.equal([step(spare, 2, 1900), step(spare, 2, 2000)], ['wait', 'release']);
  assert.is(step(world(three, [4], { 2: stops, 3: dead, 4: behind }), 2, 5000), 'wait');
  const unheard = world(three, [4], { 2: stops, 3: dead, 4: silent });
  assert.equal([step(unheard, 2, 1900), step(unheard, 2, 2000)], ['wait', 'release']);
});

test('a member that leaves at its stop may join again', () => {
  const request = { member: 2, waitedMillis: 0, isBusy: false, probeIndex: null };
  const made = planStop(world(three, [4], { 2: leaves }), request);
  assert.ok(made.kind === 'change' && mayRejoin(made.reason));
});

test('a drain counts a stopping voter as stopped', () => {
  assert.match(whyNotStop(world(three, [], { 2: stops }), [3]) ?? '', 'no majority');
});

test.run();
