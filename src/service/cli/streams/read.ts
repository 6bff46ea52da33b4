/**
 * `quorate read`, `follow` and `query`: print the records of a stream page by page, in either
 * direction, or as they arrive.
 */

import { printable } from '../../../core/base/text/one-line.ts';
import type { FollowOptions, ReadOptions, ReadResult } from '../../client/types/calls.ts';
import { consistencyOf, defined, freshness, kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { type CommandContext, outputFlushed, print, printJson } from '../common/context.ts';
import { withOutageNotice } from '../common/outage-notice.ts';
import { shownData } from '../text/notation.ts';
import { jsonBytes } from '../text/printable.ts';

/** A record to print. `stream` is set only when a prefix is followed. */
type StreamRecord = ReadResult['records'][number] & { readonly stream?: string };

const pageRecords = 1000;

/** The key of the parameter `--stream`. The shell's command `use` sets its default by this key. */
export const streamOption = '-s, --stream <name>';

/** The parameter `--stream` of a command. @param verb what the command does with the stream */
export function streamTo(verb: string) {
  return { [streamOption]: kind.name(`the stream to ${verb}`, { default: 'log' }) };
}

const fromOption = {
  '--from <seq>': kind.count('first sequence number (default: the oldest record)'),
};
const keyOption = { '--key <text>': kind.name('only records with this key') };

const query = command({
  description: 'list records with sequence number, term and data',
  parameters: {
    ...fromOption,
    '--limit <n>': kind.whole('maximum number of records (default: all)'),
    '-f, --follow': kind.flag('then print new records until Ctrl-C'),
    ...streamTo('list'),
    ...freshness,
  },
  examples: ['query', 'query --from 100 --limit 10', 'query --follow --json'],
  async run({ stream, from, limit = Number.POSITIVE_INFINITY, follow, ...given }, context) {
    let left = limit;
    let next: FollowOptions | undefined;
    const options = { stream, from, consistency: consistencyOf(given) };
    for await (const page of pagesOf(context, options, limit)) {
      const { records, streamId, nextSeq } = page;
      if (next === undefined && !context.json) print(headLine(page));
      for (const record of records) show(record, context.json, termLine);
      left -= records.length;
      const last = records.at(-1);
      const seq = last === undefined ? (next?.from ?? from ?? nextSeq) : last.seq + 1;
      next = { stream, from: seq, ...(streamId !== 0 && { streamId }) };
    }
    if (follow && next && left > 0) await followRecords(context, next, left, termLine);
  },
});

const read = command({
  description: 'list records with sequence number, time and data',
  parameters: {
    ...fromOption,
    '--since <time>': kind.since('begin at a time, such as 10m (ago) or 2026-11-20T06:00Z', {
      conflicts: ['from'],
    }),
    '-r, --reverse': kind.flag(
      'list backwards, from the newest, from --from, or from before --since',
    ),
    '--limit <n>': kind.count('maximum number of records (default: all)'),
    ...keyOption,
    ...streamTo('read'),
    ...freshness,
  },
  examples: ['read --limit 10', 'read --reverse --limit 10', 'read -s orders --since 10m'],
  async run({ stream, from, since, reverse, key, limit, ...given }, context) {
    const consistency = consistencyOf(given);
    const options = defined({ stream, from, since, backwards: reverse, key, consistency });
    for await (const { records } of pagesOf(context, options, limit)) {
      for (const record of records) show(record, context.json, timeLine);
    }
  },
});

const follow = command({
  description: 'list records, then print new ones until Ctrl-C',
  parameters: {
    ...fromOption,
    '--limit <n>': kind.count('stop after this many records'),
    ...keyOption,
    ...streamTo('follow'),
    '--prefix <text>': kind.name('follow all streams whose names begin with this', {
      conflicts: ['stream', 'from', 'key'],
    }),
  },
  examples: ['follow', 'follow -s orders --from 100 --json', 'follow --prefix orders/'],
  run({ stream, from, key, prefix, limit = Number.POSITIVE_INFINITY }, context) {
    const source = prefix === undefined ? defined({ stream, from, key }) : { prefix };
    return followRecords(context, source, limit, timeLine);
  },
});

/** The commands that print records. */
export const readCommands = { query, read, follow };

/**
 * Reads the records that exist now, page by page. Yields at least one page, which may be empty.
 * @param limit the most records in all pages together
 */
async function* pagesOf(
  { connect, limits }: CommandContext,
  first: ReadOptions,
  limit = Number.POSITIVE_INFINITY,
): AsyncGenerator<ReadResult> {
  const client = await connect();
  let options = first;
  let left = limit;
  // The end of the stream at the first answer. Reading stops there, even if more is appended.
  let end: number | undefined;
  do {
    // Even with a limit of 0, one record is requested: the answer has the stream's length.
    const size = Math.max(1, Math.min(left, pageRecords));
    const page = await client.read({ ...options, limit: size, ...limits() });
    end ??= page.nextSeq;
    const records = page.records.slice(0, left);
    yield { ...page, records };
    await outputFlushed();
    left -= records.length;
    const last = records.at(-1);
    if (last === undefined) return;
    const next = options.backwards ? last.seq - 1 : last.seq + 1;
    if (options.backwards ? next < page.firstSeq : next >= end) return;
    options = { ...options, from: next, since: undefined, streamId: page.streamId };
  } while (left > 0);
}

/** Prints existing and new records, until Ctrl-C or until `limit` is reached. */
async function followRecords(
  { connect, json, signal }: CommandContext,
  source: FollowOptions,
  limit: number,
  lineOf: typeof timeLine,
): Promise<void> {
  const client = await connect();
  let left = limit;
  await withOutageNotice(client, async () => {
    for await (const record of client.follow({ ...source, signal })) {
      show(record, json, lineOf);
      await outputFlushed();
      left -= 1;
      if (left === 0) return;
    }
  });
}

function show(record: StreamRecord, json: boolean, lineOf: typeof timeLine): void {
  if (json) printJson(recordJson(record));
  else print(lineOf(record));
}

/** A record as JSON. */
function recordJson({ stream, seq, index, term, timeMillis, key, data }: StreamRecord): object {
  const time = new Date(timeMillis).toISOString();
  return { stream, seq, index, term, time, key, ...jsonBytes('data', data) };
}

function timeLine({ stream, seq, timeMillis, data }: StreamRecord): string {
  const name = stream === undefined ? '' : `${printable(stream)}  `;
  return `${name}${seq}  ${new Date(timeMillis).toISOString()}  ${shownData(data)}`;
}

function termLine({ seq, term, data }: StreamRecord): string {
  return `  ${seq}  term ${term}  ${shownData(data)}`;
}

/**
 * The heading of `query`: the number of records, and where they begin if older ones were trimmed.
 */
function headLine({ firstSeq, nextSeq }: ReadResult): string {
  const trimmed = firstSeq === 1 ? '' : `, below ${firstSeq} trimmed`;
  return `Log entries (${nextSeq - firstSeq} total${trimmed}):`;
}
