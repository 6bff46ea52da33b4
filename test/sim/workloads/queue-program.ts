/**
 * What the programs of the queue workload have in common. Each has a process and a client of its
 * own. What a program keeps outside of them survives its restart, like a file.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { Client } from '../../../src/service/client/client.ts';
import type { SimProcess } from '../env/sim-process.ts';
import type { OpenCalls } from './open-calls.ts';

/** One run of a program. */
export interface Life {
  readonly process: SimProcess;
  readonly client: Client;
  readonly calls: OpenCalls;
  readonly rng: Rng;
  /** Whether the faults have ended. The program then only completes what is open. */
  readonly isResting: () => boolean;
  /** Kills the process after this time and starts the program again, while there are faults. */
  readonly crash: (afterMillis: number) => void;
}

/** A program of the queue workload. */
export interface Program {
  start(life: Life): void;
  /** What it has still to do after the end of all faults, one line; null: nothing. */
  owed(): string | null;
}
