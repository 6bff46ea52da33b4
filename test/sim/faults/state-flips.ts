/**
 * Flips bits in memory: sometimes the state of one member is changed where no client reads it, so
 * that only a comparison of whole states can detect it. The members must detect it themselves. It
 * counts as the loss of a disk, because the member may have to leave.
 *
 * It has its own random stream. A world without this kind is unaffected.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import { temporarySuffix } from '../../../src/core/storage/segments/segment-files.ts';
import { snapshotName } from '../../../src/core/storage/snapshots/snapshot-files.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import { snapshotDirectory } from '../env/sim-snapshots.ts';
import { statesClass } from '../swarm.ts';
import type { World } from '../world.ts';
import type { Nemesis } from './nemesis.ts';

/** Longest pause between two flips, milliseconds. */
const pauseMillisMax = 20_000;

/** Changes the states of members in memory. */
export class StateFlips {
  readonly #world: World;
  readonly #nemesis: Nemesis;
  readonly #rng: Rng;
  #isClosed = false;

  constructor(world: World, nemesis: Nemesis) {
    this.#world = world;
    this.#nemesis = nemesis;
    this.#rng = world.random.states;
  }

  start(): void {
    if (this.#world.swarm.faults.has(statesClass)) this.#later();
  }

  stop(): void {
    this.#isClosed = true;
  }

  #later(): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + 1 + this.#rng.below(pauseMillisMax), null, () => {
      if (this.#isClosed) return;
      this.#flip();
      this.#later();
    });
  }

  #flip(): void {
    const { hosts, checkers, trace } = this.#world;
    const host = hosts[this.#rng.below(hosts.length)];
    const tracked = host?.isUp === true ? host.tracked : null;
    const machine = (tracked?.machine ?? null) as Machine | null;
    if (host === undefined || tracked === null || machine === null) return;
    if (!this.#nemesis.mayLose(tracked.id)) return;
    const [row] = machine.members.history;
    if (row === undefined) return;
    this.#nemesis.lost.add(tracked.id);
    host.diskFaults.add('flips');
    checkers.machines.harm(machine);
    // An unfinished snapshot may contain the change or not.
    const { frozenAt, doubtfulSnapshots } = tracked;
    const names = host.contents.list(snapshotDirectory);
    if (!names.includes(snapshotName(frozenAt))) doubtfulSnapshots.add(frozenAt);
    for (const name of names) {
      if (name.endsWith(temporarySuffix)) doubtfulSnapshots.add(Number.parseInt(name, 10));
    }
    trace.event(`${host.name}: its state is changed at ${machine.appliedIndex}`);
    (row as { reason: string }).reason += String(this.#rng.below(1000));
  }
}
