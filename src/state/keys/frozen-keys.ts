/**
 * The key-value store at one moment, with all versions that may still be read or watched then. The
 * machine goes on while it is read.
 *
 * Invariant: what it yields depends only on the log, except for the nulls in between. These let the
 * caller pause.
 */

import sortedBTree from 'sorted-btree';
import type { ByteText } from '../../base/text/byte-text.js';
import type { StateDigest } from '../snapshots/state-digest.js';
import type { KeyChange } from './key-history.js';
import { liveOf } from './key-index.js';
import type { KeyReader } from './key-reader.js';
import type { KeyValues } from './key-values.js';
import type { KeyVersion } from './key-version.js';

/** The memory for sorting keys by age, and what each takes of it besides its name, bytes. */
const sortedBytesMax = 32 * 1024 * 1024;
const sortedKeyCost = 80;

/** Call `done` when it is not needed any more: until then it holds the history. After each pause,
 * check `isLost` before you read on. */
export class FrozenKeys {
  readonly revision: number;
  readonly compactedRevision: number;
  /** See `KeyValues.historyFrom`. */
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

  /** Whether the server has ended its hold, and removed rows that it needs. */
  get isLost(): boolean {
    return this.#keys.sweptRevision > this.historyFrom;
  }

  /** The keys at a revision, in their order. */
  keysAt(revision: number): Iterable<KeyVersion | null> {
    return this.reader.list({ from: '', end: null }, this.#history.positionOf(revision + 1));
  }

  /** The changes of the revisions from `first` to `last`, in order. */
  *changes(first: number, last: number): Generator<KeyChange> {
    const end = this.#history.positionOf(last + 1);
    for (let at = this.#history.positionOf(first); at < end; at++) yield this.reader.changeAt(at);
  }

  /**
   * The keys at a revision that have not changed since before another, the oldest first. If they do
   * not fit into memory, it reads all keys several times, and takes the next oldest each time.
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

  /** Adds all keys and changes to a digest. Each step yields about how many bytes it has read. */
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
      // A new value is either live or the previous one of a later change.
      digest.text(now.key);
      digest.number(now.modRevision);
      yield now.key.length + add(liveOf(previous));
    }
  }
}

/** Reading a row takes as long as hashing so many bytes. */
const rowBytes = 256;
