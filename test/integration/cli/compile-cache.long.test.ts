/**
 * The command keeps its compiled code only where no other account can change it. Wherever it keeps
 * none, it works all the same.
 */

import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { root, testWith } from '../../requirements.ts';

const cache = '.cache/quorate/compiled';
const nobody = 65_534;

/** Runs a command with a home of its own. Returns the files in and beside that home. */
function filesAfter(prepare: (home: string) => void, variables = {}, runs = ['--version']) {
  using above = fs.mkdtempDisposableSync(join(tmpdir(), 'quorate-cache-'));
  const home = join(above.path, 'home');
  fs.mkdirSync(home, 0o755);
  prepare(home);
  const env = { HOME: home, TMPDIR: above.path, ...variables };
  const { status, stderr } = spawnSync(process.execPath, ['bin/quorate.js', ...runs], { env });
  assert.equal([status, String(stderr)], [0, '']);
  const entries = fs.readdirSync(above.path, { recursive: true, withFileTypes: true });
  return entries.filter((one) => one.isFile()).map((one) => one.parentPath.slice(home.length + 1));
}

/** Creates a directory below the home, with this mode whatever the umask is. */
const withMode = (path: string, mode: number) => (home: string) => {
  fs.mkdirSync(join(home, path), { recursive: true, mode: 0o700 });
  fs.chmodSync(join(home, path), mode);
};

test('a command keeps its code in the cache directory of the account', () => {
  const files = filesAfter(() => {});
  assert.ok(files.length > 0 && files.every((path) => path.startsWith(cache)), files.join());
});

const without: Record<string, Parameters<typeof filesAfter>> = {
  'others can write above the home': [withMode('..', 0o777)],
  'the group can write to a directory on the way': [withMode('.cache', 0o770)],
  'others can enter the directory': [withMode(cache, 0o755)],
  'a link leads to an open directory': [
    (home) => {
      withMode('open/quorate/compiled', 0o700)(home);
      withMode('open', 0o777)(home);
      fs.symlinkSync('open', join(home, '.cache'));
    },
  ],
  'the home is missing': [fs.rmdirSync],
  'the cache is turned off': [() => {}, { NODE_DISABLE_COMPILE_CACHE: '1' }],
  'it starts a server': [() => {}, {}, ['start', '--help']],
};

for (const [where, given] of Object.entries(without)) {
  test(`a command keeps no code if ${where}`, () => assert.equal(filesAfter(...given), []));
}

testWith(root)('root keeps no code in the home of another account', () => {
  const giveAway = (home: string) => {
    withMode(cache, 0o700)(home);
    fs.chownSync(home, nobody, nobody);
  };
  assert.equal(filesAfter(giveAway), []);
});

test.run();
