/**
 * `quorate append`: appends one record, or one for each line of standard input, with many requests
 * in progress at once. Input is bytes: a line is everything up to a newline. Reading stops at the
 * first record that is rejected or too large. The records before it stay, and the message counts
 * them. With `--expect-seq N` the first line must get sequence number N, the next N + 1, and so on.
 * With `--idempotency-key K` the lines have the idempotency keys K/1, K/2, and so on.
 */

import { fstatSync } from 'node:fs';
import type { AppendOptions, AppendResult } from '../../client/types/calls.ts';
import { defined, heldFence, idempotency, kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { type CommandContext, print, printJson, timeLimitOf } from '../common/context.ts';
import { UsageError } from '../common/error-text.ts';
import type { Values } from '../common/parameters.ts';
import { withProgress } from '../common/progress.ts';
import { textOfBytes } from '../text/argument-bytes.ts';
import { counted } from '../text/folded.ts';
import {
  dataOptions,
  givenData,
  type Input,
  isStandardInput,
  lines,
  standardInput,
} from '../text/input.ts';
import { dataOf } from '../text/notation.ts';
import { streamTo } from './read.ts';

/** Limits for the appends in flight: enough records to fill every batch, and a number of bytes. */
const inFlightRecordsMax = 4096;
const inFlightBytesMax = 8 * 1024 * 1024;

const parameters = {
  '[data]': kind.data('the record'),
  '-c, --content <data>': kind.data('the record; "-" appends each line of standard input'),
  ...streamTo('append to'),
  '--key <text>': kind.name('the key of the record, such as the id of an order'),
  '--delay <time>': kind.age('workers get the record only after this time, such as 10m'),
  '--expect-seq <n>': kind.count('only if the first record gets this sequence number'),
  '--expect-last <seq>': kind.whole('only if this is the last record of --key; 0: it has none', {
    conflicts: ['expectSeq'],
  }),
  '--fence <n>': kind.fence('only if the stream has seen no greater fencing token'),
  '--znode <path>': kind.name('only if this znode exists, and --fence is its czxid'),
  '--view <n>': kind.count('only if this is the newest view, and it is open'),
  ...idempotency,
  ...dataOptions,
};

export const append = command({
  description: 'append a record to a stream, or each line of standard input',
  parameters,
  examples: [
    'append -c hello',
    'append -c - < records.txt             # a record for each line',
    'append --file photo.jpg               # one record',
    'append --json -c hello',
    'append -c hello --expect-seq 4',
    'append paid -s orders --key order7 --expect-last 12',
    'append remind -s jobs --delay 1h --idempotency-key remind-ann',
    'append -c hello -s orders --fence 7 --view 2',
    'append -c hello --znode /lock/n0000000003 --fence 912',
  ],
  async run(given, context) {
    const ways = [given.data, given.content, given.file].filter((way) => way !== undefined);
    if (ways.length === 0)
      throw new UsageError('nothing to append: give DATA, -c - for standard input, or --file FILE');
    if (ways.length > 1) throw new UsageError('give only one of DATA, -c DATA and --file');
    const argument = given.data ?? given.content;
    const isLines = isStandardInput(argument);
    const options = appendOptions(given, isLines);
    if (isLines) return appendLines(context, standardInput(context), options, given.encoded);
    const data = await givenData('data', argument, given, context);
    const client = await context.connect();
    const result = await client.append(data, { ...options, ...context.limits() });
    context.report(result, String(result.seq));
  },
});

/**
 * The client library's options for the flags of `append`.
 * @param isLines each line of standard input is a record.
 * @throws UsageError
 */
function appendOptions(given: Values<typeof parameters>, isLines: boolean): AppendOptions {
  const { stream, key, delay, expectLast, fence, znode, view, idempotencyKey } = given;
  if (znode !== undefined && fence === undefined)
    throw new UsageError('--znode needs its czxid as --fence');
  if (expectLast !== undefined && key === undefined)
    throw new UsageError('--expect-last needs --key');
  if (expectLast !== undefined && isLines)
    throw new UsageError('--expect-last is for one record, not for each line of standard input');
  const expectSeq = expectLast === undefined ? given.expectSeq : { lastOfKey: expectLast };
  return {
    ...defined({ stream, key, delayMillis: delay, expectSeq, view, idempotencyKey }),
    ...(fence === undefined ? heldFence() : { fence: znode ? { znode, token: fence } : fence }),
  };
}

/** The options for appending line number `line` (from 1): its own sequence and idempotency key. */
function optionsOfLine(options: AppendOptions, line: number): AppendOptions {
  const { expectSeq, idempotencyKey } = options;
  return {
    ...options,
    ...(typeof expectSeq === 'number' && { expectSeq: expectSeq + line - 1 }),
    ...(idempotencyKey !== undefined && { idempotencyKey: `${idempotencyKey}/${line}` }),
  };
}

/** Appends each line of `input` as a record. @throws the first error, with its line number */
export async function appendLines(
  context: CommandContext,
  input: Input,
  conditions: AppendOptions,
  isEncoded = false,
): Promise<void> {
  const client = await context.connect();
  const options = { ...conditions, timeoutMillis: timeLimitOf(context.options) };
  const appended = { count: 0, firstSeq: 0, lastSeq: 0 };
  const errors: { readonly line: number; readonly error: Error }[] = [];
  const count = (result: AppendResult): void => {
    appended.count += 1;
    appended.firstSeq ||= result.seq;
    appended.lastSeq = result.seq;
    if (context.json) printJson(result);
  };
  /** The appends in flight, oldest first. Each resolves with the size of its record, bytes. */
  const inFlight: Promise<number>[] = [];
  let [line, readBytes, inFlightBytes] = [0, 0, 0];
  const send = async (record: Uint8Array, line: number): Promise<number> => {
    const appending = client.append(record, optionsOfLine(options, line));
    await appending.then(count, (error: Error) => errors.push({ line, error }));
    return record.length;
  };
  await withProgress('appended', async (update) => {
    const totalBytes = inputFileBytes();
    try {
      for await (const text of lines(input)) {
        if (errors.length > 0) break;
        const record = isEncoded ? dataOf(textOfBytes(text)) : text;
        inFlight.push(send(record, ++line));
        inFlightBytes += record.length;
        readBytes += text.length + 1;
        // No progress bar if the input is a terminal: it would overwrite what the user types.
        if (!process.stdin.isTTY) update(readBytes, totalBytes, counted(appended.count, 'record'));
        while (inFlight.length >= inFlightRecordsMax || inFlightBytes >= inFlightBytesMax) {
          inFlightBytes -= (await inFlight.shift()) ?? 0;
        }
      }
    } catch (error) {
      errors.push({ line: line + 1, error: error as Error });
    }
    await Promise.all(inFlight);
  });
  // Errors do not arrive in the order of the lines. The earliest line is reported, because its
  // outcome may be in doubt.
  const [first] = errors.sort((a, b) => a.line - b.line);
  if (first !== undefined) {
    const where = `line ${first.line} (${appended.count} other lines were appended)`;
    first.error.message = `${where}: ${first.error.message}`;
    throw first.error;
  }
  if (context.json || appended.count === 0) return;
  const { firstSeq, lastSeq } = appended;
  print(`${counted(appended.count, 'record')} appended, sequence ${firstSeq} to ${lastSeq}`);
}

/** The size of standard input; 0 if it is not a file. */
function inputFileBytes(): number {
  const input = fstatSync(0);
  return input.isFile() ? input.size : 0;
}
