/**
 * The tools for a directed script: it can find the leader and see what is on whose disk, wait for a
 * moment, block links, take servers down and slow disks. After the script all of this is undone,
 * except for what a crash lost.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { Configuration, Entry } from '../../../src/core/raft/types.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { Mark } from '../marks.ts';
import type { World } from '../world.ts';
import type { Nemesis } from './nemesis.ts';
import type { Observation } from './observation.ts';
import { changePastPlanner } from './unplanned-changes.ts';

/** What a script waits for: an observation (null: only time), or a timeout. */
export interface Wait {
  readonly until: ((observation: Observation) => boolean) | null;
  readonly millis: number;
}

/** A part of a script. `yield` returns the awaited observation, or null after the timeout. */
export type Part<T> = Generator<Wait, T, Observation | null>;

/** The tools for a directed script. */
export class FaultControls {
  readonly world: World;
  readonly rng: Rng;
  readonly nemesis: Nemesis;
  readonly #undo: (() => void)[] = [];

  constructor(world: World, nemesis: Nemesis) {
    this.world = world;
    this.rng = world.random.directed;
    this.nemesis = nemesis;
  }

  // ---- finding servers ----

  /** The longest election timeout, milliseconds. */
  get electionMillis(): number {
    const { raft, tickMillis } = this.world.swarm;
    return raft.electionTicksMax * tickMillis;
  }

  /** The host of a member, if the member is running. */
  hostOf(tracked: TrackedMember | undefined): SimHost | null {
    if (tracked === undefined) return null;
    return this.world.hosts.find((host) => host.isUp && host.tracked === tracked) ?? null;
  }

  /** The hosts of those of `ids` that are running. */
  hostsOf(ids: readonly number[]): SimHost[] {
    const { trackedMembers } = this.world.checkers;
    return ids.map((id) => this.hostOf(trackedMembers.get(id))).filter((host) => host !== null);
  }

  /** The leader with the highest term that is up and has finished its start. */
  leader(): TrackedMember | null {
    let newest: TrackedMember | null = null;
    for (const { tracked, server, isUp } of this.world.hosts) {
      if (!isUp || tracked === null || server?.isStarting !== false || !tracked.leads) continue;
      if (newest === null || tracked.term > newest.term) newest = tracked;
    }
    return newest;
  }

  others(than: Iterable<SimHost>): SimHost[] {
    const out = new Set(than);
    return this.world.hosts.filter((host) => !out.has(host));
  }

  shuffled<T>(list: readonly T[]): T[] {
    const left = [...list];
    const out: T[] = [];
    while (left.length > 0) out.push(...left.splice(this.rng.below(left.length), 1));
    return out;
  }

  // ---- waiting ----

  *pause(millis: number): Part<void> {
    yield { until: null, millis };
  }

  /** Waits until a core outputs entries to be written that match `fits`. */
  *appends(
    millis: number,
    fits: (tracked: TrackedMember, entries: readonly Entry[], leads: boolean) => boolean,
  ): Part<TrackedMember | null> {
    const observation = yield {
      until: (seen) => seen.type === 'appends' && fits(seen.tracked, seen.entries, seen.leads),
      millis,
    };
    return observation?.type === 'appends' ? observation.tracked : null;
  }

  /** Waits until a write ends. */
  *writes(millis: number, fits: (tracked: TrackedMember) => boolean): Part<TrackedMember | null> {
    const observation = yield {
      until: (seen) => seen.type === 'written' && fits(seen.tracked),
      millis,
    };
    return observation?.type === 'written' ? observation.tracked : null;
  }

  *election(millis: number, fits: (tracked: TrackedMember) => boolean): Part<TrackedMember | null> {
    const observation = yield {
      until: (seen) => seen.type === 'elected' && fits(seen.tracked),
      millis,
    };
    return observation?.type === 'elected' ? observation.tracked : null;
  }

  // ---- doing ----

  mark(mark: Mark): void {
    this.world.marks.hit(mark);
  }

  note(text: string): void {
    this.world.trace.event(`director: ${text}`);
  }

  /** Blocks all traffic between the two sides. */
  cut(side: readonly SimHost[], other: readonly SimHost[]): void {
    const names = (hosts: readonly SimHost[]): string => hosts.map(({ name }) => name).join(' ');
    this.note(`cut ${names(side)} | ${names(other)}`);
    for (const a of side) {
      for (const b of other) {
        this.block(a, b);
        this.block(b, a);
      }
    }
  }

  /** Blocks traffic in one direction. */
  block(from: SimHost, to: SimHost): void {
    const { network } = this.world;
    const { isMendedAtOnce } = network.habits;
    if (isMendedAtOnce && network.isBlocked(from.number, to.number)) return;
    network.block(from.number, to.number);
    this.#undo.push(() => network.unblock(from.number, to.number));
  }

  /** Stops a host. It stays down until the end of the script, unless the script starts it. */
  takeDown(host: SimHost, power: boolean): void {
    host.kill(power);
    host.isHeld = true;
    this.#undo.push(() => {
      host.isHeld = false;
    });
  }

  /** Makes new writes on these disks slow. */
  slowDown(hosts: readonly SimHost[], millis: number): void {
    for (const { habits, name } of hosts) {
      this.note(`the disk of ${name} takes ${millis} ms`);
      const before = habits.syncMillisMin;
      habits.syncMillisMin = millis;
      this.#undo.push(() => {
        habits.syncMillisMin = before;
      });
    }
  }

  /** Requests a membership change from a member's core, without the planner. */
  askChange(tracked: TrackedMember): void {
    const changes = this.#anyChange(tracked.configuration);
    if (changes.length === 0) return;
    this.note(changePastPlanner(this.world, tracked, changes, this.rng));
  }

  /** A random new set of voters among the present members, of odd or even size. */
  #anyChange(configuration: Configuration): { op: 'promote' | 'demote'; id: number }[] {
    const { members, voters } = configuration;
    // Undetected damage must not gain weight among other voters.
    if (members.some(({ id }) => this.nemesis.lost.has(id))) return [];
    const alive = members.filter(({ id }) => this.hostsOf([id]).length > 0).map(({ id }) => id);
    const wanted = this.shuffled(alive).slice(0, this.rng.between(1, 6));
    const changes: { op: 'promote' | 'demote'; id: number }[] = [];
    for (const id of wanted) if (!voters.includes(id)) changes.push({ op: 'promote', id });
    for (const id of voters) if (!wanted.includes(id)) changes.push({ op: 'demote', id });
    return wanted.length === 0 ? [] : changes;
  }

  /** Undoes everything that the script did. */
  heal(): void {
    if (this.#undo.length === 0) return;
    for (const undo of this.#undo.splice(0).reverse()) undo();
    this.note('heals what it did');
  }
}
