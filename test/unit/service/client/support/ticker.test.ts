/**
 * The clients of a process share one timer, which runs only while one of them is busy.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { tickerOf } from '../../../../../src/service/client/support/ticker.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** A client that needs this many ticks. */
function busyFor(ticks: number) {
  const client = { ticks: 0, tick: () => ++client.ticks < ticks };
  return client;
}

test('busy clients share one timer, and idle ones have none', async () => {
  const clock = new FakeClock();
  const clients = [1, 2, 3].map(busyFor);
  for (const client of [...clients, ...clients]) tickerOf(clock).add(client);
  assert.is(clock.waiting, 1);
  await clock.elapse(1000);
  assert.equal([clients.map(({ ticks }) => ticks), clock.waiting], [[1, 2, 3], 0]);
});

test('the timer ends with the last client that is removed', () => {
  const clock = new FakeClock();
  const ticker = tickerOf(clock);
  const clients = [9, 9].map(busyFor);
  for (const client of clients) ticker.add(client);
  const timers = clients.map((client) => {
    ticker.remove(client);
    return clock.waiting;
  });
  assert.equal(timers, [1, 0]);
});

test('the running clock does not stop while no client is busy', async () => {
  const clock = new FakeClock();
  const ticker = tickerOf(clock);
  ticker.add(busyFor(1));
  await clock.elapse(5000);
  assert.is(ticker.runningClock.monotonicMillis(), clock.monotonicMillis());
});

test.run();
