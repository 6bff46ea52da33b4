/**
 * Carries out the setting `restore-from` before a server opens its data directory. The rules that
 * let only one server restore the cluster are in tools/backup/continuous/restore-request.ts.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';
import { nodeClock } from '../../../core/base/node-clock.ts';
import { ProgressLog } from '../../../core/base/progress-log.ts';
import { directoryAt } from '../data-directory/directory-access.ts';
import { peekIdentity } from '../migrations/migrate-directory.ts';
import type { ServerConfig } from '../settings/config.ts';
import { clusterNameDefault } from '../settings/settings.ts';
import { runSnapshotCommand } from './commands.ts';

/** One line of JSON from `quorate snapshot restore-once`: progress, a warning, or the final result,
 * which names the server that has claimed the restore. */
export type RestoreReport =
  | { readonly step: string; readonly done: number; readonly total: number }
  | { readonly warning: string }
  | { readonly server: string; readonly file: string; readonly hasRestored: boolean };

/** Restores the data directory from the backups in `restore-from`. Does nothing without that
 * setting, or for a server that has been a member.
 * @throws QuorateError when the request to restore cannot be read, or the restore fails. */
export async function restoreAtStart(
  { restoreFrom, restoreTo, backupKeyFile, data, id, cluster }: ServerConfig,
  log: Log,
  signal?: AbortSignal,
): Promise<void> {
  if (restoreFrom === null) return;
  const identity = await peekIdentity(directoryAt(data)).catch(() => null);
  const { membership = null, restored, former } = identity ?? {};
  if ((membership !== null && restored === undefined) || former !== undefined) return;
  const args = ['restore-once', '--location', restoreFrom];
  args.push('--data', data, '--id', id, '--cluster', cluster ?? clusterNameDefault);
  if (restoreTo !== null) {
    args.push(/^\d+$/.test(restoreTo) ? '--to-revision' : '--to-time', restoreTo);
  }
  if (backupKeyFile !== null) args.push('--key-file', backupKeyFile);
  const progress = new ProgressLog('restoring from the backups', { clock: nodeClock, log });
  const printed = (report: RestoreReport): void => {
    if ('step' in report) return progress.moved(report);
    if ('warning' in report)
      return log.warn({ reason: report.warning }, 'the restore has a problem');
    const { server: by, file, hasRestored } = report;
    if (hasRestored) log.info({ order: file }, 'restored from the backups');
    else
      log.info({ by, order: file }, 'the order to restore is taken: this server restores nothing');
  };
  await runSnapshotCommand(args, { printed, signal }).catch(({ message }: Error) => {
    const advice = 'then start this server again, or omit restore-from to join a running cluster';
    throw new QuorateError('DISK_FAILED', `restore-from: ${message}; ${advice}`);
  });
}
