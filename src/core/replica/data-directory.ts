/**
 * The data directory as a replica writes it: server/data-directory/data-directory.ts implements
 * this interface, and simulators have their own. When a callback reports success, the data is
 * durable.
 */

import type { PeerAddresses } from '../base/encoding/address-list.ts';
import type { StateMachine } from '../machine/state-machine.ts';
import type { LogBase, Membership } from '../raft/types.ts';
import type { NotesStore } from '../storage/codecs/notes-codec.ts';
import type { DiskError } from '../storage/disk/disk.ts';
import type { LogStore, RecoveredLog, Scrub } from '../storage/log/log-store.ts';
import type {
  IncomingSnapshot,
  SnapshotOffer,
  SnapshotStore,
} from '../storage/snapshots/snapshot-store.ts';
import { type OpenedState, openState, type StateSources } from './checkpoints/open-state.ts';

/** An open log and what was recovered from it. */
export interface OpenedLog<Machine extends StateMachine = StateMachine> {
  readonly store: LogStore;
  readonly recovered: RecoveredLog;
  /** The state machine as of an entry of this log, and the store that holds its rows. */
  readonly state: OpenedState<Machine>;
  /** Files of snapshots, for followers and backups. */
  readonly snapshots: SnapshotStore;
  /** The background check of the log's files for damage. @default the files are not checked */
  readonly scrub?: Scrub;
  /** What the member knows beside its log. @default it knows only what its store has */
  readonly notes?: NotesStore | undefined;
}

/**
 * Opens the state machine that belongs to an open log. After an error of `openState` the log is
 * closed, because the caller may try again, and two open logs would overwrite each other's
 * segments.
 */
export function addState<Machine extends StateMachine>(
  { store, recovered }: Pick<OpenedLog, 'store' | 'recovered'>,
  sources: Omit<StateSources<Machine>, 'recovered'>,
  done: (error: DiskError | null, opened: OpenedLog<Machine> | null) => void,
): void {
  openState({ ...sources, recovered }, (error, state) => {
    if (state === null) store.close(() => done(error, null));
    else done(null, { store, recovered, state, snapshots: sources.snapshots });
  });
}

/** Closes the state machine's store, then the log, and then the notes. */
export function closeOpened(
  { store, state, notes }: Pick<OpenedLog, 'store' | 'state' | 'notes'>,
  done: () => void,
): void {
  state.store.close(() => store.close(() => (notes ? notes.close(done) : done())));
}

/** The data directory of one server. */
export interface DataDirectory<Machine extends StateMachine = StateMachine> {
  /** Creates an empty log on `base` and opens it. Replaces the log of an unfinished attempt. */
  createLog(
    membership: Membership,
    base: LogBase,
    done: (error: DiskError | null, opened: OpenedLog<Machine> | null) => void,
  ): void;
  /**
   * Starts to receive a snapshot from another server, or resumes an unfinished snapshot with the
   * same id, even after a restart. Drops any other unfinished snapshot.
   * @param signal ends the long work of this call, and of `complete`, with an error
   */
  openIncoming(
    offer: SnapshotOffer,
    signal: AbortSignal,
    done: (error: DiskError | null, incoming: IncomingSnapshot | null) => void,
  ): void;
  /**
   * Replaces the beginning of the log with the complete incoming snapshot, and opens the log. The
   * log must be closed before the call. Term, vote and acknowledged entries are kept. If the log
   * already has the snapshot's last entry, nothing is replaced. `opened` is the log as it is now,
   * even after an error if it can be opened; null when this server cannot continue.
   * @param signal ends the loading of the snapshot. `opened` is then null, and the next start loads
   * it again.
   */
  installIncoming(
    membership: Membership,
    signal: AbortSignal,
    done: (error: DiskError | null, opened: OpenedLog<Machine> | null) => void,
  ): void;
  /** Writes this server's key and incarnation durably. Until this call, every start creates a new
   * key and incarnation, so copies of an unused directory become separate servers. */
  keepIdentity(done: (error: DiskError | null) => void): void;
  /** Writes cluster, member id and join index to the identity file, durably. */
  saveMembership(membership: Membership, done: (error: DiskError | null) => void): void;
  /** Saves the address book; errors are ignored. */
  saveAddresses(addressBook: readonly PeerAddresses[]): void;
}
