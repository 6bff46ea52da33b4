/**
 * Answers ranges that do not fit one read of the store. etcd sends them in one response, however
 * large. Each turn of the event loop reads and encodes one page, so that heartbeats continue.
 *
 * Invariant: all pages show the same revision, even if it is compacted meanwhile. Only one response
 * is put together at a time.
 */

import { assert } from '../../base/assert.js';
import { keyAnswerBytesMax, keysAnsweredMax } from '../../base/limits.js';
import { Queue } from '../../base/queue.js';
import type { Call } from '../../grpc/methods.js';
import type { Writable } from '../../grpc/protobuf.js';
import { restOf } from '../../machine/commands/built-commands.js';
import type { RangeOp, RangeResult } from '../../machine/commands/key-commands.js';
import { type EtcdContext, responseLimits } from './etcd-context.js';
import { etcdError, etcdErrors } from './etcd-errors.js';
import type { RangeResponse } from './etcd-messages.js';
import { keyValue } from './key-requests.js';

/** The bytes that a key takes in a response besides its name and value, roughly. */
const keyBytes = 32;

/** A page is the server's own read, with the limits of a reply. */
const local = { keysMax: keysAnsweredMax, bytesMax: keyAnswerBytesMax, changes: 0 };

/** A range that is being answered. */
interface LongRange {
  readonly call: Call<Writable<typeof RangeResponse.fields>>;
  /** The fields of the response without its keys. */
  readonly summary: Writable<typeof RangeResponse.fields>;
  /** The keys that are not read yet, at a fixed revision. */
  rest: RangeOp;
  bytes: number;
  /** Ends the hold on that revision. */
  readonly release: () => void;
}

/** See the head of the file. */
export class LongRanges {
  readonly #context: EtcdContext;
  readonly #ranges = new Queue<LongRange>();

  constructor(context: EtcdContext) {
    this.#context = context;
  }

  /** @param op sorted by key, and with a revision that was read in this turn */
  answer(op: RangeOp, call: LongRange['call'], summary: LongRange['summary']): void {
    const release = this.#context.state.keyChanges.hold(op.revision);
    this.#ranges.push({ call, summary, rest: { ...op, local, page: 'next' }, bytes: 0, release });
    if (this.#ranges.length === 1) this.#readPage();
  }

  #readPage(): void {
    const range = this.#ranges.at(0) as LongRange;
    const next = (isDone: boolean): void => {
      if (isDone) this.#ranges.shift()?.release();
      if (this.#ranges.length > 0) this.#context.clock.afterTurn(() => this.#readPage());
    };
    if (range.call.isOver) return next(true);
    this.#context.replica.readKeys(range.rest, 'stale', (outcome) => {
      if (outcome.ok) {
        assert(outcome.value.result.kind === 'range', 'a range has a result of its kind');
        add(range, outcome.value.result, responseLimits(this.#context.options).inPages);
      } else range.call.fail(etcdError(outcome.error));
      next(range.call.isOver);
    });
  }
}

/** Adds a page to the response, and sends it after the last one. */
function add(range: LongRange, { keys, more }: RangeResult, responseBytesMax: number): void {
  const { call, summary } = range;
  for (const { key, value } of keys) range.bytes += key.length + value.length + keyBytes;
  if (range.bytes > responseBytesMax) return call.fail(etcdErrors.tooManyBytes);
  call.addToReply({ kvs: keys.map(keyValue) });
  const rest = more ? restOf(range.rest, keys) : null;
  if (rest === null) call.reply({ ...summary, more });
  else range.rest = rest;
}
