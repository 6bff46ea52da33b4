/**
 * Rejects a transaction that writes, if one of its ranges would be cut short. A caller can read the
 * rest of a range only while the keys exist, and the transaction itself may delete them.
 *
 * The store cannot undo a write, so the transaction is first tried on a draft of its changes.
 * Invariant: each range finds exactly the keys there that it will find in the store. It reads no
 * more of them than it will there, so the limit on work (key-work.ts) holds for the draft too.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { type ByteText, byteText } from '../../../core/base/text/byte-text.ts';
import { keysAnsweredMax } from '../../model/limits.ts';
import type { DeleteRangeOp, PutOp, RangeOp } from '../commands/key-commands.ts';
import { KeyDraft } from './key-draft.ts';
import { bytesIn, isAskedFor, orderOf, ValueOrder } from './key-scan.ts';
import { spanOf } from './key-span.ts';
import type { KeyValues } from './key-values.ts';
import { type KeyVersion, nextVersion } from './key-version.ts';

/** An operation that reads or changes keys. */
export type DraftOp = RangeOp | DeleteRangeOp | Pick<PutOp, 'op' | 'key' | 'value'>;

/** The error for ranges that do not fit their answer. */
export const tooLargeRanges: ErrorInfo = {
  code: 'TOO_LARGE',
  message: 'the ranges of this transaction do not fit its reply, so nothing was written: read less',
};

/** Returns `tooLargeRanges`, or null if all ranges fit.
 * @param replyBytes the room in the reply, for ranges without limits of their own */
export function validateRanges(keys: KeyValues, ops: readonly DraftOp[], replyBytes: number) {
  const { reader, history } = keys;
  const draft = new KeyDraft(reader, history.end);
  let [count, bytes] = [0, 0];
  for (const op of ops.slice(0, ops.findLastIndex((each) => each.op === 'range') + 1)) {
    const key = byteText(op.key);
    if (op.op === 'put') draft.put(versionAfter(keys, key, op.value));
    else if (op.op === 'deleteRange') draft.delete(spanOf(op));
    else if (!op.countOnly) {
      const keysMax = op.whole ? op.whole.keysMax - count : keysAnsweredMax;
      const bytesMax = op.whole?.bytesMax ?? replyBytes;
      const seen = op.revision ? new KeyDraft(reader, history.positionOf(op.revision + 1)) : draft;
      const found = answerOf(keys, op, seen, { keysMax, bytesMax });
      count += found.length;
      for (const version of found) bytes += bytesIn(op, version);
      if (found.length > keysMax || bytes > bytesMax) return tooLargeRanges;
    }
  }
  return null;
}

/** The version that a put will create, as far as ranges filter, sort and measure it. */
function versionAfter(keys: KeyValues, key: ByteText, value: Uint8Array | null): KeyVersion {
  const [old, modRevision] = [keys.get(key), keys.revision + 1];
  const inline = value ?? keys.reader.valueOf(old as KeyVersion);
  const [createRevision, version] = [old?.createRevision ?? modRevision, (old?.version ?? 0) + 1];
  const numbers = { createRevision, modRevision, version, lease: 0, subRevision: 0 };
  return { ...nextVersion(null, { key, position: 0 }, numbers, inline), inline };
}

/** The keys that a range returns. If they exceed `most`, then only enough of them to exceed it. */
function answerOf(keys: KeyValues, op: RangeOp, draft: KeyDraft, most: Required<RangeOp>['whole']) {
  const found: KeyVersion[] = [];
  let bytes = 0;
  for (const version of draft.list(spanOf(op), op.descending ? 'descending' : 'ascending')) {
    if (!isAskedFor(version, op)) continue;
    found.push(version);
    bytes += bytesIn(op, version);
    const isEnough =
      found.length === op.limit || found.length > most.keysMax || bytes > most.bytesMax;
    if (isEnough && op.sortBy === 'key') return found;
  }
  return op.limit ? found.sort(orderOf(op, new ValueOrder(keys.reader))).slice(0, op.limit) : found;
}
