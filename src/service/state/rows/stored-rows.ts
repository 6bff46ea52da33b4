/**
 * Copies the rows of the disk store into a snapshot, packed into runs of consecutive rows, and
 * checks such runs when a snapshot is restored.
 */

import { ByteWriter } from '../../../core/base/encoding/byte-writer.ts';
import { PackedRows, packedLength, packRow } from '../../../core/base/encoding/packed-rows.ts';
import type { RowReader, RowSpan, TakeRow } from '../../../core/base/store.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { RowOf } from '../snapshots/state-rows.ts';
import type { FreezeScope, FrozenPart, StatePart } from '../state-part.ts';
import type { Rows } from './rows.ts';
import { allTables, replicatedTables } from './tables.ts';

/** The most bytes in a run (consecutive rows packed together). Only a single long row exceeds
 * this. */
const runBytesMax = 32 * 1024;

/** The part of the state machine that puts the rows of the disk store into snapshots. */
export class StoredRows implements StatePart<never, RowOf<'stored'>> {
  readonly #rows: Rows;
  /** The key of the last restored row. */
  #last = '';

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  freeze(scope: FreezeScope): FrozenPart {
    const view = this.#rows.view();
    return {
      rows: runsIn(view, scope === 'all' ? [allTables] : replicatedTables),
      done: () => view.release(),
    };
  }

  /** Checks that the packed rows are in order. Storing them is left to `MachineRestoring`. */
  restore({ table, run }: RowOf<'stored'>): void {
    for (const [key, value] of new PackedRows([run])) {
      const isInOrder = key > this.#last && key >= allTables.from && key.charCodeAt(0) === table;
      if (!isInOrder || value === null) throw new StateRowError('a stored row out of order');
      this.#last = key;
    }
  }
}

/** Packs the rows of these key ranges into runs for a snapshot. Where a run ends must depend on the
 * rows alone, because servers compare a hash that covers the runs. */
function* runsIn(view: RowReader, spans: readonly RowSpan[]): Generator<RowOf<'stored'>> {
  const run = new ByteWriter(8 * runBytesMax, runBytesMax / 2);
  for (const span of spans) {
    for (let from: string | null = span.from; from !== null;) {
      const rest = { from, end: span.end };
      let table = 0;
      from = null;
      const pack: TakeRow = (key, value) => {
        const fits = run.length + packedLength(key, value) <= runBytesMax;
        if (run.length === 0) table = key.charCodeAt(0);
        else if (!fits || key.charCodeAt(0) !== table) from = key;
        if (from === null) packRow(run, key, value);
        return from === null;
      };
      view.scan(rest, 'ascending', pack, 'borrowed');
      if (run.length > 0) yield { kind: 'stored', table, run: run.finish() };
    }
  }
}
