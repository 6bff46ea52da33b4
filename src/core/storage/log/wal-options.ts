/**
 * The options and dependencies of the write-ahead log. `completeWalOptions` checks the options once
 * and fills in the defaults.
 */

import type { Clock } from '../../base/clock.ts';
import { commandBytesMax } from '../../base/limits.ts';
import type { Log } from '../../base/log.ts';
import type { Meters } from '../../base/metrics/meters.ts';
import type { Checksum, Disk, DiskError } from '../disk/disk.ts';
import { segmentBytesMaxDefault } from './log-store.ts';

/** Options of the write-ahead log. */
export interface WalOptions {
  /** Directory of the log's files, created with the log. It must contain nothing else. */
  readonly directory: string;
  /** The cluster of this log. Opening another cluster's log fails. At most 128 bytes. */
  readonly clusterId: string;
  readonly memberId: number;
  /**
   * Length of a segment file once the server has much data, bytes (segment-length.ts). A single
   * batch that is longer makes its segment longer.
   * @default 67108864
   */
  readonly segmentBytesMax?: number;
  /**
   * Length of the shortest segment file, bytes. Only a disk that is nearly full gets such files:
   * the segments of a server without data are twice as long.
   * @default 2097152, or `segmentBytesMax` if that is less
   */
  readonly segmentBytesMin?: number;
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

/** Half of the longest command, so that every command fits into a segment of usual length. */
export const segmentBytesMinDefault = commandBytesMax / 2;

/** Smallest segment, for tests and simulations: a header, a small batch and free space. */
const segmentBytesLeast = 4096;

/** Largest segment: offsets in a segment are u32, and opening reads a whole segment at once. */
const segmentBytesLimit = 1024 * 1024 * 1024;

/**
 * Fills in the defaults.
 * @throws RangeError that names all invalid options.
 */
export function completeWalOptions(options: WalOptions): Required<WalOptions> {
  const { segmentBytesMax = walDefaults.segmentBytesMax } = options;
  const { segmentBytesMin = Math.min(segmentBytesMinDefault, segmentBytesMax) } = options;
  const all = { ...walDefaults, ...options, segmentBytesMin, segmentBytesMax };
  const errors: string[] = [];
  const checkLength = (name: 'segmentBytesMin' | 'segmentBytesMax', limit: number): void => {
    const bytes = all[name];
    if (bytes % 512 === 0 && bytes >= segmentBytesLeast && bytes <= limit) return;
    errors.push(`${name} must be a multiple of 512 in ${segmentBytesLeast} … ${limit}`);
  };
  checkLength('segmentBytesMax', segmentBytesLimit);
  if (errors.length === 0) checkLength('segmentBytesMin', segmentBytesMax);
  if (!(all.tailBytesMax >= 0)) errors.push('tailBytesMax must not be negative');
  if (all.clusterId === '') errors.push('clusterId must not be empty');
  if (errors.length > 0) throw new RangeError(errors.join('; '));
  return all;
}
