/**
 * A deletion of many keys, done in small steps before its command is applied. It works on copies of
 * the tree and the history, which share all that it has not changed. The store then only switches
 * to these copies. Source: docs/adr/0101.
 *
 * Invariants: nobody sees any of it before the command is applied. The command has the same result
 * with and without it.
 */

import type { LeaseId } from '../../base/lease-id.js';
import { counterMax } from '../../base/limits.js';
import type { KeyHistory } from './key-history.js';
import { isWithin, type KeySpan } from './key-span.js';
import type { KeyTree } from './key-tree.js';
import { deletionOf, type KeyVersion } from './key-version.js';

/** Keys in one step: about a millisecond. A deletion of fewer is not prepared. */
export const keysPerStep = 1024;

/** The keys of a range, or those of a lease. */
export type Deleted = KeySpan | LeaseId;

const everyKey: KeySpan = { from: '', end: null };

/** See the head of the file. */
export class PreparedDeletion {
  readonly tree: KeyTree;
  readonly history: KeyHistory;
  /** The number of deleted keys, their bytes, and the bytes of their values. */
  count = 0;
  keyBytes = 0;
  valueBytes = 0;
  /** The deleted versions that are attached to a lease, if a range is deleted. */
  readonly leased: KeyVersion[] = [];
  readonly #deleted: Deleted;
  readonly #original: KeyTree;

  constructor(deleted: Deleted, tree: KeyTree, history: KeyHistory) {
    this.#deleted = deleted;
    this.#original = tree;
    this.tree = tree.copy();
    this.history = history.copy();
  }

  /** Whether it deletes exactly these keys. */
  isOf(deleted: Deleted): boolean {
    const own = this.#deleted;
    if (typeof own !== 'object' || typeof deleted !== 'object') return own === deleted;
    return own.from === deleted.from && own.end === deleted.end;
  }

  /** Deletes the keys at a revision, by ascending key. The store must not change meanwhile. */
  *steps(revision: number): Generator<void> {
    const deleted = this.#deleted;
    const [span, lease] = typeof deleted === 'object' ? [deleted, null] : [everyKey, deleted];
    for (let next: string | null = span.from; next !== null; yield) {
      let left = keysPerStep;
      const take = (old: KeyVersion): boolean => {
        if (!isWithin(old.key, span)) return false;
        if (left-- === 0) next = old.key;
        else if (old.isLive && old.lease === (lease ?? old.lease)) this.#delete(old, revision);
        return next === null;
      };
      const from: string = next;
      next = null;
      this.#original.ascend(from, take, counterMax);
    }
  }

  #delete(old: KeyVersion, revision: number): void {
    const now = deletionOf(old, revision, this.count);
    this.tree.set(now);
    this.history.push(now, old);
    this.count += 1;
    this.keyBytes += old.key.length;
    this.valueBytes += old.valueBytes;
    if (old.lease !== 0 && old.lease !== this.#deleted) this.leased.push(old);
  }
}
