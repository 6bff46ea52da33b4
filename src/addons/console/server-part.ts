/**
 * Gives a server the web console: its timeline, its page, and its downloads of backups.
 */

import { mkdtemp, open, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeClock } from '../../core/base/node-clock.ts';
import type { ServerPart, ServerPartDeps } from '../../service/server/server-part.ts';
import { usesTls } from '../../service/server/settings/http-settings.ts';
import type { BackupFile, SaveBackup } from './backend/backups.ts';
import { ConsoleFront } from './backend/console-front.ts';
import type { PageFile } from './backend/responses.ts';
import { Timeline } from './backend/timeline.ts';
import { ConsoleLibrary } from './console-library.ts';

/** The console's part of one server. */
export function consoleServer(): ServerPart {
  const timeline = new Timeline(nodeClock);
  return {
    tee: (log) => timeline.tee(log),
    open(config, deps) {
      const { clock, log, meters, authorizer, waiting } = deps;
      const front = new ConsoleFront({
        ...{ clock, log, meters, authorizer, waiting, timeline },
        mode: config.console,
        // A server on loopback gets a secret when it joins a cluster that has one.
        get hasSecret() {
          return config.secret !== null;
        },
        hasTls: usesTls(config),
        files: pageFiles,
        backup: (...task) => temporaryBackup(deps, ...task),
        library: new ConsoleLibrary(deps.local),
      });
      return {
        front,
        pages: (exchange, gateway) => front.answers(exchange, gateway),
        consoleLink: (hasToken) => front.link(hasToken),
      };
    },
  };
}

let files: ReadonlyMap<string, PageFile> | null = null;

/** The files of the web console, by path. They are loaded when a browser first asks. */
async function pageFiles(): Promise<ReadonlyMap<string, PageFile>> {
  const { consoleFiles } = await import('./console-files.ts');
  files ??= new Map(
    Object.entries(consoleFiles()).map(([path, file]) => [
      path,
      { ...file, gzip: Buffer.from(file.gzip, 'base64') },
    ]),
  );
  return files;
}

/** How often the size of a backup in progress is measured, milliseconds: as often as the console
 * can show it. */
const progressMillis = 500;

/** Makes a backup for a download from the web console. The temporary file is opened and then
 * unlinked, so it disappears when its stream closes. */
async function temporaryBackup(
  { clusterName, saveBackup }: ServerPartDeps,
  ...[signal, progressed]: Parameters<SaveBackup>
): Promise<BackupFile> {
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const name = `${clusterName()}-${time}.backup`;
  const directory = await mkdtemp(join(tmpdir(), 'quorate-backup-'));
  // Until the file is verified, its name has an ending.
  const measure = async (): Promise<void> => {
    const growing = (await readdir(directory)).find((one) => one.startsWith(name));
    if (growing !== undefined) progressed((await stat(join(directory, growing))).size);
  };
  const timer = setInterval(() => measure().catch(() => undefined), progressMillis);
  try {
    await saveBackup(join(directory, name), signal);
    const file = await open(join(directory, name));
    return { name, bytes: (await file.stat()).size, content: file.createReadStream() };
  } finally {
    clearInterval(timer);
    // A command that was interrupted may still be creating or removing files.
    await rm(directory, { recursive: true, force: true, maxRetries: 3 });
  }
}
