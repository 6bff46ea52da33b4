/**
 * The table of errors, and the page that explains it to callers.
 */

import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { errorTable } from '../../../src/base/errors.ts';

test('docs/reference/client.md explains every code of the table, with its way to go on', () => {
  const page = readFileSync('docs/reference/client.md', 'utf8');
  const rows = [...page.matchAll(/^\| ((?:`[A-Z_]+` ?)+)\| (\w+) \|/gm)];
  const reported = rows.flatMap(([, codes = '', retry]) =>
    [...codes.matchAll(/[A-Z_]+/g)].map(([code]) => `${code} ${retry}`),
  );
  const known = Object.entries(errorTable).map(([code, { retry }]) => `${code} ${retry}`);
  assert.equal(reported.toSorted(), known.toSorted());
});

test.run();
