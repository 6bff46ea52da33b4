/**
 * Gives every operation on an object store a deadline, and repeats the operation after a transient
 * error. A restore may need ten thousand files, and must not fail because one download breaks off.
 *
 * Invariant: no call, and no read of a stream, waits for ever.
 */

import { Readable } from 'node:stream';
import type { Clock } from '../../../base/clock.js';
import { nodeClock } from '../../../base/node-clock.js';
import type { ObjectStore } from './object-store.js';

/** The longest time that an operation may make no progress, milliseconds. `usual` leaves room for
 * the three attempts of ten seconds that AWS's SDK makes. An upload shows progress only with each
 * part of 16 MiB. */
const idleMillisMax = { usual: 40_000, upload: 600_000 };

/** The pauses before the retries, milliseconds. After any progress, the next failure starts again
 * with the first pause. */
const pausesMillis = [250, 1000, 4000];

const transientCodes = /^(ECONNRESET|ECONNABORTED|EPIPE|ETIMEDOUT|EAI_AGAIN|EIO|ESTALE)$/;

/** Wraps an object store, and adds deadlines and retries. */
export class RetryingStore implements ObjectStore {
  readonly #store: ObjectStore;
  readonly #clock: Pick<Clock, 'after'>;

  constructor(store: ObjectStore, clock: Pick<Clock, 'after'> = nodeClock) {
    this.#store = store;
    this.#clock = clock;
  }

  list(folder: string, after: string): AsyncIterable<string> {
    let last = after;
    return this.#resuming(
      () => this.#store.list(folder, last)[Symbol.asyncIterator](),
      (name) => {
        last = name;
      },
    );
  }

  /** Opens an object for reading. A download that breaks off continues at the byte where it
   * stopped. */
  async get(name: string): Promise<Readable | null> {
    let body = await this.#retried(() => this.#store.get(name));
    if (body === null) return null;
    let [bytes, isFresh] = [0, true];
    const open = async (): Promise<AsyncIterator<Uint8Array>> => {
      if (!isFresh) {
        body?.destroy();
        body = await this.#inTime(this.#store.get(name, bytes));
      }
      isFresh = false;
      if (body === null) throw new Error(`${name} was deleted during its download`);
      return body[Symbol.asyncIterator]();
    };
    const chunks = this.#resuming(open, ({ length }) => {
      bytes += length;
    });
    return Readable.from(chunks, { objectMode: false }).on('close', () => body?.destroy());
  }

  /** Uploads an object. A failed upload is not retried here, because a stream can be read only
   * once; the `Shipper` repeats it. */
  put(name: string, body: Readable): Promise<void> {
    return new Promise((resolve, reject) => {
      const wait = () => this.#clock.after(idleMillisMax.upload, () => reject(timeoutError()));
      let deadline = wait();
      async function* watched(): AsyncGenerator<Uint8Array> {
        for await (const chunk of body) {
          deadline.cancel();
          deadline = wait();
          yield chunk;
        }
      }
      this.#store
        .put(name, Readable.from(watched(), { objectMode: false }))
        .finally(() => deadline.cancel())
        .then(resolve, reject);
    });
  }

  /** Writes an object unless it exists. After a retry, the result may be false although this call
   * has written the object. */
  create(name: string, body: string): Promise<boolean> {
    return this.#retried(() => this.#store.create(name, body));
  }

  delete(name: string): Promise<void> {
    return this.#retried(() => this.#store.delete(name));
  }

  /** Yields all items of an iterator, and opens the iterator again after a transient error.
   * @param open must begin after the last item that was passed to `taken` */
  async *#resuming<Item>(
    open: () => AsyncIterator<Item> | Promise<AsyncIterator<Item>>,
    taken: (item: Item) => void,
  ): AsyncGenerator<Item> {
    let items: AsyncIterator<Item> | null = null;
    for (let failures = 0; ; ) {
      let next: IteratorResult<Item>;
      try {
        items ??= await open();
        next = await this.#inTime(items.next());
      } catch (error) {
        await this.#pauseAfter(error, failures++);
        items = null;
        continue;
      }
      if (next.done) return;
      failures = 0;
      taken(next.value);
      yield next.value;
    }
  }

  async #retried<T>(attempt: () => Promise<T>): Promise<T> {
    for (let failures = 0; ; failures++) {
      try {
        return await this.#inTime(attempt());
      } catch (error) {
        await this.#pauseAfter(error, failures);
      }
    }
  }

  /** Waits before the next retry.
   * @param failures the number of consecutive failures before this error
   * @throws the error if it is not transient, or no retry is left */
  async #pauseAfter(error: unknown, failures: number): Promise<void> {
    const { code = '', name } = error as NodeJS.ErrnoException;
    const millis = pausesMillis[failures];
    if (millis === undefined || !(transientCodes.test(code) || name === 'TimeoutError'))
      throw error;
    await new Promise<void>((resolve) => this.#clock.after(millis, resolve));
  }

  #inTime<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const deadline = this.#clock.after(idleMillisMax.usual, () => reject(timeoutError()));
      work.finally(() => deadline.cancel()).then(resolve, reject);
    });
  }
}

function timeoutError(): Error {
  return Object.assign(new Error('the store does not answer'), { code: 'ETIMEDOUT' });
}
