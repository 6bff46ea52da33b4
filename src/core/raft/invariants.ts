/**
 * Assertions of Raft's safety rules, which stay on in production. The handlers keep these rules by
 * their own logic. If a handler is wrong, the server stops before it carries out the effects of
 * that step. Each check takes constant time, except that of a configuration.
 */

import { assert } from '../base/assert.ts';
import { isJoint } from './configuration/quorum.ts';
import type { CoreState } from './state.ts';
import type { Configuration } from './types.ts';

/** Asserts the invariants of the core's state that must hold after every step. */
export function assertConsistent(state: CoreState): void {
  const { log, leading, role } = state;
  assert(state.applied <= state.commit, 'only what is committed is applied');
  assert(state.commit <= log.lastIndex, 'the log has all that is committed');
  assert(log.persisted <= log.lastIndex, 'nothing beyond the log is on disk');
  assert(log.lastTerm <= state.term, 'no entry is of a later term than the server');
  assert((leading !== null) === (role === 'leader'), 'only a leader has followers');
  assert((state.leader === state.self) === (role === 'leader'), 'only a leader follows itself');
  if (leading === null) return;
  assert(state.vote === state.self, 'a leader has voted for itself');
  assert(log.lastTerm === state.term, "a leader's log ends in its own term");
}

/** Asserts that a leader may append the configuration `next`: any quorum of the current
 * configuration and any quorum of `next` have a member in common (thesis 4.3). */
export function assertSafeChange(state: CoreState, next: Configuration): void {
  const { configuration, configurationIndex } = state.log;
  assert(configurationIndex <= state.commit, 'a change begins when the last one is committed');
  assert(state.log.termAt(state.commit) === state.term, 'a leader commits before it changes');
  assert(!(isJoint(configuration) && isJoint(next)), 'a joint configuration is left first');
  const kept = isJoint(next) ? next.votersOutgoing : next.voters;
  assert(kept.join() === configuration.voters.join(), 'voters change only by joint consensus');
}
