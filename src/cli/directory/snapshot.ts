/**
 * `quorate snapshot …`: backups as files, from a running server or from a stopped one's data
 * directory. Verifying and restoring them needs no server.
 */

import { existsSync, statSync } from 'node:fs';
import type { BackupSummary, Reported } from '../../admin/backup.js';
import type { RestoreArguments, RestoredCluster } from '../../admin/restore-backup.js';
import type { EtcdSummary } from '../../server/etcd-files/etcd-file.js';
import { type CommandContext, type GlobalOptions, print, printJson } from '../base/context.js';
import { CommandError, UsageError } from '../base/error-text.js';
import { Progress, sizeText } from '../base/progress.js';
import { printable } from '../text/printable.js';
import { toStandardOutput, withInputFile } from './standard-streams.js';

/** Prevents replacing a backup by accident, or a device at all. */
export function validateTarget(file: string, mayReplace: boolean): void {
  if (file === '-') {
    if (process.stdout.isTTY !== true) return;
    throw new UsageError('a backup is not for a terminal: redirect the output, or name a file');
  }
  if (!existsSync(file)) return;
  if (!statSync(file).isFile() || /^\/dev\/(stdout|fd\/)/.test(file)) {
    throw new CommandError(`${file} is not a regular file: name one, or "-" for standard output`);
  }
  if (mayReplace) return;
  throw new CommandError(`${file} exists: choose another name, or replace it with --force`);
}

/** The file to write. */
export interface SaveArguments {
  readonly file: string;
  readonly format: 'quorate' | 'etcd';
}

/** Writes a backup to a file. */
export type Saver = (file: string, reported: Reported) => Promise<BackupSummary>;

/** Requests a backup from the connected server. */
export async function saverOf(
  { client, timeoutMillis, timeoutMillisEach }: CommandContext,
  isStale: boolean,
): Promise<Saver> {
  const { saveBackup } = await import('../../admin/backup.js');
  const consistency = isStale ? 'stale' : 'linearizable';
  const sent = await client.backup({ timeoutMillis: timeoutMillisEach, consistency });
  // Must be second: the server that answers now also makes the backup.
  const { cluster, version, self } = await client.status({ timeoutMillis });
  const from = { cluster, server: self.name, version };
  return (file, reported) => saveBackup(file, from, sent, reported);
}

/** Takes the backup from a stopped server's data directory. */
export async function saverOfStopped(data: string): Promise<Saver> {
  const { saveStopped } = await import('../../admin/stopped-backup.js');
  return (file, reported) => saveStopped(file, data, reported);
}

/** Writes a backup in the format of the order. */
export async function saveSnapshot(
  { file, format }: SaveArguments,
  save: Saver,
  isJson: boolean,
): Promise<void> {
  const write = (path: string) =>
    withProgress('saved', async (reported) => {
      if (format === 'quorate') return save(path, reported);
      const { exportEtcd } = await import('../../admin/etcd/etcd-export.js');
      return exportEtcd(path, (backup) => save(backup, reported), reported);
    });
  const summary = { ...(await (file === '-' ? toStandardOutput(write) : write(file))), file };
  const tell = file === '-' ? (line: string) => process.stderr.write(`${line}\n`) : print;
  if (isJson) return void tell(JSON.stringify(summary));
  tell(`${file === '-' ? 'standard output' : printable(file)} contains ${summaryText(summary)}`);
  if (format === 'quorate') return;
  tell(
    `etcd cannot hold streams (${summary.streams}), their consumer groups, idempotency keys and ` +
      'the policy: they are not in the file',
  );
}

/** Verifies a whole backup file. */
export async function verifySnapshot(file: string, options: GlobalOptions): Promise<void> {
  const { verifyBackup } = await import('../../admin/backup.js');
  const { isEtcdSnapshot, verifyEtcd } = await import('../../admin/etcd/etcd-import.js');
  const summary = await withInputFile(file, options, (path) =>
    withProgress('verified', async (reported) =>
      isEtcdSnapshot(path) ? verifyEtcd(path, reported) : verifyBackup(path, reported),
    ),
  );
  if (options.json === true) return printJson({ ...summary, file });
  const name = file === '-' ? 'standard input' : printable(file);
  print(`${name} is not damaged: it contains ${summaryText(summary)}`);
}

/** Creates the data directory of a server of a new cluster. */
export async function restoreSnapshot(
  file: string,
  words: RestoreArguments,
  options: GlobalOptions,
): Promise<void> {
  const { restoreBackup } = await import('../../admin/restore-backup.js');
  const restored = await withInputFile(file, options, (path) =>
    withProgress('restored', (reported) => restoreBackup(path, words, reported)),
  );
  if (words.bumpRevision === undefined) warnOfClock(restored);
  if (options.json === true) return printJson({ ...restored, from: { ...restored.from, file } });
  print(`${printable(restored.data)} contains ${summaryText(restored.from)}`);
  print(startLines(restored).toSpliced(1, 0, clientsText(restored)).join('\n'));
}

/** Warns if the clock could not keep revisions above those of earlier restores. */
export function warnOfClock({ isClockBehind }: RestoredCluster<unknown>): void {
  if (!isClockBehind) return;
  process.stderr.write(
    "quorate: the data is ahead of this machine's clock, so revisions may be below those of an " +
      'earlier restore: correct the clock and restore again, or use snapshot restore ' +
      '--bump-revision\n',
  );
}

/** Names a new cluster, and says how to start it. */
export function startLines(restored: RestoredCluster<unknown>): readonly string[] {
  const { cluster, clusterId, server, data } = restored;
  const start = `quorate start --id ${server} --cluster ${cluster} --data ${data}`;
  return [
    `${printable(server)} is the first server of a new cluster "${printable(cluster)}" (${clusterId})`,
    ...(restored.hasAuthentication ? [authenticationText] : []),
    `start it:   ${printable(start)}`,
    'then start the other servers with empty data directories and --peers set to this one',
    'or restore the same data on each of them, and start all with --peers set to the others',
  ];
}

const authenticationText =
  'authentication is on: start the servers with --secret-file, or anyone can join as a server';

function clientsText({ from, revision, replaces }: RestoredCluster): string {
  if ('format' in from)
    return `its revisions continue at ${revision}, above all that etcd has used`;
  return replaces.length === 0
    ? 'clients of the old cluster will not use it; if it is lost, restore with --replace'
    : `clients of the old cluster will switch to it: never start cluster ${replaces[0]} again`;
}

/** Runs `work` with a progress bar. */
export async function withProgress<T>(
  what: string,
  work: (reported: Reported) => Promise<T>,
): Promise<T> {
  const progress = new Progress(what);
  try {
    return await work((bytes, total) => progress.update(bytes, total === 0 ? null : total));
  } finally {
    progress.end();
  }
}

function summaryText(summary: BackupSummary | EtcdSummary): string {
  const file = `${sizeText(summary.bytes)}, SHA-256 ${summary.sha256}`;
  if ('format' in summary) {
    const { revision, oldestRevision, keys, leases } = summary;
    const counts = `${counted(keys, 'key')}, ${counted(leases, 'lease')}`;
    return `a snapshot of etcd with revisions ${oldestRevision} to ${revision}, ${counts}, ${file}`;
  }
  const { cluster, clusterId, index, term, revision, keys, streams, leases, time } = summary;
  const whose = `cluster "${printable(cluster)}" (${clusterId.slice(0, 12)})`;
  return [
    `${whose} up to entry ${index} of term ${term}`,
    `revision ${revision}`,
    counted(keys, 'key'),
    counted(streams, 'stream'),
    counted(leases, 'lease'),
    `taken ${time} from ${printable(summary.server)}`,
    file,
  ].join(', ');
}

/** A number with its noun, such as `2 keys`. */
export function counted(count: number, what: string): string {
  return `${count} ${what}${count === 1 ? '' : 's'}`;
}
