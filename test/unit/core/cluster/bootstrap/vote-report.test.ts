/**
 * What a server logs about its vote, and when.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type LogFields, silentLog } from '../../../../../src/core/base/log.ts';
import { VoteReport } from '../../../../../src/core/cluster/bootstrap/vote-report.ts';
import type { MemberStatus } from '../../../../../src/core/wire/status/status.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

test('a server says that it does not vote, and later what its cluster tolerates', () => {
  const log = new EventLog();
  let votes = { members: [] as MemberStatus[], joint: false, faultTolerance: 0 };
  let isCurrent = false;
  const status = () => ({ ...votes, self: { memberId: 1 } });
  const report = new VoteReport({ clock: { monotonicMillis: () => 0 }, log, status });
  /** @param members a letter for each, this server first: voter, learner, drained, replica, or
   * `?` for a voter that it has not heard from yet */
  const logged = (members: string, faultTolerance: number, joint = false): readonly string[] => {
    const statuses = [...members].map((letter, at) => {
      const role = { l: 'learner', d: 'learner', r: 'replica' }[letter] ?? 'voter';
      const health = letter === '?' ? 'unknown' : 'alive';
      return { memberId: at + 1, role, health, drained: letter === 'd', addresses: [`s${at}:1`] };
    });
    votes = { members: statuses as unknown as MemberStatus[], joint, faultTolerance };
    report.configured();
    report.ticked(isCurrent, 5);
    report.ticked(isCurrent, 5);
    return log.events.splice(0);
  };
  assert.equal(logged('vvv', 1), [], 'after a start, its configuration may be old');
  isCurrent = true;
  assert.equal(logged('lvv?', 0), [], 'it does not know the tolerance yet');
  assert.equal(logged('lvvvr', 1), [
    'this server does not vote yet; the cluster now tolerates 1 failure',
  ]);
  assert.equal(logged('lvvvl', 1), [], 'another learner is no news');
  assert.equal(logged('vvvvv', 1, true), [], 'the change is not complete');
  assert.equal(logged('vvvvv', 2), ['this server votes; the cluster now tolerates 2 failures']);
  assert.match(logged('dvvvvv', 2).join(), /^this server is drained;/);
  assert.equal(logged('rvvv', 1), [
    'this server is a read replica; the cluster now tolerates 1 failure',
  ]);
});

test('a voter logs each higher tolerance once, when the other voters start later', () => {
  const log = new EventLog();
  const tolerances = [0, 0, 1, 0, 1, 2, 1, 2];
  let now = 0;
  const members = [1, 2, 3, 4, 5].map((memberId) => {
    return { memberId, role: 'voter', health: 'alive', addresses: [] } as never;
  });
  const status = () => {
    const faultTolerance = tolerances[Math.floor(now / 2000)] as number;
    return { members, joint: false, faultTolerance, self: { memberId: 1 } };
  };
  const report = new VoteReport({ clock: { monotonicMillis: () => now }, log, status });
  for (; now < 2000 * tolerances.length; now += 100) report.ticked(true, 5);
  assert.equal(
    log.events.map((event) => event.split('tolerates ')[1]),
    ['0 failures', '1 failure', '2 failures'],
  );
});

test('a voter takes its word back, once, if links turn out to be missing', () => {
  for (const [missing, warnings] of [
    [{}, 0],
    [{ missingLinks: 'no link' }, 1],
  ] as const) {
    const warned: string[] = [];
    const log = { ...silentLog, warn: (_: unknown, event: string) => void warned.push(event) };
    let now = 0;
    const members = [{ memberId: 1, role: 'voter', health: 'alive', addresses: [] } as never];
    const votes = { members, joint: false, faultTolerance: 1, self: { memberId: 1 } };
    const status = () => ({ ...votes, ...(now >= 2000 && missing) });
    const report = new VoteReport({ clock: { monotonicMillis: () => now }, log, status });
    for (; now < 10_000; now += 100) report.ticked(true, 5);
    assert.equal(warned.length, warnings);
  }
});

/** The reasons that a server logs for standing by. @param seconds the members in each second, a
 * letter for each and this server first: voter, learner or standby */
function standbyReasons(votersWanted: number, ...seconds: readonly string[]): readonly unknown[] {
  const reasons: unknown[] = [];
  let now = 0;
  const info = ({ reason }: LogFields, event: string): void => {
    if (event === 'this server stands by without a vote') reasons.push(reason);
  };
  const status = () => {
    const members = [...(seconds[Math.floor(now / 1000)] ?? '')].map((letter, at) => {
      const role = { l: 'learner', s: 'standby' }[letter] ?? 'voter';
      const addresses: readonly string[] = [];
      return { memberId: at + 1, role, health: 'alive', addresses } as MemberStatus;
    });
    return { members, joint: false, faultTolerance: 0, self: { memberId: 1 } };
  };
  const clock = { monotonicMillis: () => now };
  const report = new VoteReport({ clock, log: { ...silentLog, info }, status });
  for (; now < seconds.length * 1000; now += 100) report.ticked(true, votersWanted);
  return reasons;
}

test('a standby says once why it has no vote, and when it gets one', () => {
  const odd = 'the number of voters is kept odd; it gets a vote when another server joins';
  const rows: readonly (readonly [number, string, string])[] = [
    [5, 'sv', odd],
    [5, 'svvv', `${odd}, or a voter fails`],
    [5, 'svvvvv', 'the policy limits the voters to 5; it gets a vote when a voter fails'],
    [1, 'ssv', 'the policy limits the voters to 1; it gets a vote when the policy allows more'],
    [5, 'ssvvv', 'it can replace a voter that fails; "quorate members why" tells more'],
  ];
  for (const [wanted, members, reason] of rows) {
    const learning = members.replace('s', 'l');
    assert.equal(standbyReasons(wanted, learning, ...Array(5).fill(members)), [reason]);
  }
  assert.equal(standbyReasons(5, 'lsv', 'lsv', 'ssv', 'vvv', 'vvv'), [], 'it was promoted at once');
});

test.run();
