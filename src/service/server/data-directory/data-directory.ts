/**
 * The data directory of a server: lock, identity, log and address book. They are opened in an order
 * that ensures that one directory is one server. A directory that does not fit is rejected, with
 * one line that says what is wrong and what to do. Nothing is repaired by discarding data.
 *
 *   lock             held by one process at a time
 *   identity.json    key, incarnation and membership; written before others rely on them
 *   ran-twice.json   a copy of this directory was in use: the directory is not opened
 *   bootstrap.json   what this server has signed to create a cluster with others
 *   peers.json       last known addresses of the others (a cache)
 *   member-notes.json  how far the log is committed; why the member has halted
 *   log/             the write-ahead log
 *   store/           the state of the machine at an entry of that log
 *   snapshots/       a snapshot that is to become the store
 *   incoming/        a snapshot that another server is sending
 */

import * as fs from 'node:fs';
import { assert } from '../../../core/base/assert.ts';
import type { BaseDeps } from '../../../core/base/base-deps.ts';
import type { Clock } from '../../../core/base/clock.ts';
import type { PeerAddresses } from '../../../core/base/encoding/address-list.ts';
import { invalidInput, QuorateError } from '../../../core/base/errors.ts';
import type { BootstrapStore } from '../../../core/cluster/bootstrap/bootstrap-runner.ts';
import { isVoter } from '../../../core/raft/configuration/quorum.ts';
import type { LogBase, Membership } from '../../../core/raft/types.ts';
import { guardedClock, guardedDisk } from '../../../core/replica/checkpoints/guarded-store.ts';
import {
  closeOpened,
  type DataDirectory,
  type OpenedLog,
} from '../../../core/replica/data-directory.ts';
import {
  type Identity,
  loadAddressBook,
  saveAddressBook,
  saveBootstrap,
  saveIdentity,
} from '../../../core/storage/directory/directory-files.ts';
import type { DirectoryLock } from '../../../core/storage/directory/directory-lock.ts';
import { type NotesFile, openNotes } from '../../../core/storage/directory/member-notes.ts';
import type { CheckedDirectory } from '../../../core/storage/disk/checked-file.ts';
import {
  type DiskError,
  type Done,
  inSequence,
  type Step,
} from '../../../core/storage/disk/disk.ts';
import {
  attempted,
  diskErrorOf,
  logErrorText,
  promised,
} from '../../../core/storage/disk/disk-errors.ts';
import { NodeDisk } from '../../../core/storage/disk/node-disk.ts';
import { newestConfiguration } from '../../../core/storage/log/log-store.ts';
import { createWal, type OpenedWal, openWal } from '../../../core/storage/log/open-wal.ts';
import { Scrubber } from '../../../core/storage/log/scrubber.ts';
import type { WalDeps } from '../../../core/storage/log/wal-options.ts';
import { openIncoming } from '../../../core/storage/snapshots/incoming-files.ts';
import { installSnapshot } from '../../../core/storage/snapshots/installing.ts';
import type {
  IncomingSnapshot,
  SnapshotOffer,
} from '../../../core/storage/snapshots/snapshot-store.ts';
import { addonPath } from '../../../core/storage/store/addon-path.ts';
import { LmdbStore } from '../../../core/storage/store/lmdb-store.ts';
import { generatePeerKey } from '../../../core/transport/libp2p/peer-key.ts';
import type { SignedBootstrap } from '../../../core/wire/bootstrap-record.ts';
import type { Machine } from '../../state/machine.ts';
import { countingSink } from '../../state/snapshots/state-codec.ts';
import { peekIdentity } from '../migrations/migrate-directory.ts';
import { randomHex, readBootstrap } from './bootstrap.ts';
import { ConsumedSnapshot } from './consumed-snapshot.ts';
import { rejectIfCopied } from './copy-mark.ts';
import { directoryAt, makeDirectory, takeLock } from './directory-access.ts';
import {
  freeSomeBlocks,
  hasMark,
  type Mark,
  makeMark,
  removeMarks,
  shortageIn,
  whenSpace,
} from './full-disk.ts';
import { asideName, freeBytesAt, setLogAside } from './log-aside.ts';
import { verifyStoreFile } from './received-store.ts';
import { keptBytesMaxFor, segmentBytesFor } from './segment-bytes.ts';
import { removeState, stateDirectories, withState } from './snapshots.ts';
import { migrateAtStart } from './start-migration.ts';
import { storeScrub } from './store-scrub.ts';

/** The path of a data directory, and the server and cluster to which it must belong. */
export interface DirectoryOptions {
  readonly path: string;
  readonly serverName: string;
  /** The cluster that the directory must belong to; null: the settings name none, so any is
   * accepted. */
  readonly clusterName: string | null;
  /** Rate at which files are checked for damage while a member runs. @default 0: never */
  readonly scrubBytesPerSecond?: number;
  /** Size of a segment of the log, unless the disk is small. @default 64 MiB */
  readonly segmentBytesMax?: number;
}

export interface DirectoryDeps extends BaseDeps, Pick<WalDeps, 'meters'> {
  /** Called when the log could not be written. It must end the process at once. */
  readonly fatal: (reason: string) => void;
  /** Rejects if the server must not start on the directory. It runs before a migration, so that the
   * older version can still start after a refusal. It must not write the identity. */
  readonly accept?: (directory: OpenDirectory) => Promise<void>;
}

/**
 * Opens or creates a data directory, and takes its lock. Migrates a directory of an older version.
 * Waits while the disk is full.
 * @param giveUp ends that wait, and a migration
 * @throws QuorateError with one line: unreadable, in use, damaged, or of another cluster.
 */
export async function openDataDirectory(
  options: DirectoryOptions,
  deps: DirectoryDeps,
  giveUp?: AbortSignal,
): Promise<OpenDirectory> {
  const { path, clusterName } = options;
  // Without the storage engine, a server must fail now, and not once a cluster has admitted it.
  addonPath();
  const directory = await whenSpace(() => openOnce(options, deps), deps, giveUp);
  try {
    await deps.accept?.(directory);
    await migrateAtStart(directoryAt(path), clusterName, deps, giveUp);
    return directory;
  } catch (error) {
    await directory.close();
    throw error;
  }
}

async function openOnce(options: DirectoryOptions, deps: DirectoryDeps): Promise<OpenDirectory> {
  const { path } = options;
  makeDirectory(path);
  const { log, fatal } = deps;
  const lock = await takeLock(path, {
    lost: fatal,
    freeSpace: () => freeSomeBlocks(path),
    watching: (holder) => {
      const event = 'waiting a few seconds: another process may still use the data directory';
      log.info({ holder }, event);
    },
  });
  const disk = new NodeDisk({
    outOfFiles: (error) => {
      const event = 'too many open files: disk access is paused; increase the limit (ulimit -n)';
      log.error({ error }, event);
    },
  });
  try {
    const contents = await readDirectory(options, directoryAt(path, disk), deps);
    return new OpenDirectory(options, { ...deps, lock, disk }, contents);
  } catch (error) {
    disk.close();
    lock.release();
    throw error;
  }
}

/** The dependencies of an open data directory, with the lock and the disk that it releases when it
 * closes. */
interface HeldDeps extends DirectoryDeps {
  readonly lock: DirectoryLock;
  readonly disk: NodeDisk;
}

/** Reads the small files of a directory, and checks that it is this server's. */
async function readDirectory(
  options: DirectoryOptions,
  checked: CheckedDirectory,
  { clock, log }: DirectoryDeps,
) {
  const { path, clusterName } = options;
  const written = await peekIdentity(checked, clusterName);
  if (written === null) rejectUnownedFiles(path);
  let identity = written ?? (await newIdentity());
  const belongsTo = identity.membership?.clusterName;
  if (belongsTo !== undefined && clusterName !== null && belongsTo !== clusterName) {
    throw new QuorateError(
      'WRONG_CLUSTER',
      `data directory ${path} belongs to cluster "${belongsTo}", not "${clusterName}": to join ` +
        `"${clusterName}", move the directory away (if no client has written, --peers without ` +
        '--cluster is enough); to keep its data, start with --cluster ' +
        `${belongsTo} (make: CLUSTER; quorate etcd: --initial-cluster-token)`,
    );
  }
  rejectIfCopied(path, identity.incarnation);
  const { membership, incarnation } = identity;
  const isDiscarded = membership !== null && hasMark(path, 'discarded', incarnation);
  if (isDiscarded) {
    identity = successorOf(membership, await generatePeerKey(), path, clock);
    await removeState(path);
  } else if (hasMark(path, 'distrusted', incarnation)) {
    identity = { ...identity, error: 'the state of this member was found to be wrong' };
  }
  if (identity.former !== undefined) setLogAside(path, identity.former, log);
  const signed = await readBootstrap(options, checked, identity, log);
  const addresses = await new Promise<readonly PeerAddresses[]>((resolve) => {
    loadAddressBook(checked, log, resolve);
  });
  return { identity, isWritten: written !== null && !isDiscarded, signed, addresses };
}

async function newIdentity(): Promise<Identity> {
  return { privateKey: await generatePeerKey(), incarnation: randomHex(), membership: null };
}

/** The identity with which a server starts over when its member is gone. */
function successorOf(
  { clusterName, clusterId, memberId }: Membership,
  privateKey: Uint8Array,
  path: string,
  clock: Clock,
) {
  const log = asideName(path, memberId, clock.wallMillis());
  const former = { clusterName, clusterId, memberId, log };
  return { privateKey, incarnation: randomHex(), membership: null, former } satisfies Identity;
}

/** Throws if a directory without identity.json has a log or a state. A server writes its identity
 * first, so such files are not its own, and a new server must not delete them. */
function rejectUnownedFiles(path: string): void {
  if (fs.existsSync(`${path}/log`)) {
    throw new QuorateError(
      'DAMAGED',
      `${path} has a log but no identity.json: restore that file, or move the directory away ` +
        'and start again',
    );
  }
  const name = stateDirectories.find((each) => fs.existsSync(`${path}/${each}`));
  if (name === undefined) return;
  const advice = 'move it away, or name an empty directory with --data';
  throw invalidInput(`a new server would delete ${path}/${name}: ${advice}`);
}

/** A data directory that this process has opened and locked. */
export class OpenDirectory implements DataDirectory<Machine>, BootstrapStore {
  /** The bootstrap record that this server has signed to create a cluster with others; null:
   * none. */
  readonly signed: SignedBootstrap | null;
  /** The LMDB store that was opened last, which may be closed by now; null: none was opened yet. */
  store: LmdbStore | null = null;
  /** The last known addresses of peers. At the start they come from peers.json. */
  addresses: readonly PeerAddresses[];
  /** The size of one segment file of the write-ahead log, bytes. */
  readonly segmentBytes: number;
  /** How much of the log the disk can keep for servers that are behind, bytes. */
  readonly keptBytesMax: number;
  readonly #options: DirectoryOptions;
  readonly #deps: HeldDeps;
  readonly #files: ReturnType<typeof directoryAt>;
  #identity: Identity;
  /** Whether identity.json has the identity. A new server has it only in memory at first, and so
   * does a server that starts over on a full disk. */
  #isWritten: boolean;
  /** Resolves when all queued writes of the small JSON files (identity, bootstrap, peers) have
   * ended. */
  #writing: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(
    options: DirectoryOptions,
    deps: HeldDeps,
    contents: Awaited<ReturnType<typeof readDirectory>>,
  ) {
    this.#options = options;
    this.#deps = deps;
    this.#files = directoryAt(options.path, deps.disk);
    this.#identity = contents.identity;
    this.#isWritten = contents.isWritten;
    this.signed = contents.signed;
    this.addresses = contents.addresses;
    this.segmentBytes = segmentBytesFor(options.path, options.segmentBytesMax);
    this.keptBytesMax = keptBytesMaxFor(options.path);
  }

  get identity(): Identity {
    return this.#identity;
  }

  /** The server's membership; null: it is in no cluster. */
  get membership(): Membership | null {
    return this.#identity.membership;
  }

  /** The name of the cluster to which this directory is bound; null: it is bound to none. */
  get clusterName(): string | null {
    const { membership, former } = this.#identity;
    return (membership ?? former ?? this.signed?.record)?.clusterName ?? null;
  }

  /**
   * Opens the log of a member, and its store. Waits while the disk has no space for that.
   * @param giveUp ends the wait
   * @throws QuorateError when it is damaged, missing, or of another server.
   */
  openLog(membership: Membership, giveUp?: AbortSignal): Promise<OpenedLog<Machine>> {
    const { error } = this.#identity;
    if (error === undefined)
      return whenSpace(() => this.#openLog(membership, giveUp), this.#deps, giveUp);
    const todo = 'move the directory away and start this server again, or let it repair itself';
    const message = `${this.#options.path}: ${error}; ${todo}`;
    return Promise.reject(new QuorateError('DAMAGED', message));
  }

  async #openLog(membership: Membership, signal?: AbortSignal): Promise<OpenedLog<Machine>> {
    const opened = await promised<OpenedWal>(
      (done) => openWal(this.#walOptions(membership), this.#walDeps(), done),
      {
        ENOENT:
          'restore that directory from a copy, or move the data directory away and start again',
        EACCES: 'allow the user of this server to read and write it',
      },
    );
    const { members } = newestConfiguration(opened.recovered).configuration;
    const name = members.find(({ id }) => id === membership.memberId)?.name;
    const { path, serverName } = this.#options;
    if (name !== undefined && name !== serverName) {
      await new Promise<void>((closed) => opened.store.close(closed));
      throw new QuorateError(
        'WRONG_CLUSTER',
        `data directory ${path} belongs to server "${name}", not "${serverName}": use another ` +
          `directory, or --id ${name}`,
      );
    }
    return this.#withState(membership, opened, signal);
  }

  keepIdentity(done: Done): void {
    if (this.#isWritten) done(null);
    else this.#saveIdentity((identity) => identity, done);
  }

  /** Creates an empty log, then makes this server the member that owns it, durably. Waits while the
   * disk is full.
   * @param giveUp ends that wait */
  initializeLog(
    membership: Membership,
    base: LogBase,
    giveUp?: AbortSignal,
  ): Promise<OpenedLog<Machine>> {
    const initialize = async (): Promise<OpenedLog<Machine>> => {
      // The identity is written first. After a crash, a log without an identity would count as a
      // damaged directory.
      await promised((done) => this.keepIdentity(done));
      const opened = await promised<OpenedLog<Machine>>((done) =>
        this.createLog(membership, base, done),
      );
      await promised((done) => this.saveMembership(membership, done)).catch(async (error) => {
        await new Promise<void>((closed) => closeOpened(opened, closed));
        throw error;
      });
      return opened;
    };
    return whenSpace(initialize, this.#deps, giveUp);
  }

  createLog(
    membership: Membership,
    base: LogBase,
    done: (error: DiskError | null, opened: OpenedLog<Machine> | null) => void,
  ): void {
    const options = this.#walOptions(membership);
    const { path } = this.#options;
    const failed = ({ code = 'EIO', message }: NodeJS.ErrnoException): void => {
      done({ code, message }, null);
    };
    const create = (): void => {
      createWal(options, base, this.#walDeps(), (error, opened) => {
        if (opened === null) return done(error, null);
        this.#withState(membership, opened).then(
          (whole) => process.nextTick(done, null, whole),
          (failure) => process.nextTick(done, diskErrorOf(failure), null),
        );
      });
    };
    // A log without a membership in the identity is left over from an interrupted attempt to join.
    // Nothing in it was ever acknowledged.
    removeState(path)
      .then(() => removeMarks(path))
      .then(() => fs.promises.rm(options.directory, { recursive: true, force: true }))
      .then(create, failed);
  }

  openIncoming(
    offer: SnapshotOffer,
    signal: AbortSignal,
    done: (error: DiskError | null, incoming: IncomingSnapshot | null) => void,
  ): void {
    const { membership } = this.#identity;
    assert(membership !== null, 'only a member is sent a snapshot');
    const { directory: logDirectory, segmentBytesMax } = this.#walOptions(membership);
    const directory = this.#files;
    const target = { directory, logDirectory, owner: membership, segmentBytesMax };
    openIncoming({ ...target, signal, verifyStoreFile, countingSink }, offer, done);
  }

  installIncoming(
    membership: Membership,
    signal: AbortSignal,
    done: (error: DiskError | null, opened: OpenedLog<Machine> | null) => void,
  ): void {
    installSnapshot(this.#files, this.#walOptions(membership), this.#walDeps(), (error) => {
      // This bypasses the check in `openLog` for the mark that `distrust` writes. So a member whose
      // state was found wrong during the installation can still shut down in order.
      this.#openLog(membership, signal).then(
        (opened) => done(error, opened),
        (problem: unknown) => done(diskErrorOf(problem), null),
      );
    });
  }

  saveMembership(membership: Membership, done: Done): void {
    this.#saveIdentity(
      ({ privateKey, incarnation }) => ({ privateKey, incarnation, membership }),
      done,
    );
  }

  /**
   * Lets this server start over as a new one, with a new incarnation. Renames its log, which must
   * be closed, or deletes it on a full disk. If this is interrupted, the next opening of the
   * directory completes it.
   * @param options.privateKey a new key if the cluster does not know that the old member is gone,
   * because two members cannot have one key
   * @param options.giveUp ends a wait for disk space
   */
  async setAside(
    membership: Membership,
    options: { readonly privateKey?: Uint8Array; readonly giveUp?: AbortSignal } = {},
  ): Promise<void> {
    const { privateKey = this.#identity.privateKey, giveUp } = options;
    const { clock, log } = this.#deps;
    const { path } = this.#options;
    const fresh = successorOf(membership, privateKey, path, clock);
    const change = ({ restored }: Identity) => ({ ...fresh, ...(restored && { restored }) });
    const freeBytes = freeBytesAt(path);
    const isSaved = await whenSpace(
      () => this.#saveOrMark(change, 'discarded'),
      this.#deps,
      giveUp,
    );
    // The state is normally deleted with the next log. It goes now if the identity needs its space.
    if (!isSaved) await removeState(path);
    setLogAside(path, fresh.former, log, freeBytes);
  }

  /**
   * Gives the directory a new identity without a cluster, durably, after its server has abandoned
   * an unused cluster. The log must be closed; it is deleted when the next log is created. The key
   * is new, because a copy of this directory may abandon its cluster too.
   * @param giveUp ends a wait for disk space
   */
  async reset(giveUp: AbortSignal): Promise<void> {
    const empty = await newIdentity();
    await this.#saveIdentityWhenSpace(() => empty, giveUp);
  }

  /** Changes identity.json durably. On a full disk it waits for space, until `giveUp`. */
  #saveIdentityWhenSpace(change: (old: Identity) => Identity, giveUp?: AbortSignal): Promise<void> {
    return whenSpace(
      () => promised((done) => this.#saveIdentity(change, done)),
      this.#deps,
      giveUp,
    );
  }

  /** Durably marks the directory's state as wrong. Until `setAside`, `openLog` refuses the
   * directory.
   * @param error the reason, in one line */
  async distrust(error: string): Promise<void> {
    await this.#saveOrMark((identity) => ({ ...identity, error }), 'distrusted');
  }

  /** Changes the identity durably. If the disk has no space for that, the change is only in memory,
   * and a mark lets the next start repeat it.
   * @returns whether identity.json was written */
  async #saveOrMark(change: (old: Identity) => Identity, mark: Mark): Promise<boolean> {
    try {
      await promised((done) => this.#saveIdentity(change, done));
      return true;
    } catch (error) {
      // A mark cannot say which cluster a restored server joins.
      if (shortageIn(error) === null || this.#identity.restored !== undefined) throw error;
      makeMark(this.#options.path, mark, this.#identity.incarnation);
      this.#identity = change(this.#identity);
      this.#isWritten = false;
      return false;
    }
  }

  /** Durably records the names of the servers that were restored together with this one
   * (cluster/bootstrap/rules/restored-start.ts). */
  saveGroup(group: readonly string[], done: Done): void {
    const { restored } = this.#identity;
    assert(restored !== undefined, 'only a restored server has a group');
    this.#saveIdentity((identity) => ({ ...identity, restored: { ...restored, group } }), done);
  }

  saveBootstrap(bootstrap: SignedBootstrap, done: Done): void {
    const save: Step = (saved) => saveBootstrap(this.#files, bootstrap, saved);
    inSequence([(next) => this.keepIdentity(next), (next) => this.#write(save, next)], done);
  }

  saveIncarnation(incarnation: string, done: Done): void {
    // The bootstrap record that the old incarnation signed need not be deleted: `readBootstrap`
    // ignores a record of another incarnation.
    this.#saveIdentity((identity) => ({ ...identity, incarnation }), done);
  }

  saveAddresses(addressBook: readonly PeerAddresses[]): void {
    // Addresses may still arrive after `close`, when another process may already use the directory.
    if (this.#isClosed) return;
    this.addresses = addressBook;
    const saveIfLatest: Step = (done) => {
      if (this.addresses === addressBook) saveAddressBook(this.#files, addressBook, done);
      else done(null);
    };
    this.#write(saveIfLatest, (error) => {
      if (error !== null) this.#deps.log.warn({ error: error.message }, 'address book not saved');
    });
  }

  /** Waits for pending writes, and then releases the directory's lock. A late write would collide
   * with the next process, which uses the same file names. The log must be closed before. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#writing;
    this.#deps.disk.close();
    this.#deps.lock.release();
  }

  /** Writes one small file at a time, since all versions of a file use the same temporary name. */
  #write(write: Step, done: Done): void {
    this.#writing = this.#writing.then(async () => {
      const [error] = await attempted(write);
      // `done` runs outside the promise, so that an error that it throws is an ordinary uncaught
      // exception, and does not break the chain of writes.
      process.nextTick(done, error);
    });
  }

  /** Queues a durable change of identity.json.
   * @param change gets the identity as all earlier queued writes have left it */
  #saveIdentity(change: (identity: Identity) => Identity, done: Done): void {
    this.#write((saved) => {
      const identity = { ...change(this.#identity), serverName: this.#options.serverName };
      saveIdentity(this.#files, identity, (error) => {
        if (error === null) {
          this.#identity = identity;
          this.#isWritten = true;
        }
        saved(error);
      });
    }, done);
  }

  /** Opens the state that belongs to an opened log, and adds a scrubber, which checks the files of
   * both for damage while they are in use. */
  async #withState(
    membership: Membership,
    wal: OpenedWal,
    signal?: AbortSignal,
  ): Promise<OpenedLog<Machine>> {
    const { path, scrubBytesPerSecond: bytesPerSecond = 0 } = this.#options;
    const { clock, log } = this.#deps;
    const votes = isVoter(newestConfiguration(wal.recovered).configuration, membership.memberId);
    const consumed = votes ? undefined : new ConsumedSnapshot({ clock, log, signal });
    const opened = await withState(path, membership.clusterId, wal, { log, signal, consumed });
    const { engine } = opened.state.store;
    assert(engine instanceof LmdbStore, 'a data directory has a store on disk');
    this.store = engine;
    const store = storeScrub(engine, opened.state.store, log);
    const scrub = new Scrubber(path, { bytesPerSecond }, { ...this.#files, clock, store });
    const notes = await new Promise<NotesFile>((done) =>
      openNotes(this.#files, membership, log, done),
    );
    return { ...opened, scrub, notes };
  }

  #walOptions({ clusterId, memberId }: Membership) {
    const directory = `${this.#options.path}/log`;
    return { directory, clusterId, memberId, segmentBytesMax: this.segmentBytes };
  }

  #walDeps(): WalDeps {
    const { log, fatal, meters } = this.#deps;
    const disk = guardedDisk(this.#deps.disk, log);
    const clock = guardedClock(this.#deps.clock, log);
    const onFatal = (error: DiskError): void => fatal(logErrorText(error));
    return { disk, meters, checksum: this.#files.checksum, clock, log, onFatal };
  }
}
