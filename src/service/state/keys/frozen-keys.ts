/**
 * A view of the key-value store at one moment, with all versions that could still be read or
 * watched at that moment. The state machine goes on applying entries while the view is read.
 *
 * Invariant: what the view yields depends only on the log. Its iterators also yield null now and
 * then, so that the caller can pause.
 */

import sortedBTree from 'sorted-btree';
import { trimBuffer } from '../../../core/base/encoding/join-bytes.ts';
import type { ByteText } from '../../../core/base/text/byte-text.ts';
import type { StateDigest } from '../../../core/machine/state-digest.ts';
import type { KeyChange } from './key-history.ts';
import { liveOf } from './key-index.ts';
import type { KeyReader } from './key-reader.ts';
import type { KeyValues } from './key-values.ts';
import type { KeyVersion } from './key-version.ts';

/** The most memory for sorting keys by age, bytes. */
const sortedBytesMax = 32 * 1024 * 1024;

/** The memory of one item in the sorted tree, bytes: a number, a key besides its name, and a
 * version besides its key and value. */
const sortedCost = { number: 40, key: 80, version: 400 };

/** What is sorted in the place of a version. */
type Kept = number | ByteText | KeyVersion;

/** Selects the keys at `revision` whose last change is older than the revision `before`. */
export interface OldKeys {
  readonly revision: number;
  readonly before: number;
}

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

  /** Yields these keys, the oldest first. */
  *byAge(old: OldKeys, bytesMax = sortedBytesMax): Generator<KeyVersion | null> {
    const position = this.#history.positionOf(old.revision + 1);
    // A key's name takes least memory, but a replaced version would be slow to find again.
    const keep = (version: KeyVersion, isReplaced: boolean) =>
      isReplaced
        ? { ...version, inline: version.inline && trimBuffer(version.inline) }
        : version.key;
    for (const kept of this.#sorted(old, keep, bytesMax)) {
      yield typeof kept === 'string' ? this.reader.get(kept, position) : kept;
    }
  }

  /** Yields a number for each key of `byAge`, in the same order. That needs far fewer reads. */
  measuredByAge(old: OldKeys, measure: (version: KeyVersion) => number): Iterable<number | null> {
    return this.#sorted(old, measure, sortedBytesMax);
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

  /** Yields what `keep` makes of each old key, the oldest first. If that does not fit into memory,
   * all keys are scanned several times, and each pass yields the next oldest keys. */
  *#sorted<T extends Kept>(
    { revision, before }: OldKeys,
    keep: (version: KeyVersion, isReplaced: boolean) => T,
    bytesMax: number,
  ): Generator<T | null> {
    const position = this.#history.positionOf(revision + 1);
    // No change is older than the first position, which is 1.
    for (let from = 1; from < position;) {
      const oldest = new sortedBTree.default<number, T>();
      let end = position;
      let bytes = 0;
      const add = (version: KeyVersion | null, isReplaced: boolean): null => {
        if (version === null || version.modRevision >= before) return null;
        if (version.position < from || version.position >= end) return null;
        const kept = keep(version, isReplaced);
        if (oldest.setIfNotPresent(version.position, kept)) bytes += costOf(kept);
        while (bytes > bytesMax && oldest.size > 1) {
          end = oldest.maxKey() as number;
          bytes -= costOf(oldest.get(end) as T);
          oldest.delete(end);
        }
        return null;
      };
      // Each old key is either still current when the scan passes, or a change has replaced it by
      // the end of the scan. `keysAt` would instead look up the history for each changed key, in no
      // order.
      for (const version of this.reader.list({ from: '', end: null })) yield add(version, false);
      for (let at = position, last = this.#history.end; at < last; at++) {
        yield add(liveOf(this.reader.changeAt(at).previous), true);
      }
      yield* oldest.values();
      from = end;
    }
  }
}

function costOf(kept: Kept): number {
  if (typeof kept === 'number') return sortedCost.number;
  if (typeof kept === 'string') return sortedCost.key + kept.length;
  return sortedCost.version + kept.key.length + (kept.inline?.length ?? 0);
}

/** The cost of reading one row, expressed as the number of bytes that can be hashed in that
 * time. */
const rowBytes = 256;
