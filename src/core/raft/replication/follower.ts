/**
 * The follower's side of replication: the leader's appends and heartbeats. It acknowledges only
 * what is on its disk. A rejection carries its best guess of where the logs meet, so that a leader
 * skips a whole term per round trip.
 * Invariants: committed entries are never truncated; a configuration is active while it is in the
 * log (thesis 4.1); the commit index never passes what is known to match the leader's log.
 * Source: Raft thesis 3.5, 5.
 */

import { assert } from '../../base/assert.ts';
import { becomeFollower } from '../election/roles.ts';
import type { Append, Heartbeat } from '../messages.ts';
import type { CoreState } from '../state.ts';
import { type Entry, type Index, type MemberId, noMember, type Term } from '../types.ts';

/**
 * Accepts `from` as the leader of this term and restarts the election timer. Returns false when the
 * term has another leader.
 * @param pauseTicks the idle pause that the leader announced; the timer counts from its end
 */
function follow(state: CoreState, from: MemberId, pauseTicks = 0): boolean {
  if (state.leader !== from) {
    if (state.leader !== noMember) {
      state.note('second leader in a term', { term: state.term, from, leader: state.leader });
      return false;
    }
    becomeFollower(state, state.term, from, 'another was elected');
  } else state.timeouts.leaderHeard(state.now - state.timerTick, state.now);
  state.leaderContactTick = state.now + pauseTicks;
  state.timerTick = state.now + pauseTicks;
  state.turnTick = null;
  return true;
}

/** True when the entries of an append are consecutive and their terms are valid. */
function isWellFormed(append: Append): boolean {
  const { entries, prevIndex, prevTerm, term } = append;
  let index = prevIndex;
  let last = prevTerm;
  for (const entry of entries) {
    index++;
    if (entry.index !== index || entry.term < last) return false;
    if ((entry.kind === 'configuration') !== (entry.configuration !== null)) return false;
    last = entry.term;
  }
  return last <= term;
}

/** Handles an append of this term's leader. */
export function onAppend(state: CoreState, append: Append): void {
  if (!follow(state, append.from)) return;
  if (!isWellFormed(append)) {
    state.note('malformed append', { from: append.from, prevIndex: append.prevIndex });
    return;
  }
  const { log } = state;
  const { prevIndex, entries } = append;
  // Below the commit index all logs are equal, so no check is needed there. The check would wrongly
  // fail for entries that this server has compacted away.
  if (prevIndex >= state.commit && log.termAt(prevIndex) !== append.prevTerm) {
    rejectAppend(state, append);
    return;
  }
  const matched = Math.max(prevIndex + entries.length, state.commit);
  take(state, prevIndex, entries);
  replyAppend(state, append, matched);
  state.commitTo(Math.min(append.commit, prevIndex + entries.length));
  commitKnown(state);
}

/**
 * Handles another member's report that `entry` is committed. If this server's log has that entry
 * too, it also has the same entries before it (Log Matching, thesis 3.5), so the commit index can
 * advance to the entry.
 */
export function onCommitted(
  state: CoreState,
  entry: { readonly index: Index; readonly term: Term },
): void {
  if (entry.index <= Math.max(state.commit, state.knownCommit?.index ?? 0)) return;
  state.knownCommit = { index: entry.index, term: entry.term };
  commitKnown(state);
}

/** Commits up to the entry that another member reported, once this log contains it. */
function commitKnown(state: CoreState): void {
  const known = state.knownCommit;
  if (known === null) return;
  if (state.log.termAt(known.index) === known.term) state.commitTo(known.index);
  if (known.index <= state.commit) state.knownCommit = null;
}

/** Appends and persists those of `entries` that the log lacks, after truncating any conflicting
 * entries. The logs must match at `prevIndex`. */
function take(state: CoreState, prevIndex: Index, entries: readonly Entry[]): void {
  const { log } = state;
  let from = Math.max(0, log.base.index - prevIndex);
  while (from < entries.length) {
    const entry = entries[from] as Entry;
    if (log.termAt(entry.index) !== entry.term) break;
    from++;
  }
  if (from >= entries.length) return;
  const fresh = from === 0 ? entries : entries.slice(from);
  const first = prevIndex + from + 1;
  let reconfigured = false;
  let cutFrom: Index | null = null;
  if (first <= log.lastIndex) {
    assert(first > state.commit, 'nothing committed is ever cut');
    state.note('log cut', { from: first, lastIndex: log.lastIndex });
    reconfigured = log.truncate(first);
    cutFrom = first;
  }
  const gained = log.append(fresh);
  state.persist(cutFrom, fresh);
  if (gained || reconfigured) state.configured();
}

function replyAppend(state: CoreState, append: Append, index: Index): void {
  state.sendPersisted({
    type: 'appendReply',
    from: state.self,
    to: append.from,
    term: state.term,
    sequence: append.sequence,
    ok: true,
    index,
    hintIndex: 0,
    hintTerm: 0,
    hasListeners: state.hasListeners,
  });
}

/** Rejects an append that does not match this log, or that has a lower term. */
export function rejectAppend(state: CoreState, append: Append): void {
  const { log } = state;
  const hintIndex = log.lastOfTermAtMost(append.prevIndex, append.prevTerm);
  state.sendPersisted({
    type: 'appendReply',
    from: state.self,
    to: append.from,
    term: state.term,
    sequence: append.sequence,
    ok: false,
    index: append.prevIndex,
    hintIndex,
    hintTerm: log.termAt(hintIndex) ?? 0,
    hasListeners: state.hasListeners,
  });
}

/** Handles a heartbeat of this term's leader. */
export function onHeartbeat(state: CoreState, heartbeat: Heartbeat): void {
  if (!follow(state, heartbeat.from, heartbeat.isIdle ? state.options.idlePauseTicks : 0)) return;
  if (heartbeat.commit <= state.log.lastIndex) {
    state.commitTo(heartbeat.commit);
  } else {
    // The leader's commit index in a heartbeat never exceeds what this server has acknowledged. So
    // this server has lost entries, and must not advance its commit index.
    state.note('own data lost', { commit: heartbeat.commit, lastIndex: state.log.lastIndex });
  }
  replyHeartbeat(state, heartbeat);
}

/** Answers a heartbeat. A leader of a lower term needs only the term of this reply. */
export function replyHeartbeat(state: CoreState, heartbeat: Heartbeat): void {
  state.sendNow({
    type: 'heartbeatReply',
    from: state.self,
    to: heartbeat.from,
    term: state.term,
    round: heartbeat.round,
    lastIndex: state.log.persisted,
  });
}
