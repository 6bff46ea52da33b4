/**
 * Clients of a cluster whose servers are far from each other, or from the client.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { world } from '../../../support/client/world.ts';

const megabyte = new Uint8Array(1_000_000);

test('large writes on their way are waited for, and sent once', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.put('k', 'v'));
  cluster.commandMillis = 7000;
  const puts = Array.from({ length: 8 }, (_, i) => client.put(`k${i}`, megabyte));
  await clock.until(Promise.all(puts));
  assert.equal(cluster.dials, ['a:1']);
  assert.is(cluster.applied.filter(({ op }) => op === 'put').length, 9);
});

test('a small write is not waited for that long', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.put('k', 'v'));
  cluster.commandMillis = 7000;
  const error = await clock.until(client.put('k', 'v').catch((fault: Error) => fault));
  assert.match(String(error), /not confirmed in time/);
});

test('a time that a call gives counts as it is, however large the write', async () => {
  const { clock, cluster } = world();
  cluster.commandMillis = 7000;
  const client = cluster.client();
  const begun = clock.monotonicMillis();
  const put = client.put('k', megabyte, { timeoutMillis: 2000 });
  const error = await clock.until(put.catch((fault: Error) => fault));
  assert.instance(error, Error);
  assert.ok(clock.monotonicMillis() - begun < 2200);
});

test('a client moves to the leader only where that is no farther away', async () => {
  for (const [millis, address] of [
    [10, 'c:1'],
    [200, 'a:1'],
  ] as const) {
    const { clock, cluster } = world();
    cluster.leader = 'c:1';
    cluster.roundTripMillis.set('c:1', millis);
    const client = cluster.client({ preferLeader: true });
    await clock.until(client.put('k', 'v'));
    await clock.elapse(10_000);
    await clock.until(client.put('k', 'v'));
    assert.is(client.address, address, `the leader is ${millis} ms away`);
  }
});

test.run();
