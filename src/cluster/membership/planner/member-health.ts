/**
 * Decides which members are ready, unhealthy or dead, and whether the leader may act on it.
 *
 * Invariant: one witness alone never makes a member dead. Gossip and the leader's own Raft contact
 * must agree for the whole time, so the shorter of their two durations counts. While gossip has no
 * information about a member, the leader is the only witness, and its duration counts half: the
 * wait is twice as long. Otherwise one broken link would count as a death.
 * Source: docs/adr/0009 and 0010.
 */

import { formatDuration } from '../../../base/text/units.js';
import type { Problem } from '../../../proto/client/problems.js';
import type { MemberId, MemberInfo } from '../../../raft/types.js';
import { type MemberView, nameOf, type PlannerInput } from './plan.js';
import type { Location } from './tolerance.js';

/** A member keeps crashing if it did so this often within this many times `dead-after`. By default
 * that is a minute. An upgrade or a single retry of it stays below. */
const crashLoop = { crashes: 3, deadAfters: 6 } as const;

/** Failures are remembered for this many times `dead-after`: by default ten minutes. */
const failureMemory = 60;

/** The wait of a member that keeps failing doubles at most this often: to 160 s by default. */
const doublingsMax = 5;

/** A member lags if it has been behind for this share of `dead-after`. */
const lagShare = 1 / 4;

/** A slow disk counts if it takes this many times as long as those of the other members. */
const slowFactor = 4;

/** A member that is silent for this long no longer holds its name, milliseconds. A server that was
 * just admitted has created its log and answers by then. */
const namesakeSilenceMillis = 3000;

/** Whether a learner may vote, has caught up, and has been healthy for long enough. */
export function isReady(input: PlannerInput, id: MemberId): boolean {
  return isEligible(input, id) && isStable(input, id);
}

/** Whether a learner only needs a short time to be ready. */
export function isCatchingUp(input: PlannerInput, id: MemberId): boolean {
  if (!isEligible(input, id) || isStable(input, id)) return false;
  const left = waitMillisOf(input, id) - (input.members.get(id)?.healthyForMillis ?? 0);
  return left <= input.policy.stabilisationMillis;
}

/** Whether a learner only has to be stable. Without its report, it could be a read replica. */
export function isEligible(input: PlannerInput, id: MemberId): boolean {
  if (input.members.get(id)?.report == null || isReplica(input, id)) return false;
  return !isDrained(input, id) && hasCaughtUp(input, id) && problemOf(input, id) === null;
}

/** Whether a member has been healthy for long enough to get a vote or the leadership. */
export function isStable(input: PlannerInput, id: MemberId): boolean {
  return (input.members.get(id)?.healthyForMillis ?? 0) >= waitMillisOf(input, id);
}

/** How long that takes: the stabilisation time, doubled for each recent failure but the first. */
export function waitMillisOf({ members, policy }: PlannerInput, id: MemberId): number {
  const { crashesAgoMillis = [], failuresAgoMillis = [] } = members.get(id) ?? {};
  const since = failureMemory * policy.deadAfterMillis;
  const failures = Math.max(within(crashesAgoMillis, since), within(failuresAgoMillis, since), 1);
  return policy.stabilisationMillis * 2 ** Math.min(failures - 1, doublingsMax);
}

function within(agoMillis: readonly number[], millis: number): number {
  return agoMillis.filter((ago) => ago < millis).length;
}

/** Healthy by both witnesses, its own admission on disk, and close to the end of the log. */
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

/** Whether a member does not keep up now. If that lasts, it is a problem. */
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

/** Gossip counts a crash at the next start, which may take long. Until then, the death counts. */
function crashesWithin(view: MemberView, millis: number): number {
  const isDown = !view.alive && view.update === 'dead';
  const isCounted = view.crashesAgoMillis.some((ago) => ago <= view.deadForMillis);
  return within(view.crashesAgoMillis, millis) + Number(isDown && !isCounted);
}

/** The problem of a member with its evidence, as the rest of a sentence about it; null: none. */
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

/** Whether a member reports a slow disk, and those of most others are much faster. */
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

/** Where a member runs. If it has not reported a host, it counts as having its own. */
export function locationOf(input: PlannerInput, id: MemberId): Location {
  const report = input.members.get(id)?.report;
  return { zone: report?.zone ?? null, host: report?.host ?? `member ${id}` };
}

/** Whether it answers the leader now. Quorums count only this. */
export function isUp(input: PlannerInput, id: MemberId): boolean {
  return id === input.leader || input.members.get(id)?.alive === true;
}

/** For how long a member has been dead by every witness, milliseconds; 0: it is not. */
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

/** The same for a member that is dead or stores nothing. */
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

/** Whether a newer member with the same name answers: it takes the place of `id`. */
export function hasSuccessor(input: PlannerInput, id: MemberId): boolean {
  const { members } = input.configuration;
  const name = members.find((member) => member.id === id)?.name;
  return members.some((other) => other.id > id && other.name === name && isUp(input, other.id));
}

/**
 * Whether a server that asks to join may have its name. After the loss of a disk or a repair it
 * may: the member of that name is gone. `unknown`: that member has not answered yet, but may. It
 * was just admitted, or this leader is new.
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

/** Names that a new member shares with one that answers again, after a partition or a restart: an
 * operator must rename one of them. */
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
 * Why no member may be treated as dead now; null: members may. If half of the voters look dead, the
 * cause is a partition, or the leader itself is cut off or paused. Its observations of others are
 * worthless then.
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

/** One witness is enough to look dead. */
function looksDead(input: PlannerInput, id: MemberId): boolean {
  const view = input.members.get(id);
  if (id === input.leader || view === undefined) return false;
  return !view.alive || saysGone(view);
}

function saysGone({ update }: MemberView): boolean {
  return update === 'dead' || update === 'left';
}

/** One line on the symptoms of a member that is not healthy; null when it is. */
export function symptomsOf(input: PlannerInput, id: MemberId): string | null {
  const view = input.members.get(id);
  if (view === undefined) return null;
  const name = nameOf(input.configuration, id);
  if (isDead(input, id)) return `${name} is dead: ${witnesses(view)}`;
  const problem = problemText(input, id);
  if (problem !== null) return `${name} ${problem}`;
  if (view.alive && !saysGone(view) && view.update !== 'suspect') return null;
  return `${name} is not declared dead yet: ${witnesses(view)}`;
}

/** For how long a member has been dead, and who says so. */
export function deathText(input: PlannerInput, id: MemberId): string {
  const view = input.members.get(id);
  return view === undefined ? '' : `for ${seconds(deadForMillis(input, id))} (${witnesses(view)})`;
}

/** What each witness reports, as evidence. */
export function witnesses(view: MemberView): string {
  const contact = view.alive ? 'answers the leader' : `silent for ${seconds(view.silentForMillis)}`;
  if (view.update === 'unknown') return `${contact}, and gossip has no information about it`;
  const since = saysGone(view) ? ` for ${seconds(view.deadForMillis)}` : '';
  return `${contact}, and gossip says ${view.update}${since}`;
}

function seconds(millis: number): string {
  return formatDuration(Math.round(millis / 1000) * 1000).replace(/^0ms$/, 'under a second');
}
