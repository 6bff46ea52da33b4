/**
 * Opens the state that belongs to a log. Usually that state is the checkpoint in the store. If the
 * store has no checkpoint that fits, a new store is built: from the snapshot on which the log
 * begins, after an installation or a restore, or else from the log, if the log was never compacted.
 *
 * Invariants: a store is removed only if there is something to build another store from. A snapshot
 * is removed only when a checkpoint has replaced it. A store that is being built has no checkpoint,
 * so after a crash the next start begins again.
 */

import { WireError } from '../../base/encoding/wire-error.ts';
import { type Store, StoreDamageError } from '../../base/store.ts';
import { StateRowError } from '../../machine/row-chunks.ts';
import type { MachineFactory, StateMachine } from '../../machine/state-machine.ts';
import type { DiskError, Done } from '../../storage/disk/disk.ts';
import {
  misfit,
  type RestoreInput,
  restoreMachine,
  type SnapshotContext,
  storeDamage,
} from '../consensus/restore.ts';
import { Checkpoint, checkpointHeader, restoreCheckpoint } from './checkpoint.ts';
import { GuardedStore, type Rewrite } from './guarded-store.ts';

/** The directory of a server's store. */
export interface StoreDirectory {
  /** Opens the store, or creates an empty one durably. Errors: DAMAGED, or the disk's own. */
  open(done: (error: DiskError | null, store: Store | null) => void): void;
  /** Removes the store, which must be closed. */
  remove(done: Done): void;
}

/** A state machine, and the store on disk that has its rows. */
export interface OpenedState<Machine extends StateMachine = StateMachine> {
  readonly machine: Machine;
  readonly store: GuardedStore;
}

/** The input of `openState`. */
export interface StateSources<Machine extends StateMachine>
  extends Omit<RestoreInput<Machine>, 'store'> {
  readonly directory: StoreDirectory;
  /** Handles a full disk while the snapshot is loaded. @default the load fails */
  readonly rewrite?: Rewrite | undefined;
}

/** What to do about the error LOG_TRUNCATED of `machineIn`. */
export const truncatedLogAdvice =
  'let this server repair itself from the other members, or restore a backup if there are none';

type StateDone<Machine extends StateMachine> = (
  error: DiskError | null,
  state: OpenedState<Machine> | null,
) => void;

/** Opens the state. Errors: DAMAGED, NEWER_FORMAT, or the disk's own. */
export function openState<Machine extends StateMachine>(
  sources: StateSources<Machine>,
  done: StateDone<Machine>,
): void {
  const opened: StateDone<Machine> = (error, state) => {
    if (state === null) return done(error, null);
    const { snapshots } = sources;
    snapshots.clear(() => {
      snapshots.dropIncoming(state.machine.appliedIndex, () => done(null, state));
    });
  };
  sources.directory.open((error, raw) => {
    if (error?.code === 'DAMAGED') return rebuild(sources, error, opened);
    if (raw === null) return done(error, null);
    const store = new GuardedStore(raw);
    const found = machineIn(store, sources);
    if (isMachine(found)) {
      sources.log.debug({ index: found.appliedIndex }, 'checkpoint restored');
      return opened(null, { machine: found, store });
    }
    store.close(() => {
      if (found.code === 'NEWER_FORMAT') done(found, null);
      else if (found.code !== 'LOG_TRUNCATED') rebuild(sources, found, opened);
      else done({ code: 'DAMAGED', message: `${found.message}; ${truncatedLogAdvice}` }, null);
    });
  });
}

/** Restores the state machine from a store's checkpoint, or returns why the store cannot be used.
 * The error LOG_TRUNCATED means that the log is damaged, and not the store. */
export function machineIn<Machine extends StateMachine>(
  store: Store,
  sources: SnapshotContext & { readonly machines: MachineFactory<Machine> },
): Machine | DiskError {
  try {
    const header = checkpointHeader(store);
    if (header === null) return { code: 'ENOENT', message: 'it has no checkpoint' };
    if (header.clusterId === sources.clusterId && header.version > sources.newestVersion) {
      const what = `the store is of version ${header.version} of the state machine`;
      return { code: 'NEWER_FORMAT', message: `${what}: install a newer version` };
    }
    // A log that ends before the checkpoint has lost entries, because a checkpoint is written only
    // after its entries are durable, and committed entries are never truncated.
    const { lastIndex } = sources.recovered;
    if (header.clusterId === sources.clusterId && header.base.index > lastIndex) {
      const lost = `entries ${lastIndex + 1} to ${header.base.index}`;
      return { code: 'LOG_TRUNCATED', message: `the log has lost the committed ${lost}` };
    }
    const message = misfit(header, sources);
    return message === null
      ? restoreCheckpoint(sources.machines, header, store)
      : { code: 'NOT_ADMITTED', message };
  } catch (error) {
    const kinds = [StoreDamageError, WireError, StateRowError];
    if (!kinds.some((kind) => error instanceof kind)) throw error;
    return { code: 'DAMAGED', message: (error as Error).message };
  }
}

function isMachine(found: StateMachine | DiskError): found is StateMachine {
  return 'appliedIndex' in found;
}

function rebuild<Machine extends StateMachine>(
  sources: StateSources<Machine>,
  cause: DiskError,
  done: StateDone<Machine>,
): void {
  const { recovered, snapshots, directory, log } = sources;
  const reason = cause.message;
  // Only damage deserves a warning. The other causes are ordinary: a first start, or the
  // installation of a snapshot.
  log[cause.code === 'DAMAGED' ? 'warn' : 'debug']({ reason }, 'the store cannot be used');
  if (recovered.base.index === recovered.origin.index) {
    const entries = recovered.lastIndex - recovered.base.index;
    if (entries > 0) log.info({ reason, entries }, 'building the store from the log');
    return withNewStore(directory, done, (store) => {
      done(null, { machine: sources.machines.create(recovered.base, store), store });
    });
  }
  snapshots.has(recovered.base.index, (exists) => {
    if (exists) return withNewStore(directory, done, (store) => load(sources, store, done));
    const message =
      `the store is damaged (${reason}), and the log begins at entry ${recovered.base.index}; ` +
      'nothing was changed; let this server repair itself from the other members, or restore ' +
      'a backup if there are none';
    done({ code: 'DAMAGED', message }, null);
  });
}

function load<Machine extends StateMachine>(
  sources: StateSources<Machine>,
  store: GuardedStore,
  done: StateDone<Machine>,
): void {
  const fail = (error: DiskError | null): void => store.close(() => done(error, null));
  store.rewrite = sources.rewrite;
  restoreMachine({ ...sources, store }, (error, machine) => {
    if (machine === null) return fail(error);
    const checkpoint = new Checkpoint(sources.clusterId, machine, store);
    try {
      while (checkpoint.encodeNext());
    } catch (damage) {
      // No member listens to `onDamage` yet, so only `done` can report this.
      if (!(damage instanceof StoreDamageError)) throw damage;
      return fail(storeDamage(damage.message));
    }
    store.write(checkpoint.changes, (failure) => {
      if (failure?.code === 'DAMAGED') return fail(storeDamage(failure.message));
      if (failure !== null) return fail(failure);
      checkpoint.written();
      store.rewrite = undefined;
      done(null, { machine, store });
    });
  });
}

function withNewStore<Machine extends StateMachine>(
  directory: StoreDirectory,
  done: StateDone<Machine>,
  use: (store: GuardedStore) => void,
): void {
  directory.remove((error) => {
    if (error !== null) return done(error, null);
    directory.open((failure, store) => {
      if (store === null) done(failure, null);
      else use(new GuardedStore(store));
    });
  });
}
