/**
 * `quorate snapshot …`: backups as files, from a running server or from a stopped one's data
 * directory. Verifying and restoring them needs no server, and neither do continuous backups.
 */

import type { EtcdSummary } from '../../addons/etcd/files/etcd-file.ts';
import { printable } from '../../base/text/one-line.ts';
import { sizeText } from '../../base/text/units.ts';
import type { BackupSummary, Reported } from '../../tools/backup/backup.ts';
import type { RestoreArguments, RestoredCluster } from '../../tools/backup/restore-backup.ts';
import { defined, kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { type CommandContext, print, printJson, timeLimitOf, warn } from '../common/context.ts';
import { UsageError } from '../common/error-text.ts';
import { oneOf, type Values } from '../common/parameters.ts';
import { withProgress } from '../common/progress.ts';
import { counted } from '../text/folded.ts';
import {
  continuousCommands,
  isLocation,
  pointParameters,
  restoreLocation,
} from './continuous-backups.ts';
import { toStandardOutput, validateOutputFile, withInputFile } from './standard-streams.ts';

const orInput = '; "-" is standard input';

const save = command({
  description: 'save a backup of the cluster',
  parameters: {
    '<file>': kind.name('backup file; "-" is standard output'),
    '--stale': kind.flag('what the asked server has, without asking the leader'),
    '--force': kind.flag('replace an existing file, when the new one is complete'),
    '--data <dir>': kind.name('back up this data directory of a stopped server instead'),
    '--format <name>': oneOf(['quorate', 'etcd'])('etcd: a file from which etcd can start', {
      default: 'quorate',
    }),
  },
  examples: ['snapshot save monday.backup', 'snapshot save b -t db2:5555'],
  async run({ file, stale, force = false, data, format }, context) {
    validateTarget(file, force);
    const save = await saverOf(context, data, stale);
    const write = (path: string) =>
      withProgress('saved', async (update) => {
        const { reportProgress } = await import('../../server/backup/commands.ts');
        const reported = (bytes: number, total: number): void => {
          reportProgress();
          update(bytes, total);
        };
        if (format === 'quorate') return save(path, reported);
        const { exportEtcd } = await import('../../addons/etcd/migrate/etcd-export.ts');
        return exportEtcd(path, (backup) => save(backup, reported), reported);
      });
    const summary = { ...(await (file === '-' ? toStandardOutput(write) : write(file))), file };
    const tell =
      file === '-' ? (line: string) => process.stderr.write(`${printable(line)}\n`) : print;
    if (context.json) return void tell(JSON.stringify(summary));
    const name = file === '-' ? 'standard output' : printable(file);
    tell(`${name} contains ${summaryText(summary)}`);
    if (!('znodes' in summary)) return;
    tell(
      `etcd cannot hold streams (${summary.streams}), their consumer groups, znodes ` +
        `(${summary.znodes}), idempotency keys and the policy: they are not in the file`,
    );
  },
});

const verify = command({
  description: 'check a backup, and show what it contains',
  parameters: { '<file>': kind.name(`backup file${orInput}`) },
  examples: ['snapshot verify monday.backup'],
  async run({ file }, context) {
    const { verifyBackup } = await import('../../tools/backup/backup.ts');
    const { isEtcdSnapshot, verifyEtcd } = await import('../../addons/etcd/migrate/etcd-import.ts');
    const summary = await withInputFile(file, context, (path) =>
      withProgress('verified', async (reported) =>
        isEtcdSnapshot(path) ? verifyEtcd(path, reported) : verifyBackup(path, reported),
      ),
    );
    const name = file === '-' ? 'standard input' : printable(file);
    const text = `${name} is not damaged: it contains ${summaryText(summary)}`;
    context.report({ ...summary, file }, text);
  },
});

const restoreParameters = {
  '<file>': kind.name(`backup file, also of etcd, or the backup-to of the servers${orInput}`),
  ...pointParameters,
  '--data <dir>': kind.name('data directory to create (default: data/<id>)'),
  '-i, --id <name>': kind.name('name of the server (default: the one that made it)'),
  '--cluster <name>': kind.name('name of the cluster (default: as in the backup)'),
  '--replace': kind.flag('the old cluster is lost: let its clients switch to this one'),
  '--replace-also <id,...>': kind.names(
    'ids of other lost clusters whose clients switch to this one',
  ),
  '--bump-revision <n>': kind.whole('raise the revision by at least this much'),
  '--name <name>': kind.name('etcd: --id, with the data in <name>.etcd', { conflicts: ['id'] }),
  '--data-dir <dir>': kind.name('etcd: as --data', { conflicts: ['data'] }),
  '--initial-cluster-token <name>': kind.name('etcd: as --cluster', { conflicts: ['cluster'] }),
  '--initial-cluster <name=url,...>': kind.name('etcd: all members, if the start names none'),
  '--initial-advertise-peer-urls <urls>': kind.name('etcd: not needed: the start sets them'),
  '--mark-compacted': kind.flag('etcd: not needed: lost revisions always count as compacted'),
};

const restore = command({
  description: 'create a server of a new cluster from a backup',
  parameters: restoreParameters,
  examples: [
    'snapshot restore monday.backup',
    'snapshot restore monday.backup --replace',
    'snapshot restore s3://bucket/prefix --to-time 2026-11-20T06:00Z',
  ],
  async run(given, context) {
    const { file } = given;
    const options = await restoreOptions(given);
    const isContinuous = await isLocation(file);
    if (!isContinuous && (given.toTime ?? given.toRevision ?? given.keyFile) !== undefined) {
      const flags = '--to-time, --to-revision and --key-file';
      throw new UsageError(`${flags} need the backup-to of the servers: s3://…, or a directory`);
    }
    const { restoreBackup } = await import('../../tools/backup/restore-backup.ts');
    const restored = isContinuous
      ? await restoreLocation(file, given, options)
      : await withInputFile(file, context, (path) =>
          withProgress('restored', (reported) => restoreBackup(path, options, reported)),
        );
    if (options.bumpRevision === undefined) warnOfClock(restored);
    if (context.json) return printJson({ ...restored, from: { ...restored.from, file } });
    print(`${printable(restored.data)} contains ${summaryText(restored.from, isContinuous)}`);
    print(startLines(restored).toSpliced(1, 0, clientsText(restored)).join('\n'));
  },
});

export const snapshot = command({
  description: 'save, verify and restore backups',
  examples: ['snapshot save monday.backup'],
  subcommands: { save, verify, restore, ...continuousCommands },
});

/**
 * Turns the flags of `snapshot restore` into its options. If etcd's flags are used, the name and
 * the data directory have the defaults of `quorate etcd`.
 */
async function restoreOptions(flags: Values<typeof restoreParameters>): Promise<RestoreArguments> {
  const { replace = false, replaceAlso, bumpRevision, name, dataDir } = flags;
  const isEtcd = (name ?? dataDir ?? flags.initialCluster) !== undefined;
  const { initialCluster, nameOf } = await import(
    '../../addons/etcd/migrate/etcd-cluster-flags.ts'
  );
  const member = flags.id ?? name ?? (isEtcd ? 'default' : undefined);
  const id = flags.id ?? (member && nameOf(member));
  const data = flags.data ?? dataDir ?? (isEtcd ? `${member}.etcd` : undefined);
  const token = flags.initialClusterToken;
  const cluster = flags.cluster ?? (token && nameOf(token));
  const replaces = replaceAlso ?? (replace ? [] : undefined);
  const { peers } = initialCluster(flags.initialCluster, member ?? '');
  return defined({ id, data, cluster, replaces, peers, bumpRevision });
}

/**
 * Checks where a backup is to be written: never to a terminal or a device, and over an existing
 * file only with --force.
 */
function validateTarget(file: string, mayReplace: boolean): void {
  if (file !== '-') validateOutputFile(file, mayReplace);
  else if (process.stdout.isTTY) {
    throw new UsageError('a backup is not for a terminal: redirect the output, or name a file');
  }
}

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

/**
 * Warns if this machine's clock is behind the restored data. The new revisions may then be lower
 * than those of an earlier restore.
 */
export function warnOfClock({ isClockBehind }: RestoredCluster<unknown>): void {
  if (!isClockBehind) return;
  warn(
    "the data is ahead of this machine's clock, so revisions may be below those of an " +
      'earlier restore: correct the clock and restore again, or use snapshot restore --bump-revision',
  );
}

/** The lines that name a restored cluster, and say how to start it. */
export function startLines(restored: RestoredCluster<unknown>): readonly string[] {
  const { cluster, clusterId, server, data } = restored;
  const start = `quorate start --id ${server} --cluster ${cluster} --data ${data}`;
  return [
    `${printable(server)} is the first server of a new cluster "${printable(cluster)}" (${clusterId})`,
    ...(restored.hasAuthentication ? [authenticationText] : []),
    `start it with your usual options:   ${printable(start)}`,
    'then start the other servers with empty data directories and --peers set to this one',
    'or restore the same data on each of them, and start all with --peers set to the others',
  ];
}

const authenticationText =
  'authentication is on: start the servers without --open, or anyone can join as a server';

function clientsText({ from, revision, replaces }: RestoredCluster): string {
  if ('format' in from)
    return `its revisions continue at ${revision}, above all that etcd has used`;
  return replaces.length === 0
    ? 'clients of the old cluster will not use it; if it is lost, restore with --replace'
    : `clients of the old cluster will switch to it: never start cluster ${replaces[0]} again`;
}

/**
 * One line that says what a backup contains.
 * @param isReplayed the summary describes the state after replaying continuous backups, not a file
 */
function summaryText(summary: BackupSummary | EtcdSummary, isReplayed = false): string {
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
    isReplayed
      ? `last written ${time}`
      : `taken ${time} from ${printable(summary.server)}, ${file}`,
  ].join(', ');
}
