/**
 * The keys as they would be after the changes of a transaction, while the store stays as it is.
 *
 * Invariant: listing the first keys of a range costs about as much as those keys, however many keys
 * the transaction has written or deleted. A long run of deleted keys is walked once, not once for
 * each range. key-work.ts relies on that: it counts little work for a range with a limit.
 */

import sortedBTree from 'sorted-btree';
import type { ByteText } from '../../../core/base/text/byte-text.ts';
import type { KeyReader } from './key-reader.ts';
import { isWithin, type KeySpan, SpanSet } from './key-span.ts';
import type { KeyVersion } from './key-version.ts';

type Direction = 'ascending' | 'descending';

/** After this many deleted keys in a row, a scan jumps. A jump starts a new scan, which reads
 * ahead, so a short run is cheaper to walk. */
const keysBeforeJump = 8;

/** Changes of keys on top of the store. No transaction may put a key after deleting it
 * (key-validation.ts). */
export class KeyDraft {
  readonly #reader: KeyReader;
  readonly #position: number;
  readonly #written = new sortedBTree.default<ByteText, KeyVersion>();
  /** Ranges in which no stored key is left. They may have written keys, because neighbouring
   * deletions are joined across the gaps between them. */
  readonly #deleted = new SpanSet();

  /** @param position the store is read as it was before this change of its history */
  constructor(reader: KeyReader, position: number) {
    this.#reader = reader;
    this.#position = position;
  }

  put(version: KeyVersion): void {
    this.#written.set(version.key, version);
  }

  delete(span: KeySpan): void {
    this.#deleted.add(span);
    for (const { key } of this.#writtenIn(span, 'ascending')) this.#written.delete(key);
  }

  /** Yields the keys of a range. A written key replaces the stored one. */
  *list(span: KeySpan, direction: Direction): Generator<KeyVersion> {
    const written = this.#writtenIn(span, direction);
    let own = written.next().value;
    for (const stored of this.#storedIn(span, direction)) {
      let isReplaced = false;
      while (own !== undefined && !isBefore(stored.key, own.key, direction)) {
        isReplaced = own.key === stored.key;
        yield own;
        own = written.next().value;
      }
      if (!isReplaced) yield stored;
    }
    if (own !== undefined) yield own;
    yield* written;
  }

  /** Yields the written keys of a range. Each may be deleted before the next is asked for. */
  *#writtenIn(span: KeySpan, direction: Direction): Generator<KeyVersion, undefined> {
    const tree = this.#written;
    const isAscending = direction === 'ascending';
    let pair = isAscending
      ? tree.getPairOrNextHigher(span.from)
      : tree.nextLowerPair(span.end ?? undefined);
    while (pair !== undefined && isWithin(pair[0], span)) {
      yield pair[1];
      pair = isAscending ? tree.nextHigherPair(pair[0]) : tree.nextLowerPair(pair[0]);
    }
  }

  /** Yields the stored keys of a range that are not deleted. It jumps over long runs of deleted
   * keys, because a deletion counts as little work, however many keys it has. */
  *#storedIn(span: KeySpan, direction: Direction): Generator<KeyVersion> {
    /** The first deleted key since the last key that was yielded. */
    let runStart: ByteText | null = null;
    let rest: KeySpan | null = span;
    while (rest !== null) {
      const versions = this.#reader.list(rest, this.#position, direction);
      let skipped = 0;
      rest = null;
      for (const version of versions) {
        if (version === null) continue;
        if (this.#deleted.spanWith(version.key) === null) {
          runStart = null;
          skipped = 0;
          yield version;
          continue;
        }
        runStart ??= version.key;
        if (++skipped < keysBeforeJump) continue;
        rest = beyond(span, this.#join(runStart, version.key), direction);
        break;
      }
    }
  }

  /** Joins the deletions from one key to another, between which no stored key is left, so that
   * later scans jump over all of them at once.
   * @returns the whole deleted range around these keys */
  #join(a: ByteText, b: ByteText): KeySpan {
    this.#deleted.add(a < b ? { from: a, end: `${b}\0` } : { from: b, end: `${a}\0` });
    return this.#deleted.spanWith(a) as KeySpan;
  }
}

function isBefore(a: ByteText, b: ByteText, direction: Direction): boolean {
  return direction === 'ascending' ? a < b : a > b;
}

/** The part of `span` that a scan reaches after `gone`; null: there is none. */
function beyond(span: KeySpan, gone: KeySpan, direction: Direction): KeySpan | null {
  if (direction === 'descending') return gone.from > span.from ? { ...span, end: gone.from } : null;
  return gone.end !== null && isWithin(gone.end, span) ? { ...span, from: gone.end } : null;
}
