/**
 * Turns the arguments of key calls and appends into requests of the API. Each option is
 * here once, with its kind. Callers may be plain JavaScript, or a line of JSON: an unknown option
 * is rejected, not ignored.
 */

import * as v from 'valibot';
import {
  converted,
  either,
  flag,
  having,
  type Kind,
  kind,
  listOf,
  objectOf,
  oneOf,
  optional,
  optionsOf,
  orNull,
  propertiesOf,
  required,
  stated,
  take,
  wholeFrom,
  wrong,
} from '../../base/arguments.js';
import { QuorateError } from '../../base/errors.js';
import { type LeaseId, leaseIdOf } from '../../base/lease-id.js';
import { counterMax, leaseTtlMillisMax, recordKeyBytesMax } from '../../base/limits.js';
import type * as v1 from '../../generated/quorate/v1/quorate.js';
import type { Writable } from '../../grpc/protobuf.js';
import { key, line, ownBytes, prefix, streamName } from '../support/bytes.js';
import type { AppendOpOptions, Data, Fence, LeaseGranted, ZnodeFence } from '../types/calls.js';
import type {
  KeyAction,
  KeyCondition,
  Keys,
  Transaction,
  ValueCondition,
} from '../types/key-shapes.js';

/** No server can read transactions nested deeper. */
const nestedMax = 47;

/** An operation of a transaction. */
export type Op = Writable<v1.Op>;

/** Keys, as the requests select them. */
export type KeyRange = Pick<Writable<v1.GetRequest>, 'key' | 'prefix' | 'end'>;

/** A number that may be 0, and one that may not. */
const whole = wholeFrom(0);
const count = wholeFrom(1);

/** A range as callers write it: by a prefix, or from a key on. */
interface RangeOfKeys {
  readonly prefix?: Data;
  readonly from?: Data;
  readonly to?: Data;
}

const rangeOfKeys = objectOf<RangeOfKeys>()({
  prefix: stated(prefix),
  from: stated(prefix),
  to: stated(key),
});

/** The keys that a call selects. */
export const keys: Kind<Keys, KeyRange> = kind(
  'a key, { prefix } or { from, to }',
  v.union([converted(key, (one) => ({ key: one })), v.nonOptional(converted(rangeOfKeys, keysIn))]),
);

/** @returns undefined: it is neither a prefix alone nor a range */
function keysIn({ prefix: begin, from, to }: v.InferOutput<typeof rangeOfKeys>) {
  if (begin === undefined) return from && keysFrom(from, to);
  return from === undefined && to === undefined ? keysWith(begin) : undefined;
}

/** The keys with a prefix. */
export function keysWith(begin: Uint8Array): KeyRange {
  // A server does not delete by an empty prefix.
  return begin.length === 0 ? keysFrom(begin, undefined) : { key: begin, prefix: true };
}

/** The keys from one on. @param to undefined: up to the last key */
export function keysFrom(from: Uint8Array, to: Uint8Array | undefined): KeyRange {
  return { key: from, end: to ?? new Uint8Array(0) };
}

const anyWhole = wholeFrom(-counterMax);

/** The id of a lease, or 0. */
export const leaseIdOrNone: Kind<LeaseId> = kind(
  'the id of a lease, or 0',
  v.union([anyWhole, v.nonOptional(v.pipe(v.bigint(), v.transform(leaseIdOf)))]),
);

/** The id of a lease. */
export const leaseId: Kind<LeaseId> = kind(
  'the id of a lease',
  v.pipe(leaseIdOrNone, v.notValue(0)),
);

const granted = v.pipe(
  propertiesOf({
    id: v.custom<number>((id) => v.is(count, id)),
    ttlMillis: v.nonOptional(v.any()),
  }),
  v.transform(({ id }) => id),
);

/** The lease that a key is attached to. */
export const lease: Kind<LeaseGranted | LeaseId, LeaseId> = kind(
  'a lease or its number',
  v.lazy((given) => (typeof given === 'object' ? granted : leaseIdOrNone)),
);

/** The same, or the lease that the key already has: null. */
const leaseOrKept: Kind<LeaseGranted | LeaseId | 'keep', LeaseId | null> = kind(
  `${lease.wants}, or 'keep'`,
  v.union([lease, converted(oneOf(['keep']), () => null)]),
);

/** The lock, leadership or key that fences a write. */
export const claim: Kind<Fence, Writable<v1.Fence>> = kind(
  'a lock, a leadership, or the key and the token of one',
  propertiesOf({ key, token: count }),
);

const znodeClaim = v.pipe(
  propertiesOf({ znode: v.string(), token: count }),
  v.transform(({ znode, token }): Writable<v1.Fence> => {
    return { key: take(key, znode, 'znode'), token, isZnode: true };
  }),
);

/** What fences an append: the same, or a znode. */
const appendClaim: Kind<Fence | ZnodeFence, Writable<v1.Fence>> = kind(
  `${claim.wants}, or a znode and its czxid`,
  v.union([znodeClaim, claim]),
);

/** A time to live, milliseconds. */
export const ttl = wholeFrom(1, leaseTtlMillisMax);

/** What an addition adds. */
export const amount: Kind<number> = kind('a whole number', anyWhole);

/** The key of a record. */
export const recordKey = line(1, recordKeyBytesMax);

/** Options of an append. */
export const appendOpOptions = {
  stream: optional(streamName, 'log'),
  key: stated(recordKey),
  delayMillis: optional(wholeFrom(0, leaseTtlMillisMax), 0),
  expectSeq: stated(
    either(count, objectOf<{ readonly lastOfKey: number }>()({ lastOfKey: required(whole) })),
  ),
  fence: stated(either(count, appendClaim)),
  view: stated(count),
  streamId: stated(count),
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
  lease: stated(leaseOrKept, 0),
  ttlMillis: stated(ttl),
  prevKv: optional(flag, false),
};

/** Options of a deletion. */
export const deleteOpOptions = { prevKv: optional(flag, false) };

/** Options of a range read. */
export const rangeOpOptions = {
  revision: optional(count, 0),
  limit: optional(count, 0),
  sortBy: optional(oneOf(['key', 'version', 'create', 'mod', 'value']), 'key'),
  descending: optional(flag, false),
  keysOnly: optional(flag, false),
  countOnly: optional(flag, false),
  minModRevision: optional(whole, 0),
  maxModRevision: optional(count, 0),
  minCreateRevision: optional(whole, 0),
  maxCreateRevision: optional(count, 0),
};

/** The request that writes a key. */
export function putRequest(
  written: Uint8Array,
  value: Uint8Array | null,
  options: {
    readonly lease: LeaseId | null;
    readonly ttlMillis: number | undefined;
    readonly prevKv?: boolean;
  },
): Writable<v1.PutRequest> {
  const { lease: id, ttlMillis, prevKv } = options;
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
  };
}

type ActionOf<Name extends string> = Extract<KeyAction, { readonly [Key in Name]: unknown }>;

const put = objectOf<ActionOf<'put'>>()({
  put: required(key),
  value: required(orNull(ownBytes)),
  sequential: optional(flag, false),
  ...putOpOptions,
});
const addition = objectOf<ActionOf<'add'>>()({
  add: required(key),
  amount: required(amount),
  ttlMillis: stated(ttl),
});
const append = objectOf<ActionOf<'append'>>()({ append: required(ownBytes), ...appendOpOptions });
const deletion = objectOf<ActionOf<'delete'>>()({ delete: required(keys), ...deleteOpOptions });
const range = objectOf<ActionOf<'range'>>()({ range: required(keys), ...rangeOpOptions });
const nested = objectOf<ActionOf<'txn'>>()({
  txn: required(
    kind<Transaction, Writable<v1.TxnRequest>>(
      'a transaction',
      v.lazy(() => transaction),
    ),
  ),
});

/** Each kind of operation, by the field that identifies it. */
const operations: Readonly<Record<string, v.GenericSchema<unknown, Op>>> = {
  put: converted(put, (read): Op => {
    const value = { ...putRequest(read.put, read.value, read), sequential: read.sequential };
    return { op: { $case: 'put', value } };
  }),
  delete: converted(deletion, (read): Op => {
    return { op: { $case: 'delete', value: { ...read.delete, prevKv: read.prevKv } } };
  }),
  range: converted(
    range,
    (read): Op => ({ op: { $case: 'get', value: { ...read, ...read.range } } }),
  ),
  add: converted(
    addition,
    (read): Op => ({ op: { $case: 'add', value: { ...read, key: read.add } } }),
  ),
  append: converted(append, (read): Op => {
    return { op: { $case: 'append', value: appendRequest([read.append], read) } };
  }),
  txn: converted(nested, (read): Op => ({ op: { $case: 'txn', value: read.txn } })),
};

/** Whether a transaction can change nothing, whichever branch is chosen. */
export function isReadOnly({ success = [], failure = [] }: Writable<v1.TxnRequest>): boolean {
  const reads = ({ op }: Op) =>
    op?.$case === 'get' || (op?.$case === 'txn' && isReadOnly(op.value));
  return success.every(reads) && failure.every(reads);
}

const action: Kind<KeyAction, Op> = kind(
  `an object with ${Object.keys(operations).join(', ')}`,
  v.lazy((given) => {
    const found = Object.entries(operations).find(([name]) => name in Object(given));
    return found?.[1] ?? v.never();
  }),
);

/** The operations of one branch. */
export const actions = listOf(action);

/** A condition on a number or a value. */
function request<In, Out>(
  operand: Kind<In, Out>,
): Kind<ValueCondition<In>, readonly [string, Out]> {
  const than = (relation: string) => converted(operand, (read) => [relation, read] as const);
  const relations = new Map([
    ['not', than('!=')],
    ['above', than('>')],
    ['below', than('<')],
  ]);
  const named = v.transform((given: Record<string, unknown>) => {
    const [name = '', ...others] = Object.keys(given);
    const relation = others.length === 0 ? relations.get(name) : undefined;
    return relation && take(relation, given[name], name);
  });
  return kind(
    `${operand.wants}, or { not }, { above } or { below } one`,
    v.union([
      than('='),
      v.nonOptional(v.pipe(having<Record<string, unknown>>('an object', {}), named)),
    ]),
  );
}

const condition = objectOf<KeyCondition>()({
  keys: required(keys),
  value: stated(request(ownBytes)),
  version: stated(request(whole)),
  createRevision: stated(request(whole)),
  modRevision: stated(request(whole)),
  lease: stated(request(leaseIdOrNone)),
});

const targets = ['version', 'createRevision', 'modRevision', 'lease', 'value'] as const;

const compares = converted(condition, (read): readonly Writable<v1.Compare>[] => {
  const found = targets.flatMap(($case) => {
    const [relation, operand] = read[$case] ?? [];
    const target = { $case, value: $case === 'lease' ? String(operand) : operand };
    return relation === undefined ? [] : [{ ...read.keys, relation, target } as v1.Compare];
  });
  if (found.length === 0) throw wrong('has no condition beside its keys');
  return found;
});

const branches = objectOf<Transaction>()({
  if: stated(listOf(compares), []),
  do: optional(actions, []),
  else: optional(actions, []),
});

/** How deep the transaction being read is nested. */
let depth = 0;

/** A transaction. */
export const transaction: Kind<Transaction, Writable<v1.TxnRequest>> = kind(
  branches.wants,
  v.pipe(v.unknown(), v.transform(readTransaction)),
);

function readTransaction(given: unknown): Writable<v1.TxnRequest> {
  if (depth > nestedMax) throw new QuorateError('BAD_REQUEST', 'transactions are nested too deep');
  depth += 1;
  try {
    const read = take(branches, given, '');
    return { compares: read.if.flat(), success: read.do, failure: read.else };
  } finally {
    depth -= 1;
  }
}
