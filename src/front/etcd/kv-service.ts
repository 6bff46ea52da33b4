/**
 * etcd's KV service.
 */

import { assert } from '../../base/assert.js';
import { GrpcFailure } from '../../grpc/grpc-status.js';
import { type Service, unary } from '../../grpc/methods.js';
import {
  isReadOnly,
  type KeyOp,
  type KeyResult,
  type TxnResult,
} from '../../machine/commands/key-commands.js';
import type { KeysRead } from '../../replica/api.js';
import { replyOf } from '../grpc/api.js';
import { type EtcdContext, orFail } from './etcd-context.js';
import { etcdErrors } from './etcd-errors.js';
import {
  CompactionRequest,
  DeleteRangeRequest,
  DeleteRangeResponse,
  HeaderOnly,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from './etcd-messages.js';
import {
  counter,
  deleteRangeOp,
  deleteRangeResponse,
  putOp,
  putResponse,
  rangeOp,
  rangeResponse,
  txnOp,
  txnResponse,
} from './key-requests.js';
import { LongRanges } from './long-ranges.js';

/** The methods by their names. */
export function kvService(context: EtcdContext): Service {
  const { replica, local } = context;
  const longRanges = new LongRanges(context);
  return {
    Range: unary(RangeRequest, RangeResponse, (request, call) => {
      const op = rangeOp(request);
      const consistency = request.serializable && local.isCurrent ? 'stale' : 'linearizable';
      const answer = orFail(call, ({ revision, result }: KeysRead) => {
        assert(result.kind === 'range', 'a range has a result of its kind');
        const header = context.header(revision);
        if (!isCutShort(op, result)) call.reply({ header, ...rangeResponse(result) });
        else if (op.sortBy !== 'key') call.fail(etcdErrors.tooManyKeys);
        else {
          const fixed = { ...op, revision: op.revision || revision };
          longRanges.answer(fixed, call, { header, count: result.count });
        }
      });
      replica.readKeys(op, consistency, answer);
    }),

    Put: unary(PutRequest, PutResponse, (request, call) => {
      context.execute(putOp(request), call, (reply) => {
        const result = replyOf(reply, 'put');
        call.reply({ header: context.header(result.revision), ...putResponse(result) });
      });
    }),

    DeleteRange: unary(DeleteRangeRequest, DeleteRangeResponse, (request, call) => {
      context.execute(deleteRangeOp(request), call, (reply) => {
        const result = replyOf(reply, 'deleted');
        call.reply({ header: context.header(result.revision), ...deleteRangeResponse(result) });
      });
    }),

    Txn: unary(TxnRequest, TxnResponse, (request, call) => {
      const op = txnOp(request);
      const answer = (result: TxnResult, revision: number): void => {
        call.reply({ header: context.header(revision), ...txnResponse(op, result, revision) });
      };
      if (!isReadOnly(op)) {
        context.execute(op, call, (reply) => {
          const result = replyOf(reply, 'txn');
          answer(result, result.revision);
        });
        return;
      }
      const read = orFail(call, ({ revision, result }: KeysRead) => {
        assert(result.kind === 'txn', 'a transaction has a result of its kind');
        if (isCutShort(op, result)) call.fail(etcdErrors.tooManyKeys);
        else answer(result, revision);
      });
      replica.readKeys(op, 'linearizable', read);
    }),

    Compact: unary(CompactionRequest, HeaderOnly, ({ revision }, call) => {
      if (revision < 1) throw new GrpcFailure(etcdErrors.compacted);
      context.execute({ op: 'compactKeys', revision: counter(revision) }, call, () => {
        call.reply({ header: context.header() });
      });
    }),
  };
}

/** Whether a range has fewer keys than the client asked for, because they do not fit one read. etcd
 * never does that, so clients would not notice it. */
function isCutShort(op: KeyOp, result: KeyResult): boolean {
  if (op.op === 'range' && result.kind === 'range') {
    return result.more && result.keys.length !== (op.limit || -1);
  }
  if (op.op !== 'txn' || result.kind !== 'txn') return false;
  const ops = result.succeeded ? op.success : op.failure;
  return result.results.some((inner, at) => isCutShort(ops[at] as KeyOp, inner));
}
