/**
 * The real disk keeps the contract; files and directories are for the owner only.
 */

import { spawnSync } from 'node:child_process';
import { mkdtempSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { crc32 } from 'node:zlib';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { nodeClock as clock } from '../../../src/core/base/node-clock.ts';
import type { DiskError, DiskFile } from '../../../src/core/storage/disk/disk.ts';
import { promised } from '../../../src/core/storage/disk/disk-errors.ts';
import { NodeDisk } from '../../../src/core/storage/disk/node-disk.ts';
import { createWal, type OpenedWal, openWal } from '../../../src/core/storage/log/open-wal.ts';
import { diskContract } from '../../support/storage/disk-contract.ts';
import { base, commands, EventLog } from '../../support/storage/wal-fixture.ts';

const roots: string[] = [];

function makeRoot(): string {
  const root = mkdtempSync(`${tmpdir()}/quorate-disk-`);
  roots.push(root);
  return root;
}

test.after(() => {
  for (const root of roots) rmSync(root, { recursive: true });
});

diskContract(() => ({ disk: new NodeDisk(), root: makeRoot() }));

test('while too many files are open, what is to be opened waits, and nothing fails', () => {
  const script = new URL('few-files.ts', import.meta.url).pathname;
  const line = 'ulimit -n 100 && exec "$0" "$1" "$2"';
  const ran = spawnSync('sh', ['-c', line, process.execPath, script, makeRoot()]);
  const reported = 'out of files, 1, 2, 3, 4, 5, 6, synced\n';
  assert.is(String(ran.stdout), reported, String(ran.stderr));
});

type Ended = (error: DiskError | null, opened: OpenedWal | null) => void;

function opened(begin: (done: Ended) => void): Promise<OpenedWal> {
  return new Promise((resolve, reject) => {
    begin((error, wal) => (wal === null ? reject(new Error(error?.message)) : resolve(wal)));
  });
}

test('a log on the real disk rotates, closes and opens again', async () => {
  const directory = `${makeRoot()}/wal`;
  const options = { directory, clusterId: 'c', memberId: 1, segmentBytesMax: 256 * 1024 };
  const onFatal = (error: DiskError): void => {
    throw new Error(error.message);
  };
  const log = new EventLog();
  const deps = { disk: new NodeDisk(), checksum: crc32, clock, log, onFatal };
  let { store } = await opened((done) => createWal(options, base, deps, done));
  for (let i = 0; i < 30; i++) {
    const entries = commands(4 + i * 100, 103 + i * 100, 1, 250);
    const batch = { truncateFrom: null, hardState: null, entries };
    await new Promise<void>((resolve) => store.append(batch, resolve));
  }
  await new Promise<void>((resolve) => store.close(resolve));
  const again = await opened((done) => openWal(options, deps, done));
  store = again.store;
  assert.is(again.recovered.lastIndex, 3003);
  assert.is(again.recovered.tail.length, 3000);
  const entries = await new Promise<number>((resolve, reject) => {
    store.read(4, 3003, 1e9, (error, found) => {
      if (error === null) resolve(found.length);
      else reject(new Error(error.message));
    });
  });
  assert.is(entries, 3000);
  await new Promise<void>((resolve) => store.close(resolve));
  assert.equal(log.events, []);
  assert.is(statSync(directory).mode & 0o777, 0o700);
  assert.is(statSync(`${directory}/000000000001.wal`).mode & 0o777, 0o600);
});

test('a durable write fails if its file was moved away or replaced', async () => {
  const path = `${makeRoot()}/log`;
  const options = { create: true, write: true, dataSync: true };
  const file = await promised<DiskFile>((done) => new NodeDisk().open(path, options, done));
  const write = () =>
    new Promise((done) => file.write([Buffer.of(1)], 0, (error) => done(error?.code)));
  renameSync(path, `${path}.old`);
  assert.is(await write(), 'ESTALE');
  writeFileSync(path, '');
  assert.is(await write(), 'ESTALE');
  renameSync(`${path}.old`, path);
  assert.is(await write(), undefined);
  await promised((done) => file.close(done));
});

test.run();
