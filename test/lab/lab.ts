/**
 * A lab: several hosts with a server each, one more host for clients, and functions for tests. All
 * of it is removed after the test. After a failure the logs are kept for an hour.
 */

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import type { ClusterStatus } from '../../src/service/proto/client/client-messages.ts';
import { within } from '../support/process/servers.ts';
import { AgentProcess } from './agent-process.ts';
import { removeDisks, thawDisks } from './disks.ts';
import { accountAt, LabServer, type LabStart, plainEnvironment, program } from './lab-server.ts';
import { removeMemoryLimits } from './memory-limits.ts';
import { labDirectory } from './namespaces.ts';
import { Network } from './network.ts';

/** The result of a command. */
export interface CommandEnd {
  readonly code: number | string;
  readonly out: string;
  readonly err: string;
}

/** How a record is appended. */
export interface Via {
  /** The servers in the client's list. @default all */
  readonly to?: readonly LabServer[];
  /** The host in which the client runs. @default the host of the clients */
  readonly from?: number;
  /** Timeout, milliseconds. @default 10000 */
  readonly millis?: number;
}

/** One lab. */
export class Lab {
  readonly network: Network;
  readonly servers: LabServer[] = [];
  /** The host of the clients, which has no server. */
  readonly clientHost: number;
  /** For the data and the logs of the servers. */
  readonly directory: string;
  readonly #agents = new Map<number, AgentProcess>();
  #removal: Promise<void> | null = null;

  private constructor(network: Network) {
    this.network = network;
    this.clientHost = network.hosts.length;
    this.directory = labDirectory(network.name);
    fs.mkdirSync(this.directory);
    // Agents and commands inherit the account of the clients.
    Object.assign(process.env, accountAt(`${this.directory}/clients.home`));
    for (const host of network.hosts.slice(0, -1)) {
      this.servers.push(
        new LabServer(`server${host}`, { network, host, directory: this.directory }),
      );
    }
  }

  /** Creates a lab of `count` hosts for servers and one for clients. Starts nothing in it. */
  static async make(count: number): Promise<Lab> {
    return new Lab(await Network.make(count + 1));
  }

  /** The server of a host. */
  server(host: number): LabServer {
    const server = this.servers[host - 1];
    if (server === undefined) throw new Error(`there is no server ${host}`);
    return server;
  }

  get running(): readonly LabServer[] {
    return this.servers.filter(({ isRunning }) => isRunning);
  }

  get addresses(): readonly string[] {
    return this.servers.map(({ address }) => address);
  }

  /** The addresses of all servers but this one, for its PEERS. */
  peersOf(server: LabServer): readonly string[] {
    return this.servers.filter((one) => one !== server).map(({ address }) => address);
  }

  /** Starts the first `count` servers one after another. The first one creates the cluster. */
  async grow(count: number, flags: readonly string[] = []): Promise<void> {
    for (const server of this.servers.slice(0, count)) {
      const others = this.running.map(({ address }) => address);
      await server.start({ peers: others, flags });
    }
  }

  /** Starts the first `count` servers at once. They create the cluster together, all as voters. */
  async found(count: number, flags: readonly string[] = []): Promise<void> {
    const bootstrapMembers = this.servers.slice(0, count);
    const start = (server: LabServer): Promise<LabServer> => {
      const others = bootstrapMembers.filter((one) => one !== server);
      return server.start({ peers: others.map(({ address }) => address), expect: count, flags });
    };
    await Promise.all(bootstrapMembers.map(start));
    await this.untilVoters(count);
  }

  /** Starts a server again, or an additional one, with all others as its peers. */
  start(server: LabServer, options: LabStart = {}): Promise<LabServer> {
    return server.start({ peers: this.peersOf(server), ...options });
  }

  /** The agent in a host. It is started if necessary. */
  agent(host = this.clientHost): AgentProcess {
    const agent = this.#agents.get(host) ?? new AgentProcess(this.network.command(host, []));
    this.#agents.set(host, agent);
    return agent;
  }

  /** Runs `quorate WORDS…` in a host. */
  quorate(words: readonly string[], host = this.clientHost): Promise<CommandEnd> {
    const own = [process.execPath, program, ...words];
    const [file, ...rest] = this.network.command(host, own);
    const child = spawn(file as string, rest, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: plainEnvironment(this.servers[host - 1]?.home),
    });
    let out = '';
    let err = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      out += text;
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      err += text;
    });
    const ended = new Promise<CommandEnd>((resolve, reject) => {
      child.once('error', reject);
      child.once('close', (code, signal) =>
        resolve({ code: code ?? signal ?? 'unknown', out, err }),
      );
    });
    return within(30_000, `quorate ${words.join(' ')}`, ended);
  }

  /** Waits until a server that is not paused reports the wanted status. */
  async until(
    what: string,
    wanted: (status: ClusterStatus) => boolean,
    {
      millis = 30_000,
      among = this.servers,
    }: {
      readonly millis?: number;
      readonly among?: readonly LabServer[];
    } = {},
  ): Promise<ClusterStatus> {
    const giveUpAt = performance.now() + millis;
    const agent = this.agent();
    let last = 'nobody answered';
    while (performance.now() < giveUpAt) {
      const asked = among
        .filter(({ isAwake }) => isAwake)
        .map(({ address }) => {
          return agent.call('status', { address }).catch((error: Error) => error);
        });
      for (const status of await Promise.all(asked)) {
        if (!(status instanceof Error) && wanted(status)) return status;
        last = status instanceof Error ? status.message : JSON.stringify(status);
      }
      // There is no notification of another process's state, so this must poll.
      await new Promise((wake) => setTimeout(wake, 100));
    }
    throw new Error(`${what}: not within ${millis} ms; last seen: ${last}`);
  }

  /** Waits until the leader reports `count` voters, all alive, and no joint change. */
  untilVoters(count: number, millis = 40_000): Promise<ClusterStatus> {
    const wanted = (status: ClusterStatus): boolean => {
      const voters = status.members.filter(({ role }) => role === 'voter');
      const isWhole = voters.every(({ health }) => health === 'alive');
      return status.self.role === 'leader' && !status.joint && voters.length === count && isWhole;
    };
    return this.until(`${count} voters`, wanted, { millis });
  }

  /** All servers except these. */
  without(...gone: readonly LabServer[]): readonly LabServer[] {
    return this.servers.filter((server) => !gone.includes(server));
  }

  /** Appends a record. @returns its sequence number. */
  append(data: string, { to = this.servers, from, millis = 10_000 }: Via = {}): Promise<number> {
    const targets = to.map(({ address }) => address);
    return this.agent(from).call('append', { targets, data, timeoutMillis: millis });
  }

  /** The leader, as reported by the servers in `among`. */
  async leader(among: readonly LabServer[] = this.servers, millis = 20_000): Promise<LabServer> {
    const wanted = ({ self }: ClusterStatus): boolean => self.role === 'leader';
    const status = await this.until('a leader', wanted, { millis, among });
    return this.byName(status.self.name);
  }

  byName(name: string): LabServer {
    const found = this.servers.find((server) => server.name === name);
    if (found === undefined) throw new Error(`no server ${name}`);
    return found;
  }

  /** The last lines of each log, and the directory of the logs. */
  trouble(): string {
    const tails = this.servers.map((server) => `── ${server.name}\n${server.tail()}`);
    return [...tails, `── whole logs, for an hour: ${this.directory}`].join('\n');
  }

  /** Removes the lab. An interrupt and the failure that it causes may both ask for that.
   * @param keepLogs whether the logs of the servers are kept. */
  remove(keepLogs: boolean): Promise<void> {
    this.#removal ??= this.#remove(keepLogs);
    return this.#removal;
  }

  async #remove(keepLogs: boolean): Promise<void> {
    for (const agent of this.#agents.values()) agent.end();
    await thawDisks(this.directory);
    await this.network.remove();
    await Promise.all(this.running.map((server) => server.exit()));
    await removeDisks(this.directory);
    removeMemoryLimits(`${this.network.name}-`);
    for (const server of this.servers) server.wipe();
    if (!keepLogs) fs.rmSync(this.directory, { recursive: true, force: true });
  }
}

/** Runs a test in a lab of `count` servers. The test must state `labRequirements`. */
export function inLab(count: number, body: (lab: Lab) => Promise<void>): () => Promise<void> {
  return async () => {
    const lab = await Lab.make(count);
    let hasFailed = false;
    try {
      await body(lab);
    } catch (error) {
      hasFailed = true;
      console.log(lab.trouble());
      throw error;
    } finally {
      await lab.remove(hasFailed);
    }
  };
}
