/**
 * Injects random faults: at intervals, one fault of a kind that the seed enables. It also acts as
 * the operator who restarts servers. Permanent losses (disks) stay a minority of every
 * configuration that is still in use, because beyond that nothing is guaranteed.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { MemberId } from '../../../src/core/raft/types.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import type { SimHost } from '../env/sim-host.ts';
import { dayMillis } from '../env/sim-process.ts';
import { type BlindClass, isBlind } from '../swarm.ts';
import type { World } from '../world.ts';
import { serversMax } from '../zones.ts';
import { unplacedBootstrapMembers } from './bootstrap-faults.ts';
import { breakNetwork, type NetworkFault } from './network-faults.ts';

/** A requested removal is done or rejected within this time, milliseconds. */
const removalMillisMax = 30_000;

/** Whether the disk is full or may soon be. */
function isShort({ habits }: SimHost): boolean {
  return habits.spaceBytes < Number.POSITIVE_INFINITY;
}

/** Injects random faults. */
export class Nemesis {
  readonly #world: World;
  readonly #rng: Rng;
  readonly #kinds: readonly BlindClass[];
  /** Members whose disk is lost for good. */
  readonly lost = new Set<MemberId>();
  #removedUntilMillis = 0;
  #leavesUntilMillis = 0;
  #isClosed = false;

  constructor(world: World) {
    this.#world = world;
    this.#rng = world.random.faults;
    this.#kinds = [...world.swarm.faults].filter(isBlind);
  }

  start(): void {
    this.#later();
  }

  stop(): void {
    this.#isClosed = true;
  }

  #later(): void {
    const { scheduler, swarm } = this.#world;
    const pause = 1 + this.#rng.below(2 * swarm.faultEveryMillis);
    scheduler.at(scheduler.nowMillis + pause, null, () => {
      if (this.#isClosed) return;
      this.#raise();
      const kind = this.#kinds[this.#rng.below(Math.max(1, this.#kinds.length))];
      if (kind !== undefined) this.#fault(kind);
      this.#later();
    });
  }

  /** The operator restarts servers that are down, and frees disk space. */
  #raise(): void {
    for (const host of this.#world.hosts) {
      if (host.isUp || host.isHeld) {
        if (isShort(host) && this.#rng.below(4) === 0) this.#makeSpace(host);
        continue;
      }
      const chance = this.#rng.below(4);
      if (host.isRemoved || host.isDamaged) {
        if (chance === 0) this.#comeBack(host);
      } else if (chance < 2) {
        if (isShort(host) && this.#rng.below(2) === 0) this.#makeSpace(host);
        host.start();
      }
    }
  }

  /** Starts a new server on the same machine, with an empty disk. */
  #comeBack(host: SimHost): void {
    host.wipe();
    host.start();
    this.#world.marks.hit('wiped server came back');
  }

  #fault(kind: BlindClass): void {
    const host = this.#anyUp();
    if (host === null) return;
    const rng = this.#rng;
    switch (kind) {
      case 'crash':
        return this.#crash(host, false);
      case 'power':
        return this.#crash(host, true);
      case 'allcrash':
        return this.#crashAll();
      case 'restart':
        return host.stop();
      case 'pause':
        return this.#pause(host);
      case 'drift':
        host.process?.drift([0.5, 0.8, 1, 1.25, 2][rng.below(5)] as number);
        this.#world.fastestClock.changed();
        return;
      case 'wallclock':
        host.stepWall((rng.below(3) - 1) * 2 * dayMillis + rng.below(1000));
        return;
      case 'slowdisk':
        host.habits.syncMillisMin = rng.below(2) === 0 ? 80 : 0.5;
        return;
      case 'diskfail':
        host.diskFaults.add('fails');
        host.habits.failNext = rng.below(2) === 0 ? 'write' : 'sync';
        // The failing write may then be the mark of a clean stop.
        if (rng.below(3) === 0) host.stop();
        return;
      case 'diskfull':
        return this.#fill(host);
      case 'bitrot':
        return this.#rot(host);
      case 'wipe':
        return this.#wipe(host);
      case 'members':
        return this.#members();
      case 'transfer':
        return this.#anyClient().transfer();
      case 'latency':
      case 'messages':
      case 'queues':
        // These are set when the world begins. They are not events.
        return;
      default:
        return this.#network(kind);
    }
  }

  #network(kind: NetworkFault): void {
    const { network, scheduler, hosts, clients, trace } = this.#world;
    const numbers = hosts.map(({ number }) => number);
    // Sometimes the clients are on one of the sides too.
    if (this.#rng.below(3) === 0) numbers.push(...clients.map(({ host }) => host));
    const leader =
      hosts.find(({ tracked, isUp }) => isUp && tracked?.leads === true)?.number ?? null;
    trace.event(`network: ${kind}`);
    const mend = breakNetwork(kind, { network, rng: this.#rng, numbers, leader });
    if (mend === null) return;
    const healed = scheduler.nowMillis + 200 + this.#rng.below(10_000);
    scheduler.at(healed, null, () => {
      if (this.#isClosed) return;
      mend();
      trace.event(`network: ${kind} healed`);
    });
  }

  #crash(host: SimHost, power: boolean): void {
    host.kill(power);
    if (this.#rng.below(3) > 0) return;
    // Restarts immediately, and may crash again during recovery.
    host.start();
    if (this.#rng.below(2) > 0) return;
    const { scheduler } = this.#world;
    const { process } = host;
    scheduler.at(scheduler.nowMillis + this.#rng.below(40) / 4, null, () => {
      if (host.process === process && !this.#isClosed) host.kill(power);
    });
  }

  #crashAll(): void {
    const power = this.#rng.below(2) === 0;
    for (const host of this.#world.hosts) host.kill(power);
    this.#world.marks.hit('all servers crashed');
  }

  #pause(host: SimHost): void {
    const { process } = host;
    if (process === null) return;
    const isLong = this.#rng.below(8) === 0;
    const millis = isLong ? this.#rng.between(5000, 60_000) : this.#rng.between(50, 5000);
    if (millis > 1500) this.#world.marks.hit('process paused beyond an election');
    this.#world.trace.event(`${host.name} is paused for ${millis} ms`);
    process.pause(millis);
    this.#world.network.paused(process);
  }

  /** Takes away disk space: all of it, or all but a few segments. Some file systems need space for
   * every write, others only for growing files. */
  #fill(host: SimHost): void {
    const { segmentBytesMax } = this.#world.swarm;
    host.diskFaults.add('full');
    host.habits.spaceBytes = this.#rng.below(2) * this.#rng.below(4 * segmentBytesMax);
    host.habits.isCopying = this.#rng.below(3) === 0;
    this.#world.trace.event(`${host.name}: the disk has ${host.habits.spaceBytes} bytes of space`);
  }

  #makeSpace(host: SimHost): void {
    host.habits.spaceBytes = Number.POSITIVE_INFINITY;
    this.#world.trace.event(`${host.name}: the disk has space again`);
  }

  #rot(host: SimHost): void {
    if (!this.#toleratesRot(host)) return;
    const { contents } = host;
    const names = contents.list('/data/log');
    const name = names[this.#rng.below(Math.max(1, names.length))];
    const content = name === undefined ? undefined : contents.get(`/data/log/${name}`);
    if (content === undefined || content.provenEnd === 0) return;
    this.mayRot(host);
    this.#world.hasRotted = true;
    const position = this.#rng.below(content.provenEnd);
    this.#world.trace.event(`${host.name}: a bit of ${name} turns at ${position}`);
    content.flip(position, this.#rng.below(8));
  }

  /** Whether this host's disk may be damaged now. If so, it counts as lost from now on. */
  mayRot(host: SimHost): boolean {
    if (!this.#toleratesRot(host)) return false;
    this.lost.add((host.tracked as TrackedMember).id);
    host.diskFaults.add('rots');
    return true;
  }

  #toleratesRot({ tracked }: SimHost): boolean {
    // A pending removal may make the cluster smaller than it is now.
    const isShrinking = this.#world.scheduler.nowMillis < this.#removedUntilMillis;
    return tracked !== null && this.mayLose(tracked.id) && !isShrinking;
  }

  #wipe(host: SimHost): void {
    const id = host.tracked?.id;
    if (id === undefined || !this.mayLose(id)) return;
    this.lost.add(id);
    this.#comeBack(host);
    this.#anyClient().remove(String(id));
  }

  /** Whether every configuration in any log can still decide without this member too. The same must
   * hold for the voters that the policy wants: undetected damage weighs more among fewer voters. */
  mayLose(id: MemberId): boolean {
    if (this.lost.has(id)) return true;
    if (this.#world.scheduler.nowMillis < this.#leavesUntilMillis) return false;
    // A bootstrap member that is already in the cluster may be the only one with the certificate.
    if (unplacedBootstrapMembers(this.#world).length > 0) return false;
    const { policy, zones } = this.#world.swarm;
    // Fewer voters may be spread better over zones and hosts.
    const votersWanted = zones === undefined ? policy.votersWanted : policy.votersLeast;
    for (const { configuration } of this.#world.checkers.trackedMembers.values()) {
      const { members, voters, votersOutgoing } = configuration;
      const lost = members.filter((member) => this.lost.has(member.id)).length;
      for (const set of [voters, votersOutgoing]) {
        const count = Math.min(set.length, votersWanted);
        if (set.length > 0 && lost + 1 > Math.floor((count - 1) / 2)) return false;
      }
    }
    return true;
  }

  /** Whether one of these members may leave. If so, no more disks are lost until the removal is
   * done or rejected, because a loss could weigh more in a smaller cluster. */
  mayLeave(members: readonly { readonly id: MemberId }[]): boolean {
    if (members.length < 3 || members.some(({ id }) => this.lost.has(id))) return false;
    this.#leavesUntilMillis = this.#world.scheduler.nowMillis + removalMillisMax;
    return true;
  }

  /** Whether the world can have one more server. */
  get hasSpace(): boolean {
    return this.#world.hosts.length < serversMax;
  }

  /** Starts one more server, which looks for the cluster. */
  addServer(rng: Rng): void {
    const seeds = this.#world.addresses();
    const any = (): string => seeds[rng.below(seeds.length)] as string;
    this.#world.addHost([any(), any()]).start();
  }

  #members(): void {
    const world = this.#world;
    const rng = this.#rng;
    if (rng.below(2) === 0 && this.hasSpace) return this.addServer(rng);
    const trackedMembers = [...world.checkers.trackedMembers.values()];
    const leader = trackedMembers.find(({ leads }) => leads);
    const members = leader?.configuration.members ?? [];
    const member = members[rng.below(Math.max(1, members.length))];
    const chosen = rng.below(4) === 0 ? leader?.id : member?.id;
    if (chosen === undefined || members.length < 3) return;
    // Undetected damage must not gain weight in a smaller cluster.
    if (members.some(({ id }) => this.lost.has(id))) return;
    world.trace.event(`operator: remove member ${chosen}`);
    this.#removedUntilMillis = world.scheduler.nowMillis + removalMillisMax;
    this.#anyClient().remove(String(chosen));
  }

  #anyClient(): World['clients'][number] {
    const { clients } = this.#world;
    return clients[this.#rng.below(clients.length)] as World['clients'][number];
  }

  #anyUp(): SimHost | null {
    const { hosts } = this.#world;
    const up = hosts.filter((host) => host.isUp);
    // Every third fault hits the leader, if there is one.
    const leader = up.find(({ tracked }) => tracked?.leads === true);
    if (leader !== undefined && this.#rng.below(3) === 0) return leader;
    return up[this.#rng.below(Math.max(1, up.length))] ?? null;
  }
}
