/**
 * The rows (key-value entries of the state) that an import of ZooKeeper creates. They go to a
 * temporary store in batches, so that the data need not fit into memory.
 */

import type { RowChanges, Store } from '../../core/base/store.ts';
import { mebibyte } from '../../core/base/text/units.ts';
import { promised } from '../../core/storage/disk/disk-errors.ts';
import { Rows } from '../state/rows/rows.ts';

const makeSpace = 'set TMPDIR to a directory with space for the data';

/** Writes rows to the temporary store of an import. @throws QuorateError when the disk fails */
export function writeImported(store: Store, changes: RowChanges): Promise<void> {
  return promised((done) => store.write(changes, done), { ENOSPC: makeSpace, EDQUOT: makeSpace });
}

/** The rows of an imported state. The importer calls `drain` after each step, which writes full
 * batches to the store. */
export class ImportRows extends Rows {
  readonly #store: Store | undefined;
  readonly #batchBytes: number;

  /** @param store an empty store @default the rows stay in memory
   * @param batchBytes the memory that changed rows may take before they are written */
  constructor(store?: Store, batchBytes = 8 * mebibyte) {
    super(store);
    this.#store = store;
    this.#batchBytes = batchBytes;
  }

  /** Writes the changed rows if they fill a batch. @throws QuorateError when the disk fails */
  async drain(): Promise<void> {
    const store = this.#store;
    if (store === undefined || this.overlayBytes < this.#batchBytes) return;
    const { changes, written } = this.takeBatch();
    await writeImported(store, changes);
    written();
  }
}
