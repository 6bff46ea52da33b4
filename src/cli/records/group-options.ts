/**
 * Options of `quorate work` and `group`. What they do is in group-commands.ts.
 */

import { type Command, InvalidArgumentError, Option } from 'commander';
import {
  addFreshness,
  consistencyOf,
  examples,
  type FreshnessFlags,
  passable,
  readAge,
  readCount,
  readName,
} from '../base/arguments.js';
import { withClient } from '../base/context.js';
import type { Ending } from '../base/error-text.js';
import type { WorkFlags } from './group-commands.js';

const workHelp = `
The command gets the record on standard input, and QUORATE_STREAM, QUORATE_SEQ,
QUORATE_KEY and QUORATE_DELIVERIES in its environment. Exit code 0 acknowledges
the record. After any other exit code, the record is delivered again.`;

/** Adds `work`. The client library has the defaults. */
export function addWork(program: Command, ending: Ending): void {
  program
    .command('work')
    .argument('<queue>', 'name of the stream', readName)
    .argument('<command...>', 'command to run for each record, after --')
    .description('run a command for each record of a stream, shared among workers')
    .addOption(
      new Option('-g, --group <name>', 'workers of the same group share the records')
        .argParser(readName)
        .default('workers'),
    )
    .option(
      '--from <seq>',
      'where a new group begins, or "end" (default: the oldest record)',
      readFrom,
    )
    .option('--concurrency <n>', 'number of commands that run at once (default: 1)', readCount)
    .option('--limit <n>', 'stop after this many commands', readCount)
    .option('--retry <time>', 'delay after a failure; doubles each time (default: 1s)', readAge)
    .option('--deliveries <n>', 'give up a record after this many (default: 5)', readCount)
    .option(
      '--dead-letters <name>',
      'stream for records that were given up (default: dead/QUEUE/GROUP)',
      readName,
    )
    .option('--ack-timeout <time>', 'stop a command that takes longer (default: 30m)', readAge)
    .option(
      '--ttl <time>',
      'time until others take over if this process fails (default: 10s)',
      readAge,
    )
    .option('--delete-acknowledged', 'delete records that all groups have acknowledged')
    .addHelpText('after', workHelp)
    .addHelpText(
      'after',
      examples(
        'work jobs -- ./job.sh',
        'work jobs --concurrency 4 --ack-timeout 5m -- ./job.sh',
        'work jobs --limit 1 -- cat',
      ),
    )
    .action(async (stream: string, words: readonly string[], flags: WorkFlags, own: Command) => {
      const command = passable(words);
      const { work } = await import('./group-commands.js');
      await withClient(own.optsWithGlobals(), async (context) => {
        ending.code = await work(context, { stream, command }, flags);
      });
    });
}

function readFrom(text: string): number | 'end' {
  if (text === 'end') return text;
  if (/^\d+$/.test(text)) return readCount(text);
  throw new InvalidArgumentError('Expected a sequence number or "end".');
}

/** Adds `group` and its subcommands. */
export function addGroup(program: Command): void {
  const group = program.command('group').description('list and delete consumer groups');
  const list = group
    .command('ls')
    .argument('<stream>', 'name of the stream', readName)
    .description('list the groups of a stream, and how many records they have left');
  addFreshness(list)
    .addHelpText('after', examples('group ls jobs', 'group ls jobs --json'))
    .action(async (stream: string, flags: FreshnessFlags, own: Command) => {
      const { listGroups } = await import('./group-commands.js');
      await withClient(own.optsWithGlobals(), (context) =>
        listGroups(context, stream, consistencyOf(flags)),
      );
    });
  group
    .command('delete')
    .argument('<stream>', 'name of the stream', readName)
    .argument('<group>', 'name of the group', readName)
    .description('delete a group, but no record')
    .addHelpText('after', examples('group delete jobs workers'))
    .action(async (stream: string, name: string, _flags: unknown, own: Command) => {
      const { deleteGroup } = await import('./group-commands.js');
      await withClient(own.optsWithGlobals(), (context) => deleteGroup(context, stream, name));
    });
}
