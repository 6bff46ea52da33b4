/**
 * Measures a cluster of many servers in one simulated world: real replicas with gossip, five voters
 * and the rest standbys. It measures the gossip traffic of each server, and the time until every
 * server has noticed a membership change or a dead server.
 *
 * There are no other disturbances. The checkers run as in any world.
 */

import { defaultPolicy } from '../../../src/membership/planner/policy.js';
import { raftOptionsDefault } from '../../../src/raft/options.js';
import type { Index } from '../../../src/raft/types.js';
import { checkpointDefaults } from '../../../src/replica/checkpoints/checkpointer.js';
import { watch } from '../checkers/hooks.js';
import { demand } from '../checkers/violation.js';
import type { SimHost } from '../env/sim-host.js';
import type { Swarm } from '../swarm.js';
import { World } from '../world.js';

/** Results for one cluster size. Times are milliseconds of virtual time. */
export interface Measured {
  readonly servers: number;
  /** Traffic of the busiest idle server per second. Each copy of a publication counts. */
  readonly framesPerSecond: number;
  readonly bytesPerSecond: number;
  /** The same for the median server. */
  readonly bytesPerSecondMedian: number;
  /** Maximum time from the leader's append of a configuration until its commit on all members. */
  readonly changeMillis: number;
  /** Maximum time from that append until all members have the address of the new server. */
  readonly addressMillis: number;
  /** Time from a power cut until all others report the server as dead: median and maximum. */
  readonly deadMillisMedian: number;
  readonly deadMillis: number;
}

/** Repetitions of each measurement. */
const rounds = 5;

/** Time for which traffic is counted, milliseconds: at least three comparisons of tables. */
const restMillis = 40_000;

/** Maximum duration of every wait, milliseconds. */
const waitLimitMillis = 240_000;

/** Measures a cluster of `servers` servers. Call it `inMacroTask`. */
export function measureServers(servers: number, seed: number): Measured {
  const options = { seed, seconds: 0, servers, without: new Set<never>(), traceLines: 0 };
  const world = new World(options, calmSwarm(servers));
  watch(world.checkers);
  try {
    return new Scale(world).measure();
  } finally {
    watch(null);
  }
}

class Scale {
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  measure(): Measured {
    const { hosts, swarm } = this.#world;
    this.#world.populate();
    for (const client of this.#world.clients) client.rest();
    const voters = Math.min(swarm.policy.votersWanted, swarm.servers - 1 + (swarm.servers % 2));
    this.#until(() => this.#isWhole(voters), 'the cluster never comes to be whole');
    this.#pass(5000);
    const traffic = this.#traffic();
    const deaths = Array.from({ length: rounds }, () => this.#death()).sort((a, b) => a - b);
    const changes = Array.from({ length: rounds }, () => this.#joiningServer());
    demand(
      hosts.every(({ isUp }) => isUp),
      () => 'a server has ended',
    );
    return {
      servers: swarm.servers,
      ...traffic,
      changeMillis: Math.max(...changes.map(({ changeMillis }) => changeMillis)),
      addressMillis: Math.max(...changes.map(({ addressMillis }) => addressMillis)),
      deadMillisMedian: deaths[Math.floor(rounds / 2)] as number,
      deadMillis: deaths[rounds - 1] as number,
    };
  }

  #isWhole(voters: number): boolean {
    const { hosts } = this.#world;
    return hosts.every(({ tracked, server }) => {
      if (tracked === null || server?.replica === null) return false;
      const { configuration, configurationIndex, commit } = tracked;
      const { members, votersOutgoing } = configuration;
      if (members.length !== hosts.length || configuration.voters.length !== voters) return false;
      return votersOutgoing.length === 0 && commit >= configurationIndex;
    });
  }

  #traffic(): Pick<Measured, 'framesPerSecond' | 'bytesPerSecond' | 'bytesPerSecondMedian'> {
    const { hosts, network } = this.#world;
    const sums = new Map(hosts.map(({ number }) => [number, { frames: 0, bytes: 0 }]));
    network.onGossip = (host, frames, bytes) => {
      const sum = sums.get(host);
      if (sum === undefined) return;
      sum.frames += frames;
      sum.bytes += bytes;
    };
    this.#pass(restMillis);
    network.onGossip = null;
    const all = [...sums.values()].sort((a, b) => a.bytes - b.bytes);
    const perSecond = (count: number): number => count / (restMillis / 1000);
    return {
      framesPerSecond: perSecond(Math.max(...all.map(({ frames }) => frames))),
      bytesPerSecond: perSecond(all[all.length - 1]?.bytes ?? 0),
      bytesPerSecondMedian: perSecond(all[Math.floor(all.length / 2)]?.bytes ?? 0),
    };
  }

  /** Cuts the power of a server, and starts it again when all others have noticed. */
  #death(): number {
    const { hosts, random } = this.#world;
    const candidates = hosts.filter(({ tracked }) => tracked?.leads === false);
    const victim = candidates[random.faults.below(candidates.length)] as SimHost;
    const { peerId } = victim.run;
    const others = hosts.filter((host) => host !== victim);
    const areSaying = (health: string) => (): boolean =>
      others.every((host) => memberAt(host, peerId)?.health === health);
    const begunMillis = this.#now;
    victim.kill(true);
    this.#until(areSaying('dead'), `${victim.name} is not dead to all`);
    const millis = this.#now - begunMillis;
    victim.start();
    this.#until(areSaying('alive'), `${victim.name} is not alive again to all`);
    this.#pass(2000);
    return millis;
  }

  /** Adds a server. */
  #joiningServer(): { readonly changeMillis: number; readonly addressMillis: number } {
    const world = this.#world;
    const { hosts, checkers } = world;
    let admitted: { readonly index: Index; readonly atMillis: number } | null = null;
    const host = world.addHost([world.addresses()[0] as string]);
    const { peerId } = host.run;
    checkers.onObservation = (observation) => {
      if (admitted !== null || observation.type !== 'appends' || !observation.leads) return;
      const entry = observation.entries.find(({ configuration }) => {
        return configuration?.members.some((member) => member.peerId === peerId) === true;
      });
      if (entry !== undefined) admitted = { index: entry.index, atMillis: this.#now };
    };
    host.start();
    this.#until(() => admitted !== null, 'the joining server is not admitted');
    checkers.onObservation = null;
    const { index, atMillis } = admitted as unknown as { index: Index; atMillis: number };
    const others = hosts.filter((other) => other !== host);
    this.#until(() => others.every(({ tracked }) => (tracked?.commit ?? 0) >= index), 'not to all');
    const changeMillis = this.#now - atMillis;
    const isKnown = (): boolean =>
      others.every((other) => memberAt(other, peerId)?.addresses.includes(host.address) === true);
    this.#until(isKnown, 'not all know where the joining server is');
    const addressMillis = this.#now - atMillis;
    this.#pass(3000);
    return { changeMillis, addressMillis };
  }

  get #now(): number {
    return this.#world.scheduler.nowMillis;
  }

  #pass(millis: number): void {
    this.#world.runTo(this.#now + millis);
  }

  /** Checks the condition every five milliseconds. */
  #until(isSo: () => boolean, what: string): void {
    const endMillis = this.#now + waitLimitMillis;
    while (!isSo()) {
      demand(this.#now < endMillis, () => what);
      this.#pass(5);
    }
  }
}

function memberAt(
  { server }: SimHost,
  peerId: string,
): { readonly health: string; readonly addresses: readonly string[] } | undefined {
  return server?.replica?.status().members.find((member) => member.peerId === peerId);
}

/** Parameters without faults. Delays are as in real servers, unless they only slow down growth. */
export function calmSwarm(servers: number): Swarm {
  return {
    servers,
    expect: null,
    clients: 1,
    faults: new Set(),
    faultEveryMillis: 1000,
    tickMillis: 50,
    raft: {
      ...raftOptionsDefault,
      heartbeatTicks: 1,
      electionTicksMin: 6,
      electionTicksMax: 12,
      transferTicksMax: 12,
    },
    policy: { ...defaultPolicy, stabilisationMillis: 200, learnersCatchingUpMax: 8 },
    segmentBytesMax: 65_536,
    laggardBytesMax: null,
    scrubBytesPerSecond: 0,
    stateCheckMillis: 0,
    checkpoints: checkpointDefaults,
    snapshotEntries: 1_000_000,
    transferBytesPerSecond: 1e8,
    walTailBytesMax: 1 << 20,
    network: { latencyMillisMin: 0.5, latencyMillisSpread: 1, tailEvery: 0, tailMillis: 0 },
    transport: {
      lossPermille: 0,
      doublingPermille: 0,
      delayPermille: 0,
      delayMillisMax: 0,
      consensusQueueBytesMax: 64 << 20,
      queueBytesMax: 16 << 20,
      unkeptMillisMax: 10_000,
    },
    disk: {
      syncMillisMin: 0.5,
      syncMillisSpread: 1,
      tailEvery: 0,
      tailMillis: 0,
      names: 'ordered',
      spaceBytes: Number.POSITIVE_INFINITY,
      isCopying: false,
      failNext: null,
    },
    workload: {
      pauseMillis: 1000,
      keys: 1,
      streams: 1,
      ruledStreams: 0,
      hasLeases: false,
      hasLocks: false,
      hasWatches: false,
      timeoutMillis: 5000,
      attemptTimeoutMillis: 1000,
      inflightCommandsMax: 1,
      groupRecordsMax: 1,
      preferLeader: false,
    },
  };
}
