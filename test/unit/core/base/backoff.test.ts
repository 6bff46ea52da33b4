/**
 * The pauses of a backoff double, stay within their bounds, and spread with jitter.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Backoff, withJitter } from '../../../../src/core/base/backoff.ts';
import { Rng } from '../../../../src/core/base/rng.ts';

const backoff = new Backoff(100, 500);

test('the pause doubles with each failure, up to the longest', () => {
  const pauses = [1, 2, 3, 4, 5000].map((failures) => backoff.after(failures));
  assert.equal(pauses, [100, 200, 400, 500, 500]);
});

test('a first pause of 0 stays 0 after any number of failures', () => {
  assert.is(new Backoff(0, 500).after(5000), 0);
});

test('the next pause is twice the previous one, within both bounds', () => {
  const pauses = [0, 30, 150, 400].map((previous) => backoff.next(previous));
  assert.equal(pauses, [100, 100, 300, 500]);
});

test('jitter gives each whole pause from half to all', () => {
  const rng = new Rng(1);
  const pauses = new Set(Array.from({ length: 200 }, () => withJitter(7.5, rng)));
  assert.equal([...pauses].sort(), [4, 5, 6, 7, 8]);
});

test.run();
