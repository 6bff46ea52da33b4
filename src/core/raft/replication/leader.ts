/**
 * The leader's handlers: proposals, replies of followers, its own disk, and the tick, which sends
 * heartbeats and checks the quorum.
 * Invariant: a leader that no quorum has answered for an election timeout resigns. Its clients then
 * look for another leader, and the server no longer rejects votes (thesis 6.2).
 */

import { commandBytesMax } from '../../base/limits.ts';
import { quorumIndex } from '../configuration/quorum.ts';
import { becomeFollower } from '../election/roles.ts';
import { advanceTransfer, repeatTransfer, tickTransfer } from '../election/transfer.ts';
import type { Input, Proposal } from '../inputs.ts';
import type { AppendReply, HeartbeatReply } from '../messages.ts';
import { beginRound, confirmRounds } from '../reads/reads.ts';
import type { CoreState } from '../state.ts';
import { type Entry, noMember } from '../types.ts';
import { advanceCommit } from './commit.ts';
import type { Leading } from './leading.ts';
import { entryBytes, timeBehind } from './log.ts';
import type { Progress } from './progress.ts';
import {
  appendAsLeader,
  broadcast,
  broadcastCommit,
  notifyListeners,
  onAccepted,
  onPulse,
  onRejected,
  replicate,
  sendHeartbeats,
} from './replication.ts';
import { sendDeferred, sendProposed } from './thrifty.ts';

/** Appends the commands of one turn of the event loop: one write, one append to each follower. */
export function onPropose(
  state: CoreState,
  { proposals, isThrifty = false }: Extract<Input, { type: 'propose' }>,
): void {
  const { leading } = state;
  if (leading === null) {
    for (const { ref } of proposals)
      state.reject(ref, 'NOT_LEADER', 'this server is not the leader');
    return;
  }
  if (leading.isClosed) {
    // With the code NOT_LEADER, the caller holds the proposals for the next leader. Any other code
    // would make their clients back off.
    for (const { ref } of proposals) {
      state.reject(ref, 'NOT_LEADER', 'the leadership is being transferred');
    }
    return;
  }
  const entries = takeIn(state, leading, proposals);
  if (entries.length === 0) return;
  appendAsLeader(state, leading, entries);
  leading.isThrifty = isThrifty && leading.transfer === null;
  sendProposed(state, leading, proposals);
}

/** Creates entries for the proposals that fit; rejects the others. */
function takeIn(state: CoreState, leading: Leading, proposals: readonly Proposal[]): Entry[] {
  const { log, term, options } = state;
  const entries: Entry[] = [];
  let index = log.lastIndex;
  let timeMillis = log.lastTimeMillis;
  let bytes = leading.uncommittedBytes;
  let full = false;
  for (const proposal of proposals) {
    if (proposal.data.length > commandBytesMax) {
      const message = `a command has ${commandBytesMax} bytes at most`;
      state.reject(proposal.ref, 'TOO_LARGE', message);
      continue;
    }
    timeMillis = timeBehind(timeMillis, proposal.timeMillis);
    const entry: Entry = {
      index: index + 1,
      term,
      kind: 'command',
      timeMillis,
      data: proposal.data,
      configuration: null,
      encoded: null,
    };
    // After one proposal is rejected, all later ones must be rejected too. Otherwise a smaller
    // command could overtake an earlier command of the same client.
    full ||= bytes > 0 && bytes + entryBytes(entry) > options.uncommittedBytesMax;
    if (full) {
      state.reject(proposal.ref, 'OVERLOADED', 'too many writes are waiting to be committed');
      continue;
    }
    bytes += entryBytes(entry);
    index++;
    entries.push(entry);
    state.emit({ type: 'accepted', ref: proposal.ref, index, term });
  }
  return entries;
}

/** Handles a follower's reply to an append. */
export function onAppendReply(
  state: CoreState,
  leading: Leading,
  progress: Progress,
  reply: AppendReply,
): void {
  if (reply.sequence > progress.sequence || reply.index > state.log.lastIndex) {
    state.note('impossible answer', { from: reply.from, index: reply.index });
    return;
  }
  progress.hasListeners = reply.hasListeners;
  if (reply.ok) {
    if (onAccepted(progress, reply)) advanceCommit(state, leading);
  } else {
    onRejected(state, progress, reply);
  }
  // The commit may have ended this leadership, or removed this follower.
  if (state.leading !== leading || leading.followers.get(progress.id) !== progress) return;
  replicate(state, leading, progress);
  // This reply may be the first to say that the follower's clients wait for changes. Without this
  // call, a commit that came earlier would reach them only at the next tick.
  notifyListeners(state, leading, progress);
  advanceTransfer(state, leading, progress);
}

/** Handles a follower's reply to a heartbeat. */
export function onHeartbeatReply(
  state: CoreState,
  leading: Leading,
  progress: Progress,
  reply: HeartbeatReply,
): void {
  if (reply.round > progress.ackedRound && reply.round <= leading.reads.round) {
    progress.ackedRound = reply.round;
    confirmRounds(state, leading);
  }
  onPulse(state, leading, progress, reply.lastIndex);
  repeatTransfer(state, leading, progress);
}

/** Handles the end of a write to the leader's own disk, which counts towards the commit quorum. */
export function onOwnDisk(state: CoreState, leading: Leading): void {
  // A leader elected by its own vote alone sends no entries until its first entry is on disk.
  // Without the broadcast below, its learners would still wait.
  const hasHeldBack = leading.alone && !leading.ownTermCommitted;
  advanceCommit(state, leading);
  if (hasHeldBack && state.leading === leading) broadcast(state, leading);
}

/** Handles a tick: checks the quorum and the transfer, and sends what is due. O(members). */
export function tickLeader(state: CoreState, leading: Leading): void {
  const { now, options } = state;
  const { resignTicks } = state.timeouts;
  if (now - leading.sinceTick >= resignTicks) {
    const contactTick = quorumIndex(state.log.configuration, leading.lastContact);
    if (now - contactTick >= resignTicks) {
      becomeFollower(
        state,
        state.term,
        noMember,
        'no majority has responded for an election time-out',
      );
      return;
    }
  }
  tickTransfer(state, leading);
  // A failed transfer resumes a change of the members, which may have ended this leadership.
  if (state.leading !== leading) return;
  sendDeferred(state, leading);
  if (now - leading.pauseEndTick >= options.heartbeatTicks) {
    beginRound(state, leading);
    // After a membership change, the replies that a read round waits for may be unnecessary and may
    // never come. Without this check the reads would hang.
    confirmRounds(state, leading);
    sendHeartbeats(state, leading, 'all');
  }
  // Followers that got the commit index by no append or heartbeat since the last tick would
  // otherwise apply late.
  broadcastCommit(state, leading);
}
