/**
 * Ready, dead, frozen: each by what the two witnesses say.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  deadForMillis,
  isDead,
  isLongDead,
  isReady,
  symptomsOf,
  whyPaused,
} from '../../../../../src/core/cluster/membership/planner/member-health.ts';
import type { MemberView } from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { dead, deadFor, silent, well, world } from './planner-world.ts';

test('a learner is ready when it is well for the stabilisation time and has caught up', () => {
  const rows: readonly [string, MemberView, boolean][] = [
    ['well', well, true],
    ['silent', silent, false],
    ['well for too short a time', { ...well, healthyForMillis: 4999 }, false],
    ['too far behind', { ...well, matchIndex: 49 }, false],
    ['behind by no more than is allowed', { ...well, matchIndex: 50 }, true],
    ['dead by gossip, and it answers', { ...well, update: 'dead', deadForMillis: 9 }, false],
    ['suspected by someone', { ...well, update: 'suspect' }, true],
    ['unknown to gossip', { ...well, update: 'unknown' }, true],
  ];
  for (const [what, view, ready] of rows) {
    assert.is(isReady(world([1], [2], { 2: view }), 2), ready, what);
  }
  assert.is(isReady(world([1], [60], { 60: { ...well, matchIndex: 59 } }), 60), false, 'at 59');
  assert.is(isReady(world([1], [60], { 60: { ...well, matchIndex: 60 } }), 60), true, 'at 60');
  assert.is(isReady(world([1], []), 2), false, 'never learned of');
});

test('dead is who both witnesses have declared dead for long enough', () => {
  const rows: readonly [string, Partial<MemberView>, number][] = [
    ['silent, and dead by gossip for longer', { silentForMillis: 10, deadForMillis: 30 }, 10],
    ['dead by gossip for less than silent', { silentForMillis: 30, deadForMillis: 20 }, 20],
    ['it said that it leaves', { update: 'left', silentForMillis: 30, deadForMillis: 20 }, 20],
    ['only suspected', { update: 'suspect', silentForMillis: 1e9 }, 0],
    ['alive by gossip', { update: 'alive', silentForMillis: 1e9 }, 0],
    ['alive by Raft', { alive: true, silentForMillis: 0, deadForMillis: 1e9 }, 0],
    ['unknown to gossip: half', { update: 'unknown', silentForMillis: 30 }, 15],
  ];
  for (const [what, view, millis] of rows) {
    assert.is(deadForMillis(world([1, 2, 3], [], { 2: { ...dead, ...view } }), 2), millis, what);
  }
  const input = world([1, 2, 3], []);
  assert.is(deadForMillis(input, 1), 0, 'the leader is never dead');
  assert.is(deadForMillis(input, 9), 0, 'nor one that nobody knows');
});

test('the waits are those of the policy', () => {
  const at = (millis: number) => world([1, 2, 3], [], { 2: deadFor(millis) });
  assert.is(isDead(at(9999), 2), false);
  assert.is(isDead(at(10_000), 2), true);
  assert.is(isLongDead(at(3_599_999), 2), false);
  assert.is(isLongDead(at(3_600_000), 2), true);
  // Without gossip twice as long.
  const alone = (millis: number) =>
    world([1, 2, 3], [], { 2: { ...deadFor(millis), update: 'unknown', deadForMillis: 0 } });
  assert.is(isDead(alone(19_999), 2), false);
  assert.is(isDead(alone(20_000), 2), true);
});

test('nobody is dead for a leader that is unwell, or when more than a minority looks dead', () => {
  const gossiped: MemberView = { ...well, update: 'dead', deadForMillis: 1 };
  const rows: readonly [string, Parameters<typeof world>, RegExp | null][] = [
    ['all well', [[1, 2, 3], []], null],
    ['one of three', [[1, 2, 3], [], { 2: dead }], null],
    ['two of three', [[1, 2, 3], [], { 2: dead, 3: silent }], /2 of 3 voters are unreachable/],
    ['two of five', [[1, 2, 3, 4, 5], [], { 2: dead, 3: silent }], null],
    [
      'three of five, one by gossip alone',
      [[1, 2, 3, 4, 5], [], { 2: dead, 3: silent, 4: gossiped }],
      /3 of 5 voters are unreachable/,
    ],
    ['two of four are no minority', [[1, 2, 3, 4], [], { 2: dead, 3: dead }], /2 of 4/],
    ['learners do not count', [[1, 2, 3], [4, 5, 6], { 4: dead, 5: dead, 6: dead }], null],
    ['unwell', [[1, 2, 3], [], {}, { localHealthGood: false }], /leader itself is not healthy/],
  ];
  for (const [what, args, pattern] of rows) {
    const frozen = whyPaused(world(...args));
    if (pattern === null) assert.is(frozen, null, what);
    else assert.match(frozen ?? '', pattern, what);
  }
});

test('symptoms name both witnesses', () => {
  const rows: readonly [MemberView, string | null][] = [
    [well, null],
    [dead, 's2 is dead: silent for 12s, and gossip says dead for 12s'],
    [silent, 's2 is not declared dead yet: silent for under a second, and gossip says alive'],
    [
      { ...dead, update: 'unknown', deadForMillis: 0 },
      's2 is not declared dead yet: silent for 12s, and gossip has no information about it',
    ],
    [
      { ...well, update: 'dead', deadForMillis: 5000 },
      's2 is not declared dead yet: answers the leader, and gossip says dead for 5s',
    ],
  ];
  for (const [view, line] of rows) {
    assert.is(symptomsOf(world([1, 2, 3], [], { 2: view }), 2), line);
  }
});

test.run();
