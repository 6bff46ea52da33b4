/**
 * Marks: where stretches begin, where a time is looked for, what is too much.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  intervalBytes,
  intervalMillis,
  intervalRecords,
  TimeIndex,
} from '../../../../../src/service/state/streams/time-index.ts';
import { emptyRows } from '../../../../support/state/stream-rows.ts';

/** Sequences of the marks, found by asking for what begins after each time or size. */
function marked(
  steps: readonly (readonly [seq: number, millis: number, bytes: number])[],
): TimeIndex {
  const marks = new TimeIndex(emptyRows());
  for (const [seq, millis, bytes] of steps) marks.append(seq, millis, bytes);
  return marks;
}

test('without a record there is no mark', () => {
  const marks = new TimeIndex(emptyRows());
  assert.is(marks.intervalAt(0, 0), null);
  assert.is(marks.firstWithin(0), 0);
  assert.is(marks.bytes, 0);
});

const rows: [string, [number, number, number][], number][] = [
  [
    'a second, no less',
    [
      [1, 0, 1],
      [2, intervalMillis - 1, 1],
      [3, intervalMillis, 1],
    ],
    3,
  ],
  [
    '64 KiB before the entry',
    [
      [1, 0, intervalBytes - 1],
      [2, 0, 1],
      [3, 0, 1],
    ],
    3,
  ],
  [
    'a thousand records',
    [
      [1, 0, 0],
      [intervalRecords, 0, 0],
      [intervalRecords + 1, 0, 0],
    ],
    1001,
  ],
];

for (const [what, steps, seq] of rows) {
  test(`a stretch ends after ${what}`, () => {
    const marks = marked(steps);
    // The newest stretch is what is left when nothing may be kept.
    assert.is(marks.firstWithin(-1), seq);
    marks.trim(seq);
    assert.is(marks.bytes, steps.at(-1)?.[2]);
  });
}

test('a stretch never reaches back: the first older entry begins another', () => {
  const marks = marked([
    [1, 5000, 1],
    [2, 5999, 1],
    [3, 4999, 1],
  ]);
  assert.is(marks.firstWithin(-1), 3);
});

test('a time is looked for in the first stretch that may hold it', () => {
  const marks = marked([
    [1, 1000, 1],
    [5, 2500, 1],
    [9, 9000, intervalBytes],
    [10, 9000, intervalBytes],
    [11, 9000, 1],
    [20, 9500, 1],
  ]);
  for (const [millis, seq] of [
    [0, 1],
    [1000, 1],
    [1999, 1],
    [2000, 5],
    [2500, 5],
    [3499, 5],
    [3500, 9],
    [9000, 9],
    [9999, 9],
    [10_000, null],
  ] as const) {
    assert.is(marks.intervalAt(millis, 0)?.fromSeq ?? null, seq, `${millis}`);
  }
  assert.equal(marks.intervalAt(0, 0), { fromSeq: 1, toSeq: 5 });
  assert.equal(marks.intervalAt(0, 5), { fromSeq: 5, toSeq: 9 });
  assert.equal(marks.intervalAt(0, 6), { fromSeq: 9, toSeq: 10 });
  assert.equal(marks.intervalAt(0, 11), { fromSeq: 11, toSeq: Number.POSITIVE_INFINITY });
  assert.is(marks.intervalAt(0, 12), null);
});

test('a time is found before, in and behind the records of a clock that was ahead', () => {
  const day = 86_400_000;
  const marks = marked([
    [1, 1000, 1],
    [2, day, 1],
    [3, day + 5000, 1],
    [4, 7000, 1],
    [5, 9000, 1],
  ]);
  for (const [millis, fromSeq, seq] of [
    [1000, 0, 1],
    [7000, 0, 2],
    [7000, 3, 3],
    [7000, 4, 4],
    [8000, 4, 5],
    [day + 1000, 0, 3],
    [day + 6000, 0, null],
    [10_000, 4, null],
  ] as const) {
    assert.is(marks.intervalAt(millis, fromSeq)?.fromSeq ?? null, seq, `${millis} from ${fromSeq}`);
  }
});

test('bytes count from the mark at or before the first record kept', () => {
  const marks = marked([
    [1, 0, 10],
    [2, 500, 20],
    [3, 1000, 40],
    [4, 3000, 80],
  ]);
  for (const [seq, bytes] of [
    [2, 150],
    [3, 120],
    [4, 80],
  ] as const) {
    marks.trim(seq);
    assert.is(marks.bytes, bytes);
  }
  marks.trimAll();
  assert.is(marks.bytes, 0);
  marks.append(5, 3001, 7);
  assert.is(marks.intervalAt(0, 0)?.fromSeq, 5, 'the next record begins a stretch');
  assert.is(marks.bytes, 7);
});

test('offsets over 32 bits are kept', () => {
  const marks = new TimeIndex(emptyRows());
  for (let i = 0; i < 20; i++) marks.append(1 + i * 2 ** 31, i * 2 ** 31, 2 ** 31);
  for (let i = 0; i < 20; i++) {
    assert.is(marks.intervalAt(i * 2 ** 31, 0)?.fromSeq, 1 + i * 2 ** 31);
  }
  marks.trim(1 + 10 * 2 ** 31);
  assert.is(marks.bytes, 10 * 2 ** 31);
  assert.is(marks.intervalAt(0, 0)?.fromSeq, 1 + 10 * 2 ** 31);
});

test('many chunks are searched like one, trimmed or not', () => {
  const marks = new TimeIndex(emptyRows());
  for (let i = 0; i < 5000; i++) marks.append(1 + i, i * 1000, 1);
  for (let first = 0; first < 5000; first += 701) {
    marks.trim(1 + first);
    assert.is(marks.bytes, 5000 - first);
    for (let i = first; i < 5000; i += 97) {
      assert.is(marks.intervalAt(i * 1000, 0)?.fromSeq, 1 + i);
    }
    assert.is(marks.firstWithin(3), 4998);
  }
});

test.run();
