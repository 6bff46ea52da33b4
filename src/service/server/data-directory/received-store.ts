/**
 * Verifies a store's file that another server has sent, before anything of this server is replaced.
 *
 * Invariant: LMDB opens the file only after the walk over its pages has found it intact.
 */

import { WireError } from '../../../core/base/encoding/wire-error.ts';
import { checkpointHeader } from '../../../core/replica/checkpoints/checkpoint.ts';
import type { SnapshotHeader } from '../../../core/storage/codecs/snapshot-codec.ts';
import type { IncomingLocation } from '../../../core/storage/snapshots/incoming-files.ts';
import { damageIn } from '../../../core/storage/store/lmdb-pages.ts';
import { Snapshot } from '../../../core/storage/store/snapshot.ts';
import { storeError, toThrow } from '../../../core/storage/store/store-error.ts';
import { openToRead } from '../../../core/storage/store/store-files.ts';
import { verifyFile } from '../../../core/storage/store/verifier.ts';

/** Verifies all pages and rows of the file, and reads the header of its checkpoint. */
export const verifyStoreFile: NonNullable<IncomingLocation['verifyStoreFile']> = (
  path,
  { signal, onProgress },
  done,
) => {
  verifyFile(path, { onProgress, ...(signal && { signal }) })
    .then((error) => {
      if (error !== null) throw toThrow(error);
      return headerIn(path);
    })
    .then(
      (header) => process.nextTick(done, null, header),
      (error) => process.nextTick(done, storeError(error), null),
    );
};

function headerIn(path: string): SnapshotHeader | null {
  using file = openToRead(path);
  let rows: Snapshot | undefined;
  try {
    rows = new Snapshot(file, () => {});
    return checkpointHeader(rows);
  } catch (error) {
    throw error instanceof WireError ? damageIn(path, error.message) : error;
  } finally {
    rows?.release();
  }
}
