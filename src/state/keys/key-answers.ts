/**
 * Rejects a transaction that writes, if one of its ranges would be cut short. A caller can read the
 * rest of a range only while the keys exist, and the transaction itself may delete them.
 *
 * The store cannot undo a write, so the transaction is first tried on a draft of its changes.
 * Invariant: each range finds exactly the keys there that it will find in the store.
 */

import sortedBTree from 'sorted-btree';
import type { ErrorInfo } from '../../base/errors.ts';
import { keysAnsweredMax } from '../../base/limits.ts';
import { type ByteText, byteText } from '../../base/text/byte-text.ts';
import type { DeleteRangeOp, PutOp, RangeOp } from '../commands/key-commands.ts';
import { bytesIn, isAskedFor, orderOf, ValueOrder } from './key-scan.ts';
import { SpanSet, spanOf } from './key-span.ts';
import type { KeyValues } from './key-values.ts';
import { type KeyVersion, nextVersion } from './key-version.ts';

/** An operation that reads or changes keys. */
export type DraftOp = RangeOp | DeleteRangeOp | Pick<PutOp, 'op' | 'key' | 'value'>;

/** The changes of a transaction so far. No transaction may put a key after deleting it
 * (key-validation.ts), so a key that is in both is deleted. */
class Draft {
  readonly written = new sortedBTree.default<ByteText, KeyVersion>();
  readonly deleted = new SpanSet();
}

/** The error for ranges that do not fit their answer. */
export const tooLargeRanges: ErrorInfo = {
  code: 'TOO_LARGE',
  message: 'the ranges of this transaction do not fit its reply, so nothing was written: read less',
};

/** Returns `tooLargeRanges`, or null if all ranges fit.
 * @param replyBytes the room in the reply, for ranges without limits of their own */
export function validateRanges(keys: KeyValues, ops: readonly DraftOp[], replyBytes: number) {
  const draft = new Draft();
  let [count, bytes] = [0, 0];
  for (const op of ops.slice(0, ops.findLastIndex((each) => each.op === 'range') + 1)) {
    const key = byteText(op.key);
    if (op.op === 'put') draft.written.set(key, versionAfter(keys, key, op.value));
    else if (op.op === 'deleteRange') draft.deleted.add(spanOf(op));
    else if (!op.countOnly) {
      const keysMax = op.whole ? op.whole.keysMax - count : keysAnsweredMax;
      const bytesMax = op.whole?.bytesMax ?? replyBytes;
      const found = answerOf(keys, op, op.revision ? new Draft() : draft, { keysMax, bytesMax });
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
function answerOf(keys: KeyValues, op: RangeOp, draft: Draft, most: Required<RangeOp>['whole']) {
  const [{ written, deleted }, { from, end }] = [draft, spanOf(op)];
  const found: KeyVersion[] = [];
  // The first keys of the answer are among the first keys of these two sources.
  const addFirst = (versions: Iterable<KeyVersion>, isGone: (key: ByteText) => unknown): void => {
    let [count, bytes] = [0, 0];
    for (const version of versions) {
      if (isGone(version.key) || !isAskedFor(version, op)) continue;
      found.push(version);
      bytes += bytesIn(op, version);
      const isEnough = ++count === op.limit || count > most.keysMax || bytes > most.bytesMax;
      if (isEnough && op.sortBy === 'key') return;
    }
  };
  const own = written.getRange(from, end ?? written.maxKey() ?? '', end === null).map(([, v]) => v);
  addFirst(op.descending ? own.reverse() : own, (key) => deleted.spanWith(key));
  addFirst(undeleted(keys, op, deleted), (key) => written.has(key));
  return op.limit ? found.sort(orderOf(op, new ValueOrder(keys.reader))).slice(0, op.limit) : found;
}

/** Yields the stored keys of a range, in its direction. It jumps over deleted spans, because a
 * deletion counts as little work, however many keys it has (key-work.ts). */
function* undeleted({ reader, history }: KeyValues, op: RangeOp, deleted: SpanSet) {
  const position = op.revision === 0 ? history.end : history.positionOf(op.revision + 1);
  const spans = [spanOf(op)];
  for (const span of spans) {
    for (const version of reader.list(span, position, op.descending ? 'descending' : 'ascending')) {
      const gone = version && deleted.spanWith(version.key);
      if (version && !gone) yield version;
      if (!gone || gone.end === `${gone.from}\0`) continue;
      if (op.descending) spans.push({ ...span, end: gone.from });
      else if (gone.end !== null) spans.push({ ...span, from: gone.end });
      break;
    }
  }
}
