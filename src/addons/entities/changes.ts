/**
 * The writes of runs, and the operations that store many of them in one transaction.
 *
 * Invariant: the operations have the effect of the changes in their order, but write each key only
 * once, because the cluster refuses a transaction that writes a key twice.
 */

import { keysFrom, type Op } from '../../service/client/calls/key-ops.ts';
import { endOfPrefix } from './names.ts';

/** One write of a run. */
export type Change =
  /** A key of the library. The value null deletes it. */
  | { readonly key: string; readonly value: Uint8Array | null; readonly lease?: number }
  /** Deletes all keys that are longer than this prefix. */
  | { readonly clear: string }
  /** An operation that the program has passed to `also`. */
  | { readonly op: Op };

/** What must hold for a commit: the fence of a shard, or its guard. */
export type Condition = { readonly key: string } & (
  | { readonly createdAt: number }
  | { readonly changedBefore: number }
);

type Write = Extract<Change, { key: string }>;

/** What an operation takes in a request beside its keys and values, at most, bytes. */
const opBytes = 96;

/** The operations that store these changes. */
export function opsOf(changes: readonly Change[]): Op[] {
  const writes = new Map<string, Write>();
  const cleared = new Set<string>();
  const added = new Map<unknown, Op>();
  for (const change of changes) {
    if ('key' in change) writes.set(change.key, change);
    else if ('op' in change) addOp(added, change.op);
    else {
      cleared.add(change.clear);
      for (const key of writes.keys()) if (isBelow(key, change.clear)) writes.delete(key);
    }
  }
  const deletions = [...cleared].flatMap((prefix) => deletionsAround(prefix, writes.keys()));
  return [...deletions, ...writes.values().map(opOfWrite), ...added.values()];
}

/** An upper estimate of the size of changes in a request or a message, bytes. */
export function bytesOf(changes: readonly Change[]): number {
  let bytes = 0;
  for (const change of changes) {
    if ('key' in change) bytes += opBytes + change.key.length + (change.value?.length ?? 0);
    else bytes += opBytes + bytesWithin(change);
  }
  return bytes;
}

/** Whether changes have an effect that depends on what else their transaction writes. */
export function hasConditions(changes: readonly Change[]): boolean {
  return changes.some((change) => 'op' in change && change.op.op?.$case === 'txn');
}

function bytesWithin(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length;
  if (typeof value !== 'object' || value === null) return 8;
  return Object.values(value).reduce((sum: number, part) => sum + 16 + bytesWithin(part), 0);
}

function isBelow(key: string, prefix: string): boolean {
  return key.length > prefix.length && key.startsWith(prefix);
}

function opOfWrite({ key: text, value, lease = 0 }: Write): Op {
  const key = Buffer.from(text);
  if (value === null) return { op: { $case: 'delete', value: { key } } };
  return { op: { $case: 'put', value: { key, value, lease: String(lease) } } };
}

/** Deletes ranges, because the names of all keys of an entity may not fit into one request. The
 * ranges leave out the keys that are written afterwards. */
function deletionsAround(prefix: string, written: Iterable<string>): Op[] {
  const kept = [...written].filter((key) => isBelow(key, prefix)).map((key) => Buffer.from(key));
  const deletions: Op[] = [];
  let from = Buffer.from(`${prefix}\0`);
  for (const to of [...kept.sort(Buffer.compare), Buffer.from(endOfPrefix(prefix))]) {
    if (!from.equals(to)) deletions.push({ op: { $case: 'delete', value: keysFrom(from, to) } });
    from = Buffer.concat([to, Uint8Array.of(0)]);
  }
  return deletions;
}

/** Adds an operation of the program. It replaces an earlier write of its key, and additions to one
 * key become their sum. */
function addOp(ops: Map<unknown, Op>, added: Op): void {
  const { op } = added;
  const key = keyWrittenBy(added);
  const earlier = ops.get(key)?.op;
  if (op?.$case === 'add' && earlier?.$case === 'add') {
    const amount = Number(earlier.value.amount) + Number(op.value.amount);
    ops.set(key, { op: { $case: 'add', value: { ...earlier.value, amount } } });
  } else if (key === null || (op?.$case === 'add' && earlier !== undefined)) {
    ops.set(Symbol(), added);
  } else ops.set(key, added);
}

/** The one key that an operation writes; null: it has none, several, or keeps a part of the key. */
function keyWrittenBy({ op }: Op): string | null {
  const isOfOneKey =
    op?.$case === 'add' ||
    (op?.$case === 'put' && !op.value.sequential && !op.value.keepValue && !op.value.keepLease) ||
    (op?.$case === 'delete' && !op.value.prefix && op.value.end === undefined);
  return isOfOneKey ? Buffer.from(op.value.key ?? []).toString('latin1') : null;
}
