/**
 * Over real connections, with and without a secret, messages of every size arrive whole and in
 * order.
 */

import { createHash } from 'node:crypto';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import {
  newSecretText,
  parseSecret,
} from '../../../../src/core/transport/network/network-secret.ts';
import { startServer } from '../../../support/transport/hostile-world.ts';
import { within } from '../../../support/transport/transport-world.ts';

const test = suite('message sizes');

/** Around every length at which something changes: the cipher, a message of Noise, the window. */
const lengths = [
  0, 1, 15, 300, 1170, 1200, 16_384, 65_480, 65_503, 65_507, 65_519, 65_536, 131_072, 262_000,
  300_000,
];

const secrets = { 'an open network': null, 'a closed one': parseSecret(newSecretText()) };

/** One channel of a link to a server that says everything again. */
interface EchoedChannel {
  send(frames: readonly Uint8Array[]): boolean;
  onFrames(handler: (frames: readonly Uint8Array[]) => void): void;
}

/** Links a server to one that says everything again. */
async function withEcho(
  secret: ReturnType<typeof parseSecret> | null,
  work: (channel: EchoedChannel) => Promise<void>,
): Promise<void> {
  const [here, there] = [
    await startServer('here', { secret }),
    await startServer('echo', { secret }),
  ];
  const { self } = there.transport;
  for (const { owner } of [here, there]) owner.countsOnly = true;
  there.owner.onFrames = (peer, channel, frames) => there.transport.send(peer, channel, frames);
  try {
    here.transport.keep(self, there.transport.addresses());
    await here.owner.until(() => here.transport.isLinked(self), 'the link');
    await work({
      send: (frames) => here.transport.send(self, 'forward', frames),
      onFrames: (handler) => {
        here.owner.onFrames = (_peer, _channel, frames) => handler(frames);
      },
    });
  } finally {
    await Promise.all([here.transport.stop(), there.transport.stop()]);
  }
}

/** Bytes that tell their place and length. */
function frameOf(place: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length; at++) bytes[at] = (place * 31 + at * 7 + (at >> 8)) & 0xff;
  return bytes;
}

function digest(frame: Uint8Array): string {
  return `${frame.length} ${createHash('sha1').update(frame).digest('hex')}`;
}

for (const [name, secret] of Object.entries(secrets)) {
  test(`${name}: messages of all sizes, in bursts, arrive whole and in order`, async () => {
    await withEcho(secret, async (stream) => {
      const sent: string[] = [];
      const heard: string[] = [];
      let wake = (): void => {};
      stream.onFrames((frames) => {
        for (const frame of frames) heard.push(digest(frame));
        wake();
      });
      for (let round = 0; round < 12; round++) {
        // Bursts of one to four frames, so that long and short ones share a write.
        for (let one = 0; one < lengths.length; one++) {
          const place = round * lengths.length + one;
          const frame = frameOf(place, lengths[(place * 7) % lengths.length] as number);
          sent.push(digest(frame));
          assert.ok(stream.send([frame]), 'the queue has space');
          if (place % (1 + (round % 4)) === 0) await new Promise((next) => setImmediate(next));
        }
        const isBack = new Promise<void>((resolve) => {
          wake = () => {
            if (heard.length === sent.length) resolve();
          };
          wake();
        });
        await within(isBack, `round ${round}: ${heard.length} of ${sent.length}`, 20_000);
      }
      assert.equal(heard, sent);
    });
  });
}

test.run();
