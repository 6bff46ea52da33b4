/**
 * Ports of servers that are started again: an outgoing connection must not take them meanwhile.
 */

import * as net from 'node:net';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { freePort } from '../../support/process/free-port.ts';

function listening(port: number): Promise<net.Server> {
  return new Promise((resolve, reject) => {
    const server = net.createServer().once('error', reject);
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}

test('a free port can be listened on, and lies below those of outgoing connections', async () => {
  const server = await listening(await freePort());
  const { port } = server.address() as net.AddressInfo;
  const outgoing = net.connect(port, '127.0.0.1');
  await new Promise((resolve) => outgoing.once('connect', resolve));
  const { localPort = 0 } = outgoing;
  outgoing.destroy();
  server.close();
  const advice = 'servers of tests may lose their ports here: see net.ipv4.ip_local_port_range';
  assert.ok(port < 32_768, `port ${port}`);
  assert.ok(localPort >= 32_768, `an outgoing connection has port ${localPort}: ${advice}`);
});

test('no port is given out twice', async () => {
  const ports = await Promise.all(Array.from({ length: 500 }, freePort));
  assert.is(new Set(ports).size, 500);
});

test.run();
