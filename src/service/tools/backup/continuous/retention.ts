/**
 * Deletes the continuous backups that the retention no longer needs.
 *
 * Invariant: the last full backup before the retention period stays, and all files after it.
 */

import { futureBackupMillisMax } from '../../../../core/base/limits.ts';
import type { BackupFolder, LogPoint } from './backup-folder.ts';

/** How often full backups are taken, and how long they are kept. */
export interface Schedule {
  /** The time between full backups, milliseconds. */
  readonly everyMillis: number;
  /** Every moment up to this far in the past stays restorable, milliseconds. */
  readonly retentionMillis: number;
}

/** Deletes old backups. The clock may be wrong, so at least as many full backups are kept as the
 * schedule takes in the retention period. @param now milliseconds since 1970 */
export async function deleteOld(folder: BackupFolder, schedule: Schedule, now: number) {
  const fulls = await folder.files('full');
  const isRetained = ({ timeMillis }: LogPoint): boolean =>
    timeMillis > now - schedule.retentionMillis && timeMillis < now + futureBackupMillisMax;
  const scheduled = Math.ceil(schedule.retentionMillis / schedule.everyMillis);
  const first = fulls.some(isRetained) ? fulls.findIndex(isRetained) : fulls.length;
  const before = Math.min(first, fulls.length - scheduled) - 1;
  const oldest = fulls[before];
  if (oldest !== undefined) await folder.prune(fulls.slice(0, before), oldest.index);
}
