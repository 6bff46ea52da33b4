/**
 * The subcommands of `quorate snapshot` for continuous backups, which are in the directory or
 * bucket that the setting `backup-to` names. `agent` and `restore-once` are not for people: a
 * server runs them as child processes.
 */

import { stat, writeFile } from 'node:fs/promises';
import { CommandError } from '../../../core/base/errors.ts';
import { nodeClock } from '../../../core/base/node-clock.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { sizeText } from '../../../core/base/text/units.ts';
import type { RestoreReport } from '../../server/backup/restore-at-start.ts';
import type { LogPoint, RestorableSpan } from '../../tools/backup/continuous/backup-folder.ts';
import type { RecoveryListener } from '../../tools/backup/continuous/recovery.ts';
import type { RestoreArguments } from '../../tools/backup/restore-backup.ts';
import { kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { print, printJson, warn } from '../common/context.ts';
import { exitCodes } from '../common/error-text.ts';
import type { Values } from '../common/parameters.ts';
import { withProgress } from '../common/progress.ts';
import { table } from '../text/table.ts';

const keyFile = { '--key-file <file>': kind.name('key of encrypted backups') };

/** The options of a restore from continuous backups. */
export const pointParameters = {
  '--to-time <time>': kind.since('restore this moment: 2026-11-20T06:00Z, or 10m (ago)', {
    conflicts: ['toRevision'],
  }),
  '--to-revision <n>': kind.count('restore the moment when this revision was made'),
  ...keyFile,
};

/**
 * Whether a name is a directory or an S3 location with continuous backups, and not one backup file.
 */
export async function isLocation(name: string): Promise<boolean> {
  if (name.startsWith('s3://')) return true;
  const limits = await import('../../tools/backup/continuous/retrying-store.ts');
  return limits.withDeadline(nodeClock, limits.idleMillisMax.usual, (late) => {
    endDespiteHang(() => late.aborted);
    // If the name cannot be used, reading it as a file reports why.
    return stat(name).then(
      (found) => found.isDirectory(),
      () => false,
    );
  });
}

/** Opens a location. @param patience how long a failing call is repeated, milliseconds */
async function open(location: string, keys?: string, patience?: number) {
  const { BackupFolder } = await import('../../tools/backup/continuous/backup-folder.ts');
  const folder = await BackupFolder.open(location, keys, patience);
  if (!location.startsWith('s3://')) endDespiteHang(() => folder.isHanging);
  return folder;
}

/** Node does not exit while one of its threads waits for a dead network disk. So a process whose
 * call still hangs ends by a signal, after its output and its other handlers of `exit`. */
function endDespiteHang(isHanging: () => boolean): void {
  process.once('exit', () => isHanging() && process.kill(process.pid, 'SIGKILL'));
}

/** Restores continuous backups, and shows the progress. */
export async function restoreLocation(
  location: string,
  { toTime, toRevision, keyFile: keys }: Values<typeof pointParameters>,
  options: RestoreArguments,
) {
  const { onlyCluster, restoreToPoint } = await import('../../tools/backup/continuous/recovery.ts');
  const folder = await onlyCluster(await open(location, keys));
  const target = { timeMillis: toTime, revision: toRevision };
  return withProgress('restoring:', (update, remove) => {
    let shown = '';
    const listener: RecoveryListener = {
      progress(step, done, total) {
        if (step !== shown) remove();
        shown = step;
        update(done, total, `${step} ${step === 'replayed' ? `${done} files` : sizeText(done)}`);
      },
      warn(line) {
        remove();
        warn(printable(line));
      },
    };
    return restoreToPoint(folder, { ...options, target }, listener);
  });
}

const list = command({
  description: 'show which times and revisions can be restored',
  parameters: { '<location>': kind.name('the backup-to of the servers') },
  examples: ['snapshot list s3://bucket/prefix', 'snapshot list /mnt/backup'],
  async run({ location }, context) {
    const { restorableSpans } = await import('../../tools/backup/continuous/backup-folder.ts');
    const { noBackups } = await import('../../tools/backup/continuous/recovery.ts');
    const { readEnd } = await import('../../tools/backup/continuous/recorded-end.ts');
    const root = await open(location);
    const clusters: { location: string; spans: readonly RestorableSpan[] }[] = [];
    for (const folder of await root.clusters()) {
      // The spans need only the permission to list.
      const recorded = await readEnd(folder).catch(() => null);
      const spans = await restorableSpans(folder);
      const last = spans.at(-1);
      if (last === undefined) continue;
      clusters.push({ location: folder.location, spans });
      if (last.to.index >= (recorded?.index ?? 0)) continue;
      warn(`${printable(folder.location)} had later writes, which cannot be restored`);
    }
    if (clusters.length === 0) throw noBackups(root);
    if (context.json) return printJson(clusters);
    const texts = clusters.map(async (each) => {
      const heads = ['', 'FROM', 'TO', 'REVISIONS', 'FULL BACKUPS'];
      return `${printable(each.location)}\n${await table(heads, spanRows(each.spans))}`;
    });
    print((await Promise.all(texts)).join('\n\n'));
  },
});

function spanRows(spans: readonly RestorableSpan[]): string[][] {
  const time = ({ timeMillis }: LogPoint): string => new Date(timeMillis).toISOString();
  return spans.flatMap(({ from, to, fullBackups }, at) => {
    const revisions = `${from.revision} to ${to.revision}`;
    const row = ['restorable', time(from), time(to), revisions, String(fullBackups)];
    const before = spans[at - 1];
    return before === undefined ? [row] : [['GAP', time(before.to), time(from), '-', '-'], row];
  });
}

const key = command({
  description: 'create a key that encrypts continuous backups',
  parameters: { '<file>': kind.name('file to create') },
  examples: ['snapshot key backup.key'],
  async run({ file }, context) {
    const { generateBackupKey } = await import('../../server/backup/backup-keys.ts');
    const { text, publicKey } = await generateBackupKey();
    await writeFile(file, text, { flag: 'wx', mode: 0o600, flush: true }).catch((error) => {
      const { code, message } = error as NodeJS.ErrnoException;
      throw new CommandError(code === 'EEXIST' ? `${file} exists: choose another name` : message);
    });
    const advice = 'keep a copy apart from the cluster: without it, no backup can be restored';
    context.report({ file, publicKey }, `${printable(file)} has the key ${publicKey}\n${advice}`);
  },
});

/**
 * Ends this child process when its server has ended, even by SIGKILL: the standard input closes
 * then.
 */
function endWithServer(): void {
  process.stdin.on('close', () => process.exit(exitCodes.interrupted)).resume();
}

const agent = command({
  description: 'ship the log of a server, and take full backups',
  hidden: true,
  parameters: {
    '--location <location>': kind.name('as backup-to'),
    '--every <time>': kind.age('as backup-every'),
    '--retention <time>': kind.age('as backup-retention'),
    '--temporary <dir>': kind.name('directory to create for each full backup'),
    ...keyFile,
  },
  async run(given, { connect, limits }) {
    const { location, every, retention, temporary } = given as Required<typeof given>;
    endWithServer();
    // Ctrl-C and systemd signal the server's whole group. The server ends the agent after its last
    // round, by closing its standard input.
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
      process.removeAllListeners(signal).on(signal, () => {});
    }
    const { runAgent } = await import('../../tools/backup/continuous/agent.ts');
    const { reportProgress } = await import('../../server/backup/commands.ts');
    const { acceptAtParent } = await import('../../server/backup/parent-channel.ts');
    // Everything that the agent waits for has a deadline. So a regular sign of life is enough to
    // tell the server that the agent does not hang.
    setInterval(reportProgress, 2000);
    const { patienceMillis } = await import('../../tools/backup/continuous/retrying-store.ts');
    const opening = open(location, given.keyFile, patienceMillis.short);
    const [client, root] = await Promise.all([connect(), opening]);
    const { cluster } = await client.status(limits());
    const clusterId = String(client.clusterId);
    const readLog = async (from: number) => {
      const read = await client.readLog(from, limits());
      if (client.clusterId !== clusterId) throw new CommandError('the cluster was replaced');
      return read;
    };
    const server = { accept: acceptAtParent, clusterId };
    const folder = root.ofCluster(cluster, clusterId);
    // The server writes a line to the agent's standard input when it is about to stop.
    const onHurry = (hurry: () => void): void => void process.stdin.on('data', hurry);
    await runAgent(
      { clusterId, everyMillis: every, retentionMillis: retention },
      { folder, readLog, server, temporaryDirectory: temporary, report: printJson, onHurry },
    );
  },
});

const restoreOnce = command({
  description: 'carry out the setting restore-from',
  hidden: true,
  parameters: {
    '--location <location>': kind.name('as restore-from'),
    '--data <dir>': kind.name('data directory of the server'),
    '--id <name>': kind.name('name of the server'),
    '--cluster <name>': kind.name('name of the cluster'),
    ...pointParameters,
  },
  async run(given) {
    const { location, data, id, cluster } = given as Required<typeof given>;
    endWithServer();
    const request = await import('../../tools/backup/continuous/restore-request.ts');
    const report: (line: RestoreReport) => void = printJson;
    const target = { timeMillis: given.toTime, revision: given.toRevision };
    const listener: RecoveryListener = {
      progress: (step, done, total) => report({ step, done, total }),
      warn: (warning) => report({ warning }),
    };
    const folder = await open(location, given.keyFile);
    report(await request.restoreOnce(folder, { data, id, cluster, target }, listener));
  },
});

/** The subcommands of `snapshot` for continuous backups. */
export const continuousCommands = { list, key, agent, 'restore-once': restoreOnce };
