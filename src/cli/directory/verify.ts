/**
 * `quorate verify`: prints what is wrong with the data directory of a stopped server, one line for
 * each error, with advice. Exit code 0 means that everything reads back as it was written.
 */

import { type Finding, verifyDirectory } from '../../admin/verify.js';
import { print, printJson } from '../base/context.js';
import { CommandError } from '../base/error-text.js';
import { Progress, sizeText } from '../base/progress.js';
import { printable } from '../text/printable.js';

/** Verifies a directory. As JSON: one object for each finding, then one for the directory. */
export async function verify(path: string, isJson: boolean): Promise<void> {
  const progress = new Progress('verified');
  const listener = {
    found: (finding: Finding): void => {
      progress.end();
      if (isJson) printJson(finding);
      else print(printable(findingText(finding)));
    },
    progress: (bytes: number, total: number): void => progress.update(bytes, total),
  };
  const verified = await verifyDirectory(path, listener).finally(() => progress.end());
  const { isWhole, bytes, place, log, snapshots } = verified;
  if (isJson) {
    const { clusterId = null, memberId = null } = place ?? {};
    printJson({ type: isWhole ? 'whole' : 'damaged', clusterId, memberId, log, snapshots, bytes });
  }
  if (!isWhole)
    throw new CommandError(`${path} is damaged: ${isJson ? 'see the objects above' : 'see above'}`);
  if (isJson) return;
  const entries = log === null ? 'no log' : `log up to entry ${log.last}`;
  const count = snapshots === 1 ? '1 snapshot' : `${snapshots} snapshots`;
  print(`${printable(path)} is not damaged: ${entries}, ${count}, ${sizeText(bytes)}`);
}

function findingText({ type, file, offset, entries, reason, todo }: Finding): string {
  const place = offset === null ? '' : `, byte ${offset}`;
  return `${type}: ${file}${place}${entriesText(entries)}: ${reason}; ${todo}`;
}

function entriesText(entries: Finding['entries']): string {
  if (entries === null) return '';
  const { first, last } = entries;
  return last === null ? `, entries from ${first}` : `, entries ${first} … ${last}`;
}
