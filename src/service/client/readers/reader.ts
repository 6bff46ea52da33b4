/**
 * The common part of follows and watches: a request that stays open and gets many replies for as
 * long as the program reads. It is sent to the server in use, and again after each loss, from the
 * first item that was not received yet. The server sends no more bytes than the client has granted
 * as credit, so a slow program does not fill the client's memory.
 *
 * Invariant: the program gets each item once, in order. An error comes once, after the items that
 * were received before it, and is the last result. Closing the client is no error: it ends the
 * program's loops.
 */

import { Queue } from '../../../core/base/collections/queue.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import type { EncodedCall } from '../../proto/client/api.ts';
import type { ClusterMove } from '../connection/cluster-binding.ts';
import type { Receiver, Reply } from '../connection/connection.ts';
import type { LinkUserDeps } from '../connection/link.ts';
import { isFinalForReader, nextStep } from '../connection/routing.ts';
import { AbortWatch, abortReason } from '../support/abort.ts';
import type { Refusals } from '../support/refusals.ts';

/**
 * The flow-control window of one follow or watch: the most bytes that are in flight or wait for the
 * program. One response may exceed the window, and so may one revision.
 */
const spaceBytes = 1024 * 1024;

type Result<Item> = IteratorResult<Item, undefined>;

/** A call of `next` that waits for an item. */
interface Waiting<Item> {
  resolve(result: Result<Item>): void;
  reject(error: unknown): void;
}

/** What the readers of one client work with. */
export interface ReaderDeps extends LinkUserDeps {
  /**
   * The client's open follows, watches and waiting calls. Each reader is in this set from its
   * creation to its end, and so gets the events of the connection.
   */
  readonly readers: Set<Reader<unknown>>;
  readonly refusals: Refusals;
}

/**
 * Passes on the items of an iteration that is built from other calls. If these calls fail because
 * the client is closed, the iteration ends without an error.
 */
export async function* untilClosed<Item>(
  client: { readonly isEnded: boolean },
  items: AsyncIterable<Item>,
): AsyncGenerator<Item, undefined, undefined> {
  try {
    for await (const item of items) {
      if (client.isEnded) return;
      yield item;
    }
  } catch (error) {
    if (!client.isEnded) throw error;
  }
}

/** A follow, a watch or a waiting call. The constructor of each subclass ends by calling `ask`. */
export abstract class Reader<Item> implements Receiver {
  readonly kind = 'follow';
  /** Whether the process must not exit while this reader is open. */
  isAwaited = true;
  readonly #deps: ReaderDeps;
  readonly #abort: AbortWatch | null = null;
  readonly #items = new Queue<Item>();
  /** The size of each item in `#items`, bytes. `#itemsBytes` is their sum. */
  readonly #sizes = new Queue<number>();
  #itemsBytes = 0;
  /** The server's remaining flow-control credit: the bytes that it may still send. */
  #granted = 0;
  readonly #waiting = new Queue<Waiting<Item>>();
  #error: unknown = null;
  /** The id of the request on the stream in use; 0: the server has no such request. */
  #id = 0;
  #failures = 0;

  constructor(deps: ReaderDeps, signal: AbortSignal | undefined) {
    this.#deps = deps;
    deps.readers.add(this);
    if (signal?.aborted) this.fail(abortReason(signal));
    else if (signal) this.#abort = new AbortWatch(signal, () => this.fail(abortReason(signal)));
  }

  /** Builds the request that continues at the first item that was not received yet. */
  protected abstract request(): EncodedCall;

  /** Decodes a response, and passes its items to `give`. @throws ProtobufError */
  protected abstract take(response: Uint8Array): void;

  /**
   * Adjusts the reader's position after a move to a cluster that was restored from the former one.
   * @param sharedIndex the last log index that both clusters share
   * @param reason describes the move, for error messages
   */
  protected restored?(sharedIndex: number, reason: string): void;

  get isOpen(): boolean {
    return this.#deps.readers.has(this);
  }

  /** The number of items that the program has not read yet. */
  protected get length(): number {
    return this.#items.length;
  }

  /** Sends the request to the server in use. */
  ask(): void {
    const { link } = this.#deps;
    if (!this.isOpen || this.#id !== 0) return;
    if (!link.isOpen) {
      link.open();
      return;
    }
    this.#id = link.expect(this);
    this.#granted = Math.max(0, spaceBytes - this.#itemsBytes);
    link.post({ id: this.#id, ...this.request(), credit: this.#granted });
  }

  /** Called when the connection has ended, and with it this reader's request on the server. */
  forgetStream(): void {
    this.#id = 0;
  }

  /** Called when the client has moved to another cluster. Fails if that cluster is unrelated. */
  moved({ reason, sharedIndex }: ClusterMove): void {
    if (sharedIndex === null) this.fail(new QuorateError('WRONG_CLUSTER', reason));
    else this.restored?.(sharedIndex, reason);
  }

  replied({ error, response }: Reply, id: number): void {
    if (id !== this.#id) return;
    const { link, clock, rng, refusals } = this.#deps;
    if (error === null) {
      if (this.#failures > 0) refusals.served(this);
      this.#failures = 0;
      link.served();
      this.#granted -= response.length;
      this.take(response);
      this.#grantMore();
      return;
    }
    this.forgetStream();
    if (isFinalForReader(error)) {
      this.fail(QuorateError.from(error));
      return;
    }
    this.#failures += 1;
    refusals.note(this, 'a follow, watch or waiting call', error);
    const step = nextStep(error, this.#failures, rng);
    if (step.move) link.move(error.message);
    else clock.after(step.delayMillis, () => this.ask());
  }

  /** Ends the reader with an error, after the items that were received. */
  fail(error: unknown): void {
    if (!this.#finish()) return;
    const [first, ...others] = this.#waiting.drain();
    if (first) first.reject(error);
    else this.#error = error;
    for (const { resolve } of others) resolve({ done: true, value: undefined });
  }

  next(): Promise<Result<Item>> {
    const next = this.#next();
    this.#grantMore();
    return next;
  }

  return(): Promise<Result<Item>> {
    this.close();
    return Promise.resolve({ done: true, value: undefined });
  }

  /** Ends the reader and drops all unread items. */
  close(): void {
    this.#finish();
    this.#error = null;
    this.#items.drain();
    for (const { resolve } of this.#waiting.drain()) resolve({ done: true, value: undefined });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  /** Gives an item to the program. @param bytes the memory that the item takes until it is read */
  protected give(item: Item, bytes: number): void {
    const waiting = this.#waiting.shift();
    if (waiting) return waiting.resolve({ done: false, value: item });
    this.#items.push(item);
    this.#sizes.push(bytes);
    this.#itemsBytes += bytes;
  }

  /**
   * Grants the server more credit when half of the flow-control window is free. Data that is not a
   * whole item yet does not count, or the end of a large revision could never arrive.
   */
  #grantMore(): void {
    const credit = spaceBytes - this.#granted - this.#itemsBytes;
    if (this.#id === 0 || credit < spaceBytes / 2) return;
    this.#granted += credit;
    this.#deps.link.post({ id: this.#id, credit });
  }

  #next(): Promise<Result<Item>> {
    const item = this.#items.shift();
    this.#itemsBytes -= this.#sizes.shift() ?? 0;
    if (item !== undefined) return Promise.resolve({ done: false, value: item });
    if (this.#error !== null) {
      const error = this.#error;
      this.#error = null;
      return Promise.reject(error);
    }
    if (!this.isOpen) return Promise.resolve({ done: true, value: undefined });
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
  }

  /** Marks the reader as ended, and cancels its request. @returns false if it had already ended. */
  #finish(): boolean {
    if (!this.#deps.readers.delete(this)) return false;
    this.#abort?.stop();
    if (this.#id === 0) return true;
    const { link } = this.#deps;
    link.post({ id: this.#id, cancel: true });
    link.forget(this.#id);
    this.#id = 0;
    return true;
  }
}
