/**
 * The watches of a client: on keys and ranges, from now on or from a past revision. Events are read
 * immediately or with a delay. A watch that was ended by a compaction is restarted where possible.
 */

import { QuorateError } from '../../../src/core/base/errors.ts';
import type { Rng } from '../../../src/core/base/rng.ts';
import { takes } from '../../../src/service/client/arguments.ts';
import { watchRequest } from '../../../src/service/client/calls/key-calls.ts';
import type { Client } from '../../../src/service/client/client.ts';
import type { Watch, WatchOptions } from '../../../src/service/client/types/key-shapes.ts';
import { keyRangeOf, keysOf } from '../../support/client/transaction-words.ts';
import type { KeyModel } from '../../support/state/key-model.ts';
import { KeyWorld } from '../../support/state/key-world.ts';
import { WatchChecker } from '../checkers/watch-checker.ts';
import type { SimProcess } from '../env/sim-process.ts';
import type { Marks } from '../marks.ts';

/** Maximum number of watches of one client. */
const watchesMax = 4;

/** Dependencies of the work. */
export interface WatchWorkParts {
  readonly client: Client;
  readonly process: SimProcess;
  readonly marks: Marks;
  readonly check: (work: () => void) => void;
  /** The model store with every committed change. */
  readonly store: () => KeyModel;
}

/** The watches of a client. */
export class WatchWork {
  readonly #isOn: boolean;
  readonly #rng: Rng;
  readonly #parts: WatchWorkParts;
  readonly #world: KeyWorld;
  readonly #open = new Map<Watch, WatchChecker>();
  #isResting = false;

  constructor(isOn: boolean, rng: Rng, parts: WatchWorkParts) {
    this.#isOn = isOn;
    this.#rng = rng;
    this.#parts = parts;
    this.#world = new KeyWorld(rng);
  }

  /** The first revision that a watch still has to deliver; null: none. */
  get owed(): number | null {
    for (const validate of this.#open.values()) {
      const { owed } = validate;
      if (owed !== null) return owed;
    }
    return null;
  }

  /** Starts a watch at random, or none. Closes the oldest one if there are too many. */
  ask(): void {
    if (!this.#isOn || this.#rng.below(8) > 0) return;
    const [oldest] = this.#open.keys();
    if (this.#open.size >= watchesMax && oldest !== undefined) {
      this.#open.delete(oldest);
      oldest.close();
    }
    const { revision } = this.#parts.store();
    // A past or future revision.
    const from = Math.max(1, revision + 4 - this.#rng.below(30));
    this.#begin({
      ...this.#keys(),
      ...(this.#rng.below(3) > 0 && { revision: from }),
      ...(this.#rng.below(4) === 0 &&
        ({ only: this.#rng.below(2) === 0 ? 'put' : 'delete' } as const)),
      ...(this.#rng.below(3) === 0 && { progressMillis: 300 }),
      previous: this.#rng.below(2) === 0,
    });
  }

  /** Starts no more watches, and reads all events immediately. */
  rest(): void {
    this.#isResting = true;
  }

  #keys(): WatchOptions {
    if (this.#rng.below(3) === 0) return { prefix: '' };
    const keys = keysOf(this.#world.range());
    if (typeof keys === 'string' || keys instanceof Uint8Array) return { key: keys };
    if ('prefix' in keys) return keys;
    if ('all' in keys) return { prefix: '' };
    return keys.to === undefined ? { from: keys.from } : { from: keys.from, to: keys.to };
  }

  #begin(what: WatchOptions): void {
    const { client, store } = this.#parts;
    const watch = client.watch(what);
    const options = takes.watch.options(what);
    const validate = new WatchChecker(
      store(),
      { ...options, only: options.only ?? null, ...keyRangeOf(watchRequest(options)) },
      store().revision,
    );
    this.#open.set(watch, validate);
    this.#read(watch, validate, { what, address: client.address });
  }

  #read(
    watch: Watch,
    validate: WatchChecker,
    seen: { readonly what: WatchOptions; address: string },
  ): void {
    const { client, process, marks, check } = this.#parts;
    watch.next().then(
      ({ value }) => {
        if (value === undefined || !this.#open.has(watch)) return;
        check(() => validate.reported(value));
        if (seen.address !== client.address) marks.hit('watch went on after a loss');
        seen.address = client.address;
        const isSlow = !this.#isResting && this.#rng.below(10) === 0;
        if (isSlow) process.after(this.#rng.below(5000), () => this.#read(watch, validate, seen));
        else this.#read(watch, validate, seen);
      },
      (error: unknown) => {
        this.#open.delete(watch);
        if (!(error instanceof QuorateError) || error.code !== 'COMPACTED') return;
        const { expected } = error.hints;
        check(() => validate.compacted(expected));
        marks.hit('watch overtaken by a compaction');
        if (expected !== undefined) this.#begin({ ...seen.what, revision: expected });
      },
    );
  }
}
