/**
 * What the command line has for ZooKeeper.
 */

import type { CommandsPart } from '../../service/cli/commands-part.ts';
import { zk } from './cli/znode-commands.ts';

/** The commands for ZooKeeper, by their heading in the help. */
export const zooKeeperCommands: CommandsPart = {
  commands: { Keys: { zk } },
  // They delete temporary files.
  withLastStep: ['zk import', 'zk export'],
};
