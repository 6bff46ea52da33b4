/**
 * Injects directed faults: one script after another, of the directed kinds that the seed enables. A
 * script waits for events (observation.ts) and then injects its fault. It runs in its own events,
 * between those of servers.
 * Invariant: a world without directed kinds is unaffected: no event, no random number drawn.
 */

import { type DirectedClass, isDirected } from '../swarm.ts';
import type { World } from '../world.ts';
import { crashAtAppend } from './append-faults.ts';
import { changeCut, rashPlan } from './change-faults.ts';
import { breakWindow, killClient } from './client-faults.ts';
import { FaultControls, type Part, type Wait } from './fault-controls.ts';
import { figureEight } from './figure-eight.ts';
import { rotAndCrash } from './log-damage.ts';
import type { Nemesis } from './nemesis.ts';
import type { Observation } from './observation.ts';

/** Start of the first script, milliseconds. Earlier there is no cluster to disturb. */
const beginsAtMillis = 1500;

/** Longest pause between two scripts, milliseconds. */
const pauseMillisMax = 2500;

const scripts: Readonly<Record<DirectedClass, (controls: FaultControls) => Part<void>>> = {
  figure8: figureEight,
  changecut: changeCut,
  rashplan: rashPlan,
  appendcrash: crashAtAppend,
  clientcrash: killClient,
  linkbreak: breakWindow,
  rotcrash: rotAndCrash,
};

/** Runs the directed scripts of a world. */
export class DirectedFaults {
  readonly #world: World;
  readonly #controls: FaultControls;
  readonly #kinds: readonly DirectedClass[];
  #script: Part<void> | null = null;
  #waiting: Wait | null = null;
  #isClosed = false;

  constructor(world: World, nemesis: Nemesis) {
    this.#world = world;
    this.#controls = new FaultControls(world, nemesis);
    this.#kinds = [...world.swarm.faults].filter(isDirected);
  }

  start(): void {
    if (this.#kinds.length === 0) return;
    this.#world.checkers.onObservation = (observation) => this.#see(observation);
    this.#later(beginsAtMillis);
  }

  stop(): void {
    this.#isClosed = true;
    this.#waiting = null;
    this.#world.checkers.onObservation = null;
    this.#controls.heal();
  }

  #later(fromNowMillis: number): void {
    const { scheduler } = this.#world;
    const pause = fromNowMillis + this.#controls.rng.below(pauseMillisMax);
    scheduler.at(scheduler.nowMillis + pause, null, () => {
      if (this.#isClosed) return;
      const kind = this.#kinds[this.#controls.rng.below(this.#kinds.length)] as DirectedClass;
      this.#script = scripts[kind](this.#controls);
      this.#goOn(null);
    });
  }

  #see(observation: Observation): void {
    const waiting = this.#waiting;
    if (waiting === null || waiting.until === null || !waiting.until(observation)) return;
    this.#waiting = null;
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis, null, () => this.#goOn(observation));
  }

  #goOn(observation: Observation | null): void {
    if (this.#isClosed || this.#script === null) return;
    const next = this.#script.next(observation);
    if (next.done === true) {
      this.#script = null;
      this.#controls.heal();
      this.#later(0);
      return;
    }
    const waiting = next.value;
    this.#waiting = waiting;
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + waiting.millis, null, () => {
      if (this.#waiting !== waiting) return;
      this.#waiting = null;
      this.#goOn(null);
    });
  }
}
