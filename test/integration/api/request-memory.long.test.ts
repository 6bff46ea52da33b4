/**
 * A large request is either counted or freed, however long its stream or connection stays open.
 * Source: docs/adr/0030.
 */

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:http2';
import { createConnection, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../../src/core/base/text/units.ts';
import { prefixOf } from '../../../src/service/proto/grpc/message-splitter.ts';
import { liveBytes } from '../../support/api/live-memory.ts';
import { within } from '../../support/process/servers.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const data = mkdtempSync(join(tmpdir(), 'quorate-request-memory-'));
const settings = { data, mdns: false, memoryBytesMax: 256 * mebibyte };
const server = await createTestServer({ ...settings });
const url = new URL(`http://${server.addresses[0]}`);

test.after(async () => {
  await server[Symbol.asyncDispose]();
  rmSync(data, { recursive: true });
});

function field(number: number, value: Uint8Array | string): Uint8Array {
  return new BinaryWriter()
    .tag(number, WireType.LengthDelimited)
    .bytes(Buffer.from(value))
    .finish();
}

/** A field that no message has. */
const padding = field(99, Buffer.alloc(1_000_000));

function padded(...fields: Uint8Array[]): Buffer {
  const message = Buffer.concat([...fields, padding]);
  return Buffer.concat([prefixOf(message.length), message]);
}

/** A client that takes no replies. */
function slowClient() {
  const session = connect(url, { maxSessionMemory: 1000, settings: { initialWindowSize: 0 } });
  const headers = { ':method': 'POST', 'content-type': 'application/grpc' };
  return {
    open: (path: string) => session.request({ ...headers, ':path': `/etcdserverpb.${path}` }),
    // Inside an event of a stream, Node may free that stream and then use it.
    [Symbol.dispose]: () => void setImmediate(() => session.destroy()),
  };
}

async function assertFreed(sendMegabyte: () => Promise<unknown>): Promise<void> {
  await sendMegabyte();
  const before = await liveBytes();
  for (let count = 0; count < 30; count++) await sendMegabyte();
  const kept = (await liveBytes()) - before;
  assert.ok(kept < 15 * mebibyte, `${kept} bytes are kept`);
}

test('an answered call frees its request, although the reply is unread', async () => {
  const request = padded(field(1, 'k'));
  using client = slowClient();
  for (const path of ['KV/Range', 'KV/Put']) {
    await assertFreed(() => once(client.open(path).end(request), 'response'));
  }
});

test('an open stream frees its last request', async () => {
  const request = Buffer.concat([padded(field(1, field(1, 'k'))), Buffer.alloc(1)]);
  using client = slowClient();
  await assertFreed(() => {
    const stream = client.open('Watch/Watch');
    stream.write(request);
    return once(stream, 'response');
  });
});

test("one more byte does not keep a request of ZooKeeper's client", async () => {
  const frame = (body: Buffer) => Buffer.concat([prefixOf(body.length).subarray(1), body]);
  // All other fields of a new session are 0.
  const hello = Buffer.alloc(44);
  hello.writeInt32BE(40_000, 12);
  hello.writeInt32BE(16, 24);
  const ping = Buffer.concat([Buffer.from('fffffffe0000000b', 'hex'), padding]);
  const messages = [frame(hello), Buffer.concat([frame(ping), Buffer.alloc(1)])];
  const sockets: Socket[] = [];
  try {
    await assertFreed(async () => {
      const socket = createConnection(Number(url.port), url.hostname);
      sockets.push(socket);
      for (const message of messages) {
        socket.write(message);
        await once(socket, 'data');
      }
    });
  } finally {
    for (const socket of sockets) socket.destroy();
  }
});

test('a request counts while its reply waits for room', async () => {
  using client = slowClient();
  const key = field(1, 'large');
  const put = padded(key, field(2, Buffer.alloc(400_000)));
  await once(client.open('KV/Put').end(put), 'response');
  const range = Buffer.concat([key, field(99, Buffer.alloc(100_000))]);
  const request = Buffer.concat([prefixOf(range.length), range]);
  const status = new Promise((resolve) => {
    const send = (left: number): void => {
      const stream = client.open('KV/Range');
      stream.on('response', (headers) => headers['grpc-status'] && resolve(headers['grpc-status']));
      stream.end(request, () => left > 0 && !stream.destroyed && send(left - 1));
    };
    send(300);
  });
  assert.is(await within(20_000, 'a rejection', status), '8');
});

test.run();
