/**
 * The add-ons that have commands. cli/commands-part.ts has their interface.
 */

import type { CommandsPart } from '../service/cli/commands-part.ts';
import { consoleCommands } from './console/commands-part.ts';
import { entityCommands } from './entities/commands-part.ts';
import { etcdCommands } from './etcd/commands-part.ts';
import { zooKeeperCommands } from './zookeeper/commands-part.ts';

export const commandsParts: readonly CommandsPart[] = [
  consoleCommands,
  entityCommands,
  etcdCommands,
  zooKeeperCommands,
];
