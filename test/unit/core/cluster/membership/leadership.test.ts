/**
 * When the leadership moves and to whom, as tables; and that it never moves in a circle.
 */

import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type {
  MemberView,
  PlannerInput,
} from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { plan } from '../../../../../src/core/cluster/membership/planner/planner.ts';
import {
  defaultPolicy,
  type MembershipPolicy,
} from '../../../../../src/core/cluster/membership/planner/policy.ts';
import { dead, reporting, silent, stepsOf, well, world } from './planner-world.ts';

type Views = Readonly<Record<number, MemberView>>;
type Row = readonly [
  what: string,
  views: Views,
  to: number | null,
  more?: Parameters<typeof world>[3],
];

/** Member 1 leads three voters. */
function check(rows: readonly Row[]): void {
  for (const [what, views, to, more] of rows) {
    const made = plan(world([1, 2, 3], [], views, more));
    assert.is(made.kind === 'transfer' ? made.to : null, to, `${what}: ${stepsOf(made)}`);
  }
}

const full = reporting({ disk: 'full' });
const damaged = reporting({ disk: 'failed' });
const follower = reporting({ role: 'follower' });
const slow = reporting({ disk: 'slow', writeMillis: 200 });
const prefers = (policy: Partial<MembershipPolicy>) => ({
  policy: { ...defaultPolicy, ...policy },
});

test('the leader hands over if it may be the cause of a link that stalls', () => {
  const stalls = (...stallsWith: number[]) => ({ ...well, stallsWith });
  check([
    ['one link: either end may be at fault', { 1: stalls(2), 2: stalls(1) }, 3],
    ['all links of the leader', { 1: stalls(2, 3), 2: stalls(1), 3: stalls(1) }, 2],
    ['all links of a follower', { 1: stalls(3), 2: stalls(3), 3: stalls(1, 2) }, null],
    ['a link between followers', { 2: stalls(3), 3: stalls(2) }, null],
    ['all links', { 1: stalls(2, 3), 2: stalls(1, 3), 3: stalls(1, 2) }, null],
    [
      'the preferred leader has such links',
      { 1: stalls(3), 2: stalls(3), 3: stalls(1, 2) },
      null,
      prefers({ leaderServers: ['s3'] }),
    ],
  ]);
});

test('a leader that should not lead hands over at once, to the voter with the longest log', () => {
  const early = { leadingForMillis: 0 };
  const shorter = { ...well, matchIndex: 99 };
  check([
    ['a healthy one stays', {}, null],
    ['a full disk', { 1: full, 2: shorter }, 3, early],
    ['a damaged disk', { 1: damaged }, 2, early],
    ['a hung disk', { 1: { ...well, behindForMillis: 2500 } }, 2, early],
    ['a slow disk', { 1: slow }, 2, early],
    ['marked', { 1: follower }, 2, early],
    ['drained', {}, 2, { ...early, drained: [1] }],
    ['the last transfer failed', { 1: full }, null, { mayTransfer: false }],
  ]);
  assert.is(stepsOf(plan(world([1, 2, 3], [4], { 1: full, 2: shorter, 3: shorter }))), '>2');
});

test('it hands over only to a voter that is fitter, and else leads on', () => {
  check([
    ['not to a full disk', { 1: full, 2: full }, 3],
    ['not to a silent voter', { 1: full, 2: full, 3: silent }, null],
    ['not to one that lags', { 1: full, 2: full, 3: { ...well, behindForMillis: 2500 } }, null],
    ['not to one that keeps crashing', { 1: full, 2: { ...well, crashesAgoMillis: [3, 2, 1] } }, 3],
    ['not to one that has not reported', { 1: damaged, 2: { ...well, report: null } }, 3],
    ['all are damaged', { 1: damaged, 2: damaged, 3: damaged }, null],
    ['all are slow', { 1: slow, 2: slow, 3: slow }, null],
    ['a damaged disk is better than a full one', { 1: full, 2: full, 3: damaged }, 3],
    ['a marked voter comes last', { 1: full, 2: follower }, 3],
    ['but is better than none', { 1: full, 2: follower, 3: dead }, 2],
  ]);
});

test('a starved leader hands over, unless the others are starved too', () => {
  const unwell = reporting({ localHealth: 4 });
  const starved = { localHealthGood: false, unwellForMillis: 10_000 };
  check([
    ['only the leader', {}, 2, starved],
    ['for a moment', {}, null, { ...starved, unwellForMillis: 9999 }],
    ['half of the others too', { 2: unwell }, null, starved],
    ['the others are busy', { 2: reporting({ loopDelayMillis: 64 }) }, null, starved],
  ]);
});

test('a leader without a link to a live voter hands over to one that has all links', () => {
  const unlinked = {
    ...reporting({ unlinkedVoters: 1, unlinked: [3] }),
    unlinkedForMillis: 10_000,
  };
  const cutOff = { ...silent, silentForMillis: 10_000 };
  check([
    ['another has it', { 1: unlinked, 3: cutOff }, 2],
    ['the leader has it too', { 3: cutOff }, null],
    ['for a moment', { 1: { ...unlinked, unlinkedForMillis: 9999 }, 3: cutOff }, null],
    ['no other has it', { 1: unlinked, 2: unlinked, 3: cutOff }, null],
    ['the voter is dead', { 1: { ...unlinked, unlinkedForMillis: 0 }, 3: dead }, null],
    [
      'it does not return to one that lacks a link',
      { 2: reporting({ unlinkedVoters: 1, unlinked: [3] }) },
      null,
      prefers({ leaderServers: ['s2'] }),
    ],
  ]);
});

test('the leadership does not go to a voter that a standby will replace when it is stable', () => {
  const [a, b, c] = [reporting({ zone: 'a' }), reporting({ zone: 'b' }), reporting({ zone: 'c' })];
  const views = { 1: c, 2: b, 3: a, 4: { ...a, healthyForMillis: 4999 } };
  const targetWith = (leaderServers: readonly string[]) => {
    const policy = prefers({ votersWanted: 3, leaderZones: ['a'], leaderServers });
    const made = plan(world([1, 2, 3], [4], views, policy));
    return made.kind === 'transfer' ? made.to : null;
  };
  assert.equal([targetWith([]), targetWith(['s4'])], [3, null]);
});

test('a leader gives up its vote without a transfer only if no other voter may lead', () => {
  const [a, b, c] = [reporting({ zone: 'a' }), reporting({ zone: 'b' }), reporting({ zone: 'c' })];
  const marked = (zone: string, view = well) => reporting({ zone, role: 'follower' }, view);
  const policy = prefers({ votersWanted: 3, leaderServers: ['s4'] });
  const planWith = (views: Views) =>
    plan(world([1, 2, 3], [4], { 1: a, 2: marked('b'), 3: marked('c'), 4: a, ...views }, policy));
  assert.equal(planWith({}), {
    kind: 'change',
    changes: [
      { op: 'demote', id: 1 },
      { op: 'promote', id: 4 },
    ],
    reason: 's4 replaces s1, so that a preferred leader votes',
  });
  assert.is(stepsOf(planWith({ 2: b })), '>2');
  assert.is(stepsOf(planWith({ 3: c })), '>3');
  const busy = (zone: string) => reporting({ zone, localHealth: 4 });
  assert.is(planWith({ 2: busy('b') }).kind, 'rest', 'a voter may lead later');
  assert.is(planWith({ 4: busy('a') }).kind, 'rest', 'the standby is not fit to lead');
});

test('the leadership returns to the preferred place once that is stable', () => {
  const zones = {
    1: reporting({ zone: 'a' }),
    2: reporting({ zone: 'b' }),
    3: reporting({ zone: 'c' }),
  };
  const young = { ...zones[3], healthyForMillis: 4999 };
  const cFirst = prefers({ leaderZones: ['c', 'b'] });
  check([
    ['a zone', zones, 3, cFirst],
    ['the second zone meanwhile', { ...zones, 3: young }, 2, cFirst],
    [
      'a server comes before a zone',
      zones,
      2,
      prefers({ leaderZones: ['c'], leaderServers: ['s2'] }),
    ],
    ['not yet', { ...zones, 3: young }, null, prefers({ leaderZones: ['c'] })],
    ['it is there', zones, null, prefers({ leaderZones: ['a', 'c'] })],
    ['not to a slow disk', { 2: slow }, null, prefers({ leaderServers: ['s2'] })],
  ]);
});

test('without a policy it moves only to a voter that would commit clearly faster', () => {
  const at = (...times: readonly number[]): Views =>
    Object.fromEntries(times.map((majorityMillis, n) => [n + 1, reporting({ majorityMillis })]));
  check([
    ['the fastest', at(80, 40, 5), 3],
    ['a measured one first', { 1: full, 3: reporting({ majorityMillis: 80 }) }, 3],
    ['a third faster', at(60, 40, 60), 2],
    ['a little faster', at(60, 41, 41), null],
    ['a few milliseconds', at(9, 0, 0), null],
    ['not measured yet', { 1: reporting({ majorityMillis: 80 }) }, null],
    ['the policy comes first', at(80, 5, 5), null, prefers({ leaderServers: ['s1'] })],
  ]);
  const made = plan(world([1, 2, 3], [], at(80, 40, 5)));
  const reason = 's1 hands the leadership to s3: it reaches a majority in 5 ms instead of 80 ms';
  assert.equal(made, { kind: 'transfer', to: 3, reason });
});

test('whatever the voters report, the leadership comes to rest', async () => {
  const report = fc.record({
    role: fc.constantFrom('any', 'any', 'any', 'follower'),
    disk: fc.constantFrom('well', 'well', 'well', 'slow', 'failed', 'full'),
    writeMillis: fc.constantFrom(0, 30, 120, 900),
    localHealth: fc.constantFrom(0, 0, 0, 5),
    majorityMillis: fc.constantFrom(0, 8, 30, 45, 100),
    zone: fc.constantFrom('a', 'b', 'c'),
  });
  let moves = 0;
  const reports = fc.array(report, { minLength: 3, maxLength: 3 });
  await fc.assert(
    fc.property(reports, fc.subarray(['a', 'b']), (all, leaderZones) => {
      const views = Object.fromEntries(all.map((one, at) => [at + 1, reporting(one)]));
      const base = world([1, 2, 3], [], views, prefers({ leaderZones }));
      const ledBy = (leader: number): PlannerInput => {
        return { ...base, leader, unwellForMillis: all[leader - 1]?.localHealth ? 20_000 : 0 };
      };
      const leaders = [1];
      for (let made = plan(ledBy(1)); made.kind === 'transfer'; made = plan(ledBy(made.to))) {
        assert.not.ok(leaders.includes(made.to), `${leaders} and again: ${made.reason}`);
        leaders.push(made.to);
        moves++;
      }
    }),
    { numRuns: 3000 },
  );
  assert.ok(moves > 500, `only ${moves} moves`);
});

test.run();
