/**
 * When a member with a full disk tries to catch up, and when it asks to be evicted.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  FullMembers,
  type FullMembersDeps,
} from '../../../../../src/core/replica/health/full-members.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** Member 1 with a state of 1000 bytes, and what member 2 reports. */
class Stage {
  readonly clock = new FakeClock();
  readonly core = { leader: 2 };
  readonly alarm = { isFull: true, isMajorityFull: false };
  readonly machine = {
    appliedIndex: 5,
    weight: { total: 1000 },
    keyChanges: { historyBytes: 0 },
    recordBytes: 0,
  };
  readonly other = { memberId: 2, disk: 'well', stateBytes: 1000 };
  lacksSnapshotSpace = false;
  readonly members = new FullMembers({
    ...(this as unknown as Pick<FullMembersDeps, 'clock' | 'core' | 'alarm' | 'machine'>),
    self: 1,
    room: { usedBytes: 1500, freeBytes: 100, resize: () => assert.unreachable() },
    wal: { freeableBytes: () => 50 },
    diskSpace: () => ({ totalBytes: 9000, freeBytes: 10 }),
    lacksSnapshotSpace: () => this.lacksSnapshotSpace,
    reports: () => [this.other as never],
  });

  /** @returns whether the member expects room, and whether it is stranded */
  after(seconds: number): unknown[] {
    this.members.sample();
    this.clock.pass(1000 * seconds);
    const { isStranded } = this.members.sample();
    return [this.members.expectsRoom, isStranded];
  }
}

test('a full follower is stranded only if a smaller state has not reached it in time', () => {
  const stage = new Stage();
  assert.equal(stage.after(100), [false, false]);
  stage.other.stateBytes = 900;
  assert.equal(stage.after(9), [true, false]);
  stage.machine.appliedIndex += 1;
  assert.equal(stage.after(9), [true, false]);
  assert.equal(stage.after(1), [true, true]);
  assert.is(stage.members.sample().freeableBytes, 1660);
  stage.alarm.isMajorityFull = true;
  assert.is(stage.members.sample().freeableBytes, undefined, 'deletions reach it');
});

test('a follower with space reports nothing, unless its snapshot does not fit', () => {
  const stage = new Stage();
  stage.alarm.isFull = false;
  stage.other.stateBytes = 900;
  assert.equal(stage.after(100), [false, undefined]);
  assert.is(stage.members.sample().stateBytes, undefined);
  stage.lacksSnapshotSpace = true;
  assert.equal(stage.after(0), [false, true]);
});

test('a leader gives up history only if that brings a full member back', () => {
  const stage = new Stage();
  [stage.core.leader, stage.alarm.isFull] = [1, false];
  const rows = [
    ['well', 1000, 500, false],
    ['full', 1000, 500, true],
    ['full', 400, 500, false],
    ['full', 2000, 500, false],
  ] as const;
  for (const [disk, stateBytes, historyBytes, expected] of rows) {
    Object.assign(stage.other, { disk, stateBytes });
    stage.machine.keyChanges.historyBytes = historyBytes;
    assert.is(stage.members.sample().stateBytes, disk === 'full' ? 1000 : undefined);
    assert.is(
      stage.members.wouldGetRoom(stage.machine.keyChanges.historyBytes),
      expected,
      `${disk} with ${stateBytes} bytes`,
    );
  }
  assert.is(stage.members.joinBytes, 3375);
  for (const [freeableBytes, expected] of [
    [1600, false],
    [1800, true],
    [3400, false],
  ]) {
    Object.assign(stage.other, { isStranded: true, freeableBytes });
    stage.members.sample();
    assert.is(
      stage.members.wouldGetRoom(stage.machine.keyChanges.historyBytes),
      expected,
      `stranded with ${freeableBytes} bytes`,
    );
  }
});

test.run();
