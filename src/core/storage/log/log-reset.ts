/**
 * Creates the first segment of a log, when the log is created and when it starts over after a
 * snapshot. `firstContent` returns the segment's contents: the header sector, and one batch with
 * term and vote. In a new log, this batch also has the base: the index, term and configuration
 * before the first entry. A log that starts over has its base in the manifest.
 *
 * `beginAnew` starts a log over, once a manifest with `begins` is on disk. It removes the old
 * segments, creates the first new one, and clears `begins`. After a crash, the next opening repeats
 * this. Nothing is appended before `begins` is cleared.
 */

import { joinBytes } from '../../base/encoding/join-bytes.ts';
import type { HardState, LogBase } from '../../raft/types.ts';
import {
  type Checksum,
  type Done,
  type FileSteps,
  inSequence,
  type Step,
  stepsOf,
  withFile,
} from '../disk/disk.ts';
import { WriteBuilder } from '../segments/batch.ts';
import {
  type LogBeginning,
  type Manifest,
  saveManifest,
  unnamedSegments,
} from '../segments/manifest.ts';
import { giveName, temporarySuffix, writeWhole } from '../segments/segment-files.ts';
import { type LogOwner, sectorBytes, segmentName } from '../segments/segment-header.ts';
import { reserveName } from './disk-space-guard.ts';
import { segmentLength, usableLength } from './segment-length.ts';
import type { WalDeps, WalOptions } from './wal-options.ts';

/** The options and dependencies of a log. */
export interface LogContext {
  readonly options: Required<WalOptions>;
  readonly deps: WalDeps;
}

/** Creates the first segment of a log whose manifest has `begins`. @param names the files in the
 * log's directory. */
export function beginAnew(
  names: readonly string[],
  manifest: Manifest,
  { options, deps }: LogContext,
  done: Done,
): void {
  const { disk, checksum } = deps;
  const { directory } = options;
  const bytes = segmentLength(options);
  const { hardState, sequence } = manifest.begins as LogBeginning;
  const segmentId = manifest.firstSegment;
  const first = { segmentId, sequence, base: null, hardState };
  const name = segmentName(segmentId);
  const whole = { directory, name, content: firstContent(options, first, checksum), bytes };
  const removals = stepsOf(unnamedSegments(names, manifest), (old, next) =>
    disk.remove(`${directory}/${old}`, next),
  );
  const reserve = `${directory}/${reserveName}`;
  const prepared = `${directory}/${name}${temporarySuffix}`;
  const write: FileSteps = (file) => [
    (next) => file.write([whole.content], 0, next),
    (next) => file.sync(next),
  ];
  // The reserve gets a temporary name before it is written to. After a crash, a file named
  // `reserve` must contain only zeros.
  const useReserve: Step[] = [
    (next) => disk.rename(reserve, prepared, next),
    (next) => withFile(disk, { path: prepared, write: true }, write, next),
    (next) => giveName(disk, prepared, whole, next),
  ];
  const make: Step = (next) => {
    disk.size(reserve, (error, size) => {
      if (error === null && usableLength(options, size) === size) inSequence(useReserve, next);
      else writeWhole(disk, whole, next);
    });
  };
  const finish: Step = (next) => {
    saveManifest({ disk, directory, checksum }, { ...manifest, begins: null }, next);
  };
  inSequence([...removals, make, finish], done);
}

/** What the first segment of a log contains. */
export interface FirstSegment {
  readonly segmentId: number;
  /** The sequence number of the segment's first batch. */
  readonly sequence: number;
  /** The index, term and configuration before the log's first entry; null if the manifest holds
   * them instead. */
  readonly base: LogBase | null;
  readonly hardState: HardState;
}

/** Encodes the header and the first batch of a log's first segment. The rest of that file is
 * zeros. */
export function firstContent(
  owner: LogOwner,
  { segmentId, sequence, base, hardState }: FirstSegment,
  checksum: Checksum,
): Uint8Array {
  const builder = new WriteBuilder(owner, checksum);
  // `durableEnd` can already include the header, because the segment gets its final name only when
  // all of it is on disk.
  builder.begin({ segmentId, offset: 0, durableEnd: sectorBytes, sequence, previousEnd: 0 });
  if (base !== null) builder.setBase(base);
  builder.setHardState(hardState);
  builder.addMark(true);
  builder.finish();
  return joinBytes(builder.parts);
}
