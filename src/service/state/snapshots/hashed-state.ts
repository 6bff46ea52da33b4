/**
 * Prepares the machine's state for the hash by which servers compare their states.
 */

import type { HashedState } from '../../../core/machine/state-machine.ts';
import type { FrozenKeys } from '../keys/frozen-keys.ts';
import { canonicalRows } from './canonical-rows.ts';
import { StateChunks } from './state-codec.ts';
import type { FrozenState } from './state-rows.ts';

/** Joins the replicated rows and the keys, which must have been frozen at the same entry. */
export function hashedState(frozen: FrozenState, keys: FrozenKeys): HashedState {
  const { base, timeMillis, version } = frozen;
  return {
    base,
    timeMillis,
    version,
    *addTo(digest) {
      const chunks = new StateChunks(canonicalRows(frozen.rows));
      for (let chunk = chunks.next(); chunk !== null; chunk = chunks.next()) {
        digest.bytes(chunk);
        yield chunk.length;
      }
      // The view of the store is released now, because the store's file grows while a view is open,
      // and hashing the keys needs no view.
      frozen.done();
      yield* keys.addTo(digest);
    },
    isLost: () => keys.isLost,
    done: () => {
      frozen.done();
      keys.done();
    },
  };
}
