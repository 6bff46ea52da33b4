/**
 * What two servers know of each other's topics, also while a program changes them in a flood.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { Directory } from '../../../../../src/service/serving/messages/directory.ts';
import {
  Exchange,
  type ExchangeDeps,
} from '../../../../../src/service/serving/messages/exchange.ts';
import type { Outgoing } from '../../../../../src/service/serving/messages/outbox.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** The exchanges of `a` and `b`, whose messages wait until `deliver`. */
function startPair() {
  const clock = new FakeClock();
  const value = ['a', 'b'].map((peerId) => ({ peerId, health: 'alive' }));
  const roster = { members: { ok: true, value } } as unknown as ExchangeDeps['roster'];
  const waiting: (readonly [from: string, to: readonly string[], Outgoing])[] = [];
  const exchangeOf = (self: string) =>
    new Exchange({
      ...{ clock, self, roster, rng: new Rng(1), directory: new Directory(clock, roster) },
      messenger: { send: (to, outgoing) => void waiting.push([self, to, outgoing]) },
      ...{ gap: () => assert.unreachable('a gap'), broke: () => {}, answered: () => {} },
    });
  const pair = { a: exchangeOf('a'), b: exchangeOf('b') };
  const deliver = (): void => {
    for (clock.settle(); waiting.length > 0; clock.settle()) {
      const [from, to, { message, done }] = waiting.shift() as (typeof waiting)[number];
      for (const name of to) pair[name as 'a' | 'b'].received(from, message);
      done?.([]);
    }
  };
  const waitingBytes = () => waiting.reduce((sum, one) => sum + one[2].message.data.length, 0);
  return { ...pair, clock, deliver, waitingBytes };
}

test('a flood of changes does not pile up, and no broadcast is left out because of it', () => {
  const { a, b, clock, deliver, waitingBytes } = startPair();
  for (const topic of ['only b', 'both later']) b.count(topic, 1);
  deliver();
  clock.pass(1000);
  assert.equal(b.interestedIn('both later'), ['b']);

  const flood = (): number => {
    for (let number = 0; number < 15_000; number++) {
      for (const change of [1, -1] as const) a.count(`room ${number}`, change);
      if (number % 500 === 0) clock.settle();
    }
    return waitingBytes();
  };
  assert.is(flood(), flood());
  a.count('both later', 1);
  deliver();
  clock.pass(900);
  assert.equal(b.interestedIn('both later'), ['a', 'b']);

  clock.pass(200);
  deliver();
  assert.equal(b.interestedIn('both later'), ['a', 'b']);
  assert.equal(b.interestedIn('only b'), ['b']);
});

test.run();
