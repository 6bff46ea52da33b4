/**
 * A program that embeds a server, and appends through it until SIGTERM. It takes the flags with
 * which the lab starts `quorate start`, logs `ready`, and leaves its history beside its data.
 * SIGHUP ends only its writes.
 */

import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { Load } from './load.ts';

const { connect, createServer } = await import(
  new URL('../../dist/index.js', import.meta.url).href
);

const [text, flag] = [{ type: 'string' }, { type: 'boolean' }];
const named = { id: text, listen: text, data: text, peers: text, expect: text };
const options = { ...named, open: flag, 'no-mdns': flag, 'leave-on-stop': flag };
const { values } = parseArgs({ options, allowPositionals: true });
const { id, listen, data, open, peers, expect } = values;

const line = (fields, msg) => console.log(JSON.stringify({ ...fields, msg, time: new Date() }));
const server = await createServer({
  ...{ id, listen, data, open, mdns: false, peers: peers.split(',') },
  ...(expect && { expect: Number(expect) }),
  log: { error: line, warn: line, info: line, debug: () => {} },
});
line({}, 'listening');
await server.ready();
const order = { targets: [], clients: 1, everyMillis: 50, keepsRejected: true };
const load = await Load.start({ ...order, firstClient: process.pid }, ({ timeoutMillis }) =>
  connect({ server, timeoutMillis }),
);
const stopped = once(process, 'SIGTERM');
const hungUp = once(process, 'SIGHUP');
line({}, 'ready');
await Promise.race([stopped, hungUp]);
appendFileSync(`${data}.history`, `${JSON.stringify(await load.stop())}\n`);
line({}, 'writes ended');
await stopped;
await server.stop({ leave: values['leave-on-stop'] === true });
