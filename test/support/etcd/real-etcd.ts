/**
 * etcd itself, as a process. `bin/install-tools.sh etcd` installs it.
 */

import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { succeeds, testWith, tool } from '../../requirements.ts';
import { freePort } from '../process/free-port.ts';
import { etcdProgram } from './etcd-programs.ts';

/** The server, and `etcdctl`. */
export const etcd = tool(
  'etcd',
  'etcd',
  () => succeeds(etcdProgram('etcd'), '--version') && succeeds(etcdProgram('etcdctl'), 'version'),
);

/** Like `test`, but skips it if etcd is missing. */
export const testWithEtcd = testWith(etcd);

/** Runs `etcdctl`. @returns what it printed. */
export async function etcdctl(...words: string[]): Promise<string> {
  return (await promisify(execFile)(etcdProgram('etcdctl'), words, { timeout: 60_000 })).stdout;
}

/** Runs `etcdutl`. Before etcd 3.5, `etcdctl` had its commands. @returns what it printed. */
async function etcdutl(...words: string[]): Promise<string> {
  const program = etcdProgram('etcdutl');
  if (spawnSync(program, ['version']).status !== 0) return etcdctl(...words);
  return (await promisify(execFile)(program, words, { timeout: 60_000 })).stdout;
}

type Flags = Readonly<Record<string, string>>;

/** A cluster of one etcd. It is killed at the end of an `await using` block. */
export class RealEtcd {
  /** `host:port` */
  readonly address: string;
  readonly #words: readonly string[];
  readonly #program: string;
  #process: ChildProcess | null = null;

  private constructor(program: string, data: string, ports: readonly number[], flags: Flags) {
    const [clients, peers] = ports;
    this.#program = program;
    this.address = `127.0.0.1:${clients}`;
    const options = {
      'data-dir': data,
      'listen-client-urls': `http://${this.address}`,
      'advertise-client-urls': `http://${this.address}`,
      'listen-peer-urls': `http://127.0.0.1:${peers}`,
      'initial-advertise-peer-urls': `http://127.0.0.1:${peers}`,
      'initial-cluster': `default=http://127.0.0.1:${peers}`,
      // A start waits for an election.
      'heartbeat-interval': '20',
      'election-timeout': '100',
      ...flags,
    };
    this.#words = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
  }

  static async start(
    data: string,
    flags: Flags = { 'max-request-bytes': '8000000' },
    program = etcdProgram('etcd'),
  ): Promise<RealEtcd> {
    const server = new RealEtcd(program, data, [await freePort(), await freePort()], flags);
    await server.start();
    return server;
  }

  /** Starts the system's own etcd, which may be older than that of bin/install-tools.sh. */
  static startOld(data: string): Promise<RealEtcd> {
    return RealEtcd.start(data, undefined, 'etcd');
  }

  /** Starts one from a snapshot file. */
  static async restore(file: string): Promise<RealEtcd> {
    // This checks the structure of the file.
    await etcdutl('snapshot', 'status', file);
    await etcdutl('snapshot', 'restore', file, '--data-dir', `${file}.etcd`);
    return RealEtcd.start(`${file}.etcd`);
  }

  /** Starts it again, with the same address. */
  async start(): Promise<void> {
    const child = spawn(this.#program, this.#words, { stdio: ['ignore', 'ignore', 'pipe'] });
    this.#process = child;
    await new Promise<void>((resolve, reject) => {
      let log = '';
      child.stderr.on('data', (bytes) => {
        log += bytes;
        if (/ready to serve client requests|serving (?:insecure )?client/i.test(log)) resolve();
      });
      child.once('exit', () => reject(new Error(`etcd ended:\n${log}`)));
    });
  }

  async kill(): Promise<void> {
    if (this.#process?.kill('SIGKILL')) await once(this.#process, 'exit');
  }

  /** Runs `etcdctl` with it. */
  ctl(...words: string[]): Promise<string> {
    return etcdctl('--endpoints', this.address, '--command-timeout', '30s', ...words);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}
