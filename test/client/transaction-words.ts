/**
 * Operations of the machine in the words of callers, and back as the client reads them.
 */

import { takes } from '../../src/client/arguments.js';
import { rangeOp } from '../../src/client/calls/key-ops.js';
import type {
  KeyAction,
  KeyCondition,
  Keys,
  RangeOpOptions,
  Transaction,
  ValueCondition,
} from '../../src/client/types/key-shapes.js';
import type {
  Compare,
  KeyOp,
  KeyRange,
  RangeOp,
  TxnOp,
} from '../../src/machine/commands/key-commands.js';

/** The question that a caller asks. */
export function questionOf(keys: Keys, words: RangeOpOptions): RangeOp {
  return rangeOp(takes.range.keys(keys), takes.range.options(words));
}

/** The keys of a range. */
export function keysOf({ key, end }: KeyRange): Keys {
  if (end === null) return key;
  return end.length === 0 ? { from: key } : { from: key, to: end };
}

/** The words of a question. */
export function rangeWordsOf(question: RangeOp): RangeOpOptions {
  const { op: _, key: __, end: ___, ...words } = question;
  // What is 0 there is not said by callers.
  return Object.fromEntries(Object.entries(words).filter(([, value]) => value !== 0));
}

/** A transaction as a caller would say it. */
export function transactionOf({ compares, success, failure }: TxnOp): Transaction {
  return {
    if: compares.map(conditionOf),
    do: success.map(actionOf),
    else: failure.map(actionOf),
  };
}

function actionOf(op: KeyOp): KeyAction {
  switch (op.op) {
    case 'put': {
      const { key, value, lease, prevKv, sequential = false } = op;
      return { put: key, value, lease: lease ?? 'keep', prevKv, sequential };
    }
    case 'deleteRange':
      return { delete: keysOf(op), prevKv: op.prevKv };
    case 'range':
      return { range: keysOf(op), ...rangeWordsOf(op) };
    case 'txn':
      return { txn: transactionOf(op) };
  }
}

const names = {
  version: 'version',
  create: 'createRevision',
  mod: 'modRevision',
  lease: 'lease',
} as const;

function conditionOf(compare: Compare): KeyCondition {
  const { relation, target } = compare;
  const keys = keysOf(compare);
  if (target.of === 'value') return { keys, value: requestOf(relation, target.value) };
  return { keys, [names[target.of]]: requestOf(relation, target.number) };
}

function requestOf<T>(relation: Compare['relation'], than: T): ValueCondition<T> {
  return { '=': than, '!=': { not: than }, '<': { below: than }, '>': { above: than } }[relation];
}
