/**
 * The steps by which a member that stops in order gives its leadership and its vote away, or leaves
 * for good. The member says in its gossip record that it stops, so no mark outlasts its restart.
 * Each step is planned from the current state, when the member asks (orderly-stop.ts).
 *
 * Invariants: a vote goes only to a learner that has caught up and is not stopping. A step keeps
 * both quorums, and never makes the majority depend on drained voters. The number of voters falls
 * only for a member that leaves for good, and the last voter stays. Source: docs/adr/0010.
 */

import type { Index, MemberChange, MemberId } from '../../../raft/types.ts';
import { evictionReason } from '../../../state/cluster/may-rejoin.ts';
import { whyNotStop } from './draining.ts';
import { handOver, transferTo } from './leadership.ts';
import { checkedWithDrains } from './leaving.ts';
import {
  isDrained,
  isEligible,
  isInService,
  isReplica,
  isStopping,
  isUp,
  problemOf,
  saysGone,
} from './member-health.ts';
import { subsets } from './placement.ts';
import {
  nameOf,
  namesOf,
  type PlannerInput,
  type WantedChange,
  type WantedTransfer,
} from './plan.ts';
import { mayStay } from './quorums.ts';
import { bestAmong } from './voters.ts';

/** How long a stop waits for a learner that is about to be fit for a vote, milliseconds. A new
 * leader, or a learner that was just admitted, needs a few round trips, or a second under load. */
const patienceMillis = 2000;

/** The next step of an orderly stop. `release`: nothing more can be done, so the member may exit. */
export type StopStep = WantedChange | WantedTransfer | { readonly kind: 'wait' | 'release' };

/** A member that waits to exit. */
export interface StopRequest {
  readonly member: MemberId;
  /** For how long the member has been stopping, milliseconds. */
  readonly waitedMillis: number;
  /** Whether a change of the membership must wait now, because of another change or an election. */
  readonly isBusy: boolean;
  /** An entry that the leader has appended since it began to stop; null: it has asked for none. */
  readonly probeIndex: Index | null;
}

/** Plans the next step for a member that stops in order. */
export function planStop(input: PlannerInput, request: StopRequest): StopStep {
  const { member } = request;
  const { voters } = input.configuration;
  const leads = member === input.leader;
  // A release before the member's record has arrived would not keep the vote from coming to it.
  if (!isStopping(input, member)) return wait;
  const transfer = leads && voters.includes(member) ? handOver(input) : null;
  if (transfer?.kind === 'transfer') return transfer;
  if (request.isBusy) return wait;
  const others = [...input.members.keys()].filter(
    (id) => id !== member && isUp(input, id) && isStopping(input, id),
  );
  // A leader that has no successor serves the other stopping members first: their leaves before its
  // own change, and all of them before its exit.
  if (leads && others.some((id) => isLeaving(input, id))) return wait;
  const change = voters.includes(member) ? changeForVoter(input, request) : remove(input, member);
  if (change !== null) return change;
  if (!leads) return release;
  const staying = voters.filter((id) => !isStopping(input, id));
  const last = transferTo(input, staying, `${nameOf(input.configuration, member)} is stopping`);
  if (last.kind === 'transfer') return last;
  return others.length > 0 && request.waitedMillis < patienceMillis ? wait : release;
}

const wait: StopStep = { kind: 'wait' };
const release: StopStep = { kind: 'release' };

function isLeaving(input: PlannerInput, id: MemberId): boolean {
  return input.members.get(id)?.report?.phase === 'leaving';
}

/** Removes a learner that leaves for good; null: the learner stays a member. */
function remove(input: PlannerInput, member: MemberId): WantedChange | null {
  return isLeaving(input, member) ? changeTo(input, member, [input.configuration.voters]) : null;
}

/** The next step that takes a voter's vote, or prepares that; null: the voter keeps its vote. */
function changeForVoter(input: PlannerInput, request: StopRequest): StopStep | null {
  const { member } = request;
  const { voters, learners } = input.configuration;
  const eligible = learners.filter((id) => isEligible(input, id));
  // The only voter's successor becomes the whole majority. If it has died a moment ago, the cluster
  // would end for good. So it must first store an entry from after the beginning of the stop.
  const { probeIndex } = request;
  if (voters.length === 1 && eligible.length > 0 && probeIndex === null) {
    return { kind: 'change', changes: [], reason: reasonOf(input, member, []) };
  }
  const candidates = eligible.filter(
    (id) => (input.members.get(id)?.matchIndex ?? 0) >= (probeIndex ?? 0),
  );
  const replacing = (ids: readonly MemberId[]) =>
    ids.flatMap((id) => candidates.map((next) => [...voters.filter((one) => one !== id), next]));
  const failed = voters.filter((id) => id !== input.leader && !isInService(input, id));
  // A new voter does not count for the majority of the change that promotes it (quorums.ts). So if
  // that majority needs the stopping voter, the candidate replaces a failed voter, or is the third.
  const change =
    changeTo(input, member, replacing([member])) ??
    changeTo(input, member, replacing(failed.filter((id) => id !== member))) ??
    changeTo(input, member, voters.length === 2 ? candidates.map((id) => [...voters, id]) : []);
  if (change !== null) return change;
  const others = learners.filter((id) => !candidates.includes(id));
  if (others.some((id) => isAwaited(input, id, request))) return wait;
  return isLeaving(input, member) ? shrink(input, member) : null;
}

/** Whether a stop waits for this learner to become fit for a vote. If the stop would cost the
 * majority, it waits for as long as the learner answers and the stopping server allows. */
function isAwaited(input: PlannerInput, id: MemberId, request: StopRequest): boolean {
  const view = input.members.get(id);
  if (view === undefined || saysGone(view) || view.report?.disk === 'full') return false;
  const isUnfit = [isStopping, isDrained, isReplica].some((is) => is(input, id));
  if (isUnfit || problemOf(input, id) !== null) return false;
  const isEarly = request.waitedMillis < patienceMillis;
  if (view.alive) return isEarly || whyNotStop(input, [request.member]) !== null;
  // A learner without a record may have stopped before this leader joined.
  return isEarly && view.report !== null && view.silentForMillis < patienceMillis;
}

/** Removes a voter that has no successor, and keeps as many of the others as may vote together. */
function shrink(input: PlannerInput, member: MemberId): WantedChange | null {
  const staying = input.configuration.voters.filter((id) => id !== member);
  for (let size = staying.length; size > 0; size--) {
    if (!mayStay(input, size)) continue;
    const sets = [...subsets(staying.toSorted(byService(input)).slice(0, size + 2), size)];
    const change = changeTo(input, member, sets);
    if (change !== null) return change;
  }
  return null;
}

/** Orders voters so that the leader and those in service come first. */
function byService(input: PlannerInput) {
  const rank = (id: MemberId): number => (id === input.leader ? 2 : Number(isInService(input, id)));
  return (one: MemberId, other: MemberId): number => rank(other) - rank(one);
}

/** The change to the best of these sets of voters that is possible now; null: none is. */
function changeTo(
  input: PlannerInput,
  member: MemberId,
  sets: readonly (readonly MemberId[])[],
): WantedChange | null {
  const possible = sets.filter((set) => {
    const keepsLeader = member === input.leader || set.includes(input.leader);
    return (
      keepsLeader && checkedWithDrains(input, changesOf(input, member, set), '').kind !== 'rest'
    );
  });
  const best = bestAmong(input, possible);
  if (best === undefined) return null;
  const changes = changesOf(input, member, best);
  return { kind: 'change', changes, reason: reasonOf(input, member, changes) };
}

function changesOf(
  input: PlannerInput,
  member: MemberId,
  wanted: readonly MemberId[],
): readonly MemberChange[] {
  const { voters } = input.configuration;
  const isRemoved = isLeaving(input, member) && !wanted.includes(member);
  const demoted = voters.filter((id) => !wanted.includes(id) && !(isRemoved && id === member));
  return [
    ...(isRemoved ? [{ op: 'remove', id: member } as const] : []),
    ...demoted.map((id) => ({ op: 'demote', id }) as const),
    ...wanted.filter((id) => !voters.includes(id)).map((id) => ({ op: 'promote', id }) as const),
  ];
}

function reasonOf(input: PlannerInput, member: MemberId, changes: readonly MemberChange[]): string {
  const { configuration } = input;
  const named = (op: MemberChange['op'], what: string): readonly string[] => {
    const ids = changes.flatMap((change) => (change.op === op && 'id' in change ? change.id : []));
    return ids.length === 0 ? [] : [`${namesOf(configuration, ids.slice(0, 7))} ${what}`];
  };
  const moves = [...named('promote', 'gets a vote'), ...named('demote', 'becomes a learner')];
  const how = moves.length === 0 ? '' : `: ${moves.join(', and ')}`;
  const name = nameOf(configuration, member);
  return changes.some(({ op }) => op === 'remove')
    ? evictionReason(`${name} leaves as it stops${how}`)
    : `${name} is stopping${how}`;
}
