/**
 * What the console and the metrics cost three servers with KEYS keys (1,000,000) and CLIENTS
 * connections of etcd's API (10,000; raise `ulimit -n` above that). Rounds of SECONDS (8) with and
 * without three readers of the console's event stream take turns, ROUNDS (10) of each. It fails if
 * a goal is missed.
 *
 * The metrics cannot be turned off. So their parts are measured by themselves, and compared with
 * the CPU time of a request: counting it, timing its syncs and batches, and a scrape every 15 s.
 */

import { request as httpRequest } from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import { Meters } from '../../src/base/meters.js';
import * as kvProto from '../../src/generated/etcdserverpb/kv.js';
import { nodeClock } from '../../src/network/node-clock.js';
import { firstContentMillis, startBrowser } from '../console/browser.js';
import { play } from '../demo/scene.js';
import { EtcdClient } from '../etcd/etcd-client.js';
import { medianOf } from './points.js';
import { cpuSeconds } from './process-cost.js';

const setting = (name: string, fallback: number): number => Number(process.env[name] || fallback);
const keyCount = setting('KEYS', 1_000_000);
const clientCount = setting('CLIENTS', 10_000);
const rounds = setting('ROUNDS', 10);
const seconds = setting('SECONDS', 8);

/** Requests in progress, scrapes that are measured, and the time between two in production. */
const lanes = 256;
const scrapes = 100;
const scrapeSeconds = 15;

const batchCounts = 'quorate_(?:log_sync|apply)_duration_seconds_count';

const keyOf = (n: number): Buffer => Buffer.from(`bench/${(n % keyCount) % 1000}/${n % keyCount}`);
const value = new Uint8Array(100);

await play(1_800_000 + 2 * rounds * seconds * 1000, async (scene) => {
  const say = (line: string): void => scene.reporter.say(line);
  const missed: string[] = [];
  const goal = (line: string, isMet: boolean): void => {
    say(line);
    if (!isMet) missed.push(line);
  };
  const servers = scene.servers(['--stabilisation', '200']);
  for (const name of ['server1', 'server2', 'server3']) await servers.add(name);
  await servers.untilVoters(3);
  const addresses = servers.all.map(({ address }) => address);
  const cpu = (): number => cpuSeconds(servers.all.map(({ pid }) => pid as number)) ?? Number.NaN;
  const writer = await servers.client({ timeoutMillis: 60_000 });
  await inGroups(keyCount, 4000, (n) => writer.put(keyOf(n), value));

  const browser = await startBrowser();
  scene.atEnd(() => browser.close());
  const times: number[] = [];
  while (times.length < 5) times.push(await firstContentMillis(browser, addresses[0]!));
  await browser.close();
  const [median, all] = [Math.round(medianOf(times)), times.map(Math.round).join(', ')];
  goal(`first content with an empty cache: ${median} ms (${all}); goal: 300 ms`, median < 300);

  const clients: EtcdClient[] = [];
  scene.atEnd(async () => {
    for (const client of clients) client.close();
  });
  await inGroups(clientCount, 30, (n) => {
    clients[n] = new EtcdClient(addresses[n % 3] as string);
    return request(clients[n], n);
  });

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
  const batchesBefore = await total(addresses, batchCounts);
  await round(addresses);
  const [without, watched]: [number[], number[]] = [[], []];
  for (let n = 0; n < 2 * rounds; n++) {
    // Each kind is first in every other pair.
    if (n % 4 === 0 || n % 4 === 3) without.push(await round([]));
    else watched.push(await round(addresses));
  }
  const plain = medianOf(without);
  const perSecond = sent / (2 * rounds + 1) / seconds;
  const keys = (await total(addresses, 'quorate_keys')) / 3;
  const load = `${keys} keys, ${await total(addresses, 'quorate_clients')} clients`;
  say(`${load}: ${Math.round(perSecond)} requests a second, ${plain.toFixed(1)} µs of CPU each`);
  const more = watched.map((micros, at) => micros / (without[at] as number) - 1);
  say(`with three readers of the event stream, each round: ${more.map(percent).join(', ')}`);
  goal(`the readers cost ${percent(medianOf(more))}; goal: 3 %`, medianOf(more) <= 0.03);

  // The last round may have begun a snapshot, which must not count as idle work.
  await pause(seconds * 1000);
  const batches = ((await total(addresses, batchCounts)) - batchesBefore) / sent;
  const scrapeMicros = await scrapingMicros(addresses, cpu);
  const parts = [
    countingMicros(perSecond),
    batches * timingMicros(),
    (3 * scrapeMicros) / scrapeSeconds / perSecond,
  ];
  const [counting, timing, scraping] = parts.map((micros) => `${micros.toFixed(3)} µs`);
  say(`metrics of a request: counting ${counting}, batches ${timing}, scrapes ${scraping}`);
  const share = parts.reduce((sum, micros) => sum + micros) / plain;
  goal(`the metrics cost ${percent(share)}; goal: 1 %`, share < 0.01);
  if (missed.length > 0) throw new Error(`missed: ${missed.join('; ')}`);
});

/** Does some work for the numbers below `count`, for `size` of them at a time. */
async function inGroups(count: number, size: number, work: (n: number) => Promise<unknown>) {
  for (let first = 0; first < count; first += size) {
    const length = Math.min(size, count - first);
    await Promise.all(Array.from({ length }, (_, n) => work(first + n)));
  }
}

/** Every other request writes. */
async function request(client: EtcdClient, n: number): Promise<void> {
  const key = keyOf(n);
  const { code, error } = await (n % 2 === 0
    ? client.call('KV/Put', [kvProto.PutRequest, kvProto.PutResponse], { key, value })
    : client.call('KV/Range', [kvProto.RangeRequest, kvProto.RangeResponse], { key }));
  if (code !== 0) throw new Error(`a request has failed: ${code} ${error}`);
}

/** Reads the stream of a server, until the returned function is called. That throws if the stream
 * has ended before. */
function readEvents(address: string): Promise<() => void> {
  const options = { method: 'POST', headers: { 'content-type': 'application/json' }, agent: false };
  const queries = [
    { get_overview: {} },
    { plan: {} },
    { history: {} },
    { get_timeline: { limit: 100 } },
    { get_load: { minutes: 15 } },
  ];
  return new Promise((resolve, reject) => {
    httpRequest(`http://${address}/console/Subscribe`, options, (response) => {
      if (response.statusCode !== 200) reject(new Error(`status ${response.statusCode}`));
      const stop = (): void => {
        if (response.closed) throw new Error('an event stream has ended early');
        response.destroy();
      };
      response.on('error', () => undefined).once('data', () => resolve(stop));
    })
      .on('error', reject)
      .end(JSON.stringify({ queries }));
  });
}

async function pageOf(address: string): Promise<string> {
  return (await fetch(`http://${address}/metrics`)).text();
}

/** The sum of the metrics whose names match a pattern, over all servers. */
async function total(addresses: readonly string[], names: string): Promise<number> {
  const text = (await Promise.all(addresses.map(pageOf))).join('\n');
  const lines = [...text.matchAll(new RegExp(`^${names} (.*)`, 'gm'))];
  if (lines.length === 0) throw new Error(`there is no metric ${names}`);
  return lines.reduce((sum, [, number]) => sum + Number(number), 0);
}

/** The servers' CPU time for one scrape, without what they need in the same time while idle. */
async function scrapingMicros(addresses: readonly string[], cpu: () => number): Promise<number> {
  const [before, begun] = [cpu(), performance.now()];
  for (let n = 0; n < scrapes; n++) await pageOf(addresses[n % 3] as string);
  const after = cpu();
  await pause(performance.now() - begun);
  const idle = cpu() - after;
  return (Math.max(0, after - before - idle) * 1e6) / scrapes;
}

/** The CPU time that a meter takes for one request. The clock is slowed, so that as many requests
 * are timed as in the rounds, where three servers and two methods share them. */
function countingMicros(perSecond: number): number {
  let millis = 0;
  const monotonicMillis = (): number => millis + nodeClock.monotonicMillis() / 1e9;
  const meterOf = new Meters({ monotonicMillis }).protocol('batch');
  return microsOf(() => {
    millis += 6000 / perSecond;
    const meter = meterOf('write');
    meter.end(meter.begin(), null);
  });
}

/** The CPU time to time a sync or a batch. */
function timingMicros(): number {
  const { syncs } = new Meters(nodeClock);
  return microsOf(() => syncs.add(-nodeClock.monotonicMillis() + nodeClock.monotonicMillis()));
}

function microsOf(work: () => void): number {
  const [count, before] = [2e6, process.cpuUsage()];
  for (let n = 0; n < count; n++) work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / count;
}

function percent(share: number): string {
  return `${(100 * share).toFixed(2)} %`;
}
