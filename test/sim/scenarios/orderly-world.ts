/**
 * A world of orderly actions. A cluster of servers with lasting and passing disks comes to rest.
 * Some voters crash unnoticed, and then servers stop, leave, are drained, join and restart, at once
 * or in turn, with slow disks and missing links. The world checks:
 *
 * 1. At rest, lasting disks are the majority of the voters if the minimum of voters allows that.
 * 2. The cluster survives what `status` and `can-stop` promise.
 * 3. A cluster that shrinks in order to servers that have caught up keeps its leader.
 * 4. The cluster is no worse off than if the servers had crashed: if a majority of the voters from
 *    before the actions has its disks, there is a leader once the surviving servers run again.
 *
 * The usual checkers demand that every leader has all committed writes.
 */

import { Rng } from '../../../src/core/base/rng.ts';
import { defaultPolicy } from '../../../src/core/cluster/membership/planner/policy.ts';
import type { Configuration } from '../../../src/core/raft/types.ts';
import type { OperatorRequest } from '../../../src/core/wire/operator-methods.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import { moreThanHalf } from '../checkers/majorities.ts';
import { demand } from '../checkers/violation.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { Place } from '../zones.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

/** What a world can have checked or met. */
export const orderlyEvents = [
  'failures that status promised',
  'stop that can-stop allowed',
  'stop that can-stop refused',
  'shrunk',
  'shrunk for longer than the time limit',
  'restarted without a leader',
  'restarted after a loss of disks',
] as const;

/** One of `orderlyEvents`. */
export type OrderlyEvent = (typeof orderlyEvents)[number];

/** Longer than most actions take, so that healing does not hide what they have done. */
const deadAfterMillis = 20_000;
const stabilisationMillis = 300;

/** The time for an election, shorter than `deadAfterMillis`. */
const recoveryMillis = 12_000;

const hostsMax = 12;

const [key, value] = [Uint8Array.of(97), Uint8Array.of(1)];
const put = encodeCommand({ op: 'put', tag: null, key, value, lease: 0, prevKv: false });

/** Runs the world of a seed. Call it `inMacroTask`.
 * @param traceLines how many of the last events a failure prints */
export function runOrderlyWorld(seed: number, traceLines = 0): readonly OrderlyEvent[] {
  const rng = new Rng(seed);
  const pick = <T>(items: readonly T[]): T => items[rng.below(items.length)] as T;
  const votersWanted = pick([1, 3, 3, 3, 5, 5]);
  const limits = { votersWanted, votersLeast: Math.min(3, votersWanted), learnersCatchingUpMax: 8 };
  const policy = { ...defaultPolicy, ...limits, stabilisationMillis, deadAfterMillis };
  const [passingPercent, zones] = [pick([0, 50, 50, 100]), pick([0, 0, 3])];
  const places = Array.from({ length: hostsMax }, (_, at): Place => {
    const zone = zones === 0 ? null : `zone${rng.below(zones)}`;
    return { zone, host: `host${at}`, role: 'any', leavesOnStop: rng.below(100) < passingPercent };
  });
  const layout = { places, remoteMillis: {}, illnesses: [], hasMaintenance: false, lasting: null };
  const swarm = { ...calmSwarm(1), policy, zones: layout };
  return withCluster(swarm, seed, (cluster) => new OrderlyWorld(cluster, rng).run(), traceLines);
}

class OrderlyWorld {
  readonly #cluster: CalmCluster;
  readonly #rng: Rng;
  readonly #events: OrderlyEvent[] = [];
  /** Servers whose disks are lost, or that an operator removes. They never start again. */
  readonly #lost = new Set<SimHost>();
  /** Servers that were asked to stop, drained, or have crashed. */
  readonly #touched = new Set<SimHost>();
  /** The voters before the actions, and after each change that no action has asked for. */
  readonly #baselines: (readonly SimHost[])[] = [];
  #seen: Configuration | null = null;
  #hasPlainStops = false;
  /** Whether a crash or a missing link may cost the majority while servers hand over. */
  #isDisturbed = false;

  constructor(cluster: CalmCluster, rng: Rng) {
    this.#cluster = cluster;
    this.#rng = rng;
  }

  run(): readonly OrderlyEvent[] {
    const cluster = this.#cluster;
    for (let count = this.#rng.between(1, 7); count > 0; count--) this.#join();
    this.#settle();
    this.#checkLastingMajority();
    this.#keepWriting();
    if (this.#chance(25)) this.#cutLinks();
    if (this.#isDisturbed && this.#chance(60)) {
      this.#checkPromise();
      return this.#events;
    }
    const caughtUp = [...cluster.hosts];
    const voters = this.#voters();
    this.#baselines.push(voters);
    if (this.#chance(40)) this.#crashUnnoticed(voters);
    const millis = cluster.timed(() => this.#act());
    this.#checkShrunk(caughtUp, voters.length, millis);
    this.#checkRestart();
    return this.#events;
  }

  #chance(percent: number): boolean {
    return this.#rng.below(100) < percent;
  }

  #shuffled<T>(items: readonly T[]): T[] {
    const keyed = items.map((item) => ({ item, key: this.#rng.uint32() }));
    return keyed.sort((one, other) => one.key - other.key).map(({ item }) => item);
  }

  get #running(): readonly SimHost[] {
    return this.#cluster.hosts.filter(({ isUp }) => isUp);
  }

  #voters(configuration = this.#cluster.leader.tracked?.configuration): readonly SimHost[] {
    const names = configuration?.members.flatMap(({ id, name }) => {
      return configuration.voters.includes(id) ? name : [];
    });
    return this.#cluster.hosts.filter(({ name }) => names?.includes(name));
  }

  #join(): void {
    const { world, hosts } = this.#cluster;
    if (hosts.length < hostsMax) world.addHost(world.addresses()).start();
  }

  /** Waits until all servers are members, and the configuration has stopped changing. */
  #settle(): void {
    const cluster = this.#cluster;
    const indexOf = (): number | undefined => cluster.leader?.tracked?.configurationIndex;
    const hasJoined = ({ tracked }: SimHost): boolean =>
      tracked !== null && tracked.commit >= tracked.id;
    cluster.untilAll(cluster.hosts, hasJoined, 'a server never joins');
    let before: number | undefined;
    cluster.until(() => {
      before = indexOf();
      cluster.pass(1500);
      return before !== undefined && before === indexOf();
    }, 'the voters never come to rest');
  }

  #checkLastingMajority(): void {
    const { hosts, world } = this.#cluster;
    if (hosts.filter(isLasting).length < moreThanHalf(world.swarm.policy.votersLeast)) return;
    const voters = this.#voters();
    const lasting = voters.filter(isLasting).length;
    // A lone voter gets no successor without a reason to go, and two servers give no three voters.
    if (voters.length === 1) return;
    demand(lasting >= moreThanHalf(voters.length), () => `${namesOf(voters)} vote at rest`);
  }

  #keepWriting(): void {
    const { scheduler } = this.#cluster.world;
    const [host] = this.#shuffled(this.#running);
    if (host !== undefined) this.#at(host, (replica) => replica.execute(put, () => {}));
    scheduler.at(scheduler.nowMillis + this.#rng.between(1, 400), null, () => this.#keepWriting());
  }

  #at({ process, server }: SimHost, call: (replica: ReplicaApi) => void): void {
    const { scheduler } = this.#cluster.world;
    if (process === null) return;
    scheduler.at(scheduler.nowMillis, process, () => server?.replica && call(server.replica));
  }

  /** Puts servers behind NATs, so that they have no links to each other. */
  #cutLinks(): void {
    const cluster = this.#cluster;
    const hidden = cluster.hosts.filter((host) => host !== cluster.leader && this.#chance(70));
    for (const one of hidden) {
      for (const other of hidden) cluster.world.network.block(one.number, other.number);
    }
    this.#isDisturbed = true;
    cluster.pass(this.#chance(30) ? deadAfterMillis + 4000 : 3000);
    this.#settle();
  }

  #checkPromise(): void {
    const cluster = this.#cluster;
    const voters = this.#shuffled(this.#voters());
    if (this.#chance(50)) {
      const [asked] = this.#shuffled(voters) as [SimHost];
      const failures = asked.server?.replica?.status().faultTolerance ?? 0;
      if (failures === 0) return;
      for (const host of voters.slice(0, failures)) host.kill(true);
      this.#events.push('failures that status promised');
      return this.#demandWrite(`status tolerates ${failures} of ${namesOf(voters)}`);
    }
    const [host] = voters as [SimHost];
    let mayStop: boolean | undefined;
    this.#at(cluster.leader, (replica) => {
      replica.operate({ type: 'canStop', names: [host.name], zone: '' }, (outcome) => {
        mayStop = outcome.ok && outcome.value.canStop;
      });
    });
    cluster.until(() => mayStop !== undefined, 'can-stop is not answered');
    this.#events.push(mayStop ? 'stop that can-stop allowed' : 'stop that can-stop refused');
    if (!mayStop) return;
    this.#stop(host);
    cluster.until(() => !host.isUp, `${host.name} never stops`);
    this.#demandWrite(`can-stop agrees to ${host.name}`);
  }

  /** Cuts the power of fewer than half of the voters, and of some learners. */
  #crashUnnoticed(voters: readonly SimHost[]): void {
    const learners = this.#running.filter((host) => !voters.includes(host) && this.#chance(30));
    const most = voters.length - moreThanHalf(voters.length);
    const count = Math.min(most, this.#rng.between(1, 2));
    for (const host of [...this.#shuffled(voters).slice(0, count), ...learners]) {
      host.kill(true);
      this.#touched.add(host);
      if (this.#chance(80)) this.#lost.add(host);
    }
    this.#pass(this.#rng.below(150));
  }

  #act(): void {
    const { hosts, world } = this.#cluster;
    const rng = this.#rng;
    const slowMillis = this.#chance(30) ? rng.between(20, 1000) : 0;
    const slowPercent = this.#chance(50) ? 100 : 40;
    for (const { habits } of hosts)
      if (this.#chance(slowPercent)) habits.syncMillisMin += slowMillis;
    const [percent, turnPercent] = [rng.between(30, 130), rng.below(3) * 50];
    const [isMixed, isOldestFirst] = [this.#chance(50), this.#chance(40)];
    const stopping: SimHost[] = [];
    const haveEnded = (): boolean =>
      stopping.every(({ isUp, server }) => !isUp || !server?.isStopping);
    for (const host of isOldestFirst ? this.#running : this.#shuffled(this.#running)) {
      if (!host.isUp || !this.#chance(percent)) continue;
      if (isMixed && this.#chance(50)) this.#actOtherwise(host);
      else this.#stop(host);
      stopping.push(host);
      this.#pass(this.#chance(50) ? 0 : rng.below(60));
      if (this.#chance(turnPercent)) this.#until(haveEnded, 'a server never stops');
    }
    this.#until(haveEnded, 'a server never stops');
    for (const { habits } of hosts) habits.syncMillisMin = world.swarm.disk.syncMillisMin;
  }

  #stop(host: SimHost): void {
    this.#touched.add(host);
    this.#hasPlainStops ||= isLasting(host);
    host.stop(!isLasting(host));
  }

  #actOtherwise(host: SimHost): void {
    const { name } = host;
    const operate = (request: OperatorRequest): void => {
      this.#cluster.world.trace.event(`operator: ${request.type} ${name}`);
      this.#touched.add(host);
      this.#at(host, (replica) => replica.operate(request, () => {}));
    };
    switch (this.#rng.below(5)) {
      case 0:
        return operate({ type: 'drain', name });
      case 1:
        this.#lost.add(host);
        return operate({ type: 'leave', name });
      case 2:
        return this.#join();
      case 3:
        this.#isDisturbed = true;
        this.#touched.add(host);
        return host.kill(this.#chance(50));
      default:
        this.#stop(host);
        this.#until(() => !host.isUp, `${name} never stops`);
        if (!host.isRemoved) host.start();
    }
  }

  /** Lets time pass, and notes the changes of voters that no action has asked for. */
  #pass(millis: number): void {
    const cluster = this.#cluster;
    const note = (): boolean => {
      const configuration = cluster.leader?.tracked?.configuration;
      if (configuration === undefined || configuration === this.#seen) return false;
      this.#seen = configuration;
      const isAsked = / is (stopping|leaving|drained)/.test(configuration.reason);
      const isJoint = configuration.votersOutgoing.length > 0;
      if (isJoint && !isAsked) this.#baselines.push(this.#voters(configuration));
      return false;
    };
    cluster.world.runTo(cluster.now + millis + 0.001, note);
  }

  #until(isSo: () => boolean, what: string): void {
    const endMillis = this.#cluster.now + 120_000;
    while (!isSo()) {
      demand(this.#cluster.now < endMillis, () => what);
      this.#pass(5);
    }
  }

  /** A stop that is not for good never lowers the number of voters, so it needs enough servers. */
  #checkShrunk(caughtUp: readonly SimHost[], votersBefore: number, millis: number): void {
    const staying = caughtUp.filter((host) => !this.#touched.has(host));
    const voters = Math.max(votersBefore, ...this.#baselines.map(({ length }) => length));
    const needed = this.#hasPlainStops ? moreThanHalf(voters) : 1;
    const able = this.#hasPlainStops ? staying.filter(isLasting) : staying;
    if (this.#isDisturbed || able.length < needed) return;
    this.#events.push(millis > 6000 ? 'shrunk for longer than the time limit' : 'shrunk');
    this.#demandWrite(`${namesOf(staying)} have caught up and run`);
  }

  /** Either all passing disks come back or none, because each may have held the last vote. */
  #checkRestart(): void {
    const cluster = this.#cluster;
    const keepsPassing = this.#chance(30);
    const survives = (host: SimHost): boolean =>
      !this.#lost.has(host) && (isLasting(host) || keepsPassing || !this.#touched.has(host));
    const hasMajority = (voters: readonly SimHost[]): boolean =>
      voters.filter(survives).length >= moreThanHalf(voters.length);
    if (!this.#baselines.every(hasMajority)) return;
    cluster.world.network.unblockAll();
    if (cluster.leader === undefined) this.#events.push('restarted without a leader');
    if (!cluster.hosts.every(survives)) this.#events.push('restarted after a loss of disks');
    const returning = cluster.hosts.filter((host) => survives(host) && !host.isRemoved);
    for (const host of this.#shuffled(returning)) {
      host.start();
      cluster.pass(this.#rng.below(300));
    }
    this.#demandWrite(`${namesOf(returning)} run with their disks`);
  }

  #demandWrite(promise: string): void {
    const cluster = this.#cluster;
    const endMillis = cluster.now + recoveryMillis;
    const answers = new Set<boolean>();
    while (!answers.has(true)) {
      demand(cluster.now < endMillis, () => `${promise}, but no write succeeds`);
      for (const host of this.#running) {
        this.#at(host, (replica) => replica.execute(put, ({ ok }) => answers.add(ok)));
      }
      this.#pass(100);
    }
  }
}

function isLasting({ place }: SimHost): boolean {
  return place?.leavesOnStop !== true;
}

function namesOf(hosts: readonly SimHost[]): string {
  return hosts.map(({ name }) => name).join(', ');
}
