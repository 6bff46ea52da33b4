/**
 * What people are notified of a plan and of one member.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  explainPlan,
  explainRemovals,
} from '../../../../../src/core/cluster/membership/planner/explain.ts';
import type { PlannerInput } from '../../../../../src/core/cluster/membership/planner/plan.ts';
import {
  explainMember,
  unknownMember,
} from '../../../../../src/core/cluster/membership/planner/why.ts';
import { dead, longDead, reporting, silent, well, world } from './planner-world.ts';

const place = { term: 4, configurationIndex: 17, busy: null };
const young = { ...well, healthyForMillis: 2400 };

test('a swap is explained whole', () => {
  assert.equal(explainPlan(world([1, 2, 3], [4], { 3: dead }), place), {
    leader: 's1',
    term: 4,
    configurationIndex: 17,
    outcome: 'change',
    reason: 's4 replaces s3: dead for 12s (silent for 12s, and gossip says dead for 12s)',
    evidence: ['s3 is dead: silent for 12s, and gossip says dead for 12s'],
    changes: ['replace s3 by s4: make s3 a learner'],
    now: {
      voters: ['s1', 's2', 's3'],
      alive: ['s1', 's2'],
      majority: 2,
      tolerates: 0,
      survives: 'no further failure',
    },
    during: {
      old: {
        voters: ['s1', 's2', 's3'],
        alive: ['s1', 's2'],
        majority: 2,
        tolerates: 0,
        survives: 'no further failure',
      },
      next: {
        voters: ['s1', 's2', 's4'],
        alive: ['s1', 's2', 's4'],
        majority: 2,
        tolerates: 1,
        survives: 'any 1 server',
      },
    },
    after: {
      voters: ['s1', 's2', 's4'],
      alive: ['s1', 's2', 's4'],
      majority: 2,
      tolerates: 1,
      survives: 'any 1 server',
    },
  });
});

test('a drained voter is alive, but no failure is tolerated on its account', () => {
  const input = world([1, 2, 3], []);
  const members = input.configuration.members.map((one) =>
    one.id === 2 ? { ...one, drained: true as const } : one,
  );
  const { now } = explainPlan(
    { ...input, configuration: { ...input.configuration, members } },
    place,
  );
  assert.equal([now.alive.length, now.tolerates, now.survives], [3, 0, 'no further failure']);
});

test('a rest names its rule, its evidence, and nothing that would come after', () => {
  const report = explainPlan(
    world([1, 2, 3, 4, 5], [], { 2: dead, 3: silent }, { localHealthGood: false }),
    place,
  );
  assert.is(report.outcome, 'rest');
  assert.match(report.reason, /failure detection paused: the leader itself is not healthy/);
  assert.equal(report.evidence, [
    's2 is dead: silent for 12s, and gossip says dead for 12s',
    's3 is not declared dead yet: silent for under a second, and gossip says alive',
    'the leader s1 itself is not healthy',
  ]);
  assert.equal([report.changes, report.during, report.after], [[], null, null]);
  assert.is(report.now.tolerates, 0);
});

test('each kind of step has a line', () => {
  const rows: readonly [PlannerInput, readonly string[]][] = [
    [world([1], [2, 3]), ['promote s2', 'promote s3']],
    [world([1, 2, 3, 4], []), ['make s4 a learner']],
    [world([1, 2, 3], [], {}, { drained: [1] }), ['make s2 the leader']],
    [
      world([1, 2, 3, 4, 5], [], { 2: longDead, 3: longDead }),
      ['make s2 a learner', 'make s3 a learner'],
    ],
    [world([1, 2, 3], [4], { 4: longDead }), ['remove s4']],
    [
      world([1, 2, 3], [9], { 2: dead }, { names: { 2: 'x', 9: 'x' } }),
      ['replace x (member 2) by x (member 9): remove x (member 2)'],
    ],
  ];
  for (const [input, lines] of rows) assert.equal(explainPlan(input, place).changes, lines);
});

test('what keeps the leader from planning is the reason; a joint phase shows both halves', () => {
  const busy = explainPlan(world([1], [2, 3]), { ...place, busy: 'it does not lead' });
  assert.equal([busy.outcome, busy.reason, busy.changes], ['rest', 'it does not lead', []]);
  const input = world([1, 2, 4], [], { 4: silent });
  const configuration = { ...input.configuration, votersOutgoing: [1, 2] };
  const joint = explainPlan({ ...input, configuration }, place);
  assert.match(joint.reason, /a membership change is in progress/);
  assert.equal(joint.now.voters, ['s1', 's2']);
  assert.equal(joint.during?.next.voters, ['s1', 's2', 's4']);
  assert.equal(joint.during?.next.alive, ['s1', 's2']);
});

test('why a member is what it is', () => {
  const rows: readonly [PlannerInput, number, string, readonly RegExp[]][] = [
    [world([1, 2, 3], []), 1, 'voter', [/it leads, and votes/]],
    [world([1, 2, 3], []), 2, 'voter', [/it votes/, /answers the leader, and gossip says al/]],
    [
      world([1, 2, 3], [], { 2: dead }),
      2,
      'voter',
      [
        /has a vote, and is dead/,
        /no change is planned: no standby is ready to replace s2/,
        /silent for 12s/,
      ],
    ],
    [
      world([1, 2, 3], [], { 2: { ...silent, stalledForMillis: 900 } }),
      2,
      'voter',
      [/^it has a vote, but does not respond; after 10s a standby replaces it$/, /silent for/],
    ],
    [
      world([1], [4], { 4: { ...young, stalledForMillis: 400 } }),
      4,
      'learner',
      [/healthy for/, /gossip says/],
    ],
    [
      world([1, 2, 3], [4]),
      4,
      'standby',
      [
        /it is ready to vote/,
        /no change is planned: the number of voters is kept odd: 3 voters, and 1 ready/,
        /gossip says/,
      ],
    ],
    [
      world([1, 2, 3], [4], { 2: dead }),
      4,
      'standby',
      [/ready/, /next: s4 replaces s2/, /gossip says/],
    ],
    [
      world([1], [4], { 4: young }),
      4,
      'learner',
      [/healthy for 2 s; 5s are needed/, /gossip says/],
    ],
    [
      world([1], [4], { 4: { ...silent, matchIndex: 2, stalledForMillis: 61_000 } }),
      4,
      'learner',
      [
        /it cannot be reached/,
        /it has not received log entry 4 yet, which added it/,
        /it is 98 entries behind; 50 are allowed/,
        /silent for under a second.*its log ends at 2/,
        /no progress for 61 s; it is evicted after 5m/,
      ],
    ],
    [
      world([1], [4], { 4: dead }),
      4,
      'learner',
      [/it is dead, and is evicted after 1h/, /silent for/],
    ],
    [
      world([1, 2, 3], [9], {}, { names: { 2: 'x', 9: 'x' } }),
      9,
      'standby',
      [/ready/, /no change is planned/, /gossip says/, /members 2 and 9 are both named x/],
    ],
  ];
  for (const [input, id, state, patterns] of rows) {
    const report = explainMember(input, id, false);
    const reported = `${id}: ${report.lines.join(' | ')}`;
    assert.is(report.state, state, reported);
    assert.is(report.lines.length, patterns.length, reported);
    for (const [at, pattern] of patterns.entries()) assert.match(report.lines[at] ?? '', pattern);
  }
  const leaving = explainMember(world([1, 2, 3], []), 2, true);
  assert.equal([leaving.name, leaving.memberId, leaving.state], ['s2', 2, 'leaving']);
  assert.is(leaving.lines[0], 'it is being removed');
});

test('why tells of drains, problems, roles and longer waits', () => {
  const replica = reporting({ role: 'replica' });
  const behind = { ...well, behindForMillis: 11_000 };
  const failing = { ...young, failuresAgoMillis: [90_000, 50_000, 3000] };
  const rows: readonly [PlannerInput, number, RegExp][] = [
    [world([1, 2, 3], [4], { 4: replica }), 4, /^replica: it serves reads, and never votes/],
    [
      world([1, 2, 3], [], { 3: replica }),
      3,
      /^voter: .*a standby should take.*no standby is ready/,
    ],
    [
      world([1, 2, 3], [4], {}, { drained: [4] }),
      4,
      /^learner: it is drained; "quorate members un/,
    ],
    [world([1, 2, 3], [4], { 2: behind }), 2, /committed entry for 11s.*next: s4 replaces s2/],
    [world([1, 2, 3], [4], { 4: failing }), 4, /20s are needed, because it has failed repeatedly/],
    [
      world([1, 2, 3], [], { 2: reporting({ role: 'follower' }) }),
      2,
      /should not lead: it is marked/,
    ],
    [
      world([1], [], { 1: reporting({ disk: 'full' }) }),
      1,
      /it has a full disk.*no other voter is fit/,
    ],
    [
      world(
        [1, 2, 3],
        [],
        { 3: reporting({ disk: 'full', freeableBytes: 5e6 }) },
        { joinBytes: 9e6 },
      ),
      3,
      /free space on its disk, or delete data.*takes 9 MiB now, and it would have 4 MiB/,
    ],
    [world([1], [2], { 2: { ...well, report: null } }), 2, /has not brought its zone and role/],
  ];
  for (const [input, id, pattern] of rows) {
    const { state, lines } = explainMember(input, id, false);
    assert.match(`${state}: ${lines.join(' | ')}`, pattern);
  }
});

test('members on their way in or out of a joint phase are told so', () => {
  const input = world([1, 2, 4], [], {});
  const joint = { ...input.configuration, votersOutgoing: [1, 2, 3] };
  const reported = (id: number): string =>
    explainMember({ ...input, configuration: joint }, id, false).lines[0] ?? '';
  assert.match(reported(4), /it gets its vote with the change in progress/);
  assert.match(reported(3), /it loses its vote with the change in progress/);
  assert.is(reported(2), 'it votes');
});

test('an unknown name is answered with those there are', () => {
  assert.equal(unknownMember('s9', world([1, 2], [])), {
    name: 's9',
    memberId: null,
    state: 'unknown',
    lines: ['no member is named "s9"; there are s1, s2'],
  });
});

test('a removal is predicted with a learner that is no standby yet, also for the leader', () => {
  const predicted = (input: PlannerInput) =>
    explainRemovals(input).map(
      ({ outcome, successor, after }) => `${outcome} ${successor} ${after?.voters}`,
    );
  assert.equal(predicted(world([1, 2, 3], [4], { 4: young })), [
    'change s4 s2,s3,s4',
    'change s4 s1,s3,s4',
    'change s4 s1,s2,s4',
  ]);
  assert.equal(predicted(world([1], [])), ['rest  undefined']);
});

test('a drained voter does not count after a removal', () => {
  const { after } = explainRemovals(world([1, 2, 3, 4, 5], [6], {}, { drained: [3] }))[1] ?? {};
  assert.equal([after?.voters.length, after?.tolerates], [5, 1]);
});

test.run();
