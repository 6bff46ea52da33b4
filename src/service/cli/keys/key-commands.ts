/**
 * `quorate put`, `add`, `get`, `delete`, `range`, `watch`, `txn` and `compact`: commands for keys.
 */

import { hasMoreItems } from '../../../core/base/encoding/json-text.ts';
import { CommandError } from '../../../core/base/errors.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import type { Client } from '../../client/client.ts';
import type {
  KeyEvent,
  RangeRead,
  Transaction,
  WatchedRevision,
} from '../../client/types/key-shapes.ts';
import { formatLeaseId } from '../../model/lease-id.ts';
import {
  consistencyOf,
  defined,
  freshness,
  heldFence,
  idempotency,
  kind,
  readLeaseId,
} from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { type CommandContext, outputFlushed, print, printJson, warn } from '../common/context.ts';
import { UsageError } from '../common/error-text.ts';
import { withOutageNotice } from '../common/outage-notice.ts';
import { oneOf } from '../common/parameters.ts';
import { counted } from '../text/folded.ts';
import { dataOptions, fileBytes, givenData } from '../text/input.ts';
import { shownData, shownKey } from '../text/notation.ts';
import { jsonBytes } from '../text/printable.ts';
import { table } from '../text/table.ts';
import {
  choice,
  choiceOf,
  chosenJson,
  keyArgument,
  keysOf,
  listedKeys,
  listedKeysOf,
  noneText,
  nothingChosen,
} from './key-choice.ts';

type KeyValue = RangeRead['keys'][number];

const oneKey = { '<key>': keyArgument()('') };
const readOptions = {
  '--revision <n>': kind.count('read the state at this revision'),
  ...freshness,
};

const put = command({
  description: 'write a key',
  parameters: {
    ...oneKey,
    '[value]': kind.data('the value; "-" is standard input'),
    '--if-revision <n>': kind.whole(
      'only if the mod revision is n; 0: only if the key does not exist',
    ),
    '--lease <id>': kind.leaseId('delete the key when this lease ends'),
    '--keep-lease': kind.flag('keep the lease of the key, which must exist', {
      conflicts: ['lease', 'sequential'],
    }),
    '--ttl <time>': kind.age('delete the key after this time, unless it is written again', {
      conflicts: ['lease', 'keepLease'],
    }),
    '--previous': kind.flag('also print the previous value'),
    '--sequential': kind.flag('create a new key: KEY followed by an increasing number', {
      conflicts: ['ifRevision', 'previous'],
    }),
    ...idempotency,
    ...dataOptions,
  },
  examples: [
    'put colour blue',
    'put cert - < cert.pem',
    'put -- "$KEY" "$VALUE"                # after -- both are taken literally',
    'put lock me --if-revision 0',
    'put session/7 ann --ttl 30m',
    'put jobs/ mail --sequential',
  ],
  async run({ key, lease, ttl, idempotencyKey, ...given }, context) {
    const value = await givenData('value', given.value, given, context);
    const client = await context.connect();
    const common = defined({ lease, ttlMillis: ttl, idempotencyKey });
    const options = { ...common, ...heldFence(), ...context.limits() };
    if (given.sequential) {
      const made = await client.putSequential(key, value, options);
      return context.report({ ...made, ...jsonBytes('key', made.key) }, shownKey(made.key));
    }
    const { prevKv, ...result } = await client.put(key, value, {
      ...options,
      ...defined({ expectedModRevision: given.ifRevision, prevKv: given.previous }),
      ...(given.keepLease && { lease: 'keep' }),
    });
    context.report(
      { ...jsonBytes('key', key), ...result, ...(prevKv && { previous: pairJson(prevKv) }) },
      `revision ${result.revision}${beforeText(prevKv)}`,
    );
  },
});

const add = command({
  description: 'add to the number in a key, and print the sum',
  parameters: {
    ...oneKey,
    '<amount>': kind.integer('a whole number, which may be negative'),
    '--ttl <time>': kind.age('if this creates the key, delete it after this time'),
    ...idempotency,
  },
  examples: ['add visits 1', 'add stock -3', 'add requests/ann 1 --ttl 1m'],
  async run({ key, amount, ttl, idempotencyKey }, { connect, limits, report }) {
    const client = await connect();
    const options = { ...defined({ ttlMillis: ttl, idempotencyKey }), ...heldFence(), ...limits() };
    const value = await client.add(key, amount, options);
    report({ ...jsonBytes('key', key), value }, String(value));
  },
});

const get = command({
  description: 'print the value of a key',
  parameters: { ...oneKey, ...readOptions },
  examples: ['get colour', 'get cert > cert.pem', 'get colour --revision 7 --json'],
  async run({ key, revision, ...given }, { connect, limits, json, printData }) {
    const client = await connect();
    const pair = await client.get(key, {
      revision,
      consistency: consistencyOf(given),
      ...limits(),
    });
    if (pair === null) {
      const name = shownKey(key);
      throw new CommandError(`there is no key "${name}"; quorate put "${name}" VALUE writes it`);
    }
    if (json) printJson(pairJson(pair));
    else printData(pair.value);
  },
});

const deleteKeys = command({
  description: 'delete a key, a prefix or a range of keys',
  parameters: {
    ...choice,
    '--if-revision <n>': kind.count('only if the mod revision is n', {
      conflicts: ['prefix', 'all', 'from', 'to'],
    }),
    '--previous': kind.flag('also print the deleted values'),
  },
  examples: [
    'delete colour --if-revision 7',
    'delete config/ --prefix',
    'delete --from a --to c --previous',
    'delete --all',
  ],
  async run({ ifRevision, previous, ...given }, { connect, limits, json }) {
    const chosen = choiceOf(given) ?? nothingChosen('delete');
    const client = await connect();
    const own = defined({ expectedModRevision: ifRevision, prevKv: previous });
    const options = { ...own, ...heldFence(), ...limits() };
    const { count, revision, prevKvs } = await client.delete(keysOf(chosen), options);
    const before = previous && { previous: prevKvs.map(pairJson) };
    if (json) printJson({ ...chosenJson(chosen), count, revision, ...before });
    if (count === 0) throw new CommandError(`${noneText(chosen)}; nothing was deleted`);
    if (json) return;
    for (const { key, value } of prevKvs) print(`${shownKey(key)} = ${shownData(value)}`);
    print(`deleted${'key' in chosen ? '' : ` ${counted(count, 'key')}`}, revision ${revision}`);
  },
});

const sortOrder = oneOf(['key', 'version', 'create', 'mod', 'value']);

const range = command({
  description: 'list keys and values',
  alias: 'list',
  parameters: {
    ...listedKeys,
    '--limit <n>': kind.count('maximum number of keys (default: all)'),
    '--descending': kind.flag('in descending order'),
    '--keys-only': kind.flag('do not print values'),
    '--count': kind.flag('print only the number of keys', {
      conflicts: ['minModRevision', 'maxModRevision', 'minCreateRevision', 'maxCreateRevision'],
    }),
    '--sort <by>': sortOrder('sort order', { default: 'key' }),
    '--min-mod-revision <n>': kind.count('only keys last changed at revision n or later'),
    '--max-mod-revision <n>': kind.count('only keys last changed at revision n or earlier'),
    '--min-create-revision <n>': kind.count('only keys created at revision n or later'),
    '--max-create-revision <n>': kind.count('only keys created at revision n or earlier'),
    ...readOptions,
  },
  examples: [
    'range',
    'range config/ --json',
    'range --from a --to c',
    'range --min-mod-revision 100      # what changed since',
  ],
  async run(given, { connect, limits, json, report }) {
    // The options in `others` have the same names in the client library, and are passed on as they
    // are.
    const { prefix, from, to, limit, count, sort, stale, maxStaleness, ...others } = given;
    const keys = listedKeysOf(given);
    const client = await connect();
    const options = { ...others, sortBy: sort, consistency: consistencyOf(given), ...limits() };
    if (count) {
      const found = await client.range(keys, { ...options, countOnly: true });
      return report({ count: found.count, revision: found.revision }, String(found.count));
    }
    // One key more than the limit is requested, to find out whether there are more.
    const pairs = client.rangeAll(keys, { ...options, ...(limit && { limit: limit + 1 }) });
    await printRange(pairs, { json, limit, isKeysOnly: given.keysOnly === true });
  },
});

const watch = command({
  description: 'print changes of a key, a prefix or a range of keys until Ctrl-C',
  parameters: {
    ...choice,
    '--initial': kind.flag('first print the current values', { conflicts: ['revision', 'only'] }),
    '--revision <n>': kind.count('begin at this revision (default: new changes only)'),
    '--only <change>': oneOf(['put', 'delete'])('print only changes of this kind'),
    '--previous': kind.flag('also print the previous value'),
    '--progress <time>': kind.duration(
      'report the current revision this often when nothing changes',
    ),
  },
  examples: [
    'watch colour',
    'watch config/ --prefix --initial',
    'watch config/ --prefix --revision 7 --json',
    'watch --from a --to c --only delete --previous',
  ],
  async run({ initial, revision, only, previous, progress, ...given }, { connect, json, signal }) {
    const chosen = choiceOf(given) ?? nothingChosen('watch');
    const client = await connect();
    const options = { initial, revision, only, previous, progressMillis: progress, signal };
    await withOutageNotice(client, async () => {
      for await (const item of client.watch({ ...chosen, ...options })) {
        if (json) printJson(revisionJson(item));
        else for (const line of revisionLines(item)) print(line);
        await outputFlushed();
      }
    });
  },
});

/** The command `txn`. Its JSON has the field names of the client library's `Transaction`. */
const txn = command({
  description: 'run a transaction, given as JSON',
  parameters: { '[json]': kind.text('the transaction (default: standard input)'), ...idempotency },
  examples: [
    `txn '{"if": [{"keys": "lock", "version": 0}], "do": [{"put": "lock", "value": "me"}]}'`,
    'txn < transfer.json',
  ],
  async run({ json, idempotencyKey }, context) {
    const transaction = await givenTransaction(json, context);
    const client = await context.connect();
    const options = { ...defined({ idempotencyKey }), ...heldFence(), ...context.limits() };
    const outcome = await client.txn(transaction, options);
    const { succeeded, revision, results } = outcome;
    printJson({ succeeded, revision, results: results.map(plain) });
    if (!isCut(transaction, outcome)) return;
    const advice = `give it a "limit", or read it with range --revision ${revision}`;
    throw new CommandError(`the transaction is done, but a range did not fit the reply: ${advice}`);
  },
});

const compact = command({
  description: 'delete the history of keys before a revision',
  parameters: { '<revision>': kind.count('the oldest revision to keep') },
  examples: ['compact 1000'],
  async run({ revision }, { connect, limits, report }) {
    const client = await connect();
    const result = await client.compact(revision, limits());
    report(result, `revision ${result.revision} is now the oldest that can be read`);
  },
});

/** The commands for keys. */
export const keyCommands = { put, add, get, delete: deleteKeys, range, watch, txn, compact };

/** Whether a range in the results of a transaction lacks keys that its `limit` would allow. */
function isCut(
  transaction: Transaction,
  { succeeded, results }: Pick<Awaited<ReturnType<Client['txn']>>, 'succeeded' | 'results'>,
): boolean {
  const actions = (succeeded ? transaction.do : transaction.else) ?? [];
  return actions.some((action, at) => {
    const result = results[at];
    if ('txn' in action) return result?.kind === 'txn' && isCut(action.txn, result);
    if (!('range' in action) || result?.kind !== 'range') return false;
    return result.more && result.keys.length !== action.limit;
  });
}

/** One line for each change of a revision, or one that reports progress without changes. */
function revisionLines({ revision, events }: WatchedRevision): readonly string[] {
  if (events.length === 0) return [`${revision}  no other changes up to this revision`];
  return events.map(({ type, key, value, previous }) => {
    const what = type === 'put' ? ` = ${shownData(value)}` : '';
    return `${revision}  ${type}  ${shownKey(key)}${what}${beforeText(previous)}`;
  });
}

/** The suffix of a line that shows a key's previous value; empty if there is none. */
function beforeText(previous: KeyValue | null | undefined): string {
  return previous ? `  (before: ${shownData(previous.value)})` : '';
}

function revisionJson({ revision, events }: WatchedRevision): object {
  const plainEvent = ({ type, previous, ...pair }: KeyEvent): object => ({
    type,
    ...pairJson(pair),
    ...(previous === undefined ? {} : { previous: pairJson(previous) }),
  });
  return { revision, events: events.map(plainEvent) };
}

/** The most rows of one table of `range`. More keys get more tables, so that they need no
 * memory. */
const tableRowsMax = 1000;

/** Prints keys as they arrive, up to `limit`. */
async function printRange(
  pairs: AsyncIterable<KeyValue>,
  { json, limit, isKeysOnly }: { json: boolean; limit: number | undefined; isKeysOnly: boolean },
): Promise<void> {
  const head = ['KEY', ...(isKeysOnly ? [] : ['VALUE']), 'MOD REVISION', 'VERSION'];
  const rows: string[][] = [];
  let [count, tables] = [0, 0];
  const printRows = async (): Promise<void> => {
    // Later tables have the headings only for the widths of their columns.
    const text = await table(head, rows.splice(0));
    print(tables++ === 0 ? text : text.slice(text.indexOf('\n') + 1));
  };
  for await (const pair of pairs) {
    if (count++ === limit) {
      warn(`showing only the first ${limit} keys; raise --limit for more`);
      break;
    }
    const { key, value, modRevision, version } = pair;
    // An empty value in place of a missing one would empty the key in an import.
    if (json) printJson({ ...pairJson(pair), ...(isKeysOnly && { value: undefined }) });
    else {
      const shown = isKeysOnly ? [] : [shownData(value)];
      rows.push([shownKey(key), ...shown, String(modRevision), String(version)]);
    }
    if (rows.length === tableRowsMax) await printRows();
    await outputFlushed();
  }
  if (rows.length > 0) await printRows();
  if (count === 0 && !json) print('no keys');
}

/**
 * Converts the result of an operation for JSON: each nested key and value becomes text or base64.
 */
function plain(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== 'object' || value === null) return value;
  if ('key' in value && 'value' in value) return pairJson(value as KeyValue);
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, plain(each)]));
}

function pairJson(pair: KeyValue): Record<string, unknown> {
  const { createRevision, modRevision, version, lease } = pair;
  return {
    ...jsonBytes('key', pair.key),
    ...jsonBytes('value', pair.value),
    createRevision,
    modRevision,
    version,
    lease: lease === 0 ? null : formatLeaseId(lease),
  };
}

/** Longest JSON of a transaction, bytes. JSON may write one byte as six: `\u0000`. */
const bytesMax = 6 * commandBytesMax;

/** The most objects, lists and commas in it: several times those of the most operations. */
const itemsMax = 500_000;

/** The transaction in `argument`, or else in standard input. @throws UsageError */
async function givenTransaction(
  argument: string | undefined,
  context: CommandContext,
): Promise<Transaction> {
  const text = argument ?? decodeUtf8(await fileBytes('-', context, bytesMax));
  if (text === null) throw new UsageError('the transaction is not UTF-8');
  if (hasMoreItems(text, itemsMax)) {
    throw new UsageError(`the transaction has more than ${itemsMax} fields and items: split it`);
  }
  try {
    const revive = (name: string, value: unknown) =>
      name === 'lease' ? leaseIn(value) : checked(value);
    return JSON.parse(text, revive) as Transaction;
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(`the transaction is not JSON: ${(error as Error).message}`);
  }
}

/**
 * Parses a `lease` in the JSON of a transaction, where ids are written as `--json` prints them.
 * @throws UsageError
 */
function leaseIn(value: unknown): unknown {
  if (value === null || value === 0) return 0;
  if (value === 'keep') return value;
  if (typeof value === 'object') {
    return Object.fromEntries(Object.entries(value).map(([how, id]) => [how, leaseIn(id)]));
  }
  if (typeof value === 'number' && !Number.isSafeInteger(value)) {
    throw new UsageError('JSON rounds large numbers: write the id of a lease as a string');
  }
  try {
    return readLeaseId(String(value));
  } catch (error) {
    throw new UsageError(`lease ${JSON.stringify(value)}: ${(error as Error).message}`);
  }
}

/**
 * Checks one value in the JSON of a transaction, and decodes `{"base64": …}` to bytes.
 * @throws UsageError
 */
function checked(value: unknown): unknown {
  if (typeof value === 'string' && !value.isWellFormed()) {
    throw new UsageError(
      'the transaction contains text that is not UTF-8; write it as {"base64": "…"}',
    );
  }
  if (typeof value !== 'object' || value === null || !('base64' in value)) return value;
  const text = String(value.base64);
  const bytes = Buffer.from(text, 'base64');
  if (Object.keys(value).length === 1 && bytes.toString('base64') === text) return bytes;
  throw new UsageError(
    `the transaction contains ${JSON.stringify(value)}, which is not valid base64`,
  );
}
