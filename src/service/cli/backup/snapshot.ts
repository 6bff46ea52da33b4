/**
 * `quorate snapshot …`: backups as files, from a running server or from a stopped one's data
 * directory. Verifying and restoring them needs no server, and neither do continuous backups.
 */

import { commandsParts } from '../../../addons/commands-parts.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { sizeText } from '../../../core/base/text/units.ts';
import type { BackupSummary, Reported } from '../../tools/backup/backup.ts';
import type { RestoreArguments, RestoredCluster } from '../../tools/backup/restore-backup.ts';
import { defined, kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { print, printJson } from '../common/context.ts';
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
import { startLines, warnOfClock } from './restored-text.ts';
import { saverOf } from './saving.ts';
import type { Contents, Restored, SnapshotFormat } from './snapshot-format.ts';
import { toStandardOutput, validateOutputFile, withInputFile } from './standard-streams.ts';

const orInput = '; "-" is standard input';

/** The formats of other systems. */
const formats = commandsParts.flatMap((part) => part.snapshotFormat ?? []);
const formatNames = formats.map(({ name }) => name);
const formatsHelp = formats.map(({ name, help }) => `${name}: ${help}`).join('; ');
const alsoOf = formatNames.map((name) => `also of ${name}, `).join('');
const addedParameters: object = Object.assign({}, ...formats.map((one) => one.restoreParameters));

const save = command({
  description: 'save a backup of the cluster',
  parameters: {
    '<file>': kind.name('backup file; "-" is standard output'),
    '--stale': kind.flag('what the asked server has, without asking the leader'),
    '--force': kind.flag('replace an existing file, when the new one is complete'),
    '--data <dir>': kind.name('back up this data directory of a stopped server instead'),
    '--format <name>': oneOf(['quorate', ...formatNames])(formatsHelp, {
      default: 'quorate',
    }),
  },
  examples: ['snapshot save monday.backup', 'snapshot save b -t db2:5555'],
  async run({ file, stale, force = false, data, format }, context) {
    validateTarget(file, force);
    const save = await saverOf(context, data, stale);
    const write = (path: string) =>
      withProgress('saved', async (update): Promise<Contents> => {
        const { reportProgress } = await import('../../server/backup/commands.ts');
        const reported = (bytes: number, total: number): void => {
          reportProgress();
          update(bytes, total);
        };
        const other = formats.find(({ name }) => name === format);
        if (other === undefined) return contentsOf(await save(path, reported));
        return other.save(path, (backup) => save(backup, reported), reported);
      });
    const { summary, text, note } = await (file === '-' ? toStandardOutput(write) : write(file));
    const tell =
      file === '-' ? (line: string) => process.stderr.write(`${printable(line)}\n`) : print;
    if (context.json) return void tell(JSON.stringify({ ...summary, file }));
    const name = file === '-' ? 'standard output' : printable(file);
    tell(`${name} contains ${text}`);
    if (note !== undefined) tell(note);
  },
});

const verify = command({
  description: 'check a backup, and show what it contains',
  parameters: { '<file>': kind.name(`backup file${orInput}`) },
  examples: ['snapshot verify monday.backup'],
  async run({ file }, context) {
    const { summary, text } = await withInputFile(file, context, (path) =>
      withProgress('verified', (reported) => verifyFile(path, reported)),
    );
    const name = file === '-' ? 'standard input' : printable(file);
    context.report({ ...summary, file }, `${name} is not damaged: it contains ${text}`);
  },
});

const restoreParameters = {
  '<file>': kind.name(`backup file, ${alsoOf}or the backup-to of the servers${orInput}`),
  ...pointParameters,
  '--data <dir>': kind.name('data directory to create (default: data/<id>)'),
  '-i, --id <name>': kind.name('name of the server (default: the one that made it)'),
  '--cluster <name>': kind.name('name of the cluster (default: as in the backup)'),
  '--replace': kind.flag('the old cluster is lost: let its clients switch to this one'),
  '--replace-also <id,...>': kind.names(
    'ids of other lost clusters whose clients switch to this one',
  ),
  '--bump-revision <n>': kind.whole('raise the revision by at least this much'),
  ...addedParameters,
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
    const { restored, text, note } = isContinuous
      ? described(await restoreLocation(file, given, options), true)
      : await withInputFile(file, context, (path) =>
          withProgress('restored', (reported) => restoreFile(path, options, reported)),
        );
    if (options.bumpRevision === undefined) warnOfClock(restored);
    if (context.json) return printJson({ ...restored, from: { ...restored.from, file } });
    print(`${printable(restored.data)} contains ${text}`);
    print(startLines(restored).toSpliced(1, 0, note).join('\n'));
  },
});

export const snapshot = command({
  description: 'save, verify and restore backups',
  examples: ['snapshot save monday.backup'],
  subcommands: { save, verify, restore, ...continuousCommands },
});

/** The format of a file; null: it is of no other system, and so should be a backup. */
async function formatOf(file: string): Promise<SnapshotFormat | null> {
  for (const format of formats) if (await format.recognises(file)) return format;
  return null;
}

async function verifyFile(file: string, reported: Reported): Promise<Contents> {
  const format = await formatOf(file);
  if (format !== null) return format.verify(file, reported);
  const { verifyBackup } = await import('../../tools/backup/backup.ts');
  return contentsOf(await verifyBackup(file, reported));
}

async function restoreFile(
  file: string,
  options: RestoreArguments,
  reported: Reported,
): Promise<Restored> {
  const format = await formatOf(file);
  if (format !== null) return format.restore(file, options, reported);
  const { restoreBackup } = await import('../../tools/backup/restore-backup.ts');
  return described(await restoreBackup(file, options, reported));
}

/** Turns the flags of `snapshot restore` into its options. */
async function restoreOptions(flags: Values<typeof restoreParameters>): Promise<RestoreArguments> {
  const { id, data, cluster, replace = false, replaceAlso, bumpRevision } = flags;
  const replaces = replaceAlso ?? (replace ? [] : undefined);
  const added = await Promise.all(formats.map((format) => format.restoreOptions(flags)));
  return Object.assign({}, ...added, defined({ id, data, cluster, replaces, bumpRevision }));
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

function contentsOf(summary: BackupSummary): Contents {
  return { summary, text: summaryText(summary) };
}

function described(restored: RestoredCluster, isReplayed = false): Restored {
  return { restored, text: summaryText(restored.from, isReplayed), note: clientsText(restored) };
}

function clientsText({ replaces }: RestoredCluster): string {
  return replaces.length === 0
    ? 'clients of the old cluster will not use it; if it is lost, restore with --replace'
    : `clients of the old cluster will switch to it: never start cluster ${replaces[0]} again`;
}

/**
 * One line that says what a backup contains.
 * @param isReplayed the summary describes the state after replaying continuous backups, not a file
 */
function summaryText(summary: BackupSummary, isReplayed = false): string {
  const file = `${sizeText(summary.bytes)}, SHA-256 ${summary.sha256}`;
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
