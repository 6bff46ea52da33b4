/**
 * Brings a backup file to the present format, one step after the other. The result is another file:
 * an operator's backup is never changed, so the program that wrote it can still restore it.
 */

import * as fs from 'node:fs';
import { crc32 } from 'node:zlib';
import { backupFile } from '../../../core/storage/backup/backup-format.ts';
import { olderFormatIn, preambleBytes } from '../../../core/storage/snapshots/snapshot-format.ts';
import type { Migration, MigrationProgress } from './migration.ts';
import { migrations } from './steps.ts';

/** What identifies the file from which a backup was migrated. */
export interface OriginalBackup {
  readonly bytes: number;
  /** The SHA-256 that the file records, hex. */
  readonly sha256: string;
}

/** Whether a file is a backup that must be migrated before it can be read. */
export function needsMigration(file: string): boolean {
  return stepFor(file) !== undefined;
}

/**
 * Writes the backup `source` in the present format as `target`, which may be the same file.
 * @returns null, and writes nothing, if `source` needs no migration
 * @throws QuorateError if `source` is damaged, or the disk fails
 */
export async function migrateBackup(
  source: string,
  target: string,
  progress: MigrationProgress,
): Promise<OriginalBackup | null> {
  const step = stepFor(source);
  if (step === undefined) return null;
  const bytes = fs.statSync(source).size;
  const sha256 = await step.convert(source, target, progress);
  await migrateBackup(target, target, progress);
  return { bytes, sha256 };
}

function stepFor(file: string): Migration['backup'] {
  const preamble = new Uint8Array(preambleBytes);
  try {
    // Reading from a pipe would take bytes away from the reader of backups.
    if (!fs.statSync(file).isFile()) return undefined;
    using closing = new DisposableStack();
    const descriptor = closing.adopt(fs.openSync(file, 'r'), fs.closeSync);
    fs.readSync(descriptor, preamble);
  } catch {
    // The reader of backups reports a file that cannot be read.
    return undefined;
  }
  const format = olderFormatIn(preamble, backupFile, crc32);
  return migrations.find(({ backup }) => backup?.from === format)?.backup;
}
