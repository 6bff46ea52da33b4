/**
 * Which failures of someone else's tests count as flaky.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { stepsOf } from '../soak/steps.ts';
import { judge, type Result } from './verdict.ts';

const flaky = [{ names: ['racy'], message: /got \d|got none/, evidence: 'It does not wait.' }];

const passed = (name: string): Result => ({ name, outcome: 'passed', message: '' });
const skipped = (name: string): Result => ({ name, outcome: 'skipped', message: '' });
const failed = (name: string, message: string): Result => ({ name, outcome: 'failed', message });

const judged = (results: readonly Result[], isWhole = false): string =>
  judge(results, { flaky, isWhole, print: () => undefined });

test('a listed failure is printed, and counted apart', () => {
  const printed: string[] = [];
  const results = [passed('a'), skipped('b'), failed('racy', 'got 2\n')];
  const counts = judge(results, { flaky, isWhole: true, print: (text) => printed.push(text) });
  assert.is(counts, '1 passed, 0 failed, 1 flaky (racy), 1 skipped');
  assert.equal(printed, ['── flaky: racy\ngot 2\nIt does not wait.']);
});

test('a listed test that passes counts as passed', () => {
  assert.is(judged([passed('racy')], true), '1 passed, 0 failed, 0 flaky, 0 skipped');
});

for (const [what, result] of Object.entries({
  'another name': failed('racy2', 'got 2'),
  'another message': failed('racy', 'timed out'),
  'no message': failed('racy', ''),
  'a fault before the listed one': failed('racy', 'timed out\ngot none'),
  'a fault after the listed one': failed('racy', 'got 2\ntimed out'),
})) {
  test(`a failure with ${what} is ours`, () => {
    assert.throws(() => judged([passed('a'), result]), /^1 passed, 1 failed, 0 flaky/);
  });
}

test('only a whole run must have each listed test', () => {
  assert.not.throws(() => judged([passed('a')]));
  assert.throws(() => judged([passed('a')], true), /racy is listed as flaky/);
});

test('a run without a test fails', () => {
  assert.throws(() => judged([]), /no test has run/);
  assert.throws(() => judged([skipped('a')]), /no test has run/);
});

test("the soak's report has the flaky tests", () => {
  const line = `ok   some-suite: ${judged([failed('racy', 'got 2')])}`;
  const step = stepsOf('0000').find(({ name }) => name === 'compat-1');
  assert.is(step?.counts?.(`── flaky: racy\ngot 2\n${line}\n`), line);
});

test.run();
