/**
 * What we use of Node.js beyond its documentation (docs/dev/internals.md). Users choose their
 * version of Node, and most of these uses would fail without any error.
 */

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { openSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { WriteStream } from 'node:tty';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Reader, ReadTurns } from '../../../src/service/api/admission/read-turns.ts';
import { Http2Session } from '../../../src/service/api/http/http2-session.ts';
import { sessionValve, streamValve } from '../../../src/service/api/http/socket-reads.ts';
import { terminal, testWith } from '../../requirements.ts';
import { realClock, within } from '../../support/transport/transport-world.ts';

/** Runs `body` with both ends of a connection. */
async function withSockets(body: (client: Socket, server: Socket) => unknown): Promise<void> {
  const listener = createServer().listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const client = connect((listener.address() as AddressInfo).port, '127.0.0.1');
  const [server] = await once(listener, 'connection');
  listener.close();
  for (const socket of [client, server]) socket.on('error', () => {});
  try {
    await body(client, server);
  } finally {
    for (const socket of [client, server]) socket.destroy();
  }
}

/** Answers each request with its raw headers. */
function serveHttp2(socket: Socket): Http2Session {
  return new Http2Session(socket, {
    reads: new ReadTurns(realClock, () => false),
    reader: new Reader(sessionValve(socket, realClock), false),
    clock: realClock,
    guard: (handle) => handle(),
    shouldBeLeft: () => false,
    repairsAuthority: false,
    call: () => {
      throw new Error('no test calls gRPC');
    },
    request: (request, response) => response.end(request.rawHeaders.join(' ')),
  });
}

test('a request of HTTP/2 can be made from a stream, and has its raw headers', () =>
  withSockets(async (client, server) => {
    serveHttp2(server);
    const session = connectHttp2('http://localhost', { createConnection: () => client });
    const [body] = await within(once(session.request({ colour: 'red' }), 'data'), 'the response');
    session.destroy();
    assert.match(String(body), 'colour red');
  }));

test('Node ends a session of HTTP/2 through the method that we replace', () =>
  withSockets(async (client, server) => {
    serveHttp2(server);
    // Only our replacement of `destroy` reports a wrong preface as a flood.
    const reported = once(server, 'flood');
    client.write('This is not the preface of HTTP/2.');
    await within(reported, 'the report');
  }));

/** Waits until Node has polled its sockets several times. */
async function someTurns(): Promise<void> {
  for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate);
}

for (const isHttp2 of [false, true]) {
  test(`the valve of ${isHttp2 ? 'a session' : 'a stream'} stops and starts its reading`, () =>
    withSockets(async (client, server) => {
      const valve = isHttp2 ? sessionValve(server, realClock) : streamValve(server);
      if (isHttp2) serveHttp2(server);
      else server.on('data', () => {});
      await someTurns();
      valve.stop();
      await new Promise((written) => client.write('PRI * HTTP/2.0', written));
      await someTurns();
      assert.is(valve.bytesRead(), 0);
      valve.start();
      await someTurns();
      assert.is(valve.bytesRead(), 14);
    }));
}

test('a socket tells the length of its write queue, also below TLS', () =>
  withSockets((_client, server) => {
    type Handle = { readonly writeQueueSize: unknown; readonly _parent?: Handle };
    const handleOf = (socket: Socket) => (socket as unknown as { _handle: Handle })._handle;
    assert.is(handleOf(server).writeQueueSize, 0);
    assert.is(handleOf(server)._parent, undefined);
    assert.is(handleOf(new TLSSocket(server, { isServer: true }))._parent, handleOf(server));
  }));

test('a TLS socket writes through the methods that we replace', () =>
  withSockets((_client, server) => {
    const socket = new TLSSocket(server, { isServer: true });
    const called: string[] = [];
    assert.type(socket._writev, 'function');
    socket._write = (_chunk, _encoding, done) => done(void called.push('one'));
    socket._writev = (_chunks, done) => done(void called.push('many'));
    socket.write('a');
    socket.cork();
    for (const text of ['b', 'c']) socket.write(text);
    socket.uncork();
    assert.equal(called, ['one', 'many']);
  }));

testWith(terminal)('writes to a terminal can be set not to block', () => {
  const stream = new WriteStream(openSync('/dev/ptmx', 'w'));
  const { _handle: handle } = stream as unknown as {
    _handle: { setBlocking(isBlocking: boolean): number };
  };
  const errorNumber = handle.setBlocking(false);
  stream.destroy();
  assert.is(errorNumber, 0);
});

test('V8 knows the flags that limit the growth of the heap', () => {
  const flags = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' });
  assert.match(flags, '--heap-growing-percent ');
  assert.match(flags, '--semi-space-growth-factor ');
});

test.run();
