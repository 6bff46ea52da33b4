/**
 * Advances the leader's commit index. After a commit, reads may begin, a joint configuration is
 * left, and a leader that is no longer a voter hands over.
 * Invariant: only entries of the leader's own term are committed by counting (thesis 3.6.2, Figure
 * 8). The leader counts itself only by its own disk, and only in the sets that contain
 * it.
 */

import { assert } from '../../base/assert.ts';
import { leaveJoint } from '../configuration/conf-change.ts';
import { isJoint, quorumIndex } from '../configuration/quorum.ts';
import { becomeFollower, ownEntry } from '../election/roles.ts';
import { startRound } from '../reads/reads.ts';
import type { CoreState } from '../state.ts';
import { type MemberId, noMember } from '../types.ts';
import type { Leading } from './leading.ts';
import { appendAsLeader, broadcast, broadcastCommit, notifyListeners } from './replication.ts';
import { deferSpareFollowers } from './thrifty.ts';

/** Commits what a quorum has on disk. Called when a follower or the leader has persisted more. */
export function advanceCommit(state: CoreState, leading: Leading): void {
  const { log } = state;
  const index = quorumIndex(log.configuration, leading.matches);
  if (index <= state.commit || log.termAt(index) !== state.term) return;
  leading.uncommittedBytes -= log.bytesBetween(state.commit + 1, index);
  const first = !leading.ownTermCommitted;
  const before = state.commit;
  state.commitTo(index);
  deferSpareFollowers(state, leading, before);
  if (first) startRound(state, leading);
  // The former leader answers its last requests when it learns of this commit.
  if (first && state.isHandover) broadcastCommit(state, leading);
  for (const progress of leading.followers.values()) notifyListeners(state, leading, progress);
  completeConfigurationChange(state, leading);
}

/**
 * Continues a committed membership change. Appends the final configuration once the joint one is
 * applied here, even if an earlier leader began the change. Hands over the leadership when this
 * server is no voter in the committed final configuration.
 */
export function completeConfigurationChange(state: CoreState, leading: Leading): void {
  const { configuration, configurationIndex } = state.log;
  if (configurationIndex > state.commit || !leading.ownTermCommitted) return;
  // The successor would lack a further entry, and lose its election. It continues the change.
  if (leading.isClosed) return;
  if (isJoint(configuration)) {
    if (state.applied < configurationIndex) return;
    appendAsLeader(state, leading, [ownEntry(state, leaveJoint(configuration))]);
    dropLostTransfer(state, leading);
    broadcast(state, leading);
  } else if (!configuration.voters.includes(state.self)) {
    handOver(state, leading);
  }
}

/** Gives up a leadership transfer whose target has lost its vote in the membership change. */
function dropLostTransfer(state: CoreState, leading: Leading): void {
  const { transfer } = leading;
  if (transfer === null || state.log.configuration.voters.includes(transfer.to)) return;
  leading.transfer = null;
  state.reject(transfer.ref, 'CHANGE_REFUSED', 'the target is no voter any more');
}

function handOver(state: CoreState, leading: Leading): void {
  broadcast(state, leading);
  broadcastCommit(state, leading);
  const best = leading.bestVoter();
  if (best !== null) sendTimeoutNow(state, best.id, 'entries');
  becomeFollower(state, state.term, noMember, 'no voter in the committed configuration');
  state.isHandover = best !== null;
}

/** Asks `to` to campaign at once.
 * @param after `entries`: the request follows the appends that are on their way */
export function sendTimeoutNow(state: CoreState, to: MemberId, after: 'now' | 'entries'): void {
  assert(state.log.configuration.voters.includes(to), 'only a voter is asked to campaign');
  const message = { type: 'timeoutNow', from: state.self, to, term: state.term } as const;
  state.emit({ type: 'send', message, after });
}
