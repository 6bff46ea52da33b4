/**
 * Reads a range of keys in steps of limited length, so that a query for a million keys blocks
 * nothing else. The result is consistent: it shows the store at the requested revision, or as it
 * was when the scan began.
 */

import { unreachable } from '../../base/assert.js';
import type { ErrorInfo } from '../../base/errors.js';
import { counterMax, keysAnsweredMax } from '../../base/limits.js';
import { compareBytes } from '../commands/byte-order.js';
import type { ByteText } from '../commands/byte-text.js';
import type { RangeOp, RangeResult } from '../commands/key-commands.js';
import { isWithin, type KeySpan, spanOf } from './key-span.js';
import type { TakeVersion, TreeView } from './key-tree.js';
import { compactedAway, gapFault, type KeyValues } from './key-values.js';
import { answerBytesOf, type KeyVersion, keyValuesOf, versionAt } from './key-version.js';
import { storedValue } from './value-blocks.js';

/** To count keys at a past revision, up to this many later changes are read instead of the keys. */
const changesCounted = 4096;

/** Returns why the store cannot be read at a revision (0: the current one), or null. */
export function revisionFault(keys: KeyValues, revision: number): ErrorInfo | null {
  if (revision === 0) return null;
  const { compactedRevision, revision: newest } = keys;
  if (revision > newest) {
    const message = `revision ${revision} does not exist yet: the current one is ${newest}`;
    return { code: 'FUTURE_REVISION', message, expected: newest };
  }
  if (revision < compactedRevision) return compactedAway(revision, compactedRevision);
  return gapFault(keys, revision);
}

/** One query that is being answered. */
export class KeyScan {
  readonly #keys: KeyValues;
  readonly #op: RangeOp;
  readonly #span: KeySpan;
  /** The revision to read; for the current state, the highest possible one. */
  readonly #revision: number;
  readonly #limit: number;
  readonly #bytesMax: number;
  /** Null: by key, which is the order of the tree. */
  readonly #order: VersionOrder | null;
  /** The tree to read. Results for a past revision do not change with later writes. So only the
   * current state is frozen, and only when the scan pauses. */
  #tree: TreeView;
  #found: KeyVersion[] = [];
  #answerBytes = 0;
  #more = false;
  #count = 0;
  /** The last key that was read. */
  #last: ByteText | null = null;
  /** Must be called when no versions are read any more; null: the scan has not paused. */
  #done: (() => void) | null = null;

  /**
   * @param op its revision must be readable (`revisionFault`).
   * @param bytesMax the limit for the answer.
   */
  constructor(keys: KeyValues, op: RangeOp, bytesMax: number) {
    this.#keys = keys;
    this.#op = op;
    this.#span = spanOf(op);
    this.#revision = op.revision === 0 ? counterMax : op.revision;
    this.#limit = Math.min(op.limit || counterMax, op.local?.keysMax ?? keysAnsweredMax);
    this.#bytesMax = op.local?.bytesMax ?? bytesMax;
    this.#order = orderOf(op);
    this.#tree = keys.tree;
  }

  /**
   * Reads up to `keysMax` more keys. Call the first step right after the constructor.
   * @returns the answer; null: call it again.
   */
  step(keysMax: number): RangeResult | ErrorInfo | null {
    const result = this.#step(keysMax);
    if (result !== null) this.#done?.();
    return result;
  }

  #step(keysMax: number): RangeResult | ErrorInfo | null {
    const fault = revisionFault(this.#keys, this.#op.revision);
    if (fault !== null) return fault;
    if (this.#op.countOnly && this.#knowsCount()) return this.#answer();
    let left = keysMax;
    this.#walk((newest) => {
      left -= 1;
      if (left < 0) return false;
      this.#last = newest.key;
      return this.#take(newest);
    });
    if (left >= 0) return this.#answer();
    if (this.#done === null) this.#pause();
    return null;
  }

  /** Protects the versions that the scan has found or will read. */
  #pause(): void {
    if (this.#op.revision === 0) ({ tree: this.#tree, done: this.#done } = this.#keys.freeze());
    else this.#done = this.#keys.read();
  }

  #walk(take: TakeVersion): void {
    const { from, end } = this.#span;
    const last = this.#last;
    const revision = this.#revision;
    if (this.#order === null && this.#op.descending) {
      this.#tree.descend(last ?? end, (newest) => newest.key >= from && take(newest), revision);
    } else {
      const next = last === null ? from : `${last}\0`;
      const isIn = ({ key }: KeyVersion): boolean => end === null || key < end;
      this.#tree.ascend(next, (newest) => isIn(newest) && take(newest), revision);
    }
  }

  /** Processes one key. @returns false when no later key can change the answer. */
  #take(newest: KeyVersion): boolean {
    const version = versionAt(newest, this.#revision, this.#op.local?.changes);
    if (version === null) return true;
    this.#count += 1;
    const isFull = this.#order === null && this.#more;
    if (this.#op.countOnly || isFull || !isAskedFor(version, this.#op)) return true;
    if (this.#order === null) return this.#add(version) || !this.#knowsCount();
    this.#found.push(version);
    // Drop the versions that cannot be in the answer any more.
    if (this.#found.length >= this.#limit + keysAnsweredMax) this.#sort(this.#order);
    return true;
  }

  /** Adds a key to the answer. @returns false if it does not fit. */
  #add(version: KeyVersion): boolean {
    const bytes = answerBytesOf(version.key, this.#op.keysOnly ? 0 : version.valueBytes);
    const isFull = this.#found.length >= this.#limit || this.#answerBytes + bytes > this.#bytesMax;
    if (isFull) this.#more = true;
    if (isFull) return false;
    this.#found.push(version);
    this.#answerBytes += bytes;
    return true;
  }

  #sort(order: VersionOrder): void {
    this.#found.sort(order);
    if (this.#found.length <= this.#limit) return;
    this.#found.length = this.#limit;
    this.#more = true;
  }

  #answer(): RangeResult {
    if (this.#order !== null) {
      this.#sort(this.#order);
      const [sorted, more] = [this.#found, this.#more];
      this.#found = [];
      this.#more = !sorted.every((version) => this.#add(version)) || more;
    }
    const keys = keyValuesOf(this.#found, !this.#op.keysOnly);
    return { kind: 'range', keys, more: this.#more, count: this.#count };
  }

  /** Sets the count without reading the whole range, if possible. @returns whether it did. */
  #knowsCount(): boolean {
    const { from, end } = this.#span;
    const { revision } = this.#op;
    if (revision === 0) {
      this.#count = this.#tree.count(from, end);
      return true;
    }
    const { history } = this.#keys;
    const first = history.placeOf(revision + 1) + (this.#op.local?.changes ?? 0);
    if (history.length - first > changesCounted) return false;
    // Start from the present count, and undo the later changes.
    let count = this.#keys.tree.count(from, end);
    for (let at = first; at < history.length; at++) {
      const { now, before } = history.at(at);
      if (isWithin(now.key, this.#span)) {
        count += Number(before?.isLive === true) - Number(now.isLive);
      }
    }
    this.#count = count;
    return true;
  }
}

type VersionOrder = (a: KeyVersion, b: KeyVersion) => number;

/** Returns the order of the answer; null: by key. Sorting is stable, so equal ones stay in
 * ascending order of their keys. */
function orderOf({ sortBy, descending }: RangeOp): VersionOrder | null {
  if (sortBy === 'key') return null;
  const sign = descending ? -1 : 1;
  switch (sortBy) {
    case 'version':
      return (a, b) => sign * (a.version - b.version);
    case 'create':
      return (a, b) => sign * (a.createRevision - b.createRevision);
    case 'mod':
      return (a, b) => sign * (a.modRevision - b.modRevision);
    case 'value':
      return (a, b) => sign * compareBytes(storedValue(a), storedValue(b));
    default:
      return unreachable(sortBy);
  }
}

function isAskedFor({ modRevision, createRevision }: KeyVersion, op: RangeOp): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = op;
  return (
    modRevision >= minModRevision &&
    (maxModRevision === 0 || modRevision <= maxModRevision) &&
    createRevision >= minCreateRevision &&
    (maxCreateRevision === 0 || createRevision <= maxCreateRevision)
  );
}
