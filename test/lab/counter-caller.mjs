/**
 * A program that calls the counters of bench/entity-host.mjs, each again and again, and checks each
 * sum. starved-hosts.long.test.ts starts it.
 */

import { connect } from '../../dist/program/index.js';

const seen = { calls: 0, longestMillis: 0 };
const faults = new Set();
/** The latest call of each counter. */
const latest = new Map();
let counters;
let shards;
let loops;
let isOver = false;

async function count(id) {
  for (let expected = 1; !isOver; expected++) {
    const began = performance.now();
    latest.set(id, counters.get(id).add(1).catch(String));
    const sum = await latest.get(id);
    if (sum !== expected) return void faults.add(`${sum}`.replace(`"${id}"`, 'a counter'));
    seen.calls += 1;
    seen.longestMillis = Math.max(seen.longestMillis, Math.round(performance.now() - began));
  }
}

const calls = {
  async start({ targets, name, width }) {
    const client = await connect({ targets });
    counters = client.entities(name);
    shards = client.shards(`entities/${name}`, { count: 256 });
    loops = Array.from({ length: width }, (_, id) => count(`${id}`));
  },
  /** How many shards each host owns. */
  shares() {
    const owned = shards.owners().filter((owner) => owner !== null);
    return [...Map.groupBy(owned, ({ value }) => value).values()].map(({ length }) => length);
  },
  /** Waits for the calls that are under way. */
  async awaitRound() {
    await Promise.all(latest.values());
  },
  async stop() {
    isOver = true;
    await Promise.all(loops);
    return { ...seen, repeats: counters.metrics().repeatsTotal, faults: [...faults] };
  },
};

process.on('message', async ({ id, call, ask }) => {
  process.send({ id, give: await calls[call](ask) });
});
process.on('disconnect', () => process.exit());
