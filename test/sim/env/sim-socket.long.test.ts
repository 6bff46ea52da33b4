/**
 * The simulated socket: order, back-pressure and the end of a connection.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import { Trace } from '../trace.ts';
import { Network } from './network.ts';
import { Scheduler } from './scheduler.ts';
import { SimProcess } from './sim-process.ts';
import { SimSocket } from './sim-socket.ts';

test('a reader that pauses holds up the writer, and then gets all bytes before the end', () => {
  const scheduler = new Scheduler();
  const rng = new Rng(1);
  const habits = { latencyMillisMin: 1, latencyMillisSpread: 9, tailEvery: 0, tailMillis: 1 };
  const trace = new Trace(scheduler, 0);
  const network = new Network(habits, { scheduler, rng, gossipRng: rng, trace });
  const party = (host: number) => ({ host, process: new SimProcess(`p${host}`, host, scheduler) });
  const sockets: SimSocket[] = [];
  const accepted = (end: ConstructorParameters<typeof SimSocket>[0] | null): void => {
    if (end !== null) sockets.push(new SimSocket(end, network));
  };
  network.listen('a', { ...party(1), self: 'a', accepted });
  network.dial(party(2), 'a', 'etcd', 1000, accepted);
  scheduler.run(100);
  const [reader, writer] = sockets as [SimSocket, SimSocket];

  const events: string[] = [];
  const chunks: Buffer[] = [];
  reader.on('data', (bytes) => chunks.push(bytes));
  reader.on('close', () => events.push(`close after ${Buffer.concat(chunks).length}`));
  writer.on('drain', () => events.push('drain'));
  reader.pause();
  const bytes = Buffer.from(Array.from({ length: 20_000 }, () => rng.below(256)));
  assert.is(writer.write(bytes), false);
  scheduler.run(200);
  assert.equal([writer.writableLength, chunks.length, events], [20_000, 0, []]);
  reader.resume();
  scheduler.run(300);
  assert.is(writer.write(Uint8Array.of(7)), true);
  writer.destroySoon();
  scheduler.run(400);
  assert.equal(events, ['drain', 'close after 20001']);
  assert.ok(Buffer.concat(chunks).equals(Buffer.concat([bytes, Uint8Array.of(7)])));
});

test.run();
