/**
 * etcdctl, kazoo and kube-apiserver use a server with `--tls` and users. Each has a certificate
 * from `quorate cert new`, and a role with only what it needs.
 */

import { resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { etcdProgram } from '../support/etcd/etcd-programs.ts';
import { configMaps, startApiServer } from './kubernetes.ts';
import type { Check } from './stage.ts';
import { outputOf, runProgram } from './suite.ts';

const python = '/usr/bin/python3';

/** What the roles get. kube-apiserver also keeps the revision of its last compaction in a key. */
const grants = {
  ann: ['readwrite --prefix ann/', 'readwrite --prefix /ann --on znodes'],
  kube: ['readwrite --prefix /registry', 'readwrite compact_rev_key', 'write storage --on actions'],
};

const kazoo = `
import sys
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
files = dict(ca="ann-ca.crt", certfile="ann.crt", keyfile="ann.key")
client = KazooClient(sys.argv[1], use_ssl=True, **files)
client.start(timeout=30)
with client.Lock("/ann/locks/one"):
    print("locked")
try:
    client.create("/other")
except NoAuthError:
    print("rejected")
client.stop()
`;

export const certificates: Check = {
  needs: [etcdProgram('etcdctl'), python, 'kube-apiserver'],
  serverNames: [],
  run: async (stage) => {
    const here = { cwd: stage.servers.directory };
    const server = await stage.servers.place('server1');
    const { address } = server;
    const quorate = (line: string): Promise<string> => {
      const words = [resolve('bin/quorate.js'), ...line.split(' '), '-t', address, '--timeout=60s'];
      return outputOf([process.execPath, ...words], here);
    };
    await quorate('secret new secret');
    await server.start({ flags: ['--leader', '--tls', '--secret-file', stage.path('secret')] });
    const lines = Object.entries(grants).flatMap(([name, all]) => [
      `cert new ${name}`,
      `user add ${name} --certificate-only`,
      `role add ${name}`,
      `user grant ${name} ${name}`,
      ...all.map((grant) => `role grant ${name} ${grant}`),
    ]);
    for (const line of [...lines, 'auth enable']) await quorate(`${line} --secret-file secret`);

    const files = ['--cacert=ann-ca.crt', '--cert=ann.crt', '--key=ann.key'];
    const etcdctl = [etcdProgram('etcdctl'), `--endpoints=https://${address}`, ...files];
    await outputOf([...etcdctl, 'put', 'ann/a', 'by etcdctl'], here);
    assert.match(
      (await runProgram([...etcdctl, 'put', 'b', '1'], here)).output,
      'permission denied',
    );
    const read = await quorate(
      'get ann/a --tls-ca ann-ca.crt --tls-cert ann.crt --tls-key ann.key',
    );
    assert.match(read, 'by etcdctl');
    assert.is(await outputOf([python, '-c', kazoo, address], here), 'locked\nrejected\n');

    const apiServer = await startApiServer(stage, {
      'etcd-servers': `https://${address}`,
      'etcd-cafile': 'kube-ca.crt',
      'etcd-certfile': 'kube.crt',
      'etcd-keyfile': 'kube.key',
    });
    const body = { metadata: { name: 'map' } };
    await stage.until(
      'a write',
      async () => (await apiServer.statusOf(configMaps, { body })) === 201,
    );
    const old = `${configMaps}?resourceVersion=2&resourceVersionMatch=Exact`;
    await stage.until('a compaction', async () => (await apiServer.statusOf(old)) === 410);
    return 'etcdctl, quorate, kazoo and kube-apiserver were the users of their certificates';
  },
};
