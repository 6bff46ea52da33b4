/**
 * One long stream on one server: filled, read from its beginning to its end in three ways, and sent
 * to a server that joins while appends go on. All of it is in the page cache: what is measured is
 * the program, not the disk.
 */

import type { Client } from '../../src/client/client.js';
import type { RecordsRead } from '../../src/replica/api.js';
import type { RecordReader } from '../../src/replica/reads/record-reader.js';
import type { Scene } from '../demo/scene.js';
import { counted } from '../demo/teller.js';
import type { ServerProcess, Servers } from '../process/servers.js';
import { LoadProcess } from './load-process.js';
import { recordBytes } from './points.js';
import { residentMiB } from './process-cost.js';
import { openStopped } from './stopped-log.js';

/** Records of one batch: 256 KB. */
export const batchRecords = 1000;

/** Batches on their way at once. */
const batchesAtOnce = 4;

/** Records of one answer. */
const pageRecords = 10_000;

/** Between two appends while the other server joins. */
const everyMillis = 2;

/** Joining, and reading all that there is, milliseconds. */
const joinMillisMax = 200_000;

/** What was found. Rates are MB of payload a second. */
export interface RecordsFound {
  readonly filled: number;
  /** Memory of the server, new and with all records, MiB. */
  readonly memory: readonly [number, number];
  readonly read: number;
  readonly followed: number;
  readonly readWithin: number;
  /** From the moment it was taken in until it had applied all that there was then. */
  readonly joined: number;
  /** Appends during that, and the longest time without an answer to one, milliseconds. */
  readonly appends: number;
  readonly gapMillis: number;
}

/** Measures a stream of `records` records. */
export async function measureRecords(scene: Scene, records: number): Promise<RecordsFound> {
  const { reporter } = scene;
  const servers = scene.servers();
  const server = await servers.add('server1');
  const client = await servers.client();
  const memoryNew = memoryOf(server);
  const rate = async (what: string, work: () => Promise<unknown>): Promise<number> => {
    const begunAt = performance.now();
    await work();
    const found = rateOf(records, performance.now() - begunAt);
    reporter.say(`${what}: ${Math.round(found)} MB/s`);
    return found;
  };
  const filled = await rate(`${counted(records)} records appended`, () => fill(client, records));
  const memory = [memoryNew, memoryOf(server)] as const;
  const read = await rate('read, answer by answer', () => readAll(client, records));
  const followed = await rate('followed', () => followAll(client, records));
  const joining = await join(servers, server, records);
  reporter.say(`joined: ${Math.round(joining.joined)} MB/s, ${joining.appends} appends meanwhile`);
  for (const one of servers.running) await one.stop();
  const { reader, close } = await openStopped(server.data);
  const readWithin = await rate('read within the server', () => readWith(reader, records));
  await close();
  await servers.stopAll();
  return { filled, memory, read, followed, readWithin, ...joining };
}

/** Appends so many records in batches. */
export async function fill(client: Client, records: number): Promise<void> {
  const batch = Array.from({ length: batchRecords }, () =>
    crypto.getRandomValues(new Uint8Array(recordBytes)),
  );
  let left = records;
  const lane = async (): Promise<void> => {
    while (left > 0) {
      const size = Math.min(left, batchRecords);
      left -= size;
      await client.appendBatch(size === batchRecords ? batch : batch.slice(0, size));
    }
  };
  await Promise.all(Array.from({ length: batchesAtOnce }, lane));
}

/** Reads so many records, answer by answer. */
export async function readAll(client: Client, records: number): Promise<void> {
  for (let from = 1; from <= records; ) {
    const { records: page } = await client.read({ from, limit: pageRecords });
    from += page.length;
  }
}

/** Follows the stream up to this record. */
export async function followAll(client: Client, records: number): Promise<void> {
  for await (const { seq } of client.follow({ from: 1 })) if (seq === records) return;
}

async function readWith(reader: RecordReader, records: number): Promise<void> {
  for (let seq = 1; seq <= records; ) {
    const range = { from: { seq }, backwards: false, limit: pageRecords, bytesMax: 0 };
    const { records: page } = await new Promise<RecordsRead>((resolve, reject) => {
      reader.read('log', range, (outcome) => {
        if (outcome.ok) resolve(outcome.value);
        else reject(new Error(outcome.error.message));
      });
    });
    seq += page.length;
  }
}

async function join(
  servers: Servers,
  { address }: ServerProcess,
  records: number,
): Promise<Pick<RecordsFound, 'joined' | 'appends' | 'gapMillis'>> {
  const load = new LoadProcess();
  const order = { type: 'pace', system: 'quorate', targets: [address], everyMillis } as const;
  await load.report({ ...order, recordBytes }, 'paced');
  const clusterJoin = await servers.add('server2');
  const began = await clusterJoin.says('joined the cluster');
  const ended = await clusterJoin.says('caught up with the cluster', { millis: joinMillisMax });
  const { appends, failed, gapMicros } = await load.report({ type: 'stop' }, 'stopped');
  load.end();
  if (failed > 0) throw new Error(`${failed} appends failed while a server joined`);
  const joined = rateOf(records, Date.parse(ended.time) - Date.parse(began.time));
  return { joined, appends, gapMillis: gapMicros / 1000 };
}

function memoryOf({ pid }: ServerProcess): number {
  return residentMiB([pid ?? 0])?.[0] ?? Number.NaN;
}

/** MB of payload a second. */
function rateOf(records: number, millis: number): number {
  return (records * recordBytes) / 1000 / millis;
}
