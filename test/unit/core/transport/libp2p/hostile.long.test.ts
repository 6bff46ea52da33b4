/**
 * Unknown peers on the port: garbage, silence, half handshakes, and libp2p nodes that prove a key
 * and then break every rule. After each, nothing was told to the owner,
 * nothing was thrown past everyone, and an honest peer is still linked.
 */

import { setTimeout } from 'node:timers/promises';
import { noise } from '@libp2p/noise';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { socketOf } from '../../../../../src/core/transport/libp2p/patches/socket-below.ts';
import { frameKind } from '../../../../../src/core/transport/libp2p/streams/framing.ts';
import { frame, hugeLength, signal } from '../../../../support/transport/frames.ts';
import {
  besiege,
  closeOf,
  closeOfStream,
  handshake,
  handshakeMillisMax,
  intruder,
  rawConnection,
  startServer,
} from '../../../../support/transport/hostile-world.ts';
import { bytes, within } from '../../../../support/transport/transport-world.ts';

const test = suite('unknown peers on the port');

test(
  'random bytes end the connection and are one line at debug',
  besiege(async (victim) => {
    const rng = new Rng(11);
    const all = Array.from({ length: 60 }, (_, i) => {
      const { socket, ended } = rawConnection(victim);
      const noiseBytes = Uint8Array.from({ length: rng.between(1, 2000) }, () => rng.below(256));
      // Some begin as libp2p does, and go wrong afterwards.
      if (i % 2 === 0) socket.write('\x13/multistream/1.0.0\n\x07/noise\n');
      socket.write(noiseBytes);
      return ended;
    });
    await within(Promise.all(all), 'the end of all', 4000);
    const lines = victim.log.lines.filter((line) => line.event.includes('in its handshake'));
    assert.is(lines.length, 60);
    assert.ok(victim.log.lines.every((line) => line.level === 'debug'));
  }),
);

const tlsRecord = Uint8Array.of(0x16, 3, 1, 2, 0, 1);

const badClients: [string, readonly Uint8Array[]][] = [
  ['garbage', [new Uint8Array(505).fill(0xff)]],
  ['half of a message', [new Uint8Array(100)]],
  ['a message that does not end', Array.from({ length: 40 }, () => new Uint8Array(1000))],
];

for (const [what, chunks] of badClients) {
  test(
    `who begins as a client does and then says ${what} is shown out`,
    besiege(async (victim) => {
      const { socket, ended } = rawConnection(victim);
      socket.write(tlsRecord);
      for (const chunk of chunks) socket.write(chunk);
      await within(ended, 'the end', handshakeMillisMax * 4);
      assert.is(victim.owner.connections, 0);
    }),
  );
}

test(
  'many silent connections are all closed, but only 32 in a second',
  besiege(async (victim) => {
    const begin = performance.now();
    const all = Array.from({ length: 65 }, () => rawConnection(victim).ended);
    await within(Promise.all(all), 'all ends', 10_000);
    const took = performance.now() - begin;
    assert.ok(took > 1000, `${took} ms`);
  }),
);

test(
  'a silent connection, and a handshake of one byte at a time, end in time',
  besiege(async (victim) => {
    const begin = performance.now();
    const silent = rawConnection(victim);
    const slow = rawConnection(victim);
    const words = Buffer.from('\x13/multistream/1.0.0\n\x07/noise\n');
    let at = 0;
    const dripping = setInterval(() => slow.socket.write(words.subarray(at, ++at)), 50);
    await within(Promise.all([silent.ended, slow.ended]), 'both ends', 4000);
    clearInterval(dripping);
    const took = performance.now() - begin;
    assert.ok(took > handshakeMillisMax * 0.8, `${took} ms`);
  }),
);

test(
  'more open handshakes than the limit are rejected, and peers get in once they have ended',
  besiege(
    async (victim) => {
      const all = Array.from({ length: 120 }, () => rawConnection(victim));
      for (const { socket } of all) socket.write('\x13');
      await within(Promise.all(all.slice(0, 100).map((one) => one.ended)), 'their end', 6000);
      for (const { socket } of all) socket.destroy();
      assert.ok(victim.log.has('connections rejected: too many are open'), 'none was rejected');
      const late = await startServer('late');
      late.transport.keep(victim.transport.self, victim.transport.addresses());
      await late.owner.until(() => late.transport.isLinked(victim.transport.self), 'a link', 6000);
      const isUp = (line: string): boolean => line === `up ${late.transport.self}`;
      await victim.owner.until(() => victim.owner.reported.some(isUp), 'the link');
      victim.owner.reported.splice(victim.owner.reported.findIndex(isUp), 1);
      await within(late.transport.stop(), 'stop');
      await victim.owner.until(
        () => victim.owner.reported.at(-1)?.startsWith('down') === true,
        'down',
      );
      victim.owner.reported.pop();
    },
    { handshakesPerHostMax: 20 },
  ),
);

test(
  'at a full gate unknown peers are rejected and a kept peer gets in',
  besiege(
    async (victim) => {
      const unknownPeers = [await intruder(victim), await intruder(victim)];
      const rejected = await intruder(victim).catch((error: Error) => error);
      assert.instance(rejected, Error);
      const late = await startServer('late');
      const { self } = late.transport;
      // Nothing listens there, so the peer comes to us.
      victim.transport.keep(self, ['127.0.0.1:1']);
      late.transport.keep(victim.transport.self, victim.transport.addresses());
      await victim.owner.until(() => victim.transport.isLinked(self), 'the link', 4000);
      victim.owner.reported.splice(victim.owner.reported.indexOf(`up ${self}`), 1);
      for (const { node } of unknownPeers) await node.stop();
      await within(late.transport.stop(), 'stop');
      const isDown = (): boolean => victim.owner.reported.includes(`down ${self}`);
      await victim.owner.until(isDown, 'down');
      victim.owner.reported.splice(victim.owner.reported.indexOf(`down ${self}`), 1);
    },
    // The friend of the victim has two.
    { connectionsMax: 4, handshakeMillisMax: 5000 },
  ),
);

test(
  'a proved key that asks for nothing is shown out',
  besiege(async (victim) => {
    const { node, connection } = await intruder(victim);
    await within(closeOf(connection), 'the end', 4000);
    await node.stop();
  }),
);

const wrongControl: [string, () => Uint8Array][] = [
  ['a length over the limit', () => hugeLength],
  ['an unknown kind', () => frame(77, bytes('x'))],
  ['data before the handshake', () => frame(frameKind.data, bytes('x'))],
  ['an acceptance before the handshake', () => signal('accepted', true)],
  ['a malformed handshake', () => signal('handshake', bytes('{'))],
  ['a signal of the size of a frame', () => frame(frameKind.signal, new Uint8Array(256 * 1024))],
  ['a handshake over its limit', () => signal('handshake', new Uint8Array(10_000))],
  ['an empty handshake', () => signal('handshake', bytes(''))],
  ['a ping before the handshake', () => signal('ping', 1)],
  [
    'a malformed signal',
    () => Buffer.concat([handshake(), frame(frameKind.signal, new Uint8Array(99))]),
  ],
  ['an empty signal', () => Buffer.concat([handshake(), frame(frameKind.signal, bytes(''))])],
  ['another run than before', () => Buffer.concat([handshake(), handshake('1'.repeat(16))])],
  [
    'data after its handshake, without having accepted ours',
    () => Buffer.concat([handshake(), frame(frameKind.data, bytes('x'))]),
  ],
];

for (const [what, payload] of wrongControl) {
  test(
    `on control, ${what} ends the connection`,
    besiege(async (victim) => {
      const { node, connection } = await intruder(victim);
      const stream = await connection.newStream('/quorate/control/1');
      stream.send(payload());
      await within(closeOf(connection), 'the end', 3000);
      assert.equal(victim.owner.texts('control'), []);
      await node.stop();
    }),
  );
}

test(
  'a channel without a handshake is rejected',
  besiege(async (victim) => {
    const { node, connection } = await intruder(victim);
    for (const channel of ['consensus', 'forward']) {
      const stream = await connection.newStream(`/quorate/${channel}/1`);
      // It may be gone before the first frame.
      if (stream.status === 'open') stream.send(frame(frameKind.data, bytes('x')));
      await within(closeOfStream(stream), 'the end of the stream', 3000);
    }
    await node.stop();
  }),
);

test(
  'a peer that sends pings and reads no pongs is disconnected',
  besiege(
    async (victim) => {
      const { connection } = await intruder(victim);
      const control = await connection.newStream('/quorate/control/1');
      control.send(handshake());
      control.send(Buffer.concat(Array.from({ length: 2000 }, (_, ping) => signal('ping', ping))));
      await within(closeOf(connection), 'the end', 4000);
    },
    { queuedBytesMax: { control: 4096 }, handshakeMillisMax: 60_000 },
  ),
);

test(
  'frames of one who sends its handshake but never accepts are not delivered, and it is shown out',
  besiege(async (victim) => {
    const { node, connection } = await intruder(victim);
    const control = await connection.newStream('/quorate/control/1');
    control.send(handshake());
    await victim.owner.until(
      () => victim.owner.reported.includes('greeted intruder test'),
      'peerHandshake',
    );
    const consensus = await connection.newStream('/quorate/consensus/1');
    consensus.send(frame(frameKind.data, bytes('forged')));
    await within(closeOf(connection), 'the end', 4000);
    await node.stop();
  }),
);

test(
  'a handshake and a farewell in one breath throw nothing past everyone',
  besiege(async (victim) => {
    let said = 0;
    const round = async (i: number): Promise<void> => {
      const { node, connection } = await intruder(victim);
      // On a busy machine the victim may show it out before it has said anything.
      const control = await connection.newStream('/quorate/control/1').catch(() => null);
      if (control !== null && control.status === 'open') {
        said += 1;
        control.send(handshake());
      }
      if (i % 2 === 0) connection.abort(new Error('gone'));
      else await connection.close();
      await node.stop();
    };
    for (let i = 0; i < 24; i += 4) {
      const four = [i, i + 1, i + 2, i + 3].map(round);
      await within(Promise.all(four), 'four rounds', 8000);
    }
    assert.ok(said > 0, 'nothing was said');
  }),
);

test(
  'a rejected peer that writes before it reads gets the reason, and is then disconnected',
  besiege(async (victim) => {
    let heard = '';
    const greeted = Promise.withResolvers<void>();
    const { node, connection } = await intruder(victim, noise(), (stream) => {
      stream.addEventListener('message', ({ data }) => {
        heard += Buffer.from(data.subarray()).toString('latin1');
        greeted.resolve();
      });
    });
    const control = await connection.newStream('/quorate/control/1');
    await within(greeted.promise, 'the handshake of the victim');
    const socket = socketOf(connection).pause();
    for (let count = 0; count < 4 && control.status === 'open'; count++) {
      control.send(signal('handshake', bytes('none')));
      await setTimeout(20);
    }
    socket.resume();
    await within(closeOf(connection), 'the end', 3000);
    assert.match(heard, 'bad handshake');
    await node.stop();
  }),
);

test('two servers that reject each other give the reason at each of several probes', async () => {
  const [one, other] = [await startServer('one'), await startServer('other')];
  try {
    for (const { owner } of [one, other]) owner.verdict = () => 'another cluster';
    const [address = ''] = other.transport.addresses();
    for (let count = 0; count < 5; count++) {
      const probe = one.transport.probe(address, AbortSignal.timeout(5000));
      assert.match(await probe.then(() => 'accepted', String), 'another cluster');
    }
  } finally {
    await Promise.all([one.transport.stop(), other.transport.stop()]);
  }
});

test(
  'an error with line ends and control characters is told as one line',
  besiege(async (victim) => {
    const { node, connection } = await intruder(victim);
    const control = await connection.newStream('/quorate/control/1');
    control.send(Buffer.concat([handshake(), signal('rejected', 'bad\n\u001b[31mred')]));
    const expected = 'rejected inbound: bad [31mred';
    await victim.owner.until(() => victim.owner.reported.includes(expected), 'the error');
    await within(closeOf(connection), 'the end', 3000);
    await node.stop();
  }),
);

test(
  'anyone who says that our data directory was copied is quoted in one line, and shown out',
  besiege(async (victim) => {
    const { node, connection } = await intruder(victim);
    const control = await connection.newStream('/quorate/control/1');
    control.send(signal('copy', { isRejected: true, reason: 'two\nlines' }));
    const expected = 'rejected as a copy: two lines';
    await victim.owner.until(() => victim.owner.reported.includes(expected), 'what it said');
    assert.ok(victim.owner.reported.includes('rejected inbound: two lines'));
    await within(closeOf(connection), 'the end', 3000);
    await node.stop();
  }),
);

test(
  'an answer that nobody asked for changes nothing',
  besiege(async (victim, honest) => {
    const { node, connection } = await intruder(victim);
    const control = await connection.newStream('/quorate/control/1');
    const answers = Array.from({ length: 20 }, (_, i) => signal('pong', i));
    control.send(Buffer.concat([handshake('1'.repeat(16)), ...answers]));
    await victim.owner.until(
      () => victim.owner.reported.includes('greeted intruder test'),
      'peerHandshake',
    );
    await within(closeOf(connection), 'the end: it never accepts', 4000);
    assert.ok(victim.transport.isLinked(honest.transport.self));
    assert.not.ok(victim.log.has('a copy of a data directory is in use'));
    await node.stop();
  }),
);

test.run();
