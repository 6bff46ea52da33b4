/**
 * Options of `quorate lock`, `elect` and `lease`. See lock-commands.ts and lease-commands.ts.
 */

import { hostname } from 'node:os';
import { type Command, Option } from 'commander';
import type { LeaseId } from '../../base/lease-id.js';
import { leaseTtlMillisDefault } from '../../base/limits.js';
import {
  addFreshness,
  consistencyOf,
  examples,
  type FreshnessFlags,
  passable,
  readAge,
  readCount,
  readLeaseId,
  readName,
} from '../base/arguments.js';
import { type CommandContext, type GlobalOptions, withClient } from '../base/context.js';
import { type Ending, UsageError } from '../base/error-text.js';
import { countBehindDashes } from '../base/usage.js';
import { argumentBytes } from '../text/argument-bytes.js';
import type { HoldFlags } from './lock-commands.js';

type LockCommands = typeof import('./lock-commands.js');

/** Adds `lock` and `elect`. */
export function addLock(program: Command, ending: Ending): void {
  const lock = program
    .command('lock')
    .argument('<name>', 'name of the lock', readName)
    .argument('[command...]', 'command to run while the lock is held, after --')
    .description('hold a lock while a command runs, or until Ctrl-C')
    .option('--holders <n>', 'how many may hold it at once (default: 1)', readCount);
  addHoldOptions(lock)
    .addHelpText(
      'after',
      examples(
        'lock backup -- ./backup.sh',
        'lock backup --no-wait -- ./backup.sh',
        'lock builds --holders 3 -- make',
        'lock x',
      ),
    )
    .action(async (name: string, words: readonly string[], _flags: unknown, command: Command) => {
      const flags = command.opts<HoldFlags>();
      const held = { name, value: argumentBytes(ownName()), command: passable(words) };
      await onLock(command, async (commands, context) => {
        ending.code = await commands.holdLock(context, held, flags);
      });
    });
  const elect = program
    .command('elect')
    .argument('<name>', 'name of the election', readName)
    .argument('[value]', 'value that others see (default: host name and process id)')
    .argument('[command...]', 'command to run while this is the leader, after --')
    .description('become the leader while a command runs, or until Ctrl-C')
    .option('--observe', 'do not take part: print the leader whenever it changes');
  addHoldOptions(elect)
    .addHelpText(
      'after',
      examples('elect primary db1 -- ./serve.sh', 'elect primary --observe', 'elect primary'),
    )
    .action(async (name: string, _value: unknown, _words: unknown, __: unknown, own: Command) => {
      const flags = own.opts<HoldFlags & { observe?: true }>();
      const border = own.args.length - countBehindDashes(own);
      const [, text = ownName(), ...more] = own.args.slice(0, border);
      const value = argumentBytes(text);
      const behind = passable(own.args.slice(Math.max(1, border)));
      if (more.length > 0) throw new UsageError('put -- before the command: elect NAME -- COMMAND');
      await onLock(own, async (commands, context) => {
        if (flags.observe === true) return commands.observeLeader(context, name);
        ending.code = await commands.lead(context, { name, value, command: behind }, flags);
      });
    });
}

function addHoldOptions(command: Command): Command {
  return command
    .addOption(
      new Option(
        '--ttl <time>',
        'time until others can take over if this process fails; at least 1s',
      )
        .argParser(readAge)
        .default(leaseTtlMillisDefault, '10s'),
    )
    .option('--wait <time>', 'maximum time to wait, such as 30s (default: no limit)', readAge)
    .option('--no-wait', 'exit with code 1 if it is taken');
}

async function onLock(
  command: Command,
  run: (commands: LockCommands, context: CommandContext) => Promise<void>,
): Promise<void> {
  const commands = await import('./lock-commands.js');
  await withClient(command.optsWithGlobals<GlobalOptions>(), (context) => run(commands, context));
}

/** Identifies this process to others that find the lock taken. */
function ownName(): string {
  return `${hostname()}:${process.pid}`;
}

type LeaseCommands = typeof import('./lease-commands.js');

const idText = 'id of the lease, in 16 hexadecimal digits';
const idExample = '000000000000002a';

/** Runs a command of lease-commands.ts. */
async function onLease(
  command: Command,
  run: (commands: LeaseCommands, context: CommandContext) => Promise<void>,
): Promise<void> {
  const commands = await import('./lease-commands.js');
  await withClient(command.optsWithGlobals<GlobalOptions>(), (context) => run(commands, context));
}

/** Adds `lease` and its subcommands. */
export function addLease(program: Command): void {
  const lease = program.command('lease').description('grant, renew, list and revoke leases');
  addLooks(lease);
  lease
    .command('grant')
    .description('grant a lease; it expires unless it is renewed in time')
    .addOption(
      new Option('--ttl <time>', 'time to live, such as 90s or 10m; at least 1s')
        .argParser(readAge)
        .default(60_000, '60s'),
    )
    .option('--id <id>', `${idText} (default: any free one)`, readLeaseId)
    .addHelpText('after', examples('lease grant', 'lease grant --ttl 10s'))
    .action((flags: { ttl: number; id?: LeaseId }, command: Command) =>
      onLease(command, (commands, context) => commands.grantLease(context, flags)),
    );
  lease
    .command('keep-alive')
    .argument('<id>', idText, readLeaseId)
    .description('renew a lease until Ctrl-C, or until it is revoked')
    .option('--once', 'renew it once and exit')
    .addHelpText('after', examples(`lease keep-alive ${idExample} --once`))
    .action((id: LeaseId, flags: { once?: true }, command: Command) =>
      onLease(command, (commands, context) => commands.keepAlive(context, id, flags.once === true)),
    );
  lease
    .command('revoke')
    .argument('<id>', idText, readLeaseId)
    .description('end a lease and delete its keys')
    .addHelpText('after', examples(`lease revoke ${idExample}`))
    .action((id: LeaseId, _flags: unknown, command: Command) =>
      onLease(command, (commands, context) => commands.revokeLease(context, id)),
    );
}

/** Adds the subcommands that only read. */
function addLooks(lease: Command): void {
  addFreshness(lease.command('ls').description('list the ids of all leases'))
    .addHelpText('after', examples('lease ls', 'lease ls --json'))
    .action((flags: FreshnessFlags, command: Command) => {
      const consistency = consistencyOf(flags);
      return onLease(command, (commands, context) => commands.listLeases(context, consistency));
    });
  const info = lease
    .command('info')
    .argument('<id>', idText, readLeaseId)
    .description('show the remaining time and the keys of a lease');
  addFreshness(info)
    .addHelpText('after', examples(`lease info ${idExample}`))
    .action((id: LeaseId, flags: FreshnessFlags, command: Command) => {
      const consistency = consistencyOf(flags);
      return onLease(command, (commands, context) => commands.showLease(context, id, consistency));
    });
}
