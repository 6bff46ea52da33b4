/**
 * The watches at a server of the cluster in memory. Such a server has the machine of all, until a
 * test holds it back: then it has one of its own, which is behind.
 */

import type { Clock } from '../../../src/core/base/clock.ts';
import type { ErrorInfo } from '../../../src/core/base/errors.ts';
import type { Entry, LogBase } from '../../../src/core/raft/types.ts';
import { KeyWatches } from '../../../src/service/serving/watches/key-watches.ts';
import { decodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import { Machine } from '../../../src/service/state/machine.ts';

/** What the log of the cluster begins from. */
export const memoryBase: LogBase = {
  index: 1,
  term: 1,
  configurationIndex: 1,
  configuration: {
    voters: [],
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    members: [],
    reason: 'bootstrapped',
  },
};

export class WatchedServer {
  readonly watches: KeyWatches;
  #machine: Machine;
  /** What it has not applied; null: it applies all at once. */
  #held: Entry[] | null = null;

  constructor(clock: Clock, machine: Machine, error: () => ErrorInfo | null) {
    this.#machine = machine;
    this.watches = new KeyWatches({
      clock,
      store: () => this.#machine.keyChanges,
      renewHold: () => {},
      error,
    });
  }

  /** An entry of the log is committed, and the machine of all has it. */
  applied(entry: Entry): void {
    if (this.#held === null) this.watches.applied();
    else this.#held.push(entry);
  }

  /** From now on it applies nothing. @param log all there was. */
  holdBack(log: Iterable<Entry>): void {
    this.#machine = new Machine(memoryBase);
    this.#held = [...log];
    this.catchUp();
    this.watches.renewed();
  }

  /** It applies all there is, and then nothing again. */
  catchUp(): void {
    for (const entry of this.#held?.splice(0) ?? []) {
      this.#machine.apply(entry, decodeCommand(entry.data));
    }
    this.watches.applied();
  }

  /** Ends `holdBack`. */
  resume(machine: Machine): void {
    [this.#machine, this.#held] = [machine, null];
    this.watches.renewed();
    this.watches.applied();
  }
}
