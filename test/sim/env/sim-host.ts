/**
 * A simulated machine: an address, a disk, and the server that runs there, one run after another.
 * It carries out faults (kill, power cut, lost disk) and tracks which ends of a server they
 * explain. Any other end is a violation.
 */

import type { Membership } from '../../../src/core/raft/types.ts';
import type { ScrubFinding } from '../../../src/core/storage/log/log-store.ts';
import type { OpenedWal } from '../../../src/core/storage/log/open-wal.ts';
import type { SignedBootstrap } from '../../../src/core/wire/bootstrap-record.ts';
import type { ServerRun } from '../checkers/bootstrap-checker.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import { demand, Violation } from '../checkers/violation.ts';
import { allowsSecondCluster, witnessOf } from '../faults/lost-disks.ts';
import { newerVersion, olderVersion } from '../faults/upgrades.ts';
import type { Mark } from '../marks.ts';
import { upgradesClass } from '../swarm.ts';
import type { World } from '../world.ts';
import type { Place } from '../zones.ts';
import { DiskContents } from './disk-contents.ts';
import type { ServerEvents } from './server-events.ts';
import { type DiskHabits, SimDisk } from './sim-disk.ts';
import type { SimProcess } from './sim-process.ts';
import { SimServer } from './sim-server.ts';
import { StoreFile, type StoreWatcher } from './sim-store.ts';

/** The longest time until the operator notices a second cluster, milliseconds. */
const apartMillisMax = 2000;

/** How often the operator looks at a server that may wait for a decision, milliseconds. */
const answerMillis = 2000;

/** An operation fails with EIO, the disk is full, or a bit flips on disk or in memory. */
type DiskFault = 'fails' | 'full' | 'rots' | 'flips';

/** A simulated machine. */
export class SimHost {
  readonly number: number;
  readonly name: string;
  readonly address: string;
  readonly contents = new DiskContents();
  readonly habits: DiskHabits;
  /** Undefined: the world has no zones. */
  place: Place | undefined;
  /** How late the event loop of its server seems to run, milliseconds. */
  loopDelayMillis = 0;
  process: SimProcess | null = null;
  server: SimServer | null = null;
  /** Faults that its disk had or may have. They explain the end of a server. */
  readonly diskFaults = new Set<DiskFault>();
  /** The server was removed from the cluster and has ended. */
  isRemoved = false;
  /** The server must not be started now, because a fault needs it to be down. */
  isHeld = false;
  /** The disk was found damaged when a log was opened. The server cannot start with it. */
  isDamaged = false;
  /** The newest machine version that its program supports (upgrades.ts). */
  knows = olderVersion;
  /** The program was downgraded, so it may find data that it does not support. */
  isSetBack = false;
  /** Error of the machine's clock, the same for all its processes, milliseconds. */
  #wallAheadMillis = 0;
  /** EXPECT; null: its server does not create a cluster together with others. */
  expect: number | null = null;
  /** The next start is without EXPECT, because the operator forgot it. */
  isExpectForgotten = false;
  /** Its disk contains a membership in a cluster. */
  hasPlace = false;
  /** It lost its disk and is started without PEERS and EXPECT. */
  #looksFirst = false;
  /** It was started without PEERS after it lost its disk, so it may create a second cluster. */
  #mayBeApart = false;
  /** The process whose server is in that second cluster. The checkers do not watch it. */
  #apart: SimProcess | null = null;
  /** The ids of the second clusters that it has created. */
  readonly #secondClusters = new Set<string>();
  readonly #world: World;
  #seeds: readonly string[];
  #directories = 1;
  /** A server was already started on the present directory. */
  #isUsed = false;
  /** Incarnation of the present directory if it was renewed; null: the original one. */
  #renewed: string | null = null;
  #disk: SimDisk | null = null;

  constructor(world: World, number: number, seeds: readonly string[]) {
    this.#world = world;
    this.number = number;
    this.name = `s${number}`;
    this.address = addressOf(number);
    this.#seeds = seeds;
    this.habits = { ...world.swarm.disk };
    const { zones, expect, servers } = world.swarm;
    const place = zones?.places[number - 1];
    // A read replica cannot create a cluster.
    const creates = number <= (expect === null ? 1 : servers);
    this.place = creates && place?.role === 'replica' ? { ...place, role: 'any' } : place;
  }

  get isUp(): boolean {
    return this.process !== null;
  }

  /** Whether its server reports a full disk. A damaged one raises an alarm too. */
  get reportsFullDisk(): boolean {
    return this.server?.replica?.status().self.alarm?.includes('the disk is full') === true;
  }

  /** What the checkers know about the member whose disk this is. */
  get tracked(): TrackedMember | null {
    return this.server?.tracked ?? null;
  }

  /** Key and incarnation of the present directory. */
  get run(): ServerRun {
    const made = `${this.number}`.padStart(8, 'a') + `${this.#directories}`.padStart(8, '0');
    return { peerId: `${this.name}p${this.#directories}`, incarnation: this.#renewed ?? made };
  }

  get incarnation(): string {
    return this.run.incarnation;
  }

  /** Changes the error of the machine's clock. */
  stepWall(millis: number): void {
    this.#wallAheadMillis += millis;
    this.process?.stepWall(millis);
  }

  start(): void {
    if (this.process !== null) return;
    // Key and incarnation are new at each start until they are on disk.
    if (this.#isUsed && !this.contents.list('/data').includes('identity.json'))
      this.#directories += 1;
    this.#isUsed = true;
    const world = this.#world;
    const process = world.newProcess(this.name);
    process.stepWall(this.#wallAheadMillis);
    process.tenant = this;
    const disk = new SimDisk(this.contents, this.habits, process, world.random.disk);
    const { name, address, number, run } = this;
    const server = new SimServer(
      {
        name,
        address,
        host: number,
        seeds: this.#seeds,
        looksFirst: this.#looksFirst,
        identity: run,
        bootstrap: world.bootstrapHabits(this.isExpectForgotten ? null : this.expect),
        versions: world.versionsOf(this.knows),
        hasSecret: world.release.hasSecret,
        isOld: world.swarm.faults.has(upgradesClass) && this.knows === olderVersion,
        swarm: world.swarm,
        place: this.place,
      },
      {
        process,
        disk,
        network: world.network,
        rng: world.random.nodes,
        gossipRng: world.random.gossip,
        log: world.log(name),
        events: this.#events(process),
        loopDelayMillis: () => this.loopDelayMillis,
      },
    );
    this.process = process;
    this.server = server;
    this.#disk = disk;
    world.trace.event(`${name} starts`);
    world.scheduler.at(world.scheduler.nowMillis, process, () => server.start());
    if (this.#looksFirst) this.#answerLater(process);
  }

  /** The operator gives PEERS to a server that a cluster dials without knowing its name, or whose
   * only witness has gone. It would wait for ever. */
  #answerLater(process: SimProcess): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + answerMillis, null, () => {
      if (this.process !== process || this.hasPlace) return;
      const waitingFor = this.server?.replica?.status().self.waitingFor ?? '';
      if (!/for a member at this address|heard of/.test(waitingFor))
        return this.#answerLater(process);
      this.#looksFirst = false;
      this.#nameAll();
      this.start();
    });
  }

  /** Kills the process. With `power` the machine loses power, and the disk loses unsynced data. */
  kill(power: boolean): void {
    const { process } = this;
    if (process === null) return;
    const { trace, marks, network, random } = this.#world;
    if (this.server?.isStarting === true) marks.hit('crash during recovery');
    if (this.server?.tracked?.leads === true) marks.hit('leader crashed');
    if (this.isBootstrap) marks.hit('crash while bootstrap');
    if (this.contents.list('/data/log').includes('manifest.tmp'))
      marks.hit('crash while compacting');
    trace.event(`${this.name} ${power ? 'loses power' : 'is killed'}`);
    this.#endProcess(process, power);
    network.deafen(this.address, power);
    if (!power) return;
    marks.hit('power cut');
    this.contents.powerCut(random.disk, this.habits.names);
  }

  /** Whether it is to create a cluster with others and has not joined one yet. */
  get isBootstrap(): boolean {
    return this.expect !== null && !this.hasPlace;
  }

  /** The next start runs the newer program. */
  upgrade(): void {
    this.knows = newerVersion;
  }

  /** The next start runs the older program. */
  setBack(): void {
    this.knows = olderVersion;
    this.isSetBack = true;
  }

  /** Stops the server in order. @param leaves whether it also leaves its cluster */
  stop(leaves = false): void {
    const { trace, scheduler } = this.#world;
    const { process, server } = this;
    trace.event(`${this.name} is asked to stop${leaves ? ' and leave' : ''}`);
    if (process !== null) scheduler.at(scheduler.nowMillis, process, () => server?.stop(leaves));
  }

  /** Loses the disk and everything on it. The next start is a new server. */
  wipe(): void {
    this.kill(true);
    this.#world.trace.event(`${this.name} loses its disk`);
    this.contents.wipe();
    this.#directories += 1;
    this.#isUsed = false;
    this.#looksFirst = false;
    this.#mayBeApart = false;
    this.server = null;
    this.#renewed = null;
    this.hasPlace = false;
    if (!this.#world.mayExpect(this)) this.expect = null;
    this.isRemoved = false;
    this.isDamaged = false;
    this.diskFaults.clear();
    Object.assign(this.habits, { failNext: null, spaceBytes: Number.POSITIVE_INFINITY });
    this.#seeds = this.#world.addresses().filter((address) => address !== this.address);
  }

  /** From now on the server is started like a first one: with neither PEERS nor EXPECT.
   * @param looksFirst false: with --leader, so that it creates a second cluster */
  forgetPeers(looksFirst: boolean): void {
    this.#seeds = [];
    this.expect = null;
    this.#looksFirst = looksFirst;
    this.#mayBeApart = true;
  }

  /** Its server creates a second cluster. The operator soon starts it again with PEERS, and leaves
   * its directory as it is. It must then give up that cluster, and join. */
  #createsApart(process: SimProcess): void {
    const { scheduler, random } = this.#world;
    this.#apart = process;
    this.#looksFirst = false;
    this.#seeds = this.#world.addresses().filter((address) => address !== this.address);
    scheduler.at(scheduler.nowMillis + random.disks.below(apartMillisMax), null, () => {
      if (this.process !== process) return;
      this.kill(random.disks.below(2) === 0);
      this.start();
    });
  }

  #isSecond(clusterId: string): boolean {
    return this.#world.hosts.some((host) => host.#secondClusters.has(clusterId));
  }

  /** Its server is in a second cluster. A new server that reaches only that one joins it, and then
   * it is never given up. The operator empties the directories of both. */
  #watchApart(process: SimProcess): null {
    this.#apart = process;
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + apartMillisMax, null, () => {
      if (this.process !== process) return;
      const isAlone = (this.server?.replica?.status().members.length ?? 0) <= 1;
      if (isAlone && !this.hasPlace) return void this.#watchApart(process);
      this.wipe();
      this.start();
    });
    return null;
  }

  /** The operator gives all addresses to a server that has not found a cluster yet. */
  reseed(): void {
    if (this.tracked === null && !this.isRemoved && this.#seeds.length > 0) this.#nameAll();
  }

  /** Does the same for a server whose configured addresses have all left for good. */
  reseedIfLost(): void {
    const gone = new Set(
      this.#world.hosts.filter((host) => host.isRemoved).map((host) => host.address),
    );
    const isLast = this.#world.hosts.every((host) => host === this || host.isRemoved);
    if (this.isRemoved || this.#seeds.length === 0 || isLast) return;
    if (this.#seeds.every((address) => gone.has(address))) this.#nameAll();
  }

  #nameAll(): void {
    this.kill(false);
    this.isExpectForgotten = false;
    this.#seeds = this.#world.addresses().filter((address) => address !== this.address);
  }

  #endProcess(process: SimProcess, isDark: boolean): void {
    process.end();
    this.#disk?.processEnded();
    this.#world.network.processEnded(process, isDark);
    this.process = null;
  }

  #events(process: SimProcess): ServerEvents {
    const { checkers, bootstrap, trace, marks } = this.#world;
    return {
      ...this.#storeEvents(process),
      opened: (place: Membership, { recovered }: OpenedWal) => {
        if (this.#apart === process) this.#secondClusters.add(place.clusterId);
        if (this.#isSecond(place.clusterId)) return this.#watchApart(process);
        trace.event(`${this.name} has log ${recovered.base.index}…${recovered.lastIndex}`);
        checkers.check(() => bootstrap.opened(place, recovered.origin));
        return checkers.opened(place.memberId, this.name, recovered);
      },
      persisted: (tracked) => checkers.persisted(tracked),
      installs: (tracked) => {
        trace.event(`${this.name} installs a snapshot`);
        tracked.mayBeReplaced = true;
      },
      damaged: (finding) => this.#damageFound(finding),
      spaceChanged: (hasSpace) => marks.hit(hasSpace ? 'disk full ridden out' : 'disk full'),
      sending: (tracked, frame) => checkers.sending(tracked, frame),
      saying: (run, message) => checkers.check(() => bootstrap.said(run, message)),
      supervisor: ({ incarnation }) => {
        if (incarnation === this.incarnation) return;
        this.#renewed = incarnation;
        trace.event(`${this.name} starts over`);
        marks.hit('bootstrap started over');
      },
      bootstrapped: () => {
        if (this.#apart !== process) this.#seeds = [];
      },
      gaveUp: () => {
        checkers.check(() => {
          demand(this.#apart === process, () => `${this.name} gives up the cluster of the world`);
        });
        marks.hit('unused cluster given up');
        this.#directories += 1;
        this.#renewed = null;
        return this.run;
      },
      wouldCreate: () => {
        const witness = witnessOf(this.#world, this);
        checkers.check(() => {
          demand(witness === null, () => {
            return `${this.name} would create a second cluster beside ${witness}, which misses it`;
          });
        });
        if (allowsSecondCluster(this.#world)) return true;
        marks.hit('second cluster prevented by the operator');
        const { scheduler } = this.#world;
        scheduler.at(scheduler.nowMillis, null, () => {
          if (this.process !== process) return;
          this.wipe();
          this.start();
        });
        return false;
      },
      signed: (run: ServerRun, signed: SignedBootstrap) => {
        if (this.#mayBeApart) return this.#createsApart(process);
        checkers.check(() => bootstrap.signed(run, signed));
        this.#world.onSigned?.(this);
      },
      placed: ({ joinIndex }) => {
        if (this.#mayBeApart && joinIndex === 0) {
          this.#apart = process;
          return;
        }
        if (this.isBootstrap) marks.hit('founded together');
        if (this.#looksFirst) marks.hit('lost disk found its cluster');
        this.hasPlace = true;
      },
      secondRun: () => marks.hit('restart met its old connection'),
      removed: () => {
        this.isRemoved = true;
        marks.hit('server notified of its removal');
      },
      ended: (how, reason) => {
        if (this.process !== process) return;
        trace.event(`${this.name} ends: ${reason}`);
        this.#endProcess(process, false);
        this.#world.network.deafen(this.address, false);
        if (how === 'failed') this.#failed(reason);
        if (how === 'gaveUp') this.start();
      },
    };
  }

  /** The store is never ahead of the durable log, and the log begins within the store. */
  #storeEvents(process: SimProcess): StoreWatcher & Pick<ServerEvents, 'compacts'> {
    const { checkers, marks, scheduler } = this.#world;
    return {
      reached: (mark) => marks.hit(mark),
      isChecking: () => checkers.isChecking || scheduler.current !== process,
      checkpointed: (index) => {
        if (this.#apart === process) return;
        if (!process.isUp) marks.hit('batch of the store survived the crash it was in');
        const { lastIndex } = (this.tracked as TrackedMember).disk;
        checkers.check(() => {
          demand(index <= lastIndex, () => `${this.name} stores ${index}, ahead of its log`);
        });
      },
      compacts: (index) => {
        if (this.#apart === process) return;
        const stored = StoreFile.on(this.contents)?.checkpointIndex ?? 0;
        const indexMax = Math.max(stored, (this.tracked as TrackedMember).logBase);
        checkers.check(() => {
          demand(index <= indexMax, () => `${this.name} compacts to ${index}, ahead of its store`);
        });
      },
    };
  }

  /** Reported damage is a violation unless bit rot or a disk fault was injected there. */
  #damageFound({ file, offset, reason }: ScrubFinding): void {
    const { marks, checkers } = this.#world;
    const name = file.slice(file.lastIndexOf('/') + 1);
    const { diskFaults } = this;
    if (diskFaults.has('rots') || diskFaults.has('fails')) marks.hit('damage found by scrubbing');
    else {
      checkers.check(() => {
        throw new Violation(`${this.name} finds damage in ${name} at byte ${offset}: ${reason}`);
      });
    }
  }

  /** An old server delays an upgrade, except for one that became a member just then. */
  #mayBeTooOld(): boolean {
    // This comes first, because a server in a second cluster is not tracked.
    if (this.isSetBack) return true;
    const { tracked } = this;
    return tracked !== null && !tracked.configuration.voters.includes(tracked.id);
  }

  #failed(reason: string): void {
    const { marks, checkers } = this.#world;
    if (reason.includes('install a newer version') && this.#mayBeTooOld()) {
      marks.hit('older server ended at a newer version');
      return this.upgrade();
    }
    const fault = faultIn(reason);
    // A server survives a full disk, except while it starts, or prepares a new cluster.
    const isEarly = !this.hasPlace && !reason.includes('the log cannot be created');
    const isEnd = fault !== 'full' || isEarly || this.server?.isStarting === true;
    if (fault === null || !this.diskFaults.has(fault) || !isEnd) {
      checkers.check(() => {
        throw new Violation(`${this.name} ended by itself: ${reason}`);
      });
    } else if (fault === 'rots' || fault === 'flips') {
      this.isDamaged = true;
      marks.hit(fault === 'rots' ? markOfDamage(reason) : 'harmed state found');
    } else marks.hit(fault === 'full' ? 'disk full' : 'disk failed');
  }
}

/** The address of a host's server. */
export function addressOf(number: number): string {
  return `10.0.0.${number}:5555`;
}

/** Where a server has found the damage for which it ended. */
function markOfDamage(reason: string): Mark {
  if (!reason.includes('the store is damaged')) return 'damage detected at opening';
  return reason.includes('the log begins at')
    ? 'store damage found at opening'
    : 'member stopped for its damaged store';
}

/** The disk fault that explains the end of a server; null: none. */
function faultIn(reason: string): DiskFault | null {
  if (reason.includes('state of this server differs')) return 'flips';
  if (/DAMAGED|damaged/.test(reason)) return 'rots';
  if (reason.includes('ENOSPC')) return 'full';
  return reason.includes('EIO') ? 'fails' : null;
}
