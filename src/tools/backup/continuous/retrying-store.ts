/**
 * Gives every operation on an object store a deadline, and repeats the operation after a transient
 * error. A restore may need ten thousand files, and must not fail because one download breaks off.
 *
 * Invariants: no call, and no read of a stream, waits for ever. Each fails with the code
 * DISK_FAILED, so that a broken download is not mistaken for a damaged file.
 */

import { Readable } from 'node:stream';
import type { Clock } from '../../../base/clock.js';
import { QuorateError } from '../../../base/errors.js';
import { nodeClock } from '../../../base/node-clock.js';
import type { ObjectStore } from './object-store.js';

/** The longest time that an operation may make no progress, milliseconds. `usual` leaves room for
 * the three attempts of ten seconds that AWS's SDK makes. An upload shows progress only with each
 * part of 16 MiB. */
const idleMillisMax = { usual: 40_000, upload: 600_000 };

/** The pauses before the retries, milliseconds. After any progress, the next failure starts again
 * with the first pause. */
const pausesMillis = [250, 1000, 4000];

const transientCodes = /^(ECONNRESET|ECONNABORTED|EPIPE|ETIMEDOUT|TIMEOUT|EAI_AGAIN|EIO|ESTALE)$/;

/** Wraps an object store, and adds deadlines and retries. */
export class RetryingStore implements ObjectStore {
  readonly #store: ObjectStore;
  readonly #location: string;
  readonly #clock: Pick<Clock, 'after'>;

  /** @param location begins the message of each error */
  constructor(store: ObjectStore, location: string, clock: Pick<Clock, 'after'> = nodeClock) {
    this.#store = store;
    this.#location = location;
    this.#clock = clock;
  }

  async *list(folder: string, after: string): AsyncGenerator<string> {
    let last = after;
    const open = () => this.#store.list(folder, last);
    for await (last of this.#resuming(open(), open)) yield last;
  }

  /** Opens an object for reading. A download that breaks off continues at the byte where it
   * stopped. */
  async get(name: string): Promise<Readable | null> {
    let body = await this.#retried(() => this.#inTime(this.#store.get(name)));
    if (body === null) return null;
    let bytes = 0;
    const reopen = async (): Promise<AsyncIterable<Uint8Array>> => {
      body?.destroy();
      body = await this.#inTime(this.#store.get(name, bytes));
      if (body === null) throw new Error(`${name} was deleted during its download`);
      return body;
    };
    const chunks = tapped(this.#resuming(body, reopen), ({ length }) => {
      bytes += length;
    });
    return chunks.on('close', () => body?.destroy());
  }

  /** Uploads an object. A failed upload is not retried here, because a stream can be read only
   * once; the `Shipper` repeats it. */
  put(name: string, body: Readable): Promise<void> {
    const upload = (progressed: () => void) => this.#store.put(name, tapped(body, progressed));
    return withDeadline(this.#clock, idleMillisMax.upload, upload).catch((error) =>
      this.#fail(error),
    );
  }

  /** Writes an object unless it exists. After a retry, the result may be false although this call
   * has written the object. */
  create(name: string, body: string): Promise<boolean> {
    return this.#retried(() => this.#inTime(this.#store.create(name, body)));
  }

  delete(name: string): Promise<void> {
    return this.#retried(() => this.#inTime(this.#store.delete(name)));
  }

  /** Yields all items of `source`, and continues with a new source after a transient error.
   * @param reopen must begin after the last item that was yielded */
  async *#resuming<Item>(
    source: AsyncIterable<Item>,
    reopen: () => AsyncIterable<Item> | Promise<AsyncIterable<Item>>,
  ): AsyncGenerator<Item> {
    let items = source[Symbol.asyncIterator]();
    for (;;) {
      const next = await this.#retried(async (isRetry) => {
        if (isRetry) items = (await reopen())[Symbol.asyncIterator]();
        return this.#inTime(items.next());
      });
      if (next.done) return;
      yield next.value;
    }
  }

  /** Repeats `attempt` after a transient error, until no pause is left. */
  async #retried<T>(attempt: (isRetry: boolean) => Promise<T>): Promise<T> {
    for (let failures = 0; ; failures++) {
      try {
        return await attempt(failures > 0);
      } catch (error) {
        const { code = '', name } = error as NodeJS.ErrnoException;
        const isTransient = transientCodes.test(code) || name === 'TimeoutError';
        const millis = pausesMillis[failures];
        if (millis === undefined || !isTransient) this.#fail(error);
        await new Promise<void>((resolve) => this.#clock.after(millis, resolve));
      }
    }
  }

  #inTime<T>(work: Promise<T>): Promise<T> {
    return withDeadline(this.#clock, idleMillisMax.usual, () => work);
  }

  #fail(error: unknown): never {
    // Node's error for a failed connection to several addresses has no message, so its code is
    // shown instead.
    const { message, code } = error as NodeJS.ErrnoException;
    throw new QuorateError('DISK_FAILED', `${this.#location}: ${message || code}`);
  }
}

/** Waits for work on an object store. The work is not cancelled at the deadline.
 * @param work gets a function that it may call after progress, to get `millis` anew
 * @throws QuorateError TIMEOUT after `millis` without progress */
export function withDeadline<T>(
  clock: Pick<Clock, 'after'>,
  millis: number,
  work: (progressed: () => void) => Promise<T>,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const expire = (): void => reject(new QuorateError('TIMEOUT', 'the store does not answer'));
    let deadline = clock.after(millis, expire);
    const progressed = (): void => {
      deadline.cancel();
      deadline = clock.after(millis, expire);
    };
    work(progressed)
      .finally(() => deadline.cancel())
      .then(resolve, reject);
  });
}

/** Returns a stream of `chunks`, and calls `seen` with each chunk before the stream gets it. */
function tapped(chunks: AsyncIterable<Uint8Array>, seen: (chunk: Uint8Array) => void): Readable {
  async function* passed(): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      seen(chunk);
      yield chunk;
    }
  }
  return Readable.from(passed(), { objectMode: false });
}
