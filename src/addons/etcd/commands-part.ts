/**
 * What the command line has for etcd.
 */

import type { CommandsPart } from '../../service/cli/commands-part.ts';
import { etcd, etcdVersionText, withTwoDashes } from './cli/etcd.ts';
import { mirror } from './cli/mirror-command.ts';
import { etcdSnapshots } from './cli/snapshot-format.ts';

/** The commands for etcd, by their heading in the help. */
export const etcdCommands: CommandsPart = {
  commands: { Servers: { etcd }, 'Other commands': { mirror } },
  // `mirror` says that it no longer follows.
  withLastStep: ['mirror'],
  rewrite: (args) => (args[0] === 'etcd' ? withTwoDashes(args) : args),
  answer: (args) => (args.join(' ') === 'etcd --version' ? etcdVersionText() : null),
  snapshotFormat: etcdSnapshots,
};
