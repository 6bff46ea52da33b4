/**
 * Rejects a transaction that would read too many rows, before the transaction begins. Every server
 * executes a transaction without pausing, and again when the server replays its log.
 *
 * Invariant: the result depends only on the log, not on how far a server has removed deleted keys.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { byteText } from '../../../core/base/text/byte-text.ts';
import type { KeyRange } from '../../model/data.ts';
import { keyBytesMax, scannedKeysMax } from '../../model/limits.ts';
import type { Compare, RangeOp, TxnOp } from '../commands/key-commands.ts';
import { addsKey } from '../commands/op-traits.ts';
import { keyKibOf } from './key-sections.ts';
import { spanOf } from './key-span.ts';
import type { KeyValues } from './key-values.ts';

/** About the most keys that are read to count or delete a range. Only the keys near its two ends
 * are read; the rest is known from stored totals. */
const keysAtEnds = 512;

/** The least work that a range counts as, in keys: even an empty range may have rows of deleted
 * keys. */
const rangeWorkMin = 64;

/** The work for each KiB of a long key, measured in short keys. `kibAtEnds` is the most KiB counted
 * for the ends of a range, which may have two keys of maximum length. */
const kibWork = 10;
const kibAtEnds = 2 * keyKibOf({ length: keyBytesMax });

/** The bytes of values whose reading takes as long as reading one short key. */
const bytesPerKey = 2048;

/** The bytes of values whose sorting takes as long as reading one short key. Sorting by value may
 * compare each byte some dozen times. */
const sortedBytesPerKey = 64;

/** Reading an old version of a key takes up to `stepsMax` steps back through the history. Each step
 * counts as reading `stepWork` keys. */
const stepWork = 5;
const stepsMax = 100;

/** Returns TOO_MANY_OPS if a transaction would read too much, or null. Both branches are
 * counted. */
export function validateWork(keys: KeyValues, txn: TxnOp): ErrorInfo | null {
  const work = { left: scannedKeysMax, writes: 0, writtenKib: 0, valueBytes: 0 };
  subtract(keys, txn, work);
  if (work.left >= 0) return null;
  const message =
    `the ranges of this transaction cover more than ${scannedKeysMax} keys, or too many ` +
    'bytes: split it';
  return { code: 'TOO_MANY_OPS', message };
}

/** The running estimate for a transaction: how many more keys it may read (`left`), and the number
 * and size of the keys that its earlier operations write. */
interface Work {
  left: number;
  writes: number;
  writtenKib: number;
  valueBytes: number;
}

function subtract(keys: KeyValues, { compares, success, failure }: TxnOp, work: Work): void {
  for (const compare of compares) if (work.left >= 0) work.left -= compareWork(keys, compare);
  for (const op of [...success, ...failure]) {
    if (work.left < 0) return;
    if (op.op === 'txn') subtract(keys, op, work);
    else if (op.op === 'deleteRange') work.left -= endsWork(keys, op, { ...work, writes: 0 });
    else if (op.op === 'range') work.left -= rangeWork(keys, op, work);
    else if (addsKey(op)) {
      work.writes += 1;
      work.writtenKib += keyKibOf(op.key);
      if ('value' in op) work.valueBytes += op.value?.length ?? 0;
    }
  }
}

function compareWork(keys: KeyValues, compare: Compare): number {
  if (compare.end !== null) return scanWork(keys, compare);
  const read = compare.target.of === 'value' ? keys.get(byteText(compare.key)) : null;
  return Math.floor((read?.valueBytes ?? 0) / bytesPerKey);
}

function rangeWork(keys: KeyValues, op: RangeOp, work: Work): number {
  const changes = changesSince(keys, op);
  if (op.end === null) {
    const position = keys.history.end - changes;
    const isOld = changes > 0 && keys.reader.isWrittenSince(byteText(op.key), position);
    return isOld ? Math.min(changes, stepsMax) * stepWork : 0;
  }
  if (!scansAll(op)) return endsWork(keys, op, work);
  const perKey = op.sortBy === 'value' ? sortedBytesPerKey : bytesPerKey;
  const past = changes === 0 ? 0 : changes + Math.floor(bytesSince(keys, op) / perKey);
  const written = work.writes + Math.floor(work.valueBytes / perKey);
  return scanWork(keys, op, perKey) + past + written + kibWork * work.writtenKib;
}

/** Whether a query may have to read every key of its range. Other queries stop when their answer is
 * full, and the total size of all answers is limited. */
function scansAll(op: RangeOp): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = op;
  const isFiltered = minModRevision + maxModRevision + minCreateRevision + maxCreateRevision > 0;
  return op.sortBy !== 'key' || op.revision !== 0 || isFiltered;
}

/** The work to read all keys of a range, with their values. */
function scanWork(keys: KeyValues, range: KeyRange, perKey = bytesPerKey): number {
  const { count, bytes, keyKib } = keys.measure(spanOf(range));
  return Math.max(count, rangeWorkMin) + kibWork * keyKib + Math.floor(bytes / perKey);
}

/** The work to count or delete a range; 0 for a single key. */
function endsWork(keys: KeyValues, range: KeyRange, { writes, writtenKib }: Work): number {
  if (range.end === null) return 0;
  const { count, keyKib } = keys.measure(spanOf(range));
  const read = Math.min(Math.max(count + writes, rangeWorkMin), keysAtEnds);
  return read + kibWork * Math.min(keyKib + writtenKib, kibAtEnds);
}

/** The number of changes since the revision that a query reads. A read of the past must also pass
 * the keys that were deleted since, and the later versions. */
function changesSince({ history, compactedRevision }: KeyValues, { revision }: RangeOp): number {
  const readsHistory = revision !== 0 && revision >= compactedRevision;
  return readsHistory ? history.end - history.positionOf(revision + 1) : 0;
}

/** The estimated bytes of the changes since the revision that a query reads. This is the only sign
 * of whether the keys deleted since were long. */
function bytesSince({ history }: KeyValues, { revision }: RangeOp): number {
  return history.cost - history.costBefore(revision + 1);
}
