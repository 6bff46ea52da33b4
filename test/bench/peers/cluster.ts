/**
 * What the comparison needs of a system under test: to start a cluster on this machine, to find and
 * kill its leader, to replace a server. Processes are ended by their own handle; what they print
 * is kept in their directory and shown when something fails.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { type Host, loopback, within } from '../../support/process/servers.ts';
import { certify } from '../../support/server/certificates.ts';
import { type Connect, type PeerClient, type System, serverName } from '../load-client.ts';
import type { LoadOrder } from '../load-messages.ts';

const startMillisMax = 60_000;
/** Between two looks at what another process does: nothing announces it. */
const lookMillis = 5;

/** One server of a cluster. */
export interface ClusterServer {
  /** For clients, `host:port`. */
  readonly address: string;
  readonly pid: number;
  /** Ends it: SIGKILL at once, SIGTERM as an operator does. Resolves when it is gone. */
  end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void>;
  /** Starts it again, or for the first time, with the data that it has. */
  start(): Promise<void>;
}

/** A server's term, and the last entry that it has applied. */
export interface ServerProgress {
  readonly term: number;
  readonly appliedIndex: number;
}

/** The servers of one system. */
export interface Cluster {
  readonly servers: readonly ClusterServer[];
  /** The certificate that clients must trust, as PEM; missing without TLS. */
  readonly ca?: string | undefined;
  /** Starts all, at once; they need not serve yet. */
  start(): Promise<void>;
  /** The server that leads, once one does. */
  leader(): Promise<ClusterServer>;
  /** Waits until every server that runs has all that was written before.
   * @param millisMax @default a minute */
  level(millisMax?: number): Promise<void>;
  /** Kills a server and deletes its data. Resolves when a new member at its address has caught up
   * and votes. Only systems that take the work `replace` have it.
   * @param catchingUp runs from the start of the new member, before any other wait */
  replace?(server: ClusterServer, catchingUp?: () => Promise<unknown>): Promise<void>;
  /** How far a server has come. The same systems have it. */
  progress?(server: ClusterServer): Promise<ServerProgress>;
  /** Ends all and removes their directories. */
  stop(): Promise<void>;
}

/** What a system may be asked to do. */
export type Work = LoadOrder['operation'] | 'rewrite' | 'clear' | 'replace';

/** How a cluster is set up. */
export interface ClusterOptions {
  /** One for each server. @default loopback */
  readonly hosts?: readonly Host[] | undefined;
  /** Whether the servers encrypt all connections, to each other and to clients. Such a cluster
   * cannot `replace` a server of etcd. @default false */
  readonly hasTls?: boolean;
}

/** The certificate that all servers of a cluster share. It is its own authority. */
export interface Certificate {
  readonly certFile: string;
  readonly keyFile: string;
  /** The text of `certFile`. */
  readonly ca: string;
}

/** Makes it in a directory, if the options ask for TLS. */
export function certificateIn(directory: string, options: ClusterOptions): Certificate | null {
  if (!options.hasTls) return null;
  const addresses = (options.hosts ?? [loopback]).map(({ ip }) => ip);
  certify(directory, 'server', undefined, serverName, addresses);
  const certFile = path.join(directory, 'server.crt');
  const keyFile = path.join(directory, 'server.key');
  return { certFile, keyFile, ca: fs.readFileSync(certFile, 'utf8') };
}

/** A system that can be compared. */
export interface Contender {
  readonly system: System;
  readonly name: string;
  /** Versions and settings, a line; null: it is not installed here. */
  about(): string | null;
  /** Whether it can be measured by this. */
  takes(work: Work): boolean;
  /** The minimal client, or Quorate's library. The load process chooses its client by `system`. */
  connect(): Promise<Connect>;
  /** Contenders that differ only in their client have the same function here. */
  cluster(servers: number, options?: ClusterOptions): Promise<Cluster>;
}

/** The same servers as a peer's, with its usual client from npm, which takes this work. */
export function withNpmClient(
  peer: Contender,
  packageName: string,
  works: readonly Work[],
): Contender {
  const manifest = new URL(`../../../node_modules/${packageName}/package.json`, import.meta.url);
  return {
    ...peer,
    system: `${peer.system}-npm` as PeerClient,
    name: `${peer.name}, npm`,
    about: () => {
      if (peer.about() === null || !fs.existsSync(manifest)) return null;
      const { version } = JSON.parse(fs.readFileSync(manifest, 'utf8')) as { version: string };
      return `${peer.name}'s client from npm: ${packageName} ${version}`;
    },
    takes: (work) => works.includes(work),
  };
}

/** A file that bin/install-tools.sh has unpacked. */
export function installedFile(name: string): string {
  return path.join(os.homedir(), '.cache/quorate', name);
}

/** A program of a peer with its directory, and its log beside its data. */
export class PeerProgram {
  readonly directory: string;
  readonly #command: readonly string[];
  #child: ChildProcess | null = null;
  #exited: Promise<unknown> = Promise.resolve();
  #isEnded = false;

  /** @param command the program and its arguments. */
  constructor(directory: string, command: readonly string[]) {
    this.directory = directory;
    this.#command = command;
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  get isRunning(): boolean {
    return this.#child !== null && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** It ended though nobody ended it. */
  get isLost(): boolean {
    return this.#child !== null && !this.isRunning && !this.#isEnded;
  }

  start(): void {
    this.#isEnded = false;
    const log = fs.openSync(this.#log, 'a');
    const [program = '', ...args] = this.#command;
    const stdio = ['ignore', log, log] as const;
    const child = spawn(program, args, { cwd: this.directory, stdio: [...stdio] });
    fs.closeSync(log);
    this.#child = child;
    this.#exited = new Promise((resolve) => {
      child.once('exit', resolve);
      child.once('error', resolve);
    });
  }

  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    this.#isEnded = true;
    this.#child?.kill(signal);
    await this.#exited;
  }

  /** The last of what it printed. */
  tail(): string {
    if (!fs.existsSync(this.#log)) return '';
    return fs.readFileSync(this.#log, 'utf8').slice(-1500);
  }

  get #log(): string {
    return path.join(this.directory, 'printed.log');
  }
}

/** A server of a peer. */
export class PeerServer implements ClusterServer {
  readonly address: string;
  readonly program: PeerProgram;

  constructor(address: string, program: PeerProgram) {
    this.address = address;
    this.program = program;
  }

  get pid(): number {
    return this.program.pid;
  }

  end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    return this.program.end(signal);
  }

  async start(): Promise<void> {
    this.program.start();
  }
}

/**
 * Those of the servers that run.
 * @throws Error when none does, or with the last words of one that ended by itself.
 */
export function running<T extends { readonly program: PeerProgram }>(
  servers: readonly T[],
): readonly T[] {
  const lost = servers.find(({ program }) => program.isLost);
  if (lost !== undefined) throw new Error(`a server ended by itself: ${lost.program.tail()}`);
  const found = servers.filter(({ program }) => program.isRunning);
  if (found.length === 0) throw new Error('no server runs');
  return found;
}

/** A directory for a cluster, removed by whoever stops it. */
export function clusterDirectory(system: System): string {
  return fs.mkdtempSync(path.join(os.tmpdir(), `quorate-bench-${system}-`));
}

/** Looks until `look` finds something; what fails meanwhile is notified when the time is up. */
export async function lookFor<T>(
  what: string,
  look: () => Promise<T | null>,
  millisMax = startMillisMax,
): Promise<T> {
  const giveUpAt = performance.now() + millisMax;
  let last = 'nothing was found';
  while (performance.now() < giveUpAt) {
    const found = await within(5000, what, look()).catch((error: Error) => {
      last = error.message;
      return null;
    });
    if (found !== null) return found;
    await new Promise((resolve) => setTimeout(resolve, lookMillis));
  }
  throw new Error(`${what}: not within ${millisMax} ms; last seen: ${last}`);
}
