/**
 * `quorate work` runs a command for each record that its consumer group delivers. `quorate group`
 * lists, pauses, resumes and deletes groups, and lists and retries their dead letters.
 *
 * Invariant: `work` returns only after all its commands have ended.
 */

import { InvalidArgumentError } from 'commander';
import { deliveriesMaxDefault, leaseTtlMillisDefault } from '../../base/limits.js';
import { printable } from '../../base/text/one-line.js';
import type { ConsumeOptions, Job } from '../../client/types/group-shapes.js';
import { consistencyOf, freshness, kind, passable, readCount } from '../common/arguments.js';
import { ChildCommand, graceShare, onEndSignals } from '../common/child-command.js';
import { command } from '../common/command.js';
import { type CommandContext, print, printJson, warn } from '../common/context.js';
import { exitCodes } from '../common/error-text.js';
import { withOutageNotice } from '../common/outage-notice.js';
import { kindOf, type Values } from '../common/parameters.js';
import { table } from '../text/table.js';

const seqOrEnd = kindOf<number | 'end'>((text) => {
  if (text === 'end') return text;
  if (/^\d+$/.test(text)) return readCount(text);
  throw new InvalidArgumentError('Expected a sequence number or "end".');
});

/**
 * The parameters of `work`. Most declare no default, because the client library has the defaults.
 */
const workParameters = {
  '<queue>': kind.name('name of the stream'),
  '<command...>': kind.text('command to run for each record, after --'),
  '-g, --group <name>': kind.name('workers of the same group share the records', {
    default: 'workers',
  }),
  '--from <seq>': seqOrEnd('where a new group begins, or "end" (default: the oldest record)'),
  '--concurrency <n>': kind.count('number of commands that run at once (default: 1)'),
  '--limit <n>': kind.count('stop after this many commands'),
  '--retry <time>': kind.age('delay after a failure; doubles each time (default: 1s)'),
  '--deliveries <n>': kind.count('give up a record after this many (default: 5)'),
  '--dead-letters <name>': kind.name(
    'stream for records that were given up (default: dead/QUEUE/GROUP)',
  ),
  '--ack-timeout <time>': kind.age('stop a command that takes longer (default: 30m)'),
  '--ttl <time>': kind.age('time until others take over if this process fails (default: 10s)'),
  '--delete-acknowledged': kind.flag('delete records that all groups have acknowledged'),
};

type WorkValues = Values<typeof workParameters>;

/** The command that consumes a stream. */
export const work = command({
  description: 'run a command for each record of a stream, shared among workers',
  parameters: workParameters,
  notes: `
The command gets the record on standard input, and QUORATE_STREAM, QUORATE_SEQ,
QUORATE_KEY and QUORATE_DELIVERIES in its environment. Exit code 0 acknowledges
the record. After any other exit code, the record is delivered again.`,
  examples: [
    'work jobs -- ./job.sh',
    'work jobs --concurrency 4 --ack-timeout 5m -- ./job.sh',
    'work jobs --limit 1 -- cat',
  ],
  run: runJobs,
});

/**
 * Runs the child command for each delivered record, until a signal or `--limit`.
 * @returns the exit code.
 */
async function runJobs(given: WorkValues, context: CommandContext): Promise<number> {
  const args = passable(given.command);
  const client = await context.connect();
  const { ackTimeout = leaseTtlMillisDefault } = given;
  const ttlMillis = given.ttl ?? Math.min(ackTimeout, leaseTtlMillisDefault);
  const stopping = new AbortController();
  const running = new Set<ChildCommand>();
  let left = given.limit ?? Number.POSITIVE_INFINITY;
  let unstarted: ChildCommand | undefined;
  const handle = async (job: Job): Promise<void> => {
    const { seq, key, deliveries, data: input } = job;
    const environment = jobEnvironment(given.queue, job);
    const output = context.json ? process.stderr : process.stdout;
    const child = new ChildCommand(args, { environment, input, output });
    // A command that cannot be started would fail for every record, so the worker stops.
    if (!child.hasStarted) unstarted = child;
    left -= 1;
    if (left === 0 || !child.hasStarted) stopping.abort();
    const stop = (): void => child.stop(ttlMillis * graceShare);
    job.signal.addEventListener('abort', stop);
    running.add(child);
    const exitCode = await child.exited.finally(() => {
      running.delete(child);
      job.signal.removeEventListener('abort', stop);
    });
    if (context.json) printJson({ seq, key, deliveries, exitCode, stopped: child.wasStopped });
    job.signal.throwIfAborted();
    if (exitCode !== 0) throw new Error(`the command exited with code ${exitCode}`);
  };
  let signals = 0;
  const restoreSignals = onEndSignals((signal) => {
    stopping.abort();
    signals += 1;
    if (signals > 1) for (const child of running) child.pass(signal);
    else if (running.size > 0) warn('waiting for the running commands; repeat to stop them');
  });
  context.signal?.addEventListener('abort', () => stopping.abort());
  const options = { ...consumeOptions(given), signal: stopping.signal };
  try {
    await withOutageNotice(client, () => client.consume(options, handle));
  } finally {
    await Promise.allSettled([...running].map(({ exited }) => exited));
    restoreSignals();
  }
  return (await unstarted?.exited) ?? exitCodes.done;
}

function jobEnvironment(stream: string, { seq, key = '', deliveries }: Job) {
  return {
    QUORATE_STREAM: stream,
    QUORATE_SEQ: String(seq),
    QUORATE_KEY: key,
    QUORATE_DELIVERIES: String(deliveries),
  };
}

function consumeOptions(given: WorkValues): ConsumeOptions {
  return {
    stream: given.queue,
    group: given.group,
    from: given.from,
    concurrency: given.concurrency,
    retryMillis: given.retry,
    deliveriesMax: given.deliveries,
    deadLetterStream: given.deadLetters,
    ackTimeoutMillis: given.ackTimeout,
    ttlMillis: given.ttl,
    deleteAcknowledged: given.deleteAcknowledged,
    onError: (error, { seq, deliveries }) => {
      const why = error instanceof Error ? error.message : String(error);
      const isLast = deliveries === (given.deliveries ?? deliveriesMaxDefault);
      const next = isLast ? '; it goes to the dead letters' : '';
      warn(`record ${seq} failed (delivery ${deliveries}): ${why}${next}`);
    },
  };
}

const streamName = { '<stream>': kind.name('name of the stream') };
const groupName = { ...streamName, '<group>': kind.name('name of the group') };

const ls = command({
  description: 'list the groups of a stream, and how many records they have left',
  parameters: { ...streamName, ...freshness },
  examples: ['group ls jobs', 'group ls jobs --json'],
  async run({ stream, ...given }, { connect, limits, json }) {
    const client = await connect();
    const groups = await client.groups({ stream, consistency: consistencyOf(given), ...limits() });
    const head = ['NAME', 'WAITING', 'HELD', 'DELAYED', 'FIRST OPEN', 'TRIMMED', 'STATE'];
    const rows = groups.map(({ name, waiting, held, delayed, firstOpenSeq, trimmed, isPaused }) => [
      printable(name),
      ...[waiting, held, delayed, firstOpenSeq, trimmed].map(String),
      isPaused ? 'paused' : 'active',
    ]);
    if (json) for (const group of groups) printJson(group);
    else if (rows.length === 0) print('no groups: the first worker creates one');
    else print(await table(head, rows));
  },
});

/** The command that pauses, resumes or deletes a group. */
function groupChange(verb: 'pause' | 'resume' | 'delete', description: string) {
  return command({
    description,
    parameters: groupName,
    examples: [`group ${verb} jobs workers`],
    async run({ stream, group }, { connect, limits, report }) {
      const client = await connect();
      await client[`${verb}Group`](group, { stream, ...limits() });
      report({ stream, [`${verb}d`]: group }, `${verb}d the group "${printable(group)}"`);
    },
  });
}

const pause = groupChange(
  'pause',
  'deliver no more records to a group; its workers finish theirs, and wait',
);
const resume = groupChange('resume', 'deliver records to a paused group again');
const deleteGroup = groupChange('delete', 'delete a group, but no record');

const deadLetterSource = {
  ...groupName,
  '--dead-letters <name>': kind.name('the stream that has them (default: dead/STREAM/GROUP)'),
};

const dead = command({
  description: 'list the records that a group has given up, with their last errors',
  parameters: deadLetterSource,
  examples: ['group dead jobs workers', 'group dead jobs workers --json'],
  async run({ stream, group, deadLetters: deadLetterStream }, { connect, limits, json }) {
    const client = await connect();
    const letters = client.deadLetters({ stream, group, deadLetterStream, ...limits() });
    const rows: string[][] = [];
    for await (const { seq, key, timeMillis, failure } of letters) {
      const time = new Date(timeMillis).toISOString();
      const about = [failure?.seq ?? '-', failure?.deliveries ?? '-'].map(String);
      if (json) printJson({ seq, key, time, failure });
      else rows.push([String(seq), time, ...about, printable(failure?.error ?? '-')]);
    }
    if (json) return;
    const head = ['LETTER', 'TIME', 'RECORD', 'DELIVERIES', 'ERROR'];
    print(rows.length === 0 ? 'no dead letters' : await table(head, rows));
  },
});

const retry = command({
  description: 'append the dead letters of a group to its stream again, and delete them',
  parameters: {
    ...deadLetterSource,
    '--limit <n>': kind.count('retry only this many, the oldest first'),
    '--to-all-groups': kind.flag('allow that other groups get these records a second time'),
  },
  examples: ['group retry jobs workers', 'group retry jobs workers --limit 1'],
  async run({ deadLetters: deadLetterStream, ...given }, { connect, limits, report }) {
    const { stream, group, limit, toAllGroups } = given;
    const client = await connect();
    const options = { stream, group, deadLetterStream, limit, toAllGroups, ...limits() };
    const retried = await client.retryDeadLetters(options);
    report({ stream, group, retried }, `dead letters that are back in the queue: ${retried}`);
  },
});

/** The commands for consumer groups. */
export const group = command({
  description: 'manage consumer groups and their dead letters',
  subcommands: { ls, pause, resume, dead, retry, delete: deleteGroup },
});
