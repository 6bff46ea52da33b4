/**
 * Answers ranges that do not fit one read of the store, page by page and as fast as their clients
 * read. `RangeStream` sends each page as a message. Other calls have one response, however large,
 * which must begin with its length. So their range is read first to measure the response. Pages
 * that cannot be kept in memory until they are sent are read again.
 *
 * Invariants: all pages show the same revision, even if that revision is compacted meanwhile. Only
 * one response is measured at a time, and only one page is read to be sent. So however many calls
 * begin at once, they exceed the memory limit for clients by at most one page.
 */

import type { Timer } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import { Semaphore } from '../../../core/base/semaphore.ts';
import { mebibyte } from '../../../core/base/text/units.ts';
import { embedded, encode, type Writable, withEncoded } from '../../../core/wire/protobuf.ts';
import {
  RangeResponse,
  type RangeStreamResponse,
} from '../../../proto/generated/etcdserverpb/kv.ts';
import { replyOf } from '../../../service/api/common/api.ts';
import type { Call } from '../../../service/api/grpc/methods.ts';
import type { RangeResult } from '../../../service/model/data.ts';
import { keyAnswerBytesMax, keysAnsweredMax } from '../../../service/model/limits.ts';
import { restOf } from '../../../service/state/commands/built-commands.ts';
import type { RangeOp } from '../../../service/state/commands/key-commands.ts';
import type { EtcdContext } from './etcd-context.ts';
import { etcdError, etcdErrors } from './etcd-errors.ts';
import { keysResponse } from './key-requests.ts';

/** Describes how a long response is built from the keys of a range. */
export interface ResponseOfKeys<Response> {
  /** Returns the fields of the response other than the list of keys.
   * @param more true if the range has more keys than its limit */
  readonly summary: (more: boolean) => Writable<Response>;
  /** Encodes a response that contains only a page's keys. Protobuf decodes the concatenation of
   * such parts as one response. */
  readonly part: (page: RangeResult) => Uint8Array;
}

/** The options for reading one page of a range on this server. A page has the size limits of an
 * ordinary reply. */
const local = { keysMax: keysAnsweredMax, bytesMax: keyAnswerBytesMax, changes: 0, noCount: true };

/** The options for reading one page of `RangeStream`. As in etcd, these pages are smaller, because
 * gRPC's libraries accept only 4 MiB per message by default. */
const ofStream = { ...local, bytesMax: mebibyte };

/** The number of the field `RangeStreamResponse.range_response` in kv.proto. */
const rangeResponseField = 1;

/** The maximum size of a response, bytes. etcd's Go client accepts no longer message. */
const responseBytesMax = 2 ** 31 - mebibyte;

/** The next page is not sent while this many bytes wait to be sent to the client. */
const queuedBytesMax = 512 * 1024;

/** The time that a client has to read its response, milliseconds: a minute, and a second more for
 * each MiB. In a stream, the client has a minute for each message. */
const readMillis = { base: 60_000, perByte: 1000 / mebibyte };

/** One page of a range. `rest` is the range after the page; null if this is the last page. */
interface Page extends RangeResult {
  readonly rest: RangeOp | null;
}

/** A range that is being answered. */
interface LongRange {
  readonly call: Call<object>;
  /** The pages that are not sent yet: first the encoded pages in memory (`kept`), then the range
   * that must still be read (`unkept`; null if nothing is left). */
  readonly kept: Queue<Uint8Array>;
  unkept: RangeOp | null;
  /** Ends the hold that keeps the range's revision readable despite compactions. */
  readonly release: () => void;
  /** The timer that fails the call if its client does not read in time. */
  deadline: Timer | null;
}

/** Answers the ranges of one server that do not fit one read of the store. */
export class LongRanges {
  readonly #context: EtcdContext;
  /** Lets one response be measured at a time. */
  readonly #measuring = new Semaphore(1);
  /** Lets one page be read and sent at a time. */
  readonly #sending = new Semaphore(1);

  constructor(context: EtcdContext) {
    this.#context = context;
  }

  /** Answers a range with a single response.
   * @param op must be sorted by key, and name a revision that was read in this turn of the event
   * loop */
  answer<Response extends object>(
    op: RangeOp,
    call: Call<Response>,
    { summary, part }: ResponseOfKeys<Response>,
  ): void {
    const range = this.#begin(op, call);
    let bytes = 0;
    const reply = (more: boolean): void => {
      this.#limitTime(range, readMillis.base + bytes * readMillis.perByte);
      call.beginReply(summary(more), bytes);
      this.#send(range, (page) => call.sendPart(part(page)));
    };
    const measure = (unmeasured: RangeOp, done: () => void): void =>
      this.#read(range, unmeasured, (page) => {
        if (page !== null) {
          const { rest } = page;
          const encoded = part(page);
          bytes += encoded.length;
          if (bytes > responseBytesMax) call.fail(etcdErrors.tooManyBytes);
          else keepIfRoom(range, encoded, unmeasured);
          if (rest !== null) return this.#context.clock.afterTurn(() => measure(rest, done));
        }
        done();
        if (page === null) this.#forget(range);
        else reply(page.more);
      });
    this.#enqueue(this.#measuring, (done) => measure({ ...op, local, page: 'next' }, done));
  }

  /**
   * Answers `RangeStream` with a message for each page. Only the last message may have no keys, as
   * Kubernetes requires.
   * @param op as for `answer`
   * @param summary the fields other than the keys, which only the last message has
   */
  stream(op: RangeOp, call: Call<RangeStreamResponse>, summary: Writable<RangeResponse>): void {
    const range = this.#begin(op, call);
    range.unkept = { ...op, local: ofStream, page: 'next' };
    this.#limitTime(range, readMillis.base);
    this.#send(range, (page) => {
      this.#limitTime(range, readMillis.base);
      const fields = page.rest === null ? { ...summary, more: page.more } : {};
      const response = encode(RangeResponse, { ...fields, ...keysResponse(page) });
      call.send(withEncoded({}, embedded(rangeResponseField, response).parts));
    });
  }

  #begin({ revision }: RangeOp, call: Call<object>): LongRange {
    const release = this.#context.state.keyChanges.hold(revision);
    return { call, kept: new Queue(), unkept: null, release, deadline: null };
  }

  /** Sends all pages of a range, and ends the call. The calls take turns, page by page.
   * @param sendPage sends a page that was not kept in memory, after it has been read */
  #send(range: LongRange, sendPage: (page: Page) => void): void {
    const { call, kept } = range;
    let isPaused = false;
    const step = (done: () => void): void => {
      const sent = (): void => {
        if (kept.length === 0 && range.unkept === null) call.end();
        this.#enqueue(this.#sending, step);
        done();
      };
      if (call.isClosed) this.#forget(range);
      else if (call.queuedBytes >= queuedBytesMax) isPaused = true;
      else if (kept.length > 0) {
        call.sendPart(this.#takeKept(range));
        return sent();
      } else if (call.mustWait?.()) isPaused = true;
      else {
        return this.#read(range, range.unkept as RangeOp, (page) => {
          range.unkept = page?.rest ?? null;
          if (page !== null) sendPage(page);
          sent();
        });
      }
      done();
    };
    call.onDrained(() => {
      if (isPaused) this.#enqueue(this.#sending, step);
      isPaused = false;
    });
    call.onCancelled(() => this.#forget(range));
    this.#enqueue(this.#sending, step);
  }

  /** Runs a task when the semaphore's earlier tasks have called their `done`. Each task begins in
   * its own turn of the event loop. */
  #enqueue(semaphore: Semaphore, task: (done: () => void) => void): void {
    const begin = (): void => this.#context.clock.afterTurn(() => task(permit.release));
    const permit = semaphore.permit(begin);
    if (permit.acquire()) begin();
  }

  /** Sets a new deadline, `millis` from now, at which the call fails because its client has not
   * read the response. */
  #limitTime(range: LongRange, millis: number): void {
    range.deadline?.cancel();
    range.deadline = this.#context.clock.after(millis, () => {
      range.call.fail(etcdErrors.notRead);
      this.#forget(range);
    });
  }

  /** Reads the first page of the range `op`.
   * @param done gets null if the call has failed or is closed */
  #read(range: LongRange, op: RangeOp, done: (page: Page | null) => void): void {
    const { call } = range;
    if (call.isClosed) return done(null);
    this.#context.replica.readKeys(op, 'stale', (outcome) => {
      if (!outcome.ok) call.fail(etcdError(outcome.error));
      if (!outcome.ok || call.isClosed) return done(null);
      const result = replyOf(outcome.value.result, 'range');
      done({ ...result, rest: result.more ? restOf(op, result) : null });
    });
  }

  #takeKept({ call, kept }: LongRange): Uint8Array {
    const part = kept.shift() as Uint8Array;
    call.account?.release(part.length);
    return part;
  }

  #forget(range: LongRange): void {
    while (range.kept.length > 0) this.#takeKept(range);
    range.deadline?.cancel();
    range.release();
  }
}

/** Keeps a measured page in memory, but only if twice its size is free, because the client's other
 * calls need memory too. Otherwise this page and all later pages will be read again.
 * @param from the range that begins with this page */
function keepIfRoom(range: LongRange, encoded: Uint8Array, from: RangeOp): void {
  const { account } = range.call;
  if (range.unkept === null && account?.hasRoom(2 * encoded.length)) {
    range.kept.push(encoded);
    account.reserve(encoded.length);
  } else range.unkept ??= from;
}
