/**
 * Where etcd's flags or the image mean all interfaces, every port accepts IPv4 and IPv6. The same
 * settings work on a machine without IPv6.
 */

import { Socket as DatagramSocket } from 'node:dgram';
import { once } from 'node:events';
import { createConnection } from 'node:net';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { translateEtcdFlags } from '../../../src/addons/etcd/migrate/etcd-flags.ts';
import { EtcdSettings } from '../../../src/addons/etcd/migrate/etcd-settings.ts';
import { connect } from '../../../src/service/client/connect.ts';
import type { ServerOptions } from '../../../src/service/server/embed.ts';
import { ipv6, testWith } from '../../requirements.ts';
import { imageEnvironment } from '../../support/deploy/pod.ts';
import { freePort } from '../../support/process/free-port.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

async function accepts(host: string, port: number): Promise<boolean> {
  const socket = createConnection({ host, port });
  const connected = once(socket, 'connect').then(
    () => true,
    () => false,
  );
  return await connected.finally(() => socket.destroy());
}

/** Starts a server with etcd's flags for all interfaces, and asks which of its ports accept. */
async function acceptedAt(data: string, hosts: readonly string[]): Promise<readonly boolean[]> {
  const ports = { peer: await freePort(), client: await freePort(), metrics: await freePort() };
  const args = Object.entries(ports).map(
    ([of, port]) => `--listen-${of}-urls=http://0.0.0.0:${port}`,
  );
  const { flags } = translateEtcdFlags(new EtcdSettings(args, {}), {
    environment: {},
    hasSecret: false,
  });
  const { listen, etcdListen, metricsListen } = flags;
  const options = { listen, etcdListen, metricsListen } as ServerOptions;
  await using _server = await createTestServer({ ...options, data, open: true, leader: true });
  await using client = await connect(`${hosts[0]?.replace('::1', '[::1]')}:${ports.peer}`);
  await client.put('k', 'v');
  const all = hosts.flatMap((host) => Object.values(ports).map((port) => accepts(host, port)));
  return await Promise.all(all);
}

testWith(ipv6)("etcd's 0.0.0.0 includes IPv6, for peers, clients and probes", () =>
  withDirectory(async (data) => {
    assert.equal(await acceptedAt(data, ['::1', '127.0.0.1']), Array(6).fill(true));
  }),
);

test('without IPv6 in the kernel, all interfaces are those of IPv4', () =>
  withDirectory(async (data) => {
    const { bind } = DatagramSocket.prototype;
    DatagramSocket.prototype.bind = function (this: DatagramSocket & { type?: string }, ...given) {
      if (this.type !== 'udp6') return Reflect.apply(bind, this, given);
      process.nextTick(() => this.emit('error', new Error('bind EAFNOSUPPORT')));
      return this;
    } as typeof bind;
    try {
      const accepted = await acceptedAt(data, ['127.0.0.1', '::1']);
      assert.equal(accepted, [true, true, true, false, false, false]);
    } finally {
      DatagramSocket.prototype.bind = bind;
    }
  }));

test('the image listens on IPv6 too', () => {
  assert.is(imageEnvironment['QUORATE_LISTEN'], '[::]:5555');
});

test.run();
