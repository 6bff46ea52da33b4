/**
 * A thrifty leader sends new entries at once only to the followers that made up its last commit,
 * and to those whose clients wait. The others are deferred: they get all new entries together at
 * the next tick, or as soon as a commit is overdue.
 * Invariants: no entry is deferred beyond a tick, nor while the leader's credit is negative. Only
 * speed depends on this, never safety.
 * Source: Moraru, Andersen and Kaminsky, "There is more consensus in egalitarian parliaments",
 * 2013, section 6.2; Dean and Barroso, "The tail at scale", 2013; docs/adr/0006.
 */

import { isQuorum } from '../configuration/quorum.ts';
import type { Proposal } from '../inputs.ts';
import type { CoreState } from '../state.ts';
import type { Index, MemberId } from '../types.ts';
import type { Leading } from './leading.ts';
import { broadcast, replicate, replicateNow } from './replication.ts';

/** What a commit adds to the leader's credit: a usual one, an overdue one that a deferred follower
 * has rescued, and another overdue one. So thrift delays one commit in a thousand, and one for each
 * five that are late anyway, which hardly moves the 99th percentile. */
const credits = { usual: 1, rescued: -1000, late: 200 };
const creditMax = 2000;

/** A follower that has lost this many races in a row is slower or further away than the others. */
const lostRacesMax = 8;

/** Sends the entries of these proposals. A deferred follower that has forwarded one needs its entry
 * anyway, so it takes the place of the others, if that leaves a quorum. */
export function sendProposed(
  state: CoreState,
  leading: Leading,
  proposals: readonly Proposal[],
): void {
  const { followers } = leading;
  const waits = (id: MemberId): boolean => proposals.some(({ from }) => from === id);
  const standsIn = (id: MemberId): boolean => {
    const progress = followers.get(id);
    return progress?.isDeferred === true && progress.lostRaces < lostRacesMax && waits(id);
  };
  const isSwap = isQuorum(state.log.configuration, (id) => id === state.self || standsIn(id));
  for (const progress of followers.values()) {
    progress.isDeferred ||= isSwap && !progress.hasListeners && progress.next > state.commit;
    progress.isDeferred &&= leading.isThrifty && leading.credit >= 0 && !waits(progress.id);
    if (progress.isDeferred) progress.deferredIndex = state.log.lastIndex;
    replicate(state, leading, progress);
  }
}

/** Sends deferred followers their entries; call it at each tick. They stay deferred only while the
 * leader is busy, and not beyond a heartbeat: then all race, and the fastest are chosen anew. */
export function sendDeferred(state: CoreState, leading: Leading): void {
  const isRace = state.now % state.options.heartbeatTicks === 0;
  for (const progress of leading.followers.values()) {
    if (!progress.isDeferred) continue;
    const wasBehind = progress.next <= state.log.lastIndex;
    replicateNow(state, leading, progress);
    progress.isDeferred = wasBehind && !isRace && progress.next > state.log.lastIndex;
  }
}

/** Asks all followers, if the entry at `index` is still not committed. */
export function onOverdue(state: CoreState, leading: Leading, index: Index): void {
  if (index <= state.commit) return;
  leading.isOverdue = true;
  broadcast(state, leading);
}

/** Chooses the followers whose new entries wait for the next tick: those that the last commit did
 * not need. Call it when the commit index has advanced from `before`. */
export function deferSpareFollowers(state: CoreState, leading: Leading, before: Index): void {
  if (!leading.isThrifty) return;
  const { commit } = state;
  const followers = [...leading.followers.values()];
  const wasRace = followers.every(({ deferredIndex }) => deferredIndex < commit);
  const isRescued = followers.some((one) => one.match >= commit && one.deferredIndex > before);
  const kind = !leading.isOverdue ? 'usual' : isRescued ? 'rescued' : 'late';
  leading.credit = Math.min(creditMax, leading.credit + credits[kind]);
  leading.isOverdue = false;
  for (const progress of followers) {
    if (wasRace) progress.lostRaces = progress.match >= commit ? 0 : progress.lostRaces + 1;
    if (progress.match >= commit || progress.hasListeners || leading.credit < 0) {
      if (progress.isDeferred) replicateNow(state, leading, progress);
    } else if (progress.next > commit) {
      // Only a follower that was already sent the committed entries is deferred. Deferring a
      // follower that still catches up would slow it down.
      progress.isDeferred = true;
    }
  }
}
