/**
 * ZooKeeper's protocol on real servers: ports, TLS, who is served, monitoring, and a change of
 * leader.
 */

import { execFile, execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { adminServerOf, usersOf } from '../../../src/addons/zookeeper/server-part.ts';
import { portOf } from '../../../src/core/base/encoding/addresses.ts';
import { protocolOf } from '../../../src/core/transport/port/new-connection.ts';
import {
  javaName,
  validateZooKeeperAccess,
} from '../../../src/core/transport/port/zookeeper-access.ts';
import { connect } from '../../../src/service/client/connect.ts';
import type { ServerOptions } from '../../../src/service/server/embed.ts';
import { findPython, openssl, testWith, tool } from '../../requirements.ts';
import { freePort } from '../../support/process/free-port.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { askWord, helloFrame, ZkClient } from '../../support/zookeeper/zk-client.ts';

const python = findPython('kazoo', 'puresasl');
const kazoo = tool('kazoo', 'zookeeper', () => python !== undefined);

function start(directory: string, options: ServerOptions = {}) {
  const data = join(directory, options.id ?? 'data');
  return createTestServer({ data, ...options });
}

/** Makes an authority, and certificates of a server and a client. @returns the server's settings */
function certify(directory: string): ServerOptions {
  const subjects = { ca: '/CN=ca', server: '/CN=server', client: '/C=DE/O=A, B/CN=client' };
  for (const [name, subject] of Object.entries(subjects)) {
    const key = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key`;
    const signed = name === 'ca' ? '' : ' -CA ca.crt -CAkey ca.key';
    const words = `${key} -out ${name}.crt -addext subjectAltName=IP:127.0.0.1${signed}`;
    execFileSync('openssl', [...words.split(' '), '-subj', subject], {
      cwd: directory,
      stdio: 'pipe',
    });
  }
  const [certFile, keyFile] = [join(directory, 'server.crt'), join(directory, 'server.key')];
  return { certFile, keyFile, trustedCaFile: join(directory, 'ca.crt') };
}

testWith(openssl)('with trusted authorities only their clients are served, on both ports', () =>
  withDirectory(async (directory) => {
    const further = `127.0.0.1:${await freePort()}`;
    await using server = await start(directory, {
      ...certify(directory),
      zookeeperListen: [further],
    });
    const [ca, cert, key] = ['ca.crt', 'client.crt', 'client.key'].map((name) =>
      readFileSync(join(directory, name)),
    );
    for (const address of [server.addresses[0] ?? '', further]) {
      const to = { host: '127.0.0.1', port: portOf(address), ca };
      assert.is((await ZkClient.connect(address)).session, null);
      assert.is(await askWord(address, 'ruok'), '');
      assert.is((await ZkClient.connect(connectTls(to))).session, null);
      const client = await ZkClient.connect(connectTls({ ...to, cert, key }));
      const { identities } = await client.call({ op: 'whoAmI' });
      assert.equal(identities, ['ip:127.0.0.1', 'x509:CN=client,O=A\\, B,C=DE']);
      client.close();
    }
  }),
);

testWith(kazoo, openssl)('kazoo takes a lock, and logs in by SASL and by TLS', () =>
  withDirectory(async (directory) => {
    const zookeeperJaasFile = join(directory, 'jaas.conf');
    writeFileSync(zookeeperJaasFile, 'Server { Module required user_ann="a\\"b"; };');
    const options = { ...certify(directory), zookeeperOpen: true, zookeeperJaasFile };
    await using server = await start(directory, options);
    const words = ['test/integration/zookeeper/clients.py', server.addresses[0] ?? '', directory];
    const { stdout } = await promisify(execFile)(python as string, words, { timeout: 60_000 });
    assert.equal(stdout.trim().split('\n'), [
      '(3, 8, 4)',
      "[('sasl', 'ann')]",
      'rejected',
      "[('x509', 'CN=client,O=A\\\\, B,C=DE')]",
      'rejected',
      'True',
    ]);
  }),
);

test('servers report their roles, and clients of followers do not notice a new leader', () =>
  withDirectory(async (directory) => {
    const peers: string[] = [];
    while (peers.length < 3) peers.push(`127.0.0.1:${await freePort()}`);
    const servers: Awaited<ReturnType<typeof start>>[] = [];
    try {
      for (const [at, listen] of peers.entries()) {
        servers.push(await start(directory, { id: `s${at}`, listen, peers, expect: 3 }));
      }
      for (const server of servers) {
        // The library waits until the server has a leader.
        await using native = await connect({ server, timeoutMillis: 60_000 });
        await native.put('ready', 'yes');
      }
      const clients = await Promise.all(peers.map((address) => ZkClient.connect(address)));
      const at = servers.findIndex((server) => server.status().self.role === 'leader');
      const [writer, watcher] = clients.toSpliced(at, 1) as [ZkClient, ZkClient];
      // This may leave a watch behind, whose event must not count among those of the watcher.
      await checkMonitoring(peers[at] ?? '', writer);
      await writer.call({ op: 'create', path: '/a', flags: 1 });
      await watcher.call({ op: 'sync', path: '/' });
      await watcher.call({ op: 'addWatch', path: '/a', type: 0 });
      let isStopped = false;
      const stopped = servers[at]?.stop().then(() => {
        isStopped = true;
      });
      let version = 0;
      do assert.is((await writer.call({ op: 'setData', path: '/a', version: version++ })).error, 0);
      while (!isStopped || version < 20);
      await stopped;
      await watcher.call({ op: 'sync', path: '/' });
      assert.equal(watcher.events, Array(version).fill('data /a'));
    } finally {
      await Promise.all(servers.map((server) => server.stop()));
    }
  }));

async function checkMonitoring(leader: string, client: ZkClient): Promise<void> {
  const config = { op: 'getData', path: '/zookeeper/config' } as const;
  const { onEvent } = client;
  const changed = new Promise((resolve) => {
    client.onEvent = resolve;
  });
  if ((await client.call({ ...config, watch: true })).data === '') await changed;
  client.onEvent = onEvent;
  const members = /^(?:server\.\d=127\.0\.0\.1:\d+:0:participant\n){3}version=[\da-f]+$/;
  const { data } = await client.call(config);
  assert.match(data ?? '', members, `${data}`);
  const mntr = await askWord(leader, 'mntr\n');
  assert.match(mntr, /^(?:zk_\w+\t[^\t\n]+\n)+$/);
  assert.match(mntr, /^zk_server_state\tleader$.*^zk_synced_followers\t2$/ms);
  assert.match(await askWord(leader, 'conf'), /^(?:[\w.]+=.*\n|membership: \n)+$/);
  await checkConnections(leader);
  assert.match(await askWord(leader, 'dump'), 'Sessions with Ephemerals (0)');
  assert.match(await askWord(leader, 'gtmk'), 'not in the whitelist');
  const page = await fetch(`http://${leader}/commands/mntr`, { headers: { connection: 'close' } });
  const { command, error, znode_count } = (await page.json()) as Record<string, unknown>;
  assert.equal([command, error, znode_count], ['monitor', null, 4]);
}

/** Tools match these lines as a whole, so no field may be missing. */
async function checkConnections(server: string): Promise<void> {
  const client = await ZkClient.connect(server);
  const id = `0x${client.session?.id.toString(16)}`;
  await client.call({ op: 'exists', path: '/' });
  const fields = [
    `queued=0,recved=2,sent=2,sid=${id},lop=EXIS,est=\\d+,to=30000,lcxid=0x1,lzxid=0x[1-9a-f]\\w*`,
    'lresp=\\d+,llat=0,minlat=0,avglat=0,maxlat=0',
  ];
  const address = '/127\\.0\\.0\\.1:\\d+';
  const line = new RegExp(`^ ${address}\\[1\\]\\(${fields.join(',')}\\)$`, 'm');
  assert.match(await askWord(server, 'cons'), line);
  const asker = new RegExp(`^ ${address}\\[0\\]\\(queued=0,recved=1,sent=0\\)$`, 'm');
  assert.match(await askWord(server, 'cons'), asker);
  const stat = await askWord(server, 'stat');
  assert.match(stat, asker);
  assert.match(stat, `\nConnections: ${stat.match(/^ \//gm)?.length}\n`);
  assert.is((await client.call({ op: 'reconfig' })).error, -123);
  assert.match(
    await askWord(server, 'dump'),
    new RegExp(`^\tip: ${address} sessionId: ${id}$`, 'm'),
  );
  await client.call({ op: 'closeSession' });
}

test('a server that is not open asks other machines for the proof that it can check', () => {
  const [own, trusting] = [
    { cert: '', key: '' },
    { cert: '', key: '', ca: '' },
  ];
  const served = (certificates: typeof own | null, hasSecret: boolean): string => {
    const clients = {
      here: { isOnThisHost: true, usesTls: false, isCertified: false },
      plain: { isOnThisHost: false, usesTls: false, isCertified: false },
      tls: { isOnThisHost: false, usesTls: true, isCertified: false },
      certified: { isOnThisHost: false, usesTls: true, isCertified: true },
    };
    const all = Object.entries(clients);
    const kept = all.filter(
      ([, client]) => !validateZooKeeperAccess(client, certificates, hasSecret),
    );
    return kept.map(([name]) => name).join(' ');
  };
  assert.equal(
    [served(null, false), served(own, false), served(null, true), served(own, true)],
    ['here plain tls certified', 'here tls certified', 'here', 'here'],
  );
  assert.equal([served(trusting, false), served(trusting, true)], ['certified', 'certified']);
});

test('with users, the AdminServer serves other machines only if they need no login', () => {
  const front = { pages: { '/commands/srvr': () => ({ status: 200, body: {} }) } };
  const status = (settings: object, tokenKey: object | null, isOnThisHost = false) => {
    const config = { zookeeperOpen: false, tls: false, trustedCaFile: null, secret: null };
    const backend = { authorizer: { hasUsers: tokenKey !== null } } as never;
    const { pages } = adminServerOf({ ...config, ...settings }, front, backend);
    const client = { isOnThisHost, usesTls: true };
    return pages?.['/commands/srvr']?.(new URLSearchParams(), client, undefined).status;
  };
  assert.equal([status({}, {}), status({ secret: 's' }, null)], [403, 403]);
  assert.equal([status({}, null), status({}, {}, true)], [200, 200]);
  for (const settings of [{ zookeeperOpen: true }, { tls: true }, { trustedCaFile: 'ca' }]) {
    assert.is(status(settings, {}), 200);
  }
});

test('the first bytes show the protocol, for old and new clients', () => {
  const session = { id: 0n, password: Buffer.alloc(0) };
  for (const hello of [{}, { isReadOnly: null }, { session }]) {
    assert.is(protocolOf(helloFrame(hello)), 'zookeeper');
    assert.is(protocolOf(helloFrame(hello).subarray(0, 4)), null);
  }
  const found = ['sta', 'stat', 'stop'].map((text) => protocolOf(Buffer.from(text)));
  assert.equal(found, [null, 'zookeeper', 'libp2p']);
});

test('a JAAS file has its users in the section Server, and not in comments', () => {
  const jaas = `Client { M required user_a="1"; };
    Server { M required // user_b="2"
      user_c="x//y" /* user_d="4" */ user_e = plain; };
    QuorumServer { M required user_f="6"; };`;
  assert.equal(Object.fromEntries(usersOf(jaas)), { c: 'x//y', e: 'plain' });
});

test('an email address in a subject is written as Java does', () => {
  assert.is(javaName('CN=a\nemailAddress=b@c'), '1.2.840.113549.1.9.1=#1603624063,CN=a');
});

test.run();
