/**
 * `make bench-overload`: what three servers do with more load than they can take. It needs Linux,
 * root, and `ulimit -n` above 11,000.
 *
 * - `rates`: each server gets PERCENT (30) of a core, so that the clients have enough. Their
 *   capacity is the rate of 1,000 clients that each wait for their last put. These clients then
 *   offer 0.5, 1, 2 and 5 times that, whatever becomes of their puts. A put succeeds if it is
 *   answered within 5 s. 50 of the clients hold a lock of 10 s. CHART names a file for the plot.
 * - `burst`: 10,000 clients of the library write at the same moment, with a time limit of 120 s.
 *
 * ONLY chooses one of the two, and SYSTEMS among quorate, etcd and quorate-etcd. Each rate is
 * measured for SECONDS (15), after the time that the queues need to fill. FACTORS chooses among the
 * four rates, and WARM (45) is the seconds of load before the first.
 */

import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { play, type Scene } from '../demo/scene.ts';
import { chosenOf, installedOf, introduce } from './contenders.ts';
import { limitCpu } from './cpu-limit.ts';
import { Histogram } from './histogram.ts';
import { keys, type LoadClient } from './load-client.ts';
import { ClosedLoop } from './loops.ts';
import type { Cluster, Contender } from './peers/cluster.ts';
import { etcd } from './peers/etcd-cluster.ts';
import { type Curve, lineChart } from './plots.ts';
import { quorate, quorateAs } from './quorate-cluster.ts';
import { Settings } from './settings.ts';

const settings = new Settings(process.env);
const parts = settings.some('ONLY', ['rates', 'burst']);
const share = settings.number('PERCENT', 30) / 100;
const seconds = settings.number('SECONDS', 15);
const warmSeconds = settings.number('WARM', 45);
const factors = settings.some('FACTORS', ['0.5', '1', '2', '5']).map(Number);
const chosen = chosenOf([quorate, etcd, quorateAs(etcd)], settings);
settings.endIfFaulty('bench-overload');

const timeoutMillis = 5000;
const value = new Uint8Array(256);

/** Puts at a fixed rate, by all clients in turn. */
class Offers {
  /** Of the puts that succeeded: when they began and ended, milliseconds. */
  readonly #successes: (readonly [number, number])[] = [];
  readonly #clients: readonly LoadClient[];
  #count = 0;

  constructor(clients: readonly LoadClient[]) {
    this.#clients = clients;
  }

  /** @returns when it began and ended. It does not wait for the answers. */
  async run(perSecond: number, millis: number): Promise<readonly [number, number]> {
    const fromMillis = performance.now();
    for (let begun = 0; performance.now() < fromMillis + millis; await sleep(2)) {
      const due = ((performance.now() - fromMillis) * perSecond) / 1000;
      for (; begun < due; begun++) this.#put(fromMillis + (1000 * begun) / perSecond);
    }
    return [fromMillis, performance.now()];
  }

  /** The puts that succeeded during this time, per second. */
  rate([from, to]: readonly [number, number]): number {
    const { length } = this.#successes.filter(([, endedAt]) => endedAt >= from && endedAt < to);
    return (1000 * length) / (to - from);
  }

  /** Describes the successful puts that began during this time. */
  latency([from, to]: readonly [number, number]): string {
    const histogram = new Histogram();
    let count = 0;
    for (const [begunAt, endedAt] of this.#successes) {
      if (begunAt < from || begunAt >= to) continue;
      histogram.record(1000 * (endedAt - begunAt));
      count += 1;
    }
    if (count === 0) return 'none succeeded';
    const [median, p99] = [0.5, 0.99].map((at) => Math.round(histogram.at(at) / 1000));
    return `${count} succeeded: median ${median} ms, p99 ${p99} ms`;
  }

  #put(dueAtMillis: number): void {
    const number = this.#count++;
    const succeeded = (): void => {
      const nowMillis = performance.now();
      if (nowMillis - dueAtMillis <= timeoutMillis) this.#successes.push([dueAtMillis, nowMillis]);
    };
    const client = this.#clients[number % this.#clients.length] as LoadClient;
    client.put(number % keys, value).then(succeeded, () => {});
  }
}

async function started(scene: Scene, contender: Contender): Promise<Required<Cluster>> {
  const cluster = await contender.cluster(3);
  scene.atEnd(() => cluster.stop());
  await cluster.start();
  await cluster.level();
  return cluster as Required<Cluster>;
}

/** Clients with their default choice of a server. Each has written once. */
async function connected(contender: Contender, cluster: Cluster, count: number, millis: number) {
  const connect = await contender.connect();
  const addresses = cluster.servers.map(({ address }) => address);
  const one = async (at: number): Promise<LoadClient> => {
    const targets = [...addresses.slice(at % 3), ...addresses.slice(0, at % 3)];
    const choice = { targets, isTied: false, groupRecordsMax: null };
    const client = await connect({ ...choice, timeoutMillis: millis, closed: () => {} });
    await client.put(0, value);
    return client;
  };
  const clients: LoadClient[] = [];
  while (clients.length < count) {
    const next = Array.from({ length: 50 }, (_, at) => one(clients.length + at));
    clients.push(...(await Promise.all(next)));
  }
  return clients;
}

async function closedRate(clients: readonly LoadClient[], millis: number): Promise<number> {
  let count = 0;
  const counted = () => void count++;
  const lanes = clients.map((one, at) => () => one.put(at % keys, value).then(counted, () => {}));
  const loop = new ClosedLoop(lanes);
  await loop.run(millis / 3, null);
  const [countBefore, begunAt] = [count, performance.now()];
  await loop.run(millis, null);
  const rate = (1000 * (count - countBefore)) / (performance.now() - begunAt);
  await loop.end();
  return rate;
}

async function rates(scene: Scene, contender: Contender): Promise<Curve> {
  const say = (text: string): void => scene.reporter.say(`${contender.name}: ${text}`);
  const cluster = await started(scene, contender);
  const clients = await connected(contender, cluster, 1000, timeoutMillis);
  // Servers compile their code, and the library's clients move to the leader.
  await closedRate(clients, 1000 * warmSeconds);
  const holders = clients.filter((_, at) => at % 20 === 0);
  const locks = await Promise.all(holders.map((client, at) => client.lock?.(`lock ${at}`)));
  const term = async () => (await cluster.progress(await cluster.leader())).term;
  const termBefore = await term();
  const limits = cluster.servers.map(({ pid }) => limitCpu(pid, share));
  const lift = async (): Promise<void> => {
    for (const end of limits) end();
  };
  scene.atEnd(lift);
  const capacity = await closedRate(clients, 1000 * seconds);
  say(`capacity ${Math.round(capacity)} puts a second`);
  const offers = new Offers(clients);
  const spans: (readonly [number, number])[] = [];
  for (const factor of factors) {
    await offers.run(factor * capacity, factor < 1 ? 1000 : 2 * timeoutMillis);
    spans.push(await offers.run(factor * capacity, 1000 * seconds));
  }
  await offers.run(capacity / 2, 5000);
  const afterwards = await offers.run(capacity / 2, 3000);
  await offers.run(capacity / 2, timeoutMillis);
  const points = spans.map((span, at) => {
    const [offered, rate] = [(factors[at] as number) * capacity, offers.rate(span)];
    say(`${Math.round(offered)} offered, ${Math.round(rate)} a second; ${offers.latency(span)}`);
    return [offered, rate] as const;
  });
  const best = Math.max(capacity, ...points.map(([, rate]) => rate));
  const percent = Math.round((100 * (points.at(-1)?.[1] ?? 0)) / best);
  say(`at ${factors.at(-1)} times: ${percent} % of the best rate`);
  say(`5 to 8 s after the overload, at half the capacity: ${offers.latency(afterwards)}`);
  const lost = locks.filter((lock) => lock?.aborted).length;
  await lift();
  say(`${lost} of ${locks.length} locks lost, ${(await term()) - termBefore} elections`);
  await Promise.all(clients.map((client) => client.close()));
  await cluster.stop();
  return { label: contender.name, points };
}

async function burst(scene: Scene): Promise<void> {
  const cluster = await started(scene, quorate);
  const clients = await connected(quorate, cluster, 10_000, 120_000);
  const term = async () => (await cluster.progress(await cluster.leader())).term;
  const [termBefore, begunAt] = [await term(), performance.now()];
  const ends = await Promise.allSettled(clients.map((one, at) => one.put(at % keys, value)));
  const time = `${((performance.now() - begunAt) / 1000).toFixed(1)} s`;
  const { length } = ends.filter(({ status }) => status === 'fulfilled');
  const elections = `${(await term()) - termBefore} elections`;
  scene.reporter.say(`${length} of ${ends.length} puts at once succeeded in ${time}, ${elections}`);
}

await play(1_800_000, async (scene) => {
  introduce(chosen, scene.reporter);
  if (parts.includes('rates')) {
    const curves: Curve[] = [];
    for (const contender of installedOf(chosen)) curves.push(await rates(scene, contender));
    const axes = { x: 'puts offered, per second', y: 'puts answered within 5 s, per second' };
    if (settings.text('CHART')) writeFileSync(settings.text('CHART'), lineChart(axes, curves));
  }
  if (parts.includes('burst')) await burst(scene);
});
