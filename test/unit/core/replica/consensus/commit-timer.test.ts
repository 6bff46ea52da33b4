/**
 * When thrift pays, and when a commit is overdue.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { CommitTimer } from '../../../../../src/core/replica/consensus/commit-timer.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** A timer for ticks of 10 ms, after a commit for each of these writes. */
function timerAfter(writesMillis: readonly number[], commitMillis: number) {
  const [clock, overdue] = [new FakeClock(), [] as number[]];
  const timer = new CommitTimer(10, clock, (index) => overdue.push(index));
  for (const millis of writesMillis) {
    timer.awaits(1, false);
    clock.block(commitMillis);
    timer.written(clock.monotonicMillis() - millis);
    timer.committed(1);
  }
  return { clock, timer, overdue };
}

const many = (millis: number): number[] => new Array(200).fill(millis);

for (const [what, writesMillis, commitMillis, isQuick] of [
  ['a quick disk', many(0.2), 0.6, true],
  ['a server that is busy from its start', [...many(3), 0.4, 3], 6, true],
  ['a few commits', [0.2, 0.2, 0.2], 0.6, false],
  ['a slower disk', many(0.8), 1.2, false],
  ['distant voters', many(0.2), 30, false],
] as const) {
  test(`thrift ${isQuick ? 'pays' : 'does not pay'} with ${what}`, () => {
    const { clock, timer } = timerAfter(writesMillis, commitMillis);
    assert.is(timer.isQuick, isQuick);
    clock.block(120_000);
    assert.not(timer.isQuick);
  });
}

test('the oldest commit is overdue after twice the usual time, also after a stall', () => {
  const { clock, timer, overdue } = timerAfter(many(0.2), 0.8);
  for (const index of [2, 4]) {
    timer.awaits(index, true);
    timer.awaits(index + 1, true);
    timer.committed(index - 1);
    assert.equal(clock.delays, [2]);
    clock.pass(500);
    timer.committed(index + 1);
  }
  timer.awaits(6, true);
  timer.committed(6);
  assert.equal([overdue, clock.waiting], [[2, 4], 0]);
});

test.run();
