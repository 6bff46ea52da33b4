/**
 * Refuses a transaction that would scan too many keys, before it begins. Every server executes it
 * in one step, and again when it replays its log.
 *
 * Invariant: the result depends only on the log, not on how far a server has removed deleted keys.
 */

import type { ErrorInfo } from '../../base/errors.js';
import { scannedMax } from '../../base/limits.js';
import type { KeyRange, RangeOp, TxnOp } from '../commands/key-commands.js';
import { spanOf } from './key-span.js';
import type { KeyValues } from './key-values.js';

/** Returns why a transaction is too much work, or null. Both of its branches count. */
export function workFault(keys: KeyValues, txn: TxnOp): ErrorInfo | null {
  const most = scannedMax(keys.tree.live);
  if (scannedBy(keys, txn) <= most) return null;
  const message = `the ranges of this transaction cover more than ${most} keys: split it`;
  return { code: 'TOO_MANY_OPS', message };
}

function scannedBy(keys: KeyValues, { compares, success, failure }: TxnOp): number {
  let count = 0;
  for (const compare of compares) count += keysIn(keys, compare);
  for (const op of [...success, ...failure]) {
    if (op.op === 'txn') count += scannedBy(keys, op);
    else if (op.op === 'range' && scansAll(op)) count += keysIn(keys, op) + changesSince(keys, op);
  }
  return count;
}

/** Other ranges end when their answer is full, and the size of all answers is limited. */
function scansAll(op: RangeOp): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = op;
  const isFiltered = minModRevision + maxModRevision + minCreateRevision + maxCreateRevision > 0;
  return op.end !== null && (op.sortBy !== 'key' || op.revision !== 0 || isFiltered);
}

function keysIn({ tree }: KeyValues, range: KeyRange): number {
  if (range.end === null) return 0;
  const { from, end } = spanOf(range);
  return tree.count(from, end);
}

/** A range in the past also reads the keys that were deleted since. */
function changesSince({ history, compactedRevision }: KeyValues, { revision }: RangeOp): number {
  const isKept = revision !== 0 && revision >= compactedRevision;
  return isKept ? history.length - history.placeOf(revision + 1) : 0;
}
