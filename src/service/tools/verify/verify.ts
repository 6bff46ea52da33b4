/**
 * Verifies the data directory of a stopped server: reads everything that matters and reports what
 * is wrong. Operators verify before a start, and verify copies that are never started. The modules
 * of storage/ check each file. This module checks that the files fit together: the log belongs to
 * the identity, each snapshot belongs to the log, and a log without its beginning has a checkpoint
 * or a snapshot that covers the missing entries.
 *
 * Invariant: verifying changes nothing except the directory's lock, which it holds meanwhile.
 * Taking the lock settles an interrupted migration or `force-new-cluster`.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import type { Index, Membership } from '../../../core/raft/types.ts';
import { machineIn, truncatedLogAdvice } from '../../../core/replica/checkpoints/open-state.ts';
import { misfit, type SnapshotContext } from '../../../core/replica/consensus/restore.ts';
import type { SnapshotHeader } from '../../../core/storage/codecs/snapshot-codec.ts';
import {
  checkAddressBook,
  loadBootstrap,
  loadIdentity,
} from '../../../core/storage/directory/directory-files.ts';
import type { CheckedDirectory, CheckedDone } from '../../../core/storage/disk/checked-file.ts';
import type { DiskError } from '../../../core/storage/disk/disk.ts';
import { attempted, promised } from '../../../core/storage/disk/disk-errors.ts';
import {
  aboutFile,
  type CheckedLog,
  type CheckListener,
  checkLog,
  type Finding,
  unreadableText,
} from '../../../core/storage/offline/log-check.ts';
import {
  type ListedSnapshot,
  listSnapshots,
  snapshotsDirectory,
} from '../../../core/storage/snapshots/snapshot-files.ts';
import type { SnapshotSink } from '../../../core/storage/snapshots/snapshot-store.ts';
import { openStore } from '../../../core/storage/store/lmdb-store.ts';
import { storeError } from '../../../core/storage/store/store-error.ts';
import {
  type VerifyOptions,
  verifyFile,
  verifyStore,
} from '../../../core/storage/store/verifier.ts';
import { directoryAt, lockDataDirectory } from '../../server/data-directory/directory-access.ts';
import { receivedStoreFile, storeName } from '../../server/data-directory/snapshots.ts';
import { olderFormatOf } from '../../server/migrations/migrate-directory.ts';
import { machineFactory } from '../../state/restoring.ts';
import { countingSink } from '../../state/snapshots/state-codec.ts';
import { machineVersions } from '../../state/versions.ts';
import { withMigratedDirectory } from '../stopped-directory.ts';

export type { Finding } from '../../../core/storage/offline/log-check.ts';

/** The result of verifying a directory. */
export interface VerifiedDirectory {
  /** True if no finding of type `damage` was reported. */
  readonly isWhole: boolean;
  readonly bytes: number;
  /**
   * The server's membership; null if the server is in no cluster, or its identity cannot be read.
   */
  readonly membership: Membership | null;
  /** The range of log indexes that a start reads; null if there is no log, or the log cannot be
   * opened. */
  readonly log: { readonly first: number; readonly last: number } | null;
  /** The number of undamaged snapshots. */
  readonly snapshots: number;
}

/** Receives findings and progress. */
export interface VerifyListener {
  found(finding: Finding): void;
  /** Receives the bytes read so far, and the total bytes to read. */
  progress(bytes: number, total: number): void;
}

/** The advice for missing or damaged files without which the server cannot continue as the same
 * member. */
const identityAdvice =
  'restore the file from a copy, or move the directory away and let this server join again ' +
  'as a new member';

/**
 * Verifies a data directory.
 * @throws QuorateError when `path` is not a data directory, or a server runs on it.
 */
export async function verifyDirectory(
  path: string,
  listener: VerifyListener,
): Promise<VerifiedDirectory> {
  using _lock = await lockDataDirectory(path, ['identity.json', 'log', 'bootstrap.json']);
  const format = await olderFormatOf(directoryAt(path));
  if (format !== null) {
    const reason = `an older version has written it (format ${format})`;
    listener.found(aboutFile('remark', path, reason, 'nothing: the next start migrates it'));
  }
  const progress = listener.progress.bind(listener);
  return await withMigratedDirectory(path, tmpdir(), progress, (present) => {
    const named = (text: string): string => text.replaceAll(present, () => path);
    const found = (finding: Finding): void => {
      listener.found({ ...finding, file: named(finding.file), reason: named(finding.reason) });
    };
    return new Verification(present, { found, progress }).run();
  });
}

class Verification {
  readonly #path: string;
  readonly #listener: VerifyListener;
  #isWhole = true;
  #bytes = 0;
  #total = 0;

  constructor(path: string, listener: VerifyListener) {
    this.#path = path;
    this.#listener = listener;
  }

  async run(): Promise<VerifiedDirectory> {
    const membership = await this.#smallFiles();
    const directory = `${this.#path}/log`;
    this.#total = sizeOf(directory) + sizeOf(`${this.#path}/${snapshotsDirectory}`);
    // The total is only an estimate: the store's size includes free pages, which are not read.
    this.#total += sizeOf(`${this.#path}/${storeName}`);
    const log = await this.#log(directory, membership);
    const snapshots = await this.#snapshots(log, membership);
    if (log !== null && membership !== null) await this.#store(log, membership, snapshots > 0);
    const entries = log && { first: log.base.index + 1, last: log.lastIndex };
    return { isWhole: this.#isWhole, bytes: this.#bytes, membership, log: entries, snapshots };
  }

  #found(finding: Finding): void {
    if (finding.type === 'damage') this.#isWhole = false;
    this.#listener.found(finding);
  }

  #read(bytes: number): void {
    this.#bytes += bytes;
    this.#listener.progress(this.#bytes, Math.max(this.#total, this.#bytes));
  }

  /** Checks identity, bootstrap record and address book. @returns the identity's membership */
  async #smallFiles(): Promise<Membership | null> {
    const identity = await this.#checked('identity.json', loadIdentity, identityAdvice);
    if (identity === null && this.#isWhole && fs.existsSync(`${this.#path}/log`)) {
      this.#report('damage', 'identity.json', 'it is missing, and there is a log', identityAdvice);
    }
    if (identity?.error !== undefined) {
      const todo = 'start this server while its cluster has a leader: it repairs itself';
      this.#report('damage', 'identity.json', identity.error, todo);
    }
    const membership = identity?.membership ?? null;
    const moveAway =
      membership !== null
        ? 'nothing: a member no longer needs it, and the next start sets it aside'
        : 'move the directory away and start this server again';
    await this.#checked('bootstrap.json', loadBootstrap, moveAway);
    const remove = 'delete that file: it is created again';
    await this.#checked('peers.json', checkAddressBook, remove, 'remark');
    if (fs.existsSync(`${this.#path}/ran-twice.json`)) {
      const reason = 'a copy of this directory was in use: no server starts here';
      this.#report('remark', 'ran-twice.json', reason, 'see "A copied data directory"');
    }
    return membership;
  }

  async #checked<T>(
    name: string,
    load: (directory: CheckedDirectory, done: CheckedDone<T>) => void,
    todo: string,
    type: Finding['type'] = 'damage',
  ): Promise<T | null> {
    const [error, value] = await attempted<T>((done) => load(directoryAt(this.#path), done));
    if (error !== null) this.#report(type, name, unreadableText(error), todo);
    return value;
  }

  async #log(directory: string, membership: Membership | null): Promise<CheckedLog | null> {
    if (!fs.existsSync(directory)) {
      if (membership !== null) this.#report('damage', 'log', 'it is missing', identityAdvice);
      return null;
    }
    const listener: CheckListener = {
      found: (finding) => this.#found(finding),
      read: (_file, bytes) => this.#read(bytes.length),
    };
    return await checkLog({ ...directoryAt(directory), owner: membership }, listener);
  }

  /** Checks the snapshot files, and that they belong to the log.
   * @returns the number of undamaged snapshots */
  async #snapshots(log: CheckedLog | null, membership: Membership | null): Promise<number> {
    const admit = (header: SnapshotHeader, index: Index): SnapshotSink | string => {
      if (header.base.index !== index) return `it is of entry ${header.base.index}`;
      return (log && validateSnapshot(header, log, membership ?? header)) ?? countingSink;
    };
    const listed = await promised<readonly ListedSnapshot[]>((done) => {
      listSnapshots(this.#path, directoryAt(this.#path), admit, done);
    });
    for (const each of listed) {
      this.#read(fs.statSync(each.file).size);
      if ('read' in each) continue;
      const { file, error } = each;
      const type = error.code === 'NOT_ADMITTED' ? 'remark' : 'damage';
      const todo = 'delete that file: a server needs it only if it has no store';
      this.#found(aboutFile(type, file, error.message.replace(`${file}: `, ''), todo));
    }
    return listed.filter((each) => 'read' in each).length;
  }

  /** Checks the store, which holds the state at the last checkpoint. A missing store is damage only
   * if neither a snapshot nor a complete log can rebuild it. */
  async #store(log: CheckedLog, { clusterId }: Membership, hasSnapshot: boolean): Promise<void> {
    const options = { onProgress: (bytes: number) => this.#read(bytes) };
    // If the server stopped during an installation, its next start makes this file the store.
    const received = receivedStoreFile(this.#path, log.base.index);
    const error = fs.existsSync(received)
      ? await verifyFile(received, options)
      : await validateStore(`${this.#path}/${storeName}`, log, clusterId, options);
    if (error === null) return;
    if (error.code === 'LOG_TRUNCATED') {
      return this.#report('damage', 'log', error.message, truncatedLogAdvice);
    }
    const isReplaceable = hasSnapshot || log.base.index === log.origin.index;
    if (isReplaceable && (error.code === 'ENOENT' || error.code === 'NOT_ADMITTED')) return;
    const todo = isReplaceable
      ? 'delete that directory: the next start builds it again'
      : 'let this server repair itself from the other members; without any, restore a backup';
    this.#report('damage', storeName, error.message, todo);
  }

  #report(type: Finding['type'], name: string, reason: string, todo: string): void {
    this.#found(aboutFile(type, `${this.#path}/${name}`, reason, todo));
  }
}

/** Returns why a store is damaged or does not belong to this log; null if the store is good. */
export async function validateStore(
  directory: string,
  recovered: SnapshotContext['recovered'],
  clusterId: string,
  options: VerifyOptions,
): Promise<DiskError | null> {
  if (!fs.existsSync(directory)) return { code: 'ENOENT', message: 'it is missing' };
  // `verifyStore` runs first, in a child process, because a damaged page may crash the storage
  // engine.
  const error = await verifyStore(directory, options);
  if (error !== null) return error;
  const store = await openStore(directory, { readOnly: true }).catch(storeError);
  if ('code' in store) return store;
  const found = machineIn(store, {
    machines: machineFactory,
    clusterId,
    recovered,
    newestVersion: machineVersions.newest,
  });
  await new Promise<void>((closed) => store.close(closed));
  return 'code' in found ? found : null;
}

/** Returns why a snapshot does not belong to this log; null if it belongs to the log. */
function validateSnapshot(
  header: SnapshotHeader,
  recovered: CheckedLog,
  { clusterId }: Pick<Membership, 'clusterId'>,
): string | null {
  const error = misfit(header, { clusterId, recovered, newestVersion: machineVersions.newest });
  const { index } = recovered.base;
  return error ?? (header.base.index === index ? null : `the log begins at entry ${index}`);
}

/** The total size of a directory's files, bytes; 0 if the directory does not exist. */
function sizeOf(directory: string): number {
  if (!fs.existsSync(directory)) return 0;
  let bytes = 0;
  for (const name of fs.readdirSync(directory)) bytes += fs.statSync(`${directory}/${name}`).size;
  return bytes;
}
