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
 * `settleLog` renames the logs, immediately or when the directory is opened next.
 */

import type { Entry, HardState, Membership } from '../../raft/types.js';
import { type Identity, saveIdentity } from '../directory/directory-files.js';
import type { CheckedDirectory } from '../disk/checked-file.js';
import { type Disk, type DiskError, type Done, inSequence } from '../disk/disk.js';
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
  readonly segmentBytesMax?: number;
}

/** Path of the directory that keeps the old identity and log. */
export function asideDirectory(directory: string, clusterId: string): string {
  return `${directory}/before-${clusterId.slice(0, 12)}`;
}

/** Name of the new cluster's log until it is renamed to `log`. */
export function rescuedLogName(clusterId: string): string {
  return `log-of-${clusterId}`;
}

/** Converts the directory; on disk when done. After an error the directory must be opened again. */
export function writeRescued(order: RescueInput, deps: WalDeps, done: Done): void {
  const { directory: location, identity, next, source, entry, hardState } = order;
  const { disk, directory, checksum } = location;
  const { clusterId, memberId } = next.membership;
  const aside = asideDirectory(directory, clusterId);
  let target: LogStore | null = null;
  let isClosed = false;
  const over: Done = (error) => {
    if (!isClosed) done(error);
    isClosed = true;
  };
  const syncAround = (then: Done): Done => {
    return (error) => (error === null ? disk.syncDirectory(directory, then) : then(error));
  };
  const keep = (then: Done): void => {
    disk.makeDirectory(aside, (error) => {
      if (error !== null) then(error);
      else saveIdentity({ disk, directory: aside, checksum }, identity, syncAround(then));
    });
  };
  const found = (then: Done): void => {
    const { segmentBytesMax } = order;
    const sized = segmentBytesMax === undefined ? {} : { segmentBytesMax };
    const log = `${directory}/${rescuedLogName(clusterId)}`;
    const options = { directory: log, clusterId, memberId, waitsForDiskSpace: false, ...sized };
    const walDeps = { ...deps, onFatal: over };
    createWal(options, source.recovered.base, walDeps, (error, opened) => {
      target = opened?.store ?? null;
      then(error);
    });
  };
  const copy = (then: Done): void => copyEntries(source, target as LogStore, then);
  const force = (then: Done): void => {
    (target as LogStore).append({ truncateFrom: null, hardState, entries: [entry] }, () =>
      then(null),
    );
  };
  const close = (then: Done): void => {
    (target as LogStore).close(() => source.store.close(() => then(null)));
  };
  const claim = (then: Done): void => saveIdentity(location, next, then);
  const settle = (then: Done): void => settleLog(disk, directory, clusterId, then);
  inSequence([found, keep, copy, force, close, claim, settle], over);
}

/**
 * Renames the log of the cluster `clusterId` to `log`, if that has not been done. The directory's
 * identity must name that cluster. Call this before the log is opened.
 */
export function settleLog(disk: Disk, directory: string, clusterId: string, done: Done): void {
  const made = `${directory}/${rescuedLogName(clusterId)}`;
  const log = `${directory}/log`;
  const aside = asideDirectory(directory, clusterId);
  holdsFiles(disk, made, (error, isThere) => {
    if (!isThere) return done(error);
    holdsFiles(disk, log, (failed, hasOld) => {
      if (failed !== null) return done(failed);
      const sync = (then: Done): void => disk.syncDirectory(directory, then);
      const setAside = [
        (then: Done) => disk.rename(log, `${aside}/log`, then),
        (then: Done) => disk.syncDirectory(aside, then),
        sync,
      ];
      const rename = (then: Done): void => disk.rename(made, log, then);
      inSequence([...(hasOld ? setAside : []), rename, sync], done);
    });
  });
}

function holdsFiles(
  disk: Disk,
  directory: string,
  done: (error: DiskError | null, isThere: boolean) => void,
): void {
  disk.list(directory, (error, names) => {
    if (error !== null && error.code !== 'ENOENT') done(error, false);
    else done(null, names.length > 0);
  });
}

/** Copies all entries. Each part is on disk before the next is read. */
function copyEntries({ store, recovered }: OpenedWal, target: LogStore, done: Done): void {
  const { base, lastIndex } = recovered;
  const copyFrom = (first: number): void => {
    if (first > lastIndex) return done(null);
    store.read(first, lastIndex, copyBytes, (error, entries) => {
      const last = entries.at(-1);
      if (last === undefined) {
        const message = `entry ${first} cannot be read`;
        return done(error ?? { code: 'DAMAGED', message });
      }
      target.append({ truncateFrom: null, hardState: null, entries }, () => {
        copyFrom(last.index + 1);
      });
    });
  };
  copyFrom(base.index + 1);
}
