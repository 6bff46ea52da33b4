/**
 * The checks of `make compat` for ZooKeeper's protocol.
 */

import { patroni } from '../patroni.ts';
import type { Check } from '../stage.ts';
import { npmZooKeeper } from './c-client.ts';
import { clickhouse } from './clickhouse.ts';
import { curator } from './curator.ts';
import { kazoo } from './kazoo.ts';
import { npmClient } from './npm-client.ts';
import { solr } from './solr.ts';
import { zkCli } from './zkcli.ts';

/** By their names. */
export const zooKeeperChecks: Readonly<Record<string, Check>> = {
  zkcli: zkCli,
  'npm-zookeeper': npmZooKeeper,
  'node-zookeeper-client': npmClient,
  'patroni-zookeeper': patroni('zookeeper'),
  clickhouse,
  solr,
  kazoo,
  curator,
};
