/**
 * A server closes connections that flood it, and delays their hosts.
 * `make bench-floods` measures the effect.
 */

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type Attack, attacks } from '../../bench/flood-attacks.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

function dial(port: number, start: Uint8Array | string, localAddress = '127.0.0.1'): Socket {
  const socket = connect({ host: '127.0.0.1', port, localAddress, noDelay: true });
  socket.on('error', () => undefined).write(start);
  return socket.resume();
}

test('floods are ended, and then only their host has to wait', () =>
  withDirectory(async (data) => {
    await using server = await createTestServer({ data });
    const port = Number(server.addresses[0]?.split(':')[1]);
    const names = ['bytes', 'pings', 'acks', 'data', 'empty', 'continuations', 'unknown', 'resets'];
    const floods = [...names, 'priorities'].flatMap((name) => {
      const { starts, next } = attacks[name] as Required<Attack>;
      // This server has no certificate, so it does not wait for the whole hello of TLS.
      return starts.filter(([first]) => first !== 0x16).map((start) => ({ name, start, next }));
    });
    for (const { name, start, next } of [...floods, ...floods.slice(-1)]) {
      const [socket, bytes] = [dial(port, start, '127.0.0.2'), next()];
      // The limit is far below any timeout of the server.
      for (let writes = 0; !socket.destroyed; writes++) {
        assert.ok(writes < 5000, `${name} goes on`);
        await new Promise((written) => socket.write(bytes(), written));
        await setImmediate();
      }
    }
    const waited = async (from: string): Promise<number> => {
      const start = performance.now();
      await once(dial(port, 'ruok', from), 'data');
      return performance.now() - start;
    };
    const last = async (from: string) =>
      Math.max(...(await Promise.all([1, 2, 3, 4, 5, 6].map(() => waited(from)))));
    const [flooder, other] = await Promise.all([last('127.0.0.2'), last('127.0.0.1')]);
    assert.ok(flooder > 1100 && other < flooder, `${flooder} and ${other} ms`);
  }));

test.run();
