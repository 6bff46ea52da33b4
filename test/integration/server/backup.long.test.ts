/**
 * Backups of a real server in this process: what clients had stored comes back in a new cluster,
 * whatever went on meanwhile; a file that is not whole is rejected, wherever it is damaged.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { QuorateError } from '../../../src/core/base/errors.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import type { Store } from '../../../src/core/base/store.ts';
import { type Client, connect } from '../../../src/service/client/connect.ts';
import type { Server } from '../../../src/service/server/server.ts';
import { bulkTables } from '../../../src/service/state/rows/tables.ts';
import {
  type BackupSummary,
  readWhole,
  saveBackup,
  verifyBackup,
} from '../../../src/service/tools/backup/backup.ts';
import {
  restoreBackup,
  restoreFrom,
  sourceOf,
} from '../../../src/service/tools/backup/restore-backup.ts';
import { saveFile } from '../../../src/service/tools/backup/save-file.ts';
import { withDamageCheck, withStoreIn } from '../../../src/service/tools/temporary-store.ts';
import { verifyDirectory } from '../../../src/service/tools/verify/verify.ts';
import { MemoryStore } from '../../sim/env/memory-store.ts';
import { rejectionOf } from '../../support/caught-errors.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { FailingStore } from '../../support/storage/failing-store.ts';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-backup-'));
const file = path.join(directory, 'one.backup');
const from = { cluster: 'quorate', server: 'a', version: '0' };
const reported = (): void => {};

test.after(() => fs.rmSync(directory, { recursive: true, force: true }));

function start(name: string, data: string, peers: readonly string[] = []): Promise<Server> {
  const options = {
    id: name,
    data: path.join(directory, data),
    listen: '127.0.0.1:0',
    mdns: false,
  };
  return createTestServer({ ...options, peers, stabilisation: 200 });
}

async function save(client: Client, to = file): Promise<BackupSummary> {
  return saveBackup(to, from, await client.backup(), reported);
}

function said(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

async function error(work: Promise<unknown>): Promise<string> {
  const found = await rejectionOf(work);
  return found instanceof QuorateError ? `${found.code}: ${found.message}` : String(found);
}

/** What the cluster holds that the tests compare. */
async function contents(client: Client): Promise<unknown> {
  const streams: unknown[] = [];
  for (const { name, state } of (await client.streams()).streams) {
    const { records } = await client.read({ stream: name });
    streams.push({ name, state, records: records.map(({ seq, data }) => [seq, said(data)]) });
  }
  const keys: unknown[] = [];
  for await (const pair of client.rangeAll({ prefix: '' })) {
    keys.push([said(pair.key), said(pair.value), pair.version, pair.modRevision]);
  }
  const { leases } = await client.leases();
  return { streams, keys, leases, policy: (await client.policy()).words };
}

test('keys, streams, leases and policy come back in a new cluster', async () => {
  const server = await start('a', 'old');
  const client = await connect({ server });
  for (let i = 1; i <= 30; i++) await client.append(`record ${i}`, { stream: 'orders' });
  await client.trim(11, { stream: 'orders' });
  await client.append('last words', { stream: 'closed' });
  await client.seal({ stream: 'closed' });
  await client.append('in the default one');
  const first = await client.put('key', 'one');
  await client.put('key', 'two');
  const { id: lease } = await client.grantLease({ ttlMillis: 60_000 });
  await client.put('mine', 'while I live', { lease });
  await client.setPolicy('voters=3');
  const wanted = await contents(client);
  const summary = await save(client);
  assert.is(summary.keys, 2);
  assert.is(summary.streams, 3);
  assert.is(summary.leases, 1);
  const { clusterId, lastIndex } = await client.status();
  assert.is(summary.clusterId, clusterId);
  await client.append('after the backup');
  const lastSeen = await client.put('key', 'three');
  await client.close();
  await server.stop();
  assert.equal(await verifyBackup(file, reported), summary);

  const data = path.join(directory, 'new');
  const restored = await restoreBackup(file, { data, id: 'b' }, reported);
  assert.is.not(restored.clusterId, clusterId);
  const verified = await verifyDirectory(data, { found: reported, progress: reported });
  assert.ok(verified.isWhole);
  const next = await start('b', 'new');
  const reader = await connect({ server: next });
  assert.equal(await contents(reader), wanted);
  // Anyone who has come to a revision of the old cluster has seen more than there is, or less.
  for (const { revision } of [first, lastSeen]) {
    const past = await error(reader.get('key', { revision }));
    assert.match(past, /^COMPACTED: /);
    const watch = reader.watch({ key: 'key', revision });
    assert.match(await error(watch.next()), /^COMPACTED: /);
  }
  const status = await reader.status();
  assert.is(status.clusterId, restored.clusterId);
  assert.equal(
    status.members.map(({ name }) => name),
    ['b'],
  );
  // No number that the old cluster gave is given again.
  assert.ok(status.lastIndex > lastIndex * 1000);
  assert.ok((await reader.put('key', 'four')).revision > lastSeen.revision * 1000);
  assert.ok((await reader.append('on we go')).index > restored.index);
  assert.ok((await reader.leaseStatus(lease)).remainingMillis > 50_000, 'its whole life');

  // Another one joins as ever, and has it all.
  const third = await start('c', 'joined', next.addresses);
  const other = await connect({ server: third });
  // It frees space for two logs, one after the other: seconds on a busy disk.
  const { records } = await other.read({ stream: 'orders', timeoutMillis: 30_000 });
  assert.is(records.length, 20);
  await Promise.all([reader.close(), other.close()]);
  await third.stop();
  await next.stop();
});

test('a cluster that replaces others reports it, on all its servers, for good', async () => {
  const server = await start('a', 'lost');
  const client = await connect({ server });
  await client.append('one');
  const { clusterId: lost } = await client.status();
  await save(client);
  await client.close();
  await server.stop();

  /** What a client of the lost cluster finds at a server. */
  const found = async (server: Server, timeoutMillis = 60_000): Promise<string> => {
    const options = { targets: server.addresses, clusterId: lost, timeoutMillis };
    const other = await connect(options).catch((error: QuorateError) => error);
    if (other instanceof Error) return other.code;
    const { nextSeq } = await other.tail();
    await other.close();
    return `${nextSeq - 1} records`;
  };
  const also = 'e'.repeat(64);
  const copied = await restoreBackup(
    file,
    { data: path.join(directory, 'copy'), id: 'a' },
    reported,
  );
  assert.equal(copied.replaces, []);
  const copy = await start('a', 'copy');
  assert.is(await found(copy, 6000), 'WRONG_CLUSTER');
  await copy.stop();

  const words = { data: path.join(directory, 'heir'), id: 'a', replaces: [also] };
  const restored = await restoreBackup(file, words, reported);
  assert.equal(restored.replaces, [lost, also]);
  const heir = await start('a', 'heir');
  const joined = await start('b', 'heirs-second', heir.addresses);
  for (const each of [heir, joined]) assert.is(await found(each), '1 records');
  // A backup of it knows what it had replaced.
  const reader = await connect({ server: heir });
  await reader.append('two');
  await save(reader);
  await reader.close();
  await joined.stop();
  await heir.stop();
  const next = { data: path.join(directory, 'grandchild'), id: 'a', replaces: [] };
  assert.equal((await restoreBackup(file, next, reported)).replaces, [
    restored.clusterId,
    lost,
    also,
  ]);
  const grandchild = await start('a', 'grandchild');
  assert.is(await found(grandchild), '2 records');
  await grandchild.stop();
  const wrong = { data: path.join(directory, 'none'), id: 'a', replaces: ['production'] };
  assert.match(
    await error(restoreBackup(file, wrong, reported)),
    /^BAD_REQUEST: "production" is not a cluster id/,
  );
});

test('what is acknowledged before is in it, what comes meanwhile does no harm', async () => {
  const server = await start('a', 'busy');
  const client = await connect({ server });
  await client.append('the first');
  let count = 0;
  let isClosed = false;
  const write = async (): Promise<void> => {
    while (!isClosed) {
      await client.append(`record ${count}`);
      count += 1;
      if (count % 50 === 0) await client.trim(count - 40);
    }
  };
  const writing = Promise.all([write(), write(), write()]);
  for (let i = 0; i < 3; i++) {
    const before = (await client.tail()).nextSeq;
    const to = path.join(directory, `busy-${i}`);
    await save(client, to);
    const data = path.join(directory, `busy-${i}.data`);
    await restoreBackup(to, { data, id: 'a' }, reported);
    const next = await start('a', `busy-${i}.data`);
    const reader = await connect({ server: next });
    const { records, nextSeq, firstSeq } = await reader.read({ limit: 10_000 });
    assert.ok(nextSeq >= before, `${nextSeq} of ${before}`);
    assert.is(records.length, nextSeq - firstSeq);
    await reader.close();
    await next.stop();
  }
  isClosed = true;
  await writing;
  await client.close();
  await server.stop();
});

test('a file that is damaged, cut or longer is rejected, at every kind of place', async () => {
  const whole = fs.readFileSync(file);
  const copy = path.join(directory, 'damaged');
  const rng = new Rng(5);
  const places = Array.from({ length: 300 }, () => rng.below(whole.length));
  for (const at of [0, 8, 19, 20, 25, whole.length - 1, whole.length - 40, ...places]) {
    const bytes = Buffer.from(whole);
    bytes[at] = (bytes[at] as number) ^ (1 << rng.below(8));
    fs.writeFileSync(copy, bytes);
    assert.match(
      await error(verifyBackup(copy, reported)),
      /^(DAMAGED|DISK_FAILED): /,
      `byte ${at}`,
    );
  }
  for (const length of [0, 10, 100, whole.length - 1, rng.below(whole.length)]) {
    fs.writeFileSync(copy, whole.subarray(0, length));
    assert.match(await error(verifyBackup(copy, reported)), /^DAMAGED: /, `cut to ${length}`);
  }
  fs.writeFileSync(copy, Buffer.concat([whole, Buffer.from('x')]));
  assert.match(await error(verifyBackup(copy, reported)), /^DAMAGED: .*bytes behind its end/);
  const data = path.join(directory, 'never');
  assert.match(await error(restoreBackup(copy, { data, id: 'a' }, reported)), /^DAMAGED: /);
  assert.not.ok(fs.existsSync(data));
});

/** Restores a backup through `store` into the directory `data`.
 * @param loaded called when the backup is in the store */
function restoreThrough(store: Store, backup: string, data: string, loaded = (): void => {}) {
  const read = async () => {
    const whole = await readWhole(backup, reported, store);
    loaded();
    return sourceOf(backup, whole, {});
  };
  return restoreFrom(read, { data }, reported);
}

test('damage at any read or write of the temporary store is blamed on that store', async () => {
  // The index of a long stream is in the store, which the search for missing records then reads.
  const long = path.join(directory, 'long.backup');
  const server = await start('a', 'long');
  const client = await connect({ server });
  for (let i = 0; i < 600; i++) await client.append('', { stream: `${i % 2}` });
  await save(client, long);
  await client.close();
  await server.stop();
  const message = 'a page is unreadable';
  const plenty = 1000;
  const sound = new FailingStore(plenty);
  await restoreThrough(sound, long, path.join(directory, 'sound'));
  const reads = plenty - sound.readsLeft;
  assert.ok(reads > 0, 'the store is read while a backup is restored');
  const unreadable = Array.from({ length: reads }, (_, good) => new FailingStore(good));
  const unwritable = new MemoryStore();
  unwritable.write = (_changes, done) => done({ code: 'DAMAGED', message });
  const data = fs.mkdtempSync(path.join(directory, 'unsound-'));
  for (const failing of [...unreadable, unwritable]) {
    const found = await error(withDamageCheck(failing, (it) => restoreThrough(it, long, data)));
    assert.match(found, /^DISK_FAILED: a page is unreadable; check the disk/, found);
    assert.equal(fs.readdirSync(data), []);
  }
});

test('the checks of a backup read no table that a verification leaves out', async () => {
  const bulky = path.join(directory, 'bulky.backup');
  const server = await start('a', 'bulky');
  const client = await connect({ server });
  const lease = await client.grantLease();
  for (let i = 0; i < 40; i++) await client.put(`key ${i % 30}`, 'x'.repeat(100 * i), { lease });
  await client.compact((await client.delete({ prefix: 'key 1' })).revision - 5);
  await client.append('record');
  const saved = await save(client, bulky);
  await client.close();
  await server.stop();
  const [store, whole] = [new MemoryStore(), new MemoryStore()];
  const [get, scan, read] = [store.get.bind(store), store.scan.bind(store), new Set<string>()];
  store.get = (key) => {
    read.add(key.charAt(0));
    return get(key);
  };
  store.scan = (span, ...rest) => {
    read.add(span.from.charAt(0));
    scan(span, ...rest);
  };
  assert.equal((await readWhole(bulky, reported, store, bulkTables)).summary, saved);
  assert.equal((await readWhole(bulky, reported, whole)).summary, saved);
  assert.ok(read.size > 0 && bulkTables.every((table) => !read.has(table)), [...read].join());
  assert.ok(store.size + 30 < whole.size, 'keys and values are left out');
});

test('a restore whose store on disk is damaged after the load leaves nothing behind', async () => {
  const marked = path.join(directory, 'marked.backup');
  const server = await start('a', 'marked');
  const client = await connect({ server });
  await client.put('key', 'a value to be damaged');
  await save(client, marked);
  await client.close();
  await server.stop();
  const parent = fs.mkdtempSync(path.join(directory, 'stores-'));
  const damage = (): void => {
    const stored = path.join(parent, fs.readdirSync(parent)[0] as string, '1.mdb');
    const position = fs.readFileSync(stored).indexOf('to be damaged');
    assert.ok(position > 0, 'the value is in the file of the store');
    const descriptor = fs.openSync(stored, 'r+');
    fs.writeSync(descriptor, 'X', position);
    fs.closeSync(descriptor);
  };
  const data = path.join(parent, 'data');
  const found = await error(withStoreIn(parent, (it) => restoreThrough(it, marked, data, damage)));
  assert.match(found, /^DISK_FAILED: .*damaged.*; check the disk of this temporary store/, found);
  assert.equal(fs.readdirSync(parent, { recursive: true }), ['data']);
});

test('a backup without some of its records is none, whatever its checksums say', async () => {
  const server = await start('a', 'lacking');
  const client = await connect({ server });
  for (let i = 0; i < 5; i++) await client.append(`record ${i}`);
  const { offer, parts } = await client.backup();
  const lacking = async function* () {
    for await (const part of parts) {
      const isLast = part.type === 'entries' && part.entries.length > 0;
      yield isLast ? { ...part, entries: part.entries.slice(0, -1) } : part;
    }
  };
  const to = path.join(directory, 'lacking.backup');
  const said = await error(saveBackup(to, from, { offer, parts: lacking() }, reported));
  assert.match(said, /^DAMAGED: .*records are missing, first in entry \d+/);
  assert.not.ok(fs.existsSync(to));
  await client.close();
  await server.stop();
});

test('nothing is overwritten by a restore', async () => {
  const data = path.join(directory, 'full');
  fs.mkdirSync(data);
  fs.writeFileSync(path.join(data, 'note'), 'mine');
  const reported = await error(restoreBackup(file, { data, id: 'a' }, () => {}));
  assert.match(reported, /^BAD_REQUEST: .* is not empty/);
  assert.equal(fs.readdirSync(data), ['note']);
});

test('two saves to one name do not touch the temporary file of the other', async () => {
  const shared = path.join(directory, 'shared');
  const second = () => saveFile(shared, { parts: [Buffer.from('second')], check: () => null });
  await saveFile(shared, { parts: [Buffer.from('first')], check: second });
  assert.is(fs.readFileSync(shared, 'utf8'), 'first');
});

test('a save that fails leaves nothing, and the file before it', async () => {
  const server = await start('a', 'again');
  const client = await connect({ server });
  await client.append('x');
  const before = fs.readFileSync(file);
  const { offer, parts } = await client.backup();
  const half = async function* () {
    for await (const part of parts) {
      yield part;
      throw new QuorateError('DISCONNECTED', 'the connection was lost');
    }
  };
  assert.match(
    await error(saveBackup(file, from, { offer, parts: half() }, reported)),
    /connection was lost/,
  );
  assert.equal(fs.readFileSync(file), before);
  assert.not.ok(fs.readdirSync(directory).some((name) => name.endsWith('.tmp')));
  const nowhere = path.join(directory, 'none', 'x.backup');
  assert.match(await error(save(client, nowhere)), /^DISK_FAILED: .*ENOENT/);
  await client.close();
  await server.stop();
});

test.run();
