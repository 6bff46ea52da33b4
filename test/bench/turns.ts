/**
 * Gives the machine to one compared system at a time, in the order of asking. With short turns, a
 * slow phase of the host hits all systems alike.
 */

class Turns {
  #last: Promise<void> = Promise.resolve();
  #end = (): void => {};

  /** Runs work in a turn of its own. */
  async run<Result>(work: () => Promise<Result>): Promise<Result> {
    await this.#take();
    return Promise.try(work).finally(() => this.#end());
  }

  /** Called by the work that runs: lets all others have a turn, and then goes on. */
  pass(): Promise<void> {
    this.#end();
    return this.#take();
  }

  async #take(): Promise<void> {
    const [before, { promise, resolve }] = [this.#last, Promise.withResolvers<void>()];
    this.#last = promise;
    await before;
    this.#end = resolve;
  }
}

/** The turns of this process. */
export const turns = new Turns();
