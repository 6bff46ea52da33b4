/**
 * What `make bench` measures, by its settings, and that its figures come to the file.
 */

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { expectedSeconds, readBenchOptions } from './bench-options.js';
import { Settings } from './settings.js';

const store = ['store', 'watches', 'leases'];
const storage = ['index', 'records', 'snapshot'];

/** The one piece that starts no server. */
const index = { ONLY: 'storage', PART: 'index' };

type Row = readonly [
  environment: Readonly<Record<string, string>>,
  parts: readonly string[],
  pieces: readonly string[],
];

const rows: readonly Row[] = [
  [{}, ['appends', 'reads', 'failover', 'queue', 'storage', 'keys'], [...storage, ...store]],
  [{ ONLY: 'reads' }, ['reads'], []],
  [{ ONLY: 'keys' }, ['keys'], store],
  [{ ONLY: 'storage', PART: 'snapshot,index' }, ['storage'], ['index', 'snapshot']],
  [{ ONLY: 'keys,storage', PART: 'leases' }, ['storage', 'keys'], ['leases']],
];

for (const [environment, parts, pieces] of rows) {
  const words = Object.entries(environment).map(([name, value]) => `${name}=${value} `);
  test(`make bench ${words.join('')}measures ${[...parts, ...pieces].join(', ')}`, () => {
    const settings = new Settings(environment);
    const options = readBenchOptions(settings);
    assert.equal(settings.faults, []);
    assert.equal(options.parts, parts);
    assert.equal([...options.storage.pieces, ...options.keys.pieces], pieces);
    assert.ok(expectedSeconds(options) > 0);
  });
}

test('JSON=FILE has the figures of a part that has its own table', () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-bench-'));
  try {
    const file = join(directory, 'all.json');
    const bench = fileURLToPath(new URL('bench.ts', import.meta.url));
    const { status, stdout } = spawnSync(process.execPath, ['--import', 'tsx', bench], {
      env: { PATH: process.env['PATH'], ...index, RECORDS: '20000', JSON: file },
      encoding: 'utf8',
      timeout: 60_000,
    });
    assert.is(status, 0, stdout);
    const { storage: found } = JSON.parse(readFileSync(file, 'utf8'));
    assert.is(found.index.length, 3);
    assert.ok(found.index.every(({ bytes }: { readonly bytes: number }) => Number.isFinite(bytes)));
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test.run();
