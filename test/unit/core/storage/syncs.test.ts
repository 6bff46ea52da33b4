/**
 * The code of a server syncs only through syncs.ts. Node's own calls would fail under
 * `node --permission`, perhaps on a path that only a full disk or a restore takes.
 */

import { globSync, readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

test("no other file of a server or of its child processes uses Node's calls", () => {
  const files = globSync('src/{core,service/{api,server,tools/backup}}/**/*.ts');
  const direct = /\bf(?:data)?sync(?:Sync)?\(|\bflush: true|\bdatasync\(/;
  const withoutComments = (file: string) =>
    readFileSync(file, 'utf8').replace(/\/\*.*?\*\/|\/\/[^\n]*/gs, '');
  const using = files.filter((file) => direct.test(withoutComments(file)));
  assert.equal(using, ['src/core/storage/disk/syncs.ts']);
});

test('no other file starts a thread without restrictions', () => {
  const uses = (file: string) => readFileSync(file, 'utf8').includes('startUnrestrictedThread');
  const expected = ['src/core/storage/disk/syncs.ts', 'src/core/storage/store/start-helper.ts'];
  assert.equal(globSync('src/**/*.ts').filter(uses).sort(), expected);
});

test.run();
