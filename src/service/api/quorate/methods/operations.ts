/**
 * Translates requests to operations of the state machine, and their results to responses. A request
 * means the same alone and in a transaction.
 */

import { unreachable } from '../../../../core/base/assert.ts';
import type { Decoded, Writable } from '../../../../core/wire/protobuf.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import type { KeyRange, KeyResult, KeyValue, TxnResult } from '../../../model/data.ts';
import { leaseIdOf64 } from '../../../model/lease-id.ts';
import { prefixEnd } from '../../../state/commands/built-commands.ts';
import type {
  AddOp,
  AppendOp,
  Compare,
  DeleteRangeOp,
  KeyOp,
  PutOp,
  RangeOp,
  TxnOp,
} from '../../../state/commands/key-commands.ts';
import { badRequest, claimOf, failure, oneOf } from '../calls.ts';

/** The name of the stream for requests that name no stream. */
export const defaultStream = 'log';

const sortTargets = ['key', 'version', 'create', 'mod', 'value'] as const;
const relations = ['=', '!=', '<', '>'] as const;

/** The range of keys that a request means by `key`, `prefix` and `end`.
 * @throws GrpcFailure if these fields are invalid */
export function rangeOf(request: Pick<Decoded<v1.Compare>, 'key' | 'prefix' | 'end'>): KeyRange {
  const { key, prefix, end } = request;
  if (prefix && end !== null) throw badRequest('set prefix or end, not both');
  if (prefix) return { key, end: prefixEnd(key) };
  if (key.length === 0 && end === null) throw badRequest('give a key, or set prefix for all keys');
  return { key, end };
}

/** Converts requests to operations of the state machine. Each method throws GrpcFailure for an
 * invalid request. */
export class Operations {
  readonly #recordBytesMax: number;

  /** @param recordBytesMax the largest record or value, bytes */
  constructor(recordBytesMax: number) {
    this.#recordBytesMax = recordBytesMax;
  }

  get(request: Decoded<v1.GetRequest>): RangeOp {
    const { key, end } = rangeOf(request);
    return {
      op: 'range',
      key,
      end,
      revision: request.revision,
      limit: request.limit,
      sortBy: oneOf('sort_by', request.sortBy || 'key', sortTargets),
      descending: request.descending,
      keysOnly: request.keysOnly,
      countOnly: request.countOnly,
      minModRevision: request.minModRevision,
      maxModRevision: request.maxModRevision,
      minCreateRevision: request.minCreateRevision,
      maxCreateRevision: request.maxCreateRevision,
    };
  }

  put(request: Decoded<v1.PutRequest>): PutOp {
    const { key, ttlMillis, prevKv, sequential } = request;
    const value = request.keepValue ? null : this.#limited('value', request.value);
    const lease = request.keepLease ? null : leaseIdOf64(request.lease);
    const op = { op: 'put', key, value, lease, prevKv } as const;
    if (ttlMillis === 0 && !sequential) return op;
    return { ...op, ...(ttlMillis > 0 && { ttlMillis }), ...(sequential && { sequential }) };
  }

  add({ key, amount, ttlMillis }: v1.AddRequest): AddOp {
    return { op: 'add', key, amount, ...(ttlMillis > 0 && { ttlMillis }) };
  }

  delete(request: Decoded<v1.DeleteRequest>): DeleteRangeOp {
    // An empty key is rejected even as a prefix. Otherwise an unset variable in a script would
    // delete all keys.
    const isEmpty = request.key.length === 0 && request.end === null;
    if (isEmpty) throw badRequest('give the key or prefix to delete');
    return { op: 'deleteRange', ...rangeOf(request), prevKv: request.prevKv };
  }

  append(request: Decoded<v1.AppendRequest>): AppendOp {
    const { records, key, delayMillis, expectLastOfKey, streamId } = request;
    for (const record of records) this.#limited('record', record);
    const op: AppendOp = {
      op: 'append',
      stream: request.stream || defaultStream,
      records,
      ...(key !== '' && { key }),
      ...(delayMillis > 0 && { delayMillis }),
    };
    const { expectSeq, fencingToken, view } = request;
    const claim = claimOf(request.fence, true);
    const isPlain = expectSeq + fencingToken + view + streamId === 0;
    if (isPlain && claim === undefined && expectLastOfKey === null) return op;
    const conditions = {
      expectSeq: expectSeq || null,
      fence: fencingToken || null,
      view: view || null,
      ...(claim !== undefined && { claim }),
      ...(expectLastOfKey !== null && { lastOfKey: expectLastOfKey }),
      ...(streamId > 0 && { existedAt: streamId }),
    };
    return { ...op, conditions };
  }

  txn({ compares, success, failure }: Decoded<v1.TxnRequest>): TxnOp {
    return {
      op: 'txn',
      compares: compares.map(compareOf),
      success: success.map((op) => this.#inner(op)),
      failure: failure.map((op) => this.#inner(op)),
    };
  }

  #inner({ op }: Decoded<v1.Op>): KeyOp {
    if (op === null) throw badRequest('an operation of the transaction is empty');
    // These fields are not supported inside a transaction. Ignoring them would write without the
    // protection that the client has asked for.
    const { fence, idempotencyKey, expectModRevision } = op.value as Partial<v1.PutRequest>;
    if ((fence && op.$case !== 'append') || idempotencyKey || expectModRevision != null) {
      const todo = 'give them to the transaction, or use compares';
      throw badRequest(`an operation has no fence, idempotency key or expected revision: ${todo}`);
    }
    if (op.$case === 'get' && op.value.after.length > 0) {
      throw badRequest('an operation has no further pages: give key and end');
    }
    if (op.$case !== 'acknowledge') return this[op.$case](op.value as never);
    const { stream, group, lease, seqs } = op.value;
    if (seqs.length !== 1) throw badRequest('an operation acknowledges exactly one record');
    return { op: 'acknowledge', stream, group, lease: consumerOf(lease), seq: seqs[0] as number };
  }

  #limited(what: 'record' | 'value', bytes: Uint8Array): Uint8Array {
    const most = this.#recordBytesMax;
    if (bytes.length <= most) return bytes;
    const message = `a ${what} of ${bytes.length} bytes; this server takes at most ${most}`;
    throw failure({ code: 'TOO_LARGE', message, expected: most });
  }
}

const comparedNumbers = {
  version: 'version',
  createRevision: 'create',
  modRevision: 'mod',
} as const;

function compareOf(compare: Decoded<v1.Compare>): Compare {
  const { target } = compare;
  if (target === null) throw badRequest('a comparison needs a version, revision, value or lease');
  // Here and for the result of a put, an object spread would take longer than all the rest.
  const { key, end } = rangeOf(compare);
  const relation = oneOf('relation', compare.relation || '=', relations);
  return { key, end, relation, target: targetOf(target) };
}

function targetOf({ $case, value }: NonNullable<v1.Compare['target']>): Compare['target'] {
  if ($case === 'value') return { of: 'value', value };
  if ($case === 'lease') return { of: 'lease', number: leaseIdOf64(value) };
  return { of: comparedNumbers[$case], number: value };
}

/** Converts a stored key with its value to the message of the API. */
export function keyValueOf(stored: KeyValue): v1.KeyValue {
  const { key, value, createRevision, modRevision, version, lease } = stored;
  return { key, value, createRevision, modRevision, version, lease: String(lease) };
}

/** Converts the result of a transaction to its response, without the revision. */
export function txnResponse({ succeeded, results }: TxnResult): Writable<v1.TxnResponse> {
  return { succeeded, results: results.map((result) => ({ result: opResult(result) })) };
}

function opResult(result: KeyResult): Writable<v1.OpResult['result']> {
  switch (result.kind) {
    case 'range':
      return { $case: 'get', value: { ...result, keys: result.keys.map(keyValueOf) } };
    case 'put': {
      const { createRevision, version, prevKv } = result;
      const value = { createRevision, version, prevKv: prevKv && keyValueOf(prevKv) };
      return { $case: 'put', value };
    }
    case 'added':
      return { $case: 'add', value: result };
    case 'deleted':
      return { $case: 'delete', value: { ...result, prevKvs: result.prevKvs.map(keyValueOf) } };
    case 'appended':
      return { $case: 'append', value: result };
    case 'acknowledged':
      return { $case: 'acknowledge', value: {} };
    case 'txn':
      return { $case: 'txn', value: txnResponse(result) };
    default:
      return unreachable(result);
  }
}

/** The id of a consumer's lease as a number.
 * @throws GrpcFailure for a negative or very large id, which only a client can have chosen */
export function consumerOf(lease: string): number {
  const id = leaseIdOf64(lease);
  if (typeof id === 'number' && id >= 0) return id;
  throw badRequest('a consumer needs a lease whose id the cluster has chosen');
}
