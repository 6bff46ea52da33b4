/**
 * Read index: the index that a server must have applied before it may answer a read. One round of
 * heartbeats confirms it for all waiting reads. The leader serves its own reads and those of
 * followers.
 * Invariants: no read is answered before the leader has committed an entry of its own term. Both
 * halves of a joint configuration confirm a round. No clock is trusted.
 * Source: Raft thesis 6.4.
 */

import { assert } from '../../base/assert.ts';
import { isQuorum, quorumIndex } from '../configuration/quorum.ts';
import type { ReadReply, ReadRequest } from '../messages.ts';
import type { Leading } from '../replication/leading.ts';
import { replicateNow, sendHeartbeats } from '../replication/replication.ts';
import type { CoreState } from '../state.ts';
import { type Index, type MemberId, noMember } from '../types.ts';
import type { LeaderRead } from './read-queue.ts';

/** Requests a read index for this server's own readers, under the number `ref`. */
export function onRead(state: CoreState, ref: number): void {
  if (state.leading !== null) {
    wait(state, state.leading, { from: state.self, ref });
  } else if (state.leader === noMember) {
    state.reject(ref, 'NO_LEADER', 'there is no leader to confirm the read');
  } else {
    state.reads.waiting.push(ref);
    if (state.reads.asked.length === 0) ask(state);
  }
}

function wait(state: CoreState, leading: Leading, read: LeaderRead): void {
  leading.endPause();
  leading.reads.waiting.push(read);
  if (!leading.reads.inFlight) startRound(state, leading);
}

/** Starts a round of read-index confirmation for the waiting reads, if there are any, and sends its
 * heartbeats at once. */
export function startRound(state: CoreState, leading: Leading): void {
  if (!beginRound(state, leading)) return;
  confirmRounds(state, leading);
  if (leading.reads.inFlight) sendHeartbeats(state, leading, 'voters');
}

/**
 * Starts a round of read-index confirmation for the waiting reads; the caller sends the heartbeats.
 * Returns false if no round was started.
 */
export function beginRound(state: CoreState, leading: Leading): boolean {
  if (leading.reads.waiting.length === 0 || !leading.ownTermCommitted) return false;
  leading.reads.begin(state.commit);
  return true;
}

/**
 * Answers the reads whose heartbeat round a quorum has confirmed, and starts the next round if more
 * reads wait.
 */
export function confirmRounds(state: CoreState, leading: Leading): void {
  if (!leading.reads.inFlight) return;
  const confirmed = quorumIndex(state.log.configuration, leading.rounds);
  for (const round of leading.reads.confirmed(confirmed)) {
    for (const read of round.reads) answer(state, read, round.index);
  }
  if (!leading.reads.inFlight) startRound(state, leading);
}

function answer(state: CoreState, read: LeaderRead, index: Index): void {
  assert(state.leading?.ownTermCommitted === true, 'a leader commits before it answers a read');
  if (read.from === state.self) state.emit({ type: 'answerRead', ref: read.ref, index });
  else reply(state, read.from, read.ref, index);
}

/** Answers a follower's read-index request. `index` is null when this server cannot confirm a read
 * index. */
function reply(state: CoreState, to: MemberId, ref: number, index: Index | null): void {
  state.sendNow({
    type: 'readReply',
    from: state.self,
    to,
    term: state.term,
    ref,
    ok: index !== null,
    index: index ?? 0,
  });
}

/** Handles a follower's read-index request. Rejects the request if this server is not that
 * follower's leader. */
export function onReadRequest(state: CoreState, message: ReadRequest): void {
  const { leading } = state;
  const progress = leading?.followers.get(message.from);
  if (leading === null || progress === undefined) {
    return reply(state, message.from, message.ref, null);
  }
  // The follower's reads will wait for all entries up to the read index, so entries deferred to the
  // next tick would delay those reads.
  if (progress.isDeferred) replicateNow(state, leading, progress);
  // If the two are a quorum, as in a cluster of three, the request needs no heartbeat round: it
  // shows that its sender was in this term after its reads began.
  const isParty = (id: MemberId): boolean => id === state.self || id === message.from;
  if (leading.ownTermCommitted && isQuorum(state.log.configuration, isParty)) {
    leading.endPause();
    reply(state, message.from, message.ref, state.commit);
  } else {
    wait(state, leading, { from: message.from, ref: message.ref });
  }
}

/** Sends this follower's read-index request to the leader, or repeats the request in flight. */
function ask(state: CoreState): void {
  state.sendNow({
    type: 'readRequest',
    from: state.self,
    to: state.leader,
    term: state.term,
    ref: state.reads.ask(state.now),
  });
}

/**
 * Handles the leader's answer to a read-index request: answers the reads that the request covered,
 * and sends a new request for reads that came since.
 */
export function onReadReply(state: CoreState, message: ReadReply): void {
  if (message.from !== state.leader) return;
  for (const ref of state.reads.answered(message.ref)) {
    if (message.ok) state.emit({ type: 'answerRead', ref, index: message.index });
    else state.reject(ref, 'NO_LEADER', 'the server asked for a read index does not lead');
  }
  if (state.reads.waiting.length > 0 && state.reads.asked.length === 0) ask(state);
}

/** Repeats a follower's read-index request when the request or its answer seems lost. */
export function tickReads(state: CoreState): void {
  const { reads } = state;
  if (reads.asked.length === 0 || state.leader === noMember) return;
  if (state.now - reads.askedTick >= state.timeouts.leaderStickinessTicks) ask(state);
}

/** Rejects the reads of a follower whose leader was lost or has changed. */
export function rejectFollowerReads(state: CoreState): void {
  for (const ref of state.reads.drain()) {
    state.reject(ref, 'NO_LEADER', 'the leader changed before the read was confirmed');
  }
}

/**
 * Rejects all reads that wait at a leader that has stepped down: its own and those of followers.
 */
export function rejectLeaderReads(state: CoreState, leading: Leading): void {
  for (const read of leading.reads.drain()) {
    if (read.from === state.self) {
      state.reject(read.ref, 'NO_LEADER', 'the leadership ended before the read was confirmed');
    } else {
      reply(state, read.from, read.ref, null);
    }
  }
}
