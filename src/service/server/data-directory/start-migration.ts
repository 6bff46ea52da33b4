/**
 * Migrates the data directory of a starting server (server/migrations), and logs the progress.
 */

import type { BaseDeps } from '../../../core/base/base-deps.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import { ProgressLog } from '../../../core/base/progress-log.ts';
import { identityFormat } from '../../../core/storage/directory/directory-files.ts';
import type { CheckedDirectory } from '../../../core/storage/disk/checked-file.ts';
import { migrateDirectory, olderFormatOf } from '../migrations/migrate-directory.ts';
import { whenSpace } from './full-disk.ts';

/**
 * Migrates a locked data directory, if an older version has written it. On a full disk it waits.
 * @param clusterName the cluster that the server's settings name; null: they name none
 * @param giveUp ends the migration, which the next start then repeats
 * @throws QuorateError if the directory is damaged, or its disk fails
 */
export async function migrateAtStart(
  data: CheckedDirectory,
  clusterName: string | null,
  deps: BaseDeps,
  giveUp?: AbortSignal,
): Promise<void> {
  const from = await olderFormatOf(data);
  if (from === null) return;
  const fields = { data: data.directory, from, to: identityFormat };
  deps.log.info(fields, 'an older version has written the data directory; migrating it');
  const migrating = new ProgressLog('migrating the data directory', deps);
  const progress = (bytes: number, total: number): void => {
    if (giveUp?.aborted) throw new QuorateError('STOPPING', 'the migration was stopped');
    migrating.moved({ percent: Math.floor((100 * bytes) / total) });
  };
  await whenSpace(() => migrateDirectory(data, { clusterName, progress }), deps, giveUp);
  deps.log.info(fields, 'the data directory was migrated; older versions cannot open it any more');
}
