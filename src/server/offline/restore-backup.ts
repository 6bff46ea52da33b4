/**
 * Creates a data folder from a backup or a snapshot of etcd, for the first server of a new cluster,
 * which continues with the data that clients had stored in the old one. Its bootstrap record is
 * that of any server that creates a cluster alone. Its log begins at the backup's state
 * (storage/offline/new-folder.ts).
 *
 * Invariant: nothing that exists is overwritten, and a folder that could not be completed is left
 * empty.
 */

import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { crc32 } from 'node:zlib';
import { QuorateError } from '../../base/errors.js';
import { silentLog } from '../../base/log.js';
import type { Machine } from '../../machine/machine.js';
import { numbersBehind, replacedBy, rowsForNewCluster } from '../../machine/new-cluster.js';
import type { Index, Membership, ReplacedCluster } from '../../raft/types.js';
import { NodeDisk } from '../../storage/disk/node-disk.js';
import { isOfLock } from '../../storage/folder/folder-lock.js';
import { type NewFolderOrder, writeNewFolder } from '../../storage/offline/new-folder.js';
import { generatePeerKey, peerIdOfKey } from '../../transport/api/peer-key.js';
import { StateChunks } from '../../wire/log/state-codec.js';
import { readConfig } from '../config.js';
import { bootstrapAlone, randomHex } from '../folder/bootstrap.js';
import { lockStopped, makeFolder } from '../folder/folder-access.js';
import { segmentBytesFor } from '../folder/segment-bytes.js';
import { newHash } from '../folder/snapshots.js';
import type { EtcdSummary } from '../migration/etcd-file.js';
import { importEtcd, isEtcdSnapshot } from '../migration/etcd-import.js';
import { type BackupSummary, type Reported, readWhole, summaryOf, wait } from './backup.js';

/** What an empty data folder may contain besides our lock: a folder of the file system. */
const nothingNames: ReadonlySet<string> = new Set(['lost+found']);

/** Options for the first server of the new cluster. */
export interface RestoreWords {
  /** @default data/<id>, as when a server starts */
  readonly data?: string;
  /** @default that of the server that made the backup */
  readonly id?: string;
  /** Name of the cluster. @default that of the backup */
  readonly cluster?: string;
  /** Set if the cluster in the backup is lost: the new one replaces it, and those with these ids.
   * Their clients switch to the new one. @default it is a copy, which these clients refuse */
  readonly replaces?: readonly string[];
  /** See `WalOptions`. */
  readonly segmentBytesMax?: number;
}

/** A new cluster, ready for its first start. */
export interface RestoredCluster<From = BackupSummary | EtcdSummary> {
  readonly from: From;
  readonly cluster: string;
  readonly clusterId: string;
  readonly server: string;
  readonly data: string;
  /** Index at which its log begins. */
  readonly index: Index;
  readonly revision: number;
  /** Whether authentication is on. */
  readonly hasAuthentication: boolean;
  /** Ids of the clusters whose clients switch to it. */
  readonly replaces: readonly string[];
}

/**
 * Creates the data folder of a new cluster's first server from a backup.
 * @throws QuorateError when the backup is damaged, or the folder is not empty or fails.
 */
export function restoreBackup(
  file: string,
  words: RestoreWords,
  reported: Reported,
): Promise<RestoredCluster> {
  const read = () => (isEtcdSnapshot(file) ? fromEtcd : fromBackup)(file, words, reported);
  return restoreFrom(read, words, reported);
}

/** Like `restoreBackup`, with the state that `read` returns. */
export async function restoreFrom<From>(
  read: () => Promise<Source<From>>,
  words: RestoreWords,
  reported: Reported,
): Promise<RestoredCluster<From>> {
  const usual = checkedNames(words);
  if (words.data !== undefined) refuseFull(words.data);
  const source = await read();
  const { from, machine, replaces, backup, names = usual } = source;
  const { cluster = names.cluster, id = names.id, data = `data/${id}` } = words;
  makeFolder(data);
  const lock = await lockStopped(data);
  try {
    refuseFull(data);
    const made = await newCluster(source, { id, cluster });
    const order = {
      folder: { disk: new NodeDisk(), directory: data, checksum: crc32 },
      newHash,
      log: silentLog,
      backup,
      segmentBytesMax: words.segmentBytesMax ?? segmentBytesFor(data),
      progress: reported,
      ...made,
    };
    try {
      await wait((done) => writeNewFolder(order, done));
    } catch (error) {
      empty(data);
      throw error;
    }
    const { clusterId } = made.identity.membership;
    const { index } = made.header.base;
    const { revision } = machine;
    const ids = replaces.map((each) => each.clusterId);
    const state = { index, revision, hasAuthentication: machine.auth.state.tokenKey !== null };
    return { from, cluster, clusterId, server: id, data, ...state, replaces: ids };
  } finally {
    lock.release();
  }
}

interface Names {
  readonly id: string;
  readonly cluster: string;
}

/** The first state of the new cluster, and where it comes from. */
export interface Source<From = RestoredCluster['from']> {
  readonly from: From;
  /** Its revision is far above those of the old cluster. */
  readonly machine: Machine;
  /** For the history of configurations. */
  readonly origin: string;
  readonly names?: Names;
  readonly replaces: readonly ReplacedCluster[];
  readonly backup: NewFolderOrder['backup'];
}

async function fromBackup(file: string, words: RestoreWords, reported: Reported): Promise<Source> {
  const { backup, machine } = await readWhole(file, reported);
  const from = summaryOf(file, backup, machine);
  const origin = `cluster ${from.clusterId.slice(0, 12)} at entry ${machine.appliedIndex}`;
  const names = { id: from.server, cluster: from.cluster };
  const replaces = replacedIn(words, machine, from.clusterId);
  machine.beginAnew();
  return { from, machine, origin, names, replaces, backup: file };
}

async function fromEtcd(file: string, words: RestoreWords, reported: Reported): Promise<Source> {
  if (words.replaces !== undefined) {
    const message = `${file} is a snapshot of etcd, whose clients cannot switch by themselves`;
    throw new QuorateError('BAD_REQUEST', `${message}: omit --replace and --replace-also`);
  }
  const { summary: from, machine } = await importEtcd(file, reported);
  return { from, machine, origin: `etcd at revision ${from.revision}`, replaces: [], backup: null };
}

/** The clusters that the new one replaces. */
function replacedIn(
  { replaces }: RestoreWords,
  machine: Machine,
  clusterId: string,
): readonly ReplacedCluster[] {
  if (replaces === undefined) return [];
  const { appliedIndex: sharedIndex } = machine;
  // It is unknown which entries the others had in common with it.
  const others = replaces.map((id) => ({ clusterId: id, sharedIndex: 0 }));
  return replacedBy([{ clusterId, sharedIndex }, ...others], machine.configuration().configuration);
}

/** Creates a cluster of one server, whose log begins with the state of another cluster. */
async function newCluster(
  { machine, origin: from, replaces }: Source<unknown>,
  { id: name, cluster: clusterName }: Names,
): Promise<Pick<NewFolderOrder, 'identity' | 'origin' | 'header' | 'chunks'>> {
  const privateKey = await generatePeerKey();
  const incarnation = randomHex();
  const foundingMember = { peerId: peerIdOfKey(privateKey), incarnation, name };
  const { clusterId, memberId, base: bootstrapped } = bootstrapAlone(clusterName, foundingMember);
  // New servers start from this configuration, so they know the replaced clusters at once, too.
  const origin = { ...bootstrapped, configuration: { ...bootstrapped.configuration, replaces } };
  const membership: Membership = { clusterName, clusterId, memberId, joinIndex: 0 };
  const { base, timeMillis, version, rows } = machine.freeze();
  const index = numbersBehind(base.index);
  const time = new Date().toISOString();
  const reason = `restored by the operator on ${hostname()} at ${time}, from ${from}`;
  const { term } = base;
  const configuration = { ...origin.configuration, reason };
  const beginning = { index, term, timeMillis, reason, foundingMember: memberId };
  return {
    identity: { privateKey, incarnation, membership },
    origin,
    header: {
      clusterId,
      base: { index, term, configuration, configurationIndex: index },
      timeMillis,
      version,
    },
    chunks: new StateChunks(rowsForNewCluster(rows, beginning)),
  };
}

/** Checks names as `quorate start` does. @returns them, or its defaults. */
function checkedNames({ id, data, cluster, replaces = [] }: RestoreWords): Names {
  const read = readConfig({ flags: { id, data, cluster }, environment: {} });
  const faults = read.ok ? [] : [...read.faults];
  for (const lost of replaces) {
    if (!/^[0-9a-f]{64}$/.test(lost)) faults.push(`"${lost}" is not a cluster id (64 hex digits)`);
  }
  if (read.ok && faults.length === 0) return read.config;
  throw new QuorateError('BAD_REQUEST', faults.join('; '));
}

function refuseFull(folder: string): void {
  if (contentOf(folder).length === 0) return;
  const message = `${folder} is not empty: move it away, or name another folder with --data`;
  throw new QuorateError('BAD_REQUEST', message);
}

/** Empties a folder that was empty before. */
function empty(folder: string): void {
  for (const name of contentOf(folder)) {
    fs.rmSync(`${folder}/${name}`, { recursive: true, force: true });
  }
}

function contentOf(folder: string): readonly string[] {
  if (!fs.existsSync(folder)) return [];
  return fs.readdirSync(folder).filter((name) => !nothingNames.has(name) && !isOfLock(name));
}
