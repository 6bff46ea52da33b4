/**
 * Two servers with a long or narrow way between them: what is small does not wait behind what is
 * large, and both know how long the way is.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createTransport } from '../../../../../src/core/transport/libp2p/connections/libp2p-transport.ts';
import { generatePeerKey } from '../../../../../src/core/transport/libp2p/peer-key.ts';
import type { Transport } from '../../../../../src/core/transport/transport.ts';
import { eventually } from '../../../../support/process/eventually.ts';
import {
  bytes,
  CollectedLog,
  Owner,
  realClock,
  within,
} from '../../../../support/transport/transport-world.ts';
import { slowPath, type Way } from './slow-path.ts';

async function start(name: string): Promise<{ transport: Transport; owner: Owner }> {
  const privateKey = await generatePeerKey();
  const transport = createTransport(
    { privateKey, host: '127.0.0.1', port: 0, mdns: false, clusterName: 'test' },
    { clock: realClock, log: new CollectedLog(), seed: 1 },
  );
  const owner = new Owner(name);
  await within(transport.start(owner), 'start');
  return { transport, owner };
}

type Server = Awaited<ReturnType<typeof start>>;

async function apart(way: Way, play: (one: Server, other: Server) => Promise<void>): Promise<void> {
  const [one, other] = [await start('one'), await start('other')];
  const port = Number(other.transport.addresses()[0]?.split(':').at(-1));
  const [address, close] = await slowPath(port, way);
  try {
    one.transport.keep(other.transport.self, [address]);
    await other.owner.until(() => other.transport.isLinked(one.transport.self), 'the link');
    await one.owner.until(() => one.transport.isLinked(other.transport.self), 'the link');
    await play(one, other);
  } finally {
    close();
    await within(Promise.all([one.transport.stop(), other.transport.stop()]), 'stop');
  }
}

test('a heartbeat does not wait behind entries, requests and snapshots', () =>
  apart({ delayMillis: 5, bytesPerMilli: 500 }, async (one, other) => {
    const peer = other.transport.self;
    let largeBytes = 0;
    let heartbeats = 0;
    other.owner.onFrames = (_peer, channel, frames) => {
      if (channel === 'consensus') heartbeats += frames.length;
      else for (const frame of frames) largeBytes += frame.length;
    };
    const large = new Uint8Array(1_000_000);
    for (const channel of ['entries', 'forward', 'snapshot'] as const) {
      for (let i = 0; i < 4; i++) one.transport.send(peer, channel, [large]);
    }
    await other.owner.until(() => largeBytes > 0, 'the first of them', 20_000);
    const before = largeBytes;
    for (let i = 1; i <= 10; i++) {
      one.transport.send(peer, 'consensus', [bytes('heartbeat')]);
      await other.owner.until(() => heartbeats === i, 'the heartbeat');
    }
    // If each had waited for the rest of even one large frame, nine of these would have arrived.
    assert.ok(largeBytes - before <= 3 * large.length, `${largeBytes - before} bytes came first`);
    assert.ok(largeBytes < 12_000_000, 'nothing was left to wait behind');
  }));

test('both know how long a message and its answer take', () =>
  apart({ delayMillis: 100, bytesPerMilli: 100_000 }, async (one, other) => {
    const rows = [
      [one, other],
      [other, one],
    ] as const;
    const areNear = (): boolean =>
      rows.every(([a, b]) => {
        const millis = a.transport.roundTripMillis(b.transport.self);
        return millis >= 195 && millis < 260;
      });
    const measured = () => rows.map(([a, b]) => a.transport.roundTripMillis(b.transport.self));
    await eventually(() => `200 ms instead of ${measured().join(' and ')}`, areNear);
  }));

test.run();
