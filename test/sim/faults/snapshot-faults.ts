/**
 * Servers die soon after they have frozen their state, for a checkpoint or for a snapshot.
 *
 * It has its own random stream. A world without these kinds is unaffected.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { World } from '../world.ts';

/** Longest time from the freezing of a state to the end of its server, milliseconds. */
const crashMillisMax = 20;

/** Injects faults of snapshots. */
export class SnapshotFaults {
  readonly #world: World;
  readonly #rng: Rng;
  #isClosed = false;

  constructor(world: World) {
    this.#world = world;
    this.#rng = world.random.snapshots;
  }

  start(): void {
    const { faults } = this.#world.swarm;
    const { checkers } = this.#world;
    if (faults.has('snapshotcrash')) checkers.onFrozen = (tracked) => this.#frozen(tracked);
  }

  stop(): void {
    this.#isClosed = true;
    this.#world.checkers.onFrozen = null;
  }

  #frozen(tracked: TrackedMember): void {
    if (this.#rng.below(4) > 0) return;
    const { scheduler } = this.#world;
    const after = this.#rng.below(2) * this.#rng.below(crashMillisMax);
    const power = this.#rng.below(2) === 0;
    scheduler.at(scheduler.nowMillis + after, null, () => {
      const host = this.#world.hosts.find((one) => one.isUp && one.tracked === tracked);
      if (this.#isClosed || host === undefined || host.isHeld) return;
      this.#world.marks.hit('crash after the state was frozen');
      host.kill(power);
      if (this.#rng.below(3) > 0) this.#startSoon(host);
    });
  }

  #startSoon(host: SimHost): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + this.#rng.below(300), null, () => {
      if (this.#isClosed || host.isUp || host.isHeld || host.isRemoved || host.isDamaged) return;
      host.start();
    });
  }
}
