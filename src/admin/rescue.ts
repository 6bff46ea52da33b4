/**
 * Opens the data directory of a stopped member, for an operator whose cluster has lost its
 * majority. Reports which member it is, where its log ends and which servers to ask, and rebuilds
 * the cluster. The rules are in membership/bootstrap/rescue.ts, the steps on disk in
 * storage/offline/rescue.ts. The directory is locked while it is open here. Opening changes the log
 * only as a start of the server does.
 */

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { crc32 } from 'node:zlib';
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
import type { Membership } from '../raft/types.js';
import { randomHex } from '../server/directory/bootstrap.js';
import { lockDataDirectory } from '../server/directory/directory-access.js';
import { segmentBytesFor } from '../server/directory/segment-bytes.js';
import {
  type Identity,
  loadAddressBook,
  loadIdentity,
} from '../storage/directory/directory-files.js';
import type { DirectoryLock } from '../storage/directory/directory-lock.js';
import type { CheckedDirectory } from '../storage/disk/checked-file.js';
import type { Disk, DiskError } from '../storage/disk/disk.js';
import { promised } from '../storage/disk/disk-errors.js';
import { NodeDisk } from '../storage/disk/node-disk.js';
import { type OpenedWal, openWal } from '../storage/log/open-wal.js';
import type { WalDeps } from '../storage/log/wal-options.js';
import { asideDirectory, settleLog, writeRescued } from '../storage/offline/rescue.js';
import type { PeerAddresses } from '../wire/peer/peer-messages.js';

/** The status of another server, as the client library returns it. */
export interface AnsweredStatus {
  readonly clusterId: string | null;
  readonly leader: { readonly name: string } | null;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly self: { readonly name: string; readonly peerId: string };
}

/** What an operator sees before confirming. */
export interface RescueReport {
  readonly cluster: string;
  readonly clusterId: string;
  readonly name: string;
  readonly memberId: number;
  readonly role: 'voter' | 'learner' | 'none';
  /** Term of the hard state. */
  readonly term: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly configurationIndex: number;
  readonly voters: readonly string[];
  /** A joint change was in progress: it needs a majority of the old and of the new voters. */
  readonly joint: boolean;
  readonly asked: readonly AskedServer[];
  /** Why the cluster must not be rebuilt; null: it may be. */
  readonly error: string | null;
  readonly losses: readonly string[];
}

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
 * @throws QuorateError when there is none, a server runs on it, or it is damaged.
 */
export async function openSurvivor(path: string): Promise<SurvivorDirectory> {
  const lock = await lockDataDirectory(path);
  try {
    return await readSurvivor(path, lock);
  } catch (error) {
    lock.release();
    throw error;
  }
}

async function readSurvivor(path: string, lock: DirectoryLock): Promise<SurvivorDirectory> {
  const disk = new NodeDisk();
  const location = { disk, directory: path, checksum: crc32 };
  const identity = await promised<Identity | null>((done) => loadIdentity(location, done));
  const place = identity?.membership ?? null;
  if (identity === null || place === null) {
    const message = `${path} belongs to no cluster: there is nothing to rebuild`;
    throw new QuorateError('NOT_MEMBER', message);
  }
  const { clusterId, memberId } = place;
  await promised((done) => settleLog(disk, path, clusterId, done));
  const directory = `${path}/log`;
  const options = { directory, clusterId, memberId, waitsForDiskSpace: false };
  const opened = await promised<OpenedWal>((done) => openWal(options, walDeps(disk), done));
  const { base, origin } = opened.recovered;
  if (base.index > origin.index) {
    await new Promise<void>((closed) => opened.store.close(closed));
    const message =
      `the log in ${path} begins at entry ${base.index}: a cluster can be rebuilt only from a ` +
      'log that is whole; take a backup of this directory (quorate snapshot save FILE --data ' +
      `${path}) and restore that`;
    throw new QuorateError('BAD_REQUEST', message);
  }
  const book = await new Promise<readonly PeerAddresses[]>((resolve) => {
    loadAddressBook(location, silentLog, resolve);
  });
  return new SurvivorDirectory({ directory: location, lock, identity, place, opened, book });
}

interface SurvivorParts {
  readonly directory: CheckedDirectory;
  readonly lock: DirectoryLock;
  readonly identity: Identity;
  readonly place: Membership;
  readonly opened: OpenedWal;
  readonly book: readonly PeerAddresses[];
}

/** The open data directory. */
export class SurvivorDirectory {
  readonly #parts: SurvivorParts;
  readonly #survivor: Survivor;
  readonly #configurationIndex: number;
  readonly #peerId: string;
  #isUsed = false;

  constructor(parts: SurvivorParts) {
    this.#parts = parts;
    const { base, configurations, termRuns, lastIndex } = parts.opened.recovered;
    const newest = configurations.at(-1);
    this.#configurationIndex = newest?.index ?? base.configurationIndex;
    this.#survivor = {
      memberId: parts.place.memberId,
      configuration: newest?.configuration ?? base.configuration,
      lastTerm: termRuns.at(-1)?.term ?? base.term,
      lastIndex,
      hasEntries: lastIndex > base.index,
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
  report(answers: readonly AnsweredStatus[]): RescueReport {
    const { place, opened } = this.#parts;
    const { configuration, memberId, lastTerm, lastIndex } = this.#survivor;
    const { members, votersOutgoing } = configuration;
    const asked = this.#asked(answers);
    const voters = votersOf(configuration);
    const self = members.find(({ id }) => id === memberId);
    const memberRole = self === undefined ? 'none' : 'learner';
    return {
      cluster: place.clusterName,
      clusterId: place.clusterId,
      name: self?.name ?? '',
      memberId,
      role: voters.includes(memberId) ? 'voter' : memberRole,
      term: opened.recovered.hardState.term,
      lastTerm,
      lastIndex,
      configurationIndex: this.#configurationIndex,
      voters: members.flatMap(({ id, name }) => (voters.includes(id) ? name : [])),
      joint: votersOutgoing.length > 0,
      asked,
      error: rescueError(this.#survivor, asked),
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
    const { directory: location, identity, place, opened } = this.#parts;
    const { hardState, tail } = opened.recovered;
    const { memberId, lastTerm, lastIndex } = this.#survivor;
    const term = Math.max(hardState.term, lastTerm) + 1;
    const timeMillis = timeBehind(tail.at(-1)?.timeMillis ?? 0, nodeClock.wallMillis());
    const when = new Date(nodeClock.wallMillis()).toISOString();
    const reason =
      `rebuilt by the operator on ${hostname()} at ${when}, from cluster ` +
      `${place.clusterId.slice(0, 12)} at entry ${lastIndex}`;
    // The new cluster does not know the old incarnation, whose signatures become void.
    const incarnation = randomHex();
    const { privateKey } = identity;
    const self = { id: memberId, peerId: this.#peerId, incarnation, name };
    const clusterId = randomBytes(32).toString('hex');
    // It is unknown which entries at the end of this log were committed.
    const lost = { clusterId: place.clusterId, sharedIndex: opened.recovered.base.index };
    const replaces = replacedBy([lost], this.#survivor.configuration);
    this.#isUsed = true;
    this.#removeAttempts();
    await promised((done) => {
      const order = {
        directory: location,
        identity: { privateKey, incarnation: identity.incarnation, membership: place },
        next: { privateKey, incarnation, membership: { ...place, clusterId } },
        source: opened,
        entry: rescueEntry(this.#survivor, self, { term, timeMillis, reason, replaces }),
        hardState: { term, vote: memberId },
        segmentBytesMax: segmentBytesFor(location.directory),
      };
      writeRescued(order, walDeps(location.disk), done);
    });
    const aside = asideDirectory(location.directory, clusterId);
    return { clusterId, index: lastIndex + 1, term, aside };
  }

  /** Releases the directory. */
  async close(): Promise<void> {
    if (!this.#isUsed) await new Promise<void>((done) => this.#parts.opened.store.close(done));
    this.#parts.lock.release();
  }

  /** Removes the logs of interrupted attempts: no identity ever contained their cluster ids. */
  #removeAttempts(): void {
    const { directory } = this.#parts.directory;
    for (const name of fs.readdirSync(directory)) {
      if (!/^log-of-[0-9a-f]+$/.test(name)) continue;
      fs.rmSync(`${directory}/${name}`, { recursive: true, force: true });
      const aside = asideDirectory(directory, name.slice('log-of-'.length));
      fs.rmSync(aside, { recursive: true, force: true });
    }
  }

  #asked(answers: readonly AnsweredStatus[]): readonly AskedServer[] {
    const { clusterId } = this.#parts.place;
    const reported = new Map<string, AskedServer>();
    for (const answer of answers) {
      const { self, leader, lastTerm, lastIndex } = answer;
      const { name, peerId } = self;
      const joined = answer.clusterId === clusterId ? 'same' : 'other';
      const cluster = answer.clusterId === null ? 'none' : joined;
      reported.set(peerId, {
        name,
        peerId,
        cluster,
        leader: leader?.name ?? null,
        lastTerm,
        lastIndex,
      });
    }
    return [...reported.values()];
  }
}

/** `onFatal` does nothing: each step reports its own write errors. */
function walDeps(disk: Disk): WalDeps {
  const onFatal = (_error: DiskError): void => {};
  return { disk, checksum: crc32, clock: nodeClock, log: silentLog, onFatal };
}
