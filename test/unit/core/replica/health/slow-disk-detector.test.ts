/**
 * When a disk is called slow, and when it is well again: by how long writes take on average, not by
 * one of them, nor by a process that is late itself.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { SlowDiskDetector } from '../../../../../src/core/cluster/gossip/self-report.ts';
import { WriteTimer } from '../../../../../src/core/storage/log/write-timer.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** A second of a disk: so many writes, and how long they took together, milliseconds. */
type Second = readonly [writes: number, millis: number];

/** What a watch says after each second. */
function fitnessAfter(seconds: readonly Second[]): readonly string[] {
  const watch = new SlowDiskDetector();
  let [count, millis] = [100, 100];
  watch.sample({ count, millis });
  return seconds.map(([writes, took]) => {
    count += writes;
    millis += took;
    return watch.sample({ count, millis }).fitness;
  });
}

function often(times: number, second: Second): readonly Second[] {
  return Array.from({ length: times }, () => second);
}

// [what, the seconds, what is said in the end]
const rows: readonly (readonly [string, readonly Second[], string])[] = [
  ['a good disk', often(20, [500, 900]), 'well'],
  ['a disk at rest', often(20, [0, 0]), 'well'],
  ['100 ms a write', often(10, [10, 1000]), 'slow'],
  ['99 ms a write', often(10, [10, 990]), 'well'],
  ['a write that hangs', [...often(5, [300, 300]), ...often(10, [0, 1000])], 'slow'],
  ['one write of 900 ms in a quiet time', [...often(5, [0, 0]), [1, 900]], 'well'],
  ['one of 900 ms among many', [[1, 900], ...often(5, [90, 100])], 'well'],
  ['a few writes a second, each slow', often(10, [1, 150]), 'slow'],
];

for (const [what, seconds, expected] of rows) {
  test(`${what}: ${expected}`, () => {
    assert.is(fitnessAfter(seconds).at(-1), expected);
  });
}

test('a hung write is told within two seconds, and forgotten ten after it', () => {
  const said = fitnessAfter([...often(2, [0, 1000]), [0, 20], ...often(12, [0, 0])]);
  assert.equal(said.slice(0, 2), ['slow', 'slow']);
  assert.is(said.indexOf('well'), 11);
});

test('at the limit the word does not change to and fro', () => {
  const seconds = Array.from(
    { length: 60 },
    (_, i): Second => (i % 20 < 10 ? [9, 960] : [11, 960]),
  );
  // Once slow, it stays so: every mean is above that of a disk that is well.
  assert.equal([...new Set(fitnessAfter(seconds).slice(1))], ['slow']);
});

test('what was measured before a reset does not count', () => {
  const watch = new SlowDiskDetector();
  watch.sample({ count: 10, millis: 10 });
  // A write has waited for space for a minute.
  watch.reset({ count: 11, millis: 60_010 });
  assert.is(watch.sample({ count: 12, millis: 60_012 }).fitness, 'well');
  assert.is(watch.sample({ count: 12, millis: 61_500 }).fitness, 'slow');
});

// [what, the turns of the event loop during each write in milliseconds, what is said]
const turnRows: readonly (readonly [string, readonly number[], string])[] = [
  ['the process is as late as its writes', [100], 'well'],
  ['a process that is busy only during its writes', [580], 'well'],
  ['a process that is held up before and after its timers', [300, 300], 'well'],
  ['a process that was paused with a write under way', [60_000], 'well'],
  ['100 ms a write, with timers that are a little late', [25, 25, 25, 25], 'slow'],
  ['slower than the process is late', [60, 60, 60, 20], 'slow'],
];

for (const [what, turns, expected] of turnRows) {
  test(`${what}: ${expected}`, () => {
    const clock = new FakeClock();
    const timer = new WriteTimer(clock);
    const detector = new SlowDiskDetector();
    detector.sample(timer.times);
    for (let write = 0; write < 30; write++) {
      timer.begun();
      for (const millis of turns) clock.pass(millis);
      timer.ended();
      clock.pass(50);
    }
    assert.is(detector.sample(timer.times).fitness, expected);
    assert.is(clock.waiting, 0);
  });
}

test.run();
