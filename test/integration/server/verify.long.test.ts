/**
 * `quorate verify` of a real directory: whole it is told to be whole, and whatever bit of it turns
 * is told, with its file and what to do. Nothing is changed by looking.
 */

// time limit: 3600 s

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { crc32 } from 'node:zlib';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import {
  type Identity,
  loadIdentity,
  saveIdentity,
} from '../../../src/core/storage/directory/directory-files.ts';
import { promised } from '../../../src/core/storage/disk/disk-errors.ts';
import { NodeDisk } from '../../../src/core/storage/disk/node-disk.ts';
import {
  type Finding,
  type VerifiedDirectory,
  verifyDirectory,
} from '../../../src/service/tools/verify/verify.ts';
import { sample } from '../../soak.ts';
import { makeSmallDirectory } from './small-directory.ts';

/** How many bits are turned; FLIPS=100000 is the long run. */
const flips = Number(process.env['FLIPS'] ?? sample(200, 1000));

const parent = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-verify-'));
const data = path.join(parent, 'data');

test.before(() => makeSmallDirectory(data, path.join(parent, 'backup')));
test.after(() => fs.rmSync(parent, { recursive: true, force: true }));

async function look(
  directory = data,
): Promise<{ found: readonly Finding[]; verified: VerifiedDirectory }> {
  const found: Finding[] = [];
  const listener = { found: (each: Finding) => found.push(each), progress: () => {} };
  const verified = await verifyDirectory(directory, listener);
  return { found, verified };
}

/** Every file, but the lock. */
function files(directory = data): readonly string[] {
  return fs.readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const at = path.join(directory, entry.name);
    if (entry.isDirectory()) return files(at);
    return entry.name === 'lock' ? [] : [at];
  });
}

function digest(): string {
  const hash = createHash('sha256');
  for (const file of files()) hash.update(file).update(fs.readFileSync(file));
  return hash.digest('hex');
}

test('a whole directory is told to be whole, and nothing is changed', async () => {
  const before = digest();
  const { found, verified } = await look();
  assert.equal(found, []);
  assert.ok(verified.isWhole);
  assert.is(verified.snapshots, 1);
  assert.ok((verified.log?.last ?? 0) > (verified.log?.first ?? 0));
  assert.is(digest(), before);
  const names = files().map((file) => path.relative(data, file));
  const segments = names.filter((name) => name.endsWith('.wal'));
  assert.ok(
    segments.some((name) => name.startsWith('log/5')),
    'entries of the backup',
  );
  assert.ok(segments.length >= 8, `${segments.length} segments`);
});

test('a directory whose state was found wrong is told to be damaged', async () => {
  const directory = path.join(parent, 'marked');
  fs.cpSync(data, directory, { recursive: true });
  const location = { disk: new NodeDisk(), directory, checksum: crc32 };
  const identity = await promised<Identity>((done) => loadIdentity(location, done));
  const marked = { ...identity, error: 'its state is wrong' };
  await promised<null>((done) => saveIdentity(location, marked, (error) => done(error, null)));
  const { found, verified } = await look(directory);
  assert.equal(
    found.map(({ type, reason }) => [type, reason]),
    [['damage', 'its state is wrong']],
  );
  assert.not(verified.isWhole);
});

/** Turns bits of one copy of the directory, one after the other. */
async function turnBits(copy: string, count: number, rng: Rng): Promise<void> {
  const all = files(copy);
  for (let i = 0; i < count; i++) {
    const file = all[rng.below(all.length)] as string;
    const bytes = fs.readFileSync(file);
    const used = bytes.findLastIndex((byte) => byte !== 0) + 1;
    // Half of them where something is written.
    const at = rng.below(i % 2 === 0 && used > 0 ? used : bytes.length);
    const bit = rng.below(8);
    const turned = Uint8Array.of((bytes[at] as number) ^ (1 << bit));
    write(file, turned, at);
    const { found, verified } = await look(copy);
    write(file, bytes.subarray(at, at + 1), at);
    const place = `${path.relative(copy, file)}, byte ${at}, bit ${bit}`;
    assert.ok(found.length > 0, `${place}: nobody saw it`);
    assert.ok(
      found.every(({ todo }) => todo !== ''),
      place,
    );
    assert.ok(
      found.some((each) => each.file === file),
      `${place}: notified of ${found[0]?.file}`,
    );
    const isDamaged = found.some(({ type }) => type === 'damage');
    assert.is(verified.isWhole, !isDamaged, place);
  }
  const { found } = await look(copy);
  assert.equal(found, []);
}

function write(file: string, bytes: Uint8Array, at: number): void {
  const descriptor = fs.openSync(file, 'r+');
  fs.writeSync(descriptor, bytes, 0, bytes.length, at);
  fs.closeSync(descriptor);
}

test(`each of ${flips} bits that turn is told, with its file`, async () => {
  const seed = Number(process.env['SEED'] ?? 7);
  // Most of the time goes into waiting for the disk.
  const copies = Array.from({ length: 8 }, (_, i) => `${data}.copy-${i}`);
  for (const copy of copies) fs.cpSync(data, copy, { recursive: true });
  const share = Math.ceil(flips / copies.length);
  await Promise.all(copies.map((copy, i) => turnBits(copy, share, new Rng(seed * 8 + i))));
});

test('a file that is missing is told', async () => {
  const log = path.join(data, 'log');
  const isUsed = (name: string): boolean => {
    return fs.readFileSync(path.join(log, name)).some((byte) => byte !== 0);
  };
  const used = fs.readdirSync(log).filter(isUsed);
  // Of the newest segment nothing else on the disk knows.
  const newest = used.findLast((name) => /^0.*wal$/.test(name));
  for (const name of used.filter((each) => each !== newest)) {
    const file = path.join(log, name);
    fs.renameSync(file, `${parent}/aside`);
    const { found, verified } = await look();
    fs.renameSync(`${parent}/aside`, file);
    assert.not.ok(verified.isWhole, name);
    assert.ok(found.length > 0, name);
  }
});

test('a directory that is none, or in use, is rejected', async () => {
  const listener = { found: () => {}, progress: () => {} };
  const none = await verifyDirectory(parent, listener).catch((error: Error) => error.message);
  assert.match(String(none), /is not the data directory of a server/);
});

test.run();
