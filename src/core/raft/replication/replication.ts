/**
 * What the leader sends: appends (pipelined or as probes), heartbeats and snapshots, and requests
 * for old entries from disk. It decides what each follower receives next; commit.ts counts the
 * replies.
 * Invariants: a pipeline sends each entry to a follower once, even if messages are duplicated or
 * delayed. A heartbeat reply may release a probe, but never renumbers appends in flight.
 * Source: Raft thesis 10.2.1 and 10.2.2; etcd-io/raft's tracker.
 */

import { assert } from '../../base/assert.ts';
import { isVoter } from '../configuration/quorum.ts';
import { mayPause } from '../idle.ts';
import { assertSafeChange } from '../invariants.ts';
import type { AppendReply } from '../messages.ts';
import type { CoreState } from '../state.ts';
import type { Entry, Index, MemberId } from '../types.ts';
import type { Leading } from './leading.ts';
import { entryBytes } from './log.ts';
import type { Progress } from './progress.ts';

const none: readonly Entry[] = [];

/** Appends entries to the leader's own log, writes them and counts their bytes. Sends nothing. */
export function appendAsLeader(
  state: CoreState,
  leading: Leading,
  entries: readonly Entry[],
): void {
  leading.endPause();
  for (const entry of entries) {
    if (entry.configuration !== null) assertSafeChange(state, entry.configuration);
    leading.uncommittedBytes += entryBytes(entry);
  }
  const configured = state.log.append(entries);
  state.persist(null, entries);
  if (!configured) return;
  leading.syncFollowers();
  state.configured();
}

/** Sends every follower the entries that it lacks. */
export function broadcast(state: CoreState, leading: Leading): void {
  for (const progress of leading.followers.values()) replicateNow(state, leading, progress);
}

/** Sends a follower the entries that it lacks, even if a thrifty leader (thrifty.ts) had deferred
 * them to the next tick. */
export function replicateNow(state: CoreState, leading: Leading, progress: Progress): void {
  progress.isDeferred = false;
  replicate(state, leading, progress);
}

/** Sends one follower the entries that it lacks, as far as its state and window allow. */
export function replicate(state: CoreState, leading: Leading, progress: Progress): void {
  assert(progress.match < progress.next, 'what a follower has is not sent again');
  if (leading.alone && state.log.persisted < leading.firstIndex) return;
  if (progress.state === 'probe') {
    if (!progress.probeSent) probe(state, progress, true);
    return;
  }
  if (progress.isDeferred) return;
  const { log, options } = state;
  while (progress.state === 'replicate' && progress.next <= log.lastIndex && progress.windowOpen) {
    if (progress.next <= log.base.index) return startSnapshot(state, progress);
    if (progress.next < log.memoryFirst) return fetch(state, progress);
    const entries = log.batch(progress.next, options.appendBytesMax, options.appendEntriesMax);
    pipeline(state, progress, entries);
  }
}

function pipeline(state: CoreState, progress: Progress, entries: readonly Entry[]): void {
  const prevIndex = progress.next - 1;
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  sendAppend(state, progress, prevIndex, entries);
  progress.sent(prevIndex + entries.length, bytes);
}

function sendAppend(
  state: CoreState,
  progress: Progress,
  prevIndex: Index,
  entries: readonly Entry[],
): void {
  const prevTerm = state.log.termAt(prevIndex);
  assert(prevTerm !== null, 'an append begins within the log');
  progress.sequence++;
  progress.sentTick = state.now;
  progress.sentCommit = state.commit;
  state.sendNow({
    type: 'append',
    from: state.self,
    to: progress.id,
    term: state.term,
    sequence: progress.sequence,
    prevIndex,
    prevTerm,
    commit: state.commit,
    entries,
  });
}

/** Sends an append that tests whether the follower's log matches before `progress.next`. With
 * `withEntries` the append carries entries, in case the logs do match. */
function probe(state: CoreState, progress: Progress, withEntries: boolean): void {
  const { log, options } = state;
  if (progress.next <= log.base.index) return startSnapshot(state, progress);
  const inMemory = progress.next >= log.memoryFirst && progress.next <= log.lastIndex;
  const entries =
    withEntries && inMemory
      ? log.batch(progress.next, options.appendBytesMax, options.appendEntriesMax)
      : none;
  sendAppend(state, progress, progress.next - 1, entries);
  progress.probeSent = true;
}

function startSnapshot(state: CoreState, progress: Progress): void {
  progress.becomeSnapshot(state.log.base.index);
  state.emit({ type: 'sendSnapshot', to: progress.id });
  state.note('snapshot needed', { to: progress.id, index: state.log.base.index });
}

function fetch(state: CoreState, progress: Progress): void {
  const { log, options } = state;
  progress.pauseForFetch();
  const lastIndex = Math.min(log.memoryFirst - 1, progress.next + options.appendEntriesMax - 1);
  state.emit({
    type: 'fetch',
    to: progress.id,
    firstIndex: progress.next,
    lastIndex,
    bytesMax: options.appendBytesMax,
  });
}

/** Sends follower `to` the old entries that the driver has read from disk. `entries` is empty if
 * they were compacted away; the follower then needs a snapshot. */
export function onFetched(
  state: CoreState,
  leading: Leading,
  to: MemberId,
  entries: readonly Entry[],
): void {
  const progress = leading.followers.get(to);
  // The entries may no longer be wanted: a new term, a probe or a snapshot may have begun while the
  // disk was read.
  if (progress === undefined || progress.state !== 'fetching') return;
  progress.resumeFromFetch();
  const first = entries[0];
  if (first === undefined || progress.next <= state.log.base.index) {
    startSnapshot(state, progress);
    return;
  }
  // Entries read for an earlier request may not start at `next` any more. They are dropped, and
  // `replicate` fetches the right ones.
  if (first.index === progress.next && state.log.termAt(first.index) === first.term) {
    pipeline(state, progress, entries);
  }
  replicate(state, leading, progress);
}

/** The link to a follower broke: appends in its pipeline may be lost. */
export function onUnreachable(leading: Leading, peer: MemberId): void {
  const progress = leading.followers.get(peer);
  if (progress?.state !== 'replicate') return;
  // Without any answer the pipeline was a guess. A probe at index 1 would need a snapshot.
  progress.becomeProbe(progress.match === 0 ? leading.firstIndex : progress.match + 1);
}

/**
 * Handles a snapshot that did not reach its follower. Only the next heartbeat reply starts another
 * attempt, so a dead link is not flooded.
 */
export function onSnapshotFailed(state: CoreState, leading: Leading, to: MemberId): void {
  const progress = leading.followers.get(to);
  if (progress?.state !== 'snapshot') return;
  progress.becomeProbe(progress.match + 1);
  progress.probeSent = true;
  state.note('snapshot failed', { to });
}

/** Sends heartbeats, which carry the read-index round that waits for confirmation, if any. Only
 * voters need to get the heartbeats for a read. */
export function sendHeartbeats(state: CoreState, leading: Leading, to: 'all' | 'voters'): void {
  const { configuration } = state.log;
  const isIdle = to === 'all' && mayPause(state, leading);
  leading.pauseTicks = isIdle ? state.options.idlePauseTicks : 0;
  if (to === 'all' || configuration.learners.length === 0) leading.heartbeatTick = state.now;
  const round = leading.reads.inFlight ? leading.reads.round : 0;
  for (const progress of leading.followers.values()) {
    if (to === 'voters' && !isVoter(configuration, progress.id)) continue;
    const commit = Math.min(progress.match, state.commit);
    // The commit index may count as sent, because the next heartbeat repeats it if this heartbeat
    // is lost.
    progress.sentCommit = Math.max(progress.sentCommit, commit);
    const { self: from, term } = state;
    state.sendNow({ type: 'heartbeat', from, to: progress.id, term, commit, round, isIdle });
  }
}

/** Handles a successful reply to an append. Returns true when `match` advanced. */
export function onAccepted(progress: Progress, reply: AppendReply): boolean {
  if (reply.sequence <= progress.forgottenSequence) return false;
  if (reply.sequence === progress.lossCheckSequence) progress.lossCheckSequence = 0;
  const news = progress.acknowledged(reply.index);
  const fresh = reply.sequence > progress.floor;
  if (progress.state === 'probe') {
    if (news || (fresh && reply.index >= progress.match)) progress.becomeReplicate();
  } else if (progress.state === 'snapshot' && progress.match >= progress.pendingSnapshot) {
    progress.becomeReplicate();
  }
  return news;
}

/**
 * Handles a rejected append: moves `next` back to where the logs may match, and probes from there.
 * Stale rejections are ignored.
 */
export function onRejected(state: CoreState, progress: Progress, reply: AppendReply): void {
  if (progress.state === 'snapshot' || reply.sequence <= progress.floor) return;
  const meets = state.log.lastOfTermAtMost(reply.hintIndex, reply.hintTerm);
  const check = reply.sequence === progress.lossCheckSequence;
  if (check || (progress.state === 'probe' && reply.index === progress.match)) {
    // The follower had acknowledged `match` before this append was sent, and no longer has that
    // entry. Unless `match` is reset, the lost entries would never be sent again.
    state.note('follower lost data', { id: progress.id, match: progress.match, has: meets });
    progress.forget();
    progress.becomeProbe(meets + 1);
    return;
  }
  if (progress.state === 'probe') {
    if (reply.index !== progress.next - 1) return;
    progress.becomeProbe(Math.min(meets + 1, reply.index));
    return;
  }
  // A pipelined append was lost or reordered, so the follower rejects all later appends too. The
  // leader must go back and probe.
  progress.becomeProbe(reply.index <= progress.match ? progress.match + 1 : meets + 1);
}

/** Handles a heartbeat reply: detects what may have been lost in flight, and sends it again. */
export function onPulse(
  state: CoreState,
  leading: Leading,
  progress: Progress,
  lastIndex: Index,
): void {
  const { log } = state;
  if (progress.sentTick === state.now) return;
  if (leading.alone && log.persisted < leading.firstIndex) return;
  if (progress.state === 'probe') {
    // A repeated probe carries no entries. If the first probe is only slow, its entries would be
    // transferred twice.
    probe(state, progress, !progress.probeSent);
    return;
  }
  if (progress.state === 'snapshot') return checkSnapshot(state, progress, lastIndex);
  if (progress.state !== 'replicate') return;
  if (lastIndex < progress.match) {
    // The follower reports less than it has acknowledged: either the reply is stale, or the
    // follower lost data. Its answer to an empty append at `match` shows which.
    const stale = state.now - progress.lossCheckTick > state.timeouts.leaderStickinessTicks;
    if (progress.lossCheckSequence !== 0 && !stale) return;
    if (progress.match < log.base.index) return;
    sendAppend(state, progress, progress.match, none);
    progress.lossCheckSequence = progress.sequence;
    progress.lossCheckTick = state.now;
    return;
  }
  if (progress.next <= log.base.index) {
    startSnapshot(state, progress);
  } else if (progress.next <= log.lastIndex && progress.windowOpen) {
    replicate(state, leading, progress);
  } else if (progress.match < log.lastIndex) {
    // This empty append ignores the flow-control window. If the last appends were lost, the
    // follower rejects it, and so the leader learns of the loss.
    sendAppend(state, progress, progress.next - 1, none);
  }
}

/**
 * Checks whether a follower has installed its snapshot. A heartbeat reply only shows that the
 * follower's log is long enough, so an empty append must confirm the match. A rejection of that
 * append is ignored, because the follower's old log may be just as long.
 */
function checkSnapshot(state: CoreState, progress: Progress, lastIndex: Index): void {
  const { base } = state.log;
  if (lastIndex < progress.pendingSnapshot) return;
  if (lastIndex < base.index) startSnapshot(state, progress);
  else sendAppend(state, progress, base.index, none);
}

/** Sends the commit index to followers that no further append would soon inform. */
export function broadcastCommit(state: CoreState, leading: Leading): void {
  for (const progress of leading.followers.values()) sendCommit(state, leading, progress);
}

/** Sends the commit index at once to a follower whose clients wait for changes, unless another
 * commit follows soon. Other followers get the index with the next append or tick, which saves a
 * message (docs/adr/0006). */
export function notifyListeners(state: CoreState, leading: Leading, progress: Progress): void {
  const isLast = state.commit === state.log.lastIndex;
  if (progress.hasListeners && isLast) sendCommit(state, leading, progress);
}

/** Sends the commit index to a follower that was sent the whole log but not yet this index. */
function sendCommit(state: CoreState, leading: Leading, progress: Progress): void {
  const { log, commit, self: from, term } = state;
  if (progress.state !== 'replicate' || progress.next <= log.lastIndex) return;
  if (progress.sentCommit >= commit || !leading.ownTermCommitted) return;
  progress.sentCommit = commit;
  state.sendNow({ type: 'commitNotice', from, to: progress.id, term, index: commit });
}
