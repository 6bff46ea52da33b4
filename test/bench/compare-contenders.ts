/**
 * The systems of the comparison. They include NATS and the clients from npm, which the other
 * benchmarks do without.
 */

import { type Contender, withNpmClient } from './peers/cluster.ts';
import { etcd } from './peers/etcd-cluster.ts';
import { nats } from './peers/nats-cluster.ts';
import { zookeeper } from './peers/zookeeper-cluster.ts';
import { baselineBuild } from './quorate-client.ts';
import { baseline, quorate, quorateAs } from './quorate-cluster.ts';

/** The peers whose clients Quorate serves too. */
const served = [
  etcd,
  withNpmClient(etcd, 'etcd3', ['put', 'get']),
  zookeeper,
  withNpmClient(zookeeper, 'node-zookeeper-client', ['put']),
];

const builds = baselineBuild === null ? [quorate] : [quorate, baseline];

/** Each build of Quorate with each client, and each peer with both of its clients. */
export const comparedContenders: readonly Contender[] = [
  ...builds.flatMap((build) => [build, ...served.map((peer) => quorateAs(peer, build))]),
  ...served,
  nats,
  withNpmClient(nats, '@nats-io/kv', ['put', 'append']),
];
