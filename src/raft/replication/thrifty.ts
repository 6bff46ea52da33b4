/**
 * A thrifty leader sends new entries at once only to the followers that made up its last commit,
 * and to those whose clients wait. The others are deferred: they get all new entries together at
 * the next tick. If a follower that gets entries at once fails or is slow, the commit waits for
 * that tick.
 * Invariant: no follower is deferred beyond a tick. Only speed depends on this, never safety.
 * Source: Moraru, Andersen and Kaminsky, "There is more consensus in egalitarian parliaments",
 * 2013, section 6.2; docs/adr/0006.
 */

import type { CoreState } from '../state.ts';
import type { Leading } from './leading.ts';
import { replicateNow } from './replication.ts';

/** Chooses the followers whose new entries wait for the next tick: those that the last commit did
 * not need. Call it when the commit index has advanced. */
export function deferSpareFollowers(state: CoreState, leading: Leading): void {
  if (!leading.isThrifty) return;
  for (const progress of leading.followers.values()) {
    if (progress.match >= state.commit || progress.hasListeners) {
      if (progress.isDeferred) replicateNow(state, leading, progress);
    } else if (progress.next > state.commit) {
      // Only a follower that was already sent the committed entries is deferred. Deferring a
      // follower that still catches up would slow it down.
      progress.isDeferred = true;
    }
  }
}
