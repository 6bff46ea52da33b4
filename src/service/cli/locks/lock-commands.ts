/**
 * `quorate lock` and `quorate elect`: hold a lock or a leadership while a command runs, or until
 * Ctrl-C. Both release the lock or leadership before they exit. `--show` lists the holders and
 * waiters, and `--release` takes the lock away from its holder.
 */

import { CommandError, QuorateError } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import type { Client } from '../../client/client.ts';
import { processName } from '../../client/process-name.ts';
import { until } from '../../client/support/abort.ts';
import type { Leader, LockOptions } from '../../client/types/calls.ts';
import { formatLeaseId } from '../../model/lease-id.ts';
import { leaseTtlMillisDefault } from '../../model/limits.ts';
import { Guard } from '../../tools/guard/guard.ts';
import { fenceEnvironment, kind, passable } from '../common/arguments.ts';
import { ChildCommand, lookUp } from '../common/child-command.ts';
import { command } from '../common/command.ts';
import { type CommandContext, outputFlushed, print, printJson, warn } from '../common/context.ts';
import { UsageError } from '../common/error-text.ts';
import { withOutageNotice } from '../common/outage-notice.ts';
import type { Values } from '../common/parameters.ts';
import { exitCodeFor, isService, onEndSignals } from '../common/signals.ts';
import { argumentBytes } from '../text/argument-bytes.ts';
import { shownData } from '../text/notation.ts';
import { jsonBytes } from '../text/printable.ts';
import { table } from '../text/table.ts';
import { type Held, refuseOtherKind, takeEtcdLock } from './etcd-lock.ts';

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
  '--etcd': kind.flag("share the name with etcd's clients, such as etcdctl lock and elect"),
};

type OperatorValues = Values<typeof operatorOptions> & { readonly name: string };

/** The command for locks and semaphores. */
export const lock = command({
  description: 'hold a lock while a command runs, or until Ctrl-C',
  parameters: {
    '<name>': kind.name('name of the lock'),
    '[command...]': kind.text('command to run while the lock is held, after --'),
    '--holders <n>': kind.count('how many may hold it at once (default: 1)', {
      conflicts: ['etcd'],
    }),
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
    const { name, holders } = given;
    const take: Take = (client, options) => client.lock(name, { ...options, holders });
    const value = argumentBytes(processName());
    return hold(context, given, args, taker({ ...given, own: 'lock', value }, take));
  },
});

/** The command for elections. */
export const elect = command({
  description: 'become the leader while a command runs, or until Ctrl-C',
  parameters: {
    '<name>': kind.name('name of the election'),
    '[value]': kind.data('value that others see (default: host name and process id)'),
    '[command...]': kind.data('command to run while this is the leader, after --'),
    '--observe': kind.flag('do not take part: print the leader whenever it changes', {
      conflicts: ['etcd'],
    }),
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
    if (given.observe && rest.length > 0) throw new UsageError('--observe takes only the name');
    if (given.observe) return observeLeader(context, given.name);
    if (args.length === 0 && first?.text.includes('/') && lookUp(first.text) === 'runnable') {
      warn(`${first.text} is only the value that others see: to run it, put -- before it`);
    }
    const value = argumentBytes(first?.text ?? processName());
    const take: Take = (client, options) => client.elect(given.name, value, options);
    return hold(context, given, args, taker({ ...given, own: 'election', value }, take));
  },
});

/**
 * Whether `--show` or `--release` is given, so that the command does not take the lock itself.
 * @throws UsageError if they do not fit together
 */
function isOperating({ show, release, token }: OperatorValues, args: readonly unknown[]) {
  if (token !== undefined && !release) throw new UsageError('--token needs --release');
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
  if (more) throw new CommandError('the list is incomplete: these are the first in the queue');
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

/** Waits for a lock or a leadership. */
type Take = (client: Client, options: LockOptions) => Promise<Held>;

/**
 * Chooses between `takeOwn` and the queue of etcd's clients, and refuses a name that is in use in
 * the other way. It looks again after the wait, during which such a client may have come.
 */
function taker(
  given: OperatorValues & { readonly own: 'lock' | 'election'; readonly value: Uint8Array },
  takeOwn: Take,
): Take {
  const other = { name: given.name, other: given.etcd ? given.own : 'etcd' } as const;
  return async (client, options) => {
    const limits = { timeoutMillis: options.timeoutMillis, signal: options.signal };
    await refuseOtherKind(client, other, limits);
    const held = await (given.etcd
      ? takeEtcdLock(client, given, options)
      : takeOwn(client, options));
    await refuseOtherKind(client, other, limits).catch(async (error: unknown) => {
      await giveUp(held);
      throw error;
    });
    return held;
  };
}

/** Releases a lock or a leadership. If that fails, it ends when its lease expires. */
async function giveUp(held: Held): Promise<void> {
  await Promise.resolve(held[Symbol.asyncDispose]()).catch(() => {});
}

/**
 * Holds a lock or a leadership. @returns the exit code
 * @param args the command to run meanwhile; empty: hold until a signal
 */
async function hold(
  { connect, limits, report }: CommandContext,
  { name, ttl, wait }: Values<typeof holdOptions> & { readonly name: string },
  args: readonly string[],
  take: Take,
): Promise<number> {
  // The guard's process takes as long to start as the client to connect, so both begin at once.
  const begun = [args.length > 0 ? Guard.start() : null, connect()] as const;
  await Promise.allSettled(begun);
  await using guard = await begun[0];
  const client = await begun[1];
  const interrupt = new AbortController();
  let interruptCode = 0;
  let held: Held | undefined;
  let child: ChildCommand | undefined;
  const restoreSignals = onEndSignals((signal) => {
    if (child !== undefined) return child.pass(signal);
    interruptCode ||= exitCodeFor(signal);
    interrupt.abort();
  });
  const reload = (): void => child?.pass('SIGHUP');
  if (isService) process.on('SIGHUP', reload);
  try {
    const waitMillis = typeof wait === 'boolean' ? 0 : wait;
    held = await take(client, {
      ...limits(),
      ttlMillis: ttl,
      waitMillis,
      signal: interrupt.signal,
    });
    if (interrupt.signal.aborted) return interruptCode;
    if (held.remainingMillis === 0) throw new CommandError('the lock was lost');
    if (guard !== null) {
      const environment = fenceEnvironment(held);
      child = new ChildCommand(args, { guard, held, ttlMillis: ttl, environment });
      const { exitCode, wasStopped } = await child.ended;
      if (!wasStopped) return exitCode;
      throw new CommandError('the lock was lost, so the command was stopped');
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
    process.off('SIGHUP', reload);
    if (held !== undefined) await giveUp(held);
  }
}
