/**
 * Reads the key-value store as it was at a position: the serial number of a change
 * (key-version.ts). A read begins at the newest version of a key, and goes back through the
 * history. The changes of a large deletion are not stored: they are derived from the keys that
 * existed just before the deletion.
 *
 * Invariant: later changes do not affect what is read for a position. The caller must ensure that
 * the history from there on is not removed meanwhile (`KeyValues.hold`).
 */

import sortedBTree from 'sorted-btree';
import { lengthOf, trimBuffer } from '../../../core/base/encoding/join-bytes.ts';
import type { ValueUse } from '../../../core/base/store.ts';
import { type ByteText, textBytes } from '../../../core/base/text/byte-text.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { KeyValue } from '../../model/data.ts';
import { RecentlyUsed } from '../rows/recently-used.ts';
import { overlap } from '../rows/sections.ts';
import type { KeyChange, KeyHistory, LargeDeletion } from './key-history.ts';
import { decodedBytes } from './key-history.ts';
import { type KeyIndex, liveOf, type StoredVersion } from './key-index.ts';
import type { Section } from './key-sections.ts';
import type { KeySpan } from './key-span.ts';
import { deletionAt, isLive, type KeyVersion, nextVersion, noBytes } from './key-version.ts';

/** The number of rows that a scan reads first, because many readers want only one key. Each further
 * read takes `rowsGrowth` times as many rows, up to a whole section. */
const firstRows = 2;
const rowsGrowth = 8;

/** Cache sizes for reading back deletions of many keys: for how many deletions the positions of
 * their sections are cached, and for how many sections the list of deleted keys. */
const cachedDeletions = 16;
const cachedSections = 8;

/** An index into one deletion of many keys: maps the history position of the first deleted key in
 * each section (key range) that was read so far to the section's first key. */
type SectionStarts = InstanceType<typeof sortedBTree.default<number, ByteText>>;

/** How a range is walked: before which change of the history, in which order, and how its inline
 * values are used. */
interface Walk {
  readonly position: number;
  readonly direction: 'ascending' | 'descending';
  readonly use: ValueUse;
}

/** Reads keys and their changes, at present or at any point of the retained history. */
export class KeyReader {
  readonly #index: KeyIndex;
  readonly #history: KeyHistory;
  readonly #starts = new RecentlyUsed<number, SectionStarts>(cachedDeletions * decodedBytes);
  readonly #deleted = new RecentlyUsed<number, readonly KeyChange[]>(cachedSections * decodedBytes);

  constructor(index: KeyIndex, history: KeyHistory) {
    this.#index = index;
    this.#history = history;
  }

  /** Returns a key as it was before the change at `position`; null: the key did not exist.
   * @param position @default the present */
  get(key: ByteText, position = Number.POSITIVE_INFINITY): KeyVersion | null {
    return this.#versionAt(this.#index.find(key), position);
  }

  /**
   * Yields the keys of a range as they were before the change at `position`. For each row that is
   * no such key, it yields null, so that the caller can limit its work. The store may change
   * between steps.
   * @param position @default each key as it is shortly before its step
   */
  *list(
    span: KeySpan,
    position = Number.POSITIVE_INFINITY,
    direction: 'ascending' | 'descending' = 'ascending',
  ): Generator<KeyVersion | null> {
    const walk = { position, direction, use: 'kept' } as const;
    for (let rest: KeySpan | null = span, count = firstRows; rest !== null; count *= rowsGrowth) {
      const page: StoredVersion[] = [];
      rest = this.#scanSection(rest, walk, (newest) => page.push(newest) < count);
      for (const newest of page) yield this.#versionAt(newest, position);
    }
  }

  /**
   * Passes to `take` what `list` would yield first: at most the rows of one section, and only until
   * `take` returns false. Unlike `list`, it keeps no row, so inline values can be borrowed.
   * @returns the rest of the range; null: nothing is left
   */
  visit(span: KeySpan, walk: Walk, take: (version: KeyVersion | null) => boolean): KeySpan | null {
    const { position } = walk;
    // If an older version is read from the store, the borrowed newest version is not used any more.
    return this.#scanSection(span, walk, (newest) => take(this.#versionAt(newest, position)));
  }

  /** Whether a key was changed at or after a position of the history. Range tombstones do not
   * count. */
  isWrittenSince(key: ByteText, position: number): boolean {
    return (this.#index.find(key)?.version.position ?? 0) >= position;
  }

  /** Returns the change at a position of the history, also if it is part of a deletion of many
   * keys. */
  changeAt(position: number): KeyChange {
    const entry = this.#history.entryAt(position);
    return 'now' in entry ? entry : this.#deletedAt(entry, position);
  }

  /** The key of a change as it was before the revision of that change; null: it did not exist. */
  beforeRevision({ now, previous }: KeyChange): KeyVersion | null {
    const { modRevision, subRevision } = now;
    const isOlder = previous?.deletedAt === 0 && previous.version.modRevision < modRevision;
    if (subRevision === 0 || isOlder) return liveOf(previous);
    return this.#versionAt(previous, this.#history.positionOf(modRevision));
  }

  /** Yields the versions of a key, including deletions, the newest first. The last version yielded
   * is the version that was current just before the change at `position`. */
  *versionsOf(key: ByteText, position: number): Generator<KeyVersion> {
    let at: StoredVersion | null = this.#index.find(key);
    for (; at !== null; at = this.#previous(at.version.position)) {
      const { version, deletedAt } = at;
      if (deletedAt > 0 && deletedAt < position) return;
      if (deletedAt > 0)
        yield deletionOf(version, this.#history.entryAt(deletedAt) as LargeDeletion, 0);
      yield version;
      if (version.position < position) return;
    }
  }

  /** Returns the value of a key's version. Never modify the returned bytes. */
  valueOf(version: KeyVersion): Uint8Array {
    return this.#index.valueOf(version);
  }

  /** Converts a version to the key-value pair of a reply. The value is copied, because a view could
   * keep a much larger buffer in memory. */
  keyValueOf(version: KeyVersion): KeyValue {
    return resultOf(version, new Uint8Array(this.valueOf(version)));
  }

  /** Converts versions to the key-value pairs of a reply, without copying the values. Do not keep
   * the pairs for long: they may keep large buffers in memory. */
  viewsOf(versions: readonly KeyVersion[]): KeyValue[] {
    return versions.map((version) => resultOf(version, this.valueOf(version)));
  }

  /** Converts versions to the key-value pairs of a reply. Their values are copied into one buffer:
   * a buffer for each value would cost more than all the rest of a long range. */
  keyValuesOf(versions: readonly KeyVersion[], withValues: boolean): KeyValue[] {
    if (!withValues) return versions.map((version) => resultOf(version, noBytes));
    if (versions.length === 1) return versions.map((version) => this.keyValueOf(version));
    const values = new Uint8Array(versions.reduce((sum, { valueBytes }) => sum + valueBytes, 0));
    let end = 0;
    return versions.map((version) => {
      const value = values.subarray(end, end + version.valueBytes);
      value.set(this.valueOf(version));
      end += value.length;
      return resultOf(version, value);
    });
  }

  /** Passes to `take` the rows of a range's first section that may have keys, until `take` returns
   * false. @returns the rest of the range; null: nothing is left */
  #scanSection(
    span: KeySpan,
    { position, direction, use }: Walk,
    take: (newest: StoredVersion) => boolean,
  ): KeySpan | null {
    const section = this.#index.sections.firstWithKeys(span, direction, position);
    if (section === null) return null;
    const part = overlap(span, section);
    let last: ByteText | null = null;
    const takeOrStop = (newest: StoredVersion): boolean => {
      if (take(newest)) return true;
      last = newest.version.key;
      return false;
    };
    this.#index.scan(part, direction, takeOrStop, use);
    const isAscending = direction === 'ascending';
    const from = !isAscending ? span.from : last === null ? part.end : `${last}\0`;
    const end = isAscending ? span.end : (last ?? part.from);
    return from === null || (end !== null && from >= end) ? null : { from, end };
  }

  #versionAt(newest: StoredVersion | null, position: number): KeyVersion | null {
    let at = newest;
    while (at !== null && at.version.position >= position) {
      const { version } = at;
      if (version.depth === 0) return null;
      at = this.#previous(version.shortcuts.findLast((to) => to >= position) ?? version.position);
    }
    if (at === null || (at.deletedAt > 0 && at.deletedAt < position)) return null;
    const { version } = at;
    if (!isLive(version)) return null;
    if (at === newest || version.inline === null) return version;
    // An old inline value is a view of a block of the history. Without the copy, each key of a
    // range could keep a whole block in memory.
    return { ...version, inline: trimBuffer(version.inline) };
  }

  /** The version that the write at a position has replaced. */
  #previous(position: number): StoredVersion | null {
    return (this.#history.entryAt(position) as KeyChange).previous;
  }

  /** Reconstructs the change at `position` within a deletion of many keys. The search begins at the
   * nearest section (key range) whose first position is known. */
  #deletedAt(deletion: LargeDeletion, position: number): KeyChange {
    const starts =
      this.#starts.get(deletion.position) ??
      this.#starts.add(deletion.position, new sortedBTree.default(), decodedBytes);
    starts.setIfNotPresent(deletion.position, deletion.span.from);
    let [first, from] = starts.getPairOrNextLower(position) as [number, ByteText];
    const cached = this.#deleted.get(first)?.[position - first];
    if (cached !== undefined) return cached;
    for (const section of this.#index.sections.within({ from, end: deletion.span.end })) {
      const changes = this.#deletedIn(deletion, section, { first, from });
      const change = changes[position - first];
      const isLast = change !== undefined;
      if (isLast) {
        const keyBytes = lengthOf(changes.map(({ now }) => now.key));
        this.#deleted.add(first, changes, Math.max(decodedBytes, keyBytes));
      }
      first += changes.length;
      from = section.end ?? from;
      starts.set(first, from);
      if (isLast) return change;
    }
    throw new StateRowError(`the key of change ${position} is missing`);
  }

  /** Lists the changes that a deletion of many keys made in one section (key range), from the key
   * `from` on. `first` is the history position of the first of these changes. */
  #deletedIn(
    deletion: LargeDeletion,
    section: Section,
    { first, from }: { readonly first: number; readonly from: ByteText },
  ): readonly KeyChange[] {
    const changes: KeyChange[] = [];
    if (!section.tombstones.some(({ position }) => position === deletion.position)) return changes;
    const part = overlap({ from, end: deletion.span.end }, section);
    for (const version of this.list(part, deletion.position)) {
      if (version === null || (deletion.lease !== 0 && deletion.lease !== version.lease)) continue;
      const now = deletionOf(version, deletion, first - deletion.position + changes.length);
      changes.push({ now, previous: { version, deletedAt: 0 } });
    }
    return changes;
  }
}

/** Builds the deletion marker for one key of a deletion of many keys. `earlier` is the number of
 * keys that the deletion removed before this key. */
function deletionOf(old: KeyVersion, deletion: LargeDeletion, earlier: number): KeyVersion {
  const numbers = deletionAt(deletion.modRevision, deletion.subRevision + earlier);
  const at = { key: old.key, position: deletion.position + earlier };
  return nextVersion(null, at, numbers, noBytes);
}

function resultOf(of: KeyVersion, value: Uint8Array): KeyValue {
  const { createRevision, modRevision, version, lease } = of;
  return { key: textBytes(of.key), value, createRevision, modRevision, version, lease };
}
