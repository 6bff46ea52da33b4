/**
 * Options of `quorate zk …`. What they do is in znode-commands.ts and zk-migration.ts, which are
 * loaded when one of them is called.
 */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { examples, readName, readWhole } from '../base/arguments.js';
import { type GlobalOptions, withClient } from '../base/context.js';
import { UsageError } from '../base/error-text.js';
import { argumentAt } from '../base/usage.js';
import { addDataOptions, type DataFlags, givenData } from '../text/input.js';
import type { ImportFlags } from './zk-migration.js';
import type { ZnodeFlags } from './znode-commands.js';

/** Adds the commands. */
export function addZk(program: Command): void {
  const zk = program
    .command('zk')
    .description("use ZooKeeper's nodes (znodes), import them and export them")
    .addHelpText(
      'after',
      examples('zk ls /', 'zk get /app/colour', 'zk import /var/lib/zookeeper'),
    );
  addReads(zk);
  addWrites(zk);
  addImport(zk);
  addExport(zk);
}

function addReads(zk: Command): void {
  znodeCommand(zk, 'ls', 'list the children of a znode')
    .argument('[path]', 'the znode', readPath, '/')
    .option('-r, --recursive', 'list the paths of all its descendants')
    .addHelpText('after', examples('zk ls /app', 'zk ls -r'))
    .action(running('listZnodes'));
  znodeCommand(zk, 'get', 'print the data of a znode')
    .argument('<path>', 'the znode', readPath)
    .option('--stat', 'print its versions, zxids, times and owner instead')
    .addHelpText('after', examples('zk get /app/colour', 'zk get /app/lock --stat'))
    .action(running('getZnode'));
  znodeCommand(zk, 'watch', 'print the changes of a znode, until Ctrl-C')
    .argument('<path>', 'the znode; it need not exist', readPath)
    .option('-r, --recursive', 'also those of all its descendants')
    .addHelpText('after', examples('zk watch /app/colour', 'zk watch -r /app'))
    .action(running('watchZnode'));
}

function addWrites(zk: Command): void {
  const ifVersion = () =>
    new Option('--if-version <n>', 'only if its data has this version').argParser(readVersion);
  addDataOptions(znodeCommand(zk, 'set', 'write a znode; create it and its parents if necessary'))
    .argument('<path>', 'the znode', readPath)
    .argument('[data]', 'the data; "-" is standard input')
    .addOption(ifVersion())
    .addHelpText('after', examples('zk set /app/colour blue', 'zk set /app/cert - < cert.pem'))
    .action(async (path: string, _data: unknown, _options: unknown, command: Command) => {
      const flags = command.optsWithGlobals<ZnodeFlags & DataFlags>();
      const argument = argumentAt(command, 1);
      if (argument === null && flags.file === undefined) {
        const ways = 'give DATA, "-" for standard input, or --file FILE';
        throw new UsageError(`missing required argument 'data': ${ways}`);
      }
      const data = await givenData(argument, flags);
      const { setZnode, withSession } = await import('./znode-commands.js');
      await withSession(flags, (client) => setZnode(client, path, { ...flags, data }));
    });
  znodeCommand(zk, 'rm', 'delete a znode')
    .argument('<path>', 'the znode', readPath)
    .option('-r, --recursive', 'first delete its descendants, one by one')
    .addOption(ifVersion().conflicts('recursive'))
    .addHelpText('after', examples('zk rm /app/colour', 'zk rm -r /app'))
    .action(running('deleteZnode'));
}

/** A command that speaks ZooKeeper's protocol. */
function znodeCommand(zk: Command, name: string, description: string): Command {
  return zk
    .command(name)
    .description(description)
    .option('--cacert <file>', "use TLS, and trust this authority's certificate", readName)
    .option('--cert <file>', 'use TLS with this client certificate', readName)
    .option('--key <file>', 'private key of the client certificate', readName)
    .addHelpText('after', '\nTo log in, give --user, or set QUORATE_ZK_USER to NAME:PASSWORD.');
}

function running(name: 'listZnodes' | 'getZnode' | 'watchZnode' | 'deleteZnode') {
  return async (path: string, _options: unknown, command: Command): Promise<void> => {
    const flags = command.optsWithGlobals<ZnodeFlags>();
    const commands = await import('./znode-commands.js');
    await commands.withSession(flags, (client) => commands[name](client, path, flags));
  };
}

function addImport(zk: Command): void {
  zk.command('import')
    .argument('<data-dir>', 'the dataDir of a stopped ZooKeeper server', readName)
    .description("create the first server of a new cluster from ZooKeeper's data")
    .option('--log-dir <dir>', "ZooKeeper's dataLogDir, if it has one", readName)
    .option('--without-log', 'accept a snapshot without any transaction log')
    .option('--data <dir>', 'data directory to create (default: data/<id>)', readName)
    .option('-i, --id <name>', 'name of the server (default: server1)', readName)
    .option('--cluster <name>', 'name of the cluster (default: quorate)', readName)
    .addHelpText('after', examples('zk import /var/lib/zookeeper'))
    .action(async (directory: string, flags: ImportFlags, command: Command) => {
      const { importZnodes } = await import('./zk-migration.js');
      await importZnodes(directory, flags, command.optsWithGlobals<GlobalOptions>().json === true);
    });
}

function addExport(zk: Command): void {
  zk.command('export')
    .argument('<data-dir>', 'the dataDir to create', readName)
    .description('write a data directory from which ZooKeeper can start')
    .option('--data <dir>', 'export this data directory of a stopped server instead', readName)
    .addHelpText('after', examples('zk export back', 'zk export back --data data/server1'))
    .action(async (directory: string, { data }: { readonly data?: string }, command: Command) => {
      const options = command.optsWithGlobals<GlobalOptions>();
      const { exportZnodes } = await import('./zk-migration.js');
      const { saverOf, saverOfStopped } = await import('../directory/snapshot.js');
      const isJson = options.json === true;
      if (data !== undefined) return exportZnodes(directory, await saverOfStopped(data), isJson);
      await withClient(options, async (context) =>
        exportZnodes(directory, await saverOf(context, false), isJson),
      );
    });
}

function readPath(text: string): string {
  if (/^\/$|^(\/[^/]+)+$/.test(readName(text))) return text;
  throw new InvalidArgumentError(
    'Expected a path such as /app/colour, without a slash at its end.',
  );
}

function readVersion(text: string): number {
  const version = readWhole(text);
  if (version < 2 ** 31) return version;
  throw new InvalidArgumentError('Expected a version below 2147483648.');
}
