/**
 * JSON, metrics and the console over HTTP/2, which a server prefers for the sake of gRPC.
 */

import { once } from 'node:events';
import { type ClientHttp2Session, connect, type OutgoingHttpHeaders } from 'node:http2';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createServer } from '../../src/server/embed.js';
import { portOf } from '../../src/wire/bytes/addresses.js';
import { withFolder } from '../server/with-folder.js';

/** Runs a test with a client that has offered both versions of HTTP. */
function withSession(run: (session: ClientHttp2Session) => Promise<void>): Promise<void> {
  return withFolder(async (data) => {
    await using server = await createServer({ listen: ':0', data, mdns: false, autoTls: true });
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
      [{ ':path': '/version', trailer: 'x', 'content-length': '0' }, 400],
      [{ ':path': '/nothing' }, 404],
    ];
    for (const [headers, wanted, body] of rows) {
      const { status, stream } = await open(session, headers, body);
      await text(stream);
      assert.is(status, wanted, JSON.stringify(headers));
    }
  }));

test('streams get their events, are limited in number, and end with their requests', () =>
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
    assert.is(await put(), 429);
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

test.run();
