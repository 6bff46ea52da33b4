/**
 * `quorate work` runs a command for each record that its consumer group delivers. `quorate group`
 * lists and deletes groups.
 *
 * Invariant: `work` returns only after all its commands have ended.
 */

import { deliveriesMaxDefault, leaseTtlMillisDefault } from '../../base/limits.js';
import type { ConsumeOptions, Job } from '../../client/types/group-shapes.js';
import type { Consistency } from '../base/arguments.js';
import { ChildCommand, endSignals, graceShare } from '../base/child-command.js';
import { type CommandContext, print, printJson } from '../base/context.js';
import { exitCodes } from '../base/error-text.js';
import { withOutageNotice } from '../base/outage-notice.js';
import { printable } from '../text/printable.js';
import { table } from '../text/table.js';

/** Options of `work`. Times are in milliseconds. */
export interface WorkFlags {
  readonly group: string;
  readonly from?: number | 'end';
  readonly concurrency?: number;
  readonly limit?: number;
  readonly retry?: number;
  readonly deliveries?: number;
  readonly deadLetters?: string;
  readonly ackTimeout?: number;
  readonly ttl?: number;
  readonly deleteAcknowledged?: true;
}

/** Runs commands until a signal or the limit. @returns the exit code. */
export async function work(
  context: CommandContext,
  { stream, command }: { readonly stream: string; readonly command: readonly string[] },
  flags: WorkFlags,
): Promise<number> {
  const { client, json, interrupt } = context;
  const { ackTimeout = leaseTtlMillisDefault } = flags;
  const ttlMillis = flags.ttl ?? Math.min(ackTimeout, leaseTtlMillisDefault);
  const stopping = new AbortController();
  const running = new Set<ChildCommand>();
  let left = flags.limit ?? Number.POSITIVE_INFINITY;
  let unstarted: ChildCommand | undefined;
  const handle = async (job: Job): Promise<void> => {
    const { seq, key, deliveries, data: input } = job;
    const environment = jobEnvironment(stream, job);
    const output = json ? process.stderr : process.stdout;
    const child = new ChildCommand(command, { environment, input, output });
    // A command that cannot be started would fail for every record.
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
    if (json) printJson({ seq, key, deliveries, exitCode, stopped: child.wasStopped });
    job.signal.throwIfAborted();
    if (exitCode !== 0) throw new Error(`the command exited with code ${exitCode}`);
  };
  const restoreSignals = onEndSignals((signal, isFirst) => {
    stopping.abort();
    if (!isFirst) for (const child of running) child.pass(signal);
    else if (running.size > 0) report('waiting for the running commands; repeat to stop them');
  });
  interrupt?.signal.addEventListener('abort', () => stopping.abort());
  const options = { ...consumeOptions(flags), stream, signal: stopping.signal };
  try {
    await withOutageNotice(context, () => client.consume(options, handle));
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

function consumeOptions(flags: WorkFlags): ConsumeOptions {
  return {
    group: flags.group,
    from: flags.from,
    concurrency: flags.concurrency,
    retryMillis: flags.retry,
    deliveriesMax: flags.deliveries,
    deadLetterStream: flags.deadLetters,
    ackTimeoutMillis: flags.ackTimeout,
    ttlMillis: flags.ttl,
    deleteAcknowledged: flags.deleteAcknowledged,
    onError: (error, { seq, deliveries }) => {
      const why = error instanceof Error ? error.message : String(error);
      const isLast = deliveries === (flags.deliveries ?? deliveriesMaxDefault);
      const next = isLast ? '; it goes to the dead letters' : '';
      report(`record ${seq} failed (delivery ${deliveries}): ${why}${next}`);
    },
  };
}

/** Replaces the listeners that would end the process at once. @returns what restores them. */
function onEndSignals(listener: (signal: NodeJS.Signals, isFirst: boolean) => void): () => void {
  const before = process.listeners('SIGINT');
  let count = 0;
  const heard = (signal: NodeJS.Signals): void => listener(signal, count++ === 0);
  process.removeAllListeners('SIGINT');
  for (const signal of endSignals) process.on(signal, heard);
  return () => {
    for (const signal of endSignals) process.off(signal, heard);
    for (const each of before) process.on('SIGINT', each);
  };
}

function report(line: string): void {
  process.stderr.write(`quorate: ${line}\n`);
}

/** Lists the groups of a stream. */
export async function listGroups(
  { client, json, timeoutMillis }: CommandContext,
  stream: string,
  consistency: Consistency,
): Promise<void> {
  const groups = await client.groups({ stream, consistency, timeoutMillis });
  const head = ['NAME', 'WAITING', 'HELD', 'DELAYED', 'FIRST OPEN', 'TRIMMED'];
  const rows = groups.map(({ name, waiting, held, delayed, firstOpenSeq, trimmed }) => [
    printable(name),
    ...[waiting, held, delayed, firstOpenSeq, trimmed].map(String),
  ]);
  if (json) for (const group of groups) printJson(group);
  else
    print(rows.length === 0 ? 'no groups: the first worker creates one' : await table(head, rows));
}

/** Deletes a group. */
export async function deleteGroup(
  { client, json, timeoutMillis }: CommandContext,
  stream: string,
  name: string,
): Promise<void> {
  await client.deleteGroup(name, { stream, timeoutMillis });
  if (json) printJson({ stream, deleted: name });
  else print(`deleted the group "${printable(name)}"`);
}
