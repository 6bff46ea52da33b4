/**
 * Scripts about membership changes. `changeCut` waits until a configuration is in a log but not
 * committed. Then it separates old from new voters, so that each side could decide if it used the
 * wrong ones. `rashPlan` requests changes from a core at the worst moments, without the planner:
 * right after its election, during another change, to an even number of voters.
 * Source: Raft thesis 4.1, 4.3; the bug of 2015.
 */

import type { Configuration } from '../../../src/core/raft/types.ts';
import { moreThanHalf } from '../checkers/majorities.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { FaultControls, Part } from './fault-controls.ts';

const changeMillisMax = 5000;

/** The old and the new voters. */
interface Sets {
  readonly old: readonly number[];
  readonly next: readonly number[];
}

/** A configuration that was just appended. */
interface Entered extends Sets {
  readonly leader: TrackedMember;
  readonly index: number;
}

/** Waits until a leader appends a configuration. */
function* entered(controls: FaultControls): Part<Entered | null> {
  let sets: Sets | null = null;
  let index = 0;
  const leader = yield* controls.appends(changeMillisMax, (tracked, entries, leads) => {
    const entry = leads ? entries.find(({ configuration }) => configuration !== null) : undefined;
    if (!entry?.configuration) return false;
    sets = setsOf(tracked.configuration, entry.configuration);
    index = entry.index;
    return true;
  });
  if (leader === null || sets === null) return null;
  const { old, next }: Sets = sets;
  return { leader, index, old, next };
}

function setsOf(before: Configuration, after: Configuration): Sets {
  if (after.votersOutgoing.length > 0) return { old: after.votersOutgoing, next: after.voters };
  const old = before.votersOutgoing.length > 0 ? before.votersOutgoing : before.voters;
  return { old, next: after.voters };
}

/** Separates the old from the new voters during a membership change. */
export function* changeCut(controls: FaultControls): Part<void> {
  const { rng } = controls;
  const asked = controls.leader();
  if (asked !== null && rng.below(3) > 0) controls.askChange(asked);
  const change = yield* entered(controls);
  if (change === null) return;
  const { leader, index } = change;
  const oldSide = oldSideOf(controls, change);
  const newSide = controls.others(oldSide);
  if (oldSide.length === 0 || newSide.length === 0) return;
  controls.note(`${leader.name} entered configuration ${index}`);
  controls.cut(oldSide, newSide);
  controls.mark('cut along a configuration change');
  const fate = rng.below(4);
  // The entry was sent, and perhaps received, before it is on the leader's own disk.
  if (fate === 0) yield* controls.pause(rng.below(1500) / 1000);
  else yield* controls.writes(200, (one) => holds(one, index, leader) && one !== leader);
  yield* endLeader(controls, leader, fate);
  const waitLimit = 3 * controls.electionMillis;
  const { term } = leader;
  const first = yield* controls.election(waitLimit, (one) => one.term > term);
  if (first !== null) yield* controls.election(waitLimit, (one) => one !== first);
  if (rng.below(2) === 0) return;
  // Now cuts differently: connects hosts that were separated, and separates others.
  controls.heal();
  const half = controls.shuffled(controls.hostsOf(change.next));
  const side = half.slice(0, Math.ceil(half.length / 2));
  controls.cut(side, controls.others(side));
  yield* controls.election(waitLimit, () => true);
  yield* controls.pause(rng.below(1000));
}

/** Ends the leader: power loss or kill with a restart, or for longer. Or it keeps running. */
function* endLeader(controls: FaultControls, leader: TrackedMember, fate: number): Part<void> {
  const host = controls.hostOf(leader);
  if (host === null || fate === 3) return;
  if (fate === 2) {
    controls.takeDown(host, controls.rng.below(2) === 0);
    return;
  }
  host.kill(fate === 0);
  if (controls.rng.below(2) === 0) yield* controls.pause(controls.rng.below(1000));
  host.start();
}

/**
 * Chooses enough old voters to decide by the old configuration (or exactly half of an even number).
 * Those that are not new voters come first. The leader is included only if necessary.
 */
function oldSideOf(controls: FaultControls, { old, next, leader }: Entered): SimHost[] {
  const rank = (id: number): number => (next.includes(id) ? 1 : 0) + (id === leader.id ? 2 : 0);
  const ids = controls.shuffled(old).sort((a, b) => rank(a) - rank(b));
  const isHalf = old.length % 2 === 0 && controls.rng.below(2) === 0;
  const count = isHalf ? old.length / 2 : moreThanHalf(old.length);
  return controls.hostsOf(ids.slice(0, count));
}

function holds({ disk }: TrackedMember, index: number, leader: TrackedMember): boolean {
  return disk.lastIndex >= index && disk.hash(index) === leader.memory.hash(index);
}

/** Requests membership changes at the worst moments. */
export function* rashPlan(controls: FaultControls): Part<void> {
  const { rng } = controls;
  const moment = rng.below(3);
  let leader = controls.leader();
  if (moment === 0) {
    if (leader !== null && rng.below(2) === 0) controls.hostOf(leader)?.kill(false);
    leader = yield* controls.election(changeMillisMax, () => true);
  } else if (moment === 1) {
    if (leader !== null) controls.askChange(leader);
    leader = (yield* entered(controls))?.leader ?? null;
  }
  if (leader === null) return;
  const { id } = leader;
  // Delays all commits, without making any member look dead.
  const slow = controls.hostsOf(leader.configuration.voters.filter((voter) => voter !== id));
  if (moment < 2) controls.slowDown(slow, rng.between(20, 600));
  for (let times = rng.between(1, 4); times > 0; times--) {
    if (!leader.leads || controls.hostOf(leader) === null) break;
    controls.askChange(leader);
    controls.mark('change asked for past the planner');
    yield* controls.pause(rng.below(150));
  }
  yield* controls.pause(rng.below(600));
}
