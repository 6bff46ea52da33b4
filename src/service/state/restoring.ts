/**
 * Rebuilds a state machine from the rows of a snapshot. The result has the same hash, and gives the
 * same replies to all later commands. Rows are checked one by one. Nobody may use the machine
 * before all rows are there and the caller has verified the whole snapshot: the snapshot may have
 * been cut off.
 */

import { PackedRows } from '../../core/base/encoding/packed-rows.ts';
import { StateRowError } from '../../core/machine/row-chunks.ts';
import type { MachineFactory, Restoring, StateHeader } from '../../core/machine/state-machine.ts';
import type { LogBase } from '../../core/raft/types.ts';
import { kindOf, kinds, rowFormats } from './formats.ts';
import { Machine, MachineParts } from './machine.ts';
import { Rows } from './rows/rows.ts';
import { decodeRows } from './snapshots/state-codec.ts';
import type { StateRow } from './snapshots/state-rows.ts';
import type { StatePart } from './state-part.ts';

/** The position of each kind of row in a snapshot's order. A row must not have a lower rank than
 * the row before it; kinds with equal ranks may be mixed. */
const rankOf = new Map<string, number>();

/** The kinds of rows that occur exactly once in a snapshot. */
const onlyOnce = new Set<string>();

for (const [kind, { occurs }] of Object.entries(rowFormats)) {
  rankOf.set(kind, occurs === 'among' ? Math.max(...rankOf.values()) : rankOf.size);
  if (occurs === 'once') onlyOnce.add(kind);
}

/** Builds a state machine from the rows of a snapshot, one row at a time. */
export class MachineRestoring implements Restoring<Machine> {
  readonly #base: LogBase;
  readonly #parts: MachineParts;
  readonly #keepRun: (run: Uint8Array, table: number) => void;
  /** The kinds of rows that must occur exactly once, and have been received. */
  readonly #once = new Set<string>();
  #rank = 0;

  /**
   * @param frozen the snapshot's header: log position, time and version
   * @param rows where the new machine keeps its data. @default in memory
   * @param keepRun writes a packed sequence of rows to the disk store below `rows`, before `finish`
   * is called. @default the rows are put into `rows`
   */
  constructor(
    { base, timeMillis, version }: StateHeader,
    rows = new Rows(),
    keepRun: (run: Uint8Array, table: number) => void = (run) => putRun(rows, run),
  ) {
    this.#keepRun = keepRun;
    this.#parts = new MachineParts(rows);
    this.#base = base;
    this.#parts.timeMillis = timeMillis;
    this.#parts.version.version = version;
  }

  /** Restores the next snapshot row. The machine keeps no reference to the row's bytes.
   * @throws StateRowError when the row contradicts earlier ones; WireError for damaged packed
   * rows. */
  take(row: StateRow): void {
    const rank = rankOf.get(row.kind) as number;
    if (rank < this.#rank || this.#once.has(row.kind)) {
      throw new StateRowError(`a row of kind ${row.kind} out of order`);
    }
    this.#rank = rank;
    if (onlyOnce.has(row.kind)) this.#once.add(row.kind);
    const part: StatePart = this.#parts[kindOf.row[row.kind]];
    part.restore?.(row as never, this.#base);
    if (row.kind === 'stored') this.#keepRun(row.run, row.table);
  }

  takeChunk(chunk: Uint8Array): number {
    return decodeRows(chunk, (row) => this.take(row));
  }

  /** Completes the restore. @returns the machine. @throws StateRowError when rows are missing. */
  finish(): Machine {
    if (this.#once.size < onlyOnce.size) {
      throw new StateRowError('a state without its policy, lease time or keys');
    }
    for (const kind of kinds) (this.#parts[kind] as StatePart).restored?.(this.#base);
    return new Machine(this.#base, this.#parts);
  }
}

/** Makes this program's state machines for the core. */
export const machineFactory: MachineFactory<Machine> = {
  create: (base, store) => new Machine(base, MachineParts.of(base, new Rows(store))),
  restore: (header, store, keepRun) => new MachineRestoring(header, new Rows(store), keepRun),
};

function putRun(rows: Rows, run: Uint8Array): void {
  for (const [key, value] of new PackedRows([run])) rows.put(key, new Uint8Array(value ?? []));
}
