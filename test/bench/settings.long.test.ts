/**
 * Settings of the benches: what is wrong with them is said before anything is measured.
 */

import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Settings } from './settings.ts';

test('words are taken in the order in which they are known, and all when none is given', () => {
  const settings = new Settings({ ONLY: 'c,a', PART: '' });
  assert.equal(settings.some('ONLY', ['a', 'b', 'c']), ['a', 'c']);
  assert.equal(settings.some('PART', ['a', 'b']), ['a', 'b']);
  assert.equal(settings.some('OTHER', ['a', 'b']), ['a', 'b']);
  assert.equal(settings.faults, []);
});

test('every fault is told, and each once', () => {
  const settings = new Settings({ SECONDS: 'x', ROUNDS: '1.5', KILLS: '0', SYSTEMS: 'a,etdc,' });
  settings.number('SECONDS', 3);
  settings.number('SECONDS', 5);
  settings.whole('ROUNDS', 3);
  settings.whole('KILLS', 3);
  settings.some('SYSTEMS', ['a', 'etcd']);
  assert.equal(settings.faults, [
    'SECONDS must be a number above 0',
    'ROUNDS must be a whole number above 0',
    'KILLS must be a whole number above 0',
    "SYSTEMS takes a, etcd: not 'etdc', ''",
  ]);
});

type Row = readonly [
  program: string,
  settings: Readonly<Record<string, string>>,
  code: number,
  says: string,
];

const rows: readonly Row[] = [
  ['compare.ts', { SYSTEMS: 'etdc' }, 2, "zookeeper-npm, nats, nats-npm: not 'etdc'"],
  ['compare.ts', { SYSTEMS: 'quorate,zookeper' }, 2, "not 'zookeper'"],
  ['compare.ts', { ONLY: 'write' }, 2, "killed, silent: not 'write'"],
  ['compare.ts', { SYSTEMS: 'etcd', PATH: '/nowhere' }, 1, 'nothing to measure'],
  [
    'bench.ts',
    { ONLY: 'queues' },
    2,
    "queue, watches, leases, index, join, stream, reactions: not 'queues'",
  ],
  ['bench.ts', { LEASES: '-1' }, 2, 'LEASES must be a whole number above 0'],
  ['bench.ts', { ONLY: 'index', RECORDS: '20000' }, 0, 'written in batches of 1,000'],
];

for (const [program, settings, code, says] of rows) {
  const words = Object.entries(settings).map(([name, value]) => `${name}=${value}`);
  test(`${words.join(' ')} ends ${program} with exit code ${code}: ${says}`, () => {
    const file = fileURLToPath(new URL(program, import.meta.url));
    const { status, stdout, stderr } = spawnSync(process.execPath, [file], {
      env: { PATH: process.env['PATH'], ...settings },
      encoding: 'utf8',
      timeout: 30_000,
    });
    assert.is(status, code, stdout + stderr);
    assert.match(stdout + stderr, says);
  });
}

test.run();
