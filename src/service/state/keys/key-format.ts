/**
 * The byte formats of the key-value store: operations in commands, transactions and queries, and
 * their results. Decoded byte fields share memory with the input.
 */

import {
  added,
  bytes,
  checked,
  type Fields,
  type Format,
  flag,
  list,
  maybe,
  nested,
  optional,
  record,
  signed,
  text,
  u16,
  u32,
  u64,
  union,
  type Variants,
  word,
} from '../../../core/base/encoding/format.ts';
import { error } from '../../../core/base/encoding/rejection-format.ts';
import { commandBytesMax, counterMax } from '../../../core/base/limits.ts';
import { logPosition } from '../../../core/machine/core-commands.ts';
import type { KeyRange, KeyResult, KeyValue, SortTarget } from '../../model/data.ts';
import { leaseId } from '../../model/lease-formats.ts';
import { batchRecordsMax, keyBytesMax } from '../../model/limits.ts';
import type { SessionTag } from '../../model/sessions/session-tag.ts';
import { type CommandFormats, sessionTag } from '../command-format.ts';
import type { KeyReply, PutReply, WriteOnce } from '../commands/commands.ts';
import type {
  AcknowledgeOp,
  AddOp,
  AppendConditions,
  AppendOp,
  Claim,
  Compare,
  DeleteRangeOp,
  KeyCommand,
  KeyOp,
  PutEach,
  PutOp,
  RangeOp,
  TxnOp,
  WriteOp,
} from '../commands/key-commands.ts';
import { leavesOf, putsTogetherMax, wholeRangesSince } from '../commands/key-commands.ts';
import { addsData } from '../commands/op-traits.ts';

const key = bytes(commandBytesMax, 'key');
const value = bytes(commandBytesMax, 'value');

/** The most items that the decoder accepts in one list of a transaction. The state machine enforces
 * a lower limit. */
const opsMax = 0xffff;

/** Deepest nesting of transactions that a reader accepts: as much as etcd allows by default, and
 * low enough for the stack. */
const depthMax = 129;

const range: Fields<KeyRange> = { key, end: optional(key) };

// ---- operations ----

/** A flag that is either set or absent. */
const ifSet = maybe(word([true] as const));
const maybeNumber = maybe(u64);

const put: Fields<Omit<PutOp, 'op'>> = {
  key,
  value: optional(value),
  lease: optional(leaseId),
  ttlMillis: maybeNumber,
  prevKv: flag,
  sequential: ifSet,
};

const rangeFields = record<Omit<RangeOp, 'op' | 'local' | 'encodeAs'>>({
  ...range,
  whole: added(record<NonNullable<RangeOp['whole']>>({ keysMax: u64, bytesMax: u64 })),
  revision: u64,
  limit: u64,
  sortBy: word<SortTarget>(['key', 'version', 'create', 'mod', 'value']),
  descending: flag,
  keysOnly: flag,
  countOnly: flag,
  minModRevision: u64,
  maxModRevision: u64,
  minCreateRevision: u64,
  maxCreateRevision: u64,
  page: maybe(word(['first', 'next'] as const)),
});

const relations: readonly Compare['relation'][] = ['=', '!=', '<', '>'];
const number = record({ number: u64 });

const compare = record<Compare>({
  ...range,
  relation: word(relations),
  target: union<Compare['target'], 'of'>(
    'of',
    {
      version: { code: 0, body: number },
      create: { code: 1, body: number },
      mod: { code: 2, body: number },
      lease: { code: 3, body: record({ number: leaseId }) },
      value: { code: 4, body: record({ value }) },
    },
    'a comparison',
  ),
});

const ops = list(
  u16,
  nested(() => keyOp, depthMax, 'transactions'),
  opsMax,
  'operations',
);

const deletion: Fields<Omit<DeleteRangeOp, 'op'>> = { ...range, prevKv: flag };
const txn: Fields<Omit<TxnOp, 'op'>> = {
  compares: list(u16, compare, opsMax, 'comparisons'),
  success: ops,
  failure: ops,
};

const nameText = text(commandBytesMax, 'name');
const add: Fields<Omit<AddOp, 'op'>> = { key, amount: signed, ttlMillis: maybeNumber };
const conditions = record<AppendConditions>({
  expectSeq: optional(u64),
  fence: optional(u64),
  view: optional(u64),
  claim: maybe(record<Claim>({ key, createRevision: u64, isZnode: maybe(flag) })),
  lastOfKey: maybeNumber,
  existedAt: maybeNumber,
});

/** The fields of an append, in a transaction or as a command. */
export const append: Fields<Omit<AppendOp, 'op'>> = {
  stream: nameText,
  records: list(u16, value, batchRecordsMax, 'records'),
  key: maybe(nameText),
  delayMillis: maybeNumber,
  conditions: maybe(conditions),
};
const acknowledge = record<Omit<AcknowledgeOp, 'op'>>({
  stream: nameText,
  group: nameText,
  lease: u64,
  seq: u64,
});

const writes: Variants<WriteOp, 'op'> = {
  append: { code: 3, body: record(append) },
  put: { code: 9, body: record(put) },
  deleteRange: { code: 10, body: record(deletion) },
  txn: { code: 12, body: record(txn) },
  add: { code: 14, body: record(add) },
};

/** The format of the command that wraps a write with an idempotency key. Its reply is the reply of
 * the wrapped write. */
export const idempotencyCommands: CommandFormats<WriteOnce> = {
  writeOnce: {
    code: 35,
    since: ({ write }) => versionOf(write),
    weight: 'adds',
    body: record({
      tag: sessionTag,
      key: bytes(commandBytesMax, 'idempotency key'),
      ttlMillis: u64,
      write: union<WriteOp, 'op'>('op', writes, 'a write'),
    }),
  },
};

/** The format of an operation on keys. */
const keyOp: Format<KeyOp> = union<KeyOp, 'op'>(
  'op',
  {
    ...writes,
    range: { code: 11, body: rangeFields },
    acknowledge: { code: 30, body: acknowledge },
  },
  'an operation',
);

/** The fields of an operation that is sent as a command of its own: with a session tag. */
type Tagged<Op> = Omit<Op, 'op'> & { readonly tag: SessionTag | null };

const putOfMany = checked(
  union<PutOp, 'op'>('op', { put: writes.put }, 'one of several puts'),
  (one) => !one.prevKv && one.value !== null,
  'one of several puts asks for or keeps the previous value',
);

/** The commands about keys. */
export const keyCommands: CommandFormats<KeyCommand | PutEach> = {
  put: { code: 9, weight: 'adds', body: record<Tagged<PutOp>>({ tag: sessionTag, ...put }) },
  putEach: {
    code: 16,
    weight: 'adds',
    body: record({ tag: sessionTag, puts: list(u16, putOfMany, putsTogetherMax, 'puts') }),
  },
  add: { code: 14, weight: 'adds', body: record<Tagged<AddOp>>({ tag: sessionTag, ...add }) },
  deleteRange: { code: 10, weight: 'frees', body: record({ tag: sessionTag, ...deletion }) },
  txn: {
    code: 12,
    since: versionOf,
    weight: (command) => (writesNothing(command) ? 'frees' : 'adds'),
    body: record({ tag: sessionTag, ...txn }),
  },
  compactKeys: { code: 13, weight: 'frees', body: record({ tag: sessionTag, revision: u64 }) },
  skipRevisions: { code: 15, weight: 'frees', body: record({ tag: sessionTag, revision: u64 }) },
};

/** The version of the state machine that knows all fields of an operation. */
function versionOf(op: KeyOp): number {
  return op.op === 'txn' && leavesOf(op).some((leaf) => 'whole' in leaf) ? wholeRangesSince : 1;
}

/** Whether an operation adds no key and no record, whichever branch is chosen. */
function writesNothing(whole: KeyOp): boolean {
  return !leavesOf(whole).some(addsData);
}

// ---- results ----

/** The format of a key with its value. */
const keyValue = record<KeyValue>({
  key: bytes(keyBytesMax, 'key'),
  value,
  createRevision: u64,
  modRevision: u64,
  version: u64,
  lease: leaseId,
});

const previous = optional(keyValue);
const pairs = list(u32, keyValue, counterMax, 'keys');
const results = list(
  u16,
  nested(() => keyResult, depthMax, 'results'),
  opsMax,
  'results',
);

const putFields = { createRevision: u64, version: u64, prevKv: previous };
const deletedFields = { count: u64, prevKvs: pairs };
const txnFields = { succeeded: flag, results };

/** The format of an operation's result. */
const keyResult: Format<KeyResult> = union<KeyResult, 'kind'>(
  'kind',
  {
    put: { code: 9, body: record(putFields) },
    deleted: { code: 10, body: record(deletedFields) },
    range: { code: 11, body: record({ count: u64, more: flag, keys: pairs }) },
    txn: { code: 12, body: record(txnFields) },
    added: { code: 14, body: record({ value: signed }) },
    appended: { code: 3, body: record({ firstSeq: u64, lastSeq: u64 }) },
    acknowledged: { code: 30, body: record({}) },
  },
  'a result',
);

const done = { ...logPosition, revision: u64 };

const putReplies: Variants<PutReply, 'kind'> = {
  put: { code: 9, body: record({ ...done, ...putFields }) },
  rejected: { code: 6, body: record({ ...logPosition, error }) },
};
const eachReply = list(u16, union('kind', putReplies, 'a reply'), putsTogetherMax, 'replies');

/** The replies to `keyCommands`. */
export const keyReplies: Variants<KeyReply, 'kind'> = {
  put: putReplies.put,
  putEach: { code: 16, body: record({ ...logPosition, replies: eachReply }) },
  deleted: { code: 10, body: record({ ...done, ...deletedFields }) },
  txn: { code: 12, body: record({ ...done, ...txnFields }) },
  compacted: { code: 13, body: record(done) },
  added: { code: 14, body: record({ ...done, value: signed }) },
};
