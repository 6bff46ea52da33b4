/**
 * What the planner does for members that stop in order, and when they may exit. Member 1 leads.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { PlannerInput } from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { plan } from '../../../../../src/core/cluster/membership/planner/planner.ts';
import { whyNotStop } from '../../../../../src/core/cluster/membership/planner/quorums.ts';
import { stopVerdict } from '../../../../../src/core/cluster/membership/planner/requests.ts';
import { mayRejoin } from '../../../../../src/core/machine/may-rejoin.ts';
import { dead, reporting, silent, stepsOf, well, world } from './planner-world.ts';

const stops = reporting({ phase: 'stopping' });
const passing = reporting({ leavesOnStop: true });
const leaves = reporting({ phase: 'leaving', leavesOnStop: true });
const replica = reporting({ role: 'replica' });
const fresh = { ...well, healthyForMillis: 0 };
const admitted = { ...fresh, matchIndex: 0 };
const copying = { ...admitted, behindForMillis: 60_000 };
const stopped = { ...stops, alive: false, update: 'left' } as const;
const [three, five] = [
  [1, 2, 3],
  [1, 2, 3, 4, 5],
];

/** The change that the planner wants, or else the verdict for the member. */
function step(input: PlannerInput, member: number, waitedMillis = 0): string {
  const made = plan(input);
  if (made.kind !== 'rest') return stepsOf(made);
  return stopVerdict(input, { member, waitedMillis, plan: made, isStuck: false });
}

const fiveLeave = Object.fromEntries(five.map((id) => [id, leaves]));
const allStop = Object.fromEntries(three.map((id) => [id, stops]));

const rows: readonly (readonly [string, PlannerInput, number, string])[] = [
  ['a standby takes the vote', world(three, [4], { 2: stops }), 2, '-2 +4'],
  ['so does a learner that has caught up', world(three, [4], { 2: stops, 4: fresh }), 2, '-2 +4'],
  ['also under a new leader', world(three, [4], { 2: stops }, { leadingForMillis: 0 }), 2, '-2 +4'],
  ['a standby is preferred', world(three, [4, 5], { 2: stops, 4: fresh }), 2, '-2 +5'],
  ['the voters do not become more', world(three, [4, 5, 6], { 2: stops }), 2, '-2 +4'],
  ['without a learner, the vote stays', world(three, [], { 2: stops }), 2, 'exit'],
  [
    'nor do the voters become fewer',
    world(five, [], { 2: stopped, 3: stopped, 4: stops }),
    4,
    'exit',
  ],
  ['a stopping learner gets no vote', world(three, [4], { 2: stops, 4: stops }), 2, 'exit'],
  ['nor does a read replica', world(three, [4], { 2: stops, 4: replica }), 2, 'exit'],
  ['nor a dead learner', world(three, [4], { 2: stops, 4: dead }), 2, 'exit'],
  ['nor a drained one', world(three, [4], { 2: stops }, { drained: [4] }), 2, 'exit'],
  ['a learner may exit', world(three, [4], { 4: stops }), 4, 'exit'],
  ['nothing happens before the record has come', world(three, [4]), 2, 'wait'],
  [
    'a stopped voter is replaced too',
    world(three, [4, 5], { 2: stops, 3: stopped }),
    2,
    '-2 +4 -3 +5',
  ],
  ['two voters get a third', world([1, 2], [4], { 2: stops }), 2, '+4'],
  ['a leader first hands over', world(three, [4], { 1: stops, 2: stops }), 1, '>3'],
  [
    'no vote waits for a leader that finds no successor',
    world(three, [4, 5], { 1: passing, 2: stops }, { mayTransfer: false }),
    2,
    '-2 +4 -1 +5',
  ],
  ['the only voter is replaced', world([1], [2], { 1: stops }), 1, '-1 +2'],
  ['all voters at once', world(three, [4, 5, 6], allStop), 1, '-1 +4 -2 +5 -3 +6'],
  ['a leader exits last', world(three, [], allStop), 1, 'wait'],
  ['a lasting vote stays off a passing disk', world([1], [2], { 1: stops, 2: passing }), 1, 'exit'],
  ['also if it is one of three', world(three, [4], { 2: stops, 4: passing }), 2, 'exit'],
  ['leaving learners are removed', world(three, [4, 5], { 4: leaves, 5: leaves }), 4, 'x4 x5'],
  ['a leaving voter is replaced', world(three, [4], { 2: leaves, 4: passing }), 2, '-2 +4'],
  ['five voters become three', world(five, [], { 2: leaves, 3: stops }), 2, '-2 -3'],
  ['five leave at once', world(five, [6, 7, 8], fiveLeave), 2, '-1 +6 -2 +7 -3 +8 -4 -5'],
  ['three become two', world(three, [], { 2: leaves }), 2, '-2'],
  ['or one, if the third is down', world(three, [], { 2: leaves, 3: dead }), 2, '-2 -3'],
  ['or drained', world(three, [], { 2: leaves }, { drained: [3] }), 2, '-2 -3'],
  ['but not if it may answer soon', world(three, [], { 2: leaves, 3: silent }), 2, 'needed'],
  ['two become one', world([1, 2], [], { 2: leaves }), 2, '-2'],
  ['a lasting disk keeps the last vote', world(three, [], { ...fiveLeave, 3: stops }), 2, '-1 -2'],
  ['the last voter stays', world([1], [2], { 1: leaves, 2: replica }), 1, 'exit'],
];

for (const [what, input, member, expected] of rows) {
  test(`a stop: ${what}`, () => assert.is(step(input, member), expected));
}

test('no member exits during a change, and one that is needed stays until that is stuck', () => {
  const verdict = (input: PlannerInput, member: number, isStuck = false) =>
    stopVerdict(input, { member, waitedMillis: 9000, plan: null, isStuck });
  assert.is(verdict(world(three, [4], { 4: stops }), 4), 'wait');
  assert.is(verdict(world(three, [4], { 2: stops }), 2), 'wait');
  const replaced = world(three, [4, 5], allStop);
  assert.equal([verdict(replaced, 2), verdict(replaced, 2, true)], ['needed', 'wait']);
  assert.is(verdict(world(three, [4], allStop), 2), 'wait', 'no majority would go on');
});

test('a stop waits a moment for a learner, and longer if the majority depends on it', () => {
  const beside = (learner: typeof well, third = well) =>
    step(world(three, [4], { 2: stops, 3: third, 4: learner }), 2);
  assert.equal(
    [admitted, silent, copying].map((one) => beside(one)),
    ['wait', 'wait', 'exit'],
  );
  assert.is(beside(copying, dead), 'needed');
  assert.is(beside({ ...copying, stalledForMillis: 10_000 }, dead), 'exit');
  assert.is(beside({ ...silent, silentForMillis: 2000 }, dead), 'exit');
});

test('a member that leaves at its stop may join again', () => {
  const made = plan(world(three, [4], { 4: leaves }));
  assert.ok(made.kind === 'change' && mayRejoin(made.reason));
});

test('a drain counts a stopping voter as stopped', () => {
  assert.match(whyNotStop(world(three, [], { 2: stops }), [3]) ?? '', 'no majority');
});

test.run();
