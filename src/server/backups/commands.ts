/**
 * Runs the commands that do the work of backups, each in a process of its own. They use neither
 * heap nor time of the server. And a thread of the server that waited for a dead network disk
 * would keep it from exiting.
 */

import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import * as os from 'node:os';
import * as path from 'node:path';
import { createInterface } from 'node:readline';
import { portOf } from '../../encoding/addresses.js';
import type { ClusterStatus } from '../../wire/client/client-messages.js';
import type { ServerConfig } from '../config.js';
import { ownProgram } from '../own-program.js';
import { localAddress } from '../remote-status.js';

/** A line of `quorate snapshot agent`. */
export type AgentReport =
  | {
      /** When the newest full backup was taken, milliseconds since 1970; 0: unknown, or never. */
      readonly fullAt: number;
      /** Null: the store has all that was committed. */
      readonly error: string | null;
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
}

/** So much of a command's errors is kept, characters. */
const errorsLengthMax = 4096;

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
  { printed, signal, isBackground = false }: CommandOptions,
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
    const child = spawn(process.execPath, [...ownProgram, 'snapshot', ...args, '--json'], { env });
    let errors = '';
    const end = (error: unknown): void => {
      process.off('exit', interrupt);
      signal?.removeEventListener('abort', interrupt);
      if (error === null) resolve();
      else reject(error);
    };
    const interrupt = (): void => {
      // The command then removes what it has written.
      child.kill('SIGINT');
      for (const pipe of child.stdio ?? []) pipe?.destroy();
      child.unref();
      end(signal?.reason);
    };
    child.on('error', end);
    // It could not be started, and the error follows.
    if (child.pid === undefined) return;
    process.once('exit', interrupt);
    signal?.addEventListener('abort', interrupt);
    demote(child.pid, isBackground);
    createInterface({ input: child.stdout }).on('line', (line) => {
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
