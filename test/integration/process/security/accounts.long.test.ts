/**
 * Real servers and clients in several accounts of this machine. The test connects as another
 * account by changing its effective uid, which Linux gives to each new socket.
 */

import { chmodSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { linux, namespaces, root, testWith, tool } from '../../../requirements.ts';
import { clientDoors, libraryResult, openDoors } from '../../../support/access/doors.ts';
import { freePort } from '../../../support/process/free-port.ts';
import { asAccount } from '../../../support/process/other-account.ts';
import { Running } from '../../../support/process/running.ts';
import {
  type Host,
  type Servers,
  type StartOptions,
  withServers,
} from '../../../support/process/servers.ts';
import { EtcdMember } from '../etcd-member.ts';

const test = testWith(root, linux, tool('setpriv', 'system'));
const [own, friend, other] = [61_001, 61_002, 61_003];

function account(uid: number): Host {
  return { ip: '127.0.0.1', words: asAccount(uid) };
}

async function as<T>(uid: number, work: () => Promise<T>): Promise<T> {
  process.seteuid?.(uid);
  return work().finally(() => process.seteuid?.(0));
}

/** Lets the servers of every account create their directories. */
function withOpenDirectory(use: (servers: Servers) => Promise<void>): Promise<void> {
  return withServers([], (servers) => {
    chmodSync(servers.directory, 0o777);
    return use(servers);
  });
}

async function start(servers: Servers, host: Host, options: StartOptions = {}) {
  const server = await servers.place(`server${servers.all.length + 1}`, host);
  return servers.start(server, { peers: [], ...options });
}

test('a server serves root, its own account and the named ones, and no other', () =>
  withOpenDirectory(async (servers) => {
    const flags = ['--local-accounts', `${friend}`];
    const { address } = await start(servers, account(own), { flags });
    for (const uid of [0, own, friend]) {
      assert.is(await as(uid, () => libraryResult(address)), 'served');
      assert.equal(await as(uid, () => openDoors(address)), clientDoors, `${uid}`);
    }
    assert.equal(await as(other, () => openDoors(address)), []);
    assert.match(await as(other, () => libraryResult(address)), 'does not serve your account');
  }));

test('an open server serves every account', () =>
  withOpenDirectory(async (servers) => {
    const { address } = await start(servers, account(own), { flags: ['--open'] });
    assert.is(await libraryResult(address), 'served');
    assert.equal(await as(other, () => openDoors(address)), clientDoors);
  }));

test('quorate etcd serves every account at its client URL, but not at its peer port', () =>
  withOpenDirectory(async (servers) => {
    const member = await EtcdMember.place(servers, 'm1', account(own));
    await member.start();
    await member.untilServing();
    assert.equal(await openDoors(member.address), clientDoors);
    assert.equal(await as(other, () => openDoors(member.clientAddress)), clientDoors);
    assert.equal(await as(other, () => openDoors(member.address)), []);
  }));

test('servers of two accounts form a cluster only if each admits the other', () =>
  withOpenDirectory(async (servers) => {
    const first = await start(servers, account(own), { flags: ['--local-accounts', `${friend}`] });
    const joining = (uid: number, flags: string[]) =>
      start(servers, account(uid), { peers: [first.address], flags });
    const admitsFirst = ['--local-accounts', `${own}`];
    const [refused, refusing] = [await joining(other, admitsFirst), await joining(friend, [])];
    for (const [{ name }, reason] of [
      [refused, 'the server does not admit this account'],
      [refusing, 'an account that this server does not admit'],
    ] as const) {
      await servers.until(`${name} says why it waits`, ({ self }) => {
        return self.name === name && String(self.waitingFor).includes(reason);
      });
    }
    await joining(friend, admitsFirst);
    const { members } = await servers.until('two members', (status) => status.members.length > 1);
    assert.equal(members.map(({ name }) => name).sort(), ['server1', 'server4']);
  }));

const inNamespace = testWith(root, linux, namespaces('--user', '--map-user=65534'));

inNamespace('in a user namespace, the accounts that look like nobody are not served', () =>
  withOpenDirectory(async (servers) => {
    const host = (map: string): Host => ({ ip: '127.0.0.1', words: ['unshare', '--user', map] });
    const { address } = await start(servers, host('--map-root-user'));
    assert.is(await libraryResult(address), 'served');
    assert.equal(await openDoors(address), clientDoors);
    assert.equal(await as(other, () => openDoors(address)), []);
    const asNobody = await start(servers, host('--map-user=65534'));
    assert.equal(await as(other, () => openDoors(asNobody.address)), []);
  }),
);

inNamespace('quorate dev works in a sandbox that shows all accounts as one', async () => {
  const port = await freePort();
  const dev = [process.execPath, 'bin/quorate.js', 'dev', '--servers', '1', '--port', `${port}`];
  const cluster = new Running(['unshare', '--user', '--map-user=65534', ...dev], '.', process.env);
  try {
    await cluster.says('ready');
    assert.is(await libraryResult(`127.0.0.1:${port}`), 'served');
  } finally {
    cluster.end('SIGTERM');
    await cluster.ended;
  }
});

test.run();
