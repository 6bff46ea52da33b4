/**
 * Servers without clients and checkers on a calm simulated network, for simulations of how clusters
 * form. Each has a machine of its own with one disk.
 */

import { silentLog } from '../../../src/core/base/log.ts';
import { Meters } from '../../../src/core/base/metrics/meters.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import type { Neighbour } from '../../../src/core/transport/messages/greeting.ts';
import type { BootstrapRecord } from '../../../src/core/wire/bootstrap-record.ts';
import type { ClusterStatus } from '../../../src/service/proto/client/client-messages.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import { machineVersions } from '../../../src/service/state/versions.ts';
import type { ServerRun } from '../checkers/bootstrap-checker.ts';
import { demand } from '../checkers/violation.ts';
import { calmSwarm } from '../scenarios/many-servers.ts';
import type { Swarm } from '../swarm.ts';
import { Trace } from '../trace.ts';
import { DiskContents } from './disk-contents.ts';
import { Network } from './network.ts';
import { Scheduler } from './scheduler.ts';
import type { ServerEvents } from './server-events.ts';
import { SimDisk } from './sim-disk.ts';
import { SimProcess } from './sim-process.ts';
import { Home, openSecrets, SimSecrets } from './sim-secrets.ts';
import { SimServer } from './sim-server.ts';

/** The command of a server. */
export interface ServerCommand {
  readonly name: string;
  readonly address: string;
  /** PEERS. */
  readonly seeds: readonly string[];
  readonly hasMdns: boolean;
  /** LEADER. @default false */
  readonly leader?: boolean;
  /** EXPECT. @default none */
  readonly expect?: number;
  /** `found`: it is given no secret, as by default. Otherwise its key. @default it is open */
  readonly secret?: string;
  /** Whether the server counts for its metrics, as a real one does. @default false */
  readonly hasMeters?: boolean;
  /** Called before the server creates a cluster. @default nothing is checked */
  readonly creates?: (server: UncheckedServer) => void;
}

/** One local network. */
export class LocalNetwork {
  readonly scheduler = new Scheduler();
  readonly trace = new Trace(this.scheduler, 400);
  readonly rng: Rng;
  readonly network: Network;
  readonly swarm: Swarm;
  #hosts = 0;
  #processes = 0;

  constructor(seed: number, swarm = calmSwarm(3)) {
    this.swarm = swarm;
    this.rng = new Rng(seed);
    const { scheduler, trace, rng } = this;
    this.network = new Network(swarm.network, { scheduler, rng, gossipRng: rng, trace });
  }

  /** Adds a machine. Its server is not started. */
  add(command: ServerCommand): UncheckedServer {
    return new UncheckedServer(this, this.#hosts++, command);
  }

  /** Lets something happen at a random time within the next `millisMax`. */
  soon(millisMax: number, happen: () => void): void {
    const { scheduler, rng } = this;
    scheduler.at(scheduler.nowMillis + 1 + rng.below(millisMax), null, happen);
  }

  pass(millis: number): void {
    this.scheduler.run(this.scheduler.nowMillis + millis);
  }

  nextProcess(): number {
    this.#processes += 1;
    return this.#processes;
  }
}

/** One server on its machine. */
export class UncheckedServer {
  /** For the next start. */
  command: ServerCommand;
  /** How many clusters it has given up. */
  givenUp = 0;
  /** The bootstrap records that it has signed, alone or with others, oldest first. */
  readonly records: BootstrapRecord[] = [];
  home = new Home();
  secrets = openSecrets();
  /** The meters of the last start, if its command asks for them. */
  meters: Meters | undefined;
  #heardBefore: readonly Neighbour[] = [];
  #foundBefore: readonly string[] = [];
  readonly #local: LocalNetwork;
  readonly #host: number;
  #contents = new DiskContents();
  #process: SimProcess | null = null;
  #disk: SimDisk | null = null;
  #server: SimServer | null = null;
  #starts = 0;
  /** True from the loss of its disk until it is in a cluster again. */
  #hasLostDisk = false;

  constructor(local: LocalNetwork, host: number, command: ServerCommand) {
    this.#local = local;
    this.#host = host;
    this.command = command;
  }

  get address(): string {
    return this.command.address;
  }

  get isUp(): boolean {
    return this.#process !== null;
  }

  /** The process of the server; null: the server is down. */
  get process(): SimProcess | null {
    return this.#process;
  }

  get status(): ClusterStatus | null {
    return this.replica?.status() ?? null;
  }

  get replica(): ReplicaApi | null {
    return this.isUp ? (this.#server?.replica ?? null) : null;
  }

  start(): void {
    if (this.isUp) return;
    const { scheduler, network, rng, trace, swarm } = this.#local;
    const {
      name,
      address,
      hasMdns,
      leader = false,
      expect = 'peers',
      secret = null,
    } = this.command;
    const { note } = this.home;
    // As in lost-data.ts.
    const hasLostData = this.#hasLostDisk && note.length > 0 && !leader && expect === 'peers';
    const seeds = hasLostData && this.command.seeds.length === 0 ? note : this.command.seeds;
    const randomHex = () => [1, 2].map(() => rng.uint32().toString(16).padStart(8, '0')).join('');
    // As in data-directory.ts: each start without a saved identity creates a new one.
    const identity = this.#newIdentity();
    const foundBefore = this.#foundBefore;
    this.#foundBefore = [];
    const heardBefore = this.#heardBefore;
    this.#heardBefore = [];
    const secrets = new SimSecrets(secret === 'found' ? this.home : null, secret, randomHex);
    this.secrets = secrets;
    const process = new SimProcess(address, this.#local.nextProcess(), scheduler);
    const disk = new SimDisk(this.#contents, { ...swarm.disk }, process, rng);
    this.meters = this.command.hasMeters ? new Meters(process) : undefined;
    trace.event(`${address} (${name}) starts`);
    const server = new SimServer(
      {
        ...{ name, address, seeds, hasMdns, leader, identity, foundBefore, swarm },
        ...{ heardBefore, hasLostData, secrets },
        host: this.#host,
        looksFirst: true,
        bootstrap: { expect, randomHex },
        versions: machineVersions,
        isOld: false,
      },
      {
        process,
        disk,
        network,
        rng,
        gossipRng: rng,
        log: silentLog,
        meters: this.meters,
        events: this.#events(process),
      },
    );
    this.#process = process;
    this.#disk = disk;
    this.#server = server;
    scheduler.at(scheduler.nowMillis, process, () => server.start());
  }

  #newIdentity(): ServerRun {
    this.#starts += 1;
    const incarnation = `${this.#host}`.padStart(4, '0') + `${this.#starts}`.padStart(12, '0');
    return { peerId: `${this.address} ${this.#starts}`, incarnation };
  }

  /** Kills the server, and loses what its disk has not synced. */
  cutPower(): void {
    this.kill();
    this.#contents.powerCut(this.#local.rng, this.#local.swarm.disk.names);
  }

  kill(): void {
    const process = this.#process;
    if (process === null) return;
    this.#local.trace.event(`${this.address} is killed`);
    this.#process = null;
    process.end();
    this.#disk?.processEnded();
    this.#local.network.processEnded(process, false);
    this.#local.network.deafen(this.address, false);
  }

  loseDisk(): void {
    this.kill();
    this.#local.trace.event(`${this.address} loses its disk`);
    this.#contents = new DiskContents();
    this.#hasLostDisk = true;
  }

  /** Replaces the machine: its disk and its home are new. */
  replace(): void {
    this.loseDisk();
    this.home = new Home();
  }

  #events(process: SimProcess): ServerEvents {
    const nothing = (): void => {};
    return {
      opened: () => null,
      persisted: nothing,
      compacts: nothing,
      checkpointed: nothing,
      reached: nothing,
      isChecking: () => false,
      installs: nothing,
      spaceChanged: nothing,
      sending: nothing,
      damaged: nothing,
      saying: nothing,
      supervisor: nothing,
      bootstrapped: nothing,
      wouldCreate: () => {
        this.#local.trace.event(`${this.address} creates a cluster`);
        this.command.creates?.(this);
        return true;
      },
      signed: (_run, { record }) => void this.records.push(record),
      placed: () => {
        this.#hasLostDisk = false;
      },
      otherMembers: (others) => {
        const addresses = others.flatMap((other) => other.addresses);
        if (addresses.length > 0 || others.length === 0) this.home.note = addresses;
      },
      startsOver: (heard) => {
        this.kill();
        this.#heardBefore = heard;
        this.start();
      },
      secondRun: nothing,
      removed: () => demand(false, () => `${this.address} was removed`),
      gaveUp: (addresses) => {
        this.#local.trace.event(`${this.address} gives up its cluster`);
        this.givenUp += 1;
        this.#foundBefore = addresses;
        return this.#newIdentity();
      },
      ended: (how, reason) => {
        if (this.#process !== process) return;
        demand(how === 'gaveUp', () => `${this.address} ended: ${reason}`);
        this.kill();
        this.start();
      },
    };
  }
}

/** Runs a simulation on a new network. @throws Error with the violation and the last events. */
export function onLocalNetwork<T>(seed: number, run: (local: LocalNetwork) => T): T {
  const local = new LocalNetwork(seed);
  try {
    return run(local);
  } catch (error) {
    const events = local.trace.lines.filter((line) => /192\.168/.test(line)).slice(-30);
    throw new Error(`seed ${seed}: ${(error as Error).message}\n${events.join('\n')}`);
  }
}
