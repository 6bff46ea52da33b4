/**
 * `quorate dev`: a cluster on this machine, for trying things out.
 * Each server is a process of its own. One that was killed is started again after a moment.
 *
 * Invariant: no server outlives this process, and without --data no file does, unless this process
 * is killed by SIGKILL. Even then the servers end.
 */

import type { ChildProcess } from 'node:child_process';
import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { CommandError, hasCode } from '../../../core/base/errors.ts';
import { defaultTargets, localTargets } from '../../client/default-targets.ts';
import { isOwnAccountHidden, tellsOwners } from '../../server/auth/local-accounts.ts';
import { startOwnProgram } from '../../server/own-program.ts';
import { checkPort } from '../../server/process/port-check.ts';
import { print, secretOf } from '../common/context.ts';
import { UsageError } from '../common/error-text.ts';
import { endSignals } from '../common/signals.ts';

const host = '127.0.0.1';
const portDefault = 5555;
/** The highest port to try. Above it, the system assigns ports to outgoing connections. */
const portMax = 32_767;
const serversMax = 15;

/** Time limit until the cluster answers the first request, milliseconds. */
const readyMillisMax = 60_000;

/** Time until a killed server starts again, milliseconds: long enough to see how the cluster works
 * without it. */
const restartMillis = 5000;

/**
 * A server that has not stopped after this time is killed, milliseconds. Its process may be
 * suspended.
 */
const stopMillisMax = 10_000;

/**
 * The prefix of each server's data directory. Without it, `--data data` would take over the
 * directory of a plain `quorate start`.
 */
const directoryPrefix = 'dev-';

/**
 * Settings that the servers may take from the environment. All other QUORATE_ variables are
 * removed, because they are meant for other servers: a port of metrics can be used only once, and a
 * directory of backups may be that of a real cluster.
 */
const settings = [
  'QUORATE_SECRET_FILE',
  'QUORATE_LOCAL_ACCOUNTS',
  'QUORATE_CONSOLE',
  'QUORATE_LOG_LEVEL',
  'QUORATE_LOG_FORMAT',
  'QUORATE_SEGMENT_BYTES_MAX',
];

/** Options of a local cluster. */
export interface LocalClusterOptions {
  readonly servers: number;
  /** Port of the first server; the others use the next ones. */
  readonly port?: number;
  /** Directory for the data. @default a temporary directory */
  readonly data?: string;
}

/** Runs a cluster until Ctrl-C. @returns the exit code. */
export async function runLocalCluster(options: LocalClusterOptions): Promise<number> {
  const { servers, port, data } = options;
  if (servers > serversMax) throw new UsageError(`at most ${serversMax} servers`);
  if (data !== undefined) checkServerCount(data, servers);
  const begunMillis = performance.now();
  const interrupted = new Promise<null>((resolve) => {
    for (const signal of endSignals) {
      process.on(signal, () => resolve(null));
    }
  });
  const addresses = await freeAddresses(servers, port);
  const directory = data ?? fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-dev-'));
  // Where accounts cannot be told apart, a secret would keep the browser and etcdctl out too.
  const servesAll = isOwnAccountHidden() || !(await tellsOwners());
  const { QUORATE_LOCAL_ACCOUNTS: accounts, QUORATE_SECRET_FILE: secretFile } = process.env;
  // The image admits no account. Without a secret, the servers would then not admit each other.
  if (accounts === 'none' && !secretFile) delete process.env['QUORATE_LOCAL_ACCOUNTS'];
  if (servesAll && !accounts && !secretFile) {
    process.env['QUORATE_LOCAL_ACCOUNTS'] = 'all';
    print('this system does not tell accounts apart, so all of them can use this cluster');
  }
  const cluster = new LocalCluster(addresses, directory);
  // The cleanup is in an exit handler, so that it also runs if this process exits because its
  // output was closed, as by `head`.
  process.once('exit', () => {
    cluster.kill('SIGKILL');
    if (data === undefined) fs.rmSync(directory, { recursive: true, force: true });
  });
  try {
    const many = servers > 1 ? 's' : '';
    const ports = addresses.map((address) => address.split(':')[1]).join(', ');
    const end = data === undefined ? 'ends all and deletes the data' : 'ends all';
    print(`starting ${servers} server${many} on port${many} ${ports}; Ctrl-C ${end}`);
    cluster.start();
    const ended = Promise.race([interrupted, cluster.failed]);
    const leader = await Promise.race([cluster.ready(), ended]);
    if (leader !== null) {
      const seconds = ((performance.now() - begunMillis) / 1000).toFixed(1);
      const found = many ? 'the servers found each other, and ' : '';
      print(`ready after ${seconds} s: ${found}${leader} is the leader`);
      print(`watch it in a browser: http://${addresses[0]}/`);
      print(`\n${nextCommands(addresses)}\n`);
      await ended;
    }
  } finally {
    // Servers whose data is deleted need no clean stop.
    await cluster.stop(data === undefined ? 'SIGKILL' : 'SIGTERM');
  }
  return 0;
}

/**
 * Checks that at least as many servers start as the data directory had before. Fewer might be no
 * majority; additional servers simply join.
 * @throws UsageError
 */
function checkServerCount(data: string, servers: number): void {
  let before = 0;
  while (fs.existsSync(path.join(data, `${directoryPrefix}server${before + 1}`))) before += 1;
  if (before <= servers) return;
  const advice = `use --servers ${before}, or another directory`;
  throw new UsageError(`${data} has the data of ${before} servers: ${advice}`);
}

/** The servers of a local cluster, as processes. */
class LocalCluster {
  readonly #failure = Promise.withResolvers<never>();
  /** Rejects if a server ends before the cluster is ready. */
  readonly failed = this.#failure.promise;
  readonly #addresses: readonly string[];
  readonly #directory: string;
  readonly #children = new Map<string, ChildProcess>();
  /** The term of the leader that was printed last. */
  #term = 0;
  #state: 'starting' | 'ready' | 'stopping' = 'starting';

  constructor(addresses: readonly string[], directory: string) {
    this.#addresses = addresses;
    this.#directory = directory;
  }

  start(): void {
    for (const address of this.#addresses) this.#startOne(address);
  }

  /** Waits until the cluster has a leader. @returns its name */
  async ready(): Promise<string> {
    const { leader, term } = await this.#statusWithLeader();
    this.#term = term;
    if (this.#state === 'starting') this.#state = 'ready';
    return leader?.name ?? 'one of them';
  }

  /** Ends all servers, and waits until they have ended. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    const running = this.kill(signal);
    setTimeout(() => this.kill('SIGKILL'), stopMillisMax).unref();
    await Promise.all(
      running.map((child) => new Promise((resolve) => child.once('exit', resolve))),
    );
  }

  /** Sends a signal to all servers. @returns the processes that were still running */
  kill(signal: NodeJS.Signals): readonly ChildProcess[] {
    this.#state = 'stopping';
    const running = [...this.#children.values()].filter(
      ({ exitCode, signalCode }) => exitCode === null && signalCode === null,
    );
    for (const child of running) child.kill(signal);
    return running;
  }

  /**
   * Returns the cluster's status once it has a leader and a majority, which a read proves. While
   * authentication is on, its denial proves that too: a server catches up before it denies.
   */
  async #statusWithLeader() {
    const { connect } = await import('../../client/connect.ts');
    const targets = this.#addresses;
    await using client = await connect({
      targets,
      timeoutMillis: readyMillisMax,
      ...(await secretOf({})),
    });
    await client.get('ready').catch((error) => {
      if (!hasCode(error, 'UNAUTHENTICATED')) throw error;
    });
    return await client.status();
  }

  /** Prints the leader's name, if there was an election since the last leader was printed. */
  async #nameNewLeader(): Promise<void> {
    // The read fails if too many servers were stopped.
    const status = await this.#statusWithLeader().catch(() => null);
    if (this.#state === 'stopping' || !status?.leader || status.term <= this.#term) return;
    this.#term = status.term;
    print(`${status.leader.name} is the leader now, in term ${status.term}`);
  }

  #startOne(address: string): void {
    const name = `server${this.#addresses.indexOf(address) + 1}`;
    const peers = this.#addresses.filter((other) => other !== address);
    const data = path.join(this.#directory, directoryPrefix + name);
    const args = ['--id', name, '--listen', address, '--data', data];
    // With `--leader` or `--expect`, the server joins no other cluster, not even one that once had
    // a server at this address.
    if (peers.length === 0) args.push('--leader');
    else args.push('--peers', peers.join(), '--expect', `${this.#addresses.length}`);
    const QUORATE_LOG_LEVEL = process.env['QUORATE_LOG_LEVEL'] || 'error';
    const environment = Object.entries({ ...process.env, QUORATE_LOG_LEVEL }).filter(
      ([name]) => !name.startsWith('QUORATE_') || settings.includes(name),
    );
    const child = startOwnProgram(['start', ...args, '--no-mdns'], {
      // Each server has its own process group, so that Ctrl-C on the terminal reaches only this
      // process.
      detached: true,
      // The server ends when the IPC channel closes, so it cannot outlive this process.
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      env: Object.fromEntries(environment),
    });
    this.#children.set(name, child);
    child.once('exit', (code, signal) => this.#ended(address, name, code ?? signal));
  }

  #ended(address: string, name: string, how: number | string | null): void {
    if (this.#state === 'stopping') return;
    if (this.#state === 'starting') {
      this.#failure.reject(new CommandError(`${name} did not start (${how})`));
      return;
    }
    void this.#nameNewLeader();
    if (how === 0) {
      print(`${name} has stopped`);
    } else {
      print(`${name} ended (${how}). It starts again in ${restartMillis / 1000} seconds`);
      setTimeout(() => {
        if (this.#state !== 'stopping') this.#startOne(address);
      }, restartMillis);
    }
  }
}

/**
 * Finds `count` addresses with consecutive free ports.
 * @param port the first port; undefined: any
 */
async function freeAddresses(count: number, port?: number): Promise<readonly string[]> {
  for (let first = port ?? portDefault; ; first += count) {
    const ports = Array.from({ length: count }, (_, i) => first + i);
    try {
      await Promise.all(ports.map((each) => checkPort(host, each)));
      return ports.map((each) => `${host}:${each}`);
    } catch (error) {
      if (port !== undefined || first + 2 * count > portMax) throw error;
    }
  }
}

/** The commands to try next. Clients find servers on the default ports without QUORATE_TARGETS. */
function nextCommands(addresses: readonly string[]): string {
  const isFound = addresses[0] === localTargets[0] && defaultTargets() === localTargets;
  const commands = [
    ...(isFound ? [] : [`export QUORATE_TARGETS=${addresses.join()}`]),
    'npx quorate append hello',
    'npx quorate dev kill-leader',
    "npx quorate append 'still here'",
  ];
  return `In another terminal, type:\n${commands.map((command) => `  ${command}`).join('\n')}`;
}
