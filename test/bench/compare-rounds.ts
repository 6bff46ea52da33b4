/**
 * The rounds of the comparison. A system has the machine to itself while it is measured: its
 * cluster is started, loaded and ended before that of the next one begins; each round begins with
 * another system. What fails costs its own figures and no others.
 */

import type { Scene } from '../demo/scene.js';
import { lossesOf } from './compare-plan.js';
import {
  joinLoad,
  keysLoad,
  loadsOfParts,
  memoryLoad,
  memoryOperations,
  otherSizes,
  type Part,
  sizeLoads,
  warmUps,
  wordsOf,
} from './compare-points.js';
import { nowMicros } from './load-messages.js';
import { LoadProcess } from './load-process.js';
import { type Cluster, type ClusterServer, type Contender, lookFor } from './peers/cluster.js';
import { type Measuring, measurePoint, type Point, recordBytes, type Sample } from './points.js';
import { cpuSeconds, residentMiB } from './process-cost.js';

const warmUpSeconds = 3;
const defaultWarmMillis = 500;
/** Just founded, a cluster still admits members, and its code is being compiled: not idle yet. */
const settleMillis = 3000;
const idleMillis = 2000;
/** An append of the paced load begins every so often. */
const everyMillis = 5;

/** One load of one system on so many servers, with what each round found. */
export interface CompareRow {
  readonly system: Contender['system'];
  readonly servers: number;
  readonly point: Point;
  readonly samples: Sample[];
}

/** Durations and sizes of one system, one value for each time that it was measured. */
export interface Facts {
  /** From the start of three servers to the first acknowledged write, milliseconds. */
  readonly startMillis: number[];
  readonly joinMillis: number[];
  /** From `kill -9` of the leader to the acknowledgement of an append begun after it. */
  readonly killMillis: number[];
  /** The longest time without an acknowledgement around a clean stop of the leader. */
  readonly handOverMillis: number[];
  /** Of one server, mean of all, MiB; new, after a million appends, and with a million keys. */
  readonly memoryNew: number[];
  readonly memoryAfter: number[];
  readonly memoryKeys: number[];
  /** CPU of all servers together without a load, share of one core. */
  readonly idleCores: number[];
}

/** How much is measured. */
export interface RoundOptions {
  readonly parts: readonly Part[];
  readonly rounds: number;
  readonly seconds: number;
  /** Leaders killed, of each system, in all rounds together. */
  readonly kills: number;
}

/** A started cluster and the process that loads it. */
interface Bench {
  readonly contender: Contender;
  readonly cluster: Cluster;
  readonly load: LoadProcess;
}

/** Measures in rounds, and keeps what was found. */
export class CompareRounds {
  readonly rows: CompareRow[] = [];
  readonly facts: Record<Contender['system'], Facts> = {
    quorate: noFacts(),
    etcd: noFacts(),
    zookeeper: noFacts(),
    skeleton: noFacts(),
  };
  readonly failures: string[] = [];
  readonly #scene: Scene;
  readonly #options: RoundOptions;

  constructor(scene: Scene, options: RoundOptions) {
    this.#scene = scene;
    this.#options = options;
  }

  /** One round of every part, for each system in turn, the one at `first` first. */
  async round(contenders: readonly Contender[], first: number): Promise<void> {
    const { parts } = this.#options;
    const turned = contenders.map((_, n) => contenders[(n + first) % contenders.length]);
    const points = loadsOfParts(parts);
    for (const contender of turned as readonly Contender[]) {
      if (points.length > 0) await this.#with(contender, 3, (b) => this.#loads(b, points));
      // Once: the peers take a minute for it each. The skeleton keeps nothing in memory.
      if (parts.includes('memory') && first === 0 && contender.takes('join')) {
        await this.#with(contender, 3, (b) => this.#memory(b, memoryLoad, 'memoryAfter'));
      }
      if (parts.includes('keys') && first === 0 && contender.takes('fill')) {
        await this.#with(contender, 3, (b) => this.#memory(b, keysLoad, 'memoryKeys'));
      }
      const isWanted = (part: Part, work: 'join' | 'failover'): boolean =>
        parts.includes(part) && contender.takes(work);
      if (isWanted('joins', 'join')) await this.#with(contender, 3, (b) => this.#join(b));
      if (isWanted('failover', 'failover')) {
        await this.#with(contender, 3, (b) => this.#failOvers(b));
      }
    }
    if (!parts.includes('sizes')) return;
    for (const size of otherSizes) {
      for (const contender of turned as readonly Contender[]) {
        if (contender.takes('join')) {
          await this.#with(contender, size, (b) => this.#loads(b, sizeLoads));
        }
      }
    }
  }

  /** Starts a cluster, works with it and ends it. */
  async #with(contender: Contender, size: number, work: (bench: Bench) => Promise<void>) {
    const cluster = await contender.cluster(size);
    const load = new LoadProcess();
    let isEnded = false;
    const end = async (): Promise<void> => {
      if (isEnded) return;
      isEnded = true;
      load.end();
      await cluster.stop();
    };
    try {
      this.#scene.atEnd(end);
      const begunAt = performance.now();
      await cluster.start();
      await firstWrite(contender, cluster);
      const startMillis = performance.now() - begunAt;
      if (size === 3) this.facts[contender.system].startMillis.push(startMillis);
      this.#say(contender, `${size} servers took a write after ${Math.round(startMillis)} ms`);
      await cluster.level();
      await work({ contender, cluster, load });
    } catch (error) {
      if (this.#scene.isEnding) throw error;
      const reason = `${contender.name}, ${size} servers: ${(error as Error).message}`;
      this.failures.push(reason);
      this.#scene.reporter.fail(reason, '');
    } finally {
      await end();
    }
  }

  async #loads(bench: Bench, points: readonly Point[]): Promise<void> {
    const { contender, cluster } = bench;
    const { seconds } = this.#options;
    const taken = points.filter(({ operation }) => contender.takes(operation));
    const warming = warmUps.filter(({ operation }) => contender.takes(operation));
    if (cluster.servers.length === 3) await this.#idle(bench);
    for (const point of warming) await this.#measure(bench, point, warmUpSeconds);
    for (const point of taken) {
      const sample = await this.#measure(bench, point, seconds);
      this.#row(contender, cluster.servers.length, point).samples.push(sample);
      const rate = Math.round(sample.perSecond * point.batchRecords);
      this.#say(contender, `${wordsOf(point)}: ${rate}/s`);
    }
  }

  async #memory(bench: Bench, load: Point, fact: 'memoryAfter' | 'memoryKeys'): Promise<void> {
    const { contender, cluster } = bench;
    let [count, seconds] = [0, 1];
    while (count < memoryOperations) {
      const sample = await this.#measure(bench, load, seconds, 0);
      count += sample.operations;
      // Short ones, for a system becomes faster meanwhile.
      seconds = Math.min(2, Math.max(0.1, (memoryOperations - count) / sample.perSecond));
    }
    const found = meanMemory(cluster.servers.map(({ pid }) => pid));
    this.facts[contender.system][fact].push(...found);
    this.#say(contender, `${count} × ${load.operation}: ${found.map(Math.round)} MiB each server`);
  }

  async #idle({ contender, cluster }: Bench): Promise<void> {
    const facts = this.facts[contender.system];
    const pids = cluster.servers.map(({ pid }) => pid);
    facts.memoryNew.push(...meanMemory(pids));
    await new Promise((resolve) => setTimeout(resolve, settleMillis));
    const before = cpuSeconds(pids);
    await new Promise((resolve) => setTimeout(resolve, idleMillis));
    const after = cpuSeconds(pids);
    if (before === null || after === null) return;
    facts.idleCores.push((after - before) / (idleMillis / 1000));
  }

  async #measure(
    bench: Bench,
    point: Point,
    seconds: number,
    warmMillis = defaultWarmMillis,
  ): Promise<Sample> {
    const { contender, cluster, load } = bench;
    const leader = await cluster.leader();
    const measuring: Measuring = {
      system: contender.system,
      targets: leaderFirst(cluster, leader),
      pids: cluster.servers.map(({ pid }) => pid),
      load,
      seconds,
      warmMillis,
    };
    return measurePoint(point, measuring);
  }

  #row(contender: Contender, servers: number, point: Point): CompareRow {
    const { system } = contender;
    const known = this.rows.find(
      (row) => row.system === system && row.servers === servers && row.point === point,
    );
    if (known !== undefined) return known;
    const made: CompareRow = { system, servers, point, samples: [] };
    this.rows.push(made);
    return made;
  }

  async #join(bench: Bench): Promise<void> {
    await this.#measure(bench, joinLoad, 1);
    const millis = await bench.cluster.grow();
    this.facts[bench.contender.system].joinMillis.push(millis);
    this.#say(bench.contender, `a fourth server joined in ${Math.round(millis)} ms`);
  }

  async #failOvers(bench: Bench): Promise<void> {
    const { contender } = bench;
    const [kills, stops] = lossesOf(this.#options);
    const facts = this.facts[contender.system];
    for (let number = 0; number < kills; number++) {
      const { resumedMillis } = await loseLeader(bench, 'SIGKILL');
      facts.killMillis.push(resumedMillis);
      this.#say(contender, `leader killed: written again after ${Math.round(resumedMillis)} ms`);
    }
    for (let number = 0; number < stops; number++) {
      const { gapMillis } = await loseLeader(bench, 'SIGTERM');
      facts.handOverMillis.push(gapMillis);
      this.#say(contender, `leader stopped: no write for ${Math.round(gapMillis)} ms`);
    }
  }

  #say(contender: Contender, text: string): void {
    this.#scene.reporter.say(`${contender.name.padEnd(9)}  ${text}`);
  }
}

/** Ends the leader under a light load, waits for the next write, and starts the server again. */
async function loseLeader(
  { contender, cluster, load }: Bench,
  signal: 'SIGKILL' | 'SIGTERM',
): Promise<{ readonly resumedMillis: number; readonly gapMillis: number }> {
  const leader = await cluster.leader();
  const targets = leaderFirst(cluster, leader);
  const { system } = contender;
  await load.report({ type: 'pace', system, targets, everyMillis, recordBytes }, 'paced');
  // The end is to meet every phase of the heartbeats, and a client that has found the leader.
  await new Promise((resolve) => setTimeout(resolve, 300 + Math.random() * 200));
  const atMicros = nowMicros();
  const ended = leader.end(signal);
  const resumed = await load.report({ type: 'killed', atMicros }, 'resumed');
  await ended;
  const { gapMicros } = await load.report({ type: 'stop' }, 'stopped');
  await leader.start();
  await cluster.level();
  return { resumedMillis: (resumed.atMicros - atMicros) / 1000, gapMillis: gapMicros / 1000 };
}

async function firstWrite(contender: Contender, cluster: Cluster): Promise<void> {
  const connect = await contender.connect();
  const targets = cluster.servers.map(({ address }) => address);
  const options = { isTied: false, groupRecordsMax: null, closed: () => {} };
  let tries = 0;
  await lookFor(`a first write to ${contender.name}`, async () => {
    const at = tries++ % targets.length;
    const turned = [...targets.slice(at), ...targets.slice(0, at)];
    const client = await connect({ targets: turned, ...options });
    try {
      await client.append(new Uint8Array(recordBytes));
      return true;
    } finally {
      await client.close();
    }
  });
}

function leaderFirst(cluster: Cluster, leader: ClusterServer): readonly string[] {
  const others = cluster.servers.filter((server) => server !== leader);
  return [leader, ...others].map(({ address }) => address);
}

function meanMemory(pids: readonly number[]): readonly number[] {
  const each = residentMiB(pids);
  return each === null ? [] : [each.reduce((sum, one) => sum + one, 0) / each.length];
}

/** Of a system that was not measured yet. */
export function noFacts(): Facts {
  return {
    startMillis: [],
    joinMillis: [],
    killMillis: [],
    handOverMillis: [],
    memoryNew: [],
    memoryAfter: [],
    memoryKeys: [],
    idleCores: [],
  };
}
