/**
 * Decides what each member wishes, which members are ready, unhealthy or dead, and whether the
 * leader may act on these verdicts.
 *
 * Invariant: one witness alone never makes a member dead. The two witnesses, gossip and the
 * leader's own Raft contact, must agree for the whole time, so the shorter of their two durations
 * counts. While gossip has no information about a member, the leader is the only witness, and its
 * duration counts half: the wait is twice as long. Otherwise one broken link would count as a
 * death.
 * Source: docs/adr/0009 and 0010.
 */

import { formatDuration } from '../../../base/text/units.ts';
import type { MemberId, MemberInfo } from '../../../raft/types.ts';
import type { Problem } from '../../../wire/status/problems.ts';
import { type MemberView, nameOf, type PlannerInput } from './plan.ts';
import type { Location } from './tolerance.ts';

/** A member is in a crash loop if it has crashed `crashes` times within `deadAfters` times the
 * policy's `dead-after`, by default a minute. An upgrade, even with one retry, stays below this. */
const crashLoop = { crashes: 3, deadAfters: 6 } as const;

/** A member's failures are remembered for this many times the policy's `dead-after`: by default ten
 * minutes. */
const failureMemory = 60;

/** The time for which a member must be healthy before it gets a vote doubles with its failures, at
 * most this often: to 160 s by default. */
const doublingsMax = 5;

/** A member lags if it has been behind for this share of the policy's `dead-after`. */
const lagShare = 1 / 4;

/** A disk counts as slow only if its writes take this many times as long as those of other
 * members. */
const slowFactor = 4;

/** Once a member has been silent for this long, a joining server may take its name, milliseconds. A
 * server that was just admitted has created its log and answers by then. */
const namesakeSilenceMillis = 3000;

/** How long a wish waits for a member that is about to answer or catch up, milliseconds. A new
 * leader, or a learner that was just admitted, needs a few round trips, or a second under load. */
export const patienceMillis = 2000;

/** What a member wishes for itself. A stop and a drain are wishes to have no vote. A removal, and a
 * stop for good, are wishes to leave. */
export function wishOf(input: PlannerInput, id: MemberId): 'stay' | 'noVote' | 'leave' {
  const leaves = input.members.get(id)?.report?.phase === 'leaving';
  if (leaves || input.removals.some(({ member }) => member === id)) return 'leave';
  return isDrained(input, id) || isStopping(input, id) ? 'noVote' : 'stay';
}

/** Whether a voter wishes to lose its vote. Once a member that stays is dead, the rules for the
 * dead take over. */
export function hasWishes(input: PlannerInput): boolean {
  return input.configuration.voters.some((id) => {
    const wish = wishOf(input, id);
    return wish === 'leave' || (wish === 'noVote' && !isDead(input, id));
  });
}

/** Whether a member's disk is expected to come back after a stop. */
export function isLasting(input: PlannerInput, id: MemberId): boolean {
  return input.members.get(id)?.report?.leavesOnStop !== true && wishOf(input, id) !== 'leave';
}

/** Whether a learner may vote, has caught up, and has been healthy for long enough. */
export function isReady(input: PlannerInput, id: MemberId): boolean {
  return isEligible(input, id) && isStable(input, id);
}

/** Whether a former voter or standby that is not ready still has the role of a standby: it is not
 * known to be down yet, or has shown no fault to a leader that has not watched it for long. */
export function staysStandby(input: PlannerInput, id: MemberId, leadingForMillis: number): boolean {
  const view = input.members.get(id);
  if (view === undefined || isDrained(input, id) || deadForMillis(input, id) > 0) return false;
  if (!view.alive || isStopping(input, id) || leadingForMillis < patienceMillis) return true;
  return isEligible(input, id) && view.healthyForMillis + patienceMillis >= leadingForMillis;
}

/** Whether a learner makes progress towards the end of the log, and could vote there. */
export function isCatchingUp(input: PlannerInput, id: MemberId): boolean {
  const view = unreadyViewOf(input, id);
  const isMoving = view?.alive === true && view.stalledForMillis < input.policy.deadAfterMillis;
  return isMoving && !isNearEnd(input, id);
}

/** One of these members that is not in service, but probably will be within `patienceMillis`. */
export function whoIsAwaited(
  input: PlannerInput,
  among: Iterable<MemberId> = input.members.keys(),
): MemberId | undefined {
  return [...among].find((id) => {
    const view = unreadyViewOf(input, id);
    if (view === undefined || problemOf(input, id) !== null) return false;
    if (view.alive) return Math.max(view.healthyForMillis, view.behindForMillis) < patienceMillis;
    // A member without a record may have stopped before this leader joined.
    return view.report !== null && view.silentForMillis < patienceMillis;
  });
}

/** The view of a member that cannot be given a vote yet, although nothing lasting prevents that. */
function unreadyViewOf(input: PlannerInput, id: MemberId): MemberView | undefined {
  const view = input.members.get(id);
  if (view === undefined || saysGone(view) || view.report?.disk === 'full') return undefined;
  const isUnready = wishOf(input, id) === 'stay' && !isReplica(input, id) && !isEligible(input, id);
  return isUnready ? view : undefined;
}

/** Whether a learner meets all conditions for a vote, apart from having been healthy for long
 * enough. Its gossip record must have arrived, because the learner could be a read replica. */
export function isEligible(input: PlannerInput, id: MemberId): boolean {
  if (input.members.get(id)?.report == null || isReplica(input, id)) return false;
  return isInService(input, id);
}

/** Whether a majority may count on a member: it wishes to stay, is healthy, and has caught
 * up. */
export function isInService(input: PlannerInput, id: MemberId): boolean {
  if (wishOf(input, id) !== 'stay') return false;
  return hasCaughtUp(input, id) && problemOf(input, id) === null;
}

/** Whether a member has been healthy for long enough to get a vote or the leadership. */
export function isStable(input: PlannerInput, id: MemberId): boolean {
  return (input.members.get(id)?.healthyForMillis ?? 0) >= waitMillisOf(input, id);
}

/** How long a member must be healthy before it gets a vote or the leadership, milliseconds: the
 * stabilisation time, doubled for each recent failure but the first. */
export function waitMillisOf({ members, policy }: PlannerInput, id: MemberId): number {
  const { crashesAgoMillis = [], failuresAgoMillis = [] } = members.get(id) ?? {};
  const since = failureMemory * policy.deadAfterMillis;
  const failures = Math.max(within(crashesAgoMillis, since), within(failuresAgoMillis, since), 1);
  return policy.stabilisationMillis * 2 ** Math.min(failures - 1, doublingsMax);
}

function within(agoMillis: readonly number[], millis: number): number {
  return agoMillis.filter((ago) => ago < millis).length;
}

/** Whether a member is alive for both the leader and gossip, does not lag, has its own admission on
 * disk, and is close to the end of the log. */
export function hasCaughtUp(input: PlannerInput, id: MemberId): boolean {
  const view = input.members.get(id);
  if (view === undefined || !view.alive || saysGone(view) || isLagging(input, id)) return false;
  return id === input.leader || isNearEnd(input, id);
}

/** Whether a member has its own admission on disk, and is close to the end of the log. */
export function isNearEnd(input: PlannerInput, id: MemberId): boolean {
  const view = input.members.get(id);
  if (view === undefined) return false;
  return view.matchIndex >= id && input.lastIndex - view.matchIndex <= input.policy.lagEntriesMax;
}

/** Whether a member does not keep up with the log now. If the lag lasts, `problemOf` reports it. */
export function isLagging({ members, policy }: PlannerInput, id: MemberId): boolean {
  const view = members.get(id);
  if (view === undefined) return false;
  return view.report?.disk === 'full' || view.behindForMillis >= lagShare * policy.deadAfterMillis;
}

/** Why a member cannot be counted on although it is not dead; null: it can. */
export function problemOf({ members, policy }: PlannerInput, id: MemberId): Problem | null {
  const view = members.get(id);
  if (view === undefined) return null;
  if (view.behindForMillis >= policy.deadAfterMillis) {
    return view.report?.disk === 'full' ? 'full' : 'behind';
  }
  const crashes = crashesWithin(view, crashLoop.deadAfters * policy.deadAfterMillis);
  return crashes >= crashLoop.crashes ? 'crashing' : null;
}

/** How often a member has crashed in the last `millis`. Gossip counts a crash only at the member's
 * next start, which may take long. Until then, the member's death counts as a crash. */
function crashesWithin(view: MemberView, millis: number): number {
  const isDown = !view.alive && view.update === 'dead';
  const isCounted = view.crashesAgoMillis.some((ago) => ago <= view.deadForMillis);
  return within(view.crashesAgoMillis, millis) + Number(isDown && !isCounted);
}

/** The problem of a member with its evidence, as a phrase that follows its name; null: no
 * problem. */
export function problemText(input: PlannerInput, id: MemberId): string | null {
  const view = input.members.get(id);
  const problem = problemOf(input, id);
  if (view === undefined || problem === null) return null;
  if (problem === 'crashing') {
    const millis = crashLoop.deadAfters * input.policy.deadAfterMillis;
    return `has crashed ${crashesWithin(view, millis)} times within ${seconds(millis)}`;
  }
  const behind = seconds(view.behindForMillis);
  if (problem === 'full') return `has had a full disk for ${behind}`;
  return `has not stored a committed entry for ${behind} (its log ends at ${view.matchIndex})`;
}

/** Whether a member reports a slow disk, and the disks of at least half of the others are much
 * faster. */
export function isSlow(input: PlannerInput, id: MemberId): boolean {
  const own = input.members.get(id)?.report;
  if (own?.disk !== 'slow') return false;
  const others = [...input.members]
    .filter(([other]) => other !== id && isUp(input, other) && !isReplica(input, other))
    .map(([, { report }]) => report?.writeMillis ?? 0);
  const faster = others.filter((millis) => millis * slowFactor <= own.writeMillis);
  return faster.length > 0 && faster.length * 2 >= others.length;
}

/** Whether a member was started as a read replica. */
export function isReplica(input: PlannerInput, id: MemberId): boolean {
  return input.members.get(id)?.report?.role === 'replica';
}

/** Whether an operator has drained a member. */
export function isDrained({ configuration }: PlannerInput, id: MemberId): boolean {
  return configuration.members.some((member) => member.id === id && member.drained === true);
}

/** Whether a member has begun to stop in order, and has not started again. */
export function isStopping(input: PlannerInput, id: MemberId): boolean {
  return (input.members.get(id)?.report?.phase ?? 'running') !== 'running';
}

/** The zone, the host and the links of a member. A member that has reported no host counts as
 * alone on its host. */
export function locationOf(input: PlannerInput, id: MemberId): Location {
  const { zone, host, unlinked } = input.members.get(id)?.report ?? {};
  return { id, zone: zone ?? null, host: host ?? `member ${id}`, unlinked: unlinked ?? [] };
}

/**
 * The members to which a member has had no link for so long that votes may move for it. Only voters
 * link to all members. So two learners that each lack a link to a voter count as unlinked, or
 * the votes would go round and round among servers behind NATs.
 */
export function missingLinksOf(input: PlannerInput, id: MemberId): readonly MemberId[] {
  const { voters } = input.configuration;
  const reportOf = (voter: MemberId): readonly MemberId[] => {
    const { unlinkedForMillis = 0, report } = input.members.get(voter) ?? {};
    return unlinkedForMillis >= input.policy.deadAfterMillis ? (report?.unlinked ?? []) : [];
  };
  const missedBy = voters.filter((voter) => reportOf(voter).includes(id));
  if (voters.includes(id)) return [...missedBy, ...reportOf(id)];
  const missed = missedBy.length === 0 ? [] : voters.flatMap(reportOf);
  return [...missedBy, ...missed.filter((other) => other !== id && !voters.includes(other))];
}

/** Whether a member answers the leader now. Quorums are counted by this alone, without gossip. */
export function isUp(input: PlannerInput, id: MemberId): boolean {
  return id === input.leader || input.members.get(id)?.alive === true;
}

/**
 * For how long both gossip and the leader's Raft contact have found a member dead, milliseconds; 0:
 * the member is not dead. While gossip knows nothing of the member, half of its silence counts.
 */
export function deadForMillis(input: PlannerInput, id: MemberId): number {
  const view = input.members.get(id);
  if (id === input.leader || view === undefined || view.alive) return 0;
  if (view.update === 'unknown') return view.silentForMillis / 2;
  return saysGone(view) ? Math.min(view.silentForMillis, view.deadForMillis) : 0;
}

/** Whether a member has been dead for long enough to be replaced. */
export function isDead(input: PlannerInput, id: MemberId): boolean {
  return deadForMillis(input, id) >= input.policy.deadAfterMillis;
}

/** Whether a member has been dead for so long that the cluster no longer waits for it. */
export function isLongDead(input: PlannerInput, id: MemberId): boolean {
  const { deadAfterMillis, shrinkAfterMillis } = input.policy;
  return deadForMillis(input, id) >= Math.max(deadAfterMillis, shrinkAfterMillis);
}

/** Whether a member has been dead, or has stored no entries, for so long that the cluster no longer
 * waits for it. */
export function isLongFailed(input: PlannerInput, id: MemberId): boolean {
  const behindForMillis = input.members.get(id)?.behindForMillis ?? 0;
  return isLongDead(input, id) || behindForMillis >= input.policy.shrinkAfterMillis;
}

/** Whether `younger` was admitted after `id`, under the same name. */
export function isNamesake(input: PlannerInput, id: MemberId, younger: MemberId): boolean {
  const name = (of: MemberId): string | undefined =>
    input.configuration.members.find((member) => member.id === of)?.name;
  return younger > id && name(id) === name(younger);
}

/** Whether a newer member with the same name answers the leader. Such a member replaces member
 * `id`. */
export function hasSuccessor(input: PlannerInput, id: MemberId): boolean {
  const { members } = input.configuration;
  return members.some((other) => isNamesake(input, id, other.id) && isUp(input, other.id));
}

/**
 * Whether a server that asks to join may have its name. `free`: no member has the name, or that
 * member is gone, as after the loss of a disk or a repair. `unknown`: the member with the name has
 * not answered yet but still may, because it was just admitted, or this leader is new.
 */
export function nameStatus(
  input: PlannerInput,
  { name, peerId }: Pick<MemberInfo, 'name' | 'peerId'>,
): 'free' | 'taken' | 'unknown' {
  const namesakes = input.configuration.members
    .filter((member) => member.name === name && member.peerId !== peerId)
    .map(({ id }) => ({ id, view: input.members.get(id) }));
  if (namesakes.some(({ id }) => !looksDead(input, id))) return 'taken';
  const mayAnswer = namesakes.some(({ view }) => {
    return view !== undefined && !saysGone(view) && view.silentForMillis < namesakeSilenceMillis;
  });
  return mayAnswer ? 'unknown' : 'free';
}

/** A warning for each name that a new member shares with an older member that answers again, after
 * a partition or a restart. An operator must rename one of the two. */
export function sharedNames(input: PlannerInput): readonly string[] {
  const lines: string[] = [];
  const lastOfName = new Map<string, MemberId>();
  for (const { id, name } of input.configuration.members) {
    const elder = lastOfName.get(name);
    lastOfName.set(name, id);
    if (elder === undefined || !isUp(input, elder) || looksDead(input, elder)) continue;
    lines.push(`members ${elder} and ${id} are both named ${name}: give them different names`);
  }
  return lines;
}

/**
 * Why no member may be treated as dead now; null: failure detection works. If half of the voters
 * look dead, the cause is a partition, or the leader itself is cut off or paused. The leader's
 * observations of others are worthless then.
 */
export function whyPaused(input: PlannerInput): string | null {
  const { voters } = input.configuration;
  const looking = voters.filter((id) => looksDead(input, id)).length;
  if (looking * 2 >= voters.length) {
    return (
      `failure detection paused: ${looking} of ${voters.length} voters are unreachable, so ` +
      'the network may be at fault'
    );
  }
  return input.localHealthGood
    ? null
    : 'failure detection paused: the leader itself is not healthy';
}

/** Whether a member is silent towards the leader, or gone according to gossip. Unlike for `isDead`,
 * either is enough. */
function looksDead(input: PlannerInput, id: MemberId): boolean {
  const view = input.members.get(id);
  if (id === input.leader || view === undefined) return false;
  return !view.alive || saysGone(view);
}

/** Whether gossip has a member as dead, or as stopped in order. */
function saysGone({ update }: MemberView): boolean {
  return update === 'dead' || update === 'left';
}

/** One line on the symptoms of a member that is not healthy; null: the member is healthy. */
export function symptomsOf(input: PlannerInput, id: MemberId): string | null {
  const view = input.members.get(id);
  if (view === undefined) return null;
  const name = nameOf(input.configuration, id);
  if (isDead(input, id)) return `${name} is ${goneWord(input, id)}: ${witnesses(view)}`;
  const problem = problemText(input, id);
  if (problem !== null) return `${name} ${problem}`;
  if (view.alive && !saysGone(view) && view.update !== 'suspect') return null;
  const state = view.update === 'left' ? 'stopped' : 'not declared dead yet';
  return `${name} is ${state}: ${witnesses(view)}`;
}

/** What operators read for a member that the rules treat as dead. */
export function goneWord(input: PlannerInput, id: MemberId): 'stopped' | 'dead' {
  return input.members.get(id)?.update === 'left' ? 'stopped' : 'dead';
}

/** A phrase that says for how long a member has been dead, and what the leader and gossip
 * observe. */
export function deathText(input: PlannerInput, id: MemberId): string {
  const view = input.members.get(id);
  return view === undefined ? '' : `for ${seconds(deadForMillis(input, id))} (${witnesses(view)})`;
}

/** A phrase that says what the leader's Raft contact and gossip each report about a member. */
export function witnesses(view: MemberView): string {
  const contact = view.alive ? 'answers the leader' : `silent for ${seconds(view.silentForMillis)}`;
  if (view.update === 'unknown') return `${contact}, and gossip has no information about it`;
  const since = saysGone(view) ? ` for ${seconds(view.deadForMillis)}` : '';
  return `${contact}, and gossip says ${view.update.replace('left', 'stopped')}${since}`;
}

function seconds(millis: number): string {
  return formatDuration(Math.round(millis / 1000) * 1000).replace(/^0ms$/, 'under a second');
}
