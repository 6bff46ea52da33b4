/**
 * A directory for backups on a file system that lacks operations, as shared ones often do.
 */

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { BackupFolder } from '../../../../../../src/service/tools/backup/continuous/backup-folder.ts';
import { DirectoryStore } from '../../../../../../src/service/tools/backup/continuous/object-store.ts';
import { RetryingStore } from '../../../../../../src/service/tools/backup/continuous/retrying-store.ts';
import {
  tryWriting,
  writeOnce,
} from '../../../../../../src/service/tools/backup/continuous/write-once.ts';
import { temporaryPath } from '../../../../../../src/service/tools/temporary-path.ts';
import { StoreClock } from '../../../../../support/backup/store-clock.ts';

const { link } = fs.promises;
const { fsync } = fs;
const failing = (code: string) => () => Promise.reject(Object.assign(new Error(code), { code }));

test.after.each(() => {
  Object.assign(fs.promises, { link });
  Object.assign(fs, { fsync });
  syncBuiltinESMExports();
});

for (const code of [null, 'EPERM', 'ENOTSUP']) {
  test(`one of several writers wins if a hard link gives ${code ?? 'no error'}`, async () => {
    using directory = temporaryPath(fs.mkdtempSync(path.join(tmpdir(), 'quorate-shared-')));
    if (code !== null) {
      fs.promises.link = failing(code);
      // Such a file system cannot sync a directory either.
      const onlyFiles = (descriptor: number, done: fs.NoParamCallback): void => {
        if (fs.fstatSync(descriptor).isDirectory()) failing('EINVAL')().catch(done);
        else fsync(descriptor, done);
      };
      Object.assign(fs, { fsync: onlyFiles });
      syncBuiltinESMExports();
    }
    const location = directory.path;
    const store = new RetryingStore(new DirectoryStore(location), {
      location,
      clock: new StoreClock(),
    });
    const folder = new BackupFolder(location, store);
    assert.equal(await tryWriting(folder), { isConditional: code === null, notDeleted: null });
    const write = (writer: string) => writeOnce(folder, { name: 'claim', text: writer, writer });
    const texts = await Promise.all(['b', 'c', 'a'].map(write));
    assert.equal(texts, Array(3).fill(fs.readFileSync(`${location}/claim`, 'utf8')));
    assert.equal(fs.readdirSync(location), ['claim']);
  });
}

test.run();
