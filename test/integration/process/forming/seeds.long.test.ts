/**
 * Real servers without mDNS and without --peers, which find each other by the SRV records of a DNS
 * server on loopback, or by a command. Their sources fail at first, and change later.
 */

// time limit: 180 s

import * as fs from 'node:fs';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type ServerProcess, Servers, statusAt } from '../../../support/process/servers.ts';
import { DnsServer } from '../../../support/server/dns-server.ts';

const failure = 'cannot get addresses of peers; asking again';
const name = '_quorate._tcp.cloud.test';

async function placed(servers: Servers): Promise<readonly [ServerProcess[], ServerProcess]> {
  for (const id of ['a', 'b', 'c']) await servers.place(id);
  return [[...servers.all], await servers.place('late')];
}

/** Waits until each server has logged the failure, and checks that it is still in no cluster. */
async function assertWaiting(first: readonly ServerProcess[], reason: string): Promise<void> {
  for (const server of first) {
    assert.match(String((await server.says(failure))['reason']), reason);
    const { clusterId, self } = await statusAt(server.address);
    assert.is(clusterId, null);
    assert.match(String(self.waitingFor), reason);
  }
}

async function assertJoins(servers: Servers, late: ServerProcess, start: () => Promise<unknown>) {
  const { clusterId } = await servers.untilVoters(3);
  await start();
  await late.says('joined the cluster');
  assert.is((await statusAt(late.address)).clusterId, clusterId);
  for (const server of servers.all) {
    assert.ok(server.lines.filter(({ msg }) => msg === failure).length <= 1, server.tail());
    assert.is(await server.stop(), 0);
  }
}

test('servers create a cluster when their SRV records appear, and a late one joins', async () => {
  const dns = await DnsServer.start();
  const servers = new Servers();
  const flags = ['--peers-srv', name, '--expect', 'srv', '--stabilisation', '300'];
  const start = (server: ServerProcess) => server.start({ flags, environment: dns.environment });
  try {
    const [first, late] = await placed(servers);
    await Promise.all(first.map(start));
    await assertWaiting(first, `peers-srv: ${name}: the name does not exist`);
    dns.records.set(
      name,
      first.map(({ port }) => `localhost:${port}`),
    );
    for (const server of first) {
      const { bootstrapMembers } = await server.says('created a new, empty cluster');
      assert.equal((bootstrapMembers as string[]).toSorted(), ['a', 'b', 'c']);
    }
    await assertJoins(servers, late, () => start(late));
  } finally {
    await servers.stopAll();
    dns.socket.close();
  }
});

test('servers create a cluster when their command works, and a late one joins', async () => {
  const servers = new Servers();
  const list = path.join(servers.directory, 'list');
  const flags = ['--peers-command', `cat '${list}'`, '--expect', '3', '--stabilisation', '300'];
  try {
    const [first, late] = await placed(servers);
    await Promise.all(first.map((server) => server.start({ flags })));
    await assertWaiting(first, 'peers-command: it ends with code 1: cat: ');
    fs.writeFileSync(`${list}.new`, first.map(({ address }) => address).join('\n'));
    fs.renameSync(`${list}.new`, list);
    await assertJoins(servers, late, () => late.start({ flags }));
  } finally {
    await servers.stopAll();
  }
});

test('a silent DNS server and a command that hangs do not delay a stop', async () => {
  const dns = await DnsServer.start();
  dns.isSilent = true;
  const servers = new Servers();
  try {
    const server = await servers.place('a');
    const flags = ['--peers-srv', name, '--peers-command', 'trap "" TERM; sleep 100 | cat'];
    await server.start({ flags, environment: dns.environment });
    const { self } = await statusAt(server.address);
    assert.match(String(self.waitingFor), /; peers-srv: .*; peers-command: no answer yet$/);
    // A server that takes three seconds to stop exits with 1.
    assert.is(await server.stop(), 0);
  } finally {
    await servers.stopAll();
    dns.socket.close();
  }
});

test.run();
