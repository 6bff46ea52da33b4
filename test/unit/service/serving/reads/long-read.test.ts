/**
 * However a long read ends, it is answered once, and the next one can go on.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { StoreClosedError } from '../../../../../src/core/base/store.ts';
import { guardedClock } from '../../../../../src/core/replica/checkpoints/guarded-store.ts';
import { type LongRead, LongReads } from '../../../../../src/service/serving/reads/long-read.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

/** Begins 30 reads of two steps. @param isWanted after all have begun */
function run(secondStep: (read: LongRead<string>) => void, isWanted = true) {
  const clock = new FakeClock();
  const reads = new LongReads(guardedClock(clock, new EventLog()));
  const answers: string[] = [];
  let [begun, paused, pausedMax] = [0, 0, 0];
  for (; begun < 30; begun++) {
    reads.run<string>(
      {
        answer: (outcome) => answers.push(outcome.ok ? outcome.value : outcome.error.code),
        isWanted: () => begun < 30 || isWanted,
      },
      (read) => {
        if (!read.mayPause()) return;
        pausedMax = Math.max(pausedMax, ++paused);
        read.onEnded = () => paused--;
        read.later(() => secondStep(read));
      },
    );
  }
  clock.settle();
  assert.equal([paused, pausedMax, answers.length], [0, 8, 30]);
  return [...new Set(answers)];
}

test('eight reads pause at a time', () => {
  assert.equal(
    run(({ answer }) => answer({ ok: true, value: 'keys' })),
    ['keys'],
  );
});

test('reads that meet a closed store are answered', () => {
  const fail = (): void => {
    throw new StoreClosedError();
  };
  assert.equal(run(fail), ['STOPPING']);
});

test('reads that nobody wants any more take no further step', () => {
  assert.equal(
    run(() => assert.unreachable(), false),
    ['OVERLOADED'],
  );
});

test('a read that waits for a permit ends when it is not wanted any more', () => {
  const clock = new FakeClock();
  const reads = new LongReads(clock);
  const [ended, unwanted] = [[] as string[], new Set<string>()];
  const begin = (name: string): void =>
    reads.run({ answer: () => ended.push(name), isWanted: () => !unwanted.has(name) }, (read) => {
      if (name === 'grown') unwanted.add(name);
      read.mayPause();
    });
  for (const name of [...Array(8).fill('at the disk'), 'grown', 'lost', 'patient']) begin(name);
  assert.equal(ended, ['grown']);
  unwanted.add('lost').add('at the disk');
  clock.pass(1000);
  begin('new');
  assert.equal(ended, ['grown', 'lost']);
});

test.run();
