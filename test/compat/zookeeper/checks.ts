/**
 * The checks of `make compat` for ZooKeeper's protocol.
 */

import { patroni } from '../patroni.js';
import type { Check } from '../stage.js';
import { npmZooKeeper } from './c-client.js';
import { clickhouse } from './clickhouse.js';
import { curator } from './curator.js';
import { kazoo } from './kazoo.js';
import { npmClient } from './npm-client.js';
import { solr } from './solr.js';
import { zkCli } from './zkcli.js';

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
