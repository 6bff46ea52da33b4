/**
 * `quorate stream …`: shows streams, seals, trims and deletes them, opens views, and sets the
 * retention. Each change prints the new state of the stream.
 */

import { formatDuration } from '../../base/units.js';
import type { RetentionLimits, StreamsResult } from '../../client/types/calls.js';
import type { Consistency } from '../base/arguments.js';
import { type CommandContext, print, printJson, taken } from '../base/context.js';
import { printable } from '../text/printable.js';
import { table } from '../text/table.js';

type NamedStream = StreamsResult['streams'][number];
type State = NamedStream['state'];

const pageStreams = 1000;

/** Number of views that `info` shows; `--json` prints all in the answer. */
const viewsShownMax = 10;

/** Lists streams, page by page. */
export async function listStreams(
  { client, json, timeoutMillis, timeoutMillisEach }: CommandContext,
  words: {
    readonly prefix: string;
    readonly limit: number | null;
    readonly consistency: Consistency;
  },
): Promise<void> {
  const { prefix, consistency } = words;
  const found: NamedStream[] = [];
  let left = words.limit ?? Number.POSITIVE_INFINITY;
  let after = '';
  let isFirst = true;
  while (left > 0) {
    const limit = Math.min(left, pageStreams);
    const timeout = isFirst ? timeoutMillis : timeoutMillisEach;
    const options = { prefix, after, limit, consistency, timeoutMillis: timeout } as const;
    const page = await client.streams(options);
    isFirst = false;
    if (json) for (const { name, state } of page.streams) printJson({ name, ...state });
    else found.push(...page.streams);
    await taken();
    left -= page.streams.length;
    after = page.streams.at(-1)?.name ?? after;
    if (!page.more) break;
  }
  if (json) return;
  print(await streamsText(found));
}

/** Shows the state of one stream. */
export async function showStream(
  { client, json, timeoutMillis }: CommandContext,
  name: string,
  consistency: Consistency,
): Promise<void> {
  const state = await client.tail({ stream: name, consistency, timeoutMillis });
  if (json) printJson({ name, ...state });
  else print(streamText(name, state));
}

/** Seals the newest view. */
export async function seal(
  context: CommandContext,
  name: string,
  view: number | null,
): Promise<void> {
  const { client, timeoutMillis } = context;
  const only = view === null ? {} : { view };
  const { state } = await client.seal({ stream: name, ...only, timeoutMillis });
  report(context, name, state, sealedText(state));
}

/** Opens the view that follows `after`. */
export async function openView(
  context: CommandContext,
  name: string,
  after: number,
): Promise<void> {
  const { client, timeoutMillis } = context;
  const { state } = await client.openView(after, { stream: name, timeoutMillis });
  report(context, name, state, `view ${after + 1} is open and begins at ${state.nextSeq}`);
}

/** Deletes records below `beforeSeq`. */
export async function trim(
  context: CommandContext,
  name: string,
  beforeSeq: number,
): Promise<void> {
  const { client, timeoutMillis } = context;
  const { state } = await client.trim(beforeSeq, { stream: name, timeoutMillis });
  report(context, name, state, `the oldest record is now ${state.firstSeq}`);
}

/** Deletes a stream. */
export async function deleteStream(
  { client, json, timeoutMillis }: CommandContext,
  name: string,
): Promise<void> {
  const { records, groups } = await client.deleteStream(name, { timeoutMillis });
  if (json) printJson({ deleted: name, records, groups });
  else print(`deleted the stream "${printable(name)}" (records: ${records}, groups: ${groups})`);
}

/** Sets the retention of a stream. */
export async function setRetention(
  context: CommandContext,
  name: string,
  limits: RetentionLimits,
): Promise<void> {
  const { client, timeoutMillis } = context;
  const { state } = await client.setRetention(limits, { stream: name, timeoutMillis });
  report(context, name, state, `keeps ${retentionText(state)}`);
}

/** Shows the retention of a stream. */
export async function showRetention(context: CommandContext, name: string): Promise<void> {
  const { client, json, timeoutMillis } = context;
  const state = await client.tail({ stream: name, timeoutMillis });
  if (json) printJson({ name, ...state.retention });
  else print(`keeps ${retentionText(state)}`);
}

async function streamsText(streams: readonly NamedStream[]): Promise<string> {
  if (streams.length === 0) return 'no streams';
  const rows = streams.map(({ name, state }) => [
    printable(name),
    String(state.nextSeq - state.firstSeq),
    String(state.firstSeq),
    String(state.nextSeq),
    String(state.bytes),
    viewText(state),
    state.fence === 0 ? '-' : String(state.fence),
    limitsOf(state).length === 0 ? '-' : limitsOf(state).join(', '),
  ]);
  return table(['NAME', 'RECORDS', 'FIRST', 'NEXT', 'BYTES', 'VIEW', 'FENCE', 'KEEPS'], rows);
}

function streamText(name: string, state: State): string {
  const { firstSeq, nextSeq, bytes, fence, views } = state;
  const lines = [
    `stream     ${printable(name)}`,
    `records    ${nextSeq - firstSeq}, ${bytes} bytes`,
    `sequences  oldest ${firstSeq}, next ${nextSeq}`,
    `fence      ${fence === 0 ? 'none' : fence}`,
    `keeps      ${retentionText(state)}`,
  ];
  const hidden = Math.max(0, views.length - viewsShownMax);
  const shown = views.slice(hidden).map(({ view, firstSeq: begin, endSeq }) => {
    return `${view}: from ${begin}, ${endSeq === null ? 'open' : `sealed at ${endSeq}`}`;
  });
  if (hidden > 0) shown.unshift(`${hidden} older views: use --json to list them`);
  const reported = shown.map((line, at) => `${(at === 0 ? 'views' : '').padEnd(11)}${line}`);
  return [...lines, ...reported].join('\n');
}

function sealedText({ views, nextSeq }: State): string {
  const newest = views.at(-1);
  return `view ${newest?.view ?? 1} is sealed and ends before ${newest?.endSeq ?? nextSeq}`;
}

function report({ json }: CommandContext, name: string, state: State, line: string): void {
  if (json) printJson({ name, ...state });
  else print(line);
}

function viewText({ views }: State): string {
  const newest = views.at(-1);
  if (newest === undefined) return '1';
  return newest.endSeq === null ? String(newest.view) : `${newest.view}, sealed`;
}

function retentionText(state: State): string {
  const limits = limitsOf(state);
  return limits.length === 0 ? 'everything' : limits.join(', ');
}

function limitsOf({ retention }: State): readonly string[] {
  const { recordsMax, bytesMax, ageMillisMax } = retention;
  return [
    ...(recordsMax === null ? [] : [`${recordsMax} records`]),
    ...(bytesMax === null ? [] : [`${bytesMax} bytes`]),
    ...(ageMillisMax === null ? [] : [formatDuration(ageMillisMax)]),
  ];
}
