/**
 * Leadership transfer: the leader rejects proposals, lets the target catch up, and asks it to
 * campaign. The transfer ends when the target is elected, which this server sees as a change of
 * role, or with an error after a timeout.
 * Invariant: only a voter of the incoming set is asked to campaign.
 * Source: Raft thesis 3.10.
 */

import { sendTimeoutNow } from '../replication/commit.ts';
import type { Leading } from '../replication/leading.ts';
import type { Progress } from '../replication/progress.ts';
import { replicateNow } from '../replication/replication.ts';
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
  leading.transfer = { ref, to: target, tick: state.now, isForced, reported: false };
  state.note('transfer begun', { to: target });
  maybeReport(state, leading, progress);
  if (!leading.transfer.reported) replicateNow(state, leading, progress);
}

/**
 * Sends TimeoutNow to the target of a leadership transfer if the target has the whole log. Each
 * heartbeat reply of the target repeats the message, in case it was lost.
 */
export function maybeReport(state: CoreState, leading: Leading, progress: Progress): void {
  const { transfer } = leading;
  if (transfer === null || transfer.to !== progress.id) return;
  if (progress.match < state.log.lastIndex) return;
  transfer.reported = true;
  sendTimeoutNow(state, transfer.to);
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
  if (transfer.isForced && !transfer.reported && match >= state.commit) {
    leading.transfer = { ...transfer, tick: state.now, reported: true };
    sendTimeoutNow(state, transfer.to);
    return;
  }
  leading.transfer = null;
  state.note('transfer given up', { to: transfer.to, reported: transfer.reported });
  state.reject(transfer.ref, 'TIMEOUT', 'the target did not take over in time');
}
