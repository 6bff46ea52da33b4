/**
 * The clock of a `RetryingStore` whose calls do real I/O. Pauses take no real time, and a deadline
 * passes only when the test says so. So the load of the machine cannot change the result.
 */

import type { Timer } from '../../../src/base/clock.js';
import { idleMillisMax } from '../../../src/tools/backup/continuous/retrying-store.js';

export class StoreClock {
  #nowMillis = 0;
  readonly #deadlines = new Set<() => void>();

  monotonicMillis(): number {
    return this.#nowMillis;
  }

  after(millis: number, then: () => void): Timer {
    const endMillis = this.#nowMillis + millis;
    const fire = (): void => {
      this.#nowMillis = Math.max(this.#nowMillis, endMillis);
      then();
    };
    if (millis < idleMillisMax.usual) setImmediate(fire);
    else this.#deadlines.add(fire);
    return { cancel: () => void this.#deadlines.delete(fire) };
  }

  /** Lets all deadlines pass that are set now. */
  expire(): void {
    for (const fire of [...this.#deadlines]) if (this.#deadlines.delete(fire)) fire();
  }
}
