/**
 * The adapter for Socket.IO among other members: it relies on nothing that a room's members must
 * tell the servers, and on no answer of a member without an adapter.
 */

import { once } from 'node:events';
import { Server } from 'socket.io';
import { io } from 'socket.io-client';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createAdapter } from '../../../src/addons/socket-io/adapter.ts';
import { type Client, connect } from '../../../src/service/client/connect.ts';
import { messageBytesMax } from '../../../src/service/model/limits.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { TestFleet } from '../../support/server/test-fleet.ts';

const fleet = new TestFleet();
let targets: readonly string[] = [];

test.before(async () => {
  targets = (await fleet.start('a')).addresses;
});
test.after(() => fleet[Symbol.asyncDispose]());

const join = (): Promise<Client> => connect({ targets, join: true });

/** A program with an adapter, and one client of Socket.IO that acknowledges with its id. */
async function gateway() {
  const [member, port] = [await join(), await freePort()];
  const errors: unknown[] = [];
  const adapter = createAdapter(member, { onError: (error) => errors.push(error) });
  const server = new Server(port, { adapter });
  const browser = io(`http://127.0.0.1:${port}`, { forceNew: true, transports: ['websocket'] });
  const heard: string[] = [];
  browser.onAny((name) => heard.push(name)).on('vote', (answer) => answer('yes'));
  await once(server, 'connection');
  await member.flush();
  const close = async (): Promise<void> => {
    browser.close();
    await server.close();
    await member.close();
  };
  return { member, server, heard, errors, [Symbol.asyncDispose]: close };
}

test('a room needs no topic, so its events cannot overtake a join', async () => {
  await using near = await gateway();
  await using far = await gateway();
  // From here on, the servers learn of no further topic of this program.
  far.member.handle = () => () => {};
  far.server.local.socketsJoin('room');
  near.server.to('room').emit('first');
  near.server.to('other room').emit('never');
  near.server.to([...far.server.sockets.sockets.keys()]).emit('last');
  await eventually('the events', () => far.heard.length >= 2);
  assert.equal([far.heard, near.heard, near.errors], [['first', 'last'], [], []]);
});

test('an event reaches the clients of all programs, or emit throws and none gets it', async () => {
  await using near = await gateway();
  await using far = await gateway();
  const { server } = near;
  const large = Buffer.alloc(messageBytesMax);
  const refused = [
    () => server.emit('bytes', large),
    () => server.emit('text', 'я'.repeat(messageBytesMax / 2)),
    () => server.except('x'.repeat(messageBytesMax)).emit('rooms'),
    () => server.timeout(1).emit('acknowledged', large, () => {}),
    () => server.serverSideEmit('servers', large),
    () => server.serverSideEmit('servers', large, () => {}),
  ];
  for (const emit of refused) {
    assert.throws(emit, (error: { code?: string }) => error.code === 'TOO_LARGE');
  }
  // The largest event that is not refused must fit into a message.
  const fits = (bytes: number): boolean => {
    try {
      return server.emit('largest', large.subarray(0, bytes));
    } catch {
      return false;
    }
  };
  let bytes = messageBytesMax;
  while (!fits(bytes)) bytes -= 1;
  assert.ok(bytes > messageBytesMax - 1024);
  await eventually('the event', () => near.heard.length > 0 && far.heard.length > 0);
  assert.equal([near.heard, far.heard, near.errors], [['largest'], ['largest'], []]);
});

test('questions do not wait for members without an adapter', async () => {
  // The handlers stand for programs that hang: whatever they are asked, they do not answer.
  const end = Promise.withResolvers<never>();
  await using stranger = await join();
  stranger.handle('socket.io', () => end.promise);
  await using former = await gateway();
  await using far = await gateway();
  await former.server.close();
  former.member.handle('socket.io', () => end.promise);
  await former.member.flush();
  far.server.on('name', (answer) => answer('far'));
  await using near = await gateway();
  const all = near.server.timeout(5000);
  try {
    assert.equal(await all.emitWithAck('vote'), ['yes', 'yes']);
    assert.is((await all.fetchSockets()).length, 2);
    assert.equal(await near.server.serverSideEmitWithAck('name'), ['far']);
    assert.equal(near.errors, []);
  } finally {
    end.promise.catch(() => {});
    end.reject(new Error('the test is over'));
  }
});

test('an adapter of 0.3.0 is reported, also if it starts late and sends nothing', async () => {
  await using old = await join();
  await using near = await gateway();
  assert.is((await near.server.fetchSockets()).length, 1);
  assert.equal(near.errors, []);
  // Such an adapter has no tag, and answers a note for an unknown namespace with an empty list.
  old.handle('socket.io', () => []);
  await eventually('the report', () => near.errors.length > 0);
  assert.match(String(near.errors[0]), `${old.name} has another version`);
});

test.run();
