/**
 * Answers ranges that do not fit one read of the store. etcd sends them in one response, however
 * large, and that begins with its length. So a range is first measured, page by page, and then sent
 * as fast as its client reads. Pages for which there is no memory in between are read again.
 *
 * Invariant: all pages show the same revision, even if it is compacted meanwhile. Only one response
 * is measured at a time.
 */

import { assert } from '../../base/assert.js';
import type { Timer } from '../../base/clock.js';
import type { KeyValue } from '../../base/data.js';
import { keyAnswerBytesMax, keysAnsweredMax } from '../../base/limits.js';
import { Queue } from '../../base/queue.js';
import { mebibyte } from '../../base/units.js';
import type { Call } from '../../grpc/methods.js';
import type { Writable } from '../../grpc/protobuf.js';
import { restOf } from '../../machine/commands/built-commands.js';
import type { RangeOp } from '../../machine/commands/key-commands.js';
import type { EtcdContext } from './etcd-context.js';
import { etcdError, etcdErrors } from './etcd-errors.js';

/** How a response is made of the keys of a range. */
export interface ResponseOfKeys<Response> {
  /** Its fields without the list. @param more the range has more keys than its limit */
  readonly summary: (more: boolean) => Writable<Response>;
  /** Encodes a response that has only a part of its list. */
  readonly part: (keys: readonly KeyValue[]) => Uint8Array;
}

/** A page is the server's own read, with the limits of a reply. */
const local = { keysMax: keysAnsweredMax, bytesMax: keyAnswerBytesMax, changes: 0 };

/** Go's client takes no longer message. */
const responseBytesMax = 2 ** 31 - mebibyte;

/** The next page waits while this many bytes wait for the client. */
const queuedBytesMax = 512 * 1024;

/** A client has a minute to read its response, and a second more for each MiB. */
const readMillis = { base: 60_000, perByte: 1000 / mebibyte };

/** An encoded page, and the keys after it; null: it is the last. */
interface Page {
  readonly part: Uint8Array;
  readonly more: boolean;
  readonly rest: RangeOp | null;
}

/** A range that is being answered. */
interface LongRange extends ResponseOfKeys<object> {
  readonly call: Call<object>;
  /** The keys that are not measured yet, at a fixed revision, and the length of the others. */
  unmeasured: RangeOp;
  bytes: number;
  /** The pages that are not sent yet: first those in memory, then the keys to read again. */
  readonly kept: Queue<Uint8Array>;
  unkept: RangeOp | null;
  /** Ends the hold on that revision. */
  readonly release: () => void;
}

/** The long ranges of one server. */
export class LongRanges {
  readonly #context: EtcdContext;
  readonly #measuring = new Queue<LongRange>();

  constructor(context: EtcdContext) {
    this.#context = context;
  }

  /** @param op sorted by key, and with a revision that was read in this turn */
  answer<Response extends object>(
    op: RangeOp,
    call: Call<Response>,
    response: ResponseOfKeys<Response>,
  ): void {
    const release = this.#context.state.keyChanges.hold(op.revision);
    const unmeasured: RangeOp = { ...op, local, page: 'next' };
    const pages = { bytes: 0, kept: new Queue<Uint8Array>(), unkept: null };
    this.#measuring.push({ call, ...response, unmeasured, release, ...pages });
    if (this.#measuring.length === 1) this.#measure();
  }

  #measure(): void {
    const range = this.#measuring.at(0) as LongRange;
    this.#read(range, range.unmeasured, (page) => {
      if (page !== null) this.#count(range, page.part);
      if (page?.rest) range.unmeasured = page.rest;
      else {
        this.#measuring.shift();
        if (page === null) this.#forget(range);
        else this.#send(range, page.more);
      }
      if (this.#measuring.length > 0) this.#context.clock.afterTurn(() => this.#measure());
    });
  }

  /** Adds a page to the length of the response, and keeps it if there is memory. */
  #count(range: LongRange, part: Uint8Array): void {
    const bytes = part.length;
    range.bytes += bytes;
    if (range.bytes > responseBytesMax) return range.call.fail(etcdErrors.tooManyBytes);
    // The other calls of its client need memory too.
    const { account } = range.call;
    if (range.unkept === null && account?.hasRoom(2 * bytes)) {
      range.kept.push(part);
      account.hold(bytes);
    } else range.unkept ??= range.unmeasured;
  }

  #send(range: LongRange, more: boolean): void {
    const { clock } = this.#context;
    const { call, kept, bytes } = range;
    let isPaused = false;
    const resume = (): void => {
      if (isPaused) clock.afterTurn(next);
      isPaused = false;
    };
    const late: Timer = clock.after(readMillis.base + bytes * readMillis.perByte, () => {
      call.fail(etcdErrors.notRead);
      resume();
    });
    const send = (part: Uint8Array): void => {
      call.sendPart(part);
      if (kept.length === 0 && range.unkept === null) call.end();
      clock.afterTurn(next);
    };
    const next = (): void => {
      if (call.isClosed) {
        late.cancel();
        this.#forget(range);
      } else if (call.queuedBytes >= queuedBytesMax) isPaused = true;
      else if (kept.length > 0) send(this.#takeKept(range));
      else if (call.mustWait?.()) isPaused = true;
      else {
        this.#read(range, range.unkept as RangeOp, (page) => {
          range.unkept = page?.rest ?? null;
          send(page?.part ?? new Uint8Array(0));
        });
      }
    };
    call.onDrained(resume);
    call.onCancelled(resume);
    call.beginReply(range.summary(more), bytes);
    next();
  }

  /** Reads the first page of some keys. @param done gets null if the call is over */
  #read(range: LongRange, op: RangeOp, done: (page: Page | null) => void): void {
    const { call } = range;
    if (call.isClosed) return done(null);
    this.#context.replica.readKeys(op, 'stale', (outcome) => {
      if (!outcome.ok) call.fail(etcdError(outcome.error));
      if (!outcome.ok || call.isClosed) return done(null);
      const { result } = outcome.value;
      assert(result.kind === 'range', 'a range has a result of its kind');
      const { keys, more } = result;
      const part = range.part(keys);
      done({ part, more, rest: more ? restOf(op, keys) : null });
    });
  }

  #takeKept({ call, kept }: LongRange): Uint8Array {
    const part = kept.shift() as Uint8Array;
    call.account?.hold(-part.length);
    return part;
  }

  #forget(range: LongRange): void {
    while (range.kept.length > 0) this.#takeKept(range);
    range.release();
  }
}
