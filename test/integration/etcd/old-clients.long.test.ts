/**
 * With `old-etcd-clients`, a server accepts the invalid `:authority` of Go's clients 3.4 and 3.5.0.
 */

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { testWith, tool } from '../../requirements.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

/** The status of a call of gRPC, or the error of its stream. Each call has a header of its own, as
 * with Go's timeouts, so that `:authority` drops out of HPACK's table and is sent again. */
async function statuses(address: string, authority: string, count: number): Promise<Set<string>> {
  const session = connect(`http://${address}`);
  const seen = new Set<string>();
  for (let n = 0; n < count; n++) {
    const stream = session.request({
      ...{
        ':method': 'POST',
        ':authority': authority,
        ':path': '/etcdserverpb.Maintenance/Status',
      },
      ...{ 'content-type': 'application/grpc', 'x-call': String(n).repeat(50) },
    });
    const trailers = once(stream.end(Buffer.alloc(5)).resume(), 'trailers');
    seen.add(await trailers.then(([{ 'grpc-status': status }]) => status, String));
  }
  session.destroy();
  return seen;
}

test('an invalid authority is served only with the setting', () =>
  withDirectory(async (data) => {
    for (const oldEtcdClients of [false, true]) {
      await using server = await createTestServer({ data, oldEtcdClients });
      const [address] = server.addresses as [string];
      for (const authority of [`http://${address}`, `#initially=[${address}]`]) {
        const seen = await statuses(address, authority, oldEtcdClients ? 100 : 1);
        assert.match([...seen].join(), oldEtcdClients ? /^0$/ : /PROTOCOL_ERROR/, authority);
      }
    }
  }));

test('the setting keeps long bodies whole, and foreign hosts out', () =>
  withDirectory(async (data) => {
    await using server = await createTestServer({ data, oldEtcdClients: true });
    const [address] = server.addresses as [string];
    const session = connect(`http://${address}`);
    const post = async (authority: string, path: string, body: object) => {
      const stream = session.request({ ':method': 'POST', ':authority': authority, ':path': path });
      const [head] = await once(stream.end(JSON.stringify(body)), 'response');
      return `${head[':status']} ${await text(stream)}`;
    };
    try {
      const [key, value] = ['k', '/#'.repeat(450_000)];
      assert.match(await post(address, '/v1/put?text', { key, value }), /^200/);
      assert.ok((await post(address, '/v1/get?text', { key })).includes(`"${value}"`));
      for (const host of ['other.example', 'http://other.example']) {
        assert.match(await post(host, '/v1/get?text', { key }), /^403/, host);
      }
    } finally {
      session.destroy();
    }
  }));

// The system's program, unlike `etcdProgram`: on Debian 12 it has version 3.4.
testWith(tool('etcdctl', 'etcd'))("the system's etcdctl can maintain a server", () =>
  withDirectory(async (data) => {
    await using server = await createTestServer({ data, oldEtcdClients: true });
    const endpoints = `--endpoints=http://${server.addresses[0]}`;
    const rows = [
      ['put k v', 'OK'],
      ['endpoint status --cluster', '3.7.'],
      ['endpoint hashkv', /, \d+/],
      ['defrag', 'Finished defragmenting'],
    ] as const;
    for (const [line, wanted] of rows) {
      const words = [endpoints, '--command-timeout=30s', '--dial-timeout=30s', ...line.split(' ')];
      assert.match((await promisify(execFile)('etcdctl', words)).stdout, wanted, line);
    }
  }),
);

test.run();
