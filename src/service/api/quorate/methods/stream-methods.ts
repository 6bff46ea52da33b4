/**
 * The methods about streams of records.
 */

import { Queue } from '../../../../core/base/collections/queue.ts';
import { Semaphore } from '../../../../core/base/semaphore.ts';
import type { Decoded } from '../../../../core/wire/protobuf.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import type { SameStream, StreamState } from '../../../model/data.ts';
import { batchRecordsMax, recordKeyBytesMax, streamsListedMax } from '../../../model/limits.ts';
import type { ReadRange } from '../../../proto/client/client-messages.ts';
import { catchFailure } from '../../../proto/grpc/grpc-status.ts';
import type { RecordsRead, StreamsListed } from '../../../serving/api.ts';
import { type Need, named, toRead } from '../../../state/commands/auth-commands.ts';
import { needOf, prefixed, type UntaggedCommand } from '../../../state/commands/built-commands.ts';
import type { Reply, StreamChange } from '../../../state/commands/commands.ts';
import { denialOf, sessionOf } from '../../auth/guarded-calls.ts';
import { type Backend, replyOf } from '../../common/api.ts';
import { type Call, type MessageReceiver, whileOpen } from '../../grpc/methods.ts';
import {
  badRequest,
  consistencyOf,
  expect,
  failure,
  idempotent,
  type Methods,
  manyRows,
  oneRow,
  orFail,
  perConnection,
  shortText,
  whileServing,
  writing,
} from '../calls.ts';
import { PrefixFollow, readingMax, StreamFollow } from './follows.ts';
import { defaultStream, type Operations } from './operations.ts';

type AppendRequest = Decoded<v1.AppendRequest>;

/** The most records in the response to a Read whose request has no limit. */
const readLimitDefault = 1000;

/** The most records in the response to a Read without `bytes_max`. With long record keys, more
 * would exceed the 4 MiB that gRPC's clients accept by default. */
const readLimitMax = 5000;

/** A call of AppendPipeline is paused when this many appends, or this many bytes of records, are
 * under way. */
const pipelinedMax = 1024;
const pipelinedBytesMax = 4 * 1024 * 1024;

/** The name of the stream that a request reads, or the default stream.
 * @throws GrpcFailure if the name is too long */
export const streamOf = ({ stream }: { readonly stream: string }): string =>
  shortText('stream', stream || defaultStream);

/** The permission that a request needs to read its one stream. */
export const toReadStream = (request: { readonly stream: string }): Need => [
  toRead(named('streams', streamOf(request))),
];

const toReadAll = ({ prefix }: { readonly prefix: string }): Need => [
  toRead(prefixed('streams', prefix)),
];

/** The handlers of the methods about streams of records, by method name. */
export function streamMethods(backend: Backend, operations: Operations) {
  const appendCommand = (request: AppendRequest): UntaggedCommand => {
    const op = operations.append(request);
    return idempotent(op, request, 'append', op.stream);
  };
  return {
    ...readMethods(backend),

    append: writing({ command: appendCommand, response: (reply) => expect(reply, 'appended') }),

    appendPipeline: {
      rule: (request) => needOf(appendCommand(request)),
      open: (call) => new Pipeline(call, appendCommand),
    },

    trim: changing(({ beforeSeq, force }) => ({
      kind: 'trim',
      beforeSeq,
      ...(force && { force }),
    })),
    seal: changing(({ view }) => ({ kind: 'seal', view: view || null })),
    openView: changing(({ view }) => ({ kind: 'openView', after: view })),
    setRetention: changing(({ retention }) => {
      const unlimited = { recordsMax: null, bytesMax: null, ageMillisMax: null, force: false };
      const { force, ...limits } = retention ?? unlimited;
      return { kind: 'setRetention', ...limits, ...(force && { force }) };
    }),

    deleteStream: writing({
      command: (request) => ({ op: 'deleteStream', ...changedStream(request) }),
      response: (reply) => expect(reply, 'streamDeleted'),
    }),
  } satisfies Partial<Methods>;
}

function readMethods(backend: Backend) {
  const { replica } = backend;
  const readPermitsOf = perConnection(() => new Semaphore(readingMax));
  const start = <R>(call: Call<R>, follow: StreamFollow | PrefixFollow): void => {
    whileServing(backend, call, () => follow.stop());
    follow.start();
  };
  return {
    read: {
      rule: toReadStream,
      reads: manyRows,
      handle: (request, call) => {
        const range = readRange(request);
        const answer = orFail(call, (read: RecordsRead) => {
          const isCut = range.limit !== request.limit && endsAtLimit(read, range);
          call.reply(isCut ? { ...read, complete: false } : read);
        });
        replica.readRecords(
          streamOf(request),
          range,
          consistencyOf(request),
          answer,
          whileOpen(call),
        );
      },
    },

    follow: {
      rule: toReadStream,
      handle: (request, call) => {
        const complete = {
          ...request,
          stream: streamOf(request),
          key: shortText('key', request.key, recordKeyBytesMax),
        };
        start(
          call,
          new StreamFollow(complete, { replica, call, readPermits: readPermitsOf(call) }),
        );
      },
    },

    followPrefix: {
      rule: toReadAll,
      handle: (request, call) => {
        shortText('prefix', request.prefix);
        shortText('stream', request.after?.stream ?? '');
        start(call, new PrefixFollow(request, { replica, call, readPermits: readPermitsOf(call) }));
      },
    },

    getStream: {
      rule: toReadStream,
      reads: oneRow,
      handle: (request, call) => {
        const answer = orFail(call, (state: StreamState) => call.reply(state));
        replica.tail(streamOf(request), consistencyOf(request), answer);
      },
    },

    listStreams: {
      rule: toReadAll,
      reads: manyRows,
      handle: (request, call) => {
        const answer = orFail(call, (listed: StreamsListed) => call.reply(listed));
        const page = {
          prefix: shortText('prefix', request.prefix),
          after: shortText('after', request.after),
          limit: request.limit || streamsListedMax,
        };
        replica.streams(page, consistencyOf(request), answer, whileOpen(call));
      },
    },
  } satisfies Partial<Methods>;
}

/** The records that a Read request asks for. @throws GrpcFailure if the request is invalid */
function readRange(request: Decoded<v1.ReadRequest>): ReadRange {
  const { fromSeq, sinceMillis, key, backwards, bytesMax } = request;
  if (sinceMillis !== null && fromSeq > 0)
    throw badRequest('set from_seq or since_millis, not both');
  const most = bytesMax === 0 ? readLimitMax : batchRecordsMax;
  return {
    from: sinceMillis === null ? { seq: fromSeq } : { timeMillis: sinceMillis },
    backwards,
    limit: Math.min(request.limit || readLimitDefault, most),
    bytesMax,
    ...(key !== '' && { key: shortText('key', key, recordKeyBytesMax) }),
    ...sameStream(request),
  };
}

/** Whether a read has stopped at its limit of records, before the end of the stream. */
function endsAtLimit({ records, firstSeq, nextSeq }: RecordsRead, range: ReadRange): boolean {
  const endSeq = range.backwards ? firstSeq : nextSeq - 1;
  return records.length === range.limit && records.at(-1)?.seq !== endSeq;
}

function sameStream({ streamId }: { readonly streamId: number }): SameStream {
  return streamId === 0 ? {} : { existedAt: streamId };
}

/** The stream that a request changes or deletes. The name has no default, or an unset variable in a
 * script would change the default stream.
 * @throws GrpcFailure if the name is empty */
function changedStream(request: v1.DeleteStreamRequest) {
  if (request.stream === '') throw badRequest('name the stream to change');
  return { stream: request.stream, ...sameStream(request) };
}

function changing<Request extends v1.DeleteStreamRequest>(
  change: (request: Request) => StreamChange,
) {
  return writing<Request, v1.StreamChanged>({
    command: (request) => ({
      op: 'changeStream',
      ...changedStream(request),
      change: change(request),
    }),
    response: (reply) => expect(reply, 'streamChanged'),
  });
}

/**
 * Serves one call of AppendPipeline, whose appends do not wait for each other. Invariant: the
 * answers come in the order of the requests, and an error ends the call only after all earlier
 * answers.
 */
class Pipeline implements MessageReceiver<AppendRequest> {
  readonly #call: Call<v1.AppendResponse>;
  readonly #commandOf: (request: AppendRequest) => UntaggedCommand;
  /** The open appends in the order of their requests. `send` sends an append's answer, and is null
   * until there is an answer. */
  readonly #open = new Queue<{ send: (() => void) | null }>();
  #bytes = 0;
  #hasEnded = false;
  /** True once an append has failed. The call then stays paused, so that no later append begins. */
  #hasFailed = false;

  constructor(
    call: Call<v1.AppendResponse>,
    commandOf: (request: AppendRequest) => UntaggedCommand,
  ) {
    this.#call = call;
    this.#commandOf = commandOf;
  }

  message(request: AppendRequest): void {
    const call = this.#call;
    const bytes = request.records.reduce((sum, { length }) => sum + length, 0);
    const open: { send: (() => void) | null } = { send: null };
    this.#open.push(open);
    this.#bytes += bytes;
    const finish = (isFailure: boolean, send: () => void): void => {
      this.#hasFailed ||= isFailure;
      this.#bytes -= bytes;
      open.send = send;
      this.#continue();
    };
    const execute = (): void => {
      const command = this.#commandOf(request);
      const denial = denialOf(call, needOf(command));
      if (denial !== null) throw failure(denial);
      sessionOf(this.#call).execute(command, (outcome) => {
        const send = orFail(call, (reply: Reply) => call.send(replyOf(reply, 'appended')));
        finish(!outcome.ok, () => send(outcome));
      });
    };
    catchFailure(execute, (error) => finish(true, () => call.fail(error)));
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
