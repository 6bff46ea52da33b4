/**
 * Options of `quorate put`, `add`, `get`, `delete`, `range`, `watch`, `txn` and `compact`. What
 * they do is in key-commands.ts, which is loaded when one of them is called.
 */

import { type Command, InvalidArgumentError, Option } from 'commander';
import {
  addFreshness,
  addIdempotency,
  emptyText,
  examples,
  type IdempotencyFlags,
  readAge,
  readCount,
  readDuration,
  readInteger,
  readLeaseId,
  readWhole,
} from '../base/arguments.js';
import { type GlobalOptions, withClient } from '../base/context.js';
import { UsageError } from '../base/error-text.js';
import { argumentAt } from '../base/usage.js';
import { argumentBytes } from '../text/argument-bytes.js';
import { addDataOptions, type DataFlags, givenData } from '../text/input.js';
import { keyOf, shownKey } from '../text/notation.js';
import type {
  AddFlags,
  Choice,
  DeleteFlags,
  PutFlags,
  RangeFlags,
  ReadArguments,
  WatchFlags,
} from './key-commands.js';

type With<Options> = GlobalOptions & Options;

/** Options that select keys. */
interface ChoiceFlags {
  readonly prefix?: true;
  readonly all?: true;
  readonly from?: Uint8Array;
  readonly to?: Uint8Array;
}

/** Adds the commands. */
export function addKeys(program: Command): void {
  addPut(program);
  addAdd(program);
  addGet(program);
  addDelete(program);
  addRange(program);
  addWatch(program);
  addIdempotency(program.command('txn'))
    .argument('[json]', 'the transaction (default: standard input)')
    .description('run a transaction, given as JSON')
    .addHelpText('after', examples(`txn '${sampleTransaction}'`, 'txn < transfer.json'))
    .action(async (text: string | undefined, _options: unknown, command: Command) => {
      const options = command.optsWithGlobals<With<IdempotencyFlags>>();
      const { doTransaction, givenTransaction } = await import('./key-commands.js');
      const transaction = await givenTransaction(text, options);
      await withClient(options, (context) => doTransaction(context, transaction, options));
    });
  program
    .command('compact')
    .argument('<revision>', 'the oldest revision to keep', readCount)
    .description('delete the history of keys before a revision')
    .addHelpText('after', examples('compact 1000'))
    .action(async (revision: number, _options: unknown, command: Command) => {
      const { compactKeys } = await import('./key-commands.js');
      await withClient(command.optsWithGlobals(), (context) => compactKeys(context, revision));
    });
}

const sampleTransaction =
  '{"if": [{"keys": "lock", "version": 0}], "do": [{"put": "lock", "value": "me"}]}';

function addPut(program: Command): void {
  const put = program
    .command('put')
    .argument('<key>')
    .argument('[value]', 'the value; "-" is standard input')
    .description('write a key')
    .option(
      '--if-revision <n>',
      'only if the mod revision is n; 0: only if the key does not exist',
      readWhole,
    )
    .option('--lease <id>', 'delete the key when this lease ends', readLeaseId)
    .addOption(
      new Option('--keep-lease', 'keep the lease of the key, which must exist').conflicts([
        'lease',
        'sequential',
      ]),
    )
    .addOption(
      new Option('--ttl <time>', 'delete the key after this time, unless it is written again')
        .argParser(readAge)
        .conflicts(['lease', 'keepLease']),
    )
    .option('--previous', 'also print the previous value')
    .addOption(
      new Option(
        '--sequential',
        'create a new key: KEY followed by an increasing number',
      ).conflicts(['ifRevision', 'previous']),
    );
  addDataOptions(addIdempotency(put))
    .addHelpText(
      'after',
      examples(
        'put colour blue',
        'put cert - < cert.pem',
        'put -- "$KEY" "$VALUE"                # after -- both are taken literally',
        'put lock me --if-revision 0',
        'put session/7 ann --ttl 30m',
        'put jobs/ mail --sequential',
      ),
    )
    .action(async (_key: string, _value: unknown, _options: unknown, command: Command) => {
      const options = command.optsWithGlobals<With<PutFlags & DataFlags>>();
      const key = keyAt(command);
      const argument = argumentAt(command, 1);
      if (argument === null && options.file === undefined) {
        const ways = 'give VALUE, "-" for standard input, or --file FILE';
        throw new UsageError(`missing required argument 'value': ${ways}`);
      }
      const value = await givenData(argument, options);
      const { putKey } = await import('./key-commands.js');
      await withClient(options, (context) => putKey(context, { key, value }, options));
    });
}

function addAdd(program: Command): void {
  const add = program
    .command('add')
    .argument('<key>')
    .argument('<amount>', 'a whole number, which may be negative', readInteger)
    .description('add to the number in a key, and print the sum')
    .option('--ttl <time>', 'if this creates the key, delete it after this time', readAge);
  addIdempotency(add)
    .addHelpText('after', examples('add visits 1', 'add stock -3', 'add requests/ann 1 --ttl 1m'))
    .action(async (_key: string, amount: number, _options: unknown, command: Command) => {
      const options = command.optsWithGlobals<With<AddFlags>>();
      const key = keyAt(command);
      const { addToKey } = await import('./key-commands.js');
      await withClient(options, (context) => addToKey(context, { key, amount }, options));
    });
}

function addGet(program: Command): void {
  const get = program.command('get').argument('<key>').description('print the value of a key');
  addReadOptions(get)
    .addHelpText(
      'after',
      examples('get colour', 'get cert > cert.pem', 'get colour --revision 7 --json'),
    )
    .action(async (_key: string, _options: unknown, command: Command) => {
      const options = command.optsWithGlobals<With<ReadArguments>>();
      const key = keyAt(command);
      const { getKey } = await import('./key-commands.js');
      await withClient(options, (context) => getKey(context, key, options));
    });
}

function addDelete(program: Command): void {
  const made = program
    .command('delete')
    .argument('[key]')
    .description('delete a key, a prefix or a range of keys');
  addChoice(made)
    .addOption(
      new Option('--if-revision <n>', 'only if the mod revision is n')
        .argParser(readCount)
        .conflicts(['prefix', 'all', 'from', 'to']),
    )
    .option('--previous', 'also print the deleted values')
    .addHelpText(
      'after',
      examples(
        'delete colour --if-revision 7',
        'delete config/ --prefix',
        'delete --from a --to c --previous',
        'delete --all',
      ),
    )
    .action(async (_key: unknown, _options: unknown, command: Command) => {
      const options = command.optsWithGlobals<With<DeleteFlags & ChoiceFlags>>();
      const chosen = choiceOf(command, options) ?? nothingChosen('delete');
      const { deleteKeys } = await import('./key-commands.js');
      await withClient(options, (context) => deleteKeys(context, chosen, options));
    });
}

function addRange(program: Command): void {
  const made = program
    .command('range')
    .alias('list')
    .argument('[prefix]', 'only keys that begin with this')
    .description('list keys and values')
    .option('--from <key>', 'first key of a range', readKey)
    .option('--to <key>', 'end of the range (not included)', readKey)
    .option('--limit <n>', 'maximum number of keys', readCount, 1000)
    .option('--descending', 'in descending order')
    .option('--keys-only', 'do not print values')
    .addOption(
      new Option('--count', 'print only the number of keys').conflicts([
        'minModRevision',
        'maxModRevision',
        'minCreateRevision',
        'maxCreateRevision',
      ]),
    )
    .addOption(
      new Option('--sort <by>', 'sort order')
        .choices(['key', 'version', 'create', 'mod', 'value'])
        .default('key'),
    )
    .option('--min-mod-revision <n>', 'only keys last changed at revision n or later', readCount)
    .option('--max-mod-revision <n>', 'only keys last changed at revision n or earlier', readCount)
    .option('--min-create-revision <n>', 'only keys created at revision n or later', readCount)
    .option('--max-create-revision <n>', 'only keys created at revision n or earlier', readCount);
  addReadOptions(made)
    .addHelpText(
      'after',
      examples(
        'range',
        'range config/ --json',
        'range --from a --to c',
        'range --min-mod-revision 100      # what changed since',
      ),
    )
    .action(async (_prefix: unknown, _options: unknown, command: Command) => {
      const options = command.optsWithGlobals<With<RangeFlags & ChoiceFlags>>();
      const chosen = choiceOf(command, { ...options, prefix: true }) ?? everyKey;
      const { listKeys } = await import('./key-commands.js');
      await withClient(options, (context) => listKeys(context, chosen, options));
    });
}

function addWatch(program: Command): void {
  const made = program
    .command('watch')
    .argument('[key]')
    .description('print changes of a key, a prefix or a range of keys until Ctrl-C');
  addChoice(made)
    .addOption(
      new Option('--initial', 'first print the current values').conflicts(['revision', 'only']),
    )
    .option('--revision <n>', 'begin at this revision (default: new changes only)', readCount)
    .addOption(
      new Option('--only <change>', 'print only changes of this kind').choices(['put', 'delete']),
    )
    .option('--previous', 'also print the previous value')
    .option(
      '--progress <time>',
      'report the current revision this often when nothing changes',
      readDuration,
    )
    .addHelpText(
      'after',
      examples(
        'watch colour',
        'watch config/ --prefix --initial',
        'watch config/ --prefix --revision 7 --json',
        'watch --from a --to c --only delete --previous',
      ),
    )
    .action(async (_key: unknown, _options: unknown, command: Command) => {
      const options = command.optsWithGlobals<With<WatchFlags & ChoiceFlags>>();
      const chosen = choiceOf(command, options) ?? nothingChosen('watch');
      const { watchKeys } = await import('./key-commands.js');
      await withClient(options, (context) => watchKeys(context, chosen, options));
    });
}

/** Adds the options that select several keys. */
function addChoice(command: Command): Command {
  return command
    .addOption(new Option('--prefix', 'all keys that begin with KEY').conflicts(['from', 'to']))
    .option('--from <key>', 'first key of a range', readKey)
    .option('--to <key>', 'end of the range, not included (default: the last key)', readKey)
    .addOption(new Option('--all', 'all keys').conflicts(['prefix', 'from', 'to']));
}

const everyKey: Choice = { prefix: new Uint8Array(0) };

/**
 * The selected keys; null: none. An empty key or prefix is rejected: `delete "$APP" --prefix` would
 * delete everything if the variable is not set.
 * @throws UsageError for that, and for two selections at once
 */
function choiceOf(command: Command, { prefix, all, from, to }: ChoiceFlags): Choice | null {
  const isRange = from !== undefined || to !== undefined;
  if (command.args.length > 0) {
    const key = keyAt(command);
    if (isRange || all === true) {
      const others = isRange ? '--from and --to' : '--all';
      throw new UsageError(`give either a key ("${shownKey(key)}") or ${others}`);
    }
    return prefix === true ? { prefix: key } : { key };
  }
  if (all === true) return everyKey;
  return isRange ? { from: from ?? new Uint8Array(0), ...(to === undefined ? {} : { to }) } : null;
}

function nothingChosen(verb: string): never {
  const ways = 'give KEY, --from and --to, or --all';
  throw new UsageError(`nothing to ${verb}: ${ways}`);
}

/** The first argument, which is a key or a prefix. @throws UsageError when it is empty */
function keyAt(command: Command): Uint8Array {
  const { text, isLiteral } = argumentAt(command, 0) ?? { text: '', isLiteral: true };
  const key = isLiteral ? argumentBytes(text) : keyOf(text);
  if (key.length > 0) return key;
  const hasAll = command.options.some(({ long }) => long === '--all');
  const other = hasAll ? '; for all keys use --all' : '';
  throw new UsageError(`the key is empty: perhaps a variable is not set${other}`);
}

/** A key given as the value of an option. */
function readKey(text: string): Uint8Array {
  if (text === '') throw new InvalidArgumentError(emptyText);
  return keyOf(text);
}

function addReadOptions(command: Command): Command {
  return addFreshness(
    command.option('--revision <n>', 'read the state at this revision', readCount),
  );
}
