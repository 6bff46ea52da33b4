/**
 * The store gives space back while it is in use, and survives a full disk.
 */

// The soak has fifty times as many rounds.
// time limit: 600 s

import { execFileSync, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import { addonPath } from '../../../src/core/storage/store/addon-path.ts';
import { LmdbFile, loadAddon } from '../../../src/core/storage/store/lmdb-file.ts';
import { openStore } from '../../../src/core/storage/store/lmdb-store.ts';
import { storeError, toThrow } from '../../../src/core/storage/store/store-error.ts';
import { StoreWriter } from '../../../src/core/storage/store/store-writer.ts';
import { verifyStore } from '../../../src/core/storage/store/verifier.ts';
import { encodeChunks } from '../../../src/core/storage/store/write-chunks.ts';
import { linux, namespaces, root, testWith, tool } from '../../requirements.ts';
import { MemoryStore } from '../../sim/env/memory-store.ts';
import { sample, soakWith } from '../../soak.ts';
import {
  assertSame,
  type Change,
  close,
  newDirectory,
  numbered,
  randomBatch,
  scanned,
  text,
  tryWrite,
  write,
} from '../../support/storage/store-fixture.ts';

/** Commands of the system, for root. */
const system = { mount: 'mount', unmount: 'umount' };

test('copies and scrubs keep up with batches, and views keep their file', async () => {
  const [directory, reference, rng] = [newDirectory(), new MemoryStore(), new Rng(4)];
  const store = await openStore(directory);
  for (const each of [store, reference]) await write(each, numbered('a', 6000, 1000));
  const [view, rows] = [store.view(), scanned(store)];
  for (let round = 0; round < sample(2, 100); round++) {
    const results: unknown[] = [];
    for (const work of [store.shrink(), store.scrub()]) void work.then((end) => results.push(end));
    while (results.length < 2) {
      const batch = randomBatch(rng, 100, 50);
      for (const each of [store, reference]) await write(each, batch);
    }
    assert.equal(results, [null, null]);
    assertSame(scanned(store), scanned(reference));
  }
  assertSame(scanned(view), rows);
  await close(store);
  const modes = fs.readdirSync(directory).map((name) => fs.statSync(join(directory, name)).mode);
  // Only Linux has the table of readers in memory.
  assert.equal(modes, process.platform === 'linux' ? [0o100600] : [0o100600, 0o100600]);
  assert.equal(await verifyStore(directory), null);
});

test('the space that a view holds is known, and comes back after it', async () => {
  const store = await openStore(newDirectory());
  await write(store, numbered('a', 1000, 1000));
  const { usedBytes } = store.sizes;
  const view = store.view();
  for (let seed = 1; seed <= 3; seed++) await write(store, numbered('a', 1000, 1000, seed));
  assert.ok(store.spareBytes >= 3 * usedBytes);
  assert.is(await store.shrink(), null);
  assert.ok(store.spareBytes >= 4 * usedBytes, 'the replaced file counts');
  view.release();
  assert.ok(store.spareBytes < usedBytes / 4);
  await close(store);
});

test('rows that follow all others fill their pages', async () => {
  const store = await openStore(newDirectory());
  await write(store, numbered('a', 3000, 1000));
  // Three fit into a page.
  assert.ok(store.sizes.usedBytes < 1050 * 4096, `${store.sizes.usedBytes} bytes`);
  await close(store);
});

test('large values fit into the scattered pages of small values that were deleted', async () => {
  // The writer alone never shrinks the file, which would hide its growth.
  loadAddon(addonPath());
  const writer = new StoreWriter(newDirectory());
  const fileBytesAfter = (changes: readonly Change[]): number => {
    const chunks = [...encodeChunks(changes)].map(({ buffer }) => buffer);
    writer.write(chunks, '');
    return fs.statSync(writer.file().path).size;
  };
  fileBytesAfter(numbered('a', 2000, 10_000));
  fileBytesAfter(numbered('a', 2000, null).filter((_, at) => at % 2 === 0));
  // LMDB reuses pages two transactions after they were freed.
  fileBytesAfter([]);
  const before = fileBytesAfter([]);
  assert.is(fileBytesAfter(numbered('b', 6, 2 ** 20)), before);
  writer.close();
});

test('a long value leaves nothing behind when it gets shorter, or is removed', async () => {
  const store = await openStore(newDirectory());
  const empty = store.sizes.usedBytes;
  for (const length of [2 ** 20, 50_000, 4001, 2 ** 20, 10, 2 ** 20, null]) {
    const rows = numbered('a', 1, length);
    await write(store, rows);
    assert.is(text(store.get('a0000000')), text(rows[0]?.[1] ?? null));
    const spare = store.sizes.usedBytes - empty - (length ?? 0);
    assert.ok(spare <= 1024 + (length ?? 0) / 12, `${spare} bytes beside a value of ${length}`);
  }
  await close(store);
});

soakWith(linux, tool('prlimit', 'system'))('a failed write leaves no half line in the log', () => {
  const module = (path: string) => JSON.stringify(new URL(path, import.meta.url).href);
  const fixture = '../../support/storage/store-fixture.ts';
  const program = `
    const { execFileSync } = await import('node:child_process');
    const { openStore } = await import(${module('../../../src/core/storage/store/lmdb-store.ts')});
    const { close, numbered, tryWrite } = await import(${module(fixture)});
    const store = await openStore(${JSON.stringify(newDirectory())});
    execFileSync('prlimit', ['--pid', String(process.pid), '--fsize=8192']);
    console.error((await tryWrite(store, numbered('a', 100, 1000))).code);
    await close(store);`;
  const { stderr } = spawnSync(process.execPath, ['-e', `(async () => {${program}})()`]);
  assert.match(String(stderr), /^Write error: .*\nEFBIG\n$/);
});

const onSmallDisk = testWith(root, namespaces('--mount'));

onSmallDisk('a full disk changes nothing, and space comes back by itself', async () => {
  const directory = newDirectory();
  execFileSync(system.mount, ['-t', 'tmpfs', '-o', 'size=24m', 'small', directory]);
  try {
    let onShrink = (): void => undefined;
    const store = await openStore(directory, { onShrink: () => onShrink() });
    await write(store, numbered('a', 10, 100));
    await write(store, numbered('b', 190, 100_000));
    const rows = scanned(store);
    for (const length of [100_000, 3000]) {
      assert.is((await tryWrite(store, numbered('c', (1e7 / length) | 0, length)))?.code, 'ENOSPC');
      assertSame(scanned(store), rows);
    }
    assert.is((await store.shrink())?.code, 'ENOSPC');
    await write(store, numbered('b', 190, null));
    await new Promise<void>((resolve, reject) => {
      const timeout = setTimeout(() => reject(new Error('the store does not shrink')), 30_000);
      onShrink = () => resolve(clearTimeout(timeout));
    });
    assert.ok(store.sizes.fileBytes < 100_000);
    assertSame(scanned(store), rows.slice(0, 10));
    await write(store, numbered('c', 100, 100_000));
    await close(store);
    assert.equal(await verifyStore(directory), null);
  } finally {
    execFileSync(system.unmount, ['-l', directory]);
  }
});

onSmallDisk('a store writes into its room on a full disk, and keeps that room', async () => {
  const directory = newDirectory();
  execFileSync(system.mount, ['-t', 'tmpfs', '-o', 'size=24m', 'small', directory]);
  const other = join(directory, 'other');
  const fill = () => assert.throws(() => fs.appendFileSync(other, new Uint8Array(3e7)), /ENOSPC/);
  try {
    let store = await openStore(directory);
    const resize = (bytes: number) => new Promise((done) => store.room.resize(bytes, done));
    await write(store, numbered('a', 3000, 1000));
    assert.is(await resize(10e6), null);
    assert.is(await resize(2e6), null);
    assert.ok(fs.statSync(join(directory, '1.mdb')).size < store.sizes.usedBytes + 2.1e6);
    assert.is(await store.shrink(), null);
    fill();
    assert.is(storeError(await resize(3e6)).code, 'ENOSPC');
    assert.is((await tryWrite(store, numbered('b', 3000, 1000)))?.code, 'ENOSPC');
    await close(store);
    fill();
    store = await openStore(directory);
    assert.ok(store.room.freeBytes >= 2e6, `${store.room.freeBytes} bytes`);
    await write(store, numbered('b', 1000, 1000));
    assert.ok(store.room.freeBytes < 1e6, `${store.room.freeBytes} bytes`);
    assert.is(scanned(store).length, 4000);
    await close(store);
    assert.equal(await verifyStore(directory), null);
  } finally {
    execFileSync(system.unmount, ['-l', directory]);
  }
});

onSmallDisk('a disk with space for two copies of the rows can rewrite them for ever', async () => {
  const directory = newDirectory();
  execFileSync(system.mount, ['-t', 'tmpfs', '-o', 'size=10m', 'small', directory]);
  try {
    const store = await openStore(directory);
    for (let round = 0; round < 6; round++) await write(store, numbered('a', 15_000, 200));
    await close(store);
  } finally {
    execFileSync(system.unmount, ['-l', directory]);
  }
});

/** Runs a writer in this thread. `around` is called in place of each transaction. */
function writeWith(directory: string, around: (transact: () => void) => void): void {
  loadAddon(addonPath());
  const writer = new StoreWriter(directory);
  const { transact } = LmdbFile.prototype;
  LmdbFile.prototype.transact = function (this: LmdbFile, ...values) {
    around(() => transact.apply(this, values));
  };
  try {
    const chunks = [...encodeChunks(numbered('a', 20, 100_000))].map(({ buffer }) => buffer);
    writer.write(chunks, '');
  } finally {
    LmdbFile.prototype.transact = transact;
    writer.close();
  }
}

onSmallDisk('a batch is written if the disk was full only for a moment', async () => {
  const directory = newDirectory();
  execFileSync(system.mount, ['-t', 'tmpfs', '-o', 'size=10m', 'small', directory]);
  try {
    const [files, other] = [join(directory, 'store'), join(directory, 'other')];
    fs.writeFileSync(other, new Uint8Array(9_000_000));
    const codes: string[] = [];
    writeWith(files, (transact) => {
      try {
        transact();
      } catch (error) {
        codes.push(storeError(error).code);
        // As the log does with a segment that did not fit.
        fs.rmSync(other);
        throw error;
      }
    });
    assert.equal(codes, ['EIO']);
    const store = await openStore(files);
    assert.is(scanned(store).length, 20);
    await close(store);
    assert.equal(await verifyStore(files), null);
  } finally {
    execFileSync(system.unmount, ['-l', directory]);
  }
});

// On a full btrfs, a write to such a map ends the process with SIGBUS.
testWith(linux)(
  'a store has no writable map on its disk, and leaves no file elsewhere',
  async () => {
    const directory = newDirectory();
    const store = await openStore(directory);
    await write(store, numbered('a', 10, 100));
    assert.equal(await store.shrink(), null);
    const maps = fs.readFileSync('/proc/self/maps', 'latin1').split('\n');
    await close(store);
    const writable = maps.filter((line) => / rw-s .*\.mdb/.test(line));
    assert.ok(writable.length > 0);
    for (const line of writable) assert.match(line, / \/dev\/shm\/.* \(deleted\)$/);
  },
);

test('a disk that keeps failing is reported as broken', () => {
  const fail = (): never => {
    throw toThrow({ code: 'EIO', message: 'Input/output error' });
  };
  const isBroken = (error: unknown): boolean => storeError(error).code === 'EIO';
  assert.throws(() => writeWith(newDirectory(), fail), isBroken);
});

test.run();
