/**
 * Where a command gets a backup from: a running server, or the data directory of a stopped one.
 */

import type { BackupSummary, Reported } from '../../tools/backup/backup.ts';
import { type CommandContext, timeLimitOf, warn } from '../common/context.ts';

/**
 * Returns a function that writes a backup to a file.
 * @param data the data directory of a stopped server; undefined: request the backup from a running
 *   server
 */
export async function saverOf(
  { connect, limits, options, signal }: CommandContext,
  data: string | undefined,
  isStale = false,
): Promise<(file: string, reported: Reported) => Promise<BackupSummary>> {
  if (data !== undefined) {
    const { saveStopped } = await import('../../tools/backup/stopped-backup.ts');
    return (file, reported) => saveStopped(file, data, reported);
  }
  const { saveBackup } = await import('../../tools/backup/backup.ts');
  const client = await connect();
  const consistency = isStale ? 'stale' : 'linearizable';
  const sent = await client.backup({ timeoutMillis: timeLimitOf(options), signal, consistency });
  // The status must be requested after the backup, so that it comes from the server that makes the
  // backup.
  const { cluster, version, self, leader, lastIndex } = await client.status(limits());
  if (leader === null && lastIndex > sent.offer.header.base.index) warnOfLogEnd(lastIndex);
  const from = { cluster, server: self.name, version };
  return (file, reported) => saveBackup(file, from, sent, reported);
}

/** Warns that a server without a leader has log entries which its backup lacks. They may have been
 * acknowledged, and no other server may be left that has them. */
function warnOfLogEnd(lastIndex: number): void {
  warn(
    `this server's log goes on to entry ${lastIndex}, but it cannot tell whether those last ` +
      'writes were committed: to save them too, stop it, and use --data DATA_DIR',
  );
}
