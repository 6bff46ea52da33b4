/**
 * Checks for `quorate doctor` whether this program can open the data on this machine. They need no
 * running server, and change nothing.
 */

import { addonPath } from '../../../core/storage/store/addon-path.ts';
import { directoryAt } from '../../server/data-directory/directory-access.ts';
import { olderFormatOf, peekIdentity } from '../../server/migrations/migrate-directory.ts';
import { type Finding, finding } from './finding.ts';

/** Checks that this system can load the storage engine. */
export function checkEngine(load = addonPath): Finding {
  try {
    load();
    return finding('engine', 'ok', 'the storage engine works on this system');
  } catch (error) {
    return finding('engine', 'problem', (error as Error).message);
  }
}

/** Reports a data directory that another version has written, or whose identity is damaged. */
export async function checkFormat(data: string): Promise<readonly Finding[]> {
  const directory = directoryAt(data);
  try {
    await peekIdentity(directory);
  } catch (error) {
    const { message, cause } = error as Error & { cause?: { code: string } };
    // The directory usually belongs to the server's account, and the check of the disk says so.
    const isClosed = cause?.code === 'EACCES' || cause?.code === 'ENOTDIR';
    return isClosed ? [] : [finding('data', 'problem', message)];
  }
  const format = await olderFormatOf(directory);
  if (format === null) return [];
  const message =
    `an older version has written ${data} (format ${format}). Stop all servers before you ` +
    'upgrade one. The next start migrates it, and needs room for a copy of its store';
  return [finding('data', 'warning', message)];
}
