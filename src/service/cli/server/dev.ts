/**
 * `quorate dev`: runs a cluster on this machine for trying things out.
 */

import { kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { killLeader } from './kill-leader.ts';

export const dev = command({
  description: 'start a cluster on this machine, to try things out',
  parameters: {
    '--servers <n>': kind.count('number of servers', { default: 3 }),
    '--port <port>': kind.count(
      'port of the first server; the others use the next ones (default: 5555, or free ones)',
    ),
    '--data <dir>': kind.name('keep the data in this directory (default: delete it at the end)'),
  },
  examples: ['dev', 'dev --servers 5 --data data', 'dev kill-leader'],
  subcommands: { 'kill-leader': killLeader },
  async run(given, { options: { secretFile } }) {
    // The servers are child processes, and get the secret file through the environment.
    if (secretFile !== undefined) process.env['QUORATE_SECRET_FILE'] = secretFile;
    const { runLocalCluster } = await import('./local-cluster.ts');
    return runLocalCluster(given);
  },
});
