/**
 * What a server logs about its vote, and when.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { VoteReport } from '../../src/replica/join/vote-report.js';
import type { MemberStatus } from '../../src/wire/client/client-messages.js';
import { EventLog } from '../storage/wal-fixture.js';

test('a server says that it does not vote, and later what its cluster tolerates', () => {
  const log = new EventLog();
  let votes = { members: [] as MemberStatus[], joint: false, faultTolerance: 0 };
  let isCurrent = false;
  const report = new VoteReport(log, () => ({ ...votes, self: { memberId: 1 } }));
  /** @param members a letter for each, this server first: voter, learner, replica, or `?` for a
   * voter that it has not heard from yet */
  const logged = (members: string, faultTolerance: number, joint = false): readonly string[] => {
    const statuses = [...members].map((letter, at) => {
      const role = { l: 'learner', r: 'replica' }[letter] ?? 'voter';
      return { memberId: at + 1, role, health: letter === '?' ? 'unknown' : 'alive' };
    });
    votes = { members: statuses as MemberStatus[], joint, faultTolerance };
    report.configured();
    report.ticked(isCurrent);
    report.ticked(isCurrent);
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
  assert.equal(logged('rvvv', 1), [
    'this server is a read replica; the cluster now tolerates 1 failure',
  ]);
});

test.run();
