/**
 * The interface of every kind of state in the machine, such as streams, keys, leases or
 * sessions. The machine passes each command and row to the kind that it belongs to (formats.ts).
 *
 * Invariant: all state depends on the log alone. Equal entries give equal states and replies on
 * every server. Only the rows of keys may differ, because each server sweeps at its own pace.
 */

import type { LogBase } from '../raft/types.js';
import type { ApplyMeta, Command, Reply } from './commands/commands.js';
import type { StateRow } from './snapshots/state-rows.js';

/** The estimated size of a part of the state, bytes. */
export interface Weight {
  /** All that it keeps, in the store and on the heap. */
  readonly total: number;
  /** The share in the JavaScript heap. */
  readonly heap: number;
}

/** Which rows of the store a frozen state contains. `replicated`: only those that are equal on
 * servers with equal states. */
export type FreezeScope = 'all' | 'replicated';

/** The state of a part at one moment. */
export interface FrozenPart {
  /** Creates the rows on demand. They stay the same, whatever is applied later. */
  readonly rows: Iterable<StateRow>;
  /** Must be called when the rows are not needed any more. @default nothing to release */
  readonly done?: () => void;
}

/** The rows of several lists, one list after the other. */
export function* chained(lists: Iterable<Iterable<StateRow>>): Generator<StateRow> {
  for (const rows of lists) yield* rows;
}

/** One kind of replicated state. It must depend on the log alone. */
export interface StatePart<C extends Command = never, Row extends StateRow = never> {
  /** Applies one of its commands. An error changes nothing. @default it has none */
  apply?(meta: ApplyMeta, command: C): Reply;
  /** Steps that shorten the next call of `apply`, and change nothing that anyone can see; null: it
   * is short anyway. A command that will be rejected gets none, or a client could repeat it to
   * stall the cluster. @param isAdmitted false if the machine will reject it @default null */
  prepare?(command: C, isAdmitted: () => boolean): Iterator<void> | null;
  /** Writes the rows of its tables whose changes it has collected in memory. It is called before
   * the rows are read as a whole, or taken as a batch. @default it writes rows at once */
  flush?(): void;
  /** See `Machine.sweep`. @default it removes rows at once */
  sweep?(): boolean;
  /** Returns the present state. The call itself is cheap. @default it has no rows */
  freeze?(scope: FreezeScope): FrozenPart;
  /**
   * Restores the next row; rows come in the order of their table. It keeps no view of the row's
   * bytes.
   * @param base describes the log of the frozen machine.
   * @throws StateRowError when the row contradicts earlier ones.
   */
  restore?(row: Row, base: LogBase): void;
  /** Called after the last row. @throws StateRowError when rows of this part are missing. */
  restored?(base: LogBase): void;
  /** Its size. @default little, because it has a limit of its own */
  readonly weight?: Weight;
}

/** A part of the machine that counts in uptime (leases/leases.ts). */
export interface Timed {
  /** Whether any duration begins with the next time checkpoint, and when the next one ends. */
  readonly deadlines: { readonly hasFresh: boolean; readonly nextEndMillis: number | null };
  /** Applies a time checkpoint. */
  expire(uptimeMillis: number): void;
}
