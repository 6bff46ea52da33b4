/**
 * What the leader sees of a member over time, and that its own sleep is nobody's silence.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { CoreStatus } from '../../src/raft/core.js';
import { MemberTracker } from '../../src/replica/membership/member-tracker.js';

const gossipStatus = { update: 'alive', deadForMillis: 0 } as const;

/** A core's status in which member 7 stands so. */
function status(match: number, recentlyActive: boolean, lastIndex = 100): CoreStatus {
  const progress = new Map([[7, { match, recentlyActive }]]);
  return { lastIndex, progress } as unknown as CoreStatus;
}

/** Looks every 100 ms from `from` to `to`, milliseconds. */
function lookOn(
  watch: MemberTracker,
  now: CoreStatus,
  [from, to]: readonly [number, number],
): void {
  for (let millis = from; millis <= to; millis += 100) watch.look(now, 10, millis);
}

test('being alive and being silent are counted from one turn to the other', () => {
  const watch = new MemberTracker();
  lookOn(watch, status(100, true), [0, 3000]);
  assert.equal(watch.view(7, 100, gossipStatus), {
    ...gossipStatus,
    matchIndex: 100,
    alive: true,
    healthyForMillis: 3000,
    silentForMillis: 0,
    stalledForMillis: 0,
  });
  lookOn(watch, status(100, false), [3100, 5000]);
  const silent = watch.view(7, 100, gossipStatus);
  assert.equal([silent.alive, silent.healthyForMillis, silent.silentForMillis], [false, 0, 2000]);
  lookOn(watch, status(100, true), [5100, 5600]);
  const back = watch.view(7, 100, gossipStatus);
  assert.equal([back.healthyForMillis, back.silentForMillis], [500, 0]);
});

test("the leader's own sleep is nobody's silence, and nobody's health", () => {
  const watch = new MemberTracker();
  lookOn(watch, status(100, false), [0, 1000]);
  watch.look(status(100, false), 10, 61_000);
  assert.is(watch.view(7, 100, gossipStatus).silentForMillis, 1500);
  lookOn(watch, status(100, true), [61_100, 61_200]);
  watch.look(status(100, true), 10, 99_000);
  assert.is(watch.view(7, 100, gossipStatus).healthyForMillis, 600);
});

test('a member that returns after a long silence is not stuck', () => {
  const watch = new MemberTracker();
  lookOn(watch, status(50, false), [0, 400_000]);
  watch.look(status(50, true), 10, 400_100);
  assert.ok(watch.view(7, 50, gossipStatus).stalledForMillis <= 100);
});

test('a learner is stalled while it lags and its log does not grow', () => {
  const watch = new MemberTracker();
  const stalled = (): number => watch.view(7, 0, gossipStatus).stalledForMillis;
  lookOn(watch, status(50, true), [0, 1000]);
  assert.is(stalled(), 1000);
  watch.look(status(51, true), 10, 1100);
  assert.is(stalled(), 0, 'it grew');
  lookOn(watch, status(51, true), [1200, 2000]);
  assert.is(stalled(), 900);
  watch.look(status(51, true, 61), 10, 2100);
  assert.is(stalled(), 0, 'near enough to the end');
  // A joining server that has not reached its own admission is not near, however short the log.
  lookOn(watch, status(5, true, 6), [2200, 3200]);
  lookOn(watch, status(5, true, 6), [3300, 4000]);
  assert.is(stalled(), 1800);
});

test('a learner that gets a snapshot is not stalled, though its log does not grow', () => {
  const watch = new MemberTracker();
  let bytes = 1;
  for (let millis = 0; millis <= 3000; millis += 100) {
    if (millis <= 2000) bytes += 1000;
    watch.look(status(5, true), 10, millis, () => bytes);
  }
  assert.is(watch.view(7, 0, gossipStatus).stalledForMillis, 1000, 'since the last bytes');
});

test('another term of leading begins from nothing, and who is gone is forgotten', () => {
  const watch = new MemberTracker();
  lookOn(watch, status(100, false), [0, 2000]);
  watch.restart();
  watch.look(status(100, false), 10, 2100);
  assert.is(watch.view(7, 100, gossipStatus).silentForMillis, 0);
  lookOn(watch, status(100, false), [2200, 3000]);
  watch.look({ lastIndex: 100, progress: new Map() } as unknown as CoreStatus, 10, 3100);
  assert.is(watch.view(7, 100, gossipStatus).silentForMillis, 0);
});

test.run();
