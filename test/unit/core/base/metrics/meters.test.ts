/**
 * The counters behind the metrics: their buckets, and what they count of a request.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  bucketBoundsMillis,
  Histogram,
  Meters,
} from '../../../../../src/core/base/metrics/meters.ts';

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

test('every request is counted and timed, also under load', () => {
  let now = 1;
  const meter = new Meters({ monotonicMillis: () => now }).protocol('batch')('write');
  for (let i = 0; i < 65_000; i++) {
    const begun = meter.begin();
    now += i === 40_001 ? 100 : 1 / 128;
    meter.end(begun, null);
  }
  assert.equal([meter.succeeded, meter.durations.sumMillis], [65_000, 100 + 64_999 / 128]);
});

test('round trips are kept for members, and counted only while they are connected', () => {
  const meters = new Meters({ monotonicMillis: () => 0 });
  const peer = (name: string, roundTripMillis: number | null) => ({ name, roundTripMillis });
  meters.sampleRoundTrips([peer('a', 1), peer('b', 2), peer('removed', 3)]);
  meters.sampleRoundTrips([peer('a', 4), peer('b', null)]);
  const totals = [...meters.roundTrips].map(([name, { counts, sumMillis }]) => {
    return `${name}: ${counts.reduce((sum, count) => sum + count)} in ${sumMillis} ms`;
  });
  assert.equal(totals, ['a: 2 in 5 ms', 'b: 1 in 2 ms']);
});

test('the traffic of HTTP includes closed connections once, and no other protocol', () => {
  const { activity } = new Meters({ monotonicMillis: () => 0 });
  const socket = { bytesRead: 1, bytesWritten: 10 };
  const other = { address: 'h:1', disconnect: () => undefined, socket };
  const [first] = [1, 2].map(() => activity.open({ ...other, isHttp: true }));
  activity.open(other);
  activity.open(other).close();
  first?.close();
  first?.close();
  assert.equal(activity.httpTraffic, { received: 2, sent: 20 });
});

test.run();
