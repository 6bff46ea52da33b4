/**
 * The file of a real store on its way to another server: it is read while the store is written,
 * received in parts, verified in one walk, and becomes the other store.
 */

// The soak damages fifty times as many files, which takes over three minutes.
// time limit: 600 s

import * as fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { pageBytes, unpackPages } from '../../../src/core/base/encoding/packed-pages.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import { StoreDamageError, ViewEndedError } from '../../../src/core/base/store.ts';
import type { StoreImage } from '../../../src/core/base/store-image.ts';
import { GuardedStore } from '../../../src/core/replica/checkpoints/guarded-store.ts';
import { encodeSnapshotHeader } from '../../../src/core/storage/codecs/snapshot-codec.ts';
import { attempted, promised } from '../../../src/core/storage/disk/disk-errors.ts';
import { openIncoming } from '../../../src/core/storage/snapshots/incoming-files.ts';
import {
  type IncomingSnapshot,
  pagesWriteBytesMax,
} from '../../../src/core/storage/snapshots/snapshot-store.ts';
import { checkPages } from '../../../src/core/storage/store/lmdb-pages.ts';
import { type LmdbStore, openStore } from '../../../src/core/storage/store/lmdb-store.ts';
import { RecordCheck } from '../../../src/core/storage/store/record-check.ts';
import { adoptFile } from '../../../src/core/storage/store/store-files.ts';
import { verifyStore } from '../../../src/core/storage/store/verifier.ts';
import { directoryAt } from '../../../src/service/server/data-directory/directory-access.ts';
import { verifyStoreFile } from '../../../src/service/server/data-directory/received-store.ts';
import { countingSink } from '../../../src/service/state/snapshots/state-codec.ts';
import { sample } from '../../soak.ts';
import {
  assertSame,
  close,
  newDirectory,
  numbered,
  randomBatch,
  scanned,
  text,
  write,
} from '../../support/storage/store-fixture.ts';
import { base } from '../../support/storage/wal-fixture.ts';

const runBytes = 64 * pageBytes;
const header = { clusterId: 'cluster-1', base, timeMillis: 5, version: 1 };

function imageOf(store: LmdbStore | GuardedStore): StoreImage {
  const image = store.image();
  assert.ok(image !== null, 'the store has an image');
  return image;
}

/** The pages of an image from `from` on, as a receiver writes them. */
function runsOf(image: StoreImage, from = 0): Uint8Array[] {
  const runs: Uint8Array[] = [];
  for (let at = from; at < image.bytes; at += runBytes) {
    runs.push(unpackPages(image.read(at, Math.min(runBytes, image.bytes - at))));
  }
  return runs;
}

/** Opens a store whose file has these bytes, in place of another store. */
async function adopted(bytes: Uint8Array): Promise<LmdbStore> {
  const [directory, received] = [newDirectory(), join(newDirectory(), 'received')];
  const old = await openStore(directory);
  await write(old, numbered('old', 10, 10));
  await close(old);
  fs.writeFileSync(received, bytes);
  adoptFile(received, directory);
  assert.is(await verifyStore(directory), null);
  return await openStore(directory);
}

test('an image has the rows of its moment, whatever is written or shrunk meanwhile', async () => {
  const rng = new Rng(1);
  const store = await openStore(newDirectory());
  // An odd number of writes in each round, so that both header pages come first.
  for (let round = 0; round < sample(2, 20); round++) {
    for (let batch = 0; batch < 3; batch++) await write(store, randomBatch(rng, 300, 30));
    const rows = scanned(store);
    const writing = write(store, randomBatch(rng, 300, 30));
    const image = imageOf(store);
    const first = Buffer.concat(runsOf(image));
    await writing;
    for (let batch = 0; batch < 5; batch++) await write(store, randomBatch(rng, 300, 50));
    if (round % 2 === 1) assert.is(await store.shrink(), null);
    assert.ok(first.equals(Buffer.concat(runsOf(image))), 'the same pages give the same bytes');
    assert.is(await new Promise((done) => image.verify(done)), null);
    image.release();
    const copy = await adopted(first);
    assertSame(scanned(copy), rows);
    for (let batch = 0; batch < 4; batch++) await write(copy, randomBatch(rng, 300, 30));
    assert.is(await copy.scrub(), null);
    await close(copy);
  }
  await close(store);
});

test('neither deleted rows nor the reserve of zeros are sent', async () => {
  const store = await openStore(newDirectory());
  const secret = (key: string, length: number) => [key, Buffer.alloc(length, 'secret')] as const;
  await write(store, [...numbered('k', 50, 10), secret('s1', 60), secret('s2', 9000)]);
  await write(store, [
    ['s1', null],
    ['s2', null],
  ]);
  assert.is(await new Promise((done) => store.resize(8e6, done)), null);
  const image = imageOf(store);
  assert.is(image.bytes, store.sizes.fileBytes);
  const packed = Buffer.from(image.read(0, image.bytes));
  assert.ok(packed.length < pageBytes && !packed.includes('secret'));
  image.release();
  await close(store);
});

test('an image ends like any view when the disk needs its space', async () => {
  const store = new GuardedStore(await openStore(newDirectory()));
  const image = imageOf(store);
  const verified = new Promise<{ code: string } | null>((done) => image.verify(done));
  store.endViews(() => true);
  assert.throws(
    () => image.read(0, pageBytes),
    (error: unknown) => error instanceof ViewEndedError,
  );
  assert.is((await verified)?.code, 'ABORT_ERR');
  await close(store);
});

/** A store with a checkpoint's header, and the directory of a server that receives its file. */
async function sending(rows: number) {
  const [directory, data] = [newDirectory(), newDirectory()];
  const store = await openStore(directory);
  await write(store, [['H', encodeSnapshotHeader(header)], ...numbered('k', rows, 1000)]);
  fs.mkdirSync(`${data}/log`);
  const owner = { clusterId: header.clusterId, memberId: 2 };
  const place = { directory: directoryAt(data), logDirectory: `${data}/log`, segmentBytesMax: 1e6 };
  const offer = { header, id: 1, estimatedBytes: 1, committed: 0, storeFormat: store.format };
  const open = () =>
    promised<IncomingSnapshot>((done) => {
      openIncoming({ ...place, owner, verifyStoreFile, countingSink }, offer, done);
    });
  return { store, open, own: `${directory}/1.mdb`, received: `${data}/incoming/snapshot` };
}

/** Receives the rest of an image. @returns the error of its verification */
async function receive(incoming: IncomingSnapshot, image: StoreImage) {
  await promised((done) => incoming.addBytes(runsOf(image, incoming.fileOffset), done));
  const [error] = await attempted((done) => incoming.complete(() => {}, done));
  incoming.close();
  return error;
}

test('a transfer resumes before a torn write, however often it is interrupted', async () => {
  const { store, open, received } = await sending(8000);
  const image = imageOf(store);
  const first = await open();
  await promised((done) => first.addBytes(runsOf(image).slice(0, 28), done));
  first.close();
  const intactBytes = 28 * runBytes - pagesWriteBytesMax;
  fs.writeFileSync(received, fs.readFileSync(received).fill(0, intactBytes));
  (await open()).close();
  const resumed = await open();
  assert.is(await receive(resumed, image), null);
  assert.is((await open()).fileOffset, image.bytes - pagesWriteBytesMax);
  image.release();
  await close(store);
});

test('a damaged row is refused by the receiver, and then found by the sender', async () => {
  const { store, open, own, received } = await sending(100);
  const descriptor = fs.openSync(own, 'r+');
  fs.writeSync(descriptor, 'x', fs.readFileSync(own).indexOf('50;50;50;'));
  fs.closeSync(descriptor);
  const image = imageOf(store);
  assert.match((await receive(await open(), image))?.message ?? '', 'a wrong checksum');
  assert.not(fs.existsSync(received));
  const found = await new Promise<{ code: string } | null>((done) => image.verify(done));
  assert.is(found?.code, 'DAMAGED');
  image.release();
  await close(store);
});

function passesWalk(path: string): boolean {
  try {
    for (const _ of checkPages(path, new RecordCheck()));
    return true;
  } catch (error) {
    if (error instanceof StoreDamageError) return false;
    throw error;
  }
}

test('the walk refuses each flipped bit that would change a scan or a search', async () => {
  const [directory, rng] = [newDirectory(), new Rng(4)];
  const store = await openStore(directory);
  // The pieces of these long values mix, because one key begins with the other.
  const mixed = ['m', 'm\0\0', 'm\0\0\x01'].map((key) => [key, Buffer.alloc(9000, key)] as const);
  await write(store, [...numbered('k', 600, 20), ...mixed]);
  for (let batch = 0; batch < 3; batch++) await write(store, randomBatch(rng, 25, 20));
  const image = imageOf(store);
  const [rows, bytes] = [scanned(store), Buffer.concat(runsOf(image))];
  image.release();
  await close(store);
  const path = `${directory}/1.mdb`;
  fs.writeFileSync(path, bytes);
  assert.ok(passesWalk(path));
  const descriptor = fs.openSync(path, 'r+');
  let refused = 0;
  for (let flip = 0; flip < sample(600, 30_000); flip++) {
    // A page has its structure at its beginning, and its first keys at its end.
    const inPage = [rng.below(48), pageBytes - 1 - rng.below(64), rng.below(pageBytes)][flip % 3];
    const at = rng.below(bytes.length / pageBytes) * pageBytes + (inPage as number);
    fs.writeSync(descriptor, Uint8Array.of(bytes.readUInt8(at) ^ (1 << rng.below(8))), 0, 1, at);
    if (passesWalk(path)) {
      const copy = await openStore(directory, { readOnly: true });
      assertSame(scanned(copy), rows);
      const keys = rows.map((row) => row.slice(0, row.indexOf('=')));
      assertSame(
        keys.map((key) => `${key}=${text(copy.get(key))}`),
        rows,
      );
      await close(copy);
    } else refused += 1;
    fs.writeSync(descriptor, bytes, at, 1, at);
  }
  fs.closeSync(descriptor);
  assert.ok(refused > 100, `only ${refused} flips were refused`);
});

test.run();
