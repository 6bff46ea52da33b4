/**
 * Gives the console what it needs of the machine: its files, and backups to download.
 */

import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { BackupFile } from '../../console/backend/console-front.js';
import type { PageFile } from '../../console/backend/responses.js';

let files: ReadonlyMap<string, PageFile> | null = null;

/** The files of the page, by path. They are loaded when a browser first asks. */
export async function pageFiles(): Promise<ReadonlyMap<string, PageFile>> {
  const { consoleFiles } = await import('../console-files.js');
  files ??= new Map(
    Object.entries(consoleFiles()).map(([path, file]) => [
      path,
      { ...file, gzip: Buffer.from(file.gzip, 'base64') },
    ]),
  );
  return files;
}

/** Makes a backup in the temporary directory, opens it, and deletes its name.
 * @param save writes a backup to this file */
export async function temporaryBackup(
  cluster: string,
  save: (file: string) => Promise<void>,
): Promise<BackupFile> {
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const name = `${cluster}-${time}.backup`;
  const directory = await mkdtemp(join(tmpdir(), 'quorate-backup-'));
  try {
    await save(join(directory, name));
    const file = await open(join(directory, name));
    return { name, bytes: (await file.stat()).size, content: file.createReadStream() };
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
