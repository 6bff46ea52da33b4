/**
 * The key-value store, with every version of each key since the last compaction (etcd's MVCC
 * model). A command writes at the next revision and ends with `commit`, so all its changes have the
 * same revision. A command that changes nothing creates no revision.
 *
 * Three structures share the versions: the tree (newest version of each key), the chain from each
 * version to the previous one (reads of the past), and the history (changes in order). A compaction
 * first only sets a number. Later writes then remove the old versions in small steps. No result
 * depends on their progress.
 */

import { assert } from '../../base/assert.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { LeaseId } from '../../base/lease-id.js';
import { keyHistorySetting } from '../../base/limits.js';
import { type ByteText, byteText } from '../commands/byte-text.js';
import { type KeyRow, type RevisionGap, StateRowError } from '../snapshot/state-rows.js';
import { type ChangeBook, type HistoryView, KeyHistory } from './key-history.js';
import type { KeyDeletion, LeaseAttachments } from './key-leases.js';
import type { FrozenKeys } from './key-rows.js';
import { KeyTree, type TreeView } from './key-tree.js';
import { deletionOf, KeyVersion, type VersionNumbers } from './key-version.js';
import { type Deleted, PreparedDeletion } from './prepared-deletion.js';
import { ValueBlocks } from './value-blocks.js';

/** Most old changes that one command removes: takes microseconds, but far more than it adds. */
const sweptAtOnce = 256;

/** The policy, as far as it concerns the store. */
export interface HistoryLimit {
  /** Most memory of the history, MiB. */
  readonly historyMib: number;
}

/** The keys of a machine. */
export class KeyValues implements KeyDeletion, ChangeBook {
  /** Called before a key is written or deleted. */
  beforeChange: ((key: ByteText) => void) | null = null;
  readonly #leases: LeaseAttachments;
  readonly #limit: HistoryLimit;
  #tree = new KeyTree();
  #history = new KeyHistory();
  /** Any change of the tree or the history drops it. */
  #prepared: PreparedDeletion | null = null;
  readonly #values = new ValueBlocks();
  #revision = 1;
  #compactedRevision = 0;
  #beganAnewAt = 0;
  #gap: RevisionGap | null = null;
  /** Number of changes since the last `commit`. */
  #changes = 0;
  /** Bytes of the live keys, and of their values. */
  #liveKeyBytes = 0;
  #liveValueBytes = 0;
  /** During a restore: the first row, which describes the store, and the free space of a value that
   * is not complete yet. */
  #frozen: Extract<KeyRow, { readonly kind: 'keys' }> | null = null;
  #unfilled: Uint8Array | null = null;
  /** Changes from this revision on must not be removed yet (`keepFrom`). */
  #keptFrom = Number.POSITIVE_INFINITY;

  constructor(
    leases: LeaseAttachments,
    limit: HistoryLimit = { historyMib: keyHistorySetting.initial },
  ) {
    this.#leases = leases;
    this.#limit = limit;
  }

  /** The current revision. It begins at 1, and rises with each command that changes anything. */
  get revision(): number {
    return this.#revision;
  }

  /** The revision of the last compaction: older ones cannot be read. 0: there was none. */
  get compactedRevision(): number {
    return this.#compactedRevision;
  }

  get beganAnewAt(): number {
    return this.#beganAnewAt;
  }

  get gap(): RevisionGap | null {
    return this.#gap;
  }

  /** The newest version of each key. Later writes may appear in it. */
  get tree(): TreeView {
    return this.#tree;
  }

  /** Returns a live key, including changes of the current command. */
  get(key: ByteText): KeyVersion | null {
    const newest = this.#tree.find(key);
    return newest?.isLive === true ? newest : null;
  }

  /** Writes a key. `lease` must exist or be 0. */
  put(key: ByteText, value: Uint8Array, lease: LeaseId): KeyVersion {
    const old = this.#tree.find(key) ?? null;
    const modRevision = this.#revision + 1;
    const isNew = old === null || !old.isLive;
    const createRevision = isNew ? modRevision : old.createRevision;
    const version = isNew ? 1 : old.version + 1;
    const numbers = { createRevision, modRevision, version, lease, subRevision: this.#changes };
    const now = new KeyVersion(old?.key ?? key, numbers, old);
    this.#values.place(now, value.length).set(value);
    this.#attach(now, old);
    this.#write(now, old);
    return now;
  }

  /** Deletes a key. @returns the deleted version; null: the key did not exist. */
  delete(key: ByteText): KeyVersion | null {
    const old = this.get(key);
    if (old === null) return null;
    const now = deletionOf(old, this.#revision + 1, this.#changes);
    this.#attach(now, old);
    this.#write(now, old);
    return old;
  }

  *prepareDeletion(deleted: Deleted): Generator<void> {
    const prepared = new PreparedDeletion(deleted, this.#tree, this.#history);
    yield* prepared.steps(this.#revision + 1);
    this.#prepared = prepared;
  }

  deletePrepared(deleted: Deleted): number | null {
    const prepared = this.#prepared;
    if (prepared === null || !prepared.isOf(deleted)) return null;
    const changes = prepared.history.view();
    for (let left = prepared.count; left > 0 && this.beforeChange !== null; left--) {
      this.beforeChange(changes.at(changes.length - left).now.key);
    }
    for (const old of prepared.leased) this.#leases.detach(old.lease, old);
    this.#prepared = null;
    this.#tree = prepared.tree;
    this.#history = prepared.history;
    this.#changes = prepared.count;
    this.#liveKeyBytes -= prepared.keyBytes;
    this.#liveValueBytes -= prepared.valueBytes;
    return prepared.count;
  }

  /** Ends a command. @returns the current revision. */
  commit(): number {
    if (this.#changes === 0) return this.#revision;
    this.#changes = 0;
    this.#revision += 1;
    const bytesMax = this.historyBytesMax;
    if (this.#history.cost > bytesMax) this.compact(this.#history.revisionToForget(bytesMax));
    this.#sweep();
    this.#values.tidy();
    return this.#revision;
  }

  deleteKeys(keys: Iterable<ByteText>): number {
    assert(this.#changes === 0, 'keys of a lease go in a revision of their own');
    let count = 0;
    for (const key of [...keys].sort()) {
      if (this.delete(key) !== null) count += 1;
    }
    this.commit();
    return count;
  }

  /** Compacts all that is older than `revision`, which must be above the last compaction and at
   * most the store's own. */
  compact(revision: number): void {
    assert(revision > this.#compactedRevision, 'compactions go forward');
    assert(revision <= this.#revision, 'what has not been cannot be forgotten');
    this.#compactedRevision = revision;
    this.#prepared = null;
    this.#history.forget(revision);
    this.#sweep();
  }

  /** Continues at a much higher revision, and compacts all before it: see `Machine.beginAnew`. */
  beginAnew(revision: number): void {
    assert(revision > this.#revision, 'revisions go forward');
    this.#revision = revision;
    this.#beganAnewAt = revision;
    this.compact(revision);
  }

  // ---- whole states ----

  /** Returns the store at this moment. Later writes do not affect it. */
  freeze(): FrozenKeys {
    return {
      revision: this.#revision,
      compactedRevision: this.#compactedRevision,
      gap: this.#gap,
      tree: this.#tree.freeze(),
      history: this.#history.view(true),
      done: this.read(),
    };
  }

  /** Begins to read the present versions in more than one turn.
   * @returns a function that ends it. Until then the memory of their values is not reused. */
  read(): () => void {
    return this.#values.read();
  }

  /** Memory of values: `live` bytes of values in `held` bytes of blocks. */
  get valueMemory(): { readonly live: number; readonly held: number } {
    return { live: this.#values.liveBytes, held: this.#values.heldBytes };
  }

  /** Bytes of the live keys, and of their values. Deleted ones are excluded at once, even if their
   * memory is freed later. */
  get liveBytes(): { readonly keys: number; readonly values: number } {
    return { keys: this.#liveKeyBytes, values: this.#liveValueBytes };
  }

  /** Estimated bytes of the changes that are not compacted. */
  get historyBytes(): number {
    return this.#history.cost;
  }

  /** The limit of `historyBytes`. */
  get historyBytesMax(): number {
    return this.#limit.historyMib * 1024 * 1024;
  }

  /** All changes in memory. Later writes may appear in it. */
  get history(): HistoryView {
    return this.#history.view();
  }

  keepFrom(revision: number): void {
    this.#keptFrom = revision;
  }

  // ---- importing ----

  /**
   * Repeats a change of another store, with its numbers. Earlier versions may be missing.
   * @returns the revision before which the history must be compacted because of that; else 0.
   * @throws StateRowError when no store can have this change here.
   */
  replay(key: ByteText, numbers: VersionNumbers, value: Uint8Array): number {
    const { modRevision } = numbers;
    const fault = modRevision > this.#revision ? firstFault(numbers, null) : 'a change too late';
    if (fault !== null) throw new StateRowError(fault);
    if (modRevision > this.#revision + 1) {
      this.commit();
      this.#revision = modRevision - 1;
    }
    const old = this.#tree.find(key) ?? null;
    const now = new KeyVersion(old?.key ?? key, numbers, old);
    if (now.isLive) this.#values.place(now, value.length).set(value);
    this.#write(now, old);
    if (nextFault(numbers, old) === null) return 0;
    // A snapshot can begin with a revision only if the changes within it follow from each other.
    return old?.modRevision === modRevision ? modRevision + 1 : modRevision;
  }

  /** Ends the replay, continues behind the gap, and compacts up to a revision. All leases of live
   * keys must exist. */
  replayed(gap: RevisionGap, compacted: number): void {
    this.commit();
    this.#gap = gap;
    this.#revision = gap.before;
    if (compacted > this.#compactedRevision) this.compact(compacted);
    this.#attachAll();
  }

  // ---- restoring ----

  /** Restores a row, in the order of key-rows.ts.
   * @throws StateRowError when it does not follow from the earlier ones. */
  restore(row: KeyRow): void {
    if (row.kind === 'valuePart') return this.#fill(row.part);
    if (this.#unfilled !== null) throw new StateRowError('a value without its end');
    if (row.kind === 'revisionGap') {
      this.#gap = { after: row.after, before: row.before };
      return;
    }
    if (row.kind === 'keys') {
      this.#frozen = row;
      this.#compactedRevision = row.compactedRevision;
      return;
    }
    this.#unfilled = this.#restoreVersion(byteText(row.key), row, row.valueBytes);
    this.#fill(row.part);
  }

  /** Called after the last row. @throws StateRowError when the result is not the frozen store. */
  restored(): void {
    if (this.#unfilled !== null) throw new StateRowError('a value without its end');
    if (this.#frozen === null) throw new StateRowError('a state without its keys');
    const { revision, live, changes } = this.#frozen;
    if (this.#tree.live !== live) throw new StateRowError('not as many keys as were frozen');
    if (this.history.length !== changes) throw new StateRowError('a history with gaps');
    const isSound = revision >= Math.max(this.#revision, this.#compactedRevision);
    if (!isSound) throw new StateRowError('changes from behind the end');
    this.#revision = revision;
    this.#history.forget(this.#compactedRevision);
    this.#attachAll();
  }

  #attachAll(): void {
    for (const entries of this.#tree.leaves()) {
      for (const version of entries) {
        const { lease } = version;
        if (lease === 0) continue;
        if (!this.#leases.exists(lease))
          throw new StateRowError('a key of a lease that is not there');
        this.#leases.attach(lease, version);
      }
    }
  }

  /** @returns the space for the value. */
  #restoreVersion(key: ByteText, numbers: VersionNumbers, valueBytes: number): Uint8Array {
    const old = this.#tree.find(key) ?? null;
    const isBase = numbers.modRevision < this.#compactedRevision;
    // A transaction may change a key twice.
    const isSecond = old?.modRevision === numbers.modRevision;
    const isFirst = isBase || (numbers.modRevision === this.#compactedRevision && !isSecond);
    const fault = isFirst ? firstFault(numbers, old) : nextFault(numbers, old);
    if (fault !== null) throw new StateRowError(fault);
    if (numbers.modRevision < this.#revision && !isBase)
      throw new StateRowError('a change too late');
    const now = new KeyVersion(old?.key ?? key, numbers, old);
    const space = this.#values.place(now, valueBytes);
    this.#tree.set(now);
    this.#count(now, old);
    if (isBase) return space;
    this.#history.push(now, old);
    this.#revision = numbers.modRevision;
    return space;
  }

  /** Adds the next part of a value. */
  #fill(part: Uint8Array): void {
    const space = this.#unfilled;
    if (space === null || part.length > space.length) {
      throw new StateRowError('more of a value than there is');
    }
    space.set(part);
    this.#unfilled = part.length === space.length ? null : space.subarray(part.length);
  }

  // ---- internals ----

  #write(now: KeyVersion, old: KeyVersion | null): void {
    this.beforeChange?.(now.key);
    this.#prepared = null;
    this.#changes += 1;
    this.#tree.set(now);
    this.#count(now, old);
    this.#history.push(now, old);
  }

  /** Updates the live bytes after one version has replaced another. */
  #count(now: KeyVersion, old: KeyVersion | null): void {
    if (now.isLive) {
      this.#liveKeyBytes += now.key.length;
      this.#liveValueBytes += now.valueBytes;
    }
    if (old?.isLive !== true) return;
    this.#liveKeyBytes -= old.key.length;
    this.#liveValueBytes -= old.valueBytes;
  }

  #attach(now: KeyVersion, old: KeyVersion | null): void {
    if (now.lease !== 0) this.#leases.attach(now.lease, now);
    if (old !== null && old.lease !== 0) this.#leases.detach(old.lease, old);
  }

  /** Removes some of the compacted versions. */
  #sweep(): void {
    const end = Math.min(this.#compactedRevision, this.#keptFrom);
    for (let left = sweptAtOnce; left > 0; left--) {
      const view = this.#history.view();
      if (view.length === 0) return;
      const { now } = view.at(0);
      if (now.modRevision >= end) return;
      if (now.previous !== null) {
        this.#values.release(now.previous);
        now.previous = null;
      }
      if (!now.isLive && this.#tree.find(now.key) === now) this.#tree.remove(now.key);
      this.#history.shift();
    }
  }
}

/** The error for a read or watch that begins before the last compaction. */
export function compactedAway(revision: number, compacted: number): ErrorInfo {
  const message = `revision ${revision} is compacted: the oldest available one is ${compacted}`;
  return { code: 'COMPACTED', message, expected: compacted };
}

/** The error for a revision that an import skipped; null: it is another one. */
export function gapFault(
  { gap, compactedRevision }: ChangeBook,
  revision: number,
): ErrorInfo | null {
  if (gap === null || revision <= gap.after || revision >= gap.before) return null;
  return compactedAway(revision, Math.max(gap.before, compactedRevision));
}

/** Returns why a version cannot be the first one of its key; null: it can. */
function firstFault(numbers: VersionNumbers, old: KeyVersion | null): string | null {
  const { createRevision, modRevision, version } = numbers;
  if (old !== null) return 'a key that was there already';
  if (version === 0) return createRevision === 0 ? null : 'a deletion of its own making';
  return createRevision >= 1 && createRevision <= modRevision ? null : 'a key of no revision';
}

/** Returns why a version cannot follow another; null: it can. */
function nextFault(numbers: VersionNumbers, old: KeyVersion | null): string | null {
  const { createRevision, modRevision, version } = numbers;
  const isNew = old === null || !old.isLive;
  if (version === 0) return isNew ? 'a deletion of nothing' : null;
  if (isNew) return version === 1 && createRevision === modRevision ? null : 'a key without a past';
  const follows = createRevision === old.createRevision && version === old.version + 1;
  return follows ? null : 'a key with another past';
}
