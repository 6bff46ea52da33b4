/**
 * Copies the rows of the store into a snapshot, and back.
 */

import type { RowReader, RowSpan } from '../../base/store.js';
import { byteText, textBytes } from '../commands/byte-text.js';
import { type RowOf, StateRowError } from '../snapshot/state-rows.js';
import type { FreezeScope, FrozenPart, StatePart } from '../state-part.js';
import { type Rows, rowsIn } from './rows.js';
import { allTables, replicatedTables } from './tables.js';

/** The rows of all tables, as a part of the state. */
export class StoredRows implements StatePart<never, RowOf<'stored'>> {
  readonly #rows: Rows;
  /** The key of the last restored row. */
  #last = allTables.from;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  freeze(scope: FreezeScope): FrozenPart {
    const view = this.#rows.view();
    return {
      rows: storedRows(view, scope === 'all' ? [allTables] : replicatedTables),
      done: () => view.release(),
    };
  }

  restore(row: RowOf<'stored'>): void {
    const key = byteText(row.key);
    if (key < this.#last) throw new StateRowError('a stored row out of order');
    this.#last = `${key}\0`;
    this.#rows.put(key, new Uint8Array(row.value));
  }
}

function* storedRows(view: RowReader, spans: readonly RowSpan[]): Generator<RowOf<'stored'>> {
  for (const span of spans) {
    for (const [key, value] of rowsIn(view, span))
      yield { kind: 'stored', key: textBytes(key), value };
  }
}
