/**
 * The rows of the comparison: what is compared with what, and the goals. The setting ONLY names
 * rows. A row is measured with just the systems and loads that its comparisons read.
 */

import { type MeasurementId, measurements } from './compare-measurements.ts';
import type { System } from './load-client.ts';
import type { Figure } from './points.ts';

/** One figure of one round; NaN: it was not measured. */
export type Look = (id: MeasurementId, system: System, figure: Figure) => number;

/** A figure of Quorate, usually beside that of a peer. */
export interface Comparison {
  readonly name: string;
  readonly better: 'more' | 'less';
  readonly own: (look: Look) => number;
  /** What it is divided by. @default nothing */
  readonly other?: { readonly name: string; readonly figure: (look: Look) => number };
  /** The least ratio, or the most if less is better. Without `other`, of the figure itself. */
  readonly goal?: number;
}

/** The ways to use Quorate: its client, and the peers that it is compared with. */
const ways = {
  library: { system: 'quorate', peers: ['etcd', 'zookeeper'], other: 'the better peer' },
  'library/etcd': { system: 'quorate', peers: ['etcd'], other: 'etcd' },
  'library/ZooKeeper': { system: 'quorate', peers: ['zookeeper'], other: 'ZooKeeper' },
  "etcd's API": { system: 'quorate-etcd', peers: ['etcd'], other: 'etcd' },
  "ZooKeeper's API": { system: 'quorate-zookeeper', peers: ['zookeeper'], other: 'ZooKeeper' },
} as const;

/** How a figure is named in a comparison. For all but rates, less is better. */
const figureNames: Partial<Record<Figure, string>> = {
  rate: 'per second',
  p50: 'median, ms',
  p99: 'p99, ms',
  p999: 'p99.9, ms',
  cpuPercent: 'CPU, % of a core',
  memoryMiB: 'memory, MiB',
  killedMillis: 'killed, to the next write, ms',
  stoppedMillis: 'stopped, longest pause, ms',
};

function beside(id: MeasurementId, way: keyof typeof ways, figure: Figure, goal?: number) {
  const { system, peers, other } = ways[way];
  const [better, best] = figure === 'rate' ? ['more', Math.max] : ['less', Math.min];
  const ofPeers = (look: Look): number => best(...peers.map((peer) => look(id, peer, figure)));
  return {
    name: `${measurements[id].name}, ${way.split('/')[0]}: ${figureNames[figure]}`,
    better,
    own: (look) => look(id, system, figure),
    other: { name: other, figure: ofPeers },
    ...(goal !== undefined && { goal }),
  } as Comparison;
}

function shareOfThree(id: 'servers5' | 'servers7'): Comparison {
  const share = (system: System) => (look: Look) =>
    look(id, system, 'rate') / look('writes256', system, 'rate');
  const name = `${measurements[id].stage.servers} servers, library: share of the rate of 3`;
  const other = { name: 'etcd', figure: share('etcd') };
  return { name, better: 'more', own: share('quorate'), other, goal: 1 };
}

function ofQuorate(id: MeasurementId, figure: Figure): (look: Look) => number {
  return (look) => look(id, 'quorate', figure);
}

function atMost(name: string, id: MeasurementId, figure: Figure, goal: number): Comparison {
  return { name, better: 'less', own: ofQuorate(id, figure), goal };
}

/** The rows of a run without ONLY. */
export const usualRows = {
  pipelined: [
    beside('writes64', 'library', 'rate'),
    beside('writes256', 'library', 'rate'),
    beside('batches', 'library', 'rate'),
    beside('reads64', 'library/etcd', 'rate'),
    beside('writes64', "ZooKeeper's API", 'rate'),
  ],
  single: [
    beside('write', 'library/ZooKeeper', 'p50', 1),
    beside('write', "ZooKeeper's API", 'p50'),
    beside('paced', 'library', 'p99'),
  ],
  sync: [beside('sync', "ZooKeeper's API", 'rate', 1)],
  clients: [
    beside('writers100', 'library', 'rate', 2),
    beside('choosing100', 'library', 'rate'),
    beside('writers1000', 'library', 'rate', 2),
    beside('writers1000', "ZooKeeper's API", 'rate'),
  ],
  grpc: (['write', 'writes64', 'writers100', 'read', 'reads64', 'readers100'] as const).map((id) =>
    beside(id, "etcd's API", 'rate', 1),
  ),
  benchmark: [
    beside('benchmarkPut', "etcd's API", 'rate'),
    beside('benchmarkRange', "etcd's API", 'rate'),
  ],
  watchers: [beside('event', "etcd's API", 'rate', 1.2)],
  range: [beside('range', "etcd's API", 'rate', 1.2)],
  values: [
    beside('values100KB', 'library/etcd', 'rate', 1),
    beside('values1MB', 'library/etcd', 'rate', 1),
  ],
  sizes: [shareOfThree('servers5'), shareOfThree('servers7')],
  five: [beside('servers5Write', 'library', 'p50'), beside('servers5Writers', 'library', 'rate')],
  distance: [
    beside('nearWrite', 'library/etcd', 'p50'),
    beside('nearRead', 'library/etcd', 'p50'),
    beside('nearWrites', 'library/etcd', 'rate'),
    beside('farWrite', 'library/etcd', 'p50'),
    beside('farRead', 'library/etcd', 'p50'),
    beside('farWrites', 'library/etcd', 'rate'),
  ],
  kubernetes: [
    beside('kubernetes', "etcd's API", 'p50'),
    beside('kubernetes', "etcd's API", 'p99', 0.5),
    beside('kubernetes', "etcd's API", 'p999'),
    beside('kubernetes', "etcd's API", 'cpuPercent', 1),
    beside('kubernetes', "etcd's API", 'memoryMiB'),
  ],
  leave: [
    {
      ...atMost('1,000 clients leave: p99 of another one, ms', 'leave', 'p99', 3),
      other: { name: 'before', figure: ofQuorate('leave', 'p99Before') },
    },
  ],
  restart: [atMost('all servers restart: 1,000 clients write again, s', 'restart', 'seconds', 5)],
  idle: [
    atMost('an idle server: CPU, % of a core', 'idle', 'cpuPercent', 1.2),
    beside('idle', 'library/etcd', 'cpuPercent'),
    beside('idle', 'library/etcd', 'memoryMiB'),
    beside('idle', "ZooKeeper's API", 'memoryMiB'),
  ],
  failover: [
    beside('failover', 'library', 'killedMillis'),
    beside('failover', 'library', 'stoppedMillis'),
  ],
} satisfies Record<string, readonly Comparison[]>;

/** All rows. */
export const rows = {
  ...usualRows,
  stream: [
    {
      name: 'a million records: `read`, MB/s',
      better: 'more',
      own: ofQuorate('stream', 'readMBs'),
      other: { name: '`follow`', figure: ofQuorate('stream', 'followMBs') },
      goal: 0.9,
    },
  ],
} satisfies Record<string, readonly Comparison[]>;
