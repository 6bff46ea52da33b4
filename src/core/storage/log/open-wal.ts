/**
 * Creates and opens the write-ahead log of a member. Creating it writes one segment with the log's
 * base (the index, term and configuration before its first entry), and reports success once that
 * segment is on disk. Opening reads and verifies the whole log (`wal-recovery.ts`). It returns a
 * `Wal` and the recovered state.
 */

import { assert } from '../../base/assert.ts';
import { type Entry, type LogBase, noMember } from '../../raft/types.ts';
import type { DiskError } from '../disk/disk.ts';
import { firstManifest } from '../segments/manifest.ts';
import { openSegment, writeWhole } from '../segments/segment-files.ts';
import { segmentIdOf, segmentName } from '../segments/segment-header.ts';
import { firstContent } from './log-reset.ts';
import type { LogStore, RecoveredLog } from './log-store.ts';
import { segmentLength } from './segment-length.ts';
import { Wal } from './wal.ts';
import { completeWalOptions, type WalDeps, type WalOptions } from './wal-options.ts';
import { type JustMade, type RecoveredFiles, recoverWal } from './wal-recovery.ts';

/** A log that was opened. */
export interface OpenedWal {
  readonly store: LogStore;
  readonly recovered: RecoveredLog;
}

/** Callback of opening. `opened` is null exactly when there is an error. */
export type OpenDone = (error: DiskError | null, opened: OpenedWal | null) => void;

const firstSegmentId = 1;

/**
 * Opens the log in `options.directory`. Errors: ENOENT (there is no log), DAMAGED (the message has
 * file, byte, entries and what to do), WRONG_CLUSTER, NEWER_FORMAT, or the disk's own. The four
 * named errors leave the log unchanged.
 * @throws RangeError when the options are wrong.
 */
export function openWal(options: WalOptions, deps: WalDeps, done: OpenDone): void {
  open(completeWalOptions(options), deps, null, done);
}

function open(
  options: Required<WalOptions>,
  deps: WalDeps,
  made: JustMade | null,
  done: OpenDone,
): void {
  recoverWal(options, deps, made, (error, files) => {
    if (files === null) return done(error, null);
    start(options, deps, files, done);
  });
}

/**
 * Creates an empty log that starts after `base`, and opens it once it is on disk. Errors: EEXIST
 * (there already is a log), or the disk's own.
 * @throws RangeError when the options are wrong.
 */
export function createWal(options: WalOptions, base: LogBase, deps: WalDeps, done: OpenDone): void {
  const all = completeWalOptions(options);
  const { directory } = all;
  const { disk } = deps;
  const hardState = { term: 0, vote: noMember };
  const beginning = { segmentId: firstSegmentId, sequence: 1, base, hardState };
  const content = firstContent(all, beginning, deps.checksum);
  disk.makeDirectory(directory, (makeError) => {
    if (makeError !== null) return done(makeError, null);
    disk.list(directory, (listError, names) => {
      if (listError !== null) return done(listError, null);
      if (names.some((name) => segmentIdOf(name) !== null)) {
        return done({ code: 'EEXIST', message: `${directory}: there is a log already` }, null);
      }
      const name = segmentName(firstSegmentId);
      const whole = { directory, name, content, bytes: segmentLength(all) };
      writeWhole(disk, whole, (error) => {
        if (error !== null) return done(error, null);
        disk.syncDirectory(parentOf(directory), (syncError) => {
          if (syncError !== null) done(syncError, null);
          else open(all, deps, { content }, done);
        });
      });
    });
  });
}

function start(
  options: Required<WalOptions>,
  deps: WalDeps,
  files: RecoveredFiles,
  done: OpenDone,
): void {
  const { image, segmentId } = files;
  const { base, hardState, index } = image;
  assert(base !== null, 'recovery lets no log without a base pass');
  // The size that the scan saw may be out of date: the newest segment has just been created, or
  // rewritten by the recovery.
  index.resizeNewest(files.segmentBytes);
  openSegment(deps.disk, options.directory, segmentId, (error, file) => {
    if (file === null) return done(error, null);
    const manifest = files.manifest ?? firstManifest(base);
    const store = new Wal(options, deps, { ...files, manifest, file });
    const { lastIndex } = index;
    const opened = (tail: readonly Entry[]): OpenedWal => {
      const { termRuns, configurations } = image;
      const { tornBytes } = files;
      const { origin } = manifest;
      const state = { hardState, origin, base, termRuns, configurations, lastIndex };
      return { store, recovered: { ...state, tail, tornBytes } };
    };
    const first = Math.max(base.index + 1, index.tailStart(options.tailBytesMax));
    if (first > lastIndex) return done(null, opened([]));
    store.read(first, lastIndex, Number.POSITIVE_INFINITY, (readError, tail) => {
      if (readError !== null) store.close(() => done(readError, null));
      else done(null, opened(tail));
    });
  });
}

function parentOf(directory: string): string {
  const slash = directory.lastIndexOf('/');
  if (slash < 0) return '.';
  return slash === 0 ? '/' : directory.slice(0, slash);
}
