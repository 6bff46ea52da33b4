/**
 * A server closes connections that flood it, delays their hosts, and limits the memory of requests
 * that never end. `make bench-floods` measures the effect.
 */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer as listen, type Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../src/base/log.js';
import { GrpcFront } from '../../src/front/grpc/grpc-front.js';
import { Empty } from '../../src/generated/etcdserverpb/kv.js';
import type { Call } from '../../src/grpc/methods.js';
import { frameType } from '../../src/http2/frames.js';
import type { ReplicaApi } from '../../src/replica/api.js';
import { nodeLogins } from '../../src/server/auth/node-logins.js';
import { createServer } from '../../src/server/embed.js';
import { nodeClock } from '../../src/transport/api/node-clock.js';
import { type Attack, attacks } from '../bench/flood-attacks.js';
import { frame } from '../http2/http2-peer.js';
import { within } from '../process/servers.js';
import { withFolder } from '../server/with-folder.js';

function dial(port: number, start: Uint8Array | string, localAddress = '127.0.0.1'): Socket {
  const socket = connect({ host: '127.0.0.1', port, localAddress, noDelay: true });
  socket.on('error', () => undefined).write(start);
  return socket.resume();
}

test('floods are ended, and then only their host has to wait', () =>
  withFolder(async (data) => {
    await using server = await createServer({ listen: '127.0.0.1:0', data, mdns: false });
    const port = Number(server.addresses[0]?.split(':')[1]);
    const floods = ['bytes', 'pings', 'acks', 'data', 'resets'].flatMap((name) => {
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

test('unfinished requests have a memory limit', async () => {
  const Put = {
    request: Empty,
    response: Empty,
    handle: (_: never, call: Call<Empty>) => call.reply({}),
  };
  const api = { services: { 'etcdserverpb.KV': { Put } }, isStrict: false };
  const shared = { clock: nodeClock, log: silentLog };
  const front = new GrpcFront({
    ...shared,
    hostNames: [],
    heldBytesMax: 100_000,
    logins: nodeLogins({ tokenTtl: 1, bcryptCost: 4 }, shared),
    apis: () => [{ ...api, jsonPaths: { '/put': 'etcdserverpb.KV/Put' } }],
  });
  front.serve({ readKeys: () => undefined } as unknown as ReplicaApi);
  const client = { isOnThisHost: true, usesTls: false };
  const listener = listen((socket) => front.accept(socket, client)).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const { port } = listener.address() as AddressInfo;
  const grpc = (frames: number): Socket => {
    const part = frame(frameType.data, 0, 1, new Uint8Array(10_000));
    const start = attacks['data']?.starts[0] as Uint8Array;
    return dial(port, Buffer.concat([start, ...Array.from({ length: frames }, () => part)]));
  };
  const json = (bytes: number, length: number): Socket => {
    const head = `POST /put HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${length}\r\n\r\n`;
    return dial(port, head + '{}'.padEnd(bytes));
  };
  const statusOf = async (socket: Socket): Promise<string> => {
    const [answer] = await within(20_000, 'an answer', once(socket, 'data'));
    socket.destroy();
    return String(answer).slice(9, 12);
  };
  const [small, large] = [grpc(3), grpc(8)];
  try {
    await within(20_000, 'the larger one is closed', once(large, 'close'));
    assert.equal([small.destroyed, front.usages()[0]?.overflows], [false, 1]);
    const calls = attacks['streams']?.next?.()() as Uint8Array;
    const thirty = [
      attacks['streams']?.starts[0] as Uint8Array,
      calls.subarray(0, (30 * calls.length) / 500),
    ];
    const twins = [1, 2].map(() => once(dial(port, Buffer.concat(thirty)), 'close'));
    await within(20_000, 'two with many small calls are both closed', Promise.all(twins));
    assert.is(front.usages()[0]?.overflows, 3, 'one with a large call stays');
    assert.is(await statusOf(json(110_000, 200_000)), '429');
    assert.is(await statusOf(json(90_000, 90_000)), '200', 'the memory is free again');
  } finally {
    small.destroy();
    front.leave();
    listener.close();
  }
});

test.run();
