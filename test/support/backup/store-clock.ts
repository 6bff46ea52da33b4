/**
 * The clock of a `RetryingStore` whose calls do real I/O. Pauses take no real time, and a deadline
 * passes only when the test fires it. So the load of the machine cannot change the result.
 */

import type { Timer } from '../../../src/core/base/clock.ts';
import { idleMillisMax } from '../../../src/service/tools/backup/continuous/retrying-store.ts';
import { FakeClock } from '../fake-clock.ts';

export class StoreClock extends FakeClock {
  override after(millis: number, then: () => void): Timer {
    const endMillis = this.monotonicMillis() + millis;
    const end = (): void => {
      this.block(Math.max(0, endMillis - this.monotonicMillis()));
      then();
    };
    if (millis >= idleMillisMax.usual) return super.after(millis, end);
    setImmediate(end);
    return { cancel: () => {} };
  }
}
