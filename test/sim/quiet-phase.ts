/**
 * The end of a world. All faults end, and every server that is not removed or lost is started. Then
 * the cluster must recover within a bounded time: a write is acknowledged, every client has its
 * answers, every member has applied the same entries and has the same state, and its events
 * of members agree with the truth.
 */

import type { MemberId } from '../../src/core/raft/types.ts';
import type { Machine } from '../../src/service/state/machine.ts';
import { wrongMemberEvents } from './checkers/member-events-checker.ts';
import { checkRecords } from './checkers/record-checker.ts';
import type { TrackedMember } from './checkers/tracked-member.ts';
import { demand } from './checkers/violation.ts';
import type { SimHost } from './env/sim-host.ts';
import { StoreFile } from './env/sim-store.ts';
import type { BootstrapFaults } from './faults/bootstrap-faults.ts';
import { coreHosts, isEnough } from './faults/core-hosts.ts';
import { newerVersion } from './faults/upgrades.ts';
import { upgradesClass } from './swarm.ts';
import type { QueueWork } from './workloads/queue-work.ts';
import type { World } from './world.ts';

/** After the end of all faults, a write must be acknowledged within this many election timeouts,
 * plus the time that a client takes to find the leader, milliseconds. */
const electionsMax = 10;
const clientMillisMax = 2000;

/** If most servers are still cut off, a client may first try each of them for half a minute. */
const searchMillisMax = 120_000;

/** Maximum time to replicate one entry in the slowest world, milliseconds. */
const entryMillisMax = 5;

/** Maximum time of a bootstrap after the end of all faults, milliseconds. A link is redialled after
 * 5 s at the latest. The handshakes and three writes of each bootstrap member take the rest. */
const bootstrapMillisMax = 8000;

/** Maximum time until the operator notices a permanently lost bootstrap member, milliseconds. */
const cureMillisMax = 6000;

/** Maximum time until a server notices that its full disk has space again, milliseconds: the
 * longest pause of src/core/storage/log/disk-space-guard.ts, and the creation of two files. */
const spaceMillisMax = 65_000;

/** Maximum time until all members have the same state, milliseconds. */
const settleMillisMax = 90_000;

const lookEveryMillis = 500;

/** Runs the world up to a time, or until `isDone` is true. */
type Runner = (untilMillis: number, isDone: () => boolean) => void;

/** Runs the quiet phase of a world. */
export class QuietPhase {
  readonly #world: World;

  readonly #lost: ReadonlySet<MemberId>;
  readonly #bootstrap: BootstrapFaults;
  readonly #queue: QueueWork;
  #isClosed = false;
  /** The hosts that are connected at first; null: all. */
  #core: ReadonlySet<SimHost> | null = null;

  /** @param given members whose disk is lost for good, the progress of the bootstrap, and the
   * queue workload. */
  constructor(
    world: World,
    given: {
      readonly lost: ReadonlySet<MemberId>;
      readonly bootstrap: BootstrapFaults;
      readonly queue: QueueWork;
    },
  ) {
    this.#world = world;
    this.#lost = given.lost;
    this.#bootstrap = given.bootstrap;
    this.#queue = given.queue;
  }

  /** @returns the time until a write was acknowledged, milliseconds. */
  run(runTo: Runner): number {
    const world = this.#world;
    const { scheduler, clients } = world;
    this.#mend(runTo);
    this.#awaitBootstrap(runTo);
    this.#cutAllButCore();
    let beganMillis = scheduler.nowMillis;
    let isWritten = false;
    for (const client of clients) client.rest();
    clients[0]?.appendAtLast(() => {
      isWritten = true;
    });
    this.#look();
    const { raft, tickMillis } = world.swarm;
    const searchMillis = this.#core === null ? clientMillisMax : searchMillisMax;
    const oneMillis = raft.electionTicksMax * tickMillis;
    const electionMillis = electionsMax * oneMillis;
    const spaceMillis = this.#isAnyFull() ? spaceMillisMax : 0;
    const writeMillisMax = electionMillis + searchMillis + this.#backlogMillis() + spaceMillis;
    const core = this.#core;
    runTo(beganMillis + writeMillisMax, () => isWritten || this.#core !== core);
    if (!isWritten && this.#core !== core) {
      beganMillis = scheduler.nowMillis;
      runTo(beganMillis + writeMillisMax, () => isWritten);
    }
    demand(isWritten, () => `no write was acknowledged ${writeMillisMax} ms after all was mended`);
    const writtenAfterMillis = scheduler.nowMillis - beganMillis;
    world.trace.event(`quiet: written after ${Math.round(writtenAfterMillis)} ms`);
    if (this.#core !== null) world.marks.hit('a mere majority went on');
    this.#core = null;
    world.network.unblockAll();
    this.#changeTags();
    const restMillis = scheduler.nowMillis;
    // Reads everything back when there are no more writes, so that the check has no gaps.
    let readBack: 'not yet' | 'begun' | 'done' = 'not yet';
    let isEven = false;
    const look = (): void => {
      world.checkers.check(() => {
        world.checkers.leases.notLate(restMillis, oneMillis);
        world.checkers.ages.notLate(restMillis, oneMillis);
      });
      if (this.#unevenness() === null) {
        isEven = readBack === 'done';
        if (readBack === 'not yet') {
          readBack = 'begun';
          clients[0]?.readAll(() => {
            readBack = 'done';
          });
        }
      }
      if (!isEven) scheduler.at(scheduler.nowMillis + 100, null, look);
    };
    look();
    runTo(restMillis + settleMillisMax, () => isEven);
    demand(isEven, () => `${settleMillisMax} ms after all was mended: ${this.#unevenness()}`);
    this.#compare();
    checkRecords(world, runTo);
    this.#queue.finish();
    world.etcd.finish();
    world.zooKeeper.finish();
    world.fleet.finish();
    world.validate.finish((name) => world.isOrdered(name));
    world.history.validate();
    this.#isClosed = true;
    return writtenAfterMillis;
  }

  #mend(runTo: Runner): void {
    const { network, swarm, hosts, scheduler, trace } = this.#world;
    trace.event('quiet: all is mended');
    network.unblockAll();
    Object.assign(network.habits, { latencyMillisMin: 0.5, latencyMillisSpread: 1, tailEvery: 0 });
    Object.assign(swarm.transport, { lossPermille: 0, doublingPermille: 0, delayPermille: 0 });
    Object.assign(swarm.transport, { consensusQueueBytesMax: 1 << 26, queueBytesMax: 1 << 24 });
    let awakeMillis = scheduler.nowMillis;
    for (const host of hosts) {
      Object.assign(host.habits, { syncMillisMin: 0.5, syncMillisSpread: 1, tailEvery: 0 });
      Object.assign(host.habits, { spaceBytes: Number.POSITIVE_INFINITY, failNext: null });
      host.process?.drift(1);
      awakeMillis = Math.max(awakeMillis, host.process?.pausedUntilMillis ?? 0);
    }
    this.#world.fastestClock.changed();
    runTo(awakeMillis, () => false);
    for (const host of hosts) host.reseed();
    this.#upgradeAll();
  }

  #changeTags(): void {
    const { hosts, scheduler } = this.#world;
    for (const { process, server } of hosts) {
      scheduler.at(scheduler.nowMillis, process, () => server?.memberEvents?.changeTag());
    }
  }

  /** The operator completes an upgrade that was begun. */
  #upgradeAll(): void {
    const { swarm, hosts } = this.#world;
    if (!swarm.faults.has(upgradesClass)) return;
    for (const host of hosts) {
      if (host.knows === newerVersion) continue;
      host.upgrade();
      host.kill(false);
    }
  }

  /** Waits for the end of a pending bootstrap. The operator helps if a bootstrap member is lost. */
  #awaitBootstrap(runTo: Runner): void {
    const { swarm, scheduler } = this.#world;
    const bootstrap = this.#bootstrap;
    if (swarm.expect === null || bootstrap.pending() === null) return;
    let isAwaited = true;
    const start = (): void => {
      if (!isAwaited) return;
      this.#startAll();
      scheduler.at(scheduler.nowMillis + lookEveryMillis, null, start);
    };
    start();
    const isDone = (): boolean => bootstrap.pending() === null;
    const { cures } = bootstrap;
    const begunMillis = scheduler.nowMillis;
    runTo(begunMillis + cureMillisMax + bootstrapMillisMax, isDone);
    isAwaited = false;
    const tookMillis = scheduler.nowMillis - begunMillis;
    const millisMax = bootstrapMillisMax + (bootstrap.cures > cures ? cureMillisMax : 0);
    demand(
      isDone() && tookMillis <= millisMax,
      () => `${Math.round(tookMillis)} ms after all was mended: ${bootstrap.pending()}`,
    );
  }

  /** Whether a server has a full disk. It checks for free space only at intervals. */
  #isAnyFull(): boolean {
    return this.#world.hosts.some((host) => host.reportsFullDisk);
  }

  /** Time to replicate uncommitted entries first. Some worlds send only a few at a time. */
  #backlogMillis(): number {
    const { commits, trackedMembers } = this.#world.checkers;
    let lastIndex = commits.commitMax;
    for (const { memory } of trackedMembers.values())
      lastIndex = Math.max(lastIndex, memory.lastIndex);
    return (lastIndex - commits.commitMax) * entryMillisMax;
  }

  /** In every third world, connects only a majority at first. */
  #cutAllButCore(): void {
    const { hosts, checkers, random, network, trace } = this.#world;
    const rng = random.faults;
    if (rng.below(3) > 0) return;
    const core = coreHosts(hosts, checkers.trackedMembers.values(), { rng, lost: this.#lost });
    if (core === null || core.size === hosts.length) return;
    this.#core = core;
    trace.event(`quiet: only ${[...core].map(({ name }) => name).join(' ')} at first`);
    for (const inside of core) {
      for (const outside of hosts) {
        if (core.has(outside)) continue;
        network.block(inside.number, outside.number);
        network.block(outside.number, inside.number);
      }
    }
  }

  /** Acts as the operator: starts servers that are down, and removes lost members. */
  #look(): void {
    if (this.#isClosed) return;
    const { hosts, scheduler, checkers, clients, network, trace } = this.#world;
    for (const host of hosts) host.reseedIfLost();
    this.#startAll();
    scheduler.at(scheduler.nowMillis + lookEveryMillis, null, () => this.#look());
    if (this.#core !== null && !isEnough(this.#core, hosts, checkers.trackedMembers.values())) {
      trace.event('quiet: a change wants those who are cut off');
      this.#core = null;
      network.unblockAll();
    }
    if (this.#core !== null) return;
    const leader = [...checkers.trackedMembers.values()]
      .filter((tracked) => tracked.leads)
      .sort((a, b) => b.term - a.term)[0];
    const present = new Set(hosts.filter(({ isUp }) => isUp).map(({ incarnation }) => incarnation));
    const { members = [] } = leader?.configuration ?? {};
    for (const { id, incarnation } of members) {
      if (present.has(incarnation)) continue;
      // A drained standby takes no vote, so it could not replace a lost voter.
      const drained = members.find((one) => one.drained && present.has(one.incarnation));
      if (drained) clients[0]?.operator.undrain(String(drained.id)).catch(() => {});
      trace.event(`operator: remove lost member ${id}`);
      clients[0]?.remove(String(id));
      break;
    }
  }

  #startAll(): void {
    for (const host of this.#world.hosts) {
      if (host.isUp || host.isRemoved) continue;
      if (this.#core !== null && !this.#core.has(host)) continue;
      if (host.isDamaged) host.wipe();
      host.start();
    }
  }

  /** What a client still waits for, one line; null: nothing. */
  #owed(): string | null {
    const { clients, etcd, zooKeeper, fleet } = this.#world;
    for (const { name, open, owed } of clients) {
      if (open > 0) return `${name} waits for ${open} answers`;
      if (owed !== null) return `a watch of ${name} was not notified of revision ${owed}`;
    }
    return this.#queue.owed() ?? etcd.owed() ?? zooKeeper.owed() ?? fleet.owed();
  }

  /** The first difference that remains between members, one line; null: none. */
  #unevenness(): string | null {
    const { hosts, checkers } = this.#world;
    const { commitMax } = checkers.commits;
    const { newest } = this.#world.versionsOf(newerVersion);
    const owed = this.#owed();
    if (owed !== null) return owed;
    const leases = checkers.model.leases.leases.size;
    if (leases > 0) return `${leases} leases live yet`;
    for (const { name, isUp, isRemoved, server, contents } of hosts) {
      if (isRemoved) continue;
      if (!isUp) return `${name} is down`;
      const tracked = server?.tracked ?? null;
      if (tracked === null) return `${name} is in no cluster: ${this.#waitingOf(name)}`;
      if (StoreFile.on(contents)?.damagedKeys) return `${name} lives on with a damaged store`;
      const at = tracked.machineIndex;
      if (at !== commitMax) return `${name} has applied ${at} of ${commitMax}`;
      if (tracked.configuration.votersOutgoing.length > 0) return `${name} is in a joint phase`;
      if (tracked.machine !== null && checkers.machines.isHarmed(tracked.machine)) {
        return `${name} lives on with a state that was changed`;
      }
      const version = (tracked.machine as Machine | null)?.version ?? newest;
      if (version !== newest) return `${name} has version ${version} of the machine`;
    }
    return wrongMemberEvents(hosts.filter(({ isRemoved }) => !isRemoved));
  }

  #waitingOf(name: string): string {
    const host = this.#world.hosts.find((one) => one.name === name);
    return host?.server?.replica?.status().self.waitingFor ?? '';
  }

  #compare(): void {
    const { hosts, checkers } = this.#world;
    for (const { isUp, tracked } of hosts) {
      if (!isUp || tracked === null || tracked.machine === null) continue;
      const known: TrackedMember = tracked;
      checkers.machines.compare(known, known.machine as Machine, known.machineIndex);
    }
  }
}
