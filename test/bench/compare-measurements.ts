/**
 * What the comparison can measure, and on which cluster. A write is what a system has to keep one
 * more value: the library appends a record to a stream, all other clients put it under a key. A
 * batch is kept whole or not at all: there the others have a transaction of as many puts. The
 * clients of a load are spread evenly over the servers, unless they choose.
 */

import * as works from './compare-works.ts';
import { runEtcdBenchmark } from './etcd-benchmark.ts';
import type { LoadedCluster } from './loaded-cluster.ts';
import { type Figures, figuresOf, type Point, spread } from './points.ts';
import { turns } from './turns.ts';

/** A cluster. The measurements on it follow each other, in the order of this file. */
export interface Stage {
  readonly servers: number;
  /** The servers run in network namespaces, this far from each other. @default on loopback */
  readonly roundTripMillis?: number;
  readonly prepare?: (loaded: LoadedCluster) => Promise<unknown>;
  /** It takes minutes to prepare, so one cluster serves all rounds, one after the other. */
  readonly isSlow?: boolean;
  /** The clusters of all systems run at once, and take turns. @default each runs alone */
  readonly isShared?: boolean;
}

/** One thing to measure, with any system that can do it. */
export interface Measurement {
  readonly name: string;
  readonly stage: Stage;
  /** @param seconds how long a load lasts */
  readonly take: (loaded: LoadedCluster, seconds: number) => Promise<Figures>;
}

/** Each load runs this long before it is measured, milliseconds. */
const warmMillis = 1500;

/** The turn of one system. The speed of a shared host changes within seconds. */
const sliceSeconds = 0.4;

const prepare = (loaded: LoadedCluster): Promise<void> => loaded.warmUp();
const shared = (servers: number): Stage => ({ servers, prepare, isShared: true });
const [three, five] = [shared(3), shared(5)];

function load(point: Point, stage = three): Measurement {
  // With large values, a system would write its backlog to the disk in the turns of the others.
  const isSliced = stage.isShared && point.valueBytes === undefined;
  const take: Measurement['take'] = async (loaded, seconds) => {
    const slices = isSliced ? Math.ceil(seconds / sliceSeconds) : 1;
    return figuresOf(await loaded.measure(point, seconds, warmMillis, { slices }), point);
  };
  return { name: point.name, stage, take };
}

function writes(name: string, outstanding: number, more?: Partial<Point>, stage?: Stage) {
  return load(spread(name, 'append', outstanding, more), stage);
}

function distant(roundTripMillis: number) {
  const [stage, apart] = [{ servers: 3, prepare, roundTripMillis }, `${roundTripMillis} ms apart`];
  return {
    write: writes(`${apart}: one write at a time`, 1, {}, stage),
    read: load(spread(`${apart}: one read at a time`, 'get', 1), stage),
    writes: writes(`${apart}: 256 writes outstanding`, 256, {}, stage),
  };
}

/** Work that needs a new cluster of three. */
function alone(name: string, take: Measurement['take'], more: Partial<Stage> = {}): Measurement {
  return { name, stage: { servers: 3, ...more }, take };
}

function benchmark(name: string, command: 'put' | 'range'): Measurement {
  const take: Measurement['take'] = (loaded) => turns.run(() => runEtcdBenchmark(loaded, command));
  return { name, stage: three, take };
}

/** Each client is given all addresses, the leader's first. */
const choosing = { clients: 100, isSpread: false };

const [near, far] = [distant(1), distant(30)];

/** All of them. Those that leave a cluster busy come last on their stage. */
export const measurements = {
  writes64: writes('64 writes outstanding', 64),
  writes256: writes('256 writes outstanding', 256),
  paced: writes('1,000 writes begin each second', 3, { beginsPerSecond: 1000 }),
  write: writes('one write at a time', 1),
  reads64: load(spread('64 reads outstanding', 'get', 64)),
  read: load(spread('one read at a time', 'get', 1)),
  batches: load(spread('records in batches of 64', 'batch', 16, { batchRecords: 64 })),
  writers100: writes('100 clients write', 100, { clients: 100 }),
  choosing100: writes('100 clients write and choose their server', 100, choosing),
  readers100: load(spread('100 clients read', 'get', 100, { clients: 100 })),
  event: load(spread('an event to 1,000 watchers', 'notify', 1)),
  range: load(spread('a range of 10,000 keys', 'list', 1)),
  writers1000: writes('1,000 clients write', 1000, { clients: 1000 }),
  benchmarkPut: benchmark("etcd's `benchmark put`", 'put'),
  benchmarkRange: benchmark("etcd's `benchmark range`", 'range'),
  values100KB: load(spread('puts of 100 KB', 'put', 16, { valueBytes: 100_000 })),
  values1MB: load(spread('puts of 1 MB', 'put', 6, { valueBytes: 1_000_000 })),
  sync: load(spread('`sync` and a read, one at a time', 'get', 1)),
  servers5: writes('5 servers: 256 writes outstanding', 256, {}, five),
  servers5Write: writes('5 servers: one write at a time', 1, {}, five),
  servers5Writers: writes('5 servers: 100 clients write', 100, { clients: 100 }, five),
  servers7: writes('7 servers: 256 writes outstanding', 256, {}, shared(7)),
  nearWrite: near.write,
  nearRead: near.read,
  nearWrites: near.writes,
  farWrite: far.write,
  farRead: far.read,
  farWrites: far.writes,
  leave: { name: '1,000 clients leave', stage: works.crowded, take: works.leave },
  restart: { name: 'all servers restart', stage: works.crowded, take: works.restart },
  idle: alone('an idle server', works.idle),
  failover: alone('the leader fails', works.failover),
  kubernetes: alone('a load like that of Kubernetes', works.kubernetes, works.withObjects),
  stream: alone('a million records', works.stream),
} as const satisfies Record<string, Measurement>;

/** The name of a measurement in the code. */
export type MeasurementId = keyof typeof measurements;
