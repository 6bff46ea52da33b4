/**
 * The leader's runner over a puppet core that commits every change at once: policies and updates
 * that count from the next look on, members that go step by step, hand-overs, and what people are
 * told.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { defaultPolicy } from '../../../../../src/core/cluster/membership/planner/policy.ts';
import { answer, Stage, tickMillis } from './runner-stage.ts';

test('a dead voter is swapped when both witnesses agree for the whole wait', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.pass(6000);
  stage.die(3, 60_000);
  stage.pass(9900);
  assert.equal(stage.proposed, []);
  stage.pass(500);
  assert.is(stage.proposed.length, 1);
  assert.equal(stage.configuration.voters, [1, 2, 4]);
  assert.equal(stage.configuration.learners, [3], 'it may come back and go on');
  assert.ok(stage.said.includes('member declared dead'));
  stage.silent.delete(3);
  stage.updates.delete('p3');
  stage.pass(1000);
  assert.ok(stage.said.includes('member is alive again'));
});

test('trap 51: one witness alone never costs a vote', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.pass(6000);
  stage.silent.add(3);
  stage.updates.set('p2', { update: 'dead', deadForMillis: 1e7 });
  stage.pass(120_000);
  assert.equal(stage.proposed, []);
  assert.equal(stage.configuration.voters, [1, 2, 3]);
});

test('a policy in the log counts from the next look on', () => {
  const stage = new Stage([1, 2, 3], [4, 5]);
  stage.policy = { ...defaultPolicy, votersWanted: 3 };
  stage.pass(10_000);
  assert.equal(stage.proposed, []);
  stage.policy = { ...defaultPolicy, votersWanted: 5 };
  stage.pass(200);
  assert.is(stage.configuration.voters.length, 5);
  stage.policy = { ...defaultPolicy, votersWanted: 3 };
  stage.pass(200);
  assert.equal(stage.configuration.voters, [1, 2, 3]);
});

test('an unwell leader declares nobody dead, and reports it', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.localHealthGood = false;
  stage.report(2, { localHealth: 5 });
  stage.pass(6000);
  stage.die(3, 60_000);
  stage.pass(60_000);
  assert.equal(stage.proposed, []);
  assert.is(stage.said.filter((line) => line === 'failure detection paused').length, 1);
});

test('a member that answers goes in two steps, and the caller learns of the last', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.pass(6000);
  const { take, reported } = answer();
  stage.runner.leave(3, take);
  stage.pass(2 * tickMillis);
  assert.equal(stage.configuration.voters, [1, 2, 4]);
  assert.equal(stage.configuration.learners, [3]);
  assert.equal(reported, [], 'not before it is out');
  assert.is(stage.runner.why('s3').state, 'leaving');
  stage.pass(2 * tickMillis);
  assert.not.ok(stage.configuration.members.some(({ id }) => id === 3));
  assert.equal(reported, ['s3 is asked to leave: done']);
  assert.equal(stage.proposed, ['s4 replaces s3: it is leaving', 's3 is asked to leave']);
});

test('the leader hands over before it goes, and the caller is sent to the next one', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.pass(6000);
  const { take, reported } = answer();
  stage.runner.remove(1, false, take);
  stage.pass(1000);
  assert.equal(
    [stage.transfers.length, stage.proposed, reported],
    [1, ['s1 hands the leadership to s2: s1 is leaving'], []],
  );
  assert.match(stage.runner.explain().reason, /being transferred/);
  stage.runner.roleChanged(false, 3, 2);
  assert.equal(reported, ['NOT_LEADER']);
});

test('a leader whose hand-over fails gives up its vote, and the removal goes on', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.pass(6000);
  const { take, reported } = answer();
  stage.runner.remove(1, false, take);
  stage.pass(tickMillis);
  stage.failTransfer();
  stage.pass(3 * tickMillis);
  assert.equal(stage.configuration.voters, [2, 3, 4]);
  stage.runner.roleChanged(false, 2, 0);
  assert.equal(reported, ['NOT_LEADER']);
});

test('a change of voters waits until the new voter has stored the probe', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.pass(6000);
  stage.frozen.set(4, 100);
  stage.report(3, { phase: 'stopping' });
  stage.pass(1000);
  assert.equal([stage.proposed, stage.runner.askToExit(3, 1000)], [[], 'wait']);
  stage.frozen.clear();
  stage.pass(tickMillis);
  assert.equal(
    [stage.proposed, stage.runner.askToExit(3, 1000)],
    [['s4 replaces s3: it is stopping'], 'exit'],
  );
});

test('too few voters are left by force alone', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.pass(6000);
  const { take, reported } = answer();
  stage.runner.remove(3, false, take);
  stage.pass(200);
  assert.equal([reported, stage.configuration.voters.length], [['CHANGE_REFUSED'], 3]);
  stage.runner.remove(3, true, take);
  stage.pass(200);
  assert.equal(reported, ['CHANGE_REFUSED', 's3 removed by the operator: done']);
  assert.equal(stage.configuration.voters, [1, 2]);
});

test('a removal waits until a new learner answers, but not until it is a standby', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.pass(6000);
  const clusterJoin = { peerId: 'p9', incarnation: 'i9', name: 's9' };
  let id = 0;
  stage.runner.join(clusterJoin, (outcome) => {
    if (outcome.ok) id = outcome.value;
  });
  stage.pass(200);
  stage.silent.add(id);
  const leaving = answer();
  stage.runner.remove(3, false, leaving.take);
  stage.pass(1000);
  assert.equal(leaving.reported, []);
  stage.silent.delete(id);
  stage.pass(500);
  assert.equal(leaving.reported, ['s3 removed by the operator: done']);
  assert.is(stage.configuration.voters.length, 3);
});

test('a learner that never catches up is named when the request ends', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.runner.join({ peerId: 'p9', incarnation: 'i9', name: 's9' }, (outcome) => {
    if (outcome.ok) stage.silent.add(outcome.value);
  });
  stage.pass(1000);
  const reported: string[] = [];
  stage.runner.remove(3, false, (outcome) => {
    reported.push(outcome.ok ? outcome.value : outcome.error.message);
  });
  stage.pass(21_000);
  assert.is(reported.length, 1);
  assert.match(
    reported[0] ?? '',
    /was not made within 20000 ms: s9 is still catching up to replace it/,
  );
});

test('what waits is explained, and who was here is remembered', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.policy = { ...defaultPolicy, learnersCatchingUpMax: 1 };
  stage.pass(6000);
  for (const name of ['a', 'b']) {
    stage.runner.join({ peerId: `p${name}`, incarnation: `i${name}`, name }, () => {});
  }
  stage.pass(200);
  assert.is(stage.runner.why('a').state, 'learner');
  assert.is(stage.runner.why('b').state, 'joining');
  assert.match(stage.runner.why('b').lines[0] ?? '', /waiting to join: at most 1 servers? catch/);
  assert.equal(stage.runner.why('gone').lines, ['removed by log entry 42']);
  assert.is(stage.runner.why('gone').state, 'removed');
  assert.is(stage.runner.why('2').name, 's2');
  assert.is(stage.runner.why('nobody').state, 'unknown');
  assert.equal(stage.runner.explain().leader, 's1');
  stage.runner.roleChanged(false, 3, 2);
  assert.match(stage.runner.explain().reason, /is not the leader/);
});

test('every request is answered once when the leader goes', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.policy = { ...defaultPolicy, learnersCatchingUpMax: 1 };
  const { take, reported } = answer();
  stage.pass(200);
  stage.runner.remove(2, true, take);
  stage.runner.remove(3, true, take);
  stage.runner.roleChanged(false, 3, 2);
  stage.runner.stop({ code: 'STOPPING', message: 'the server is stopping' });
  stage.pass(30_000);
  assert.equal(reported, ['LEADER_CHANGED', 'LEADER_CHANGED']);
});

test('a leader that stops does not claim that a proposed removal has failed', () => {
  const stage = new Stage([1, 2, 3], []);
  const { take, reported } = answer();
  stage.pass(200);
  stage.runner.remove(2, true, take);
  stage.runner.stop({ code: 'STOPPING', message: 'the server is stopping' });
  assert.equal(reported, ['LEADER_CHANGED']);
});

test('a learner with a full disk is not evicted as stuck, and keeps no server out', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.policy = { ...defaultPolicy, stuckAfterMillis: 10_000, learnersCatchingUpMax: 1 };
  stage.stalled.add(4);
  stage.report(4, { disk: 'full' });
  stage.pass(30_000);
  stage.runner.join({ peerId: 'p5', incarnation: 'i5', name: 's5' }, () => {});
  stage.pass(200);
  stage.report(4, { disk: 'well' });
  stage.pass(9000);
  assert.equal(stage.proposed, ['s5 asked to join']);
  stage.pass(2000);
  assert.match(stage.proposed[1] ?? '', /s4 evicted: it has made no progress/);
});

test('a voter that stores nothing loses its vote, and waits longer each time', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.pass(6000);
  const waits: number[] = [];
  for (let round = 0; round < 3; round++) {
    stage.stalled.add(3);
    stage.pass(9900);
    if (round === 0) assert.equal(stage.proposed, []);
    stage.pass(500);
    assert.equal(stage.runner.unhealthy(), [{ id: 3, problem: 'behind' }]);
    stage.stalled.clear();
    let millis = 0;
    for (; !stage.runner.standbys().includes(3) && millis < 60_000; millis += 100) stage.pass(100);
    waits.push(Math.round(millis / 1000));
  }
  assert.equal(waits, [5, 10, 20]);
  assert.match(
    stage.proposed.join(),
    /^s4 replaces s3: it has not stored a committed entry for 10s/,
  );
  assert.equal(stage.said.slice(0, 2), ['member is unhealthy', 'member is healthy again']);
});

test('a leader whose disk hangs hands over, and the history says why', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.pass(6000);
  stage.stalled.add(1);
  stage.pass(2300);
  assert.equal(stage.transfers, []);
  stage.pass(400);
  assert.equal(stage.transfers, [2]);
  const reason = 's1 hands the leadership to s2: s1 does not store entries in time';
  assert.equal(stage.proposed, [reason]);
  stage.runner.roleChanged(false, 3, 2);
  assert.is(stage.said.at(-1), 'leadership transferred');
});

test('a transfer that fails is tried again with growing rests, at once in a new term', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.report(1, { disk: 'failed' });
  const tries: number[] = [];
  for (let millis = 0; millis < 100_000; millis += 100) {
    stage.pass(100);
    if (stage.transfers.length === tries.length) continue;
    tries.push(millis / 1000);
    assert.is(stage.runner.isHandingOver, tries.length <= 3, 'followers get what there is here');
    stage.failTransfer();
  }
  assert.equal(tries, [0, 0.5, 1.5, 3.5, 7.5, 15.5, 31.5, 61.5, 91.5]);
  assert.is(stage.proposed.length, 1, 'the history has it once');
  stage.runner.roleChanged(false, 3, 2);
  assert.not(stage.runner.isHandingOver);
  stage.runner.roleChanged(true, 4, 1);
  stage.pass(200);
  assert.is(stage.transfers.length, tries.length + 1);
  assert.ok(stage.runner.isHandingOver);
});

test('a preferred server that keeps losing the leadership gets it back later each time', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.policy = { ...defaultPolicy, leaderServers: ['s3'] };
  const waits: number[] = [];
  for (let term = 3; waits.length < 4; term += 2) {
    let millis = 0;
    for (; stage.transfers.length === waits.length && millis < 60_000; millis += 100)
      stage.pass(100);
    waits.push(Math.round(millis / 1000));
    stage.runner.roleChanged(false, term, 3);
    stage.runner.roleChanged(true, term + 1, 1);
  }
  assert.equal(waits, [5, 5, 10, 20]);
});

test('a transfer to the best follower passes over those that should not lead', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.report(2, { role: 'follower' });
  stage.pass(6000);
  stage.runner.transfer(0, () => {});
  assert.equal(stage.transfers, [3]);
  const why = [2, 3, 4].map((id) => stage.runner.whyNotLeader(id));
  assert.equal(why, ['is marked not to lead', null, 'has no vote']);
});

test('a drain is answered when the vote has moved, and can be undone', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.pass(6000);
  const { take, reported } = answer();
  stage.runner.drain(3, take);
  stage.pass(tickMillis);
  assert.equal([reported, stage.configuration.voters], [[], [1, 2, 3]]);
  stage.pass(300);
  assert.equal(stage.configuration.voters, [1, 2, 4]);
  stage.runner.undrain(3, take);
  stage.pass(300);
  assert.equal(reported, ['s3 is drained and has no vote: it may stop', 's3 is in service']);
  assert.equal(stage.proposed, [
    's3 drained by the operator',
    's4 replaces s3: it is drained',
    's3 put back into service by the operator',
  ]);
});

test('of two drains at the same moment only one succeeds', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.pass(6000);
  const { take, reported } = answer();
  stage.runner.drain(2, take);
  stage.runner.drain(3, take);
  stage.pass(500);
  assert.match(reported.sort().join(), /^CHANGE_REFUSED,s2 is drained: it may stop\. It keeps/);
});

test('the drain of the leader goes on at the next one, and holds up no other request', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.pass(6000);
  const { take, reported } = answer();
  stage.runner.drain(1, take);
  stage.pass(500);
  assert.equal([stage.transfers, reported], [[2], []]);
  stage.failTransfer();
  stage.runner.undrain(3, take);
  stage.pass(300);
  stage.runner.roleChanged(false, 3, 2);
  assert.equal(reported, ['s3 is in service', 'NOT_LEADER']);
});

test('can-stop takes names and a zone together, and knows no other zone', () => {
  const stage = new Stage([1, 2, 3], [4]);
  for (const [at, zone] of [...'abcc'].entries()) stage.report(at + 1, { zone });
  stage.pass(6000);
  const canStop = (members: readonly number[], zone: string) => {
    const outcome = stage.runner.canStop(members, zone);
    return outcome.ok ? outcome.value.canStop && outcome.value.message : outcome.error.code;
  };
  assert.is(canStop([], 'c'), 's3, s4 can stop: a majority remains');
  assert.is(canStop([2], 'c'), false);
  assert.is(canStop([], 'd'), 'NOT_FOUND');
  stage.report(2, null);
  assert.is(canStop([], 'c'), false, 's2 may be there too');
  assert.is(canStop([3], ''), 's3 can stop: a majority remains');
});

test('a refused removal says that its member stays drained', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.pass(6000);
  stage.runner.drain(3, () => {});
  stage.pass(1000);
  const messages: string[] = [];
  stage.runner.leave(3, (outcome) => outcome.ok || messages.push(outcome.error.message));
  stage.pass(1000);
  assert.match(messages.join(), /^s3 cannot be removed now: .*; it stays drained/);
});

test.run();
