/**
 * An idle cluster: when its leader pauses between heartbeats, and how long a server may sleep
 * (docs/adr/0006). All timeouts count from the end of a pause, so they tolerate the same delays
 * as in a busy cluster.
 * Invariant: no heartbeat, campaign or resignation is due before the tick at which a sleeping
 * server wakes.
 */

import { quorumIndex } from './configuration/quorum.ts';
import type { Leading } from './replication/leading.ts';
import type { CoreState } from './state.ts';
import { noMember } from './types.ts';

/** A cluster is idle when it had no entry and no read for this many times the length of a pause. */
const pausesBeforeIdle = 10;

/** Whether the cluster is idle, so that the leader may wait longer than usual after the heartbeats
 * that it sends now. */
export function mayPause(state: CoreState, leading: Leading): boolean {
  const { idlePauseTicks } = state.options;
  if (idlePauseTicks === 0 || leading.transfer !== null || leading.reads.inFlight) return false;
  if (state.now - leading.busyTick < pausesBeforeIdle * idlePauseTicks) return false;
  for (const { match, lastContactTick } of leading.followers.values()) {
    const hasAnswered = lastContactTick >= leading.pauseEndTick;
    if (match < state.log.lastIndex || !hasAnswered) return false;
  }
  return true;
}

/**
 * The number of ticks until the core next has work, if only heartbeats are exchanged. At least 1.
 */
export function idleTicks(state: CoreState): number {
  return Math.max(1, dueTick(state) - state.now);
}

function dueTick(state: CoreState): number {
  const { leading, now } = state;
  const { heartbeatTicks, electionTicksMin } = state.options;
  if (leading === null) {
    if (state.leader === noMember || state.turnTick !== null) return now;
    // The next heartbeat normally wakes the follower before this tick. If the heartbeat is late,
    // the follower must wake by itself to run its election timer.
    return state.leaderContactTick + Math.min(Math.floor(1.5 * heartbeatTicks), electionTicksMin);
  }
  const lastContactTick = quorumIndex(state.log.configuration, leading.lastContact);
  return Math.min(
    leading.pauseEndTick + heartbeatTicks,
    lastContactTick + state.timeouts.resignTicks,
  );
}
