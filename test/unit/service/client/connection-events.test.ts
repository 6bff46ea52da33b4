/**
 * What a program learns about its connection: events, and the error when no server is there.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ConnectionEvent, ConnectOptions } from '../../../../src/service/client/options.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { three, world } from '../../../support/client/world.ts';

async function connected(addresses = three, options: ConnectOptions = {}) {
  const { clock, cluster } = world(addresses);
  const events: string[] = [];
  const onConnection = ({ type, address, reason }: ConnectionEvent) =>
    void events.push(`${type} ${address} ${reason}`.trim());
  const client = cluster.client({ ...options, onConnection });
  await clock.until(client.put('k', 'v'));
  return { clock, cluster, client, events };
}

test('a lost connection and the next one are reported, and closing is not', async () => {
  const { clock, cluster, client, events } = await connected();
  cluster.kill('a:1');
  await clock.until(client.get('k', { consistency: 'stale' }));
  await clock.until(client.close());
  await clock.elapse(1000);
  assert.equal(events, ['connected a:1', 'disconnected a:1 connection reset', 'connected b:1']);
});

test('a move to the leader is no loss', async () => {
  const { clock, events } = await connected(three, { targets: ['b:1'], preferLeader: true });
  await clock.elapse(5000);
  assert.equal(events, ['connected b:1', 'connected a:1']);
});

test('a server that stops answering counts as lost', async () => {
  const { clock, cluster, client, events } = await connected(['a:1']);
  cluster.fate = () => 'lost';
  const write = errorOf(client.put('k', 'w'));
  await clock.elapse(2000);
  assert.equal(events, ['connected a:1', 'disconnected a:1 no reply for 1000 ms']);
  await clock.until(write);
});

test('refused connections are UNREACHABLE, for reads and for writes', async () => {
  const { clock, cluster, client } = await connected();
  for (const address of three) cluster.kill(address);
  for (const call of [() => client.get('k'), () => client.put('k', 'w')]) {
    const { code, retry, message } = await clock.until(errorOf(call()));
    assert.equal([code, retry], ['UNREACHABLE', 'same']);
    assert.match(message, 'connection refused');
  }
});

test.run();
