/**
 * A consumer whose calls are played by hand, for an order of events that real servers rarely make.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Consumer, type ConsumerSettings } from '../../../src/client/calls/consumer.js';
import type { Lease } from '../../../src/client/calls/lease.js';
import { LoneRuns } from '../../../src/client/calls/lone-runs.js';
import { Refusals } from '../../../src/client/support/refusals.js';
import type { Job } from '../../../src/client/types/group-shapes.js';
import { HandClock } from '../../support/replica/hand-clock.js';

test('a record is returned if its transaction fails after the time to acknowledge', async () => {
  const clock = new HandClock();
  const pass = async (millis: number): Promise<void> => {
    clock.pass(millis);
    clock.settle();
    await new Promise(setImmediate);
  };
  const settings = { concurrency: 1, ackTimeoutMillis: 100, deliveriesMax: 5, onError: () => {} };
  const handler = (job: Job) => job.ack([{ add: 'done', amount: 1 }]);
  const [undelivered, retried]: [number[], number[]] = [[7], []];
  let fail: (error: Error) => void = assert.unreachable;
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
    write: () =>
      new Promise((_, reject) => {
        fail = reject;
      }),
    wait: () => () => {},
  });
  for (const millis of [0, 250, 0]) await pass(millis);
  assert.equal(retried, [], 'the transaction may still succeed');
  fail(new Error('timeout'));
  for (const millis of [0, 0]) await pass(millis);
  assert.equal(retried, [7]);
});

test.run();
