/**
 * Turns the data directory of a stopped member into that of the first member of a new cluster, with
 * the same log (membership/bootstrap/rescue.ts describes when). The entries are copied into a log
 * of the new cluster beside the old one, followed by the forced configuration. Then one step
 * replaces the identity by one that names the new cluster. That is the point of no return.
 *
 *   log-of-ID      the new cluster's log, until it is renamed to `log`
 *   before-ID/     the old state of the directory: `identity.json` and `log`
 *
 * Invariant: after a power loss at any moment the directory is either that of the old member,
 * unchanged, or that of the new one, complete and with the forced configuration on disk.
 * `completeRescue` renames the logs, immediately or when the directory is opened next.
 */

import { QuorateError } from '../../base/errors.js';
import type { Entry, HardState, Membership } from '../../raft/types.js';
import { type Identity, saveIdentity } from '../directory/directory-files.js';
import type { CheckedDirectory } from '../disk/checked-file.js';
import type { Disk, Done } from '../disk/disk.js';
import { promised } from '../disk/disk-errors.js';
import type { LogStore } from '../log/log-store.js';
import { createWal, type OpenedWal } from '../log/open-wal.js';
import type { WalDeps } from '../log/wal-options.js';

/** Bytes copied from the old log to the new one at a time. */
const copyBytes = 4 * 1024 * 1024;

/** Parameters of a rescue. */
export interface RescueInput {
  readonly directory: CheckedDirectory;
  /** The current identity. */
  readonly identity: Identity;
  /** The new identity, of another cluster. */
  readonly next: Identity & { readonly membership: Membership };
  /** The directory's log. `writeRescued` closes it. */
  readonly source: OpenedWal;
  /** The forced configuration, which follows the last entry of the log, and its hard state. */
  readonly entry: Entry;
  readonly hardState: HardState;
  /** See `WalOptions`. */
  readonly segmentBytesMax: number;
}

/** Path of the directory that keeps the old identity and log. */
export function asideDirectory(directory: string, clusterId: string): string {
  return `${directory}/before-${clusterId.slice(0, 12)}`;
}

/** Name of the new cluster's log until it is renamed to `log`. */
export function rescuedLogName(clusterId: string): string {
  return `log-of-${clusterId}`;
}

/** Converts the directory, durably.
 * @throws QuorateError when the disk fails; the directory must then be opened again. */
export function writeRescued(input: RescueInput, deps: WalDeps): Promise<void> {
  // A log reports a failed write only this way, and never calls back.
  let onFatal: Done = () => {};
  const failure = promised((done) => {
    onFatal = done;
  });
  return Promise.race([failure, convert(input, { ...deps, onFatal })]);
}

async function convert(input: RescueInput, deps: WalDeps): Promise<void> {
  const { directory: location, identity, next, source, entry, hardState, segmentBytesMax } = input;
  const { disk, directory } = location;
  const { clusterId, memberId } = next.membership;
  const aside = asideDirectory(directory, clusterId);
  const log = `${directory}/${rescuedLogName(clusterId)}`;
  const options = {
    directory: log,
    clusterId,
    memberId,
    segmentBytesMax,
    waitsForDiskSpace: false,
  };
  const { base, lastIndex } = source.recovered;
  const { store } = await promised<OpenedWal>((done) => createWal(options, base, deps, done));
  await promised((done) => disk.makeDirectory(aside, done));
  await promised((done) => saveIdentity({ ...location, directory: aside }, identity, done));
  await promised((done) => disk.syncDirectory(directory, done));
  // Each part is on disk before the next is read.
  for (let first = base.index + 1; first <= lastIndex; ) {
    const entries = await promised<readonly Entry[]>((done) => {
      source.store.read(first, lastIndex, copyBytes, done);
    });
    if (entries.length === 0) throw new QuorateError('DAMAGED', `entry ${first} cannot be read`);
    await append(store, { hardState: null, entries });
    first += entries.length;
  }
  await append(store, { hardState, entries: [entry] });
  await new Promise<void>((closed) => store.close(() => source.store.close(closed)));
  await promised((done) => saveIdentity(location, next, done));
  await completeRescue(location, clusterId);
}

function append(
  store: LogStore,
  write: { readonly hardState: HardState | null; readonly entries: readonly Entry[] },
): Promise<void> {
  return new Promise((done) => store.append({ truncateFrom: null, ...write }, done));
}

/**
 * Renames the log of the cluster `clusterId` to `log`, if that has not been done. The directory's
 * identity must name that cluster. Call this before the log is opened.
 */
export async function completeRescue(
  { disk, directory }: CheckedDirectory,
  clusterId: string,
): Promise<void> {
  const made = `${directory}/${rescuedLogName(clusterId)}`;
  const log = `${directory}/log`;
  const aside = asideDirectory(directory, clusterId);
  if (!(await holdsFiles(disk, made))) return;
  if (await holdsFiles(disk, log)) {
    await promised((done) => disk.rename(log, `${aside}/log`, done));
    await promised((done) => disk.syncDirectory(aside, done));
    await promised((done) => disk.syncDirectory(directory, done));
  }
  await promised((done) => disk.rename(made, log, done));
  await promised((done) => disk.syncDirectory(directory, done));
}

function holdsFiles(disk: Disk, directory: string): Promise<boolean> {
  return promised((done) => {
    disk.list(directory, (error, names) => {
      done(error?.code === 'ENOENT' ? null : error, names.length > 0);
    });
  });
}
