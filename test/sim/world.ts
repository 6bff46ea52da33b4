/**
 * A simulated world: hosts with disks, the servers on them, clients, faults, checkers. The run of a
 * seed has three parts. First the cluster grows and is disturbed. Then all faults end. Finally the
 * cluster must recover within a bounded time, and in a world with zones also heal.
 */

import type { Log } from '../../src/core/base/log.ts';
import { Rng } from '../../src/core/base/rng.ts';
import type { MachineVersions } from '../../src/core/machine/versions.ts';
import { usualSizes } from '../../src/service/state/keys/key-values.ts';
import { machineVersions } from '../../src/service/state/versions.ts';
import { BootstrapChecker } from './checkers/bootstrap-checker.ts';
import { Checkers } from './checkers/checkers.ts';
import { ClientChecker } from './checkers/client-checker.ts';
import { FastestClock } from './checkers/fastest-clock.ts';
import { History } from './checkers/history.ts';
import { watch } from './checkers/hooks.ts';
import { Violation } from './checkers/violation.ts';
import { VoteChecker } from './checkers/vote-checker.ts';
import { Network } from './env/network.ts';
import { drawsOf, type RandomStreams, randomStreamsOf } from './env/random-streams.ts';
import { Scheduler } from './env/scheduler.ts';
import { type BootstrapHabits, baseOf } from './env/sim-bootstrap.ts';
import { addressOf, SimHost } from './env/sim-host.ts';
import { dayMillis, SimProcess } from './env/sim-process.ts';
import { BootstrapFaults } from './faults/bootstrap-faults.ts';
import { Departures } from './faults/departures.ts';
import { DirectedFaults } from './faults/directed-faults.ts';
import { LinkFaults } from './faults/link-faults.ts';
import { LostDisks } from './faults/lost-disks.ts';
import { Nemesis } from './faults/nemesis.ts';
import { UnknownPeers } from './faults/other-clusters.ts';
import { Overloads } from './faults/overloads.ts';
import { RestoreAct } from './faults/restore-phase.ts';
import { SnapshotFaults } from './faults/snapshot-faults.ts';
import { StateFlips } from './faults/state-flips.ts';
import { StoreFaults } from './faults/store-faults.ts';
import { newerVersion, Upgrades, upgradableVersions } from './faults/upgrades.ts';
import { ZoneFaults } from './faults/zone-faults.ts';
import { HealingPhase } from './healing-phase.ts';
import { type Mark, Marks } from './marks.ts';
import { QuietPhase } from './quiet-phase.ts';
import {
  clocksClass,
  drawSwarm,
  type FaultClass,
  type Release,
  type Swarm,
  upgradesClass,
} from './swarm.ts';
import { Trace } from './trace.ts';
import { EtcdWork } from './workloads/etcd-work.ts';
import { FleetWork } from './workloads/fleet-work.ts';
import { QueueWork } from './workloads/queue-work.ts';
import { SimClient } from './workloads/workload.ts';
import { ZooKeeperWork } from './workloads/zookeeper-work.ts';

/** Client hosts are numbered from here on, after those of the largest cluster. */
const clientHostFirst = 58;

const realKeySizes = { ...usualSizes };
// The next test file in this process must not get the sizes of the last world.
process.on('beforeExit', () => Object.assign(usualSizes, realKeySizes));

/** Log lines of a server that count as rare events. */
const markOfEvent: ReadonlyMap<string, Mark> = new Map([
  ['checkpoint written', 'checkpoint written'],
  ['checkpoint restored', 'started from a checkpoint'],
  ['snapshot restored', 'started from a snapshot'],
  ['log compacted', 'log compacted'],
  ['log segments cleaned', 'log segments cleaned'],
]);

/** Reasons for which a leader hands over, in the words of
 * src/core/cluster/membership/planner/leadership.ts. */
const marksOfTransfers: readonly (readonly [string, Mark])[] = [
  ['has a full disk', 'leader handed over for its full disk'],
  ['has a slow disk', 'leader handed over for its slow disk'],
  ['does not store entries in time', 'leader handed over for its slow disk'],
  ['has a starved CPU', 'leader handed over for its starved CPU'],
  ['is drained', 'drained leader handed over'],
  ['is marked not to lead', 'marked leader handed over'],
  ['the policy prefers it', 'leader moved to a preferred place'],
  ['it reaches a majority in', 'leader moved to a faster place'],
];

/** Options of a run. */
export interface RunOptions {
  readonly seed: number;
  /** Virtual time with faults. @default 60 s */
  readonly seconds: number;
  /** Initial number of servers; null: drawn from the seed. */
  readonly servers: number | null;
  readonly without: ReadonlySet<FaultClass>;
  /** Number of trace lines to keep; 0: none. */
  readonly traceLines: number;
}

/** Result of a run. */
export interface RunResult {
  readonly seed: number;
  /** The violation, one line; null: none. */
  readonly failure: string | null;
  readonly hash: string;
  readonly virtualMillis: number;
  readonly steps: number;
  readonly committed: number;
  readonly answers: number;
  /** Time from the end of all faults to the first acknowledged write, milliseconds. */
  readonly writtenAfterMillis: number;
  readonly faults: readonly FaultClass[];
  readonly marks: ReturnType<Marks['entries']>;
  readonly trace: readonly string[];
}

/** A simulated world. */
export class World {
  /** A bit of some log was flipped at random, so records may be lost. */
  hasRotted = false;
  readonly swarm: Swarm;
  /** The program of the servers that start from now on. */
  release: Release;
  readonly scheduler = new Scheduler();
  readonly trace: Trace;
  readonly marks = new Marks();
  /** The clocks of the servers. */
  readonly fastestClock = new FastestClock(
    () => this.scheduler.nowMillis,
    () => this.hosts.map(({ process }) => process?.rate ?? 1),
  );
  readonly network: Network;
  readonly checkers: Checkers;
  readonly bootstrap = new BootstrapChecker();
  /** Called when the signature of a host is on its disk. */
  onSigned: ((host: SimHost) => void) | null = null;
  readonly validate: ClientChecker;
  readonly history = new History();
  readonly random: RandomStreams;
  readonly hosts: SimHost[] = [];
  readonly clients: SimClient[] = [];
  readonly etcd = new EtcdWork(this);
  readonly zooKeeper = new ZooKeeperWork(this);
  readonly fleet: FleetWork;
  /** Clients that died and were replaced. */
  readonly #departed: SimClient[] = [];
  writtenAfterMillis = 0;
  #processes = 0;

  /** @param swarm the parameters of the world; null: drawn from the seed. */
  constructor(options: RunOptions, swarm: Swarm | null = null) {
    const { seed, servers, without } = options;
    this.random = randomStreamsOf(seed);
    this.swarm = swarm ?? drawSwarm(drawsOf(seed), { servers, without });
    this.release = this.swarm.release ?? { versions: machineVersions, hasSecret: false };
    Object.assign(usualSizes, this.swarm.keySizes ?? realKeySizes);
    const { scheduler, marks } = this;
    this.trace = new Trace(scheduler, options.traceLines);
    const { trace } = this;
    const { net: rng, gossip: gossipRng } = this.random;
    this.network = new Network(this.swarm.network, { scheduler, rng, gossipRng, trace });
    this.checkers = new Checkers(baseOf(this.swarm.expect ?? 1), {
      marks,
      trace,
      votes: new VoteChecker(),
      versions: this.versionsOf(newerVersion),
      current: () => this.#currentHost()?.server?.tracked ?? null,
      placeOf: (name) => this.hosts.find((host) => host.name === name)?.place,
      fastestClock: this.fastestClock,
      electionMillis: this.swarm.raft.electionTicksMax * this.swarm.tickMillis,
      nowMillis: () => scheduler.nowMillis,
      believedMillis: (lease) =>
        Math.max(...[this.etcd, ...this.clients].map((one) => one.believedMillis(Number(lease)))),
    });
    this.validate = new ClientChecker(this.checkers.model, marks);
    this.fleet = new FleetWork(this);
  }

  /** Runs all three parts. */
  run(seconds: number): void {
    watch(this.checkers);
    try {
      this.populate();
      const nemesis = new Nemesis(this);
      const strikes = new BootstrapFaults(this, nemesis);
      const queue = new QueueWork(this);
      const troubles = [
        nemesis,
        new DirectedFaults(this, nemesis),
        strikes,
        new SnapshotFaults(this),
        new Upgrades(this),
        new StateFlips(this, nemesis),
        new StoreFaults(this, nemesis),
        new LinkFaults(this),
        new Departures(this, nemesis),
        new UnknownPeers(this),
        new LostDisks(this, nemesis),
        new ZoneFaults(this),
        new Overloads(this),
        queue,
        this.etcd,
        this.zooKeeper,
        this.fleet,
      ];
      for (const trouble of troubles) trouble.start();
      this.runTo(seconds * 1000);
      for (const trouble of troubles) trouble.stop();
      const quiet = new QuietPhase(this, { lost: nemesis.lost, bootstrap: strikes, queue });
      this.writtenAfterMillis = quiet.run((millis, isDone) => this.runTo(millis, isDone));
      new HealingPhase(this).run();
      new RestoreAct(this).run();
    } finally {
      watch(null);
    }
  }

  /** The machine versions that a program supports, up to `knows`. */
  versionsOf(knows: number): MachineVersions {
    return this.swarm.faults.has(upgradesClass) ? upgradableVersions(knows) : this.release.versions;
  }

  /** Creates a process that starts now. */
  newProcess(name: string): SimProcess {
    this.#processes += 1;
    return new SimProcess(name, this.#processes, this.scheduler);
  }

  /** Adds a host without starting it. */
  addHost(seeds: readonly string[]): SimHost {
    const host = new SimHost(this, this.hosts.length + 1, seeds);
    // Servers added later may have either version.
    const isNewer = this.hosts.length >= this.swarm.servers && this.random.upgrades.below(2) === 0;
    if (isNewer) host.upgrade();
    host.stepWall(this.#wallAhead());
    this.hosts.push(host);
    return host;
  }

  /** The clock error of a new machine, milliseconds. With `clocks` on, half of them have one. */
  #wallAhead(): number {
    const rng = this.random.clocks;
    if (!this.swarm.faults.has(clocksClass) || rng.below(2) === 0) return 0;
    return [2 * dayMillis, -2 * dayMillis, -50 * 365 * dayMillis, 5000][rng.below(4)] as number;
  }

  /** How a server with this EXPECT creates a cluster; null: no joint creation in this world. */
  bootstrapHabits(expect: number | null): BootstrapHabits | null {
    if (this.swarm.expect === null) return null;
    const rng = this.random.bootstrap;
    const word = (): string => rng.uint32().toString(16).padStart(8, '0');
    return { expect, randomHex: () => word() + word() };
  }

  /** Whether a host whose disk was lost may be started with EXPECT again. There must never be
   * enough such servers to create a second cluster without seeing the first. */
  mayExpect(host: SimHost): boolean {
    const { expect } = this.swarm;
    if (expect === null || this.bootstrap.clusterId === null) return true;
    const others = this.hosts.filter((other) => other !== host && other.isBootstrap);
    return others.length + 1 < expect;
  }

  /** Kills a client with its open calls, and starts another one on its machine. */
  replaceClient(client: SimClient): void {
    const at = this.clients.indexOf(client);
    if (at < 0) return;
    this.trace.event(`${client.name} dies`, `with ${client.open} open calls`);
    client.die();
    const heir = this.#newClient(client.host, this.random.directed);
    this.#departed.push(client);
    this.clients[at] = heir;
    heir.start();
  }

  /** Whether the writes of a client, alive or dead, are in the order in which it sent them. */
  isOrdered(name: string): boolean {
    return (
      [...this.clients, ...this.#departed].find((one) => one.name === name)?.isOrdered === true
    );
  }

  /** Addresses of all servers that were ever started. */
  addresses(): readonly string[] {
    return this.hosts.map(({ address }) => address);
  }

  log(name: string): Log {
    const debug = (_: object, event: string): void => {
      const mark = markOfEvent.get(event);
      if (mark !== undefined) this.marks.hit(mark);
    };
    const say = (fields: object, event: string): void => {
      if (this.trace.isOn) this.trace.line(`${name}: ${event} ${JSON.stringify(fields)}`);
      debug(fields, event);
      if (event !== 'leadership transferred' || !('reason' in fields)) return;
      for (const [words, mark] of marksOfTransfers) {
        if (String(fields.reason).includes(words)) this.marks.hit(mark);
      }
    };
    const warn = (fields: object, event: string): void => {
      say(fields, event);
      // The simulation never changes bytes in transit. Only a damaged store excuses a failure.
      const isExcused = this.#currentHost()?.tracked?.store?.isDamaged === true;
      const isWrong =
        event === 'unreadable message dropped' ||
        (event === 'a request could not be answered' && !isExcused);
      if (!isWrong) return;
      this.checkers.check(() => {
        throw new Violation(`${name}: ${event} ${JSON.stringify(fields)}`);
      });
    };
    return { error: warn, warn, info: say, debug };
  }

  /** Starts servers and clients. */
  populate(): void {
    const { servers, clients, expect } = this.swarm;
    if (expect === null) this.#bootstrapAlone(servers);
    else this.#bootstrapTogether(servers, expect);
    for (let i = 0; i < clients; i++) {
      const client = this.#newClient(clientHostFirst + i, this.random.workload);
      this.clients.push(client);
      client.start();
    }
  }

  #bootstrapAlone(servers: number): void {
    const bootstrapMember = this.addHost([]);
    bootstrapMember.start();
    const rng = this.random.nodes;
    for (let i = 1; i < servers; i++) this.#startSoon(this.addHost([bootstrapMember.address]), rng);
  }

  /** Starts servers that all have the addresses of all others. */
  #bootstrapTogether(servers: number, expect: number): void {
    const all = Array.from({ length: servers }, (_, i) => addressOf(i + 1));
    for (const own of all) {
      const host = this.addHost(all.filter((address) => address !== own));
      host.expect = expect;
      this.#startSoon(host, this.random.bootstrap);
    }
  }

  #startSoon(host: SimHost, rng: Rng): void {
    this.scheduler.at(rng.below(1500), null, () => {
      if (!host.isUp) host.start();
    });
  }

  /** Gives the client the current servers. The initial ones may have left for good. */
  #newClient(host: number, chance: Rng): SimClient {
    const name = `c${this.clients.length + this.#departed.length + 1}`;
    return new SimClient(name, this.swarm.workload, {
      process: this.newProcess(name),
      host,
      network: this.network,
      rng: new Rng(chance.uint32()),
      streamRng: new Rng(this.random.streams.uint32()),
      keyRng: new Rng(this.random.keys.uint32()),
      leaseRng: new Rng(this.random.leases.uint32()),
      watchRng: new Rng(this.random.watches.uint32()),
      validate: this.validate,
      marks: this.marks,
      trace: this.trace,
      history: this.history,
      targets: [...this.addresses(), ...UnknownPeers.addresses(this)],
      clusterId: this.clients.find(({ clusterId }) => clusterId !== null)?.clusterId ?? null,
      now: () => this.scheduler.nowMillis,
      commitMax: () => this.checkers.commits.commitMax,
      check: (work) => this.checkers.check(work),
      asked: (client) => this.checkers.onObservation?.({ type: 'asked', client }),
    });
  }

  #currentHost(): SimHost | null {
    const { current } = this.scheduler;
    return current instanceof SimProcess ? (current.tenant as SimHost | null) : null;
  }

  /** Runs up to `millis`, or until `isDone` is true. @throws Violation found by a checker. */
  runTo(millis: number, isDone: () => boolean = () => false): void {
    const { checkers } = this;
    this.scheduler.run(millis, () => checkers.violation !== null || isDone());
    if (checkers.violation !== null) throw checkers.violation;
  }
}

/** Runs one seed. Call it `inMacroTask`. */
export function runSeed(options: RunOptions): RunResult {
  const world = new World(options);
  let failure: string | null = null;
  try {
    world.run(options.seconds);
  } catch (error) {
    failure =
      error instanceof Violation
        ? error.message
        : `exception: ${error instanceof Error ? error.stack : String(error)}`;
    world.trace.line(`VIOLATION ${failure}`);
  }
  const { trace, scheduler, checkers, validate, swarm, marks } = world;
  return {
    seed: options.seed,
    failure,
    hash: trace.hash,
    virtualMillis: scheduler.nowMillis,
    steps: scheduler.steps,
    committed: checkers.commits.commitMax,
    answers: validate.done,
    writtenAfterMillis: world.writtenAfterMillis,
    faults: [...swarm.faults],
    marks: marks.entries(),
    trace: trace.lines,
  };
}
