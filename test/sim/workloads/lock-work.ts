/**
 * The use of a lock by a client. It waits for the lock, writes under it for a random time, whether
 * it still has the lock or not, and releases it. Each record contains the token of the lock, so the
 * check can prove that no old holder wrote after a new one.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { Lock } from '../../../src/service/client/calls/lock-calls.ts';
import type { Client } from '../../../src/service/client/client.ts';
import type { ClientChecker } from '../checkers/client-checker.ts';
import type { Marks } from '../marks.ts';
import type { OpenCalls } from './open-calls.ts';

/** The stream that is written under the lock. */
export const lockedStream = 'locked';

/** Dependencies of the work. */
export interface LockWorkParts {
  readonly client: Client;
  readonly calls: OpenCalls;
  readonly validate: ClientChecker;
  readonly marks: Marks;
  /** Returns unique texts. */
  readonly texts: (count: number) => string[];
}

/** The use of a lock by a client. */
export class LockWork {
  readonly #rng: Rng;
  readonly #parts: LockWorkParts;
  #lock: Lock | null = null;
  #isWaiting = false;
  #isResting = false;

  constructor(rng: Rng, parts: LockWorkParts) {
    this.#rng = rng;
    this.#parts = parts;
  }

  /** Starts a random operation, or none. */
  ask(): void {
    if (this.#lock !== null) this.#write(this.#lock);
    else if (!this.#isWaiting && this.#rng.below(3) === 0) this.#wait();
  }

  /** Releases the lock and does not take it again. */
  rest(): void {
    this.#isResting = true;
    this.#giveBack();
  }

  /** Drops the lock without releasing it. */
  die(): void {
    this.#lock = null;
  }

  #wait(): void {
    const { client, calls, marks } = this.#parts;
    const ttlMillis = this.#rng.between(1000, 3000);
    const waitMillis = this.#rng.below(8000);
    this.#isWaiting = true;
    calls.when(
      client.lock('one', { ttlMillis, waitMillis }),
      (lock) => {
        this.#isWaiting = false;
        this.#lock = lock;
        marks.hit('lock held');
        if (this.#isResting) this.#giveBack();
      },
      () => {
        this.#isWaiting = false;
      },
    );
  }

  /** Appends a record, usually without checking whether the lock is lost. */
  #write(lock: Lock): void {
    const rng = this.#rng;
    if (rng.below(10) === 0 || (lock.signal.aborted && rng.below(4) === 0)) {
      this.#giveBack();
      return;
    }
    const { client, calls, validate, marks, texts } = this.#parts;
    // Deletes the key of the lock, without notice to its holder.
    if (rng.below(12) === 0) calls.when(client.delete(lock.key), () => {});
    const text = `${texts(1)[0]}.${lock.token}`;
    calls.when(
      client.append(text, { stream: lockedStream, fence: lock }),
      ({ seq, index }) => validate.appended(lockedStream, [text], seq, index),
      (isSure, { code }) => {
        validate.failed(text, isSure);
        if (code === 'FENCED') marks.hit('old holder rejected');
      },
    );
  }

  #giveBack(): void {
    const lock = this.#lock;
    this.#lock = null;
    if (lock !== null) this.#parts.calls.when(lock.release(), () => {});
  }
}
