/**
 * Real servers whose operator has forgotten PEERS, CLUSTER or SERVER_ID.
 */

// time limit: 300 s

import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { freePort } from '../../../support/process/free-port.ts';
import {
  recordsAt,
  ServerProcess,
  type Servers,
  statusAt,
  withServers,
} from '../../../support/process/servers.ts';

const ready = 'ready to serve client requests';
const waiting = 'not in a cluster yet; still looking';

/** Starts a server without PEERS, and waits for the cluster that it creates. */
async function alone(servers: Servers, name: string, flags: string[] = []) {
  const server = await (await servers.place(name)).start({ flags });
  await server.says(ready);
  return server;
}

test('given PEERS later, a server joins unless a client has written', () =>
  withServers([], async (servers) => {
    const [first, unused, used, told] = await Promise.all([
      alone(servers, 'a', ['--cluster', 'orders']),
      alone(servers, 'b'),
      alone(servers, 'c', ['--cluster', 'orders']),
      alone(servers, 'd', ['--cluster', 'orders']),
    ]);
    const { toJoin } = await unused.says('found no other cluster; creating one');
    assert.match(String(toJoin), 'PEERS');
    await (await servers.client({ only: used })).append('mine');
    const peers = [first.address];
    for (const server of [used, told, unused]) {
      await server.stop();
      await server.start({ peers, flags: server === told ? ['--leader'] : [] });
    }
    await unused.says('joined the cluster');
    await used.says('another cluster has this name');
    await told.says('another cluster has this name');
    const { members, cluster } = await statusAt(first.address);
    assert.equal([cluster, ...members.map(({ name }) => name)], ['orders', 'a', 'b']);
    assert.equal(await recordsAt(used.address), ['mine']);
  }));

test('without CLUSTER a server takes the name of its peers, and keeps it', () =>
  withServers([], async (servers) => {
    const first = await alone(servers, 'a', ['--cluster', 'orders']);
    const peers = [first.address];
    const unnamed = await servers.add('b', { peers });
    const other = await servers.add('c', { peers, flags: ['--cluster', 'billing'] });
    await unnamed.says('joined the cluster');
    await other.says(waiting, {
      where: ({ waitingFor }) => /clusters differ/.test(`${waitingFor}`),
    });
    const rejected = [...first.lines, ...unnamed.lines].filter(({ msg }) => /rejected/.test(msg));
    assert.not(rejected.some(({ server, name }) => server === 'b' || name === 'b'));
    await Promise.all([first.stop(), unnamed.stop()]);
    await unnamed.start();
    assert.is((await statusAt(unnamed.address)).cluster, 'orders');
  }));

test('a second server with one name is rejected, until the first is gone', () =>
  withServers([], async (servers) => {
    const peers = [(await alone(servers, 'a')).address];
    const first = await servers.add('b', { peers });
    await first.says('joined the cluster');
    const second = new ServerProcess('b', await freePort(), path.join(servers.directory, 'second'));
    servers.all.push(second);
    await second.start({ peers });
    const { waitingFor } = await second.says(waiting);
    assert.match(String(waitingFor), /a running member is named b too.*SERVER_ID=NAME/);
    await first.kill();
    await second.says('joined the cluster');
    assert.is(second.lines.filter(({ msg }) => msg === 'asking to join').length, 1);
  }));

test.run();
