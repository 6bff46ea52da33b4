/**
 * The methods about streams of records.
 */

import { counterMax } from '../../base/limits.js';
import { Queue } from '../../base/queue.js';
import { GrpcFailure } from '../../grpc/grpc-status.js';
import {
  type Call,
  type MessageReceiver,
  type Service,
  serverStreaming,
  streaming,
  unary,
} from '../../grpc/methods.js';
import type { ValueOf, Writable } from '../../grpc/protobuf.js';
import { type Order, once } from '../../machine/commands/built-commands.js';
import type { Reply, SameStream } from '../../machine/commands/commands.js';
import type { AppendOp } from '../../machine/commands/key-commands.js';
import type { RecordsRead } from '../../replica/api.js';
import type { StreamRecord } from '../../wire/client/client-messages.js';
import { Follows } from '../base/follows.js';
import { type Backend, replyOf } from '../grpc/api.js';
import { sessionOf } from '../grpc/guarded-calls.js';
import {
  badRequest,
  checkNumbers,
  claimOf,
  grpcError,
  idempotency,
  orFail,
  queuedBytesMax,
  whileServing,
} from './calls.js';
import * as messages from './messages.js';

type AppendRequest = ValueOf<typeof messages.AppendRequest>;
type AppendResponse = Writable<typeof messages.AppendResponse.fields>;

/** The stream of requests that name none. */
export const defaultStream = 'log';

/** Records in the answer to a read without a limit. */
const readLimitDefault = 1000;

/** With long keys, more would exceed the 4 MiB that gRPC's clients accept by default. */
const readLimitMax = 5000;

/** Most appends of one pipeline that are under way, and their most bytes. */
const pipelinedMax = 1024;
const pipelinedBytesMax = 4 * 1024 * 1024;

/** The methods by their names. @param recordBytesMax the largest record */
export function streamMethods(backend: Backend, recordBytesMax: number): Service {
  const { replica } = backend;
  const { AppendRequest, AppendResponse, ReadResponse } = messages;
  return {
    Append: unary(AppendRequest, AppendResponse, (request, call) => {
      const answer = orFail(call, (reply: Reply) => call.reply(appendResponse(reply)));
      sessionOf(call).execute(appendOrder(request, recordBytesMax), answer);
    }),

    AppendPipeline: streaming(AppendRequest, AppendResponse, (call) => {
      return new Pipeline(call, recordBytesMax);
    }),

    Read: unary(messages.ReadRequest, ReadResponse, (request, call) => {
      const { stream, from_seq: seq, backwards, key, stale } = request;
      const limit = Math.min(request.limit || readLimitDefault, readLimitMax);
      const range = {
        from: { seq },
        backwards,
        limit,
        bytesMax: 0,
        ...(key !== '' && { key }),
        ...sameStream(request),
      };
      const answer = orFail(call, (read: RecordsRead) => call.reply(readResponse(read)));
      replica.readRecords(stream || defaultStream, range, stale ? 'stale' : 'linearizable', answer);
    }),

    Follow: serverStreaming(messages.FollowRequest, ReadResponse, (request, call) => {
      const follows = new Follows(replica, {
        mayProduce: () => call.queuedBytes < queuedBytesMax,
        produced: (reply) => {
          if (reply.type === 'records') call.send(readResponse(reply));
        },
        refused: (_id, error) => call.fail(grpcError(error)),
      });
      call.onDrained(() => follows.drained());
      whileServing(backend, call, () => follows.stop());
      const { from_seq: fromSeq, key } = request;
      const from = { stream: request.stream || defaultStream, fromSeq, ...(key !== '' && { key }) };
      follows.begin({ type: 'follow', id: 0, credit: counterMax, ...from, ...sameStream(request) });
    }),

    Trim: unary(messages.TrimRequest, messages.Empty, (request, call) => {
      const { stream, before_seq } = request;
      if (stream === '') throw badRequest('name the stream to trim');
      const change = { kind: 'trim', beforeSeq: before_seq } as const;
      const answer = orFail(call, () => call.reply({}));
      sessionOf(call).execute(
        { op: 'changeStream', stream, change, ...sameStream(request) },
        answer,
      );
    }),

    DeleteStream: unary(messages.DeleteStreamRequest, messages.Empty, (request, call) => {
      const { stream } = request;
      if (stream === '') throw badRequest('name the stream to delete');
      const answer = orFail(call, () => call.reply({}));
      sessionOf(call).execute({ op: 'deleteStream', stream, ...sameStream(request) }, answer);
    }),
  };
}

function sameStream({ stream_id: existedAt }: { readonly stream_id: number }): SameStream {
  return existedAt === 0 ? {} : { existedAt };
}

/** A record as a message. */
export function recordOf(record: StreamRecord): Writable<typeof messages.Record.fields> {
  const { seq, data, key = '', timeMillis } = record;
  return { seq, data, key, time_millis: timeMillis };
}

function readResponse(read: RecordsRead): Writable<typeof messages.ReadResponse.fields> {
  return {
    records: read.records.map(recordOf),
    first_seq: read.firstSeq,
    next_seq: read.nextSeq,
    stream_id: read.streamId,
  };
}

/** @throws GrpcFailure */
function appendOrder(request: AppendRequest, recordBytesMax: number): Order {
  const { records, key, delay_millis: delayMillis, expect_seq: expectSeq } = request;
  if (records.some(({ length }) => length > recordBytesMax)) {
    const message = `a record has at most ${recordBytesMax} bytes`;
    throw new GrpcFailure(grpcError({ code: 'TOO_LARGE', message }));
  }
  const stream = request.stream || defaultStream;
  const claim = claimOf(request.fence);
  const conditions = {
    expectSeq: expectSeq || null,
    fence: null,
    view: null,
    ...sameStream(request),
  };
  const op: AppendOp = {
    op: 'append',
    stream,
    records,
    ...(key !== '' && { key }),
    ...(delayMillis > 0 && { delayMillis }),
    ...((expectSeq > 0 || request.stream_id > 0) && { conditions }),
    ...(claim !== undefined && { conditions: { ...conditions, claim } }),
  };
  return once(op, idempotency(request.idempotency_key), 'append', stream);
}

function appendResponse(reply: Reply): AppendResponse {
  const { firstSeq, lastSeq } = replyOf(reply, 'appended');
  return { first_seq: firstSeq, last_seq: lastSeq };
}

/**
 * Appends that do not wait for each other. Invariant: the answers come in the order of the
 * requests, and an error ends the call only after all earlier answers.
 */
class Pipeline implements MessageReceiver<AppendRequest> {
  readonly #call: Call<AppendResponse>;
  readonly #recordBytesMax: number;
  /** For each open append, in order: what sends its answer, once there is one. */
  readonly #open = new Queue<{ send: (() => void) | null }>();
  #bytes = 0;
  #hasEnded = false;
  /** An append has failed, so no later one is begun. */
  #hasFailed = false;

  constructor(call: Call<AppendResponse>, recordBytesMax: number) {
    this.#call = call;
    this.#recordBytesMax = recordBytesMax;
  }

  message(request: AppendRequest): void {
    const call = this.#call;
    const bytes = request.records.reduce((sum, { length }) => sum + length, 0);
    const open: { send: (() => void) | null } = { send: null };
    this.#open.push(open);
    this.#bytes += bytes;
    const settle = (isFailure: boolean, send: () => void): void => {
      this.#hasFailed ||= isFailure;
      this.#bytes -= bytes;
      open.send = send;
      this.#continue();
    };
    try {
      const order = appendOrder(checkNumbers(request), this.#recordBytesMax);
      sessionOf(this.#call).execute(order, (outcome) => {
        const send = orFail(call, (reply: Reply) => call.send(appendResponse(reply)));
        settle(!outcome.ok, () => send(outcome));
      });
    } catch (error) {
      if (!(error instanceof GrpcFailure)) throw error;
      settle(true, () => call.fail(error.error));
    }
    this.#continue();
  }

  ended(): void {
    this.#hasEnded = true;
    this.#continue();
  }

  cancelled(): void {}

  #continue(): void {
    while (this.#open.at(0)?.send != null) this.#open.shift()?.send?.();
    if (this.#hasEnded && this.#open.length === 0) this.#call.end();
    const isFull = this.#open.length >= pipelinedMax || this.#bytes >= pipelinedBytesMax;
    this.#call.setPaused(isFull || this.#hasFailed);
  }
}
