/**
 * `quorate stream …`: shows streams, seals, trims and deletes them, opens views, and sets the
 * retention. Each change prints the new state of the stream.
 */

import { invalidInput } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { formatDuration } from '../../../core/base/text/units.ts';
import type { StreamsResult } from '../../client/types/calls.ts';
import { consistencyOf, defined, freshness, kind, readSize } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { outputFlushed, print, printJson } from '../common/context.ts';
import { kindOf } from '../common/parameters.ts';
import { counted, labelled } from '../text/folded.ts';
import { table } from '../text/table.ts';

type NamedStream = StreamsResult['streams'][number];
type State = NamedStream['state'];

const pageStreams = 1000;

/** Number of views that `info` shows; `--json` prints all in the answer. */
const viewsShownMax = 10;

const streamName = { '<name>': kind.name('name of the stream') };
const createdName = { '<name>': kind.name('name of the stream; created if it does not exist') };
const forced = { '--force': kind.flag('also delete records that a group has not acknowledged') };
const size = kindOf((text) => readSize(text, 1));

const ls = command({
  description: 'list streams',
  parameters: {
    '[prefix]': kind.name('only streams whose names begin with this', { default: '' }),
    '--limit <n>': kind.count('maximum number of streams (default: all)'),
    ...freshness,
  },
  examples: ['stream ls', 'stream ls orders/ --json'],
  async run({ prefix, limit = Number.POSITIVE_INFINITY, ...given }, { connect, limits, json }) {
    const client = await connect();
    const consistency = consistencyOf(given);
    const found: NamedStream[] = [];
    for (let left = limit, after = ''; left > 0;) {
      const options = { prefix, after, consistency, limit: Math.min(left, pageStreams) };
      const page = await client.streams({ ...options, ...limits() });
      if (json) for (const { name, state } of page.streams) printJson({ name, ...state });
      else found.push(...page.streams);
      await outputFlushed();
      left -= page.streams.length;
      after = page.streams.at(-1)?.name ?? after;
      if (!page.more) break;
    }
    if (!json) print(await streamsText(found));
  },
});

const info = command({
  description: 'show the sequence numbers, views, fence and retention of a stream',
  parameters: { ...streamName, ...freshness },
  examples: ['stream info log', 'stream info orders --json'],
  async run({ name, ...given }, { connect, limits, report }) {
    const client = await connect();
    const state = await client.tail({
      stream: name,
      consistency: consistencyOf(given),
      ...limits(),
    });
    report({ name, ...state }, streamText(name, state));
  },
});

const seal = command({
  description: 'close the newest view of a stream permanently',
  parameters: { ...createdName, '--view <n>': kind.count('only if this is the newest view') },
  examples: ['stream seal orders', 'stream seal orders --view 2'],
  async run({ name, view }, { connect, limits, report }) {
    const client = await connect();
    const { state } = await client.seal({ stream: name, ...defined({ view }), ...limits() });
    report({ name, ...state }, sealedText(state));
  },
});

const openView = command({
  description: 'open the next view of a sealed stream',
  parameters: {
    ...streamName,
    '--after <n>': kind.count('number of the newest view, which must be sealed', {
      required: true,
    }),
  },
  examples: ['stream open-view orders --after 1'],
  async run({ name, after }, { connect, limits, report }) {
    const client = await connect();
    const { state } = await client.openView(after, { stream: name, ...limits() });
    report({ name, ...state }, `view ${after + 1} is open and begins at ${state.nextSeq}`);
  },
});

const trim = command({
  description: 'delete the oldest records of a stream',
  parameters: {
    ...streamName,
    '--before <seq>': kind.count('sequence number of the first record to keep', { required: true }),
    ...forced,
  },
  examples: ['stream trim orders --before 1000'],
  async run({ name, before, force }, { connect, limits, report }) {
    const client = await connect();
    const { state } = await client.trim(before, { stream: name, force, ...limits() });
    report({ name, ...state }, `the oldest record is now ${state.firstSeq}`);
  },
});

const retention = command({
  description: 'show or set how many records a stream keeps',
  parameters: {
    ...createdName,
    '--records <n>': kind.count('keep at most this many records'),
    '--bytes <size>': size('keep at most this much, such as 2GiB, and always the newest record'),
    '--age <time>': kind.age('keep records for this time, such as 90s, 10m, 2h or 7d'),
    ...forced,
    '--none': kind.flag('remove all limits', { conflicts: ['records', 'bytes', 'age', 'force'] }),
  },
  notes: `
Records that a consumer group has not acknowledged are kept. For a queue, start
a worker first: it creates the group.`,
  examples: ['stream retention orders', 'stream retention orders --records 10000 --age 7d'],
  async run({ name, records, bytes, age, force, none }, { connect, limits, report }) {
    const wanted = defined({ recordsMax: records, bytesMax: bytes, ageMillisMax: age });
    const hasLimits = Object.keys(wanted).length > 0;
    if (force && !hasLimits) throw invalidInput('--force needs --records, --bytes or --age');
    const client = await connect();
    const options = { stream: name, ...limits() };
    if (none || hasLimits) {
      const { state } = await client.setRetention({ ...wanted, ...defined({ force }) }, options);
      report({ name, ...state }, `keeps ${retentionText(state)}`);
    } else {
      const state = await client.tail(options);
      report({ name, ...state.retention }, `keeps ${retentionText(state)}`);
    }
  },
});

const deleteStream = command({
  description: 'delete a stream with its records and groups',
  parameters: streamName,
  examples: ['stream delete orders'],
  async run({ name }, { connect, limits, report }) {
    const client = await connect();
    const { records, groups } = await client.deleteStream(name, limits());
    const text = `deleted the stream "${printable(name)}" (records: ${records}, groups: ${groups})`;
    report({ deleted: name, records, groups }, text);
  },
});

/** The commands for streams. */
export const stream = command({
  description: 'list, seal, trim and delete streams, and set their retention',
  subcommands: { ls, info, seal, 'open-view': openView, trim, retention, delete: deleteStream },
});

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
    `records    ${nextSeq - firstSeq}, ${counted(bytes, 'byte')}`,
    `sequences  oldest ${firstSeq}, next ${nextSeq}`,
    `fence      ${fence === 0 ? 'none' : fence}`,
    `keeps      ${retentionText(state)}`,
  ];
  const hidden = Math.max(0, views.length - viewsShownMax);
  const shown = views.slice(hidden).map(({ view, firstSeq: begin, endSeq }) => {
    return `${view}: from ${begin}, ${endSeq === null ? 'open' : `sealed at ${endSeq}`}`;
  });
  if (hidden > 0) shown.unshift(`${hidden} older views: use --json to list them`);
  return [...lines, ...labelled('views', shown, 11)].join('\n');
}

function sealedText({ views, nextSeq }: State): string {
  const newest = views.at(-1);
  return `view ${newest?.view ?? 1} is sealed and ends before ${newest?.endSeq ?? nextSeq}`;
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
    ...(retention.force ? ['forced'] : []),
  ];
}
