/**
 * Answers ranges that do not fit one read of the store, page by page and as fast as their clients
 * read. `RangeStream` sends each page as a message. Other calls have one response, however large,
 * and that begins with its length. So their range is first measured. Pages for which there is no
 * memory until they are sent are read again.
 *
 * Invariants: all pages show the same revision, even if it is compacted meanwhile. Only one
 * response is measured at a time, and only one page is read to be sent. So however many calls begin
 * at once, they exceed the memory for clients by at most one page.
 */

import type { Timer } from '../../base/clock.js';
import { Queue } from '../../base/collections/queue.js';
import type { KeyValue } from '../../base/data.js';
import { keyAnswerBytesMax, keysAnsweredMax } from '../../base/limits.js';
import { mebibyte } from '../../base/text/units.js';
import type { RangeResponse, RangeStreamResponse } from '../../proto/generated/etcdserverpb/kv.js';
import type { Writable } from '../../proto/protobuf.js';
import { restOf } from '../../state/commands/built-commands.js';
import type { RangeOp } from '../../state/commands/key-commands.js';
import { replyOf } from '../common/api.js';
import type { Call } from '../grpc/methods.js';
import type { EtcdContext } from './etcd-context.js';
import { etcdError, etcdErrors } from './etcd-errors.js';
import { keyValue } from './key-requests.js';

/** How a response is made of the keys of a range. */
export interface ResponseOfKeys<Response> {
  /** Its fields without the list. @param more the range has more keys than its limit */
  readonly summary: (more: boolean) => Writable<Response>;
  /** Encodes a response that has only a part of its list. */
  readonly part: (keys: readonly KeyValue[]) => Uint8Array;
}

/** A page is the server's own read, with the limits of a reply. */
const local = { keysMax: keysAnsweredMax, bytesMax: keyAnswerBytesMax, changes: 0, noCount: true };

/** A message of a stream is smaller, as in etcd: gRPC's libraries take 4 MiB by default. */
const ofStream = { ...local, bytesMax: mebibyte };

/** Go's client takes no longer message. */
const responseBytesMax = 2 ** 31 - mebibyte;

/** The next page waits while this many bytes wait for the client. */
const queuedBytesMax = 512 * 1024;

/** A client has a minute to read its response, and a second more for each MiB. In a stream, it has
 * a minute for each message. */
const readMillis = { base: 60_000, perByte: 1000 / mebibyte };

/** Some keys of a range, and the keys after them; null: they are the last. */
interface Page {
  readonly keys: readonly KeyValue[];
  readonly more: boolean;
  readonly rest: RangeOp | null;
}

/** A range that is being answered. */
interface LongRange {
  readonly call: Call<object>;
  /** The pages that are not sent yet: first those in memory, then the keys to read. */
  readonly kept: Queue<Uint8Array>;
  unkept: RangeOp | null;
  /** Ends the hold on its revision. */
  readonly release: () => void;
  /** Ends the call if its client does not read. */
  deadline: Timer | null;
}

/** One that has a single response. */
interface MeasuredRange extends LongRange, ResponseOfKeys<object> {
  /** The keys that are not measured yet, and the length of the others. */
  unmeasured: RangeOp;
  bytes: number;
}

/** Sends at most one page, and then calls `done`. */
type Step = (done: () => void) => void;

/** The long ranges of one server. */
export class LongRanges {
  readonly #context: EtcdContext;
  readonly #measuring = new Queue<MeasuredRange>();
  readonly #steps = new Queue<Step>();

  constructor(context: EtcdContext) {
    this.#context = context;
  }

  /** Sends one response. @param op sorted by key, and with a revision that was read in this turn */
  answer<Response extends object>(
    op: RangeOp,
    call: Call<Response>,
    response: ResponseOfKeys<Response>,
  ): void {
    const unmeasured: RangeOp = { ...op, local, page: 'next' };
    this.#measuring.push({ ...this.#begin(op, call), ...response, unmeasured, bytes: 0 });
    if (this.#measuring.length === 1) this.#measure();
  }

  /**
   * Sends a message for each page. Only the last one may have no keys, as Kubernetes requires.
   * @param op as for `answer`
   * @param summary the other fields, which only the last message has
   */
  stream(op: RangeOp, call: Call<RangeStreamResponse>, summary: Writable<RangeResponse>): void {
    const range = this.#begin(op, call);
    range.unkept = { ...op, local: ofStream, page: 'next' };
    this.#limitTime(range, readMillis.base);
    this.#send(range, ({ keys, more, rest }) => {
      this.#limitTime(range, readMillis.base);
      const kvs = keys.map(keyValue);
      call.send({ range_response: rest === null ? { ...summary, kvs, more } : { kvs } });
    });
  }

  #begin({ revision }: RangeOp, call: Call<object>): LongRange {
    const release = this.#context.state.keyChanges.hold(revision);
    return { call, kept: new Queue(), unkept: null, release, deadline: null };
  }

  #measure(): void {
    const range = this.#measuring.at(0) as MeasuredRange;
    this.#read(range, range.unmeasured, (page) => {
      if (page !== null) this.#count(range, range.part(page.keys));
      if (page?.rest) range.unmeasured = page.rest;
      else {
        this.#measuring.shift();
        if (page === null) this.#forget(range);
        else this.#reply(range, page.more);
      }
      if (this.#measuring.length > 0) this.#context.clock.afterTurn(() => this.#measure());
    });
  }

  /** Adds a page to the length of the response, and keeps it if there is memory. */
  #count(range: MeasuredRange, part: Uint8Array): void {
    const bytes = part.length;
    range.bytes += bytes;
    if (range.bytes > responseBytesMax) return range.call.fail(etcdErrors.tooManyBytes);
    // The other calls of its client need memory too.
    const { account } = range.call;
    if (range.unkept === null && account?.hasRoom(2 * bytes)) {
      range.kept.push(part);
      account.reserve(bytes);
    } else range.unkept ??= range.unmeasured;
  }

  #reply(range: MeasuredRange, more: boolean): void {
    const { call, bytes } = range;
    this.#limitTime(range, readMillis.base + bytes * readMillis.perByte);
    call.beginReply(range.summary(more), bytes);
    this.#send(range, ({ keys }) => call.sendPart(range.part(keys)));
  }

  /** Sends all pages, and ends the call. @param sendPage for those that were not kept */
  #send(range: LongRange, sendPage: (page: Page) => void): void {
    const { call, kept } = range;
    let isPaused = false;
    const step: Step = (done) => {
      const sent = (): void => {
        if (kept.length === 0 && range.unkept === null) call.end();
        this.#enqueue(step);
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
      if (isPaused) this.#enqueue(step);
      isPaused = false;
    });
    call.onCancelled(() => this.#forget(range));
    this.#enqueue(step);
  }

  /** Runs a step after those of the other calls, in a turn of its own. */
  #enqueue(step: Step): void {
    const [steps, { clock }] = [this.#steps, this.#context];
    const runFirst = (): void =>
      steps.at(0)?.(() => {
        steps.shift();
        if (steps.length > 0) clock.afterTurn(runFirst);
      });
    steps.push(step);
    if (steps.length === 1) clock.afterTurn(runFirst);
  }

  /** Replaces the time that the client has left, milliseconds. */
  #limitTime(range: LongRange, millis: number): void {
    range.deadline?.cancel();
    range.deadline = this.#context.clock.after(millis, () => {
      range.call.fail(etcdErrors.notRead);
      this.#forget(range);
    });
  }

  /** Reads the first page of some keys. @param done gets null if the call is over */
  #read(range: LongRange, op: RangeOp, done: (page: Page | null) => void): void {
    const { call } = range;
    if (call.isClosed) return done(null);
    this.#context.replica.readKeys(op, 'stale', (outcome) => {
      if (!outcome.ok) call.fail(etcdError(outcome.error));
      if (!outcome.ok || call.isClosed) return done(null);
      const { keys, more } = replyOf(outcome.value.result, 'range');
      done({ keys, more, rest: more ? restOf(op, keys) : null });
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
