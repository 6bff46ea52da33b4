/**
 * The files of a snapshot that this server is receiving. The snapshot itself is in the directory
 * `incoming`. The entries that come with it, kept for their stream records, go into separate
 * segments in the log's directory and stay there (foreign-segments.ts). The open log ignores all of
 * these files. The snapshot has rows in frames, or is the pages of the sender's store.
 *
 * Invariant: `done` without an error means that the data is on disk. A file can be continued after
 * its last whole frame or batch, or before its last write of pages. Nothing is trusted before
 * `complete` has verified it.
 */

import * as v from 'valibot';
import { lengthOf } from '../../base/encoding/join-bytes.ts';
import { pageBytes } from '../../base/encoding/packed-pages.ts';
import { counter, label, type Schema } from '../../base/encoding/schemas.ts';
import { frameBytesMax } from '../../base/limits.ts';
import type { Entry, Index } from '../../raft/types.ts';
import { logBase } from '../codecs/configuration-codec.ts';
import {
  clusterIdBytesMax,
  type SnapshotHeader,
  storeFormatBytesMax,
} from '../codecs/snapshot-codec.ts';
import {
  type CheckedDirectory,
  type CheckedDone,
  readChecked,
  writeChecked,
} from '../disk/checked-file.ts';
import {
  type Disk,
  type DiskError,
  type DiskFile,
  type Done,
  type FileSteps,
  inSequence,
  isOutOfSpace,
  type ResultDone,
  type Step,
  stepsOf,
  withFile,
} from '../disk/disk.ts';
import {
  archivedSegments,
  foreignSegments,
  foreignSegmentsFrom,
  isForeign,
  loadManifest,
} from '../segments/manifest.ts';
import { readWhole, segmentPath } from '../segments/segment-files.ts';
import { decodeSegmentHeader, type LogOwner } from '../segments/segment-header.ts';
import type { SegmentRange } from '../segments/segment-index.ts';
import { scanSegment } from '../segments/segment-scan.ts';
import { addRange, ForeignSegments, type ForeignTarget } from './foreign-segments.ts';
import { readSnapshot, wholeFrameBytes } from './snapshot-reader.ts';
import {
  type IncomingSnapshot,
  pagesWriteBytesMax,
  type SnapshotOffer,
  type SnapshotSink,
  waitingBytesMax,
} from './snapshot-store.ts';

/** Name of the snapshot's file in the directory `incoming`. */
export const incomingSnapshotName = 'snapshot';

/** Where the snapshot is written, and how much of it is there. */
export interface IncomingTarget extends IncomingLocation, Omit<ForeignTarget, 'directory'> {
  readonly offer: SnapshotOffer;
  /** The open file of the snapshot, truncated after its last complete frame. */
  readonly file: DiskFile;
  readonly fileOffset: number;
}

/** A snapshot that is being received. */
class IncomingFiles implements IncomingSnapshot {
  fileOffset: number;
  readonly #target: IncomingTarget;
  readonly #segments: ForeignSegments;

  constructor(target: IncomingTarget) {
    this.#target = target;
    const { offer, ranges, fileOffset } = target;
    const lastIndex = Math.max(offer.committed, ranges.at(-1)?.last ?? 0);
    this.#segments = new ForeignSegments(target, lastIndex);
    this.fileOffset = fileOffset;
  }

  get entriesAfter(): Index {
    return this.#segments.lastIndex;
  }

  addEntries(entries: readonly Entry[], done: Done): void {
    this.#segments.add(entries, done);
  }

  addBytes(parts: readonly Uint8Array[], done: Done): void {
    const { offer, directory, file } = this.#target;
    if (offer.storeFormat === undefined) return this.#append(parts, done);
    const writes = stepsOf(inGroups(parts), (group, next) => this.#append(group, next));
    inSequence(writes, (error) => {
      // The rows may fit where the pages do not, but only if the pages give their space back.
      if (error !== null && isOutOfSpace(error))
        directory.disk.remove(file.path, () => done(error));
      else done(error);
    });
  }

  #append(parts: readonly Uint8Array[], done: Done): void {
    this.#target.file.write(parts, this.fileOffset, (error) => {
      if (error === null) this.fileOffset += lengthOf(parts);
      done(error);
    });
  }

  complete(moved: (bytes: number) => void, done: Done): void {
    const { directory: location, offer, file } = this.#target;
    const [{ disk }, { path }] = [location, file];
    let verifiedBytes = 0;
    const verified = (bytes: number): void => {
      verifiedBytes += bytes;
      moved(verifiedBytes);
    };
    this.#verify(verified, (error, header) => {
      const { index, term } = offer.header.base;
      const isSame = header?.base.index === index && header.base.term === term;
      if (isSame) return saveIncoming(location, { offer, archive: this.#segments.ranges }, done);
      const message = `${path}: another snapshot than was offered`;
      const problem = error ?? { code: 'DAMAGED', message };
      if (problem.code !== 'DAMAGED') return done(problem);
      disk.remove(path, () => done(problem));
    });
  }

  #verify(verified: (bytes: number) => void, done: ResultDone<SnapshotHeader>): void {
    const { directory, signal, offer, file, verifyStoreFile, countingSink } = this.#target;
    if (offer.storeFormat !== undefined && verifyStoreFile !== undefined) {
      return verifyStoreFile(file.path, { signal, onProgress: verified }, done);
    }
    const chunk = (bytes: Uint8Array): number => {
      verified(bytes.length);
      return countingSink.chunk(bytes);
    };
    const admit = () => ({ ...countingSink, chunk });
    readSnapshot(file.path, { ...directory, signal }, admit, (error, read) => {
      done(error, read?.header ?? null);
    });
  }

  close(): void {
    this.#segments.close();
    // All completed writes are on disk: a failing close loses nothing.
    this.#target.file.close(() => {});
  }
}

/** Divides runs of pages into groups of at most `pagesWriteBytesMax`. */
function inGroups(parts: readonly Uint8Array[]): Uint8Array[][] {
  const groups: Uint8Array[][] = [];
  for (const part of parts) {
    const last = groups.at(-1);
    if (last !== undefined && lengthOf(last) + part.length <= pagesWriteBytesMax) last.push(part);
    else groups.push([part]);
  }
  return groups;
}

/** Name of the subdirectory of the data directory that holds a snapshot while it is received. */
export const incomingDirectory = 'incoming';

const fileName = 'state';
const format = 1;

/**
 * Progress of an incoming snapshot, in the checked file `state` of the directory `incoming`. With
 * this file a transfer can continue after a restart, and a complete snapshot can replace the
 * beginning of the log (installing.ts).
 */
export interface IncomingState {
  readonly offer: SnapshotOffer;
  /** The ranges of log entries that came with the snapshot, one for each segment file; null: the
   * snapshot is not complete and verified yet. */
  readonly archive: readonly SegmentRange[] | null;
}

/** Reads the progress of an incoming snapshot. The result is null if the file is missing or
 * unusable, and the transfer then starts from the beginning. */
export function loadIncoming(location: CheckedDirectory, done: CheckedDone<IncomingState>): void {
  const target = { ...location, directory: `${location.directory}/${incomingDirectory}` };
  readChecked(target, fileName, format, stateFile, (error, state) => {
    const isUseless = error?.code === 'DAMAGED' || error?.code === 'NEWER_FORMAT';
    done(isUseless ? null : error, state);
  });
}

/** Writes the progress of an incoming snapshot. The file is on disk when `done` is called. */
function saveIncoming(location: CheckedDirectory, state: IncomingState, done: Done): void {
  const target = { ...location, directory: `${location.directory}/${incomingDirectory}` };
  const { header, ...rest } = state.offer;
  writeChecked(target, fileName, { format, ...header, ...rest, archive: state.archive }, done);
}

const stateFile: Schema<IncomingState> = v.pipe(
  v.object({
    clusterId: label(clusterIdBytesMax),
    base: logBase,
    timeMillis: counter,
    version: counter,
    id: counter,
    estimatedBytes: counter,
    storeFormat: v.exactOptional(label(storeFormatBytesMax)),
    committed: counter,
    archive: v.nullable(archivedSegments),
  }),
  v.transform(({ archive, id, estimatedBytes, committed, storeFormat, ...header }) => {
    const kind = storeFormat === undefined ? {} : { storeFormat };
    return { offer: { header, id, estimatedBytes, committed, ...kind }, archive };
  }),
);

/** Longest single write of received data, bytes: all pieces of the file that have waited, or one
 * frame of entries with their headers. */
const writeBytesMax = Math.max(waitingBytesMax, 2 * frameBytesMax);

/** Where an incoming snapshot is stored. */
export interface IncomingLocation {
  /** The data directory. */
  readonly directory: CheckedDirectory;
  /** Aborts the verification of the snapshot's file, which reads the whole file when a transfer is
   * resumed or completed. */
  readonly signal?: AbortSignal;
  readonly logDirectory: string;
  readonly owner: LogOwner;
  readonly segmentBytesMax: number;
  /** Checks that a chunk has whole rows of the state machine, and counts them. */
  readonly countingSink: SnapshotSink;
  /** Verifies a store's file, and reads the header of its checkpoint. Errors: DAMAGED, or why it
   * could not be verified. @default such a file counts as damaged */
  readonly verifyStoreFile?: (
    path: string,
    options: { signal: AbortSignal | undefined; onProgress: (bytes: number) => void },
    done: ResultDone<SnapshotHeader>,
  ) => void;
}

/** What an earlier, interrupted transfer of a snapshot has left on disk. */
interface Received {
  offer: SnapshotOffer;
  readonly ranges: SegmentRange[];
  nextSegment: number;
  file: DiskFile | null;
  fileOffset: number;
}

/** Opens the files for receiving an offered snapshot. Keeps what an earlier transfer has left, as
 * far as it is intact and fits the offer. */
export function openIncoming(
  where: IncomingLocation,
  offer: SnapshotOffer,
  done: ResultDone<IncomingSnapshot>,
): void {
  const { directory: location } = where;
  const { disk, directory } = location;
  const incoming = `${directory}/${incomingDirectory}`;
  const path = `${incoming}/${incomingSnapshotName}`;
  const found: Received = { offer, ranges: [], nextSegment: 0, file: null, fileOffset: 0 };
  let known: IncomingState | null = null;
  const steps: Step[] = [
    (next) => disk.makeDirectory(incoming, next),
    (next) => disk.syncDirectory(directory, next),
    (next) => {
      loadIncoming(location, (error, state) => {
        const isOurs = state?.offer.header.clusterId === offer.header.clusterId;
        known = isOurs ? state : null;
        const committed = Math.max(offer.committed, known?.offer.committed ?? 0);
        found.offer = { ...offer, committed };
        next(error);
      });
    },
    (next) => {
      if (known?.offer.id === offer.id) next(null);
      else removeAll(disk, [path], () => disk.syncDirectory(incoming, next));
    },
    (next) => findEntries(where, found, known !== null, next),
    (next) => openFile(where, path, found, next),
    (next) => saveIncoming(location, { offer: found.offer, archive: null }, next),
  ];
  inSequence(steps, (error) => {
    const { file } = found;
    if (error === null && file !== null) {
      return done(null, new IncomingFiles({ ...where, ...found, file }));
    }
    file?.close(() => {});
    done(error, null);
  });
}

/** Deletes an incoming snapshot and the entries that came with it, unless the snapshot goes beyond
 * the index `upTo`. Files without a readable progress file are deleted too. */
export function dropIncoming(
  location: CheckedDirectory,
  logDirectory: string,
  upTo: Index,
  done: (isKept: boolean) => void,
): void {
  const { disk, directory, checksum } = location;
  const incoming = `${directory}/${incomingDirectory}`;
  loadIncoming(location, (error, state) => {
    if (error !== null || (state?.offer.header.base.index ?? 0) > upTo) return done(true);
    disk.list(incoming, (_error, files) => {
      disk.list(logDirectory, (listError, names) => {
        if (listError !== null) return done(true);
        loadManifest({ disk, directory: logDirectory, checksum }, (problem, manifest) => {
          if (problem !== null) return done(true);
          const segments = foreignSegments(names, manifest);
          const paths = segments.map((id) => segmentPath(logDirectory, id));
          removeAll(disk, [...files.map((name) => `${incoming}/${name}`), ...paths], () =>
            done(false),
          );
        });
      });
    });
  });
}

/** Finds the log entries that an earlier transfer has received.
 * @param isKnown whether that transfer is known to be from this cluster. If not, its entries are
 * deleted. */
function findEntries(where: IncomingLocation, found: Received, isKnown: boolean, done: Done): void {
  const { directory, logDirectory } = where;
  const { disk, checksum } = directory;
  disk.list(logDirectory, (error, names) => {
    if (error !== null) return done(error);
    loadManifest({ disk, directory: logDirectory, checksum }, (problem, manifest) => {
      if (problem !== null) return done(problem);
      const ids = foreignSegments(names, manifest);
      const archived = manifest?.archive.map(({ segmentId }) => segmentId).filter(isForeign) ?? [];
      found.nextSegment = Math.max(foreignSegmentsFrom - 1, ...ids, ...archived) + 1;
      const paths = ids.map((id) => segmentPath(logDirectory, id));
      if (!isKnown) return removeAll(disk, paths, () => done(null));
      const newest = ids.at(-1) ?? 0;
      // The transfer resumes after the last entry on disk, so entries lost to damage would never be
      // sent again. All segments after the damage must therefore be deleted, durably.
      let isCut = false;
      const steps = ids.map((id) => (next: Done) => {
        if (isCut) return disk.remove(segmentPath(logDirectory, id), next);
        findRanges(where, { id, newest }, found.ranges, (failed, isWhole) => {
          isCut = !isWhole;
          next(failed);
        });
      });
      inSequence([...steps, (next) => disk.syncDirectory(logDirectory, next)], done);
    });
  });
}

/** Adds the entries of a received segment to `ranges`, and truncates the file at damage or at an
 * interrupted write. `done` gets `isWhole` = true if neither was found. */
function findRanges(
  { directory, logDirectory }: IncomingLocation,
  { id: segmentId, newest }: { readonly id: number; readonly newest: number },
  ranges: SegmentRange[],
  done: (error: DiskError | null, isWhole: boolean) => void,
): void {
  const { disk, checksum } = directory;
  const path = segmentPath(logDirectory, segmentId);
  readWhole(disk, path, (error, bytes) => {
    if (error !== null) return done(error, false);
    const header = decodeSegmentHeader(bytes, checksum);
    if (header.state !== 'valid') return disk.remove(path, (failed) => done(failed, false));
    const { end } = scanSegment(bytes, header.header, checksum, (batch) => {
      const { firstIndex: first, lastIndex: last } = batch.header;
      // After a crash, entries may have been sent and written twice. They are counted once.
      const before = ranges.at(-1)?.last ?? 0;
      const range = { segmentId, first: Math.max(first, before + 1), last };
      if (last > before) addRange(ranges, range);
    });
    // A lost write may read as zeros, so even trailing zeros mean that the segment is not whole.
    const isWhole = bytes.length === end;
    if (isWhole && segmentId !== newest) return done(null, true);
    const part = endPartOf(end);
    // The zeros after the last batch may be missing if the disk was full during the write.
    part.last.set(bytes.subarray(part.from, end));
    syncFile(disk, path, part, (failed) => done(failed, isWhole));
  });
}

function openFile(where: IncomingLocation, path: string, found: Received, done: Done): void {
  const { directory, signal } = where;
  const { disk, checksum } = directory;
  const open =
    (create: boolean): Step =>
    (next) => {
      disk.open(path, { create, write: true, dataSync: true }, (error, file) => {
        found.file = file;
        next(error);
      });
    };
  if (found.offer.storeFormat !== undefined) {
    // The file is not shortened, or each restart without progress would go back further.
    return disk.size(path, (error, bytes) => {
      if (error !== null) return error.code === 'ENOENT' ? open(true)(done) : done(error);
      found.fileOffset = Math.max(0, bytes - (bytes % pageBytes) - pagesWriteBytesMax);
      open(false)(done);
    });
  }
  wholeFrameBytes(path, { disk, checksum, signal }, where.countingSink, (error, bytes) => {
    if (error?.code === 'ENOENT') return open(true)(done);
    if (bytes === null) return done(error);
    found.fileOffset = bytes;
    const end = endPartOf(bytes);
    const steps: Step[] = [
      (next) => withFile(disk, { path, write: false }, (file) => [readEnd(file, end)], next),
      (next) => syncFile(disk, path, end, next),
      open(false),
    ];
    inSequence(steps, done);
  });
}

/** The last bytes of the valid part of a file, and their offset. */
interface EndPart {
  readonly last: Uint8Array;
  readonly from: number;
}

/** Allocates a zeroed buffer for the end of a file that is valid up to `end`. The buffer covers the
 * longest possible last write, so everything before it is known to be on disk. */
function endPartOf(end: number): EndPart {
  const from = Math.max(0, end - writeBytesMax);
  return { last: new Uint8Array(end - from), from };
}

function readEnd(file: DiskFile, { last, from }: EndPart): Step {
  return (done) => {
    file.read(last, from, (error, count) => {
      const message = `read ${file.path}: ${count} of ${last.length} bytes`;
      // The caller writes these bytes back to the file. After a short read, it would overwrite data
      // with zeros.
      done(error ?? (count === last.length ? null : { code: 'EIO', message }));
    });
  };
}

/**
 * Truncates a file after its valid part and syncs it. The last write may exist only in the page
 * cache, because it failed or the process ended first. A sync alone would then never write those
 * pages, so that part is written again.
 */
function syncFile(disk: Disk, path: string, { last, from }: EndPart, done: Done): void {
  const steps: FileSteps = (file) => [
    (next) => file.write([last], from, next),
    (next) => file.truncate(from + last.length, next),
    (next) => file.sync(next),
  ];
  withFile(disk, { path, write: true }, steps, done);
}

/** Removes files and ignores errors. A remaining file takes up space until it is found again. */
function removeAll(disk: Disk, paths: readonly string[], done: () => void): void {
  const steps = stepsOf(paths, (path, next) => disk.remove(path, () => next(null)));
  inSequence(steps, done);
}
