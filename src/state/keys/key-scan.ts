/**
 * Reads a range of keys in steps of limited length, so that a query for a million keys blocks
 * nothing else. The result is consistent: it shows the store at the requested revision, or as it
 * was when the scan began, even if that revision is compacted meanwhile. Only if the server ends
 * its hold, it fails with COMPACTED.
 *
 * Invariant: its memory is limited by the size of the answer, not by that of the range.
 */

import sortedBTree from 'sorted-btree';
import type { RangeResult } from '../../base/data.js';
import type { ErrorInfo } from '../../base/errors.js';
import { counterMax, keysAnsweredMax } from '../../base/limits.js';
import { compareBytes } from '../commands/byte-order.js';
import type { RangeOp } from '../commands/key-commands.js';
import { liveOf } from './key-index.js';
import type { KeyReader } from './key-reader.js';
import { isWithin, type KeySpan, spanOf } from './key-span.js';
import { compactedAway, type KeyValues, validateHistory } from './key-values.js';
import { answerBytesOf, fieldOf, inlineBytesMax, isLive, type KeyVersion } from './key-version.js';

/** Returns why the store cannot be read at a revision (0: the current one), or null. */
export function validateRevision(keys: KeyValues, revision: number): ErrorInfo | null {
  if (revision === 0) return null;
  const { compactedRevision, revision: newest } = keys;
  if (revision > newest) return futureRevision(keys, revision);
  if (revision < compactedRevision) return compactedAway(revision, compactedRevision);
  return validateHistory(keys, revision);
}

function futureRevision({ revision: newest }: KeyValues, revision: number): ErrorInfo {
  const message = `revision ${revision} does not exist yet: the current one is ${newest}`;
  return { code: 'FUTURE_REVISION', message, expected: newest };
}

/** Work in steps. Each yields how much it has read, in rows of short keys. */
type Steps<Result> = Generator<number, Result>;

/** The keys of an answer, and whether there are more. */
interface Found {
  readonly versions: readonly KeyVersion[];
  readonly more: boolean;
  /** The number of keys in the range; null: not all were read. */
  readonly count: number | null;
}

/** One query that is being answered. */
export class KeyScan {
  readonly #keys: KeyValues;
  readonly #op: RangeOp;
  readonly #span: KeySpan;
  readonly #limit: number;
  readonly #bytesMax: number;
  readonly #use: 'kept' | 'sent';
  /** It sees the changes before this position. */
  #position = 0;
  /** The revision that it shows. */
  #revision = 0;
  #steps: Steps<RangeResult> | null = null;
  #values: ValueOrder | null = null;
  /** Ends the hold on its revision; null: the scan has not paused. */
  #release: (() => void) | null = null;

  /**
   * @param bytesMax the limit for the answer.
   * @param use `sent`: the answer is soon dropped, so its values need not be copied
   */
  constructor(keys: KeyValues, op: RangeOp, bytesMax: number, use: 'kept' | 'sent' = 'kept') {
    this.#use = use;
    this.#keys = keys;
    this.#op = op;
    this.#span = spanOf(op);
    this.#limit = Math.min(op.limit || counterMax, op.local?.keysMax ?? keysAnsweredMax);
    this.#bytesMax = op.local?.bytesMax ?? bytesMax;
  }

  /**
   * Reads up to `keysMax` more keys. The first step fixes the revision.
   * @returns the answer; null: call it again.
   */
  step(keysMax: number): RangeResult | ErrorInfo | null {
    const keys = this.#keys;
    const { revision, page, local } = this.#op;
    if (this.#steps === null) {
      const error = validateRevision(keys, revision);
      const mayBeHeld =
        error?.code === 'COMPACTED' && page === 'next' && !validateHistory(keys, revision);
      if (error !== null && !mayBeHeld) return error;
      // The changes belong to the next revision, which a follower may not have yet.
      if (local?.changes && revision === keys.revision) return futureRevision(keys, revision + 1);
      this.#revision = revision || keys.revision;
      const { history } = keys;
      this.#position =
        revision === 0 ? history.end : history.positionOf(revision + 1) + (local?.changes ?? 0);
      this.#steps = this.#answer();
    }
    if (this.#revision + 1 < keys.sweptRevision) {
      this.#release?.();
      return compactedAway(this.#revision, keys.compactedRevision);
    }
    for (let work = 0; work < keysMax; ) {
      const step = this.#steps.next();
      if (step.done === true) {
        this.#release?.();
        return step.value;
      }
      work += step.value;
    }
    this.#values?.release();
    this.#release ??= keys.hold(this.#revision + 1);
    return null;
  }

  /** Ends a scan that has no answer yet. */
  close(): void {
    this.#release?.();
  }

  *#answer(): Steps<RangeResult> {
    const { reader } = this.#keys;
    const { countOnly, keysOnly, end, local } = this.#op;
    const order = this.#order();
    let found: Found;
    if (end === null) found = this.#single();
    else if (countOnly) found = { versions: [], more: false, count: null };
    else found = yield* order === null ? this.#byKey() : this.#sorted(order);
    const count = found.count ?? (local?.noCount ? 0 : yield* this.#count());
    const { versions, more } = found;
    const isCopied = keysOnly || this.#use === 'kept';
    const keys = isCopied ? reader.keyValuesOf(versions, !keysOnly) : reader.viewsOf(versions);
    return { kind: 'range', keys, more, count };
  }

  /** Returns the order of the answer; null: by key. Equal ones come by ascending key. */
  #order(): VersionOrder | null {
    const { sortBy, descending } = this.#op;
    if (sortBy === 'key') return null;
    this.#values = new ValueOrder(this.#keys.reader);
    const order: VersionOrder =
      sortBy === 'value' ? this.#values.compare : (a, b) => a[fieldOf[sortBy]] - b[fieldOf[sortBy]];
    return (a, b) =>
      (descending ? order(b, a) : order(a, b)) || (a.key < b.key ? -1 : Number(a !== b));
  }

  #single(): Found {
    const version = this.#keys.reader.get(this.#span.from, this.#position);
    if (version === null) return { versions: [], more: false, count: 0 };
    const isWanted = !this.#op.countOnly && isAskedFor(version, this.#op);
    const more = isWanted && this.#isTooMuch(1, this.#bytesOf(version));
    return { versions: isWanted && !more ? [version] : [], more, count: 1 };
  }

  /** Reads the keys in their own order, until the answer is full. */
  *#byKey(): Steps<Found> {
    const direction = this.#op.descending ? 'descending' : 'ascending';
    const versions: KeyVersion[] = [];
    let bytes = 0;
    let count = 0;
    for (const version of this.#keys.reader.list(this.#span, this.#position, direction)) {
      if (version !== null) count += 1;
      if (version !== null && isAskedFor(version, this.#op)) {
        bytes += this.#bytesOf(version);
        if (this.#isTooMuch(versions.length + 1, bytes))
          return { versions, more: true, count: null };
        versions.push(version);
      }
      yield workOf(version);
    }
    return { versions, more: false, count };
  }

  /** Reads all keys, and keeps the first ones of another order that fit into the answer. */
  *#sorted(order: VersionOrder): Steps<Found> {
    const first = new sortedBTree.default<KeyVersion, undefined>(undefined, order);
    /** The first one that was dropped. No later one may take its place. */
    let dropped: KeyVersion | null = null;
    let bytes = 0;
    let count = 0;
    for (const version of this.#keys.reader.list(this.#span, this.#position)) {
      yield workOf(version) + (this.#values?.takeWork() ?? 0);
      if (version === null) continue;
      count += 1;
      if (!isAskedFor(version, this.#op) || (dropped && order(version, dropped) > 0)) continue;
      first.set(version, undefined);
      bytes += this.#bytesOf(version);
      while (this.#isTooMuch(first.size, bytes)) {
        dropped = first.maxKey() as KeyVersion;
        first.delete(dropped);
        bytes -= this.#bytesOf(dropped);
      }
    }
    return { versions: first.keysArray(), more: dropped !== null, count };
  }

  /** Counts the keys of the range. If there were few changes since, it undoes them in the present
   * count. Otherwise it reads the keys. */
  *#count(): Steps<number> {
    const { history, reader } = this.#keys;
    const { end } = history;
    let { count } = this.#keys.measure(this.#span);
    if (end - this.#position <= count) {
      for (let position = this.#position; position < end; position++) {
        const { now, previous } = reader.changeAt(position);
        const isCounted = isWithin(now.key, this.#span);
        if (isCounted) count += Number(liveOf(previous) !== null) - Number(isLive(now));
        yield workOf(now);
      }
      return count;
    }
    count = 0;
    for (const version of reader.list(this.#span, this.#position)) {
      if (version !== null) count += 1;
      yield workOf(version);
    }
    return count;
  }

  #bytesOf({ key, valueBytes }: KeyVersion): number {
    return answerBytesOf(key, this.#op.keysOnly ? 0 : valueBytes);
  }

  /** Whether so many keys do not fit into the answer. A page always has room for one. */
  #isTooMuch(count: number, bytes: number): boolean {
    const isOnlyKey = count === 1 && this.#op.page !== undefined;
    return count > this.#limit || (count > 0 && bytes > this.#bytesMax && !isOnlyKey);
  }
}

function workOf(version: KeyVersion | null): number {
  return 1 + ((version?.key.length ?? 0) >>> 10);
}

type VersionOrder = (a: KeyVersion, b: KeyVersion) => number;

function isAskedFor({ modRevision, createRevision }: KeyVersion, op: RangeOp): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = op;
  return (
    modRevision >= minModRevision &&
    (maxModRevision === 0 || modRevision <= maxModRevision) &&
    createRevision >= minCreateRevision &&
    (maxCreateRevision === 0 || createRevision <= maxCreateRevision)
  );
}

/** Reading or comparing so many bytes takes as long as reading one short key. */
const comparedBytesPerKey = 512;

/**
 * Compares versions of keys by their values, for sorted ranges.
 *
 * Invariant: between two calls of `release`, a value is read at most twice, however often it is
 * compared. The caller limits the memory of that by `takeWork`, or by the size of the range.
 */
class ValueOrder {
  readonly #reader: KeyReader;
  /** The beginnings of long values decide most comparisons. */
  readonly #beginnings = new WeakMap<KeyVersion, Uint8Array>();
  readonly #values = new Map<KeyVersion, Uint8Array>();
  #bytes = 0;

  constructor(reader: KeyReader) {
    this.#reader = reader;
  }

  readonly compare = (a: KeyVersion, b: KeyVersion): number => {
    const order = compareBytes(this.#beginningOf(a), this.#beginningOf(b));
    if (order !== 0 || a === b || a.valueBytes <= inlineBytesMax) return order;
    this.#bytes += Math.min(a.valueBytes, b.valueBytes);
    return compareBytes(this.#valueOf(a), this.#valueOf(b));
  };

  /** The work since the last call, in rows of short keys. */
  takeWork(): number {
    const work = Math.floor(this.#bytes / comparedBytesPerKey);
    this.#bytes = 0;
    return work;
  }

  /** Drops the whole values. */
  release(): void {
    this.#values.clear();
  }

  #beginningOf(version: KeyVersion): Uint8Array {
    const known = version.inline ?? this.#beginnings.get(version);
    if (known !== undefined) return known;
    const beginning = new Uint8Array(this.#read(version).subarray(0, inlineBytesMax + 1));
    this.#beginnings.set(version, beginning);
    return beginning;
  }

  #valueOf(version: KeyVersion): Uint8Array {
    const value = this.#values.get(version) ?? this.#read(version);
    this.#values.set(version, value);
    return value;
  }

  #read(version: KeyVersion): Uint8Array {
    this.#bytes += version.valueBytes;
    return this.#reader.valueOf(version);
  }
}
