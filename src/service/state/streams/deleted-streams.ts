/**
 * The most recent deletions of streams. Only a client that follows all streams with a prefix needs
 * this list, to learn whether it has missed records. A listed name can be used again. Of older
 * deletions, only the highest log indexes are kept.
 *
 * Invariant: each deletion of a stream that ever had a record is listed, or covered by `forgotten`.
 */

import {
  decode,
  encode,
  record,
  text,
  u64,
  type ValueOf,
} from '../../../core/base/encoding/format.ts';
import type { Index } from '../../../core/raft/types.ts';
import { streamNameBytesMax } from '../../model/limits.ts';
import type { Rows } from '../rows/rows.ts';
import type { RowOf } from '../snapshots/state-rows.ts';
import { firstRows, keyOf, section, shared, spanOf } from './stream-table.ts';

/** The most deletions of streams that are listed: at most 3 MB in the disk store. */
export const deletionsMax = 10_000;

const deletion = record({
  /** Index of the log entry that deleted the stream. */
  index: u64,
  stream: text(streamNameBytesMax, 'stream name'),
  /** The sequence number of the stream's last record, the index of the log entry with that record,
   * and the index of the entry that trimmed or deleted the record. */
  lastSeq: u64,
  recordIndex: u64,
  trimIndex: u64,
});

/** The deletion of a stream. */
export type Deletion = ValueOf<typeof deletion>;

/** The list of the most recently deleted streams. */
export class DeletedStreams {
  readonly #rows: Rows;
  #state: RowOf<'deletions'> = {
    kind: 'deletions',
    count: 0,
    lastIndex: 0,
    index: 0,
    recordIndex: 0,
  };

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** The highest `index` and `recordIndex` among the old deletions that were dropped from the
   * list. */
  get forgotten(): Pick<Deletion, 'index' | 'recordIndex'> {
    return this.#state;
  }

  /** The log index of the newest deletion of a stream; 0: there is none. */
  get lastIndex(): Index {
    return this.#state.lastIndex;
  }

  add(added: Deletion): void {
    this.#rows.put(keyOf(shared, section.deletions, added.index), encode(deletion, added));
    const state = { ...this.#state, lastIndex: added.index };
    if (state.count < deletionsMax) state.count += 1;
    else {
      const oldest = this.after(state.index, 1)[0] as Deletion;
      this.#rows.delete(keyOf(shared, section.deletions, oldest.index));
      state.index = oldest.index;
      state.recordIndex = Math.max(state.recordIndex, oldest.recordIndex);
    }
    this.#state = state;
  }

  /** Returns up to `limit` listed deletions after the log entry `index`, the oldest first. */
  after(index: Index, limit: number): readonly Deletion[] {
    if (index >= this.#state.lastIndex) return [];
    const found = firstRows(this.#rows, spanOf(shared, section.deletions, index + 1), limit);
    return found.map(([, value]) => decode(deletion, value));
  }

  freeze(): RowOf<'deletions'> {
    return this.#state;
  }

  restore(row: RowOf<'deletions'>): void {
    this.#state = row;
  }
}
