/**
 * The part of the transport's contract about frames: between servers.
 */

import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { down, flood, type InWorld, linked, start } from './contract-world.ts';
import { bytes, text, within } from './transport-world.ts';

/** Frames between servers: order, limits, overflow. */
export function frameTests(test: Test, inWorld: InWorld): void {
  test(
    'frames arrive in order, and those of one turn together',
    inWorld(async (world) => {
      const [a, b] = await linked(world);
      const words = Array.from({ length: 50 }, (_, i) => `word ${i}`);
      for (const word of words) a.transport.send(b.transport.self, 'consensus', [bytes(word)]);
      a.transport.send(b.transport.self, 'forward', [bytes('one'), bytes(''), bytes('three')]);
      a.transport.send(b.transport.self, 'control', [bytes('c')]);
      await b.owner.until(() => b.owner.received.length === 54, 'all frames');
      assert.equal(b.owner.texts('consensus'), words);
      assert.equal(b.owner.texts('forward'), ['one', '', 'three']);
      assert.equal(b.owner.texts('control'), ['c']);
      assert.is(b.owner.frameCalls, 3);
    }),
  );

  test(
    'without a link nothing is taken',
    inWorld(async (world) => {
      const a = await start(world, 'a');
      const b = await start(world, 'b');
      assert.is(a.transport.send(b.transport.self, 'consensus', [bytes('x')]), false);
      assert.is(a.transport.isLinked(b.transport.self), false);
    }),
  );

  test(
    'large frames arrive whole, up to the limit of the channel',
    inWorld(async (world) => {
      const [a, b] = await linked(world);
      const large = new Uint8Array(8 * 1024 * 1024).map((_, i) => i * 7);
      const medium = large.subarray(0, 300_000);
      let received: Uint8Array[] = [];
      b.owner.countsOnly = true;
      b.owner.onFrames = (_peer, _channel, frames) => {
        received = [...received, ...frames];
      };
      a.transport.send(b.transport.self, 'entries', [bytes('before'), large, medium, bytes('z')]);
      await b.owner.until(() => received.length === 4, 'all frames', 10_000);
      assert.is(text(received[0] as Uint8Array), 'before');
      assert.ok(Buffer.compare(received[1] as Uint8Array, large) === 0);
      assert.ok(Buffer.compare(received[2] as Uint8Array, medium) === 0);
      assert.is(text(received[3] as Uint8Array), 'z');
    }),
  );

  for (const channel of ['forward', 'snapshot'] as const) {
    test(
      `a full ${channel} queue rejects, and takes again once it is empty`,
      inWorld(async (world) => {
        const [a, b] = await linked(world);
        const frames = flood(world);
        const taken = frames.filter((frame) =>
          a.transport.send(b.transport.self, channel, [frame]),
        ).length;
        assert.ok(taken < frames.length, 'nothing was rejected');
        assert.ok(taken >= (world.queueBytesMax / 1024) * 0.9, `only ${taken} were taken`);
        await b.owner.until(() => b.owner.texts(channel).length === taken, 'what was taken');
        assert.equal(
          b.owner.texts(channel).map(Number),
          Array.from({ length: taken }, (_, i) => i),
        );
        assert.ok(a.transport.send(b.transport.self, channel, [bytes('more')]));
        await b.owner.until(() => b.owner.texts(channel).at(-1) === 'more', 'one more');
      }),
    );
  }

  test(
    'a full consensus queue drops the oldest frames',
    inWorld(async (world) => {
      const [a, b] = await linked(world);
      const frames = flood(world);
      for (const frame of frames) {
        assert.ok(a.transport.send(b.transport.self, 'consensus', [frame]));
      }
      const last = frames.length - 1;
      const numbers = (): number[] => b.owner.texts('consensus').map(Number);
      await b.owner.until(() => numbers().at(-1) === last, 'the newest frame');
      const first = frames.length - numbers().length;
      assert.ok(first >= 64, 'nothing was dropped');
      assert.equal(
        numbers(),
        Array.from({ length: frames.length - first }, (_, i) => first + i),
      );
    }),
  );

  test(
    'no handler is called from within a call',
    inWorld(async (world) => {
      const [a, b] = await linked(world);
      const reported = [a.owner.reported.length, b.owner.reported.length];
      a.transport.send(b.transport.self, 'control', [bytes('x')]);
      a.transport.repeatHandshake();
      a.transport.release(b.transport.self);
      const stopping = b.transport.stop();
      assert.equal([a.owner.reported.length, b.owner.reported.length], reported);
      assert.is(b.owner.received.length, 0);
      await within(stopping, 'stop');
    }),
  );

  test(
    'what was sent before a stop still arrives',
    inWorld(async (world) => {
      const [a, b] = await linked(world);
      a.transport.send(b.transport.self, 'forward', [bytes('last words')]);
      await within(a.transport.stop(), 'stop');
      await b.owner.until(() => b.owner.count(down(a)) === 1, 'link down');
      assert.equal(b.owner.texts('forward'), ['last words']);
    }),
  );
}
