/**
 * A real server in a host of the lab: a process of the built program, started directly or by `make
 * run-server`. Its log is kept in memory and in a file, and tests can wait for a line. The server
 * can be paused, killed, stopped, wiped, and restarted on its directory with the present address of
 * its host. Signals go to the server's own process, found by its directory, even if make started
 * it.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import * as path from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { type LogLine, within } from '../support/process/servers.ts';
import { timeoutVariables } from '../support/server/election-timeouts.ts';
import type { Network } from './network.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));
/** The program behind the command `quorate`. */
export const program = path.join(root, 'bin/quorate.js');
const port = 5555;
/** The port of METRICS, for a closed server. */
export const metricsPort = 9464;

/** Options for the start of a server. */
export interface LabStart {
  readonly peers?: readonly string[];
  /** Whether it looks for others by mDNS. @default false */
  readonly mdns?: boolean;
  /** EXPECT: the number of servers that create the cluster together. */
  readonly expect?: number;
  /** SERVER_ID; only with `byMake`. @default its name in the lab */
  readonly id?: string;
  /** CLUSTER; only with `byMake`. @default the program's */
  readonly cluster?: string;
  /** Further flags of `quorate start`; not with `byMake`. */
  readonly flags?: readonly string[];
  /** Flags of Node itself; not with `byMake`. */
  readonly nodeFlags?: readonly string[];
  /** Another `quorate.js`; not with `byMake`. @default this build's */
  readonly program?: string;
  /** A command that replaces itself with Node, such as `env A=1`; not with `byMake`. */
  readonly wrapper?: readonly string[];
  /** Maximum time until it listens, milliseconds. @default 20000 */
  readonly millis?: number;
  /** Whether it is started by `make run-server`, like users do. @default false */
  readonly byMake?: boolean;
  /** Whether it is started without OPEN=1, and with METRICS; only with `byMake`. @default false */
  readonly isClosed?: boolean;
}

/** Conditions for an awaited log line, beside its event. */
export interface Wanted {
  /** First line to consider, counted from 0. @default 0 */
  readonly from?: number;
  /** @default 20000 */
  readonly millis?: number;
  /** Required fields and their values. @default any */
  readonly fields?: Readonly<Record<string, unknown>>;
}

/** The network, host and directory of a server. */
export interface Place {
  readonly network: Network;
  readonly host: number;
  readonly directory: string;
}

/** The variables that give a process the account with this home. */
export function accountAt(home: string) {
  return { XDG_CONFIG_HOME: `${home}/.config`, XDG_STATE_HOME: `${home}/.local/state` };
}

/** The environment without settings of the lab's user or of a surrounding make.
 * @param home that of a server's host @default that of the clients */
export function plainEnvironment(home?: string): NodeJS.ProcessEnv {
  const own = Object.entries(process.env).filter(
    ([name]) => !/^(?:QUORATE_|MAKE|MFLAGS|NODE_V8_COVERAGE)/.test(name),
  );
  return { ...Object.fromEntries(own), ...(home !== undefined && accountAt(home)) };
}

/** One server. */
export class LabServer {
  readonly name: string;
  readonly host: number;
  readonly lines: LogLine[] = [];
  /** Lines of its output that are not log lines. */
  readonly plain: string[] = [];
  readonly #place: Place;
  #child: ChildProcess | null = null;
  #exited: Promise<number | string> = Promise.resolve('not started');
  #isPaused = false;
  #isListening = false;
  /** Number of lines written before its last start. */
  #born = { lines: 0, plain: 0 };
  readonly #watchers = new Set<() => void>();

  constructor(name: string, place: Place) {
    this.name = name;
    this.host = place.host;
    this.#place = place;
  }

  get address(): string {
    return `${this.#place.network.address(this.host)}:${port}`;
  }

  get data(): string {
    return path.join(this.#place.directory, this.name);
  }

  /** The home directory of its account, which no other host has. */
  get home(): string {
    return `${this.data}.home`;
  }

  get isRunning(): boolean {
    return this.#child !== null && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Whether it runs and is not paused. */
  get isAwake(): boolean {
    return this.isRunning && !this.#isPaused;
  }

  /** Whether it runs and others can reach it. */
  get isListening(): boolean {
    return this.isRunning && this.#isListening;
  }

  /** Starts the process and waits until it listens. */
  async start(options: LabStart = {}): Promise<this> {
    const from = this.lines.length;
    this.launch(options);
    const ended = this.#exited.then((code) => {
      throw new Error(`${this.name} ended (${code}) before it listened:\n${this.tail()}`);
    });
    await Promise.race([this.says('listening', { from, millis: options.millis ?? 20_000 }), ended]);
    return this;
  }

  /** Starts the process without waiting. */
  launch(options: LabStart = {}): void {
    const own = options.byMake ? this.#makeWords(options) : this.#words(options);
    const [file, ...words] = this.#place.network.command(this.host, own);
    const child = spawn(file as string, words, {
      cwd: root,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...plainEnvironment(this.home), ...timeoutVariables() },
    });
    this.#child = child;
    this.#isPaused = false;
    this.#isListening = false;
    this.#born = { lines: this.lines.length, plain: this.plain.length };
    this.#exited = new Promise((resolve) => {
      child.once('error', (error) => resolve(error.message));
      child.once('exit', (code, signal) => resolve(code ?? signal ?? 'unknown'));
    });
    for (const input of [child.stdout, child.stderr]) {
      createInterface({ input: input as NodeJS.ReadableStream }).on('line', (line) => {
        this.#read(line);
        // Output of an earlier process may arrive late.
        if (child === this.#child) this.#isListening ||= this.lines.at(-1)?.msg === 'listening';
      });
    }
  }

  /** Waits for a line of the log with this event and these fields, from line `from` on. */
  says(event: string, { from = 0, millis = 20_000, fields = {} }: Wanted = {}): Promise<LogLine> {
    const wanted = Object.entries({ ...fields, msg: event });
    const isWanted = (line: LogLine): boolean =>
      wanted.every(([name, value]) => line[name] === value);
    let look = (): void => {};
    const found = new Promise<LogLine>((resolve) => {
      look = () => {
        const line = this.lines.find((one, at) => at >= from && isWanted(one));
        if (line !== undefined) resolve(line);
      };
      this.#watchers.add(look);
      look();
    });
    return within(millis, `${this.name} says "${event}"`, found).finally(() =>
      this.#watchers.delete(look),
    );
  }

  /** Kills the process and waits for its end. */
  async kill(): Promise<void> {
    await this.#signal('SIGKILL');
    await within(10_000, `the end of ${this.name}`, this.#exited);
  }

  /** Stops it as an operator would. @returns the exit code. */
  async stop(): Promise<number | string> {
    await this.#signal('SIGTERM');
    return this.exit();
  }

  /** Waits for the end of the process. @returns the exit code or the signal. */
  exit(millis = 20_000): Promise<number | string> {
    return within(millis, `${this.name} ends`, this.#exited);
  }

  /** Suspends the process and waits until none of its threads runs. A thread in the middle of a
   * write completes it first. */
  async pause(): Promise<void> {
    this.#isPaused = true;
    const pids = await this.#signal('SIGSTOP');
    while (!pids.every(isStopped)) await new Promise((wake) => setTimeout(wake, 1));
  }

  async hangUp(): Promise<void> {
    await this.#signal('SIGHUP');
  }

  async resume(): Promise<void> {
    await this.#signal('SIGCONT');
    this.#isPaused = false;
  }

  /** Deletes its disk. The process must have ended. */
  wipe(): void {
    fs.rmSync(this.data, { recursive: true, force: true });
  }

  /** Its output since its last start: first the log, then all other lines. */
  get reported(): readonly string[] {
    const lines = this.lines.slice(this.#born.lines).map((line) => JSON.stringify(line));
    return [...lines, ...this.plain.slice(this.#born.plain)];
  }

  /** The last lines, for error messages. */
  tail(): string {
    const lines = this.lines.slice(-12).map((line) => JSON.stringify(line));
    return [...lines, ...this.plain.slice(-8)].join('\n');
  }

  async #signal(signal: NodeJS.Signals): Promise<readonly number[]> {
    const pids = await this.#place.network.pids(this.host);
    const own = pids.filter((pid) => this.#isServer(pid));
    for (const pid of own) process.kill(pid, signal);
    return own;
  }

  #isServer(pid: number): boolean {
    try {
      const words = fs.readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
      return words.some((word) => word.endsWith('quorate.js')) && words.includes(this.data);
    } catch {
      return false; // It has ended meanwhile.
    }
  }

  #words(options: LabStart): readonly string[] {
    const { peers = [], mdns = false, expect, flags = [], nodeFlags = [] } = options;
    return [
      ...(options.wrapper ?? []),
      ...[process.execPath, ...nodeFlags, options.program ?? program, 'start', '--id', this.name],
      ...['--listen', this.address, '--data', this.data, '--open'],
      ...(peers.length > 0 ? ['--peers', peers.join(',')] : []),
      ...(mdns ? [] : ['--no-mdns']),
      ...(expect === undefined ? [] : ['--expect', String(expect)]),
      ...flags,
    ];
  }

  #makeWords({
    peers = [],
    mdns = false,
    expect,
    cluster,
    isClosed,
    id,
  }: LabStart): readonly string[] {
    return [
      ...['make', '-s', 'run-server', `SERVER_ID=${id ?? this.name}`, `PORT=${port}`],
      `DATA=${this.data}`,
      isClosed ? `METRICS=0.0.0.0:${metricsPort}` : 'OPEN=1',
      ...(peers.length > 0 ? [`PEERS=${peers.join(',')}`] : []),
      ...(mdns ? [] : ['MDNS=0']),
      ...(cluster === undefined ? [] : [`CLUSTER=${cluster}`]),
      ...(expect === undefined ? [] : [`EXPECT=${expect}`]),
    ];
  }

  #read(line: string): void {
    fs.appendFileSync(`${this.data}.log`, `${line}\n`);
    try {
      this.lines.push(JSON.parse(line) as LogLine);
    } catch {
      this.plain.push(line);
    }
    for (const watcher of [...this.#watchers]) watcher();
  }
}

/** Whether no thread of a process runs, or the process has ended. */
function isStopped(pid: number): boolean {
  try {
    return fs.readdirSync(`/proc/${pid}/task`).every((thread) => {
      const stat = fs.readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8');
      // The state follows the command's name, which is in brackets: stopped, zombie, dead.
      return 'TZX'.includes(stat[stat.lastIndexOf(')') + 2] as string);
    });
  } catch {
    return true; // It ended meanwhile.
  }
}
