/**
 * The leader's runner over a puppet core that commits every change at once: policies and updates
 * that count from the next look on, members that go step by step, hand-overs, and what people are
 * told.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Log } from '../../src/base/log.js';
import { Rng } from '../../src/base/rng.js';
import type { GossipStatus } from '../../src/membership/planner/plan.js';
import { defaultPolicy } from '../../src/membership/planner/policy.js';
import { leaveJoint, planChange } from '../../src/raft/configuration/conf-change.js';
import type { CoreStatus, RaftCore } from '../../src/raft/core.js';
import type { Configuration, MemberChange, MemberId } from '../../src/raft/types.js';
import type { Outcome } from '../../src/replica/api.js';
import { type Driver, Refs } from '../../src/replica/consensus/driver.js';
import { MembershipRunner } from '../../src/replica/membership/membership-runner.js';
import { HandClock } from './hand-clock.js';

const tickMillis = 50;
const alive: GossipStatus = { update: 'alive', deadForMillis: 0 };

interface ValueCondition {
  readonly ref: number;
  readonly reason: string;
  readonly changes: readonly MemberChange[];
}

/** Member 1 leads these voters and learners; all answer and have the whole log. */
class Stage {
  readonly clock = new HandClock();
  readonly runner: MembershipRunner;
  readonly proposed: string[] = [];
  readonly said: string[] = [];
  readonly silent = new Set<MemberId>();
  /** Members that have received nothing. */
  readonly stalled = new Set<MemberId>();
  readonly full = new Set<string>();
  readonly updates = new Map<string, GossipStatus>();
  readonly transfers: number[] = [];
  policy = defaultPolicy;
  localHealthGood = true;
  #configuration: Configuration;
  #index = 100;

  constructor(voters: readonly MemberId[], learners: readonly MemberId[]) {
    const ids = [...voters, ...learners];
    const members = ids.map((id) => ({
      id,
      peerId: `p${id}`,
      incarnation: `i${id}`,
      name: `s${id}`,
    }));
    const sets = { voters, votersOutgoing: [], learners, learnersNext: [] };
    this.#configuration = { ...sets, members, reason: '' };
    const say = (_: unknown, message: string): void => void this.said.push(message);
    this.runner = new MembershipRunner(1, this.#configuration, {
      driver: {
        change: (request: ValueCondition) => this.#change(request),
        input: ({ ref }: { ref: number }) => void this.transfers.push(ref),
      } as unknown as Driver,
      core: { status: () => this.#status() } as unknown as RaftCore,
      clock: this.clock,
      log: { debug: () => {}, info: say, warn: say, error: say } as unknown as Log,
      refs: new Refs(new Rng(1)),
      policy: () => this.policy,
      gossip: {
        health: (peerId) => this.updates.get(peerId) ?? alive,
        localHealthGood: () => this.localHealthGood,
        isDiskFull: (peerId) => this.full.has(peerId),
      },
      tombstones: () => [{ name: 'gone', removedAtIndex: 42 }],
    });
    this.runner.roleChanged(true, 2, 1);
  }

  get configuration(): Configuration {
    return this.#configuration;
  }

  /** A member stops; gossip calls it dead from now on for `deadForMillis` already. */
  die(id: MemberId, deadForMillis: number): void {
    this.silent.add(id);
    this.updates.set(`p${id}`, { update: 'dead', deadForMillis });
  }

  pass(millis: number): void {
    for (let passed = 0; passed < millis; passed += tickMillis) {
      this.clock.pass(tickMillis);
      this.runner.ticked();
    }
  }

  #change({ ref, reason, changes }: ValueCondition): void {
    this.#index += 1;
    const planned = planChange(this.#configuration, changes, this.#index, reason);
    assert.ok(planned.ok, planned.ok ? '' : planned.message);
    if (!planned.ok) return;
    this.proposed.push(reason);
    this.runner.accepted(ref, this.#index);
    const { configuration } = planned;
    const isJoint = configuration.votersOutgoing.length > 0;
    this.#configuration = isJoint ? leaveJoint(configuration) : configuration;
    this.runner.configured(this.#configuration);
    this.runner.configurationApplied(this.#index, this.#configuration);
  }

  #status(): CoreStatus {
    const others = this.#configuration.members.filter(({ id }) => id !== 1);
    const progress = others.map(({ id }): [MemberId, unknown] => [
      id,
      { match: this.stalled.has(id) ? 0 : this.#index, recentlyActive: !this.silent.has(id) },
    ]);
    return {
      term: 2,
      applied: this.#index,
      lastIndex: this.#index,
      configuration: this.#configuration,
      configurationIndex: this.#index,
      committedInTerm: true,
      progress: new Map(progress),
    } as unknown as CoreStatus;
  }
}

/** Keeps the one answer. */
function answer(): {
  readonly take: (outcome: Outcome<string>) => void;
  readonly reported: string[];
} {
  const reported: string[] = [];
  return {
    reported,
    take: (outcome) => void reported.push(outcome.ok ? outcome.value : outcome.error.code),
  };
}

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
  stage.pass(tickMillis);
  assert.equal(stage.configuration.voters, [1, 2, 4]);
  assert.equal(stage.configuration.learners, [3]);
  assert.equal(reported, [], 'not before it is out');
  assert.is(stage.runner.why('s3').state, 'leaving');
  stage.pass(tickMillis);
  assert.not.ok(stage.configuration.members.some(({ id }) => id === 3));
  assert.equal(reported, ['s3 leaves at its own request: done']);
  assert.equal(stage.proposed, [
    's3 leaves at its own request: s4 replaces it',
    's3 leaves at its own request',
  ]);
});

test('the leader hands over before it goes, and the caller is sent to the next one', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.pass(6000);
  const { take, reported } = answer();
  stage.runner.remove(1, false, take);
  stage.pass(1000);
  assert.equal([stage.transfers.length, stage.proposed, reported], [1, [], []]);
  assert.match(stage.runner.explain().reason, /being transferred/);
  stage.runner.roleChanged(false, 3, 2);
  assert.equal(reported, ['NOT_LEADER']);
});

test('a hand-over that does not come about ends the request, and the leader goes on', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.pass(6000);
  const { take, reported } = answer();
  stage.runner.remove(1, false, take);
  stage.pass(5100);
  assert.equal(reported, ['TIMEOUT']);
  const other = answer();
  stage.runner.remove(4, false, other.take);
  stage.pass(200);
  assert.equal(other.reported, ['s4 removed by the operator: done']);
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

test('one about to be a standby is waited for, and others are not held up by it', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.pass(6000);
  const clusterJoin = { peerId: 'p9', incarnation: 'i9', name: 's9' };
  stage.runner.join(clusterJoin, () => {});
  stage.pass(200);
  const leaving = answer();
  stage.runner.remove(3, false, leaving.take);
  stage.pass(1000);
  assert.equal(leaving.reported, []);
  stage.pass(6000);
  assert.equal(leaving.reported, ['s3 removed by the operator: done']);
  assert.is(stage.configuration.voters.length, 3);
});

test('one that never comes to be a standby is named when the request ends', () => {
  const stage = new Stage([1, 2, 3], []);
  stage.policy = { ...defaultPolicy, stabilisationMillis: 60_000 };
  stage.runner.join({ peerId: 'p9', incarnation: 'i9', name: 's9' }, () => {});
  stage.pass(1000);
  const reported: string[] = [];
  stage.runner.remove(3, false, (outcome) => {
    reported.push(outcome.ok ? outcome.value : outcome.error.message);
  });
  stage.pass(21_000);
  assert.is(reported.length, 1);
  assert.match(
    reported[0] ?? '',
    /could not start within 20000 ms: s9 will soon be ready to replace it/,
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

test('a learner with a full disk is not evicted as stuck, and keeps no server out', () => {
  const stage = new Stage([1, 2, 3], [4]);
  stage.policy = { ...defaultPolicy, stuckAfterMillis: 10_000, learnersCatchingUpMax: 1 };
  stage.stalled.add(4);
  stage.full.add('p4');
  stage.pass(30_000);
  stage.runner.join({ peerId: 'p5', incarnation: 'i5', name: 's5' }, () => {});
  stage.pass(200);
  stage.full.clear();
  stage.pass(9000);
  assert.equal(stage.proposed, ['s5 asked to join']);
  stage.pass(2000);
  assert.match(stage.proposed[1] ?? '', /s4 evicted: it has made no progress/);
});

test.run();
