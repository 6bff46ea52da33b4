/**
 * The operator's part of a server: a policy is checked, proposed and checked again; history has
 * names; questions that only a leader can answer are answered as well as can be without one. The
 * machine is the real one; the leader is a puppet.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Outcome } from '../../../../../src/core/base/outcome.ts';
import { ActivePolicy } from '../../../../../src/core/cluster/membership/active-policy.ts';
import { defaultPolicy } from '../../../../../src/core/cluster/membership/planner/policy.ts';
import type { Control } from '../../../../../src/core/cluster/operator/control.ts';
import { Operator } from '../../../../../src/core/cluster/operator/operator.ts';
import type { ReplicaView } from '../../../../../src/core/replica/replica-ports.ts';
import type {
  OperatorRequest,
  OperatorResponse,
} from '../../../../../src/core/wire/operator-methods.ts';
import type { MemberStatus, ObservedStatus } from '../../../../../src/core/wire/status/status.ts';
import { decodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';
import { Bench, configurationOf } from '../../../../support/state/fixtures.ts';

const noLeader = { code: 'NO_LEADER', message: 'no leader is known' } as const;

/** One server's operator, and what it asked of others. */
class Stage {
  readonly bench = new Bench();
  readonly operator: Operator;
  /** Requests that went to the leader. */
  readonly requests: OperatorRequest[] = [];
  /** What the leader answers. */
  leaderSays: Outcome<OperatorResponse> = { ok: true, value: { message: 'done' } };
  barrierRejects = false;
  /** Applies what was committed before a read barrier, which then opens. */
  catchUp = (): void => {};
  hasLeader = true;
  isMember = true;
  leaderless: ObservedStatus['self']['leaderless'] = null;
  /** Happens between checking a policy and applying it, once for each entry. */
  readonly others: string[] = [];

  constructor() {
    const { machine } = this.bench;
    const own = {
      machine,
      core: { leader: 0 },
      reads: {
        barrier: (opened: (error: typeof noLeader | null) => void) => {
          if (this.barrierRejects) return opened(noLeader);
          this.catchUp();
          opened(null);
        },
      },
      requests: {
        execute: (bytes: Uint8Array, answer: (outcome: unknown) => void) => {
          const other = this.others.shift();
          if (other !== undefined) this.set(other);
          answer({ ok: true, value: this.bench.apply(decodeCommand(bytes)) });
        },
      },
    };
    this.operator = new Operator({
      policy: new ActivePolicy(defaultPolicy, () => machine.policy()),
      control: {
        administer: (
          request: OperatorRequest,
          answer: (outcome: Outcome<OperatorResponse>) => void,
        ) => {
          this.requests.push(request);
          answer(this.leaderSays);
        },
      } as unknown as Control,
      replica: () => {
        own.core.leader = this.hasLeader ? 1 : 0;
        return this.isMember ? (own as unknown as ReplicaView) : null;
      },
      status: () => ({ ...status, self: { ...status.self, leaderless: this.leaderless } }),
    });
  }

  set(word: string): void {
    const [name = '', value = ''] = word.split('=');
    this.bench.apply({ op: 'setPolicy', words: [{ name, value }], expectedIndex: null });
  }

  ask(request: OperatorRequest): Outcome<OperatorResponse> {
    const answers: Outcome<OperatorResponse>[] = [];
    this.operator.perform(request, (outcome) => answers.push(outcome));
    assert.is(answers.length, 1, 'each request is answered once');
    return answers[0] as Outcome<OperatorResponse>;
  }

  /** The line of a request that was done, or the code and line of its error. */
  reported(request: OperatorRequest): string {
    const outcome = this.ask(request);
    if (!outcome.ok) return `${outcome.error.code}: ${outcome.error.message}`;
    return 'message' in outcome.value ? outcome.value.message : request.type;
  }
}

function member(name: string, memberId: number, silentMillis: number | null): MemberStatus {
  const role = 'voter' as const;
  const health = 'suspect' as const;
  const unknown = { matchIndex: null, disk: null, version: null, snapshot: null };
  const place = { peerId: '', addresses: [], clockOffsetMillis: null, zone: 'eu', host: null };
  const well = { problem: null, drained: false, tags: {} };
  return { name, memberId, role, health, silentMillis, ...place, ...unknown, ...well };
}

const waitingFor = 's2 or s3 to answer (1 of 3 voters reachable: no writes until then)';

const status: ObservedStatus = {
  cluster: 'c',
  clusterId: 'aa',
  version: '1',
  term: 3,
  leader: null,
  commitIndex: 1,
  appliedIndex: 1,
  lastIndex: 1,
  lastTerm: 1,
  faultTolerance: 0,
  hostTolerance: 0,
  zoneTolerance: 0,
  joint: false,
  configurationIndex: 1,
  machine: null,
  members: [member('s1', 1, 0), member('s2', 7, 12_400), member('s3', 8, null)],
  otherClusters: [],
  self: {
    name: 's1',
    memberId: 1,
    peerId: '',
    role: 'candidate',
    waitingFor,
    leaderless: null,
    alarm: null,
    gossipSent: { frames: 0, bytes: 0 },
    clients: 0,
    scrub: null,
  },
};

test('a policy is checked before it is in the log, and said with its entry', () => {
  const stage = new Stage();
  assert.match(
    stage.reported({ type: 'setPolicy', text: 'voters=3 dead-after=2s' }),
    /^the policy is set by log entry 2: voters=3 dead-after=2s$/,
  );
  assert.match(stage.reported({ type: 'setPolicy', text: 'voters=4' }), /^BAD_REQUEST: .*even/);
  assert.is(stage.bench.machine.policy().index, 2);
});

test('a policy checked against one that is gone is checked again, and may then be rejected', () => {
  const stage = new Stage();
  stage.others.push('voters=3');
  // Allowed with five voters, and not any more when another operator was first.
  assert.match(
    stage.reported({ type: 'setPolicy', text: 'least=5' }),
    /^BAD_REQUEST: least=5 is more/,
  );
  assert.equal(stage.bench.machine.policy().words, [{ name: 'voters', value: '3' }]);
  stage.others.push('dead-after=3s');
  assert.match(stage.reported({ type: 'setPolicy', text: 'voters=7' }), /^the policy is set/);
});

test('someone who is always overtaken is told so in the end', () => {
  const stage = new Stage();
  stage.others.push('voters=3', 'voters=5', 'voters=7', 'voters=5');
  assert.match(stage.reported({ type: 'setPolicy', text: 'dead-after=9s' }), /^CONFLICT: /);
  assert.is(stage.others.length, 1);
});

test('without a leader a policy is told and not set', () => {
  const stage = new Stage();
  stage.set('voters=3');
  stage.hasLeader = false;
  stage.barrierRejects = true;
  assert.is(stage.reported({ type: 'getPolicy' }), 'getPolicy');
  assert.match(stage.reported({ type: 'setPolicy', text: 'voters=5' }), /^NO_LEADER/);
  assert.is(stage.bench.machine.policy().words[0]?.value, '3');
});

test('history names members, those that are gone too', () => {
  const stage = new Stage();
  const { bench } = stage;
  bench.machine.applyConfiguration(bench.meta(), configurationOf([1], [2], 'n2 asked to join'));
  const joint = { ...configurationOf([1, 2]), voters: [2], votersOutgoing: [1], reason: 'swap' };
  bench.machine.applyConfiguration(bench.meta(), joint);
  bench.machine.applyConfiguration(bench.meta(), configurationOf([2], [], 'swap'));
  const outcome = stage.ask({ type: 'history' });
  assert.ok(outcome.ok && 'rows' in outcome.value);
  const rows = outcome.ok && 'rows' in outcome.value ? outcome.value.rows : [];
  assert.equal(
    rows.map((row) => [row.index, row.term, row.voters, row.learners, row.joint, row.reason]),
    [
      [1, 0, ['n1'], [], false, 'bootstrapped'],
      [2, 1, ['n1'], ['n2'], false, 'n2 asked to join'],
      [3, 1, ['n2'], [], true, 'swap'],
      [4, 1, ['n2'], [], false, 'swap'],
    ],
  );
});

test('history includes every committed change, unless no leader confirms the read', () => {
  const stage = new Stage();
  const { bench } = stage;
  stage.catchUp = () => {
    bench.machine.applyConfiguration(bench.meta(), configurationOf([1], [2], 'n2 asked to join'));
  };
  const reasons = (): readonly string[] => {
    const outcome = stage.ask({ type: 'history' });
    assert.ok(outcome.ok && 'rows' in outcome.value);
    return outcome.value.rows.map(({ reason }) => reason);
  };
  stage.hasLeader = false;
  assert.equal(reasons(), ['bootstrapped']);
  stage.hasLeader = true;
  stage.barrierRejects = true;
  assert.equal(reasons(), ['bootstrapped']);
  stage.barrierRejects = false;
  assert.equal(reasons(), ['bootstrapped', 'n2 asked to join']);
});

test('without a leader "why" tells what this server saw, and "plan" why there is none', () => {
  const stage = new Stage();
  stage.leaderSays = { ok: false, error: noLeader };
  const linesOf = (name: string): readonly string[] => {
    const outcome = stage.ask({ type: 'why', name });
    return outcome.ok && 'lines' in outcome.value ? outcome.value.lines : [];
  };
  assert.equal(linesOf('s2'), [
    `there is no leader: s1 waits for ${waitingFor}`,
    's1 has had no connection to it for 12 s',
  ]);
  assert.is(linesOf('8')[1], 's1 has had no connection to it since it started');
  assert.match(linesOf('s9')[0] ?? '', /no member is named "s9"; there are s1, s2, s3/);
  assert.match(
    stage.reported({ type: 'plan' }),
    /^NO_LEADER: there is no leader, so no plan: s1 waits/,
  );
});

test('an election is waited for, a leader that has long been gone is not', () => {
  const stage = new Stage();
  stage.leaderless = { millis: 1900, lastLeader: null };
  assert.is(stage.reported({ type: 'plan' }), 'done');
  stage.leaderless = { millis: 2000, lastLeader: null };
  assert.match(stage.reported({ type: 'plan' }), /^NO_LEADER: there is no leader, so no plan/);
  assert.is(stage.reported({ type: 'why', name: 's2' }), 'why');
  assert.is(stage.requests.length, 1);
});

test('requests go to the leader as they are; a server in no cluster passes nothing on', () => {
  const stage = new Stage();
  const requests: readonly OperatorRequest[] = [
    { type: 'leave', name: 's2' },
    { type: 'removeMember', name: 's2', force: true },
    { type: 'transferLeader', name: '' },
    { type: 'drain', name: 's2' },
    { type: 'undrain', name: 's2' },
    { type: 'canStop', names: Array(256).fill('s2'), zone: '' },
    { type: 'canStop', names: [], zone: 'eu' },
  ];
  for (const request of requests) assert.is(stage.reported(request), 'done');
  assert.equal(stage.requests, requests);
  stage.isMember = false;
  for (const request of requests)
    assert.match(stage.reported(request), /^NOT_MEMBER: this server has not joined/);
  assert.is(stage.requests.length, requests.length);
});

test('names that would not fit a message to the leader are rejected here', () => {
  const stage = new Stage();
  const requests = ['', 'a\nb', '\ud800', 'ä'.repeat(65)].flatMap((name): OperatorRequest[] => [
    { type: 'drain', name },
    { type: 'undrain', name },
    { type: 'canStop', names: ['s2', name], zone: 'eu' },
    { type: 'canStop', names: [], zone: name },
  ]);
  requests.push({ type: 'canStop', names: Array(257).fill('s2'), zone: '' });
  for (const request of requests) assert.match(stage.reported(request), /^BAD_REQUEST: /);
  assert.equal(stage.requests, []);
});

test('a policy that names an unknown zone or server changes nothing', () => {
  const stage = new Stage();
  for (const text of ['voters=3 leader-zones=us', 'voters=3 leader-servers=s9']) {
    assert.match(stage.reported({ type: 'setPolicy', text }), /^BAD_REQUEST: there is no /);
  }
  assert.equal(stage.bench.machine.policy().words, []);
  const text = 'leader-zones=eu leader-servers=s2';
  assert.match(stage.reported({ type: 'setPolicy', text }), /^the policy is set/);
});

test('the machine gets the settings of a policy as plain numbers', () => {
  const stage = new Stage();
  stage.ask({ type: 'setPolicy', text: 'history-mib=2GiB container-ms=1m dead-after=1m30s' });
  assert.equal(
    stage.bench.machine.policy().words.map(({ name, value }) => `${name}=${value}`),
    ['container-ms=60000', 'dead-after=90s', 'history-mib=2048'],
  );
});

test.run();
