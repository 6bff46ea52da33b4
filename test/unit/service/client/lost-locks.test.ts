/**
 * Locks that are lost before anyone has them: on the way to who asked for them, and in the line.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { world } from '../../../support/client/world.ts';

test('a lock that was over before its holder learned of it is taken again', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  let isDeaf = true;
  cluster.fate = ({ op }) => {
    if (!isDeaf || op === 'registerSession' || op === 'grantLease') return 'done';
    return op === 'txn' ? 'mute' : 'lost';
  };
  const taking = client.lock('backup', { ttlMillis: 2000 });
  await clock.elapse(2500);
  isDeaf = false;
  const lock = await clock.until(taking);
  assert.not.ok(lock.signal.aborted);
  assert.ok(lock.remainingMillis > 1000);
  await clock.until(client.put('owner', 'me', { fence: lock }));
  // Who does not wait is not told that a free lock is held.
  isDeaf = true;
  const hasty = client.lock('report', { ttlMillis: 2000, waitMillis: 0 });
  await clock.elapse(2500);
  isDeaf = false;
  await clock.until(client.put('owner', 'me', { fence: await clock.until(hasty) }));
});

test('a waiter that is paused when its turn comes does not get a lock that is over', async () => {
  const { clock, cluster } = world();
  const lock = await clock.until(cluster.client().lock('backup'));
  const waiting = cluster.client({}, 8).lock('backup', { ttlMillis: 2000 });
  await clock.elapse(500);
  // The pause comes while it reads the queue again. The answer arrives before any timer runs.
  cluster.readError = () => {
    cluster.readError = null;
    clock.block(2500);
    return null;
  };
  await clock.until(lock.release());
  assert.ok((await clock.until(waiting)).remainingMillis > 1000);
});

test('who lost the place while it waited goes on at the end of the line', async () => {
  const { clock, cluster } = world();
  const [client, other] = [cluster.client(), cluster.client({}, 8)];
  const lock = await clock.until(client.lock('backup'));
  const order: string[] = [];
  const wait = async (name: string, ttlMillis: number): Promise<void> => {
    const next = await client.lock('backup', { ttlMillis });
    order.push(name);
    await next.release();
  };
  const waiting = [wait('second', 3000)];
  await clock.elapse(500);
  waiting.push(wait('third', 5000));
  await clock.elapse(500);
  const { leases } = await clock.until(other.leases());
  const lease = leases.find((id) => cluster.machine.leases.state(id)?.ttlMillis === 3000);
  await clock.until(other.revokeLease(lease as number));
  await clock.elapse(3000);
  await clock.until(lock.release());
  await clock.until(Promise.all(waiting));
  assert.equal(order, ['third', 'second']);
});

for (const how of ['release', 'close'] as const) {
  test(`${how} frees a lock that its holder has lost but the servers still have`, async () => {
    const { clock, cluster } = world();
    const [client, other] = [cluster.client(), cluster.client({}, 8)];
    const lock = await clock.until(client.lock('backup', { ttlMillis: 3000 }));
    cluster.fate = ({ op }) => (op === 'renewLeases' ? 'mute' : 'done');
    await clock.elapse(3000);
    assert.ok(lock.signal.aborted);
    assert.is(cluster.machine.leases.size, 1);
    await clock.until(how === 'release' ? lock.release() : client.close());
    await clock.until(other.lock('backup', { waitMillis: 100 }));
  });
}

test.run();
