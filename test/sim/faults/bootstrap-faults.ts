/**
 * Faults during a bootstrap. In the first seconds of a world with joint creation, the fault kinds
 * of the seed strike far more often than later, some of them right after a signature was written to
 * disk. This file also has the operator, who follows docs/guides/troubleshooting.md when
 * a bootstrap member is lost for good before all have signed.
 *
 * It has its own random stream. A world that one server creates is unaffected.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import {
  bootstrapBase,
  bootstrapMemberId,
} from '../../../src/core/cluster/bootstrap/rules/bootstrap-record.ts';
import type { BootstrapRecord } from '../../../src/core/wire/bootstrap-record.ts';
import type { ServerRun } from '../checkers/bootstrap-checker.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { BlindClass } from '../swarm.ts';
import type { World } from '../world.ts';
import type { Nemesis } from './nemesis.ts';
import { blockWays, breakNetwork, type NetworkFault } from './network-faults.ts';

/** Kinds of faults that strike during a bootstrap. */
const kindsOfStrikes = [
  'crash',
  'power',
  'pause',
  'wipe',
  'slowdisk',
  'partition',
  'oneway',
  'bridge',
  'break',
  'halfopen',
] as const satisfies readonly BlindClass[];

type Kind = (typeof kindsOfStrikes)[number];

/** Time between two checks by the operator, milliseconds. */
const lookEveryMillis = 500;

/** Time without progress after which the operator gives up a bootstrap, milliseconds. */
const waitLimitMillis = 5000;

/** Faults during a bootstrap, and the operator who resolves it. */
export class BootstrapFaults {
  /** How often the operator restarted the bootstrap. */
  cures = 0;
  readonly #world: World;
  readonly #nemesis: Nemesis;
  readonly #rng: Rng;
  readonly #kinds: readonly Kind[];
  /** Bootstrap members that lost their disk and the signature on it. */
  readonly #lost = new Set<string>();
  #endsMillis = 0;
  #stuckSinceMillis = 0;
  #isClosed = false;

  constructor(world: World, nemesis: Nemesis) {
    this.#world = world;
    this.#nemesis = nemesis;
    this.#rng = world.random.bootstrap;
    this.#kinds = kindsOfStrikes.filter((kind) => world.swarm.faults.has(kind));
  }

  start(): void {
    const { swarm, scheduler } = this.#world;
    if (swarm.expect === null) return;
    this.#look();
    if (this.#kinds.length === 0) return;
    this.#endsMillis = scheduler.nowMillis + this.#rng.between(1500, 12_000);
    this.#world.onSigned = (host) => this.#signed(host);
    if (this.#kinds.includes('partition') || this.#kinds.includes('bridge')) this.#splitViews();
    this.#later(2 * ([60, 200, 500][this.#rng.below(3)] as number));
  }

  /** Ends the faults. The operator continues. */
  stop(): void {
    this.#isClosed = true;
    this.#world.onSigned = null;
  }

  /** Why the bootstrap is not finished; null: all remaining bootstrap members are in the
   * cluster. */
  pending(): string | null {
    const { hosts, bootstrap } = this.#world;
    if (bootstrap.bootstrapped === null) {
      const words = hosts.map(({ name, server }) => {
        return `${name}: ${server?.replica?.status().self.waitingFor ?? 'starts'}`;
      });
      return `no cluster is created; ${words.join(' | ')}`;
    }
    const late = unplacedBootstrapMembers(this.#world).map(({ name }) => name);
    return late.length === 0 ? null : `bootstrap members have no place yet: ${late.join(' ')}`;
  }

  /** If there are more servers than EXPECT, separates the first two. Each then proposes a record
   * with the same others, and those sign one record each. */
  #splitViews(): void {
    const { hosts, swarm, network, scheduler, trace } = this.#world;
    const [one, other] = hosts;
    if (one === undefined || other === undefined || swarm.servers === swarm.expect) return;
    trace.event(`network, while bootstrap: cut ${one.name} | ${other.name}`);
    const mend = blockWays(network, [
      [one.number, other.number],
      [other.number, one.number],
    ]);
    scheduler.at(scheduler.nowMillis + this.#rng.between(1500, 5000), null, () => {
      if (!this.#isClosed) mend();
    });
  }

  #later(spreadMillis: number): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + 1 + this.#rng.below(spreadMillis), null, () => {
      if (this.#isStruckNoMore()) return;
      const kind = this.#kinds[this.#rng.below(this.#kinds.length)] as Kind;
      const up = this.#world.hosts.filter((host) => host.isUp && host.isBootstrap);
      const host = up[this.#rng.below(Math.max(1, up.length))];
      if (host !== undefined) this.#strike(kind, host);
      this.#later(spreadMillis);
    });
  }

  #isStruckNoMore(): boolean {
    return this.#isClosed || this.#world.scheduler.nowMillis > this.#endsMillis;
  }

  /** Crashes a server soon after its signature was written to disk, before or while it is sent. */
  #signed(host: SimHost): void {
    if (this.#isStruckNoMore() || this.#rng.below(3) > 0) return;
    const kinds = this.#kinds.filter((kind) => kind === 'crash' || kind === 'power');
    const kind = kinds[this.#rng.below(Math.max(1, kinds.length))];
    const { scheduler } = this.#world;
    const { process } = host;
    if (kind === undefined) return;
    scheduler.at(scheduler.nowMillis + this.#rng.below(16) / 4, null, () => {
      if (host.process === process && !this.#isClosed) this.#strike(kind, host);
    });
  }

  #strike(kind: Kind, host: SimHost): void {
    const rng = this.#rng;
    switch (kind) {
      case 'crash':
      case 'power':
        host.kill(kind === 'power');
        host.isExpectForgotten = rng.below(6) === 0;
        return this.#startLater(host);
      case 'pause':
        host.process?.pause(rng.between(50, 1500));
        if (host.process !== null) this.#world.network.paused(host.process);
        return;
      case 'slowdisk':
        host.habits.syncMillisMin = rng.below(2) === 0 ? 80 : 0.5;
        return;
      case 'wipe':
        if (rng.below(2) === 0) this.#lose(host);
        return;
      default:
        return this.#network(kind);
    }
  }

  #startLater(host: SimHost): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + 1 + this.#rng.below(800), null, () => {
      if (!host.isHeld && !this.#isClosed) host.start();
    });
  }

  #network(kind: NetworkFault): void {
    const { network, hosts, scheduler, trace } = this.#world;
    const numbers = hosts.map(({ number }) => number);
    trace.event(`network, while bootstrap: ${kind}`);
    const mend = breakNetwork(kind, { network, rng: this.#rng, numbers, leader: null });
    if (mend === null) return;
    scheduler.at(scheduler.nowMillis + this.#rng.between(50, 2500), null, () => {
      if (!this.#isClosed) mend();
    });
  }

  /** Loses the disk of a bootstrap member if its cluster can do without it. */
  #lose(host: SimHost): void {
    const { bootstrap, marks } = this.#world;
    if (bootstrap.clusterId !== null) return;
    const { run } = host;
    const record = bootstrap.recordOf(run);
    if (record !== null) {
      const lost = record.bootstrapMembers.filter((one) => this.#lost.has(wordOf(one))).length;
      const { voters } = bootstrapBase(record).configuration;
      if (lost + 1 > Math.floor((voters.length - 1) / 2)) return;
    }
    this.#lost.add(wordOf(run));
    host.wipe();
    marks.hit('bootstrap member lost while bootstrap');
    this.#startLater(host);
  }

  /** The operator checks the bootstrap. This continues after the faults. */
  #look(): void {
    const { scheduler, bootstrap } = this.#world;
    scheduler.at(scheduler.nowMillis + lookEveryMillis, null, () => this.#look());
    const { bootstrapped } = bootstrap;
    if (bootstrapped !== null) this.#reportLost(bootstrapped);
    const isStuck =
      bootstrapped === null ? this.#isStuck() : this.#leftBehind(bootstrapped).length > 0;
    if (!isStuck) this.#stuckSinceMillis = scheduler.nowMillis;
    if (scheduler.nowMillis - this.#stuckSinceMillis < waitLimitMillis) return;
    if (bootstrapped === null) this.#cure();
    else for (const host of this.#leftBehind(bootstrapped)) this.#beginAnew(host);
  }

  /** Reports lost bootstrap members to the nemesis as lost members of the new cluster. */
  #reportLost(record: BootstrapRecord): void {
    for (const one of record.bootstrapMembers) {
      if (this.#lost.has(wordOf(one)))
        this.#nemesis.lost.add(bootstrapMemberId(record, one.peerId));
    }
    this.#lost.clear();
  }

  /** Bootstrap members that still have their disks and were not removed from a cluster. */
  #present(): ReadonlySet<string> {
    const here = this.#world.hosts.filter(({ isRemoved }) => !isRemoved);
    return new Set(here.map(({ run }) => run.peerId));
  }

  /** Whether a server waits for the signature of a bootstrap member that is lost for good. */
  #isStuck(): boolean {
    const { hosts, bootstrap } = this.#world;
    if (hosts.some(({ hasPlace }) => hasPlace)) return false;
    const present = this.#present();
    return hosts.some(({ run }) => {
      return (
        bootstrap.recordOf(run)?.bootstrapMembers.some(({ peerId }) => !present.has(peerId)) ===
        true
      );
    });
  }

  /** Servers that wait for the signature of a lost bootstrap member while others created a
   * cluster. */
  #leftBehind(bootstrapped: BootstrapRecord): readonly SimHost[] {
    const { hosts, bootstrap } = this.#world;
    const present = this.#present();
    return hosts.filter(({ run, hasPlace }) => {
      const record = bootstrap.recordOf(run);
      if (hasPlace || record === null || record === bootstrapped) return false;
      return record.bootstrapMembers.some(({ peerId }) => !present.has(peerId));
    });
  }

  /** Lets such a server join the existing cluster with an empty directory. */
  #beginAnew(host: SimHost): void {
    const { trace, marks } = this.#world;
    trace.event(`operator: ${host.name} begins with an empty directory`);
    marks.hit('bootstrap cured by the operator');
    host.wipe();
    host.expect = null;
    if (!host.isHeld) host.start();
  }

  /** Stops all servers that have signed, and restarts them with empty directories. */
  #cure(): void {
    const { hosts, bootstrap, checkers, trace, marks } = this.#world;
    const signers = hosts.filter(({ run }) => bootstrap.recordOf(run) !== null);
    trace.event(
      `operator: ${signers.map(({ name }) => name).join(' ')} begin with empty directories`,
    );
    marks.hit('bootstrap cured by the operator');
    this.cures += 1;
    for (const host of signers) host.kill(false);
    for (const host of signers) host.wipe();
    bootstrap.givenUp();
    // Their logs belonged to memberships that were never saved. They are gone with the directories.
    checkers.trackedMembers.clear();
    this.#lost.clear();
    for (const host of signers) if (!host.isHeld) host.start();
  }
}

/** Bootstrap members of the existing cluster that still have the disk they signed on, but are not
 * members yet. Until they are, it is unknown how many disks have the certificate. */
export function unplacedBootstrapMembers({ hosts, bootstrap, swarm }: World): readonly SimHost[] {
  const { bootstrapped } = bootstrap;
  if (bootstrapped === null || swarm.expect === null) return [];
  return hosts.filter(({ run, hasPlace }) => {
    return !hasPlace && bootstrapped.bootstrapMembers.some((one) => wordOf(one) === wordOf(run));
  });
}

function wordOf({ peerId, incarnation }: ServerRun): string {
  return `${peerId} ${incarnation}`;
}
