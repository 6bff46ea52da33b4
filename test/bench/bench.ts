/**
 * `make bench`: the figures for queues and for the limits of size (test/bench/capacity.md). It
 * needs only Quorate. Exit code 0 when everything was measured, whatever the figures.
 *
 * Settings, from the environment: ONLY=queue,watches,leases,index,join,stream,reactions; SECONDS of
 * each run of the queue (3); WATCHES whose memory is measured (100,000); TOLD, the watches of one
 * key (10,000); LEASES (100,000); RECORDS of `index` and `join` (10,000,000), of which `stream`
 * reads a tenth.
 */

import { play, type Scene } from '../demo/scene.ts';
import { counted } from '../demo/teller.ts';
import { measureLeases } from './key-leases.ts';
import { describeMachine, machineLines } from './machine.ts';
import { medianOf } from './points.ts';
import { measureQueue, queueTable } from './queue.ts';
import { secret } from './quorate-client.ts';
import { reactions } from './reactions.ts';
import { Settings } from './settings.ts';
import { measureIndex } from './storage-index.ts';
import { measureJoin, measureReading } from './storage-records.ts';
import { memoryOfWatch, timesToReport } from './watches.ts';

const parts = { queue, watches, leases, index, join, stream, reactions };

const settings = new Settings(process.env);
const names = settings.some('ONLY', Object.keys(parts) as (keyof typeof parts)[]);
const seconds = settings.number('SECONDS', 3);
const watchCount = settings.whole('WATCHES', 100_000);
const toldCount = settings.whole('TOLD', 10_000);
const leaseCount = settings.whole('LEASES', 100_000);
const records = settings.whole('RECORDS', 10_000_000);
settings.endIfFaulty('bench');

await play(names.length * 900_000, async (scene) => {
  scene.reporter.title('Queues, watches, leases and long streams');
  for (const line of machineLines(describeMachine())) scene.reporter.say(line);
  for (const name of names) await parts[name](scene);
});

async function queue(scene: Scene): Promise<void> {
  const { reporter } = scene;
  reporter.step('A queue with 1 and with 8 workers');
  const servers = scene.servers(['--stabilisation', '300'], secret);
  for (const name of ['server1', 'server2', 'server3']) await servers.add(name);
  await servers.untilVoters(3);
  const rows = await measureQueue(servers, seconds, (line) => reporter.say(line));
  await servers.stopAll();
  reporter.show(`\n${await queueTable(rows)}`);
  reporter.show('µs: CPU time of one job with 8 workers, all servers together and all workers');
}

async function watches(scene: Scene): Promise<void> {
  const { reporter } = scene;
  reporter.step('Watches');
  const bytes = Math.round(await memoryOfWatch(watchCount));
  reporter.say(`memory for each of ${counted(watchCount)} watches: ${bytes} bytes`);
  const servers = scene.servers([], secret);
  const times = await timesToReport(servers, toldCount);
  await servers.stopAll();
  const [median, slowest] = [medianOf(times), Math.max(...times)].map(Math.round);
  const what = `one write reaches ${counted(toldCount)} watches`;
  reporter.say(`${what}: ${median} ms (median), ${slowest} ms (slowest)`);
}

async function leases(scene: Scene): Promise<void> {
  const report = (line: string): void => scene.reporter.say(line);
  scene.reporter.step(`${counted(leaseCount)} leases`);
  const servers = scene.servers([], secret);
  const options = { leases: leaseCount, ttlMillis: 30_000, report };
  const { coreShare, lateP50, lateP99 } = await measureLeases(servers, options);
  await servers.stopAll();
  report(`CPU to keep them alive: ${((coreShare ?? Number.NaN) * 100).toFixed(1)} % of a core`);
  const [median, p99] = [lateP50, lateP99].map(Math.round);
  report(`a key is deleted after its lease expires: ${median} ms (median), ${p99} ms (p99)`);
}

function index({ reporter }: Scene): void {
  reporter.step(`Memory for the index of ${counted(records)} records`);
  for (const { pattern, bytes } of measureIndex(records)) {
    reporter.say(`written ${pattern}: ${(bytes / 1e6).toFixed(1)} MB`);
  }
}

async function join(scene: Scene): Promise<void> {
  const { reporter } = scene;
  reporter.step(`A server joins one that has ${counted(records)} records`);
  const { megabytesPerSecond, gapMillis } = await measureJoin(scene, records);
  reporter.say(`it receives them at ${Math.round(megabytesPerSecond)} MB/s`);
  reporter.say(`longest pause of appends meanwhile: ${Math.round(gapMillis)} ms`);
}

async function stream(scene: Scene): Promise<void> {
  const count = Math.ceil(records / 10);
  scene.reporter.step(`Reading ${counted(count)} records`);
  const { read, follow } = await measureReading(scene, count);
  scene.reporter.say(`follow: ${Math.round(follow)} MB/s, read: ${Math.round(read)} MB/s`);
}
