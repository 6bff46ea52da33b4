/**
 * Whether servers may stop, and the steps of a drain.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { PlannerInput } from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { whyNotStop } from '../../../../../src/core/cluster/membership/planner/quorums.ts';
import { planDrain } from '../../../../../src/core/cluster/membership/planner/requests.ts';
import { dead, reporting, silent, stepsOf, well, world } from './planner-world.ts';

const five = [1, 2, 3, 4, 5];
const apart = reporting({ unlinked: [3] });

test('servers may stop if a majority of healthy voters remains that are not drained', () => {
  const joint = world([1, 2, 4], [], {});
  const changing = { ...joint.configuration, votersOutgoing: [1, 2, 3] };
  const rows: readonly [string, PlannerInput, number[], RegExp | null][] = [
    ['two of five', world(five, []), [1, 2], null],
    ['three of five', world(five, []), [1, 2, 3], /only 2 of 5 voters would be left/],
    ['learners always', world([1, 2, 3], [4], { 2: dead, 3: dead }), [4], null],
    ['the dead one itself', world([1, 2, 3], [], { 3: dead }), [3], null],
    ['another is silent', world([1, 2, 3], [], { 3: silent }), [2], /not healthy: s3$/],
    ['another is drained', world([1, 2, 3], [], {}, { drained: [3] }), [2], /drained: s3$/],
    ['another is catching up', world([1, 2, 3], [], { 3: { ...well, matchIndex: 9 } }), [2], /s3/],
    [
      'another keeps crashing',
      world([1, 2, 3], [], { 3: { ...well, crashesAgoMillis: [3, 2, 1] } }),
      [2],
      /s3/,
    ],
    [
      'the others have no link',
      world([1, 2, 3], [], { 2: apart }),
      [1],
      /s2, s3 would be left, but/,
    ],
    ['two others have one', world([1, 2, 3], [], { 2: apart }), [3], null],
    ['the old voters count too', { ...joint, configuration: changing }, [2], /only 1 of 3/],
  ];
  for (const [what, input, stopping, pattern] of rows) {
    const error = whyNotStop(input, stopping);
    if (pattern === null) assert.is(error, null, what);
    else assert.match(error ?? '', pattern, what);
  }
});

function check(rows: readonly (readonly [string, PlannerInput, RegExp])[]): void {
  for (const [what, input, pattern] of rows) {
    const step = planDrain(input, 3);
    let text: string = step.kind;
    if (step.kind === 'change') text = stepsOf(step);
    else if (step.kind !== 'accepted') text += `: ${'rule' in step ? step.rule : step.message}`;
    assert.match(text, pattern, `${what}: ${text}`);
  }
}

const young = { ...well, healthyForMillis: 0 };
const admitted = { ...young, matchIndex: 0 };

test('a drain begins only if a majority will remain', () => {
  const other = { drained: [2] };
  check([
    ['one of three', world([1, 2, 3], []), /^d3$/],
    ['a second one', world([1, 2, 3], [], {}, other), /^rest: only 1 of 3 .*drained: s2/],
    ['with a standby', world([1, 2, 3], [4], {}, other), /^d3$/],
    ['with a learner that has caught up', world([1, 2, 3], [4], { 4: young }, other), /^d3$/],
    ['with one that soon will', world([1, 2, 3], [4], { 4: admitted }, other), /^wait/],
    [
      'the others have no link',
      world([1, 2, 3], [], { 1: reporting({ unlinked: [2] }) }),
      /^rest: .*links/,
    ],
    ['another is dead', world([1, 2, 3], [], { 2: dead }), /^rest: .*not healthy: s2/],
    [
      'a new leader has not heard it yet',
      world([1, 2, 3], [], { 2: silent }, { leadingForMillis: 9 }),
      /^wait/,
    ],
    ['a learner', world([1], [3]), /^d3$/],
    ['the only voter', world([3], [], {}, { leader: 3 }), /^rest: only 0 of 1.*needs a standby/],
    ['the only voter beside a standby', world([3], [1], {}, { leader: 3 }), /^d3$/],
  ]);
});

test('a drain ends only when the server may stop', () => {
  const drained = { drained: [3] };
  check([
    ['it has no vote', world([1, 2, 4], [3], {}, drained), /^done: s3 is drained and has no vote/],
    ['no standby', world([1, 2, 3], [], {}, drained), /^done: .*It keeps its vote/],
    ['it leads', world([1, 2, 3], [], {}, { ...drained, leader: 3 }), /^wait: it still leads/],
    ['a standby is ready', world([1, 2, 3], [4], {}, drained), /^wait: its vote has not moved/],
    [
      'a standby is almost ready',
      world([1, 2, 3], [4], { 4: admitted }, drained),
      /^wait: its vote/,
    ],
    ['another has failed meanwhile', world([1, 2, 3], [], { 2: silent }, drained), /^wait: only 1/],
    [
      'a new leader has not heard the standby yet',
      world([1, 2, 3], [4], { 4: silent }, { ...drained, leadingForMillis: 9 }),
      /^wait/,
    ],
  ]);
});

test.run();
