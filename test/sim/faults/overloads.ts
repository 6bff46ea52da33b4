/**
 * Limited rates: for a time, a server gets a slow CPU, or a client a thin line. Calls then queue at
 * the server, are dropped for their deadlines, and wait in the windows of clients.
 * scenarios/overload.long.test.ts checks the rates under a real load.
 *
 * It has its own random stream. A world without this kind is unaffected.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import { overloadClass } from '../swarm.ts';
import type { World } from '../world.ts';
import { pick } from '../zones.ts';

/** Longest time between two changes, milliseconds. */
const pauseMillisMax = 8000;

/** Injects slow CPUs and thin lines. */
export class Overloads {
  readonly #world: World;
  readonly #rng: Rng;
  /** Ends the current limit. */
  #lift = (): void => {};
  #isClosed = false;

  constructor(world: World) {
    this.#world = world;
    this.#rng = world.random.overloads;
  }

  start(): void {
    if (this.#world.swarm.faults.has(overloadClass)) this.#changeLater();
  }

  stop(): void {
    this.#isClosed = true;
    this.#lift();
  }

  #changeLater(): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + 1 + this.#rng.below(pauseMillisMax), null, () => {
      if (this.#isClosed) return;
      this.#lift();
      if (this.#rng.below(3) === 0) this.#thinLine();
      else this.#slowCpu();
      this.#changeLater();
    });
  }

  #slowCpu(): void {
    const { hosts, trace } = this.#world;
    const { process, name } = pick(this.#rng, hosts);
    if (process === null) return;
    process.slowness = pick(this.#rng, [100, 400, 1500]);
    trace.event(`${name} gets a CPU that is ${process.slowness} times slower`);
    this.#lift = () => {
      process.slowness = 0;
    };
  }

  #thinLine(): void {
    const { clients, network, trace } = this.#world;
    const { host, name } = pick(this.#rng, clients);
    const bytesPerSecond = pick(this.#rng, [500, 2000, 20_000]);
    trace.event(`${name} gets a line of ${bytesPerSecond} bytes a second`);
    network.lines.set(host, { bytesPerSecond, upFreeMillis: 0, downFreeMillis: 0 });
    this.#lift = () => void network.lines.delete(host);
  }
}
