/**
 * `quorate snapshot …`: backups as files, from a running server or from a stopped one's data
 * folder. Verifying and restoring them needs no server.
 */

import { existsSync } from 'node:fs';
import type { EtcdSummary } from '../../server/migration/etcd-file.js';
import type { BackupSummary, Reported } from '../../server/offline/backup.js';
import type { RestoredCluster, RestoreWords } from '../../server/offline/restore-backup.js';
import { type CommandContext, print, printJson } from '../base/context.js';
import { CommandError } from '../base/faults.js';
import { Progress, sizeText } from '../base/progress.js';
import { printable } from '../text/printable.js';

/** Prevents replacing a backup by accident. */
export function refuseExisting(file: string): void {
  if (!existsSync(file)) return;
  throw new CommandError(`${file} exists: choose another name, or replace it with --force`);
}

/** The file to write. */
export interface SaveOrder {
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
  const { saveBackup } = await import('../../server/offline/backup.js');
  const consistency = isStale ? 'stale' : 'linearizable';
  const sent = await client.backup({ timeoutMillis: timeoutMillisEach, consistency });
  // Must be second: the server that answers now also makes the backup.
  const { cluster, version, self } = await client.status({ timeoutMillis });
  const from = { cluster, server: self.name, version };
  return (file, reported) => saveBackup(file, from, sent, reported);
}

/** Takes the backup from a stopped server's data folder. */
export async function saverOfStopped(data: string): Promise<Saver> {
  const { saveStopped } = await import('../../server/offline/stopped-backup.js');
  return (file, reported) => saveStopped(file, data, reported);
}

/** Writes a backup in the format of the order. */
export async function saveSnapshot(
  { file, format }: SaveOrder,
  save: Saver,
  isJson: boolean,
): Promise<void> {
  const summary = await withProgress('saved', async (reported) => {
    if (format === 'quorate') return save(file, reported);
    const { exportEtcd } = await import('../../server/migration/etcd-export.js');
    return exportEtcd(file, (backup) => save(backup, reported), reported);
  });
  if (isJson) return printJson(summary);
  print(`${printable(file)} contains ${summaryText(summary)}`);
  if (format === 'quorate') return;
  print(
    `etcd cannot hold streams (${summary.streams}), their consumer groups, idempotency keys and ` +
      'the policy: they are not in the file',
  );
}

/** Verifies a whole backup file. */
export async function verifySnapshot(file: string, isJson: boolean): Promise<void> {
  const { verifyBackup } = await import('../../server/offline/backup.js');
  const { importEtcd, isEtcdSnapshot } = await import('../../server/migration/etcd-import.js');
  const summary = await withProgress('verified', async (reported) =>
    isEtcdSnapshot(file)
      ? (await importEtcd(file, reported)).summary
      : verifyBackup(file, reported),
  );
  if (isJson) printJson(summary);
  else print(`${printable(file)} is not damaged: it contains ${summaryText(summary)}`);
}

/** Creates the data folder of a new cluster's first server. */
export async function restoreSnapshot(
  file: string,
  words: RestoreWords,
  isJson: boolean,
): Promise<void> {
  const { restoreBackup } = await import('../../server/offline/restore-backup.js');
  const restored = await withProgress('restored', (reported) =>
    restoreBackup(file, words, reported),
  );
  if (isJson) return printJson(restored);
  print(`${printable(restored.data)} contains ${summaryText(restored.from)}`);
  print(startLines(restored).toSpliced(1, 0, clientsText(restored)).join('\n'));
}

/** Names a new cluster, and says how to start it. */
export function startLines(restored: RestoredCluster<unknown>): readonly string[] {
  const { cluster, clusterId, server, data } = restored;
  const start = `quorate start --id ${server} --cluster ${cluster} --data ${data}`;
  return [
    `${printable(server)} is the first server of a new cluster "${printable(cluster)}" (${clusterId})`,
    ...(restored.hasAuthentication ? [authenticationText] : []),
    `start it:   ${printable(start)}`,
    'then start the other servers with empty data folders and --peers set to this one',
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
