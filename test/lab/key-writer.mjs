/**
 * A program that is never restarted: one client puts each line of the standard input into a key,
 * and watches that key. Any error ends it. Arguments: the targets, and the key.
 */

import { createInterface } from 'node:readline';

const { connect } = await import(new URL('../../dist/index.js', import.meta.url).href);
const [targets, key] = process.argv.slice(2);
const client = await connect({ targets: targets.split(','), timeoutMillis: 60_000 });
const { revision } = await client.put(key, '');

async function watch() {
  for await (const { events } of client.watch({ key, revision: revision + 1 })) {
    for (const { value } of events) console.log(`watched ${Buffer.from(value)}`);
  }
}

async function write() {
  for await (const line of createInterface({ input: process.stdin })) {
    await client.put(key, line);
    console.log(`wrote ${line}`);
  }
}

await Promise.race([watch(), write()]);
process.exit();
