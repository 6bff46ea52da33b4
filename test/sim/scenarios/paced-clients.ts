/**
 * Clients of every kind that make requests at a steady pace, whatever becomes of the earlier ones.
 * They count how long a request takes in round trips or in disk writes: their cluster has only one
 * of these two delays, and its length is the unit.
 */

import { Rng } from '../../../src/core/base/rng.ts';
import { ServerSession } from '../../../src/service/api/common/server-session.ts';
import { createClient } from '../../../src/service/client/client.ts';
import { ClientCore } from '../../../src/service/client/core.ts';
import { resolveOptions } from '../../../src/service/client/options.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import { decodeCommand, encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import { range } from '../../support/state/key-ops.ts';
import { simDialer } from '../env/sim-dialer.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { SimProcess } from '../env/sim-process.ts';
import type { Swarm } from '../swarm.ts';
import type { CalmCluster } from './calm-cluster.ts';
import { dataCentreSwarm } from './many-servers.ts';

/** The delays that can be counted. */
export const units = ['round trips', 'disk writes'] as const;

export type Unit = (typeof units)[number];

/** The length of a unit, milliseconds. It is below a tick, so a wait for a tick counts too. */
const unitMillis = 8;

/** What the other delay takes, milliseconds. */
const instantMillis = 0.002;

/** The time between two requests of a client, milliseconds. It does not divide the unit, so that
 * requests begin in every phase of a round. */
const paceMillis = 3.1;

/** By how many units a client's slowest request may be quicker than the slowest possible one. */
export const resolution = paceMillis / unitMillis;

const [key, value] = [Uint8Array.of(97), new Uint8Array(16)];
const keepalive = encodeCommand({ op: 'renewLeases', leases: [1] });

/** A cluster in which only `unit` takes time. */
export function swarmOf(unit: Unit, servers: number): Swarm {
  const swarm = dataCentreSwarm(servers);
  const latencyMillisMin = unit === 'round trips' ? unitMillis / 2 : instantMillis;
  const syncMillisMin = unit === 'disk writes' ? unitMillis : instantMillis;
  return {
    ...swarm,
    policy: { ...swarm.policy, votersWanted: servers },
    network: { ...swarm.network, latencyMillisMin, latencyMillisSpread: 0 },
    disk: { ...swarm.disk, syncMillisMin, syncMillisSpread: 0 },
  };
}

/** Begins a request, and calls `done` with the code of its error, or with null. */
type Request = (done: (error: string | null) => void) => void;

/** One client. */
export interface Paced {
  readonly kind: 'write of a session' | 'write of the library' | 'keepalive' | 'read';
  /** The server at which it began. */
  readonly host: SimHost;
  /** The longest time of its requests since the last `takeLongest`, milliseconds. */
  longestMillis: number;
  open: number;
}

export class PacedClients {
  /** Each error of a client or of a server's replica, and each write that was sent again. */
  readonly troubles: string[] = [];
  readonly #cluster: CalmCluster;
  readonly #clients: Paced[] = [];
  readonly #watched = new WeakSet<ReplicaApi>();
  readonly #tags = new Set<string>();
  #isStopped = false;

  constructor(cluster: CalmCluster) {
    this.#cluster = cluster;
    this.watchServers();
  }

  /** Adds the requests that a server makes for its clients. `ServerSession` sends all writes of
   * etcd's and ZooKeeper's protocols. */
  addAt(host: SimHost): void {
    const replica = host.server?.replica as ReplicaApi;
    const clock = host.process as SimProcess;
    const session = new ServerSession(replica, clock);
    const put = { op: 'put', key, value, lease: 0, prevKv: false } as const;
    this.#pace({ kind: 'write of a session', host }, clock, (done) =>
      session.execute(put, (outcome) => done(outcome.ok ? null : outcome.error.code)),
    );
    this.#pace({ kind: 'read', host }, clock, (done) =>
      replica.readKeys(range('a'), 'linearizable', (one) => done(one.ok ? null : one.error.code)),
    );
    this.#pace({ kind: 'keepalive', host }, clock, (done) =>
      replica.execute(keepalive, (outcome) => done(outcome.ok ? null : outcome.error.code)),
    );
  }

  /** Adds a client of the library. It moves to the leader if it begins there. */
  addLibraryAt(host: SimHost): void {
    const { world, leader } = this.#cluster;
    const settings = resolveOptions({ targets: [host.address], preferLeader: host === leader });
    const process = world.newProcess(`c${host.number}`);
    const dialer = simDialer({ host: 0, process }, world.network, 1 << 20);
    const deps = { dialer, clock: process, rng: new Rng(host.number) };
    const client = createClient(new ClientCore(settings, deps));
    this.#pace({ kind: 'write of the library', host }, process, (done) => {
      client.append(value).then(
        () => done(null),
        (error: unknown) => done(String(error)),
      );
    });
  }

  /** Notes the errors and the repeats that sessions would hide. Call it for each new server. */
  watchServers(): void {
    for (const { name, server } of this.#cluster.hosts) {
      const replica = server?.replica;
      if (!replica || this.#watched.has(replica)) continue;
      this.#watched.add(replica);
      const execute = replica.execute.bind(replica);
      replica.execute = (bytes, answer) => {
        this.#noteRepeat(name, bytes);
        execute(bytes, (outcome) => {
          if (!outcome.ok) this.troubles.push(`${name} answers ${outcome.error.code}`);
          answer(outcome);
        });
      };
    }
  }

  /** Returns the longest time of each client's requests since the last call, in units. */
  takeLongest(): ReadonlyMap<Paced, number> {
    const longest = new Map(this.#clients.map((one) => [one, one.longestMillis / unitMillis]));
    for (const client of this.#clients) client.longestMillis = 0;
    return longest;
  }

  /** Begins no more requests, and waits for the open ones. */
  stop(): void {
    this.#isStopped = true;
    const isDone = (): boolean => this.#clients.every(({ open }) => open === 0);
    this.#cluster.until(isDone, 'a request is never answered');
  }

  #noteRepeat(name: string, bytes: Uint8Array): void {
    const command = decodeCommand(bytes);
    if (!('tag' in command) || command.tag === null) return;
    const tag = `write ${command.tag.sequence} of session ${command.tag.session}`;
    if (this.#tags.has(tag)) this.troubles.push(`${tag} is repeated at ${name}`);
    this.#tags.add(tag);
  }

  #pace(who: Pick<Paced, 'kind' | 'host'>, process: SimProcess, request: Request): void {
    const client = { ...who, longestMillis: 0, open: 0 };
    const next = (): void => {
      if (this.#isStopped) return;
      process.after(paceMillis, next);
      const sinceMillis = this.#cluster.now;
      client.open += 1;
      request((error) => {
        client.open -= 1;
        client.longestMillis = Math.max(client.longestMillis, this.#cluster.now - sinceMillis);
        if (error !== null) this.troubles.push(`a ${who.kind} at ${who.host.name}: ${error}`);
      });
    };
    process.after(this.#clients.push(client) / 10, next);
  }
}
