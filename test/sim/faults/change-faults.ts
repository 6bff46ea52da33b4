/**
 * Plays about membership changes. `changeCut` waits until a configuration is in a log but not
 * committed. Then it separates old from new voters, so that each side could decide if it used the
 * wrong ones. `rashPlan` requests changes from a core at the worst moments, without the planner:
 * right after its election, during another change, to an even number of voters.
 * Source: Raft thesis 4.1, 4.3; the bug of 2015.
 */

import type { Configuration } from '../../../src/raft/types.js';
import { moreThanHalf } from '../checkers/majorities.js';
import type { Shadow } from '../checkers/tracked-member.js';
import type { SimHost } from '../env/sim-host.js';
import type { Part, Stage } from './fault-controls.js';

const changeMillisMax = 5000;

/** The old and the new voters. */
interface Sets {
  readonly old: readonly number[];
  readonly next: readonly number[];
}

/** A configuration that was just appended. */
interface Entered extends Sets {
  readonly leader: Shadow;
  readonly index: number;
}

/** Waits until a leader appends a configuration. */
function* entered(stage: Stage): Part<Entered | null> {
  let sets: Sets | null = null;
  let index = 0;
  const leader = yield* stage.appends(changeMillisMax, (shadow, entries, leads) => {
    const entry = leads ? entries.find(({ configuration }) => configuration !== null) : undefined;
    if (!entry?.configuration) return false;
    sets = setsOf(shadow.configuration, entry.configuration);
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
export function* changeCut(stage: Stage): Part<void> {
  const { rng } = stage;
  const asked = stage.leader();
  if (asked !== null && rng.below(3) > 0) stage.askChange(asked);
  const change = yield* entered(stage);
  if (change === null) return;
  const { leader, index } = change;
  const oldSide = oldSideOf(stage, change);
  const newSide = stage.others(oldSide);
  if (oldSide.length === 0 || newSide.length === 0) return;
  stage.note(`${leader.name} entered configuration ${index}`);
  stage.cut(oldSide, newSide);
  stage.mark('cut along a configuration change');
  const fate = rng.below(4);
  // The entry was sent, and perhaps received, before it is on the leader's own disk.
  if (fate === 0) yield* stage.pause(rng.below(1500) / 1000);
  else yield* stage.writes(200, (one) => holds(one, index, leader) && one !== leader);
  yield* endLeader(stage, leader, fate);
  const patience = 3 * stage.electionMillis;
  const { term } = leader;
  const first = yield* stage.election(patience, (one) => one.term > term);
  if (first !== null) yield* stage.election(patience, (one) => one !== first);
  if (rng.below(2) === 0) return;
  // Now cuts differently: connects hosts that were separated, and separates others.
  stage.heal();
  const half = stage.shuffled(stage.hostsOf(change.next));
  const side = half.slice(0, Math.ceil(half.length / 2));
  stage.cut(side, stage.others(side));
  yield* stage.election(patience, () => true);
  yield* stage.pause(rng.below(1000));
}

/** Ends the leader: power loss or kill with a restart, or for longer. Or it keeps running. */
function* endLeader(stage: Stage, leader: Shadow, fate: number): Part<void> {
  const host = stage.hostOf(leader);
  if (host === null || fate === 3) return;
  if (fate === 2) {
    stage.takeDown(host, stage.rng.below(2) === 0);
    return;
  }
  host.kill(fate === 0);
  if (stage.rng.below(2) === 0) yield* stage.pause(stage.rng.below(1000));
  host.start();
}

/**
 * Chooses enough old voters to decide by the old configuration (or exactly half of an even number).
 * Those that are not new voters come first. The leader is included only if necessary.
 */
function oldSideOf(stage: Stage, { old, next, leader }: Entered): SimHost[] {
  const rank = (id: number): number => (next.includes(id) ? 1 : 0) + (id === leader.id ? 2 : 0);
  const ids = stage.shuffled(old).sort((a, b) => rank(a) - rank(b));
  const isHalf = old.length % 2 === 0 && stage.rng.below(2) === 0;
  const count = isHalf ? old.length / 2 : moreThanHalf(old.length);
  return stage.hostsOf(ids.slice(0, count));
}

function holds({ disk }: Shadow, index: number, leader: Shadow): boolean {
  return disk.lastIndex >= index && disk.hash(index) === leader.memory.hash(index);
}

/** Requests membership changes at the worst moments. */
export function* rashPlan(stage: Stage): Part<void> {
  const { rng } = stage;
  const moment = rng.below(3);
  let leader = stage.leader();
  if (moment === 0) {
    if (leader !== null && rng.below(2) === 0) stage.hostOf(leader)?.kill(false);
    leader = yield* stage.election(changeMillisMax, () => true);
  } else if (moment === 1) {
    if (leader !== null) stage.askChange(leader);
    leader = (yield* entered(stage))?.leader ?? null;
  }
  if (leader === null) return;
  const { id } = leader;
  // Delays all commits, without making any member look dead.
  const slow = stage.hostsOf(leader.configuration.voters.filter((voter) => voter !== id));
  if (moment < 2) stage.slowDown(slow, rng.between(20, 600));
  for (let times = rng.between(1, 4); times > 0; times--) {
    if (!leader.leads || stage.hostOf(leader) === null) break;
    stage.askChange(leader);
    stage.mark('change asked for past the planner');
    yield* stage.pause(rng.below(150));
  }
  yield* stage.pause(rng.below(600));
}
