/**
 * Two ways to keep a system busy. A closed loop has so many operations on their way and begins the
 * next when one is answered: it finds what a system can do, and hides what waiting means, for a
 * system that pauses is asked less. An open loop begins operations when they are due, come what
 * may: every one that a pause holds up counts with its wait (coordinated omission, to others).
 */

import type { Histogram } from './histogram.ts';

/** Timers are no finer: an operation that begins so long after it was due has not waited. */
const timerMillis = 1;

/** Does one operation. */
export type Operate = () => Promise<unknown>;

/** Keeps a system busy. */
export interface Loop {
  /** Lets it run for a while. Latencies go into the histogram, microseconds; null: nowhere.
   * Rejects once an operation has failed. */
  run(millis: number, histogram: Histogram | null): Promise<void>;
  /** Begins nothing more, and waits for what is on its way. */
  end(): Promise<void>;
}

/** One operation of each lane is on its way at any time, between two runs as well. */
export class ClosedLoop implements Loop {
  readonly #lanes: Promise<unknown>;
  #histogram: Histogram | null = null;
  #isClosed = false;

  constructor(lanes: readonly Operate[]) {
    this.#lanes = Promise.all(lanes.map((operate) => this.#lane(operate)));
  }

  async run(millis: number, histogram: Histogram | null): Promise<void> {
    this.#histogram = histogram;
    await Promise.race([this.#lanes, pause(millis)]);
    this.#histogram = null;
  }

  async end(): Promise<void> {
    this.#isClosed = true;
    await this.#lanes;
  }

  async #lane(operate: Operate): Promise<void> {
    while (!this.#isClosed) {
      const begunAt = performance.now();
      await operate();
      // Counted when it ends within the measured time, whenever it began.
      this.#histogram?.record((performance.now() - begunAt) * 1000);
    }
  }
}

/** Operations begin at even distances, each by the next lane in turn. */
export class OpenLoop implements Loop {
  readonly #lanes: readonly Operate[];
  readonly #everyMillis: number;
  #failure: unknown = null;

  constructor(lanes: readonly Operate[], perSecond: number) {
    this.#lanes = lanes;
    this.#everyMillis = 1000 / perSecond;
  }

  /** Ends when everything that was due has its answer, however late. */
  run(millis: number, histogram: Histogram | null): Promise<void> {
    const count = Math.round(millis / this.#everyMillis);
    return this.#runWhile((begun) => begun < count, histogram);
  }

  /** Like `run`, but until the work ends. Rejects if the work does. */
  async during(work: Promise<unknown>, histogram: Histogram | null): Promise<void> {
    let isWorking = true;
    const ended = work.finally(() => {
      isWorking = false;
    });
    await Promise.all([ended, this.#runWhile(() => isWorking, histogram)]);
  }

  async end(): Promise<void> {
    // A run leaves nothing on its way.
  }

  async #runWhile(goesOn: (begun: number) => boolean, histogram: Histogram | null): Promise<void> {
    const firstAt = performance.now();
    const answers: Promise<void>[] = [];
    while (goesOn(answers.length) && this.#failure === null) {
      const dueAt = firstAt + answers.length * this.#everyMillis;
      if (dueAt > performance.now()) await pause(1);
      else answers.push(this.#begin(answers.length, dueAt, histogram));
    }
    await Promise.all(answers);
    if (this.#failure !== null) throw this.#failure;
  }

  async #begin(number: number, dueAt: number, histogram: Histogram | null): Promise<void> {
    const operate = this.#lanes[number % this.#lanes.length] as Operate;
    const from = Math.min(performance.now(), dueAt + timerMillis);
    try {
      await operate();
      histogram?.record((performance.now() - from) * 1000);
    } catch (error) {
      this.#failure ??= error;
    }
  }
}

function pause(millis: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, millis));
}
