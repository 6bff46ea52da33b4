/**
 * Refuses a transaction that would read too many rows, before it begins. Every server executes it
 * in one step, and again when it replays its log.
 *
 * Invariant: the result depends only on the log, not on how far a server has removed deleted keys.
 */

import type { ErrorInfo } from '../../base/errors.js';
import { scannedKeysMax } from '../../base/limits.js';
import { byteText } from '../commands/byte-text.js';
import type { Compare, KeyRange, RangeOp, TxnOp } from '../commands/key-commands.js';
import { spanOf } from './key-span.js';
import type { KeyValues } from './key-values.js';

/** To count or delete a range, at most about so many of its keys are read. */
const keysAtEnds = 512;

/** Reading so many bytes takes as long as reading one short key. */
const bytesPerKey = 2048;

/** A read of the past takes some steps through the history for a key that has changed since. Each
 * counts as so many keys. */
const stepWork = 5;
const stepsMax = 100;

/** Returns why a transaction is too much work, or null. Both of its branches count. */
export function workFault(keys: KeyValues, txn: TxnOp): ErrorInfo | null {
  const work = { left: scannedKeysMax, writes: 0 };
  subtract(keys, txn, work);
  if (work.left >= 0) return null;
  const message = `the ranges of this transaction cover more than ${scannedKeysMax} keys: split it`;
  return { code: 'TOO_MANY_OPS', message };
}

/** The keys and versions that may still be read, and the keys that earlier operations write. */
interface Work {
  left: number;
  writes: number;
}

function subtract(keys: KeyValues, { compares, success, failure }: TxnOp, work: Work): void {
  for (const compare of compares) if (work.left >= 0) work.left -= compareWork(keys, compare);
  for (const op of [...success, ...failure]) {
    if (work.left < 0) return;
    if (op.op === 'txn') subtract(keys, op, work);
    else if (op.op === 'put' || op.op === 'add') work.writes += 1;
    else if (op.op === 'deleteRange') work.left -= Math.min(keysIn(keys, op), keysAtEnds);
    else if (op.op === 'range') work.left -= rangeWork(keys, op, work.writes);
  }
}

function compareWork(keys: KeyValues, compare: Compare): number {
  if (compare.end !== null) return scanWork(keys, compare);
  const read = compare.target.of === 'value' ? keys.get(byteText(compare.key)) : null;
  return Math.floor((read?.valueBytes ?? 0) / bytesPerKey);
}

function rangeWork(keys: KeyValues, op: RangeOp, writes: number): number {
  const changes = changesSince(keys, op);
  if (op.end === null) {
    const position = keys.history.end - changes;
    const isOld = changes > 0 && keys.reader.isWrittenSince(byteText(op.key), position);
    return isOld ? Math.min(changes, stepsMax) * stepWork : 0;
  }
  if (scansAll(op)) return scanWork(keys, op) + changes + writes;
  return Math.min(keysIn(keys, op) + writes, keysAtEnds);
}

/** Other ranges end when their answer is full, and the size of all answers is limited. */
function scansAll(op: RangeOp): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = op;
  const isFiltered = minModRevision + maxModRevision + minCreateRevision + maxCreateRevision > 0;
  return op.sortBy !== 'key' || op.revision !== 0 || isFiltered;
}

/** The work to read all keys of a range, with their values. */
function scanWork(keys: KeyValues, range: KeyRange): number {
  const { count, bytes } = keys.measure(spanOf(range));
  return count + Math.floor(bytes / bytesPerKey);
}

/** The number of live keys in a range; 0 for a single key. */
function keysIn(keys: KeyValues, range: KeyRange): number {
  return range.end === null ? 0 : keys.measure(spanOf(range)).count;
}

/** A range in the past also reads the keys that were deleted since, and later versions. */
function changesSince({ history, compactedRevision }: KeyValues, { revision }: RangeOp): number {
  const readsHistory = revision !== 0 && revision >= compactedRevision;
  return readsHistory ? history.end - history.positionOf(revision + 1) : 0;
}
