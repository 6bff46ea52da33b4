/**
 * Measures a cluster of many servers in one simulated world: five voters, and the rest read
 * replicas or standbys. It measures the gossip traffic of each server, what the leader sends, and
 * the time until every server has noticed a membership change or a dead server.
 *
 * There are no other disturbances. The checkers run as in any world.
 */

import { defaultPolicy } from '../../../src/core/cluster/membership/planner/policy.ts';
import { raftOptionsDefault } from '../../../src/core/raft/options.ts';
import type { Index } from '../../../src/core/raft/types.ts';
import { checkpointDefaults } from '../../../src/core/replica/checkpoints/checkpointer.ts';
import type { ServerRole } from '../../../src/core/transport/messages/member-record.ts';
import { demand } from '../checkers/violation.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { Swarm } from '../swarm.ts';
import { type CalmCluster, memberAt, withCluster } from './calm-cluster.ts';

/** What a server has sent, without the headers of the transport. */
export interface Traffic {
  readonly frames: number;
  readonly bytes: number;
}

/** Results for one cluster size. Times are milliseconds of virtual time. */
export interface Measured {
  readonly servers: number;
  /** Time from the start of all servers but the voters until all are members. */
  readonly growMillis: number;
  /** Gossip of the busiest idle server per second. Each copy of a publication counts. */
  readonly gossip: Traffic;
  /** All that the idle leader sends per second, except gossip. */
  readonly leaderIdle: Traffic;
  /** What it sends in addition for one write, and for one linearizable read at the last server. */
  readonly leaderWrite: Traffic;
  readonly leaderRead: Traffic;
  /** Maximum time from the leader's append of a configuration until its commit on all members. */
  readonly changeMillis: number;
  /** Maximum time from that append until all members have the address of the new server. */
  readonly addressMillis: number;
  /** Time from a power cut until all others report the server as dead: median and maximum. */
  readonly deadMillisMedian: number;
  readonly deadMillis: number;
}

const voters = 5;

/** Repetitions of each measurement. */
const rounds = 5;

/** Time for which traffic is counted, milliseconds: at least three comparisons of tables. */
const restMillis = 40_000;

/** Writes and reads are made one at a time, and this many of them. */
const requests = 200;

/** Measures a cluster of `servers` servers. Call it `inMacroTask`.
 * @param role of all but the first five. */
export function measureServers(servers: number, role: ServerRole, seed: number): Measured {
  return withCluster(calmSwarm(voters), seed, (cluster) => {
    // Each voter publishes its round trip once, 30 s after it got its vote.
    cluster.pass(35_000);
    const growMillis = cluster.timed(() => cluster.grow(servers - voters, role));
    // After so many joins, comparisons of tables bring the records that some servers have missed.
    cluster.pass(30_000);
    const idle = sentDuring(cluster, () => cluster.pass(restMillis));
    const leaderIdle = per(idle.leader, restMillis / 1000);
    const [leader, last] = [cluster.leader, cluster.hosts.at(-1) as SimHost];
    const replicas = leader.server?.replica?.status().members.filter((one) => one.role === role);
    demand(role !== 'replica' || replicas?.length === servers - voters, () => 'too few replicas');
    const leaderWrite = costOf(cluster, leaderIdle, () => cluster.write(leader));
    const leaderRead = costOf(cluster, leaderIdle, () => cluster.read(last));
    const deaths = Array.from({ length: rounds }, () => death(cluster)).sort((a, b) => a - b);
    const changes = Array.from({ length: rounds }, () => joiningServer(cluster, role));
    demand(
      cluster.hosts.every(({ isUp }) => isUp),
      () => 'a server has ended',
    );
    demand(cluster.world.checkers.log.elections === 1, () => 'the leader has changed');
    return {
      servers,
      growMillis,
      gossip: per(idle.gossip, restMillis / 1000),
      leaderIdle,
      leaderWrite,
      leaderRead,
      changeMillis: Math.max(...changes.map(({ changeMillis }) => changeMillis)),
      addressMillis: Math.max(...changes.map(({ addressMillis }) => addressMillis)),
      deadMillisMedian: deaths[Math.floor(rounds / 2)] as number,
      deadMillis: deaths[rounds - 1] as number,
    };
  });
}

function per({ frames, bytes }: Traffic, count: number): Traffic {
  return { frames: frames / count, bytes: bytes / count };
}

/** The most gossip that one server sends during `work`, and everything else of the leader. */
function sentDuring(cluster: CalmCluster, work: () => void): Record<'gossip' | 'leader', Traffic> {
  const { network } = cluster.world;
  const gossip = new Map(cluster.hosts.map(({ number }) => [number, { frames: 0, bytes: 0 }]));
  const leader = { frames: 0, bytes: 0 };
  const { number: leading } = cluster.leader;
  network.onSent = (host, packet) => {
    if (packet.kind !== 'frames' && packet.kind !== 'published') return;
    const isGossip = packet.kind === 'published' || packet.channel === 'gossip';
    const sum = isGossip ? gossip.get(host) : leader;
    if (sum === undefined || !(isGossip || host === leading)) return;
    sum.frames += packet.kind === 'frames' ? packet.frames.length : 1;
    sum.bytes += packet.kind === 'frames' ? packet.bytes : packet.content.length;
  };
  work();
  network.onSent = null;
  const most = (unit: keyof Traffic): number =>
    Math.max(...[...gossip.values()].map((sum) => sum[unit]));
  return { gossip: { frames: most('frames'), bytes: most('bytes') }, leader };
}

/** What the leader sends for one request, beyond its `idle` traffic per second. */
function costOf(cluster: CalmCluster, idle: Traffic, request: () => void): Traffic {
  const begunMillis = cluster.now;
  const { leader } = sentDuring(cluster, () => {
    for (let i = 0; i < requests; i++) request();
    // Whole seconds contain an exact number of heartbeats.
    cluster.pass(2000 - ((cluster.now - begunMillis) % 1000));
  });
  const seconds = (cluster.now - begunMillis) / 1000;
  const frames = leader.frames - idle.frames * seconds;
  return per({ frames, bytes: leader.bytes - idle.bytes * seconds }, requests);
}

/** Cuts the power of a server, and starts it again when all others have noticed. */
function death(cluster: CalmCluster): number {
  const { hosts, random } = cluster.world;
  const candidates = hosts.filter(({ tracked }) => tracked?.leads === false);
  const victim = candidates[random.faults.below(candidates.length)] as SimHost;
  const others = hosts.filter((host) => host !== victim);
  const untilAllSay = (health: string): void => {
    const says = (host: SimHost): boolean => memberAt(host, victim)?.health === health;
    cluster.untilAll(others, says, `${victim.name} is not ${health} to all`);
  };
  victim.kill(true);
  const millis = cluster.timed(() => untilAllSay('dead'));
  victim.start();
  untilAllSay('alive');
  cluster.pass(2000);
  return millis;
}

/** Adds a server. */
function joiningServer(
  cluster: CalmCluster,
  role: ServerRole,
): Pick<Measured, 'changeMillis' | 'addressMillis'> {
  const { checkers } = cluster.world;
  const others = [...cluster.hosts];
  let admitted: { readonly index: Index; readonly atMillis: number } | null = null;
  const host = cluster.start(role);
  const { peerId } = host.run;
  checkers.onObservation = (observation) => {
    if (admitted !== null || observation.type !== 'appends' || !observation.leads) return;
    const entry = observation.entries.find(({ configuration }) => {
      return configuration?.members.some((member) => member.peerId === peerId) === true;
    });
    if (entry !== undefined) admitted = { index: entry.index, atMillis: cluster.now };
  };
  cluster.until(() => admitted !== null, 'the joining server is not admitted');
  checkers.onObservation = null;
  const { index, atMillis } = admitted as unknown as { index: Index; atMillis: number };
  cluster.untilAll(others, ({ tracked }) => (tracked?.commit ?? 0) >= index, 'not to all');
  const changeMillis = cluster.now - atMillis;
  const knows = (other: SimHost): boolean =>
    memberAt(other, host)?.addresses.includes(host.address) === true;
  cluster.untilAll(others, knows, 'not all know where the joining server is');
  const addressMillis = cluster.now - atMillis;
  cluster.pass(3000);
  return { changeMillis, addressMillis };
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

/** The ticks and timeouts of real servers, in one data centre. */
export function dataCentreSwarm(servers: number): Swarm {
  const ticks = { heartbeatTicks: 5, electionTicksMin: 30, electionTicksMax: 60 };
  const raft = { ...raftOptionsDefault, ...ticks, transferTicksMax: 60 };
  const calm = calmSwarm(servers);
  const network = { ...calm.network, latencyMillisMin: 0.1, latencyMillisSpread: 0.2 };
  return { ...calm, network, tickMillis: 10, raft, segmentBytesMax: 1 << 20 };
}
