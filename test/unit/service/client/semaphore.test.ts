/**
 * Locks with several holders: never more than allowed, no free place while clients wait, and in the
 * order of the calls.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../src/core/base/rng.ts';
import type { Lock } from '../../../../src/service/client/calls/lock-calls.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { world } from '../../../support/client/world.ts';

test('whichever holder leaves, only the next in the queue takes its place', async () => {
  for (let seed = 1; seed <= 5; seed++) {
    const { clock, cluster } = world();
    const [client, rng] = [cluster.client(), new Rng(seed)];
    const held: Lock[] = [];
    const order: number[] = [];
    const queue = Array.from({ length: 10 }, (_, at) => at);
    for (const at of queue) {
      void client.lock('builds', { holders: 3 }).then((lock) => {
        held.push(lock);
        order.push(at);
      });
    }
    for (let left = queue.length; left > 0; left--) {
      await clock.elapse(10);
      assert.is(held.length, Math.min(3, left), `seed ${seed}`);
      await clock.until(held.splice(rng.below(held.length), 1)[0]!.release());
    }
    assert.equal(order, queue);
  }
});

test('a waiter that gives up frees no place', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const take = (waitMillis: number) => client.lock('builds', { holders: 2, waitMillis });
  await clock.until(Promise.all([take(0), take(0)]));
  const failed = await clock.until(Promise.all([errorOf(take(100)), errorOf(take(500))]));
  assert.equal(
    failed.map(({ code }) => code),
    ['LOCKED', 'LOCKED'],
  );
});

test('each holder has a fence of its own', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const take = () => client.lock('builds', { holders: 2 });
  const [first, second] = await clock.until(Promise.all([take(), take()]));
  await clock.until(client.put('a', '', { fence: second }));
  await clock.until(client.put('a', '', { fence: first }));
  await clock.until(second.release());
  assert.is((await clock.until(errorOf(client.put('a', '', { fence: second })))).code, 'FENCED');
});

test('another number of holders is rejected until the queue is empty', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const numbers = [1, 2, 3, 20];
  for (const holders of numbers) {
    const lock = await clock.until(client.lock('builds', { holders }));
    for (const other of numbers.filter((each) => each !== holders)) {
      const taking = client.lock('builds', { holders: other, waitMillis: 0 });
      assert.is((await clock.until(errorOf(taking))).code, 'CONFLICT', `${holders}, ${other}`);
    }
    await clock.until(lock.release());
  }
  assert.is(cluster.machine.leases.size, 0);
});

test.run();
