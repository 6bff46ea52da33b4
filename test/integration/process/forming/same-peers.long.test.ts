/**
 * Real servers that all get the same PEERS, and no EXPECT. Some are empty, and some have created a
 * cluster of their own before.
 */

// time limit: 300 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { freePort } from '../../../support/process/free-port.ts';
import { recordsAt, statusAt, withServers } from '../../../support/process/servers.ts';

const quick = ['--stabilisation', '300'];
const created = 'created a new, empty cluster';
const gaveUp = 'giving up the unused cluster, because this server has peers';
const waiting = 'not in a cluster yet; still looking';

test('they create one cluster, and each is ready before the next one starts', () =>
  withServers(quick, async (servers) => {
    for (const name of ['a', 'b', 'c']) await servers.place(name);
    const peers = servers.all.map(({ address }) => address);
    for (const server of servers.all.slice(0, 2)) {
      const metrics = `127.0.0.1:${await freePort()}`;
      await servers.start(server, { peers, flags: ['--metrics-listen', metrics] });
      await server.says(waiting);
      assert.is((await fetch(`http://${metrics}/ready`)).status, 200);
    }
    await servers.start(servers.byName('c'), { peers });
    await servers.untilVoters(3);
    for (const server of servers.all) await server.says(created);
  }));

test('unused clusters wait for the server with the data, which was killed after a write', () =>
  withServers(quick, async (servers) => {
    const flags = ['--history-mib', '100'];
    const owner = await servers.add('a', { flags });
    await (await servers.client()).append('kept');
    await owner.kill();
    const others = [await servers.place('b'), await servers.place('c')];
    const peers = servers.all.map(({ address }) => address);
    const restarts = others.map(async (server) => {
      await server.start({ flags });
      await server.says(created);
      await server.says('leader elected');
      await server.stop();
      await servers.start(server, { peers, flags });
      await server.says(gaveUp);
      assert.match(String((await server.says(waiting))['waitingFor']), owner.address);
    });
    await Promise.all(restarts);
    await servers.start(owner, { peers, flags });
    await servers.untilVoters(3);
    for (const { address } of others) assert.equal(await recordsAt(address), ['kept']);
  }));

test('a server keeps its unused cluster with --leader, or if it is its only peer', () =>
  withServers(quick, async (servers) => {
    const server = await servers.add('a');
    const { clusterId } = await statusAt(server.address);
    assert.ok(clusterId);
    const starts = [
      { peers: [`localhost:${server.port}`] },
      { peers: [`127.0.0.1:${await freePort()}`], flags: ['--leader'] },
    ];
    for (const options of starts) {
      await server.stop();
      await server.start(options);
      assert.is((await statusAt(server.address)).clusterId, clusterId);
    }
  }));

// [what keeps two servers from creating a cluster, the flags of the second one]
const obstacles: readonly (readonly [string, (peers: string) => readonly string[]])[] = [
  ['a list from a command', (peers) => ['--peers-command', `echo ${peers}`]],
  ['a larger EXPECT', () => ['--expect', '3']],
  ['EXPECT=1', () => ['--expect', '1']],
  ['a replica', () => ['--role', 'replica']],
];

for (const [what, flagsOf] of obstacles) {
  test(`${what} keeps two servers from creating a cluster`, () =>
    withServers(quick, async (servers) => {
      const [one, two] = [await servers.place('a'), await servers.place('b')];
      const peers = [one.address, two.address];
      await two.start({ peers, flags: flagsOf(peers.join()) });
      await one.start({ peers });
      const advice = /are empty and wait.*LEADER=1/;
      await one.says(waiting, { where: (line) => advice.test(String(line['waitingFor'])) });
      assert.is((await statusAt(one.address)).clusterId, null);
    }));
}

test.run();
