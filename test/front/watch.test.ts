/**
 * Watches at the front, spoken to in frames: ids and limits, a client that takes nothing, progress,
 * and the end of a stream.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { encodeRequest } from '../../src/wire/client/client-codec.js';
import type { ClientReply, ClientRequest } from '../../src/wire/client/client-messages.js';
import { MemoryCluster } from '../client/memory-cluster.js';
import { type MemoryStream, streamPair } from '../client/memory-stream.js';
import { VirtualClock } from '../client/virtual-clock.js';
import { repliesIn } from './talker.js';

class Stage {
  readonly clock = new VirtualClock();
  readonly cluster = new MemoryCluster(this.clock, ['a:1'], { watchesMax: 3 });
  readonly writer = this.cluster.client();
  readonly near: MemoryStream;
  readonly far: MemoryStream;
  readonly #replies: ClientReply[] = [];
  /** Messages that came. */
  frames = 0;

  constructor() {
    [this.near, this.far] = streamPair(this.clock);
    this.near.onFrames((frames) => {
      const replies = repliesIn(frames);
      this.frames += replies.length;
      this.#replies.push(...replies);
    });
    this.cluster.servers.get('a:1')?.front.accept(this.far);
  }

  async put(value: string): Promise<void> {
    await this.clock.until(this.writer.put('k', value));
  }

  /** Says something. @returns all that was told since the last time, in short. */
  async say(...requests: ClientRequest[]): Promise<string[]> {
    if (requests.length > 0) this.near.send(requests.map(encodeRequest));
    await this.clock.pass(2);
    return this.#replies.splice(0).flatMap((reply) => {
      if (reply.type === 'watchedAlike') {
        return [reply.id, ...reply.others].map((id) => `${id}: ${reply.revision}`);
      }
      if (reply.type === 'refused') return `${reply.id}: ${reply.error.code}`;
      if (reply.type === 'progress') return `up to ${reply.revision} but ${reply.behind}`;
      if (reply.type !== 'watched') return reply.type;
      return `${reply.id}: ${reply.revision}`;
    });
  }
}

function watch(id: number, credit = 1_000_000): ClientRequest {
  const keys = { key: Buffer.from('k'), end: null };
  return { type: 'watch', id, ...keys, revision: 1, only: null, previous: false, credit };
}

test('a watch has an id of its own, and there are no more than allowed', async () => {
  const stage = new Stage();
  await stage.put('1');
  const reported = await stage.say(watch(1), watch(1), watch(2), watch(3), watch(4));
  assert.equal(reported.sort(), ['1: 2', '1: BAD_REQUEST', '2: 2', '3: 2', '4: OVERLOADED']);
  assert.equal(await stage.say({ type: 'cancel', id: 2 }, watch(5)), ['5: 2']);
  await stage.put('2');
  assert.equal((await stage.say()).sort(), ['1: 3', '3: 3', '5: 3']);
});

test('a change is sent to a client once, whatever the number of its watches', async () => {
  const stage = new Stage();
  await stage.say(watch(1), watch(2), watch(3));
  const before = stage.frames;
  await stage.put('1');
  assert.equal(await stage.say(), ['1: 2', '2: 2', '3: 2']);
  assert.is(stage.frames - before, 1);
  // What is not alike is told apart.
  const previous: ClientRequest = { ...watch(4), previous: true } as ClientRequest;
  await stage.say({ type: 'cancel', id: 2 }, previous);
  await stage.put('2');
  assert.equal((await stage.say()).sort(), ['1: 3', '3: 3', '4: 3']);
});

test('a client that takes nothing costs nothing, and then is told all', async () => {
  const stage = new Stage();
  assert.equal(await stage.say(watch(1), watch(2, 1)), []);
  stage.far.space = 0;
  for (const value of ['1', '2', '3']) await stage.put(value);
  assert.equal(await stage.say(), []);
  stage.far.drain();
  const reported = await stage.say();
  assert.equal(
    reported.filter((line) => line.startsWith('1')),
    ['1: 2', '1: 3', '1: 4'],
  );
  assert.equal(
    reported.filter((line) => line.startsWith('2')),
    ['2: 2'],
  );
  assert.equal(await stage.say({ type: 'progress', id: 9 }), ['up to 4 but 2']);
  const more: ClientRequest = { type: 'credit', id: 2, amount: 1000 };
  assert.equal(await stage.say(more), ['2: 3', '2: 4']);
  assert.equal(await stage.say({ type: 'progress', id: 10 }), ['up to 4 but ']);
});

test('with its stream a watch has ended', async () => {
  const stage = new Stage();
  await stage.say(watch(1));
  const { keyChanges } = stage.cluster.machine;
  stage.far.end('connection reset');
  await stage.clock.pass(10);
  for (let i = 0; i < 3; i++) await stage.put(`${i}`);
  await stage.clock.until(stage.writer.compact(4));
  stage.cluster.machine.sweep();
  assert.is(keyChanges.sweptRevision, 4, 'nothing is kept for a watch that is gone');
});

test.run();
