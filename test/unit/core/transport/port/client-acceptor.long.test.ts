/**
 * How a server accepts clients, over real sockets: hosts take turns, a flood keeps nobody out, and
 * only the shared key is accepted, on both sides. No socket holds back small writes.
 */

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import * as tls from 'node:tls';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  clientProtocol,
  clientTls,
  offerOf,
} from '../../../../../src/core/transport/network/client-encryption.ts';
import {
  newSecretText,
  parseSecret,
} from '../../../../../src/core/transport/network/network-secret.ts';
import { FairQueue } from '../../../../../src/core/transport/port/fair-queue.ts';
import {
  type Protocol,
  protocolOf,
} from '../../../../../src/core/transport/port/new-connection.ts';
import { createClientDialer } from '../../../../../src/service/client/connection/client-dialer.ts';
import { rejectionOf } from '../../../../support/caught-errors.ts';
import { freePort } from '../../../../support/process/free-port.ts';
import { besiege, type Server, startServer } from '../../../../support/transport/hostile-world.ts';
import { realClock, within } from '../../../../support/transport/transport-world.ts';

const secret = parseSecret(newSecretText());

test('hosts take turns, each with its own in order', () => {
  const queue = new FairQueue<string>(10);
  for (const item of ['a1', 'a2', 'a3', 'a4', 'b1', 'b2', 'c1']) queue.add(item.charAt(0), item);
  const taken = Array.from({ length: 8 }, () => queue.next());
  assert.equal(taken, ['a1', 'b1', 'c1', 'a2', 'b2', 'a3', 'a4', null]);
  assert.is(queue.size, 0);
});

test('a full queue drops the newest item of the host with the most', () => {
  const queue = new FairQueue<string>(4);
  for (const item of ['a1', 'a2', 'a3', 'b1']) assert.is(queue.add(item.charAt(0), item), null);
  assert.is(queue.add('c', 'c1'), 'a3');
  assert.is(queue.add('a', 'a4'), 'a4');
  assert.equal(
    Array.from({ length: 4 }, () => queue.next()),
    ['a1', 'b1', 'c1', 'a2'],
  );
});

const text = (start: string): readonly number[] => Array.from(Buffer.from(start));

const openings: [string, readonly number[], Protocol | null][] = [
  ['TLS, cut short', [0x16, 3, 1, 2, 0], null],
  ['TLS', [0x16, 3, 1, 2, 0, 1], 'tls'],
  ['a record of TLS that begins no handshake', [0x16, 3, 1, 2, 0, 2], 'libp2p'],
  ['libp2p', [0x13, 0x2f], 'libp2p'],
  ['a nonce that begins like TLS', [0x16, 9], 'libp2p'],
  ['HTTP/2', text('PRI * HTTP/2.0'), 'http'],
  ['HTTP/1.1', text('GET / HTTP/1.1'), 'http'],
  ['HTTP, cut short', text('P'), null],
  ['a nonce that begins like HTTP', text('GETx'), 'libp2p'],
];

for (const [what, bytes, protocol] of openings) {
  test(`${what}: ${protocol ?? 'more bytes are needed'}`, () => {
    assert.is(protocolOf(Uint8Array.from(bytes)), protocol);
  });
}

function portOf(server: Server): number {
  return Number(server.transport.addresses()[0]?.split(':')[1]);
}

/** A client of another make. */
function unknownPeer(port: number, options: tls.ConnectionOptions = {}): tls.TLSSocket {
  const pskCallback = () => offerOf(null);
  return tls.connect({ ...clientTls, port, pskCallback, ...options }).on('error', () => undefined);
}

test('a flood from one host does not keep out a client of another', async () => {
  // Not besieged: this process is paused while it makes the flood.
  const server = await startServer('server', { handshakeMillisMax: 20_000 });
  const port = portOf(server);
  const flood = Array.from({ length: 400 }, () => {
    const socket = connect({ port, host: '127.0.0.1', localAddress: '127.0.0.2' });
    return unknownPeer(port, { socket });
  });
  const dialer = createClientDialer({}, { clock: realClock });
  try {
    await within(once(flood.at(-1) as Socket, 'connect'), 'all of them', 20_000);
    await dialer.dial(`127.0.0.1:${port}`, AbortSignal.timeout(20_000));
    const before = server.owner.connections;
    assert.ok(before < 200, `${before} of 400 were accepted before it`);
  } finally {
    for (const client of flood) client.destroy();
    await dialer.stop();
    await within(server.transport.stop(), 'stop');
  }
});

test(
  'silent connections do not keep a client out',
  besiege(
    async (victim) => {
      const port = portOf(victim);
      const silent: Socket[] = [];
      for (let i = 0; i < 1100; i += 1) {
        silent.push(connect(port, '127.0.0.1').on('error', () => undefined));
      }
      await within(once(silent.at(-1) as Socket, 'connect'), 'the last one');
      const dialer = createClientDialer({}, { clock: realClock });
      await dialer.dial(`127.0.0.1:${port}`, AbortSignal.timeout(5000));
      await dialer.stop();
      for (const socket of silent) socket.destroy();
    },
    { handshakeMillisMax: 30_000 },
  ),
);

test('where sockets are few, connections that only wait do not keep a server out', async () => {
  const server = await startServer('server', { socketsMax: 64, handshakeMillisMax: 30_000 });
  const other = await startServer('other');
  const silent = Array.from({ length: 200 }, () =>
    connect(portOf(server), '127.0.0.1').on('error', () => undefined),
  );
  try {
    await within(Promise.all(silent.map((socket) => once(socket, 'connect'))), 'all of them');
    const address = server.transport.addresses()[0] as string;
    const { peer } = await other.transport.probe(address, AbortSignal.timeout(5000));
    assert.is(peer, server.transport.self);
  } finally {
    for (const socket of silent) socket.destroy();
    await within(Promise.all([other.transport.stop(), server.transport.stop()]), 'stop');
  }
});

/** Node.js cannot read the option from the kernel, but it remembers what it has set. */
function hasNoDelay(socket: object): unknown {
  const key = Object.getOwnPropertySymbols(socket).find((one) => one.description === 'kSetNoDelay');
  return key && Reflect.get(socket, key);
}

test("Nagle's algorithm is off at the client, at the server, and on a further port", async () => {
  const further = { host: '127.0.0.1', port: await freePort() };
  const server = await startServer('server', { httpListen: [further] });
  const dialer = createClientDialer({}, { clock: realClock });
  const sockets: object[] = [];
  const opened = (message: unknown) => sockets.push((message as { socket: Socket }).socket);
  subscribe('net.server.socket', opened);
  subscribe('net.client.socket', opened);
  try {
    await dialer.dial(`localhost:${portOf(server)}`, AbortSignal.timeout(5000));
    unsubscribe('net.client.socket', opened);
    const other = connect(further).end('no protocol').resume();
    await within(once(other, 'close'), 'the end of the other connection');
    assert.equal(sockets.map(hasNoDelay), [true, true, true]);
  } finally {
    unsubscribe('net.client.socket', opened);
    unsubscribe('net.server.socket', opened);
    await dialer.stop();
    await within(server.transport.stop(), 'stop');
  }
});

test('a session cannot be resumed: it would outlive its key', async () => {
  const server = await startServer('server', { secret });
  const first = unknownPeer(portOf(server), { pskCallback: () => offerOf(secret) });
  const [session] = (await within(once(first, 'session'), 'a session')) as [Buffer];
  first.destroy();
  const again = unknownPeer(portOf(server), { session, pskCallback: () => null });
  again.on('secureConnect', () => assert.unreachable('it was accepted'));
  await within(new Promise((resolve) => again.on('close', resolve)), 'its end');
  await server.transport.stop();
});

// Of nobody, until 2126.
const certificate = {
  key: `-----BEGIN PRIVATE KEY-----
MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgvoctjpFx6Ez+7lnt
Zqy8w0E92chTcjyE8X+0tL+fLmWhRANCAAQDSXPbOmiCUmJCvFNNl6NfHSaex+zq
yUuv1kFHoa8ohWMc1/ajilDKRrKe+ktaMR4JtRlAHKMAKRaFA9WhPswT
-----END PRIVATE KEY-----`,
  cert: `-----BEGIN CERTIFICATE-----
MIIBfjCCASWgAwIBAgIUFvvYquu0ZTwxZWU0PH+VSvqHe20wCgYIKoZIzj0EAwIw
FDESMBAGA1UEAwwJbG9jYWxob3N0MCAXDTI2MTIyNDEwMzE0OVoYDzIxMjYxMTMw
MTAzMTQ5WjAUMRIwEAYDVQQDDAlsb2NhbGhvc3QwWTATBgcqhkjOPQIBBggqhkjO
PQMBBwNCAAQDSXPbOmiCUmJCvFNNl6NfHSaex+zqyUuv1kFHoa8ohWMc1/ajilDK
RrKe+ktaMR4JtRlAHKMAKRaFA9WhPswTo1MwUTAdBgNVHQ4EFgQURPSJSO6YnbLI
JktTnCx/BP/etSUwHwYDVR0jBBgwFoAURPSJSO6YnbLIJktTnCx/BP/etSUwDwYD
VR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgNHADBEAiAKPPGzwhJC/+FHmqAEsYXg
D8JLsaSf9RPShhwcupvnKwIgPWCWKps25A0R6Uqo/3OhRhLBLSUXBXj+rLdPODqb
Gbk=
-----END CERTIFICATE-----`,
};

test('a client does not accept a certificate instead of the key', async () => {
  const server = tls.createServer({ ...certificate, ALPNProtocols: [clientProtocol] });
  server.on('tlsClientError', () => undefined);
  server.on('secureConnection', (socket) => socket.on('error', () => undefined));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  server.unref();
  const { port } = server.address() as { port: number };
  for (const mine of [secret, null]) {
    const dialer = createClientDialer({ secret: mine }, { clock: realClock });
    const dial = dialer.dial(`127.0.0.1:${port}`, AbortSignal.timeout(4000));
    process.env['NODE_TLS_REJECT_UNAUTHORIZED'] = '0';
    const error = await rejectionOf(dial).finally(() => {
      delete process.env['NODE_TLS_REJECT_UNAUTHORIZED'];
      return dialer.stop();
    });
    assert.match(error.message, /not a Quorate server/);
  }
  server.close();
});

test.run();
