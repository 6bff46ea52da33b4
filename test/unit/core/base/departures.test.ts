/**
 * The work of clients that leave is spread out, but done in order and within a limit.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Departures } from '../../../../src/core/base/departures.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

const rows = [
  { count: 16, after100: 16 },
  { count: 400, after100: 16 + 50 },
  { count: 10_000, after100: 16 + 50 * 25 },
];

for (const { count, after100 } of rows) {
  test(`of ${count} tasks, 16 run at once and all within 800 ms, each time`, () => {
    const clock = new FakeClock();
    const departures = new Departures(clock);
    const pass = (millis: number): void => {
      for (let passed = 0; passed < millis; passed++) clock.pass(1);
    };
    const all = Array.from({ length: count }, (_, at) => at);
    for (let round = 0; round < 2; round++) {
      const done: number[] = [];
      for (const at of all) departures.run(() => done.push(at));
      assert.is(done.length, 16);
      pass(100);
      assert.is(done.length, after100);
      pass(700);
      assert.equal(done, all);
      pass(2);
    }
  });
}

test.run();
