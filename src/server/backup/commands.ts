/**
 * Runs the commands that do the work of backups, each in a process of its own. They use neither
 * heap nor time of the server. And a thread of the server that waited for a dead network disk
 * would keep it from exiting.
 *
 * Invariant: a process that shows no progress for too long is killed. It shows progress by a line
 * of output, or by `reportProgress`.
 */

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import * as os from 'node:os';
import * as path from 'node:path';
import { createInterface } from 'node:readline';
import { portOf } from '../../base/encoding/addresses.js';
import type { ClusterStatus } from '../../proto/client/client-messages.js';
import { ownProgram } from '../own-program.js';
import { localAddress } from '../remote-status.js';
import type { ServerConfig } from '../settings/config.js';

/** A line of `quorate snapshot agent`. */
export type AgentReport =
  | {
      /** When the newest full backup was taken, milliseconds since 1970; 0: unknown, or never. */
      readonly fullAt: number;
      /** Null: the store has all that was committed. */
      readonly error: string | null;
      /** The last entry in the store; 0: unknown. */
      readonly index?: number;
    }
  /** Why old files could not be deleted. */
  | { readonly notDeleted: string }
  /** See `ShipperDeps`. */
  | { readonly filesLost: true };

/** How a command is run. */
export interface CommandOptions {
  /** Gets each line of JSON that it prints. */
  readonly printed: (value: never) => void;
  /** Interrupts it. The promise then rejects at once, with the reason. */
  readonly signal?: AbortSignal | undefined;
  /** It gets the processor only when the server does not need it. @default false */
  readonly isBackground?: boolean;
  /** It is killed after this many seconds without progress. @default 300, because the sync of a
   * large file shows none */
  readonly silentSecondsMax?: number;
  /** Gets a function that writes a line to its standard input. */
  readonly started?: (wake: () => void) => void;
}

/** How long a server that stops waits until its last writes are shipped, milliseconds. */
export const finishMillisMax = 5000;

/** So much of a command's errors is kept, characters. */
const errorsLengthMax = 4096;

/** A process has this long to clean up after an interrupt, milliseconds. */
const interruptMillisMax = 5000;

let reportedAtMillis = Number.NEGATIVE_INFINITY;

/** Tells the process that has started this command, if it asks for that, that the work goes on. */
export function reportProgress(): void {
  if (!process.connected || performance.now() - reportedAtMillis < 1000) return;
  reportedAtMillis = performance.now();
  process.send?.('progress', () => {});
}

/** The options with which a command reaches this server. */
export function connectionTo(
  { host, port, secretFile }: Pick<ServerConfig, 'host' | 'port' | 'secretFile'>,
  server: { readonly addresses: readonly string[]; status(): ClusterStatus },
): readonly string[] {
  const [address] = server.addresses;
  const target = localAddress({ host, port: port || (address ? portOf(address) : 0) });
  return connectionOptions(target, server.status().clusterId, secretFile);
}

/** The options with which a command reaches a server. */
export function connectionOptions(
  target: string,
  clusterId: string | null,
  secretFile: string | null,
): readonly string[] {
  const args = ['--timeout', '60', '--targets', target];
  if (clusterId !== null) args.push('--cluster-id', clusterId);
  if (secretFile !== null) args.push('--secret-file', secretFile);
  return args;
}

/** A path in the temporary directory that is the same in each run with this data directory. So a
 * run can remove what a killed one has left. */
export function temporaryNameFor(work: 'backup' | 'restore', data: string): string {
  const id = createHash('sha256').update(path.resolve(data)).digest('hex').slice(0, 16);
  return path.join(os.tmpdir(), `quorate-${work}-${id}`);
}

/** Has another process save and verify a backup. Rejects with one line. @returns its summary */
export async function saveByCommand(
  file: string,
  connection: readonly string[],
  signal?: AbortSignal,
): Promise<unknown> {
  let summary: unknown = null;
  const printed = (value: unknown): void => {
    summary = value;
  };
  await runSnapshotCommand(['save', file, ...connection], { printed, signal, isBackground: true });
  return summary;
}

/** Runs `quorate snapshot …`. Its standard input is open as long as this process lives. Rejects
 * with the last line of its errors. */
export function runSnapshotCommand(
  args: readonly string[],
  { printed, signal, isBackground = false, silentSecondsMax = 300, started }: CommandOptions,
): Promise<void> {
  // It shares the memory of this server's container. By default, V8 and glibc would keep about
  // 100 MiB more for garbage.
  const NODE_OPTIONS = `${process.env['NODE_OPTIONS'] ?? ''} --max-semi-space-size=2`;
  // A login in the server's environment would take the place of the secret.
  const isKept = (name: string): boolean =>
    !args.includes('--secret-file') || !/^QUORATE_(?:USER|PASSWORD|TOKEN|TLS_)/.test(name);
  const own = Object.fromEntries(Object.entries(process.env).filter(([name]) => isKept(name)));
  const env = { ...own, NODE_OPTIONS, MALLOC_MMAP_THRESHOLD_: '262144' };
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const child = spawn(process.execPath, [...ownProgram, 'snapshot', ...args, '--json'], {
      env,
      stdio: ['pipe', 'pipe', 'pipe', 'ipc'],
    }) as ChildProcessWithoutNullStreams;
    let errors = '';
    // Counted, not measured: the whole machine may have been suspended.
    let silentSeconds = 0;
    const watchdog = setInterval(() => {
      if (++silentSeconds <= silentSecondsMax) return;
      const message = `quorate snapshot ${args[0]} made no progress for ${silentSecondsMax} s`;
      giveUp('SIGKILL', new Error(message));
    }, 1000).unref();
    const progressed = (): void => {
      silentSeconds = 0;
    };
    const end = (error: unknown): void => {
      clearInterval(watchdog);
      process.off('exit', interrupt);
      signal?.removeEventListener('abort', interrupt);
      if (error === null) resolve();
      else reject(error);
    };
    const giveUp = (how: NodeJS.Signals, error: unknown): void => {
      child.kill(how);
      setTimeout(() => child.kill('SIGKILL'), interruptMillisMax).unref();
      for (const pipe of child.stdio ?? []) pipe?.destroy();
      if (child.connected) child.disconnect();
      child.unref();
      end(error);
    };
    // The command then removes what it has written.
    const interrupt = (): void => giveUp('SIGINT', signal?.reason);
    child.on('error', end).on('message', progressed);
    // It could not be started, and the error follows.
    if (child.pid === undefined) return;
    process.once('exit', interrupt);
    signal?.addEventListener('abort', interrupt);
    demote(child.pid, isBackground);
    child.stdin.on('error', () => {});
    started?.(() => child.stdin.write('\n'));
    createInterface({ input: child.stdout }).on('line', (line) => {
      progressed();
      const value = parsed(line);
      if (value !== null) printed(value as never);
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      errors = (errors + text).slice(-errorsLengthMax);
    });
    child.on('close', (code, killedBy) => {
      const reason = errors.match(/(?<=^quorate: ).*/gm)?.at(-1) ?? errors.trim();
      const ended = `quorate snapshot ${args[0]} ended with ${code ?? killedBy}`;
      end(code === 0 ? null : new Error(reason || ended));
    });
  });
}

/** Null for other text: NODE_OPTIONS can make a process print anything. */
function parsed(line: string): unknown {
  try {
    return line.startsWith('{') ? JSON.parse(line) : null;
  } catch {
    return null;
  }
}

/** Has the system prefer this server, where it lets us: when memory ends, and for the processor. */
function demote(pid: number, isBackground: boolean): void {
  try {
    if (isBackground) os.setPriority(pid, os.constants.priority.PRIORITY_BELOW_NORMAL);
  } catch {
    // The unit of systemd forbids it.
  }
  writeFile(`/proc/${pid}/oom_score_adj`, '1000').catch(() => {});
}
