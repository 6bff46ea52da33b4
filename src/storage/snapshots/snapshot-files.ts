/**
 * The snapshots of one server, as files of a directory, each named after its index. One exists from
 * an installation or a restore until it is loaded into a new store. Spools lie there too.
 *
 * Invariant: a snapshot has its name only when all of it is on disk.
 */

import type { Log } from '../../base/log.js';
import type { Index } from '../../raft/types.js';
import type { SnapshotHeader } from '../codecs/snapshot-codec.js';
import { type DiskError, type Done, inSequence, type Step, stepsOf } from '../disk/disk.js';
import { createFile } from '../segments/segment-files.js';
import { dropIncoming } from './incoming-files.js';
import {
  type Admit,
  type ReadSnapshot,
  readSnapshot,
  type SnapshotReadDeps,
} from './snapshot-reader.js';
import type { ChunkSource, SnapshotSink, SnapshotStore, Spool } from './snapshot-store.js';
import { encodeSnapshot, writeFrames } from './snapshot-writer.js';
import { SpoolFile } from './spool-file.js';

/** Name of the snapshots' directory within the data directory. */
export const snapshotsDirectory = 'snapshots';

/** Dependencies of the snapshot files. */
export interface SnapshotFilesDeps extends SnapshotReadDeps {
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
  #spools = 0;

  /** @param parent the data directory; the snapshots are in `snapshots` there. */
  constructor(parent: string, deps: SnapshotFilesDeps) {
    this.#parent = parent;
    this.#directory = `${parent}/${snapshotsDirectory}`;
    this.#deps = deps;
  }

  encode(header: SnapshotHeader, chunks: ChunkSource): Generator<Uint8Array> {
    return encodeSnapshot(header, chunks, this.#deps.checksum);
  }

  newSpool(): Spool {
    this.#spools += 1;
    return new SpoolFile(this.#deps.disk, this.#directory, `${this.#spools}.spool`);
  }

  /** Writes a snapshot without pausing for other work, for a directory that no server is using. */
  write(header: SnapshotHeader, chunks: ChunkSource, done: Done): void {
    const { disk } = this.#deps;
    const name = { directory: this.#directory, name: snapshotName(header.base.index) };
    const frames = this.encode(header, chunks);
    const steps: Step[] = [
      (next) => disk.makeDirectory(this.#directory, next),
      (next) => disk.syncDirectory(this.#parent, next),
      (next) => createFile(disk, name, (file) => writeFrames(file, frames), next),
    ];
    inSequence(steps, done);
  }

  has(index: Index, done: (exists: boolean) => void): void {
    this.#deps.disk.size(this.#pathOf(index), (error) => done(error?.code !== 'ENOENT'));
  }

  load(index: Index, admit: Admit, done: Done): void {
    const byName: Admit = (header) => {
      return header.base.index === index ? admit(header) : `it is of entry ${header.base.index}`;
    };
    readSnapshot(this.#pathOf(index), this.#deps, byName, (error) => done(error));
  }

  clear(done: () => void): void {
    const { disk, log } = this.#deps;
    const remove = (name: string, next: Done): void => {
      disk.remove(`${this.#directory}/${name}`, (error) => {
        if (error !== null) log.warn({ error: error.message }, 'old snapshot could not be removed');
        next(null);
      });
    };
    disk.list(this.#directory, (_error, names) => inSequence(stepsOf(names, remove), done));
  }

  dropIncoming(upTo: Index, done: (isKept: boolean) => void): void {
    const { disk, checksum } = this.#deps;
    dropIncoming({ disk, checksum, directory: this.#parent }, `${this.#parent}/log`, upTo, done);
  }

  #pathOf(index: Index): string {
    return `${this.#directory}/${snapshotName(index)}`;
  }
}

/** Result of reading one snapshot file. */
export type ListedSnapshot =
  | { readonly file: string; readonly read: ReadSnapshot }
  | { readonly file: string; readonly error: DiskError };

/**
 * Reads every snapshot of a data directory to its end, the oldest first. Changes nothing.
 * @param admit like that of `SnapshotStore.load`; `index` is the one in the file's name.
 */
export function listSnapshots(
  parent: string,
  deps: Omit<SnapshotFilesDeps, 'log'>,
  admit: (header: SnapshotHeader, index: Index) => SnapshotSink | string,
  done: (error: DiskError | null, snapshots: readonly ListedSnapshot[]) => void,
): void {
  const directory = `${parent}/${snapshotsDirectory}`;
  deps.disk.list(directory, (error, names) => {
    if (error !== null) return done(error.code === 'ENOENT' ? null : error, []);
    const found = names.filter((name) => snapshotIndexOf(name) !== null);
    const listed: ListedSnapshot[] = [];
    const steps = stepsOf(found, (name, next) => {
      const file = `${directory}/${name}`;
      const byName: Admit = (header) => admit(header, snapshotIndexOf(name) as Index);
      readSnapshot(file, deps, byName, (problem, read) => {
        if (read !== null) listed.push({ file, read });
        else if (problem !== null) listed.push({ file, error: problem });
        next(null);
      });
    });
    inSequence(steps, () => done(null, listed));
  });
}
