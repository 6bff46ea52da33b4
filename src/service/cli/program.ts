/**
 * The root of the command line: all commands, in the order of the help. Each is declared in the
 * file that has its code (see common/command.ts).
 */

import { Command } from 'commander';
import { commandsParts } from '../../addons/commands-parts.ts';
import { programVersion } from '../server/program-version.ts';
import { snapshot } from './backup/snapshot.ts';
import { clusterCommands } from './cluster/cluster-commands.ts';
import { policy } from './cluster/operator-commands.ts';
import { secret } from './cluster/secret.ts';
import { disconnect, top } from './cluster/top.ts';
import type { Heading } from './commands-part.ts';
import { type Commands, command, type Declaration, declare } from './common/command.ts';
import { completionCommands } from './common/completion.ts';
import type { ShellSide } from './common/context.ts';
import type { Ending } from './common/error-text.ts';
import { globalParameters } from './common/global-options.ts';
import { validatePaths } from './common/usage.ts';
import { exportKeys } from './keys/export.ts';
import { importKeys } from './keys/import.ts';
import { keyCommands } from './keys/key-commands.ts';
import { lease } from './locks/lease-commands.ts';
import { elect, lock } from './locks/lock-commands.ts';
import { dev } from './server/dev.ts';
import { doctor } from './server/doctor.ts';
import { start } from './server/start.ts';
import { inspect, verify } from './server/verify.ts';
import { append } from './streams/append.ts';
import { group } from './streams/group-commands.ts';
import { readCommands } from './streams/read.ts';
import { stream } from './streams/stream-commands.ts';
import { work } from './streams/work.ts';
import { cert } from './users/cert.ts';
import { userCommands } from './users/user-commands.ts';

const otherHeading = 'Other commands';

/** The commands that are also available in the shell. */
const shared: Commands = {
  ...under('The cluster', { ...clusterCommands, policy, top, disconnect, ...added('The cluster') }),
  ...under('Keys', { ...keyCommands, export: exportKeys, import: importKeys, ...added('Keys') }),
  ...under('Streams and queues', { append, ...readCommands, stream, work, group }),
  ...under('Locks, elections and leases', { lock, elect, lease }),
  ...under('Programs', added('Programs')),
  ...under('Security', { secret, ...userCommands, cert }),
  ...under('Backups and data directories', { snapshot, verify, inspect }),
};

/** Puts commands under one heading of the help. */
function under(heading: string, commands: Commands): Commands {
  const entries = Object.entries(commands).map(([name, one]) => [name, { ...one, heading }]);
  return Object.fromEntries(entries);
}

/** The commands that the add-ons have for a heading. */
function added(heading: Heading): Commands {
  return Object.assign({}, ...commandsParts.map(({ commands }) => commands[heading]));
}

const shell = command({
  description: 'run commands interactively, with history and completion',
  examples: ['shell', 'shell -t localhost:5556'],
  async run(_given, { options }) {
    const { runShell } = await import('./shell/shell.ts');
    await runShell(options, buildShellProgram);
  },
});

const root: Declaration = {
  description:
    'A replicated log and key-value store on Raft. Servers form a cluster by themselves.',
  parameters: globalParameters,
};

/** The parser for all commands, or only for the one that `first` names, which is built sooner.
 * @param first the first argument of the command line */
export function buildProgram(ending: Ending, first = ''): Command {
  const all = {
    ...under('Servers', { start, dev, ...added('Servers'), doctor }),
    ...shared,
    ...under(otherHeading, { ...added(otherHeading), shell, ...completionCommands }),
  };
  const subcommands = Object.hasOwn(shared, first)
    ? { [first]: shared[first] as Declaration }
    : all;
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
      visibleGlobalOptions: (command) =>
        command === program ? [] : program.options.filter(({ hidden }) => !hidden),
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
