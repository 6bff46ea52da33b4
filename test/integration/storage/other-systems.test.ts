/**
 * The real disk as macOS, Windows and a volume of Docker Desktop show it. The system is imitated by
 * its name.
 */

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { lockDirectory } from '../../../src/core/storage/directory/directory-lock.ts';
import type { DiskFile } from '../../../src/core/storage/disk/disk.ts';
import { attempted, promised } from '../../../src/core/storage/disk/disk-errors.ts';
import { NodeDisk, spaceOf, withSocketPath } from '../../../src/core/storage/disk/node-disk.ts';
import { addonPath } from '../../../src/core/storage/store/addon-path.ts';
import { saveFile } from '../../../src/service/tools/backup/save-file.ts';
import { withTemporaryStore } from '../../../src/service/tools/temporary-store.ts';

const { platform } = process;
const { fdatasync, fsync } = fs;
const root = fs.mkdtempSync(`${tmpdir()}/quorate-systems-`);
test.after(() => fs.rmSync(root, { recursive: true }));

function imitate(system: string, functions: object = {}): void {
  Object.defineProperty(process, 'platform', { value: system });
  Object.assign(fs, { fdatasync, fsync }, functions);
  syncBuiltinESMExports();
}
test.after.each(() => imitate(platform));

const failing = (code: string) => (_: number, done: (error: Error) => void) =>
  setImmediate(done, Object.assign(new Error(code), { code }));

test('on macOS, a durable write has succeeded only when its flush has', async () => {
  imitate('darwin', { fdatasync: failing('EIO') });
  const codes: unknown[] = [];
  for (const dataSync of [true, false]) {
    const options = { create: true, write: true, dataSync };
    const path = `${root}/${dataSync}`;
    const file = await promised<DiskFile>((done) => new NodeDisk().open(path, options, done));
    const error = await new Promise((done) => file.write([new Uint8Array(1)], 0, done));
    codes.push((error as { code: string } | null)?.code);
    await attempted((done) => file.close(done));
  }
  assert.equal(codes, ['EIO', undefined]);
});

test('on macOS, the lock of a long path has a socket, and leaves no link', async () => {
  imitate('darwin');
  const directory = `${root}/${'long'.repeat(40)}`;
  fs.mkdirSync(directory);
  using _lock = await lockDirectory(directory);
  const watching = () => assert.unreachable('the socket tells that the holder runs');
  assert.match(await lockDirectory(directory, { watching }).then(String, String), /in use/);
  const link = await withSocketPath(`${directory}/lock`, async (path) => path);
  assert.equal([link.startsWith('/proc'), fs.existsSync(link)], [false, false]);
  assert.is(fs.readdirSync(`${directory}/lock`).length, 2);
});

test('Windows keeps no data, but saves and reads a large backup', async () => {
  imitate('win32', { fsync: failing('EPERM') });
  assert.throws(addonPath, /WSL/);
  assert.match(await lockDirectory(root).then(String, String), /WSL/);
  const file = `${root}/backup`;
  await saveFile(file, { parts: [new Uint8Array(1)], check: () => {} });
  fs.truncateSync(file, 1e8);
  assert.is(await withTemporaryStore(file, root, async (store) => store), undefined);
});

test('blocks are counted in their own size, not in that of a write', () => {
  const stats = { bsize: 2 ** 20, frsize: 4096, blocks: 10, bavail: 2 };
  assert.equal(spaceOf(stats as fs.StatsFs), { totalBytes: 40_960, freeBytes: 8192 });
});

test.run();
