/**
 * `quorate inspect` and `verify`, which read the data directory of a stopped server. `verify`
 * prints one line for each error, with advice. Its exit code 0 means that everything reads back as
 * it was written.
 */

import { CommandError } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { sizeText } from '../../../core/base/text/units.ts';
import type { Finding } from '../../tools/verify/verify.ts';
import { kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { print, printJson } from '../common/context.ts';
import { withProgress } from '../common/progress.ts';
import { counted } from '../text/folded.ts';

const parameters = { '<data-dir>': kind.name('data directory of a stopped server') };

/** The command `inspect`: prints the Raft log of a stopped server. */
export const inspect = command({
  description: "print a stopped server's log as JSON lines",
  parameters,
  examples: ['inspect data/server1', 'inspect data/server1 | tail -n 3'],
  async run({ dataDir }) {
    const { inspectDirectory } = await import('../../tools/verify/inspect.ts');
    const isSound = await inspectDirectory(dataDir, printJson);
    if (!isSound)
      throw new CommandError(`the log in ${dataDir} is damaged: see the objects of type damage`);
  },
});

/**
 * The command `verify`: checks a data directory for damage. With `--json`, it prints one object for
 * each finding, then one for the directory.
 */
export const verify = command({
  description: 'check the data directory of a stopped server for damage',
  parameters,
  examples: ['verify data/server1', 'verify data/server1 --json'],
  async run({ dataDir: path }, { json, report }) {
    const { verifyDirectory } = await import('../../tools/verify/verify.ts');
    const verified = await withProgress('verified', (progress, removeBar) => {
      const found = (finding: Finding): void => {
        removeBar();
        report(finding, printable(findingText(finding)));
      };
      return verifyDirectory(path, { found, progress });
    });
    const { isWhole, bytes, membership, log, snapshots } = verified;
    if (json) {
      const { clusterId = null, memberId = null } = membership ?? {};
      printJson({
        type: isWhole ? 'whole' : 'damaged',
        clusterId,
        memberId,
        log,
        snapshots,
        bytes,
      });
    }
    if (!isWhole)
      throw new CommandError(`${path} is damaged: ${json ? 'see the objects above' : 'see above'}`);
    if (json) return;
    const entries = log === null ? 'no log' : `log up to entry ${log.last}`;
    const count = counted(snapshots, 'snapshot');
    print(`${printable(path)} is not damaged: ${entries}, ${count}, ${sizeText(bytes)}`);
  },
});

function findingText({ type, file, offset, entries, reason, todo }: Finding): string {
  const at = offset === null ? '' : `, byte ${offset}`;
  return `${type}: ${file}${at}${entriesText(entries)}: ${reason}; ${todo}`;
}

function entriesText(entries: Finding['entries']): string {
  if (entries === null) return '';
  const { first, last } = entries;
  return last === null ? `, entries from ${first}` : `, entries ${first} … ${last}`;
}
