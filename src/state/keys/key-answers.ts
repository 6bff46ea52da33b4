/**
 * Rejects a transaction that writes, if one of its ranges would be cut short. A caller can read the
 * rest of a range only while the keys exist, and the transaction itself may delete them.
 *
 * The check runs before any write, and reads no values. It measures each range as it is before the
 * transaction, and adds what the transaction's earlier puts add to it.
 */

import type { ErrorInfo } from '../../base/errors.ts';
import { keysAnsweredMax } from '../../base/limits.ts';
import type { ByteText } from '../../base/text/byte-text.ts';
import type { RangeOp } from '../commands/key-commands.ts';
import { KeyScan } from './key-scan.ts';
import { isWithin, spanOf } from './key-span.ts';
import type { KeyValues } from './key-values.ts';
import { answerBytesOf } from './key-version.ts';

/** A key that a transaction writes. `valueBytes` is 0 if the key keeps its value. */
export interface WrittenKey {
  readonly key: ByteText;
  readonly valueBytes: number;
}

/** A range of a transaction, and how many keys the transaction writes before it. */
export interface ChosenRange {
  readonly op: RangeOp;
  readonly writes: number;
}

/** What a write adds to each range that has its key: a key, and bytes of the value. */
type Growth = Map<ByteText, { readonly isNew: boolean; readonly bytes: number }>;

/** The error for ranges that do not fit their answer. */
export const tooLargeRanges: ErrorInfo = {
  code: 'TOO_LARGE',
  message: 'the ranges of this transaction do not fit its reply, so nothing was written: read less',
};

/** Returns `tooLargeRanges`, or null if all ranges fit.
 * @param replyBytes the room in the reply, for ranges without limits of their own */
export function validateRanges(
  keys: KeyValues,
  ranges: readonly ChosenRange[],
  written: readonly WrittenKey[],
  replyBytes: number,
): ErrorInfo | null {
  const growth: Growth = new Map();
  let [count, bytes, writesSeen] = [0, 0, 0];
  for (const { op, writes } of ranges) {
    for (const { key, valueBytes } of written.slice(writesSeen, writes)) {
      const old = keys.get(key);
      growth.set(key, { isNew: !old, bytes: Math.max(0, valueBytes - (old?.valueBytes ?? 0)) });
    }
    writesSeen = writes;
    const keysMax = op.whole ? op.whole.keysMax - count : keysAnsweredMax;
    const bytesMax = (op.whole?.bytesMax ?? replyBytes) - bytes;
    const { page: _, ...range } = op;
    const local = { keysMax, bytesMax, changes: 0, noCount: true };
    const size = new KeyScan(keys, { ...range, local }, bytesMax, 'measured').size();
    if (size === null) return tooLargeRanges;
    if (op.revision === 0 && !op.countOnly) grow(size, op, growth);
    if (size.count > keysMax || size.bytes > bytesMax) return tooLargeRanges;
    count += size.count;
    bytes += size.bytes;
  }
  return null;
}

function grow(size: { count: number; bytes: number }, op: RangeOp, growth: Growth): void {
  const span = spanOf(op);
  for (const key of op.end === null ? [span.from] : growth.keys()) {
    const added = isWithin(key, span) ? growth.get(key) : undefined;
    if (added === undefined) continue;
    if (added.isNew && size.count !== (op.limit || -1)) size.count += 1;
    size.bytes += (added.isNew ? answerBytesOf(key, 0) : 0) + (op.keysOnly ? 0 : added.bytes);
  }
}
