/**
 * How many jobs a consumer group processes, with 1 and with 8 workers. Each worker has its own
 * client; all are in this process. The jobs are appended before the time begins, and the time ends
 * when the last acknowledgement is committed. A run fails unless each job was processed.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { table } from '../../src/service/cli/text/table.ts';
import type { Client } from '../../src/service/client/client.ts';
import type { JobHandler } from '../../src/service/client/types/group-shapes.ts';
import { counted } from '../demo/teller.ts';
import { type Servers, within } from '../support/process/servers.ts';
import { cpuSeconds } from './process-cost.ts';

const workersMax = 8;
const record = new Uint8Array(100);
const batchRecords = 5000;

interface Load {
  readonly name: string;
  readonly concurrency: number;
  readonly handler: JobHandler;
  /** Roughly the jobs per second of 1 and of 8 workers. They set the length of a run. */
  readonly expected: readonly [one: number, many: number];
}

const wait = () => pause(2);

const loads: readonly Load[] = [
  { name: 'empty', concurrency: 1, handler: () => {}, expected: [50_000, 50_000] },
  { name: 'wait 2 ms', concurrency: 1, handler: wait, expected: [400, 3000] },
  { name: 'wait 2 ms', concurrency: 4, handler: wait, expected: [1500, 10_000] },
  {
    name: 'empty, await job.ack()',
    concurrency: 1,
    handler: (job) => job.ack(),
    expected: [500, 2000],
  },
];

/** What one run found. CPU times are for one job; NaN: not known. */
interface Run {
  readonly perSecond: number;
  readonly jobsPerEntry: number;
  readonly serverMicros: number;
  readonly workerMicros: number;
}

/** The runs of one load. */
export interface QueueRow extends Pick<Load, 'name' | 'concurrency'> {
  readonly one: Run;
  readonly many: Run;
}

/** Measures all loads. @param seconds roughly the length of each run */
export async function measureQueue(
  servers: Servers,
  seconds: number,
  report: (line: string) => void,
): Promise<readonly QueueRow[]> {
  const clients = await Promise.all(Array.from({ length: workersMax }, () => servers.client()));
  const pids = servers.running.map(({ pid }) => pid ?? 0);
  let streams = 0;
  const run = async (load: Load, workers: number, length: number): Promise<Run> => {
    const jobs = Math.ceil(load.expected[workers === 1 ? 0 : 1] * length);
    const queue = { stream: `jobs${++streams}`, jobs };
    await fill(clients[0] as Client, queue);
    const found = await drain(clients.slice(0, workers), queue, load, pids);
    const what = `${load.name}, ${workers} × ${load.concurrency} handlers`;
    report(`${what}: all ${jobs} jobs were processed, ${Math.round(found.perSecond)}/s`);
    return found;
  };
  const rows: QueueRow[] = [];
  for (const load of loads) {
    const { name, concurrency } = load;
    // This run warms up the just-in-time compiler.
    await run(load, workersMax, seconds / 3);
    const one = await run(load, 1, seconds);
    const many = await run(load, workersMax, seconds);
    rows.push({ name, concurrency, one, many });
  }
  return rows;
}

interface Queue {
  readonly stream: string;
  readonly jobs: number;
}

async function fill(client: Client, { stream, jobs }: Queue): Promise<void> {
  for (let left = jobs; left > 0; left -= batchRecords) {
    await client.appendBatch(Array(Math.min(left, batchRecords)).fill(record), { stream });
  }
}

async function drain(
  clients: readonly Client[],
  { stream, jobs }: Queue,
  { concurrency, handler }: Load,
  pids: readonly number[],
): Promise<Run> {
  const stop = new AbortController();
  const seen = new Uint8Array(jobs + 1);
  let left = jobs;
  const counting: JobHandler = (job) => {
    if (seen[job.seq] === 0) left -= 1;
    seen[job.seq] = 1;
    if (left === 0) stop.abort();
    return handler(job);
  };
  const options = { stream, concurrency, signal: stop.signal };
  const first = clients[0] as Client;
  const indexBefore = (await first.status()).commitIndex;
  const serversBefore = cpuSeconds(pids) ?? Number.NaN;
  const ownBefore = process.cpuUsage();
  const begunAt = performance.now();
  const consuming = Promise.all(clients.map((client) => client.consume(options, counting)));
  await within(120_000, `all ${jobs} jobs are processed`, consuming);
  const perSecond = (jobs * 1000) / (performance.now() - begunAt);
  const { user, system } = process.cpuUsage(ownBefore);
  const serverSeconds = (cpuSeconds(pids) ?? Number.NaN) - serversBefore;
  const [group] = await first.groups({ stream });
  if (left > 0 || group?.firstOpenSeq !== jobs + 1) {
    throw new Error(`${left} of ${jobs} jobs were not processed: ${JSON.stringify(group)}`);
  }
  return {
    perSecond,
    jobsPerEntry: jobs / ((await first.status()).commitIndex - indexBefore),
    serverMicros: (serverSeconds * 1e6) / jobs,
    workerMicros: (user + system) / jobs,
  };
}

/** The table of the results. */
export function queueTable(rows: readonly QueueRow[]): Promise<string> {
  const head = ['jobs', 'concurrency', '1 worker, jobs/s', `${workersMax} workers`, 'speed-up'];
  return table(
    [...head, 'jobs/entry', 'servers µs', 'workers µs'],
    rows.map(({ name, concurrency, one, many }) => {
      const speedUp = many.perSecond / one.perSecond;
      return [
        name,
        String(concurrency),
        ...[one, many].map(({ perSecond }) => counted(Math.round(perSecond))),
        `${speedUp.toFixed(1)}×`,
        many.jobsPerEntry.toFixed(1),
        many.serverMicros.toFixed(1),
        many.workerMicros.toFixed(1),
      ];
    }),
  );
}
