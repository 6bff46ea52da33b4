/**
 * The options and dependencies of the write-ahead log. `completeWalOptions` checks the options once
 * and fills in the defaults.
 */

import type { Clock } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import type { Meters } from '../../base/metrics/meters.js';
import type { Checksum, Disk, DiskError } from '../disk/disk.js';
import { segmentBytesMaxDefault } from './log-store.js';

/** Options of the write-ahead log. */
export interface WalOptions {
  /** Directory of the log's files, created with the log. It must contain nothing else. */
  readonly directory: string;
  /** The cluster of this log. Opening another cluster's log fails. At most 128 bytes. */
  readonly clusterId: string;
  readonly memberId: number;
  /**
   * Length of a segment file, bytes. A single batch that is longer makes its segment longer.
   * @default 67108864
   */
  readonly segmentBytesMax?: number;
  /**
   * How many bytes of the newest entries are read and returned when the log is opened.
   * @default 16777216
   */
  readonly tailBytesMax?: number;
  /**
   * Whether to keep a reserve of one segment, and to wait for space when the disk is full. Tools
   * set this option to false, so that a full disk is fatal like any other error.
   * @default true
   */
  readonly waitsForDiskSpace?: boolean;
}

/** Dependencies of the write-ahead log. */
export interface WalDeps {
  readonly disk: Disk;
  readonly checksum: Checksum;
  readonly clock: Clock;
  readonly log: Log;
  /**
   * Called at most once, when a write or sync has failed. The state of the disk is then unknown,
   * and the process must stop. A full disk is only reported without `waitsForDiskSpace`.
   */
  readonly onFatal: (error: DiskError) => void;
  /** Receives the durations of writes, and the sizes of the archive.
   * @default nothing is measured */
  readonly meters?: Meters | undefined;
}

const walDefaults = {
  segmentBytesMax: segmentBytesMaxDefault,
  tailBytesMax: 16 * 1024 * 1024,
  waitsForDiskSpace: true,
} as const;

/** Smallest segment, for tests and simulations: a header, a small batch and free space. */
const segmentBytesMin = 4096;

/** Largest segment: offsets in a segment are u32, and opening reads a whole segment at once. */
const segmentBytesLimit = 1024 * 1024 * 1024;

/**
 * Fills in the defaults.
 * @throws RangeError that names all invalid options.
 */
export function completeWalOptions(options: WalOptions): Required<WalOptions> {
  const all = { ...walDefaults, ...options };
  const errors: string[] = [];
  const { segmentBytesMax } = all;
  if (
    segmentBytesMax % 512 !== 0 ||
    segmentBytesMax < segmentBytesMin ||
    segmentBytesMax > segmentBytesLimit
  ) {
    errors.push(
      `segmentBytesMax must be a multiple of 512 in ${segmentBytesMin} … ${segmentBytesLimit}`,
    );
  }
  if (!(all.tailBytesMax >= 0)) errors.push('tailBytesMax must not be negative');
  if (all.clusterId === '') errors.push('clusterId must not be empty');
  if (errors.length > 0) throw new RangeError(errors.join('; '));
  return all;
}
