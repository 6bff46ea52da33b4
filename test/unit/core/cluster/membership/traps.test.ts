/**
 * Traps of test/mutants/traps.md that the planner must not fall into. Those of trap 50 that take
 * time are in healing-model.long.test.ts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type {
  MemberView,
  PlannerInput,
} from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { plan } from '../../../../../src/core/cluster/membership/planner/planner.ts';
import type { MemberId } from '../../../../../src/core/raft/types.ts';
import { deadFor, longDead, planRemoval, silent, well, world } from './planner-world.ts';

/** The rule that keeps the leader from a change, or from taking `member` out. */
function ruleOf(input: PlannerInput, member: MemberId | null = null): string {
  const made = member === null ? plan(input) : planRemoval(input, member, true);
  return made.kind === 'rest' || made.kind === 'wait' ? made.rule : made.kind;
}

test('trap 52: with the quorum just lost nothing is added and nobody removed', () => {
  const lost = world([1, 2, 3], [4, 5], { 2: silent, 3: silent });
  assert.match(ruleOf(lost), /only 1 of 3 voters respond/);
  for (const id of [2, 3, 4]) {
    assert.match(ruleOf(lost, id), /only 1 of 3 voters respond/);
  }
});

test('trap 52: no change is planned whose own voters could not decide', () => {
  const thin = world([1, 2, 3], [], { 3: silent });
  assert.match(ruleOf(thin, 2), /only 1 of the 2 voters after the change/);
  assert.is(ruleOf(thin, 3), 'change', 'the silent one may go');
});

test('trap 50: no voter goes before its time, and none without a gain', () => {
  const five: MemberId[] = [1, 2, 3, 4, 5];
  const rows: readonly [string, PlannerInput][] = [
    ['one dead', world(five, [], { 2: longDead })],
    ['two, but not for an hour', world(five, [], { 2: deadFor(3_500_000), 3: longDead })],
    ['three: rather a partition', world(five, [], { 2: longDead, 3: longDead, 4: longDead })],
    ['one of three', world([1, 2, 3], [], { 2: longDead })],
    ['the least', world([1, 2, 3], [], { 2: longDead, 3: longDead })],
  ];
  for (const [what, input] of rows) assert.is(plan(input).kind, 'rest', what);
});

test('trap 51: gossip and Raft must both say that it is dead', () => {
  const hour = 3_600_000;
  const rows: readonly [string, MemberView][] = [
    ['gossip says dead, Raft hears it', { ...well, update: 'dead', deadForMillis: 2 * hour }],
    ['gossip says it left, Raft hears it', { ...well, update: 'left', deadForMillis: 2 * hour }],
    ['Raft hears nothing, gossip does', { ...deadFor(2 * hour), update: 'alive' }],
    ['Raft hears nothing, gossip wonders', { ...deadFor(2 * hour), update: 'suspect' }],
    ['Raft only just lost it', { ...deadFor(2 * hour), silentForMillis: 9000 }],
    ['gossip only just lost it', { ...deadFor(2 * hour), deadForMillis: 9000 }],
  ];
  for (const [what, view] of rows) {
    assert.is(plan(world([1, 2, 3], [4], { 3: view })).kind, 'rest', what);
    assert.is(plan(world([1, 2, 3], [4], { 4: view })).kind, 'rest', `${what}: a learner`);
  }
  assert.is(plan(world([1, 2, 3], [4], { 3: deadFor(10_000) })).kind, 'change', 'both');
});

test('trap 53: behind a partition nobody is replaced, whatever both witnesses say', () => {
  // The leader holds its majority by one voter that answers; gossip too says the others are dead.
  const cut = world([1, 2, 3, 4, 5], [6, 7], {
    2: longDead,
    3: longDead,
    4: { ...well, update: 'dead', deadForMillis: 20_000 },
  });
  assert.match(ruleOf(cut), /paused: 3 of 5 voters are unreachable/);
  assert.is(plan({ ...cut, localHealthGood: false }).kind, 'rest');
  const unwell = world([1, 2, 3], [4], { 3: longDead }, { localHealthGood: false });
  assert.match(ruleOf(unwell), /paused: the leader itself is not healthy/);
});

test.run();
