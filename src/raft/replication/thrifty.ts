/**
 * A thrifty leader sends new entries at once only to the followers that made up its last commit,
 * and to those whose clients wait. The others are deferred: they get all new entries together at
 * the next tick. If one of the first fails or is slow, the commit waits for that tick.
 * Invariant: no follower is deferred beyond a tick. Only speed depends on this, never safety.
 * Source: Moraru, Andersen and Kaminsky, "There is more consensus in egalitarian parliaments",
 * 2013, section 6.2; docs/adr/0006.
 */

import type { CoreState } from '../state.js';
import type { Leading } from './leading.js';
import { replicateNow } from './replication.js';

/** Call it when the commit index has advanced. */
export function deferSpareFollowers(state: CoreState, leading: Leading): void {
  if (!leading.isThrifty) return;
  for (const progress of leading.followers.values()) {
    if (progress.match >= state.commit || progress.hasListeners) {
      if (progress.isDeferred) replicateNow(state, leading, progress);
    } else if (progress.next > state.commit) {
      // It was sent these entries. One that still catches up is never slowed down.
      progress.isDeferred = true;
    }
  }
}
