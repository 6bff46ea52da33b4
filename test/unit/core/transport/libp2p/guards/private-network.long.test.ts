/**
 * A network closed by a secret: who has it speaks, who lacks it is shown out in time and told why.
 */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { noise } from '@libp2p/noise';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
import { createLibp2p } from 'libp2p';
import { Uint8ArrayList } from 'uint8arraylist';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { portOf } from '../../../../../../src/core/base/encoding/addresses.ts';
import type { QuorateError } from '../../../../../../src/core/base/errors.ts';
import { NegotiationGuard } from '../../../../../../src/core/transport/libp2p/guards/negotiation-guard.ts';
import {
  prologueOf,
  tagOf,
} from '../../../../../../src/core/transport/libp2p/guards/private-network.ts';
import {
  type TransportOptions,
  tickMillis,
} from '../../../../../../src/core/transport/libp2p/transport-options.ts';
import { toMultiaddr } from '../../../../../../src/core/transport/network/addresses.ts';
import {
  type NetworkSecret,
  newSecretText,
  parseSecret,
} from '../../../../../../src/core/transport/network/network-secret.ts';
import { createClientDialer } from '../../../../../../src/service/client/connection/client-dialer.ts';
import { eventually } from '../../../../../support/process/eventually.ts';
import { nextText } from '../../../../../support/transport/batch-server.ts';
import {
  besiege,
  rawConnection,
  type Server,
  startServer,
} from '../../../../../support/transport/hostile-world.ts';
import { bytes, realClock, within } from '../../../../../support/transport/transport-world.ts';

const test = suite('a network closed by a secret');

const [oldText, newText] = [newSecretText(), newSecretText()];
const old = parseSecret(oldText);
const secret = parseSecret(newText);
const both = { oldFirst: parseSecret(oldText + newText), newFirst: parseSecret(newText + oldText) };
const closed = { secret };
const warning = 'connections rejected: they have no valid secret, certificate or login';
const note = 'connections without credentials were not served';
const agreement = '\x13/multistream/1.0.0\n\x07/noise\n';
const openingBytes = 24 + 32;

/** Has a client say a word and hear it again; or the reason why it could not. */
async function ask(server: Server, of: NetworkSecret | null): Promise<string> {
  server.owner.onClient = (stream) => stream.onFrames((frames) => stream.send(frames));
  const dialer = createClientDialer({ secret: of }, { clock: realClock });
  try {
    const address = server.transport.addresses()[0] as string;
    const stream = await dialer.dial(address, AbortSignal.timeout(4000));
    const heard = nextText(stream);
    stream.send([bytes('a word')]);
    return await within(heard, 'the echo');
  } catch (error) {
    return (error as Error).message;
  } finally {
    await dialer.stop();
  }
}

/** Waits for a line of the log, which comes with a tick of the transport. */
async function said(server: Server, event: string): Promise<Readonly<Record<string, unknown>>> {
  const find = () => server.log.lines.find((one) => one.event === event);
  const { level, fields } = await eventually(event, find, 5000);
  return { level, ...fields };
}

type Speaker = [who: string, client: NetworkSecret | null, server: NetworkSecret | null, RegExp];

const speakers: Speaker[] = [
  ['one secret on both sides', secret, secret, /^a word$/],
  ['none on both sides', null, null, /^a word$/],
  ['a client without', null, secret, /the server needs its secret/],
  ['a client with another', old, secret, /the secret is wrong/],
  ['a client with one, a server without', secret, null, /has another one, or none/],
  ['rotation: both know both', both.newFirst, both.oldFirst, /^a word$/],
  ['rotation: a client that is ahead', secret, both.oldFirst, /^a word$/],
  ['rotation: a client that is behind', old, both.newFirst, /^a word$/],
  ['a client that speaks what is not known yet', both.newFirst, old, /the secret is wrong/],
];

for (const [who, client, server, expected] of speakers) {
  test(`${who}: ${expected.source}`, async () => {
    const one = await startServer('one', { secret: server });
    try {
      assert.match(await ask(one, client), expected);
    } finally {
      await within(one.transport.stop(), 'stop');
    }
  });
}

test('a nonce that is there before anyone waits for it means the same', async () => {
  const faults: Error[] = [];
  const connection = {
    direction: 'outbound',
    readBuffer: new Uint8ArrayList(randomBytes(24).fill(0xff, 0, 1)),
    abort: (fault: Error) => void faults.push(fault),
  };
  const guard = new NegotiationGuard({ reported: () => {}, refused: () => {}, secret: null });
  const upgrader = { getConnectionEncrypters: () => new Map() };
  const { protect } = guard.protector({ upgrader } as Parameters<typeof guard.protector>[0]);
  const closed = protect(connection as unknown as Parameters<typeof protect>[0]);
  const fault = await closed.then(String, (error: Error) => error.message);
  assert.match(fault, /may need a secret/);
  assert.equal(
    faults.map(({ message }) => message),
    [fault],
  );
});

test('servers link through a rotation, whichever of them dials', async () => {
  const steps: [NetworkSecret, NetworkSecret][] = [
    [old, both.oldFirst],
    [both.oldFirst, both.newFirst],
    [both.newFirst, secret],
  ];
  for (const [here, there] of steps) {
    for (const [mine, its] of [
      [here, there],
      [there, here],
    ] as const) {
      const one = await startServer('one', { secret: mine });
      const two = await startServer('two', { secret: its });
      one.transport.keep(two.transport.self, two.transport.addresses());
      await one.owner.until(() => one.transport.isLinked(two.transport.self), 'the link');
      one.transport.send(two.transport.self, 'entries', [bytes('x'.repeat(200_000))]);
      await two.owner.until(() => two.owner.receivedBytes === 200_000, 'all of it');
      await within(Promise.all([one.transport.stop(), two.transport.stop()]), 'stop');
    }
  }
});

test('a server with another secret, or without one, is never linked', async () => {
  const one = await startServer('one', { secret });
  for (const other of [old, null]) {
    const two = await startServer('two', { secret: other });
    const address = one.transport.addresses()[0] as string;
    const probe = two.transport.probe(address, AbortSignal.timeout(4000));
    const fault = await within(probe, 'the probe').then(
      () => 'it answered',
      (error: Error) => error.message,
    );
    assert.match(fault, other === null ? /may need a secret/ : /may have another/);
    const back = one.transport.probe(
      two.transport.addresses()[0] as string,
      AbortSignal.timeout(4000),
    );
    assert.match(await back.then(String, (error: Error) => error.message), /secret/);
    await within(two.transport.stop(), 'stop');
  }
  assert.equal(one.owner.reported, []);
  await within(one.transport.stop(), 'stop');
});

test('an opening alone completes no handshake, whoever dials', async () => {
  for (const hasKey of [true, false]) {
    const { transport } = await startServer('one', closed);
    const guard = new NegotiationGuard({ reported: () => {}, refused: () => {}, secret });
    const node = await createLibp2p({
      addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
      transports: [tcp()],
      connectionProtector: guard.protector,
      connectionEncrypters: [noise(hasKey ? { prologueBytes: prologueOf(secret.spoken) } : {})],
      streamMuxers: [yamux()],
    });
    const opened: string[] = [];
    node.addEventListener('connection:open', ({ detail }) => opened.push(detail.direction));
    const port = String(node.getMultiaddrs()[0]).split('/')[4];
    // The probe fails in both cases, because the node is no Quorate server.
    await transport.probe(`127.0.0.1:${port}`, AbortSignal.timeout(4000)).catch(() => {});
    const address = toMultiaddr('127.0.0.1', portOf(transport.addresses()[0] as string));
    await node.dial(address, { force: true }).catch(() => {});
    await within(Promise.all([node.stop(), transport.stop()]), 'stop');
    assert.equal(opened, hasKey ? ['inbound', 'outbound'] : []);
  }
});

const lacking = [
  ['no secret', null, /it speaks without a secret/, note, 'info'],
  ['another secret', old, /it has another secret/, warning, 'warn'],
] as const;

/** The lines of a server's log about refused connections. */
function refusalsOf({ log }: Server): readonly string[] {
  return log.lines.map(({ event }) => event).filter((event) => [note, warning].includes(event));
}

for (const [what, of, reason, event, level] of lacking) {
  test(
    `many with ${what} are one line with the address of the last, in ten seconds`,
    besiege(async (victim) => {
      for (let i = 0; i < 5; i += 1) await ask(victim, of);
      const line = await said(victim, event);
      assert.is(line['level'], level);
      assert.match(String(line['last']), /^127\.0\.0\.1:\d+$/);
      assert.match(String(line['reason']), reason);
      await new Promise((resolve) => setTimeout(resolve, 600));
      assert.equal(refusalsOf(victim), [event]);
      const shown = JSON.stringify(victim.log.lines);
      for (const one of [oldText, newText]) assert.not.ok(shown.includes(one.slice(-60, -2)));
    }, closed),
  );
}

const diallers = [
  ['waits for its secret', closed, { secret: old, lacksSecret: () => true }, []],
  ['has another secret', closed, { secret: old }, [warning]],
  ['has no secret', closed, {}, [note]],
  // So does a dial that was given up before a paused server has accepted it.
  ['has no known account', { admission: (_, answer) => answer(false) }, {}, []],
] satisfies [string, Partial<TransportOptions>, Partial<TransportOptions>, string[]][];

test('only a server with a wrong secret causes the warning', async () => {
  for (const [what, ofMember, ofDialler, expected] of diallers) {
    const [member, dialler] = [
      await startServer('one', ofMember),
      await startServer('two', ofDialler),
    ];
    const address = member.transport.addresses()[0] as string;
    const probe = dialler.transport.probe(address, AbortSignal.timeout(4000));
    const code = await probe.then(String, (error: QuorateError) => error.code);
    await new Promise((resolve) => setTimeout(resolve, 2 * tickMillis));
    await within(Promise.all([member.transport.stop(), dialler.transport.stop()]), 'stop');
    assert.is(code, 'WRONG_CLUSTER', what);
    assert.equal(refusalsOf(member), expected, what);
  }
});

test('a server that waits for its secret still finds itself among its peers', async () => {
  const { transport } = await startServer('one', { secret, lacksSecret: () => true });
  const probe = transport.probe(transport.addresses()[0] as string, AbortSignal.timeout(4000));
  const said = await probe.then(String, (error: Error) => error.message);
  await within(transport.stop(), 'stop');
  assert.match(said, 'it is this server itself');
});

/** Says `chunks` on a raw connection; all that came back when it ended, and how long it took. */
async function say(
  server: Server,
  chunks: readonly Uint8Array[],
  pauseMillis = 0,
): Promise<Buffer> {
  const { socket, ended } = rawConnection(server);
  const heard: Buffer[] = [];
  socket.on('data', (data: Buffer) => heard.push(data));
  for (const chunk of chunks) {
    socket.write(chunk);
    if (pauseMillis > 0) await new Promise((resolve) => setTimeout(resolve, pauseMillis));
  }
  await within(ended, 'the end');
  return Buffer.concat(heard);
}

const each = (data: Uint8Array): Uint8Array[] => [...data].map((byte) => Uint8Array.of(byte));
const nonce = new Uint8Array(24).fill(7);

const unknownPeers: [string, Uint8Array[], number][] = [
  ['silence', [], 0],
  ['a nonce and no more', [new Uint8Array(24)], 0],
  ['a byte at a time', each(new Uint8Array(60)), 30],
  ['garbage', [new Uint8Array(100_000).fill(0xff)], 0],
  ['the opening of a listener', [nonce, tagOf(secret.spoken, 'listener', nonce)], 0],
  ['an open handshake', [bytes(agreement)], 0],
  ['the same, byte by byte', each(bytes(agreement)), 5],
];

for (const [what, chunks, pauseMillis] of unknownPeers) {
  test(
    `${what} without the secret hears a nonce and nothing else, and is ended`,
    besiege(async (victim) => {
      const heard = await say(victim, chunks, pauseMillis);
      assert.ok(heard.length <= 24, `${heard.length} bytes were told to an unknown peer`);
    }, closed),
  );
}

test(
  'what an honest dialler said, said again by another, proves nothing and is ended',
  besiege(async (victim) => {
    // A listener in the middle passes everything on and writes it down.
    const recorded: Buffer[] = [];
    const port = Number(victim.transport.addresses()[0]?.split(':')[1]);
    const between = createServer((socket) => {
      const onward = connect(port, '127.0.0.1');
      for (const one of [socket, onward]) one.on('error', () => undefined);
      socket.on('data', (data: Buffer) => recorded.push(data));
      socket.pipe(onward).pipe(socket);
    });
    between.listen(0, '127.0.0.1');
    await once(between, 'listening');
    const dialer = createClientDialer({ secret }, { clock: realClock });
    const address = `127.0.0.1:${(between.address() as AddressInfo).port}`;
    await dialer.dial(address, AbortSignal.timeout(4000));
    await victim.owner.until(() => victim.owner.clients.length === 1, 'the honest client');
    await dialer.stop();
    between.close();
    assert.ok(Buffer.concat(recorded).length > openingBytes + 100);
    await say(victim, [Buffer.concat(recorded)]);
    assert.is(victim.owner.connections, 1);
  }, closed),
);

/** Reads from a socket until there are so many bytes. */
function read(socket: Socket, byteCount: number): Promise<Uint8Array> {
  const parts: Buffer[] = [];
  const all = new Promise<Uint8Array>((resolve) => {
    socket.on('data', (data: Buffer) => {
      parts.push(data);
      const heard = Buffer.concat(parts);
      if (heard.length >= byteCount) resolve(new Uint8Array(heard));
    });
  });
  return within(all, `${byteCount} bytes`);
}

test('a dialler first hears a nonce, and after its own tag that of the listener', async () => {
  const server = await startServer('one', closed);
  const { socket } = rawConnection(server);
  socket.write(nonce);
  const first = await read(socket, 24);
  assert.is(first.length, 24);
  const expected = Buffer.concat([tagOf(secret.spoken, 'listener', first), bytes(agreement)]);
  const answer = read(socket, expected.length);
  socket.write(Buffer.concat([tagOf(secret.spoken, 'dialler', nonce), bytes(agreement)]));
  assert.equal(Buffer.from(await answer), expected);
  socket.destroy();
  await within(server.transport.stop(), 'stop');
});

test('no two connections use the same nonce', async () => {
  const server = await startServer('one', closed);
  const nonces = new Set<string>();
  for (let i = 0; i < 8; i += 1) {
    const { socket } = rawConnection(server);
    socket.write(new Uint8Array(24));
    nonces.add(Buffer.from(await read(socket, 24)).toString('hex'));
    socket.destroy();
  }
  assert.is(nonces.size, 8);
  await within(server.transport.stop(), 'stop');
});

test(
  'a host that opens connections without end is slowed down, and peers are not',
  besiege(
    async (victim) => {
      const outcomes = await Promise.all(
        Array.from({ length: 60 }, () => say(victim, [new Uint8Array(100).fill(255)])),
      );
      // Whoever got in heard a nonce; the honest peer took the one there was.
      const admitted = outcomes.filter((heard) => heard.length > 0).length;
      assert.ok(admitted <= 3, `${admitted} got in`);
      await said(victim, 'connections rejected: too many are open');
      const late = await startServer('late', closed);
      victim.transport.keep(late.transport.self, ['127.0.0.1:1']);
      late.transport.keep(victim.transport.self, victim.transport.addresses());
      const { self } = late.transport;
      await victim.owner.until(() => victim.transport.isLinked(self), 'the link', 3000);
      victim.owner.reported.splice(victim.owner.reported.indexOf(`up ${self}`), 1);
      await within(late.transport.stop(), 'stop');
      const isDown = (): boolean => victim.owner.reported.includes(`down ${self}`);
      await victim.owner.until(isDown, 'down');
      victim.owner.reported.splice(victim.owner.reported.indexOf(`down ${self}`), 1);
    },
    // One at once, and the next after five seconds.
    { ...closed, handshakesPerHostPerSecondMax: 0.2 },
  ),
);

test.run();
