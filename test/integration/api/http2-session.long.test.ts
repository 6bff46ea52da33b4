/**
 * Connections of HTTP/2: inside any TLS, when their server leaves, and with JSON, metrics and the
 * console.
 */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type ClientHttp2Session, connect, type OutgoingHttpHeaders } from 'node:http2';
import { createConnection } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { portOf } from '../../../src/core/base/encoding/addresses.ts';
import { clientProtocol } from '../../../src/core/transport/network/client-encryption.ts';
import { encode } from '../../../src/core/wire/protobuf.ts';
import { PutRequest, RangeRequest } from '../../../src/proto/generated/etcdserverpb/kv.ts';
import type { Call } from '../../../src/service/api/grpc/methods.ts';
import { batchHeaders } from '../../../src/service/proto/grpc/batch-headers.ts';
import {
  frame,
  frameFlag,
  frameType,
  headerBlock,
  preface,
  u32,
} from '../../support/api/http2-frames.ts';
import { eventually } from '../../support/process/eventually.ts';
import { within } from '../../support/process/servers.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { streamFront } from './stream-front.ts';

/** Runs a test with a client that has offered both versions of HTTP. */
function withSession(run: (session: ClientHttp2Session) => Promise<void>): Promise<void> {
  return withDirectory(async (data) => {
    await using server = await createTestServer({ listen: ':0', data, autoTls: true });
    const port = portOf(server.addresses[0] as string);
    const offer = { ALPNProtocols: ['h2', 'http/1.1'], rejectUnauthorized: false };
    const socket = connectTls({ host: '127.0.0.1', port, ...offer });
    await once(socket, 'secureConnect');
    const session = connect(`https://127.0.0.1:${port}`, { createConnection: () => socket });
    try {
      assert.is(socket.alpnProtocol, 'h2');
      await run(session);
    } finally {
      session.destroy();
    }
  });
}

async function open(session: ClientHttp2Session, headers: OutgoingHttpHeaders, body?: string) {
  const stream = session.request(headers, { endStream: false }).end(body);
  const [{ ':status': status }] = await once(stream, 'response');
  return { status, stream };
}

const post = (path: string) => ({ ':method': 'POST', ':path': path });

test('requests and answers of any size pass, and so do the checks of HTTP/1.1', () =>
  withSession(async (session) => {
    const value = 'v'.repeat(900_000);
    const put = await open(session, post('/v1/put?text'), JSON.stringify({ key: 'k', value }));
    assert.is(put.status, 200, await text(put.stream));
    const got = await open(session, post('/v1/get?text'), '{"key":"k"}');
    assert.ok((await text(got.stream)).includes(`"${value}"`));
    const smuggled = 'POST /v1/delete?text HTTP/1.1\r\nhost: localhost\r\n\r\n';
    const rows: readonly (readonly [OutgoingHttpHeaders, number, string?])[] = [
      [{ ':path': '/' }, 200],
      [{ ':path': '/metrics', ':method': 'HEAD' }, 200],
      [{ ':path': '/version' }, 200, smuggled],
      [{ ':path': '/version', ':authority': 'other.example' }, 403],
      [{ ':path': '/version', origin: 'https://other.example' }, 403],
      [{ ':path': '/version', trailer: 'x', 'content-length': '0' }, 200],
      [{ ':path': '/nothing' }, 404],
    ];
    for (const [headers, wanted, body] of rows) {
      const { status, stream } = await open(session, headers, body);
      await text(stream);
      assert.is(status, wanted, JSON.stringify(headers));
    }
  }));

test('streams get their events, and end with their requests', () =>
  withSession(async (session) => {
    const put = async (): Promise<number> => {
      const { status, stream } = await open(session, post('/v1/put?text'), '{"key":"k"}');
      await text(stream);
      return status;
    };
    await put();
    const watch = () => open(session, post('/v1/watch?text'), '{"key":"k","from_revision":2}');
    const first = await watch();
    const others = await Promise.all(Array.from({ length: 255 }, watch));
    for (const { stream } of others) stream.close(8);
    await Promise.all(others.map(({ stream }) => once(stream.resume(), 'close')));
    await new Promise((pong) => session.ping(pong));
    assert.is(await put(), 200);
    let events = '';
    for await (const part of first.stream) {
      events += part;
      if (/"revision":"?3/.test(events)) return;
    }
    assert.unreachable(events);
  }));

test('a connection is closed after an error that Node does not report, but not for silence', () =>
  withDirectory(async (data) => {
    await using server = await createTestServer({ data });
    const dial = (...frames: Uint8Array[]) => {
      const socket = createConnection(portOf(server.addresses[0] as string), '127.0.0.1');
      socket.write(
        Buffer.concat([Buffer.from(preface), frame(frameType.settings, 0, 0), ...frames]),
      );
      return socket.resume();
    };
    const silent = dial();
    // Data on a stream that was not opened.
    const wrong = dial(frame(frameType.data, 0, 5, [0]));
    const head = [':method', 'POST', ':scheme', 'http', ':authority', 'localhost'];
    const leaving = dial(
      frame(frameType.headers, frameFlag.endHeaders, 1, headerBlock([...head, ':path', '/v1/get'])),
      frame(frameType.goAway, 0, 0, [...u32(0), ...u32(0)]),
      frame(frameType.data, 0, 5, [0]),
    );
    await within(20_000, 'the ends', Promise.all([once(wrong, 'close'), once(leaving, 'close')]));
    await setTimeout(600);
    assert.not(silent.destroyed);
    silent.destroy();
  }));

// This fails if sockets no longer have `_handle.writeQueueSize`. See `Http2Session.#probe`.
test('a client that does not read for a while keeps its connection', () =>
  withDirectory(async (data) => {
    await using server = await createTestServer({ data });
    const [address] = server.addresses as [string];
    const body = JSON.stringify({ key: 'k', value: 'v'.repeat(900_000) });
    await (await fetch(`http://${address}/v1/put?text`, { method: 'POST', body })).text();
    // With such windows, only TCP holds the responses back.
    const most = 2 ** 31 - 1;
    const headers = [':method', 'POST', ':scheme', 'http', ':authority', address];
    const call = [':path', '/etcdserverpb.KV/Range', 'content-type', 'application/grpc'];
    const block = headerBlock([...headers, ...call]);
    const range = encode(RangeRequest, { key: Buffer.from('k') });
    const requests = Array.from({ length: 20 }, (_, n) => [
      frame(frameType.headers, frameFlag.endHeaders, 2 * n + 1, block),
      frame(frameType.data, frameFlag.endStream, 2 * n + 1, [0, ...u32(range.length), ...range]),
    ]);
    const socket = createConnection(portOf(address), '127.0.0.1').on('error', () => undefined);
    socket.write(preface);
    socket.write(frame(frameType.settings, 0, 0, [0, 4, ...u32(most)]));
    socket.write(frame(frameType.windowUpdate, 0, 0, u32(most - 65_535)));
    // The next probe then comes as long after the requests, when TCP has stopped the responses.
    await setTimeout(2500);
    socket.write(Buffer.concat(requests.flat()));
    await setTimeout(5500);
    socket.resume();
    await eventually('an end', () => socket.destroyed || socket.bytesRead > 20 * 900_000, 20_000);
    assert.not(socket.destroyed);
    socket.destroy();
  }));

/** A call of a method with many requests, by HTTP/2 inside TLS. */
async function streamCall() {
  const { front, memory, socket, seen } = await streamFront(clientProtocol);
  const session = connect('http://quorate', { createConnection: () => socket });
  const stream = session.request(batchHeaders);
  await once(stream, 'response');
  return { front, memory, session, stream, seen, call: seen.call as Call<PutRequest> };
}

test('a paused call stops its client at its window, which is counted, and goes on', async () => {
  const { front, memory, stream, seen, call } = await streamCall();
  try {
    const message = encode(PutRequest, { value: new Uint8Array(100_000) });
    call.setPaused(true);
    for (let n = 0; n < 50; n++) stream.write(Buffer.from([0, ...u32(message.length), ...message]));
    const trailers = once(stream.end().resume(), 'trailers');
    // This fails if Node no longer passes what it reads to `push`. See `BodyStream.setPaused`.
    await eventually('the window is counted', () => memory.usage().used >= 60_000, 20_000);
    await setTimeout(200);
    assert.ok(call.isReceiving && seen.bytes === 0 && memory.usage().used < 400_000);
    call.setPaused(false);
    const [{ 'grpc-status': status }] = await within(20_000, 'the end', trailers);
    assert.equal([status, seen.bytes], ['0', 5_000_000]);
  } finally {
    front.leave();
  }
});

test('5,000 cancelled calls are no flood, and cause no GOAWAY', async () => {
  const { front, memory, session, stream, seen } = await streamCall();
  try {
    const codes: number[] = [];
    session.on('goaway', (code) => codes.push(code));
    const others = Array.from({ length: 5000 }, () => session.request(batchHeaders));
    for (const one of [session, stream, ...others]) one.on('error', () => undefined);
    // The first messages are awaited too. Node's client would give up its connection
    // if too many of them arrived for calls that it has cancelled.
    await within(60_000, 'the calls', Promise.all(others.map((one) => once(one, 'data'))));
    for (const one of others) one.destroy();
    await eventually('their memory is free', () => memory.usage().used < 10_000, 20_000);
    const [trailers] = await within(20_000, 'the end', once(stream.end().resume(), 'trailers'));
    assert.equal([codes, seen.isFlood, trailers['grpc-status']], [[], false, '0']);
  } finally {
    front.leave();
  }
});

test('a server that leaves sends GOAWAY, and what was queued, and then closes', async () => {
  const { front, memory, session, stream, call } = await streamCall();
  const events = [once(session, 'goaway'), once(stream, 'trailers'), once(session, 'close')];
  call.send({ value: new Uint8Array(500_000) });
  front.leave();
  let bytes = 0;
  stream.on('data', (part) => {
    bytes += part.length;
  });
  const [goAway, trailers] = await within(20_000, 'the end', Promise.all(events));
  assert.equal([goAway?.[0], trailers?.[0]['grpc-status'], bytes > 500_000], [0, '14', true]);
  while (memory.usage().used > 0) await setTimeout(10);
});

test('a reset without an error ends a call whose response is blocked', async () => {
  const { front, memory, stream, call } = await streamCall();
  try {
    call.send({ value: new Uint8Array(1_000_000) });
    await eventually('the window is full', () => stream.readableLength > 60_000, 20_000);
    stream.destroy();
    await eventually('its memory is free', () => memory.usage().used === 0, 20_000);
  } finally {
    front.leave();
  }
});

test('writes stay counted while they are blocked, and the status follows them', async () => {
  const { front, memory, stream, call } = await streamCall();
  try {
    const [message, idleBytes] = [{ value: randomBytes(10_000) }, memory.usage().used];
    const sendAlone = async (): Promise<void> => {
      call.send(message);
      await eventually('the message has left', () => call.queuedBytes === 0, 20_000);
    };
    for (let n = 0; n < 5; n++) await sendAlone();
    // The client has read nothing, so its window ends in this message.
    const last = { value: randomBytes(100_000) };
    call.send(last);
    await eventually('the window is full', () => stream.readableLength > 60_000, 20_000);
    assert.ok(call.queuedBytes > 100_000 && memory.usage().used > idleBytes + 50_000);
    call.end();
    const trailers = once(stream, 'trailers');
    const framed = [{}, ...Array(5).fill(message), last].flatMap((each) => {
      const bytes = encode(PutRequest, each);
      return [Buffer.from([0, ...u32(bytes.length)]), bytes];
    });
    assert.ok((await buffer(stream)).equals(Buffer.concat(framed)), 'all messages, in order');
    assert.is((await trailers)[0]['grpc-status'], '0');
  } finally {
    front.leave();
  }
});

test.run();
