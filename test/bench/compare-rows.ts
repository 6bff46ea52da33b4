/**
 * The rows of the comparison: what is measured, with which systems, and on which clusters. All
 * systems of a row do the same work. The setting ONLY names rows.
 */

import { setTimeout } from 'node:timers/promises';
import {
  type Effort,
  idleCpu,
  idleMemory,
  latencyOf,
  pauseAfter,
  rateOf,
  type Take,
} from './compare-works.ts';
import type { System } from './load-client.ts';
import type { LoadedCluster } from './loaded-cluster.ts';
import { spread } from './points.ts';

/** A cluster of three servers for each system. They all run at once, and serve several rows. */
export interface Stage {
  readonly title: string;
  /** The servers run in network namespaces, this far from each other. @default on loopback */
  readonly roundTripMillis?: number;
  readonly prepare: (loaded: LoadedCluster, effort: Effort) => Promise<unknown>;
}

/** One figure, for several systems. */
export interface Row {
  /** It ends with the unit. */
  readonly name: string;
  readonly better: 'more' | 'less';
  readonly stage: Stage;
  readonly systems: readonly System[];
  readonly take: Take;
}

/** V8 and the JVM need the longest to compile a server. A further API of Quorate needs less. In the
 * other cases only a client is cold. */
function warmUp(loaded: LoadedCluster, { seconds }: Effort): Promise<void> {
  const system = ownSystemOf(loaded.contender.system);
  if (system === 'quorate' || system === 'zookeeper') return loaded.warmUp(7 * seconds);
  return loaded.warmUp((/^quorate-\w+$/.test(system) ? 3 : 1) * seconds);
}

const warm: Stage = { title: 'Steady loads', prepare: warmUp };
const distant: Stage = { title: 'Distant servers', prepare: warmUp, roundTripMillis: 30 };
const fresh: Stage = {
  title: 'Idle servers, and the loss of the leader',
  // A new cluster compiles code and collects garbage for a while.
  prepare: (_, { seconds }) => setTimeout(15_000 * seconds),
};

const minimal = ['quorate', 'etcd', 'zookeeper', 'nats'] as const;
const bothClients = [...minimal, 'etcd-npm', 'zookeeper-npm', 'nats-npm'] as const;
const etcdApi = ['etcd', 'etcd-npm', 'quorate-etcd', 'quorate-etcd-npm'] as const;
const allApis = [...bothClients, ...etcdApi, 'quorate-zookeeper', 'quorate-zookeeper-npm'] as const;
const streams = ['quorate', 'nats', 'nats-npm'] as const;

/** ZooKeeper and NATS have no linearizable read. */
const readers = ['quorate', ...etcdApi] as const;

function rate(name: string, systems: readonly System[], take: Take, stage = warm): Row {
  return { name, better: 'more', stage, systems, take };
}

function cost(name: string, systems: readonly System[], take: Take, stage: Stage): Row {
  return { name, better: 'less', stage, systems, take };
}

/** All rows, in the order in which they run. Those that leave a cluster busy come last on it. */
export const rows = {
  put: rate('puts a second, one at a time', allApis, rateOf(spread('put', 1))),
  puts: rate('puts a second, 256 outstanding', allApis, rateOf(spread('put', 256))),
  clients: rate(
    'puts a second, 100 clients',
    allApis,
    rateOf(spread('put', 100, { clients: 100 })),
  ),
  // A put of so many clients can take longer than a slice.
  crowd: rate(
    'puts a second, 1,000 clients',
    bothClients,
    rateOf(spread('put', 1000, { clients: 1000 }), false),
  ),
  append: rate('appends a second, one at a time', streams, rateOf(spread('append', 1))),
  appends: rate('appends a second, 256 outstanding', streams, rateOf(spread('append', 256))),
  read: rate('reads a second, one at a time', readers, rateOf(spread('get', 1))),
  reads: rate('reads a second, 64 outstanding', readers, rateOf(spread('get', 64))),
  watchers: rate(
    'events a second, each to 1,000 watchers',
    ['quorate-etcd', 'etcd'],
    rateOf(spread('notify', 1)),
  ),
  range: rate(
    'ranges of 10,000 keys a second',
    ['quorate-etcd', 'etcd'],
    rateOf(spread('list', 1)),
  ),
  // With slices, a system would write its backlog to the disk in the turns of the others.
  values: rate(
    'puts of 100 KB a second, 16 outstanding',
    bothClients,
    rateOf(spread('put', 16, { valueBytes: 100_000 }), false),
  ),
  // A slice would have too few round trips.
  'far-put': cost('30 ms apart: one put, ms', minimal, latencyOf(spread('put', 1)), distant),
  'far-read': cost(
    '30 ms apart: one read, ms',
    ['quorate', 'etcd'],
    latencyOf(spread('get', 1)),
    distant,
  ),
  'far-puts': rate(
    '30 ms apart: puts a second, 256 outstanding',
    minimal,
    rateOf(spread('put', 256), false),
    distant,
  ),
  cpu: cost('CPU of an idle server, % of a core', minimal, idleCpu, fresh),
  memory: cost('memory of an idle server, MiB', minimal, idleMemory, fresh),
  stopped: cost('pause if the leader stops cleanly, ms', minimal, pauseAfter('SIGTERM'), fresh),
  killed: cost('pause if the leader is killed, ms', minimal, pauseAfter('SIGKILL'), fresh),
  silent: cost('pause if the leader falls silent, ms', minimal, pauseAfter('SIGSTOP'), fresh),
} as const satisfies Record<string, Row>;

/** The name of a row in the setting ONLY. */
export type RowId = keyof typeof rows;

/** Whether a row measures this system. The baseline takes part wherever Quorate does. */
export function isIn(row: Row, system: System): boolean {
  return row.systems.includes(ownSystemOf(system));
}

function ownSystemOf(system: System): System {
  return system.replace('baseline', 'quorate') as System;
}
