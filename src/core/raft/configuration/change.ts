/**
 * Decides when a requested membership change may enter the log. conf-change.ts computes the new
 * configuration, commit.ts leaves the joint phase, cluster/membership/ decides whether a change is
 * wise.
 * Invariant: the log holds at most one change that is uncommitted or joint. No change enters before
 * an entry of the leader's own term is committed (the single-server bug of 2015, thesis 4.1).
 */

import type { ErrorCode } from '../../base/errors.ts';
import { ownEntry } from '../election/roles.ts';
import type { Input } from '../inputs.ts';
import type { Leading } from '../replication/leading.ts';
import { appendAsLeader, broadcast } from '../replication/replication.ts';
import type { CoreState } from '../state.ts';
import type { MemberChange, MemberId } from '../types.ts';
import { planChange } from './conf-change.ts';
import { isJoint } from './quorum.ts';

/** Handles a request to change the membership. */
export function onChange(state: CoreState, request: Extract<Input, { type: 'change' }>): void {
  const { leading, log } = state;
  if (leading === null) {
    state.reject(request.ref, 'NOT_LEADER', 'only the leader can change the membership');
    return;
  }
  const obstacle = obstacleTo(state, leading, request.expected);
  if (obstacle !== null) {
    state.reject(request.ref, obstacle.code, obstacle.message);
    return;
  }
  const early = earlyPromotion(leading, request.changes);
  if (early !== null) {
    state.reject(request.ref, 'CHANGE_REFUSED', `${early} has not reached its own admission yet`);
    return;
  }
  const index = log.lastIndex + 1;
  const plan = planChange(log.configuration, request.changes, index, request.reason);
  if (!plan.ok) {
    state.reject(request.ref, 'CHANGE_REFUSED', plan.message);
    return;
  }
  const entry = ownEntry(state, plan.configuration, request.timeMillis);
  state.emit({ type: 'accepted', ref: request.ref, index, term: state.term });
  appendAsLeader(state, leading, [entry]);
  broadcast(state, leading);
}

/** Appends the no-op that shows which members run, before the voters are changed. */
export function onProbe(state: CoreState): void {
  const { leading } = state;
  if (leading === null) return;
  appendAsLeader(state, leading, [ownEntry(state, null)]);
  broadcast(state, leading);
}

/**
 * Returns a learner that is to be promoted although the log entry that added it is not on its disk
 * yet; null if there is none. Such a learner grants no vote. If the leader failed in the joint
 * phase, a quorum that needs this vote could elect no leader.
 */
function earlyPromotion(leading: Leading, changes: readonly MemberChange[]): MemberId | null {
  for (const change of changes) {
    if (change.op !== 'promote') continue;
    const progress = leading.followers.get(change.id);
    if (progress !== undefined && progress.match < change.id) return change.id;
  }
  return null;
}

function obstacleTo(
  state: CoreState,
  leading: Leading,
  expected: number,
): { readonly code: ErrorCode; readonly message: string } | null {
  const { configuration, configurationIndex } = state.log;
  if (isJoint(configuration) || configurationIndex > state.commit) {
    return { code: 'CHANGE_IN_PROGRESS', message: 'another membership change is in progress' };
  }
  if (leading.transfer !== null) {
    return { code: 'CHANGE_IN_PROGRESS', message: 'the leadership is being transferred' };
  }
  if (!leading.ownTermCommitted) {
    return { code: 'CHANGE_IN_PROGRESS', message: 'the new leader has not committed an entry yet' };
  }
  if (expected !== configurationIndex) {
    const message = `the configuration is that of index ${configurationIndex}, not ${expected}`;
    return { code: 'CONFLICT', message };
  }
  return null;
}
