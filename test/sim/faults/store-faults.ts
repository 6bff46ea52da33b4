/**
 * Damages stores. A page becomes unreadable under a running server, or a stopped server's store
 * gets a damaged header, loses its last batch, or disappears. The member must give no wrong answer,
 * and must end in order, so that it can be repaired. That counts as the loss of a disk. But a
 * server whose log is complete must build a new store from it when it starts.
 *
 * It has its own random stream. A world without this kind is unaffected.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { SimHost } from '../env/sim-host.ts';
import { StoreFile, storePath } from '../env/sim-store.ts';
import { storeRotClass } from '../swarm.ts';
import type { World } from '../world.ts';
import type { Nemesis } from './nemesis.ts';

/** Longest pause between two faults, milliseconds. */
const pauseMillisMax = 8000;

/** Damages the stores of members. */
export class StoreFaults {
  readonly #world: World;
  readonly #nemesis: Nemesis;
  readonly #rng: Rng;
  #isClosed = false;

  constructor(world: World, nemesis: Nemesis) {
    this.#world = world;
    this.#nemesis = nemesis;
    this.#rng = world.random.stores;
  }

  start(): void {
    if (this.#world.swarm.faults.has(storeRotClass)) this.#later();
  }

  stop(): void {
    this.#isClosed = true;
  }

  #later(): void {
    const { scheduler, hosts } = this.#world;
    scheduler.at(scheduler.nowMillis + 1 + this.#rng.below(pauseMillisMax), null, () => {
      if (this.#isClosed) return;
      const host = hosts[this.#rng.below(hosts.length)] as SimHost;
      if (host.isUp && !host.isHeld && host.tracked !== null) {
        if (this.#rng.below(3) > 0) this.#damagePage(host);
        else this.#damageStopped(host);
      }
      this.#later();
    });
  }

  #damagePage(host: SimHost): void {
    const file = StoreFile.on(host.contents);
    if (file === null || !this.#nemesis.mayRot(host)) return;
    file.damagePage(this.#rng);
    this.#world.trace.event(
      `${host.name}: its store cannot read`,
      JSON.stringify(file.damagedKeys),
    );
  }

  #damageStopped(host: SimHost): void {
    const { swarm, trace, marks } = this.#world;
    const isLogComplete = swarm.laggardBytesMax === null;
    if (!isLogComplete && !this.#nemesis.mayRot(host)) return;
    host.kill(this.#rng.below(2) === 0);
    const file = StoreFile.on(host.contents);
    const choice = this.#rng.below(3);
    trace.event(`${host.name}: its store ${['is unreadable', 'goes back', 'is gone'][choice]}`);
    if (choice === 0 && file !== null) file.isHeaderDamaged = true;
    else if (choice === 1) file?.rollBack();
    else host.contents.delete(storePath);
    if (isLogComplete) marks.hit('store lost beside a complete log');
    host.start();
  }
}
