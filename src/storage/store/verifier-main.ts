/**
 * The program of the verifier's process. LMDB may crash it on a damaged page. Each request has one
 * response. Import only types from here.
 */

import type { StoreError } from '../../base/store.js';
import { LmdbFile, loadAddon } from './lmdb-file.js';
import { checkPages, pageBytes, readHeader } from './lmdb-pages.js';
import { RecordCursor } from './record-cursor.js';
import { addTo, readTotals, type Tally, walkRecords } from './record-totals.js';
import { storeError } from './store-error.js';

/** Asks to check about `bytesMax` of a file. Nobody may write it until the response. */
export interface SliceRequest {
  readonly addon: string;
  readonly path: string;
  readonly bytesMax: number;
  /** Check the records after this key. null: go on with the check of the pages. */
  readonly after: string | null;
}

/** An intact slice. */
export interface Slice {
  readonly bytes: number;
  readonly isLast: boolean;
  /** For records: their tally, the key of the last one, and the totals of the file. */
  readonly records?: { readonly tally: Tally; readonly last: string; readonly totals: Tally };
}

/** A slice, or why it could not be checked. */
export type SliceResponse = Slice | { readonly error: StoreError };

let pages: Generator<void> | null = null;

process.title = 'quorate verifier';
process.on('message', (request: SliceRequest) => {
  try {
    process.send?.(request.after === null ? nextPages(request) : records(request, request.after));
  } catch (error) {
    pages = null;
    process.send?.({ error: storeError(error) });
  }
});
// A terminal sends these to the parent too, which decides.
for (const signal of ['SIGINT', 'SIGHUP']) process.on(signal, () => undefined);
process.send?.('ready');

function nextPages({ path, bytesMax }: SliceRequest): Slice {
  pages ??= checkPages(path);
  let bytes = 0;
  for (; pages !== null && bytes < bytesMax; bytes += pageBytes) {
    if (pages.next().done) pages = null;
  }
  return { bytes, isLast: pages === null };
}

function records({ addon, path, bytesMax }: SliceRequest, after: string): Slice {
  loadAddon(addon);
  readHeader(path);
  const file = new LmdbFile(path, { mode: 'unlocked', mapBytes: 1 });
  const transaction = file.beginRead();
  const cursor = new RecordCursor(transaction.cursor());
  try {
    const totals = readTotals(cursor, file.lastTransaction);
    const tally = { count: 0, sum: 0 };
    const { bytes, last } = walkRecords(cursor, after, bytesMax, () => {
      addTo(tally, 1, cursor.checksum);
      // A walk does not use the keys of inner pages, but each search does.
      if (!cursor.raw.has(cursor.key)) throw file.damage('a search misses a record');
    });
    return { bytes, isLast: last === null, records: { tally, last: last ?? after, totals } };
  } finally {
    cursor.raw.close();
    transaction.end();
    file.close();
  }
}
