/**
 * The client's calls about streams: their requests and defaults. The invariant is that of the
 * session: writes are done in the order of the calls.
 */

import { QuorateError } from '../../base/errors.js';
import { once } from '../../machine/commands/built-commands.js';
import type { SameStream, StreamChange, StreamState } from '../../machine/commands/commands.js';
import type { ReadRange } from '../../wire/client/client-messages.js';
import { takes } from '../arguments.js';
import type { DoneReply } from '../link/backlog.js';
import { copied } from '../support/bytes.js';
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
} from '../types/calls.js';
import { Caller, type Write } from './caller.js';
import { FenceOrigins } from './fence-origins.js';
import { appendOp } from './key-ops.js';

/** A larger record gets a command of its own: sharing would save nothing, and an error of its size
 * must not affect other records. */
const sharedRecordBytesMax = 4096;

/** Calls about streams. */
export abstract class StreamCalls extends Caller {
  /** @internal */
  protected readonly fenceOrigins = new FenceOrigins();

  /**
   * Appends one record. The first one creates the stream.
   * @param data at most 1 MiB, unless the servers allow more
   * @throws CONFLICT, FENCED, SEALED or NOT_FOUND if a condition of the options does not hold.
   * @example
   * const { seq } = await client.append('first', { stream: 'orders' });
   * await client.append('second', { stream: 'orders', expectSeq: seq + 1 });
   */
  append(data: Data, options?: AppendOptions): Promise<AppendResult> {
    return this.write(() => {
      const record = takes.append.data(data);
      const read = takes.append.options(options);
      const { stream } = read;
      if (record.length > sharedRecordBytesMax || !mayShare(read)) {
        return this.#append([record], read, appended);
      }
      const order = {
        op: 'record',
        stream,
        record: record === data ? copied(record) : record,
      } as const;
      return { order, options: read, result: appended };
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
    return this.write(() => {
      const records = takes.appendBatch.batch(batch);
      const read = takes.appendBatch.options(options);
      return this.#append(records, read, appendedBatch);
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
    const { stream, consistency } = read;
    const question = { type: 'read', stream, range: rangeOf(read), consistency } as const;
    const reply = await this.ask(question, 'records', read);
    const { records, streamId, nextSeq, firstSeq, complete } = reply;
    return { records, streamId, nextSeq, firstSeq, complete };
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
   * The same for several streams, also future ones, in the order in which the records were
   * appended. It counts as one follow.
   * @param options the `prefix` of the streams' names
   * @example
   * for await (const { stream, data } of client.follow({ prefix: 'orders/' })) {
   *   console.log(stream, data);
   * }
   */
  follow(options: FollowOptions & { readonly prefix: string }): StreamFollow<PrefixRecord>;
  /** Either of the two. */
  follow(options?: FollowOptions): StreamFollow;
  follow(options?: FollowOptions): StreamFollow {
    const { stream, streamId, from, key, prefix, after, signal } = takes.follow.options(options);
    const others = prefix === undefined ? after : (stream ?? streamId ?? from ?? key);
    if (others !== undefined) {
      const message = 'follow a stream (stream, from, key) or a prefix (prefix, after), not both';
      throw new QuorateError('BAD_REQUEST', message);
    }
    this.begin();
    if (prefix !== undefined) return this.core.follows.startPrefix({ prefix, after, signal });
    return this.core.follows.start({
      stream: stream ?? 'log',
      streamId,
      fromSeq: from ?? 0,
      key,
      signal,
    });
  }

  /**
   * Returns the state of a stream: its ends, views, fence and retention.
   * @throws NOT_FOUND if the stream does not exist.
   * @example
   * const { firstSeq, nextSeq } = await client.tail({ stream: 'orders' });
   */
  async tail(options?: StreamReadOptions): Promise<StreamState> {
    const read = takes.tail.options(options);
    const { stream, consistency } = read;
    return (await this.ask({ type: 'tail', stream, consistency }, 'tail', read)).state;
  }

  /**
   * Lists streams by name, with the state of each.
   * @example
   * const { streams, more } = await client.streams({ prefix: 'orders/' });
   */
  async streams(options?: StreamsOptions): Promise<StreamsResult> {
    const read = takes.streams.options(options);
    const { prefix, after, limit, consistency } = read;
    const question = { type: 'streams', prefix, after, limit, consistency } as const;
    const { streams, more } = await this.ask(question, 'streams', read);
    return { streams, more };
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
    return this.#change(() => {
      const read = takes.seal.options(options);
      return [{ kind: 'seal', view: read.view ?? null }, read];
    });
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
    return this.#change(() => [
      { kind: 'openView', after: openView.after(after) },
      openView.options(options),
    ]);
  }

  /**
   * Deletes the oldest records of a stream, at most all that exist. Repeating it has no effect.
   * @param beforeSeq the sequence number of the first record to keep
   * @throws NOT_FOUND if the stream does not exist.
   * @example
   * await client.trim(100, { stream: 'orders' });
   */
  trim(beforeSeq: number, options?: StreamChangeOptions): Promise<StreamChanged> {
    const { trim } = takes;
    return this.#change(() => [
      { kind: 'trim', beforeSeq: trim.beforeSeq(beforeSeq) },
      trim.options(options),
    ]);
  }

  /**
   * Sets what a stream keeps, and deletes the other records, at once and from then on.
   * @param limits replace all previous limits; `{}` keeps everything
   * @example
   * await client.setRetention({ recordsMax: 1000, ageMillisMax: 3600_000 }, { stream: 'orders' });
   */
  setRetention(limits: RetentionLimits, options?: StreamChangeOptions): Promise<StreamChanged> {
    const { setRetention } = takes;
    return this.#change(() => [
      { kind: 'setRetention', ...setRetention.limits(limits) },
      setRetention.options(options),
    ]);
  }

  /**
   * Deletes a stream with its records, consumer groups, views, fence and retention. Its follows and
   * consumers fail with NOT_FOUND.
   * @param stream its name
   * @throws NOT_FOUND if it does not exist.
   * @example
   * const { records, groups } = await client.deleteStream('orders');
   */
  deleteStream(stream: string, options?: CallOptions & SameStreamOptions): Promise<StreamDeleted> {
    return this.write(() => {
      const name = takes.deleteStream.stream(stream);
      const read = takes.deleteStream.options(options);
      const result = (reply: DoneReply): StreamDeleted | null => {
        if (reply.kind !== 'streamDeleted') return null;
        this.fenceOrigins.forget(name);
        return { records: reply.records, groups: reply.groups };
      };
      return {
        order: { op: 'deleteStream', stream: name, ...sameStream(read) },
        options: read,
        result,
      };
    });
  }

  #append<Result>(
    records: readonly Uint8Array[],
    read: ReturnType<typeof takes.append.options>,
    resultOf: Write<Result>['result'],
  ): Write<Result> {
    const op = this.fenceOrigins.tied(appendOp(records, read));
    const result = (reply: DoneReply, position: number) => {
      this.fenceOrigins.accepted(op, reply, reply.index);
      return resultOf(reply, position);
    };
    return { order: once(op, read, 'append', read.stream), options: read, result };
  }

  #change(
    read: () => [change: StreamChange, options: ReturnType<typeof takes.trim.options>],
  ): Promise<StreamChanged> {
    return this.write(() => {
      const [change, options] = read();
      const order = {
        op: 'changeStream',
        stream: options.stream,
        change,
        ...sameStream(options),
      } as const;
      const result = (reply: DoneReply): StreamChanged | null => {
        if (change.kind === 'openView') this.fenceOrigins.forget(options.stream);
        return streamChanged(reply);
      };
      return { order, options, result };
    });
  }
}

/** Whether a record may share a command with others: not if it can fail alone, or has options that
 * count for a whole command. */
function mayShare(read: ReturnType<typeof takes.append.options>): boolean {
  const { expectSeq, fence, view, key, idempotencyKey, delayMillis, streamId } = read;
  return (
    (expectSeq ?? fence ?? view ?? key ?? idempotencyKey ?? streamId) === undefined &&
    delayMillis === 0
  );
}

function sameStream({ streamId }: Pick<ReadWords, 'streamId'>): SameStream {
  return streamId === undefined ? {} : { existedAt: streamId };
}

/** The options that select the records of a read. */
interface ReadWords {
  readonly streamId: number | undefined;
  readonly from: number | undefined;
  readonly since: number | undefined;
  readonly key: string | undefined;
  readonly backwards: boolean;
  readonly limit: number;
  readonly bytesMax: number;
}

/** The range that the options select. @throws QuorateError BAD_REQUEST if they contradict. */
function rangeOf({ from, since, key, backwards, limit, bytesMax, ...read }: ReadWords): ReadRange {
  const how = {
    backwards,
    limit,
    bytesMax,
    ...(key !== undefined && { key }),
    ...sameStream(read),
  };
  if (since === undefined) return { from: { seq: from ?? 0 }, ...how };
  if (from !== undefined) {
    throw new QuorateError('BAD_REQUEST', 'give a sequence or a time to read from, not both');
  }
  // Times of records are whole milliseconds, never before 1970.
  const timeMillis = Math.max(0, Math.ceil(since));
  return { from: { timeMillis }, ...how };
}

/** The result for one record; null for a reply of another kind. The same applies below. */
function appended(reply: DoneReply, place: number): AppendResult | null {
  if (reply.kind !== 'appended') return null;
  return { seq: reply.firstSeq + place, index: reply.index, term: reply.term };
}

function appendedBatch(reply: DoneReply): BatchResult | null {
  if (reply.kind !== 'appended') return null;
  const { firstSeq, lastSeq, index, term } = reply;
  return { firstSeq, lastSeq, index, term };
}

function streamChanged(reply: DoneReply): StreamChanged | null {
  if (reply.kind !== 'streamChanged') return null;
  const { state, index, term } = reply;
  return { state, index, term };
}
