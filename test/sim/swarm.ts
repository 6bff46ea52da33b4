/**
 * Draws the parameters of a world from its seed: size, settings, and the kinds of faults and their
 * frequency. Each blind kind is on in half of the worlds, so that all combinations occur. Any kind
 * can be turned off from outside without changing what else is drawn. Directed kinds have their own
 * random stream, and every third world has none of them.
 *
 * Drawn for a part of the worlds: joint creation of the cluster by several servers (1/4), streams
 * with rules (2/3), leases and watches (1/2), locks (1/3), upgrades (1/4), comparison of states
 * (1/2), wrong clocks (1/2). Also for 1/3 each: failing links, longer links, members that leave,
 * stay down for long or lose their disks, clients that can reach another cluster, a restore at the
 * end. Servers that send their run in handshakes, and overlapping network faults, are always on
 * unless turned off. A quarter of the worlds each have a job queue, clients of etcd, and clients of
 * ZooKeeper. A third have damaged stores, and half have work on many keys. A third have zones.
 * A quarter have slow CPUs and thin lines.
 */

import type { Rng } from '../../src/core/base/rng.ts';
import {
  defaultPolicy,
  type MembershipPolicy,
} from '../../src/core/cluster/membership/planner/policy.ts';
import type { MachineVersions } from '../../src/core/machine/versions.ts';
import { type RaftOptions, raftOptionsDefault } from '../../src/core/raft/options.ts';
import type { KeySizes } from '../../src/service/state/keys/key-values.ts';
import type { NetworkHabits } from './env/network.ts';
import type { DiskHabits } from './env/sim-disk.ts';
import type { TransportHabits } from './env/sim-transport.ts';
import { drawZones, pick, type Zones } from './zones.ts';

/** Fault kinds that strike at random moments. */
const blindClasses = [
  'crash',
  'power',
  'allcrash',
  'restart',
  'pause',
  'drift',
  'wallclock',
  'partition',
  'oneway',
  'bridge',
  'leadercut',
  'break',
  'halfopen',
  'latency',
  'messages',
  'queues',
  'slowdisk',
  'diskfail',
  'diskfull',
  'bitrot',
  'wipe',
  'members',
  'transfer',
] as const;

/** Fault kinds that observe the world and strike at the worst moment (directed-faults.ts). */
export const directedClasses = [
  'figure8',
  'changecut',
  'rashplan',
  'appendcrash',
  'clientcrash',
  'linkbreak',
  'rotcrash',
] as const;

/** Fault kinds that affect snapshots (snapshot-faults.ts). */
const snapshotClasses = ['snapshotcrash'] as const;

/** Not a fault, but can be turned off like one: several servers create the cluster together. */
export const bootstrapClass = 'together';

/** Not a fault either: clients seal, fence and trim streams, and set their retention. */
export const streamsClass = 'streams';

/** Not a fault: servers send their run in the handshake. A restarted server then waits until the
 * connections of its previous run have ended (copy-detector.ts). */
export const livesClass = 'lives';

/** Not a fault: clients have leases. */
export const leasesClass = 'leases';

/** Not a fault: clients hold locks (lock-work.ts). */
export const locksClass = 'locks';

/** Not a fault: clients watch keys. */
export const watchesClass = 'watches';

/** The clocks of some machines are wrong from the beginning. */
export const clocksClass = 'clocks';

/** Not a fault: servers are upgraded one by one to a newer version of the machine (upgrades.ts). */
export const upgradesClass = 'upgrades';

/** Not a fault: servers compact their logs. */
export const compactionClass = 'compaction';
/** Members compare their states, and bits are flipped in some states (state-flips.ts). */
export const statesClass = 'states';

/** Servers scrub files that are no longer written to, and find bit rot. */
export const scrubClass = 'scrub';

/** Network faults overlap. Without this, the first fault that ends frees all blocked links. */
export const overlapClass = 'overlap';

/** Single links are blocked or have a longer latency (link-faults.ts). */
export const linkClasses = ['clog', 'distance'] as const;

/** Members leave, stop in groups, or stay down until others have replaced them (departures.ts). */
export const departureClasses = ['leave', 'longdeath', 'stops'] as const;

/** Clients can reach servers of another cluster (strangers.ts). */
export const unknownPeersClass = 'unknownPeers';

/** At the end all servers are lost and the cluster is restored from a backup (restore-phase.ts). */
export const restoreClass = 'restore';

/** Members lose their disks and are started without PEERS and EXPECT (lost-disks.ts). */
export const lostDiskClass = 'lostdisk';

/** Not a fault: programs use a queue and idempotency keys (queue-work.ts). */
export const jobsClass = 'jobs';

/** Not a fault: servers serve etcd's API, and clients use it (etcd-work.ts). */
export const etcdClass = 'etcd';

/** Not a fault: in half of the worlds with etcd, a user loses its access (etcd-user-work.ts). */
export const usersClass = 'users';

/** Not a fault: servers serve ZooKeeper's protocol, and clients use it (zookeeper-work.ts). */
export const zooKeeperClass = 'zookeeper';

/** Stores are damaged (store-faults.ts). */
export const storeRotClass = 'storerot';

/** Not a fault: clients work on many keys, in a store with tiny structures (bulk-work.ts). */
export const bulkClass = 'bulk';

/** Servers have zones and roles, fall ill and are maintained (zones.ts, zone-faults.ts). */
export const zonesClass = 'zones';

/** In worlds with a queue, an operator pauses its groups (queue-operator.ts). */
export const pausesClass = 'pauses';

/** Servers get a slow CPU for a time, and clients a thin line (overloads.ts). */
export const overloadClass = 'overload';

/** Not a fault: programs share shards and a state machine (fleet-work.ts). */
export const fleetClass = 'fleet';

/** All kinds. */
export const faultClasses = [
  ...blindClasses,
  ...directedClasses,
  ...snapshotClasses,
  bootstrapClass,
  streamsClass,
  livesClass,
  leasesClass,
  upgradesClass,
  compactionClass,
  statesClass,
  watchesClass,
  locksClass,
  scrubClass,
  overlapClass,
  ...linkClasses,
  ...departureClasses,
  clocksClass,
  unknownPeersClass,
  restoreClass,
  lostDiskClass,
  jobsClass,
  etcdClass,
  usersClass,
  zooKeeperClass,
  storeRotClass,
  bulkClass,
  zonesClass,
  pausesClass,
  overloadClass,
  fleetClass,
] as const;

/** The name of a blind kind. */
export type BlindClass = (typeof blindClasses)[number];

/** The name of a directed kind. */
export type DirectedClass = (typeof directedClasses)[number];

/** The name of any kind. */
export type FaultClass = (typeof faultClasses)[number];

/** A program that all servers of a world run. */
export interface Release {
  readonly versions: MachineVersions;
  /** Whether its replicas know that their cluster has a secret. */
  readonly hasSecret: boolean;
}

/** All parameters drawn from a seed. */
export interface Swarm {
  /** The program with which the world begins. @default this one, without a secret */
  readonly release?: Release;
  readonly servers: number;
  /** EXPECT of the initial servers; null: one creates the cluster alone and the others join. */
  readonly expect: number | null;
  readonly clients: number;
  readonly faults: ReadonlySet<FaultClass>;
  /** Mean time between two faults, milliseconds. */
  readonly faultEveryMillis: number;
  readonly tickMillis: number;
  readonly raft: RaftOptions;
  readonly policy: MembershipPolicy;
  readonly segmentBytesMax: number;
  readonly walTailBytesMax: number;
  /** Time between two comparisons of states, milliseconds; 0: none. */
  readonly stateCheckMillis: number;
  /** Number of entries after which a checkpoint is due. */
  readonly snapshotEntries: number;
  /** The other reasons for one, and the limit of unwritten rows. */
  readonly checkpoints: { readonly idleMillis: number; readonly unwrittenBytesMax: number };
  /** The sizes of the structures for keys. @default those of real servers */
  readonly keySizes?: KeySizes;
  readonly transferBytesPerSecond: number;
  /** Scrubbing rate, bytes per second; 0: no scrubbing. */
  readonly scrubBytesPerSecond: number;
  /** The log kept for slow followers, bytes; null: all of it. */
  readonly laggardBytesMax: number | null;
  readonly network: NetworkHabits;
  readonly transport: TransportHabits;
  readonly disk: DiskHabits;
  readonly workload: WorkloadKnobs;
  /** @default servers have no zones, and each has its own host */
  readonly zones?: Zones;
}

/** How clients behave. */
export interface WorkloadKnobs {
  /** Mean pause of a client between two calls, milliseconds. */
  readonly pauseMillis: number;
  readonly keys: number;
  readonly streams: number;
  /** Additional streams with views, fences and retention (stream-work.ts). */
  readonly ruledStreams: number;
  readonly hasLeases: boolean;
  readonly hasLocks: boolean;
  readonly hasWatches: boolean;
  /** @default false */
  readonly hasBulkWork?: boolean;
  readonly timeoutMillis: number;
  readonly attemptTimeoutMillis: number;
  readonly inflightCommandsMax: number;
  readonly groupRecordsMax: number;
  readonly preferLeader: boolean;
}

/** Whether a kind is blind. */
export function isBlind(kind: FaultClass): kind is BlindClass {
  return blindClasses.includes(kind as BlindClass);
}

/** Whether a kind is directed. */
export function isDirected(kind: FaultClass): kind is DirectedClass {
  return directedClasses.includes(kind as DirectedClass);
}

/** The random streams that a world is drawn from, one for each purpose. */
export interface SwarmDraws {
  readonly rng: Rng;
  readonly directed: Rng;
  readonly bootstrap: Rng;
  readonly snapshots: Rng;
  readonly streams: Rng;
  readonly leases: Rng;
  readonly locks: Rng;
  readonly upgrades: Rng;
  readonly compaction: Rng;
  readonly states: Rng;
  readonly watches: Rng;
  readonly scrubs: Rng;
  readonly links: Rng;
  readonly departures: Rng;
  readonly clocks: Rng;
  readonly unknownPeers: Rng;
  readonly restores: Rng;
  readonly disks: Rng;
  readonly queues: Rng;
  readonly etcd: Rng;
  readonly zookeeper: Rng;
  readonly stores: Rng;
  readonly zones: Rng;
  readonly overloads: Rng;
  readonly fleet: Rng;
}

/** Draws the blind kinds, and in two of three worlds directed ones. */
function drawFaults(rng: Rng, directed: Rng, without: ReadonlySet<FaultClass>): Set<FaultClass> {
  const faults = new Set<FaultClass>();
  for (const fault of blindClasses) {
    // Each kind is on in half of the worlds. Message faults are rarer, because TCP has none.
    const isDrawn = rng.below(fault === 'messages' ? 5 : 2) === 0;
    if (isDrawn && !without.has(fault)) faults.add(fault);
  }
  const hasDirected = directed.below(3) > 0;
  for (const fault of directedClasses) {
    const isDrawn = directed.below(2) === 0;
    if (isDrawn && hasDirected && !without.has(fault)) faults.add(fault);
  }
  return faults;
}

/** What holds regardless of the seed. */
interface Given {
  readonly servers: number | null;
  /** Kinds that are off. */
  readonly without: ReadonlySet<FaultClass>;
}

/** Draws a world. */
export function drawSwarm(draws: SwarmDraws, given: Given): Swarm {
  const swarm = drawWithoutZones(draws, given);
  if (draws.zones.below(3) > 0 || given.without.has(zonesClass)) return swarm;
  const { zones, servers, policy } = drawZones(draws.zones);
  return {
    ...swarm,
    zones,
    servers: swarm.expect === null ? (given.servers ?? servers) : swarm.servers,
    faults: new Set([...swarm.faults, zonesClass]),
    policy: { ...swarm.policy, ...policy },
  };
}

function drawWithoutZones(draws: SwarmDraws, given: Given): Swarm {
  const { rng, directed, bootstrap, snapshots, upgrades, compaction, states, scrubs } = draws;
  const faults = drawFaults(rng, directed, given.without);
  const isOn = (kind: FaultClass, rng: Rng, every: number): boolean => {
    const isDrawn = rng.below(every) === 0 && !given.without.has(kind);
    if (isDrawn) faults.add(kind);
    return isDrawn;
  };
  for (const fault of snapshotClasses) isOn(fault, snapshots, 2);
  const drawn = [1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 6, 7][rng.below(12)] as number;
  const raft = drawRaft(rng);
  const bootstrapped = drawTogether(bootstrap, given.servers);
  const isTogether = bootstrapped !== null && !given.without.has(bootstrapClass);
  if (isTogether) faults.add(bootstrapClass);
  const work = drawWork(draws, given.without);
  if (work.ruledStreams > 0) faults.add(streamsClass);
  if (work.hasLeases) faults.add(leasesClass);
  if (work.hasLocks) faults.add(locksClass);
  if (work.hasWatches) faults.add(watchesClass);
  for (const kind of [livesClass, overlapClass] as const) {
    if (!given.without.has(kind)) faults.add(kind);
  }
  isOn(upgradesClass, upgrades, 4);
  const areCompared = isOn(statesClass, states, 2);
  const areReadOver = isOn(scrubClass, scrubs, 2);
  for (const kind of linkClasses) isOn(kind, draws.links, 3);
  for (const kind of departureClasses) isOn(kind, draws.departures, 3);
  isOn(clocksClass, draws.clocks, 2);
  isOn(unknownPeersClass, draws.unknownPeers, 3);
  isOn(restoreClass, draws.restores, 3);
  isOn(lostDiskClass, draws.disks, 3);
  isOn(overloadClass, draws.overloads, 4);
  isOn(fleetClass, draws.fleet, 4);
  if (isOn(jobsClass, draws.queues, 4) && !given.without.has(pausesClass)) faults.add(pausesClass);
  if (isOn(etcdClass, draws.etcd, 4)) isOn(usersClass, draws.etcd, 2);
  isOn(zooKeeperClass, draws.zookeeper, 4);
  const hasStoreRot = isOn(storeRotClass, draws.stores, 3);
  const hasBulkWork = isOn(bulkClass, draws.stores, 2);
  const scrubRate = areReadOver ? pick(scrubs, [20_000, 200_000]) : 0;
  const servers = isTogether ? bootstrapped.servers : (given.servers ?? drawn);
  // With compaction, a changed state that is not detected yet could spread in a snapshot.
  const isCompacted = !areCompared && !given.without.has(compactionClass);
  const laggardBytesMax = isCompacted ? drawLaggards(compaction, faults) : null;
  return {
    servers,
    expect: isTogether ? bootstrapped.expect : null,
    clients: rng.between(1, 4),
    faults,
    faultEveryMillis: pick(rng, [400, 800, 1500, 3000]),
    tickMillis: pick(rng, [50, 100, 100]),
    raft,
    policy: drawPolicy(rng),
    segmentBytesMax: pick(rng, [4096, 4096, 8192, 16_384, 65_536]),
    walTailBytesMax: pick(rng, [0, 512, 4096, 1 << 20]),
    stateCheckMillis: areCompared ? pick(states, [1000, 3000, 8000]) : 0,
    snapshotEntries: pick(snapshots, [5, 20, 50, 200, 1_000_000]),
    checkpoints: {
      idleMillis: pick(snapshots, [50, 500, 10_000]),
      unwrittenBytesMax: pick(snapshots, [4096, 65_536, 33_554_432]),
    },
    ...(hasBulkWork && { keySizes: drawKeySizes(draws.stores) }),
    laggardBytesMax,
    transferBytesPerSecond: pick(compaction, [100_000, 400_000, 1e8]),
    // A scrub must find all damage of stores before the world ends.
    scrubBytesPerSecond: hasStoreRot ? 200_000 : scrubRate,
    network: drawNetwork(rng, faults),
    transport: drawTransport(rng, faults),
    disk: drawDisk(rng, faults),
    workload: { ...drawWorkload(rng), ...work, hasBulkWork },
  };
}

/** What clients do besides appending to plain streams and writing keys. */
type Work = Pick<WorkloadKnobs, 'ruledStreams' | 'hasLeases' | 'hasLocks' | 'hasWatches'>;

function drawWork(
  { streams, leases, locks, watches }: SwarmDraws,
  without: ReadonlySet<FaultClass>,
): Work {
  return {
    ruledStreams: without.has(streamsClass) ? 0 : pick(streams, [0, 1, 2]),
    hasLeases: leases.below(2) === 0 && !without.has(leasesClass),
    hasLocks: locks.below(3) === 0 && !without.has(locksClass),
    hasWatches: watches.below(2) === 0 && !without.has(watchesClass),
  };
}

/** Draws the log kept for slow followers. It is small, so that many of them need snapshots. */
function drawLaggards(rng: Rng, faults: Set<FaultClass>): number | null {
  faults.add(compactionClass);
  return pick(rng, [0, 8192, 100_000]);
}

/** A deletion of one key is never large: the model ends the lease of such a key at once. */
function drawKeySizes(rng: Rng): KeySizes {
  return {
    sectionKeys: pick(rng, [4, 8, 512]),
    blockBytes: pick(rng, [100, 1000]),
    commandKeys: pick(rng, [1, 4]),
    deletionKeys: pick(rng, [1, 2]),
  };
}

/**
 * Draws whether several servers create the cluster together. Sometimes there are more servers than
 * EXPECT, but never enough to create a second cluster without seeing the first, even if bootstrap
 * members lose their disks: the checkers support only one log.
 */
function drawTogether(
  rng: Rng,
  servers: number | null,
): { readonly expect: number; readonly servers: number } | null {
  const isOn = rng.below(4) === 0;
  const drawn = rng.between(2, 5);
  const more = rng.below(2) === 0 ? rng.between(1, moreMax(drawn)) : 0;
  const expect = servers === null ? drawn : Math.min(5, servers);
  const all = servers ?? expect + more;
  return isOn && expect > 1 && all <= expect + moreMax(expect) ? { expect, servers: all } : null;
}

function moreMax(expect: number): number {
  return Math.floor(expect / 2);
}

function drawRaft(rng: Rng): RaftOptions {
  const electionTicksMin = pick(rng, [4, 6, 6, 6, 10, 20]);
  const electionTicksMax = electionTicksMin + pick(rng, [electionTicksMin, 3, electionTicksMin]);
  return {
    ...raftOptionsDefault,
    heartbeatTicks: pick(rng, [1, 1, 1, 2]),
    // From 0 to 4. A draw of its own would change the worlds of all recorded seeds.
    idlePauseTicks: electionTicksMax % 5,
    electionTicksMin,
    electionTicksMax,
    transferTicksMax: electionTicksMax,
    unanimousTicks: 3 * electionTicksMax,
    appendBytesMax: pick(rng, [200, 1000, 512 * 1024]),
    appendEntriesMax: pick(rng, [4, 64, 4096]),
    inflightMessagesMax: pick(rng, [1, 2, 8, 64]),
    inflightBytesMax: pick(rng, [1, 1000, 8 << 20]),
    uncommittedBytesMax: pick(rng, [2000, 64 << 20, 64 << 20]),
    tailBytesMax: pick(rng, [0, 500, 5000, 32 << 20]),
  };
}

function drawPolicy(rng: Rng): MembershipPolicy {
  return {
    ...defaultPolicy,
    votersWanted: pick(rng, [3, 5, 5, 7]),
    stabilisationMillis: pick(rng, [100, 500, 1000, 3000]),
    lagEntriesMax: pick(rng, [1, 16, 256]),
    learnersCatchingUpMax: pick(rng, [1, 3]),
  };
}

function drawNetwork(rng: Rng, faults: ReadonlySet<FaultClass>): NetworkHabits {
  const isOdd = faults.has('latency');
  return {
    latencyMillisMin: pick(rng, [0.1, 0.5, 1]),
    latencyMillisSpread: isOdd ? pick(rng, [2, 10, 40]) : 0.5,
    tailEvery: isOdd ? pick(rng, [20, 100, 500]) : 0,
    tailMillis: pick(rng, [50, 300, 1000]),
    isMendedAtOnce: !faults.has(overlapClass),
  };
}

function drawTransport(rng: Rng, faults: ReadonlySet<FaultClass>): TransportHabits {
  const isAstray = faults.has('messages');
  const isTight = faults.has('queues');
  return {
    lossPermille: isAstray ? pick(rng, [0, 10, 100]) : 0,
    doublingPermille: isAstray ? pick(rng, [0, 20, 200]) : 0,
    delayPermille: isAstray ? pick(rng, [0, 20, 300]) : 0,
    delayMillisMax: pick(rng, [20, 200, 3000]),
    consensusQueueBytesMax: isTight ? pick(rng, [300, 2000, 20_000]) : 64 << 20,
    queueBytesMax: isTight ? pick(rng, [300, 2000, 20_000]) : 16 << 20,
    unkeptMillisMax: 10_000,
  };
}

function drawDisk(rng: Rng, faults: ReadonlySet<FaultClass>): DiskHabits {
  const isSlow = faults.has('slowdisk');
  return {
    syncMillisMin: pick(rng, [0.1, 0.5, 1]),
    syncMillisSpread: isSlow ? pick(rng, [2, 20, 80]) : 1,
    tailEvery: isSlow ? pick(rng, [10, 50, 200]) : 0,
    tailMillis: pick(rng, [20, 150, 1000]),
    names: rng.below(2) === 0 ? 'ordered' : 'weak',
    spaceBytes: Number.POSITIVE_INFINITY,
    isCopying: false,
    failNext: null,
  };
}

function drawWorkload(rng: Rng): Omit<WorkloadKnobs, keyof Work> {
  return {
    pauseMillis: pick(rng, [100, 300, 700, 1000]),
    keys: pick(rng, [1, 3, 8]),
    streams: pick(rng, [1, 2]),
    timeoutMillis: pick(rng, [500, 2000, 5000, 10_000]),
    attemptTimeoutMillis: pick(rng, [500, 1000]),
    inflightCommandsMax: pick(rng, [1, 4, 64]),
    groupRecordsMax: pick(rng, [1, 8, 64]),
    preferLeader: rng.below(2) === 0,
  };
}
