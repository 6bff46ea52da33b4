/**
 * The clock of a process: delays longer than Node's timers know.
 */

// own process: it replaces the global timers

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { backgroundClock, nodeClock } from '../../../../src/core/base/node-clock.ts';

const dayMillis = 24 * 60 * 60 * 1000;
const { setTimeout: realSetTimeout, clearTimeout: realClearTimeout } = globalThis;

/** Node's timers, fired by hand; as they do, they take what is too long for nothing. */
class HandTimers {
  nowMillis = 0;
  readonly #open = new Map<object, { readonly atMillis: number; readonly then: () => void }>();

  constructor() {
    const set = (then: () => void, delayMillis: number): object => {
      const handle = { unref: () => handle };
      const takenMillis = delayMillis > 2 ** 31 - 1 ? 1 : delayMillis;
      this.#open.set(handle, { atMillis: this.nowMillis + takenMillis, then });
      return handle;
    };
    Object.assign(globalThis, {
      setTimeout: set,
      clearTimeout: (handle: object) => this.#open.delete(handle),
    });
  }

  /** How many wait. */
  get size(): number {
    return this.#open.size;
  }

  pass(millis: number): void {
    const endMillis = this.nowMillis + millis;
    for (;;) {
      const [next] = [...this.#open].sort(([, a], [, b]) => a.atMillis - b.atMillis);
      if (next === undefined || next[1].atMillis > endMillis) break;
      this.#open.delete(next[0]);
      this.nowMillis = next[1].atMillis;
      next[1].then();
    }
    this.nowMillis = endMillis;
  }
}

test.after.each(() => {
  Object.assign(globalThis, { setTimeout: realSetTimeout, clearTimeout: realClearTimeout });
});

for (const [name, clock] of Object.entries({ nodeClock, backgroundClock })) {
  test(`${name}: a delay of 90 days ends after 90 days`, () => {
    const timers = new HandTimers();
    let firedAt = 0;
    clock.after(90 * dayMillis, () => {
      firedAt = timers.nowMillis;
    });
    timers.pass(200 * dayMillis);
    assert.is(firedAt, 90 * dayMillis);
    assert.is(timers.size, 0);
  });

  test(`${name}: an endless delay never ends, and can be called off at any time`, () => {
    const timers = new HandTimers();
    const timer = clock.after(Number.POSITIVE_INFINITY, assert.unreachable);
    timers.pass(1000 * dayMillis);
    assert.is(timers.size, 1);
    timer.cancel();
    assert.is(timers.size, 0);
  });
}

test.run();
