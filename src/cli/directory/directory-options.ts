/**
 * Options of the commands for files: `inspect` and `verify` read the data directory of a stopped
 * server; `snapshot` saves, verifies and restores backups. What they do is in
 * admin/inspect.ts, verify.ts and snapshot.ts.
 */

import { type Command, Option } from 'commander';
import type { RestoreArguments } from '../../admin/restore-backup.js';
import { defined, examples, readList, readName, readWhole } from '../base/arguments.js';
import { type GlobalOptions, printJson, withClient } from '../base/context.js';
import { CommandError } from '../base/error-text.js';

const stoppedDirectory = 'data directory of a stopped server';
const orInput = '; "-" is standard input';

/** Adds the commands about data directories. */
export function addDirectories(program: Command): void {
  program
    .command('inspect')
    .argument('<data-dir>', stoppedDirectory, readName)
    .description("print a stopped server's log as JSON lines")
    .addHelpText('after', examples('inspect data/server1', 'inspect data/server1 | tail -n 3'))
    .action(async (dataDir: string) => {
      const { inspectDirectory } = await import('../../admin/inspect.js');
      const isSound = await inspectDirectory(dataDir, printJson);
      if (!isSound)
        throw new CommandError(`the log in ${dataDir} is damaged: see the objects of type damage`);
    });
  program
    .command('verify')
    .argument('<data-dir>', stoppedDirectory, readName)
    .description('check the data directory of a stopped server for damage')
    .addHelpText('after', examples('verify data/server1', 'verify data/server1 --json'))
    .action(async (dataDir: string, _options: unknown, command: Command) => {
      const { verify } = await import('./verify.js');
      await verify(dataDir, command.optsWithGlobals<GlobalOptions>().json === true);
    });
}

/** Adds the commands about backups. */
export function addSnapshot(program: Command): void {
  const snapshot = program
    .command('snapshot')
    .description('save, verify and restore backups')
    .addHelpText('after', examples('snapshot save monday.backup'));
  snapshot
    .command('save')
    .argument('<file>', 'backup file; "-" is standard output', readName)
    .description('save a backup of the cluster')
    .option('--stale', 'what the asked server has, without asking the leader')
    .option('--force', 'replace an existing file, when the new one is complete')
    .option('--data <dir>', 'back up this data directory of a stopped server instead', readName)
    .addOption(
      new Option('--format <name>', 'etcd: a file from which etcd can start')
        .choices(['quorate', 'etcd'])
        .default('quorate'),
    )
    .addHelpText('after', examples('snapshot save monday.backup', 'snapshot save b -t db2:5555'))
    .action(save);
  snapshot
    .command('verify')
    .argument('<file>', `backup file${orInput}`, readName)
    .description('check a backup, and show what it contains')
    .addHelpText('after', examples('snapshot verify monday.backup'))
    .action(async (file: string, _options: unknown, command: Command) => {
      const { verifySnapshot } = await import('./snapshot.js');
      await verifySnapshot(file, command.optsWithGlobals());
    });
  addRestore(snapshot);
}

function addRestore(snapshot: Command): void {
  const etcdFlag = (flags: string, help: string): Option =>
    new Option(flags, `etcd: ${help}`).argParser(readName);
  snapshot
    .command('restore')
    .argument('<file>', `backup file, or a file of etcdctl snapshot save${orInput}`, readName)
    .description('create a server of a new cluster from a backup')
    .option('--data <dir>', 'data directory to create (default: data/<id>)', readName)
    .option('-i, --id <name>', 'name of the server (default: the one that made it)', readName)
    .option('--cluster <name>', 'name of the cluster (default: as in the backup)', readName)
    .option('--replace', 'the old cluster is lost: let its clients switch to this one')
    .option(
      '--replace-also <id,...>',
      'ids of other lost clusters whose clients switch to this one',
      readList,
    )
    .option('--bump-revision <n>', 'raise the revision by at least this much', readWhole)
    .addOption(etcdFlag('--name <name>', '--id, with the data in <name>.etcd').conflicts('id'))
    .addOption(etcdFlag('--data-dir <dir>', 'as --data').conflicts('data'))
    .addOption(etcdFlag('--initial-cluster-token <name>', 'as --cluster').conflicts('cluster'))
    .addOption(etcdFlag('--initial-cluster <name=url,...>', 'all members, if the start names none'))
    .addOption(etcdFlag('--initial-advertise-peer-urls <urls>', 'not needed: the start sets them'))
    .option('--mark-compacted', 'etcd: not needed: lost revisions always count as compacted')
    .addHelpText(
      'after',
      examples('snapshot restore monday.backup', 'snapshot restore monday.backup --replace'),
    )
    .action(async (file: string, flags: RestoreFlags, command: Command) => {
      const { restoreSnapshot } = await import('./snapshot.js');
      await restoreSnapshot(file, await restoreOptions(flags), command.optsWithGlobals());
    });
}

/** Translates the flags. Those of etcd bring the defaults of `quorate etcd`. */
async function restoreOptions(flags: RestoreFlags): Promise<RestoreArguments> {
  const { replace = false, replaceAlso, bumpRevision, name, dataDir } = flags;
  const isEtcd = (name ?? dataDir ?? flags.initialCluster) !== undefined;
  const id = flags.id ?? name ?? (isEtcd ? 'default' : undefined);
  const data = flags.data ?? dataDir ?? (isEtcd ? `${id}.etcd` : undefined);
  const cluster = flags.cluster ?? flags.initialClusterToken;
  const replaces = replaceAlso ?? (replace ? [] : undefined);
  const { initialCluster } = await import('../../server/etcd-flags.js');
  const { peers } = initialCluster(flags.initialCluster, id ?? '');
  return defined({ id, data, cluster, replaces, peers, bumpRevision });
}

async function save(file: string, flags: SaveFlags, command: Command): Promise<void> {
  const { stale, force, data, format } = flags;
  const options = command.optsWithGlobals<GlobalOptions>();
  const { validateTarget, saverOf, saverOfStopped, saveSnapshot } = await import('./snapshot.js');
  validateTarget(file, force === true);
  const [order, isJson] = [{ file, format }, options.json === true];
  if (data !== undefined) return saveSnapshot(order, await saverOfStopped(data), isJson);
  await withClient(options, async (context) =>
    saveSnapshot(order, await saverOf(context, stale === true), isJson),
  );
}

interface SaveFlags {
  readonly stale?: true;
  readonly force?: true;
  readonly format: 'quorate' | 'etcd';
  readonly data?: string;
}

interface RestoreFlags {
  readonly data?: string;
  readonly id?: string;
  readonly cluster?: string;
  readonly replace?: true;
  readonly replaceAlso?: readonly string[];
  readonly bumpRevision?: number;
  readonly name?: string;
  readonly dataDir?: string;
  readonly initialCluster?: string;
  readonly initialClusterToken?: string;
}
