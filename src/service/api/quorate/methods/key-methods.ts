/**
 * The methods that read and write keys.
 */

import { compareBytes } from '../../../../core/base/byte-order.ts';
import { QuorateError } from '../../../../core/base/errors.ts';
import { type Decoded, type Writable, withEncoded } from '../../../../core/wire/protobuf.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import type { AddResult, DeleteRangeResult, PutResult, TxnResult } from '../../../model/data.ts';
import { keyAnswerBytesMax, keysAnsweredMax } from '../../../model/limits.ts';
import type { KeysRead } from '../../../serving/api.ts';
import { toRead } from '../../../state/commands/auth-commands.ts';
import {
  conditional,
  fenced,
  fenceLost,
  keyAfter,
  needOf,
  resultOf,
} from '../../../state/commands/built-commands.ts';
import type { Reply } from '../../../state/commands/commands.ts';
import {
  encodedAs,
  isReadOnly,
  type KeyFields,
  type RangeOp,
  sequentialKey,
} from '../../../state/commands/key-commands.ts';
import { type Backend, replyOf } from '../../common/api.ts';
import { whileOpen } from '../../grpc/methods.ts';
import {
  badRequest,
  claimOf,
  consistencyOf,
  expect,
  failure,
  idempotent,
  type Methods,
  manyRows,
  orFail,
  otherWrite,
  replyWith,
  writing,
} from '../calls.ts';
import { keyValueOf, type Operations, rangeOf, txnResponse } from './operations.ts';

/** The default size of a response with several keys, bytes. gRPC's clients accept 4 MiB by
 * default. */
const pageBytesDefault = 1024 * 1024;

/** The numbers of the fields of `KeyValue`, and of `GetResponse.keys`, in quorate.proto. */
export const keyFields: KeyFields = {
  list: 1,
  key: 1,
  value: 2,
  createRevision: 3,
  modRevision: 4,
  version: 5,
  lease: 6,
};

/** The handlers of the methods that read and write keys, by method name. */
export function keyMethods(backend: Backend, operations: Operations) {
  return {
    get: {
      rule: (request) => [toRead(rangeOf(request))],
      reads: ({ prefix, end }) => !prefix && end === null,
      handle: (request, call) => {
        const answer = orFail(call, ({ revision: currentRevision, result }: KeysRead) => {
          const { keys, encoded, more, count } = replyOf(result, 'range');
          const revision = request.revision || currentRevision;
          const response = { keys: keys.map(keyValueOf), more, count, revision, currentRevision };
          call.reply(withEncoded(response, encoded?.parts));
        });
        const op = encodedAs(keyFields, pageOf(operations.get(request), request));
        backend.replica.readKeys(op, consistencyOf(request), answer, whileOpen(call));
      },
    },

    put: writing({
      command: (request) => {
        const op = conditional(operations.put(request), request.expectModRevision);
        const call = request.sequential ? 'putSequential' : 'put';
        return idempotent(fenced(op, claimOf(request.fence)), request, call, request.key);
      },
      response: (reply, request) => {
        const { createRevision, version, prevKv } = written<PutResult>(reply, 'put');
        const { revision, index, term } = reply as Reply & { readonly revision: number };
        const key = request.sequential ? sequentialKey(request.key, revision) : undefined;
        const previous = prevKv && keyValueOf(prevKv);
        return { revision, createRevision, version, prevKv: previous, index, term, key };
      },
    }),

    add: writing({
      command: (request) => {
        const op = fenced(operations.add(request), claimOf(request.fence));
        return idempotent(op, request, 'add', request.key);
      },
      response: (reply) => written<AddResult>(reply, 'added'),
    }),

    delete: writing({
      command: (request) => {
        const op = operations.delete(request);
        if (op.end !== null && request.expectModRevision !== null) {
          throw badRequest('an expected mod revision is for a single key: use a transaction');
        }
        return fenced(conditional(op, request.expectModRevision), claimOf(request.fence));
      },
      response: (reply) => {
        const { count, prevKvs } = written<DeleteRangeResult>(reply, 'deleted');
        return { ...reply, count, prevKvs: prevKvs.map(keyValueOf) };
      },
    }),

    txn: txnMethod(backend, operations),

    compact: writing({
      command: ({ revision }) => ({ op: 'compactKeys', revision }),
      response: (reply) => expect(reply, 'compacted'),
    }),

    skipRevisions: writing({
      command: ({ revision }) => ({ op: 'skipRevisions', revision }),
      response: (reply) => expect(reply, 'compacted'),
    }),
  } satisfies Partial<Methods>;
}

/** The handler of Txn. A transaction that changes nothing is served as a read, without a log
 * entry. */
function txnMethod({ replica }: Backend, operations: Operations): Methods['txn'] {
  const opOf = (request: Decoded<v1.TxnRequest>) =>
    fenced(operations.txn(request), claimOf(request.fence));
  const asWrite: Methods['txn'] = writing({
    command: (request) => idempotent(opOf(request), request, 'txn', ''),
    response: (reply, request) => {
      const result = expect(reply, 'txn');
      return { ...withoutFence(result, request), revision: result.revision, index: result.index };
    },
  });
  return {
    ...asWrite,
    rule: (request) => needOf(opOf(request)),
    reads: manyRows,
    handle: (request, call) => {
      const op = opOf(request);
      if (!isReadOnly(op)) return asWrite.handle(request, call);
      const answer = orFail(call, ({ result, revision }: KeysRead) => {
        replyWith(call, () => ({ ...withoutFence(replyOf(result, 'txn'), request), revision }));
      });
      replica.readKeys(op, consistencyOf(request), answer, whileOpen(call));
    },
  };
}

/** The response to the transaction of a client. With a fence, that transaction is nested in an
 * outer transaction that checks the fence.
 * @throws GrpcFailure if the fence did not hold */
function withoutFence(result: TxnResult, { fence }: v1.TxnRequest): Writable<v1.TxnResponse> {
  if (fence === null) return txnResponse(result);
  if (!result.succeeded) throw failure(fenceLost().info);
  const [inner] = result.results;
  if (inner?.kind !== 'txn') throw otherWrite();
  return txnResponse(inner);
}

/** Extracts the result of a put, add or delete from the state machine's reply.
 * @throws GrpcFailure if a condition or a fence did not hold */
function written<Result extends PutResult | AddResult | DeleteRangeResult>(
  reply: Reply,
  kind: Result['kind'],
): Result {
  const result = resultOf<Result>(reply, kind);
  if (result === null) throw otherWrite();
  if (result instanceof QuorateError) throw failure(result.info);
  return result;
}

/** Limits a read of a range to the page that the request asks for.
 * @throws GrpcFailure if `after` is invalid */
function pageOf(op: RangeOp, { after, bytesMax, singlePage, noCount }: v1.GetRequest): RangeOp {
  if (op.end === null && after.length === 0) return op;
  const isNext = after.length > 0 && op.revision > 0;
  const pageBytes = Math.min(bytesMax || pageBytesDefault, keyAnswerBytesMax);
  const local = { keysMax: keysAnsweredMax, bytesMax: pageBytes, changes: 0, needsHold: true };
  return {
    ...(after.length === 0 ? op : rangeAfter(op, after)),
    ...((isNext || !singlePage) && { page: isNext ? 'next' : 'first' }),
    ...((pageBytes < keyAnswerBytesMax || noCount) && { local: { ...local, noCount } }),
  };
}

/** Narrows a read of a range to the keys that follow `after` in the order of the read.
 * @throws GrpcFailure if `after` is outside the range, or the keys are not sorted by key */
function rangeAfter(op: RangeOp, after: Uint8Array): RangeOp {
  const { end } = op;
  const isBelowEnd = end !== null && (end.length === 0 || compareBytes(after, end) < 0);
  if (!isBelowEnd || compareBytes(after, op.key) < 0) {
    throw badRequest('after must begin with the prefix, or lie between key and end');
  }
  if (op.sortBy !== 'key') throw badRequest('only keys that are sorted by key have further pages');
  if (op.descending) return { ...op, end: after };
  const key = keyAfter(after);
  return key === null ? { ...op, key: after, end: after } : { ...op, key };
}
