/**
 * Who gets and who loses a vote, as tables: zones and hosts, unhealthy servers, read replicas and
 * drained servers. placement.long.test.ts searches all clusters, and healing.test.ts has the dead.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { isReady } from '../../../../../src/core/cluster/membership/planner/member-health.ts';
import type {
  MemberView,
  PlannerInput,
} from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { plan } from '../../../../../src/core/cluster/membership/planner/planner.ts';
import { defaultPolicy } from '../../../../../src/core/cluster/membership/planner/policy.ts';
import { dead, deadFor, reporting, silent, stepsOf, well, world } from './planner-world.ts';

const three = { policy: { ...defaultPolicy, votersWanted: 3 } };
const five = [1, 2, 3, 4, 5];

/** One letter for each member. */
function placed(kind: 'zone' | 'host', letters: string, views: Record<number, MemberView> = {}) {
  return Object.fromEntries(
    [...letters].map((name, at) => [at + 1, reporting({ [kind]: name }, views[at + 1])]),
  );
}
const zones = placed.bind(null, 'zone');
const hosts = placed.bind(null, 'host');

function check(rows: readonly (readonly [string, PlannerInput, string | RegExp])[]): void {
  for (const [what, input, expected] of rows) {
    const text = stepsOf(plan(input));
    if (typeof expected === 'string') assert.is(text, expected, `${what}: ${text}`);
    else assert.match(text, expected, `${what}: ${text}`);
  }
}

function reasonOf(input: PlannerInput): string {
  const made = plan(input);
  return made.kind === 'rest' ? made.rule : made.reason;
}

test('votes spread over zones when the cluster grows, heals or shrinks, or a zone returns', () => {
  check([
    ['it grows', world([1], [2, 3, 4, 5], zones('aaabc'), three), '+4 +5'],
    ['it heals', world([1, 2, 3], [4, 5], zones('abcac', { 3: dead }), three), '-3 +5'],
    ['its zone has no standby', world([1, 2, 3], [4], zones('abca', { 3: dead })), '-3 +4'],
    ['the zone returns', world([1, 2, 4], [3], zones('abca')), '-4 +3'],
    ['it shrinks', world(five, [], zones('aabbc'), three), '-2 -4'],
    ['two zones share them evenly', world([1, 2, 3], [4], zones('aaab')), '-3 +4'],
    ['an older standby is no better', world([1, 3, 4], [2], zones('abbc')), /kept odd/],
    ['and then it rests', world([1, 2, 4], [3], zones('aaab')), /kept odd/],
    [
      'no more votes than a zone may have',
      world([1, 2, 3], [4, 5], zones('abcaa')),
      /too many votes/,
    ],
    [
      'unless the operator insists',
      world([1, 2, 3], [4, 5], zones('abcaa'), { policy: { ...defaultPolicy, votersLeast: 5 } }),
      '+4 +5',
    ],
    ['fewer votes survive a zone', world(five, [], zones('aaabc')), '-2 -3'],
    ['at once, if one is dead', world(five, [], zones('aabbc', { 4: dead })), '-4 -2'],
    ['not if it is only silent', world(five, [], zones('aabbc', { 4: silent })), /already 5/],
  ]);
  assert.is(
    reasonOf(world([1, 2, 4], [3], zones('abca'))),
    's3 replaces s4, so that the cluster survives any 1 server, or any 1 zone ' +
      '(before: any 1 server, but not the loss of a zone)',
  );
});

test('servers on one machine fail together, and five of them still get five votes', () => {
  check([
    ['one machine', world([1, 2, 3], [4, 5], hosts('aaaaa')), '+4 +5'],
    ['two machines', world([1, 2, 3], [4, 5], hosts('aaabb')), '+4 +5'],
    ['three machines', world([1, 2, 3], [4], hosts('aabc')), '-2 +4'],
  ]);
});

test('a vote does not move while that would lower what the cluster tolerates now', () => {
  const input = world(five, [6], zones('aaabbc', { 4: silent }));
  check([['a swap that is no worse', input, '-3 +6']]);
  const crowded = world(five, [], zones('aaabc', { 2: silent }));
  check([['fewer voters wait for a silent one', crowded, /already 5/]]);
  const thin = world([1, 2, 3, 4, 5], [6, 7], zones('abcdeaa', { 2: silent }), {
    policy: { ...defaultPolicy, votersWanted: 7 },
  });
  check([['more voters would not survive a zone', thin, /now it would be less safe/]]);
});

const full = reporting({ disk: 'full' }, { ...well, behindForMillis: 10_000 });
const behind = { ...well, behindForMillis: 10_000 };
const crashing = { ...well, crashesAgoMillis: [59_000, 30_000, 1000] };

test('a voter that stores nothing, stays behind or keeps crashing loses its vote', () => {
  const swap = (view: MemberView): PlannerInput => world([1, 2, 3], [4], { 3: view });
  check([
    ['full', swap(full), '-3 +4'],
    ['behind', swap(behind), '-3 +4'],
    ['crashing', swap(crashing), '-3 +4'],
    ['behind for a moment', swap({ ...well, behindForMillis: 9999 }), /kept odd/],
    ['two crashes', swap({ ...well, crashesAgoMillis: [30_000, 1000] }), /kept odd/],
    ['three in a long time', swap({ ...well, crashesAgoMillis: [60_000, 9, 1] }), /kept odd/],
    ['two voters keep two disks', world([1, 2], [], { 2: full }), /the minimum is 3/],
    ['no standby', world([1, 2, 3], [], { 3: full }), /no standby is ready to replace s3/],
    ['an unwell leader judges nobody', { ...swap(behind), localHealthGood: false }, /paused/],
  ]);
  assert.equal([full, behind, crashing].map(swap).map(reasonOf), [
    's4 replaces s3: it has had a full disk for 10s',
    's4 replaces s3: it has not stored a committed entry for 10s (its log ends at 100)',
    's4 replaces s3: it has crashed 3 times within 1m',
  ]);
});

test('the third crash counts before the voter has started again', () => {
  const down = (change: Partial<MemberView>): PlannerInput => {
    const view = { ...deadFor(500), crashesAgoMillis: [20_000, 6000], ...change };
    return world([1, 2, 3], [4], { 3: view });
  };
  assert.is(reasonOf(down({})), 's4 replaces s3: it has crashed 3 times within 1m');
  const kept: readonly Partial<MemberView>[] = [
    { crashesAgoMillis: [6000] },
    { crashesAgoMillis: [20_000, 100] },
    { update: 'left' },
    { update: 'suspect' },
    { alive: true },
  ];
  for (const change of kept) assert.is(plan(down(change)).kind, 'rest', JSON.stringify(change));
});

test('an unhealthy standby gets no vote, and one that keeps failing waits longer each time', () => {
  const standby = (view: MemberView): PlannerInput => world([1, 2, 3], [4], { 3: dead, 4: view });
  const failed = (failuresAgoMillis: readonly number[], healthyForMillis: number) =>
    standby({ ...well, failuresAgoMillis, healthyForMillis });
  const none = /no standby is ready/;
  assert.not(isReady(standby(crashing), 4), 'nor does a drain or a removal count on it');
  check([
    ['full', standby(reporting({ disk: 'full' })), none],
    ['lagging', standby({ ...well, behindForMillis: 2500 }), none],
    ['crashing', standby(crashing), none],
    ['one failure', failed([9], 5000), '-3 +4'],
    ['two failures', failed([9, 8], 9999), none],
    ['two failures, later', failed([9, 8], 10_000), '-3 +4'],
    ['old failures', failed([600_000, 8], 5000), '-3 +4'],
    ['the longest wait', failed([9, 8, 7, 6, 5, 4, 3, 2], 160_000), '-3 +4'],
    [
      'crashes count too',
      standby({ ...well, crashesAgoMillis: [9, 8], healthyForMillis: 9999 }),
      none,
    ],
  ]);
});

test('a slow disk is judged against those of the others', () => {
  const slow = reporting({ disk: 'slow', writeMillis: 120 });
  const busy = reporting({ writeMillis: 60 });
  check([
    ['only it is slow', world([1, 2, 3], [4], { 3: slow }), '-3 +4'],
    ['all are busy', world([1, 2, 3], [4], { 1: busy, 2: busy, 3: slow, 4: busy }), /kept odd/],
    [
      'safety comes first',
      world([1, 2, 3], [4], { ...zones('abca'), 3: reporting({ ...slow.report, zone: 'c' }) }),
      /kept odd/,
    ],
  ]);
  assert.is(
    reasonOf(world([1, 2, 3], [4], { 3: slow })),
    's4 replaces s3, so that a faster disk votes (a write takes 120 ms on s3)',
  );
});

test('a read replica never gets a vote, and gives up one that it has', () => {
  const replica = reporting({ role: 'replica' });
  check([
    ['not to grow', world([1], [2, 3], { 2: replica, 3: replica }), /no learner to promote/],
    ['not to heal', world([1, 2, 3], [4], { 3: dead, 4: replica }), /no standby is ready/],
    [
      'nor one of unknown role',
      world([1, 2, 3], [4], { 3: dead, 4: { ...well, report: null } }),
      /no standby/,
    ],
    ['a standby takes its vote', world([1, 2, 3], [4], { 3: replica }), '-3 +4'],
    ['or the voters become fewer', world(five, [], { 3: replica }), '-3 -5'],
    [
      'all are replicas',
      world(
        five,
        [],
        Object.fromEntries(
          [...'aabcc'].map((zone, at) => [at + 1, reporting({ role: 'replica', zone })]),
        ),
      ),
      '-2 -5',
    ],
    ['but not too few', world([1, 2, 3], [], { 3: replica }), /the minimum is 3/],
  ]);
});

test('a drained voter gives its vote to a standby, and keeps it without one', () => {
  check([
    ['a standby', world([1, 2, 3], [4], {}, { drained: [3] }), '-3 +4'],
    [
      'none',
      world(five, [], zones('aabbc'), { drained: [4] }),
      /no standby is ready to replace s4; keeping 5 voters during a drain/,
    ],
    ['a drained standby', world([1, 2, 3], [4], { 3: dead }, { drained: [4] }), /no standby/],
  ]);
});

test('a drained voter’s vote goes to the safest learner, and waits if that is almost ready', () => {
  const fresh = { ...well, healthyForMillis: 0 };
  const drain = (letters: string, views: Record<number, MemberView>) =>
    world([1, 2, 3], [4, 5], zones(letters, views), { ...three, drained: [3] });
  check([
    ['it has just caught up', drain('abcac', { 5: fresh }), '-3 +5'],
    ['a standby is as safe', drain('abccc', { 4: fresh }), '-3 +5'],
    ['it was just admitted', drain('abcac', { 5: { ...fresh, matchIndex: 0 } }), /s5 is almost/],
    ['it has far to go', drain('abcac', { 5: { ...well, matchIndex: 0 } }), '-3 +4'],
  ]);
});

test('lasting disks get the majority of the votes, unless the minimum needs more servers', () => {
  const passing = (...ids: readonly number[]) =>
    Object.fromEntries(ids.map((id) => [id, reporting({ leavesOnStop: true })]));
  const one = { policy: { ...defaultPolicy, votersLeast: 1 } };
  check([
    ['three of five last', world([1, 2, 3], [4, 5], passing(4, 5)), '+4 +5'],
    [
      'two of five',
      world([1, 2, 3], [4, 5], passing(3, 4, 5)),
      /leave-on-stop would have too many/,
    ],
    ['they take it back', world(five, [], passing(3, 4, 5)), '-4 -5'],
    ['one of three', world([1], [2, 3], passing(2, 3)), '+2 +3'],
    ['one is enough', world([1], [2, 3], passing(2, 3), one), /leave-on-stop/],
    ['none lasts', world([1, 2, 3], [4, 5], passing(...five)), '+4 +5'],
    ['a standby lasts', world([1, 2, 3], [4], passing(2)), '-2 +4'],
    ['a dead one is replaced', world([1, 2, 3], [4], { ...passing(4), 3: dead }), '-3 +4'],
    ['a drained one not', world([1, 2, 3], [4], passing(4), { drained: [3] }), /lasting disk/],
  ]);
});

test('a vote moves for a missing link only if that lasts, and a standby has the links', () => {
  const lacking = (unlinked: number[], unlinkedForMillis = 10_000) => ({
    ...reporting({ unlinked }),
    unlinkedForMillis,
  });
  const hidden = { 2: lacking([3, 4, 5]), 3: lacking([2, 4, 5]) };
  check([
    ['it lasts', world([1, 2, 3], [4], { 2: lacking([3]) }), '-3 +4'],
    ['for a moment', world([1, 2, 3], [4], { 2: lacking([3], 9999) }), /kept odd/],
    ['the standbys are behind NATs too', world([1, 2, 3], [4, 5], hidden, three), /already 3/],
    ['one is not', world([1, 2, 3], [4, 5, 6], hidden, three), '-3 +6'],
  ]);
});

test('a dead voter is replaced first if another one is drained or unhealthy too', () => {
  for (const [gone, other] of [
    [2, 3],
    [3, 2],
  ] as const) {
    check([
      ['drained', world([1, 2, 3], [4], { [gone]: dead }, { drained: [other] }), `-${gone} +4`],
      ['crashing', world([1, 2, 3], [4], { [gone]: dead, [other]: crashing }), `-${gone} +4`],
    ]);
  }
});

test('fewer voters are never those that store nothing', () => {
  const lagging = { ...well, behindForMillis: 8000 };
  const paused = { ...three, localHealthGood: false };
  const inOtherZones = zones('abcaa', { 2: lagging, 3: lagging });
  check([
    ['they lag', world(five, [], { 2: lagging, 3: lagging }, three), '-2 -3'],
    ['the leader judges nobody', world(five, [], { 2: full, 3: full }, paused), '-2 -3'],
    ['they would spread best', world(five, [], inOtherZones, three), '-3 -5'],
  ]);
});

test('very many voters step back even if few of them work', () => {
  const eleven = [...five, 6, 7, 8, 9, 10, 11];
  const policy = { ...defaultPolicy, votersWanted: 7 };
  const views = { 2: dead, 3: dead, 4: dead, 5: dead, 6: dead };
  check([['five are dead', world(eleven, [], views, { policy }), /^(-[2-6] ?){4}$/]]);
});

test('a reason fits a configuration, whatever the names and zones are', () => {
  const ids = Array.from({ length: 10 }, (_, at) => at + 1);
  const names = Object.fromEntries(ids.map((id) => [id, String(id).padEnd(128, 'n')]));
  const zoneOf = (id: number): string => (id > 7 ? 'y' : 'z').padEnd(64, 'z');
  const views = Object.fromEntries(
    ids.map((id) => [id, reporting({ zone: zoneOf(id), host: 'h' })]),
  );
  const policy = { ...defaultPolicy, votersWanted: 7 };
  const reason = reasonOf(world(ids.slice(0, 7), ids.slice(7), views, { names, policy }));
  assert.match(reason, / replaces /);
  assert.is(reason.length, 2048);
});

test('a preferred server gets a vote, unless that is less safe', () => {
  const policy = { ...defaultPolicy, leaderServers: ['s4'] };
  check([
    ['as safe', world([1, 2, 3], [4], zones('abcc'), { policy }), '-3 +4'],
    ['the leader has to make room', world([1, 2, 3], [4], zones('abca'), { policy }), '>2'],
    [
      'less safe',
      world(
        [1, 2, 3],
        [4],
        { ...hosts('abc'), 4: reporting({ host: 'b', zone: null }) },
        { policy },
      ),
      '-2 +4',
    ],
  ]);
});

test.run();
