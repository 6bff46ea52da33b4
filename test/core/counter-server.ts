/**
 * Servers that consist of the core and a counter, on the simulator's clock, disk and network. They
 * find each other by mDNS.
 */

import { hash } from 'node:crypto';
import { silentLog } from '../../src/core/base/log.ts';
import { Rng } from '../../src/core/base/rng.ts';
import { defaultPolicy } from '../../src/core/cluster/membership/planner/policy.ts';
import {
  ClusterNode,
  type ClusterNodeOptions,
} from '../../src/core/cluster/wiring/cluster-node.ts';
import type { Executed, ReplyOf } from '../../src/core/machine/state-machine.ts';
import { firstVersion } from '../../src/core/machine/versions.ts';
import { raftOptionsDefault } from '../../src/core/raft/options.ts';
import type { ReplicaOptions } from '../../src/core/replica/replica.ts';
import { DiskContents } from '../sim/env/disk-contents.ts';
import { faultless } from '../sim/env/faultless-network.ts';
import { Network } from '../sim/env/network.ts';
import { inMacroTask, Scheduler } from '../sim/env/scheduler.ts';
import { type DiskHabits, SimDisk } from '../sim/env/sim-disk.ts';
import { SimProcess } from '../sim/env/sim-process.ts';
import { openSecrets } from '../sim/env/sim-secrets.ts';
import { simSigner } from '../sim/env/sim-signer.ts';
import { SimTransport } from '../sim/env/sim-transport.ts';
import { Trace } from '../sim/trace.ts';
import { type Counter, counterFormats } from './counter.ts';
import { counterDirectory, segmentBytes } from './counter-directory.ts';

/** The longest wait for anything, milliseconds of simulated time. */
const waitMillisMax = 120_000;

const replica: ReplicaOptions = {
  raft: raftOptionsDefault,
  tickMillis: 50,
  versions: { newest: firstVersion, common: firstVersion, neededBy: () => firstVersion },
  stateCheckMillis: 2000,
  snapshotEntries: 100,
  segmentBytes,
  laggardBytesMax: segmentBytes,
  transferBytesPerSecond: 1e8,
};

const noTail = { tailEvery: 0, tailMillis: 0 };

const healthyDisk: DiskHabits = {
  ...noTail,
  syncMillisMin: 0.5,
  syncMillisSpread: 1,
  names: 'ordered',
  spaceBytes: Number.POSITIVE_INFINITY,
  isCopying: false,
  failNext: null,
};

/** Runs `script` in a new network. */
export function inLocalNetwork(script: (network: LocalNetwork) => void): Promise<void> {
  return inMacroTask(() => script(new LocalNetwork()));
}

/** One local network, and the time in it. */
class LocalNetwork {
  readonly scheduler = new Scheduler();
  readonly rng = new Rng(1);
  readonly links: Network;
  #hosts = 0;

  constructor() {
    const { scheduler, rng } = this;
    const habits = { ...noTail, latencyMillisMin: 0.5, latencyMillisSpread: 1 };
    const trace = new Trace(scheduler, 0);
    this.links = new Network(habits, { scheduler, rng, gossipRng: rng, trace });
  }

  /** Starts a server on a new host. @param expect how many servers create a cluster together */
  start(name: string, expect: number): CounterServer {
    return new CounterServer(this, ++this.#hosts, { name, expect });
  }

  /** Lets time pass until something is true. @throws Error if that takes too long */
  until(what: string, isTrue: () => boolean): void {
    const { scheduler } = this;
    const endMillis = scheduler.nowMillis + waitMillisMax;
    while (!isTrue()) {
      if (scheduler.nowMillis >= endMillis) throw new Error(`waited in vain until ${what}`);
      scheduler.run(scheduler.nowMillis + 10);
    }
  }
}

export class CounterServer {
  readonly name: string;
  readonly #network: LocalNetwork;
  readonly #process: SimProcess;
  readonly #node: ClusterNode<Counter>;

  constructor(network: LocalNetwork, host: number, plan: { name: string; expect: number }) {
    const { scheduler, links, rng } = network;
    const { name } = plan;
    const address = `192.168.0.${host}:5555`;
    const process = new SimProcess(address, host, scheduler);
    const transport: SimTransport = new SimTransport(`peer-${name}`, address, {
      host,
      process,
      network: links,
      habits: faultless,
      hasMdns: true,
      greetings: { own: () => this.#node.greeting, heard: (one) => this.#node.heard(one) },
      below: (bound) => rng.below(bound),
      sending: () => {},
    });
    const disk = new SimDisk(new DiskContents(), healthyDisk, process, rng);
    const base = { clock: process, log: silentLog };
    const never = (event: string) => (detail?: unknown) => {
      throw new Error(`${name} ${event}: ${detail}`);
    };
    this.name = name;
    this.#network = network;
    this.#process = process;
    this.#node = new ClusterNode(optionsOf(plan, transport.self, rng), {
      ...base,
      rng,
      transport,
      directory: counterDirectory(disk, base),
      gossip: { signer: simSigner(transport.self), rng, loopDelayMillis: () => 0 },
      secrets: Object.assign(openSecrets(), { greet: transport.greet.bind(transport) }),
      askClientsToLeave: async () => {},
      create: never('creates a cluster alone'),
      startOver: never('starts over'),
      gaveUp: never('gives up its cluster'),
      removed: never('is removed'),
      copyDetected: never('has a copy'),
      distrusted: never('has another state than the others'),
      fatal: never('fails'),
    });
    process.after(0, () => void this.#node.start(null));
  }

  get clusterId(): string | undefined {
    return this.#node.replica?.identity.clusterId;
  }

  get isLeader(): boolean {
    return this.#node.replica?.core.status().role === 'leader';
  }

  /** Whether the log has lost its first entries. */
  get isCompacted(): boolean {
    const { replica } = this.#node;
    return replica !== null && replica.core.status().baseIndex > replica.origin.index;
  }

  /** The count as this server has applied it. */
  get count(): number | undefined {
    return this.#node.replica?.machine.count;
  }

  /** The names of the voters that this server does not know to be dead, in order. */
  livingVoters(): readonly string[] {
    const { members } = this.#node.status();
    const living = members.filter(({ role, health }) => role === 'voter' && health !== 'dead');
    return living.map(({ name }) => name).sort();
  }

  /** Adds to the count, and waits for the answer. @returns the new count */
  add(amount: number): number {
    const outcomes: Executed<ReplyOf<Counter>>[] = [];
    const command = counterFormats.encode({ op: 'add', amount });
    this.#process.after(0, () => {
      this.#node.replica?.requests.execute(command, (outcome) => outcomes.push(outcome));
    });
    this.#network.until(`${this.name} answers`, () => outcomes.length > 0);
    const [outcome] = outcomes;
    if (outcome?.ok && outcome.value.kind === 'count') return outcome.value.count;
    throw new Error(`${this.name} did not add: ${JSON.stringify(outcome)}`);
  }

  kill(): void {
    this.#process.end();
    this.#network.links.processEnded(this.#process, false);
  }
}

function optionsOf(
  { name, expect }: { name: string; expect: number },
  peerId: string,
  rng: Rng,
): ClusterNodeOptions {
  const randomHex = () => hash('md5', `${rng.uint32()}`).slice(0, 16);
  const saved = (_: unknown, done: (error: null) => void): void => done(null);
  return {
    replica,
    policy: defaultPolicy,
    self: { clusterName: 'counter', name, incarnation: randomHex(), version: '1' },
    intent: { kind: 'together', expect, usesMdns: true, mayGiveUp: false },
    seeds: [],
    addressBook: [],
    bootstrap: {
      signed: null,
      signer: simSigner(peerId),
      hash: (bytes) => hash('sha256', bytes),
      randomHex,
      store: { keepIdentity: (done) => done(null), saveBootstrap: saved, saveIncarnation: saved },
    },
  };
}
