/**
 * The interface of every kind of state in the machine, such as streams, keys, leases or sessions.
 * The machine passes each command and row to the kind that owns it (formats.ts).
 *
 * Invariant: all state depends on the log alone. Equal entries give equal states and replies on
 * every server. Only the rows of keys may differ, because each server removes compacted versions at
 * its own pace.
 */

import type { LogBase } from '../../core/raft/types.ts';
import type { ApplyMeta, Command, Reply } from './commands/commands.ts';
import type { StateRow } from './snapshots/state-rows.ts';

/** The estimated size of a part of the state, bytes. */
export interface Weight {
  /** All bytes that the part keeps, in the disk store and on the heap. */
  readonly total: number;
  /** The bytes of `total` that are in the JavaScript heap. */
  readonly heap: number;
}

/** Selects the rows of the disk store that a snapshot of the state contains. `replicated`: only the
 * rows that are equal on all servers with equal states, so that hashes can be compared. */
export type FreezeScope = 'all' | 'replicated';

/** A point-in-time copy of one part of the state machine, as snapshot rows. */
export interface FrozenPart {
  /** The snapshot rows, created on demand. Entries that are applied later do not change them. */
  readonly rows: Iterable<StateRow>;
  /** Must be called when the rows are not needed any more. @default nothing to release */
  readonly done?: () => void;
}

/** Concatenates several lists of snapshot rows, lazily. */
export function* chained(lists: Iterable<Iterable<StateRow>>): Generator<StateRow> {
  for (const rows of lists) yield* rows;
}

/** One kind of replicated state, such as keys or leases. Its content must depend on the log
 * alone. */
export interface StatePart<C extends Command = never, Row extends StateRow = never> {
  /** Applies a command of this part. A rejected command changes nothing. @default the part has no
   * commands */
  apply?(meta: ApplyMeta, command: C): Reply;
  /**
   * Returns steps that do work of the next `apply` in advance, without any visible change; null:
   * the command is fast anyway. A command that will be rejected must get no steps, or a client
   * could repeat the command to stall the cluster.
   * @param isAdmitted returns false if the machine will reject the command
   * @default null
   */
  prepare?(command: C, isAdmitted: () => boolean): Iterator<void> | null;
  /** Writes out row changes that the part has buffered in memory. Called before a snapshot or a
   * checkpoint reads the rows. @default the part writes rows at once */
  flush?(): void;
  /** Removes a few obsolete rows, and returns whether more are left (`Machine.sweep`). @default the
   * part removes rows at once */
  sweep?(): boolean;
  /** Returns a point-in-time copy of the part for a snapshot. The call itself is cheap. @default
   * the part has no snapshot rows */
  freeze?(scope: FreezeScope): FrozenPart;
  /**
   * Restores the next snapshot row; rows come in the order of `stateRows`. The part must keep no
   * reference to the row's bytes.
   * @param base the log position of the snapshot.
   * @throws StateRowError when the row contradicts earlier ones.
   */
  restore?(row: Row, base: LogBase): void;
  /** Called after the last row of a snapshot was restored. @throws StateRowError when rows of this
   * part are missing. */
  restored?(base: LogBase): void;
  /** The estimated size of the part. @default negligible, because the part has a limit of its
   * own */
  readonly weight?: Weight;
}

/** A part of the state machine that has deadlines in cluster uptime. Uptime advances by time
 * checkpoints: log entries in which the leader records elapsed time (leases/leases.ts). */
export interface Timed {
  /** Tells the leader when to log the next time checkpoint. `hasFresh`: some duration waits for a
   * checkpoint in order to begin. `nextEndMillis`: the uptime of the earliest deadline; null:
   * none. */
  readonly deadlines: { readonly hasFresh: boolean; readonly nextEndMillis: number | null };
  /** Advances the part to this cluster uptime: new durations begin, and elapsed ones end. */
  expire(uptimeMillis: number): void;
}
