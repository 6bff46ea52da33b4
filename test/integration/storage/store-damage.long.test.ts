/**
 * The store after kills and flipped bits. LMDB may crash on damage, so other processes read it.
 */

// time limit: 1800 s

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { pageBytes } from '../../../src/core/base/encoding/packed-pages.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import { StoreDamageError } from '../../../src/core/base/store.ts';
import { openStore } from '../../../src/core/storage/store/lmdb-store.ts';
import { verifyStore } from '../../../src/core/storage/store/verifier.ts';
import { sample } from '../../soak.ts';
import {
  assertSame,
  close,
  newDirectory,
  numbered,
  scanned,
  text,
  tryWrite,
  write,
} from '../../support/storage/store-fixture.ts';

function script(name: string): string[] {
  return [new URL(name, import.meta.url).pathname];
}

test('a kill leaves whole batches, and loses none that was done', async () => {
  const rng = new Rng(2);
  for (let round = 0; round < sample(2, 100); round++) {
    const directory = newDirectory();
    const child = spawn(process.execPath, [...script('store-writing-process.ts'), directory]);
    const [last, delayMillis] = [rng.between(2, 5), rng.below(60)];
    let done = 0;
    child.stdout.on('data', (lines) => {
      done = Number(String(lines).trim().split('\n').at(-1));
      if (done >= last) setTimeout(() => child.kill('SIGKILL'), delayMillis);
    });
    assert.equal(await once(child, 'close'), [null, 'SIGKILL']);
    assert.equal(await verifyStore(directory), null);
    const store = await openStore(directory);
    const batch = Number.parseInt(text(store.get('k0000000')) ?? '', 10);
    assert.ok(batch === done || batch === done + 1);
    const rows = numbered('k', 5000, 200, batch).map(([key, value]) => `${key}=${text(value)}`);
    assertSame(scanned(store), rows);
    // Only Linux has the table of readers in memory.
    assert.is(fs.readdirSync(directory).length, process.platform === 'linux' ? 1 : 2);
    await close(store);
  }
});

test('a process can exit during a batch', () => {
  const line = [...script('store-writing-process.ts'), newDirectory(), 'exit'];
  const ran = spawnSync(process.execPath, line, { timeout: 25_000, killSignal: 'SIGKILL' });
  assert.is(ran.status, 0, String(ran.stderr));
});

/** A closed store in which the row k0000100 was replaced, after `damage` has changed its file.
 * That gets the offsets of the row's key in its current page, and in the old copy of that page. */
async function damaged(damage: (file: Buffer, now: number, old: number) => void): Promise<string> {
  const directory = newDirectory();
  const store = await openStore(directory);
  await write(store, numbered('k', 300, 100));
  await write(store, [['k0000100', new Uint8Array(100).fill(0x4e)]]);
  await close(store);
  const file = fs.readFileSync(join(directory, '1.mdb'));
  const keyBefore = (value: string): number => file.lastIndexOf('k0000100', file.indexOf(value));
  damage(file, keyBefore('NNNNNNNN'), keyBefore('100;100;100;'));
  fs.writeFileSync(join(directory, '1.mdb'), file);
  return directory;
}

const pageOf = (offset: number): number => offset - (offset % pageBytes);
const isDamage = (error: unknown): boolean => error instanceof StoreDamageError;

const unreadable: Record<string, (file: Buffer, now: number) => void> = {
  'a changed value': (file, now) => file.write('M', now + 50),
  'a changed key': (file, now) => file.write('3', now + 4),
  'a page that has lost its rows': (file, now) => file.writeUInt16LE(2, pageOf(now) + 20),
};

for (const [name, damage] of Object.entries(unreadable)) {
  test(`${name} fails reads, batches and the scrub`, async () => {
    const store = await openStore(await damaged(damage));
    assert.throws(() => store.get('k0000100'), isDamage);
    assert.throws(() => scanned(store), isDamage);
    assert.throws(() => scanned(store, { from: '', end: null }, 'descending'), isDamage);
    assert.is((await store.scrub())?.code, 'DAMAGED');
    assert.is((await tryWrite(store, [['k0000100', null]]))?.code, 'DAMAGED');
    await close(store);
  });
}

test('a scrub and a copy find a page whose last write was lost', async () => {
  const directory = await damaged((file, now, old) => {
    file.copy(file, pageOf(now), pageOf(old), pageOf(old) + pageBytes);
  });
  const store = await openStore(directory);
  assert.match((await store.scrub())?.message ?? '', 'out of date');
  assert.match((await store.shrink())?.message ?? '', 'out of date');
  await close(store);
});

test('verifying finds a page header that only a writer would trip over', async () => {
  const directory = await damaged((file, now) => file.writeUInt8(1, pageOf(now) + 14));
  assert.match((await verifyStore(directory))?.message ?? '', 'structure');
});

test('a file that is cut short is not opened, wherever the cut is', async () => {
  const directory = newDirectory();
  const store = await openStore(directory);
  await write(store, numbered('k', 300, 100));
  await write(store, numbered('long', 1, 5 * pageBytes));
  await close(store);
  const path = join(directory, '1.mdb');
  for (let pages = fs.statSync(path).size / pageBytes - 1; pages > 1; pages--) {
    fs.truncateSync(path, pages * pageBytes);
    for (const readOnly of [false, true]) {
      assert.ok(await openStore(directory, { readOnly }).then(() => false, isDamage), `${pages}`);
    }
  }
});

test('only the start after three crashes verifies the store', async () => {
  const directory = await damaged((file, now) => file.writeUInt8(1, pageOf(now) + 14));
  let verified = 0;
  const start = () => openStore(directory, { onVerify: () => verified++ });
  await close(await start());
  // To the next start, a store that is still open looks like one that has crashed.
  const crashed = [await start(), await start(), await start()];
  assert.is(verified, 0);
  assert.ok(await start().then(() => false, isDamage));
  assert.is(verified, 1);
  for (const store of crashed) await close(store);
});

test('crashes are forgotten after a scrub that finds nothing', async () => {
  const directory = await damaged(() => {});
  const start = () => openStore(directory, { onVerify: () => assert.unreachable('verified') });
  const crashed = [await start(), await start(), await start()];
  assert.is(await crashed[2]?.scrub(), null);
  for (const store of [await start(), ...crashed]) await close(store);
});

test('a crash of the verifier counts as damage', async () => {
  const directory = await damaged((file, now) => file.writeUInt32LE(10_000_000, now - 9));
  const store = await openStore(directory);
  // In one process of six, other memory happens to follow the map, and the read does not crash.
  let message = '';
  for (let tries = 0; tries < 20 && !message.includes('SIG'); tries++) {
    message = (await store.scrub())?.message ?? '';
    assert.match(message, 'damaged');
  }
  assert.match(message, /SIG(BUS|SEGV)/);
  await close(store);
});

/** Starts a process that reads stores, until it crashes on one. */
function startReader() {
  const child = spawn(process.execPath, script('store-reading-process.ts'));
  const ended = once(child, 'close').then(([code, signal]) => (signal ? 'crash' : `exit ${code}`));
  const read = (directory: string): Promise<string> => {
    child.stdin.write(`${directory}\n`);
    return Promise.race([ended, once(child.stdout, 'data').then(([line]) => String(line).trim())]);
  };
  return { read, stop: () => child.stdin.end() };
}

test('no flipped bit gives a wrong answer, and verifying finds each that reads find', async () => {
  const [original, directory, rng] = [newDirectory(), newDirectory(), new Rng(3)];
  const store = await openStore(original);
  for (const seed of [1, 2, 0]) {
    await write(store, [...numbered('k', 2000, 40, seed), ...numbered('v', 4, 6000, seed)]);
  }
  await close(store);
  const counts: Record<string, number> = {};
  let reader = startReader();
  for (let flip = 0; flip < sample(10, 1000); flip++) {
    const file = fs.readFileSync(join(original, '1.mdb'));
    const offset = rng.below(file.length);
    file.writeUInt8(file.readUInt8(offset) ^ (1 << rng.below(8)), offset);
    fs.writeFileSync(join(directory, '1.mdb'), file);
    const outcome = await reader.read(directory);
    if (outcome === 'crash') reader = startReader();
    const verdict = (await verifyStore(directory))?.code ?? 'intact';
    const kind = `reads: ${outcome}, verifier: ${verdict}`;
    assert.match(kind, /^reads: (right.*intact|(right|damage|crash).*DAMAGED)$/, `byte ${offset}`);
    counts[kind] = (counts[kind] ?? 0) + 1;
  }
  reader.stop();
  console.log(counts);
});

test.run();
