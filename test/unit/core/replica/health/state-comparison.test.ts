/**
 * Whose state is right when members differ: tables of who said what.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  comparedMembersOf,
  compareStates,
} from '../../../../../src/core/replica/health/state-comparison.ts';
import { configurationOf } from '../../../../support/state/fixtures.ts';

type Row = readonly [what: string, reported: string, verdict: string, names?: string];

/** What members a, b, c … said, a letter each, `-`: nothing yet. The checked state is `x`. */
const rows: readonly Row[] = [
  ['all have it', 'xxx', 'alike', ''],
  ['a majority has it, and one is silent', 'xx-', 'alike', ''],
  ['a majority has it, and one has another', 'xxy', 'alike', 'c'],
  ['a majority has another', 'xyy', 'odd', 'b,c'],
  ['a majority has another, and it is not heard itself', '-yy', 'odd', 'b,c'],
  ['one has another, and one is silent', 'xy-', 'open'],
  ['half of them have another', 'xyy-', 'open'],
  ['two that differ', 'xy', 'split'],
  ['two that are alike', 'xx', 'alike', ''],
  ['one of two is silent', 'x-', 'open'],
  ['all differ', 'xyz', 'split'],
  ['two against two', 'xxyy', 'split'],
  ['three of five have another', 'xyyyx', 'odd', 'b,c,d'],
  ['two of five have another', 'xyyxx', 'alike', 'b,c'],
  ['nobody has spoken', '---', 'open'],
];

for (const [what, reported, kind, names] of rows) {
  test(`${reported}: ${what}`, () => {
    const comparedMembers = [...reported].map((hash, i) => {
      return { name: 'abcde'[i] as string, hash: hash === '-' ? null : hash };
    });
    const verdict = compareStates('x', comparedMembers);
    assert.is(verdict.kind, kind);
    if (verdict.kind === 'alike') assert.is(verdict.differing.join(), names);
    if (verdict.kind === 'odd') assert.is(verdict.majority.join(), names);
  });
}

test('three voters or more are those compared alone; fewer are outvoted with the learners', () => {
  const ids = (voters: number[], learners: number[]): string =>
    comparedMembersOf(configurationOf(voters, learners))
      .map(({ id }) => id)
      .join();
  assert.is(ids([1, 2, 3], [4, 5, 6, 7]), '1,2,3');
  assert.is(ids([1], [2, 3]), '1,2,3');
  assert.is(ids([1, 2], [3]), '1,2,3');
});

test.run();
