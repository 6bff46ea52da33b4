/**
 * A server that has all the clients that it takes: it sends others on, tells why, is not asked on
 * and on, and still serves operators.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { errorOf } from '../../../support/caught-errors.ts';
import { three, world } from '../../../support/client/world.ts';

/** A world in which some servers are full. */
function full(count: number): ReturnType<typeof world> {
  const made = world();
  for (const address of three.slice(0, count)) {
    const server = made.cluster.servers.get(address);
    if (server) server.isFull = true;
  }
  return made;
}

test('a client that finds a server full goes to another, with all that it wants', async () => {
  const { clock, cluster } = full(2);
  const client = cluster.client();
  const watched = client.watch({ key: 'k' }).next();
  const followed = client.follow({ from: 1 }).next();
  const began = clock.monotonicMillis();
  assert.is((await clock.until(client.append('x'))).seq, 1);
  assert.ok(clock.monotonicMillis() - began < 1000, 'it went on at once');
  assert.equal(cluster.dials, three);
  await clock.until(client.put('k', 'v'));
  await clock.until(Promise.all([watched, followed]));
});

test('where all are full a caller hears that, and they are asked ever more rarely', async () => {
  const { clock, cluster } = full(3);
  const client = cluster.client({ timeoutMillis: 5000 });
  const calls = [client.append('x'), client.get('k'), client.read()];
  for (const error of await clock.until(Promise.all(calls.map(errorOf)))) {
    assert.match(error.message, /this server is full: it has 0 clients, .* use another server/);
  }
  const watch = client.watch({ key: 'k' }).next();
  await clock.elapse(600_000);
  const rounds = cluster.dials.length / three.length;
  assert.ok(rounds >= 20 && rounds <= 50, `${rounds} rounds in ten minutes`);
  for (const server of cluster.servers.values()) server.isFull = false;
  await clock.elapse(30_000);
  await clock.until(client.put('k', 'v'));
  assert.is((await clock.until(watch)).done, false);
});

test('operators are served by a full server, and nobody else keeps their places', async () => {
  const { clock, cluster } = full(3);
  const operator = cluster.client({ preferLeader: false });
  assert.is((await clock.until(operator.status())).self.clients, 1);
  await clock.until(operator.plan());
  await clock.until(operator.transferLeader('b:1'));
  assert.is(cluster.dials.length, 1);
  // Anyone who asks for nothing gives up the place after some seconds.
  await clock.elapse(10_000);
  assert.is(cluster.clientsAt('a:1'), 0);
});

test('many clients ask for the status less often, unless their server is silent', async () => {
  const { clock, cluster } = world();
  cluster.commandMillis = 1;
  const clients = Array.from({ length: 200 }, () => cluster.client({ preferLeader: false }));
  for (const client of clients)
    client
      .follow()
      .next()
      .catch(() => {});
  await clock.elapse(30_000);
  const before = cluster.statuses;
  await clock.elapse(20_000);
  assert.ok(cluster.statuses - before < 250, 'every two seconds would be 2,000');
  for (const server of cluster.servers.values()) server.isPaused = true;
  await clock.elapse(2100);
  assert.ok(cluster.statuses - before >= 400);
});

test.run();
