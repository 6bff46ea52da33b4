/**
 * Options of `quorate append`, `query`, `read`, `follow` and `stream`. What they do is in
 * append.ts, read.ts and stream-commands.ts.
 */

import { type Command, Option } from 'commander';
import type { AppendOptions } from '../../client/types/calls.js';
import {
  addFreshness,
  addIdempotency,
  consistencyOf,
  defined,
  examples,
  type FreshnessFlags,
  heldFence,
  type IdempotencyFlags,
  readAge,
  readCount,
  readFence,
  readName,
  readSince,
  readSize,
  readWhole,
} from '../base/arguments.js';
import { type CommandContext, type GlobalOptions, withClient } from '../base/context.js';
import { UsageError } from '../base/error-text.js';
import { argumentAt, type PlacedArgument } from '../base/usage.js';
import { textOfBytes } from '../text/argument-bytes.js';
import { addDataOptions, type DataFlags, givenData, standardInput } from '../text/input.js';
import { dataOf } from '../text/notation.js';

/** Adds the commands for records. @param stream the default stream */
export function addLog(program: Command, stream: string): void {
  addAppend(program, stream);
  addQuery(program, stream);
  addRead(program, stream);
  addFollow(program, stream);
}

interface AppendFlags extends DataFlags, IdempotencyFlags {
  readonly content?: string;
  readonly stream: string;
  readonly key?: string;
  /** Milliseconds. */
  readonly delay?: number;
  readonly expectSeq?: number;
  readonly expectLast?: number;
  readonly fence?: number;
  readonly znode?: string;
  readonly view?: number;
}

function addAppend(program: Command, stream: string): void {
  const append = program
    .command('append')
    .argument('[data]', 'the record')
    .description('append a record to a stream, or each line of standard input')
    .option('-c, --content <data>', 'the record; "-" appends each line of standard input')
    .option('-s, --stream <name>', 'the stream to append to', readName, stream)
    .option('--key <text>', 'the entity that the record belongs to', readName)
    .option('--delay <time>', 'workers get the record only after this time, such as 10m', readAge)
    .option('--expect-seq <n>', 'only if the first record gets this sequence number', readCount)
    .addOption(
      new Option('--expect-last <seq>', 'only if this is the last record of --key; 0: it has none')
        .argParser(readWhole)
        .conflicts('expectSeq'),
    )
    .option('--fence <n>', 'only if the stream has seen no greater fencing token', readFence)
    .option('--znode <path>', 'only if this znode exists, and --fence is its czxid', readName)
    .option('--view <n>', 'only if this is the newest view, and it is open', readCount);
  addDataOptions(addIdempotency(append))
    .addHelpText(
      'after',
      examples(
        'append -c hello',
        'append -c - < records.txt             # a record for each line',
        'append --file photo.jpg               # one record',
        'append --json -c hello',
        'append -c hello --expect-seq 4',
        'append paid -s orders --key order7 --expect-last 12',
        'append remind -s jobs --delay 1h --idempotency-key remind-ann',
        'append -c hello -s orders --fence 7 --view 2',
        'append -c hello --znode /lock/n0000000003 --fence 912',
      ),
    )
    .action(async (_data: unknown, _options: unknown, command: Command) => {
      const options = command.optsWithGlobals<GlobalOptions & AppendFlags>();
      const argument = recordArgument(command, options);
      const isLines = argument?.text === '-' && !argument.isLiteral;
      const conditions = appendOptions(options, isLines);
      const input = isLines ? standardInput(options) : await givenData(argument, options);
      const { appendLines, appendOne } = await import('./append.js');
      const recordOf = options.encoded && ((line: Uint8Array) => dataOf(textOfBytes(line)));
      await withClient(options, (context) =>
        input instanceof Uint8Array
          ? appendOne(context, input, conditions)
          : appendLines(context, input, conditions, recordOf),
      );
    });
}

/** @param isLines each line of standard input is a record. @throws UsageError */
function appendOptions(flags: AppendFlags, isLines: boolean): AppendOptions {
  const { stream, key, delay, expectLast, fence, znode, view, idempotencyKey } = flags;
  if (znode !== undefined && fence === undefined)
    throw new UsageError('--znode needs its czxid as --fence');
  if (expectLast !== undefined && key === undefined)
    throw new UsageError('--expect-last needs --key');
  if (expectLast !== undefined && isLines)
    throw new UsageError('--expect-last is for one record, not for each line of standard input');
  const expectSeq = expectLast === undefined ? flags.expectSeq : { lastOfKey: expectLast };
  return {
    ...defined({ stream, key, delayMillis: delay, expectSeq, view, idempotencyKey }),
    ...(fence === undefined ? heldFence() : { fence: znode ? { znode, token: fence } : fence }),
  };
}

/** The record, from the argument or from -c; null: it is in a file. @throws UsageError */
function recordArgument(command: Command, { content, file }: AppendFlags): PlacedArgument | null {
  const argument = argumentAt(command, 0);
  const ways = [argument, content, file].filter((way) => way !== null && way !== undefined);
  if (ways.length === 0)
    throw new UsageError('nothing to append: give DATA, -c - for standard input, or --file FILE');
  if (ways.length > 1) throw new UsageError('give only one of DATA, -c DATA and --file');
  return content === undefined ? argument : { text: content, isLiteral: false };
}

interface QueryFlags extends FreshnessFlags {
  readonly stream: string;
  readonly from?: number;
  readonly limit?: number;
  readonly follow?: true;
}

function addQuery(program: Command, stream: string): void {
  const made = program
    .command('query')
    .description('list records with sequence number, term and data')
    .option('--from <seq>', 'first sequence number (default: the oldest record)', readCount)
    .option('--limit <n>', 'maximum number of records (default: all)', readWhole)
    .option('-f, --follow', 'then print new records until Ctrl-C')
    .option('-s, --stream <name>', 'the stream to list', readName, stream);
  addFreshness(made)
    .addHelpText('after', examples('query', 'query --from 100 --limit 10', 'query --follow --json'))
    .action(async (_options: unknown, command: Command) => {
      const options = command.optsWithGlobals<GlobalOptions & QueryFlags>();
      const consistency = consistencyOf(options);
      const { query } = await import('./read.js');
      await withClient(options, (context) =>
        query(context, {
          stream: options.stream,
          from: options.from ?? null,
          limit: options.limit ?? null,
          follow: options.follow === true,
          consistency,
        }),
      );
    });
}

interface ReadFlags extends FreshnessFlags {
  readonly stream: string;
  readonly from?: number;
  /** Milliseconds since 1970. */
  readonly since?: number;
  readonly reverse?: true;
  readonly key?: string;
  readonly limit?: number;
}

function addRead(program: Command, stream: string): void {
  const made = program
    .command('read')
    .description('list records with sequence number, time and data')
    .option('--from <seq>', 'first sequence number (default: the oldest record)', readCount)
    .option('--since <time>', 'begin at a time, such as 10m (ago) or 2026-11-20T06:00Z', readSince)
    .option('-r, --reverse', 'list backwards, from the newest, from --from, or from before --since')
    .option('--limit <n>', 'maximum number of records (default: all)', readCount)
    .option('--key <text>', 'only records with this key', readName)
    .option('-s, --stream <name>', 'the stream to read', readName, stream);
  addFreshness(made)
    .addHelpText(
      'after',
      examples('read --limit 10', 'read --reverse --limit 10', 'read -s orders --since 10m'),
    )
    .action(async (_options: unknown, command: Command) => {
      const options = command.optsWithGlobals<GlobalOptions & ReadFlags>();
      if (options.from !== undefined && options.since !== undefined)
        throw new UsageError('give only one of --from and --since');
      const consistency = consistencyOf(options);
      const { readRecords } = await import('./read.js');
      await withClient(options, (context) =>
        readRecords(context, {
          stream: options.stream,
          from: options.from ?? null,
          ...defined({ key: options.key }),
          sinceMillis: options.since ?? null,
          backwards: options.reverse === true,
          limit: options.limit ?? null,
          consistency,
        }),
      );
    });
}

function addFollow(program: Command, stream: string): void {
  program
    .command('follow')
    .description('list records, then print new ones until Ctrl-C')
    .option('--from <seq>', 'first sequence number (default: the oldest record)', readCount)
    .option('--limit <n>', 'stop after this many records', readCount)
    .option('--key <text>', 'only records with this key', readName)
    .option('-s, --stream <name>', 'the stream to follow', readName, stream)
    .addOption(
      new Option('--prefix <text>', 'follow all streams whose names begin with this')
        .argParser(readName)
        .conflicts(['stream', 'from', 'key']),
    )
    .addHelpText(
      'after',
      examples('follow', 'follow -s orders --from 100 --json', 'follow --prefix orders/'),
    )
    .action(async (_options: unknown, command: Command) => {
      const options = command.optsWithGlobals<GlobalOptions & ReadFlags & { prefix?: string }>();
      const { prefix, key, from = null, limit = null } = options;
      const source = prefix === undefined ? defined({ stream: options.stream, key }) : { prefix };
      const { followRecords } = await import('./read.js');
      await withClient(options, (context) => followRecords(context, { ...source, from, limit }));
    });
}

type StreamCommands = typeof import('./stream-commands.js');

/** Runs a command of stream-commands.ts. */
async function onStream(
  command: Command,
  run: (commands: StreamCommands, context: CommandContext) => Promise<void>,
): Promise<void> {
  const commands = await import('./stream-commands.js');
  await withClient(command.optsWithGlobals<GlobalOptions>(), (context) => run(commands, context));
}

/** Adds `stream` and its subcommands. */
export function addStream(program: Command): void {
  const stream = program
    .command('stream')
    .description('list, seal, trim and delete streams, and set their retention');
  addLooks(stream);
  addViews(stream);
  addKeeping(stream);
  stream
    .command('delete')
    .argument('<name>', 'name of the stream', readName)
    .description('delete a stream with its records and groups')
    .addHelpText('after', examples('stream delete orders'))
    .action((name: string, _flags: unknown, command: Command) =>
      onStream(command, (commands, context) => commands.deleteStream(context, name)),
    );
}

/** Adds the subcommands that only read. */
function addLooks(stream: Command): void {
  const list = stream
    .command('ls')
    .argument('[prefix]', 'only streams whose names begin with this', readName, '')
    .description('list streams')
    .option('--limit <n>', 'maximum number of streams (default: all)', readCount);
  addFreshness(list)
    .addHelpText('after', examples('stream ls', 'stream ls orders/ --json'))
    .action((prefix: string, flags: FreshnessFlags & { limit?: number }, command: Command) => {
      const words = { prefix, limit: flags.limit ?? null, consistency: consistencyOf(flags) };
      return onStream(command, (commands, context) => commands.listStreams(context, words));
    });
  const info = stream
    .command('info')
    .argument('<name>', 'name of the stream', readName)
    .description('show the sequence numbers, views, fence and retention of a stream');
  addFreshness(info)
    .addHelpText('after', examples('stream info log', 'stream info orders --json'))
    .action((name: string, flags: FreshnessFlags, command: Command) => {
      const consistency = consistencyOf(flags);
      return onStream(command, (commands, context) =>
        commands.showStream(context, name, consistency),
      );
    });
}

function addViews(stream: Command): void {
  stream
    .command('seal')
    .argument('<name>', 'name of the stream; created if it does not exist', readName)
    .description('close the newest view of a stream permanently')
    .option('--view <n>', 'only if this is the newest view', readCount)
    .addHelpText('after', examples('stream seal orders', 'stream seal orders --view 2'))
    .action((name: string, flags: { view?: number }, command: Command) =>
      onStream(command, (commands, context) => commands.seal(context, name, flags.view ?? null)),
    );
  stream
    .command('open-view')
    .argument('<name>', 'name of the stream', readName)
    .description('open the next view of a sealed stream')
    .requiredOption('--after <n>', 'number of the newest view, which must be sealed', readCount)
    .addHelpText('after', examples('stream open-view orders --after 1'))
    .action((name: string, { after }: { after: number }, command: Command) =>
      onStream(command, (commands, context) => commands.openView(context, name, after)),
    );
}

interface RetentionFlags {
  readonly records?: number;
  readonly bytes?: number;
  readonly age?: number;
  readonly none?: true;
}

function addKeeping(stream: Command): void {
  stream
    .command('trim')
    .argument('<name>', 'name of the stream', readName)
    .description('delete the oldest records of a stream')
    .requiredOption('--before <seq>', 'sequence number of the first record to keep', readCount)
    .addHelpText('after', examples('stream trim orders --before 1000'))
    .action((name: string, { before }: { before: number }, command: Command) =>
      onStream(command, (commands, context) => commands.trim(context, name, before)),
    );
  stream
    .command('retention')
    .argument('<name>', 'name of the stream; created if it does not exist', readName)
    .description('show or set how many records a stream keeps')
    .option('--records <n>', 'keep at most this many records', readCount)
    .option(
      '--bytes <size>',
      'keep at most this much, such as 2GiB, and always the newest record',
      (text) => readSize(text, 1),
    )
    .option('--age <time>', 'keep records for this time, such as 90s, 10m, 2h or 7d', readAge)
    .option('--none', 'remove all limits')
    .addHelpText(
      'after',
      examples('stream retention orders', 'stream retention orders --records 10000 --age 7d'),
    )
    .action((name: string, flags: RetentionFlags, command: Command) => {
      const { records, bytes, age, none } = flags;
      const isGiven = records !== undefined || bytes !== undefined || age !== undefined;
      if (isGiven && none === true)
        throw new UsageError('--none removes all limits and cannot be combined with others');
      const limits = {
        ...(records === undefined ? {} : { recordsMax: records }),
        ...(bytes === undefined ? {} : { bytesMax: bytes }),
        ...(age === undefined ? {} : { ageMillisMax: age }),
      };
      return onStream(command, (commands, context) =>
        isGiven || none === true
          ? commands.setRetention(context, name, limits)
          : commands.showRetention(context, name),
      );
    });
}
