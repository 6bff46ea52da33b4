/**
 * Mutants of the healing that the simulator kills: one or more for each property that it checks in
 * worlds with zones.
 */

import type { Mutant } from './mutant.js';

const placement = 'src/membership/planner/placement.ts';
const health = 'src/membership/planner/member-health.ts';
const leadership = 'src/membership/planner/leadership.ts';
const draining = 'src/membership/planner/draining.ts';
const file = 'sim/scenarios/zone-worlds.test.ts';

const mutants: readonly Omit<Mutant, 'traps'>[] = [
  {
    name: 'world-without-zone-goal',
    file: placement,
    from: '[Math.min(zones, 1), hosts, servers]',
    to: '[0, hosts, servers]',
    killer: { file, test: 'survive a zone' },
    why: 'one zone has most of the votes, and its loss stops the cluster',
  },
  {
    name: 'world-without-host-goal',
    file: placement,
    from: '[Math.min(zones, 1), hosts, servers]',
    to: '[Math.min(zones, 1), 0, servers]',
    killer: { file, test: 'survive a host' },
    why: 'one machine has most of the votes, and its loss stops the cluster',
  },
  {
    name: 'world-where-hung-disks-vote',
    file: health,
    from: 'if (view.behindForMillis >= policy.deadAfterMillis) {',
    to: "if (view.behindForMillis >= policy.deadAfterMillis && view.report?.disk === 'full') {",
    killer: { file, test: 'whose disk hangs' },
    why: 'a voter that stores nothing keeps its vote, and the next failure stops the cluster',
  },
  {
    name: 'world-where-full-disks-vote',
    file: health,
    from: "? 'full' : 'behind'",
    to: "? null : 'behind'",
    killer: { file, test: 'whose disk is full' },
    why: 'a healthy standby waits for ever beside a voter with a full disk',
  },
  {
    name: 'world-where-crash-loops-vote',
    file: health,
    from: "? 'crashing' : null",
    to: '? null : null',
    killer: { file, test: 'keeps crashing' },
    why: 'a voter that is never away for long keeps its vote',
  },
  {
    name: 'world-where-replicas-vote',
    file: health,
    from: "report?.role === 'replica'",
    to: 'report === undefined',
    killer: { file, test: 'read replicas get no vote' },
    why: 'a distant read replica slows every write',
  },
  {
    name: 'world-where-drained-members-vote',
    file: health,
    from: 'member.id === id && member.drained === true',
    to: 'member.id === id && member.drained === true && configuration.voters.includes(id)',
    killer: { file, test: 'gives its vote to a standby' },
    why: 'a server gets a vote while the operator stops it',
  },
  {
    name: 'world-where-drains-ignore-each-other',
    file: draining,
    from: 'others.filter((id) => isDrained(input, id))',
    to: 'others.filter(() => false)',
    killer: { file, test: 'never stop a majority' },
    why: 'two operators each stop one of three voters',
  },
  {
    name: 'world-without-leader-preference',
    file: leadership,
    from: "rank < 0 ? 'the policy prefers it' : null",
    to: 'null',
    killer: { file, test: 'to the preferred zone' },
    why: 'the leader stays far from the clients',
  },
  {
    name: 'leadership-to-a-voter-that-leaves',
    file: leadership,
    from: ' && keepsVote(input, id)',
    to: '',
    killer: { file: 'membership/leadership.test.ts', test: 'the leadership does not go to' },
    why: 'the leadership goes round in a circle, and the standby is never found stable',
  },
  {
    name: 'world-where-marked-servers-lead',
    file: leadership,
    from: "(reportOf(input, id)?.role ?? 'any') !== 'any'",
    to: 'false',
    killer: { file, test: 'marked not to lead' },
    why: 'the small third site leads',
  },
  {
    name: 'world-where-the-leader-keeps-its-vote',
    file: 'src/membership/planner/voters.ts',
    from: 'steps.length === 0 && mayOnlyStandbyLead(input, best)',
    to: 'false',
    killer: { file, test: 'the only voter that may lead' },
    why: 'a preferred server never leads again after a standby has replaced it',
  },
  {
    name: 'world-where-slow-disks-lead',
    file: leadership,
    from: "['has a slow disk', isSlow],",
    to: '',
    killer: { file, test: 'with a slow disk' },
    why: 'the server with the slowest disk stays the leader',
  },
  {
    name: 'world-where-starved-servers-lead',
    file: leadership,
    from: "['has a starved CPU or bad links', isOverloaded],",
    to: '',
    killer: { file, test: 'with a starved CPU' },
    why: 'every request waits for a leader that does not run on time',
  },
  {
    name: 'world-where-the-leader-keeps-moving',
    file: leadership,
    from: 'own - other < Math.max(savedMillisMin, own * savedShareMin)',
    to: 'own < other',
    killer: { file, test: 'a distant leader moves once' },
    why: 'the leadership moves back and forth between equal voters',
  },
];

/** The mutants of this file. */
export const healingSimMutants: readonly Mutant[] = mutants.map((one) => ({ ...one, traps: [] }));
