/**
 * Turns the arguments of key calls and appends into operations of the state machine. Each option is
 * here once, with its kind. Callers may be plain JavaScript, or a line of JSON: an unknown option
 * is refused, not ignored.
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
import { prefixEnd } from '../../machine/commands/built-commands.js';
import type {
  AddOp,
  AppendOp,
  Claim,
  Compare,
  KeyOp,
  KeyRange,
  PutOp,
  RangeOp,
  TxnOp,
} from '../../machine/commands/key-commands.js';
import type { WatchRequest } from '../../wire/client/client-messages.js';
import { key, line, ownBytes, prefix, streamName } from '../support/bytes.js';
import type { AppendOpOptions, Data, Fence, LeaseGranted, ZnodeFence } from '../types/calls.js';
import type {
  KeyAction,
  KeyCondition,
  Keys,
  RangeOpOptions,
  Transaction,
  ValueCondition,
} from '../types/key-shapes.js';

/** No server can read transactions nested deeper. */
const nestedMax = 128;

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
  v.union([
    converted(key, (one) => ({ key: one, end: null })),
    v.nonOptional(converted(rangeOfKeys, keysIn)),
  ]),
);

/** @returns undefined: it is neither a prefix alone nor a range */
function keysIn({ prefix: begin, from, to }: v.InferOutput<typeof rangeOfKeys>) {
  if (begin === undefined) return from && keysFrom(from, to);
  return from === undefined && to === undefined ? keysWith(begin) : undefined;
}

function keysWith(begin: Uint8Array): KeyRange {
  return { key: begin, end: prefixEnd(begin) };
}

/** @param to undefined: up to the last key */
function keysFrom(from: Uint8Array, to: Uint8Array | undefined): KeyRange {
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

/** The same, or the lease that the key already has: null for the state machine. */
const leaseOrKept: Kind<LeaseGranted | LeaseId | 'keep', LeaseId | null> = kind(
  `${lease.wants}, or 'keep'`,
  v.union([lease, converted(oneOf(['keep']), () => null)]),
);

/** The lock, leadership or key that fences a write. */
export const claim: Kind<Fence, Claim> = kind(
  'a lock, a leadership, or the key and the token of one',
  v.pipe(
    propertiesOf({ key, token: count }),
    v.transform((held) => ({ key: held.key, createRevision: held.token })),
  ),
);

const znodeClaim = v.pipe(
  propertiesOf({ znode: v.string(), token: count }),
  v.transform(({ znode, token }): Claim => {
    return { key: take(key, znode, 'znode'), createRevision: token, isZnode: true };
  }),
);

/** What fences an append: the same, or a znode. */
const appendClaim: Kind<Fence | ZnodeFence, Claim> = kind(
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

const appendWords = optionsOf<AppendOpOptions>()(appendOpOptions);

/** The operation that appends records. */
export function appendOp(
  records: readonly Uint8Array[],
  {
    stream,
    key: named,
    delayMillis,
    expectSeq,
    fence,
    view,
    streamId,
  }: ReturnType<typeof appendWords>,
): AppendOp {
  const op: AppendOp = {
    op: 'append',
    stream,
    records,
    ...(named !== undefined && { key: named }),
    ...(delayMillis > 0 && { delayMillis }),
  };
  if ((expectSeq ?? fence ?? view ?? streamId) === undefined) return op;
  if (typeof expectSeq === 'object' && named === undefined) {
    throw wrong('cannot have lastOfKey without the option key', 'expectSeq');
  }
  const conditions = {
    ...(typeof expectSeq === 'object'
      ? { ...expectSeq, expectSeq: null }
      : { expectSeq: expectSeq ?? null }),
    ...(typeof fence === 'object' ? { fence: null, claim: fence } : { fence: fence ?? null }),
    view: view ?? null,
    ...(streamId !== undefined && { existedAt: streamId }),
  };
  return { ...op, conditions };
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

/** The default options of a range read. */
export const anyRange = optionsOf<RangeOpOptions>()(rangeOpOptions)(undefined);

/** The operation that writes a key. */
export function putOp(
  written: Uint8Array,
  value: Uint8Array | null,
  words: Pick<PutOp, 'lease' | 'prevKv'> & { readonly ttlMillis: number | undefined },
): PutOp {
  const { ttlMillis, prevKv } = words;
  const op = { op: 'put', key: written, value, lease: words.lease, prevKv } as const;
  if (ttlMillis === undefined) return op;
  if (words.lease !== 0) throw wrong('cannot be given together with lease', 'ttlMillis');
  return { ...op, ttlMillis };
}

/** The operation that adds to a number. */
export function addOp(written: Uint8Array, added: number, ttlMillis: number | undefined): AddOp {
  return { op: 'add', key: written, amount: added, ...(ttlMillis !== undefined && { ttlMillis }) };
}

/** The operation that reads keys. */
export function rangeOp(range: KeyRange, words: Omit<RangeOp, 'op' | keyof KeyRange>): RangeOp {
  return {
    op: 'range',
    ...range,
    revision: words.revision,
    limit: words.limit,
    sortBy: words.sortBy,
    descending: words.descending,
    keysOnly: words.keysOnly,
    countOnly: words.countOnly,
    minModRevision: words.minModRevision,
    maxModRevision: words.maxModRevision,
    minCreateRevision: words.minCreateRevision,
    maxCreateRevision: words.maxCreateRevision,
  };
}

/** The checked options of a watch. */
interface WatchWords extends Pick<WatchRequest, 'revision' | 'only' | 'previous'> {
  readonly key: Uint8Array | undefined;
  readonly prefix: Uint8Array | undefined;
  readonly from: Uint8Array | undefined;
  readonly to: Uint8Array | undefined;
  readonly initial: boolean;
}

/** The request of a watch; `revision` 0: from now on. */
export function watchRequest(words: WatchWords): Omit<WatchRequest, 'credit'> {
  const { key: one, prefix: begin, from, to, revision, only, previous } = words;
  const ways = [one, begin, from ?? to].filter((way) => way !== undefined);
  if (ways.length !== 1) throw wrong('a watch is of a key, a prefix, or from a key on');
  if (words.initial && (revision !== 0 || only !== null)) {
    throw wrong('cannot be combined with revision or only', 'initial');
  }
  const how = { revision, only, previous };
  if (one !== undefined) return { key: one, end: null, ...how };
  return { ...(begin ? keysWith(begin) : keysFrom(from ?? new Uint8Array(0), to)), ...how };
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
    kind<Transaction, TxnOp>(
      'a transaction',
      v.lazy(() => transaction),
    ),
  ),
});

/** Each kind of operation, by the field that identifies it. */
const operations: Readonly<Record<string, v.GenericSchema<unknown, KeyOp>>> = {
  put: converted(put, (read): KeyOp => {
    const op = putOp(read.put, read.value, read);
    return read.sequential ? { ...op, sequential: true } : op;
  }),
  delete: converted(deletion, (read): KeyOp => {
    return { op: 'deleteRange', ...read.delete, prevKv: read.prevKv };
  }),
  range: converted(range, (read) => rangeOp(read.range, read)),
  add: converted(addition, (read) => addOp(read.add, read.amount, read.ttlMillis)),
  append: converted(append, (read) => appendOp([read.append], read)),
  txn: converted(nested, (read) => read.txn),
};

const action: Kind<KeyAction, KeyOp> = kind(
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
): Kind<ValueCondition<In>, readonly [Compare['relation'], Out]> {
  const than = (relation: Compare['relation']) =>
    converted(operand, (read) => [relation, read] as const);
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

const numbers = [
  ['version', 'version'],
  ['createRevision', 'create'],
  ['modRevision', 'mod'],
] as const;

const compares = converted(condition, (read): readonly Compare[] => {
  const found: Compare[] = [];
  for (const [name, of] of numbers) {
    const [relation, number] = read[name] ?? [];
    if (relation === undefined || number === undefined) continue;
    found.push({ ...read.keys, relation, target: { of, number } });
  }
  if (read.lease !== undefined) {
    const [relation, number] = read.lease;
    found.push({ ...read.keys, relation, target: { of: 'lease', number } });
  }
  if (read.value !== undefined) {
    const [relation, value] = read.value;
    found.push({ ...read.keys, relation, target: { of: 'value', value } });
  }
  if (found.length === 0) throw wrong('has no condition beside its keys');
  return found;
});

const words = objectOf<Transaction>()({
  if: stated(listOf(compares), []),
  do: optional(actions, []),
  else: optional(actions, []),
});

/** How deep the transaction being read is nested. */
let depth = 0;

/** A transaction. */
export const transaction: Kind<Transaction, TxnOp> = kind(
  words.wants,
  v.pipe(v.unknown(), v.transform(readTransaction)),
);

function readTransaction(given: unknown): TxnOp {
  if (depth > nestedMax) throw new QuorateError('BAD_REQUEST', 'transactions are nested too deep');
  depth += 1;
  try {
    const read = take(words, given, '');
    return { op: 'txn', compares: read.if.flat(), success: read.do, failure: read.else };
  } finally {
    depth -= 1;
  }
}
