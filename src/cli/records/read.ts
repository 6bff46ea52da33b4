/**
 * `quorate read`, `follow` and `query`: print the records of a stream page by page, in either
 * direction, or as they arrive.
 */

import type { FollowOptions, ReadResult } from '../../client/types/calls.js';
import { type Consistency, defined } from '../base/arguments.js';
import { type CommandContext, print, printJson, taken } from '../base/context.js';
import { withOutageNotice } from '../base/outage-notice.js';
import { shownData } from '../text/notation.js';
import { jsonBytes, printable } from '../text/printable.js';

/** It has the name of its stream if a prefix is followed. */
type StreamRecord = ReadResult['records'][number] & { readonly stream?: string };

const pageRecords = 1000;

/** What to read. */
export interface ReadArguments {
  readonly stream: string;
  /** Only the records with this key. */
  readonly key?: string;
  /** Null: from the first record kept, or backwards from the last. */
  readonly from: number | null;
  /** Instead of `from`: milliseconds since 1970. */
  readonly sinceMillis: number | null;
  readonly backwards: boolean;
  /** Maximum number of records; null: all. */
  readonly limit: number | null;
  readonly consistency: Consistency;
}

/** Prints existing records. */
export async function readRecords(context: CommandContext, words: ReadArguments): Promise<void> {
  const { client, timeoutMillis, timeoutMillisEach } = context;
  const { stream, key, backwards, consistency } = words;
  let left = words.limit ?? Number.POSITIVE_INFINITY;
  let start: { from?: number; since?: number; streamId?: number } =
    words.sinceMillis === null ? place(words.from) : { since: words.sinceMillis };
  // The first answer contains the end of the stream; later records were not requested.
  let end: number | null = null;
  while (left > 0) {
    const limit = Math.min(left, pageRecords);
    const timeout = end === null ? timeoutMillis : timeoutMillisEach;
    const options = { stream, backwards, limit, consistency, timeoutMillis: timeout } as const;
    const page: ReadResult = await client.read({ ...options, ...start, ...defined({ key }) });
    end ??= page.nextSeq;
    const last = page.records.at(-1);
    if (last === undefined) return;
    for (const record of page.records) showTimed(record, context.json);
    await taken();
    left -= page.records.length;
    const next = backwards ? last.seq - 1 : last.seq + 1;
    if (backwards ? next < page.firstSeq : next >= end) return;
    start = { from: next, streamId: page.streamId };
  }
}

/** Prints existing and new records, until Ctrl-C or until `limit` is reached. */
export async function followRecords(
  context: CommandContext,
  words: Pick<ReadArguments, 'from' | 'limit'> &
    Pick<FollowOptions, 'stream' | 'streamId' | 'key' | 'prefix'>,
  show = showTimed,
): Promise<void> {
  const { client, json, interrupt } = context;
  const { from, limit, ...source } = words;
  let left = limit ?? Number.POSITIVE_INFINITY;
  await withOutageNotice(context, async () => {
    for await (const record of client.follow({ ...source, ...place(from), ...interrupt })) {
      show(record, json);
      await taken();
      left -= 1;
      if (left === 0) return;
    }
  });
}

/** Where to begin, as an option for the client; null: at an end of the stream. */
function place(from: number | null): { readonly from?: number } {
  return from === null ? {} : { from };
}

/** A record as JSON. */
function recordJson({ stream, seq, index, term, timeMillis, key, data }: StreamRecord): object {
  const time = new Date(timeMillis).toISOString();
  return { stream, seq, index, term, time, key, ...jsonBytes('data', data) };
}

function showTimed(record: StreamRecord, json: boolean): void {
  const { stream, seq, timeMillis, data } = record;
  const name = stream === undefined ? '' : `${printable(stream)}  `;
  if (json) printJson(recordJson(record));
  else print(`${name}${seq}  ${new Date(timeMillis).toISOString()}  ${shownData(data)}`);
}

/** Options of `query`. */
export interface QueryOptions {
  readonly stream: string;
  /** Null: from the first record that is kept. */
  readonly from: number | null;
  /** Maximum number of records; null: all. */
  readonly limit: number | null;
  readonly follow: boolean;
  readonly consistency: Consistency;
}

/** Prints records. */
export async function query(context: CommandContext, options: QueryOptions): Promise<void> {
  const { client, json, timeoutMillis, timeoutMillisEach } = context;
  const { stream, consistency } = options;
  let from = options.from;
  let left = options.limit ?? Number.POSITIVE_INFINITY;
  let isFirst = true;
  let same: { readonly streamId?: number } = {};
  // The first answer contains the end of the log; only --follow prints later records.
  let end = Number.POSITIVE_INFINITY;
  while (isFirst || (left > 0 && (from ?? 0) < end)) {
    // A limit of 0 still requests the number of records.
    const limit = Math.max(1, Math.min(left, pageRecords));
    const timeout = isFirst ? timeoutMillis : timeoutMillisEach;
    const options = { stream, limit, consistency, timeoutMillis: timeout } as const;
    const page: ReadResult = await client.read({ ...options, ...same, ...place(from) });
    if (page.streamId !== 0) same = { streamId: page.streamId };
    if (isFirst) {
      end = page.nextSeq;
      if (!json) print(headLine(page));
    }
    isFirst = false;
    for (const record of page.records.slice(0, Math.min(left, pageRecords))) show(record, json);
    await taken();
    left = Math.max(0, left - page.records.length);
    const last = page.records.at(-1);
    from = last === undefined ? (from ?? page.nextSeq) : last.seq + 1;
    if (last === undefined) break;
  }
  if (!options.follow || left === 0) return;
  await followRecords(
    context,
    { stream, ...same, from, limit: Number.isFinite(left) ? left : null },
    show,
  );
}

/** The number of records; and where they begin, if older ones were trimmed. */
function headLine({ firstSeq, nextSeq }: ReadResult): string {
  const trimmed = firstSeq === 1 ? '' : `, below ${firstSeq} trimmed`;
  return `Log entries (${nextSeq - firstSeq} total${trimmed}):`;
}

function show(record: StreamRecord, json: boolean): void {
  if (json) printJson(recordJson(record));
  else print(`  ${record.seq}  term ${record.term}  ${shownData(record.data)}`);
}
