/**
 * Members that lose their disk and are restarted with the first command of the README, without any
 * addresses. Each must find its cluster within about a second, or it would create a second, empty
 * one. That is a violation if a member that has the server in its list could reach it all the time.
 * Otherwise, and by --leader where the clients allow that, it does create one. The operator then
 * restarts it with PEERS, as documented, and it must give up that cluster and join.
 *
 * It has its own random stream. A world without this kind is unaffected.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import { probeTopology } from '../../../src/core/replica/links/probe-topology.ts';
import type { SimHost } from '../env/sim-host.ts';
import { etcdClass, type FaultClass, fleetClass, jobsClass, zooKeeperClass } from '../swarm.ts';
import type { World } from '../world.ts';
import type { Nemesis } from './nemesis.ts';

/** Longest pause between two lost disks, milliseconds. */
const pauseMillisMax = 20_000;

/** Longest time until the machine runs again, milliseconds. */
const repairMillisMax = 5000;

/** Time after which a member must have dialled a new server, milliseconds. It dials twice a second,
 * and each dial may find the link of the previous run. */
const noticeMillis = 1500;

/** With these faults a second is sometimes too short. */
const slowness: readonly FaultClass[] = ['latency', 'distance', 'clog', 'drift', 'queues'];

/** Lets members lose their disks. */
export class LostDisks {
  readonly #world: World;
  readonly #nemesis: Nemesis;
  readonly #rng: Rng;
  #isClosed = false;

  constructor(world: World, nemesis: Nemesis) {
    this.#world = world;
    this.#nemesis = nemesis;
    this.#rng = world.random.disks;
  }

  start(): void {
    if (this.#world.swarm.faults.has('lostdisk')) this.#later();
  }

  stop(): void {
    this.#isClosed = true;
  }

  #later(): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + 1 + this.#rng.below(pauseMillisMax), null, () => {
      if (this.#isClosed) return;
      this.#lose();
      this.#later();
    });
  }

  #lose(): void {
    const { hosts, scheduler, trace } = this.#world;
    const members = hosts.filter(
      ({ isUp, isHeld, tracked }) => isUp && !isHeld && tracked !== null,
    );
    const host = members[this.#rng.below(Math.max(1, members.length))];
    const millis = this.#rng.below(repairMillisMax);
    const id = host?.tracked?.id;
    if (host === undefined || id === undefined || !this.#nemesis.mayLose(id)) return;
    this.#nemesis.lost.add(id);
    host.wipe();
    host.forgetPeers(!allowsSecondCluster(this.#world) || this.#rng.below(4) === 0);
    host.isHeld = true;
    scheduler.at(scheduler.nowMillis + millis, null, () => {
      host.isHeld = false;
      trace.event(`${host.name} is started as if it were the first`);
      host.start();
    });
  }
}

/** Whether no client would write to a second cluster: each has a cluster, and checks its id. If
 * not, the operator empties the directory before the cluster is created. */
export function allowsSecondCluster({ swarm, clients }: World): boolean {
  const hasOthers = [etcdClass, zooKeeperClass, jobsClass, fleetClass].some((kind) => {
    return swarm.faults.has(kind as FaultClass);
  });
  return !hasOthers && clients.every(({ clusterId }) => clusterId !== null);
}

/** A member that has the lost server in its list and could reach it during its whole search; null:
 * none. */
export function witnessOf(world: World, lost: SimHost): string | null {
  const { hosts, network, swarm, scheduler } = world;
  const since = (lost.process?.bornMillis ?? scheduler.nowMillis) - noticeMillis;
  if (slowness.some((kind) => swarm.faults.has(kind)) || network.brokenMillis >= since) return null;
  const isAwake = ({ process }: SimHost): boolean =>
    process !== null && process.pausedUntilMillis <= since;
  const witness = hosts.find((host) => {
    const { process, server, tracked, number } = host;
    if (host === lost || process === null || tracked === null || process.bornMillis > since) {
      return false;
    }
    const isReached =
      network.isFreeSince(number, lost.number, since) &&
      network.isFreeSince(lost.number, number, since);
    const { links } = probeTopology(tracked.configuration, host.run.peerId);
    const misses = server?.replica?.status().members.some(({ name, peerId, addresses }) => {
      return name === lost.name && links.has(peerId) && addresses.includes(lost.address);
    });
    return isReached && misses === true && isAwake(host);
  });
  return isAwake(lost) ? (witness?.name ?? null) : null;
}
