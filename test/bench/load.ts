/**
 * The load of the bench, a process of its own, so that its CPU is distinguished from the servers'
 * and from the bench's. It does what it is told over the channel to its parent; without a parent it
 * ends. One process speaks to one system, and loads the code of that system's client alone.
 */

import { randomFillSync } from 'node:crypto';
import { Histogram } from './histogram.ts';
import {
  type Build,
  type Connect,
  type DirectoryCalls,
  keys,
  type LoadClient,
  type PeerClient,
  type System,
} from './load-client.ts';
import type { LoadCommand, LoadNews, LoadOrder } from './load-messages.ts';
import { ClosedLoop, type Operate } from './loops.ts';
import { Pace } from './pace.ts';

const connects: Record<Build | PeerClient | 'skeleton', () => Promise<Connect>> = {
  quorate: async () => (await import('./quorate-client.ts')).connectQuorate,
  baseline: async () => (await import('./quorate-client.ts')).connectBaseline,
  etcd: async () => (await import('./peers/etcd-client.ts')).connectEtcd,
  'etcd-npm': async () => (await import('./peers/etcd-npm.ts')).connectEtcd3,
  zookeeper: async () => (await import('./peers/zookeeper-client.ts')).connectZooKeeper,
  'zookeeper-npm': async () => (await import('./peers/zookeeper-npm.ts')).connectNodeZooKeeper,
  nats: async () => (await import('./peers/nats-client.ts')).connectNats,
  'nats-npm': async () => (await import('./peers/nats-npm.ts')).connectNatsJs,
  skeleton: async () => (await import('./skeleton/client.ts')).connectSkeleton,
};

function connectOf(system: System): Promise<Connect> {
  return connects[system.replace(/^(quorate|baseline)-/, '') as keyof typeof connects]();
}

/** Of ten operations of a mixed load one writes. */
const mixedEvery = 10;

/** Keys that `list` reads, and watchers that `notify` waits for. */
const listedKeys = 10_000;
const watchers = 1000;

/** Clients that connect at the same moment. With more, a slow server ends handshakes of TLS. */
const connectingMax = 20;

/** Watchers that have not got the last event yet, and who waits for them. */
const awaited = { watchers: 0, done: (): void => {} };

/** A system gets only the work that it takes, so its client has the calls for that. */
function directoryOf({ directory }: LoadClient): Required<DirectoryCalls> {
  return directory as Required<DirectoryCalls>;
}

/** The same holds for the calls of streams. */
function streamsOf(client: LoadClient): Required<Pick<LoadClient, 'append' | 'appendBatch'>> {
  return client as Required<LoadClient>;
}

function report(news: LoadNews): void {
  process.send?.(news);
}

/** Bytes that do not compress, one buffer for each operation on its way. */
function recordsOf(count: number, bytes: number): Uint8Array[] {
  return Array.from({ length: count }, () => randomFillSync(new Uint8Array(bytes)));
}

/** What one lane does, again and again. */
function laneOf(client: LoadClient, order: LoadOrder): Operate {
  const { operation, recordBytes, batchRecords } = order;
  const [value] = recordsOf(1, recordBytes) as [Uint8Array];
  let next = Math.floor(Math.random() * keys);
  const key = (): number => {
    next = (next + 1) % keys;
    return next;
  };
  const get = async (isLinearizable: boolean): Promise<void> => {
    const found = await client.get(key(), isLinearizable);
    if (found < recordBytes) throw new Error(`a value of ${found} bytes is not as it was put`);
  };
  switch (operation) {
    case 'append':
      return () => streamsOf(client).append(value);
    case 'batch': {
      const batch = recordsOf(batchRecords, recordBytes);
      return () => streamsOf(client).appendBatch(batch);
    }
    case 'put':
      return () => client.put(key(), value);
    case 'get':
    case 'stale-get':
      return () => get(operation === 'get');
    case 'list':
      return async () => {
        const found = await directoryOf(client).list();
        if (found < listedKeys * recordBytes) throw new Error(`a list of ${found} bytes is short`);
      };
    case 'notify':
      return () => {
        const notified = new Promise<void>((done) => Object.assign(awaited, { watchers, done }));
        return Promise.all([directoryOf(client).put(0, value), notified]);
      };
    case 'mixed': {
      let turn = Math.floor(Math.random() * mixedEvery);
      return () => {
        turn = (turn + 1) % mixedEvery;
        return turn === 0 ? client.put(key(), value) : get(true);
      };
    }
  }
}

async function connectAll(order: LoadOrder): Promise<readonly LoadClient[]> {
  const { system, targets, ca, clients, isSpread, groupRecordsMax } = order;
  const connect = await connectOf(system);
  const turned = (by: number): readonly string[] => [
    ...targets.slice(by % targets.length),
    ...targets.slice(0, by % targets.length),
  ];
  const options = { ca, isTied: isSpread, groupRecordsMax, closed: () => {} };
  const all: LoadClient[] = [];
  while (all.length < clients) {
    const length = Math.min(connectingMax, clients - all.length);
    const next = Array.from({ length }, (_, n) =>
      connect({ ...options, targets: isSpread ? turned(all.length + n) : targets }),
    );
    all.push(...(await Promise.all(next)));
  }
  return all;
}

/** Puts the keys that the load reads, and starts the watches that it waits for. */
async function prepare(clients: readonly LoadClient[], order: LoadOrder): Promise<void> {
  const { operation, recordBytes } = order;
  const [value] = recordsOf(1, recordBytes) as [Uint8Array];
  const each = (count: number, work: (client: LoadClient, n: number) => Promise<unknown>) =>
    Promise.all(
      Array.from({ length: count }, (_, n) => work(clients[n % clients.length] as LoadClient, n)),
    );
  if (operation === 'get' || operation === 'stale-get' || operation === 'mixed') {
    await each(keys, (client, key) => client.put(key, value));
    // What the other servers answer from has it too, once they answer a linearizable read.
    await each(clients.length, (client) => client.get(keys - 1, true));
  } else if (operation === 'list') {
    for (let first = 0; first < listedKeys; first += keys) {
      await each(keys, (client, key) => directoryOf(client).put(first + key, value));
    }
  } else if (operation === 'notify') {
    const changed = (): void => {
      awaited.watchers -= 1;
      if (awaited.watchers === 0) awaited.done();
    };
    // A server that is behind would report earlier puts.
    await each(clients.length, (client) => client.get(0, true));
    await each(watchers, (client) => directoryOf(client).watch(changed));
  } else {
    // The first write of a client may open its session.
    await each(clients.length, (client) => laneOf(client, order)());
  }
}

/** One lane for each outstanding operation. If there are more clients, a lane takes turns. */
function lanesOf(clients: readonly LoadClient[], order: LoadOrder): readonly Operate[] {
  const { outstanding } = order;
  return Array.from({ length: outstanding }, (_, lane) => {
    if (outstanding >= clients.length) {
      return laneOf(clients[lane % clients.length] as LoadClient, order);
    }
    const own = clients.filter((_, n) => n % outstanding === lane).map((one) => laneOf(one, order));
    let turn = 0;
    return () => (own[turn++ % own.length] as Operate)();
  });
}

async function openLoad(order: LoadOrder) {
  const clients = await connectAll(order);
  await prepare(clients, order);
  const lanes = lanesOf(clients, order);
  return { clients, lanes, histogram: new Histogram(), seconds: 0, cpuMicros: 0 };
}

/** The load of which a further slice will come. */
let paused: Awaited<ReturnType<typeof openLoad>> | null = null;

async function load(order: LoadOrder): Promise<void> {
  const open = paused ?? (await openLoad(order));
  const { clients, lanes, histogram } = open;
  paused = order.goesOn ? open : null;
  const loop = new ClosedLoop(lanes);
  await loop.run(order.warmMillis, null);
  report({ type: 'begins' });
  const cpuBefore = process.cpuUsage();
  const begunAt = performance.now();
  await loop.run(order.measuredMillis, histogram);
  open.seconds += (performance.now() - begunAt) / 1000;
  const { user, system } = process.cpuUsage(cpuBefore);
  open.cpuMicros += user + system;
  const { seconds, cpuMicros } = open;
  const latencies = { p50: histogram.at(0.5), p99: histogram.at(0.99) };
  const result = { operations: histogram.count, seconds, cpuMicros, ...latencies };
  report({ type: 'ends', result });
  await loop.end();
  if (!order.goesOn) await Promise.all(clients.map((client) => client.close()));
}

function failed(error: unknown): void {
  const reason = error instanceof Error ? error.message : String(error);
  report({ type: 'failed', reason });
}

let pace: Pace | null = null;

/** The last load. The next one begins when its clients are closed. */
let loading = Promise.resolve();

async function obey(command: LoadCommand): Promise<void> {
  if (command.type === 'load') {
    loading = loading.then(() => load(command));
    return loading;
  }
  if (command.type === 'rest') return loading.then(() => report({ type: 'rests' }));
  if (command.type === 'killed') return pace?.killed(command.atMicros);
  if (command.type === 'stop') return pace?.stop();
  const [record] = recordsOf(1, command.recordBytes) as [Uint8Array];
  const write = (client: LoadClient): Promise<unknown> =>
    command.operation === 'put' ? client.put(0, record) : streamsOf(client).append(record);
  pace = await Pace.start(command, { connect: await connectOf(command.system), write, report });
}

process.on('message', (command: LoadCommand) => {
  obey(command).catch(failed);
});
process.on('disconnect', () => process.exit());
