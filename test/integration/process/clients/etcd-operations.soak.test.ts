/**
 * What operators of etcd rely on, with real servers that get only etcd's flags: leases during an
 * outage, a restore on each member, and clients that come through a proxy.
 */

// Left to the soak, because the simulator, backups/restore.long.test.ts and the tests of the front
// ends cover these rules.
// time limit: 480 s

import { once } from 'node:events';
import { get, type IncomingMessage, request } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { portOf } from '../../../../src/core/base/encoding/addresses.ts';
import { encode } from '../../../../src/core/wire/protobuf.ts';
import { openssl, succeeds, testWith, tool } from '../../../requirements.ts';
import { u32 } from '../../../support/api/http2-frames.ts';
import { AuthClient, bytes, methods } from '../../../support/etcd/auth-client.ts';
import { etcdProgram } from '../../../support/etcd/etcd-programs.ts';
import { quorate } from '../../../support/process/commands.ts';
import { Servers, within } from '../../../support/process/servers.ts';
import { certify } from '../../../support/server/certificates.ts';
import { EtcdMember } from '../etcd-member.ts';

const etcdctl = tool('etcdctl', 'etcd', () => succeeds(etcdProgram('etcdctl'), 'version'));
const key = bytes('key');

async function withMembers(
  count: number,
  run: (members: readonly [EtcdMember, ...EtcdMember[]], servers: Servers) => Promise<void>,
): Promise<void> {
  const servers = new Servers();
  try {
    const members: [EtcdMember] = [await EtcdMember.place(servers, 'm1')];
    for (let n = 2; n <= count; n++) members.push(await EtcdMember.place(servers, `m${n}`));
    await run(members, servers);
  } finally {
    await servers.stopAll();
  }
}

async function putAt({ clientAddress }: EtcdMember, value: string, lease = 0): Promise<void> {
  using client = new AuthClient(clientAddress);
  await client.must('KV/Put', { key, value: bytes(value), lease });
}

async function valueAt({ clientAddress }: EtcdMember): Promise<string> {
  using client = new AuthClient(clientAddress);
  const { messages, error } = await client.call('KV/Range', methods['KV/Range'], { key });
  assert.is(error, '');
  return String(Buffer.from(messages[0]?.kvs[0]?.value ?? []));
}

/** @returns the seconds that the lease has now */
async function renewAt({ clientAddress }: EtcdMember, ID: number): Promise<number | undefined> {
  using client = new AuthClient(clientAddress);
  const call = client.open('Lease/LeaseKeepAlive', methods['Lease/LeaseKeepAlive']);
  call.send({ ID });
  return Number((await within(30_000, 'the renewal', call.next()))?.TTL);
}

test('a lease outlasts the loss of the majority, and its owner renews it afterwards', () =>
  withMembers(3, async (members, servers) => {
    const [ID, TTL] = [7, 15];
    await Promise.all(members.map((member) => member.start()));
    await servers.untilVoters(3);
    for (const member of members) await member.untilServing();
    const leader = (await servers.leader()) as EtcdMember;
    const [owners, survivor] = members.filter((one) => one !== leader) as [EtcdMember, EtcdMember];
    using client = new AuthClient(survivor.clientAddress);
    await client.must('Lease/LeaseGrant', { ID, TTL });
    await putAt(survivor, 'owner', ID);
    assert.is(await renewAt(owners, ID), TTL);
    await Promise.all([leader.kill(), owners.kill()]);
    await pause((TTL + 2) * 1000);
    await Promise.all([leader.start(), owners.start()]);
    await servers.leader();
    // The owner tries every third of the duration, and its last try has just failed.
    await Promise.all([pause((TTL / 3) * 1000), owners.untilServing()]);
    assert.is(await renewAt(owners, ID), TTL);
    assert.is(await valueAt(survivor), 'owner');
  }));

testWith(etcdctl)('members that restore one file and start with their usual flags are one', () =>
  withMembers(3, async (members, servers) => {
    const file = join(servers.directory, 'backup.db');
    await withMembers(1, async ([old]) => {
      await old.start();
      await old.untilServing();
      await putAt(old, 'before');
      const save = ['--endpoints', old.clientAddress, 'snapshot', 'save', file];
      assert.ok(succeeds(etcdProgram('etcdctl'), ...save), old.tail());
    });
    for (const { name, data } of members) {
      const flags = ['--id', name, '--data', data, '--cluster', 'prod'];
      const { code, err } = await quorate(['snapshot', 'restore', file, ...flags]);
      assert.is(code, 0, err);
    }
    const flags = ['--initial-cluster-token', 'prod'];
    await Promise.all(members.map((member) => member.start({ flags })));
    await servers.untilVoters(3, 120_000);
    for (const member of members) await member.untilServing();
    assert.equal(await Promise.all(members.map(valueAt)), ['before', 'before', 'before']);
    for (const member of members) await putAt(member, member.name);
    assert.equal(await Promise.all(members.map(valueAt)), ['m3', 'm3', 'm3']);
  }),
);

test("the gateway serves a load balancer's name, by default and with the whitelist *", () =>
  withMembers(1, async ([member]) => {
    const url = `http://${member.clientAddress}`;
    const options = { agent: false, headers: { host: 'store.example:2379' } };
    for (const flags of [[], ['--host-whitelist=*']]) {
      const from = member.lines.length;
      await member.start({ flags });
      await member.says('ready to serve client requests', { from });
      const requests = [
        get(`${url}/version`, options),
        get(`${url}/health`, options),
        request(`${url}/v3/kv/range`, { ...options, method: 'POST' }).end('{"key":"YQ=="}'),
      ];
      const statuses = requests.map(async (one) => {
        const [response] = (await once(one, 'response')) as [IncomingMessage];
        return response.resume().statusCode;
      });
      assert.equal(await Promise.all(statuses), [200, 200, 200], `${flags}`);
      await member.stop();
    }
  }));

testWith(openssl)('gRPC is served to a proxy that offers h2 and http/1.1 in its TLS', () =>
  withMembers(1, async ([member], servers) => {
    certify(servers.directory, 'store');
    const [url, files] = [`https://${member.clientAddress}`, join(servers.directory, 'store')];
    const urls = ['--listen-client-urls', url, '--advertise-client-urls', url];
    await member.start({
      flags: [...urls, '--cert-file', `${files}.crt`, '--key-file', `${files}.key`],
    });
    await member.untilServing();
    // As HAProxy with `ssl verify none alpn h2,http/1.1`.
    const offer = { ALPNProtocols: ['h2', 'http/1.1'], rejectUnauthorized: false };
    const socket = connectTls({ host: '127.0.0.1', port: portOf(member.clientAddress), ...offer });
    await once(socket, 'secureConnect');
    assert.is(socket.alpnProtocol, 'h2');
    const session = connectHttp2(url, { createConnection: () => socket });
    try {
      const headers = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' };
      const stream = session.request({ ...headers, ':path': '/etcdserverpb.KV/Put' });
      const put = encode(methods['KV/Put'][0], { key });
      stream.resume().end(Buffer.of(0, ...u32(put.length), ...put));
      const answer: Record<string, unknown> = {};
      for (const part of ['response', 'trailers']) {
        stream.on(part, (fields) => Object.assign(answer, fields));
      }
      await within(30_000, 'the answer', once(stream, 'close'));
      assert.is(answer['grpc-status'], '0', JSON.stringify(answer));
    } finally {
      session.destroy();
    }
  }),
);

test.run();
