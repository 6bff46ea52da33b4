/**
 * A TLS socket gets only short writes, and its client gets the same bytes.
 */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { Writable } from 'node:stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { clientWriteBytesMax } from '../../../../../src/core/base/limits.ts';
import { keepWritesShort } from '../../../../../src/core/transport/port/short-writes.ts';

/** Records its writes. Like a socket, it takes strings as they are. */
function socketThatFailsAt(failing: number) {
  const writes: Buffer[] = [];
  const writev = (chunks: { chunk: Buffer }[], done: (error: Error | null) => void): void => {
    writes.push(Buffer.concat(chunks.map(({ chunk }) => Buffer.from(chunk))));
    setImmediate(done, writes.length === failing ? new Error('reset') : null);
  };
  const socket = new Writable({
    decodeStrings: false,
    write: (chunk, _encoding, done) => writev([{ chunk }], done),
    writev,
  });
  keepWritesShort(socket);
  return { socket, writes };
}

test('long writes, and many short ones, are divided', async () => {
  const { socket, writes } = socketThatFailsAt(0);
  const lengths = [
    3 * clientWriteBytesMax + 1,
    clientWriteBytesMax,
    0,
    1,
    ...Array(500).fill(1000),
  ];
  const sent = [...lengths.map((length) => randomBytes(length)), 'ж'.repeat(clientWriteBytesMax)];
  for (const chunk of sent) socket.write(chunk);
  await once(socket.end(), 'finish');
  assert.is(Math.max(...writes.map(({ length }) => length)), clientWriteBytesMax);
  assert.ok(Buffer.concat(writes).equals(Buffer.concat(sent.map((chunk) => Buffer.from(chunk)))));
});

test('nothing is written after an error', async () => {
  const { socket, writes } = socketThatFailsAt(2);
  socket.write(Buffer.alloc(5 * clientWriteBytesMax));
  const [{ message }] = await once(socket, 'error');
  assert.equal([message, writes.length], ['reset', 2]);
});

test.run();
