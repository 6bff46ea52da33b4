/**
 * The client's calls about streams: their requests and defaults. Invariant, kept by the session:
 * writes are done in the order of the calls.
 */

import { invalidInput } from '../../../core/base/errors.ts';
import { counterMax } from '../../../core/base/limits.ts';
import type { Decoded, Writable } from '../../../core/wire/protobuf.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import type { StreamState } from '../../model/data.ts';
import { type ApiMethod, methods } from '../../proto/client/api.ts';
import { takes } from '../arguments.ts';
import { Follow, PrefixFollow } from '../readers/follow.ts';
import { copied } from '../support/bytes.ts';
import { recordOf, streamStateOf } from '../support/messages.ts';
import type {
  AppendOptions,
  AppendResult,
  BatchResult,
  CallOptions,
  Data,
  FollowOptions,
  PrefixRecord,
  ReadOptions,
  ReadResult,
  RetentionLimits,
  SameStreamOptions,
  SealOptions,
  StreamChanged,
  StreamChangeOptions,
  StreamDeleted,
  StreamFollow,
  StreamReadOptions,
  StreamsOptions,
  StreamsResult,
  TrimOptions,
} from '../types/calls.ts';
import type { Caller, Write } from './caller.ts';
import type { FenceOrigins } from './fence-origins.ts';
import { appendRequest } from './key-ops.ts';

/**
 * Only records up to this size are batched with others in one command. Batching a larger record
 * would save nothing.
 */
const sharedRecordBytesMax = 4096;

/** Calls about streams. */
export class StreamCalls {
  readonly #caller: Caller;
  readonly #fenceOrigins: FenceOrigins;

  /** @internal */
  constructor(caller: Caller, fenceOrigins: FenceOrigins) {
    this.#caller = caller;
    this.#fenceOrigins = fenceOrigins;
  }

  /**
   * Appends one record. The first one creates the stream.
   * @param data at most 1 MiB, unless the servers allow more
   * @throws CONFLICT, FENCED, SEALED or NOT_FOUND if a condition of the options does not hold.
   * @example
   * const { seq } = await client.append('first', { stream: 'orders' });
   * await client.append('second', { stream: 'orders', expectSeq: seq + 1 });
   */
  append(data: Data, options?: AppendOptions): Promise<AppendResult> {
    return this.#caller.write(methods.append, () => {
      const record = takes.append.data(data);
      const read = takes.append.options(options);
      const { stream } = read;
      if (record.length > sharedRecordBytesMax || !mayShare(read)) {
        return this.#append([record], read, appended);
      }
      const shared = { stream, record: record === data ? copied(record) : record };
      return { request: {}, shared, options: read, result: appended };
    });
  }

  /**
   * Appends records at consecutive sequence numbers, all or none.
   * @param batch at most 10,000 records and 4 MiB
   * @throws as `append`.
   * @example
   * const { firstSeq, lastSeq } = await client.appendBatch(['one', 'two'], { stream: 'orders' });
   */
  appendBatch(batch: readonly Data[], options?: AppendOptions): Promise<BatchResult> {
    return this.#caller.write(methods.append, () => {
      const records = takes.appendBatch.batch(batch);
      const read = takes.appendBatch.options(options);
      return this.#append(records, read, (done) => done);
    });
  }

  /**
   * Reads records of a stream, as many as one answer holds. A stream that does not exist has none.
   * @throws TRIMMED if the first record to read was trimmed; NOT_FOUND if the stream with
   *   `streamId` was deleted.
   * @example
   * const { records } = await client.read({ stream: 'orders', backwards: true, limit: 10 });
   */
  async read(options?: ReadOptions): Promise<ReadResult> {
    const read = takes.read.options(options);
    const { records, ...position } = await this.#caller.ask(methods.read, readRequest(read), read);
    return { records: records.map(recordOf), ...position };
  }

  /**
   * Returns the records of a stream, existing and future ones, until the loop ends.
   * @throws TRIMMED if the next record was trimmed, so none is skipped silently; NOT_FOUND when the
   *   stream is deleted; OVERLOADED if this client has too many follows.
   * @example
   * for await (const { seq, data } of client.follow({ stream: 'orders' })) console.log(seq, data);
   */
  follow(options?: FollowOptions & { readonly prefix?: never }): StreamFollow;
  /**
   * Returns the records of several streams, also of future streams, in the order in which they were
   * appended. For the limit of follows, this counts as one follow.
   * @param options the `prefix` of the streams' names
   * @example
   * for await (const { stream, data } of client.follow({ prefix: 'orders/' })) {
   *   console.log(stream, data);
   * }
   */
  follow(options: FollowOptions & { readonly prefix: string }): StreamFollow<PrefixRecord>;
  /** Follows one stream, or all streams with a prefix, depending on the options. */
  follow(options?: FollowOptions): StreamFollow;
  follow(options?: FollowOptions): StreamFollow {
    const { stream, streamId, from, key, prefix, after, signal } = takes.follow.options(options);
    const others = prefix === undefined ? after : (stream ?? streamId ?? from ?? key);
    if (others !== undefined) {
      const message = 'follow a stream (stream, from, key) or a prefix (prefix, after), not both';
      throw invalidInput(message);
    }
    this.#caller.begin();
    const { core } = this.#caller;
    if (prefix !== undefined) return new PrefixFollow({ prefix, after, signal }, core);
    return new Follow({ stream: stream ?? 'log', streamId, fromSeq: from ?? 0, key, signal }, core);
  }

  /**
   * Returns the state of a stream: its ends, views, fence and retention.
   * @throws NOT_FOUND if the stream does not exist.
   * @example
   * const { firstSeq, nextSeq } = await client.tail({ stream: 'orders' });
   */
  async tail(options?: StreamReadOptions): Promise<StreamState> {
    const read = takes.tail.options(options);
    return streamStateOf(await this.#caller.ask(methods.getStream, read, read));
  }

  /**
   * Lists streams by name, with the state of each.
   * @example
   * const { streams, more } = await client.streams({ prefix: 'orders/' });
   */
  async streams(options?: StreamsOptions): Promise<StreamsResult> {
    const read = takes.streams.options(options);
    const page = await this.#caller.ask(methods.listStreams, read, read);
    const streams = page.streams.map(({ name, state }) => ({ name, state: streamStateOf(state) }));
    return { ...page, streams };
  }

  /**
   * Closes the newest view of a stream for good: nobody can append to it any more. Repeating it has
   * no effect. A stream that does not exist is created, empty and sealed.
   * @throws CONFLICT if `view` is not the newest one.
   * @example
   * const { state } = await client.seal({ stream: 'epoch-7' });
   * console.log('the last record is', state.nextSeq - 1);
   */
  seal(options?: SealOptions): Promise<StreamChanged> {
    return this.#change(methods.seal, () => [{}, takes.seal.options(options)]);
  }

  /**
   * Opens the next view of a stream, where the sealed one ended.
   * @param after the number of the sealed view; the new one has `after` + 1
   * @throws CONFLICT unless `after` is the newest view and sealed, so only one of several callers
   *   succeeds; NOT_FOUND if the stream does not exist.
   * @example
   * await client.seal({ stream: 'orders', view: 1 });
   * await client.openView(1, { stream: 'orders' });
   */
  openView(after: number, options?: StreamChangeOptions): Promise<StreamChanged> {
    const { openView } = takes;
    return this.#change(methods.openView, () => [
      { view: openView.after(after) },
      openView.options(options),
    ]);
  }

  /**
   * Deletes the oldest records of a stream, at most all that exist. Repeating it has no effect.
   * @param beforeSeq the sequence number of the first record to keep
   * @throws NOT_FOUND if the stream does not exist. CONFLICT if a consumer group has not
   *   acknowledged all these records, unless `force` is set.
   * @example
   * await client.trim(100, { stream: 'orders' });
   */
  trim(beforeSeq: number, options?: TrimOptions): Promise<StreamChanged> {
    const { trim } = takes;
    return this.#change(methods.trim, () => [
      { beforeSeq: trim.beforeSeq(beforeSeq) },
      trim.options(options),
    ]);
  }

  /**
   * Sets what a stream keeps, and deletes the other records, at once and from then on. A record
   * stays until all consumer groups have acknowledged it, unless the limits have `force`.
   * @param limits replace all previous limits; `{}` keeps everything
   * @example
   * await client.setRetention({ recordsMax: 1000, ageMillisMax: 3600_000 }, { stream: 'orders' });
   */
  setRetention(limits: RetentionLimits, options?: StreamChangeOptions): Promise<StreamChanged> {
    const { setRetention } = takes;
    return this.#change(methods.setRetention, () => [
      { retention: setRetention.limits(limits) },
      setRetention.options(options),
    ]);
  }

  /**
   * Deletes a stream with its records, consumer groups, views, fence and retention. Its follows and
   * consumers fail with NOT_FOUND.
   * @param stream the name of the stream
   * @throws NOT_FOUND if it does not exist.
   * @example
   * const { records, groups } = await client.deleteStream('orders');
   */
  deleteStream(stream: string, options?: CallOptions & SameStreamOptions): Promise<StreamDeleted> {
    return this.#caller.write(methods.deleteStream, () => {
      const name = takes.deleteStream.stream(stream);
      const read = takes.deleteStream.options(options);
      const result = (deleted: StreamDeleted): StreamDeleted => {
        this.#fenceOrigins.forget(name);
        return deleted;
      };
      return { request: { ...read, stream: name }, options: read, result };
    });
  }

  #append<Result>(
    records: readonly Uint8Array[],
    read: ReturnType<typeof takes.append.options>,
    resultOf: (response: v1.AppendResponse, position: number) => Result,
  ): Write<v1.AppendRequest, v1.AppendResponse, Result> {
    const request = this.#fenceOrigins.tied(appendRequest(records, read));
    const result = (response: v1.AppendResponse, position: number) => {
      this.#fenceOrigins.accepted(request, response.index);
      return resultOf(response, position);
    };
    return { request, options: read, result };
  }

  #change<Request>(
    method: ApiMethod<Request, v1.StreamChanged>,
    read: () => [
      change: NoInfer<Writable<Request>>,
      options: ReturnType<typeof takes.openView.options>,
    ],
  ): Promise<StreamChanged> {
    return this.#caller.write(method, () => {
      const [change, options] = read();
      const result = (changed: Decoded<v1.StreamChanged>): StreamChanged => {
        if (method.name === methods.openView.name) this.#fenceOrigins.forget(options.stream);
        return { ...changed, state: streamStateOf(changed.state) };
      };
      return { request: Object.assign({}, options, change), options, result };
    });
  }
}

/**
 * Whether an append may be batched with others in one command. It may not if it has a condition
 * that can fail, or an option that would apply to the whole command.
 */
function mayShare(read: ReturnType<typeof takes.append.options>): boolean {
  const { expectSeq, fence, view, key, idempotencyKey, delayMillis, streamId } = read;
  return (
    (expectSeq ?? fence ?? view ?? key ?? idempotencyKey ?? streamId) === undefined &&
    delayMillis === 0
  );
}

/**
 * The request for the options of `read`.
 * @throws QuorateError BAD_REQUEST if the options contradict each other.
 */
function readRequest(read: ReturnType<typeof takes.read.options>): Writable<v1.ReadRequest> {
  const { from, since, bytesMax } = read;
  if (since !== undefined && from !== undefined) {
    throw invalidInput('give a sequence or a time to read from, not both');
  }
  // The times of records are whole milliseconds and never before 1970, so `since` is rounded up.
  const sinceMillis = since === undefined ? null : Math.max(0, Math.ceil(since));
  return { ...read, fromSeq: from, sinceMillis, bytesMax: bytesMax || counterMax };
}

/** The result for one record of an append. */
function appended({ firstSeq, index, term }: v1.AppendResponse, position: number): AppendResult {
  return { seq: firstSeq + position, index, term };
}
