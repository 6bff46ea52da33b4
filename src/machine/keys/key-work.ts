/**
 * Refuses a transaction that would scan too many keys, before it begins. Every server executes it
 * in one step, and again when it replays its log.
 *
 * Invariant: the result depends only on the log, not on how far a server has removed deleted keys.
 */

import type { ErrorInfo } from '../../base/errors.js';
import { scannedMax } from '../../base/limits.js';
import { byteText } from '../commands/byte-text.js';
import type { KeyRange, RangeOp, TxnOp } from '../commands/key-commands.js';
import { spanOf } from './key-span.js';
import type { KeyValues } from './key-values.js';

/** Returns why a transaction is too much work, or null. Both of its branches count. */
export function workFault(keys: KeyValues, txn: TxnOp): ErrorInfo | null {
  const most = scannedMax(keys.tree.live);
  const work = { left: most, writes: 0 };
  subtract(keys, txn, work);
  if (work.left >= 0) return null;
  const message = `the ranges of this transaction cover more than ${most} keys: split it`;
  return { code: 'TOO_MANY_OPS', message };
}

/** The keys and versions that may still be read, and the keys that earlier operations write. */
interface Work {
  left: number;
  writes: number;
}

function subtract(keys: KeyValues, { compares, success, failure }: TxnOp, work: Work): void {
  for (const compare of compares) work.left -= keysIn(keys, compare);
  for (const op of [...success, ...failure]) {
    if (op.op === 'txn') subtract(keys, op, work);
    else if (op.op === 'put' || op.op === 'add') work.writes += 1;
    else if (op.op !== 'range' || work.left < 0) continue;
    else if (op.end === null) work.left -= versionsSince(keys, op);
    else if (scansAll(op)) work.left -= keysIn(keys, op) + changesSince(keys, op) + work.writes;
  }
}

/** Other ranges end when their answer is full, and the size of all answers is limited. */
function scansAll(op: RangeOp): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = op;
  const isFiltered = minModRevision + maxModRevision + minCreateRevision + maxCreateRevision > 0;
  return op.sortBy !== 'key' || op.revision !== 0 || isFiltered;
}

/** The number of live keys in a range; 0 for a single key. */
export function keysIn({ tree }: KeyValues, range: KeyRange): number {
  if (range.end === null) return 0;
  const { from, end } = spanOf(range);
  return tree.count(from, end);
}

/** A range in the past also reads the keys that were deleted since, and all later versions. */
function changesSince(keys: KeyValues, op: RangeOp): number {
  const { history } = keys;
  return readsHistory(keys, op) ? history.length - history.placeOf(op.revision + 1) : 0;
}

/** A read of one key in the past passes all its later versions. */
function versionsSince(keys: KeyValues, op: RangeOp): number {
  if (!readsHistory(keys, op)) return 0;
  let count = 0;
  let at = keys.tree.find(byteText(op.key)) ?? null;
  for (; at !== null && at.modRevision > op.revision; at = at.previous) count += 1;
  return count;
}

function readsHistory({ compactedRevision }: KeyValues, { revision }: RangeOp): boolean {
  return revision !== 0 && revision >= compactedRevision;
}
