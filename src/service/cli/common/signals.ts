/**
 * The signals that ask a command to end, and the exit codes for them. SIGHUP is one of them only on
 * a terminal, so that a command under nohup outlives a logout.
 */

import { closeSync, openSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { basename } from 'node:path';
import { unlessThrown } from '../../../core/base/errors.ts';
import { hasTerminal } from '../../server/process/terminal.ts';

/** Signals that ask this process to end. */
export const endSignals: readonly NodeJS.Signals[] = [
  'SIGINT',
  'SIGTERM',
  'SIGQUIT',
  ...(hasTerminal ? (['SIGHUP'] as const) : []),
];

/**
 * The same signal within this time is a duplicate, milliseconds. A signal that is sent to a process
 * group arrives twice if the parent passes it on, as `npx` and `timeout` do.
 */
const duplicateMillisMax = 250;

/** As in shells, the exit code after a fatal signal is this plus the number of the signal. */
export const signalledCode = 128;

/** The exit code of a process that a signal has ended. */
export function exitCodeFor(signal: NodeJS.Signals): number {
  return signalledCode + constants.signals[signal];
}

/**
 * Calls `listener` for the signals that ask this process to end, instead of the usual listeners.
 * Those would end the process at once, without releasing its lock or lease.
 * @returns a function that restores the usual listeners
 */
export function onEndSignals(listener: (signal: NodeJS.Signals) => void): () => void {
  const before = process.listeners('SIGINT');
  process.removeAllListeners('SIGINT');
  const ignoredUntil = new Map<NodeJS.Signals, number>();
  const received = (signal: NodeJS.Signals): void => {
    if (performance.now() < (ignoredUntil.get(signal) ?? 0)) return;
    listener(signal);
    ignoredUntil.set(signal, performance.now() + duplicateMillisMax);
  };
  for (const signal of endSignals) process.on(signal, received);
  return () => {
    for (const signal of endSignals) process.off(signal, received);
    for (const each of before) process.on('SIGINT', each);
  };
}

/**
 * Whether this process is a service, to which SIGHUP means "reload": no logout can reach it, and
 * nothing shows that it was started with nohup.
 */
export const isService = !hasTerminal && !hasControllingTerminal() && !isUnderNohup();

function hasControllingTerminal(): boolean {
  const terminal = unlessThrown(() => openSync('/dev/tty', 'r'));
  if (typeof terminal === 'number') closeSync(terminal);
  return typeof terminal === 'number';
}

/**
 * Node forgets at its start that SIGHUP was ignored. Two traces are left: shells such as bash put
 * the program that they start into `_`, and a script under nohup still ignores the signal.
 */
function isUnderNohup(): boolean {
  const status = unlessThrown(() => readFileSync(`/proc/${process.ppid}/status`, 'latin1')) ?? '';
  // SIGHUP is the lowest bit of this hexadecimal mask.
  return basename(process.env['_'] ?? '') === 'nohup' || /^SigIgn:.*[13579bdf]$/m.test(status);
}
