/**
 * The program of the verifier's process. LMDB may crash this process on a damaged page. Each
 * request has one response. Other modules may import only types from this file, because loading it
 * starts the program.
 */

import { pageBytes } from '../../base/encoding/packed-pages.ts';
import type { StoreError } from '../../base/store.ts';
import { LmdbFile, loadAddon } from './lmdb-file.ts';
import { checkPages, readHeader } from './lmdb-pages.ts';
import { RecordCheck } from './record-check.ts';
import { RecordCursor } from './record-cursor.ts';
import { addTo, readTotals, type Tally, walkRecords } from './record-totals.ts';
import { storeError } from './store-error.ts';

/** Asks to check about `bytesMax` of a file. Nobody may change what is checked meanwhile. */
export interface SliceRequest {
  readonly addon: string;
  readonly path: string;
  readonly bytesMax: number;
  /** The key after which records are to be checked; null: continue the walk over all pages
   * instead. */
  readonly after: string | null;
  /** For that walk over a file in use: the header pages of an open transaction, in base64. */
  readonly headers?: string | undefined;
}

/** The result of checking a part (slice) of the store's file that was found intact. */
export interface Slice {
  readonly bytes: number;
  readonly isLast: boolean;
  /** Set if records were checked: their count and checksum sum, the key of the last record, and the
   * totals that the file stores. */
  readonly records?: { readonly tally: Tally; readonly last: string; readonly totals: Tally };
}

/** The verifier's response: an intact slice, or the damage or other error that it found. */
export type SliceResponse = Slice | { readonly error: StoreError };

/** A slice of the walk ends after this time, so that a slow disk does not look like a hanging one,
 * milliseconds. */
const walkMillisMax = 200;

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
// A terminal or systemd sends these signals to the parent process too. The parent decides when this
// process ends, so they are ignored here. At SIGUSR1, Node would also open its debugger.
for (const signal of ['SIGINT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'])
  process.on(signal, () => undefined);
process.send?.('ready');

function nextPages({ path, bytesMax, headers }: SliceRequest): Slice {
  pages ??= checkPages(
    path,
    new RecordCheck(),
    headers ? Buffer.from(headers, 'base64') : undefined,
  );
  let bytes = 0;
  const endsAt = Date.now() + walkMillisMax;
  for (; pages !== null && bytes < bytesMax && Date.now() < endsAt; bytes += pageBytes) {
    if (pages.next().done) pages = null;
  }
  return { bytes, isLast: pages === null };
}

function records({ addon, path, bytesMax }: SliceRequest, after: string): Slice {
  loadAddon(addon);
  readHeader(path);
  using file = new LmdbFile(path, { mode: 'unlocked', mapBytes: 1 });
  using closing = new DisposableStack();
  const cursor = new RecordCursor(file.readUntil(closing));
  const totals = readTotals(cursor, file.lastTransaction);
  const tally = { count: 0, sum: 0 };
  const { bytes, last } = walkRecords(cursor, after, bytesMax, () => {
    addTo(tally, 1, cursor.checksum);
    // Stepping through the leaves does not use the keys of the B-tree's inner pages. Without this
    // lookup, damage to those keys would go unnoticed.
    if (!cursor.raw.has(cursor.key)) throw file.damage('a search misses a record');
  });
  return { bytes, isLast: last === null, records: { tally, last: last ?? after, totals } };
}
