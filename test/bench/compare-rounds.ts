/**
 * The rounds of the comparison. A system has the machine to itself while it is measured: its
 * cluster is started, loaded and ended before that of the next one begins; each round begins with
 * another system. A failure ends the work with that cluster, and with no other.
 */

import { setTimeout } from 'node:timers/promises';
import type { Scene } from '../demo/scene.js';
import {
  idleSeconds,
  lossesOf,
  type RoundOptions,
  settleSeconds,
  trialsOf,
} from './compare-plan.js';
import { joinLoad, memoryLoad, million, type Part, wordsOf } from './compare-points.js';
import { inTurn } from './contenders.js';
import { type System, systems } from './load-client.js';
import { nowMicros } from './load-messages.js';
import { LoadedCluster } from './loaded-cluster.js';
import type { Contender } from './peers/cluster.js';
import { type Point, recordBytes, type Sample } from './points.js';
import { cpuSeconds } from './process-cost.js';
import { connectBuilt } from './quorate-client.js';
import { fill, followAll, readAll } from './storage-records.js';

/** An append of the paced load begins every so often. */
const everyMillis = 5;

/** One load of one system on so many servers, with what each round found. */
export interface CompareRow {
  readonly system: System;
  readonly servers: number;
  readonly point: Point;
  readonly samples: (Sample & { readonly round: number })[];
}

/** What is measured beside the loads: its name in tables, and its unit. */
export const factNames = {
  start: ['start of three servers to the first write', 'ms'],
  join: ['join of a fourth', 'ms'],
  kill: ['leader killed (-9) to the next write', 'ms'],
  handOver: ['leader stopped: longest gap between writes', 'ms'],
  memoryNew: ['memory of a server, new', 'MiB'],
  memoryAppends: ['memory of a server, after 1,000,000 appends', 'MiB'],
  memoryKeys: ['memory of a server with 1,000,000 keys', 'MiB'],
  memoryRewritten: ['memory of a server with 1,000,000 keys, after each was rewritten', 'MiB'],
  deletion: ['deletion of 1,000,000 keys: longest wait of a read', 'ms'],
  idle: ['CPU of an idle server', '% of a core'],
  read: ['read of 1,000,000 records', 'MB/s'],
  follow: ['follow of 1,000,000 records', 'MB/s'],
} as const;

/** The facts of each system, with one value for each time that it was measured. */
export type Facts = Record<System, Partial<Record<keyof typeof factNames, number[]>>>;

/** Measures in rounds, and keeps what was found. */
export class CompareRounds {
  readonly rows: CompareRow[] = [];
  readonly facts = noFacts();
  readonly failures: string[] = [];
  readonly #scene: Scene;
  readonly #options: RoundOptions;

  /** The parts that have a cluster of their own. */
  readonly #works: { readonly [part in Part]?: (loaded: LoadedCluster) => Promise<void> } = {
    idle: (loaded) => this.#idle(loaded),
    memory: (loaded) => this.#memory(loaded),
    keys: (loaded) => this.#keys(loaded),
    stream: (loaded) => this.#stream(loaded),
    joins: (loaded) => this.#join(loaded),
    failover: (loaded) => this.#failOvers(loaded),
  };

  constructor(scene: Scene, options: RoundOptions) {
    this.#scene = scene;
    this.#options = options;
  }

  /** One round of every part, for each system in turn. */
  async round(contenders: readonly Contender[], round: number): Promise<void> {
    const trials = trialsOf(this.#options, inTurn(contenders, round), round);
    for (const { contender, servers, part, points } of trials) {
      const failure = await LoadedCluster.run(this.#scene, [contender, servers], (loaded) => {
        if (servers === 3) this.#note(loaded, 'start', loaded.startMillis);
        return this.#works[part]?.(loaded) ?? this.#loads(loaded, points, round);
      });
      if (failure !== null) this.failures.push(failure);
    }
  }

  async #loads(loaded: LoadedCluster, points: readonly Point[], round: number): Promise<void> {
    await loaded.warmUp();
    for (const point of points) {
      const sample = await loaded.measure(point, this.#options.seconds);
      this.#row(loaded.contender.system, loaded.pids.length, point).samples.push({
        ...sample,
        round,
      });
      const [rate, p50, p99] = [sample.perSecond * point.batchRecords, sample.p50, sample.p99];
      loaded.say(`${wordsOf(point)}: ${Math.round(rate)}/s, ${p50} / ${p99} µs`);
    }
  }

  async #memory(loaded: LoadedCluster): Promise<void> {
    let [count, seconds] = [0, 1];
    while (count < million) {
      const sample = await loaded.measure(memoryLoad, seconds, 0);
      count += sample.operations;
      // Short ones, for a system becomes faster meanwhile.
      seconds = Math.min(2, Math.max(0.1, (million - count) / sample.perSecond));
    }
    this.#note(loaded, 'memoryAppends', loaded.memory);
  }

  async #keys(loaded: LoadedCluster): Promise<void> {
    await loaded.keys('fill', 0, million);
    this.#note(loaded, 'memoryKeys', loaded.memory);
    await loaded.keys('rewrite', 0, million);
    this.#note(loaded, 'memoryRewritten', loaded.memory);
    if (!loaded.contender.takes('clear')) return;
    this.#note(loaded, 'deletion', await loaded.keys('clear', 0, million));
  }

  async #stream(loaded: LoadedCluster): Promise<void> {
    const client = await connectBuilt({ targets: await loaded.targets(), timeoutMillis: 60_000 });
    await fill(client, million);
    const ways = { read: readAll, follow: followAll };
    // The first pass of each has its code compiled.
    for (const [pass, way] of (['read', 'follow', 'read', 'follow'] as const).entries()) {
      const begunAt = performance.now();
      await ways[way](client, million);
      const rate = (million * recordBytes) / 1000 / (performance.now() - begunAt);
      if (pass >= 2) this.#note(loaded, way, rate);
    }
    await client.close();
  }

  async #idle(loaded: LoadedCluster): Promise<void> {
    const { pids } = loaded;
    this.#note(loaded, 'memoryNew', loaded.memory);
    await setTimeout(1000 * settleSeconds);
    const before = cpuSeconds(pids) ?? Number.NaN;
    await setTimeout(1000 * idleSeconds);
    const seconds = (cpuSeconds(pids) ?? Number.NaN) - before;
    this.#note(loaded, 'idle', (100 * seconds) / idleSeconds / pids.length);
  }

  async #join(loaded: LoadedCluster): Promise<void> {
    await loaded.measure(joinLoad, 1);
    this.#note(loaded, 'join', await loaded.cluster.grow());
  }

  async #failOvers(loaded: LoadedCluster): Promise<void> {
    const [kills, stops] = lossesOf(this.#options);
    for (let number = 0; number < kills; number++) {
      this.#note(loaded, 'kill', (await loseLeader(loaded, 'SIGKILL')).resumedMillis);
    }
    for (let number = 0; number < stops; number++) {
      this.#note(loaded, 'handOver', (await loseLeader(loaded, 'SIGTERM')).gapMillis);
    }
  }

  /** @param value NaN: it cannot be measured on this machine */
  #note(loaded: LoadedCluster, fact: keyof typeof factNames, value: number): void {
    if (Number.isNaN(value)) return;
    const facts = this.facts[loaded.contender.system];
    facts[fact] = [...(facts[fact] ?? []), value];
    const [name, unit] = factNames[fact];
    if (fact !== 'start') loaded.say(`${name}: ${value.toFixed(1)} ${unit}`);
  }

  #row(system: System, servers: number, point: Point): CompareRow {
    const known = this.rows.find(
      (row) => row.system === system && row.servers === servers && row.point === point,
    );
    if (known !== undefined) return known;
    const made: CompareRow = { system, servers, point, samples: [] };
    this.rows.push(made);
    return made;
  }
}

/** Ends the leader under a light load, waits for the next write, and starts the server again. */
async function loseLeader(
  loaded: LoadedCluster,
  signal: 'SIGKILL' | 'SIGTERM',
): Promise<{ readonly resumedMillis: number; readonly gapMillis: number }> {
  const { contender, cluster, load } = loaded;
  const leader = await cluster.leader();
  const targets = await loaded.targets();
  const { system } = contender;
  await load.report({ type: 'pace', system, targets, everyMillis, recordBytes }, 'paced');
  // The end is to meet every phase of the heartbeats, and a client that has found the leader.
  await setTimeout(300 + Math.random() * 200);
  const atMicros = nowMicros();
  const ended = leader.end(signal);
  const resumed = await load.report({ type: 'killed', atMicros }, 'resumed');
  await ended;
  const { gapMicros } = await load.report({ type: 'stop' }, 'stopped');
  await leader.start();
  await cluster.level();
  return { resumedMillis: (resumed.atMicros - atMicros) / 1000, gapMillis: gapMicros / 1000 };
}

/** Before anything is measured. */
export function noFacts(): Facts {
  return Object.fromEntries(systems.map((system) => [system, {}])) as Facts;
}
