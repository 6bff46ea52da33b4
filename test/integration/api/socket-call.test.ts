/**
 * A call of Batch directly on TLS: flow control in both directions, its memory, and its ends.
 */

import { once } from 'node:events';
import { buffer } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { batchProtocol } from '../../../src/core/transport/port/client-path.ts';
import { encode, type Writable } from '../../../src/core/wire/protobuf.ts';
import { PutRequest } from '../../../src/proto/generated/etcdserverpb/kv.ts';
import type { Call } from '../../../src/service/api/grpc/methods.ts';
import { statusIn } from '../../../src/service/proto/grpc/batch-headers.ts';
import { MessageSplitter, prefixOf } from '../../../src/service/proto/grpc/message-splitter.ts';
import { eventually } from '../../support/process/eventually.ts';
import { within } from '../../support/process/servers.ts';
import { streamFront } from './stream-front.ts';

function framed(put: Writable<PutRequest>): Buffer {
  const message = encode(PutRequest, put);
  return Buffer.concat([prefixOf(message.length), message]);
}

/** A call that has begun. Its client reads nothing yet. */
async function socketCall() {
  const { front, memory, socket, seen } = await streamFront(batchProtocol);
  await once(socket, 'readable');
  const used = (): number => memory.usage().used;
  const call = seen.call as Call<PutRequest>;
  return { front, socket, seen, used, call, [Symbol.dispose]: () => void socket.destroy() };
}

test('a paused call stops its client, counts what has arrived, and goes on', async () => {
  using stage = await socketCall();
  const { socket, seen, used, call } = stage;
  const [count, message] = [500, framed({ value: new Uint8Array(100_000) })];
  call.setPaused(true);
  for (let n = 0; n < count; n++) socket.write(message);
  await eventually('the first bytes are counted', () => used() >= 16_000, 20_000);
  // A server that went on reading would have all of it after so many turns.
  for (let turn = 0; turn < 2000; turn++) await new Promise(setImmediate);
  assert.ok(seen.bytes === 0 && used() < 400_000 && socket.writableLength > 0);
  call.setPaused(false);
  await eventually('all has arrived', () => seen.bytes === count * 100_000, 20_000);
});

test('what a client does not read is counted until it leaves', async () => {
  using stage = await socketCall();
  const { socket, seen, used, call } = stage;
  call.send({ value: new Uint8Array(50_000_000) });
  await eventually('the first pieces have left', () => call.queuedBytes < 50_000_000, 20_000);
  assert.ok(used() > 20_000_000);
  socket.destroy();
  await eventually('the memory is free', () => used() === 0, 20_000);
  assert.is(seen.cancels, 1);
});

test('a client that ends its side cancels the call, after its last message', async () => {
  using stage = await socketCall();
  const { socket, seen, used } = stage;
  socket.end(framed({ value: new Uint8Array(7) })).resume();
  await within(5000, 'the end', once(socket, 'close'));
  await eventually('the call is cancelled', () => seen.cancels === 1, 20_000);
  assert.equal([seen.bytes, used()], [7, 0]);
});

test('a server that leaves sends what was queued, and then closes', async () => {
  using stage = await socketCall();
  const { front, socket, used, call } = stage;
  call.send({ value: new Uint8Array(500_000) });
  front.leave();
  const messages = new MessageSplitter().add(await within(5000, 'the end', buffer(socket)));
  assert.equal(
    messages.map(({ length }) => length),
    [0, 500_004],
  );
  await eventually('the memory is free', () => used() === 0, 20_000);
});

test('it also closes if the client reads nothing', async () => {
  using stage = await socketCall();
  stage.call.send({ value: new Uint8Array(50_000_000) });
  stage.front.leave();
  await eventually('the memory is free', () => stage.used() === 0, 20_000);
});

test('an error in our code ends only the connection', async () => {
  using stage = await socketCall();
  const { socket, used } = stage;
  socket.resume().write(framed({ key: Uint8Array.of(1) }));
  await within(5000, 'the end', once(socket, 'close'));
  await eventually('the memory is free', () => used() === 0, 20_000);
});

test('a client that is not served gets the status, and the method is not called', async () => {
  const { socket, seen } = await streamFront(batchProtocol, { rejection: 'use: a new one' });
  const status = statusIn(await within(5000, 'the end', buffer(socket)));
  assert.equal(
    [status, seen.call],
    [{ 'grpc-status': '7', 'grpc-message': 'use: a new one' }, null],
  );
});

test.run();
