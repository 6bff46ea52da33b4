/**
 * etcd's KV service.
 */

import { replyOf } from '../../api/base/api.js';
import type { Handlers } from '../../api/base/guarded-calls.js';
import type { TxnResult } from '../../base/data.js';
import {
  type KVDefinition,
  RangeResponse,
  type TxnRequest,
} from '../../generated/etcdserverpb/kv.js';
import { GrpcFailure } from '../../grpc/grpc-status.js';
import { encode } from '../../grpc/protobuf.js';
import { action, toWrite } from '../../machine/commands/auth-commands.js';
import { needOf } from '../../machine/commands/built-commands.js';
import { isReadOnly, type KeyOp } from '../../machine/commands/key-commands.js';
import type { KeysRead } from '../../replica/api.js';
import { type EtcdContext, orFail } from './etcd-context.js';
import { etcdErrors } from './etcd-errors.js';
import {
  counter,
  deleteRangeOp,
  deleteResponse,
  keyValue,
  putOp,
  putResponse,
  rangeOp,
  rangeResponse,
  requestBytes,
  txnOp,
  txnResponse,
} from './key-requests.js';
import type { LongRanges } from './long-ranges.js';
import { isCutShort, withWholeRanges } from './whole-ranges.js';

/** The methods by their names. */
export function kvService(context: EtcdContext, longRanges: LongRanges): Handlers<KVDefinition> {
  const { replica, local } = context;
  return {
    range: {
      rule: (request) => needOf(rangeOp(request)),
      handle: (request, call) => {
        const op = rangeOp(request);
        const consistency = request.serializable && local.isCurrent ? 'stale' : 'linearizable';
        const answer = orFail(call, ({ revision, result: read }: KeysRead) => {
          const result = replyOf(read, 'range');
          const header = context.header(revision);
          if (!isCutShort(op, result)) call.reply(rangeResponse(header, result));
          else if (op.sortBy !== 'key') {
            withWholeRanges(context, { op, result, revision }, (whole) => {
              if (isCutShort(op, whole)) call.fail(etcdErrors.tooManyKeys);
              else call.reply(rangeResponse(header, whole));
            });
          } else {
            const fixed = { ...op, revision: op.revision || revision };
            const { count } = result;
            longRanges.answer(fixed, call, {
              summary: (more) => ({ header, count, more }),
              part: (keys) => encode(RangeResponse, { kvs: keys.map(keyValue) }),
            });
          }
        });
        replica.readKeys(op, consistency, answer);
      },
    },

    put: {
      rule: (request) => needOf(putOp(request)),
      handle: (request, call) => {
        context.execute(limited(putOp(request), context), call, (reply) => {
          const result = replyOf(reply, 'put');
          call.reply(putResponse(context.header(result.revision), result));
        });
      },
    },

    deleteRange: {
      rule: (request) => needOf(deleteRangeOp(request)),
      handle: (request, call) => {
        context.execute(limited(deleteRangeOp(request), context), call, (reply) => {
          const result = replyOf(reply, 'deleted');
          call.reply(deleteResponse(context.header(result.revision), result));
        });
      },
    },

    txn: txnMethod(context),

    compact: {
      rule: () => [toWrite(action('storage'))],
      handle: ({ revision }, call) => {
        if (revision < 1) {
          const isFirst = revision === 0n && context.state.keyChanges.compactedRevision === 0;
          return isFirst
            ? call.reply({ header: context.header() })
            : call.fail(etcdErrors.compacted);
        }
        context.execute({ op: 'compactKeys', revision: counter(revision) }, call, () => {
          call.reply({ header: context.header() });
        });
      },
    },
  };
}

function txnMethod(context: EtcdContext): Handlers<KVDefinition>['txn'] {
  const { replica, local } = context;
  return {
    rule: (request) => needOf(txnOp(request, Number.POSITIVE_INFINITY)),
    handle: (request, call) => {
      const op = txnOp(request, context.options.txnOpsMax);
      const writes = !isReadOnly(op);
      const answer = (result: TxnResult, revision: number): void => {
        withWholeRanges(context, { op, result, revision }, (whole) => {
          // After a write, an error would suggest that nothing was done.
          if (!writes && isCutShort(op, whole)) return call.fail(etcdErrors.tooManyKeys);
          call.reply(txnResponse(context.header(revision), whole, revision));
        });
      };
      if (writes) {
        context.execute(limited(op, context), call, (reply) => {
          const result = replyOf(reply, 'txn');
          answer(result, result.revision);
        });
        return;
      }
      const read = orFail(call, ({ revision, result }: KeysRead) => {
        answer(replyOf(result, 'txn'), revision);
      });
      const isLocal = isSerializable(request) && local.isCurrent;
      replica.readKeys(op, isLocal ? 'stale' : 'linearizable', read);
    },
  };
}

/** Returns a write. @throws GrpcFailure if its request is too large */
function limited<Op extends KeyOp>(op: Op, { options }: EtcdContext): Op {
  if (requestBytes(op) <= options.requestBytesMax) return op;
  throw new GrpcFailure(etcdErrors.tooLarge);
}

/** Whether a transaction may read what this server has, as each of its ranges may. */
function isSerializable({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].every((op) => op.request_range?.serializable === true);
}
