/**
 * What operators read: plans, reasons, history, policy, the status of a server without a leader,
 * and what a watch calls a change. As text, without a server.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { toleranceText } from '../../../../../src/core/wire/status/tolerance-text.ts';
import { verdictOf } from '../../../../../src/core/wire/status/verdict.ts';
import {
  historyText,
  planText,
  policyText,
  unknownServer,
  whyText,
} from '../../../../../src/service/cli/cluster/operator-commands.ts';
import {
  membersText,
  statusText as textOf,
} from '../../../../../src/service/cli/cluster/status-text.ts';
import {
  type Watched,
  watchedMembers,
  watchedStatus,
} from '../../../../../src/service/cli/cluster/watch.ts';
import {
  describeError,
  exitCodeOf,
  exitCodes,
} from '../../../../../src/service/cli/common/error-text.ts';
import type {
  ClusterStatus,
  MemberStatus,
  ObservedStatus,
  PlanReport,
} from '../../../../../src/service/proto/client/client-messages.ts';

function linesOf(watched: Watched, before: ClusterStatus | null, status: ClusterStatus) {
  return watched.changes(before, status).map(({ line }) => line);
}

function objectsOf(watched: Watched, before: ClusterStatus | null, status: ClusterStatus) {
  return watched.changes(before, status).map(({ value }) => value);
}

const now = {
  voters: ['s1', 's2', 's3'],
  alive: ['s1', 's2'],
  majority: 2,
  tolerates: 0,
  survives: 'no further failure',
};
const after = {
  voters: ['s1', 's2', 's4'],
  alive: ['s1', 's2', 's4'],
  majority: 2,
  tolerates: 1,
  survives: 'any 1 server\u001b',
};

const swap: PlanReport = {
  lags: [],
  removals: [],
  leader: 's1',
  term: 4,
  configurationIndex: 21,
  outcome: 'change',
  reason: 's3 is dead and s4 is ready',
  evidence: ['s3 silent for 12 s', 's4 well for 40 s\u001b[31m'],
  changes: ['swap s3 for s4', 'remove s9'],
  now,
  during: { old: now, next: { ...after, alive: ['s1', 's2'], tolerates: 0 } },
  after,
};

test('a plan shows both quorums, who is alive in each, and what may fail before and after', () => {
  assert.is(
    planText(swap),
    [
      'leader       s1, term 4, configuration 21',
      'now          s1, s2, s3 (silent): 2 of 3 alive, majority 2, tolerates 0 more failures',
      'survives     no further failure',
      'change       swap s3 for s4',
      '             remove s9',
      'because      s3 is dead and s4 is ready',
      'during, old  s1, s2, s3 (silent): 2 of 3 alive, majority 2, tolerates 0 more failures',
      'during, new  s1, s2, s4 (silent): 2 of 3 alive, majority 2, tolerates 0 more failures',
      'after        s1, s2, s4: 3 of 3 alive, majority 2, tolerates 1 more failure',
      'survives     any 1 server\\u001b',
      'evidence     s3 silent for 12 s',
      '             s4 well for 40 s\\u001b[31m',
    ].join('\n'),
  );
});

test('a leader at rest says the rule', () => {
  const noMember = { during: null, after: null, changes: [], evidence: [] };
  const rest: PlanReport = { ...swap, ...noMember, outcome: 'rest', reason: 'nobody to promote' };
  assert.match(planText(rest), /^change {7}none: nobody to promote$/m);
  assert.is(planText(rest).split('\n').length, 4);
  const lost = { ...now, alive: ['s1'], tolerates: -1 };
  assert.match(planText({ ...rest, now: lost }), /1 of 3 alive, majority 2, 1 too few$/m);
});

test('why: who it is, then a line for each reason', () => {
  const lines = ['it is ready to vote', 'no change is planned: odd\u0007'];
  assert.is(
    whyText({ name: 's4', memberId: 17, state: 'standby', lines }),
    's4 (member 17) is a standby\n  it is ready to vote\n  no change is planned: odd\\u0007',
  );
  const joiningServer = {
    name: 's9',
    memberId: null,
    state: 'joining',
    lines: ['it waits'],
  } as const;
  assert.is(whyText(joiningServer), 's9 is joining\n  it waits');
  const replica = { name: 's5', memberId: 20, state: 'replica', lines: [] } as const;
  assert.is(whyText(replica), 's5 (member 20) is a read replica');
});

test('why of nobody is rejected as by other commands, with what to do in one line', () => {
  const why = { name: 'x', memberId: null, state: 'unknown', lines: [] as string[] } as const;
  const rejected = unknownServer({ ...why, lines: ['no member is named "x"; there are s1', 'y'] });
  assert.is(exitCodeOf(rejected), exitCodes.rejected);
  const what = 'use one of these names or a member id';
  assert.is(describeError(rejected), `no member is named "x"; there are s1: ${what}`);
  assert.is(describeError(unknownServer(why)), `no member is named "x": ${what}`);
});

test('history: one line for each configuration, the bootstrap without a time', async () => {
  const row = {
    index: 1,
    term: 0,
    timeMillis: 0,
    learners: [],
    joint: false,
    reason: 'bootstrapped',
  };
  const joint = { ...row, index: 30, term: 2, timeMillis: 1000, joint: true, learners: ['s4'] };
  const text = await historyText([
    { ...row, voters: ['s1'] },
    { ...joint, voters: ['s1', 's2'], reason: 'grow' },
  ]);
  const lines = text.split('\n').map((line) => line.split(/ {2,}/));
  assert.equal(lines, [
    ['INDEX', 'TERM', 'TIME', 'VOTERS', 'LEARNERS', 'REASON'],
    ['1', '0', '-', 's1', '-', 'bootstrapped'],
    ['30', '2', '1970-01-01T00:00:01.000Z', 's1 s2 (joint)', 's4', 'grow'],
  ]);
});

test('policy: every word, its value and where it comes from', async () => {
  const text = await policyText({
    index: 9,
    words: [
      { name: 'voters', value: '3', from: 'log' },
      { name: 'dead-after', value: '10s', from: 'default' },
      { name: 'colour', value: 'blue', from: 'ignored' },
    ],
  });
  const lines = text.split('\n').map((line) => line.split(/ {2,}/));
  assert.equal(lines.slice(1), [
    ['voters', '3', 'policy'],
    ['dead-after', '10s', 'default'],
    ['colour', 'blue', 'policy (ignored by this server)'],
    [''],
    ['last changed by log entry 9'],
  ]);
  assert.match(await policyText({ index: 0, words: [] }), /no policy was set$/);
});

function member(name: string, more: Partial<MemberStatus> = {}): MemberStatus {
  return {
    name,
    memberId: Number(name.slice(1)),
    peerId: `p-${name}`,
    role: 'voter',
    health: 'alive',
    addresses: [],
    matchIndex: 5,
    silentMillis: 0,
    zone: null,
    tags: {},
    host: null,
    problem: null,
    drained: false,
    disk: 'well',
    version: '1',
    clockOffsetMillis: 3,
    snapshot: null,
    ...more,
  };
}

/** A status with the verdict that its server would give. */
function judged(status: ObservedStatus): ClusterStatus {
  return { ...status, verdict: verdictOf(status, [], Date.now()) };
}

const statusText = (status: ObservedStatus) => textOf(judged(status));

const calm = judged({
  cluster: 'c',
  clusterId: 'aa',
  version: '1',
  term: 3,
  leader: { name: 's1', memberId: 1 },
  commitIndex: 5,
  appliedIndex: 5,
  lastIndex: 5,
  lastTerm: 3,
  faultTolerance: 1,
  hostTolerance: 1,
  zoneTolerance: null,
  joint: false,
  configurationIndex: 21,
  machine: { version: 1, waitsFor: 'version 2 waits for n3 (knows 1)', alikeAt: 7 },
  members: [member('s1'), member('s2'), member('s3'), member('s4', { role: 'standby' })],
  otherClusters: [],
  self: {
    name: 's1',
    memberId: 1,
    peerId: 'p-s1',
    role: 'leader',
    waitingFor: null,
    leaderless: null,
    alarm: null,
    gossipSent: { frames: 10, bytes: 150 },
    clients: 0,
    scrub: null,
  },
});

/** As `calm`, seen by s2, which has lost the others. */
const lost = judged({
  ...calm,
  leader: null,
  faultTolerance: 0,
  members: [
    member('s1', { health: 'dead', silentMillis: 12_300 }),
    member('s2'),
    member('s3', { health: 'unknown', silentMillis: null, matchIndex: null, version: null }),
  ],
  self: {
    name: 's2',
    memberId: 2,
    peerId: 'p-s2',
    role: 'candidate',
    waitingFor: 's1 or s3 to answer (1 of 3 voters reachable: no writes until then)',
    leaderless: { millis: 300_000, lastLeader: 's1' },
    alarm: 'the disk is full (ENOSPC): free some space',
    gossipSent: { frames: 0, bytes: 0 },
    clients: 0,
    scrub: null,
  },
});

test('status without a leader: since when, who led last, who is silent for how long', async () => {
  const text = await statusText(lost);
  assert.match(text, /^leader {7}none for 5 min \(last leader: s1\)$/m);
  assert.match(text, /^members {6}3 voters, 0 non-voting$/m);
  const waits = 's1 or s3 to answer (1 of 3 voters reachable: no writes until then)';
  assert.ok(text.includes(`\nwaiting for  ${waits}\n`), text);
  assert.match(text, /^ALARM {8}the disk is full \(ENOSPC\): free some space$/m);
  const advice = /ALARM no majority .*: start s1 and s3, .* gone for good, .*force-new-cluster/;
  assert.match(text.replace(/\s+/g, ' '), advice);
  assert.not.match(await statusText(calm), /ALARM|WARNING|note/);
  assert.match(text, /^s1 .* dead, 12 s /m);
  assert.match(text, /^s2 .* alive /m);
  assert.match(text, /^s3 .* unknown( {2,}-)?$/m);
  const fresh = { ...lost, self: { ...lost.self, leaderless: { millis: 40, lastLeader: null } } };
  assert.match(
    await statusText(fresh),
    /^leader {7}none for 40 ms \(none since this server started\)$/m,
  );
});

test('status first says whether the cluster is healthy, and whether writes work', async () => {
  const s2 = (more: Partial<MemberStatus>, s3: Partial<MemberStatus> = {}) => ({
    members: [member('s1'), member('s2', more), member('s3', s3)],
  });
  const [works, fails] = ['degraded, writes work:', 'unavailable, writes fail:'];
  const alarm = { ...calm.self, alarm: 'the data is near its limit' };
  const rows: readonly (readonly [Partial<ClusterStatus>, string])[] = [
    [{}, 'healthy, tolerates 1 more failure'],
    [{ members: [member('s1')], faultTolerance: 0 }, 'healthy, writes work'],
    [{ members: [member('s1'), member('s2')], faultTolerance: 0 }, 'healthy, writes work'],
    [{ backup: { shippers: [], error: 'denied' } as never }, `${works} backups fail`],
    [s2({ drained: true }), `${works} s2 is drained`],
    [s2({ drained: true, health: 'left' }), `${works} s2 is stopped`],
    [s2({ problem: 'crashing' }), `${works} s2 keeps crashing`],
    [s2({ problem: 'behind' }), `${works} s2 does not keep up`],
    [s2({ health: 'dead', problem: 'behind' }), `${works} s2 does not answer`],
    [s2({ health: 'unknown', disk: 'full' }), `${works} s2 has not been heard from`],
    [s2({ disk: 'full', problem: 'full' }), `${works} s2 has a full disk`],
    [
      s2({ disk: 'failed' }, { disk: 'failed' }),
      `${works} s2 has damaged files, s3 has damaged files`,
    ],
    [
      s2({ disk: 'full' }, { health: 'left' }),
      `${fails} no majority of the voters can store writes, s2 has a full disk, s3 is stopped`,
    ],
    [
      { members: [member('s1', { disk: 'full' }), member('s2'), member('s3')] },
      `${fails} the leader cannot store writes, s1 has a full disk`,
    ],
    [{ self: alarm }, `${works} s1 needs attention`],
    [{ leader: null }, `${fails} this server knows no leader`],
    [{ members: [] }, 'starting: this server is not in a cluster yet'],
  ];
  for (const [change, expected] of rows) {
    const text = await statusText({ ...calm, ...change });
    assert.is(text.replace(/\n {13}/g, ' ').split('\n')[0], `health       ${expected}`);
  }
});

test('a column without any value is left out', async () => {
  const members = ['s1', 's2'].map((name) => member(name, { matchIndex: null }));
  assert.match(await statusText({ ...calm, members }), /^NAME +ROLE +HEALTH$/m);
  members.push(member('s3', { addresses: ['a:1'] }));
  assert.match(await statusText({ ...calm, members }), /^NAME +ROLE +HEALTH +ON DISK +ADDRESSES$/m);
});

test('what a cluster survives is said in words', () => {
  const rows: readonly (readonly [number, number, number | null, string])[] = [
    [-1, 0, 0, 'no further failure'],
    [0, 0, null, 'no further failure'],
    [1, 1, null, 'any 1 server'],
    [2, 2, 1, 'any 2 servers, or any 1 zone'],
    [3, 2, 2, 'any 3 servers, or any 2 hosts, or any 2 zones'],
    [2, 1, 0, 'any 2 servers, or any 1 host, but not the loss of a zone'],
    [2, 0, null, 'any 2 servers, but not the loss of a host'],
    [1, 0, 0, 'any 1 server, but not the loss of a host or zone'],
  ];
  for (const [servers, hosts, zones, expected] of rows) {
    assert.is(toleranceText(servers, hosts, zones), expected);
  }
});

test('the second line of status says what the cluster survives, if it has a leader', async () => {
  const text = await statusText({ ...calm, faultTolerance: 3, hostTolerance: 2, zoneTolerance: 1 });
  assert.is(text.split('\n')[1], 'survives     any 3 servers, or any 2 hosts, or any 1 zone');
  assert.not.match(await statusText(lost), /survives/);
});

test('continuous backups are shown if there are some, and their failure is an alarm', async () => {
  assert.not.match(await statusText(calm), /backup/);
  const backup = { ageMillis: 7_500_000, server: 's2', shippers: ['s1'], error: null };
  const good = await statusText({ ...calm, backup });
  assert.match(good, /^backups +last full one 2 h ago, s1 ships the log$/m);
  const failing = { ageMillis: null, server: null, shippers: ['s1', 's2'], error: 'Denied' };
  const bad = await statusText({ ...calm, backup: failing });
  assert.match(bad, /^backups +no full one yet$/m);
  assert.match(bad, /^ALARM +backups fail on s1: Denied\. Check backup-to/m);
});

test('status fits into 80 columns, and loses nothing but addresses', async () => {
  const addresses = Array.from({ length: 10 }, (_, at) => `server${at}.example.com:5555`);
  const alarm = Array.from({ length: 40 }, (_, at) => `word${at}`).join(' ');
  const text = await statusText({
    ...calm,
    clusterId: 'a'.repeat(64),
    members: [member('s1', { addresses })],
    self: { ...calm.self, alarm },
  });
  assert.is(Math.max(...text.split('\n').map((line) => line.length)), 80);
  assert.ok(text.replace(/\s+/g, ' ').includes(`ALARM ${alarm} `), text);
});

test('the status warns of each other cluster of this name, and says how to join it', async () => {
  const lines = async (status: ClusterStatus): Promise<readonly string[]> =>
    (await statusText(status))
      .replace(/\n {13}/g, ' ')
      .split('\n')
      .filter((line) => /^WARNING|another cluster/.test(line));
  assert.equal(await lines(calm), []);
  const met = { cluster: 'c', clusterId: 'b'.repeat(64), servers: 2, seenMillis: 3000 };
  const otherClusters = [
    { ...met, server: 's\u001b', addresses: ['a:1', 'b:1'] },
    { ...met, clusterId: 'dd', server: 'x', addresses: [], seenMillis: 600_000 },
  ];
  const [verdict = '', first = '', second = ''] = await lines({ ...calm, otherClusters });
  assert.match(verdict, /^health +healthy, .*, but another cluster has this name$/);
  assert.match(
    first,
    /^WARNING +cluster b{12} \(s\\u001b at a:1\) has the same name.* PEERS=a:1\)\. If .* same way$/,
  );
  assert.match(second, /^WARNING +cluster dd \(x\) has the same name/);
});

test('zones are a column when someone has one, and part of what a watch tells', async () => {
  const head = async (status: ClusterStatus): Promise<readonly string[]> =>
    (await membersText(status)).split('\n').map((line) => line.split(/ {2,}/).join('|'));
  assert.equal((await head(calm)).slice(0, 2), [
    'NAME|MEMBER|ROLE|HEALTH|ON DISK|VERSION',
    's1|1|voter, leader|alive|5|1',
  ]);
  const zoned = { ...calm, members: [member('s1', { zone: 'eu\u001b' }), member('s2')] };
  assert.equal(await head(zoned), [
    'NAME|MEMBER|ROLE|HEALTH|ZONE|ON DISK|VERSION',
    's1|1|voter, leader|alive|eu\\u001b|5|1',
    's2|2|voter|alive|-|5|1',
  ]);
  const moved = { ...calm, members: [member('s1'), member('s2', { zone: 'us' })] };
  assert.equal(linesOf(watchedMembers, { ...calm, members: moved.members }, zoned), [
    's1 (member 1): voter, leader, alive, zone eu\\u001b',
    's2 (member 2): voter, alive',
  ]);
});

test('status shows zones, and members shows hosts if only some servers share one', async () => {
  const on = (...hosts: (string | null)[]): ClusterStatus => ({
    ...calm,
    members: hosts.map((host, at) => member(`s${at + 1}`, { host, zone: 'a' })),
  });
  const rows = (await membersText(on('x', 'x', 'y\u001b', null))).split('\n');
  assert.equal(
    rows.map((row) => row.split(/ {2,}/)[5]),
    ['HOST', 'x', 'x', 'y\\u001b', '-'],
  );
  for (const status of [on('x', 'x', null), on('x', 'y', null), on(null, null)]) {
    assert.not.match(await membersText(status), 'HOST');
  }
  assert.match(await statusText(on('x', 'x', 'y')), /^NAME +ROLE +HEALTH +ZONE +ON DISK$/m);
});

test('a change of tags is a line of a watch', () => {
  const [before, after] = [{}, { b: '$&', a: '1' }].map((tags) => {
    return { ...calm, members: [member('s1'), member('s2', { tags })] };
  });
  assert.equal(linesOf(watchedMembers, before ?? null, after as ClusterStatus), [
    's2 (member 2): voter, alive, tags a=1,b=$&',
  ]);
});

test('a disk that is not well stands beside the health of a server that is there', async () => {
  const rows: readonly (readonly [Partial<MemberStatus>, string])[] = [
    [{ disk: 'slow' }, 'alive, disk slow'],
    [{ disk: 'slow', health: 'suspect', silentMillis: 3000 }, 'suspect, 3 s, disk slow'],
    [{ disk: 'slow', health: 'dead', silentMillis: 3000 }, 'dead, 3 s'],
    [{ disk: null }, 'alive'],
    [{ disk: 'full', problem: 'full' }, 'alive, disk full'],
    [{ disk: 'slow', problem: 'behind', drained: true }, 'alive, disk slow, behind, drained'],
    [{ health: 'dead', problem: 'crashing' }, 'dead, crashing'],
  ];
  for (const [more, expected] of rows) {
    const text = await membersText({ ...calm, members: [member('s2', more)] });
    assert.is(text.split('\n')[1]?.split(/ {2,}/)[3], expected);
  }
  const slow = { ...calm, members: [member('s1'), member('s2', { disk: 'slow' })] };
  const both = { ...calm, members: [member('s1'), member('s2')] };
  assert.equal(linesOf(watchedMembers, both, slow), ['s2 (member 2): voter, alive, disk slow']);
  const drained = { ...calm, members: [member('s1'), member('s2', { drained: true })] };
  assert.equal(linesOf(watchedMembers, both, drained), ['s2 (member 2): voter, alive, drained']);
});

test('a snapshot on its way to a member stands beside its log', async () => {
  const getting = member('s2', { role: 'learner', snapshot: { index: 900, percent: 43 } });
  const text = await membersText({ ...calm, members: [getting, member('s3')] });
  const cells = text.split('\n').map((row) => row.split(/ {2,}/)[4]);
  assert.equal(cells, ['ON DISK', '5, snapshot 43 %', '5']);
});

test('a watch of members tells who came, changed and went, once', () => {
  assert.is(linesOf(watchedMembers, null, calm).length, 4);
  assert.equal(linesOf(watchedMembers, calm, calm), []);
  // What moves with every entry, or every moment, is no change.
  const grown = calm.members.map((one) => ({ ...one, matchIndex: 9 }));
  const later = { ...calm, commitIndex: 9, members: grown };
  assert.equal(linesOf(watchedMembers, calm, later), []);
  assert.equal(linesOf(watchedMembers, calm, lost), [
    's1 (member 1): voter, dead',
    's3 (member 3): voter, unknown',
    's4 (member 4) is no longer a member',
  ]);
  assert.equal(
    objectsOf(watchedMembers, calm, lost).map((each) =>
      JSON.stringify(each).includes('"gone":true'),
    ),
    [false, false, true],
  );
  const moved = { ...calm, leader: { name: 's2', memberId: 2 } };
  assert.equal(linesOf(watchedMembers, calm, moved), [
    's1 (member 1): voter, alive',
    's2 (member 2): voter, leader, alive',
  ]);
});

test('a watch of the status tells leader, term and who is alive, when one of them changes', () => {
  assert.equal(linesOf(watchedStatus, null, calm), [
    'leader s1, term 3, 3 of 3 voters alive, 1 non-voting, tolerates 1 more failure',
  ]);
  assert.equal(linesOf(watchedStatus, calm, { ...calm, commitIndex: 9 }), []);
  assert.equal(objectsOf(watchedStatus, calm, { ...calm, commitIndex: 9 }), []);
  assert.equal(objectsOf(watchedStatus, calm, { ...calm, joint: true }).length, 1);
  assert.match(linesOf(watchedStatus, calm, lost)[0] ?? '', /^no leader, term 3, 1 of 3 voters/);
  const [outage] = linesOf(watchedStatus, calm, lost);
  assert.match(outage ?? '', /unavailable: .* start s\d and s\d, .*force-new-cluster/);
});

test('if no majority can store writes, each voter gets its own advice', async () => {
  const members = [member('s1'), member('s2', { disk: 'full' }), member('s3', { health: 'dead' })];
  const text = (await statusText({ ...calm, members })).replace(/\s+/g, ' ');
  assert.match(text, 'can store writes: free disk space on s2, or start s3 ');
  assert.not.match(text, 'survives');
});

test.run();
