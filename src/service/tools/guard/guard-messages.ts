/**
 * What `quorate` and its guard (guard-main.ts) tell each other. Times are those of `machineMillis`,
 * so a message that arrives late cannot give a command more time.
 */

import type { CommandIdentity } from './process-tree.ts';

/** All that the guard must know of a command. Each order replaces the last one for its id. */
export interface Order extends CommandIdentity {
  /** When the processes of the command get SIGTERM. */
  readonly stopAtMillis: number;
  /** When they get SIGKILL. */
  readonly killAtMillis: number;
  /**
   * `running`: the first process of the command runs. `done`: it has ended by itself, and other
   * processes may stay. `interrupted`: it has ended after a signal, and the others must end too.
   */
  readonly state: 'running' | 'done' | 'interrupted';
}

/** The guard's answer to the last order for a command: the lock or record may now pass on. */
export interface Report {
  readonly id: string;
  /** Whether the guard has sent SIGTERM or SIGKILL to the command, because its time was up. */
  readonly wasStopped: boolean;
  /** The processes that the guard could not signal, because they belong to another user. */
  readonly foreign: readonly number[];
}

/** The monotonic time of the system, which is the same in all processes, milliseconds. */
export function machineMillis(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
