/**
 * The stream between a client and the server of its own process.
 */

import { setImmediate as turn } from 'node:timers/promises';
import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../../../../src/core/base/text/units.ts';
import { LocalStream } from '../../../../../src/core/transport/network/local-stream.ts';
import { eventually } from '../../../../support/process/eventually.ts';

function pair() {
  const { port1, port2 } = new MessageChannel();
  return { near: new LocalStream(port1, 'client'), far: new LocalStream(port2, 'client'), port2 };
}

test('the frames of a turn are one message, without the memory around them', async () => {
  const { near, port2 } = pair();
  const pool = Buffer.from('one two three');
  near.send([pool.subarray(0, 3), pool.subarray(4, 7)]);
  near.send([pool.subarray(8)]);
  await turn();
  assert.is(Buffer.from(receiveMessageOnPort(port2)?.message.bytes).toString(), 'onetwothree');
  assert.is(receiveMessageOnPort(port2), undefined);
  assert.is(pool.toString(), 'one two three');
});

test('frames arrive as Buffers and in order, also early ones, and then the close', async () => {
  const { near, far } = pair();
  const encode = (text: string) => new TextEncoder().encode(text);
  near.send([encode('early'), encode('')]);
  await turn();
  near.send([encode('last')]);
  near.close();
  assert.not(near.send([encode('late')]));
  await turn();
  const events: string[] = [];
  far.onClose((reason) => events.push(reason));
  far.onFrames((frames) => events.push(...frames.map(String)));
  await eventually('four events', () => events.length >= 4);
  assert.equal(events, ['early', '', 'last', 'the other side closed the stream']);
});

test('an end that does not read stops the sender, until it reads again', async () => {
  const { near, far } = pair();
  const frame = new Uint8Array(mebibyte / 2 + 1);
  let [sent, taken] = [0, 0];
  const fill = (): void => {
    while (sent < 100 && near.send([frame])) sent += 1;
  };
  near.onFrames(() => {});
  near.onDrain(fill);
  for (let turns = 0; turns < 5; turns++, await turn()) fill();
  assert.is(sent, 8);
  far.onFrames((frames) => {
    taken += frames.length;
  });
  await eventually('all frames', () => taken === 100);
  near.close();
});

test.run();
