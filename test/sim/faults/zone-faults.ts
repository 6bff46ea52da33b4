/**
 * The faults of a world with zones. Zones and servers fall ill, mostly for longer than the policy
 * waits. Two operators maintain servers without knowing of each other: they drain a server or ask
 * whether some can stop, and stop and restart them if the cluster agrees.
 *
 * It has its own random stream. A world without zones is unaffected.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { World } from '../world.ts';
import { type Illness, pick } from '../zones.ts';
import { type Cure, holdDown, infect, patientsOf } from './illnesses.ts';

/** Longest pauses between two illnesses, and between two tasks of an operator, milliseconds. */
const illnessMillisMax = 16_000;
const taskMillisMax = 14_000;

/** An illness lasts for up to this many times `dead-after`. */
const deadAftersMax = 5;

/** Longest time for which a maintained server is down, milliseconds. */
const downMillisMax = 5000;

/** Longer than a request waits at the leader, milliseconds. */
const timeoutMillis = 25_000;

const operators = 2;

/** Sets the latencies between zones, or with `false` removes them. */
export function separateZones({ swarm, network }: World, areApart: boolean): void {
  const { places = [], remoteMillis = {} } = swarm.zones ?? {};
  const millisOf = (zone: string | null): number => remoteMillis[zone ?? ''] ?? 0;
  for (const [from, { zone: here }] of places.entries()) {
    for (const [to, { zone: there }] of places.entries()) {
      const millis = areApart && here !== there ? millisOf(here) + millisOf(there) : 0;
      network.setDistance(from + 1, to + 1, millis);
    }
  }
}

/** Injects illnesses and maintenance. */
export class ZoneFaults {
  readonly #world: World;
  readonly #rng: Rng;
  readonly #cures = new Set<Cure>();
  #isClosed = false;

  constructor(world: World) {
    this.#world = world;
    this.#rng = world.random.zones;
  }

  start(): void {
    const { zones } = this.#world.swarm;
    if (zones === undefined) return;
    separateZones(this.#world, true);
    if (zones.illnesses.length > 0) {
      this.#repeat(illnessMillisMax, () => this.#infect(pick(this.#rng, zones.illnesses)));
    }
    for (let i = 0; i < operators && zones.hasMaintenance; i++) {
      this.#repeat(taskMillisMax, () => (this.#rng.below(3) > 0 ? this.#drain() : this.#canStop()));
    }
  }

  /** Cures all. The limits of the quiet phase hold for short links, so the distances end too. */
  stop(): void {
    this.#isClosed = true;
    for (const cure of this.#cures) cure();
    separateZones(this.#world, false);
  }

  #after(millis: number, happen: () => void): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + millis, null, () => {
      if (!this.#isClosed) happen();
    });
  }

  #repeat(millisMax: number, happen: () => void): void {
    this.#after(1 + this.#rng.below(millisMax), () => {
      happen();
      this.#repeat(millisMax, happen);
    });
  }

  #cureAfter(millis: number, cure: Cure): void {
    this.#cures.add(cure);
    this.#after(millis, () => {
      this.#cures.delete(cure);
      cure();
    });
  }

  /** A running member, every third time the leader; undefined: there is none. */
  #anyMember(): SimHost | undefined {
    const up = this.#world.hosts.filter(({ isUp, tracked }) => isUp && tracked !== null);
    const leader = up.find(({ tracked }) => tracked?.leads === true);
    if (leader !== undefined && this.#rng.below(3) === 0) return leader;
    return up.length === 0 ? undefined : pick(this.#rng, up);
  }

  #infect(illness: Illness): void {
    const world = this.#world;
    const host = this.#anyMember();
    if (host === undefined) return;
    const { deadAfterMillis } = world.swarm.policy;
    const millis = this.#rng.between(deadAfterMillis / 2, deadAftersMax * deadAfterMillis);
    this.#cureAfter(millis, infect(world, illness, patientsOf(world, illness, host)));
  }

  #drain(): void {
    const { clients, trace, marks } = this.#world;
    const host = this.#anyMember();
    if (host === undefined) return;
    const id = String(host.tracked?.id);
    const undrain = (): void => {
      trace.event(`operator: undrain member ${id}`);
      pick(this.#rng, clients)
        .operator.undrain(id, { timeoutMillis })
        .catch(() => {});
    };
    // A drained server still runs for a while before its stop, and after its start.
    const pause = (): number => this.#rng.below(downMillisMax);
    const maintain = (): void => this.#after(this.#maintain([host]) + pause(), undrain);
    trace.event(`operator: drain member ${id}`);
    pick(this.#rng, clients)
      .operator.drain(id, { timeoutMillis })
      .then(
        () => this.#after(pause(), maintain),
        ({ code }: { readonly code: string }) => {
          if (code === 'CHANGE_REFUSED') marks.hit('drain refused');
          this.#after(0, undrain);
        },
      );
  }

  /** Asks for one or two members, or for a zone. */
  #canStop(): void {
    const { clients, hosts, marks } = this.#world;
    const [one, other] = [this.#anyMember(), this.#anyMember()];
    if (one === undefined || other === undefined) return;
    const zone = this.#rng.below(2) === 0 ? (one.place?.zone ?? null) : null;
    const stopping =
      zone === null
        ? [...new Set([one, other])]
        : hosts.filter(({ place }) => place?.zone === zone);
    const ids = zone === null ? stopping.map(({ tracked }) => String(tracked?.id)) : [];
    pick(this.#rng, clients)
      .operator.canStop(ids, { timeoutMillis, ...(zone !== null && { zone }) })
      .then(
        ({ canStop }) => {
          marks.hit(canStop ? 'stop allowed' : 'stop refused');
          if (canStop) this.#after(0, () => this.#maintain(stopping));
        },
        () => {},
      );
  }

  /** Stops servers, and starts them again. @returns when, in milliseconds from now. */
  #maintain(hosts: readonly SimHost[]): number {
    const millis = this.#rng.between(1000, downMillisMax);
    for (const host of hosts.filter(({ isUp }) => isUp)) {
      host.stop();
      this.#cureAfter(millis, holdDown(host));
    }
    return millis;
  }
}
