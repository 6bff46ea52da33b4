/**
 * The rows at one moment: a read transaction of LMDB, shared by all readers between the same two
 * writes. The transaction ends when its last user has released it.
 */

import { assert } from '../../base/assert.ts';
import type { RowReader, Scan, StoreView } from '../../base/store.ts';
import type { LmdbFile } from './lmdb-file.ts';
import { RecordCursor } from './record-cursor.ts';
import { readTotals } from './record-totals.ts';
import { getRow, scanRows } from './row-trie.ts';

/** Matches a character above U+00FF, which no key contains. LMDB would get only the character's low
 * byte, and its wrong answer would look like damage. A bad key in a read must not make a server
 * discard its data. */
const notByte = /[\u0100-\uffff]/;

/** Converts a scan's bound that may have characters above U+00FF to a bound of bytes that has the
 * same keys below it; null: all keys are below the bound. */
function byteBound(bound: string): string | null {
  let at = bound.search(notByte);
  if (at === -1) return bound;
  while (at > 0 && bound[at - 1] === '\xff') at -= 1;
  if (at === 0) return null;
  return bound.slice(0, at - 1) + String.fromCharCode(bound.charCodeAt(at - 1) + 1);
}

/** A reference-counted read transaction of LMDB. The creator holds the first reference, and must
 * call `release`. */
export class Snapshot implements RowReader {
  readonly file: LmdbFile;
  /** The number of the last write transaction that this snapshot sees. */
  readonly lastTransaction: number;
  readonly #transaction: ReturnType<LmdbFile['beginRead']>;
  /** A pool of idle cursors. More than one may be needed, because a scan's callback may read
   * too. */
  readonly #cursors: RecordCursor[] = [];
  readonly #onEnd: () => void;
  #users = 1;

  /** Begins a read transaction, and verifies the store's totals. No write may be in progress during
   * the call.
   * @throws StoreDamageError */
  constructor(file: LmdbFile, onEnd: () => void) {
    this.file = file;
    this.lastTransaction = file.lastTransaction;
    this.#onEnd = onEnd;
    this.#transaction = file.beginRead();
    const cursor = this.#takeCursor();
    try {
      readTotals(cursor, this.lastTransaction);
    } catch (error) {
      cursor.raw.close();
      this.#transaction.end();
      throw error;
    }
    this.#cursors.push(cursor);
  }

  get(key: string): Uint8Array | null {
    if (notByte.test(key)) return null;
    const cursor = this.#takeCursor();
    try {
      return getRow(cursor, key);
    } finally {
      this.#cursors.push(cursor);
    }
  }

  scan(...[span, direction, take, use]: Scan): void {
    const [from, end] = [byteBound(span.from), span.end === null ? null : byteBound(span.end)];
    if (from === null) return;
    const cursor = this.#takeCursor();
    // The scan's callback may release its view. This extra reference keeps the transaction open
    // until the scan ends.
    this.#users += 1;
    try {
      scanRows(cursor, [{ from, end }, direction, take, use]);
    } finally {
      this.#cursors.push(cursor);
      this.release();
    }
  }

  /** Returns a view that keeps this transaction open until the view is released. */
  view(): StoreView {
    assert(this.#users > 0, 'a closed store has no views');
    this.#users += 1;
    let isOpen = true;
    const open = (): Snapshot => {
      assert(isOpen, 'a view is not read after its release');
      return this;
    };
    return {
      get: (key) => open().get(key),
      scan: (...scan) => open().scan(...scan),
      release: () => {
        if (isOpen) this.release();
        isOpen = false;
      },
    };
  }

  release(): void {
    if (this.#users === 1) this.end();
    else if (this.#users > 1) this.#users -= 1;
  }

  /** Ends the transaction now, even if views still use it. */
  end(): void {
    if (this.#users === 0) return;
    this.#users = 0;
    for (const cursor of this.#cursors.splice(0)) cursor.raw.close();
    this.#transaction.end();
    this.#onEnd();
  }

  #takeCursor(): RecordCursor {
    assert(this.#users > 0, 'a closed store is not read');
    return this.#cursors.pop() ?? new RecordCursor(this.#transaction.cursor());
  }
}
