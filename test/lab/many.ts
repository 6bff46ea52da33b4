/**
 * Measures a cluster of many real servers without load: five voters, the rest standbys. Each server
 * counts its own gossip traffic (`status`). All traffic of its host is reported too, including
 * consensus and keepalives. Then servers are killed and restarted one after another, and another
 * server joins and is removed. test/sim/scenarios/many-servers.ts measures the same in virtual
 * time.
 */

import * as os from 'node:os';
import type { ClusterStatus } from '../../src/wire/client/client-messages.js';
import { type Busy, busySince } from './busy.js';
import { type Calls, callsIn } from './calls.js';
import type { Lab } from './lab.js';
import type { LabServer } from './lab-server.js';

/** Options of a measurement. */
export interface ManyOptions {
  readonly servers: number;
  /** Time for which traffic is counted. */
  readonly seconds: number;
  /** Number of servers killed, one after another. */
  readonly kills: number;
  /** Number of times that a server joins and is removed. */
  readonly joins: number;
}

/** As in the simulator, but with more joins, because these only take time of the machine. */
export const manyDefaults: Pick<ManyOptions, 'kills' | 'joins'> = Object.freeze({
  kills: 5,
  joins: 10,
});

/** Traffic sent by one server per second. */
export interface Traffic {
  /** Gossip frames and their bytes before encryption. Each copy of a publication counts. */
  readonly frames: number;
  readonly bytes: number;
  /** All traffic of the host, in bytes and packets. */
  readonly wireBytes: number;
  readonly wirePackets: number;
}

/** Time until the last server was up to date, milliseconds. */
export interface ClusterFormation {
  /** From the leader's proposal to admit the new server until its commit on all others. */
  readonly admitted: number;
  /** From that proposal until all other servers had its address. */
  readonly located: number;
}

/** Results for one cluster size. */
export interface Many {
  readonly servers: number;
  /** The traffic of each idle server. */
  readonly traffic: readonly Traffic[];
  /** Time from each kill until the last server declared the victim dead, milliseconds. */
  readonly deaths: readonly number[];
  readonly joiningServers: readonly ClusterFormation[];
  /** Suspicions and deaths reported without faults, while traffic was counted. */
  readonly unrest: Calls;
  readonly busy: Busy;
}

const votersMost = 5;
/** This log level includes suspicions, and little else. */
const flags = ['--log-level', 'debug'];
/** Maximum time until the cluster is complete, milliseconds. Many servers share two cores. */
const waitLimitMillis = 120_000;

/**
 * Measures one cluster.
 * @param lab a new one, with one host more than the cluster has servers.
 * @param say called with each line of the report as soon as it exists.
 */
export function measureMany(
  lab: Lab,
  options: ManyOptions,
  say: (line: string) => void,
): Promise<Many> {
  return new Scale(lab, options, say).measure();
}

class Scale {
  readonly #lab: Lab;
  readonly #options: ManyOptions;
  readonly #say: (line: string) => void;
  readonly #servers: readonly LabServer[];
  readonly #spare: LabServer;

  constructor(lab: Lab, options: ManyOptions, say: (line: string) => void) {
    this.#lab = lab;
    this.#options = options;
    this.#say = say;
    this.#servers = lab.servers.slice(0, options.servers);
    this.#spare = lab.servers[options.servers] as LabServer;
  }

  async measure(): Promise<Many> {
    const { servers, seconds, kills, joins } = this.#options;
    await this.#assemble();
    const cores = os.cpus();
    this.#say(`${servers} servers are whole; counting for ${seconds} s`);
    const from = this.#servers.map(({ lines }) => lines.length);
    const begunAt = Date.now();
    const traffic = await this.#traffic();
    const logs = this.#servers.map(({ name, lines }, at) => ({
      name,
      lines: lines.slice(from[at]),
    }));
    const unrest = callsIn(logs, begunAt);
    const deaths: number[] = [];
    while (deaths.length < kills) deaths.push(await this.#death(deaths.length));
    const joiningServers: ClusterFormation[] = [];
    while (joiningServers.length < joins) joiningServers.push(await this.#joiningServer());
    return { servers, traffic, deaths, joiningServers, unrest, busy: busySince(cores) };
  }

  /** Starts servers one after another. Many simultaneous starts would only slow each other down. */
  async #assemble(): Promise<void> {
    for (const server of this.#servers) {
      const peers = this.#lab.running.map(({ address }) => address);
      await server.start({ peers, flags });
      if (peers.length > 0) await server.says('joined the cluster', { millis: waitLimitMillis });
    }
    await this.#whole();
  }

  /** Waits until the right number votes, the others are standbys, and all see all as alive. */
  async #whole(): Promise<void> {
    const { servers } = this.#options;
    const voters = Math.min(votersMost, servers - 1 + (servers % 2));
    const seesAll = ({ members }: ClusterStatus): boolean =>
      members.length === servers && members.every(({ health }) => health === 'alive');
    const isWhole = (status: ClusterStatus): boolean => {
      const roles = status.members.map(({ role }) => role);
      const isFull = roles.filter((role) => role === 'voter').length === voters;
      const isReady = roles.every((role) => role !== 'learner');
      return status.self.role === 'leader' && !status.joint && seesAll(status) && isFull && isReady;
    };
    const millis = waitLimitMillis;
    await this.#lab.until('all are voters or standbys', isWhole, { millis });
    for (const server of this.#servers) {
      await this.#lab.until(`${server.name} sees all`, seesAll, { millis, among: [server] });
    }
  }

  async #traffic(): Promise<readonly Traffic[]> {
    const before = await Promise.all(this.#servers.map((server) => this.#countBefore(server)));
    await new Promise((wake) => setTimeout(wake, this.#options.seconds * 1000));
    return Promise.all(
      this.#servers.map(async (server, at) => this.#since(server, before[at] as Counted)),
    );
  }

  /** The traffic of `status` itself is not counted in that of the host. */
  async #countBefore(server: LabServer): Promise<Counted> {
    const gossip = await this.#gossip(server);
    const wire = await this.#lab.network.sent(server.host);
    return { gossip, wire: { ...wire, at: performance.now() } };
  }

  async #since(server: LabServer, before: Counted): Promise<Traffic> {
    const wire = await this.#lab.network.sent(server.host);
    const wireSeconds = (performance.now() - before.wire.at) / 1000;
    const gossip = await this.#gossip(server);
    const seconds = (gossip.at - before.gossip.at) / 1000;
    return {
      frames: (gossip.frames - before.gossip.frames) / seconds,
      bytes: (gossip.bytes - before.gossip.bytes) / seconds,
      wireBytes: (wire.bytes - before.wire.bytes) / wireSeconds,
      wirePackets: (wire.packets - before.wire.packets) / wireSeconds,
    };
  }

  async #gossip({ name, address }: LabServer): Promise<Counted['gossip']> {
    const { self } = await this.#lab.agent().call('status', { address });
    if (self.gossipSent === null) throw new Error(`${name} does not tell what its gossip sends`);
    return { ...self.gossipSent, at: performance.now() };
  }

  /** Kills a standby, or a follower if there is none, and starts it again. */
  async #death(turn: number): Promise<number> {
    const victim = await this.#victim(turn);
    const others = this.#servers.filter((server) => server !== victim);
    const killed = others.map((server) => ({ server, from: server.lines.length }));
    const fields = { server: victim.name };
    const killedAt = Date.now();
    await victim.kill();
    const dead = killed.map(({ server, from }) =>
      server.says('a member was declared dead', { from, fields }),
    );
    const times = (await Promise.all(dead)).map((line) => Date.parse(line.time));
    const millis = Math.max(...times) - killedAt;
    this.#say(`${victim.name} killed: dead to the last after ${millis} ms`);
    await this.#lab.start(victim, { peers: others.map(({ address }) => address), flags });
    await this.#whole();
    return millis;
  }

  async #victim(turn: number): Promise<LabServer> {
    const leads = ({ self }: ClusterStatus): boolean => self.role === 'leader';
    const { members, self } = await this.#lab.until('a leader', leads);
    const others = members.filter(({ name }) => name !== self.name);
    const standbys = others.filter(({ role }) => role === 'standby');
    const candidates = standbys.length > 0 ? standbys : others;
    return this.#lab.byName((candidates[turn % candidates.length] as { name: string }).name);
  }

  /** Adds another server and removes it again. */
  async #joiningServer(): Promise<ClusterFormation> {
    const lab = this.#lab;
    const spare = this.#spare;
    const leader = await lab.leader();
    const peers = this.#servers.map(({ address }) => address);
    const begun = this.#servers.map((server) => ({ server, from: server.lines.length }));
    const asked = leader.says('membership change proposed', { from: leader.lines.length });
    const order = { watchers: peers, member: spare.name, address: spare.address };
    const watched = lab.agent().call('watchTables', { ...order, timeoutMillis: 30_000 });
    const from = spare.lines.length;
    await spare.start({ peers });
    const { memberId } = await spare.says('joined the cluster', { from });
    const applied = begun.map(({ server, from: since }) =>
      server.says('membership', { from: since, fields: { index: memberId } }),
    );
    const times = (await Promise.all(applied)).map((line) => Date.parse(line.time));
    const askedAt = Date.parse((await asked).time);
    const admitted = Math.max(...times) - askedAt;
    const located = Math.max(...(await watched)) - askedAt;
    this.#say(`${spare.name} joined: admitted ${admitted} ms, located ${located} ms`);
    await lab.agent().call('remove', { targets: peers, member: spare.name });
    await spare.exit();
    spare.wipe();
    await this.#whole();
    return { admitted, located };
  }
}

interface Counted {
  readonly gossip: { readonly frames: number; readonly bytes: number; readonly at: number };
  readonly wire: { readonly packets: number; readonly bytes: number; readonly at: number };
}
