/**
 * Reads a range of keys in steps of limited length, so that a query for a million keys blocks
 * nothing else. The result is consistent: it shows the store at the requested revision, or as it
 * was when the scan began, even if that revision is compacted meanwhile. The scan fails with
 * COMPACTED only if the server stops protecting that revision.
 *
 * Invariant: the scan's memory is limited by the size of the answer, not by the size of the range.
 */

import sortedBTree from 'sorted-btree';
import { compareBytes } from '../../../core/base/byte-order.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { counterMax } from '../../../core/base/limits.ts';
import type { RangeResult } from '../../model/data.ts';
import { keysAnsweredMax } from '../../model/limits.ts';
import type { RangeOp } from '../commands/key-commands.ts';
import { KeyEncoder } from './key-encoder.ts';
import { liveOf } from './key-index.ts';
import type { KeyReader } from './key-reader.ts';
import { isWithin, type KeySpan, spanOf } from './key-span.ts';
import { compactedAway, type KeyValues, validateHistory } from './key-values.ts';
import {
  answerBytesOf,
  fieldOf,
  inlineBytesMax,
  isLive,
  type KeyVersion,
  noBytes,
} from './key-version.ts';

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

/** A computation that can pause. Each step yields its work, measured in reads of a short key. */
type Steps<Result> = Generator<number, Result>;

/** What a scan has found besides the keys of its answer. */
interface Found {
  readonly more: boolean;
  /** The number of keys in the range; null: unknown, because the scan ended early. */
  readonly count: number | null;
}

/** A range query that is answered in steps, at one revision. */
export class KeyScan {
  readonly #keys: KeyValues;
  readonly #op: RangeOp;
  readonly #span: KeySpan;
  readonly #limit: number;
  readonly #bytesMax: number;
  readonly #use: 'kept' | 'sent';
  /** Has the keys of the answer so far, if they are asked for as protobuf. Otherwise it is null,
   * and `#versions` has the keys. */
  readonly #encoder: KeyEncoder | null;
  readonly #versions: KeyVersion[] = [];
  /** The work that the present call of `step` may still do, in reads of a short key. */
  #workLeft = 0;
  /** The scan sees exactly the changes before this position of the history. */
  #position = 0;
  /** The revision at which the scan reads the store. */
  #revision = 0;
  #steps: Steps<RangeResult> | null = null;
  #values: ValueOrder | null = null;
  /** Stops protecting the scan's revision from compaction; null: the scan has never paused, and so
   * needed no protection. */
  #release: (() => void) | null = null;

  /**
   * @param bytesMax the most bytes in the answer.
   * @param use `sent`: the answer is soon dropped, so its values need not be copied
   */
  constructor(keys: KeyValues, op: RangeOp, bytesMax: number, use: 'kept' | 'sent' = 'kept') {
    this.#use = use;
    this.#keys = keys;
    this.#op = op;
    this.#encoder = op.encodeAs && op.end ? new KeyEncoder(op.encodeAs) : null;
    this.#span = spanOf(op);
    this.#limit = Math.min(op.limit || counterMax, op.local?.keysMax ?? keysAnsweredMax);
    this.#bytesMax = op.local?.bytesMax ?? bytesMax;
  }

  /**
   * Reads up to `keysMax` more keys. The first step fixes the revision.
   * @returns the answer; null: the scan is not finished, so call `step` again.
   */
  step(keysMax: number): RangeResult | ErrorInfo | null {
    const keys = this.#keys;
    const { revision, page, local } = this.#op;
    if (this.#steps === null) {
      const error = validateRevision(keys, revision);
      const mayBeHeld =
        error?.code === 'COMPACTED' && page === 'next' && !validateHistory(keys, revision);
      if (error !== null && !mayBeHeld) return error;
      // `local.changes` asks for a part of the next revision. A follower that has not applied that
      // revision yet would give a wrong answer.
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
    for (let work = 0; work < keysMax;) {
      this.#workLeft = keysMax - work;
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

  /** Abandons an unfinished scan, so that its revision can be compacted. */
  close(): void {
    this.#release?.();
  }

  *#answer(): Steps<RangeResult> {
    const { reader } = this.#keys;
    const { countOnly, keysOnly, end, local, sortBy } = this.#op;
    let found: Found;
    if (end === null) found = this.#single();
    else if (countOnly) found = { more: false, count: null };
    else found = yield* sortBy === 'key' ? this.#byKey() : this.#sorted();
    const count = found.count ?? (local?.noCount ? 0 : yield* this.#count());
    const { more } = found;
    const encoded = this.#encoder?.finish();
    if (encoded !== undefined) return { kind: 'range', keys: [], encoded, more, count };
    const versions = this.#versions;
    const isCopied = keysOnly || this.#use === 'kept';
    const keys = isCopied ? reader.keyValuesOf(versions, !keysOnly) : reader.viewsOf(versions);
    return { kind: 'range', keys, more, count };
  }

  /** Appends a key to the answer. */
  #add(version: KeyVersion): void {
    if (this.#encoder === null) this.#versions.push(version);
    else
      this.#encoder.add(version, this.#op.keysOnly ? noBytes : this.#keys.reader.valueOf(version));
  }

  #single(): Found {
    const version = this.#keys.reader.get(this.#span.from, this.#position);
    if (version === null) return { more: false, count: 0 };
    const isWanted = !this.#op.countOnly && isAskedFor(version, this.#op);
    const more = isWanted && this.#isTooMuch(1, bytesIn(this.#op, version));
    if (isWanted && !more) this.#add(version);
    return { more, count: 1 };
  }

  /** Reads the keys in key order, until the answer is full. */
  *#byKey(): Steps<Found> {
    const op = this.#op;
    const direction = op.descending ? 'descending' : 'ascending';
    const use = this.#encoder === null ? 'kept' : 'borrowed';
    const walk = { position: this.#position, direction, use } as const;
    let [taken, bytes, count, work, more] = [0, 0, 0, 0, false];
    const take = (version: KeyVersion | null): boolean => {
      if (version !== null) count += 1;
      if (version !== null && isAskedFor(version, op)) {
        bytes += bytesIn(this.#op, version);
        more = this.#isTooMuch(++taken, bytes);
        if (more) return false;
        this.#add(version);
      }
      work += workOf(version);
      return work < this.#workLeft;
    };
    for (let rest: KeySpan | null = this.#span; rest !== null; work = 0) {
      rest = this.#keys.reader.visit(rest, walk, take);
      if (more) return { more, count: null };
      yield work;
    }
    return { more, count };
  }

  /** Answers a query that is not sorted by key: reads all keys, and keeps the first keys in its
   * order that fit into the answer. */
  *#sorted(): Steps<Found> {
    this.#values = new ValueOrder(this.#keys.reader);
    const order = orderOf(this.#op, this.#values);
    const first = new sortedBTree.default<KeyVersion, undefined>(undefined, order);
    /** The earliest key in sort order that did not fit. Later keys must be dropped too, even if
     * they are small enough, or the answer would have a gap. */
    let dropped: KeyVersion | null = null;
    let bytes = 0;
    let count = 0;
    for (const version of this.#keys.reader.list(this.#span, this.#position)) {
      yield workOf(version) + this.#values.takeWork();
      if (version === null) continue;
      count += 1;
      if (!isAskedFor(version, this.#op) || (dropped && order(version, dropped) > 0)) continue;
      first.set(version, undefined);
      bytes += bytesIn(this.#op, version);
      while (this.#isTooMuch(first.size, bytes)) {
        dropped = first.maxKey() as KeyVersion;
        first.delete(dropped);
        bytes -= bytesIn(this.#op, dropped);
      }
    }
    for (const version of first.keysArray()) this.#add(version);
    return { more: dropped !== null, count };
  }

  /** Counts the keys of the range at the scan's revision. After few later changes, it corrects the
   * present count by these changes. Otherwise it reads all keys. */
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

  /** Whether `count` keys with `bytes` bytes exceed the limits of the answer. A page of a listing
   * always has room for one key, or the listing could never continue. */
  #isTooMuch(count: number, bytes: number): boolean {
    const isOnlyKey = count === 1 && this.#op.page !== undefined;
    return count > this.#limit || (count > 0 && bytes > this.#bytesMax && !isOnlyKey);
  }
}

function workOf(version: KeyVersion | null): number {
  return 1 + ((version?.key.length ?? 0) >>> 10);
}

type VersionOrder = (a: KeyVersion, b: KeyVersion) => number;

/** Returns the comparator for the sort order of a range. Ties go by ascending key. */
export function orderOf({ sortBy, descending }: RangeOp, values: ValueOrder): VersionOrder {
  const byKey: VersionOrder = (a, b) => (a.key < b.key ? -1 : Number(a !== b));
  let order = values.compare;
  if (sortBy === 'key') order = byKey;
  else if (sortBy !== 'value') order = (a, b) => a[fieldOf[sortBy]] - b[fieldOf[sortBy]];
  return (a, b) => (descending ? order(b, a) : order(a, b)) || byKey(a, b);
}

/** The bytes that a key takes in the answer to a range. */
export function bytesIn({ keysOnly }: RangeOp, { key, valueBytes }: KeyVersion): number {
  return answerBytesOf(key, keysOnly ? 0 : valueBytes);
}

/** Whether a key passes the filters of a range. */
export function isAskedFor({ modRevision, createRevision }: KeyVersion, op: RangeOp): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = op;
  return (
    modRevision >= minModRevision &&
    (maxModRevision === 0 || modRevision <= maxModRevision) &&
    createRevision >= minCreateRevision &&
    (maxCreateRevision === 0 || createRevision <= maxCreateRevision)
  );
}

/** The bytes of values whose reading or comparing takes as long as reading one short key. */
const comparedBytesPerKey = 512;

/**
 * Compares versions of keys by their values, for sorted ranges.
 *
 * Invariant: between two calls of `release`, a value is read at most twice, however often it is
 * compared. The caller limits the memory of that by `takeWork`, or by the size of the range.
 */
export class ValueOrder {
  readonly #reader: KeyReader;
  /** The first bytes of each long value. They decide most comparisons, without the whole value. */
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

  /** Returns the work done since the last call, measured in reads of a short key. */
  takeWork(): number {
    const work = Math.floor(this.#bytes / comparedBytesPerKey);
    this.#bytes = 0;
    return work;
  }

  /** Frees the cached whole values. Their first bytes stay cached. */
  release(): void {
    this.#values.clear();
  }

  #beginningOf(version: KeyVersion): Uint8Array {
    // In the draft of a transaction, long values are inline too.
    const isLong = version.valueBytes > inlineBytesMax;
    const known = isLong ? this.#beginnings.get(version) : version.inline;
    if (known) return known;
    const beginning = new Uint8Array(this.#read(version).subarray(0, inlineBytesMax + 1));
    this.#beginnings.set(version, beginning);
    return beginning;
  }

  #valueOf(version: KeyVersion): Uint8Array {
    return this.#values.getOrInsertComputed(version, () => this.#read(version));
  }

  #read(version: KeyVersion): Uint8Array {
    this.#bytes += version.valueBytes;
    return this.#reader.valueOf(version);
  }
}
