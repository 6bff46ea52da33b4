/**
 * What each operation of a transaction adds to the state. Quotas, rates, estimates of work and
 * memory, and the check for duplicate keys all ask this table.
 *
 * Invariant: each member of `KeyOp` has a row, or this file does not compile. An operation without
 * one would escape its user's quota.
 */

import type { KeyOp } from './key-commands.ts';

interface Traits {
  /**
   * - `key`: a version of the key in its field `key`, and a lease if it has `ttlMillis`.
   * - `records`: records of the stream in its field `stream`.
   * - `nothing`: it reads or frees, or only contains other operations.
   */
  readonly adds: 'key' | 'records' | 'nothing';
}

const traits = {
  put: { adds: 'key' },
  add: { adds: 'key' },
  append: { adds: 'records' },
  deleteRange: { adds: 'nothing' },
  acknowledge: { adds: 'nothing' },
  range: { adds: 'nothing' },
  txn: { adds: 'nothing' },
} as const satisfies Record<KeyOp['op'], Traits>;

/** The names of the operations that add this. */
type Adding<What> = {
  [Op in keyof typeof traits]: (typeof traits)[Op]['adds'] extends What ? Op : never;
}[keyof typeof traits];

/** An operation, or any command. */
interface Named {
  readonly op: string;
}

const byName: ReadonlyMap<string, Traits> = new Map(Object.entries(traits));

/** Whether an operation or a command writes a version of a key. */
export function addsKey<Op extends Named>(op: Op): op is Extract<Op, { op: Adding<'key'> }> {
  return byName.get(op.op)?.adds === 'key';
}

/** Whether an operation or a command appends records to a stream. */
export function addsRecords<Op extends Named>(
  op: Op,
): op is Extract<Op, { op: Adding<'records'> }> {
  return byName.get(op.op)?.adds === 'records';
}

/** Whether an operation or a command adds keys or records. */
export function addsData(op: Named): boolean {
  return addsKey(op) || addsRecords(op);
}
