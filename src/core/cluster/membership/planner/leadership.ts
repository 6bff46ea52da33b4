/**
 * Which voter should lead. A leader that is drained, stops or is unwell hands over at once. A
 * healthy leader hands over only to a stable voter that the operator prefers, or that would commit
 * clearly faster.
 *
 * Invariant: the leadership moves only to a voter that is strictly better by what both servers
 * report. So the leadership does not move back and forth, and stays if all voters have the same
 * trouble.
 * Source: Raft thesis 3.10; docs/adr/0010.
 */

import type { MemberId } from '../../../raft/types.ts';
import {
  isDrained,
  isLagging,
  isSlow,
  isStable,
  isStopping,
  isUp,
  missingLinksOf,
  problemOf,
} from './member-health.ts';
import { bestOf } from './placement.ts';
import { type MemberReport, nameOf, namesOf, type Plan, type PlannerInput, rest } from './plan.ts';

/** A voter is clearly faster if it saves this share of the leader's round trip to a majority, and
 * at least this many milliseconds. Smaller differences also come from load. */
const savedShareMin = 1 / 3;
const savedMillisMin = 10;

type Test = (input: PlannerInput, id: MemberId) => boolean;

/** The reasons why a server should not lead, the mildest first. Each text follows the server's name
 * in a sentence. */
const obstacles: readonly (readonly [string, Test])[] = [
  ['is marked not to lead', isMarked],
  ['has a starved CPU or bad links', isOverloaded],
  ['has a slow disk', isSlow],
  ['has a damaged disk', isDamaged],
  ['has links that stall', causesStalls],
  ['is drained', isDrained],
  ['does not store entries in time', isLagging],
  ['has a full disk', (input, id) => reportOf(input, id)?.disk === 'full'],
  ['is stopping', isStopping],
];

function reportOf(input: PlannerInput, id: MemberId) {
  return input.members.get(id)?.report ?? null;
}

/** The index in `obstacles` of a member's worst reason not to lead; -1: the member has none. */
function obstacleOf(input: PlannerInput, id: MemberId): number {
  return obstacles.findLastIndex(([, applies]) => applies(input, id));
}

/** Why a member should not lead, as a phrase that follows its name; null: it may lead. */
export function obstacleText(input: PlannerInput, id: MemberId): string | null {
  return obstacles[obstacleOf(input, id)]?.[0] ?? null;
}

/** Why a member should not lead, but only if the reason can last until an operator acts: the member
 * is marked not to lead, drained or damaged. Null otherwise. */
export function lastingObstacleOf(input: PlannerInput, id: MemberId): string | null {
  const isLasting = isMarked(input, id) || isDrained(input, id) || isDamaged(input, id);
  return isLasting ? obstacleText(input, id) : null;
}

function isMarked(input: PlannerInput, id: MemberId): boolean {
  return (reportOf(input, id)?.role ?? 'any') !== 'any';
}

function isDamaged(input: PlannerInput, id: MemberId): boolean {
  return reportOf(input, id)?.disk === 'failed';
}

/**
 * Whether a member may be the cause of a link that stalls. One link does not show which end is at
 * fault, so both count, and the leader hands over. If the next leader's link to the same member
 * stalls too, that member has more such links, and the leadership stays.
 */
function causesStalls({ members }: PlannerInput, id: MemberId): boolean {
  const stallsOf = (member: MemberId) => members.get(member)?.stallsWith ?? [];
  return stallsOf(id).some((other) => {
    const theirs = stallsOf(other);
    // The member's list may be older than that of the other end, which has recovered or gone.
    return theirs.includes(id) && theirs.length <= stallsOf(id).length;
  });
}

/**
 * Whether a member's local health (Lifeguard) is too bad to lead. For the leader this counts only
 * if it lasts, and most other voters are not even busy, because on overloaded machines the leader
 * is always a little worse off than the others.
 */
function isOverloaded(input: PlannerInput, id: MemberId): boolean {
  if (id !== input.leader) return (reportOf(input, id)?.localHealth ?? 0) > 0;
  const others = input.configuration.voters.filter((voter) => voter !== id && isUp(input, voter));
  const isLasting = input.unwellForMillis >= input.policy.deadAfterMillis;
  return isLasting && areMostAtEase(others.map((voter) => reportOf(input, voter)));
}

/** Whether more than half of these servers report that they are healthy, and not even busy. */
export function areMostAtEase(reports: readonly (MemberReport | null)[]): boolean {
  const atEase = reports.filter((one) => one?.localHealth === 0 && one.loopDelayMillis === 0);
  return atEase.length * 2 > reports.length;
}

/**
 * How much the operator wants a member to lead; lower is better. Servers that the policy names come
 * first, then servers in the policy's zones, then all others, and last the servers that are marked
 * not to lead or have a damaged disk. Damage can stay, and must not keep a preferred standby from
 * getting a vote.
 */
export function leadRankOf(input: PlannerInput, id: MemberId): number {
  const { leaderServers, leaderZones } = input.policy;
  const zone = reportOf(input, id)?.zone;
  const name = input.configuration.members.find((member) => member.id === id)?.name;
  const matches = [
    ...leaderServers.map((server) => server === name),
    ...leaderZones.map((preferred) => preferred === zone),
    true,
  ];
  return isMarked(input, id) || isDamaged(input, id) ? matches.length : matches.indexOf(true);
}

/** The other voters that could take over the leadership now. */
function successorsOf(input: PlannerInput): readonly MemberId[] {
  return input.configuration.voters.filter(
    (id) =>
      id !== input.leader &&
      isUp(input, id) &&
      reportOf(input, id) !== null &&
      !isLagging(input, id) &&
      problemOf(input, id) === null,
  );
}

/** The voter in `among` that is best suited to lead next; undefined: none of them could lead. */
export function successorOf(
  input: PlannerInput,
  among: readonly MemberId[] = input.configuration.voters,
): MemberId | undefined {
  return bestOf(
    successorsOf(input).filter((id) => among.includes(id)),
    (id) => [
      -obstacleOf(input, id),
      Number(isStable(input, id)),
      -leadRankOf(input, id),
      -Math.floor(
        (reportOf(input, id)?.majorityMillis ?? Number.POSITIVE_INFINITY) / savedMillisMin,
      ),
      input.members.get(id)?.matchIndex ?? 0,
    ],
  );
}

/** Plans a leadership transfer to the best voter in `among`, unless that voter is less fit to lead
 * than the leader. */
export function transferTo(input: PlannerInput, among: readonly MemberId[], why: string): Plan {
  const { configuration, leader } = input;
  const to = successorOf(input, among);
  if (to === undefined || obstacleOf(input, to) > obstacleOf(input, leader)) {
    return rest('no other voter is fit to take over the leadership');
  }
  if (!input.mayTransfer) return rest('the last transfer of the leadership failed');
  const [from, next] = [nameOf(configuration, leader), nameOf(configuration, to)];
  const reason = `${from} hands the leadership to ${next}: ${why}`;
  return { kind: 'transfer', to, reason, ...(causesStalls(input, leader) && { isForced: true }) };
}

/** Plans a leadership transfer if the leader should not lead and another voter is fitter. Null:
 * nothing speaks against the leader. */
export function handOver(input: PlannerInput): Plan | null {
  const obstacle = obstacleOf(input, input.leader);
  if (obstacle < 0) return null;
  const fitter = successorsOf(input).filter((id) => obstacleOf(input, id) < obstacle);
  const leader = nameOf(input.configuration, input.leader);
  return transferTo(input, fitter, `${leader} ${obstacleText(input, input.leader)}`);
}

/**
 * Plans to move the leadership to a stable voter that is better placed. Null: there is no such
 * voter.
 * @param keepsVote whether a voter keeps its vote once the present standbys are stable. A new
 * leader that is to lose its vote would hand over again. Each leader watches a standby anew, so the
 * transfers could go on for ever.
 */
export function placeLeader(input: PlannerInput, keepsVote: Test): Plan | null {
  const fit = successorsOf(input).filter((id) => obstacleOf(input, id) < 0 && isStable(input, id));
  const better = fit.filter((id) => advantageOf(input, id) !== null && keepsVote(input, id));
  const to = successorOf(input, better);
  return to === undefined ? null : transferTo(input, [to], advantageOf(input, to) as string);
}

/** Why this voter would be a better leader than the present leader; null: it would not. */
function advantageOf(input: PlannerInput, id: MemberId): string | null {
  const { configuration, leader } = input;
  const report = reportOf(input, id);
  const unlinked = report?.unlinkedVoters ?? 0;
  const silent = configuration.voters.filter((voter) => !isUp(input, voter));
  const cutOff = silent.filter((voter) => missingLinksOf(input, leader).includes(voter));
  if (cutOff.length > 0 && unlinked < (reportOf(input, leader)?.unlinkedVoters ?? 0)) {
    return `the leader has no link to ${namesOf(configuration, cutOff)}, but others have`;
  }
  if (unlinked > silent.length) return null;
  const rank = leadRankOf(input, id) - leadRankOf(input, leader);
  if (rank !== 0) return rank < 0 ? 'the policy prefers it' : null;
  const [own, other] = [reportOf(input, leader)?.majorityMillis, report?.majorityMillis];
  if (own === undefined || other === undefined) return null;
  if (own - other < Math.max(savedMillisMin, own * savedShareMin)) return null;
  return `it reaches a majority in ${other} ms instead of ${own} ms`;
}
