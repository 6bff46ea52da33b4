/**
 * A view of the key-value store at one moment, with all versions that could still be read or
 * watched at that moment. The state machine goes on applying entries while the view is read.
 *
 * Invariant: what the view yields depends only on the log. Its iterators also yield null now and
 * then, so that the caller can pause.
 */

import sortedBTree from 'sorted-btree';
import type { ByteText } from '../../base/text/byte-text.js';
import type { StateDigest } from '../snapshots/state-digest.js';
import type { KeyChange } from './key-history.js';
import { liveOf } from './key-index.js';
import type { KeyReader } from './key-reader.js';
import type { KeyValues } from './key-values.js';
import type { KeyVersion } from './key-version.js';

/** The most memory for sorting keys by age, and the bytes that each key takes besides its name. */
const sortedBytesMax = 32 * 1024 * 1024;
const sortedKeyCost = 80;

/** A point-in-time view of the keys and their history. Call `done` when finished: until then, the
 * history cannot be removed. After each pause, check `isLost` before reading on. */
export class FrozenKeys {
  readonly revision: number;
  readonly compactedRevision: number;
  /** The first revision whose changes can be read from this view (`KeyValues.historyFrom`). */
  readonly historyFrom: number;
  readonly reader: KeyReader;
  readonly done: () => void;
  readonly #keys: KeyValues;
  readonly #history: KeyValues['history'];

  constructor(keys: KeyValues) {
    this.revision = keys.revision;
    this.compactedRevision = keys.compactedRevision;
    this.historyFrom = keys.historyFrom;
    this.reader = keys.reader;
    this.#keys = keys;
    this.#history = keys.history;
    this.done = keys.hold(keys.historyFrom);
  }

  /** True if the server has stopped protecting this view from compaction, and has removed rows that
   * the view needs. */
  get isLost(): boolean {
    return this.#keys.sweptRevision > this.historyFrom;
  }

  /** Yields the keys as they were at a revision, sorted. A null only lets the caller pause. */
  keysAt(revision: number): Iterable<KeyVersion | null> {
    return this.reader.list({ from: '', end: null }, this.#history.positionOf(revision + 1));
  }

  /** The changes of the revisions from `first` to `last`, in order. */
  *changes(first: number, last: number): Generator<KeyChange> {
    const end = this.#history.positionOf(last + 1);
    for (let at = this.#history.positionOf(first); at < end; at++) yield this.reader.changeAt(at);
  }

  /**
   * Yields the keys at `revision` whose last change is older than the revision `before`, the oldest
   * first. If these keys do not fit into memory, all keys are scanned several times, and each pass
   * yields the next oldest keys.
   */
  *byAge(
    revision: number,
    before: number,
    bytesMax = sortedBytesMax,
  ): Generator<KeyVersion | null> {
    const position = this.#history.positionOf(revision + 1);
    for (let from = 0; from < position; ) {
      const oldest = new sortedBTree.default<number, ByteText>();
      let end = position;
      let bytes = 0;
      for (const version of this.keysAt(revision)) {
        yield null;
        if (version === null || version.modRevision >= before) continue;
        if (version.position < from || version.position >= end) continue;
        oldest.set(version.position, version.key);
        bytes += sortedKeyCost + version.key.length;
        while (bytes > bytesMax && oldest.size > 1) {
          end = oldest.maxKey() as number;
          bytes -= sortedKeyCost + (oldest.get(end) as ByteText).length;
          oldest.delete(end);
        }
      }
      for (const key of oldest.values()) yield this.reader.get(key, position);
      from = end;
    }
  }

  /** Adds all keys and changes to a digest. Each step yields about how many bytes were read, so
   * that the caller can pause. */
  *addTo(digest: StateDigest): Generator<number> {
    const add = (version: KeyVersion | null): number => {
      if (version === null) return rowBytes;
      const { key, createRevision, modRevision, subRevision, lease } = version;
      digest.text(key);
      for (const n of [createRevision, modRevision, subRevision, version.version]) digest.number(n);
      digest.text(String(lease));
      digest.bytes(this.reader.valueOf(version));
      return rowBytes + key.length + version.valueBytes;
    };
    for (const version of this.keysAt(this.revision)) yield add(version);
    for (const { now, previous } of this.changes(this.historyFrom, this.revision)) {
      // The new value need not be hashed here: it is hashed as a live key above, or as the previous
      // value of a later change.
      digest.text(now.key);
      digest.number(now.modRevision);
      yield now.key.length + add(liveOf(previous));
    }
  }
}

/** The cost of reading one row, expressed as the number of bytes that can be hashed in that
 * time. */
const rowBytes = 256;
