/**
 * Opens the data directory of a stopped member, for an operator whose cluster has lost its
 * majority. Reports which member the directory belongs to, where its log ends and which servers to
 * ask. Rebuilds the cluster by taking a backup of the directory, restoring the backup, and putting
 * the result in the place of the old data. The rules are in cluster/bootstrap/rules/quorum-loss.ts,
 * and the last step is in storage/offline/directory-switch.ts. The directory is locked while it is
 * open here. Opening changes the log only as a start of the server does.
 *
 * Invariant: the rebuilt cluster has a new id, so old members can never vote in it.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import type { PeerAddresses } from '../../../core/base/encoding/address-list.ts';
import { invalidInput, QuorateError } from '../../../core/base/errors.ts';
import { silentLog } from '../../../core/base/log.ts';
import {
  type AskedServer,
  rebuildError,
  rebuildLosses,
  type Survivor,
  votingMembers,
} from '../../../core/cluster/bootstrap/rules/quorum-loss.ts';
import { loadAddressBook } from '../../../core/storage/directory/directory-files.ts';
import type { DirectoryLock } from '../../../core/storage/directory/directory-lock.ts';
import { isOutOfSpace } from '../../../core/storage/disk/disk.ts';
import { diskErrorOf } from '../../../core/storage/disk/disk-errors.ts';
import { newestConfiguration } from '../../../core/storage/log/log-store.ts';
import {
  asideDirectory,
  commitSwitch,
  switchPaths,
} from '../../../core/storage/offline/directory-switch.ts';
import type { VerifyOptions } from '../../../core/storage/store/verifier.ts';
import { peerIdOfKey } from '../../../core/transport/libp2p/peer-key.ts';
import type { ClusterStatus } from '../../proto/client/client-messages.ts';
import {
  directoryAt,
  lockDataDirectory,
  makeDirectory,
  settleSwitch,
} from '../../server/data-directory/directory-access.ts';
import { storeName } from '../../server/data-directory/snapshots.ts';
import { migrateDirectory } from '../../server/migrations/migrate-directory.ts';
import { memberIdentity, openStoppedLog, withMigratedDirectory } from '../stopped-directory.ts';
import { temporaryPath } from '../temporary-path.ts';
import { validateStore } from '../verify/verify.ts';
import type { Reported } from './backup.ts';
import { restoreBackup } from './restore-backup.ts';
import { saveLocked } from './stopped-backup.ts';

/** The status of another server, as the client library returns it. */
export type AnsweredStatus = Pick<
  ClusterStatus,
  'clusterId' | 'leader' | 'lastTerm' | 'lastIndex' | 'self'
>;

/** The report that an operator sees before confirming `force-new-cluster`. */
export type RebuildReport = ReturnType<SurvivorDirectory['report']>;

/** The result of `force-new-cluster`. */
export interface RebuiltCluster {
  readonly clusterId: string;
  /** The index at which the new cluster's log begins. */
  readonly index: number;
  /** The directory to which the old data was moved. */
  readonly aside: string;
}

/**
 * Locks and opens the data directory of a stopped member. Opening changes only what any start of
 * the server changes.
 * @param options the options for verifying the member's store
 * @throws QuorateError when the directory is missing or damaged, or a server runs on it.
 */
export async function openSurvivor(
  path: string,
  options: VerifyOptions = {},
): Promise<SurvivorDirectory> {
  const lock = await lockDataDirectory(path);
  try {
    const read = (present: string) => readSurvivor(present, options);
    const parts = await withMigratedDirectory(path, tmpdir(), progressBy(options), read);
    return new SurvivorDirectory({ ...parts, path }, lock);
  } catch (error) {
    lock.release();
    throw error;
  }
}

async function readSurvivor(path: string, options: VerifyOptions) {
  const identity = await memberIdentity(path, 'there is nothing to rebuild');
  const { store: log, recovered } = await openStoppedLog(path, identity.membership);
  await new Promise<void>((closed) => log.close(closed));
  const store = `${path}/${storeName}`;
  const error = await validateStore(store, recovered, identity.membership.clusterId, options);
  // A store that is missing or does not fit the log is no error: taking the backup builds the store
  // again, as a start does.
  if (error !== null && error.code !== 'ENOENT' && error.code !== 'NOT_ADMITTED') {
    const isWhole = recovered.base.index === recovered.origin.index;
    const result = error.code === 'LOG_TRUNCATED' ? 'go on without them' : 'use the log alone';
    const or = isWhole ? `; to ${result}, move ${store} away` : '';
    throw new QuorateError('DAMAGED', `${error.message}: use another voter or a backup${or}`);
  }
  const addressBook = await new Promise<readonly PeerAddresses[]>((resolve) => {
    loadAddressBook(directoryAt(path), silentLog, resolve);
  });
  return { path, identity, recovered, book: addressBook };
}

/** Turns the progress of a migration into that of a verification, which counts steps. */
function progressBy({ onProgress }: VerifyOptions): Reported {
  let before = 0;
  return (bytes) => {
    onProgress?.(Math.max(0, bytes - before));
    before = bytes;
  };
}

type SurvivorParts = Awaited<ReturnType<typeof readSurvivor>>;

/** The locked data directory of a member that has survived the loss of its cluster's majority. */
export class SurvivorDirectory {
  readonly #parts: SurvivorParts;
  readonly #lock: DirectoryLock;
  readonly #survivor: Survivor;

  constructor(parts: SurvivorParts, lock: DirectoryLock) {
    this.#lock = lock;
    this.#parts = parts;
    const { base, origin, termRuns, lastIndex } = parts.recovered;
    this.#survivor = {
      memberId: parts.identity.membership.memberId,
      configuration: newestConfiguration(parts.recovered).configuration,
      lastTerm: termRuns.at(-1)?.term ?? base.term,
      lastIndex,
      hasEntries: lastIndex > origin.index,
    };
  }

  /** Last known addresses of the other members, `host:port`. */
  get addresses(): readonly string[] {
    const { members } = this.#survivor.configuration;
    const self = peerIdOfKey(this.#parts.identity.privateKey);
    const others = new Set(members.map(({ peerId }) => peerId).filter((id) => id !== self));
    return this.#parts.book
      .filter(({ peerId }) => others.has(peerId))
      .flatMap(({ addresses }) => addresses);
  }

  /** The report for the operator, based on the answers of other servers. */
  report(answers: readonly AnsweredStatus[]) {
    const { identity, recovered } = this.#parts;
    const { clusterName: cluster, clusterId } = identity.membership;
    const { configuration, memberId, lastTerm, lastIndex } = this.#survivor;
    const { members, votersOutgoing } = configuration;
    const asked = askedServers(answers, clusterId);
    const voters = votingMembers(configuration);
    const self = members.find(({ id }) => id === memberId);
    const memberRole = self === undefined ? 'none' : 'learner';
    return {
      cluster,
      clusterId,
      name: self?.name ?? '',
      memberId,
      role: voters.some(({ id }) => id === memberId) ? 'voter' : memberRole,
      /** The current Raft term that the member has stored. */
      term: recovered.hardState.term,
      lastTerm,
      lastIndex,
      configurationIndex: newestConfiguration(recovered).index,
      voters: voters.map(({ name }) => name),
      /** True if the configuration is in joint consensus, which needs a majority of both the old
       * and the new voters. */
      joint: votersOutgoing.length > 0,
      asked,
      /** Why the cluster must not be rebuilt; null if rebuilding is allowed. */
      error: rebuildError(this.#survivor, asked),
      losses: rebuildLosses(this.#survivor, asked),
    };
  }

  /**
   * Rebuilds the cluster, with this server as its only voter. The result is durable when the
   * promise resolves.
   * @throws QuorateError when the rules forbid the rebuild, or the disk fails.
   */
  async rebuild(answers: readonly AnsweredStatus[], reported: Reported): Promise<RebuiltCluster> {
    const { error, name } = this.report(answers);
    if (error !== null) throw invalidInput(error);
    const { path } = this.#parts;
    await migrateDirectory(directoryAt(path), { progress: reported });
    const { work, restored } = switchPaths(path);
    const { clusterId, index } = await this.#restore(name, reported).catch((failure: unknown) => {
      fs.rmSync(work, { recursive: true, force: true });
      throw preparationError(failure);
    });
    // The mark `restored` is removed from the identity. With the mark, the server would wait for
    // its old peers, which are lost.
    const { restored: _, ...next } = await memberIdentity(restored, 'repeat the command');
    await commitSwitch(directoryAt(path), next).catch((failure: unknown) => {
      const advice = 'correct that and repeat the command';
      throw new QuorateError('DISK_FAILED', `${diskErrorOf(failure).message}: ${advice}`);
    });
    await settleSwitch(path);
    return { clusterId, index, aside: asideDirectory(path, clusterId) };
  }

  /** Releases the lock of the data directory. */
  [Symbol.dispose](): void {
    this.#lock.release();
  }

  /** Takes a backup of the data directory, and restores it into a work directory. All temporary
   * files are in the work directory, because TMPDIR may be small. */
  async #restore(id: string, reported: Reported) {
    const { path, identity, recovered } = this.#parts;
    const { work, restored } = switchPaths(path);
    makeDirectory(work);
    using backup = temporaryPath(`${work}/backup`);
    await saveLocked(backup.path, path, reported);
    // The server keeps its private key, so that `rebuildError` on another old voter recognizes the
    // rebuilt server.
    const options = { data: restored, id, replaces: [], privateKey: identity.privateKey };
    // Only entries up to the start of the log count as shared with the old cluster. Later entries
    // may not have been committed, so clients may have seen other entries with their indexes.
    const sharedIndex = recovered.base.index;
    return await restoreBackup(backup.path, { ...options, sharedIndex }, reported, work);
  }
}

/** Turns an error of the backup or the restore within `force-new-cluster` into an error that tells
 * the operator that nothing was changed. */
function preparationError(failure: unknown): unknown {
  if (!(failure instanceof QuorateError)) return failure;
  const cause = diskErrorOf(failure);
  const advice = isOutOfSpace(cause) ? ': free about three times the size of the data' : '';
  return new QuorateError(failure.code, `nothing was changed: ${cause.message}${advice}`);
}

/** Summarizes the answers of other servers, with one item for each server even if it has answered
 * at several addresses. */
function askedServers(answers: readonly AnsweredStatus[], ownId: string): readonly AskedServer[] {
  const asked = new Map<string, AskedServer>();
  for (const { clusterId, self, leader, lastTerm, lastIndex } of answers) {
    const { name, peerId } = self;
    const joined = clusterId === ownId ? 'same' : 'other';
    const cluster = clusterId === null ? 'none' : joined;
    asked.set(peerId, { name, peerId, cluster, leader: leader?.name ?? null, lastTerm, lastIndex });
  }
  return [...asked.values()];
}
