/**
 * Leadership transfer. The leader accepts proposals while the target catches up. It then refuses
 * them, and asks the target to campaign right behind the last entries, without waiting for their
 * acknowledgement. So only the election lies between the writes of the two leaders. The transfer
 * ends when this server sees the target's term, or with an error after a timeout.
 * Invariants: only a voter of the incoming set is asked to campaign. No proposal is refused before
 * the target has stored all that the log had when the transfer began.
 * Source: Raft thesis 3.10; docs/adr/0005.
 */

import type { Message } from '../messages.ts';
import { completeConfigurationChange, sendTimeoutNow } from '../replication/commit.ts';
import type { Leading } from '../replication/leading.ts';
import type { Progress } from '../replication/progress.ts';
import { broadcast, replicateNow } from '../replication/replication.ts';
import type { CoreState } from '../state.ts';
import { type MemberId, noMember } from '../types.ts';

/** Transfers leadership to `to`; `noMember`: to the best active voter. */
export function onTransfer(state: CoreState, ref: number, to: MemberId, isForced = false): void {
  const { leading } = state;
  if (leading === null) {
    state.reject(ref, 'NOT_LEADER', 'only the leader can transfer the leadership');
    return;
  }
  if (leading.transfer !== null) {
    state.reject(ref, 'CHANGE_IN_PROGRESS', 'the leadership is already being transferred');
    return;
  }
  const target = to === noMember ? (leading.bestVoter()?.id ?? noMember) : to;
  const progress = leading.followers.get(target);
  if (progress === undefined || !state.log.configuration.voters.includes(target)) {
    const message = to === noMember ? 'no other voter responds' : `${to} is no other voter`;
    state.reject(ref, 'CHANGE_REFUSED', message);
    return;
  }
  const index = state.log.lastIndex;
  leading.transfer = { ref, to: target, index, tick: state.now, isForced, phase: 'catchingUp' };
  leading.isThrifty = false;
  state.note('transfer begun', { to: target });
  replicateNow(state, leading, progress);
  advanceTransfer(state, leading, progress);
}

/** Moves a transfer to its next phases, as far as the progress of its target allows. */
export function advanceTransfer(state: CoreState, leading: Leading, progress: Progress): void {
  const { transfer } = leading;
  if (transfer?.to !== progress.id) return;
  if (transfer.phase === 'catchingUp' && progress.match >= transfer.index) {
    transfer.phase = 'closed';
    transfer.tick = state.now;
    // A deferred follower would miss the last entries, and the successor would have to probe it.
    broadcast(state, leading);
  }
  const hasSentAll = progress.state === 'replicate' && progress.next > state.log.lastIndex;
  if (transfer.phase !== 'closed' || !hasSentAll) return;
  transfer.phase = 'electing';
  sendTimeoutNow(state, transfer.to, 'entries');
}

/** Handles a heartbeat reply. TimeoutNow may have been lost, so the target gets it again. */
export function repeatTransfer(state: CoreState, leading: Leading, progress: Progress): void {
  const { transfer } = leading;
  if (transfer?.to !== progress.id) return;
  if (transfer.phase !== 'electing') advanceTransfer(state, leading, progress);
  else if (progress.match >= state.log.lastIndex) sendTimeoutNow(state, transfer.to, 'now');
}

/** Whether a reply only shows that the target has begun its campaign. The leader ignores it, and
 * steps down at the vote request. That comes after the acknowledgement of the last entries, so the
 * leader can still commit and answer them. */
export function awaitsVoteRequest(state: CoreState, { type, from, term }: Message): boolean {
  const transfer = state.leading?.transfer;
  if (transfer?.phase !== 'electing') return false;
  return type === 'heartbeatReply' && from === transfer.to && term === state.term + 1;
}

/**
 * Gives up a transfer that takes too long; proposals are accepted again. A forced transfer first
 * asks its target to campaign as it is, because a leader whose last entries reach nobody could
 * never hand over. That is safe: the voters still elect only a candidate with all committed
 * entries.
 */
export function tickTransfer(state: CoreState, leading: Leading): void {
  const { transfer } = leading;
  const { options, timeouts } = state;
  const ticksMax = options.transferTicksMax + 6 * timeouts.roundTripTicks;
  if (transfer === null || state.now - transfer.tick < ticksMax) return;
  const match = leading.followers.get(transfer.to)?.match ?? 0;
  if (transfer.isForced && match >= state.commit && match < state.log.lastIndex) {
    leading.transfer = { ...transfer, tick: state.now, isForced: false, phase: 'electing' };
    sendTimeoutNow(state, transfer.to, 'now');
    return;
  }
  leading.transfer = null;
  state.note('transfer given up', { to: transfer.to, reported: transfer.phase === 'electing' });
  state.reject(transfer.ref, 'TIMEOUT', 'the target did not take over in time');
  completeConfigurationChange(state, leading);
}
