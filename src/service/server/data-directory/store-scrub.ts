/**
 * Lets the scrubber, which checks files for damage in the background, check the LMDB store. Damage
 * that it finds there leads to a repair, like damage that a read finds.
 */

import type { Log } from '../../../core/base/log.ts';
import type { GuardedStore } from '../../../core/replica/checkpoints/guarded-store.ts';
import type { StoreScrub } from '../../../core/storage/log/scrubber.ts';
import type { LmdbStore } from '../../../core/storage/store/lmdb-store.ts';

/** Makes the function that checks all of `engine` for damage, and reports damage to `store`, the
 * wrapper through which the server uses the engine. */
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
