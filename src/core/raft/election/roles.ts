/**
 * The changes of role: to follower, with or without a known leader, and to leader. election.ts,
 * follower.ts and leader.ts decide when; this file updates the state that depends on the role.
 * Invariant: a leadership begins with an entry of its own term (thesis 6.4). When it ends, every
 * request that depended on it is answered.
 */

import { assert } from '../../base/assert.ts';
import { rejectFollowerReads, rejectLeaderReads } from '../reads/reads.ts';
import { Leading } from '../replication/leading.ts';
import { timeBehind } from '../replication/log.ts';
import { appendAsLeader, broadcast } from '../replication/replication.ts';
import type { CoreState } from '../state.ts';
import { type Entry, type MemberId, noMember, type Term } from '../types.ts';

const noData = new Uint8Array(0);

/**
 * Creates an entry that the leader appends by itself: the no-op at the start of its term, a
 * probe, or a configuration.
 * @param timeMillis the entry's timestamp. @default that of the last entry, because the core has no
 * clock
 */
export function ownEntry(
  state: CoreState,
  configuration: Entry['configuration'],
  timeMillis = state.log.lastTimeMillis,
): Entry {
  return {
    index: state.log.lastIndex + 1,
    term: state.term,
    kind: configuration === null ? 'noop' : 'configuration',
    timeMillis: timeBehind(state.log.lastTimeMillis, timeMillis),
    data: noData,
    configuration,
    encoded: null,
  };
}

/** Becomes a follower in `term`, which is the current term or a higher one. `leader` is `noMember`
 * if the leader is not known yet. */
export function becomeFollower(
  state: CoreState,
  term: Term,
  leader: MemberId,
  reason: string,
): void {
  const { leading, role } = state;
  if (leading !== null) state.isHandover = leading.transfer?.phase === 'electing';
  else if (state.leader !== noMember)
    state.isHandover = leader !== state.leader && state.hearsLeader;
  if (term > state.term) state.setTerm(term);
  state.role = 'follower';
  state.leading = null;
  if (leader !== state.leader) rejectFollowerReads(state);
  state.leader = leader;
  if (leader !== noMember || leading !== null) {
    state.isNeeded = false;
    state.unanimousUntilTick = 0;
  }
  state.leaderContactTick = state.now;
  state.votes.clear();
  if (role !== 'follower' || leader !== noMember) state.restartTimer();
  if (leading !== null) {
    state.note('stepped down', { term: state.term, reason });
    rejectLeaderReads(state, leading);
  }
}

/** Becomes leader. `alone`: no vote but this server's own was needed. */
export function becomeLeader(state: CoreState, alone: boolean): void {
  assert(state.role === 'candidate', 'only a candidate is elected');
  state.role = 'leader';
  state.leader = state.self;
  const leading = new Leading(state, alone);
  state.leading = leading;
  leading.syncFollowers();
  leading.uncommittedBytes = state.log.bytesBetween(state.commit + 1, state.log.lastIndex);
  for (const [id, granted] of state.votes) {
    const progress = leading.followers.get(id);
    if (progress === undefined || !granted) continue;
    progress.lastContactTick = state.now;
    // The former leader has sent all voters its whole log. A probe would keep the writes that have
    // waited back for another round trip.
    if (state.isHandover) progress.assumeMatch();
  }
  state.note('leader elected', { term: state.term, lastIndex: state.log.lastIndex });
  appendAsLeader(state, leading, [ownEntry(state, null)]);
  broadcast(state, leading);
}
