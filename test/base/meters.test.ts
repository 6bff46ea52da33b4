/**
 * The counters behind the metrics: their buckets, and how seldom they read the clock.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { bucketBoundsMillis, Histogram, Meters } from '../../src/base/meters.js';

test('a duration is in the first bucket whose bound it does not exceed', () => {
  const near = bucketBoundsMillis.flatMap((bound) => [bound * 0.999, bound, bound * 1.001]);
  for (const millis of [0, ...near, 1e12]) {
    const histogram = new Histogram();
    histogram.add(millis);
    const expected = [...bucketBoundsMillis, Number.POSITIVE_INFINITY].findIndex(
      (b) => millis <= b,
    );
    assert.is(histogram.counts.indexOf(1), expected, String(millis));
  }
});

test('under load all requests are counted and few are timed; afterwards all are timed', () => {
  let [now, readings] = [1, 0];
  const monotonicMillis = (): number => {
    readings += 1;
    return now;
  };
  const meter = new Meters({ monotonicMillis }).protocol('batch')('write');
  const request = (millis: number): void => {
    const begun = meter.begin();
    now += millis;
    meter.end(begun, null);
  };
  for (let i = 0; i < 65_000; i++) request(1 / 128);
  assert.is(readings, 2 * (1000 + 64_000 / 16));
  assert.equal([meter.succeeded, meter.durations.sumMillis], [65_000, 65_000 / 128]);
  now += 1000;
  readings = 0;
  for (let i = 0; i < 100; i++) request(3);
  assert.is(readings, 200);
});

test.run();
