/**
 * Time checkpoints: how old entries are known to be, however many time checkpoints there were.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { RowOf } from '../../../../../src/service/state/snapshots/state-rows.ts';
import { TimeCheckpoints } from '../../../../../src/service/state/streams/time-checkpoints.ts';

const day = 86_400_000;

function taken(
  ...timeCheckpoints: readonly (readonly [index: number, millis: number])[]
): TimeCheckpoints {
  const all = new TimeCheckpoints();
  for (const [index, millis] of timeCheckpoints) all.take(index, millis);
  return all;
}

const rowsOf = (timeCheckpoints: TimeCheckpoints): readonly RowOf<'reading'>[] => [
  ...timeCheckpoints.freeze(),
];

test('an entry is as old as the first reading behind it', () => {
  const timeCheckpoints = taken([10, 5000], [20, 7000], [30, 9000]);
  for (const [ageMillis, before] of [
    [0, 20],
    [1999, 20],
    [2000, 10],
    [3999, 10],
    [4000, 0],
    [day, 0],
  ] as const) {
    assert.is(timeCheckpoints.olderBefore(ageMillis), before, `${ageMillis}`);
  }
  assert.is(new TimeCheckpoints().olderBefore(0), 0);
});

test('years of time checkpoints take little, and ages are told to a hundredth', () => {
  const timeCheckpoints = new TimeCheckpoints();
  let millis = 0;
  let most = 0;
  // Thirty years, in steps of a second at first and of ten minutes in the end.
  const times: number[] = [];
  for (let index = 1; millis < 30 * 365 * day; index++) {
    millis += index < 100_000 ? 1000 : 600_000;
    timeCheckpoints.take(index, millis);
    times.push(millis);
    if (index % 1000 === 0) most = Math.max(most, rowsOf(timeCheckpoints).length);
  }
  assert.ok(most < 8192, `${most}`);
  for (const ageMillis of [10_000_000, day, 30 * day, 365 * day, 10 * 365 * day]) {
    // Index n is the entry right at the reading of `times[n - 1]`.
    const before = timeCheckpoints.olderBefore(ageMillis);
    const youngest = millis - (times[before - 1] as number);
    assert.ok(youngest > ageMillis, `${youngest} went as ${ageMillis}`);
    assert.ok(youngest < ageMillis * 1.01 + 1_200_000, `${youngest} is kept for ${ageMillis}`);
  }
});

test('rows bring the same back, and are rejected out of order', () => {
  const timeCheckpoints = taken([10, 5000], [20, 7000], [30, 9000]);
  const rows = rowsOf(timeCheckpoints);
  timeCheckpoints.take(40, 11_000);
  assert.is(rows.length, 3, 'frozen');
  const restored = new TimeCheckpoints();
  for (const row of rows) restored.restore(row);
  restored.take(40, 11_000);
  assert.equal(rowsOf(restored), rowsOf(timeCheckpoints));
  for (const [index, uptimeMillis] of [
    [40, 12_000],
    [50, 10_999],
  ] as const) {
    assert.throws(() => restored.restore({ kind: 'reading', index, uptimeMillis }), /out of order/);
  }
});

test.run();
