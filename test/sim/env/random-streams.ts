/**
 * The random numbers of a world: a separate stream for each purpose, all derived from the seed. So
 * later additions to worlds do not change what was drawn before.
 */

import { Rng } from '../../../src/core/base/rng.ts';
import type { SwarmDraws } from '../swarm.ts';

/** Number of streams per seed. */
const purposesMax = 64;

function stream(seed: number, purpose: number): Rng {
  return new Rng(seed * purposesMax + purpose);
}

/** The random streams used during a run, one for each purpose. */
export interface RandomStreams {
  readonly net: Rng;
  readonly disk: Rng;
  readonly faults: Rng;
  readonly workload: Rng;
  readonly nodes: Rng;
  readonly directed: Rng;
  readonly gossip: Rng;
  readonly bootstrap: Rng;
  readonly snapshots: Rng;
  readonly streams: Rng;
  readonly leases: Rng;
  readonly upgrades: Rng;
  readonly keys: Rng;
  readonly states: Rng;
  readonly watches: Rng;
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

/** The streams for the run of a world. */
export function randomStreamsOf(seed: number): RandomStreams {
  return {
    net: stream(seed, 1),
    disk: stream(seed, 2),
    faults: stream(seed, 3),
    workload: stream(seed, 4),
    nodes: stream(seed, 5),
    directed: stream(seed, 8),
    gossip: stream(seed, 9),
    bootstrap: stream(seed, 11),
    snapshots: stream(seed, 13),
    streams: stream(seed, 15),
    leases: stream(seed, 21),
    upgrades: stream(seed, 17),
    keys: stream(seed, 23),
    states: stream(seed, 19),
    watches: stream(seed, 25),
    links: stream(seed, 28),
    departures: stream(seed, 31),
    clocks: stream(seed, 33),
    unknownPeers: stream(seed, 35),
    restores: stream(seed, 37),
    disks: stream(seed, 39),
    queues: stream(seed, 41),
    etcd: stream(seed, 43),
    zookeeper: stream(seed, 45),
    stores: stream(seed, 47),
    zones: stream(seed, 49),
    overloads: stream(seed, 51),
    fleet: stream(seed, 59),
  };
}

/** The streams for drawing the parameters of a world. */
export function drawsOf(seed: number): SwarmDraws {
  return {
    rng: stream(seed, 6),
    directed: stream(seed, 7),
    bootstrap: stream(seed, 10),
    snapshots: stream(seed, 12),
    streams: stream(seed, 14),
    leases: stream(seed, 22),
    locks: stream(seed, 26),
    upgrades: stream(seed, 16),
    compaction: stream(seed, 18),
    states: stream(seed, 20),
    watches: stream(seed, 24),
    scrubs: stream(seed, 30),
    links: stream(seed, 27),
    departures: stream(seed, 29),
    clocks: stream(seed, 32),
    unknownPeers: stream(seed, 34),
    restores: stream(seed, 36),
    disks: stream(seed, 38),
    queues: stream(seed, 40),
    etcd: stream(seed, 42),
    zookeeper: stream(seed, 44),
    stores: stream(seed, 46),
    zones: stream(seed, 48),
    overloads: stream(seed, 50),
    fleet: stream(seed, 58),
  };
}
