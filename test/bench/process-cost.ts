/**
 * What processes cost: CPU time and memory, as the kernel counts them in /proc. Where there is no
 * /proc the costs are not known, and said to be so.
 */

import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';

/** Fields of /proc/PID/stat, counted behind the name in parentheses, which may hold spaces. */
const userField = 11;
const systemField = 12;

const ticksPerSecond = readTicks();

/** CPU seconds, user and system, of these processes since they began; null where not known. */
export function cpuSeconds(pids: readonly number[]): number | null {
  let ticks = 0;
  for (const pid of pids) {
    const stat = read(`/proc/${pid}/stat`);
    if (stat === null || ticksPerSecond === null) return null;
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    ticks += Number(fields[userField]) + Number(fields[systemField]);
  }
  return ticks / (ticksPerSecond ?? 1);
}

/** CPU seconds of each thread of a process, by its id; empty where they are not known. */
export function threadSeconds(pid: number): ReadonlyMap<string, number> {
  const tasks = `/proc/${pid}/task`;
  const nanosOf = (id: string): number =>
    Number.parseInt(read(`${tasks}/${id}/schedstat`) ?? '0', 10);
  return new Map(
    (existsSync(tasks) ? readdirSync(tasks) : []).map((id) => [id, nanosOf(id) / 1e9]),
  );
}

/** Memory in RAM of each process, MiB; null where not known. */
export function residentMiB(pids: readonly number[]): readonly number[] | null {
  const found: number[] = [];
  for (const pid of pids) {
    const kibibytes = /^VmRSS:\s+(\d+) kB$/m.exec(read(`/proc/${pid}/status`) ?? '')?.[1];
    if (kibibytes === undefined) return null;
    found.push(Number(kibibytes) / 1024);
  }
  return found;
}

/** The memory of a process that the kernel cannot take back, MiB; 0 where it is not known. */
export function anonymousMiB(pid: number): number {
  return Number(/^RssAnon:\s+(\d+) kB$/m.exec(read(`/proc/${pid}/status`) ?? '')?.[1] ?? 0) / 1024;
}

/** The program and the arguments of a process; null where they are not known. */
export function commandOf(pid: number): string | null {
  return read(`/proc/${pid}/cmdline`);
}

/** The highest value of a figure, which it samples until the end of a `using` block. */
export class Peak {
  readonly #measure: () => number;
  readonly #timer: NodeJS.Timeout;
  #highest = 0;

  constructor(measure: () => number, everyMillis = 20) {
    this.#measure = measure;
    this.#timer = setInterval(() => this.#sample(), everyMillis);
  }

  /** Returns the highest value since the last call. */
  take(): number {
    this.#sample();
    const highest = this.#highest;
    this.#highest = 0;
    return highest;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  #sample(): void {
    this.#highest = Math.max(this.#highest, this.#measure());
  }
}

function read(file: string): string | null {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return null; // Another system, or the process is gone.
  }
}

function readTicks(): number | null {
  try {
    return Number(execFileSync('getconf', ['CLK_TCK'], { encoding: 'utf8' }));
  } catch {
    return null; // Another system.
  }
}
