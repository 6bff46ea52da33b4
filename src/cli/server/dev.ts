/**
 * Options of `quorate dev`, which runs a cluster on this machine for trying things out.
 */

import type { Command } from 'commander';
import { examples, readCount, readName } from '../base/arguments.js';
import type { GlobalOptions } from '../base/context.js';
import type { Ending } from '../base/error-text.js';
import type { LocalClusterOptions } from './local-cluster.js';

/** Adds the commands. */
export function addDev(program: Command, ending: Ending): void {
  const dev = program
    .command('dev')
    .description('start a cluster on this machine, to try things out')
    .option('--servers <n>', 'number of servers', readCount, 3)
    .option(
      '--port <port>',
      'port of the first server; the others use the next ones (default: 5555, or free ones)',
      readCount,
    )
    .option(
      '--data <dir>',
      'keep the data in this directory (default: delete it at the end)',
      readName,
    )
    .addHelpText('after', examples('dev', 'dev --servers 5 --data data', 'dev kill-leader'))
    .action(async (options: LocalClusterOptions, command: Command) => {
      const { secretFile } = command.optsWithGlobals<GlobalOptions>();
      // The servers inherit it.
      if (secretFile !== undefined) process.env['QUORATE_SECRET_FILE'] = secretFile;
      const { runLocalCluster } = await import('./local-cluster.js');
      ending.code = await runLocalCluster(options);
    });
  dev
    .command('kill-leader')
    .description('kill the leader with SIGKILL, if it runs on this machine')
    .action(async (_options: unknown, command: Command) => {
      const { killLeader } = await import('./kill-leader.js');
      await killLeader(command.optsWithGlobals<GlobalOptions>());
    });
}
