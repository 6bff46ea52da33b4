/**
 * The key-value store, with every version of each key since the last compaction (etcd's MVCC
 * model). A command writes at the next revision and ends with `commit`, so all its changes have the
 * same revision. A command that changes nothing creates no revision.
 *
 * Its data is in rows: the index has the newest version of each key, and the history has the
 * changes in order. A compaction only sets a number, and a large deletion only marks sections of
 * the index. The sweeper removes their rows later. No result depends on its progress. Source:
 * docs/adr/0018.
 */

import { assert } from '../../base/assert.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { LeaseId } from '../../base/lease-id.js';
import { keyHistorySetting } from '../../base/limits.js';
import type { ByteText } from '../../base/text/byte-text.js';
import type { Rows } from '../rows/rows.js';
import {
  type RevisionGap,
  type RowOf,
  type RowsOf,
  StateRowError,
} from '../snapshots/state-rows.js';
import type { FrozenPart, StatePart, Weight } from '../state-part.js';
import { KeyHistory, type LargeDeletion } from './key-history.js';
import { KeyIndex, liveOf, type StoredVersion } from './key-index.js';
import { KeyReader } from './key-reader.js';
import {
  type KeyTotals,
  keyKibOf,
  type MeasuredKeys,
  type RangeTombstone,
  storedBytesOf,
} from './key-sections.js';
import { type KeySpan, spanAround } from './key-span.js';
import { KeySweeper } from './key-sweeper.js';
import {
  bytesOf,
  deletionAt,
  type KeyVersion,
  nextVersion,
  noBytes,
  type VersionNumbers,
} from './key-version.js';
import { LeaseKeys } from './lease-keys.js';

/** The sizes of the store's structures. Tests use smaller ones, to meet their borders often. */
export interface KeySizes {
  /** Most keys in a section. Reading one takes about a millisecond. */
  readonly sectionKeys: number;
  /** The size of a block of the history, bytes. A read of the past decodes a whole one. */
  readonly blockBytes: number;
  /** A deletion is large if its command would then have changed more than `commandKeys` keys, and
   * it has more than `deletionKeys` itself. These two must be equal on all servers. */
  readonly commandKeys: number;
  readonly deletionKeys: number;
}

/** The sizes on servers. Only the simulator replaces them. */
export const usualSizes: KeySizes = {
  sectionKeys: 512,
  blockBytes: 16 * 1024,
  commandKeys: 1024,
  deletionKeys: 64,
};

/** A deletion is also large if the names of its command's deleted keys have more bytes than the
 * first number, and its own more than the second. Smaller ones are not worth their sections. */
const commandNameBytesMax = 1024 * 1024;
const deletionNameBytesMax = 8 * 1024;

/** A revision is large if it has several changes, which together cost more than this, bytes. */
const largeRevisionBytes = 1024 * 1024;

/** Keys of a lease that one step of `prepareLeaseDeletion` reads: about a millisecond. */
const keysPerStep = 1024;

/** The parts of the machine that the store depends on. */
export interface KeyValuesParts {
  readonly rows: Rows;
  readonly leases: {
    /** A key is not attached to this lease any more. */
    detached(lease: LeaseId): void;
    /** A large deletion may have taken the keys of any lease. */
    detachedMany(): void;
  };
  /** `historyMib`: the limit of the history, MiB. */
  readonly policy?: { readonly historyMib: number };
}

/** What readers outside the machine may use. */
export type KeyStoreView = Pick<
  KeyValues,
  | 'revision'
  | 'compactedRevision'
  | 'historyFrom'
  | 'sweptRevision'
  | 'historyBytes'
  | 'historyBytesMax'
  | 'heapBytes'
  | 'heldBytes'
  | 'beganAnewAt'
  | 'gap'
  | 'reader'
  | 'measure'
  | 'keyAt'
  | 'isLarge'
  | 'hold'
  | 'endHoldsBefore'
> & { readonly history: Pick<KeyHistory, 'end' | 'positionOf' | 'entryAt'> };

/** The keys of a lease, section by section. It is valid while the history ends at `position`. */
interface LeaseDeletion {
  readonly lease: LeaseId;
  readonly position: number;
  readonly parts: (MeasuredKeys & { readonly first: ByteText })[];
  last: ByteText;
}

/** The keys of a machine. */
export class KeyValues implements StatePart<never, RowsOf<'store'>> {
  /** Called before a key is written or deleted; with null, for a large deletion. */
  beforeChange: ((key: ByteText | null) => void) | null = null;
  readonly reader: KeyReader;
  readonly history: KeyHistory;
  readonly leaseKeys: LeaseKeys;
  readonly #parts: KeyValuesParts;
  readonly #sizes: KeySizes;
  readonly #index: KeyIndex;
  readonly #sweeper: KeySweeper;
  #revision = 1;
  #compactedRevision = 0;
  #historyFrom = 0;
  #sweptRevision = 0;
  #beganAnewAt = 0;
  #gap: RevisionGap | null = null;
  /** The cost of the compacted changes, bytes. */
  #compactedCost = 0;
  /** Since the last `commit`: the number of changes, and the bytes of keys deleted one by one. */
  #changes = 0;
  #deletedNameBytes = 0;
  #prepared: LeaseDeletion | null = null;
  readonly #holds = new Set<{ readonly revision: number }>();
  /** The key that `get` has read last, until the next change. A put reads its key three times. */
  #found: { readonly key: ByteText; readonly newest: StoredVersion | null } | null = null;
  /** During a restore: what the rows of the store must match. */
  #restoring: RowOf<'keys'> | null = null;

  constructor(parts: KeyValuesParts, sizes: KeySizes = usualSizes) {
    this.#parts = parts;
    this.#sizes = sizes;
    this.#index = new KeyIndex(parts.rows, sizes.sectionKeys);
    this.history = new KeyHistory(parts.rows, sizes.blockBytes);
    this.reader = new KeyReader(this.#index, this.history);
    this.leaseKeys = new LeaseKeys(parts.rows, this.#index.sections);
    this.#sweeper = new KeySweeper(this.#index, this.history, this.leaseKeys);
  }

  /** The current revision. It begins at 1, and rises with each command that changes anything. */
  get revision(): number {
    return this.#revision;
  }

  /** The revision of the last compaction: older ones cannot be read. 0: there was none. */
  get compactedRevision(): number {
    return this.#compactedRevision;
  }

  /** The first revision whose changes all servers keep: the compacted one, so that a watch can
   * begin with it as in etcd. If that one is large, it is the next. */
  get historyFrom(): number {
    return this.#historyFrom;
  }

  /** The first revision whose changes this server still has, even if it is compacted. So it also
   * has the keys as they were in the revision before. */
  get sweptRevision(): number {
    return this.#sweptRevision;
  }

  /** Estimated bytes of the compacted changes that the sweeper may not remove yet. */
  get heldBytes(): number {
    const [from, end] = [this.#sweptRevision, this.#historyFrom];
    return from < end ? this.history.costBefore(end) - this.history.costBefore(from) : 0;
  }

  /** The revision at which this store became that of another cluster, since this server started.
   * The revisions that were skipped before it have no changes. 0: this did not happen. */
  get beganAnewAt(): number {
    return this.#beganAnewAt;
  }

  /** The revisions that an import skipped; null: none. */
  get gap(): RevisionGap | null {
    return this.#gap;
  }

  /** The totals of all live keys. */
  get totals(): Readonly<KeyTotals> {
    return this.#index.totals;
  }

  /** Estimated bytes of the changes that are not compacted. */
  get historyBytes(): number {
    return this.history.cost - this.#compactedCost;
  }

  /** Estimated bytes of the keys and of all changes ever made. A deletion moves bytes from the one
   * to the other, so only puts raise it. */
  get writtenBytes(): number {
    return storedBytesOf(this.totals) + this.history.cost;
  }

  /** The limit of `historyBytes`. */
  get historyBytesMax(): number {
    return (this.#parts.policy?.historyMib ?? keyHistorySetting.initial) * 1024 * 1024;
  }

  /** Estimated memory of what it keeps about its rows, bytes. */
  get heapBytes(): number {
    return this.#index.sections.heapBytes + this.history.heapBytes;
  }

  get weight(): Weight {
    return { heap: this.heapBytes, total: storedBytesOf(this.totals) + this.historyBytes };
  }

  /** The totals of the live keys of a span. It reads at most two sections. */
  measure(span: KeySpan): MeasuredKeys {
    return this.#index.measure(span);
  }

  /** The live key at this share of all bytes, from 0 to below 1. See `KeyIndex.keyAt`. */
  keyAt(share: number): ByteText | undefined {
    return this.#index.keyAt(share * this.totals.bytes);
  }

  /** Returns a live key, including changes of the current command. */
  get(key: ByteText): KeyVersion | null {
    return liveOf(this.#find(key));
  }

  /** Writes a key. `lease` must exist or be 0. */
  put(key: ByteText, value: Uint8Array, lease: LeaseId): KeyVersion {
    const old = this.get(key);
    const modRevision = this.#revision + 1;
    const createRevision = old?.createRevision ?? modRevision;
    const version = (old?.version ?? 0) + 1;
    const numbers = { createRevision, modRevision, version, lease, subRevision: this.#changes };
    return this.#write(key, numbers, value);
  }

  /** Deletes a key. @returns whether it existed */
  delete(key: ByteText): boolean {
    if (this.get(key) === null) return false;
    this.#write(key, deletionAt(this.#revision + 1, this.#changes), noBytes);
    return true;
  }

  /** Deletes the keys of a span, in bounded time. @returns their number */
  deleteSpan(asked: KeySpan): number {
    const isLarge = this.#index.hasMoreThan(asked, this.#fewKeysMax);
    const few = isLarge ? null : this.#deleteFew(this.reader.list(asked));
    if (few !== null) return few;
    const [first, last] = [this.#outerKey(asked, 'ascending'), this.#outerKey(asked, 'descending')];
    const span = spanAround(first, last, asked);
    const count = this.#deleteLarge({ span, lease: 0 }, (tombstone) =>
      this.#index.deleteAll(span, tombstone),
    );
    this.#parts.leases.detachedMany();
    return count;
  }

  /** Deletes the keys of a lease in a revision of their own, if it has any.
   * @returns their number, and the bytes of the names that it had to copy */
  deleteLeaseKeys(lease: LeaseId): { readonly count: number; readonly nameBytes: number } {
    assert(this.#changes === 0, 'keys of a lease go in a revision of their own');
    const count = this.#deleteFew(this.leaseKeys.of(lease)) ?? this.#deleteLargeLease(lease);
    const nameBytes = this.#deletedNameBytes;
    this.commit();
    return { count, nameBytes };
  }

  /** Steps that read the keys of a lease in advance, so that `deleteLeaseKeys` is short. */
  *prepareLeaseDeletion(lease: LeaseId): Generator<void> {
    const deletion: LeaseDeletion = { lease, position: this.history.end, parts: [], last: '' };
    let sectionEnd: ByteText | null = '';
    let work = 0;
    for (const leased of this.leaseKeys.of(lease)) {
      const { key } = leased;
      if (sectionEnd !== null && key >= sectionEnd) {
        deletion.parts.push({ first: key, count: 0, bytes: 0, keyKib: 0 });
        sectionEnd = this.#index.sections.of(key).end;
      }
      const part = deletion.parts.at(-1) as MeasuredKeys;
      part.count += 1;
      part.bytes += bytesOf(leased);
      part.keyKib += keyKibOf(key);
      deletion.last = key;
      work += 1 + (key.length >>> 8);
      if (work < keysPerStep) continue;
      work = 0;
      yield;
    }
    this.#prepared = deletion;
  }

  /** Steps after which the work of a command follows its live keys again; null: none is needed. */
  splitSparse(): Iterator<void> | null {
    return this.#index.splitSparse();
  }

  /** Ends a command. @returns its revision, or the current one if it has changed nothing. */
  commit(): number {
    if (this.#changes === 0) return this.#revision;
    this.#changes = 0;
    this.#deletedNameBytes = 0;
    const revision = ++this.#revision;
    this.limitHistory();
    return revision;
  }

  /** Compacts as much as `historyBytesMax` requires. */
  limitHistory(): void {
    const bytesMax = this.historyBytesMax;
    if (this.historyBytes > bytesMax) this.compact(this.history.revisionToCompact(bytesMax));
  }

  /** Whether the changes of a revision take too much space to outlast its compaction. */
  isLarge(revision: number): boolean {
    const { history } = this;
    const count = history.positionOf(revision + 1) - history.positionOf(revision);
    const bytes = history.costBefore(revision + 1) - history.costBefore(revision);
    return count > 1 && bytes > largeRevisionBytes;
  }

  /** Compacts all that is older than `revision`, which must be above the last compaction and at
   * most the store's own. Source: docs/adr/0018. */
  compact(revision: number): void {
    assert(revision > this.#compactedRevision, 'compactions go forward');
    assert(revision <= this.#revision, 'what has not been cannot be forgotten');
    this.#compactedRevision = revision;
    const compactedCost = this.history.costBefore(revision + 1);
    // The retention compacts at almost every write, and a little each time.
    const isLarge =
      compactedCost - this.#compactedCost > largeRevisionBytes && this.isLarge(revision);
    this.#compactedCost = compactedCost;
    this.#historyFrom = revision + Number(isLarge);
    // Clients watch from the current revision, so an empty one follows.
    this.#revision = Math.max(this.#revision, this.#historyFrom);
  }

  /** Continues at a much higher revision, and compacts all before it: see `Machine.beginAnew`. */
  beginAnew(revision: number): void {
    assert(revision > this.#revision, 'revisions go forward');
    this.#revision = revision;
    this.#beganAnewAt = revision;
    this.compact(revision);
  }

  /**
   * Keeps the changes from a revision on readable on this server, even if they are compacted. It
   * does not affect replicated results. The server may end it, so after each pause the reader must
   * check `sweptRevision`.
   * @returns a function that ends it
   */
  hold(revision: number): () => void {
    const hold = { revision };
    this.#holds.add(hold);
    return () => void this.#holds.delete(hold);
  }

  /** Ends the holds on older revisions than this one. */
  endHoldsBefore(revision: number): void {
    for (const hold of this.#holds) if (hold.revision < revision) this.#holds.delete(hold);
  }

  /** Removes some rows of compacted changes. @returns whether there are more to remove */
  sweep(): boolean {
    let revision = this.#historyFrom;
    for (const hold of this.#holds) revision = Math.min(revision, hold.revision);
    this.#sweptRevision = Math.max(this.#sweptRevision, revision);
    this.#found = null;
    return this.#sweeper.step(this.#sweptRevision);
  }

  // ---- whole states ----

  /** Writes the rows whose changes it has collected. */
  flush(): void {
    this.#index.sections.flush();
    this.history.flush();
  }

  /** What a snapshot needs besides the rows. */
  freeze(): FrozenPart {
    const row: RowOf<'keys'> = {
      kind: 'keys',
      revision: this.#revision,
      compactedRevision: this.#compactedRevision,
      historyFrom: this.#historyFrom,
      live: this.totals.count,
      changes: this.history.end - 1,
    };
    return { rows: this.#gap === null ? [row] : [row, { kind: 'revisionGap', ...this.#gap }] };
  }

  restore(row: RowsOf<'store'>): void {
    if (row.kind === 'keys') this.#restoring = row;
    else this.#gap = { after: row.after, before: row.before };
  }

  restored(): void {
    const { history } = this;
    assert(this.#restoring !== null, 'every state has a row for its keys');
    const { revision, compactedRevision, historyFrom, live, changes } = this.#restoring;
    this.#index.load();
    history.load();
    if (live !== this.totals.count) throw new StateRowError('not as many keys as were frozen');
    if (changes !== history.end - 1) throw new StateRowError('a history with gaps');
    const hasLaterChanges = history.positionOf(revision + 1) < history.end;
    if (hasLaterChanges || Math.max(compactedRevision, historyFrom) > revision) {
      throw new StateRowError('changes from behind the end');
    }
    this.#revision = revision;
    this.#compactedRevision = compactedRevision;
    this.#compactedCost = history.costBefore(compactedRevision + 1);
    this.#historyFrom = historyFrom;
    this.#sweptRevision = historyFrom;
  }

  // ---- importing ----

  /**
   * Repeats a change of another store, with its numbers. Earlier versions may be missing.
   * @returns the revision before which the history must be compacted because of that; else 0.
   * @throws StateRowError when no store can have this change here.
   */
  replay(key: ByteText, numbers: VersionNumbers, value: Uint8Array): number {
    const { modRevision } = numbers;
    const error = modRevision > this.#revision ? validateNumbers(numbers) : 'a change too late';
    if (error !== null) throw new StateRowError(error);
    if (modRevision > this.#revision + 1) {
      this.commit();
      this.#revision = modRevision - 1;
    }
    const old = this.#find(key)?.version ?? null;
    const isComplete = follows(numbers, this.get(key));
    this.#write(key, numbers, numbers.version > 0 ? value : noBytes);
    if (isComplete) return 0;
    // A watch can begin with a revision only if the changes within it follow from each other.
    return old?.modRevision === modRevision ? modRevision + 1 : modRevision;
  }

  /** Ends the replay, continues behind the gap, and compacts up to a revision. */
  replayed(gap: RevisionGap, compacted: number): void {
    this.commit();
    this.#gap = gap;
    this.#revision = gap.before;
    if (compacted > this.#compactedRevision) this.compact(compacted);
  }

  // ---- internals ----

  #find(key: ByteText): StoredVersion | null {
    if (this.#found?.key !== key) this.#found = { key, newest: this.#index.find(key) };
    return this.#found.newest;
  }

  #write(key: ByteText, numbers: VersionNumbers, value: Uint8Array): KeyVersion {
    this.beforeChange?.(key);
    const previous = this.#find(key);
    const old = previous?.version ?? null;
    const next = nextVersion(old, { key, position: this.history.end }, numbers, value);
    const now = this.#index.write(next, value, previous);
    this.#found = null;
    this.#changes += 1;
    this.history.push({ now, previous });
    this.leaseKeys.add(now);
    if (old === null || old.lease === 0 || old.lease === now.lease) return now;
    this.leaseKeys.remove(old);
    if (previous?.deletedAt === 0) this.#parts.leases.detached(old.lease);
    return now;
  }

  /** The most keys that the next deletion may delete one by one. */
  get #fewKeysMax(): number {
    const { commandKeys, deletionKeys } = this.#sizes;
    return Math.max(deletionKeys, commandKeys - this.#changes);
  }

  /** Deletes keys one by one. @returns their number; null: they are too many, nothing was done. */
  #deleteFew(keys: Iterable<{ readonly key: ByteText } | null>): number | null {
    const countMax = this.#fewKeysMax;
    const few: ByteText[] = [];
    const bytesMax = Math.max(deletionNameBytesMax, commandNameBytesMax - this.#deletedNameBytes);
    let nameBytes = 0;
    for (const each of keys) {
      if (each === null) continue;
      nameBytes += each.key.length;
      if (few.push(each.key) > countMax || nameBytes > bytesMax) return null;
    }
    this.#deletedNameBytes += nameBytes;
    for (const key of few) this.delete(key);
    return few.length;
  }

  /** The first or last live key of a span that has one. */
  #outerKey(span: KeySpan, direction: 'ascending' | 'descending'): ByteText {
    for (const version of this.reader.list(span, Number.POSITIVE_INFINITY, direction)) {
      if (version !== null) return version.key;
    }
    return span.from;
  }

  #deleteLargeLease(lease: LeaseId): number {
    if (this.#prepared?.lease !== lease || this.#prepared.position !== this.history.end) {
      for (const _ of this.prepareLeaseDeletion(lease));
    }
    const { parts, last } = this.#prepared as LeaseDeletion;
    this.#prepared = null;
    const span = spanAround(parts[0]?.first ?? last, last, { from: '', end: null });
    const index = this.#index;
    return this.#deleteLarge({ span, lease }, (tombstone) => {
      // The sweeper may have merged sections since the preparation, but only a write splits a part.
      for (const part of parts) index.deleteIn(index.sections.of(part.first), tombstone, part);
    });
  }

  /**
   * Makes a large deletion, and adds it to the history.
   * @param mark adds the tombstone to the sections of the span
   * @returns the number of deleted keys
   */
  #deleteLarge(
    { span, lease }: Pick<LargeDeletion, 'span' | 'lease'>,
    mark: (tombstone: RangeTombstone) => void,
  ): number {
    this.beforeChange?.(null);
    const position = this.history.end;
    const before = { ...this.totals };
    this.#index.splitAround(span);
    mark({ position, lease });
    const [count, bytes] = [before.count - this.totals.count, before.bytes - this.totals.bytes];
    const numbers = { position, modRevision: this.#revision + 1, subRevision: this.#changes };
    this.history.push({ span, lease, count, bytes, ...numbers });
    this.#changes += count;
    this.#found = null;
    return count;
  }
}

/** The error for a read or watch that begins before the last compaction. */
export function compactedAway(revision: number, compacted: number): ErrorInfo {
  const message = `revision ${revision} is compacted: the oldest available one is ${compacted}`;
  return { code: 'COMPACTED', message, expected: compacted };
}

/** The error for a revision that an import skipped; null: it is another one. */
export function validateHistory(
  { gap, compactedRevision }: KeyStoreView,
  revision: number,
): ErrorInfo | null {
  if (gap === null || revision <= gap.after || revision >= gap.before) return null;
  return compactedAway(revision, Math.max(gap.before, compactedRevision));
}

/** Returns why no store can have a version with these numbers; null: it can. */
function validateNumbers({ createRevision, modRevision, version }: VersionNumbers): string | null {
  if (version === 0) return createRevision === 0 ? null : 'a deletion of its own making';
  return createRevision >= 1 && createRevision <= modRevision ? null : 'a key of no revision';
}

/** Whether a version comes right after `old`; null: the key did not exist. */
function follows(numbers: VersionNumbers, old: KeyVersion | null): boolean {
  const { createRevision, modRevision, version } = numbers;
  if (version === 0) return old !== null;
  if (old === null) return version === 1 && createRevision === modRevision;
  return createRevision === old.createRevision && version === old.version + 1;
}
