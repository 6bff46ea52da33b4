/**
 * etcd's KV service: Range, RangeStream, Put, DeleteRange, Txn and Compact.
 */

import { encode } from '../../../core/wire/protobuf.ts';
import {
  type KVDefinition,
  RangeResponse,
  type TxnRequest,
} from '../../../proto/generated/etcdserverpb/kv.ts';
import type { Handlers } from '../../../service/api/auth/guarded-calls.ts';
import { replyOf } from '../../../service/api/common/api.ts';
import { whileOpen } from '../../../service/api/grpc/methods.ts';
import type { TxnResult } from '../../../service/model/data.ts';
import { GrpcFailure } from '../../../service/proto/grpc/grpc-status.ts';
import type { KeysRead } from '../../../service/serving/api.ts';
import { action, toWrite } from '../../../service/state/commands/auth-commands.ts';
import { needOf } from '../../../service/state/commands/built-commands.ts';
import {
  encodedAs,
  isReadOnly,
  type KeyOp,
  type RangeOp,
} from '../../../service/state/commands/key-commands.ts';
import { type EtcdContext, orFail } from './etcd-context.ts';
import { etcdErrors } from './etcd-errors.ts';
import {
  counter,
  deleteRangeOp,
  deleteResponse,
  keyFields,
  keysResponse,
  putOp,
  putResponse,
  rangeOp,
  rangeResponse,
  requestBytes,
  txnOp,
  txnResponse,
} from './key-requests.ts';
import type { LongRanges } from './long-ranges.ts';
import { isCutShort, WholeRanges } from './whole-ranges.ts';

type KV = Handlers<KVDefinition>;

/** Creates the handlers of etcd's KV service, by method name. */
export function kvService(context: EtcdContext, longRanges: LongRanges): KV {
  const { replica } = context;
  const wholeRanges = new WholeRanges(context);
  return {
    range: {
      rule: (request) => needOf(rangeOp(request)),
      handle: (request, call) => {
        const op = encodedAs(keyFields, rangeOp(request));
        const answer = orFail(call, ({ revision, result: read }: KeysRead) => {
          const result = replyOf(read, 'range');
          const header = context.header(revision);
          if (!isCutShort(op, result)) call.reply(rangeResponse(header, result));
          else if (op.sortBy !== 'key') {
            wholeRanges.complete(op, { result, revision }, call, (whole) => {
              call.reply(rangeResponse(header, whole));
            });
          } else {
            const { count } = result;
            longRanges.answer(pinned(op, revision), call, {
              summary: (more) => ({ header, count, more }),
              part: (page) => encode(RangeResponse, keysResponse(page)),
            });
          }
        });
        replica.readKeys(op, consistencyOf(request.serializable, context), answer, whileOpen(call));
      },
    },

    rangeStream: rangeStreamMethod(context, longRanges),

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

    txn: txnMethod(context, wholeRanges),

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

function rangeStreamMethod(context: EtcdContext, longRanges: LongRanges): KV['rangeStream'] {
  return {
    rule: (request) => needOf(rangeOp(request)),
    handle: (request, call) => {
      const op = encodedAs(keyFields, rangeOp(request));
      if (op.sortBy !== 'key' || op.descending) return call.fail(etcdErrors.sortedStream);
      if (op.minModRevision || op.maxModRevision || op.minCreateRevision || op.maxCreateRevision) {
        return call.fail(etcdErrors.filteredStream);
      }
      // The first read only counts the keys, and so takes no memory. The keys are read later, page
      // by page, when there is room for them.
      const counted = orFail(call, ({ revision, result }: KeysRead) => {
        const summary = { header: context.header(revision), count: replyOf(result, 'range').count };
        longRanges.stream(pinned(op, revision), call, summary);
      });
      const consistency = consistencyOf(request.serializable, context);
      context.replica.readKeys({ ...op, countOnly: true }, consistency, counted, whileOpen(call));
    },
  };
}

function txnMethod(context: EtcdContext, wholeRanges: WholeRanges): KV['txn'] {
  return {
    rule: (request) => needOf(txnOp(request, Number.POSITIVE_INFINITY)),
    handle: (request, call) => {
      const op = txnOp(request, context.options.txnOpsMax);
      const answer = (result: TxnResult, revision: number): void =>
        call.reply(txnResponse(context.header(revision), result, revision));
      if (!isReadOnly(op)) return wholeRanges.write(limited(op, context), call, answer);
      const read = orFail(call, ({ revision, result }: KeysRead) => {
        wholeRanges.complete(op, { result: replyOf(result, 'txn'), revision }, call, answer);
      });
      const consistency = consistencyOf(isSerializable(request), context);
      context.replica.readKeys(op, consistency, read, whileOpen(call));
    },
  };
}

function consistencyOf(serializable: boolean, { local }: EtcdContext): 'stale' | 'linearizable' {
  return serializable && local.isCurrent ? 'stale' : 'linearizable';
}

/** Fixes the revision of a range, so that all its pages show the same state.
 * @param revision the store's revision at the first read; used unless the range names a revision */
function pinned(op: RangeOp, revision: number): RangeOp {
  return { ...op, revision: op.revision || revision };
}

/** Checks the size of a write, and returns the write unchanged.
 * @throws GrpcFailure if the request is too large */
function limited<Op extends KeyOp>(op: Op, { options }: EtcdContext): Op {
  if (requestBytes(op) <= options.requestBytesMax) return op;
  throw new GrpcFailure(etcdErrors.tooLarge);
}

/** Whether a transaction may be read from this server's possibly stale state: all its operations
 * are ranges with the flag `serializable`. */
function isSerializable({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].every((op) => op.request_range?.serializable === true);
}
