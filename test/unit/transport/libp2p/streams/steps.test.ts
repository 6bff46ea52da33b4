/**
 * Asynchronous steps keep their order, and leave time to the rest of the process.
 */

import { setImmediate as microtasksDone } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Steps } from '../../../../../src/transport/libp2p/streams/steps.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** Adds ten steps, each of which takes four milliseconds after its first `await`. */
function tenSteps(bytes: number) {
  const clock = new FakeClock();
  // The clock's own `settle` would end several turns, without promises in between.
  const afterTurn: (() => void)[] = [];
  clock.afterTurn = (then) => void afterTurn.push(then);
  const steps = new Steps(clock);
  const done: number[] = [];
  for (let n = 0; n < 10; n++) {
    steps.push(bytes, async () => {
      await Promise.resolve();
      clock.block(4);
      done.push(n);
    });
  }
  return { afterTurn, steps, done };
}

test('steps pause after their share of a turn, and go on in the next turn', async () => {
  const { afterTurn, steps, done } = tenSteps(100);
  const counts: number[] = [];
  for (let turn = 0; turn < 4; turn++) {
    await microtasksDone();
    counts.push(done.length);
    for (const then of afterTurn.splice(0)) then();
  }
  assert.equal([counts, done, steps.isIdle], [[3, 6, 9, 10], [0, 1, 2, 3, 4, 5, 6, 7, 8, 9], true]);
});

test('steps that hold too much memory do not pause', async () => {
  const { done } = tenSteps(4 * 1024 * 1024);
  await microtasksDone();
  assert.is(done.length, 8);
});

test.run();
