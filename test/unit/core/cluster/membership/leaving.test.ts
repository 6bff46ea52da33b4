/**
 * The way out of a cluster, step by step: for the living, the dead, the leader, and with too few
 * left.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { PlannerInput } from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { defaultPolicy } from '../../../../../src/core/cluster/membership/planner/policy.ts';
import type { MemberId } from '../../../../../src/core/raft/types.ts';
import {
  dead,
  deadFor,
  planRemoval,
  reporting,
  silent,
  stepsOf,
  well,
  world,
} from './planner-world.ts';

const young = { ...well, healthyForMillis: 4999 };

/** Silent for longer than a wish waits, but not dead. */
const mute = { ...deadFor(2000), update: 'alive', deadForMillis: 0 } as const;

/** The step as text: `-3 +4`, a transfer such as `>2`, or the rule. */
function step(input: PlannerInput, member: MemberId, force = false): string {
  const made = planRemoval(input, member, force);
  return 'rule' in made ? `${made.kind}: ${made.rule}` : stepsOf(made);
}

test('each step leaves an odd number of voters', () => {
  const rows: readonly [string, PlannerInput, MemberId, string][] = [
    ['a learner goes alone', world([1, 2, 3], [4]), 4, 'x4'],
    ['a voter steps back first, a standby steps in', world([1, 2, 3], [4]), 3, '-3 +4'],
    ['so does a dead one', world([1, 2, 3], [4], { 2: dead }), 2, '-2 +4'],
    ['and a silent one', world([1, 2, 3], [4], { 2: silent }), 2, '-2 +4'],
    ['from an even number nobody else moves', world([1, 2, 3, 4], []), 3, '-3'],
    [
      'no standby: a silent one becomes a learner too',
      world([1, 2, 3, 4, 5], [], { 4: mute }),
      2,
      '-2 -4',
    ],
    ['no standby: the youngest of equals', world([1, 2, 3, 4, 5], []), 2, '-2 -5'],
    ['one that is not ready is no standby', world([1, 2, 3, 4, 5], [6], { 6: mute }), 2, '-2 -5'],
    ['the leader hands over first', world([1, 2, 3], [4]), 1, '>2'],
  ];
  for (const [what, input, id, expected] of rows) assert.is(step(input, id), expected, what);
});

test('a removal leaves the voters that survive the loss of a zone', () => {
  const zones = (text: string) =>
    Object.fromEntries([...text].map((zone, at) => [at + 1, reporting({ zone })]));
  assert.is(step(world([1, 2, 3], [4, 5], zones('abcac')), 3), '-3 +5', 'the standby of its zone');
  assert.is(step(world([1, 2, 3, 4, 5], [], zones('aabbc')), 4), '-4 -2', 'one of each zone stays');
});

test('a read replica or a drained learner is not waited for', () => {
  const views = { 4: reporting({ role: 'replica' }) };
  assert.match(step(world([1, 2, 3], [4], views), 3), /start another server first/);
  assert.match(step(world([1, 2, 3], [4], {}, { drained: [4] }), 3), /start another server first/);
});

test('a learner takes the vote once it has caught up, and is waited for unless forced', () => {
  const input = world([1, 2, 3], [4], { 4: young });
  assert.is(step(input, 3), '-3 +4');
  assert.is(step(world([1, 2, 3], [4, 5], { 4: young }), 3), '-3 +5', 'a standby is preferred');
  const behind = { ...young, matchIndex: 3 };
  const late = world([1, 2, 3], [4], { 4: behind });
  assert.is(step(late, 3), 'wait: s4 is still catching up to replace it');
  assert.is(step(late, 3, true), '-3');
  assert.is(step(world([1, 2, 3, 4, 5], [6], { 6: behind }), 5), '-5 -4', 'three are enough');
  assert.match(step(world([1, 2, 3], [4], { 4: silent }), 3), /s4 is still catching up/);
  assert.match(step(world([1, 2, 3], [4], { 4: dead }), 3), /start another server first/);
});

test('fewer voters than the least are left only by force', () => {
  const least = (votersLeast: number) => ({ policy: { ...defaultPolicy, votersLeast } });
  const rows: readonly [string, PlannerInput, MemberId, boolean, string | RegExp][] = [
    ['three to two', world([1, 2, 3], []), 3, false, /2 of 3 voters would remain.*remove --force/],
    ['and a dead one', world([1, 2, 3], [], { 3: dead }), 3, false, /start another server first/],
    ['and the leader: it need not hand over for that', world([1, 2, 3], []), 1, false, /--force/],
    ['by force', world([1, 2, 3], []), 3, true, '-3'],
    ['the dead one by force', world([1, 2, 3], [], { 3: dead }), 3, true, '-3'],
    ['by a policy that reports it', world([1, 2, 3], [], {}, least(1)), 3, false, '-3'],
    ['five to three', world([1, 2, 3, 4, 5], []), 5, false, '-5 -4'],
    [
      'five to three when five are the least',
      world([1, 2, 3, 4, 5], [], {}, least(5)),
      5,
      false,
      /the minimum is 5/,
    ],
    ['three that should be five', world([1, 2, 3], [], {}, least(5)), 3, false, /the minimum is 3/],
    ['the same with a standby', world([1, 2, 3], [4], {}, least(5)), 3, false, '-3 +4'],
    ['two to one: there were fewer already', world([1, 2], []), 2, false, '-2'],
  ];
  for (const [what, input, id, force, expected] of rows) {
    const text = step(input, id, force);
    if (typeof expected === 'string') assert.is(text, expected, what);
    else assert.match(text, expected, what);
  }
});

test('the only voter is removed by force, if a standby can take its vote', () => {
  assert.is(step(world([1], [2]), 1, true), '-1 +2');
  assert.is(step(world([1, 2], []), 1, true), '>2');
  assert.is(step(world([1], [2], { 2: young }), 1, true), '-1 +2');
  assert.match(step(world([1], [2], { 2: dead }), 1, true), /only voter/);
});

test('a removal is rejected where nobody could decide afterwards', () => {
  const rows: readonly [PlannerInput, MemberId, RegExp][] = [
    [world([1], [2]), 1, /only voter/],
    [world([1, 2, 3, 4, 5], [], { 2: dead, 3: dead, 4: dead }), 5, /only 2 of 5/],
    [world([1, 2, 3], [], { 2: dead }), 3, /^rest: only 1 of the 2 voters/],
  ];
  for (const [input, id, pattern] of rows) assert.match(step(input, id), pattern);
});

test('not even force makes the majority depend on a drained voter', () => {
  const drained = { drained: [3] };
  const three = world([1, 2, 3], [], {}, drained);
  for (const member of [1, 2]) assert.match(step(three, member, true), /^rest: .*drained: s3/);
  assert.is(step(three, 3, true), '-3');
  assert.is(step(world([1, 2, 3], [4], {}, drained), 2), '-2 +4');
  assert.is(step(world([1, 2, 3, 4, 5], [], {}, drained), 2), '-2 -3');
  assert.is(step(world([1, 2, 3], [], { 2: dead }, drained), 2, true), '-2', 'it did before');
});

test('a removal that is accepted counts for the next one', () => {
  const removals = [{ member: 5, why: '', force: false, mayRejoin: false }];
  assert.is(step(world([1, 2, 3, 4, 5], [], {}, { removals }), 4), '-4 -5');
  assert.match(step(world([1, 2, 5], [4], {}, { removals }), 2), /the minimum is 3/);
});

test('a leader that would get the leadership back gives up its vote itself', () => {
  const follower = reporting({ role: 'follower' });
  assert.is(step(world([1, 2, 3], [4], { 2: follower, 3: follower, 4: follower }), 1), '-1 +4');
});

test.run();
