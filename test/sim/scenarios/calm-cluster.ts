/**
 * A simulated cluster that a test drives step by step: it adds servers, makes single requests, and
 * waits for conditions. It has no clients and no random faults. The checkers run as in any world.
 */

import type { ServerRole } from '../../../src/core/transport/messages/member-record.ts';
import type { OperatorRequest } from '../../../src/core/wire/operator-methods.ts';
import type { MemberStatus } from '../../../src/service/proto/client/client-messages.ts';
import type { Outcome, ReplicaApi } from '../../../src/service/serving/api.ts';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import type { Command } from '../../../src/service/state/commands/commands.ts';
import { range } from '../../support/state/key-ops.ts';
import { watch } from '../checkers/hooks.ts';
import { demand } from '../checkers/violation.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { Swarm } from '../swarm.ts';
import { World } from '../world.ts';

/** Maximum duration of every wait, milliseconds. */
const waitLimitMillis = 240_000;

/** The value of every write. */
const value = new Uint8Array(256);

/** Runs `script` when all servers of the swarm vote. Call it `inMacroTask`.
 * @param traceLines how many of the last events a failure prints */
export function withCluster<T>(
  swarm: Swarm,
  seed: number,
  script: (cluster: CalmCluster) => T,
  traceLines = 0,
): T {
  const { servers } = swarm;
  const options = { seed, seconds: 0, servers, without: new Set<never>(), traceLines };
  const world = new World(options, { ...swarm, clients: 0 });
  watch(world.checkers);
  try {
    world.populate();
    const cluster = new CalmCluster(world);
    cluster.grow(0, 'any');
    return script(cluster);
  } catch (error) {
    if (traceLines > 0) console.log(world.trace.lines.join('\n'));
    throw error;
  } finally {
    watch(null);
  }
}

/** Every call that waits throws a `Violation` if it takes too long. Times are virtual. */
export class CalmCluster {
  readonly world: World;

  constructor(world: World) {
    this.world = world;
  }

  get hosts(): readonly SimHost[] {
    return this.world.hosts;
  }

  get leader(): SimHost {
    return this.hosts.find(({ isUp, tracked }) => isUp && tracked?.leads === true) as SimHost;
  }

  /** Milliseconds since the start of the world. */
  get now(): number {
    return this.world.scheduler.nowMillis;
  }

  /** Starts a new server, which has the address of the first one. */
  start(role: ServerRole, zone: string | null = null): SimHost {
    const host = this.world.addHost(this.world.addresses().slice(0, 1));
    host.place = { zone, host: host.name, role };
    host.start();
    return host;
  }

  /** Starts `count` servers at once, and waits until every server knows all as members. */
  grow(count: number, role: ServerRole): readonly SimHost[] {
    const added = Array.from({ length: count }, () => this.start(role));
    const isWhole = ({ tracked }: SimHost): boolean => {
      if (tracked === null || tracked.commit < tracked.configurationIndex) return false;
      const { members, voters, votersOutgoing } = tracked.configuration;
      const isVoting = voters.length === this.world.swarm.servers && votersOutgoing.length === 0;
      return isVoting && members.length === this.hosts.length;
    };
    this.untilAll(this.hosts, isWhole, 'the cluster never comes to be whole');
    return added;
  }

  /** Puts 256 bytes through a server. @returns the time until its answer, milliseconds. */
  write(host: SimHost): number {
    const key = Uint8Array.of(97);
    return this.execute(host, { op: 'put', tag: null, key, value, lease: 0, prevKv: false });
  }

  /** The same for any command. */
  execute(host: SimHost, command: Command): number {
    return this.#call(host, (replica, answer) => replica.execute(encodeCommand(command), answer));
  }

  /** The same for a linearizable read. */
  read(host: SimHost): number {
    return this.#call(host, (replica, done) => replica.readKeys(range('a'), 'linearizable', done));
  }

  /** The same for an operator's request. */
  operate(host: SimHost, request: OperatorRequest): number {
    return this.#call(host, (replica, answer) => replica.operate(request, answer));
  }

  #call(
    { name, process, server }: SimHost,
    request: (replica: ReplicaApi, answer: (outcome: Outcome<unknown>) => void) => void,
  ): number {
    const outcomes: Outcome<unknown>[] = [];
    this.world.scheduler.at(this.now, process, () => {
      request(server?.replica as ReplicaApi, (outcome) => outcomes.push(outcome));
    });
    const isAnswered = (): boolean => outcomes.length > 0;
    const millis = this.timed(() => this.world.runTo(this.now + waitLimitMillis, isAnswered));
    demand(outcomes[0]?.ok === true, () => `${name} answers ${JSON.stringify(outcomes[0])}`);
    return millis;
  }

  /** How long `work` takes, milliseconds. */
  timed(work: () => void): number {
    const begunMillis = this.now;
    work();
    return this.now - begunMillis;
  }

  pass(millis: number): void {
    this.world.runTo(this.now + millis);
  }

  /** Checks the condition every five milliseconds. */
  until(isSo: () => boolean, what: string): void {
    const endMillis = this.now + waitLimitMillis;
    while (!isSo()) {
      demand(this.now < endMillis, () => what);
      this.pass(5);
    }
  }

  /** Waits until a condition is true for all of `hosts` at the same time. */
  untilAll(hosts: readonly SimHost[], isSo: (host: SimHost) => boolean, what: string): void {
    // One at a time first: to ask all of many servers at each check takes too long.
    for (const host of hosts) this.until(() => isSo(host), what);
    this.until(() => hosts.every(isSo), what);
  }
}

/** What the status of one server says about another. */
export function memberAt({ server }: SimHost, about: SimHost): MemberStatus | undefined {
  const { peerId } = about.run;
  return server?.replica?.status().members.find((member) => member.peerId === peerId);
}
