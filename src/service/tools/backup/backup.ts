/**
 * Writes backup files from what a server sends, and verifies them. storage/backup/ defines the
 * format of the file, and state/ the meaning of the state in it.
 *
 * Invariant: a file gets its final name only after it was read to the end, is undamaged, and
 * contains every record that its state refers to.
 */

import { rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import * as path from 'node:path';
import { pipe } from 'it-pipe';
import { assert } from '../../../core/base/assert.ts';
import { invalidInput, QuorateError } from '../../../core/base/errors.ts';
import type { Store } from '../../../core/base/store.ts';
import type { Entry, Index } from '../../../core/raft/types.ts';
import { machineSink } from '../../../core/replica/consensus/restore.ts';
import { type BackupAbout, encodeBackup } from '../../../core/storage/backup/backup-format.ts';
import { type ReadBackup, readBackup } from '../../../core/storage/backup/backup-reader.ts';
import type { SnapshotHeader } from '../../../core/storage/codecs/snapshot-codec.ts';
import type { Done } from '../../../core/storage/disk/disk.ts';
import { promised } from '../../../core/storage/disk/disk-errors.ts';
import type { SnapshotSink } from '../../../core/storage/snapshots/snapshot-store.ts';
import type { TransferMessage } from '../../../core/transport/messages/transfer-codec.ts';
import type { TransferPart } from '../../../core/transport/messages/transfer-position.ts';
import { directoryAt } from '../../server/data-directory/directory-access.ts';
import { migrateBackup, needsMigration } from '../../server/migrations/migrate-backup.ts';
import type { Machine } from '../../state/machine.ts';
import { machineFactory } from '../../state/restoring.ts';
import { bulkTables } from '../../state/rows/tables.ts';
import { machineVersions } from '../../state/versions.ts';
import { temporaryPath } from '../temporary-path.ts';
import { temporaryDirectoryIn, withTemporaryStore } from '../temporary-store.ts';
import { saveFile } from './save-file.ts';

/** Receives the progress of a task: the bytes done, and the total bytes, or 0 if the total is
 * unknown. */
export type Reported = (bytes: number, total: number) => void;

/** A backup as a server sends it. */
export interface SentBackup {
  readonly offer: Extract<TransferMessage, { type: 'offer' }>;
  readonly parts: AsyncIterable<TransferPart>;
}

/** A summary of the contents of a backup file. */
export interface BackupSummary extends BackupAbout {
  readonly file: string;
  readonly bytes: number;
  readonly sha256: string;
  /** The number of log entries that the backup includes because they hold records of streams. */
  readonly entries: number;
  /** Revision of the key-value store. */
  readonly revision: number;
  readonly keys: number;
  readonly streams: number;
  readonly leases: number;
}

/**
 * Writes a backup file. The file is read back and verified before it gets its name and replaces an
 * existing file.
 * @throws QuorateError when the disk fails or records are missing; errors of `sent.parts`.
 */
export function saveBackup(
  file: string,
  from: Pick<BackupAbout, 'cluster' | 'server' | 'version'>,
  sent: SentBackup,
  reported: Reported,
): Promise<BackupSummary> {
  const { clusterId, base } = sent.offer.header;
  const { index, term } = base;
  const about = { ...from, clusterId, index, term, time: new Date().toISOString() };
  const location = directoryAt(path.dirname(path.resolve(file)));
  // The total size is not known beforehand, so it is reported as 0.
  const progress = (bytes: number): void => reported(bytes, 0);
  const check = async (written: string): Promise<BackupSummary> => {
    return { ...(await verifyBackup(written, () => {}, location.directory)), file };
  };
  return pipe(
    sent.parts,
    (parts) => encodeBackup(about, parts, location),
    (parts) => saveFile(file, { parts, progress, check }),
  );
}

/** Takes a temporary backup, and calls `use` with the state in it, for an export to another format.
 * @param directory where temporary files are created
 * @param save writes a backup to the given file */
export async function withSavedState<T>(
  directory: string,
  save: (backup: string) => Promise<unknown>,
  reported: Reported,
  use: (machine: Machine) => Promise<T>,
): Promise<T> {
  using backup = temporaryPath(path.join(directory, `export.${process.pid}.backup`));
  await save(backup.path);
  return await withTemporaryStore(backup.path, directory, async (store) => {
    const { machine } = await readWhole(backup.path, reported, store);
    // The backup is deleted before the export, because the exported file may need its disk space.
    rmSync(backup.path);
    return await use(machine);
  });
}

/** Verifies a backup file by reading it to its end.
 * @param parent the directory for a temporary store
 * @throws QuorateError when the file is damaged or incomplete. */
export function verifyBackup(
  file: string,
  reported: Reported,
  parent = tmpdir(),
): Promise<BackupSummary> {
  return withMigratedBackup(file, parent, reported, (present, original) =>
    withTemporaryStore(present, parent, async (store) => {
      const { summary } = await readWhole(present, reported, store, bulkTables);
      return { ...summary, ...original };
    }),
  );
}

/**
 * Calls `use` with a backup in the present format: `file` itself, or a temporary copy if an older
 * version has written `file`. `use` then also gets the fields of the summary that describe `file`.
 * @param parent the directory for the copy
 * @throws QuorateError if the old file is damaged, or the copy cannot be written; errors of `use`.
 */
export async function withMigratedBackup<T>(
  file: string,
  parent: string,
  reported: Reported,
  use: (present: string, original: Partial<BackupSummary>) => Promise<T>,
): Promise<T> {
  if (!needsMigration(file)) return await use(file, {});
  using directory = await temporaryDirectoryIn(parent, 'migration');
  const copy = path.join(directory.path, path.basename(file));
  return await use(copy, { file, ...(await migrateBackup(file, copy, reported)) });
}

/** Reads a backup into a state machine, and checks that no record of a stream is missing.
 * @param store an empty store for the data of the state machine @default the data stays in memory
 * @param leftOut tables that the machine will not have in `store`. @default none
 * @throws QuorateError when the file is damaged or incomplete; StoreDamageError. */
export async function readWhole(
  file: string,
  progress: Reported,
  store?: Store,
  leftOut: readonly string[] = [],
): Promise<{ readonly summary: BackupSummary; readonly machine: Machine }> {
  if (statSync(file, { throwIfNoEntry: false })?.isDirectory()) {
    const todo = 'name a file from quorate snapshot save, or from etcdctl snapshot save';
    throw invalidInput(`${file} is a directory: ${todo}`);
  }
  const there: Runs = { firsts: [], lasts: [] };
  let machine: Machine | null = null;
  const sink = {
    entries: (entries: readonly Entry[], done: Done): void => {
      for (const { index } of entries) addToRuns(there, index);
      done(null);
    },
    state: (header: SnapshotHeader): SnapshotSink | string => {
      const { newest } = machineVersions;
      if (header.version > newest) {
        return `it needs state machine version ${header.version}, this program has ${newest}`;
      }
      const keep = (restored: Machine): void => {
        machine = restored;
      };
      return machineSink(machineFactory, header, keep, store, leftOut);
    },
    progress,
  };
  const deps = directoryAt(path.dirname(file));
  const backup = await promised<ReadBackup>((done) => readBackup(file, deps, sink, done), {
    DAMAGED: 'take another backup, or use another copy of this one',
    OLDER_FORMAT: 'use the version that made it',
    NEWER_FORMAT: 'use the newer version',
    NOT_ADMITTED: 'use the newer version',
  });
  const state = machine as Machine | null;
  assert(state !== null, 'the reader accepts no backup without a state');
  const missing = firstMissing(state, there);
  if (missing !== null) {
    const message =
      `${file}: records are missing, first in entry ${missing}: the server ` +
      'that it was taken from cannot read them; take the backup from another one (-t)';
    throw new QuorateError('DAMAGED', message);
  }
  const { about, entries, fileBytes: bytes, sha256 } = backup;
  return {
    summary: { ...about, file, bytes, sha256, entries, ...countsOf(state) },
    machine: state,
  };
}

/** The revision of a state and its numbers of keys, streams and leases, for a backup's summary. */
export function countsOf({ revision, keyCount: keys, streams, leases }: Machine) {
  return { revision, keys, streams: streams.size, leases: leases.size };
}

/** Ranges of consecutive log indexes, ascending, as their first and last indexes. They are arrays
 * of plain numbers, because there may be millions of ranges. */
interface Runs {
  readonly firsts: Index[];
  readonly lasts: Index[];
}

function addToRuns({ firsts, lasts }: Runs, index: Index): void {
  if (lasts.at(-1) === index - 1) lasts.pop();
  else firsts.push(index);
  lasts.push(index);
}

/** The index of the first log entry that holds retained records but is not in the backup; null if
 * no such entry is missing. */
function firstMissing(machine: Machine, { firsts, lasts }: Runs): Index | null {
  let at = 0;
  const retained = machine.retainedRecords();
  try {
    for (const entry of retained.entries({ first: 1, last: machine.appliedIndex })) {
      if (entry === null) continue;
      while (at < lasts.length && (lasts[at] as Index) < entry.index) at++;
      if (at === lasts.length || (firsts[at] as Index) > entry.index) return entry.index;
    }
    return null;
  } finally {
    retained.release();
  }
}
