/**
 * A consumer whose calls are played by hand, for orders of events that real servers rarely make.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Consumer, type ConsumerSettings } from '../../../../src/service/client/calls/consumer.ts';
import type { Lease } from '../../../../src/service/client/calls/lease.ts';
import { LoneRuns } from '../../../../src/service/client/calls/lone-runs.ts';
import { Refusals } from '../../../../src/service/client/support/refusals.ts';
import type { JobHandler } from '../../../../src/service/client/types/group-shapes.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

/** A consumer that gets record 7 once, and has 100 ms for it. Its transactions stay open. */
function consumerOf(handler: JobHandler, deliveriesMax: number) {
  const clock = new FakeClock();
  let blockedMillis = 0;
  const monotonicMillis = clock.monotonicMillis.bind(clock);
  clock.monotonicMillis = () => monotonicMillis() + blockedMillis;
  const names = { stream: 'jobs', group: 'workers', deadLetterStream: 'dead' };
  const settings = { ...names, concurrency: 2, ackTimeoutMillis: 100, deliveriesMax, onError() {} };
  const [undelivered, retried]: [number[], number[]] = [[7], []];
  const transactions: ((error: Error) => void)[] = [];
  const handlers = { count: 0, onFree: () => {}, fail: () => {} };
  new Consumer(settings as unknown as ConsumerSettings, handler, handlers, {
    clock,
    refusals: new Refusals(clock, () => assert.unreachable()),
    loneRuns: new LoneRuns(),
    lease: { id: 1, signal: new AbortController().signal, remainingMillis: 1 } as Lease,
    consume: async ({ retries }) => {
      retried.push(...(retries ?? []).map(({ seq = 0 }) => seq));
      return { seqs: undelivered.splice(0), deliveries: 1, index: 2 };
    },
    read: async (seq) => [{ seq, index: 1, term: 1, timeMillis: 0, data: new Uint8Array(0) }],
    write: () => new Promise((_, reject) => transactions.push(reject)),
    wait: () => () => {},
  });
  const pass = async (...steps: readonly number[]): Promise<void> => {
    for (const millis of steps) {
      clock.pass(millis);
      clock.settle();
      await new Promise(setImmediate);
    }
  };
  /** Lets time pass in which no timer fires. */
  const block = (millis: number): void => {
    blockedMillis += millis;
  };
  return { pass, block, retried, transactions };
}

test('a record is returned if its transaction fails after the time to acknowledge', async () => {
  const handler: JobHandler = (job) => job.ack([{ add: 'done', amount: 1 }]);
  const { pass, retried, transactions } = consumerOf(handler, 5);
  await pass(0, 250, 0);
  assert.equal(retried, [], 'the transaction may still succeed');
  transactions[0]?.(new Error('timeout'));
  await pass(0, 0);
  assert.equal(retried, [7]);
});

test('a last delivery that times out is given up, unless the process was blocked', async () => {
  for (const blockedMillis of [0, 2000]) {
    const { pass, block, retried, transactions } = consumerOf(() => new Promise(() => {}), 1);
    await pass(0);
    block(blockedMillis);
    await pass(250, 0);
    assert.equal([retried, transactions.length], blockedMillis > 0 ? [[7], 0] : [[], 1]);
  }
});

test.run();
