/**
 * The snapshots of one server, as files of a directory, each named after its index. One exists
 * while it is sent to a follower or as a backup, or until it is loaded into a new store.
 *
 * Invariants: a snapshot has its name only when all of it is on disk. A skipped one is never used
 * again.
 */

import type { Log } from '../../base/log.js';
import type { Index, LogBase } from '../../raft/types.js';
import { encodeSnapshotHeader, type SnapshotHeader } from '../../wire/log/snapshot-codec.js';
import type { Checksum, Disk, DiskError, Done } from '../disk/disk.js';
import { temporarySuffix } from '../segments/segment-files.js';
import { dropIncoming } from './incoming-files.js';
import type { NewHash } from './snapshot-format.js';
import { countingSink, openSnapshot, type ReadSnapshot, readSnapshot } from './snapshot-reader.js';
import type {
  SnapshotSink,
  SnapshotSource,
  SnapshotStore,
  SnapshotWriter,
} from './snapshot-store.js';
import { beginSnapshot } from './snapshot-writer.js';

/** Name of the snapshots' folder within the data folder. */
export const snapshotsFolder = 'snapshots';

/** Dependencies of the snapshot files. */
export interface SnapshotFilesDeps {
  readonly disk: Disk;
  readonly checksum: Checksum;
  readonly newHash: NewHash;
  readonly log: Log;
}

/** Name of a snapshot's file. */
export function snapshotName(index: Index): string {
  return `${String(index).padStart(16, '0')}.snapshot`;
}

/** The index in the name of a snapshot's file; null for other files. */
function snapshotIndexOf(name: string): Index | null {
  return /^\d{16}\.snapshot$/.test(name) ? Number(name.slice(0, 16)) : null;
}

export class SnapshotFiles implements SnapshotStore {
  readonly #directory: string;
  readonly #parent: string;
  readonly #deps: SnapshotFilesDeps;
  #newest: { readonly index: Index; readonly fileBytes: number } = { index: 0, fileBytes: 0 };
  /** Snapshots not known to be damaged, the newest first. */
  #kept: string[] = [];
  /** Cluster of the newest snapshot. */
  #clusterId = '';
  /** Skipped snapshots, to be removed when there is a newer one. */
  #passedOver: string[] = [];
  /** Before the first `clear`, no transfer has begun. */
  #isOpening = true;

  /** @param parent the data folder; the snapshots are in `snapshots` there. */
  constructor(parent: string, deps: SnapshotFilesDeps) {
    this.#parent = parent;
    this.#directory = `${parent}/${snapshotsFolder}`;
    this.#deps = deps;
  }

  get newest(): { readonly index: Index; readonly fileBytes: number } {
    return this.#newest;
  }

  hasAny(done: (hasAny: boolean) => void): void {
    this.#deps.disk.list(this.#directory, (_error, names) => {
      done(names.some((name) => snapshotIndexOf(name) !== null));
    });
  }

  clear(upTo: Index, done: () => void): void {
    const isOpening = this.#isOpening;
    this.#isOpening = false;
    this.#newest = { index: 0, fileBytes: 0 };
    this.#kept = [];
    this.#passedOver = [];
    this.#deps.disk.list(this.#directory, (_error, names) => {
      this.#remove(names, () => this.#dropIncoming(isOpening, done, upTo));
    });
  }

  validateNewest(): void {
    const [name] = this.#kept;
    if (name === undefined) return;
    const admit = ({ clusterId, base }: SnapshotHeader): SnapshotSink | string => {
      const isNext = clusterId === this.#clusterId && base.index === snapshotIndexOf(name);
      return isNext ? countingSink : `it is of entry ${base.index} of cluster ${clusterId}`;
    };
    readSnapshot(`${this.#directory}/${name}`, this.#deps, admit, (error, read) => {
      // A newer one may have replaced it in the meantime.
      if (this.#kept[0] !== name || read !== null) return;
      this.#passOver(name, error);
      this.#newest = { index: 0, fileBytes: 0 };
    });
  }

  openNewest(done: (error: DiskError | null, source: SnapshotSource | null) => void): void {
    const [name] = this.#kept;
    if (name === undefined) done(null, null);
    else openSnapshot(`${this.#directory}/${name}`, this.#deps, done);
  }

  load(
    admit: (header: SnapshotHeader) => SnapshotSink | string,
    done: (loaded: SnapshotHeader | null) => void,
  ): void {
    const { disk, log } = this.#deps;
    disk.list(this.#directory, (error, names) => {
      if (error !== null) {
        if (error.code !== 'ENOENT') log.warn({ error: error.message }, 'snapshots unreadable');
        return done(null);
      }
      const leftovers = names.filter((name) => name.endsWith(temporarySuffix));
      const found = names.filter((name) => snapshotIndexOf(name) !== null).reverse();
      this.#remove(leftovers, () => this.#tryNext(found, admit, done));
    });
  }

  begin(
    header: SnapshotHeader,
    done: (error: DiskError | null, writer: SnapshotWriter | null) => void,
  ): void {
    const { log } = this.#deps;
    this.#clusterId = header.clusterId;
    const plan = {
      ...this.#deps,
      directory: this.#directory,
      name: snapshotName(header.base.index),
      header: encodeSnapshotHeader(header),
      made: (fileBytes: number, then: () => void) => this.#made(header.base, fileBytes, then),
      failedAtEnd: (error: DiskError) => {
        log.warn({ error: error.message }, 'half a snapshot could not be removed');
      },
    };
    this.#makeDirectory((error) => {
      if (error !== null) done(error, null);
      else beginSnapshot(plan, done);
    });
  }

  #tryNext(
    names: readonly string[],
    admit: (header: SnapshotHeader) => SnapshotSink | string,
    done: (loaded: SnapshotHeader | null) => void,
  ): void {
    const [name, ...older] = names;
    if (name === undefined) return this.#dropIncoming(true, () => done(null));
    const path = `${this.#directory}/${name}`;
    const byName = (header: SnapshotHeader): SnapshotSink | string => {
      const isItself = header.base.index === snapshotIndexOf(name);
      return isItself ? admit(header) : `it is of entry ${header.base.index}`;
    };
    readSnapshot(path, this.#deps, byName, (error, read) => {
      if (read !== null) {
        this.#newest = { index: read.header.base.index, fileBytes: read.fileBytes };
        this.#clusterId = read.header.clusterId;
        this.#kept = [...names];
        return this.#dropIncoming(true, () => done(read.header));
      }
      this.#passOver(name, error);
      this.#tryNext(older, admit, done);
    });
  }

  #passOver(name: string, error: DiskError | null): void {
    const { code = '', message = '' } = error ?? {};
    const file = `${this.#directory}/${name}`;
    this.#deps.log.warn({ file, code, error: message }, 'snapshot skipped');
    this.#kept = this.#kept.filter((each) => each !== name);
    this.#passedOver.push(name);
  }

  /** Called when a new snapshot has its name durably. Removes the older ones. */
  #made(base: LogBase, fileBytes: number, then: () => void): void {
    const { index } = base;
    const name = snapshotName(index);
    this.#newest = { index, fileBytes };
    const older = [...this.#kept, ...this.#passedOver].filter((each) => each !== name);
    this.#kept = [name];
    this.#passedOver = [];
    this.#remove(older, () => this.#dropIncoming(false, then));
  }

  /** Deletes an incoming snapshot that is not newer than this server's own. */
  #dropIncoming(isOpening: boolean, done: () => void, upTo = this.#newest.index): void {
    const { disk, checksum } = this.#deps;
    const folder = { disk, checksum, directory: this.#parent };
    dropIncoming(folder, `${this.#parent}/log`, { upTo, isOpening }, done);
  }

  #makeDirectory(done: Done): void {
    const { disk } = this.#deps;
    disk.makeDirectory(this.#directory, (error) => {
      if (error !== null) done(error);
      else disk.syncDirectory(this.#parent, done);
    });
  }

  /** Removes files. One that cannot be removed stays until the next snapshot is written. */
  #remove(names: readonly string[], done: () => void): void {
    const [name, ...rest] = names;
    if (name === undefined) return done();
    this.#deps.disk.remove(`${this.#directory}/${name}`, (error) => {
      if (error !== null && error.code !== 'ENOENT') {
        this.#deps.log.warn({ error: error.message }, 'old snapshot could not be removed');
        if (!name.endsWith(temporarySuffix)) this.#passedOver.push(name);
      }
      this.#remove(rest, done);
    });
  }
}

/** Result of reading one snapshot file. */
export type ListedSnapshot =
  | { readonly file: string; readonly read: ReadSnapshot }
  | { readonly file: string; readonly fault: DiskError };

/**
 * Reads every snapshot of a data folder to its end, the oldest first. Changes nothing.
 * @param admit like that of `SnapshotStore.load`; `index` is the one in the file's name.
 */
export function listSnapshots(
  parent: string,
  deps: Omit<SnapshotFilesDeps, 'log'>,
  admit: (header: SnapshotHeader, index: Index) => SnapshotSink | string,
  done: (error: DiskError | null, snapshots: readonly ListedSnapshot[]) => void,
): void {
  const directory = `${parent}/${snapshotsFolder}`;
  deps.disk.list(directory, (error, names) => {
    if (error !== null) return done(error.code === 'ENOENT' ? null : error, []);
    const found = names.filter((name) => snapshotIndexOf(name) !== null);
    const listed: ListedSnapshot[] = [];
    const next = (i: number): void => {
      const name = found[i];
      if (name === undefined) return done(null, listed);
      const file = `${directory}/${name}`;
      const named = snapshotIndexOf(name) as Index;
      const byName = (header: SnapshotHeader): SnapshotSink | string => admit(header, named);
      readSnapshot(file, deps, byName, (fault, read) => {
        if (read !== null) listed.push({ file, read });
        else if (fault !== null) listed.push({ file, fault });
        next(i + 1);
      });
    };
    next(0);
  });
}
