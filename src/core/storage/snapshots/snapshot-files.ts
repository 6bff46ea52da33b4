/**
 * The snapshots of one server, as files of a directory, each named after its index. Such a file
 * exists only from its installation or restore until it is loaded into a new store. The directory
 * also holds spools: temporary files that buffer a snapshot for a slow receiver.
 *
 * Invariant: a snapshot has its name only when all of it is on disk.
 */

import { encode } from '../../base/encoding/format.ts';
import { lengthOf } from '../../base/encoding/join-bytes.ts';
import type { Log } from '../../base/log.ts';
import { StoreDamageError } from '../../base/store.ts';
import type { Index } from '../../raft/types.ts';
import { encodeSnapshotHeader, type SnapshotHeader } from '../codecs/snapshot-codec.ts';
import {
  type Checksum,
  type Disk,
  type DiskError,
  type DiskFile,
  type Done,
  inSequence,
  type Step,
  stepsOf,
  TaskQueue,
} from '../disk/disk.ts';
import { createFile } from '../segments/segment-files.ts';
import { dropIncoming } from './incoming-files.ts';
import { FrameChain, frameKind, snapshotCounts, snapshotFile } from './snapshot-format.ts';
import {
  type Admit,
  type ReadSnapshot,
  readSnapshot,
  type SnapshotReadDeps,
} from './snapshot-reader.ts';
import type { ChunkSource, SnapshotSink, SnapshotStore, Spool } from './snapshot-store.ts';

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

/** Name of a snapshot that is another server's store's file, until it is this server's store. */
export function storeFileName(index: Index): string {
  return snapshotName(index).replace('.snapshot', '.mdb');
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

  /** Writes a snapshot without pausing for other work, for a directory that no server is using.
   * Errors: STORE_DAMAGED, or the disk's own. */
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
 * @param admit returns the sink for a snapshot's chunks, or the reason to skip the snapshot.
 * `index` is taken from the file's name.
 */
export function listSnapshots(
  parent: string,
  deps: SnapshotReadDeps,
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

/** Yields the preamble, then each frame. A chunk is made only when its frame is wanted. */
export function* encodeSnapshot(
  header: SnapshotHeader,
  source: ChunkSource,
  checksum: Checksum,
): Generator<Uint8Array, void> {
  const frames = new FrameChain(snapshotFile, checksum);
  yield frames.preamble();
  yield frames.encode(frameKind.header, encodeSnapshotHeader(header));
  let [chunks, bytes] = [0, 0];
  for (let chunk = source.next(); chunk !== null; chunk = source.next()) {
    chunks += 1;
    bytes += chunk.length;
    yield frames.encode(frameKind.chunk, chunk);
  }
  const counts = { chunks, bytes, rows: source.count };
  yield frames.encode(frameKind.end, encode(snapshotCounts, counts));
}

/** The steps that write frames to a new file, and sync it. */
function* writeFrames(file: DiskFile, frames: Iterable<Uint8Array>): Generator<Step> {
  let at = 0;
  try {
    for (const frame of frames) {
      yield (next) => file.write([frame], at, next);
      at += frame.length;
    }
    yield (next) => file.sync(next);
  } catch (error) {
    // The frames are read from a store in the disk's callbacks, where an exception would end the
    // process.
    if (!(error instanceof StoreDamageError)) throw error;
    yield (next) => next({ code: 'STORE_DAMAGED', message: error.message });
  }
}

/**
 * A temporary file with the rest of a snapshot that is being sent. It is never synced: the receiver
 * verifies all bytes, and a start removes what a crash has left (`SnapshotFiles.clear`).
 *
 * Invariant: its operations run one after the other, so the file is never closed during a read or
 * write.
 */
class SpoolFile implements Spool {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #operations = new TaskQueue();
  #file: DiskFile | null = null;
  #openError: DiskError | null = null;
  #length = 0;

  /** Creates the file, and its directory if that is missing. */
  constructor(disk: Disk, directory: string, name: string) {
    this.#disk = disk;
    this.#path = `${directory}/${name}`;
    this.#operations.add((next: Done) => disk.makeDirectory(directory, next));
    this.#operations.add((next: Done) => {
      disk.open(this.#path, { create: true, write: true, dataSync: false }, (error, file) => {
        [this.#openError, this.#file] = [error, file];
        next(null);
      });
    });
  }

  append(parts: readonly Uint8Array[], done: Done): void {
    const position = this.#length;
    this.#length += lengthOf(parts);
    this.#withFile((file, next) => file.write(parts, position, next), done);
  }

  read(into: Uint8Array, position: number, done: Done): void {
    const short = { code: 'EIO', message: `${this.#path}: it ends too early` };
    this.#withFile((file, next) => {
      file.read(into, position, (error, count) => {
        next(error ?? (count === into.length ? null : short));
      });
    }, done);
  }

  remove(): void {
    this.#withFile((file, next) => file.close(() => this.#disk.remove(this.#path, next)));
  }

  #withFile(work: (file: DiskFile, next: Done) => void, done?: Done): void {
    const operation: Step = (next) => {
      if (this.#file === null) next(this.#openError);
      else work(this.#file, next);
    };
    this.#operations.add(operation, done);
  }
}
