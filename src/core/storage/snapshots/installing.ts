/**
 * Replaces the beginning of a closed log with a complete incoming snapshot. The log then starts
 * after the snapshot, with no entries. This server's entries up to its commit index are kept for
 * their stream records, and so are the entries that came with the snapshot. Term and vote are
 * carried over, because a server that forgot them could vote twice in a term.
 *
 * If the log already contains the snapshot's last entry, nothing is replaced: later entries may
 * have been acknowledged. Otherwise everything after the commit index belongs to another history or
 * is covered by the snapshot.
 *
 * Invariant: writing the manifest is the single step that switches. After a power loss before it,
 * `openWal` opens the old log; after it, the new log (log-reset.ts).
 */

import type { HardState, Index, LogBase } from '../../raft/types.ts';
import type { CheckedDirectory } from '../disk/checked-file.ts';
import { type Done, inSequence, type Step } from '../disk/disk.ts';
import type { LogImage } from '../log/log-walk.ts';
import { completeWalOptions, type WalDeps, type WalOptions } from '../log/wal-options.ts';
import { type RecoveredFiles, recoverWal } from '../log/wal-recovery.ts';
import {
  firstManifest,
  foreignSegmentsFrom,
  type Manifest,
  saveManifest,
} from '../segments/manifest.ts';
import { segmentIdOf } from '../segments/segment-header.ts';
import type { SegmentRange } from '../segments/segment-index.ts';
import {
  type IncomingState,
  incomingDirectory,
  incomingSnapshotName,
  loadIncoming,
} from './incoming-files.ts';
import { snapshotName, snapshotsDirectory, storeFileName } from './snapshot-files.ts';

/**
 * Installs the complete incoming snapshot of the data directory `directory`. The log may be opened
 * afterwards, even after an error. Errors: NOT_COMPLETE, or those of `openWal`.
 */
export function installSnapshot(
  location: CheckedDirectory,
  options: WalOptions,
  deps: WalDeps,
  done: Done,
): void {
  const all = completeWalOptions(options);
  loadIncoming(location, (error, state) => {
    const archive = state?.archive ?? null;
    if (state === null || archive === null) {
      const message = `${location.directory}/${incomingDirectory}: no snapshot is complete`;
      return done(error ?? { code: 'NOT_COMPLETE', message });
    }
    // This process has written the log and just closed it, so recovery need not rewrite the last
    // segment.
    recoverWal(all, deps, { content: null }, (failed, files) => {
      if (files === null) return done(failed);
      const { base } = state.offer.header;
      if (has(files.image, base)) return done(null);
      deps.disk.list(all.directory, (listError, names) => {
        if (listError !== null) return done(listError);
        const manifest = manifestOf({ ...state, archive }, files, names);
        const nameOf = state.offer.storeFormat === undefined ? snapshotName : storeFileName;
        swap(location, { log: all.directory, name: nameOf(base.index) }, manifest, done);
      });
    });
  });
}

/** Whether the log contains the entry with this index and term, or is already compacted up to that
 * index. */
function has({ base, termRuns, index }: LogImage, { index: wanted, term }: LogBase): boolean {
  if (base === null || wanted <= base.index) return true;
  const run = termRuns.findLast(({ firstIndex }) => firstIndex <= wanted);
  return wanted <= index.lastIndex && run?.term === term;
}

function manifestOf(
  { offer, archive }: Pick<IncomingState, 'offer'> & { archive: readonly SegmentRange[] },
  files: RecoveredFiles,
  names: readonly string[],
): Manifest {
  const { base } = offer.header;
  const { image, nextSequence } = files;
  const { origin, archive: older } = files.manifest ?? firstManifest(image.base as LogBase);
  const own = [...older, ...image.index.segments()];
  const ids = names.map(segmentIdOf).filter((id) => id !== null && id < foreignSegmentsFrom);
  return {
    origin,
    base,
    firstSegment: Math.max(...(ids as number[])) + 1,
    archive: [
      ...within(own, 1, Math.min(offer.committed, base.index)),
      ...within(archive, offer.committed + 1, base.index),
    ],
    begins: { hardState: carried(image.hardState, base), sequence: nextSequence },
  };
}

/** The parts of the ranges within `first` … `last`. */
function within(ranges: readonly SegmentRange[], first: Index, last: Index): SegmentRange[] {
  return ranges
    .map((range) => {
      return { ...range, first: Math.max(first, range.first), last: Math.min(last, range.last) };
    })
    .filter((range) => range.first <= range.last);
}

/** The hard state to keep. Its term must not be lower than that of the log's last entry. */
function carried(hardState: HardState, { term }: LogBase): HardState {
  return hardState.term >= term ? hardState : { term, vote: 0 };
}

function swap(
  location: CheckedDirectory,
  { log, name }: { readonly log: string; readonly name: string },
  manifest: Manifest,
  done: Done,
): void {
  const { disk, directory, checksum } = location;
  const incoming = `${directory}/${incomingDirectory}`;
  const snapshots = `${directory}/${snapshotsDirectory}`;
  const path = `${snapshots}/${name}`;
  const steps: Step[] = [
    (next) => disk.makeDirectory(snapshots, next),
    (next) => disk.syncDirectory(directory, next),
    (next) => {
      disk.rename(`${incoming}/${incomingSnapshotName}`, path, (error) => {
        if (error?.code !== 'ENOENT') return next(error);
        // An interrupted attempt may have moved it already.
        disk.size(path, (missing) => next(missing));
      });
    },
    (next) => disk.syncDirectory(snapshots, next),
    (next) => disk.syncDirectory(incoming, next),
    (next) => saveManifest({ disk, directory: log, checksum }, manifest, next),
  ];
  inSequence(steps, done);
}
