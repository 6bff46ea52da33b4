/**
 * The root of the command line: all commands, in the order of the help. Each is declared in the
 * file that has its code (see common/command.ts).
 */

import { Command } from 'commander';
import { programVersion } from '../server/program-version.js';
import { snapshot } from './backup/snapshot.js';
import { clusterCommands, consoleLink } from './cluster/cluster-commands.js';
import { policy } from './cluster/operator-commands.js';
import { secret } from './cluster/secret.js';
import { disconnect, top } from './cluster/top.js';
import { type Commands, command, type Declaration, declare } from './common/command.js';
import { completionCommands } from './common/completion.js';
import type { ShellSide } from './common/context.js';
import type { Ending } from './common/error-text.js';
import { globalParameters } from './common/global-options.js';
import { validatePaths } from './common/usage.js';
import { etcd } from './etcd/etcd.js';
import { mirror } from './etcd/mirror-command.js';
import { exportKeys } from './keys/export.js';
import { importKeys } from './keys/import.js';
import { keyCommands } from './keys/key-commands.js';
import { lease } from './locks/lease-commands.js';
import { elect, lock } from './locks/lock-commands.js';
import { dev } from './server/dev.js';
import { doctor } from './server/doctor.js';
import { start } from './server/start.js';
import { inspect, verify } from './server/verify.js';
import { append } from './streams/append.js';
import { group } from './streams/group-commands.js';
import { readCommands } from './streams/read.js';
import { stream } from './streams/stream-commands.js';
import { work } from './streams/work.js';
import { cert } from './users/cert.js';
import { userCommands } from './users/user-commands.js';
import { zk } from './zookeeper/znode-commands.js';

const otherHeading = 'Other commands';

/** The commands that are also available in the shell. */
const shared: Commands = {
  ...under('The cluster', { ...clusterCommands, policy, top, disconnect, console: consoleLink }),
  ...under('Keys', { ...keyCommands, export: exportKeys, import: importKeys, zk }),
  ...under('Streams and queues', { append, ...readCommands, stream, work, group }),
  ...under('Locks, elections and leases', { lock, elect, lease }),
  ...under('Security', { secret, ...userCommands, cert }),
  ...under('Backups and data directories', { snapshot, verify, inspect }),
};

/** Puts commands under one heading of the help. */
function under(heading: string, commands: Commands): Commands {
  const entries = Object.entries(commands).map(([name, one]) => [name, { ...one, heading }]);
  return Object.fromEntries(entries);
}

const shell = command({
  description: 'run commands interactively, with history and completion',
  examples: ['shell', 'shell -t localhost:5556'],
  async run(_given, { options }) {
    const { runShell } = await import('./shell/shell.js');
    await runShell(options, buildShellProgram);
  },
});

const root: Declaration = {
  description:
    'A replicated log and key-value store on Raft. Servers form a cluster by themselves.',
  parameters: globalParameters,
};

/** The parser for all commands. */
export function buildProgram(ending: Ending): Command {
  const subcommands = {
    ...under('Servers', { start, dev, etcd, doctor }),
    ...shared,
    ...under(otherHeading, { mirror, shell, ...completionCommands }),
  };
  return declare(bareProgram(), { ...root, notes, subcommands }, { ending });
}

/** The parser for a line of the shell. */
export function buildShellProgram(ending: Ending, shell?: ShellSide): Command {
  return declare(bareProgram(), { ...root, subcommands: shared }, { ending, shell });
}

function bareProgram(): Command {
  const program = new Command('quorate');
  return program
    .version(programVersion(), '-V, --version', 'print the version')
    .helpOption('-h, --help', 'show this help')
    .commandsGroup(`${otherHeading}:`)
    .helpCommand('help [command]', 'show the help of a command')
    .configureHelp({
      showGlobalOptions: true,
      // The help lists only the root's options as global, not those of a parent command:
      // `members plan` does not support the `--watch` of `members`.
      visibleGlobalOptions: (command) => (command === program ? [] : [...program.options]),
    })
    .hook('preAction', (_, command) => validatePaths(command))
    .showSuggestionAfterError(true)
    .exitOverride()
    .configureOutput({ outputError: () => {} });
}

const notes = `
Exit codes: 0 done, 1 failed, 2 wrong usage, 3 no server or no leader within the time limit.

Examples:
  quorate start --id server1                        create a cluster
  quorate start -i server2 -a :5556 -p localhost:5555    add a server to it
  quorate append -c hello                           append a record and print its sequence number
  quorate query --follow                            list all records, then wait for new ones
  quorate read --since 10m                          list the records of the last ten minutes
  quorate lock backup -- ./backup.sh                run a command on one machine at a time
  quorate work jobs -- ./job.sh                     run a command for each record of a queue
  quorate status -t 10.0.0.4:5555,10.0.0.5:5555     show the state of the cluster`;
