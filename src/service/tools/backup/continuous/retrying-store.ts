/**
 * Every call to an object store passes this class. It limits the time without progress, repeats a
 * call that has failed, and renews the credentials. A restore may need ten thousand files, and must
 * not fail because of a short outage.
 *
 * Invariants: no call, and no read of a stream, waits for ever. Each fails with the code
 * DISK_FAILED, so that a broken download is not mistaken for a damaged file.
 */

import { randomInt } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { Backoff, withJitter } from '../../../../core/base/backoff.ts';
import type { Clock } from '../../../../core/base/clock.ts';
import { hasCode, QuorateError } from '../../../../core/base/errors.ts';
import { nodeClock } from '../../../../core/base/node-clock.ts';
import { Rng } from '../../../../core/base/rng.ts';
import { mebibyte } from '../../../../core/base/text/units.ts';
import type { ObjectStore } from './object-store.ts';
import { type FailureKind, failureText, kindOf } from './store-failures.ts';

/** The longest time that a call may make no progress, milliseconds. An upload shows progress only
 * with each part of 16 MiB, and a disk shows none while it syncs. So an upload gets `perMebibyte`
 * more for what it has sent, up to `upload`. */
export const idleMillisMax = { usual: 40_000, perMebibyte: 35_000, upload: 600_000 };

/**
 * How long a failing call is repeated, milliseconds.
 * - `long` outlasts the restart of a store. It is for work that would otherwise begin anew.
 * - `short` is for the backup agent. It tries again in its next round anyway, and the alarm should
 *   name the reason.
 * - `unknown` is for a store that has never answered, whose address is probably wrong.
 */
export const patienceMillis = { long: 60_000, unknown: 10_000, short: 4000 };

/** The pauses before retries, milliseconds. They get jitter, so that parallel downloads do not
 * return to a busy store all at once. */
const backoff = new Backoff(200, 4000);

/** The options of a `RetryingStore`. */
export interface RetryingOptions {
  /** Begins the message of each error. */
  readonly location: string;
  /** How long a failing call is repeated, milliseconds. @default patienceMillis.long */
  readonly patience?: number | undefined;
  readonly clock?: Pick<Clock, 'after' | 'monotonicMillis'>;
}

/** Wraps an object store, and adds deadlines, retries and fresh credentials. */
export class RetryingStore {
  readonly #store: ObjectStore;
  readonly #location: string;
  readonly #patience: number;
  readonly #rng = new Rng(randomInt(2 ** 47));
  readonly #clock: Pick<Clock, 'after' | 'monotonicMillis'>;
  /** Whether a call has succeeded, or the store has said that it is busy. */
  #hasAnswered = false;
  #openCalls = 0;

  constructor(store: ObjectStore, options: RetryingOptions) {
    this.#store = store;
    this.#location = options.location;
    this.#patience = options.patience ?? patienceMillis.long;
    this.#clock = options.clock ?? nodeClock;
  }

  /** Whether a call has passed its deadline, and has still not returned. */
  get isHanging(): boolean {
    return this.#openCalls > 0;
  }

  /** As `ObjectStore.list`. A listing that breaks off continues after its last name. */
  async *list(folder: string, after: string): AsyncGenerator<string> {
    let last = after;
    const open = () => this.#store.list(folder, last);
    for await (last of this.#resuming(open(), open)) yield last;
  }

  /** Opens an object for reading; null if there is no such object. A download that breaks off
   * continues at the byte where it stopped. */
  async get(name: string): Promise<Readable | null> {
    let body = await this.#call(() => this.#store.get(name));
    if (body === null) return null;
    let bytes = 0;
    const reopen = async (): Promise<AsyncIterable<Uint8Array>> => {
      body?.destroy();
      body = await this.#store.get(name, bytes);
      if (body === null) throw new Error(`${name} was deleted during its download`);
      return body;
    };
    const chunks = tapped(this.#resuming(body, reopen), ({ length }) => {
      bytes += length;
    });
    return chunks.on('close', () => body?.destroy());
  }

  /** Reads a small object; null if there is no such object. A retry begins at the first byte,
   * because the object may have been replaced. */
  readText(name: string): Promise<string | null> {
    return this.#call(async () => {
      const body = await this.#store.get(name);
      return body && String(await buffer(body));
    });
  }

  /** Uploads an object. @param open returns the content anew for each attempt */
  put(name: string, open: () => Readable | Promise<Readable>): Promise<void> {
    return this.#retried(async () => {
      const body = await open();
      let bytes = 0;
      const repeat = <T>(request: () => Promise<T>): Promise<T> =>
        // A large upload would have to begin anew, so it outlasts an outage as a restore does.
        this.#retried(request, bytes > 16 * mebibyte ? patienceMillis.long : this.#patience);
      const upload = (signal: AbortSignal, progressed: (millis: number) => void) => {
        const chunks = tapped(body, ({ length }) => {
          bytes += length;
          const { usual, perMebibyte, upload: max } = idleMillisMax;
          progressed(Math.min(usual + (perMebibyte * bytes) / mebibyte, max));
        });
        return this.#store.put(name, chunks, { signal, repeat });
      };
      await this.#inTime(upload).finally(() => body.destroy());
    });
  }

  /** As `ObjectStore.create`. After a retry, the result may be false although this call has written
   * the object. */
  create(name: string, body: string): Promise<boolean | null> {
    return this.#call(() => this.#store.create(name, body));
  }

  delete(name: string): Promise<void> {
    return this.#call(() => this.#store.delete(name));
  }

  /** Waits on this store's clock. */
  pause(millis: number): Promise<void> {
    return new Promise((resolve) => this.#clock.after(millis, resolve));
  }

  /** Yields all items of `source`, and continues with a new source after an error.
   * @param reopen must begin after the last item that was yielded */
  async *#resuming<Item>(
    source: AsyncIterable<Item>,
    reopen: () => AsyncIterable<Item> | Promise<AsyncIterable<Item>>,
  ): AsyncGenerator<Item> {
    let items = source[Symbol.asyncIterator]();
    for (;;) {
      const next = await this.#retried(async (isRetry) => {
        if (isRetry) items = (await this.#inTime(async () => reopen()))[Symbol.asyncIterator]();
        return this.#inTime(() => items.next());
      });
      if (next.done) return;
      yield next.value;
    }
  }

  #call<T>(work: () => Promise<T>): Promise<T> {
    return this.#retried(() => this.#inTime(work));
  }

  /** Repeats `attempt` once after any error, and for longer if waiting may help. */
  async #retried<T>(attempt: (isRetry: boolean) => Promise<T>, patience = this.#patience) {
    let failedAt = 0;
    for (let failures = 0; ; failures++) {
      try {
        const result = await attempt(failures > 0);
        this.#hasAnswered = true;
        return result;
      } catch (error) {
        // With this code, a request within the attempt has had its retries.
        if (hasCode(error, 'DISK_FAILED')) throw error;
        const [kind, now] = [kindOf(error), this.#clock.monotonicMillis()];
        if (kind === 'busy') this.#hasAnswered = true;
        else this.#store.renew?.();
        if (failures === 0) failedAt = now;
        else if (now - failedAt >= Math.min(patience, this.#patienceFor(kind))) {
          throw new QuorateError('DISK_FAILED', `${this.#location}: ${failureText(error)}`);
        }
        if (kind !== 'refused')
          await this.pause(withJitter(backoff.after(failures + 1), this.#rng));
      }
    }
  }

  #patienceFor(kind: FailureKind): number {
    if (kind === 'refused') return 0;
    if (this.#hasAnswered) return patienceMillis.long;
    return kind === 'login' ? 0 : patienceMillis.unknown;
  }

  #inTime<T>(work: Work<T>): Promise<T> {
    return withDeadline(this.#clock, idleMillisMax.usual, (signal, progressed) => {
      const working = work(signal, progressed);
      const returned = (): void => void this.#openCalls--;
      signal.addEventListener('abort', () => {
        this.#openCalls++;
        working.then(returned, returned);
      });
      return working;
    });
  }
}

/** Work with a deadline. `signal` is aborted at the deadline, and `progressed` moves the deadline
 * to this many milliseconds from now. */
type Work<T> = (signal: AbortSignal, progressed: (millis: number) => void) => Promise<T>;

/** Waits for work on an object store.
 * @throws QuorateError TIMEOUT after `millis` without progress */
export function withDeadline<T>(
  clock: Pick<Clock, 'after'>,
  millis: number,
  work: Work<T>,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const late = new AbortController();
    let hasEnded = false;
    const expire = (): void => {
      hasEnded = true;
      const error = new QuorateError('TIMEOUT', 'the store does not answer');
      reject(error);
      late.abort(error);
    };
    let deadline = clock.after(millis, expire);
    const progressed = (more: number): void => {
      deadline.cancel();
      if (!hasEnded) deadline = clock.after(more, expire);
    };
    work(late.signal, progressed)
      .finally(() => {
        hasEnded = true;
        deadline.cancel();
      })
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
