/**
 * Reproduces Raft's Figure 8. A leader appends an entry on a minority and is cut off. A second
 * leader is elected and keeps its first entry to itself. The first one returns and replicates its
 * old entries to a majority, but no entry of its new term. Then it disappears, and the second
 * returns with a more up-to-date log. A leader that counts copies of old entries has acknowledged
 * something that is now overwritten. Sometimes the first leader returns early instead, with
 * conflicting entries where others are committed. Source: Raft thesis 3.6.2.
 */

import { moreThanHalf } from '../checkers/majorities.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { FaultControls, Part } from './fault-controls.ts';

/** Maximum duration of an election in this script, in longest election timeouts. */
const electionsMax = 4;

/** How long a script waits for a client's command, milliseconds. */
const appendMillisMax = 6000;

/** The servers of a script. */
interface Cast {
  /** The first leader and the hosts that get its entry: a minority. */
  readonly few: readonly SimHost[];
  readonly many: readonly SimHost[];
}

/** Reproduces Raft's Figure 8. */
export function* figureEight(controls: FaultControls): Part<void> {
  let cast: Cast | null = null;
  const first = yield* controls.appends(appendMillisMax, (tracked, entries, leads) => {
    if (!leads || entries[0]?.kind !== 'command') return false;
    cast = castOf(controls, tracked);
    return cast !== null;
  });
  if (first === null || cast === null) return;
  const { few, many }: Cast = cast;
  const waitLimit = electionsMax * controls.electionMillis;
  controls.note(`figure 8: ${first.name} keeps its entry to few`);
  controls.cut(few, controls.others(few));
  const rival = yield* controls.election(waitLimit, (one) => isIn(controls, one, many));
  const rivalHost = controls.hostOf(rival ?? undefined);
  if (rival === null || rivalHost === null) return;
  if (controls.rng.below(3) === 0) return yield* comeBackEarly(controls, rival, few);
  const { term } = rival;
  controls.cut([rivalHost], controls.others([rivalHost]));
  yield* controls.writes(1000, (one) => one === rival && lastTerm(one) === term);
  controls.heal();
  controls.cut([rivalHost], controls.others([rivalHost]));
  const again = yield* controls.election(waitLimit, (one) => one !== rival && one.term > term);
  if (again === null || !isIn(controls, again, few)) return;
  yield* spreadOldEntries(controls, again, {
    few,
    many: many.filter((host) => host !== rivalHost),
  });
  controls.heal();
  controls.cut(few, controls.others(few));
  yield* controls.election(waitLimit, (one) => isIn(controls, one, many) && one.term > again.term);
  yield* controls.pause(controls.rng.below(500));
}

/**
 * Instead of the figure: the first leader returns as soon as the second has committed something. It
 * has its own entries at the same indexes and uses a new connection, so the first message it
 * receives is not an append that would correct it.
 */
function* comeBackEarly(
  controls: FaultControls,
  rival: TrackedMember,
  few: readonly SimHost[],
): Part<void> {
  const { checkers, network } = controls.world;
  const isDone = (): boolean =>
    checkers.commits.commitMax <= rival.commit && rival.memory.term(rival.commit) === rival.term;
  yield* controls.writes(controls.electionMillis, isDone);
  const host = controls.hostOf(rival);
  if (host === null || !isDone()) return;
  controls.mark('deposed leader came back early');
  for (const each of few) network.breakBetween(each.number, host.number);
  controls.heal();
  yield* controls.pause(controls.electionMillis);
}

/** Chooses the leader and a random minority of the voters; null: too few of them are running. */
function castOf(controls: FaultControls, leader: TrackedMember): Cast | null {
  const { voters, votersOutgoing } = leader.configuration;
  const hosts = controls.hostsOf(voters);
  const self = controls.hostOf(leader);
  if (votersOutgoing.length > 0 || self === null || hosts.length < 3) return null;
  const needed = moreThanHalf(voters.length);
  const mates = controls.shuffled(hosts.filter((host) => host !== self));
  const few = [self, ...mates.splice(0, controls.rng.below(needed - 1))];
  return mates.length >= needed || hosts.length === 3 ? { few, many: mates } : null;
}

/**
 * Blocks the leader's outgoing traffic as soon as a majority has an entry of an old term and none
 * of its own term. It still receives the acknowledgements, and commits if it counts such entries.
 */
function* spreadOldEntries(
  controls: FaultControls,
  leader: TrackedMember,
  { few, many }: Cast,
): Part<void> {
  const host = controls.hostOf(leader);
  if (host === null) return;
  const needed = moreThanHalf(leader.configuration.voters.length);
  const chosen = controls.shuffled(many).slice(0, Math.max(1, needed - few.length));
  const reached = [...few, ...chosen];
  controls.cut(few, controls.others(reached));
  const isSpread = (one: TrackedMember): boolean =>
    isIn(controls, one, chosen) && isOldOnMost(controls, leader, one);
  const hit = yield* controls.writes(2 * controls.electionMillis, isSpread);
  if (hit === null) return;
  controls.mark('old term entry on a majority');
  for (const other of controls.others([host])) controls.block(host, other);
  const { latencyMillisMin, latencyMillisSpread } = controls.world.network.habits;
  yield* controls.pause(2 * (latencyMillisMin + latencyMillisSpread) + controls.rng.below(20));
}

/** Whether the newest entry on a disk is an old, uncommitted one of the leader, on most disks. */
function isOldOnMost(
  controls: FaultControls,
  leader: TrackedMember,
  { disk }: TrackedMember,
): boolean {
  const { checkers } = controls.world;
  const index = disk.lastIndex;
  if (index <= checkers.commits.commitMax || index > leader.memory.lastIndex) return false;
  const hash = leader.memory.hash(index);
  if (leader.memory.term(index) >= leader.term) return false;
  const { voters } = leader.configuration;
  const holding = voters.filter((id) => {
    const log = checkers.trackedMembers.get(id)?.disk;
    return log !== undefined && log.lastIndex >= index && log.hash(index) === hash;
  });
  return holding.length >= moreThanHalf(voters.length);
}

function lastTerm({ disk }: TrackedMember): number {
  return disk.term(disk.lastIndex);
}

function isIn(controls: FaultControls, tracked: TrackedMember, hosts: readonly SimHost[]): boolean {
  const host = controls.hostOf(tracked);
  return host !== null && hosts.includes(host);
}
