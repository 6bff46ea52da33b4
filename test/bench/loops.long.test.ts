/**
 * The loops of the load: what a pause of the system costs in the figures of each. Times are lower
 * bounds, so that a slow machine cannot fail them.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Histogram } from './histogram.ts';
import { ClosedLoop, type Loop, OpenLoop, type Operate } from './loops.ts';

const pauseMillis = 100;

/** A system that answers at once, but for 100 ms from the first question on. */
function pausing(): Operate {
  let awake: Promise<void> | null = null;
  return async () => {
    awake ??= new Promise((resolve) => setTimeout(resolve, pauseMillis));
    await awake;
    await new Promise((resolve) => setImmediate(resolve));
  };
}

test('a closed loop meets a pause with as many operations as it has on their way', async () => {
  const histogram = new Histogram();
  const loop = new ClosedLoop([pausing()]);
  while (histogram.count < 100) await loop.run(pauseMillis, histogram);
  await loop.end();
  assert.ok(histogram.max >= 0.9 * pauseMillis * 1000, `${histogram.max} µs at most`);
  assert.ok(histogram.at(0.5) < histogram.max / 2, 'one of many waited');
});

test('an open loop counts the wait of every operation that was due in a pause', async () => {
  const histogram = new Histogram();
  await new OpenLoop([pausing()], 1000).run(2 * pauseMillis, histogram);
  assert.is(histogram.count, 2 * pauseMillis);
  // A quarter of all was due in the first half of the pause, and waited for the other half.
  const found = histogram.at(0.76);
  assert.ok(found >= 0.45 * pauseMillis * 1000, `${found} µs`);
});

test('an operation that a busy loop begins late counts from when it was due', async () => {
  const histogram = new Histogram();
  let isFirst = true;
  const hold: Operate = async () => {
    const until = performance.now() + (isFirst ? pauseMillis : 0);
    isFirst = false;
    while (performance.now() < until);
  };
  await new OpenLoop([hold], 1000).run(2 * pauseMillis, histogram);
  const found = histogram.at(0.76);
  assert.ok(found >= 0.45 * pauseMillis * 1000, `${found} µs`);
});

const loops: readonly (readonly [name: string, make: (operate: Operate) => Loop])[] = [
  ['a closed loop', (operate) => new ClosedLoop([operate])],
  ['an open loop', (operate) => new OpenLoop([operate], 1000)],
];

for (const [name, make] of loops) {
  test(`${name} tells that an operation failed`, async () => {
    const rejected = new Error('rejected');
    const run = make(() => Promise.reject(rejected)).run(pauseMillis, null);
    const found = await run.then(
      () => null,
      (error: unknown) => error,
    );
    assert.is(found, rejected);
  });
}

test.run();
