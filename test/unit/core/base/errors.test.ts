/**
 * The table of errors, and the page that explains it to callers.
 */

import { readFileSync } from 'node:fs';
import { inspect } from 'node:util';
import { build } from 'esbuild';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { errorTable } from '../../../../src/core/base/errors.ts';

test('docs/reference/client.md explains every code of the table, with its way to go on', () => {
  const page = readFileSync('docs/reference/client.md', 'utf8');
  const rows = [...page.matchAll(/^\| ((?:`[A-Z_]+` ?)+)\| (\w+) \|/gm)];
  const reported = rows.flatMap(([, codes = '', retry]) =>
    [...codes.matchAll(/[A-Z_]+/g)].map(([code]) => `${code} ${retry}`),
  );
  const known = Object.entries(errorTable).map(([code, { retry }]) => `${code} ${retry}`);
  assert.equal(reported.toSorted(), known.toSorted());
});

test('a bundled error prints with its own name, and with hints only if it has any', async () => {
  const options = { bundle: true, format: 'esm', write: false } as const;
  const { outputFiles } = await build({ ...options, entryPoints: ['src/core/base/errors.ts'] });
  const source = encodeURIComponent(outputFiles[0]?.text ?? '');
  const { QuorateError } = await import(`data:text/javascript,${source}`);
  const plain = QuorateError.from({ code: 'CONFLICT', message: 'no' });
  plain.stack = plain.stack.split('\n')[0];
  assert.not.match(inspect(plain), /_QuorateError|hints/);
  assert.equal([plain.constructor.name, plain.hints], ['QuorateError', {}]);
  assert.match(inspect(new QuorateError('CONFLICT', 'no', { expected: 1 })), '{ expected: 1 }');
});

test.run();
