/**
 * Creates a data directory from a backup or from imported data, for the first server of a new
 * cluster. The new cluster continues with the data that clients had stored in the old cluster. The
 * directory gets the same kind of bootstrap record as any server that creates a cluster alone, and
 * its log begins at the backup's state (storage/offline/new-directory.ts). The backup may be
 * restored on other servers too, so only the first start decides whether this cluster ever runs
 * (cluster/bootstrap/rules/restored-start.ts).
 *
 * Invariant: nothing that exists is overwritten, and a directory that could not be completed is
 * left empty.
 */

import * as fs from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { invalidInput, QuorateError } from '../../../core/base/errors.ts';
import type { Store } from '../../../core/base/store.ts';
import { restoredClusterId } from '../../../core/cluster/bootstrap/rules/restored-start.ts';
import type { Index, ReplacedCluster } from '../../../core/raft/types.ts';
import { isOfLock } from '../../../core/storage/directory/directory-lock.ts';
import {
  type NewDirectoryInput,
  writeNewDirectory,
} from '../../../core/storage/offline/new-directory.ts';
import { generatePeerKey, peerIdOfKey } from '../../../core/transport/libp2p/peer-key.ts';
import { revisionSkippedMax } from '../../model/limits.ts';
import { bootstrapAlone, randomHex, sha256 } from '../../server/data-directory/bootstrap.ts';
import {
  directoryAt,
  lockStopped,
  makeDirectory,
} from '../../server/data-directory/directory-access.ts';
import { segmentBytesFor } from '../../server/data-directory/segment-bytes.ts';
import { closedMarkName } from '../../server/secret/closed-mark.ts';
import { readConfig } from '../../server/settings/config.ts';
import { clusterNameDefault } from '../../server/settings/settings.ts';
import type { Machine } from '../../state/machine.ts';
import { bumpedFloor, floorAt, numbersBehind, replacedBy } from '../../state/new-cluster.ts';
import { type TemporaryStore, withTemporaryStore } from '../temporary-store.ts';
import { type BackupSummary, type Reported, readWhole, withMigratedBackup } from './backup.ts';
import { type FirstState, writeFirstSnapshot } from './first-snapshot.ts';

/** The names that a data directory may contain, besides our lock, and still count as empty. The
 * file system creates `lost+found` itself. In the image and the Debian package, the account's own
 * directories are in the data directory. */
const ignoredNames = new Set(['lost+found', closedMarkName, '.cache', '.config', '.local']);

/** Matches the names of the files and directories that a restore writes into a data directory. */
const restoredNames = /^(?:log|snapshots|identity\.json(?:\.tmp)?)$/;

/** Clocks of two machines may differ by this much without a warning, milliseconds. */
const skewMillisMax = 60_000;

/** Options for the first server of the new cluster. */
export interface RestoreArguments {
  /** The data directory to create. @default data/<id>, as when a server starts */
  readonly data?: string;
  /** The name of the new server. @default the name of the server that made the backup */
  readonly id?: string;
  /** The name of the new cluster. @default the name in the backup */
  readonly cluster?: string;
  /** Set if the cluster in the backup is lost. The new cluster then replaces that cluster and the
   * clusters with these ids, and their clients switch to the new cluster. @default the new cluster
   * is a copy, which those clients reject */
  readonly replaces?: readonly string[];
  /** The addresses of the other servers, `host:port`, for a start without the setting PEERS.
   * @default none */
  readonly peers?: readonly string[];
  /** The least amount by which the revision rises above the backup's revision. @default 0: the new
   * revision is derived from the clock */
  readonly bumpRevision?: number;
  /** The id of the new data directory, by which the caller can recognize the directory later.
   * @default random */
  readonly incarnation?: string;
  /** The private key of the server, from which its peer id follows. @default a new key */
  readonly privateKey?: Uint8Array;
  /** The last log entry that the new cluster shares with the cluster that it replaces.
   * @default the last entry of the restored state */
  readonly sharedIndex?: number;
  /** The maximum size of a segment file of the new log, bytes. See `WalOptions`. */
  readonly segmentBytesMax?: number;
}

/** A new cluster, ready for its first start. */
export interface RestoredCluster<From = BackupSummary> {
  readonly from: From;
  readonly cluster: string;
  readonly clusterId: string;
  readonly server: string;
  readonly data: string;
  /** The index at which the new cluster's log begins. */
  readonly index: Index;
  readonly revision: number;
  /** Whether authentication is on. */
  readonly hasAuthentication: boolean;
  /** The ids of the lost clusters whose clients switch to the new cluster. */
  readonly replaces: readonly string[];
  /** Whether this machine's clock is behind the times in the data. New revisions are derived from
   * the clock, so they may then be below the revisions of an earlier restore. */
  readonly isClockBehind: boolean;
}

/**
 * Creates the data directory of a new cluster's first server from a backup.
 * @param parent the directory for temporary files
 * @throws QuorateError when the backup is damaged, or the directory is not empty or fails.
 */
export async function restoreBackup(
  file: string,
  options: RestoreArguments,
  reported: Reported,
  parent = tmpdir(),
): Promise<RestoredCluster> {
  // A migration may take minutes, so a wrong argument is reported before it.
  checkArguments(options);
  return await withMigratedBackup(file, parent, reported, (present, original) => {
    const read = async (store: Store | undefined): Promise<Source> => {
      const { summary, machine } = await readWhole(present, reported, store);
      return sourceOf(present, { summary: { ...summary, ...original }, machine }, options);
    };
    return withTemporaryStore(present, parent, (store) =>
      restoreFrom(() => read(store), options, reported, store),
    );
  });
}

/** Like `restoreBackup`, with the state that `read` returns.
 * @param store the store into which `read` loads that state. It is closed afterwards. */
export async function restoreFrom<From>(
  read: () => Promise<Source<From>>,
  options: RestoreArguments,
  reported: Reported,
  store?: TemporaryStore,
): Promise<RestoredCluster<From>> {
  const usual = checkArguments(options);
  const source = await read();
  const { from, machine, replaces, backup, laterEntries, names = usual } = source;
  const { cluster = names.cluster, id = names.id, data = `data/${id}` } = options;
  if (options.bumpRevision !== undefined && machine.revision > revisionSkippedMax) {
    throw invalidInput(`the revision would be above ${revisionSkippedMax}: lower --bump-revision`);
  }
  makeDirectory(data);
  using _lock = await lockStopped(data);
  rejectNonEmpty(data);
  const made = await newCluster(source, { id, cluster }, options);
  const segmentBytesMax = options.segmentBytesMax ?? segmentBytesFor(data);
  const input = { directory: directoryAt(data), backup, segmentBytesMax, progress: reported };
  const { base } = made.header;
  const writeSnapshot = () => writeFirstSnapshot(data, { ...made, machine }, store);
  await writeNewDirectory({ ...input, ...made, base, writeSnapshot, laterEntries }).catch(
    (error) => {
      emptyRestored(data);
      throw error instanceof QuorateError ? error : new QuorateError('DISK_FAILED', error.message);
    },
  );
  const { clusterId } = made.identity.membership;
  const { index } = base;
  const { revision } = machine;
  const ids = replaces.map((each) => each.clusterId);
  const state = { index, revision, hasAuthentication: machine.auth.state.tokenKey !== null };
  const isClockBehind = isAheadOfClock(machine);
  return { from, cluster, clusterId, server: id, data, ...state, replaces: ids, isClockBehind };
}

function isAheadOfClock({ revision, znodes, timeMillis }: Machine): boolean {
  const latestMillis = Date.now() + skewMillisMax;
  return timeMillis > latestMillis || Math.max(revision, znodes.zxid) > floorAt(latestMillis);
}

interface Names {
  readonly id: string;
  readonly cluster: string;
}

/** The initial state of a restored cluster, and where that state comes from. */
export interface Source<From = RestoredCluster['from']> {
  readonly from: From;
  /** The state machine with the restored state. Its revision is already far above the old cluster's
   * revisions. */
  readonly machine: Machine;
  /**
   * Describes the source of the data, for the reason that is stored with the first configuration.
   */
  readonly origin: string;
  /** Identifies the restored data: equal data has the same fingerprint on every machine. */
  readonly fingerprint: string;
  readonly names?: Names;
  readonly replaces: readonly ReplacedCluster[];
  readonly backup: NewDirectoryInput['backup'];
  /** The log entries after the backup that hold records of streams, for a point-in-time recovery.
   * @default none */
  readonly laterEntries?: NewDirectoryInput['laterEntries'];
}

/** Turns the state of a backup into the initial state of a new cluster, and raises its revision. */
export function sourceOf(
  file: string,
  { summary: from, machine }: { summary: BackupSummary; machine: Machine },
  options: RestoreArguments,
): Source<BackupSummary> {
  const { sharedIndex = machine.appliedIndex } = options;
  const origin = `cluster ${from.clusterId.slice(0, 12)} at entry ${machine.appliedIndex}`;
  const names = { id: from.server, cluster: from.cluster };
  const replaces = replacedIn(options, machine, { clusterId: from.clusterId, sharedIndex });
  machine.beginAnew(bumpedFloor(floorAt(Date.now()), from.revision, options.bumpRevision ?? 0));
  return { from, machine, origin, fingerprint: from.sha256, names, replaces, backup: file };
}

/** Returns the clusters that the new cluster replaces; none if the new cluster is only a copy. */
function replacedIn(
  { replaces }: RestoreArguments,
  machine: Machine,
  lost: ReplacedCluster,
): readonly ReplacedCluster[] {
  if (replaces === undefined) return [];
  // It is unknown which entries the other replaced clusters share with the backup, so none count as
  // shared.
  const others = replaces.map((id) => ({ clusterId: id, sharedIndex: 0 }));
  return replacedBy([lost, ...others], machine.configuration().configuration);
}

/** Creates a cluster of one server, whose log begins with the state of another cluster. */
async function newCluster(
  { machine, origin: from, fingerprint, replaces }: Source<unknown>,
  { id: name, cluster: clusterName }: Names,
  options: RestoreArguments,
): Promise<Pick<NewDirectoryInput, 'identity' | 'origin'> & Omit<FirstState, 'machine'>> {
  const { peers = [], bumpRevision = 0, incarnation = randomHex() } = options;
  const privateKey = options.privateKey ?? (await generatePeerKey());
  const alone = bootstrapAlone(clusterName, { peerId: peerIdOfKey(privateKey), incarnation, name });
  // The options are part of the digest. Of several restored servers only one keeps its copy, so
  // they must have used equal options as well as equal data.
  const digest = sha256(Buffer.from(JSON.stringify([fingerprint, replaces, bumpRevision])));
  const clusterId = restoredClusterId(alone.membership.clusterId, digest);
  // Joining servers start from this configuration. With `replaces` in it, they know the replaced
  // clusters from the beginning.
  const origin = { ...alone.base, configuration: { ...alone.base.configuration, replaces } };
  const membership = { ...alone.membership, clusterId };
  const { appliedTerm: term, timeMillis, version } = machine;
  const index = numbersBehind(machine.appliedIndex, floorAt(Date.now()));
  const restored = { clusterName, index, peers, group: [] };
  const time = new Date().toISOString();
  const reason = `restored by the operator on ${hostname()} at ${time}, from ${from}`;
  const configuration = { ...origin.configuration, reason };
  const beginning = { index, term, timeMillis, reason, bootstrapMember: membership.memberId };
  return {
    identity: { privateKey, incarnation, membership, restored },
    origin,
    header: {
      clusterId,
      base: { index, term, configuration, configurationIndex: index },
      timeMillis,
      version,
    },
    beginning,
  };
}

/** Checks the names as `quorate start` does, and that the data directory is empty.
 * @returns the names of the server and the cluster, with the defaults of `quorate start`
 * @throws QuorateError BAD_REQUEST */
export function checkArguments({ id, data, cluster, replaces = [] }: RestoreArguments): Names {
  const read = readConfig({ flags: { id, data, cluster }, environment: {} });
  const errors = read.ok ? [] : [...read.errors];
  for (const lost of replaces) {
    if (!/^[0-9a-f]{64}$/.test(lost)) errors.push(`"${lost}" is not a cluster id (64 hex digits)`);
  }
  if (!read.ok || errors.length > 0) throw invalidInput(errors.join('; '));
  if (data !== undefined) rejectNonEmpty(data);
  return { id: read.config.id, cluster: read.config.cluster ?? clusterNameDefault };
}

function rejectNonEmpty(directory: string): void {
  if (contentOf(directory).length === 0) return;
  const message = `${directory} is not empty: move it away, or name another directory with --data`;
  throw invalidInput(message);
}

/** Removes the files that a failed restore has left. If the directory contains anything else, an
 * operator has used it since, and nothing is removed. */
export function emptyRestored(directory: string): void {
  const names = contentOf(directory);
  if (!names.every((name) => restoredNames.test(name))) return;
  for (const name of names) {
    fs.rmSync(`${directory}/${name}`, { recursive: true, force: true });
  }
}

function contentOf(directory: string): readonly string[] {
  if (!fs.existsSync(directory)) return [];
  return fs.readdirSync(directory).filter((name) => !ignoredNames.has(name) && !isOfLock(name));
}
