/**
 * `quorate export`: writes keys as lines of JSON, page by page.
 *
 * Invariants: all lines are of one revision. A file gets its name only when it is complete.
 */

import { formatKeyLine } from '../../proto/client/key-lines.ts';
import { validateOutputFile } from '../backup/standard-streams.ts';
import { kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { outputFlushed } from '../common/context.ts';
import { withProgress } from '../common/progress.ts';
import { counted } from '../text/folded.ts';
import { listedKeys, listedKeysOf } from './key-choice.ts';

/** Lines are gathered up to this many characters for one write: the size of a pipe on Linux. */
const chunkChars = 64 * 1024;

/** Time limit of a page without --timeout, milliseconds: a failover must not end an export. */
const pageMillisMax = 30_000;

/** The command `export`. */
export const exportKeys = command({
  description: 'write keys and values as lines of JSON, for quorate import',
  parameters: {
    ...listedKeys,
    '--revision <n>': kind.count('export the state at this revision'),
    '-o, --output <file>': kind.name('file to write; "-" is standard output', { default: '-' }),
    '--force': kind.flag('replace an existing file, when the new one is complete'),
  },
  examples: ['export config/ -o config.jsonl', 'export config/ --revision 41 | quorate import'],
  async run({ output, force = false, ...given }, context) {
    const keys = listedKeysOf(given);
    if (output !== '-') validateOutputFile(output, force);
    const client = await context.connect();
    const revision = given.revision ?? (await client.txn({}, context.limits())).revision;
    const options = { revision, ...context.limits(pageMillisMax) };
    let count = 0;
    await withProgress('exported', (update) => {
      async function* chunks(): AsyncGenerator<Uint8Array> {
        let chunk = '';
        for await (const pair of client.rangeAll(keys, options)) {
          chunk += formatKeyLine(pair);
          count += 1;
          if (chunk.length < chunkChars) continue;
          yield Buffer.from(chunk);
          chunk = '';
          // No progress bar while the keys go to standard output. It would be mixed with their
          // lines, or with the bar of an import that reads them.
          if (output !== '-') update(count, 0, counted(count, 'key'));
        }
        yield Buffer.from(chunk);
      }
      return output === '-' ? printAll(chunks()) : saveAll(chunks(), output);
    });
    const text = `exported ${counted(count, 'key')} of revision ${revision}`;
    if (output !== '-') context.report({ count, revision }, text);
    else if (!context.json) process.stderr.write(`${text}\n`);
  },
});

async function printAll(chunks: AsyncIterable<Uint8Array>): Promise<void> {
  for await (const chunk of chunks) {
    process.stdout.write(chunk);
    await outputFlushed();
  }
}

async function saveAll(parts: AsyncIterable<Uint8Array>, file: string): Promise<void> {
  const { saveFile } = await import('../../tools/backup/save-file.ts');
  await saveFile(file, { parts, check: () => {} });
}
