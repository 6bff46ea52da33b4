/**
 * What a member reports about itself, when, and how often: each word goes to everyone.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { SelfReport } from '../../../../../src/core/cluster/gossip/self-report.ts';
import type { VoterLinks } from '../../../../../src/core/replica/consensus/round-trip-tracker.ts';
import type { WriteTimes } from '../../../../../src/core/storage/log/log-store.ts';
import { WriteTimer } from '../../../../../src/core/storage/log/write-timer.ts';
import type { MemberRecord } from '../../../../../src/core/transport/messages/member-record.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

/** A member whose disk, and whose standbys, a test moves. */
class Stage {
  readonly clock = new FakeClock();
  readonly log = new EventLog();
  /** What gossip has, and the changes that the report made to it. */
  disk = 'well';
  readonly reported: string[] = [];
  readonly stoodBy: (readonly number[])[] = [];
  /** What it said at each look. */
  readonly said: Partial<MemberRecord>[] = [];
  unhealthy: MemberRecord['unhealthy'] = [];
  links: VoterLinks = { majorityMillis: null, unlinkedVoters: 0, unlinked: [], stalled: [] };
  readonly membership = {
    standbys: () => this.ids,
    hasLearners: true,
    isLeading: true,
    unhealthy: () => this.unhealthy,
  };
  loopDelayMillis = 0;
  isMember = true;
  ids: readonly number[] = [];
  alarm = { line: null as string | null };
  isDamaged = false;
  times: WriteTimes = { count: 0, millis: 0 };
  readonly report: SelfReport;

  constructor(durableTerm = 3) {
    const { clock, log } = this;
    const isDamaged = (): boolean => this.isDamaged;
    const scrub = {
      get isUnfitToLead(): boolean {
        return isDamaged();
      },
    };
    const replica = {
      writeTimes: () => this.times,
      alarm: this.alarm,
      fullMembers: { sample: () => ({}) },
      snapshots: { scrub },
      membership: this.membership,
      roundTrips: { links: () => this.links },
      durableTerm,
      stoppage: undefined,
    };
    this.report = new SelfReport({
      clock,
      log,
      gossip: {
        disk: (fitness) => {
          if (fitness !== this.disk) this.reported.push(fitness);
          this.disk = fitness;
        },
        updateRecord: (facts) => {
          this.stoodBy.push(facts.standbys?.ids ?? []);
          this.said.push(facts);
        },
        clock: { look: () => {} },
      },
      loopDelayMillis: () => this.loopDelayMillis,
      replica: () => (this.isMember ? replica : null),
    });
    this.report.start();
  }

  /** Seconds in which one write of the disk is under way. */
  hang(seconds: number): void {
    for (let i = 0; i < seconds; i++) {
      this.times = { ...this.times, millis: this.times.millis + 1000 };
      this.clock.pass(1000);
    }
  }

  /** Seconds with one write each. @returns the values of `writeMillis` that it said */
  write(seconds: number, millis: number): readonly unknown[] {
    for (let i = 0; i < seconds; i++) {
      this.times = { count: this.times.count + 1, millis: this.times.millis + millis };
      this.clock.pass(1000);
    }
    return [...new Set(this.said.slice(-seconds).map(({ writeMillis }) => writeMillis))];
  }

  /** Seconds with this round trip. @returns the values of `majorityMillis` that it said */
  reach(seconds: number, millis: number | null): readonly unknown[] {
    this.links = { majorityMillis: millis, unlinkedVoters: 0, unlinked: [], stalled: [] };
    this.rest(seconds);
    return [...new Set(this.said.slice(-seconds).map(({ majorityMillis }) => majorityMillis))];
  }

  rest(seconds: number): void {
    for (let i = 0; i < seconds; i++) this.clock.pass(1000);
  }
}

test('a disk that hangs is told once, and once that it is well again', () => {
  const stage = new Stage();
  stage.rest(20);
  assert.equal(stage.reported, []);
  stage.hang(30);
  assert.equal([stage.reported, stage.log.events], [['slow'], ['the disk is slow']]);
  stage.rest(20);
  assert.equal(stage.reported, ['slow', 'well']);
  assert.equal(stage.log.events, ['the disk is slow', 'the disk is fast enough again']);
});

test('of a full disk the alarm speaks alone, and its writes that wait are no slow ones', () => {
  const stage = new Stage();
  stage.hang(30);
  assert.equal(stage.reported, ['slow']);
  stage.alarm.line = 'the disk is full';
  stage.disk = 'full';
  stage.hang(30);
  stage.rest(30);
  assert.equal(stage.reported, ['slow'], 'nothing that would hide the alarm’s word');
  stage.alarm.line = null;
  stage.disk = 'well';
  stage.rest(20);
  assert.equal(stage.reported, ['slow'], 'the alarm said that it is well');
  stage.hang(30);
  assert.equal(stage.reported, ['slow', 'slow']);
});

test('an alarm does not outlive the member that raised it', () => {
  const stage = new Stage();
  stage.disk = 'full';
  stage.rest(1);
  assert.equal(stage.reported, ['well']);
});

test('that its disk is damaged is told for as long as it is so, however fast it is', () => {
  const stage = new Stage();
  stage.rest(5);
  stage.isDamaged = true;
  stage.hang(30);
  assert.equal(stage.reported, ['failed']);
  stage.rest(30);
  stage.isDamaged = false;
  stage.rest(5);
  assert.equal(stage.reported, ['failed', 'well']);
  assert.equal(stage.log.events, ['the disk is fast enough again']);
});

test('a process that was paused with a write under way has no slow disk', () => {
  const stage = new Stage();
  stage.rest(5);
  const timer = new WriteTimer(stage.clock);
  timer.begun();
  stage.clock.pass(60_000);
  stage.times = timer.times;
  stage.rest(20);
  assert.equal(stage.reported, []);
});

test('who is a standby is told at every look, however often that changed between two', () => {
  const stage = new Stage();
  stage.rest(2);
  for (let i = 0; i < 9; i++) {
    stage.ids = i % 2 === 0 ? [4, 7] : [];
    stage.clock.pass(110);
  }
  stage.clock.pass(10);
  assert.equal(stage.stoodBy, [[], [], [4, 7]]);
});

test('unhealthy members are told at the next look, and missing links at the second', () => {
  const stage = new Stage();
  stage.unhealthy = [{ id: 4, problem: 'behind' }];
  stage.links = { majorityMillis: null, unlinkedVoters: 1, unlinked: [2], stalled: [] };
  stage.rest(1);
  assert.equal([stage.said[0]?.unhealthy, stage.said[0]?.unlinked], [stage.unhealthy, []]);
  stage.rest(1);
  assert.equal(stage.said.at(-1)?.unlinked, [2]);
});

test('a link that returns is told at once', () => {
  const stage = new Stage();
  stage.links = { majorityMillis: null, unlinkedVoters: 2, unlinked: [2, 3], stalled: [] };
  stage.rest(2);
  stage.links = { majorityMillis: null, unlinkedVoters: 2, unlinked: [3, 4], stalled: [] };
  stage.report.linkUp();
  assert.equal(stage.said.at(-1), { unlinked: [3] });
});

test('the time of a write is told as 0 while it is usual, and stays through small changes', () => {
  const stage = new Stage();
  assert.equal(stage.write(20, 19), [0]);
  const slow = new Stage();
  assert.equal(slow.write(20, 100.4), [0, 100]);
  assert.equal([slow.write(20, 119), slow.write(20, 81)], [[100], [100]]);
  assert.ok(Number(slow.write(20, 300).at(-1)) >= 250);
  assert.is(slow.write(20, 2).at(-1), 0);
});

test('the round trip to a majority is told after 30 looks, and stays through small changes', () => {
  const stage = new Stage();
  assert.equal(stage.reach(29, 50.3), [undefined]);
  assert.equal(stage.reach(1, 50.3), [50]);
  assert.equal([stage.reach(40, 60), stage.reach(40, 40)], [[50], [50]]);
  assert.equal(stage.reach(40, 61), [50, 61]);
  assert.equal(stage.reach(40, 5), [5]);
  assert.equal(stage.reach(40, 9), [5], 'a few milliseconds are no change');
});

test('a passing delay or a busy process is no distance', () => {
  const stage = new Stage();
  stage.reach(30, 50);
  assert.equal([stage.reach(14, 900), stage.reach(30, 50)], [[50], [50]]);
  stage.loopDelayMillis = 60;
  assert.equal(stage.reach(40, 110), [50]);
  assert.equal(stage.reach(40, 20), [20, 0]);
  stage.membership.isLeading = false;
  assert.equal(stage.reach(40, 60), [0, 60], 'a busy follower must not look near');
  assert.equal([stage.reach(14, 900), stage.reach(30, 60)], [[60], [60]]);
});

test('a leader is as near as its shortest round trip, and a follower is not', () => {
  const reported = (isLeading: boolean): readonly unknown[] => {
    const stage = new Stage();
    stage.membership.isLeading = isLeading;
    stage.reach(30, 85);
    stage.reach(1, 5);
    return stage.reach(29, 85);
  };
  assert.equal([reported(true), reported(false)], [[5], [85]]);
});

/** Round trips and delays of the loop on real servers, at every other look, milliseconds. The far
 * leader was 60 ms from a majority, the follower 6 ms, and the others used loopback. */
const recordings = [
  {
    who: 'a far leader on a busy machine',
    isLeading: true,
    trips: [85, 96, 96, 96, 96, 81, 90, 83, 80, 80, 97, 82, 82, 93, 93],
    delays: [43, 25, 31, 34, 36, 21, 31, 18, 32, 52, 37, 35, 26, 34, 26],
    expected: { min: 54, max: 66 },
  },
  {
    who: 'a near follower on that machine',
    isLeading: false,
    trips: [35, 34, 39, 25, 44, 32, 26, 34, 22, 38, 31, 64, 16, 35, 63],
    delays: [26, 21, 18, 6, 7, 13, 18, 24, 13, 15, 18, 24, 9, 12, 9],
    expected: { min: 6, max: 30 },
  },
  {
    who: 'a near leader at full load',
    isLeading: true,
    trips: [15, 18, 19, 19, 20, 31, 31, 17, 24, 21, 21, 23, 56, 123, 119],
    delays: [45, 32, 32, 28, 25, 37, 41, 54, 45, 40, 25, 56, 44, 47, 31],
    expected: { min: 0, max: 0 },
  },
  {
    who: 'a near leader that is limited to half a core',
    isLeading: true,
    trips: [15, 15, 15, 41, 41, 24, 41, 24, 21, 19, 21, 27, 52, 49, 39],
    delays: [59, 63, 52, 55, 54, 63, 54, 65, 151, 60, 53, 70, 63, 61, 71],
    expected: { min: 0, max: 0 },
  },
  {
    who: 'a near leader in a flood of messages',
    isLeading: true,
    trips: [433, 364, 364, 480, 688, 481, 440, 440, 376, 425, 378, 330, 388, 242, 310],
    delays: [245, 140, 332, 414, 439, 97, 118, 265, 187, 287, 262, 217, 194, 81, 194],
    expected: { min: 0, max: 0 },
  },
];

for (const { who, isLeading, trips, delays, expected } of recordings) {
  test(`the distance of ${who} is told`, () => {
    const stage = new Stage();
    stage.membership.isLeading = isLeading;
    for (const [at, millis] of trips.entries()) {
      stage.loopDelayMillis = delays[at] as number;
      stage.reach(2, millis);
    }
    const told = Number(stage.said.at(-1)?.majorityMillis);
    assert.ok(told >= expected.min && told <= expected.max, `${told} ms`);
  });
}

test('without a majority no round trip is told, and then it is measured anew', () => {
  const stage = new Stage();
  stage.reach(30, 50);
  assert.equal(stage.reach(1, null), [undefined]);
  assert.equal([stage.reach(29, 80), stage.reach(1, 80)], [[undefined], [80]]);
});

test('it looks once a second, not before the server is a member, and not after its end', () => {
  const stage = new Stage();
  stage.isMember = false;
  stage.hang(5);
  assert.equal(stage.reported, []);
  stage.isMember = true;
  stage.hang(1);
  stage.report.stop();
  stage.hang(20);
  assert.equal(stage.reported, []);
});

test('a leader reports standbys only once it has a term on disk: 0 cannot be encoded', () => {
  const reports = [0, 3].map((term) => {
    const stage = new Stage(term);
    stage.clock.pass(1000);
    return stage.said.at(-1)?.standbys;
  });
  assert.equal(reports, [null, { term: 3, ids: [] }]);
});

test.run();
