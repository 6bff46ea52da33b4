/**
 * `quorate lock` and `quorate elect`: hold a lock or a leadership while a command runs, or until
 * Ctrl-C. Both release the lock or leadership before they exit. `--show` lists the holders and
 * waiters, and `--release` takes the lock away from its holder.
 */

import { CommandError, QuorateError } from '../../base/errors.js';
import { formatLeaseId } from '../../base/lease-id.js';
import { leaseTtlMillisDefault } from '../../base/limits.js';
import { printable } from '../../base/text/one-line.js';
import type { Leadership, Lock } from '../../client/calls/lock-calls.js';
import { processName } from '../../client/process-name.js';
import { until } from '../../client/support/abort.js';
import type { Leader, LockOptions } from '../../client/types/calls.js';
import { fenceEnvironment, kind, passable } from '../common/arguments.js';
import { ChildCommand, exitCodeFor, graceShare, onEndSignals } from '../common/child-command.js';
import { command } from '../common/command.js';
import { type CommandContext, outputFlushed, print, printJson, warn } from '../common/context.js';
import { UsageError } from '../common/error-text.js';
import { withOutageNotice } from '../common/outage-notice.js';
import type { Values } from '../common/parameters.js';
import { argumentBytes } from '../text/argument-bytes.js';
import { shownData } from '../text/notation.js';
import { jsonBytes } from '../text/printable.js';
import { table } from '../text/table.js';

/** Time between two checks of how long a lock is still certainly held, milliseconds. */
const checkMillis = 50;

const holdOptions = {
  '--ttl <time>': kind.age('time until others can take over if this process fails; at least 1s', {
    default: leaseTtlMillisDefault,
    defaultText: '10s',
  }),
  '--wait <time>': kind.age('maximum time to wait, such as 30s (default: no limit)'),
  '--no-wait': kind.flag('exit with code 1 if it is taken'),
};

const operatorOptions = {
  '--show': kind.flag('do not take part: list who holds it and who waits'),
  '--release': kind.flag('do not take part: take it away from its holder'),
  '--token <n>': kind.count('with --release: only if this fencing token holds it'),
  '--etcd': kind.flag("with --show or --release: the name is one of etcd's clients"),
};

type OperatorValues = Values<typeof operatorOptions> & { readonly name: string };

/** The command for locks and semaphores. */
export const lock = command({
  description: 'hold a lock while a command runs, or until Ctrl-C',
  parameters: {
    '<name>': kind.name('name of the lock'),
    '[command...]': kind.text('command to run while the lock is held, after --'),
    '--holders <n>': kind.count('how many may hold it at once (default: 1)'),
    ...holdOptions,
    ...operatorOptions,
  },
  examples: [
    'lock backup -- ./backup.sh',
    'lock backup --no-wait -- ./backup.sh',
    'lock builds --holders 3 -- make',
    'lock x',
    'lock backup --show',
    'lock backup --release --token 42',
  ],
  async run(given, context) {
    const args = passable(given.command);
    if (isOperating(given, args)) return operate(context, given, 'lock');
    const client = await context.connect();
    const { name, holders } = given;
    return hold(context, given, args, (options) => client.lock(name, { ...options, holders }));
  },
});

/** The command for elections. */
export const elect = command({
  description: 'become the leader while a command runs, or until Ctrl-C',
  parameters: {
    '<name>': kind.name('name of the election'),
    '[value]': kind.data('value that others see (default: host name and process id)'),
    '[command...]': kind.data('command to run while this is the leader, after --'),
    '--observe': kind.flag('do not take part: print the leader whenever it changes'),
    ...holdOptions,
    ...operatorOptions,
  },
  examples: ['elect primary db1 -- ./serve.sh', 'elect primary --observe', 'elect primary'],
  async run(given, context) {
    // If no value is given, the parser takes the first argument after `--` for the value. So the
    // arguments are divided again, by whether they come after `--`.
    const rest = given.value === undefined ? [] : [given.value, ...given.command];
    const args = passable(rest.filter(({ isLiteral }) => isLiteral).map(({ text }) => text));
    const [first, ...more] = rest.filter(({ isLiteral }) => !isLiteral);
    if (more.length > 0) throw new UsageError('put -- before the command: elect NAME -- COMMAND');
    if (isOperating(given, rest)) return operate(context, given, 'election');
    if (given.observe) return observeLeader(context, given.name);
    const client = await context.connect();
    const value = argumentBytes(first?.text ?? processName());
    return hold(context, given, args, (options) => client.elect(given.name, value, options));
  },
});

/**
 * Whether `--show` or `--release` is given, so that the command does not take the lock itself.
 * @throws UsageError if they do not fit together
 */
function isOperating({ show, release, token, etcd }: OperatorValues, args: readonly unknown[]) {
  if (token !== undefined && !release) throw new UsageError('--token needs --release');
  if (etcd && !show && !release) throw new UsageError('--etcd needs --show or --release');
  if ([show, release, args.length > 0].filter(Boolean).length > 1) {
    throw new UsageError('give only one of --show, --release and further arguments');
  }
  return show || release;
}

/** Runs `--show`, which lists the holders and waiters of a lock, or `--release`. */
async function operate(
  { connect, limits, json, report }: CommandContext,
  { name, release, token, etcd }: OperatorValues,
  own: 'lock' | 'election',
): Promise<void> {
  const client = await connect();
  const options = { kind: etcd ? 'etcd' : own, ...limits() } as const;
  if (release) {
    const releasing = client.releaseLock(name, { ...options, ...(token && { token }) });
    const holder = await releasing.catch((error: unknown) => {
      // The usual advice for FENCED and CONFLICT is meant for writers, and would mislead here.
      const isOwn = error instanceof QuorateError && /^(?:FENCED|CONFLICT)$/.test(error.code);
      throw isOwn ? new CommandError(`${error.message}; --show lists the tokens`) : error;
    });
    const former = `${whoOf(holder)}, token ${holder.token}`;
    return report(leaderJson(name, holder), `released "${printable(name)}" from ${former}`);
  }
  const { holders, waiters, more } = await client.lockStatus(name, options);
  const queue = [...holders, ...waiters].map((one, at) => {
    return { one, state: at < holders.length ? 'holds' : 'waits' };
  });
  if (json) for (const { one, state } of queue) printJson({ ...leaderJson(name, one), state });
  else if (queue.length === 0) print('nobody holds it');
  else {
    const rows = queue.map(({ one, state }) => {
      return [state, whoOf(one), String(one.token), formatLeaseId(one.lease)];
    });
    print(await table(['STATE', 'WHO', 'TOKEN', 'LEASE'], rows));
  }
  if (more) warn('the queue is longer: these are the first in it');
}

/** Describes a holder by its value, or by its lease: etcd's clients give a lock no value. */
function whoOf({ value, lease }: Leader): string {
  return value.length > 0 ? shownData(value) : `the owner of lease ${formatLeaseId(lease)}`;
}

/** Prints the leader, now and whenever it changes. */
async function observeLeader(context: CommandContext, name: string): Promise<void> {
  const client = await context.connect();
  await withOutageNotice(client, async () => {
    for await (const leader of client.observe(name, { signal: context.signal })) {
      const text =
        leader === null ? 'there is no leader' : `${shownData(leader.value)} is the leader`;
      context.report(leaderJson(name, leader), text);
      await outputFlushed();
    }
  });
}

function leaderJson(name: string, leader: Leader | null): Record<string, unknown> {
  if (leader === null) return { name, token: null };
  const { key, token, value, lease } = leader;
  return { name, token, ...jsonBytes('value', value), key, lease: formatLeaseId(lease) };
}

/**
 * Holds a lock or a leadership. @returns the exit code
 * @param args the command to run meanwhile; empty: hold until a signal
 */
async function hold(
  { limits, report }: CommandContext,
  { name, ttl, wait }: Values<typeof holdOptions> & { readonly name: string },
  args: readonly string[],
  take: (options: LockOptions) => Promise<Lock | Leadership>,
): Promise<number> {
  const interrupt = new AbortController();
  let interruptCode = 0;
  let held: Lock | Leadership | undefined;
  let child: ChildCommand | undefined;
  const restoreSignals = onEndSignals((signal) => {
    if (child !== undefined) return child.pass(signal);
    interruptCode ||= exitCodeFor(signal);
    interrupt.abort();
  });
  try {
    const waitMillis = typeof wait === 'boolean' ? 0 : wait;
    held = await take({ ...limits(), ttlMillis: ttl, waitMillis, signal: interrupt.signal });
    if (interrupt.signal.aborted) return interruptCode;
    if (args.length > 0) {
      child = new ChildCommand(args, { environment: fenceEnvironment(held) });
      return await exitWhileHeld(child, held, ttl);
    }
    const { key, token } = held;
    report({ name, key, token }, `holding "${printable(name)}" until Ctrl-C, token ${token}`);
    await Promise.race([interrupt.signal, held.signal].map((signal) => until(signal, () => {})));
    if (interrupt.signal.aborted) return interruptCode;
    throw new CommandError('the lock was lost');
  } catch (error) {
    if (interrupt.signal.aborted) return interruptCode;
    throw error;
  } finally {
    restoreSignals();
    // If this fails, the lock is released when its lease expires.
    await held?.[Symbol.asyncDispose]().catch(() => {});
  }
}

/**
 * Waits for the end of a command, and stops it before the lock can be lost.
 * @returns the exit code of the command.
 * @throws CommandError when the lock was lost; by then the command has ended.
 */
async function exitWhileHeld(
  child: ChildCommand,
  held: Lock | Leadership,
  ttlMillis: number,
): Promise<number> {
  const checking = setInterval(() => {
    if (held.remainingMillis <= ttlMillis * graceShare) child.stop(held.remainingMillis);
  }, checkMillis);
  const code = await child.exited.finally(() => clearInterval(checking));
  if (!child.wasStopped) return code;
  throw new CommandError('the lock was lost, so the command was stopped');
}
