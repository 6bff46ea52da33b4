/**
 * Decides which members are ready or dead, for how long, and whether the leader may act on it.
 *
 * Invariant: one witness alone never makes a member dead. Gossip and the leader's own Raft contact
 * must agree for the whole time, so the shorter of their two durations counts. While gossip has no
 * information about a member, the leader is the only witness, and its duration counts half: the
 * wait is twice as long. Otherwise one broken link would count as a death.
 * Source: docs/adr/0014.
 */

import { formatDuration } from '../../base/units.js';
import type { MemberId } from '../../raft/types.js';
import { type MemberView, nameOf, type PlannerInput } from './plan.js';

/** Whether a learner has caught up and been healthy for long enough to vote. */
export function isReady(input: PlannerInput, id: MemberId): boolean {
  const view = input.members.get(id);
  return (
    view !== undefined &&
    hasCaughtUp(input, id, view) &&
    view.aliveForMillis >= input.policy.stabilisationMillis
  );
}

/** Whether a learner only needs more time to be ready. */
export function isCatchingUp(input: PlannerInput, id: MemberId): boolean {
  const view = input.members.get(id);
  return view !== undefined && hasCaughtUp(input, id, view) && !isReady(input, id);
}

/** Healthy by both witnesses, its own admission on disk, and close to the end of the log. */
function hasCaughtUp({ policy, lastIndex }: PlannerInput, id: MemberId, view: MemberView): boolean {
  if (!view.alive || saysGone(view)) return false;
  return view.matchIndex >= id && lastIndex - view.matchIndex <= policy.lagEntriesMax;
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
  if (id === input.leader || view === undefined) return null;
  if (view.alive && !saysGone(view) && view.update !== 'suspect') return null;
  const name = nameOf(input.configuration, id);
  if (isDead(input, id)) return `${name} is dead: ${witnesses(view)}`;
  return `${name} is not declared dead yet: ${witnesses(view)}`;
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
