/**
 * Each encrypted message between two servers is one write to the socket.
 */

import { Socket } from 'node:net';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { besiege } from '../../../../support/transport/hostile-world.ts';

test(
  'the length of a message, its content and its tag are written together',
  besiege(async (victim, honest) => {
    const written: Buffer[] = [];
    const { write } = Socket.prototype;
    Socket.prototype.write = function (this: Socket, ...args: Parameters<Socket['write']>) {
      written.push(Buffer.from(args[0]));
      return write.apply(this, args);
    } as Socket['write'];
    try {
      assert.ok(victim.transport.send(honest.transport.self, 'consensus', [new Uint8Array(3000)]));
      await honest.owner.until(() => honest.owner.received.length > 0, 'the frame');
    } finally {
      Socket.prototype.write = write;
    }
    const [message, ...others] = written.filter(({ length }) => length > 3000);
    assert.is(others.length, 0);
    assert.is(message?.readUInt16BE(0), (message?.length ?? 0) - 2);
  }),
);

test.run();
