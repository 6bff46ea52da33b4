/**
 * The planner's rules of growth as tables: who is promoted, when nobody is, who steps back, and in
 * which order the rules come.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { PlannerInput } from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { plan } from '../../../../../src/core/cluster/membership/planner/planner.ts';
import { defaultPolicy } from '../../../../../src/core/cluster/membership/planner/policy.ts';
import { dead, deadFor, longDead, silent, stepsOf, well, world } from './planner-world.ts';

const young = { ...well, healthyForMillis: 4999 };

/** The steps of a plan, `+4 -2`, or its rule. */
function reported(input: PlannerInput): string {
  return stepsOf(plan(input));
}

test('voters grow to the next odd number, several at once if several are ready', () => {
  const rows: readonly [number[], number[], string | RegExp][] = [
    [[1], [2], /is kept odd/],
    [[1], [2, 3], '+2 +3'],
    [[1], [2, 3, 4], '+2 +3'],
    [[1], [2, 3, 4, 5], '+2 +3 +4 +5'],
    [[1, 2, 3], [4], /is kept odd/],
    [[1, 2, 3], [4, 5], '+4 +5'],
    [[1, 2, 3, 4], [5], '+5'],
    [[1, 2, 3, 4, 5], [6, 7], /already 5 voters, as configured/],
  ];
  for (const [voters, learners, expected] of rows) {
    const text = reported(world(voters, learners));
    const what = `${voters} + ${learners}: ${text}`;
    if (typeof expected === 'string') assert.is(text, expected, what);
    else assert.match(text, expected, what);
  }
});

test('nobody is promoted, and the rule says why', () => {
  const joint = world([1], [2, 3]);
  const rows: readonly [PlannerInput, RegExp][] = [
    [world([1], [2, 3], {}, { leadingForMillis: 4999 }), /elected only a short time ago/],
    [
      { ...joint, configuration: { ...joint.configuration, votersOutgoing: [1] } },
      /a membership change is in progress/,
    ],
    [world([1], []), /no learner to promote/],
    [world([1], [2, 3], { 2: young, 3: silent }), /no learner has been up to date/],
    [world([1, 2, 3], [4], {}, { drained: [4] }), /drained servers get no vote: s4/],
    [world([1], [2, 3], { 3: silent }), /is kept odd/],
    [world([1, 2, 3], [4, 5], { 2: silent, 3: silent }), /only 1 of 3 voters respond/],
  ];
  for (const [input, pattern] of rows) assert.match(reported(input), pattern);
});

test('voters step back from even numbers, and when fewer are wanted', () => {
  const three = { policy: { ...defaultPolicy, votersWanted: 3 } };
  const one = { policy: { ...defaultPolicy, votersWanted: 1, votersLeast: 1 } };
  const rows: readonly [string, PlannerInput, string | RegExp][] = [
    ['two stay', world([1, 2], []), /no learner to promote/],
    ['unless one is wanted', world([1, 2], [], {}, one), '-2'],
    ['the silent one of four', world([1, 2, 3, 4], [], { 2: silent }), '-2'],
    ['of equals the youngest', world([1, 2, 3, 4], []), '-4'],
    [
      'one that does not keep up',
      world([1, 2, 3, 4], [], { 3: { ...well, behindForMillis: 10_000 } }),
      '-3',
    ],
    ['five when three are wanted', world([1, 2, 3, 4, 5], [6], {}, three), '-4 -5'],
    ['to one by the word of the operator', world([1, 2, 3], [], {}, one), '-2 -3'],
    [
      'not when the one that stays is no majority',
      world([1, 2], [], { 2: silent }, one),
      /only 1 of 2/,
    ],
  ];
  for (const [what, input, expected] of rows) {
    const text = reported(input);
    if (typeof expected === 'string') assert.is(text, expected, what);
    else assert.match(text, expected, what);
  }
});

test('the leader never steps back, wherever it stands', () => {
  for (const leader of [1, 2, 3, 4]) {
    const base = world([1, 2, 3, 4], []);
    const members = new Map(
      [1, 2, 3, 4].filter((id) => id !== leader).map((id) => [id, { ...well, matchIndex: 100 }]),
    );
    const made = plan({ ...base, leader, members });
    assert.is(made.kind, 'change');
    if (made.kind === 'change') {
      for (const change of made.changes) assert.ok('id' in change && change.id !== leader);
    }
  }
});

test('one change replaces the dead, and promotes the other standbys', () => {
  assert.is(reported(world([1, 2, 3], [4, 5, 6], { 3: dead })), '-3 +4 +5 +6');
});

test('a rule reads the same from one look to the next', () => {
  // The runner writes a rule down when it is another: a clock in it would fill the log.
  for (const views of [
    [10_000, 12_345],
    [700_000, 701_000],
  ] as const) {
    const [one, two] = views.map((millis) =>
      reported(world([1, 2, 3, 4, 5], [6], { 2: deadFor(millis), 6: silent })),
    );
    assert.is(one, two);
    assert.match(one ?? '', /no standby is ready to replace/);
  }
  assert.match(reported(world([1, 2, 3], [], { 2: longDead })), /keeping 3 voters/);
});

test.run();
