/**
 * `quorate put`, `add`, `get`, `delete`, `range`, `watch`, `txn` and `compact`: commands for keys.
 */

import { formatLeaseId, type LeaseId } from '../../base/lease-id.js';
import { commandBytesMax } from '../../base/limits.js';
import { decodeUtf8 } from '../../base/utf8.js';
import type {
  GetOptions,
  KeyEvent,
  Keys,
  RangeRead,
  Transaction,
  WatchedRevision,
} from '../../client/types/key-shapes.js';
import {
  consistencyOf,
  defined,
  type FreshnessFlags,
  heldFence,
  type IdempotencyFlags,
  readLeaseId,
} from '../base/arguments.js';
import {
  type CommandContext,
  type GlobalOptions,
  print,
  printJson,
  taken,
} from '../base/context.js';
import { CommandError, UsageError } from '../base/error-text.js';
import { withOutageNotice } from '../base/outage-notice.js';
import { fileBytes } from '../text/input.js';
import { shownData, shownKey } from '../text/notation.js';
import { jsonBytes, terminalText } from '../text/printable.js';
import { table } from '../text/table.js';

type KeyValue = RangeRead['keys'][number];

/** The keys of a command: one key, all with a prefix, or a range that excludes its end. */
export type Choice =
  | { readonly key: Uint8Array }
  | { readonly prefix: Uint8Array }
  | { readonly from: Uint8Array; readonly to?: Uint8Array };

/** Options of `add`. */
export interface AddFlags extends IdempotencyFlags {
  /** Milliseconds. */
  readonly ttl?: number;
}

/** Options of `put`. */
export interface PutFlags extends AddFlags {
  readonly ifRevision?: number;
  readonly lease?: LeaseId;
  readonly keepLease?: true;
  readonly previous?: true;
  readonly sequential?: true;
}

/** Options of a read. */
export interface ReadArguments extends FreshnessFlags {
  readonly revision?: number;
}

/** Limits for the revisions at which keys were last changed or created. */
interface BoundArguments {
  readonly minModRevision?: number;
  readonly maxModRevision?: number;
  readonly minCreateRevision?: number;
  readonly maxCreateRevision?: number;
}

/** Options of `range`. */
export interface RangeFlags extends ReadArguments, BoundArguments {
  readonly limit: number;
  readonly sort: 'key' | 'version' | 'create' | 'mod' | 'value';
  readonly descending?: true;
  readonly keysOnly?: true;
  readonly count?: true;
}

/** Options of `delete`. */
export interface DeleteFlags {
  readonly ifRevision?: number;
  readonly previous?: true;
}

/** Options of `watch`. */
export interface WatchFlags {
  readonly initial?: true;
  readonly revision?: number;
  readonly only?: 'put' | 'delete';
  readonly previous?: true;
  /** Milliseconds. */
  readonly progress?: number;
}

/** Writes a key; with `ifRevision`, only if that is its mod revision. */
export async function putKey(
  { client, json, timeoutMillis }: CommandContext,
  { key, value }: { readonly key: Uint8Array; readonly value: Uint8Array },
  { ifRevision, lease, keepLease, previous, sequential, ttl, idempotencyKey }: PutFlags,
): Promise<void> {
  const options = {
    ...defined({ timeoutMillis, lease, ttlMillis: ttl, idempotencyKey }),
    ...heldFence(),
  };
  if (sequential === true) {
    const made = await client.putSequential(key, value, options);
    if (json) printJson({ ...made, ...jsonBytes('key', made.key) });
    else print(shownKey(made.key));
    return;
  }
  const condition = ifRevision === undefined ? {} : { expectedModRevision: ifRevision };
  const result = await client.put(key, value, {
    ...options,
    ...condition,
    ...(keepLease && { lease: 'keep' }),
    prevKv: previous === true,
  });
  const { prevKv: before, ...reported } = result;
  const previously = before === null ? {} : { previous: pairJson(before) };
  if (json) printJson({ ...jsonBytes('key', key), ...reported, ...previously });
  else print(`revision ${result.revision}${beforeText(before)}`);
}

/** Adds to the number in a key, and prints the sum. */
export async function addToKey(
  { client, json, timeoutMillis }: CommandContext,
  { key, amount }: { readonly key: Uint8Array; readonly amount: number },
  { ttl, idempotencyKey }: AddFlags,
): Promise<void> {
  const options = { ...defined({ timeoutMillis, ttlMillis: ttl, idempotencyKey }), ...heldFence() };
  const value = await client.add(key, amount, options);
  if (json) printJson({ ...jsonBytes('key', key), value });
  else print(String(value));
}

/**
 * Prints the value of a key: as text on a terminal or in the shell, elsewhere as its exact bytes.
 */
export async function getKey(
  { client, json, timeoutMillis, interrupt }: CommandContext,
  key: Uint8Array,
  words: ReadArguments,
): Promise<void> {
  const pair = await client.get(key, { timeoutMillis, ...readOptions(words) });
  if (pair === null) {
    const name = shownKey(key);
    throw new CommandError(`there is no key "${name}"; quorate put "${name}" VALUE writes it`);
  }
  if (json) printJson(pairJson(pair));
  else if (process.stdout.isTTY || interrupt !== undefined) print(terminalText(pair.value));
  else process.stdout.write(pair.value);
}

/** Deletes a key, all keys with a prefix, or a range of keys. */
export async function deleteKeys(
  { client, json, timeoutMillis }: CommandContext,
  chosen: Choice,
  { ifRevision, previous }: DeleteFlags,
): Promise<void> {
  const prevKv = previous === true;
  const condition = ifRevision === undefined ? {} : { expectedModRevision: ifRevision };
  const options = { timeoutMillis, prevKv, ...condition, ...heldFence() };
  const { count, revision, prevKvs } = await client.delete(keysOf(chosen), options);
  if (json) {
    const before = prevKv ? { previous: prevKvs.map(pairJson) } : {};
    printJson({ ...chosenJson(chosen), count, revision, ...before });
  }
  if (count === 0) throw new CommandError(`${noneText(chosen)}; nothing was deleted`);
  if (json) return;
  for (const { key, value } of prevKvs) print(`${shownKey(key)} = ${shownData(value)}`);
  const many = count === 1 ? ' 1 key' : ` ${count} keys`;
  print(`deleted${'key' in chosen ? '' : many}, revision ${revision}`);
}

function keysOf(chosen: Choice): Keys {
  return 'key' in chosen ? chosen.key : chosen;
}

function chosenJson(chosen: Choice): object {
  if ('key' in chosen) return jsonBytes('key', chosen.key);
  if ('prefix' in chosen) return jsonBytes('key', chosen.prefix);
  const { from, to } = chosen;
  return { ...jsonBytes('from', from), ...(to === undefined ? {} : jsonBytes('to', to)) };
}

function noneText(chosen: Choice): string {
  if ('key' in chosen) return `there is no key "${shownKey(chosen.key)}"`;
  if ('prefix' in chosen) {
    const { prefix } = chosen;
    return prefix.length === 0 ? 'there are no keys' : `no key begins with "${shownKey(prefix)}"`;
  }
  const begin = chosen.from.length === 0 ? '' : ` from "${shownKey(chosen.from)}"`;
  const end = chosen.to === undefined ? ' on' : ` up to "${shownKey(chosen.to)}"`;
  return `there is no key${begin}${end}`;
}

/** Lists keys. */
export async function listKeys(
  { client, json, timeoutMillis, interrupt }: CommandContext,
  chosen: Choice,
  words: RangeFlags,
): Promise<void> {
  const { limit, sort: sortBy, descending = false, keysOnly = false } = words;
  const range = keysOf(chosen);
  const options = { ...readOptions(words), timeoutMillis, ...interrupt };
  if (words.count === true) {
    const { count, revision } = await client.range(range, { ...options, countOnly: true });
    if (json) printJson({ count, revision });
    else print(String(count));
    return;
  }
  // One key more than the limit shows whether there are more.
  const how = { limit: limit + 1, sortBy, descending, keysOnly };
  const wanted = { ...options, ...boundsOf(words), ...how };
  const pairs: KeyValue[] = [];
  for await (const pair of client.rangeAll(range, wanted)) {
    if (pairs.length === limit) {
      process.stderr.write(`quorate: showing only the first ${limit} keys; use --limit for more\n`);
      break;
    }
    pairs.push(pair);
  }
  if (json) for (const pair of pairs) printJson(pairJson(pair));
  else if (pairs.length === 0) print('no keys');
  else print(await keysText(pairs, keysOnly));
}

/** Prints changes of keys until Ctrl-C. */
export async function watchKeys(
  context: CommandContext,
  chosen: Choice,
  { initial, revision, only, previous, progress }: WatchFlags,
): Promise<void> {
  const { client, json, interrupt } = context;
  const options = {
    ...chosen,
    ...(revision === undefined ? {} : { revision }),
    ...(only === undefined ? {} : { only }),
    ...(progress === undefined ? {} : { progressMillis: progress }),
    initial,
    previous: previous === true,
    ...interrupt,
  };
  await withOutageNotice(context, async () => {
    for await (const item of client.watch(options)) {
      if (json) printJson(revisionJson(item));
      else for (const line of revisionLines(item)) print(line);
      await taken();
    }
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

/** The previous value, if it was requested. */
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

/** Runs a transaction that is given as JSON, with the field names of the client library. */
export async function doTransaction(
  { client, timeoutMillis }: CommandContext,
  transaction: Transaction,
  { idempotencyKey }: IdempotencyFlags = {},
): Promise<void> {
  const options = { ...defined({ timeoutMillis, idempotencyKey }), ...heldFence() };
  const { succeeded, revision, results } = await client.txn(transaction, options);
  printJson({ succeeded, revision, results: results.map(plain) });
}

/** Deletes the history of keys before a revision. */
export async function compactKeys(
  { client, json, timeoutMillis }: CommandContext,
  revision: number,
): Promise<void> {
  const result = await client.compact(revision, { timeoutMillis });
  if (json) printJson(result);
  else print(`revision ${result.revision} is now the oldest that can be read`);
}

/** The limits that were given. */
function boundsOf(words: RangeFlags): BoundArguments {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = words;
  return {
    ...(minModRevision === undefined ? {} : { minModRevision }),
    ...(maxModRevision === undefined ? {} : { maxModRevision }),
    ...(minCreateRevision === undefined ? {} : { minCreateRevision }),
    ...(maxCreateRevision === undefined ? {} : { maxCreateRevision }),
  };
}

function readOptions({ revision, ...flags }: ReadArguments): GetOptions {
  const consistency = consistencyOf(flags);
  return revision === undefined ? { consistency } : { consistency, revision };
}

function keysText(pairs: readonly KeyValue[], isKeysOnly: boolean): Promise<string> {
  const head = ['KEY', ...(isKeysOnly ? [] : ['VALUE']), 'MOD REVISION', 'VERSION'];
  const rows = pairs.map(({ key, value, modRevision, version }) => [
    shownKey(key),
    ...(isKeysOnly ? [] : [shownData(value)]),
    String(modRevision),
    String(version),
  ]);
  return table(head, rows);
}

/** A result in a form that JSON can represent, with all nested values. */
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

/** JSON may write one byte as six: `\u0000`. */
const bytesMax = 6 * commandBytesMax;

/** The transaction in `argument`, or else in standard input. @throws UsageError */
export async function givenTransaction(
  argument: string | undefined,
  options: GlobalOptions,
): Promise<Transaction> {
  const text = argument ?? decodeUtf8(await fileBytes('-', options, bytesMax));
  if (text === null) throw new UsageError('the transaction is not UTF-8');
  try {
    const revive = (name: string, value: unknown) =>
      name === 'lease' ? leaseIn(value) : checked(value);
    return JSON.parse(text, revive) as Transaction;
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(`the transaction is not JSON: ${(error as Error).message}`);
  }
}

/** The `lease` of a put or a condition, written as `--json` writes it. @throws UsageError */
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

/** A value of the JSON, with `{"base64": …}` decoded. @throws UsageError */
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
