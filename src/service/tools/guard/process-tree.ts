/**
 * Finds and signals all processes of a child command. A process group is not enough: a command on
 * a terminal has none of its own, and programs such as `timeout` leave theirs. So a process also
 * belongs to the command if it descends from one that does, or, on Linux, if it has inherited the
 * command's id in its environment. Outside Linux, the list of processes comes from `ps`.
 */

import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { unlessThrown } from '../../../core/base/errors.ts';

/** The variable with the ids of all commands under which a process runs, separated by spaces. */
export const idsVariable = 'QUORATE_COMMAND_IDS';

/**
 * How often `kill` looks for new processes. Only the process of another user can go on to start
 * more, because it cannot be stopped.
 */
const searchesMax = 10;

/** What tells the processes of a command from others. */
export interface CommandIdentity {
  /** A random text, in the `idsVariable` of the command. */
  readonly id: string;
  /** The first process of the command; null: it is about to start, or could not be started. */
  readonly pid: number | null;
  /** Whether that process leads a session and a process group of its own. */
  readonly isDetached: boolean;
  /** No process of the command has started before this time, in the clock ticks of Linux. */
  readonly startTicksMin: number;
}

/** A process that has not ended. */
interface Process {
  readonly pid: number;
  readonly parent: number;
  /** Its session; outside Linux, its process group. */
  readonly session: number;
  /** When it has started; 0 outside Linux. */
  readonly startTicks: number;
}

/** The processes of one command. */
export class ProcessTree {
  /** The processes that could not be signalled, because they belong to another user. */
  readonly foreign = new Set<number>();
  readonly #identity: CommandIdentity;
  /** The result of the last search. A process stays in it when its parent ends. */
  #known: readonly number[];

  /** @param known processes that an earlier search has found @default the first process */
  constructor(identity: CommandIdentity, known = identity.pid === null ? [] : [identity.pid]) {
    this.#identity = identity;
    this.#known = known;
  }

  /** Whether any process of the command still runs. */
  exists(): boolean {
    return listProcesses(this.#known).length > 0 || this.search().length > 0;
  }

  /** Sends a signal to each process, once. The signal 0 only finds the `foreign` ones. */
  send(signal: NodeJS.Signals | 0): void {
    for (const pid of this.search()) this.#sendTo(pid, signal);
  }

  /** Kills all processes. They are stopped first, so that none starts another one unseen. */
  kill(): void {
    this.sendToGroup('SIGSTOP');
    const stopped = new Set<number>();
    for (let searches = 0; searches < searchesMax; searches++) {
      const added = this.search().filter((pid) => !stopped.has(pid));
      if (added.length === 0) break;
      for (const pid of added) {
        stopped.add(pid);
        this.#sendTo(pid, 'SIGSTOP');
      }
    }
    this.sendToGroup('SIGKILL');
    for (const pid of stopped) this.#sendTo(pid, 'SIGKILL');
  }

  /** Sends a signal to the process group of the command, if it has its own. */
  sendToGroup(signal: NodeJS.Signals): void {
    const { pid, isDetached } = this.#identity;
    if (pid !== null && isDetached) this.#sendTo(-pid, signal);
  }

  #sendTo(pid: number, signal: NodeJS.Signals | 0): void {
    try {
      process.kill(pid, signal);
    } catch (error) {
      // Any other error means that the process has ended, or that the system lacks the signal.
      if ((error as NodeJS.ErrnoException).code === 'EPERM') this.foreign.add(Math.abs(pid));
    }
  }

  /** Finds the processes of the command that still run. */
  search(): readonly number[] {
    const { id, pid: first, isDetached, startTicksMin } = this.#identity;
    // Older processes are left out: reading the environment of one that hangs would hang too.
    const all = listProcesses().filter(({ startTicks }) => startTicks >= startTicksMin);
    const known = new Set(this.#known);
    const isOwn = ({ pid, session }: Process): boolean =>
      known.has(pid) || (isDetached && session === first) || hasId(pid, id);
    const found = new Set(all.filter(isOwn).map(({ pid }) => pid));
    for (const ancestor of found) {
      for (const { pid, parent } of all) if (parent === ancestor) found.add(pid);
    }
    this.#known = [...found];
    return this.#known;
  }
}

/** When this process has started, for `CommandIdentity.startTicksMin`. */
export function ownStartTicks(): number {
  return linuxProcess(process.pid)[0]?.startTicks ?? 0;
}

function hasId(pid: number, id: string): boolean {
  return processFile(pid, 'environ').includes(id);
}

/** The processes that have not ended; a zombie has. @param only the ids to look at */
function listProcesses(only?: readonly number[]): readonly Process[] {
  if (process.platform === 'linux') {
    const pids = only ?? readdirSync('/proc').map(Number).filter(Number.isInteger);
    return pids.flatMap(linuxProcess);
  }
  const columns = ['pid=', 'ppid=', 'pgid=', 'stat='].flatMap((column) => ['-o', column]);
  const { stdout } = spawnSync('ps', ['-A', ...columns], { encoding: 'utf8' });
  return [...`${stdout}`.matchAll(/^ *(\d+) +(\d+) +(\d+) +[^Z ]/gm)]
    .map((row) => row.map(Number))
    .map(([, pid = 0, parent = 0, session = 0]) => ({ pid, parent, session, startTicks: 0 }))
    .filter(({ pid }) => only?.includes(pid) ?? true);
}

/** The process with this id, or nothing. Source: proc_pid_stat(5), from the third field on. */
function linuxProcess(pid: number): readonly Process[] {
  const stat = processFile(pid, 'stat');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [state, parent, , session] = fields;
  // A process whose first thread has ended counts as a zombie, although its other threads run.
  if (stat === '' || (state === 'Z' && Number(fields[17]) <= 1)) return [];
  return [
    { pid, parent: Number(parent), session: Number(session), startTicks: Number(fields[19]) },
  ];
}

/** A file of Linux about a process; empty if the process has ended, or may not be read. */
function processFile(pid: number, name: string): string {
  return unlessThrown(() => readFileSync(`/proc/${pid}/${name}`, 'latin1')) ?? '';
}
