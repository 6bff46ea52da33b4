/**
 * A program that is never restarted: its clients write keys until it is killed, and it reports each
 * write. `application.ts` starts it in a host of the lab.
 */

import { setTimeout as pause } from 'node:timers/promises';
import type { Client } from '../../src/service/client/client.ts';
import { nowMicros } from './agent-calls.ts';
import type { ApplicationOrder, Write } from './application.ts';
import type { Connect } from './load.ts';

const built = new URL('../../dist/index.js', import.meta.url).href;
const { connect } = (await import(built)) as { readonly connect: Connect };

const order = JSON.parse(process.argv[2] as string) as ApplicationOrder;
const { clients = 1, outstanding = 1, valueBytes = 1, pauseMillis = 250, options } = order;
const value = Buffer.alloc(valueBytes, 1);

async function write(client: Client, lane: number): Promise<never> {
  for (; ; await pause(pauseMillis)) {
    const begunMicros = nowMicros();
    const error = await client.put(`tick/${lane}`, value).then(() => null, String);
    const millis = Math.round((nowMicros() - begunMicros) / 1000);
    process.send?.({ lane, begunMicros, millis, error } satisfies Write);
  }
}

/** A watch that ends also ends the program. */
async function watch(client: Client): Promise<never> {
  for await (const _ of client.watch({ prefix: 'tick/0' }));
  throw new Error('the watch has ended');
}

process.on('disconnect', () => process.exit());
await Promise.all(
  Array.from({ length: clients }, async (_, number) => {
    const client = await connect(options);
    const lanes = Array.from({ length: outstanding }, (_, at) => number * outstanding + at);
    await Promise.all([watch(client), ...lanes.map((lane) => write(client, lane))]);
  }),
);
