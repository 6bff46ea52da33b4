/**
 * Opens the data directory of a stopped member, for an operator whose cluster has lost its
 * majority. Reports which member it is, where its log ends and which servers to ask, and rebuilds
 * the cluster. The rules are in membership/bootstrap/rescue.ts, the steps on disk in
 * storage/offline/rescue.ts. The directory is locked while it is open here. Opening changes the log
 * only as a start of the server does.
 */

import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { QuorateError } from '../base/errors.js';
import { silentLog } from '../base/log.js';
import { replacedBy } from '../machine/new-cluster.js';
import {
  type AskedServer,
  rescueEntry,
  rescueError,
  rescueLosses,
  type Survivor,
  votersOf,
} from '../membership/bootstrap/rescue.js';
import { nodeClock } from '../network/node-clock.js';
import { peerIdOfKey } from '../p2p/peer-key.js';
import { timeBehind } from '../raft/replication/log.js';
import { randomHex } from '../server/directory/bootstrap.js';
import { directoryAt, lockDataDirectory } from '../server/directory/directory-access.js';
import { segmentBytesFor } from '../server/directory/segment-bytes.js';
import { storeName } from '../server/directory/snapshots.js';
import { loadAddressBook } from '../storage/directory/directory-files.js';
import type { DirectoryLock } from '../storage/directory/directory-lock.js';
import { asideDirectory, writeRescued } from '../storage/offline/rescue.js';
import type { VerifyOptions } from '../storage/store/verifier.js';
import type { ClusterStatus } from '../wire/client/client-messages.js';
import type { PeerAddresses } from '../wire/peer/peer-messages.js';
import { memberIdentity, openStoppedLog, toolWalDeps } from './stopped-directory.js';
import { validateStore } from './verify.js';

/** The status of another server, as the client library returns it. */
export type AnsweredStatus = Pick<
  ClusterStatus,
  'clusterId' | 'leader' | 'lastTerm' | 'lastIndex' | 'self'
>;

/** What an operator sees before confirming. */
export type RescueReport = ReturnType<SurvivorDirectory['report']>;

/** The result of a rebuild. */
export interface Rescued {
  readonly clusterId: string;
  /** Index and term of the forced configuration. */
  readonly index: number;
  readonly term: number;
  /** The directory with the old data. */
  readonly aside: string;
}

/**
 * Locks and opens the data directory of a stopped member. It changes only what any start changes.
 * @param options for the verification of its store
 * @throws QuorateError when there is none, a server runs on it, or it is damaged.
 */
export async function openSurvivor(
  path: string,
  options: VerifyOptions = {},
): Promise<SurvivorDirectory> {
  const lock = await lockDataDirectory(path);
  try {
    return new SurvivorDirectory(await readSurvivor(path, options), lock);
  } catch (error) {
    lock.release();
    throw error;
  }
}

async function readSurvivor(path: string, options: VerifyOptions) {
  const identity = await memberIdentity(path, 'there is nothing to rebuild');
  const opened = await openStoppedLog(path, identity.membership);
  const store = `${path}/${storeName}`;
  const { recovered } = opened;
  const error = await validateStore(store, recovered, identity.membership.clusterId, options);
  if (error?.code === 'LOG_TRUNCATED') {
    await new Promise<void>((closed) => opened.store.close(closed));
    const isWhole = recovered.base.index === recovered.origin.index;
    const or = isWhole ? `; to go on without them, move ${store} away` : '';
    throw new QuorateError('DAMAGED', `${error.message}: use another voter or a backup${or}`);
  }
  const addressBook = await new Promise<readonly PeerAddresses[]>((resolve) => {
    loadAddressBook(directoryAt(path), silentLog, resolve);
  });
  return { path, identity, opened, book: addressBook };
}

type SurvivorParts = Awaited<ReturnType<typeof readSurvivor>>;

/** Check this last: its advice is only good for the best voter of a cluster without a majority. */
function validateWholeLog({ path, opened }: SurvivorParts): string | null {
  const { base, origin } = opened.recovered;
  if (base.index === origin.index) return null;
  return (
    `the log in ${path} begins at entry ${base.index}: a cluster can be rebuilt only from a ` +
    'log that is whole; take a backup of this directory (quorate snapshot save FILE --data ' +
    `${path}) and restore that`
  );
}

/** The open data directory. */
export class SurvivorDirectory {
  readonly #parts: SurvivorParts;
  readonly #lock: DirectoryLock;
  readonly #survivor: Survivor;
  readonly #configurationIndex: number;
  readonly #peerId: string;
  #isUsed = false;

  constructor(parts: SurvivorParts, lock: DirectoryLock) {
    this.#lock = lock;
    this.#parts = parts;
    const { base, origin, configurations, termRuns, lastIndex } = parts.opened.recovered;
    const newest = configurations.at(-1);
    this.#configurationIndex = newest?.index ?? base.configurationIndex;
    this.#survivor = {
      memberId: parts.identity.membership.memberId,
      configuration: newest?.configuration ?? base.configuration,
      lastTerm: termRuns.at(-1)?.term ?? base.term,
      lastIndex,
      hasEntries: lastIndex > origin.index,
    };
    this.#peerId = peerIdOfKey(parts.identity.privateKey);
  }

  /** Last known addresses of the other members, `host:port`. */
  get addresses(): readonly string[] {
    const { members } = this.#survivor.configuration;
    const others = new Set(members.map(({ peerId }) => peerId).filter((id) => id !== this.#peerId));
    return this.#parts.book
      .filter(({ peerId }) => others.has(peerId))
      .flatMap(({ addresses }) => addresses);
  }

  /** The report for the operator, based on the answers of other servers. */
  report(answers: readonly AnsweredStatus[]) {
    const { identity, opened } = this.#parts;
    const { clusterName: cluster, clusterId } = identity.membership;
    const { configuration, memberId, lastTerm, lastIndex } = this.#survivor;
    const { members, votersOutgoing } = configuration;
    const asked = askedServers(answers, clusterId);
    const voters = votersOf(configuration);
    const self = members.find(({ id }) => id === memberId);
    const memberRole = self === undefined ? 'none' : 'learner';
    return {
      cluster,
      clusterId,
      name: self?.name ?? '',
      memberId,
      role: voters.includes(memberId) ? 'voter' : memberRole,
      /** Term of the hard state. */
      term: opened.recovered.hardState.term,
      lastTerm,
      lastIndex,
      configurationIndex: this.#configurationIndex,
      voters: members.flatMap(({ id, name }) => (voters.includes(id) ? name : [])),
      /** A joint change was in progress: it needs a majority of the old and of the new voters. */
      joint: votersOutgoing.length > 0,
      asked,
      /** Why the cluster must not be rebuilt; null: it may be. */
      error: rescueError(this.#survivor, asked) ?? validateWholeLog(this.#parts),
      losses: rescueLosses(this.#survivor, asked),
    };
  }

  /**
   * Rebuilds the cluster, with this server as its only voter. Durable when it resolves.
   * @throws QuorateError when the rules reject it, or the disk fails.
   */
  async rebuild(answers: readonly AnsweredStatus[]): Promise<Rescued> {
    const { error, name } = this.report(answers);
    if (error !== null) throw new QuorateError('BAD_REQUEST', error);
    const { path, identity, opened } = this.#parts;
    const { privateKey, membership } = identity;
    const { hardState, tail } = opened.recovered;
    const { lastTerm, lastIndex } = this.#survivor;
    const term = Math.max(hardState.term, lastTerm) + 1;
    const timeMillis = timeBehind(tail.at(-1)?.timeMillis ?? 0, nodeClock.wallMillis());
    const when = new Date(nodeClock.wallMillis()).toISOString();
    const reason =
      `rebuilt by the operator on ${hostname()} at ${when}, from cluster ` +
      `${membership.clusterId.slice(0, 12)} at entry ${lastIndex}`;
    // The new cluster does not know the old incarnation, whose signatures become void.
    const incarnation = randomHex();
    // As for a server that joins, the index of its entry is its id. The old id must keep the old
    // incarnation: new servers find that in the log, and would reject this server's handshake.
    const memberId = lastIndex + 1;
    const self = { id: memberId, peerId: this.#peerId, incarnation, name };
    const clusterId = randomHex(32);
    const joined = { ...membership, clusterId, memberId, joinIndex: memberId };
    // It is unknown which entries at the end of this log were committed.
    const lost = { clusterId: membership.clusterId, sharedIndex: opened.recovered.base.index };
    const replaces = replacedBy([lost], this.#survivor.configuration);
    this.#isUsed = true;
    removeAttempts(path);
    const input = {
      directory: directoryAt(path),
      identity: { privateKey, incarnation: identity.incarnation, membership },
      next: { privateKey, incarnation, membership: joined },
      source: opened,
      entry: rescueEntry(this.#survivor, self, { term, timeMillis, reason, replaces }),
      hardState: { term, vote: memberId },
      segmentBytesMax: segmentBytesFor(path),
    };
    await writeRescued(input, toolWalDeps(path));
    return { clusterId, index: lastIndex + 1, term, aside: asideDirectory(path, clusterId) };
  }

  /** Releases the directory. */
  async close(): Promise<void> {
    if (!this.#isUsed) await new Promise<void>((done) => this.#parts.opened.store.close(done));
    this.#lock.release();
  }
}

/** Removes the logs of interrupted attempts: no identity ever contained their cluster ids. */
function removeAttempts(directory: string): void {
  for (const name of fs.readdirSync(directory)) {
    if (!/^log-of-[0-9a-f]+$/.test(name)) continue;
    fs.rmSync(`${directory}/${name}`, { recursive: true, force: true });
    const aside = asideDirectory(directory, name.slice('log-of-'.length));
    fs.rmSync(aside, { recursive: true, force: true });
  }
}

/** One for each server, even if it has answered at several addresses. */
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
