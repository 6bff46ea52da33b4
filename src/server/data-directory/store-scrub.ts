/**
 * The scrubber's step for the store. Damage there ends in a repair, like damage that a read finds.
 */

import type { Log } from '../../base/log.js';
import type { GuardedStore } from '../../replica/checkpoints/guarded-store.js';
import type { StoreScrub } from '../../storage/offline/scrubber.js';
import type { LmdbStore } from '../../storage/store/lmdb-store.js';

/** Scrubs `engine`, and reports its damage to the store around it. */
export function storeScrub(
  engine: Pick<LmdbStore, 'scrub'>,
  store: GuardedStore,
  log: Log,
): StoreScrub {
  return (bytesPerSecond, onProgress, done) => {
    const stopping = new AbortController();
    void engine.scrub({ bytesPerSecond, onProgress, signal: stopping.signal }).then((error) => {
      if (error?.code === 'DAMAGED') store.reportDamage(error.message);
      else if (error !== null && error.code !== 'ABORT_ERR') {
        log.warn({ reason: error.message }, 'the store could not be scrubbed in this round');
      }
      done();
    });
    return () => stopping.abort();
  };
}
