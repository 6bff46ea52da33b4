/**
 * The byte formats of the key-value store: operations in commands, transactions and queries, and
 * their results. Byte fields are views.
 */

import type { KeyRange, KeyResult, KeyValue, SortTarget } from '../../base/data.js';
import { batchRecordsMax, commandBytesMax, counterMax, keyBytesMax } from '../../base/limits.js';
import type { ByteReader } from '../../encoding/byte-reader.js';
import {
  bytes,
  type Fields,
  type Format,
  flag,
  leaseId,
  list,
  maybe,
  nested,
  optional,
  record,
  text,
  u16,
  u32,
  u64,
  union,
  type Variants,
  word,
} from '../../encoding/format.js';
import { error } from '../../encoding/rejection-format.js';
import { WireError } from '../../encoding/wire-error.js';
import { type CommandFormats, logPosition, sessionTag } from '../command-format.js';
import type { KeyReply, PutReply, WriteOnce } from '../commands/commands.js';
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
} from '../commands/key-commands.js';
import { leavesOf, putsTogetherMax } from '../commands/key-commands.js';
import type { SessionTag } from '../commands/session-tag.js';

const key = bytes(commandBytesMax, 'key');
const value = bytes(commandBytesMax, 'value');

/** Most operations in a part of a transaction when reading. The machine's limit is lower. */
const opsMax = 0xffff;

/** Deepest nesting of transactions that a reader accepts: as much as etcd allows by default, and
 * low enough for the stack. */
const depthMax = 129;

const range: Fields<KeyRange> = { key, end: optional(key) };

// ---- operations ----

const putFlag = {
  hasValue: 1,
  keepsLease: 2,
  hasLease: 4,
  prevKv: 8,
  sequential: 16,
  hasTtl: 32,
} as const;

const put: Format<Omit<PutOp, 'op'>> = {
  write: (writer, { key: name, sequential, value: given, lease, ttlMillis, prevKv }) => {
    const hasLease = lease !== null && lease !== 0;
    writer.u8(
      (given === null ? 0 : putFlag.hasValue) |
        (lease === null ? putFlag.keepsLease : 0) |
        (hasLease ? putFlag.hasLease : 0) |
        (prevKv ? putFlag.prevKv : 0) |
        (sequential === true ? putFlag.sequential : 0) |
        (ttlMillis === undefined ? 0 : putFlag.hasTtl),
    );
    key.write(writer, name);
    if (given !== null) value.write(writer, given);
    if (hasLease) writer.i64(lease);
    if (ttlMillis !== undefined) writer.u64(ttlMillis);
  },
  read: (reader) => {
    const flags = readFlags(reader, putFlag.hasTtl);
    const keepsLease = isSet(flags, putFlag.keepsLease);
    const hasLease = isSet(flags, putFlag.hasLease);
    if (keepsLease && hasLease) throw new WireError('a lease that is kept and given');
    const name = key.read(reader);
    const given = isSet(flags, putFlag.hasValue) ? value.read(reader) : null;
    const number = hasLease ? reader.i64() : 0;
    if (hasLease && number === 0) throw new WireError('a lease of number 0');
    const lease = keepsLease ? null : number;
    const plain = { key: name, value: given, lease, prevKv: isSet(flags, putFlag.prevKv) };
    const op = isSet(flags, putFlag.hasTtl) ? { ...plain, ttlMillis: reader.u64() } : plain;
    return isSet(flags, putFlag.sequential) ? { ...op, sequential: true } : op;
  },
};

const sorts: readonly SortTarget[] = ['key', 'version', 'create', 'mod', 'value'];
const sortBy = word(sorts);
const queryFlag = {
  hasEnd: 1,
  descending: 2,
  keysOnly: 4,
  countOnly: 8,
  bounds: 16,
  page: 32,
} as const;
const page = word(['first', 'next'] as const);

const rangeFields: Format<Omit<RangeOp, 'op'>> = {
  write: (writer, op) => {
    const bounds = boundsOf(op);
    const hasBounds = bounds.some((bound) => bound !== 0);
    writer.u8(
      (op.end === null ? 0 : queryFlag.hasEnd) |
        (op.descending ? queryFlag.descending : 0) |
        (op.keysOnly ? queryFlag.keysOnly : 0) |
        (op.countOnly ? queryFlag.countOnly : 0) |
        (hasBounds ? queryFlag.bounds : 0) |
        (op.page === undefined ? 0 : queryFlag.page),
    );
    sortBy.write(writer, op.sortBy);
    key.write(writer, op.key);
    if (op.end !== null) key.write(writer, op.end);
    writer.u64(op.revision);
    writer.u64(op.limit);
    if (hasBounds) for (const bound of bounds) writer.u64(bound);
    if (op.page !== undefined) page.write(writer, op.page);
  },
  read: (reader) => {
    const flags = readFlags(reader, queryFlag.page);
    const hasBounds = isSet(flags, queryFlag.bounds);
    const readBound = (): number => (hasBounds ? reader.u64() : 0);
    const op = {
      sortBy: sortBy.read(reader),
      key: key.read(reader),
      end: isSet(flags, queryFlag.hasEnd) ? key.read(reader) : null,
      revision: reader.u64(),
      limit: reader.u64(),
      descending: isSet(flags, queryFlag.descending),
      keysOnly: isSet(flags, queryFlag.keysOnly),
      countOnly: isSet(flags, queryFlag.countOnly),
      minModRevision: readBound(),
      maxModRevision: readBound(),
      minCreateRevision: readBound(),
      maxCreateRevision: readBound(),
    };
    if (hasBounds && boundsOf(op).every((bound) => bound === 0)) {
      throw new WireError('bounds that bound nothing');
    }
    return isSet(flags, queryFlag.page) ? { ...op, page: page.read(reader) } : op;
  },
};

function boundsOf(op: Omit<RangeOp, 'op'>): readonly number[] {
  return [op.minModRevision, op.maxModRevision, op.minCreateRevision, op.maxCreateRevision];
}

function readFlags(reader: ByteReader, highest: number): number {
  const flags = reader.u8();
  if (flags >= 2 * highest) throw new WireError(`flags ${flags}, of which some are unknown`);
  return flags;
}

function isSet(flags: number, one: number): boolean {
  return (flags & one) !== 0;
}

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

const deletion = record<Omit<DeleteRangeOp, 'op'>>({ ...range, prevKv: flag });
const txn = record<Omit<TxnOp, 'op'>>({
  compares: list(u16, compare, opsMax, 'comparisons'),
  success: ops,
  failure: ops,
});

/** A whole number that may be negative. */
const signed: Format<number> = {
  write: (writer, whole) => {
    flag.write(writer, whole < 0);
    writer.u64(Math.abs(whole));
  },
  read: (reader) => {
    if (!flag.read(reader)) return reader.u64();
    const size = reader.u64();
    if (size === 0) throw new WireError('a negative zero');
    return -size;
  },
};

const maybeNumber = maybe(u64);
const nameText = text(commandBytesMax, 'name');
const add = record<Omit<AddOp, 'op'>>({ key, amount: signed, ttlMillis: maybeNumber });
const conditions = record<AppendConditions>({
  expectSeq: optional(u64),
  fence: optional(u64),
  view: optional(u64),
  claim: maybe(record<Claim>({ key, createRevision: u64, isZnode: maybe(flag) })),
  lastOfKey: maybeNumber,
  existedAt: maybeNumber,
});
const append = record<Omit<AppendOp, 'op'>>({
  stream: nameText,
  records: list(u16, value, batchRecordsMax, 'records'),
  key: maybe(nameText),
  delayMillis: maybeNumber,
  conditions: maybe(conditions),
});
const acknowledge = record<Omit<AcknowledgeOp, 'op'>>({
  stream: nameText,
  group: nameText,
  lease: u64,
  seq: u64,
});

const writes: Variants<WriteOp, 'op'> = {
  append: { code: 3, body: append },
  put: { code: 9, body: put },
  deleteRange: { code: 10, body: deletion },
  txn: { code: 12, body: txn },
  add: { code: 14, body: add },
};

/** A write with an idempotency key. The reply is that of the write inside. */
export const idempotencyCommands: CommandFormats<WriteOnce> = {
  writeOnce: {
    code: 35,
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

/** The format of an operation that is a command: its session tag comes first. */
function tagged<Op extends object>(of: Format<Op>): Format<Op & { tag: SessionTag | null }> {
  return {
    write: (writer, command) => {
      sessionTag.write(writer, command.tag);
      of.write(writer, command);
    },
    read: (reader) => {
      const tag = sessionTag.read(reader);
      const op = of.read(reader) as Op & { tag: SessionTag | null };
      op.tag = tag;
      return op;
    },
  };
}

const putOfMany: Format<PutOp> = {
  write: put.write,
  read: (reader) => {
    const op = put.read(reader) as Omit<PutOp, 'op'> & { op: 'put' };
    if (op.prevKv) throw new WireError('one of several puts asks for the previous value');
    if (op.value === null) throw new WireError('one of several puts keeps the previous value');
    op.op = 'put';
    return op;
  },
};

/** The commands about keys. */
export const keyCommands: CommandFormats<KeyCommand | PutEach> = {
  put: { code: 9, weight: 'adds', body: tagged(put) },
  putEach: {
    code: 16,
    weight: 'adds',
    body: record({ tag: sessionTag, puts: list(u16, putOfMany, putsTogetherMax, 'puts') }),
  },
  add: { code: 14, weight: 'adds', body: tagged(add) },
  deleteRange: { code: 10, weight: 'frees', body: tagged(deletion) },
  txn: {
    code: 12,
    weight: (command) => (writesNothing(command) ? 'frees' : 'adds'),
    body: tagged(txn),
  },
  compactKeys: { code: 13, weight: 'frees', body: record({ tag: sessionTag, revision: u64 }) },
  skipRevisions: { code: 15, weight: 'frees', body: record({ tag: sessionTag, revision: u64 }) },
};

/** Whether an operation adds no key and no record, whichever branch is chosen. */
function writesNothing(whole: KeyOp): boolean {
  return leavesOf(whole).every(({ op }) => op !== 'put' && op !== 'add' && op !== 'append');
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
