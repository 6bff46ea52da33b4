/**
 * The composition of the log, in the checked file `manifest` beside its segments: where the log
 * first began, its current base (the position before its first entry), the first segment that a
 * start reads, and the older segments that are kept only for their stream records. A log that was
 * never compacted has no manifest: it begins with segment 1, whose first batch contains the base.
 *
 * Invariant: replacing this file is the only step that moves the log from one state to the next.
 * Everything that a manifest names is on disk before the manifest is, and is not removed while the
 * manifest is valid.
 */

import * as v from 'valibot';
import { counter, list, positive, type Schema } from '../../base/encoding/schemas.ts';
import type { HardState, LogBase } from '../../raft/types.ts';
import { logBase } from '../codecs/configuration-codec.ts';
import {
  type CheckedDirectory,
  type CheckedDone,
  readChecked,
  readDurable,
  writeChecked,
} from '../disk/checked-file.ts';
import { type Done, isOutOfSpace, withFile } from '../disk/disk.ts';
import { findCurrent, writeInSpare } from '../disk/spare-files.ts';
import { segmentIdOf } from './segment-header.ts';
import type { SegmentRange } from './segment-index.ts';

/** Name of the manifest's file in the log's directory. */
export const manifestName = 'manifest';

const format = 1;

/** Segments from this id on contain entries that were received from other servers or from a backup.
 * They are kept only for their stream records. */
export const foreignSegmentsFrom = 500_000_000_000;

/** Segments from this id on were written by the cleaner, which copies the remaining stream records
 * out of older archived segments. So the names of the cleaner's files begin with the digit 9. */
export const cleanedSegmentsFrom = 900_000_000_000;

/** Whether a segment contains entries from another server, as they were received. */
export function isForeign(segmentId: number): boolean {
  return segmentId >= foreignSegmentsFrom && segmentId < cleanedSegmentsFrom;
}

/** Advice for a log that cannot be opened. */
export const damageAdvice =
  'nothing was changed; restore the file from a copy, or remove the data directory and let this ' +
  'server join again as a new member';

/** Maximum number of ranges in an archive: 64 TiB of segments. */
const archivedRangesMax = 1_000_000;

/** An old segment that is kept only for its stream records. Entries without records may be missing
 * from its range. */
export interface ArchivedSegment extends SegmentRange {
  /** Set only if the cleaner wrote the file as a copy of older files: the estimated bytes of its
   * records at that time. */
  readonly recordBytes?: number;
}

export interface Manifest {
  /** The base of the cluster's very first log, with the configuration that the cluster was created
   * with. */
  readonly origin: LogBase;
  /** The position before the log's first entry. A snapshot covers all entries up to here. */
  readonly base: LogBase;
  /** The id of the first segment that a starting server reads. */
  readonly firstSegment: number;
  /** The old segments that compaction has removed from the log, but that are kept for their stream
   * records. Ascending, without overlaps, one range for each segment. */
  readonly archive: readonly ArchivedSegment[];
  /** Set while the log is about to start over, empty, after a snapshot (installing.ts). The new
   * first segment does not exist yet, or nothing was appended to it. Null otherwise. */
  readonly begins: LogBeginning | null;
}

/** The state with which a log starts over. */
export interface LogBeginning {
  /** This server's current term and vote. They are kept when the log is replaced. */
  readonly hardState: HardState;
  /** The sequence number of the new log's first batch. */
  readonly sequence: number;
}

/** The implicit manifest of a log that was never compacted, and so has no manifest file. */
export function firstManifest(origin: LogBase): Manifest {
  return { origin, base: origin, firstSegment: 1, archive: [], begins: null };
}

/**
 * Reads the manifest to open a log with it; null when there is none.
 * Errors: DAMAGED, NEWER_FORMAT, or the disk's own.
 */
export function loadManifest(directory: CheckedDirectory, done: CheckedDone<Manifest>): void {
  findCurrent(directory, manifestName, (error, current) => {
    if (current === null) return done(error, null);
    // The caller next deletes files that the manifest does not name. So the manifest's rename, or
    // the write to its spare, must be on disk. A power cut could otherwise bring back an old
    // manifest that needs these files.
    const read: Done = (failure) => {
      if (failure !== null) done(failure, null);
      else readDurable(directory, current.name, format, manifestFile, advised(done));
    };
    if (current.name === manifestName) return read(null);
    const spare = { path: `${directory.directory}/${current.name}`, write: true };
    withFile(directory.disk, spare, (file) => [(next) => file.sync(next)], read);
  });
}

/** Like `loadManifest`, but changes nothing on disk. */
export function readManifest(directory: CheckedDirectory, done: CheckedDone<Manifest>): void {
  findCurrent(directory, manifestName, (error, current) => {
    if (current === null) done(error, null);
    else readChecked(directory, current.name, format, manifestFile, advised(done));
  });
}

function advised(done: CheckedDone<Manifest>): CheckedDone<Manifest> {
  return (error, manifest) => {
    if (error?.code !== 'DAMAGED') return done(error, manifest);
    done({ ...error, message: `${error.message}; ${damageAdvice}` }, null);
  };
}

/** Writes the manifest; on disk when done. On a full disk it goes into a spare (spare-files.ts),
 * because the log can free or reuse a segment only after that. */
export function saveManifest(directory: CheckedDirectory, manifest: Manifest, done: Done): void {
  const { begins } = manifest;
  const beginning = begins === null ? null : { ...begins.hardState, sequence: begins.sequence };
  const fields = { format, ...manifest, begins: beginning };
  writeChecked(directory, manifestName, fields, (error) => {
    if (error !== null && isOutOfSpace(error)) writeInSpare(directory, manifestName, fields, done);
    else done(error);
  });
}

/** The ids of the segments that a starting server reads, ascending. `names`: files of the log's
 * directory. */
export function liveSegments(names: readonly string[], manifest: Manifest | null): number[] {
  const ids = names.map(segmentIdOf).filter((id) => id !== null);
  return ids.filter((id) => isLiveSegment(id, manifest));
}

/** Whether the segment with this id is part of the log proper, which a starting server reads. */
export function isLiveSegment(id: number, manifest: Manifest | null): boolean {
  return id >= (manifest?.firstSegment ?? 1) && id < foreignSegmentsFrom;
}

/** The log's own segments that the manifest does not name. A crash prevented their deletion, or
 * interrupted the copy that was writing them. */
export function unnamedSegments(names: readonly string[], manifest: Manifest | null): string[] {
  const live = new Set(liveSegments(names, manifest));
  const archived = new Set(manifest?.archive.map(({ segmentId }) => segmentId));
  return names.filter((name) => {
    const id = segmentIdOf(name);
    const isOwn = id !== null && !isForeign(id);
    return isOwn && !live.has(id) && !archived.has(id);
  });
}

/** Segments with entries of other servers that the manifest does not name, or no longer names. */
export function foreignSegments(names: readonly string[], manifest: Manifest | null): number[] {
  const archived = new Set(manifest?.archive.map(({ segmentId }) => segmentId));
  const ids = names.map(segmentIdOf).filter((id) => id !== null);
  return ids.filter((id) => isForeign(id) && !archived.has(id));
}

/** The schema of a list of archived segments, whose ranges must ascend without overlaps. */
export const archivedSegments: Schema<readonly ArchivedSegment[]> = v.pipe(
  list(
    v.object({
      segmentId: positive,
      first: positive,
      last: positive,
      recordBytes: v.exactOptional(positive),
    }),
    archivedRangesMax,
  ),
  v.check(
    (all) => all.every(({ first, last }, at) => first > (all[at - 1]?.last ?? 0) && last >= first),
    'has ranges that do not ascend',
  ),
);

const manifestFile: Schema<Manifest> = v.pipe(
  v.object({
    origin: logBase,
    base: logBase,
    firstSegment: positive,
    archive: archivedSegments,
    begins: v.nullable(v.object({ term: counter, vote: counter, sequence: positive })),
  }),
  v.check(
    ({ archive, base }) => (archive.at(-1)?.last ?? 0) <= base.index,
    'has an archive that reaches beyond the base',
  ),
  v.transform(({ begins, ...rest }) => {
    if (begins === null) return { ...rest, begins };
    const { sequence, ...hardState } = begins;
    return { ...rest, begins: { hardState, sequence } };
  }),
);
