/**
 * One long stream: how to fill and read it, and how fast a joining server receives it while appends
 * go on. All of it is in the page cache, so this measures the program and not the disk.
 */

import type { Client } from '../../src/service/client/client.ts';
import type { Scene } from '../demo/scene.ts';
import { LoadProcess } from './load-process.ts';
import { recordBytes } from './points.ts';
import { connectBuilt, secret } from './quorate-client.ts';

/** Records of one batch: 256 KB. */
const batchRecords = 1000;

/** Batches on their way at once. */
const batchesAtOnce = 4;

/** Records of one answer. */
const pageRecords = 10_000;

/** Between two appends while the other server joins. */
const everyMillis = 2;

/** Joining, and reading all that there is, milliseconds. */
const joinMillisMax = 200_000;

/** What a join has shown. */
interface Join {
  /** Of payload, from the moment it became a member until it had caught up. */
  readonly megabytesPerSecond: number;
  /** The longest time without an answer to an append. */
  readonly gapMillis: number;
}

/** Fills one server with so many records, and lets a second one join. */
export async function measureJoin(scene: Scene, records: number): Promise<Join> {
  const servers = scene.servers([], secret);
  const { address } = await servers.add('server1');
  await fill(await servers.client(), records);
  const load = new LoadProcess();
  const order = { type: 'pace', system: 'quorate', targets: [address], everyMillis } as const;
  await load.report({ ...order, operation: 'append', recordBytes }, 'paced');
  const second = await servers.add('server2');
  const began = await second.says('joined the cluster');
  const ended = await second.says('caught up with the cluster', { millis: joinMillisMax });
  const { failed, gapMicros } = await load.report({ type: 'stop' }, 'stopped');
  load.end();
  await servers.stopAll();
  if (failed > 0) throw new Error(`${failed} appends failed while a server joined`);
  const millis = Date.parse(ended.time) - Date.parse(began.time);
  const megabytesPerSecond = (records * recordBytes) / 1000 / millis;
  return { megabytesPerSecond, gapMillis: gapMicros / 1000 };
}

/** How fast `read` and `follow` return so many records, MB/s. */
export async function measureReading(scene: Scene, records: number) {
  const servers = scene.servers([], secret);
  for (const name of ['server1', 'server2', 'server3']) await servers.add(name);
  await servers.untilVoters(3);
  const targets = servers.all.map(({ address }) => address);
  const client = await connectBuilt({ targets, timeoutMillis: 60_000 });
  await fill(client, records);
  const rateOf = async (read: typeof readAll): Promise<number> => {
    // The first pass has its code compiled.
    await read(client, records);
    const begunAt = performance.now();
    await read(client, records);
    return (records * recordBytes) / 1000 / (performance.now() - begunAt);
  };
  const rates = { read: await rateOf(readAll), follow: await rateOf(followAll) };
  await client.close();
  await servers.stopAll();
  return rates;
}

/** Appends so many records in batches. */
async function fill(client: Client, records: number): Promise<void> {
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
async function readAll(client: Client, records: number): Promise<void> {
  for (let from = 1; from <= records;) {
    const { records: page } = await client.read({ from, limit: pageRecords });
    from += page.length;
  }
}

/** Follows the stream up to this record. */
async function followAll(client: Client, records: number): Promise<void> {
  for await (const { seq } of client.follow({ from: 1 })) if (seq === records) return;
}
