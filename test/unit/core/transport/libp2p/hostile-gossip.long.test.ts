/**
 * Unknown peers and guests on the broadcast: without a handshake nobody reaches it, and one who was
 * let in may lie and flood as he likes. What is heard and kept stays bounded, the server answers,
 * and the others hear each other.
 */

import type { Stream } from '@libp2p/interface';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import {
  besiege,
  closeOf,
  closeOfStream,
  intruder,
  type Server,
} from '../../../../support/transport/hostile-world.ts';
import { bytes, realClock, within } from '../../../../support/transport/transport-world.ts';
import { framedRpc, gossipProtocol, guestOf, withLength } from './gossip-wire-world.ts';

const test = suite('unknown peers on the broadcast');

/** What a publication begins with; the sieve takes any eight bytes. */
const nonce = new Uint8Array(8);

/** Limit of each wait. Only a failure reaches it, also on a busy machine. */
const waitMillis = 20_000;

/**
 * The servers' clock stands still after this much of a flood, until the flood ends. So a slow
 * machine gets the time to send it all, and the victim's allowance does not grow meanwhile.
 */
const floodMillis = 1000;
let clockStopsAt = Number.POSITIVE_INFINITY;
const clock = { ...realClock, monotonicMillis: () => Math.min(performance.now(), clockStopsAt) };

/** No handshake is given up here: that would end streams which the test expects others to end. */
const siege = (body: (victim: Server, honest: Server) => Promise<void>): (() => Promise<void>) =>
  besiege(body, { handshakeMillisMax: 3 * waitMillis }, clock);

const published = (topic: string, text: string): Uint8Array =>
  framedRpc({ messages: [{ topic, data: Buffer.concat([nonce, bytes(text)]) }] });

/** Sends as long as the stream takes it. */
function pour(stream: Stream, chunk: Uint8Array): boolean {
  if (stream.status !== 'open' || stream.writeBufferLength > 4 * 1024 * 1024) return false;
  try {
    stream.send(chunk);
    return true;
  } catch {
    return false;
  }
}

/** The CPU time of this process, milliseconds. Other work on the machine does not add to it. */
function cpuMillis(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** The most CPU time for which `body` kept this process from its timers, milliseconds. */
async function longestStall(body: () => Promise<void>): Promise<number> {
  let longest = 0;
  let last = cpuMillis();
  const beat = setInterval(() => {
    const now = cpuMillis();
    longest = Math.max(longest, now - last);
    last = now;
  }, 5);
  await body().finally(() => clearInterval(beat));
  return longest;
}

/** The honest peer still hears the victim. */
async function honestHears(victim: Server, honest: Server): Promise<void> {
  const word = `still here ${honest.owner.updates.length}`;
  const speaking = setInterval(() => victim.transport.publish(bytes(word)), 50);
  try {
    await honest.owner.until(() => honest.owner.updates.includes(word), 'the victim', waitMillis);
  } finally {
    clearInterval(speaking);
  }
}

test(
  'without a handshake the broadcast is rejected',
  siege(async (victim) => {
    const { node, connection } = await intruder(victim);
    const stream = await connection.newStream(gossipProtocol);
    if (stream.status === 'open') stream.send(published('quorate', 'x'));
    await within(closeOfStream(stream), 'the end of the stream', waitMillis);
    await node.stop();
    assert.equal(victim.owner.updates, []);
  }),
);

test(
  'without a handshake a peer that speaks gossipsub is not told the topic',
  besiege(async (victim) => {
    const { node, connection } = await intruder(victim);
    let streams = 0;
    await node.handle(gossipProtocol, () => {
      streams += 1;
    });
    await within(closeOf(connection), 'the end of the unused connection', waitMillis);
    assert.is(streams, 0);
  }),
);

test(
  'a guest is heard: the way there is open, so what follows tests something',
  siege(async (victim) => {
    const guest = await guestOf(victim);
    const stream = await guest.open();
    stream.send(published(guest.topic, 'good day'));
    const isHeard = (): boolean => victim.owner.updates.includes('good day');
    await victim.owner.until(isHeard, 'the guest', waitMillis);
    await guest.leave();
  }),
);

const faults: [string, () => Uint8Array][] = [
  ['a length over the limit', () => Uint8Array.of(0x81, 0x80, 0x04)],
  ['a length without end', () => new Uint8Array(70_000).fill(0xff)],
];

for (const [what, payload] of faults) {
  test(
    `${what} ends the stream`,
    siege(async (victim) => {
      const guest = await guestOf(victim);
      const stream = await guest.open();
      stream.send(payload());
      await within(closeOfStream(stream), 'the end of the stream', waitMillis);
      assert.is(guest.connection.status, 'open');
      await guest.leave();
    }),
  );
}

test(
  'garbage, other topics and odd messages are skipped, and the next good one is heard',
  siege(async (victim) => {
    const guest = await guestOf(victim);
    const stream = await guest.open();
    const rng = new Rng(5);
    const noise = (length: number): Uint8Array => Uint8Array.from({ length }, () => rng.below(256));
    for (let i = 0; i < 300; i++) stream.send(withLength(noise(rng.below(200))));
    const topics = Array.from({ length: 5000 }, (_, i) => ({ subscribe: true, topic: `t${i}` }));
    stream.send(framedRpc({ subscriptions: topics.slice(0, 2500) }));
    for (let i = 0; i < 5000; i += 16) {
      stream.send(framedRpc({ subscriptions: topics.slice(i, i + 16) }));
    }
    stream.send(published('another', 'not for us'));
    const data = new Uint8Array(32 * 1024 + 9);
    stream.send(framedRpc({ messages: [{ topic: guest.topic, data }] }));
    stream.send(framedRpc({ messages: [{ topic: guest.topic }] }));
    const from = noise(34);
    stream.send(
      framedRpc({ messages: [{ topic: guest.topic, data: noise(40), signature: from }] }),
    );
    stream.send(published(guest.topic, 'the good one'));
    await victim.owner.until(() => victim.owner.updates.length > 0, 'the good one', waitMillis);
    assert.equal(victim.owner.updates, ['the good one']);
    await guest.leave();
  }),
);

interface Flood {
  readonly what: string;
  /** Messages sent at once. */
  readonly atOnce: number;
  /** The least that must have been sent for the test to mean anything. */
  readonly sentMin: number;
  /** The most that may be heard, bytes: a burst, and the rate for two seconds. */
  readonly heardMax: number;
  /** The victim has to cut the stream, not only to drop messages. */
  readonly isCut: boolean;
  make(topic: string, i: number): Uint8Array;
}

const floods: readonly Flood[] = [
  {
    what: 'small messages, all different',
    atOnce: 512,
    sentMin: 3000,
    heardMax: 100 * (1000 + 2 * 200),
    isCut: false,
    make: (topic, i) => published(topic, String(i).padEnd(100)),
  },
  {
    what: 'the largest messages',
    atOnce: 32,
    sentMin: 300,
    heardMax: 1024 * 1024 + 2 * 256 * 1024,
    isCut: false,
    make: (topic, i) => published(topic, String(i).padEnd(32 * 1024)),
  },
  {
    what: 'empty messages',
    atOnce: 4096,
    sentMin: 20_000,
    heardMax: 0,
    isCut: true,
    make: () => new Uint8Array(1),
  },
  {
    what: 'messages that are garbage',
    atOnce: 4096,
    sentMin: 20_000,
    heardMax: 0,
    isCut: true,
    make: () => Uint8Array.of(1, 0xff),
  },
];

for (const { what, atOnce, sentMin, heardMax, isCut, make } of floods) {
  test(
    `a flood of ${what} is bounded, and the others hear each other`,
    siege(async (victim, honest) => {
      victim.owner.countsOnly = true;
      const guest = await guestOf(victim);
      const before = process.memoryUsage();
      let sent = 0;
      let streams = 1;
      const stall = await longestStall(async () => {
        let stream = await guest.open();
        clockStopsAt = performance.now() + floodMillis;
        const isEnough = (): boolean => sent >= sentMin && (streams > 1 || !isCut);
        while (performance.now() < clockStopsAt + (isEnough() ? 0 : 3 * waitMillis)) {
          const parts = Array.from({ length: atOnce }, (_, i) => make(guest.topic, sent + i));
          if (pour(stream, Buffer.concat(parts))) sent += atOnce;
          else if (stream.status !== 'open') {
            // Cut off: he tries again and again.
            stream = await guest.open().catch(() => stream);
            streams += 1;
          }
          await new Promise((resolve) => setImmediate(resolve));
        }
      });
      const after = process.memoryUsage();
      const grown = after.heapUsed + after.external - before.heapUsed - before.external;
      const heard = victim.owner.receivedBytes;
      clockStopsAt = Number.POSITIVE_INFINITY;
      assert.ok(sent >= sentMin, `${sent} sent`);
      assert.ok(streams > 1 || !isCut, 'he was not cut off');
      assert.ok(heard <= heardMax, `${heard} bytes were heard`);
      assert.ok(grown < 128 * 1024 * 1024, `${grown} bytes more`);
      assert.ok(stall < 1500, `${stall} ms without a timer`);
      await honestHears(victim, honest);
      victim.owner.countsOnly = false;
      await guest.leave();
    }),
  );
}

test.run();
