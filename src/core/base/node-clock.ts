/**
 * The clock of a process: it implements base/clock with Node's timers. Servers and clients use no
 * other clock, so tests can replace it. A server's timers keep the process alive. A client's timers
 * do not: client/connect.ts keeps the process alive only while a caller waits.
 */

import type { Clock, Timer } from './clock.ts';
import { turnEndOf } from './turn-end.ts';

/** Longest delay of Node's timers. Node changes a longer delay to 1 ms. */
const timerMillisMax = 2 ** 31 - 1;

class NodeTimer implements Timer {
  #handle: ReturnType<typeof setTimeout>;

  constructor(delayMillis: number, then: () => void, keepsAlive: boolean) {
    this.#handle = this.#start(delayMillis, then, keepsAlive);
  }

  /** Starts a timer. A delay over the limit takes several timers, one after the other. */
  #start(delayMillis: number, then: () => void, keepsAlive: boolean) {
    const isLong = delayMillis > timerMillisMax;
    const restart = () => {
      this.#handle = this.#start(delayMillis - timerMillisMax, then, keepsAlive);
    };
    const handle = isLong ? setTimeout(restart, timerMillisMax) : setTimeout(then, delayMillis);
    if (!keepsAlive) handle.unref();
    return handle;
  }

  cancel(): void {
    clearTimeout(this.#handle);
  }
}

/** The clock of this process. */
export const nodeClock: Clock = {
  monotonicMillis: () => performance.now(),
  wallMillis: () => Date.now(),
  after: (delayMillis, then) => new NodeTimer(delayMillis, then, true),
  afterTurn: (then) => {
    setImmediate(then);
  },
  atTurnEnd: turnEndOf((then) => setImmediate(then)),
};

/** Like `nodeClock`, but its timers do not keep the process alive. */
export const backgroundClock: Clock = {
  ...nodeClock,
  source: nodeClock,
  after: (delayMillis, then) => new NodeTimer(delayMillis, then, false),
};

/**
 * Waits for `work`, but no longer than `millis` on `clock`. The work is not cancelled at that time.
 * This function is not in base/clock, because pure code has no promises.
 * @throws the error of `work`, if it fails in time
 */
export function waitAtMost(clock: Clock, millis: number, work: Promise<unknown>): Promise<void> {
  return new Promise((resolve, reject) => {
    const late = clock.after(millis, resolve);
    void work.then(() => resolve(), reject).finally(() => late.cancel());
  });
}
