/**
 * Members that disappear. Some leave gracefully, the leader too, and some leaders are removed while
 * they lead. Voters die and stay down for longer than the policy waits, so that a standby replaces
 * them. Groups of servers stop in order at almost the same time, some of them for good. Permanent
 * losses stay a minority (nemesis.ts): nothing is lost while a member leaves.
 *
 * It has its own random stream. A world without these kinds is unaffected.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { World } from '../world.ts';
import type { Nemesis } from './nemesis.ts';
import { changePastPlanner } from './unplanned-changes.ts';

/** Longest pauses between two leaves, and between two deaths, milliseconds. */
const leaveMillisMax = 20_000;
const deathMillisMax = 15_000;

/** The longest pause between two groups of stops, and within a group, milliseconds. The latter is
 * about as long as a handover. */
const stopsMillisMax = 8000;
const spreadMillisMax = 100;

/** How long a voter stays down after it counts as dead, milliseconds. */
const beyondMillisMin = 2000;
const beyondMillisMax = 10_000;

/** Lets members leave or die. */
export class Departures {
  readonly #world: World;
  readonly #nemesis: Nemesis;
  readonly #rng: Rng;
  /** The host that is held down; null: none. */
  #dead: SimHost | null = null;
  #isClosed = false;

  constructor(world: World, nemesis: Nemesis) {
    this.#world = world;
    this.#nemesis = nemesis;
    this.#rng = world.random.departures;
  }

  start(): void {
    const { faults } = this.#world.swarm;
    if (faults.has('leave')) this.#later(leaveMillisMax, () => this.#leave());
    if (faults.has('longdeath')) this.#later(deathMillisMax, () => this.#die());
    if (faults.has('stops')) this.#later(stopsMillisMax, () => this.#stopSome());
  }

  stop(): void {
    this.#isClosed = true;
    this.#release();
  }

  #later(millisMax: number, happen: () => void): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + 1 + this.#rng.below(millisMax), null, () => {
      if (this.#isClosed) return;
      happen();
      this.#later(millisMax, happen);
    });
  }

  #leader(): TrackedMember | undefined {
    return [...this.#world.checkers.trackedMembers.values()].find(({ leads }) => leads);
  }

  #leave(): void {
    const { clients, trace } = this.#world;
    const rng = this.#rng;
    const leader = this.#leader();
    const members = leader?.configuration.members ?? [];
    const chosen = members[rng.below(Math.max(1, members.length))]?.id;
    const id = rng.below(4) === 0 ? leader?.id : chosen;
    const client = clients[rng.below(clients.length)];
    if (id === undefined || !this.#nemesis.mayLeave(members)) return;
    if (leader !== undefined && id === leader.id && rng.below(2) === 0) {
      // With the planner, the leader would first hand over leadership, and nothing could go wrong.
      const changes = [{ op: 'remove', id }] as const;
      trace.event(`past the planner: ${changePastPlanner(this.#world, leader, changes, rng)}`);
      return;
    }
    trace.event(`operator: member ${id} is to leave`);
    client?.leave(String(id));
  }

  #stopSome(): void {
    const { hosts, scheduler } = this.#world;
    const rng = this.#rng;
    const { members = [], learners = [] } = this.#leader()?.configuration ?? {};
    if (learners.length === 0 && this.#nemesis.hasSpace) return this.#nemesis.addServer(rng);
    const every = rng.between(1, 3);
    const chosen = hosts.filter(({ isUp }) => isUp && rng.below(every) === 0);
    const leaving = rng.below(2) === 0 && this.#nemesis.mayLeave(members) ? rng.between(1, 2) : 0;
    for (const [at, host] of chosen.entries()) {
      scheduler.at(scheduler.nowMillis + rng.below(spreadMillisMax), null, () => {
        if (!this.#isClosed) host.stop(at < leaving);
      });
    }
  }

  #die(): void {
    const { hosts, swarm, scheduler, trace } = this.#world;
    const rng = this.#rng;
    const { voters = [], learners = [] } = this.#leader()?.configuration ?? {};
    const id = voters[rng.below(Math.max(1, voters.length))];
    const millis = swarm.policy.deadAfterMillis + rng.between(beyondMillisMin, beyondMillisMax);
    const power = rng.below(2) === 0;
    const host = hosts.find(({ isUp, tracked }) => isUp && tracked !== null && tracked.id === id);
    // With fewer than three voters, the cluster cannot lose one.
    if (this.#dead !== null || host === undefined || voters.length < 3) return;
    // There must be a standby that can replace it.
    if (learners.length === 0) {
      if (this.#nemesis.hasSpace) this.#nemesis.addServer(rng);
      return;
    }
    trace.event(`${host.name} is down for ${millis} ms`);
    host.kill(power);
    host.isHeld = true;
    this.#dead = host;
    scheduler.at(scheduler.nowMillis + millis, null, () => {
      if (this.#dead === host) this.#release();
    });
  }

  /** Allows the host to be started again. */
  #release(): void {
    if (this.#dead !== null) this.#dead.isHeld = false;
    this.#dead = null;
  }
}
