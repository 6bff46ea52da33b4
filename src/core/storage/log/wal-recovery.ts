/**
 * Opens the log that an earlier process left on disk. First it reads and verifies everything. A
 * damaged log is rejected, and not changed. Then it repairs the end: it copies a torn tail to
 * another file and cuts it off, and rewrites the last segment. After a failed sync, the page cache
 * may have bytes that the disk does not have. This can happen even after a clean stop, because the
 * mark of the clean stop may itself be only in the page cache (the simulator lost acknowledged
 * entries that way). After a crash, the next opening does all this again. Rewriting needs space. On
 * a full disk, a log that ends in a mark rewrites only that mark, in place. Any other log deletes
 * the reserve or the prepared next segment.
 * How damage differs from a torn tail: docs/design/storage.md.
 */

import { ProgressLog } from '../../base/progress-log.ts';
import {
  type DiskError,
  type Done,
  type FileSteps,
  inSequence,
  isOutOfSpace,
  type Step,
  withFile,
} from '../disk/disk.ts';
import { keepSpares } from '../disk/spare-files.ts';
import {
  liveSegments,
  loadManifest,
  type Manifest,
  manifestName,
  unnamedSegments,
} from '../segments/manifest.ts';
import { readWhole, segmentPath, temporarySuffix, writeWhole } from '../segments/segment-files.ts';
import { sectorBytes, segmentIdOf, segmentName } from '../segments/segment-header.ts';
import { reserveName } from './disk-space-guard.ts';
import { beginAnew } from './log-reset.ts';
import { type LogImage, LogWalk, type StartedSegment } from './log-walk.ts';
import { segmentLength, usableLength } from './segment-length.ts';
import type { WalDeps, WalOptions } from './wal-options.ts';

/** A verified and repaired log. */
export interface RecoveredFiles {
  readonly image: LogImage;
  /** Null if the log was never compacted. */
  readonly manifest: Manifest | null;
  /** The id of the segment to which the log appends next. `end` is the offset of the next write
   * there, bytes. */
  readonly segmentId: number;
  readonly end: number;
  readonly nextSequence: number;
  /** The length of that segment, bytes. */
  readonly segmentBytes: number;
  /** The length of the next segment, if it exists already, filled with zeros; otherwise null. */
  readonly spareBytes: number | null;
  /** The length of the reserve file, which holds space for a full disk; null if there is none that
   * can become a segment. */
  readonly reserveBytes: number | null;
  /** True if the last batch has data. Until an empty batch (a mark) follows, damage to the last
   * batch would be mistaken for a torn tail. */
  readonly needsMark: boolean;
  /** True if this process has just written the log. */
  readonly isNew: boolean;
  /** Bytes of the torn tail that was cut. */
  readonly tornBytes: number;
}

/** A log that this process has just written and synced. So the page cache can be trusted, and the
 * last segment is not rewritten. */
export interface JustMade {
  /** The contents of the log's only segment, without the trailing zeros; null if the segments must
   * be read from the disk. */
  readonly content: Uint8Array | null;
}

/** Errors that prevent this process from reading, but are no damage. Treated as damage, they would
 * make the server abandon an intact log. */
const noDamage: ReadonlySet<string> = new Set(['EACCES', 'EPERM', 'EMFILE', 'ENFILE', 'ENOMEM']);

type RecoveryDone = (error: DiskError | null, files: RecoveredFiles | null) => void;

/**
 * Reads, verifies and repairs the log in `options.directory`. Errors: ENOENT (there is no log),
 * DAMAGED, WRONG_CLUSTER, NEWER_FORMAT, or the disk's own.
 * @param made null unless this process has just written the log.
 */
export function recoverWal(
  options: Required<WalOptions>,
  deps: WalDeps,
  made: JustMade | null,
  done: RecoveryDone,
): void {
  const { directory } = options;
  const { disk, checksum } = deps;
  disk.list(directory, (error, names) => {
    if (error !== null) return done(error, null);
    if (!names.some((name) => segmentIdOf(name) !== null || name === manifestName)) {
      return done({ code: 'ENOENT', message: `${directory}: no log here` }, null);
    }
    loadManifest({ disk, directory, checksum }, (problem, manifest) => {
      if (problem !== null) return done(problem, null);
      if (manifest === null || manifest.begins === null) {
        return recoverFiles({ names, manifest, made, options, deps }, done);
      }
      beginAnew(names, manifest, { options, deps }, (failed) => {
        if (failed !== null) done(failed, null);
        else recoverWal(options, deps, { content: null }, done);
      });
    });
  });
}

/** The inputs of a recovery: the files in the log's directory, its manifest, and the options. */
interface Recovery {
  readonly names: readonly string[];
  readonly manifest: Manifest | null;
  readonly made: JustMade | null;
  readonly options: Required<WalOptions>;
  readonly deps: WalDeps;
}

function recoverFiles(recovery: Recovery, done: RecoveryDone): void {
  const { names, manifest, made, options, deps } = recovery;
  const { directory } = options;
  const walk = new LogWalk(directory, options, manifest, deps.checksum);
  const repaired: RecoveryDone = (failed, files) => {
    const spare = failed !== null && isOutOfSpace(failed) ? spareFile(walk, names) : null;
    if (spare === null) return done(failed, files);
    deps.disk.remove(`${directory}/${spare}`, (removeError) => {
      // Start again from the beginning, because part of the repair may be done.
      if (removeError !== null) done(failed, null);
      else recoverWal(options, deps, made, done);
    });
  };
  const reading = new ProgressLog('reading the log', deps);
  const segments = liveSegments(names, manifest);
  const validate: Done = (failed) => {
    const error = failed ?? walk.finish();
    if (error !== null || walk.last === null) return done(error, null);
    repairEnd({ ...recovery, walk, last: walk.last }, repaired);
  };
  const steps = segments.map(
    (id, at): Step =>
      (next) => {
        reading.moved({ segment: at + 1, of: segments.length });
        takeSegment(recovery, walk, id, next);
      },
  );
  inSequence(steps, validate);
}

/** An unused file, all zeros, that can be deleted to free space; null if there is none. */
function spareFile(walk: LogWalk, names: readonly string[]): string | null {
  if (names.includes(reserveName)) return reserveName;
  const unused = walk.unstarted.find(({ tailEnd }) => tailEnd === 0);
  return unused === undefined ? null : segmentName(unused.segmentId);
}

interface Repair extends Recovery {
  readonly walk: LogWalk;
  readonly last: StartedSegment;
}

function takeSegment(
  { made, options, deps }: Recovery,
  walk: LogWalk,
  segmentId: number,
  done: Done,
): void {
  const content = made?.content ?? null;
  if (content !== null) return deps.clock.afterTurn(() => done(walk.take(segmentId, content)));
  readWhole(deps.disk, segmentPath(options.directory, segmentId), (error, bytes) => {
    // An unreadable segment is damage, never the end of the log.
    if (error !== null && noDamage.has(error.code)) done(error);
    else if (error !== null) done({ code: 'DAMAGED', message: error.message });
    else done(walk.take(segmentId, bytes));
  });
}

function repairEnd(repair: Repair, done: RecoveryDone): void {
  const { walk, last, names, manifest, options, deps } = repair;
  const { directory } = options;
  const { end, tail, tailEnd, nextSequence } = last.scanned;
  const steps: Step[] = [];
  // Leftover temporary files are removed first, because later steps create temporary files that may
  // have the same names.
  const halfMade = names.filter((each) => each.endsWith(temporarySuffix));
  for (const name of [...halfMade, ...unnamedSegments(names, manifest)]) {
    steps.push((next) => deps.disk.remove(`${directory}/${name}`, next));
  }
  let tornBytes = tail === 'torn' ? tailEnd - end : 0;
  if (tornBytes > 0) {
    steps.push(copyTorn(repair, last.segmentId, end, last.bytes.subarray(end, tailEnd)));
  }
  let spareBytes: number | null = null;
  for (const { segmentId, bytes, tailEnd: torn } of walk.unstarted) {
    const isNext = segmentId === last.segmentId + 1;
    if (isNext && torn === 0 && usableLength(options, bytes.length) === bytes.length) {
      spareBytes = bytes.length;
      continue;
    }
    if (torn > 0) steps.push(copyTorn(repair, segmentId, 0, bytes.subarray(0, torn)));
    tornBytes += torn;
    steps.push((next) => deps.disk.remove(segmentPath(directory, segmentId), next));
  }
  if (steps.length > 0) steps.push((next) => deps.disk.syncDirectory(directory, next));
  if (repair.made === null || tail === 'torn') steps.push(rewrite(repair));
  if (options.waitsForDiskSpace) {
    steps.push((next) => keepSpares({ ...deps, directory }, manifestName, next));
  }
  let reserveBytes: number | null = null;
  if (names.includes(reserveName)) {
    steps.push((next) => {
      deps.disk.size(`${directory}/${reserveName}`, (error, bytes) => {
        if (usableLength(options, bytes) === bytes) reserveBytes = bytes;
        next(error);
      });
    });
  }
  inSequence(steps, (error) => {
    if (error !== null) return done(error, null);
    const { segmentId } = last;
    const lengths = { segmentBytes: lastLength(repair), spareBytes, reserveBytes };
    const found = { segmentId, end, nextSequence, ...lengths, tornBytes };
    const needsMark = repair.made === null && walk.image.needsMark;
    done(null, { image: walk.image, manifest, needsMark, isNew: repair.made !== null, ...found });
  });
}

/** The length of the last segment from now on, bytes. The segment keeps its length, unless it has
 * far more zeros than a log of this size needs. */
function lastLength({ walk, last, made, options }: Repair): number {
  if (made !== null && made.content !== null) return segmentLength(options);
  const bytes = usableLength(options, last.bytes.length) ?? options.segmentBytesMin;
  return Math.min(bytes, last.scanned.end + segmentLength(options, walk.image.index.fileBytes));
}

/** Copies a torn tail to a file before it is cut off, so that it can be examined. */
function copyTorn(repair: Repair, segmentId: number, offset: number, content: Uint8Array): Step {
  const { options, deps } = repair;
  const name = `${segmentName(segmentId)}.${offset}.torn`;
  const { directory } = options;
  return (done) => {
    deps.log.warn(
      { file: name, offset, bytes: content.length },
      'an incomplete write at the end of the log was removed',
    );
    writeWhole(deps.disk, { directory, name, content, bytes: content.length }, done);
  };
}

/**
 * Replaces the last segment by a new file with its valid part, then zeros. If a full disk has no
 * space for the zeros, and no unused file is left to delete, the zeros are omitted at first. If
 * they do not fit in place of the old file either, the file grows with each write.
 */
function rewrite(repair: Repair): Step {
  const { walk, names, last, options, deps } = repair;
  // `end` may lie beyond the end of the file: a failed write can leave a whole batch without the
  // zeros that pad its last sector. `writeWhole` adds the missing zeros.
  const { end } = last.scanned;
  const content = last.bytes.subarray(0, end);
  const name = segmentName(last.segmentId);
  const bytes = Math.max(end, lastLength(repair));
  const whole = { directory: options.directory, name, content, bytes };
  const write: Step = (done) =>
    writeWhole(deps.disk, whole, (error) => {
      if (error !== null && isOutOfSpace(error)) rewriteMark(repair, error, done);
      else done(error);
    });
  return (done) =>
    write((error) => {
      const isLastResort = error !== null && isOutOfSpace(error) && spareFile(walk, names) === null;
      if (!isLastResort) return done(error);
      writeWhole(deps.disk, { ...whole, bytes: end }, (failure) => {
        if (failure !== null) return done(failure);
        writeWhole(deps.disk, whole, (last) => done(last && isOutOfSpace(last) ? null : last));
      });
    });
}

/** Makes the last segment durable without any space, if it ends in a mark: only the mark can be
 * missing on the disk, and tearing it loses nothing. Otherwise fails with `noSpace`. */
function rewriteMark({ walk, last, options, deps }: Repair, noSpace: DiskError, done: Done): void {
  const { end, tail } = last.scanned;
  const offset = end - sectorBytes;
  const isWhole = tail === 'empty' && last.bytes.length >= end;
  if (!isWhole || walk.image.markOffset !== offset) return done(noSpace);
  const overwrite: FileSteps = (file) => [
    (next) => file.write([last.bytes.subarray(offset, end)], offset, next),
    (next) => file.sync(next),
  ];
  const path = segmentPath(options.directory, last.segmentId);
  withFile(deps.disk, { path, write: true }, overwrite, done);
}
