/**
 * `make bench-growth`: how the cost of each operation grows with the size of what it works on. Each
 * subject gets a new server, and is measured at a usual size and at ten times that. The figures are
 * CPU times of the server's main thread and of the client, so a busy machine changes them little.
 * Exit code 0 when everything was measured, whatever the figures.
 *
 * Settings, from the environment: ONLY=keys,groups,… (growth-subjects.ts); PERCENT of the sizes
 * (100); MILLIS of CPU time for each measurement (300).
 */

import { setTimeout as pause } from 'node:timers/promises';
import { table } from '../../src/service/cli/text/table.ts';
import { play, type Scene } from '../demo/scene.ts';
import { counted } from '../demo/teller.ts';
import { type Operation, type Subject, subjects } from './growth-subjects.ts';
import { threadSeconds } from './process-cost.ts';
import { Settings } from './settings.ts';

/** An operation is marked if it grows this many times faster than its job. Caches, trees and the
 * garbage collector explain less. */
const toleratedFactor = 2.5;

/** An operation is repeated at least this often in a measurement. */
const repeatsMin = 5;

const settings = new Settings(process.env);
const names = settings.some('ONLY', Object.keys(subjects));
const share = settings.number('PERCENT', 100) / 100;
const cpuMillis = settings.number('MILLIS', 300);
settings.endIfFaulty('bench-growth');

/** The CPU time of one operation, microseconds. */
interface Cost {
  readonly server: number;
  readonly client: number;
}

await play(names.length * 900_000, async (scene) => {
  const { reporter } = scene;
  reporter.title('The cost of operations at a usual size, and at ten times that');
  const rows: string[][] = [];
  for (const name of names) {
    reporter.step(name);
    rows.push(...(await measure(scene, subjects[name] as Subject)));
  }
  const head = ['at first', 'operation', 'its job', 'server µs', 'grows', 'client µs', 'grows', ''];
  reporter.show(`\n${await table(head, rows)}`);
});

/** Measures the operations of a subject at both sizes. @returns a row for each operation */
async function measure(scene: Scene, subject: Subject): Promise<string[][]> {
  const servers = scene.servers();
  const { pid = 0, address } = await servers.add('server1');
  const connect = () => servers.client({ timeoutMillis: 120_000 });
  const stage = { client: await connect(), connect, address, atEnd: scene.atEnd.bind(scene) };
  const { grow, operations } = await subject.prepare(stage);
  const size = Math.ceil(subject.size * share);
  const costsOfAll = async (): Promise<Cost[]> => {
    const costs: Cost[] = [];
    for (const operation of operations) costs.push(await costOf(operation, pid));
    return costs;
  };
  await grow(0, size);
  // This round warms up the just-in-time compiler, whose work would hide growth.
  await costsOfAll();
  const small = await costsOfAll();
  await grow(size, 10 * size);
  const large = await costsOfAll();
  await servers.stopAll();
  return operations.map(({ name, isLinear }, at) => {
    const [before, after] = [small[at], large[at]] as [Cost, Cost];
    const job = isLinear ? 10 : 1;
    const sides = ['server', 'client'] as const;
    const isTooFast = sides.some((side) => after[side] / before[side] > toleratedFactor * job);
    const figures = sides.flatMap((side) => [
      counted(Math.round(before[side])),
      `${(after[side] / before[side]).toFixed(1)}×`,
    ]);
    const verdict = isTooFast ? 'grows too fast' : '';
    return [`${counted(size)} ${subject.what}`, name, `${job}×`, ...figures, verdict];
  });
}

async function costOf({ run }: Operation, pid: number): Promise<Cost> {
  const serverMicros = (): number => (threadSeconds(pid).get(String(pid)) ?? Number.NaN) * 1e6;
  // Checkpoints and garbage of the earlier work must not count for this operation.
  for (let waits = 0, before = -1e9; waits < 20 && serverMicros() - before > 10_000; waits++) {
    before = serverMicros();
    await pause(250);
  }
  const serverBefore = serverMicros();
  let [repeats, clientMicros] = [0, 0];
  // The repeats double, because reading the server's CPU time costs more than most operations.
  for (let more = repeatsMin; serverMicros() - serverBefore < cpuMillis * 1000; more = repeats) {
    const clientBefore = process.cpuUsage();
    for (let done = 0; done < more; done++) await run();
    const { user, system } = process.cpuUsage(clientBefore);
    clientMicros += user + system;
    repeats += more;
  }
  return { server: (serverMicros() - serverBefore) / repeats, client: clientMicros / repeats };
}
