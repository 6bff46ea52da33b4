/**
 * Random operations on keys and what they did, nested ones among them.
 */

import * as fc from 'fast-check';
import type {
  KeyRange,
  KeyResult,
  KeyValue,
  RangeResult,
  SortTarget,
  TxnResult,
} from '../../../src/service/model/data.ts';
import type {
  AddOp,
  AppendConditions,
  AppendOp,
  Compare,
  DeleteRangeOp,
  KeyOp,
  PutOp,
  RangeOp,
  TxnOp,
} from '../../../src/service/state/commands/key-commands.ts';
import { bytes, counter, leaseId, line, positive } from './basic-arbitraries.ts';

/** One key, or a range of them. */
const range: fc.Arbitrary<KeyRange> = fc.record({ key: bytes, end: fc.option(bytes) });
const bound = fc.oneof(fc.constant(0), counter);

/** A put with any options. */
export const put: fc.Arbitrary<PutOp> = fc.record(
  {
    op: fc.constant('put' as const),
    key: bytes,
    sequential: fc.constant(true as const),
    value: fc.option(bytes),
    lease: fc.option(leaseId),
    ttlMillis: positive,
    prevKv: fc.boolean(),
  },
  { requiredKeys: ['op', 'key', 'value', 'lease', 'prevKv'] },
);

const deleteRange: fc.Arbitrary<DeleteRangeOp> = fc
  .record({ range, prevKv: fc.boolean() })
  .map(({ range: keys, prevKv }) => ({ op: 'deleteRange', ...keys, prevKv }));

const question: fc.Arbitrary<RangeOp> = fc
  .record({
    keys: range,
    more: fc.record({
      revision: bound,
      limit: bound,
      sortBy: fc.constantFrom<SortTarget>('key', 'version', 'create', 'mod', 'value'),
      descending: fc.boolean(),
      keysOnly: fc.boolean(),
      countOnly: fc.boolean(),
      minModRevision: bound,
      maxModRevision: bound,
      minCreateRevision: bound,
      maxCreateRevision: bound,
    }),
  })
  .map(({ keys, more }) => ({ op: 'range', ...keys, ...more }));

const compare: fc.Arbitrary<Compare> = fc
  .record({
    keys: range,
    relation: fc.constantFrom('=' as const, '!=' as const, '<' as const, '>' as const),
    target: fc.oneof(
      fc.record({
        of: fc.constantFrom('version' as const, 'create' as const, 'mod' as const),
        number: counter,
      }),
      fc.record({ of: fc.constant('lease' as const), number: leaseId }),
      fc.record({ of: fc.constant('value' as const), value: bytes }),
    ),
  })
  .map(({ keys, ...rest }) => ({ ...keys, ...rest }));

const signed = fc.maxSafeInteger().map((whole) => whole + 0);

const add: fc.Arbitrary<AddOp> = fc.record(
  { op: fc.constant('add' as const), key: bytes, amount: signed, ttlMillis: counter },
  { requiredKeys: ['op', 'key', 'amount'] },
);

const condition = fc.option(counter);

/** At least one of them: without any it is a plain append. */
const conditions: fc.Arbitrary<AppendConditions> = fc
  .record(
    {
      expectSeq: condition,
      fence: condition,
      view: condition,
      claim: fc.record(
        { key: bytes, createRevision: counter, isZnode: fc.constant(true) },
        { requiredKeys: ['key', 'createRevision'] },
      ),
      lastOfKey: counter,
    },
    { requiredKeys: ['expectSeq', 'fence', 'view'] },
  )
  .filter((all) => Object.values(all).some((one) => one !== null));

const plain = {
  op: fc.constant('append' as const),
  stream: line,
  records: fc.array(bytes, { maxLength: 8, size: 'max' }),
};

const append: fc.Arbitrary<AppendOp> = fc.oneof(
  fc.record(plain),
  fc.record(
    { ...plain, key: line, delayMillis: counter, conditions },
    { requiredKeys: ['op', 'stream', 'records'] },
  ),
);

const acknowledge = fc.record({
  op: fc.constant('acknowledge' as const),
  stream: line,
  group: line,
  lease: counter,
  seq: counter,
});

const simple = fc.oneof(put, deleteRange, question, fc.oneof(add, append, acknowledge));

function transactionOf(ops: fc.Arbitrary<KeyOp>): fc.Arbitrary<TxnOp> {
  return fc.record({
    op: fc.constant('txn' as const),
    compares: fc.array(compare, { maxLength: 2 }),
    success: fc.array(ops, { maxLength: 3 }),
    failure: fc.array(ops, { maxLength: 2 }),
  });
}

const txn = transactionOf(fc.oneof(simple, simple, transactionOf(simple)));

/** Operations that are commands by themselves. */
export const keyCommandOp = fc.oneof(put, add, append, deleteRange, txn);

const ofEtcd = fc.oneof(
  put.map(({ ttlMillis: _, ...rest }) => rest),
  deleteRange,
  question,
);

/** Ranges, and transactions of the operations that etcd has too. */
export const etcdQuestion = fc.oneof(
  question,
  transactionOf(fc.oneof(ofEtcd, ofEtcd, transactionOf(ofEtcd))),
);

/** A key as it stands. */
const pair: fc.Arbitrary<KeyValue> = fc.record({
  key: bytes,
  value: bytes,
  createRevision: counter,
  modRevision: counter,
  version: counter,
  lease: leaseId,
});

const pairs = fc.array(pair, { maxLength: 3 });

/** The result of a put. */
export const putResult = fc.record({
  kind: fc.constant('put' as const),
  createRevision: counter,
  version: counter,
  prevKv: fc.option(pair),
});

const deleted = fc.record({
  kind: fc.constant('deleted' as const),
  count: counter,
  prevKvs: pairs,
});

const found: fc.Arbitrary<RangeResult> = fc.record({
  kind: fc.constant('range' as const),
  keys: pairs,
  more: fc.boolean(),
  count: counter,
});

const added = fc.record({ kind: fc.constant('added' as const), value: signed });

const simpleResult = fc.oneof(
  putResult,
  deleted,
  found,
  added,
  fc.record({ kind: fc.constant('appended' as const), firstSeq: counter, lastSeq: counter }),
  fc.record({ kind: fc.constant('acknowledged' as const) }),
);

function resultOf(results: fc.Arbitrary<KeyResult>): fc.Arbitrary<TxnResult> {
  return fc.record({
    kind: fc.constant('txn' as const),
    succeeded: fc.boolean(),
    results: fc.array(results, { maxLength: 3 }),
  });
}

const txnResult = resultOf(fc.oneof(simpleResult, resultOf(simpleResult)));

/** Results of commands. */
export const keyCommandResult = fc.oneof(putResult, added, deleted, txnResult);
