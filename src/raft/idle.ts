/**
 * How long a server of an idle cluster may sleep (docs/adr/0080).
 * Invariant: no heartbeat, campaign or resignation is due before the tick at which it wakes.
 */

import { quorumIndex } from './configuration/quorum.js';
import type { CoreState } from './state.js';
import { noMember } from './types.js';

/** The ticks until the next one that has work, if only heartbeats are exchanged. At least 1. */
export function idleTicks(state: CoreState): number {
  return Math.max(1, dueTick(state) - state.now);
}

function dueTick(state: CoreState): number {
  const { leading, now } = state;
  const { heartbeatTicks, electionTicksMin } = state.options;
  if (leading === null) {
    if (state.leader === noMember || state.turnTick !== null) return now;
    // The next heartbeat wakes it before this tick, unless that one is late.
    return state.leaderContactTick + Math.min(Math.floor(1.5 * heartbeatTicks), electionTicksMin);
  }
  // The ticks set the pace of a snapshot's transfer.
  for (const follower of leading.followers.values()) if (follower.state === 'snapshot') return now;
  const lastContactTick = quorumIndex(state.log.configuration, leading.lastContact);
  return Math.min(
    leading.heartbeatTick + heartbeatTicks,
    lastContactTick + state.timeouts.resignTicks,
  );
}
