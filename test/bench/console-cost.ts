/**
 * What monitoring costs three servers with KEYS keys (1,000,000) and CLIENTS connections of etcd's
 * API (10,000; raise `ulimit -n` above that). Rounds of SECONDS (5) with and without three readers
 * of the console's event stream take turns, ROUNDS (10) of each.
 *
 * Counting cannot be turned off, so its cost is measured by itself, and compared with the CPU time
 * of a request. So is the cost of a scrape, at one in 15 seconds.
 */

import { get } from 'node:http';
import { Meters } from '../../src/base/meters.js';
import * as messages from '../../src/front/etcd/etcd-messages.js';
import { nodeClock } from '../../src/transport/api/node-clock.js';
import { play } from '../demo/scene.js';
import { EtcdClient } from '../etcd/etcd-client.js';
import { medianOf } from './points.js';
import { cpuSeconds } from './process-cost.js';

const setting = (name: string, fallback: number): number => Number(process.env[name] || fallback);
const keyCount = setting('KEYS', 1_000_000);
const clientCount = setting('CLIENTS', 10_000);
const rounds = setting('ROUNDS', 10);
const seconds = setting('SECONDS', 5);

/** Requests in progress, and scrapes that are measured. */
const lanes = 256;
const scrapes = 200;

const keyOf = (n: number): Buffer => Buffer.from(`bench/${n % 1000}/${n % keyCount}`);
const value = new Uint8Array(100);

await play(1_800_000 + 2 * rounds * seconds * 1000, async (scene) => {
  const servers = scene.servers(['--stabilisation', '200']);
  for (const name of ['server1', 'server2', 'server3']) await servers.add(name);
  await servers.untilVoters(3);
  const addresses = servers.all.map(({ address }) => address);
  const cpu = (): number => cpuSeconds(servers.all.map(({ pid }) => pid as number)) ?? Number.NaN;
  const writer = await servers.client({ timeoutMillis: 60_000 });
  for (let first = 0; first < keyCount; first += 4000) {
    const length = Math.min(4000, keyCount - first);
    await Promise.all(Array.from({ length }, (_, n) => writer.put(keyOf(first + n), value)));
  }
  const clients: EtcdClient[] = [];
  scene.atEnd(async () => {
    for (const client of clients) client.close();
  });
  while (clients.length < clientCount) {
    const client = new EtcdClient(addresses[clients.length % 3] as string);
    await request(client, clients.push(client));
  }

  let sent = 0;
  /** Microseconds of the servers' CPU time for each request. */
  const round = async (readers: readonly string[]): Promise<number> => {
    const stops = await Promise.all(readers.map(readEvents));
    const [cpuBefore, sentBefore, end] = [cpu(), sent, performance.now() + seconds * 1000];
    const lane = async (): Promise<void> => {
      while (performance.now() < end) await request(clients[sent % clientCount]!, sent++);
    };
    await Promise.all(Array.from({ length: lanes }, lane));
    const micros = ((cpu() - cpuBefore) * 1e6) / (sent - sentBefore);
    for (const stop of stops) stop();
    return micros;
  };
  await round(addresses);
  const [without, watched]: [number[], number[]] = [[], []];
  for (let n = 0; n < 2 * rounds; n++) {
    // Each kind is first in every other pair.
    if (n % 4 === 0 || n % 4 === 3) without.push(await round([]));
    else watched.push(await round(addresses));
  }
  const plain = medianOf(without);
  const more = watched.map((micros, at) => micros / (without[at] as number) - 1);
  const say = (line: string): void => scene.reporter.say(line);
  say(`${keyCount} keys, ${clientCount} clients: ${plain.toFixed(1)} µs of CPU for each request`);
  const range = `${percent(Math.min(...more))} to ${percent(Math.max(...more))}`;
  say(`three readers of the event stream: ${percent(medianOf(more))} more (rounds: ${range})`);
  const counting = countingMicros();
  say(`counting a request: ${counting.toFixed(3)} µs, which is ${percent(counting / plain)}`);
  const before = cpu();
  for (let n = 0; n < scrapes; n++) await (await fetch(`http://${addresses[0]}/metrics`)).text();
  const each = (cpu() - before) / scrapes;
  say(`a scrape: at most ${(each * 1000).toFixed(1)} ms, which is ${percent(each / 15)} of a core`);
});

/** Every other request writes. */
async function request(client: EtcdClient, n: number): Promise<void> {
  const key = keyOf(n);
  const { code, error } = await (n % 2 === 0
    ? client.call('KV/Put', [messages.PutRequest, messages.PutResponse], { key, value })
    : client.call('KV/Range', [messages.RangeRequest, messages.RangeResponse], { key }));
  if (code !== 0) throw new Error(`a request has failed: ${code} ${error}`);
}

/** Reads the stream of a server, until the returned function is called. */
function readEvents(address: string): Promise<() => void> {
  return new Promise((resolve, reject) => {
    get(`http://${address}/console/events`, { agent: false }, (response) => {
      if (response.statusCode !== 200) reject(new Error(`status ${response.statusCode}`));
      response.on('error', () => undefined).once('data', () => resolve(() => response.destroy()));
    }).on('error', reject);
  });
}

/** The CPU time that a meter takes for one request. The clock is slowed, so that as many requests
 * are timed as at 10,000 a second. */
function countingMicros(): number {
  let n = 0;
  const monotonicMillis = (): number => n / 10 + nodeClock.monotonicMillis() / 1e9;
  const meterOf = new Meters({ monotonicMillis }).protocol('native');
  const before = process.cpuUsage();
  for (; n < 5e6; n++) {
    const meter = meterOf('write');
    meter.end(meter.begin(), null);
  }
  const { user, system } = process.cpuUsage(before);
  return (user + system) / n;
}

function percent(share: number): string {
  return `${(100 * share).toFixed(2)} %`;
}
