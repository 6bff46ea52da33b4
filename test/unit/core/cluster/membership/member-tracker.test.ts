/**
 * What the leader sees of a member over time, and that its own sleep is nobody's silence.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { MemberTracker } from '../../../../../src/core/cluster/membership/member-tracker.ts';
import type { MemberView } from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { defaultPolicy } from '../../../../../src/core/cluster/membership/planner/policy.ts';
import type { CoreStatus } from '../../../../../src/core/raft/core.ts';
import { plainReport, well } from './planner-world.ts';

/** A core's status in which member 7 stands so. */
function status(match: number, recentlyActive: boolean, lastIndex = 100, commit = 0): CoreStatus {
  const progress = new Map([[7, { match, recentlyActive }]]);
  const configuration = { members: [{ id: 7, peerId: 'p7' }], voters: [1, 7] };
  return { lastIndex, commit, progress, configuration } as unknown as CoreStatus;
}

/** The tracker of member 1. */
class Watch {
  bytes = 0;
  report = plainReport;
  isWell = true;
  isLinked = true;
  update: MemberView['update'] = 'alive';
  #now = status(100, true);
  readonly tracker = new MemberTracker(1, {
    policy: () => ({ ...defaultPolicy, lagEntriesMax: 10 }),
    snapshotBytes: () => this.bytes,
    isLinked: () => this.isLinked,
    gossip: {
      health: () => ({ update: this.update, deadForMillis: 0 }),
      localHealthGood: () => this.isWell,
      record: () => this.report,
      crashesAgoMillis: () => [],
    },
  });

  look(now: CoreStatus, millis: number): void {
    this.#now = now;
    this.tracker.observe(now, millis);
  }

  view(): MemberView {
    return this.tracker.views(this.#now, 0).get(7) as MemberView;
  }
}

/** Looks every 100 ms from `from` to `to`, milliseconds. */
function lookOn(watch: Watch, now: CoreStatus, [from, to]: readonly [number, number]): void {
  for (let millis = from; millis <= to; millis += 100) watch.look(now, millis);
}

test('being alive and being silent are counted from one turn to the other', () => {
  const watch = new Watch();
  lookOn(watch, status(100, true), [0, 3000]);
  assert.equal(watch.view(), { ...well, healthyForMillis: 3000 });
  lookOn(watch, status(100, false), [3100, 5000]);
  const silent = watch.view();
  assert.equal([silent.alive, silent.healthyForMillis, silent.silentForMillis], [false, 0, 2000]);
  lookOn(watch, status(100, true), [5100, 5600]);
  const back = watch.view();
  assert.equal([back.healthyForMillis, back.silentForMillis], [500, 0]);
});

test('a member without a link that gossip calls dead is silent before the core notices', () => {
  const seen = (facts: Partial<Watch>): readonly unknown[] => {
    const watch = Object.assign(new Watch(), facts);
    lookOn(watch, status(100, true), [0, 1000]);
    return [watch.view().alive, watch.view().silentForMillis];
  };
  assert.equal(seen({ isLinked: false, update: 'dead' }), [false, 1000]);
  assert.equal(seen({ isLinked: false, update: 'suspect' }), [true, 0]);
  assert.equal(seen({ update: 'dead' }), [true, 0]);
});

test("the leader's own sleep is nobody's silence, and nobody's health", () => {
  const watch = new Watch();
  lookOn(watch, status(100, false), [0, 1000]);
  watch.look(status(100, false), 61_000);
  assert.is(watch.view().silentForMillis, 1500);
  lookOn(watch, status(100, true), [61_100, 61_200]);
  watch.look(status(100, true), 99_000);
  assert.is(watch.view().healthyForMillis, 600);
});

test('a member that returns after a long silence is not stuck', () => {
  const watch = new Watch();
  lookOn(watch, status(50, false), [0, 400_000]);
  watch.look(status(50, true), 400_100);
  assert.ok(watch.view().stalledForMillis <= 100);
});

test('a learner is stalled while it lags and its log does not grow', () => {
  const watch = new Watch();
  const stalled = (): number => watch.view().stalledForMillis;
  lookOn(watch, status(50, true), [0, 1000]);
  assert.is(stalled(), 1000);
  watch.look(status(51, true), 1100);
  assert.is(stalled(), 0, 'it grew');
  lookOn(watch, status(51, true), [1200, 2000]);
  assert.is(stalled(), 900);
  watch.look(status(51, true, 61), 2100);
  assert.is(stalled(), 0, 'near enough to the end');
  // A joining server that has not reached its own admission is not near, however short the log.
  lookOn(watch, status(5, true, 6), [2200, 3200]);
  lookOn(watch, status(5, true, 6), [3300, 4000]);
  assert.is(stalled(), 1800);
});

test('a learner that gets a snapshot is not stalled, though its log does not grow', () => {
  const watch = new Watch();
  for (let millis = 0; millis <= 3000; millis += 100) {
    if (millis <= 2000) watch.bytes += 1000;
    watch.look(status(5, true), millis);
  }
  assert.is(watch.view().stalledForMillis, 1000, 'since the last bytes');
});

test('a member is behind while it lacks the same committed entry', () => {
  const watch = new Watch();
  lookOn(watch, status(50, true, 90, 60), [0, 3000]);
  assert.is(watch.view().behindForMillis, 3000);
  watch.look(status(59, true, 90, 80), 3100);
  assert.is(watch.view().behindForMillis, 3100, 'some progress is not enough');
  watch.look(status(60, true, 90, 80), 3200);
  assert.is(watch.view().behindForMillis, 0);
  lookOn(watch, status(60, false, 90, 80), [3300, 9000]);
  assert.is(watch.view().behindForMillis, 0, 'silence needs two witnesses');
});

test('a load that slows all members leaves nobody behind', () => {
  const watch = new Watch();
  // The leader's log grows, but the majority stores no more than this member.
  for (let look = 0; look < 600; look++) watch.look(status(50, true, 100 + look, 50), look * 100);
  assert.is(watch.view().behindForMillis, 0);
});

test('a member with a full disk is behind even if nothing is written', () => {
  const watch = new Watch();
  watch.report = { ...plainReport, disk: 'full' };
  lookOn(watch, status(100, true, 100, 100), [0, 3000]);
  assert.is(watch.view().behindForMillis, 3000);
});

test("the leader's bad health adds up, and a good moment does not end it", () => {
  const watch = new Watch();
  for (let look = 0; look <= 100; look++) {
    watch.isWell = look % 10 === 5;
    watch.look(status(100, true), look * 100);
  }
  assert.is(watch.tracker.unwellForMillis, 8000);
  watch.isWell = true;
  lookOn(watch, status(100, true), [10_100, 30_000]);
  assert.is(watch.tracker.unwellForMillis, 0);
});

test('bad health that the leader shares with the others does not add up', () => {
  for (const trouble of [{ localHealth: 3 }, { loopDelayMillis: 64 }]) {
    const watch = new Watch();
    watch.isWell = false;
    watch.report = { ...plainReport, ...trouble };
    lookOn(watch, status(100, true), [0, 20_000]);
    watch.report = plainReport;
    lookOn(watch, status(100, true), [20_100, 21_000]);
    assert.is(watch.tracker.unwellForMillis, 1000);
  }
});

test('another term of leading begins from nothing, and who is gone is forgotten', () => {
  const watch = new Watch();
  lookOn(watch, status(100, false), [0, 2000]);
  watch.tracker.restart(0, 2000);
  watch.look(status(100, false), 2100);
  assert.is(watch.view().silentForMillis, 0);
  lookOn(watch, status(100, false), [2200, 3000]);
  watch.look({ ...status(100, false), progress: new Map() }, 3100);
  watch.look(status(100, false), 3100);
  assert.is(watch.view().silentForMillis, 0);
});

test.run();
