/**
 * A server that catches up does not complete the handshake of HTTP/2, so gRPC's clients use other
 * servers. It asks those to leave that came before, and serves those that do not wait.
 */

import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { type AddressInfo, createServer } from 'node:net';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../src/core/base/log.ts';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import { ClientMemory } from '../../../src/service/api/admission/client-memory.ts';
import { GrpcFront } from '../../../src/service/api/http/grpc-front.ts';
import { nodeLogins } from '../../../src/service/server/auth/node-logins.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import { within } from '../../support/process/servers.ts';

/** A front whose replica has not answered its first read. */
async function startingServer() {
  const shared = { clock: nodeClock, log: silentLog };
  const front = new GrpcFront({
    ...{ ...shared, memory: new ClientMemory(nodeClock), hostNames: [], apis: () => [] },
    logins: nodeLogins({ tokenTtl: 1, bcryptCost: 4 }, shared),
  });
  const reads: ((outcome: { ok: true }) => void)[] = [];
  const state = { leaderless: null as { millis: number } | null, isBehindSnapshot: false };
  front.serve({
    readKeys: (_op: never, _consistency: never, answer: never) => reads.push(answer),
    leaderless: () => state.leaderless,
    get isBehindSnapshot() {
      return state.isBehindSnapshot;
    },
  } as unknown as ReplicaApi);
  const listener = createServer((socket) => {
    front.accept(socket, { isOnThisHost: true, usesTls: false });
  }).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const dial = () => connect(`http://127.0.0.1:${(listener.address() as AddressInfo).port}`);
  const sessions: ClientHttp2Session[] = [];
  /** A new client that waits for the settings, and has not got them. */
  const dialHeld = async (): Promise<ClientHttp2Session> => {
    const waiting = dial();
    let hasSettings = false;
    waiting.once('remoteSettings', () => {
      hasSettings = true;
    });
    await once(waiting, 'connect');
    // This one sends a call at once. By its answer, the server has read from the other one too.
    const eager = dial();
    sessions.push(waiting, eager);
    const headers = { ':method': 'POST', ':path': '/t/M', 'content-type': 'application/grpc' };
    const response = once(eager.request(headers).end(), 'response');
    const [answer] = await within(5000, 'an answer', response);
    await new Promise((pong) => eager.ping(pong));
    assert.equal([answer['grpc-status'], hasSettings], ['12', false]);
    return waiting;
  };
  const waiting = await dialHeld();
  assert.is(front.clients, 1);
  const end = (): void => {
    for (const session of sessions) session.destroy();
    front.leave();
    listener.close();
  };
  const catchUp = () => reads[0]?.({ ok: true });
  return { front, state, waiting, dialHeld, catchUp, [Symbol.dispose]: end };
}

test('a client that waits gets the settings when the server has caught up', async () => {
  using server = await startingServer();
  server.catchUp();
  await within(5000, 'the settings', once(server.waiting, 'remoteSettings'));
  await within(5000, 'an answer', new Promise((pong) => server.waiting.ping(pong)));
});

test('or when the server has long had no leader, so that it can say why', async () => {
  using server = await startingServer();
  server.state.leaderless = { millis: 10_000 };
  await within(5000, 'the settings', once(server.waiting, 'remoteSettings'));
});

test('a client that came without a leader must wait again when there is one', async () => {
  using server = await startingServer();
  server.state.leaderless = { millis: 10_000 };
  await within(5000, 'the settings', once(server.waiting, 'remoteSettings'));
  server.state.leaderless = null;
  await within(5000, 'GOAWAY', once(server.waiting, 'goaway'));
  await server.dialHeld();
});

test('clients leave a running server until it has the snapshot that it needs', async () => {
  using server = await startingServer();
  server.catchUp();
  await within(5000, 'the settings', once(server.waiting, 'remoteSettings'));
  server.state.isBehindSnapshot = true;
  await within(5000, 'GOAWAY', once(server.waiting, 'goaway'));
  const again = await server.dialHeld();
  server.state.isBehindSnapshot = false;
  await within(5000, 'the settings', once(again, 'remoteSettings'));
});

test('its connection is closed if the server leaves meanwhile', async () => {
  using server = await startingServer();
  const closed = new Promise((end) => server.waiting.on('error', end).on('close', end));
  server.front.leave();
  await within(5000, 'the end', closed);
});

test.run();
