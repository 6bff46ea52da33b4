/**
 * What follows the quiet phase in a world with zones. When the waits of the policy have passed, the
 * voters must be a safest set, and the leader must be at a preferred place. In some worlds a voter
 * or its zone then falls ill, and the cluster must heal while the illness lasts, and again after
 * it. At last, neither the configuration nor the leader may change for a long time.
 */

import type { Configuration, MemberInfo } from '../../src/core/raft/types.ts';
import { moreThanHalf } from './checkers/majorities.ts';
import { type Placed, whyNotPreferred, whyNotSafest } from './checkers/placement-checker.ts';
import { demand } from './checkers/violation.ts';
import type { SimHost } from './env/sim-host.ts';
import { infect, patientsOf, restart } from './faults/illnesses.ts';
import { separateZones } from './faults/zone-faults.ts';
import type { World } from './world.ts';
import { type Illness, pick } from './zones.ts';

/** A crash counts for this many times `dead-after`, and a member that has failed often waits this
 * many stabilisation times (docs/design/healing.md). */
const crashDeadAfters = 6;
const stabilisationsMax = 32;

/** A server reports the pace of its disk, and its round trips, over these times, milliseconds. */
const diskMillis = 10_000;
const roundTripMillis = 30_000;

/** Time for new links, gossip, a few changes and a transfer, milliseconds. */
const stepsMillis = 6000;

/** Maximum time until the operator has undone all drains, and full disks have noticed their space,
 * milliseconds. */
const serviceMillisMax = 90_000;

/** Nothing may change for this long, milliseconds: at least ten times `dead-after`. */
const stillMillis = 30_000;

const lookEveryMillis = 500;

/** Runs the healing phase of a world. */
export class HealingPhase {
  readonly #world: World;
  /** The servers that cannot be counted on as voters. */
  #ill: readonly SimHost[] = [];
  /** When the voters or their links were last seen to change. */
  #changedMillis = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** Runs the phase, if the world has zones. */
  run(): void {
    const { zones } = this.#world.swarm;
    if (zones === undefined) return;
    separateZones(this.#world, true);
    this.#settle();
    if (zones.lasting !== null && this.#endure(zones.lasting)) this.#settle();
    this.#stayStill();
  }

  /** That of the member that has committed the most. */
  get #configuration(): Configuration {
    const all = [...this.#world.checkers.trackedMembers.values()];
    return all.reduce((one, other) => (other.commit > one.commit ? other : one)).configuration;
  }

  get #nowMillis(): number {
    return this.#world.scheduler.nowMillis;
  }

  /** The longest time for which a member that was ill gets neither a vote nor the leadership. */
  get #waitMillis(): number {
    const { deadAfterMillis, stabilisationMillis } = this.#world.swarm.policy;
    const stableMillis = stabilisationsMax * stabilisationMillis;
    return Math.max(crashDeadAfters * deadAfterMillis, stableMillis, diskMillis) + stepsMillis;
  }

  /** Runs until nothing is pending. @param pending what is still wrong, one line; null: nothing */
  #await(millisMax: number, since: string, pending: () => string | null): void {
    const untilMillis = this.#nowMillis + millisMax;
    for (let line = pending(); line !== null; line = pending()) {
      demand(this.#nowMillis < untilMillis, () => `${millisMax} ms after ${since}: ${line}`);
      this.#pass(lookEveryMillis);
    }
  }

  #pass(millis: number): void {
    for (let left = millis; left > 0; left -= lookEveryMillis) {
      const before = this.#configuration.voters.join();
      this.#world.runTo(this.#nowMillis + lookEveryMillis);
      if (this.#configuration.voters.join() !== before) this.#changedMillis = this.#nowMillis;
    }
  }

  /** Puts all into service, and waits for the best voters and leader. */
  #settle(): void {
    this.#await(serviceMillisMax, 'all was mended', () => this.#service());
    this.#world.trace.event('healing: all are in service');
    this.#changedMillis = this.#nowMillis;
    this.#pass(this.#waitMillis);
    // A drain from the time of the faults may have been on its way.
    if (this.#drained() !== undefined) return this.#settle();
    const line = this.#whyNotSafest();
    demand(line === null, () => `${this.#waitMillis} ms after all were in service: ${line}`);
    // A leader that has just taken over has to watch its successor anew.
    this.#await(this.#waitMillis, 'the voters were right', () => this.#whyNotPreferred());
  }

  /** Acts as the operator. @returns what is not in service yet, one line; null: nothing. */
  #service(): string | null {
    const { hosts, clients } = this.#world;
    const down = hosts.find(({ isUp, isRemoved }) => !isUp && !isRemoved);
    const alarmed = hosts.find((host) => this.#unexpectedAlarmOf(host) !== null);
    const drained = this.#drained();
    if (drained !== undefined) {
      clients[0]?.operator.undrain(String(drained.id)).catch(() => {});
      return `${drained.name} is drained`;
    }
    if (down === undefined) return alarmed ? `${alarmed.name}: ${alarmOf(alarmed)}` : null;
    // An illness may have restarted a server that ran with a flipped bit in its log.
    if (down.isDamaged) down.wipe();
    restart(down);
    return `${down.name} is down`;
  }

  /** Damage that a flipped bit has caused stays, and the server still votes. Other alarms must
   * end. */
  #unexpectedAlarmOf(host: SimHost): string | null {
    return this.#isDamaged(host) ? null : alarmOf(host);
  }

  #isDamaged(host: SimHost): boolean {
    return this.#world.hasRotted && alarmOf(host)?.includes(' is damaged at byte ') === true;
  }

  /** Makes a voter or its zone ill, until the cluster has done what it can. A slow server keeps up,
   * and only must not lead. @returns false if the cluster could not survive the illness. */
  #endure(illness: Illness): boolean {
    const world = this.#world;
    const isMild = illness === 'slow disk' || illness === 'starved CPU';
    const voters = this.#hostsOf(this.#configuration.voters);
    const chosen = isMild ? (this.#leader() as SimHost) : pick(world.random.zones, voters);
    const patients = patientsOf(world, illness, chosen);
    const left = voters.filter((voter) => !patients.includes(voter));
    if (left.length < moreThanHalf(this.#configuration.voters.length)) return false;
    const cure = infect(world, illness, patients);
    if (!isMild) this.#ill = patients;
    // A crash loop is known after the third crash, and a slow disk after some writes.
    this.#await(2 * this.#waitMillis, `the illness "${illness}" began`, () => {
      for (const client of world.clients) client.appendAtLast(() => {});
      const leader = this.#leader();
      if (leader === undefined) return 'there is no leader';
      return patients.includes(leader) ? `${leader.name} leads` : this.#whyNotSafest();
    });
    const isReplaced = this.#hostsOf(this.#configuration.voters).every((voter) => {
      return !patients.includes(voter);
    });
    if (isReplaced) world.marks.hit('lasting illness healed');
    cure();
    this.#ill = [];
    return true;
  }

  /** The leader may still move to a faster voter, once all voters have measured their links. */
  #stayStill(): void {
    const world = this.#world;
    const { configurations, log } = world.checkers;
    const { voters } = this.#configuration;
    const measuredMillis = this.#changedMillis + roundTripMillis + stepsMillis;
    world.runTo(Math.max(this.#nowMillis, measuredMillis));
    const [changes, elections] = [configurations.changes, log.elections];
    const hasMoved = (): boolean => configurations.changes > changes || log.elections > elections;
    world.trace.event('healing: nothing may change any more');
    world.runTo(this.#nowMillis + stillMillis, hasMoved);
    const { voters: after, reason } = this.#configuration;
    demand(
      configurations.changes === changes && after.join() === voters.join(),
      () => `the configuration changes without a fault: ${reason}`,
    );
    demand(!hasMoved(), () => 'the leader changes without a fault');
    const line = this.#whyNotSafest() ?? this.#whyNotPreferred();
    demand(line === null, () => `at the end: ${line}`);
    world.marks.hit('safest voters stayed');
  }

  #drained(): MemberInfo | undefined {
    return this.#configuration.members.find(({ drained }) => drained === true);
  }

  #hostsOf(ids: readonly number[]): readonly SimHost[] {
    const { hosts } = this.#world;
    return hosts.filter(({ isUp, tracked }) => isUp && ids.includes(tracked?.id ?? 0));
  }

  #leader(): SimHost | undefined {
    return this.#world.hosts.find(({ isUp, tracked }) => isUp && tracked?.leads === true);
  }

  #placed(id: number): Placed {
    const { members, voters } = this.#configuration;
    const name = members.find((member) => member.id === id)?.name ?? '';
    const { place } = this.#world.hosts.find((host) => host.name === name) as SimHost;
    const works = this.#hostsOf([id]).some((host) => !this.#ill.includes(host));
    const isDamaged = this.#hostsOf([id]).some((host) => this.#isDamaged(host));
    return { ...(place as Placed), name, votes: voters.includes(id), works, isDamaged };
  }

  #members(): readonly Placed[] {
    return this.#configuration.members.map(({ id }) => this.#placed(id));
  }

  #whyNotSafest(): string | null {
    if (this.#configuration.votersOutgoing.length > 0) return 'a change is in progress';
    return whyNotSafest(this.#members(), this.#world.swarm.policy);
  }

  #whyNotPreferred(): string | null {
    const id = this.#leader()?.tracked?.id;
    if (id === undefined) return 'there is no leader';
    return whyNotPreferred(this.#members(), this.#placed(id), this.#world.swarm.policy);
  }
}

function alarmOf({ isUp, server }: SimHost): string | null {
  return (isUp && server?.replica?.status().self.alarm) || null;
}
