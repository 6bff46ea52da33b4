/**
 * The metrics of the process must not wake an idle server between two scrapes.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';

test('the metrics of the process start no timer that fires within a day', async () => {
  const intervals: number[] = [];
  const real = globalThis.setInterval;
  globalThis.setInterval = ((run: () => void, millis: number) => {
    intervals.push(millis);
    return real(run, millis);
  }) as typeof setInterval;
  try {
    await import('../../../../src/service/api/metrics/metrics.ts');
  } finally {
    globalThis.setInterval = real;
  }
  // Node runs a timer of more than 2^31 - 1 milliseconds every millisecond.
  const frequent = intervals.filter((millis) => millis < 86_400_000 || millis >= 2 ** 31);
  assert.equal(frequent, []);
});

test.run();
