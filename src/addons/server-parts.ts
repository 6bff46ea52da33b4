/**
 * The add-ons that run in a server. Each function creates the part for one server.
 * server/server-part.ts has their interface.
 */

import type { ServerPart } from '../service/server/server-part.ts';
import { consoleServer } from './console/server-part.ts';
import { etcdServer } from './etcd/server-part.ts';
import { zooKeeperServer } from './zookeeper/server-part.ts';

export const serverParts: readonly (() => ServerPart)[] = [
  consoleServer,
  etcdServer,
  zooKeeperServer,
];
