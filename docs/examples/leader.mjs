/**
 * Of all that run this program one leads and works; the others stand by, in the order in which they
 * came. What the leader writes is fenced: should it be stopped for a minute and go on, it cannot
 * overwrite what the next one wrote.
 *
 * Usage: node leader.mjs [NAME]
 */

import { hostname } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { asJson, connect } from 'quorate';

const name = process.argv[2] ?? `${hostname()}:${process.pid}`;

const client = await connect();
const ending = new AbortController();
for (const each of ['SIGINT', 'SIGTERM']) process.once(each, () => ending.abort());

console.log(`${name} stands by`);
const onError = (error) => console.log(`${name} stands by again: ${error.message}`);
await client.whileLeading('example', name, work, { signal: ending.signal, onError });
await client.close();

/** Counts, as long as it may. The next leader goes on where this one ended. */
async function work(leadership, signal) {
  console.log(`${name} leads, token ${leadership.token}`);
  while (!signal.aborted) {
    const count = (asJson((await client.get('example/count'))?.value) ?? 0) + 1;
    await client.put('example/count', String(count), { fence: leadership });
    console.log(`${name} counted to ${count}`);
    await pause(200, null, { signal });
  }
}
