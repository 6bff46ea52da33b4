/**
 * `make bench`: what Quorate does on this machine. Three servers on loopback, each with its own
 * directory and synchronous writes, links encrypted; one client in a process of its own: appends,
 * reads and fail-overs, beside the floor. Then a queue (queue.ts), what a long log, snapshots and
 * starts cost (storage.ts), and keys, watches and leases (keys.ts), beside their goals. Exit code 0
 * when everything was measured, whatever the figures.
 *
 * Settings, from the environment: ONLY=appends,reads,failover,queue,storage,keys; SECONDS of each
 * load (3), ROUNDS (3), KILLS (20), JSON=FILE for every figure of every round. With ONLY=storage or
 * ONLY=keys also PART, and sizes: bench-options.ts.
 */

import { writeFileSync } from 'node:fs';
import { play, type Scene } from '../demo/scene.js';
import type { Servers } from '../process/servers.js';
import { expectedSeconds, readBenchOptions } from './bench-options.js';
import { type FailOver, measureFailOvers } from './failover.js';
import { benchKeys } from './keys.js';
import { LoadProcess } from './load-process.js';
import { describeMachine, machineLines } from './machine.js';
import {
  type Measuring,
  measurePoint,
  memoryOf,
  type Point,
  pressureOf,
  type Sample,
  warmUp,
} from './points.js';
import { measureQueue, queueTable } from './queue.js';
import { type Findings, failOverLines, memoryLine, throughputTable } from './report.js';
import { Settings } from './settings.js';
import { benchStorage } from './storage.js';

/** Before each measured time, for its own client and code. */
const warmMillis = 500;
/** Before the first one of a round: without it a point measures the just-in-time compiler. */
const warmUpSeconds = 4;

const settings = new Settings(process.env);
const options = readBenchOptions(settings);
settings.endIfFaulty('bench');
const expected = expectedSeconds(options);
await play(300_000 + expected * 5000, bench);

async function bench(scene: Scene): Promise<void> {
  const { reporter } = scene;
  const { parts, points, rounds, kills } = options;
  const machine = describeMachine();
  reporter.title('Quorate bench: real servers on one machine, sync on each disk');
  for (const line of machineLines(machine)) reporter.say(line);
  const space = options.storage.pieces.length > 0 ? ', and up to 6 GB of disk' : '';
  reporter.say(`measures ${parts.join(', ')}: about ${Math.ceil(expected / 60)} minutes${space}`);
  let findings: Findings = {
    machine,
    seconds: options.seconds,
    rows: [],
    memoryIdle: null,
    memoryAfter: null,
    failOvers: [],
    queue: null,
    storage: null,
    keys: null,
  };
  // Written after each part: what fails later costs nothing of it.
  const keep = (found: Partial<Findings>): void => {
    findings = { ...findings, ...found };
    const { json } = options;
    if (json !== '') writeFileSync(json, `${JSON.stringify(findings, null, 2)}\n`);
  };
  if (points.length > 0) {
    reporter.step(`${points.length} loads, ${rounds} rounds of ${options.seconds} s each`);
    keep(await measureRounds(scene, points));
    reporter.show(`\n${await throughputTable(findings.rows)}`);
    reporter.show(`µs: CPU time of one record, all servers together and the client; spread:`);
    reporter.show(`(most − least) / median of the rounds\n${memoryLine(findings)}`);
  }
  if (parts.includes('failover')) {
    reporter.step(`The leader is killed ${kills} times`);
    const failOvers = await measureKills(scene);
    keep({ failOvers });
    reporter.show(`\n${await failOverLines(failOvers)}`);
  }
  if (parts.includes('queue')) {
    reporter.step('A queue with 1 and with 8 workers');
    const servers = await cluster(scene);
    const queue = await measureQueue(servers, options.seconds, (line) => reporter.say(line));
    await servers.stopAll();
    keep({ queue });
    reporter.show(`\n${await queueTable(queue)}`);
    reporter.show('µs: CPU time of one job with 8 workers, all servers together and all workers');
  }
  if (options.storage.pieces.length > 0) {
    keep({ storage: await benchStorage(scene, options.storage) });
  }
  if (options.keys.pieces.length > 0) keep({ keys: await benchKeys(scene, options.keys) });
}

/** Every round has a cluster of its own, so that each begins with an empty log. */
async function measureRounds(
  scene: Scene,
  points: readonly Point[],
): Promise<Pick<Findings, 'rows' | 'memoryIdle' | 'memoryAfter'>> {
  const samples = points.map((): Sample[] => []);
  let memoryIdle: readonly number[] | null = null;
  let memoryAfter: readonly number[] | null = null;
  for (let round = 0; round < options.rounds; round++) {
    const servers = await cluster(scene);
    memoryIdle = await memoryOf(servers);
    const load = new LoadProcess();
    const measuring: Measuring = {
      system: 'quorate',
      targets: servers.running.map(({ address }) => address),
      pids: servers.running.map(({ pid }) => pid ?? 0),
      load,
      warmMillis,
      seconds: options.seconds,
    };
    await measurePoint(warmUp, { ...measuring, seconds: warmUpSeconds });
    for (let turn = 0; turn < points.length; turn++) {
      const at = (turn + Math.floor((round * points.length) / options.rounds)) % points.length;
      const point = points[at] as Point;
      const sample = await measurePoint(point, measuring);
      samples[at]?.push(sample);
      const records = Math.round(sample.perSecond * point.batchRecords);
      scene.reporter.say(`round ${round + 1}: ${point.name}, ${pressureOf(point)}: ${records}/s`);
    }
    memoryAfter = await memoryOf(servers);
    load.end();
    await servers.stopAll();
  }
  const rows = points.map((point, at) => ({ point, samples: samples[at] ?? [] }));
  return { rows, memoryIdle, memoryAfter };
}

async function measureKills(scene: Scene): Promise<readonly FailOver[]> {
  const servers = await cluster(scene);
  const seen = await measureFailOvers(servers, options.kills, (one) => {
    const { killed, elected, electedMillis, appendedMillis } = one;
    const next = `next append ${Math.round(appendedMillis)} ms`;
    scene.reporter.say(`${killed} killed: ${elected} elected ${electedMillis} ms, ${next}`);
  });
  await servers.stopAll();
  return seen;
}

async function cluster(scene: Scene): Promise<Servers> {
  const servers = scene.servers(['--stabilisation', '300']);
  for (const name of ['server1', 'server2', 'server3']) await servers.add(name);
  await servers.untilVoters(3);
  return servers;
}
