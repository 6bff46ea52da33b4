/**
 * The benchmarks of `make bench-store` that write gigabytes, in values of 1 KB. They need only
 * Quorate.
 */

import { randomInt } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { statusAt } from '../support/process/servers.ts';
import { directoryKey } from './load-client.ts';
import { Peak } from './process-cost.ts';
import { secret } from './quorate-client.ts';
import {
  type Benchmark,
  connectTo,
  type Figure,
  longestWait,
  peakMemory,
  putRate,
  type Run,
  restart,
  writeAll,
} from './store-load.ts';

const valueBytes = 1000;
const gibibyte = 2 ** 30;

/** The disk is checked before, so the default quota must not end a run. */
const flags = ['--state-bytes-max', '0'];

async function size({ scene, contender, scale }: Run): Promise<readonly Figure[]> {
  const servers = scene.servers(flags, secret);
  const server = await servers.add('server1');
  using peak = peakMemory([server]);
  const data = { keys: Math.ceil(10_000_000 * scale), valueBytes };
  const client = await connectTo(contender, server);
  const filling = await secondsOf(writeAll(client, data));
  scene.reporter.say('filled');
  const rate = await putRate(client, data, Math.max(1000, 60_000 * scale));
  await server.kill();
  await client.close();
  const start = () => servers.start(server);
  const restarted = await restart(contender, { address: server.address, start });
  const reader = await servers.client();
  const listBegunAt = performance.now();
  let listed = 0;
  for await (const { key } of reader.rangeAll({ prefix: '/directory/' })) {
    if (Buffer.from(key).toString() !== directoryKey(listed++)) throw new Error('a key is missing');
  }
  if (listed !== data.keys) throw new Error(`${listed} of ${data.keys} keys are there`);
  const figures = [
    { what: 'peak of anonymous memory', value: peak.take(), unit: 'MiB', most: 512 },
    restarted,
    { what: 'writing all keys', value: filling, unit: 's' },
    { what: 'listing them', value: (performance.now() - listBegunAt) / 1000, unit: 's' },
    { what: 'puts of random keys', value: rate, unit: '/s' },
    { what: 'disk', value: diskBytesOf(server.data) / gibibyte, unit: 'GiB' },
  ];
  await servers.stopAll();
  return figures;
}

async function joining({ scene, contender, scale }: Run): Promise<readonly Figure[]> {
  const servers = scene.servers(flags, secret);
  for (const name of ['server1', 'server2', 'server3']) await servers.add(name);
  await servers.untilVoters(3);
  const data = { keys: Math.ceil(4_000_000 * scale), valueBytes };
  const filler = await connectTo(contender, await servers.leader());
  await writeAll(filler, data);
  await filler.close();
  scene.reporter.say('filled');
  const leader = await servers.leader();
  const { term } = await statusAt(leader.address, secret);
  const client = await connectTo(contender, leader);
  const fourth = await servers.place('server4');
  using peak = peakMemory(servers.all);
  const caughtUp = async (): Promise<void> => {
    await servers.start(fourth);
    for (let isLevel = false; !isLevel; await sleep(250)) {
      if (!fourth.isRunning) throw new Error('the fourth server has ended');
      const { commitIndex } = await statusAt(leader.address, secret);
      // It closes its connections when it installs the snapshot.
      const status = await statusAt(fourth.address, secret).catch(() => null);
      isLevel = status !== null && status.appliedIndex >= commitIndex;
    }
  };
  const joined = secondsOf(caughtUp());
  const value = new Uint8Array(valueBytes);
  const put = () => client.directory.put(randomInt(data.keys), value);
  const wait = await longestWait(() => Promise.all(Array.from({ length: 5 }, put)), joined);
  const elections = (await statusAt(leader.address, secret)).term - term;
  const figures = [
    { what: 'elections while it joins', value: elections, unit: 'terms', most: 0 },
    { what: 'until it has all data', value: await joined, unit: 's' },
    { what: 'longest wait of 1,000 puts a second', value: wait, unit: 'ms' },
    { what: 'peak of anonymous memory', value: peak.take(), unit: 'MiB', most: 512 },
  ];
  await client.close();
  await servers.stopAll();
  return figures;
}

async function disk({ scene, contender, scale }: Run): Promise<readonly Figure[]> {
  const servers = scene.servers(flags, secret);
  const server = await servers.add('server1');
  using peak = new Peak(() => diskBytesOf(server.data) / gibibyte, 500);
  const [client, operator] = [await connectTo(contender, server), await servers.client()];
  const rounds = Math.ceil(100 * scale);
  for (let round = 0; round < rounds; round++) {
    await writeAll(client, { keys: 100_000, valueBytes }, 'scattered');
    await operator.append(`round ${round}`);
    await operator.compact((await operator.put('round', `${round}`)).revision);
  }
  const { records } = await operator.read({ from: 1 });
  if (records.length !== rounds)
    throw new Error(`${records.length} of ${rounds} records are there`);
  const atEnd = diskBytesOf(server.data) / gibibyte;
  const figures = [
    { what: 'disk after the last write', value: atEnd, unit: 'GiB', most: 1 },
    { what: 'its peak', value: peak.take(), unit: 'GiB' },
  ];
  await client.close();
  await servers.stopAll();
  return figures;
}

async function secondsOf(work: Promise<unknown>): Promise<number> {
  const begunAt = performance.now();
  await work;
  return (performance.now() - begunAt) / 1000;
}

/** The space that the files in a directory take, without their holes. */
function diskBytesOf(directory: string): number {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0)
    .reduce((bytes, blocks) => bytes + blocks * 512, 0);
}

/** By their names in ONLY. */
export const large: Readonly<Record<string, Benchmark>> = {
  size: { title: '10 GB on one server', diskBytes: 25e9, work: null, measure: size },
  join: {
    title: 'Three servers with 4 GB each: a fourth joins under load',
    diskBytes: 40e9,
    work: null,
    measure: joining,
  },
  disk: {
    title: '10 GB of overwrites of 100 MB of keys, with compactions and a few records',
    diskBytes: 12e9,
    work: null,
    measure: disk,
  },
};
