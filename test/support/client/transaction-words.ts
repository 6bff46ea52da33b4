/**
 * Operations of the machine in the words of callers, and back as the client reads them.
 */

import { encode, type MessageType, type Writable } from '../../../src/core/wire/protobuf.ts';
import * as v1 from '../../../src/proto/generated/quorate/v1/quorate.ts';
import { Operations, rangeOf } from '../../../src/service/api/quorate/methods/operations.ts';
import { takes } from '../../../src/service/client/arguments.ts';
import type {
  KeyAction,
  KeyCondition,
  Keys,
  RangeOpOptions,
  Transaction,
  ValueCondition,
} from '../../../src/service/client/types/key-shapes.ts';
import type { KeyRange } from '../../../src/service/model/data.ts';
import { responseOf } from '../../../src/service/proto/client/api.ts';
import type {
  Compare,
  KeyOp,
  RangeOp,
  TxnOp,
} from '../../../src/service/state/commands/key-commands.ts';

const operations = new Operations(Number.POSITIVE_INFINITY);

/** The question that a caller asks. */
export function questionOf(keys: Keys, words: RangeOpOptions): RangeOp {
  const request = { ...takes.range.options(words), ...takes.range.keys(keys) };
  return operations.get(received(v1.GetRequest, request));
}

/** The operation that a server makes of a caller's transaction. */
export function txnOf(transaction: Transaction): TxnOp {
  return operations.txn(received(v1.TxnRequest, takes.txn.transaction(transaction)));
}

/** The range that a server makes of the keys in a request. */
export function keyRangeOf(keys: Writable<v1.WatchRequest>): KeyRange {
  return rangeOf(received(v1.WatchRequest, keys));
}

function received<T>(type: MessageType<T>, message: NoInfer<Writable<T>>) {
  return responseOf(type, encode(type, message));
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
    default:
      throw new Error(`no random transaction has ${op.op}`);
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
