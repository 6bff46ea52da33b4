/**
 * Checks a key-value command without the store: sizes, numbers of operations, and keys that the
 * command would write twice. Both branches of a transaction are checked, so that the same command
 * always gets the same answer.
 * Source: etcd's file `v3rpc/key.go`. Unlike etcd, this file also checks deletions that have no
 * upper end.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { type ByteText, byteText } from '../../../core/base/text/byte-text.ts';
import type { KeyRange } from '../../model/data.ts';
import { keyBytesMax, leaseTtlMillisMax, txnOpsMax } from '../../model/limits.ts';
import type { KeyOp, TxnOp } from '../commands/key-commands.ts';
import { addsKey } from '../commands/op-traits.ts';
import { SpanSet, spanOf } from './key-span.ts';

/** Returns why an operation is invalid whatever the store contains, or null. */
export function validateKeyOp(op: KeyOp): ErrorInfo | null {
  return op.op === 'txn' ? validateTxn(op) : validateSimpleOp(op);
}

function validateSimpleOp(op: Exclude<KeyOp, TxnOp>): ErrorInfo | null {
  // Appends and acknowledgements have no key to check. Streams and groups validate them.
  if (op.op === 'append' || op.op === 'acknowledge') return null;
  if (!addsKey(op)) return validateRange(op);
  const error = validateRange({ key: op.key, end: null });
  if (error !== null) return error;
  const { ttlMillis = 1 } = op;
  if (ttlMillis < 1 || ttlMillis > leaseTtlMillisMax) {
    return { code: 'BAD_REQUEST', message: `a time to live is 1 to ${leaseTtlMillisMax} ms` };
  }
  if (op.op !== 'put') return null;
  if (op.ttlMillis !== undefined && op.lease !== 0) {
    return { code: 'BAD_REQUEST', message: 'give a key a lease or a time to live, not both' };
  }
  if (op.key.length + (op.value?.length ?? 0) > commandBytesMax) {
    return { code: 'TOO_LARGE', message: `key and value have at most ${commandBytesMax} bytes` };
  }
  return null;
}

function validateRange({ key, end }: KeyRange): ErrorInfo | null {
  if (key.length === 0 && end === null) {
    return { code: 'BAD_REQUEST', message: 'a key has at least one byte' };
  }
  if (key.length <= keyBytesMax && (end?.length ?? 0) <= keyBytesMax) return null;
  return { code: 'TOO_LARGE', message: `a key has at most ${keyBytesMax} bytes` };
}

function validateTxn(txn: TxnOp): ErrorInfo | null {
  const error = validateShape(txn, { left: txnOpsMax });
  if (error !== null) return error;
  if (writesOf(txn.success) === null || writesOf(txn.failure) === null) return duplicateKey;
  return appendsTogether(txn, txn, new Map()) ? null : scatteredAppends;
}

/**
 * Whether all appends to one stream are in one branch. A reader of the log entry does not know
 * which branches were chosen, but must find the records of a stream in the entry.
 * @param branch identifies the branch that contains `txn`
 * @param branches the branch of each stream so far
 */
function appendsTogether(txn: TxnOp, branch: object, branches: Map<string, object>): boolean {
  const within = (ops: readonly KeyOp[], own: object): boolean =>
    ops.every((op) => {
      if (op.op === 'txn') return appendsTogether(op, own, branches);
      if (op.op !== 'append') return true;
      const other = branches.get(op.stream) ?? own;
      branches.set(op.stream, own);
      return other === own;
    });
  // Without comparisons, `success` runs whenever the enclosing branch does, so both count as one
  // branch.
  return within(txn.success, txn.compares.length === 0 ? branch : {}) && within(txn.failure, {});
}

function validateShape(txn: TxnOp, counted: { left: number }): ErrorInfo | null {
  const { compares, success, failure } = txn;
  counted.left -= compares.length + success.length + failure.length;
  if (counted.left < 0) return tooManyOps;
  for (const compare of compares) {
    const error = validateRange(compare);
    if (error !== null) return error;
  }
  for (const op of [...success, ...failure]) {
    const error = op.op === 'txn' ? validateShape(op, counted) : validateSimpleOp(op);
    if (error !== null) return error;
  }
  return null;
}

/** The keys that operations may write. */
interface Writes {
  readonly puts: ReadonlySet<ByteText>;
  readonly deletions: SpanSet;
}

/**
 * Returns the keys that operations may write; null: the operations put a key twice, or both put and
 * delete a key. But a nested transaction may delete what an earlier nested transaction has put.
 */
function writesOf(ops: readonly KeyOp[]): Writes | null {
  const puts = new Set<ByteText>();
  const deletions = new SpanSet(ops.filter((op) => op.op === 'deleteRange').map(spanOf));
  const mayPut = (key: ByteText): boolean => {
    if (puts.has(key) || deletions.spanWith(key) !== null) return false;
    puts.add(key);
    return true;
  };
  for (const op of ops) {
    if (op.op !== 'txn') continue;
    const [success, failure] = [writesOf(op.success), writesOf(op.failure)];
    if (success === null || failure === null) return null;
    // Only one branch is executed, so both may write the same keys.
    if (![...new Set([...success.puts, ...failure.puts])].every(mayPut)) return null;
    for (const span of [...success.deletions.spans, ...failure.deletions.spans])
      deletions.add(span);
  }
  for (const op of ops) {
    if (addsKey(op) && !mayPut(byteText(op.key))) return null;
  }
  return { puts, deletions };
}

const duplicateKey: ErrorInfo = {
  code: 'DUPLICATE_KEY',
  message: 'a transaction can write each key only once',
};

const scatteredAppends: ErrorInfo = {
  code: 'BAD_REQUEST',
  message: 'all appends to one stream must be in the same branch of a transaction',
};

const tooManyOps: ErrorInfo = {
  code: 'TOO_MANY_OPS',
  message: `a transaction has at most ${txnOpsMax} operations`,
  expected: txnOpsMax,
};
