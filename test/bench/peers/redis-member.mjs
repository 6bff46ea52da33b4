/**
 * A program that broadcasts through Redis with ioredis. It answers the same calls for broadcasts as
 * test/support/fleet/member-main.mjs.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';

const now = () => Number(process.hrtime.bigint()) / 1e6;
const [publisher, subscriber] = [1, 2].map(() => new Redis(Number(process.argv[2]), '127.0.0.1'));
const arrivals = [];
subscriber.on('messageBuffer', (_, data) => {
  arrivals[data.readUInt32BE()] = now();
});
await subscriber.subscribe('timed');

const calls = {
  async send({ count, bytes, everyMillis }) {
    const sent = [];
    for (let id = 0; id < count; id++, await pause(everyMillis)) {
      const data = Buffer.alloc(bytes, 'x');
      data.writeUInt32BE(id);
      sent.push(now());
      await publisher.publish('timed', data);
    }
    return sent;
  },
  arrivals: () => arrivals.splice(0),
};

process.on('message', async ({ id, call, ask }) => {
  process.send({ id, give: await calls[call](ask) });
});
process.on('disconnect', () => process.exit());
