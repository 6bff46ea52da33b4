/**
 * Anyone who runs when: of processes that want one directory at most one has it. Every order of the
 * steps of two processes that find a dead claim is tried, with the end of either at each step, and
 * many orders of three.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import {
  type ClaimStore,
  enterClaim,
} from '../../../../../src/core/storage/directory/directory-lock.ts';

/** The order of a run: which of `count` things happens next. */
type Choose = (count: number) => number;

/** A place with the rules of rename and unlink, and processes that each wait for their next step.
 */
class World {
  /** The directory `lock`. */
  readonly #place = new Set<string>(['dead']);
  readonly #ended = new Set<string>(['dead']);
  readonly #holders = new Set<string>();
  readonly #steps = new Map<string, () => void>();
  #crashesLeft: number;

  constructor(processes: number, crashes: number) {
    this.#crashesLeft = crashes;
    for (let i = 0; i < processes; i++) this.#start(`p${i}`);
  }

  /** Runs until nobody has anything left to do. */
  async run(choose: Choose): Promise<void> {
    for (;;) {
      // What a step leads to is done within microtasks.
      await new Promise((resolve) => setImmediate(resolve));
      assert.ok(this.#holders.size < 2, `${[...this.#holders]} hold the directory together`);
      const waiting = [...this.#steps.keys()];
      const alive = [...waiting, ...this.#holders];
      if (waiting.length === 0) break;
      const crashes = this.#crashesLeft > 0 ? alive.length : 0;
      const choice = choose(waiting.length + crashes);
      if (choice >= waiting.length) this.#crash(alive[choice - waiting.length] as string);
      else this.#step(waiting[choice] as string);
    }
    const isHeld = this.#holders.size === 1;
    assert.ok(isHeld || this.#ended.size > 1, 'nobody ended, and nobody has the directory');
  }

  #start(name: string): void {
    void enterClaim(this.#placeFor(name), name).then((holder) => {
      if (holder !== null) return;
      this.#holders.add(name);
    });
  }

  #step(name: string): void {
    const step = this.#steps.get(name) as () => void;
    this.#steps.delete(name);
    step();
  }

  #crash(name: string): void {
    this.#crashesLeft -= 1;
    this.#steps.delete(name);
    this.#holders.delete(name);
    this.#ended.add(name);
  }

  /** The place as one process sees it: each call is done when that process has its turn. */
  #placeFor(name: string): ClaimStore {
    const inSequence = <T>(work: () => T): Promise<T> => {
      return new Promise((resolve) => this.#steps.set(name, () => resolve(work())));
    };
    return {
      enter: (claim) =>
        inSequence(() => {
          if (this.#place.size > 0) return false;
          this.#place.add(claim);
          return true;
        }),
      list: () => inSequence(() => [...this.#place]),
      holder: (claim) => inSequence(() => (this.#ended.has(claim) ? null : claim)),
      remove: (claim) => inSequence(() => void this.#place.delete(claim)),
    };
  }
}

test('two that find a dead claim never both hold the directory, in any order', async () => {
  // Depth first over all choices: `path` is the run to do next.
  let path: { choice: number; of: number }[] = [];
  let runs = 0;
  for (;;) {
    let depth = 0;
    await new World(2, 1).run((of) => {
      const at = depth++;
      path[at] ??= { choice: 0, of };
      return (path[at] as { choice: number }).choice;
    });
    runs += 1;
    while (path.length > 0) {
      const last = path[path.length - 1] as { choice: number; of: number };
      if (++last.choice < last.of) break;
      path = path.slice(0, -1);
    }
    if (path.length === 0) break;
  }
  assert.ok(runs > 1000, `only ${runs} orders`);
});

test('nor do three or four, in many orders', async () => {
  for (let seed = 1; seed <= 5000; seed++) {
    const rng = new Rng(seed);
    await new World(3 + (seed % 2), 2).run((count) => rng.below(count));
  }
});

test.run();
