/**
 * The key-value store, with every version of each key since the last compaction (etcd's MVCC
 * model). A command writes at the next revision and ends with `commit`, so all its changes have the
 * same revision. A command that changes nothing creates no revision.
 *
 * The data is in rows: the index has the newest version of each key, and the history has the
 * changes in order. A compaction only sets a number, and a large deletion only marks sections (key
 * ranges) of the index. The sweeper removes the obsolete rows later. No result depends on the
 * sweeper's progress. Source: docs/adr/0018.
 */

import { assert } from '../../../core/base/assert.ts';
import { isLong } from '../../../core/base/encoding/byte-parts.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { keyHistorySetting } from '../../../core/base/limits.ts';
import type { ByteText } from '../../../core/base/text/byte-text.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import type { Rows } from '../rows/rows.ts';
import type { RevisionGap, RowOf, RowsOf } from '../snapshots/state-rows.ts';
import type { FrozenPart, StatePart, Weight } from '../state-part.ts';
import { KeyHistory, type LargeDeletion } from './key-history.ts';
import { KeyIndex, liveOf, type NewestVersion } from './key-index.ts';
import { KeyReader } from './key-reader.ts';
import {
  type KeyTotals,
  keyKibOf,
  type MeasuredKeys,
  type RangeTombstone,
  storedBytesOf,
} from './key-sections.ts';
import { type KeySpan, spanAround } from './key-span.ts';
import { KeySweeper } from './key-sweeper.ts';
import {
  bytesOf,
  deletionAt,
  type KeyVersion,
  nextVersion,
  noBytes,
  type VersionNumbers,
} from './key-version.ts';
import { LeaseKeys } from './lease-keys.ts';

/** The most compared keys that are cached, and their greatest length. A batch of an import has 500
 * keys. */
const comparedMax = { keys: 512, keyBytes: 1024 };

/** The sizes of the key-value store's structures. Tests use small sizes, to hit boundaries
 * often. */
export interface KeySizes {
  /** The most keys in a section (range of adjacent keys). Scanning one takes about a
   * millisecond. */
  readonly sectionKeys: number;
  /** The size of a block of the history, bytes. A read of the past decodes a whole block. */
  readonly blockBytes: number;
  /** A deletion uses a range tombstone if its command would otherwise change more than
   * `commandKeys` keys, and the deletion itself has more than `deletionKeys` keys. Both numbers
   * must be equal on all servers. */
  readonly commandKeys: number;
  readonly deletionKeys: number;
}

/** The sizes that real servers use. Only tests and the simulator use other sizes. */
export const usualSizes: KeySizes = {
  sectionKeys: 512,
  blockBytes: 16 * 1024,
  commandKeys: 1024,
  deletionKeys: 64,
};

/** A deletion also uses a range tombstone if the names of all keys that its command deletes exceed
 * `commandNameBytesMax`, and the names of its own keys exceed `deletionNameBytesMax`. Smaller
 * deletions are not worth the splitting of sections that a tombstone needs. */
const commandNameBytesMax = 1024 * 1024;
const deletionNameBytesMax = 8 * 1024;

/** A revision counts as large if it has several changes that together take more than this many
 * bytes in the history. The changes of a large revision are not kept once it is compacted. */
const largeRevisionBytes = 1024 * 1024;

/** Keys of a lease that one step of `prepareLeaseDeletion` reads: about a millisecond. */
const keysPerStep = 1024;

/** The parts of the machine that the store depends on. */
export interface KeyValuesParts {
  readonly rows: Rows;
  readonly leases: {
    /** Called when a key stops being attached to `lease`. */
    detached(lease: LeaseId): void;
    /** Called after a range tombstone has deleted many keys, which may have belonged to any
     * lease. */
    detachedMany(): void;
  };
  /** The operator's settings. `historyMib` is the size limit of the history of keys, in MiB. */
  readonly policy?: { readonly historyMib: number };
}

/** The read-only interface of the key-value store, for code outside the state machine. */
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

/** The prepared deletion of a lease's keys: their totals in each section (range of adjacent keys).
 * The totals are valid only while the history still ends at `position`. */
interface LeaseDeletion {
  readonly lease: LeaseId;
  readonly position: number;
  readonly parts: (MeasuredKeys & { readonly first: ByteText })[];
  last: ByteText;
}

/** The multi-version key-value store of the state machine. */
export class KeyValues implements StatePart<never, RowsOf<'store'>> {
  /** A hook that is called before a key is written or deleted. Null stands for many keys at
   * once. */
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
  /** The estimated bytes of all changes that have been compacted. */
  #compactedCost = 0;
  /** Counters of the current command: its number of changes, and the bytes of the key names that it
   * has deleted individually. */
  #changes = 0;
  #deletedNameBytes = 0;
  #prepared: LeaseDeletion | null = null;
  readonly #holds = new Set<{ readonly revision: number }>();
  /** Caches the key that was looked up last, until the next change. A put reads its key three
   * times. */
  #found: { readonly key: ByteText; readonly newest: NewestVersion | null } | null = null;
  /** Caches the keys that a transaction has compared, each until it changes. Transactions mostly
   * write those keys next. */
  readonly #compared = new Map<ByteText, NewestVersion | null>();
  /** During a restore: the snapshot's counters, against which the restored rows are checked. */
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

  /** The first revision whose changes all servers keep. Usually this is the compacted revision
   * itself, so that a watch can begin there as in etcd. If that revision is large, it is the next
   * revision. */
  get historyFrom(): number {
    return this.#historyFrom;
  }

  /** The first revision whose changes this server still has, even if they are compacted. The server
   * can therefore also read the keys as they were one revision earlier. */
  get sweptRevision(): number {
    return this.#sweptRevision;
  }

  /** Estimated bytes of the compacted changes that cannot be removed yet, as readers may need
   * them. */
  get heldBytes(): number {
    const [from, end] = [this.#sweptRevision, this.#historyFrom];
    return from < end ? this.history.costBefore(end) - this.history.costBefore(from) : 0;
  }

  /** The revision to which the store jumped when it began a new cluster or skipped revisions; 0: no
   * jump since this server started. The skipped revisions have no changes. */
  get beganAnewAt(): number {
    return this.#beganAnewAt;
  }

  /** The revisions that an import skipped; null: none. */
  get gap(): RevisionGap | null {
    return this.#gap;
  }

  /** The number and size of all live keys. */
  get totals(): Readonly<KeyTotals> {
    return this.#index.totals;
  }

  /** Estimated bytes of the changes that are not compacted. */
  get historyBytes(): number {
    return this.history.cost - this.#compactedCost;
  }

  /** Estimated bytes of the live keys plus all changes ever made. A deletion only moves bytes from
   * the keys to the changes, so only puts raise this number. */
  get writtenBytes(): number {
    return storedBytesOf(this.totals) + this.history.cost;
  }

  /** The size of the history above which its oldest revisions are compacted automatically, in
   * bytes. */
  get historyBytesMax(): number {
    return (this.#parts.policy?.historyMib ?? keyHistorySetting.initial) * 1024 * 1024;
  }

  /** Estimated heap bytes of the in-memory indexes of keys and history. */
  get heapBytes(): number {
    return this.#index.sections.heapBytes + this.history.heapBytes;
  }

  get weight(): Weight {
    return { heap: this.heapBytes, total: storedBytesOf(this.totals) + this.historyBytes };
  }

  /** The number and size of the live keys in a range. Only the keys near both ends are read. */
  measure(span: KeySpan): MeasuredKeys {
    return this.#index.measure(span);
  }

  /** The live key at the fraction `share` (0 to below 1) of the bytes of all keys and values, taken
   * in key order. Used to sample keys by size. */
  keyAt(share: number): ByteText | undefined {
    return this.#index.keyAt(share * this.totals.bytes);
  }

  /** Returns a live key, including changes of the current command. */
  get(key: ByteText): KeyVersion | null {
    return liveOf(this.#find(key));
  }

  /** Like `get`, for a key that the current command will probably write. */
  getToCompare(key: ByteText): KeyVersion | null {
    const newest = this.#find(key);
    const fits = this.#compared.size < comparedMax.keys && key.length <= comparedMax.keyBytes;
    if (fits) this.#compared.set(key, newest);
    return liveOf(newest);
  }

  /** Writes a key. `lease` must exist or be 0. */
  put(key: ByteText, value: Uint8Array, lease: LeaseId): VersionNumbers {
    const old = this.get(key);
    const modRevision = this.#revision + 1;
    const createRevision = old?.createRevision ?? modRevision;
    const version = (old?.version ?? 0) + 1;
    const numbers = { createRevision, modRevision, version, lease, subRevision: this.#changes };
    this.#write(key, numbers, value);
    return numbers;
  }

  /** Deletes a key. @returns whether it existed */
  delete(key: ByteText): boolean {
    if (this.get(key) === null) return false;
    this.#write(key, deletionAt(this.#revision + 1, this.#changes), noBytes);
    return true;
  }

  /** Deletes the keys of a range in bounded time, however many there are. @returns their number */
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

  /** Deletes the keys of a lease in a revision of their own, if the lease has any.
   * @returns the number of keys, and the bytes of the key names that were copied into the
   * history */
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

  /** Returns steps that reorganize the index after a large deletion, so that scans do not have to
   * read many rows of deleted keys; null: nothing needs to be done. */
  splitSparse(): Iterator<void> | null {
    return this.#index.splitSparse();
  }

  /** Ends the current command. @returns the command's new revision, or the current revision if the
   * command has changed nothing. */
  commit(): number {
    if (this.#compared.size > 0) this.#compared.clear();
    if (this.#changes === 0) return this.#revision;
    this.#changes = 0;
    this.#deletedNameBytes = 0;
    const revision = ++this.#revision;
    this.limitHistory();
    return revision;
  }

  /** Compacts the oldest revisions until the history fits into `historyBytesMax`. */
  limitHistory(): void {
    const bytesMax = this.historyBytesMax;
    if (this.historyBytes > bytesMax) this.compact(this.history.revisionToCompact(bytesMax));
  }

  /** Whether the changes of a revision take too much space to be kept for watches after a
   * compaction at that revision. */
  isLarge(revision: number): boolean {
    const { history } = this;
    const count = history.positionOf(revision + 1) - history.positionOf(revision);
    const bytes = history.costBefore(revision + 1) - history.costBefore(revision);
    return count > 1 && bytes > largeRevisionBytes;
  }

  /** Compacts all that is older than `revision`, which must be above the last compaction and at
   * most the store's revision. Source: docs/adr/0018. */
  compact(revision: number): void {
    assert(revision > this.#compactedRevision, 'compactions go forward');
    assert(revision <= this.#revision, 'what has not been cannot be forgotten');
    this.#compactedRevision = revision;
    const compactedCost = this.history.costBefore(revision + 1);
    // The size limit of the history compacts a little at almost every write. The cheap comparison
    // comes first, so that these writes do not pay for `isLarge`.
    const isLarge =
      compactedCost - this.#compactedCost > largeRevisionBytes && this.isLarge(revision);
    this.#compactedCost = compactedCost;
    this.#historyFrom = revision + Number(isLarge);
    // Clients begin watches at the current revision, which would fail if its changes were dropped.
    // So the store moves on to an empty revision.
    this.#revision = Math.max(this.#revision, this.#historyFrom);
  }

  /** Jumps to a much higher revision, and compacts all before it, so that no revision of an earlier
   * cluster is reused (`Machine.beginAnew`). */
  beginAnew(revision: number): void {
    assert(revision > this.#revision, 'revisions go forward');
    this.#revision = revision;
    this.#beganAnewAt = revision;
    this.compact(revision);
  }

  /**
   * Keeps the changes from a revision on readable on this server, even if they are compacted. Such
   * a hold does not affect replicated results. The server may end a hold, so after each pause the
   * reader must check `sweptRevision`.
   * @returns a function that ends the hold
   */
  hold(revision: number): () => void {
    const hold = { revision };
    this.#holds.add(hold);
    return () => void this.#holds.delete(hold);
  }

  /** Ends all holds (protections from compaction) on revisions below `revision`. */
  endHoldsBefore(revision: number): void {
    for (const hold of this.#holds) if (hold.revision < revision) this.#holds.delete(hold);
  }

  /** Removes some rows of compacted changes. @returns whether there are more to remove */
  sweep(): boolean {
    let revision = this.#historyFrom;
    for (const hold of this.#holds) revision = Math.min(revision, hold.revision);
    this.#sweptRevision = Math.max(this.#sweptRevision, revision);
    this.#forgetAll();
    return this.#sweeper.step(this.#sweptRevision);
  }

  // ---- whole states ----

  /** Writes the buffered changes of the index's sections and of the history to their rows. */
  flush(): void {
    this.#index.sections.flush();
    this.history.flush();
  }

  /** Returns the counters that a snapshot needs. The keys themselves are in the disk store's
   * rows. */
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
   * Imports one change from another store, with its original revisions and version. Earlier
   * versions of the key may be missing.
   * @returns the revision up to which the history must be compacted because of a missing version; 0
   * if no version is missing.
   * @throws StateRowError when the change is out of order, or its numbers are impossible.
   */
  replay(key: ByteText, numbers: VersionNumbers, value: Uint8Array): number {
    const { modRevision } = numbers;
    const error = modRevision > this.#revision ? validateNumbers(numbers) : 'a change too late';
    if (error !== null) throw new StateRowError(error);
    if (modRevision > this.#revision + 1) {
      this.commit();
      this.#revision = modRevision - 1;
    }
    this.#index.putOffSplits();
    const old = this.#find(key)?.version ?? null;
    const isComplete = follows(numbers, this.get(key));
    // A long value would be kept, but this one is from no log entry, and may change.
    const own = isLong(value) ? new Uint8Array(value) : value;
    this.#write(key, numbers, numbers.version > 0 ? own : noBytes);
    if (isComplete) return 0;
    // A watch can begin at a revision only if no version is missing between the changes of that
    // revision. If the gap is inside this revision, the history must begin with the next revision.
    return old?.modRevision === modRevision ? modRevision + 1 : modRevision;
  }

  /** Steps that divide the index into sections, which `replay` has put off. */
  divide(): Iterable<void> {
    return this.#index.divide();
  }

  /** Ends an import: continues at the revision after `gap`, and compacts up to `compacted`. */
  replayed(gap: RevisionGap, compacted: number): void {
    this.commit();
    this.#gap = gap;
    this.#revision = gap.before;
    if (compacted > this.#compactedRevision) this.compact(compacted);
  }

  // ---- internals ----

  #find(key: ByteText): NewestVersion | null {
    if (this.#found?.key === key) return this.#found.newest;
    const compared = this.#compared.size > 0 ? this.#compared.get(key) : undefined;
    this.#found = { key, newest: compared === undefined ? this.#index.find(key) : compared };
    return this.#found.newest;
  }

  /** Empties the caches of keys, because rows change without `#write`. */
  #forgetAll(): void {
    this.#found = null;
    if (this.#compared.size > 0) this.#compared.clear();
  }

  #write(key: ByteText, numbers: VersionNumbers, value: Uint8Array): void {
    this.beforeChange?.(key);
    const previous = this.#find(key);
    const old = previous?.version ?? null;
    const now = nextVersion(old, { key, position: this.history.end }, numbers, value);
    const row = this.history.addChange(now, previous);
    this.#index.writeValue(now, value);
    this.#index.write(now, row, previous);
    this.#found = null;
    if (this.#compared.size > 0) this.#compared.delete(key);
    this.#changes += 1;
    this.leaseKeys.add(now);
    if (old === null || old.lease === 0 || old.lease === now.lease) return;
    this.leaseKeys.remove(old);
    if (previous?.deletedAt === 0) this.#parts.leases.detached(old.lease);
  }

  /** The most keys that the next deletion may delete individually, instead of by a range
   * tombstone. */
  get #fewKeysMax(): number {
    const { commandKeys, deletionKeys } = this.#sizes;
    return Math.max(deletionKeys, commandKeys - this.#changes);
  }

  /** Deletes keys individually. @returns their number; null: too many keys, so none was deleted. */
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

  /** The first live key of a range, or the last if `descending`. The range must have a live key. */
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
      // Each prepared part still lies within one section: the sweeper may have merged sections
      // since the preparation, but only a write could have split a part.
      for (const part of parts) index.deleteIn(index.sections.of(part.first), tombstone, part);
    });
  }

  /**
   * Deletes many keys by a range tombstone, and adds the deletion to the history.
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
    this.history.addDeletion({ span, lease, count, bytes, ...numbers });
    this.#changes += count;
    this.#forgetAll();
    return count;
  }
}

/** The error for a read or watch that begins before the last compaction. */
export function compactedAway(revision: number, compacted: number): ErrorInfo {
  const message = `revision ${revision} is compacted: the oldest available one is ${compacted}`;
  return { code: 'COMPACTED', message, expected: compacted };
}

/** Returns COMPACTED for a revision that an import has skipped; null for any other revision. */
export function validateHistory(
  { gap, compactedRevision }: KeyStoreView,
  revision: number,
): ErrorInfo | null {
  if (gap === null || revision <= gap.after || revision >= gap.before) return null;
  return compactedAway(revision, Math.max(gap.before, compactedRevision));
}

/** Returns why the revisions and version of an imported change are impossible; null: they are
 * valid. */
function validateNumbers({ createRevision, modRevision, version }: VersionNumbers): string | null {
  if (version === 0) return createRevision === 0 ? null : 'a deletion of its own making';
  return createRevision >= 1 && createRevision <= modRevision ? null : 'a key of no revision';
}

/** Whether a version is the direct successor of `old`. A null `old` means that the key did not
 * exist. */
function follows(numbers: VersionNumbers, old: KeyVersion | null): boolean {
  const { createRevision, modRevision, version } = numbers;
  if (version === 0) return old !== null;
  if (old === null) return version === 1 && createRevision === modRevision;
  return createRevision === old.createRevision && version === old.version + 1;
}
