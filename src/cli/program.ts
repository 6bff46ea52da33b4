/**
 * The root of the command line: the global options, and all commands in the order of the help. The
 * options of the commands are in the files *-options.ts. Those load the code of a command only when
 * it is called, so that help and version are quick and a client loads no server code.
 */

import { Command } from 'commander';
import { programVersion } from '../server/program-version.js';
import { examples, readDuration, readName, readTargets } from './base/arguments.js';
import { addCompletion } from './base/completion.js';
import type { GlobalOptions } from './base/context.js';
import type { Ending } from './base/error-text.js';
import { validatePaths } from './base/usage.js';
import { addCluster, addPolicy } from './cluster/cluster-options.js';
import { addConsole } from './cluster/console.js';
import { addSecret } from './cluster/secret.js';
import { addDirectories, addSnapshot } from './directory/directory-options.js';
import { addKeys } from './keys/key-options.js';
import { addLease, addLock } from './locks/lock-options.js';
import { addMirror } from './mirror/mirror-command.js';
import { addGroup, addWork } from './records/group-options.js';
import { addLog, addStream } from './records/record-options.js';
import { addDev } from './server/dev.js';
import { addDoctor } from './server/doctor.js';
import { addEtcd } from './server/etcd.js';
import { addStart } from './server/start.js';
import { addCert } from './users/cert.js';
import { addUsers } from './users/user-options.js';
import { addZk } from './zk/zk-options.js';

/** The parser for all commands. */
export function buildProgram(ending: Ending): Command {
  const program = bareProgram().addHelpText('after', exitCodesHelp);
  addStart(program, ending);
  addDoctor(program);
  addCommands(program, ending, 'log');
  addMirror(program);
  addShell(program);
  addCompletion(program);
  addDev(program, ending);
  addEtcd(program, ending);
  return program;
}

/** The parser for a line of the shell. @param stream the default stream */
export function buildShellProgram(ending: Ending, stream: string): Command {
  const program = bareProgram();
  addCommands(program, ending, stream);
  return program;
}

/** Adds the commands that are also available in the shell. */
function addCommands(program: Command, ending: Ending, stream: string): void {
  addLog(program, stream);
  addStream(program);
  addWork(program, ending);
  addGroup(program);
  addKeys(program);
  addLease(program);
  addLock(program, ending);
  addZk(program);
  addCluster(program);
  addPolicy(program);
  addConsole(program);
  addSecret(program);
  addUsers(program);
  addCert(program);
  addDirectories(program);
  addSnapshot(program);
}

function bareProgram(): Command {
  const program = new Command('quorate');
  return program
    .description(
      'A replicated log and key-value store on Raft. Servers form a cluster by themselves.',
    )
    .version(programVersion(), '-V, --version', 'print the version')
    .option(
      '-t, --targets <host:port,...>',
      'servers to connect to (default: QUORATE_TARGETS, or ports 5555 to 5557 here)',
      readTargets,
    )
    .option(
      '--timeout <time>',
      'time limit, such as 5s or 500ms (default: 5s; members remove and leave: 30s)',
      readDuration,
    )
    .option(
      '--cluster-id <id>',
      'use only this cluster (default: QUORATE_CLUSTER_ID, or any cluster)',
      readName,
    )
    .option(
      '--secret-file <file>',
      'file with the secret of the cluster (default: QUORATE_SECRET_FILE)',
      readName,
    )
    .option(
      '--user <name>',
      'log in; asks for the password unless QUORATE_PASSWORD is set',
      readName,
    )
    .option('--tls-ca <file>', "connect by TLS, and trust this authority's certificate", readName)
    .option('--tls-cert <file>', 'log in with this client certificate', readName)
    .option('--tls-key <file>', 'private key of the client certificate', readName)
    .option('--json', 'print JSON, one object per line')
    .helpOption('-h, --help', 'show this help')
    .helpCommand('help [command]', 'show the help of a command')
    .configureHelp({
      showGlobalOptions: true,
      // Without those of a parent: `members plan` does not support `members --watch`.
      visibleGlobalOptions: (command) => (command === program ? [] : [...program.options]),
    })
    .hook('preAction', (_, command) => validatePaths(command))
    .showSuggestionAfterError(true)
    .exitOverride()
    .configureOutput({ outputError: () => {} });
}

const exitCodesHelp = `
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

function addShell(program: Command): void {
  program
    .command('shell')
    .description('run commands interactively, with history and completion')
    .addHelpText('after', examples('shell', 'shell -t localhost:5556'))
    .action(async (_options: unknown, command: Command) => {
      const { runShell } = await import('./shell/shell.js');
      await runShell(command.optsWithGlobals<GlobalOptions>(), buildShellProgram);
    });
}
