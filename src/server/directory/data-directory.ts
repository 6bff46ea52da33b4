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
 *   log/             the write-ahead log
 *   store/           the state of the machine at an entry of that log
 *   snapshots/       a snapshot that is to be loaded into a new store
 *   incoming/        a snapshot that another server is sending
 */

import * as fs from 'node:fs';
import { crc32 as checksum } from 'node:zlib';
import { assert } from '../../base/assert.js';
import type { SignedBootstrap } from '../../base/bootstrap-record.js';
import type { Clock } from '../../base/clock.js';
import { QuorateError } from '../../base/errors.js';
import type { Log } from '../../base/log.js';
import { generatePeerKey } from '../../p2p/peer-key.js';
import type { LogBase, Membership } from '../../raft/types.js';
import type { DataDirectory, OpenedLog } from '../../replica/data-directory.js';
import type { BootstrapStore } from '../../replica/join/bootstrap-runner.js';
import {
  type Identity,
  loadAddressBook,
  loadIdentity,
  saveAddressBook,
  saveBootstrap,
  saveIdentity,
} from '../../storage/directory/directory-files.js';
import type { DirectoryLock } from '../../storage/directory/directory-lock.js';
import type { CheckedDirectory } from '../../storage/disk/checked-file.js';
import type { DiskError, Done } from '../../storage/disk/disk.js';
import { NodeDisk } from '../../storage/disk/node-disk.js';
import { reserveName } from '../../storage/log/disk-space-guard.js';
import { createWal, type OpenedWal, openWal } from '../../storage/log/open-wal.js';
import type { WalDeps, WalOptions } from '../../storage/log/wal-options.js';
import { settleLog } from '../../storage/offline/rescue.js';
import { Scrubber } from '../../storage/offline/scrubber.js';
import { openIncoming } from '../../storage/snapshots/incoming-files.js';
import { installSnapshot } from '../../storage/snapshots/installing.js';
import type { IncomingSnapshot, SnapshotOffer } from '../../storage/snapshots/snapshot-store.js';
import { LmdbStore } from '../../storage/store/lmdb-store.js';
import type { PeerAddresses } from '../../wire/peer/peer-messages.js';
import { rejectIfCopied } from '../copies/copy-mark.js';
import { randomHex, readBootstrap } from './bootstrap.js';
import { makeDirectory, takeLock } from './directory-access.js';
import { diskErrorOf, finished, logErrorText, promised } from './disk-errors.js';
import { asideName, setLogAside } from './log-aside.js';
import { PreparedLog, removePrepared } from './prepared-log.js';
import { segmentBytesFor } from './segment-bytes.js';
import { newHash, removeState, withState } from './snapshots.js';
import { storeScrub } from './store-scrub.js';

/** The directory and its expected owner. */
export interface DirectoryOptions {
  readonly path: string;
  readonly serverName: string;
  readonly clusterName: string;
  /** Rate at which files are checked for damage while a member runs. @default 0: never */
  readonly scrubBytesPerSecond?: number;
}

export interface DirectoryDeps extends Pick<WalDeps, 'meters'> {
  readonly clock: Clock;
  readonly log: Log;
  /** Called when the log could not be written. It must end the process at once. */
  readonly fatal: (reason: string) => void;
}

/**
 * Opens or creates a data directory, and takes its lock.
 * @throws QuorateError with one line: unreadable, in use, damaged, or of another cluster.
 */
export async function openDataDirectory(
  options: DirectoryOptions,
  deps: DirectoryDeps,
): Promise<OpenDirectory> {
  const { path } = options;
  makeDirectory(path);
  const { log, fatal } = deps;
  const lock = await takeLock(path, {
    lost: fatal,
    reserve: `${path}/log/${reserveName}`,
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
    return await readDirectory(options, { lock, disk, ...deps });
  } catch (error) {
    disk.close();
    lock.release();
    throw error;
  }
}

/** What is held while the directory is open. */
interface HeldDeps extends DirectoryDeps {
  readonly lock: DirectoryLock;
  readonly disk: NodeDisk;
}

/** The name of the cluster that a data directory is for; undefined: none, or it is unreadable. */
export function clusterNameIn(directory: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    loadIdentity({ disk: new NodeDisk(), directory, checksum }, (_error, identity) => {
      resolve((identity?.membership ?? identity?.restored)?.clusterName);
    });
  });
}

async function readDirectory(options: DirectoryOptions, deps: HeldDeps): Promise<OpenDirectory> {
  const { disk } = deps;
  const checked = { disk, directory: options.path, checksum };
  const { path, clusterName } = options;
  const written = await promised<Identity | null>((done) => loadIdentity(checked, done), {
    DAMAGED: 'restore that file from a copy, or move the directory away and start again',
  });
  if (written === null && fs.existsSync(`${path}/log`)) {
    throw new QuorateError(
      'DAMAGED',
      `${path} has a log but no identity.json: restore that file, or move the directory away ` +
        'and start again',
    );
  }
  const identity = written ?? {
    privateKey: await generatePeerKey(),
    incarnation: randomHex(),
    membership: null,
  };
  const belongsTo = identity.membership?.clusterName;
  if (belongsTo !== undefined && belongsTo !== clusterName) {
    throw new QuorateError(
      'WRONG_CLUSTER',
      `data directory ${path} belongs to cluster "${belongsTo}", not "${clusterName}": to join ` +
        `"${clusterName}", move the directory away; to keep its data, start with --cluster ` +
        `${belongsTo} (make: CLUSTER; quorate etcd: --initial-cluster-token)`,
    );
  }
  rejectIfCopied(path, identity.incarnation);
  if (identity.former !== undefined) setLogAside(path, identity.former, deps.log);
  removePrepared(path);
  const signed = await readBootstrap(options, checked, identity, deps.log);
  const addresses = await new Promise<readonly PeerAddresses[]>((resolve) => {
    loadAddressBook(checked, deps.log, resolve);
  });
  const isWritten = written !== null;
  return new OpenDirectory(options, { ...deps, identity, isWritten, signed, addresses });
}

interface OpenDirectoryDeps extends HeldDeps {
  readonly identity: Identity;
  /** Whether the identity is on disk. */
  readonly isWritten: boolean;
  readonly signed: SignedBootstrap | null;
  readonly addresses: readonly PeerAddresses[];
}

/** A data directory that this process has opened and locked. */
export class OpenDirectory implements DataDirectory, BootstrapStore {
  /** What this incarnation has signed to create a cluster with others; null: nothing. */
  readonly signed: SignedBootstrap | null;
  /** The store that was opened last. It may be closed by now. */
  store: LmdbStore | null = null;
  /** Last known addresses of peers, as the previous run saved them. */
  addresses: readonly PeerAddresses[];
  /** Size of a segment of its log, bytes. */
  readonly segmentBytes: number;
  readonly #options: DirectoryOptions;
  readonly #deps: OpenDirectoryDeps;
  #identity: Identity;
  #isWritten: boolean;
  /** Callbacks that wait until the identity is on disk. */
  readonly #keeping: Done[] = [];
  readonly #prepared: PreparedLog;
  #addressesToSave: readonly PeerAddresses[] | null = null;
  #isSavingAddresses = false;
  /** Set by `close`; called when nothing is written. */
  #idle: (() => void) | null = null;

  constructor(options: DirectoryOptions, deps: OpenDirectoryDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#identity = deps.identity;
    this.#isWritten = deps.isWritten;
    this.signed = deps.signed;
    this.addresses = deps.addresses;
    this.segmentBytes = segmentBytesFor(options.path);
    const prepared = { directory: options.path, bytes: this.segmentBytes };
    this.#prepared = new PreparedLog(deps.disk, prepared, () => this.#maybeIdle());
  }

  get identity(): Identity {
    return this.#identity;
  }

  /** The server's membership; null: it is in no cluster. */
  get membership(): Membership | null {
    return this.#identity.membership;
  }

  /**
   * Opens the log of a member, and its store.
   * @throws QuorateError when it is damaged, missing, or of another server.
   */
  openLog(place: Membership): Promise<OpenedLog> {
    const { error } = this.#identity;
    if (error === undefined) return this.#openLog(place);
    const todo = 'move the directory away and start this server again, or let it repair itself';
    const message = `${this.#options.path}: ${error}; ${todo}`;
    return Promise.reject(new QuorateError('DAMAGED', message));
  }

  async #openLog(place: Membership): Promise<OpenedLog> {
    const { path: directory } = this.#options;
    await finished((done) => settleLog(this.#deps.disk, directory, place.clusterId, done));
    const opened = await promised<OpenedWal>(
      (done) => openWal(this.#walOptions(place), this.#walDeps(), done),
      {
        ENOENT:
          'restore that directory from a copy, or move the data directory away and start again',
        EACCES: 'allow the user of this server to read and write it',
      },
    );
    const { configurations, base } = opened.recovered;
    const newest = configurations[configurations.length - 1]?.configuration ?? base.configuration;
    const name = newest.members.find(({ id }) => id === place.memberId)?.name;
    const { path, serverName } = this.#options;
    if (name !== undefined && name !== serverName) {
      await new Promise<void>((closed) => opened.store.close(closed));
      throw new QuorateError(
        'WRONG_CLUSTER',
        `data directory ${path} belongs to server "${name}", not "${serverName}": use another ` +
          `directory, or --id ${name}`,
      );
    }
    return this.#readOver(await withState(path, place.clusterId, opened, this.#deps.log));
  }

  keepIdentity(done: Done): void {
    if (this.#isWritten) return done(null);
    this.#keeping.push(done);
    // Two saves at once would write the same temporary file.
    if (this.#keeping.length > 1) return;
    this.#saveIdentity(this.#identity, (error) => {
      for (const each of this.#keeping.splice(0)) each(error);
    });
  }

  /** Creates an empty log, then makes this server the member that owns it, durably. */
  async initializeLog(place: Membership, base: LogBase): Promise<OpenedLog> {
    // A log without an identity would be a damaged directory.
    await finished((done) => this.keepIdentity(done));
    const opened = await promised<OpenedLog>((done) => this.createLog(place, base, done));
    await finished((done) => this.saveMembership(place, done));
    return opened;
  }

  createLog(
    place: Membership,
    base: LogBase,
    done: (error: DiskError | null, opened: OpenedLog | null) => void,
  ): void {
    const options = this.#walOptions(place);
    const { path } = this.#options;
    const { log } = this.#deps;
    const failed = ({ code = 'EIO', message }: NodeJS.ErrnoException): void => {
      done({ code, message }, null);
    };
    const create = (prepared: string | null): void => {
      createWal(options, base, { ...this.#walDeps(), prepared }, (error, opened) => {
        if (opened === null) return done(error, null);
        withState(path, place.clusterId, opened, log).then(
          (whole) => process.nextTick(done, null, this.#readOver(whole)),
          (failure) => process.nextTick(done, diskErrorOf(failure), null),
        );
      });
    };
    // A log without a membership in the identity is left over from an interrupted attempt to join.
    // Nothing in it was ever acknowledged.
    removeState(path)
      .then(() => fs.promises.rm(options.directory, { recursive: true, force: true }))
      .then(() => this.#prepared.take(create), failed);
  }

  openIncoming(
    offer: SnapshotOffer,
    done: (error: DiskError | null, incoming: IncomingSnapshot | null) => void,
  ): void {
    const { membership } = this.#identity;
    assert(membership !== null, 'only a member is sent a snapshot');
    const { directory: logDirectory } = this.#walOptions(membership);
    const segmentBytesMax = this.segmentBytes;
    const directory = this.#checked();
    const order = { directory, newHash, logDirectory, owner: membership, segmentBytesMax };
    openIncoming(order, offer, done);
  }

  installIncoming(
    place: Membership,
    done: (error: DiskError | null, opened: OpenedLog | null) => void,
  ): void {
    installSnapshot(this.#checked(), this.#walOptions(place), this.#walDeps(), (error) => {
      // Ignores the mark of `distrust`, so that a member found wrong meanwhile can end in order.
      this.#openLog(place).then(
        (opened) => done(error, opened),
        (problem: unknown) => done(diskErrorOf(problem), null),
      );
    });
  }

  /** Creates the first segment of a log in advance, while the server looks for its cluster. */
  prepareLog(): void {
    this.#prepared.prepare();
  }

  saveMembership(place: Membership, done: Done): void {
    const { privateKey, incarnation } = this.#identity;
    this.#saveIdentity({ privateKey, incarnation, membership: place }, done);
  }

  /** Lets this server start over, with a new incarnation. Renames its log, which must be closed. If
   * this is interrupted, the next opening of the directory completes it.
   * @param privateKey a new one if the cluster does not know that the old member is gone: two
   * members cannot have one key. */
  async setAside(place: Membership, privateKey = this.#identity.privateKey): Promise<void> {
    const { clusterId, memberId } = place;
    const { clock, log } = this.#deps;
    const name = asideName(this.#options.path, memberId, clock.wallMillis());
    const former = { clusterId, memberId, log: name };
    const young = { privateKey, incarnation: randomHex(), membership: null, former };
    const { restored } = this.#identity;
    await finished((done) => this.#saveIdentity({ ...young, ...(restored && { restored }) }, done));
    setLogAside(this.#options.path, former, log);
  }

  /** Marks the directory, durably: until `setAside`, no start may continue from it.
   * @param error the reason, one line. */
  async distrust(error: string): Promise<void> {
    const identity = { ...this.#identity, error };
    await finished((done) => this.#saveIdentity(identity, done));
  }

  /** Writes the group of a restored server (membership/bootstrap/restored-start.ts), durably. */
  saveGroup(group: readonly string[], done: Done): void {
    const { restored } = this.#identity;
    assert(restored !== undefined, 'only a restored server has a group');
    this.#saveIdentity({ ...this.#identity, restored: { ...restored, group } }, done);
  }

  saveBootstrap(bootstrap: SignedBootstrap, done: Done): void {
    this.keepIdentity((error) => {
      if (error !== null) done(error);
      else saveBootstrap(this.#checked(), bootstrap, done);
    });
  }

  saveIncarnation(incarnation: string, done: Done): void {
    // The record that the old incarnation signed stays in its file, but is void from now on.
    this.#saveIdentity({ ...this.#identity, incarnation }, done);
  }

  saveAddresses(book: readonly PeerAddresses[]): void {
    // The last addresses may arrive when another process already uses the directory.
    if (this.#idle !== null) return;
    this.addresses = book;
    this.#addressesToSave = book;
    if (!this.#isSavingAddresses) this.#saveAddresses();
  }

  /** Saves one book at a time, since all use the same temporary file. Only the latest counts. */
  #saveAddresses(): void {
    const book = this.#addressesToSave;
    this.#addressesToSave = null;
    this.#isSavingAddresses = book !== null;
    if (book === null) return this.#maybeIdle();
    saveAddressBook(this.#checked(), book, (error) => {
      const { log } = this.#deps;
      if (error !== null) log.warn({ error: error.message }, 'address book not saved');
      this.#saveAddresses();
    });
  }

  /** Releases the directory when nothing is written there any more. The log must be closed
   * before. */
  async close(): Promise<void> {
    await new Promise<void>((idle) => {
      this.#idle = idle;
      this.#maybeIdle();
    });
    this.#deps.disk.close();
    this.#deps.lock.release();
  }

  /** Completes `close` when nothing is written: the next process uses the same names. */
  #maybeIdle(): void {
    if (!this.#prepared.isUnderWay && !this.#isSavingAddresses) this.#idle?.();
  }

  #saveIdentity(identity: Identity, done: Done): void {
    saveIdentity(this.#checked(), identity, (error) => {
      if (error === null) {
        this.#identity = identity;
        this.#isWritten = true;
      }
      done(error);
    });
  }

  /** Adds the scrubber, which checks the files of a log while it is in use. */
  #readOver(opened: OpenedLog): OpenedLog {
    const { path, scrubBytesPerSecond: bytesPerSecond = 0 } = this.#options;
    const { disk, clock, log } = this.#deps;
    const { engine } = opened.state.store;
    assert(engine instanceof LmdbStore, 'a data directory has a store on disk');
    this.store = engine;
    const store = storeScrub(engine, opened.state.store, log);
    const scrub = new Scrubber(path, { bytesPerSecond }, { disk, checksum, clock, store });
    return { ...opened, scrub };
  }

  #checked(): CheckedDirectory {
    return { disk: this.#deps.disk, directory: this.#options.path, checksum };
  }

  #walOptions({ clusterId, memberId }: Membership): WalOptions {
    const directory = `${this.#options.path}/log`;
    return { directory, clusterId, memberId, segmentBytesMax: this.segmentBytes };
  }

  #walDeps(): WalDeps {
    const { disk, clock, log, fatal, meters } = this.#deps;
    return {
      disk,
      meters,
      checksum,
      clock,
      log,
      onFatal: (error) => fatal(logErrorText(error)),
    };
  }
}
