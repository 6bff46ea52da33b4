/**
 * Operations on keys as the tests write them: short, with keys and values as text.
 */

import type { KeyRange, KeyValue } from '../../../src/service/model/data.ts';
import type {
  Compare,
  DeleteRangeOp,
  KeyOp,
  PutOp,
  RangeOp,
  TxnOp,
} from '../../../src/service/state/commands/key-commands.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import { text } from './fixtures.ts';

/** `a`: one key. `a..c`: from a up to c, which is not in it. `a..`: from a to the last. */
function rangeOf(words: string): KeyRange {
  const [key = '', end] = words.split('..');
  return { key: text(key), end: end === undefined ? null : text(end) };
}

export function put(key: string, value: string | null, more: Partial<PutOp> = {}): PutOp {
  const bytes = value === null ? null : text(value);
  return { op: 'put', key: text(key), value: bytes, lease: 0, prevKv: false, ...more };
}

export function remove(range: string, prevKv = false): DeleteRangeOp {
  return { op: 'deleteRange', ...rangeOf(range), prevKv };
}

export function range(words: string, more: Partial<RangeOp> = {}): RangeOp {
  return { ...wholeRange, ...rangeOf(words), ...more };
}

const wholeRange = {
  op: 'range',
  revision: 0,
  limit: 0,
  sortBy: 'key',
  descending: false,
  keysOnly: false,
  countOnly: false,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
} as const;

export function txn(
  compares: readonly Compare[],
  success: readonly KeyOp[],
  failure: readonly KeyOp[] = [],
): TxnOp {
  return { op: 'txn', compares, success, failure };
}

/** A key as a machine has it; null: it has none. */
export function keyIn(machine: Machine, key: string): KeyValue | null {
  const result = machine.scanKeys(range(key)).step(1);
  if (result === null || 'code' in result) throw new Error('one key is found in one step');
  return result.keys[0] ?? null;
}

/** A comparison by a number. */
export function compare(
  words: string,
  of: 'version' | 'create' | 'mod' | 'lease',
  relation: Compare['relation'],
  number: number,
): Compare {
  return { ...rangeOf(words), relation, target: { of, number } };
}

/** A comparison by value. */
export function compareValue(words: string, relation: Compare['relation'], value: string): Compare {
  return { ...rangeOf(words), relation, target: { of: 'value', value: text(value) } };
}
