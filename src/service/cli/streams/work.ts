/**
 * `quorate work` runs a command for each record that its consumer group delivers.
 *
 * Invariants: a command has ended before its record is delivered again. `work` returns only after
 * all its commands have ended.
 */

import { InvalidArgumentError } from 'commander';
import { CommandError } from '../../../core/base/errors.ts';
import type { ConsumeOptions, Job } from '../../client/types/group-shapes.ts';
import {
  ackTimeoutMillisDefault,
  deliveriesMaxDefault,
  leaseTtlMillisDefault,
} from '../../model/limits.ts';
import { Guard } from '../../tools/guard/guard.ts';
import { kind, passable, readCount } from '../common/arguments.ts';
import { ChildCommand, lookUp, notFound } from '../common/child-command.ts';
import { command } from '../common/command.ts';
import { type CommandContext, printJson, warn } from '../common/context.ts';
import { exitCodes } from '../common/error-text.ts';
import { withOutageNotice } from '../common/outage-notice.ts';
import { kindOf, type Values } from '../common/parameters.ts';
import { onEndSignals } from '../common/signals.ts';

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
  '--deliveries <n>': kind.count('give up a record after this many failed deliveries (default: 5)'),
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
QUORATE_KEY, QUORATE_DELIVERIES and QUORATE_JOB, a unique idempotency key, in
its environment. Exit code 0 acknowledges the record. After any other exit code,
the record is delivered again.`,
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
  // A mistyped command must not use up the deliveries of a sound record.
  const [file = ''] = args;
  if (lookUp(file) === 'missing') return notFound(file);
  if (lookUp(file) === 'forbidden') throw new CommandError(`${file} is not executable`);
  const client = await context.connect();
  await using guard = await Guard.start();
  const { ackTimeout: timeoutMillis = ackTimeoutMillisDefault } = given;
  const ttlMillis = given.ttl ?? Math.min(timeoutMillis, leaseTtlMillisDefault);
  const output = context.json ? process.stderr : process.stdout;
  const common = { guard, ttlMillis, timeoutMillis, output };
  const stopping = new AbortController();
  const running = new Set<ChildCommand>();
  let left = given.limit ?? Number.POSITIVE_INFINITY;
  let unstarted: ChildCommand | undefined;
  const handle = async (job: Job): Promise<void> => {
    const { seq, key, deliveries, data: input } = job;
    const environment = jobEnvironment(given.queue, job);
    const child = new ChildCommand(args, { ...common, held: job, environment, input });
    // A command that cannot be started would fail for every record, so the worker stops.
    if (child.cannotRun) unstarted = child;
    left -= 1;
    if (left === 0 || child.cannotRun) stopping.abort();
    running.add(child);
    const { exitCode, wasStopped } = await child.ended.finally(() => running.delete(child));
    if (context.json) printJson({ seq, key, deliveries, exitCode, stopped: wasStopped });
    job.signal.throwIfAborted();
    if (wasStopped && child.isOverdue) {
      throw new Error(`record ${seq} was not acknowledged within ${timeoutMillis} ms`);
    }
    if (wasStopped)
      throw new Error('the lease was not renewed in time, so the command was stopped');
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
  // The library gives a record back at its own time limit, so that must be after the SIGKILL.
  const times = { ttlMillis, ackTimeoutMillis: timeoutMillis + ttlMillis };
  const options = { ...consumeOptions(given), ...times, signal: stopping.signal };
  try {
    await withOutageNotice(client, () => client.consume(options, handle));
  } finally {
    await Promise.allSettled([...running].map(({ ended }) => ended));
    restoreSignals();
  }
  return (await unstarted?.ended)?.exitCode ?? exitCodes.done;
}

function jobEnvironment(stream: string, { seq, key = '', deliveries, idempotencyKey }: Job) {
  return {
    QUORATE_JOB: idempotencyKey,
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
    deleteAcknowledged: given.deleteAcknowledged,
    onError: (error, { seq, deliveries }) => {
      const why = error instanceof Error ? error.message : String(error);
      const isLast = deliveries >= (given.deliveries ?? deliveriesMaxDefault);
      const next = isLast ? '; it goes to the dead letters' : '';
      warn(`record ${seq} failed (delivery ${deliveries}): ${why}${next}`);
    },
  };
}
