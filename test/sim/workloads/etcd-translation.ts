/**
 * Translates operations of the model to requests of etcd, and etcd's responses back. It is the
 * inverse of src/addons/etcd/front/key-requests.ts, and shares no code with it.
 */

import type { MessageType, Writable } from '../../../src/core/wire/protobuf.ts';
import * as kvProto from '../../../src/proto/generated/etcdserverpb/kv.ts';
import * as leaseProto from '../../../src/proto/generated/etcdserverpb/lease.ts';
import * as lockProto from '../../../src/proto/generated/v3lockpb/lock.ts';
import type {
  KeyRange,
  KeyResult,
  KeyValue,
  RangeResult,
  TxnResult,
} from '../../../src/service/model/data.ts';
import { leaseIdOf64 } from '../../../src/service/model/lease-id.ts';
import type {
  Compare,
  DeleteRangeOp,
  KeyOp,
  PutOp,
  RangeOp,
  TxnOp,
} from '../../../src/service/state/commands/key-commands.ts';
import { demand } from '../checkers/violation.ts';
import type { Rpc } from './grpc-channel.ts';

function rpc<Q, R>(path: string, request: MessageType<Q>, response: MessageType<R>): Rpc<Q, R> {
  return { path: `/${path.includes('.') ? '' : 'etcdserverpb.'}${path}`, request, response };
}

/** The methods that simulated clients call. */
export const rpcs = {
  range: rpc('KV/Range', kvProto.RangeRequest, kvProto.RangeResponse),
  put: rpc('KV/Put', kvProto.PutRequest, kvProto.PutResponse),
  deleteRange: rpc('KV/DeleteRange', kvProto.DeleteRangeRequest, kvProto.DeleteRangeResponse),
  txn: rpc('KV/Txn', kvProto.TxnRequest, kvProto.TxnResponse),
  compact: rpc('KV/Compact', kvProto.CompactionRequest, kvProto.HeaderOnly),
  watch: rpc('Watch/Watch', kvProto.WatchRequest, kvProto.WatchResponse),
  grant: rpc('Lease/LeaseGrant', leaseProto.LeaseGrantRequest, leaseProto.LeaseGrantResponse),
  revoke: rpc('Lease/LeaseRevoke', leaseProto.LeaseRequest, kvProto.HeaderOnly),
  keepAlive: rpc(
    'Lease/LeaseKeepAlive',
    leaseProto.LeaseRequest,
    leaseProto.LeaseKeepAliveResponse,
  ),
  lock: rpc('v3lockpb.Lock/Lock', lockProto.LockRequest, lockProto.LockResponse),
  unlock: rpc('v3lockpb.Lock/Unlock', lockProto.UnlockRequest, kvProto.HeaderOnly),
};

type Request<Name extends keyof typeof rpcs> = Writable<
  ReturnType<(typeof rpcs)[Name]['request']['decode']>
>;
type Response<Name extends keyof typeof rpcs> = ReturnType<
  (typeof rpcs)[Name]['response']['decode']
>;

/** The result of one operation of a transaction. One field is set. */
export interface ResponseOp {
  readonly response_range?: Response<'range'> | undefined;
  readonly response_put?: Response<'put'> | undefined;
  readonly response_delete_range?: Response<'deleteRange'> | undefined;
  readonly response_txn?: TxnResponse | undefined;
}

/** The result of a transaction. */
export interface TxnResponse {
  readonly succeeded: boolean;
  readonly responses: readonly object[];
}

/** The fields `key` and `range_end` of a request. */
export function rangeWords({ key, end }: KeyRange): { key: Uint8Array; range_end: Uint8Array } {
  const range_end = end === null ? new Uint8Array(0) : end.length === 0 ? Uint8Array.of(0) : end;
  return { key, range_end };
}

/** The request for a range. */
export function rangeRequest(op: RangeOp): Request<'range'> {
  return {
    ...rangeWords(op),
    limit: op.limit,
    revision: op.revision,
    sort_order: op.descending ? 2 : 1,
    sort_target: ['key', 'version', 'create', 'mod', 'value'].indexOf(
      op.sortBy,
    ) as kvProto.RangeRequest_SortTarget,
    keys_only: op.keysOnly,
    count_only: op.countOnly,
    min_mod_revision: op.minModRevision,
    max_mod_revision: op.maxModRevision,
    min_create_revision: op.minCreateRevision,
    max_create_revision: op.maxCreateRevision,
  };
}

/** The request for a put. */
export function putRequest({ key, value, lease, prevKv }: PutOp): Request<'put'> {
  return {
    key,
    prev_kv: prevKv,
    ...(value === null ? { ignore_value: true } : { value }),
    ...(lease === null ? { ignore_lease: true } : { lease }),
  };
}

/** The request for a deletion. */
export function deleteRequest(op: DeleteRangeOp): Request<'deleteRange'> {
  return { ...rangeWords(op), prev_kv: op.prevKv };
}

/** The request for a transaction. */
export function txnRequest({ compares, success, failure }: TxnOp): Request<'txn'> {
  const compare = compares.map(compareWords);
  return { compare, success: success.map(requestOp), failure: failure.map(requestOp) };
}

function requestOp(op: KeyOp): object {
  if (op.op === 'range') return { request_range: rangeRequest(op) };
  if (op.op === 'put') return { request_put: putRequest(op) };
  if (op.op === 'deleteRange') return { request_delete_range: deleteRequest(op) };
  return { request_txn: txnRequest(op as TxnOp) };
}

function compareWords(compare: Compare): object {
  const target = ['version', 'create', 'mod', 'value', 'lease'].indexOf(compare.target.of);
  const field = ['version', 'create_revision', 'mod_revision', 'value', 'lease'][target] as string;
  return {
    ...rangeWords(compare),
    result: ['=', '>', '<', '!='].indexOf(compare.relation),
    target,
    [field]: compare.target.of === 'value' ? compare.target.value : compare.target.number,
  };
}

/** A key of a response. */
export function pairOf(kv: kvProto.KeyValue): KeyValue {
  const { key, value, version } = kv;
  const revisions = { createRevision: kv.create_revision, modRevision: kv.mod_revision };
  return { key, value, ...revisions, version, lease: leaseIdOf64(kv.lease) };
}

/** The result of a range. */
export function rangeResult({ kvs, more, count }: Response<'range'>): Omit<RangeResult, 'kind'> {
  return { keys: kvs.map(pairOf), more, count };
}

/** The result of a transaction. etcd does not report the version of a put, so that is 0. */
export function txnResult(op: TxnOp, response: TxnResponse): TxnResult {
  const { succeeded, responses } = response;
  const ops = succeeded ? op.success : op.failure;
  demand(responses.length === ops.length, () => `${responses.length} results of ${ops.length}`);
  const results = ops.map((each, at) => resultOf(each, responses[at] as ResponseOp));
  return { kind: 'txn', succeeded, results };
}

function resultOf(op: KeyOp, response: ResponseOp): KeyResult {
  const { response_range: range, response_put: put, response_delete_range: deleted } = response;
  if (range !== undefined) return { kind: 'range', ...rangeResult(range) };
  if (deleted !== undefined) {
    return { kind: 'deleted', count: deleted.deleted, prevKvs: deleted.prev_kvs.map(pairOf) };
  }
  if (put === undefined) return txnResult(op as TxnOp, response.response_txn as TxnResponse);
  const prevKv = put.prev_kv === undefined ? null : pairOf(put.prev_kv);
  return { kind: 'put', createRevision: 0, version: 0, prevKv };
}
