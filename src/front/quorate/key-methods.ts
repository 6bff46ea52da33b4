/**
 * The methods about keys.
 */

import { assert } from '../../base/assert.js';
import { QuorateError } from '../../base/errors.js';
import { keysAnsweredMax } from '../../base/limits.js';
import { GrpcFailure } from '../../grpc/grpc-status.js';
import { type Call, type Service, serverStreaming, unary } from '../../grpc/methods.js';
import type { ValueOf, Writable } from '../../grpc/protobuf.js';
import {
  conditional,
  fenced,
  keyAfter,
  once,
  prefixEnd,
  resultOf,
  wholeRange,
} from '../../machine/commands/built-commands.js';
import { compareBytes } from '../../machine/commands/byte-order.js';
import type { Reply } from '../../machine/commands/commands.js';
import type {
  DeleteRangeResult,
  KeyRange,
  KeyValue,
  PutResult,
} from '../../machine/commands/key-commands.js';
import type { KeysRead } from '../../replica/api.js';
import type { WriteAnswer } from '../base/gathered-puts.js';
import type { Backend } from '../grpc/api.js';
import { sessionOf } from '../grpc/guarded-calls.js';
import {
  badRequest,
  claimOf,
  grpcError,
  idempotency,
  orFail,
  queuedBytesMax,
  whileServing,
} from './calls.js';
import * as messages from './messages.js';

type WatchResponse = Writable<typeof messages.WatchResponse.fields>;

/** The limits of an answer with more than one key. gRPC's clients accept 4 MiB by default. */
const pageLimits = { keysMax: keysAnsweredMax, bytesMax: 1024 * 1024, changes: 0 };

/** The methods by their names. @param valueBytesMax the largest value */
export function keyMethods(backend: Backend, valueBytesMax: number): Service {
  const { replica } = backend;
  return {
    Get: unary(messages.GetRequest, messages.GetResponse, (request, call) => {
      const { limit, revision, stale } = request;
      const range = wholeRange(rangeAfter(rangeOf(request), request.after));
      const page = request.after.length > 0 && revision > 0 ? 'next' : 'first';
      const op = { ...range, limit, revision, page, local: pageLimits } as const;
      const answer = orFail(call, ({ revision: newest, result }: KeysRead) => {
        assert(result.kind === 'range', 'a range has a result of its kind');
        const { keys, more } = result;
        call.reply({ keys: keys.map(keyValueOf), more, revision: revision || newest });
      });
      replica.readKeys(op, stale ? 'stale' : 'linearizable', answer);
    }),

    Put: unary(messages.PutRequest, messages.PutResponse, (request, call) => {
      const { key, value, lease, ttl_millis: ttlMillis } = request;
      if (value.length > valueBytesMax) {
        const message = `a value has at most ${valueBytesMax} bytes`;
        throw new GrpcFailure(grpcError({ code: 'TOO_LARGE', message }));
      }
      const ttl = ttlMillis > 0 && { ttlMillis };
      const op = { op: 'put', key, value, lease, prevKv: false, ...ttl } as const;
      const write = fenced(conditional(op, request.expect_mod_revision), claimOf(request.fence));
      const answer = written<PutResult>(call, 'put', (revision) => call.reply({ revision }));
      sessionOf(call).execute(
        once(write, idempotency(request.idempotency_key), 'put', key),
        answer,
      );
    }),

    Delete: unary(messages.DeleteRequest, messages.DeleteResponse, (request, call) => {
      const { key, prefix, expect_mod_revision: expected } = request;
      if (key.length === 0) throw badRequest('give the key or prefix to delete');
      if (prefix && expected !== undefined) throw badRequest('expect_mod_revision is for one key');
      const op = { op: 'deleteRange', ...rangeOf(request), prevKv: false } as const;
      const answer = written<DeleteRangeResult>(call, 'deleted', (revision, { count }) => {
        call.reply({ revision, count });
      });
      sessionOf(call).execute(fenced(conditional(op, expected), claimOf(request.fence)), answer);
    }),

    Watch: serverStreaming(messages.WatchRequest, messages.WatchResponse, (request, call) => {
      const range = rangeOf(request);
      if (request.from_revision > 0) return watch(backend, range, request.from_revision, call);
      // A server that is behind must not report changes from before the call.
      const now = { ...wholeRange(range), countOnly: true };
      const begin = orFail(call, ({ revision }: KeysRead) => {
        if (!call.isOver) watch(backend, range, revision + 1, call);
      });
      replica.readKeys(now, 'linearizable', begin);
    }),
  };
}

/** The keys of a request. @throws GrpcFailure */
export function rangeOf({
  key,
  prefix,
}: Pick<ValueOf<typeof messages.GetRequest>, 'key' | 'prefix'>): KeyRange {
  if (key.length === 0 && !prefix) throw badRequest('give a key, or set prefix for all keys');
  return { key, end: prefix ? prefixEnd(key) : null };
}

/** The keys of a range that come after a key. @throws GrpcFailure */
function rangeAfter(range: KeyRange, after: Uint8Array): KeyRange {
  if (after.length === 0) return range;
  const isWithin = compareBytes(after.subarray(0, range.key.length), range.key) === 0;
  if (range.end === null || !isWithin) throw badRequest('after must begin with the prefix');
  const key = keyAfter(after);
  return key === null ? { key: after, end: after } : { key, end: range.end };
}

function keyValueOf(stored: KeyValue): Writable<typeof messages.KeyValue.fields> {
  const { key, value, createRevision, modRevision, version, lease } = stored;
  return { key, value, create_revision: createRevision, mod_revision: modRevision, version, lease };
}

/** Handles the reply of a write. If a condition or a fence did not hold, the call fails. */
function written<Result extends PutResult | DeleteRangeResult>(
  call: Call<object>,
  kind: Result['kind'],
  done: (revision: number, result: Result) => void,
): WriteAnswer {
  return orFail(call, (reply: Reply) => {
    const result = resultOf<Result>(reply, kind);
    if (result instanceof QuorateError) {
      call.fail(grpcError({ code: result.code, message: result.message, ...result.hints }));
    } else if (result !== null && 'revision' in reply) done(reply.revision, result);
    else call.fail(badRequest('another kind of write has used this idempotency key').error);
  });
}

/** Sends the changes from a revision on. */
function watch(
  backend: Backend,
  range: KeyRange,
  revision: number,
  call: Call<WatchResponse>,
): void {
  const watches = backend.replica.watches({
    mayReport: () => call.queuedBytes < queuedBytesMax,
    reported: (_id, { revision, rows, more }) => {
      const changes = rows.map(({ kind, pair }) => {
        return { key: keyValueOf(pair), deleted: kind === 'delete' };
      });
      call.send({ revision, changes, more });
    },
    ended: (_id, error) => call.fail(grpcError(error)),
  });
  const credit = Number.MAX_SAFE_INTEGER;
  const error = watches.watch(0, { ...range, revision, only: null, previous: false, credit });
  if (error !== null) return call.fail(grpcError(error));
  call.onDrained(() => watches.drained());
  whileServing(backend, call, () => watches.stop());
  call.send({ revision: revision - 1 });
}
