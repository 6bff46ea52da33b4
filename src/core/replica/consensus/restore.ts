/**
 * Loads the snapshot on which the log begins into an empty store, batch by batch, after an
 * installation or a restore.
 *
 * Invariant: a restored machine equals one that has applied this log up to its applied index. The
 * snapshot has the same cluster, the same term at that index (so the same prefix, by Log Matching)
 * and the same configuration. It never ends after the log.
 */

import { lengthOf } from '../../base/encoding/join-bytes.ts';
import { PackedRows } from '../../base/encoding/packed-rows.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import type { Log } from '../../base/log.ts';
import type { Store } from '../../base/store.ts';
import { StateRowError } from '../../machine/row-chunks.ts';
import type { MachineFactory, StateMachine } from '../../machine/state-machine.ts';
import type { Index, Term } from '../../raft/types.ts';
import type { SnapshotHeader } from '../../storage/codecs/snapshot-codec.ts';
import type { DiskError, Done } from '../../storage/disk/disk.ts';
import type { RecoveredLog } from '../../storage/log/log-store.ts';
import type { SnapshotSink, SnapshotStore } from '../../storage/snapshots/snapshot-store.ts';

/** Loaded rows are collected up to this size before they are written, bytes. The size is small
 * because a batch is in memory three times while it is written, the next batch grows meanwhile, and
 * a backup process may do the same beside a running server. */
const batchBytes = 2 * 1024 * 1024;

/** The log that a snapshot must fit. */
export interface SnapshotContext {
  readonly clusterId: string;
  readonly recovered: Pick<RecoveredLog, 'base' | 'lastIndex' | 'termRuns' | 'configurations'>;
  /** The newest version of the state machine that this program supports. */
  readonly newestVersion: number;
}

/** The input of `restoreMachine`. */
export interface RestoreInput<Machine extends StateMachine> extends SnapshotContext {
  readonly machines: MachineFactory<Machine>;
  readonly recovered: RecoveredLog;
  readonly snapshots: SnapshotStore;
  /** An empty store, which receives the rows. */
  readonly store: Store;
  readonly log: Log;
  /** Receives how many bytes of the snapshot at `index` are read. @default not reported */
  readonly moved?: (index: Index, bytes: number) => void;
}

/** Receives the restored state machine, or an error: DAMAGED, NEWER_FORMAT, or an error of the disk
 * or the store. */
type RestoreDone<Machine> = (error: DiskError | null, machine: Machine | null) => void;

/** Restores the snapshot on which the log begins. */
export function restoreMachine<Machine extends StateMachine>(
  input: RestoreInput<Machine>,
  done: RestoreDone<Machine>,
): void {
  const { index, term } = input.recovered.base;
  let restored: Machine | null = null;
  let isNewer = false;
  const admit = (header: SnapshotHeader): SnapshotSink | string => {
    isNewer = header.version > input.newestVersion;
    const problem = misfit(header, input);
    if (problem !== null) return problem;
    const keep = (machine: Machine): void => {
      restored = machine;
    };
    const sink = machineSink(input.machines, header, keep, input.store);
    let bytes = 0;
    const chunk = (piece: Uint8Array): number => {
      bytes += piece.length;
      input.moved?.(index, bytes);
      return sink.chunk(piece);
    };
    return { ...sink, chunk };
  };
  input.snapshots.load(index, admit, (error) => {
    if (error !== null) return done(withAdvice(error, isNewer), null);
    input.log.debug({ index, term, lastIndex: input.recovered.lastIndex }, 'snapshot restored');
    done(null, restored);
  });
}

/** Builds a state machine from a snapshot's chunks.
 * @param restored called after the last chunk
 * @param store an empty store, which receives the rows. @default the rows stay in memory
 * @param leftOut tables whose rows are checked, but not written to `store`. @default none */
export function machineSink<Machine extends StateMachine>(
  machines: MachineFactory<Machine>,
  header: SnapshotHeader,
  restored: (machine: Machine) => void,
  store?: Store,
  leftOut: readonly string[] = [],
): Required<SnapshotSink> {
  const writer = store === undefined ? undefined : new RunWriter(store);
  const keepRun = (run: Uint8Array, table: number): void => {
    if (!leftOut.includes(String.fromCharCode(table))) writer?.add(run);
  };
  const restoring = machines.restore(header, store, writer && keepRun);
  return {
    drain: writer?.drain ?? ((done) => done(null)),
    chunk: (bytes) => asWireError(() => restoring.takeChunk(bytes)),
    end: () => restored(asWireError(() => restoring.finish())),
  };
}

/** Writes packed runs of rows to the store in batches. The store writes in a thread of its own, so
 * the next batch is read meanwhile. A write error is reported by the next call of `drain`. */
class RunWriter {
  readonly #store: Store;
  readonly #runs: Uint8Array[] = [];
  #isWriting = false;
  #failure: DiskError | null = null;
  #waiting: (() => void) | null = null;

  constructor(store: Store) {
    this.#store = store;
  }

  add(run: Uint8Array): void {
    this.#runs.push(run);
  }

  /**
   * Writes the collected rows once they fill a batch, or all of them if `isLast`. Calls `done` when
   * the next chunk of the snapshot may be read.
   */
  readonly drain = (done: Done, isLast = false): void => {
    if (!isLast && lengthOf(this.#runs) < batchBytes) return done(this.#failure);
    this.#waiting = this.#isWriting ? () => this.drain(done, isLast) : null;
    if (this.#isWriting) return;
    if (this.#runs.length === 0 || this.#failure !== null) return done(this.#failure);
    this.#isWriting = true;
    this.#store.write(new PackedRows(this.#runs.splice(0)), (error) => {
      this.#isWriting = false;
      this.#failure = error;
      this.#waiting?.();
    });
    this.drain(done, isLast);
  };
}

function withAdvice(error: DiskError, isNewer: boolean): DiskError {
  const { code, message } = error;
  if (isNewer || code === 'NEWER_FORMAT') return { code: 'NEWER_FORMAT', message };
  if (code === 'STORE_DAMAGED') return storeDamage(message);
  if (code !== 'DAMAGED' && code !== 'NOT_ADMITTED') return error;
  const advice =
    'the log begins on this snapshot; let this server repair itself from the other members, or ' +
    'restore a backup if there are none';
  return { code: 'DAMAGED', message: `${message}; ${advice}` };
}

/** The error for a new store that does not return what was just written to it. */
export function storeDamage(reason: string): DiskError {
  return { code: 'DAMAGED', message: `the new store is damaged: ${reason}; check its disk` };
}

/** Why a snapshot does not fit the log, in one line; null if the snapshot fits. */
export function misfit(header: SnapshotHeader, input: SnapshotContext): string | null {
  const { clusterId, base, version } = header;
  if (clusterId !== input.clusterId) return `it is of cluster ${clusterId}`;
  const { recovered, newestVersion } = input;
  if (version > newestVersion) {
    const known = `this program knows ${newestVersion}`;
    return `it is of version ${version} of the state machine, ${known}: install a newer version`;
  }
  const { index, term } = base;
  if (index < recovered.base.index) return `it ends at entry ${index}, before the log begins`;
  if (index > recovered.lastIndex) {
    return `it ends at entry ${index}, and the log at ${recovered.lastIndex}`;
  }
  const there = termAt(recovered, index);
  if (term !== there) return `entry ${index} has term ${term} in it, and ${there} in the log`;
  const newest =
    recovered.configurations.findLast((each) => each.index <= index)?.index ??
    recovered.base.configurationIndex;
  if (newest !== base.configurationIndex) {
    return `it has the configuration of entry ${base.configurationIndex}, not of ${newest}`;
  }
  return null;
}

/** The term of an entry of the log. */
function termAt({ base, termRuns }: SnapshotContext['recovered'], index: Index): Term {
  return (termRuns.findLast(({ firstIndex }) => firstIndex <= index) ?? base).term;
}

/** Runs `work`, and turns a StateRowError into a WireError. So rows that form no valid state are
 * reported as damage, like bytes that form no rows. */
function asWireError<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw error instanceof StateRowError ? new WireError(error.message) : error;
  }
}
