/**
 * Runs the commands that do the work of backups, each in a process of its own. They use neither
 * heap nor time of the server. And a thread of the server that waited for a dead network disk
 * would keep it from exiting.
 *
 * Invariant: a process that shows no progress for too long is killed. It shows progress by a line
 * of output, or by `reportProgress`.
 */

import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { hash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import * as os from 'node:os';
import * as path from 'node:path';
import { createInterface } from 'node:readline';
import { unlessThrown } from '../../../core/base/errors.ts';
import { startOwnProgram } from '../own-program.ts';
import { type Accept, serveChild } from './parent-channel.ts';

/** One line of JSON that the backup agent (`quorate snapshot agent`) prints for its server. */
export type AgentReport =
  | {
      /** When the newest full backup was taken, milliseconds since 1970; 0: unknown, or never. */
      readonly fullAt: number;
      /** How long ago the cluster had the newest state that can be restored, milliseconds; null:
       * this round knows of no such state. */
      readonly ageMillis: number | null;
      /** Why `ageMillis` is null. */
      readonly error: string | null;
      /** The index of the last log entry in the backup store; 0: unknown. */
      readonly index?: number;
    }
  /** Why a full backup has failed. It is taken again after a pause. */
  | { readonly fullFailed: string }
  /** The backup store has no conditional writes. */
  | { readonly isUnconditional: true }
  /** Why old files could not be deleted from the backup store. */
  | { readonly notDeleted: string }
  /** Files have disappeared from the backup store. They are shipped again, or a full backup
   * follows. */
  | { readonly filesLost: true };

/** How a child process reaches the server that has started it (parent-channel.ts). */
export interface OwnServer {
  readonly accept: Accept;
  /** The command fails if the server is in another cluster by now; null: it is in none yet. */
  readonly clusterId: string | null;
}

/** Options for running a `quorate snapshot` command as a child process. */
export interface CommandOptions {
  /** Gets each line of JSON that the command prints, parsed. */
  readonly printed: (value: never) => void;
  /** The server that the command uses. @default it gets no access to one */
  readonly server?: OwnServer;
  /** Interrupts the command. Its promise then rejects at once, with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Whether the command runs at a lower CPU priority than the server. @default false */
  readonly isBackground?: boolean;
  /** The command is killed after this many seconds without progress.
   * @default 300, because the sync of a large file shows no progress */
  readonly silentSecondsMax?: number;
  /** Called when the command has started, with a function that writes an empty line to the
   * command's standard input. */
  readonly started?: (wake: () => void) => void;
}

/** How long a stopping server waits until its last writes are shipped to the backup store,
 * milliseconds. */
export const finishMillisMax = 5000;

/** How much of the end of a command's standard error is kept, characters. */
const errorsLengthMax = 4096;

/** A process has this long to clean up after an interrupt, milliseconds. */
const interruptMillisMax = 5000;

let reportedAtMillis = Number.NEGATIVE_INFINITY;

/** Tells the parent process that this command is making progress, so that the parent does not kill
 * it. It sends at most one message a second, and nothing without an IPC channel. */
export function reportProgress(): void {
  if (!process.connected || performance.now() - reportedAtMillis < 1000) return;
  reportedAtMillis = performance.now();
  process.send?.('progress', () => {});
}

/** A path in the system's temporary directory that depends only on the kind of work and on the data
 * directory. So a process can remove what a killed predecessor has left. */
export function temporaryNameFor(work: 'backup' | 'restore', data: string): string {
  const id = hash('sha256', path.resolve(data), 'hex').slice(0, 16);
  return path.join(os.tmpdir(), `quorate-${work}-${id}`);
}

/** Saves and verifies a backup in a child process. Rejects with a one-line message.
 * @returns the summary that the process has printed */
export async function saveByCommand(
  file: string,
  server: OwnServer,
  { signal, isStale = false }: { readonly signal: AbortSignal; readonly isStale?: boolean },
): Promise<unknown> {
  let summary: unknown = null;
  const printed = (value: unknown): void => {
    summary = value;
  };
  const args = ['save', file, ...(isStale ? ['--stale'] : [])];
  await runSnapshotCommand(args, { printed, server, signal, isBackground: true });
  return summary;
}

/** The command-line options with which a child process connects to its server. */
function connectionOptions(server: OwnServer | undefined): readonly string[] {
  if (server === undefined) return [];
  return ['--via-parent', '--timeout', '60', '--cluster-id', server.clusterId ?? 'any'];
}

/** Runs `quorate snapshot …` as a child process, whose standard input stays open as long as this
 * process lives. If the command fails, rejects with its last error message. */
export function runSnapshotCommand(
  args: readonly string[],
  {
    printed,
    server,
    signal,
    isBackground = false,
    silentSecondsMax = 300,
    started,
  }: CommandOptions,
): Promise<void> {
  // The child process shares the memory of this server's container. With their default settings, V8
  // and glibc would keep about 100 MiB more for garbage.
  const NODE_OPTIONS = `${process.env['NODE_OPTIONS'] ?? ''} --max-semi-space-size=2`;
  const env = { ...process.env, NODE_OPTIONS, MALLOC_MMAP_THRESHOLD_: '262144' };
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const child = startOwnProgram(['snapshot', ...args, ...connectionOptions(server), '--json'], {
      env,
      serialization: 'advanced',
      stdio: ['pipe', 'pipe', 'pipe', 'ipc'],
    }) as ChildProcessWithoutNullStreams;
    let errors = '';
    // Seconds are counted by the timer, not read from a clock. Otherwise the command would be
    // killed after the whole machine was suspended.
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
    // SIGINT lets the command remove the files that it has written.
    const interrupt = (): void => giveUp('SIGINT', signal?.reason);
    child.on('error', end).on('message', (message) => {
      // A command that only repeats a request is not making progress.
      if (message === 'progress') progressed();
    });
    // Without a pid, the process could not be started. The `error` event follows, and rejects.
    if (child.pid === undefined) return;
    process.once('exit', interrupt);
    signal?.addEventListener('abort', interrupt);
    demote(child.pid, isBackground);
    if (server !== undefined) serveChild(child, server.accept);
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

/** Parses a line of a command's output as JSON. Returns null for other text, because NODE_OPTIONS
 * can make a process print anything. */
function parsed(line: string): unknown {
  return unlessThrown(() => (line.startsWith('{') ? JSON.parse(line) : null));
}

/** Makes a child process the first to be killed when memory runs out, and lowers its CPU priority
 * if `isBackground`. Both are skipped where the system does not allow them. */
function demote(pid: number, isBackground: boolean): void {
  try {
    if (isBackground) os.setPriority(pid, os.constants.priority.PRIORITY_BELOW_NORMAL);
  } catch {
    // Our systemd unit forbids changing priorities. The command then runs at the normal priority.
  }
  writeFile(`/proc/${pid}/oom_score_adj`, '1000').catch(() => {});
}
