/**
 * Translates requests and responses of etcd's KV service to operations of the store, and back.
 */

import { assert } from '../../../core/base/assert.ts';
import { compareBytes } from '../../../core/base/byte-order.ts';
import { counterMax } from '../../../core/base/limits.ts';
import { type Writable, withEncoded } from '../../../core/wire/protobuf.ts';
import type {
  Compare,
  DeleteRangeResponse as Deleted,
  DeleteRangeRequest,
  KeyValue,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RequestOp,
  ResponseHeader,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from '../../../proto/generated/etcdserverpb/kv.ts';
import type {
  DeleteRangeResult,
  KeyRange,
  KeyResult,
  PutResult,
  RangeResult,
  SortTarget,
  KeyValue as StoredKey,
  TxnResult,
} from '../../../service/model/data.ts';
import { leaseIdOf64 } from '../../../service/model/lease-id.ts';
import { GrpcFailure } from '../../../service/proto/grpc/grpc-status.ts';
import type {
  Compare as CompareOp,
  DeleteRangeOp,
  KeyFields,
  KeyOp,
  PutOp,
  RangeOp,
  TxnOp,
} from '../../../service/state/commands/key-commands.ts';
import { etcdErrors } from './etcd-errors.ts';

/** The range end that means "up to the last key" in Quorate's store. etcd's requests use one zero
 * byte instead. */
const toLastKey = new Uint8Array(0);

/** Translates `key` and `range_end` of an etcd request into a range of the store.
 * @throws GrpcFailure if the key is empty */
export function keyRange(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  if (key.length === 0) throw new GrpcFailure(etcdErrors.emptyKey);
  if (rangeEnd.length === 0) return { key, end: null };
  if (rangeEnd.length === 1 && rangeEnd[0] === 0) return { key, end: toLastKey };
  // An end that is not above the first key is replaced by that key, which gives an empty range.
  return { key, end: compareBytes(rangeEnd, key) > 0 ? rangeEnd : key };
}

const sortTargets: readonly SortTarget[] = ['key', 'version', 'create', 'mod', 'value'];

/** Translates a Range request into an operation of the store.
 * @throws GrpcFailure if the key is empty, or a sort option is invalid */
export function rangeOp(request: RangeRequest): RangeOp {
  const range = keyRange(request.key, request.range_end);
  const sortBy = sortTargets[request.sort_target];
  if (sortBy === undefined || request.sort_order < 0 || request.sort_order > 2) {
    throw new GrpcFailure(etcdErrors.invalidSortOption);
  }
  return {
    op: 'range',
    ...range,
    revision: counter(request.revision),
    limit: counter(request.limit),
    sortBy,
    descending: request.sort_order === 2,
    keysOnly: request.keys_only,
    countOnly: request.count_only,
    minModRevision: counter(request.min_mod_revision),
    maxModRevision: upperBound(request.max_mod_revision),
    minCreateRevision: counter(request.min_create_revision),
    maxCreateRevision: upperBound(request.max_create_revision),
  };
}

/** Clamps a revision or a limit to the range that the store accepts. Clients may send any 64-bit
 * number. */
export function counter(number: bigint): number {
  return Math.min(Math.max(0, Number(number)), counterMax);
}

/** Translates the maximum revision of a filter. A bound below 0 must exclude all keys, so it
 * becomes 1: no key has revision 1. */
function upperBound(revision: bigint): number {
  return revision < 0 ? 1 : counter(revision);
}

/** Translates a Put request into an operation of the store.
 * @throws GrpcFailure if the key is empty, or an ignored value or lease is given */
export function putOp(request: PutRequest): PutOp {
  const { key } = keyRange(request.key, toLastKey);
  if (request.ignore_value && request.value.length > 0) {
    throw new GrpcFailure(etcdErrors.valueProvided);
  }
  if (request.ignore_lease && request.lease !== 0n) throw new GrpcFailure(etcdErrors.leaseProvided);
  return {
    op: 'put',
    key,
    value: request.ignore_value ? null : request.value,
    lease: request.ignore_lease ? null : leaseIdOf64(request.lease),
    prevKv: request.prev_kv,
  };
}

/** Translates a DeleteRange request into an operation of the store.
 * @throws GrpcFailure if the key is empty */
export function deleteRangeOp(request: DeleteRangeRequest): DeleteRangeOp {
  const range = keyRange(request.key, request.range_end);
  return { op: 'deleteRange', ...range, prevKv: request.prev_kv };
}

/** Translates a Txn request into an operation of the store.
 * @param opsMax the maximum length of each list in the request (`EtcdOptions.txnOpsMax`)
 * @throws GrpcFailure if a list is too long, or an operation is invalid */
export function txnOp({ compare, success, failure }: TxnRequest, opsMax: number): TxnOp {
  const left = opsMax - Math.max(compare.length, success.length, failure.length);
  if (left < 0) throw new GrpcFailure(etcdErrors.tooManyOps);
  return {
    op: 'txn',
    compares: compare.map(compareOp),
    success: success.map((op) => keyOp(op, left)),
    failure: failure.map((op) => keyOp(op, left)),
  };
}

/** The bytes that etcd needs for an operation besides its keys and values, roughly. */
const opBytes = 12;

/** Estimates the size that an operation would have in etcd's log, bytes. */
export function requestBytes(op: KeyOp): number {
  if (op.op === 'put') return opBytes + op.key.length + (op.value?.length ?? 0);
  if (op.op === 'range' || op.op === 'deleteRange') return rangeBytes(op);
  assert(op.op === 'txn', 'etcd has no other operations');
  let bytes = opBytes;
  for (const compare of op.compares) {
    bytes +=
      rangeBytes(compare) + (compare.target.of === 'value' ? compare.target.value.length : 0);
  }
  for (const inner of op.success) bytes += requestBytes(inner);
  for (const inner of op.failure) bytes += requestBytes(inner);
  return bytes;
}

function rangeBytes({ key, end }: KeyRange): number {
  return opBytes + key.length + (end?.length ?? 0);
}

function keyOp(op: RequestOp, opsMax: number): KeyOp {
  if (op.request_range !== undefined) return rangeOp(op.request_range);
  if (op.request_put !== undefined) return putOp(op.request_put);
  if (op.request_delete_range !== undefined) return deleteRangeOp(op.request_delete_range);
  if (op.request_txn !== undefined) return txnOp(op.request_txn, opsMax);
  throw new GrpcFailure(etcdErrors.keyNotFound);
}

const relations = ['=', '>', '<', '!='] as const;

function compareOp(compare: Compare): CompareOp {
  const range = keyRange(compare.key, compare.range_end);
  const relation = relations[compare.result] ?? '=';
  if (compare.target === 3) {
    return { ...range, relation, target: { of: 'value', value: compare.value ?? toLastKey } };
  }
  if (compare.target === 4) {
    return {
      ...range,
      relation,
      target: { of: 'lease', number: leaseIdOf64(compare.lease ?? 0n) },
    };
  }
  const [of, number] = numberCompared(compare);
  if (number >= 0 && number < counterMax) {
    return { ...range, relation, target: { of, number } };
  }
  // The number is outside the range of the store's versions and revisions, so the comparison is
  // always true or always false. A comparison with `counterMax` has the same result.
  const holds = relation === '!=' || relation === (number < 0 ? '>' : '<');
  return { ...range, relation: holds ? '!=' : '=', target: { of, number: counterMax } };
}

function numberCompared(compare: Compare): readonly ['version' | 'create' | 'mod', number] {
  switch (compare.target) {
    case 1:
      return ['create', Number(compare.create_revision ?? 0)];
    case 2:
      return ['mod', Number(compare.mod_revision ?? 0)];
    default:
      return ['version', Number(compare.version ?? 0)];
  }
}

/** Converts a stored key to etcd's message `KeyValue`. */
export function keyValue(stored: StoredKey): Writable<KeyValue> {
  return {
    key: stored.key,
    create_revision: stored.createRevision,
    mod_revision: stored.modRevision,
    version: stored.version,
    value: stored.value,
    lease: stored.lease,
  };
}

/** The numbers of the same fields, and of `RangeResponse.kvs`, in kv.proto. */
export const keyFields: KeyFields = {
  list: 2,
  key: 1,
  createRevision: 2,
  modRevision: 3,
  version: 4,
  value: 5,
  lease: 6,
};

type Header = Writable<ResponseHeader>;

/** Builds etcd's response to Range from the store's result. */
export function rangeResponse(header: Header, result: RangeResult): Writable<RangeResponse> {
  const { keys, encoded, more, count } = result;
  return withEncoded({ header, kvs: keys.map(keyValue), more, count }, encoded?.parts);
}

/** Builds a response to Range that has only the keys of the store's result. */
export function keysResponse({ keys, encoded }: RangeResult): Writable<RangeResponse> {
  return withEncoded({ kvs: keys.map(keyValue) }, encoded?.parts);
}

/** Builds etcd's response to Put from the store's result. */
export function putResponse(header: Header, { prevKv }: PutResult): Writable<PutResponse> {
  return prevKv === null ? { header } : { header, prev_kv: keyValue(prevKv) };
}

/** Builds etcd's response to DeleteRange from the store's result. */
export function deleteResponse(header: Header, result: DeleteRangeResult): Writable<Deleted> {
  return { header, deleted: result.count, prev_kvs: result.prevKvs.map(keyValue) };
}

/**
 * Builds etcd's response to Txn. The response of each operation has a header with only a revision:
 * the old revision until an operation has changed a key, then the new revision.
 * @param revision the store's revision after the transaction
 */
export function txnResponse(header: Header, result: TxnResult, revision: number) {
  let current = hasChanged(result) ? revision - 1 : revision;
  const responseOf = (one: KeyResult): Writable<ResponseOp> => {
    if (one.kind === 'txn') return { response_txn: responsesOf({}, one) };
    if (hasChanged(one)) current = revision;
    const own = { revision: current };
    if (one.kind === 'put') return { response_put: putResponse(own, one) };
    if (one.kind === 'range') return { response_range: rangeResponse(own, one) };
    assert(one.kind === 'deleted', 'etcd has no other operations');
    return { response_delete_range: deleteResponse(own, one) };
  };
  const responsesOf = (own: Header, { succeeded, results }: TxnResult): Writable<TxnResponse> => {
    return { header: own, succeeded, responses: results.map(responseOf) };
  };
  return responsesOf(header, result);
}

function hasChanged(result: KeyResult): boolean {
  if (result.kind === 'put') return true;
  if (result.kind === 'deleted') return result.count > 0;
  return result.kind === 'txn' && result.results.some(hasChanged);
}
