/**
 * Turns the arguments of key calls and appends into requests of the API. Each option is defined
 * once, with its schema. Callers may be plain JavaScript, or a line of JSON: an unknown option is
 * rejected, not ignored.
 */

import * as v from 'valibot';
import {
  count,
  flag,
  having,
  listOf,
  objectOf,
  oneOf,
  optionsOf,
  take,
  whole,
  wholeFrom,
  wrong,
} from '../../../core/base/arguments.ts';
import { invalidInput } from '../../../core/base/errors.ts';
import { counterMax } from '../../../core/base/limits.ts';
import type { Writable } from '../../../core/wire/protobuf.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import { type LeaseId, leaseIdOf } from '../../model/lease-id.ts';
import { leaseTtlMillisMax, recordKeyBytesMax } from '../../model/limits.ts';
import { key, line, ownBytes, prefix, streamName } from '../support/bytes.ts';
import type { AppendOpOptions, Data, Fence, LeaseGranted, ZnodeFence } from '../types/calls.ts';
import type {
  KeyAction,
  KeyCondition,
  Keys,
  Transaction,
  ValueCondition,
} from '../types/key-shapes.ts';

/** Deepest nesting of transactions. No server can decode a deeper one. */
const nestedMax = 47;

/** An operation of a transaction. */
export type Op = Writable<v1.Op>;

/** The fields with which a request of the API selects one key, a prefix or a range. */
export type KeyRange = Pick<Writable<v1.GetRequest>, 'key' | 'prefix' | 'end'>;

/** A range as callers write it: by a prefix, from a key on, or all keys. */
interface RangeOfKeys {
  readonly prefix?: Data;
  readonly from?: Data;
  readonly to?: Data;
  readonly all?: true;
}

const rangeOfKeys = objectOf<RangeOfKeys>()({
  prefix: v.exactOptional(prefix),
  from: v.exactOptional(prefix),
  to: v.exactOptional(key),
  all: v.exactOptional(v.literal(true, 'true')),
});

type GivenRange = v.InferOutput<typeof rangeOfKeys>;

/** The schema of the argument that selects keys: one key, `{ prefix }`, `{ from, to }` or
 * `{ all: true }`. */
export const keys = selection(keysIn);

/** Like `keys`, for a deletion. Only `{ all: true }` selects all keys. Otherwise a variable that is
 * empty by mistake would delete them. */
export const deletedKeys = selection((given) => {
  const range = keysIn(given);
  if (given.all || range?.key?.length !== 0 || given.to !== undefined) return range;
  const name = given.prefix === undefined ? 'from' : 'prefix';
  throw wrong('is empty: perhaps a variable is not set; for all keys use { all: true }', name);
});

function selection(rangeOf: (given: GivenRange) => KeyRange | undefined) {
  return v.union(
    [
      v.pipe(
        key,
        v.transform((one) => ({ key: one })),
      ),
      v.nonOptional(v.pipe(rangeOfKeys, v.transform(rangeOf))),
    ],
    'a key, { prefix }, { from, to } or { all: true }',
  ) as v.GenericSchema<Keys, KeyRange>;
}

/** Converts a range to request fields. Undefined: the object mixes several kinds, or has none. */
function keysIn({ prefix: begin, from, to, all }: GivenRange): KeyRange | undefined {
  if (all) return (begin ?? from ?? to) ? undefined : keysWith(new Uint8Array(0));
  if (begin === undefined) return from && keysFrom(from, to);
  return from === undefined && to === undefined ? keysWith(begin) : undefined;
}

/** The request fields that select all keys with a prefix. */
export function keysWith(begin: Uint8Array): KeyRange {
  // A server does not delete by an empty prefix, so all keys are selected as a range.
  return begin.length === 0 ? keysFrom(begin, undefined) : { key: begin, prefix: true };
}

/**
 * The request fields that select the keys from `from` up to `to`, without `to` itself.
 * @param to undefined: up to the last key
 */
export function keysFrom(from: Uint8Array, to: Uint8Array | undefined): KeyRange {
  return { key: from, end: to ?? new Uint8Array(0) };
}

/** The schema of a whole number that may be negative, such as the amount of `add`. */
export const amount = wholeFrom(-counterMax);

const anyLeaseId = v.union([amount, v.nonOptional(v.pipe(v.bigint(), v.transform(leaseIdOf)))]);

/** The id of a lease, or 0. */
export const leaseIdOrNone = v.message(anyLeaseId, 'the id of a lease, or 0');

/** The id of a lease. */
export const leaseId = v.message(v.pipe(anyLeaseId, v.notValue(0)), 'the id of a lease');

const granted = v.pipe(
  having<LeaseGranted>('a lease', { id: 'number', ttlMillis: 'number' }),
  v.transform(({ id }) => id),
  count,
);

/** The schema of the lease that a key is attached to: a granted lease, or its id. */
export const lease = v.union([granted, anyLeaseId], 'a lease or its number');

/** The schema of a put's `lease`: a lease, its id, or 'keep', which is parsed as null. */
const leaseOrKept = v.union(
  [
    lease,
    v.pipe(
      v.literal('keep'),
      v.transform(() => null),
    ),
  ],
  "a lease or its number, or 'keep'",
);

const claimWanted = 'a lock, a leadership, or the key and the token of one';

/** The schema of a write's `fence`: a lock, a leadership, or a key with its fencing token. */
export const claim = v.pipe(
  having<Fence>(claimWanted, { token: 'number' }),
  v.transform((given) => fenceOf(take(key, given.key, 'key'), given.token)),
);

const znodeClaim = v.pipe(
  having<ZnodeFence>('a znode and its czxid', { znode: 'string', token: 'number' }),
  v.transform(({ znode, token }) => ({
    ...fenceOf(take(key, znode, 'znode'), token),
    isZnode: true,
  })),
);

function fenceOf(fencingKey: Uint8Array, token: number): Writable<v1.Fence> {
  return { key: fencingKey, token: take(count, token, 'token') };
}

/** A time to live, milliseconds. */
export const ttl = wholeFrom(1, leaseTtlMillisMax);

/** A delay, milliseconds. A time in the past means now, because a delay is often the difference of
 * two times. */
export const delay = v.pipe(
  wholeFrom(-counterMax, leaseTtlMillisMax),
  v.transform((millis) => Math.max(0, millis)),
);

/** The schema of the optional key of a stream's record, which names the entity it belongs to. */
export const recordKey = line(1, recordKeyBytesMax);

const lastOfKey = objectOf<{ readonly lastOfKey: number }>()({ lastOfKey: whole });

/** Options of an append. */
export const appendOpOptions = {
  stream: v.optional(streamName, 'log'),
  key: v.exactOptional(recordKey),
  delayMillis: v.optional(delay, 0),
  expectSeq: v.exactOptional(
    v.union([count, lastOfKey], 'a whole number from 1 on, or { lastOfKey }'),
  ),
  fence: v.exactOptional(
    v.union(
      [count, znodeClaim, claim],
      `a number from 1 on, ${claimWanted}, or a znode and its czxid`,
    ),
  ),
  view: v.exactOptional(count),
  streamId: v.exactOptional(count),
};

const appendArguments = optionsOf<AppendOpOptions>()(appendOpOptions);

/** The request that appends records. */
export function appendRequest(
  records: readonly Uint8Array[],
  { expectSeq, fence, ...options }: ReturnType<typeof appendArguments>,
): Writable<v1.AppendRequest> {
  if (typeof expectSeq === 'object' && options.key === undefined) {
    throw wrong('cannot have lastOfKey without the option key', 'expectSeq');
  }
  return {
    ...options,
    records,
    ...(typeof expectSeq === 'object' ? { expectLastOfKey: expectSeq.lastOfKey } : { expectSeq }),
    ...(typeof fence === 'object' ? { fence } : { fencingToken: fence }),
  };
}

/** Options of a put. */
export const putOpOptions = {
  lease: v.exactOptional(leaseOrKept, 0),
  ttlMillis: v.exactOptional(ttl),
  prevKv: v.optional(flag, false),
};

/** Options of a deletion. */
export const deleteOpOptions = { prevKv: v.optional(flag, false) };

/** Options of a range read. */
export const rangeOpOptions = {
  revision: v.optional(count, 0),
  limit: v.optional(count, 0),
  sortBy: v.optional(oneOf(['key', 'version', 'create', 'mod', 'value']), 'key'),
  descending: v.optional(flag, false),
  keysOnly: v.optional(flag, false),
  countOnly: v.optional(flag, false),
  minModRevision: v.optional(whole, 0),
  maxModRevision: v.optional(count, 0),
  minCreateRevision: v.optional(whole, 0),
  maxCreateRevision: v.optional(count, 0),
};

/** The request that writes a key. */
export function putRequest(
  written: Uint8Array,
  value: Uint8Array | null,
  options: {
    readonly lease: LeaseId | null;
    readonly ttlMillis: number | undefined;
    readonly prevKv?: boolean;
    readonly sequential?: boolean;
  },
): Writable<v1.PutRequest> {
  const { lease: id, ttlMillis, prevKv, sequential } = options;
  if (ttlMillis !== undefined && id !== 0) {
    throw wrong('cannot be given together with lease', 'ttlMillis');
  }
  return {
    key: written,
    value: value ?? undefined,
    lease: String(id ?? 0),
    ttlMillis,
    prevKv,
    keepValue: value === null,
    keepLease: id === null,
    sequential,
  };
}

type ActionOf<Name extends string> = Extract<KeyAction, { readonly [Key in Name]: unknown }>;

const put = objectOf<ActionOf<'put'>>()({
  put: key,
  value: v.nullable(ownBytes),
  sequential: v.optional(flag, false),
  ...putOpOptions,
});
const addition = objectOf<ActionOf<'add'>>()({
  add: key,
  amount,
  ttlMillis: v.exactOptional(ttl),
});
const append = objectOf<ActionOf<'append'>>()({ append: ownBytes, ...appendOpOptions });
const deletion = objectOf<ActionOf<'delete'>>()({ delete: deletedKeys, ...deleteOpOptions });
const range = objectOf<ActionOf<'range'>>()({ range: keys, ...rangeOpOptions });
const nested = objectOf<ActionOf<'txn'>>()({ txn: v.lazy(() => transaction) });

/**
 * The schema of one kind of operation in a transaction.
 * @param opOf converts the checked fields to the operation of the API
 */
function operation<In, Read>(fields: v.GenericSchema<In, Read>, opOf: (read: Read) => Op['op']) {
  return v.pipe(
    fields,
    v.transform((read): Op => ({ op: opOf(read) })),
  );
}

/** The schema of each kind of operation in a transaction, by the field that identifies the kind. */
const operations: Readonly<Record<string, v.GenericSchema<KeyAction, Op>>> = {
  put: operation(put, (read) => ({ $case: 'put', value: putRequest(read.put, read.value, read) })),
  delete: operation(deletion, (read) => ({
    $case: 'delete',
    value: { ...read.delete, prevKv: read.prevKv },
  })),
  range: operation(range, (read) => ({ $case: 'get', value: { ...read, ...read.range } })),
  add: operation(addition, (read) => ({ $case: 'add', value: { ...read, key: read.add } })),
  append: operation(append, (read) => ({
    $case: 'append',
    value: appendRequest([read.append], read),
  })),
  txn: operation(nested, (read) => ({ $case: 'txn', value: read.txn })),
};

/** Whether a transaction can change nothing, whichever branch is chosen. */
export function isReadOnly({ success = [], failure = [] }: Writable<v1.TxnRequest>): boolean {
  const reads = ({ op }: Op) =>
    op?.$case === 'get' || (op?.$case === 'txn' && isReadOnly(op.value));
  return success.every(reads) && failure.every(reads);
}

const kinds = Object.keys(operations);
const noOperation = v.never(`an object with ${kinds.join(', ')}`);

const action = v.lazy((given) => {
  return operations[kinds.find((name) => name in Object(given)) ?? ''] ?? noOperation;
});

/** The schema of the operations in one branch of a transaction. */
export const actions = listOf(action);

const relations = new Map([
  ['not', '!='],
  ['above', '>'],
  ['below', '<'],
]);

/** The schema of a transaction's condition on a number or a value. Yields [relation, operand]. */
function comparison<In, Out>(operand: v.GenericSchema<In, Out>, wants: string) {
  const equal = v.transform((read: Out) => ['=', read] as const);
  const named = v.transform((given: Record<string, unknown>) => {
    const [name = '', ...others] = Object.keys(given);
    const relation = others.length === 0 ? relations.get(name) : undefined;
    return relation && ([relation, take(operand, given[name], name)] as const);
  });
  return v.union(
    [
      v.pipe(operand, equal),
      v.nonOptional(v.pipe(having<Record<string, unknown>>('an object', {}), named)),
    ],
    `${wants}, or { not }, { above } or { below } one`,
  ) as v.GenericSchema<ValueCondition<In>, readonly [string, Out]>;
}

const numberCondition = v.exactOptional(comparison(whole, 'a whole number from 0 on'));

const condition = objectOf<KeyCondition>()({
  keys,
  value: v.exactOptional(comparison(ownBytes, 'text or a Uint8Array')),
  version: numberCondition,
  createRevision: numberCondition,
  modRevision: numberCondition,
  lease: v.exactOptional(comparison(leaseIdOrNone, 'the id of a lease, or 0')),
});

const targets = ['version', 'createRevision', 'modRevision', 'lease', 'value'] as const;

function comparesOf(read: v.InferOutput<typeof condition>): readonly Writable<v1.Compare>[] {
  // An object spread and `flatMap` would take longer than checking the condition.
  const { key, prefix, end } = read.keys;
  const found: Writable<v1.Compare>[] = [];
  for (const $case of targets) {
    const wanted = read[$case];
    if (wanted === undefined) continue;
    const target = { $case, value: $case === 'lease' ? String(wanted[1]) : wanted[1] };
    found.push({ key, prefix, end, relation: wanted[0], target } as v1.Compare);
  }
  if (found.length === 0) throw wrong('has no condition beside its keys');
  return found;
}

const branches = objectOf<Transaction>()({
  if: v.exactOptional(listOf(v.pipe(condition, v.transform(comparesOf))), []),
  do: v.optional(actions, []),
  else: v.optional(actions, []),
});

/** The nesting depth of the transaction that is being parsed. */
let depth = 0;

/** The schema of a transaction. Yields the request of the API. */
export const transaction: v.GenericSchema<Transaction, Writable<v1.TxnRequest>> = v.pipe(
  v.any(),
  v.transform(readTransaction),
);

function readTransaction(given: unknown): Writable<v1.TxnRequest> {
  if (depth > nestedMax) throw invalidInput('transactions are nested too deep');
  depth += 1;
  try {
    const read = take(branches, given, '');
    return { compares: read.if.flat(), success: read.do, failure: read.else };
  } finally {
    depth -= 1;
  }
}
