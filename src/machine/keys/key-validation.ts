/**
 * Checks a key-value command without the store: sizes, numbers of operations, and keys that it
 * would write twice. Both branches of a transaction are checked, so that the same command always
 * gets the same answer.
 * Source: etcd's checks of a transaction, with two differences. Operations are also counted over
 * the whole transaction. And it does not matter which of two nested transactions puts a key and
 * which deletes it.
 */

import { unreachable } from '../../base/assert.js';
import type { ErrorInfo } from '../../base/errors.js';
import {
  commandBytesMax,
  keyBytesMax,
  leaseTtlMillisMax,
  txnOpsMax,
  txnOpsTotalMax,
} from '../../base/limits.js';
import { type ByteText, byteText } from '../commands/byte-text.js';
import type { KeyOp, KeyRange, TxnOp } from '../commands/key-commands.js';
import { isWithin, type KeySpan, spanOf } from './key-span.js';

/** Returns why an operation is never allowed, or null. */
export function keyOpFault(op: KeyOp): ErrorInfo | null {
  return op.op === 'txn' ? txnFault(op) : simpleFault(op);
}

function simpleFault(op: Exclude<KeyOp, TxnOp>): ErrorInfo | null {
  // Streams and groups check their own operations.
  if (op.op === 'append' || op.op === 'acknowledge') return null;
  if (op.op !== 'put' && op.op !== 'add') return rangeFault(op);
  const fault = rangeFault({ key: op.key, end: null });
  if (fault !== null) return fault;
  const { ttlMillis = 1 } = op;
  if (ttlMillis < 1 || ttlMillis > leaseTtlMillisMax) {
    return { code: 'BAD_REQUEST', message: `a time to live is 1 to ${leaseTtlMillisMax} ms` };
  }
  if (op.op === 'add') return null;
  if (op.ttlMillis !== undefined && op.lease !== 0) {
    return { code: 'BAD_REQUEST', message: 'give a key a lease or a time to live, not both' };
  }
  if (op.key.length + (op.value?.length ?? 0) > commandBytesMax) {
    return { code: 'TOO_LARGE', message: `key and value have at most ${commandBytesMax} bytes` };
  }
  return null;
}

function rangeFault({ key, end }: KeyRange): ErrorInfo | null {
  if (key.length === 0 && end === null) {
    return { code: 'BAD_REQUEST', message: 'a key has at least one byte' };
  }
  if (key.length <= keyBytesMax && (end?.length ?? 0) <= keyBytesMax) return null;
  return { code: 'TOO_LARGE', message: `a key has at most ${keyBytesMax} bytes` };
}

function txnFault(txn: TxnOp): ErrorInfo | null {
  const counted = { left: txnOpsTotalMax };
  const fault = shapeFault(txn, txnOpsMax, counted);
  if (fault !== null) return fault;
  if (writesOf(txn.success) === null || writesOf(txn.failure) === null) return duplicateKey;
  return appendsTogether(txn, txn, new Map()) ? null : scatteredAppends;
}

/**
 * Whether all appends to one stream are in one branch. A reader of the log entry does not know
 * which branches were chosen, but must find the records of a stream in it.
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
  // Without comparisons, `success` runs whenever the transaction does.
  return within(txn.success, txn.compares.length === 0 ? branch : {}) && within(txn.failure, {});
}

/** @param opsMax the limit for each list of this transaction. */
function shapeFault(txn: TxnOp, opsMax: number, counted: { left: number }): ErrorInfo | null {
  const { compares, success, failure } = txn;
  const widest = Math.max(compares.length, success.length, failure.length);
  counted.left -= compares.length + success.length + failure.length;
  if (widest > opsMax) return tooManyOps(txnOpsMax);
  if (counted.left < 0) return tooManyOps(txnOpsTotalMax);
  for (const compare of compares) {
    const fault = rangeFault(compare);
    if (fault !== null) return fault;
  }
  for (const op of [...success, ...failure]) {
    const isTxn = op.op === 'txn';
    const fault = isTxn ? shapeFault(op, opsMax - widest, counted) : simpleFault(op);
    if (fault !== null) return fault;
  }
  return null;
}

/** The keys that operations may write. */
interface Writes {
  readonly puts: ReadonlySet<ByteText>;
  readonly deletions: readonly KeySpan[];
}

/** Returns the keys that operations may write; null: they put a key twice, or put and delete it. */
function writesOf(ops: readonly KeyOp[]): Writes | null {
  const puts = new Set<ByteText>();
  const deletions: KeySpan[] = [];
  for (const op of ops) {
    const writes = writesOfOne(op);
    if (writes === null) return null;
    for (const key of writes.puts) {
      if (puts.has(key) || deletions.some((span) => isWithin(key, span))) return null;
    }
    for (const span of writes.deletions) {
      for (const key of puts) if (isWithin(key, span)) return null;
    }
    for (const key of writes.puts) puts.add(key);
    deletions.push(...writes.deletions);
  }
  return { puts, deletions };
}

function writesOfOne(op: KeyOp): Writes | null {
  switch (op.op) {
    case 'put':
    case 'add':
      return { puts: new Set([byteText(op.key)]), deletions: [] };
    case 'deleteRange':
      return { puts: new Set(), deletions: [spanOf(op)] };
    case 'range':
    case 'append':
    case 'acknowledge':
      return { puts: new Set(), deletions: [] };
    case 'txn': {
      // Only one branch is executed, so both may write the same keys.
      const [success, failure] = [writesOf(op.success), writesOf(op.failure)];
      if (success === null || failure === null) return null;
      return {
        puts: new Set([...success.puts, ...failure.puts]),
        deletions: [...success.deletions, ...failure.deletions],
      };
    }
    default:
      return unreachable(op);
  }
}

const duplicateKey: ErrorInfo = {
  code: 'DUPLICATE_KEY',
  message: 'a transaction can write each key only once',
};

const scatteredAppends: ErrorInfo = {
  code: 'BAD_REQUEST',
  message: 'all appends to one stream must be in the same branch of a transaction',
};

function tooManyOps(expected: number): ErrorInfo {
  const message = `a transaction has at most ${expected} operations`;
  return { code: 'TOO_MANY_OPS', message, expected };
}
