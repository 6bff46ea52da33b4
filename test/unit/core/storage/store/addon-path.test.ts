/**
 * Which addon of LMDB is used where the prebuilt one cannot be loaded, and what the error says.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  addonPath,
  glibcVersionMin,
  installedAddon,
} from '../../../../../src/core/storage/store/addon-path.ts';
import { checkEngine } from '../../../../../src/service/tools/doctor/data-checks.ts';

const root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'quorate-addon-')));
test.after(() => fs.rmSync(root, { recursive: true }));

/** Installs the prebuilt package in version 1.2.3, and perhaps the package with the sources.
 * @returns a function that looks for the addon, on a system whose glibc is too old */
function oldSystem(sourcesVersion: string | null): () => string {
  const directory = fs.mkdtempSync(join(root, 'system-'));
  const write = (name: string, content: object): void => {
    const file = join(directory, 'node_modules', name);
    fs.mkdirSync(dirname(file), { recursive: true });
    fs.writeFileSync(file, JSON.stringify(content));
  };
  write(`@lmdb/lmdb-${process.platform}-${process.arch}/package.json`, { version: '1.2.3' });
  if (sourcesVersion !== null) {
    write('lmdb/package.json', { version: sourcesVersion, exports: './dist/index.cjs' });
    write('lmdb/dist/index.cjs', {});
  }
  const load = (path: string): void => {
    if (path.includes('@lmdb')) throw new Error("libc.so.6: version `GLIBC_2.33' not found");
  };
  return () => installedAddon(join(directory, 'program.js'), load);
}

test('on an older Linux, the addon that the package lmdb has compiled is used', () => {
  assert.match(oldSystem('1.2.3')(), /node_modules.lmdb.build.Release.lmdb\.node$/);
});

test('without it, or with another version, the error and doctor say what is needed', () => {
  for (const version of [null, '1.2.4']) {
    const { verdict, message } = checkEngine(oldSystem(version));
    assert.is(verdict, 'problem');
    assert.match(message, /needs glibc 2\.34 or newer.*GLIBC_2\.33.*npm install lmdb@1\.2\.3/);
  }
});

test('the addon needs no newer glibc than the error and the guide say', () => {
  const needed = fs.readFileSync(addonPath(), 'latin1').matchAll(/GLIBC_2\.(\d+)/g);
  const newest = Math.max(0, ...[...needed].map(([, minor]) => Number(minor)));
  assert.ok(newest <= Number(glibcVersionMin.slice(2)), `it needs 2.${newest}`);
  assert.match(fs.readFileSync('docs/deploy/README.md', 'utf8'), `glibc ${glibcVersionMin}`);
});

test.run();
