/**
 * Recovery to a point in time, with a real server in this process: a restore gives exactly the
 * state of its target or an error, whatever happened to the shipper, the store and its files.
 */

// runs alone: its restores use all cores

import * as fs from 'node:fs';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import {
  generateBackupKey,
  readBackupKeys,
} from '../../../src/service/server/backup/backup-keys.ts';
import { temporaryNameFor } from '../../../src/service/server/backup/commands.ts';
import { runAgent } from '../../../src/service/tools/backup/continuous/agent.ts';
import {
  BackupFolder,
  restorableSpans,
} from '../../../src/service/tools/backup/continuous/backup-folder.ts';
import { restoreToPoint } from '../../../src/service/tools/backup/continuous/recovery.ts';
import { restoreOnce } from '../../../src/service/tools/backup/continuous/restore-request.ts';
import { sample } from '../../soak.ts';
import { messageOf } from '../../support/caught-errors.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { contentsOf, hourMillis, ShippedCluster } from './shipped-cluster.ts';

/** Writes a record and a key, and ships them. @returns the moment after that */
async function write(cluster: ShippedCluster, text: string) {
  await cluster.client.append(text);
  const { revision } = await cluster.client.put('schlüssel', text);
  const contents = await contentsOf(cluster.client);
  await cluster.ship();
  const { timeMillis = 0 } = (await cluster.folder.files('log')).at(-1) ?? {};
  // The next write must have a later time.
  while (Date.now() <= timeMillis) await cluster.client.status();
  return { revision, timeMillis, contents };
}

/** Damages gzip's checksum. A flipped bit among the compressed bytes may change no content. */
function flipByte(file: string): void {
  const bytes = fs.readFileSync(file);
  bytes.writeUInt8(bytes.readUInt8(bytes.length - 6) ^ 1, bytes.length - 6);
  fs.writeFileSync(file, bytes);
}

test('every revision is restored, although shippers change and the store fails', async () => {
  await using cluster = await ShippedCluster.start();
  const { client, store } = cluster;
  const rng = new Rng(Number(process.env['SEED'] ?? 1));
  const moments: { revision: number; contents: readonly string[] }[] = [];
  await cluster.ship();
  for (let step = 0; step < 60; step++) {
    const stream = `s${rng.below(3)}`;
    const { seq } = await client.append(`record ${step}`, { stream });
    if (rng.below(8) === 0) await client.trim(seq, { stream });
    if (rng.below(8) === 0) await client.delete({ prefix: 'k' });
    const { revision } = await client.put(`k${rng.below(9)}`, `value ${step}`);
    moments.push({ revision, contents: await contentsOf(client) });
    if (rng.below(10) === 0) await client.compact(revision);
    if (rng.below(4) === 0) cluster.replaceShipper();
    if (step % 20 === 19) cluster.aheadMillis += hourMillis;
    store.failing = rng.below(3) === 0 ? /\/log\// : null;
    if (rng.below(2) === 0) await cluster.ship().catch(() => assert.ok(store.failing));
  }
  store.failing = null;
  await cluster.ship();
  const spans = await restorableSpans(cluster.folder);
  assert.equal(
    spans.map(({ to, fullBackups }) => [to.revision, fullBackups > 1]),
    [[moments.at(-1)?.revision, true]],
  );
  const pending = moments.filter((_, at) => at % sample(12, 1) === 0);
  // A restore takes about a second, so four run at a time.
  while (pending.length > 0) {
    const checks = pending.splice(0, 4).map(async ({ revision, contents }) => {
      assert.equal(await cluster.restored({ revision }), contents, `revision ${revision}`);
    });
    // A failure removes the directory, so first all servers in it must have stopped.
    await Promise.allSettled(checks);
    await Promise.all(checks);
  }
  assert.equal(await cluster.restored({}), await contentsOf(client));
  assert.equal(cluster.warnings, []);
});

test('a revision in the middle of an entry is restored without the rest of it', async () => {
  await using cluster = await ShippedCluster.start();
  const { client } = cluster;
  await cluster.ship();
  // Leases that begin together expire in one entry.
  const leased = async (key: string) => {
    const { id: lease } = await client.grantLease({ ttlMillis: 2000 });
    await client.put(key, 'leased', { lease });
  };
  await Promise.all(['a', 'b', 'c'].map(leased));
  const revision = 4;
  for await (const change of client.watch({ prefix: '', revision })) {
    if (change.revision === revision + 3) break;
  }
  await cluster.ship();
  assert.is((await cluster.restored({ revision: revision + 1 })).length, 2);
});

test('a time is restored, and one outside the backups is an error with their end', async () => {
  await using cluster = await ShippedCluster.start();
  await write(cluster, 'first');
  const [second, last] = [await write(cluster, 'second'), await write(cluster, 'last')];
  for (const { timeMillis, contents } of [second, last]) {
    assert.equal(await cluster.restored({ timeMillis }), contents);
  }
  const end = `the last time that can be restored is ${new Date(last.timeMillis).toISOString()}`;
  for (const target of [{ timeMillis: last.timeMillis + 1 }, { revision: last.revision + 1 }]) {
    assert.match(await messageOf(cluster.restored(target)), `${end} (revision ${last.revision})`);
  }
  for (const target of [{ timeMillis: 1 }, { revision: 1 }]) {
    assert.match(
      await messageOf(cluster.restored(target)),
      /^the backups begin at .* \(revision 2\)/,
    );
  }
});

test('a missing or damaged file is an error that names the last time before it', async () => {
  await using cluster = await ShippedCluster.start();
  await write(cluster, 'in the full backup');
  const good = await write(cluster, 'good');
  for (const text of ['lost', 'later']) await write(cluster, text);
  const file = String((await cluster.files('log')).at(-2));
  const last = `can be restored is ${new Date(good.timeMillis).toISOString()} (revision 3): `;
  flipByte(file);
  assert.match(await messageOf(cluster.restored({})), `${last}${file} cannot be used`);
  fs.rmSync(file);
  for (const target of [{}, { revision: 5 }, { timeMillis: Date.now() }]) {
    assert.match(await messageOf(cluster.restored(target)), `${last}the log after entry`);
  }
  assert.equal(await cluster.restored({ timeMillis: good.timeMillis }), good.contents);
  // The next shipper finds the hole, and fills it.
  cluster.replaceShipper();
  await cluster.ship();
  assert.equal(await cluster.restored({}), await contentsOf(cluster.client));
});

test('an older full backup takes the place of a damaged one', async () => {
  await using cluster = await ShippedCluster.start();
  await write(cluster, 'one');
  cluster.aheadMillis += hourMillis;
  await write(cluster, 'two');
  const { contents } = await write(cluster, 'three');
  const [older = '', newer = ''] = await cluster.files('full');
  flipByte(newer);
  assert.equal(await cluster.restored({}), contents);
  assert.match(cluster.warnings.join(), `${newer} cannot be used`);
  flipByte(older);
  assert.match(await messageOf(cluster.restored({})), 'no full backup before that point is intact');
});

test('after a short outage the same shipper goes on without a gap', async () => {
  await using cluster = await ShippedCluster.start();
  await write(cluster, 'one');
  cluster.store.failing = /./;
  assert.match(await messageOf(write(cluster, 'two')), 'the store is away');
  cluster.store.failing = null;
  const { contents } = await write(cluster, 'three');
  assert.equal(await cluster.restored({}), contents);
});

test('after a long outage a full backup follows at once, and the gap is shown', async () => {
  await using cluster = await ShippedCluster.start();
  await write(cluster, 'one');
  await write(cluster, 'two');
  const lost = await cluster.client.put('never', 'shipped');
  cluster.droppedUpTo = (await cluster.client.put('nor', 'this')).index;
  await cluster.shipper.ship();
  assert.match(String(cluster.shipper.error), 'the log has a gap');
  await cluster.ship();
  assert.is(cluster.shipper.error, null);
  const after = await write(cluster, 'after');
  const spans = await restorableSpans(cluster.folder);
  assert.equal(
    spans.flatMap(({ from, to }) => [from.revision, to.revision]),
    [2, 3, 5, 6],
  );
  assert.match(await messageOf(cluster.restored(lost)), /can be restored is .* \(revision 3\)/);
  assert.equal(await cluster.restored({}), after.contents);
  assert.is((await cluster.restored({ revision: 5 })).length, 5);
  assert.match(cluster.warnings.join(), /^only a full backup has this revision[^,]*$/);
});

test('if files disappear from the store, that is reported and repaired', async () => {
  await using cluster = await ShippedCluster.start();
  const { location } = cluster.folder;
  await write(cluster, 'first');
  for (const kind of ['full', 'log', null] as const) {
    await write(cluster, 'lost');
    const file = kind === null ? location : (await cluster.files(kind)).at(-1);
    fs.rmSync(String(file), { recursive: true });
    const { contents } = await write(cluster, `after the loss of ${kind}`);
    cluster.aheadMillis += 30_000;
    await cluster.ship();
    assert.equal(cluster.warnings.splice(0), ['files were lost']);
    assert.equal(await cluster.restored({}), contents);
  }
  // Nothing is written, and nothing is lost.
  cluster.aheadMillis += 30_000;
  cluster.store.isListFailing = true;
  await cluster.ship();
  assert.match(String(cluster.shipper.error), 'the store is away');
  assert.is(cluster.shipper.ageMillis, null);
  cluster.store.isListFailing = false;
  await cluster.ship();
  assert.equal(cluster.warnings, []);
});

test('a lost file of the log is noticed however old it is', async () => {
  await using cluster = await ShippedCluster.start();
  await write(cluster, 'first');
  for (const isDropped of [false, true]) {
    await write(cluster, 'lost');
    const file = String((await cluster.files('log')).at(-1));
    cluster.aheadMillis += 30_000;
    const { contents } = await write(cluster, 'after a check');
    if (isDropped) cluster.droppedUpTo = cluster.shipper.index - 1;
    fs.rmSync(file);
    cluster.aheadMillis += 30_000;
    await cluster.ship();
    assert.equal(await cluster.restored({}), contents);
    assert.is((await cluster.files('full')).length, isDropped ? 2 : 1);
  }
});

test('a store that takes no more files is pruned all the same', async () => {
  await using cluster = await ShippedCluster.start();
  await write(cluster, 'first');
  const [full = ''] = await cluster.files('full');
  for (let day = 1; day <= 6; day++) {
    fs.copyFileSync(full, full.replace(/-\d{8}T/, `-2020010${day}T`));
  }
  cluster.store.failing = /./;
  await cluster.client.put('a', 'b');
  assert.match(await messageOf(cluster.ship()), 'the store is away');
  // The schedule takes four within the retention, and needs one from before it.
  assert.equal((await cluster.files('full')).slice(4), [full]);
});

test('a full backup is stored only when the log has reached it', async () => {
  await using cluster = await ShippedCluster.start();
  await write(cluster, 'one');
  cluster.aheadMillis += hourMillis;
  // It is committed after the round has read the log, and before the backup begins.
  cluster.beforeBackup = () => cluster.client.put('in', 'between');
  const verified = new Promise<void>((resolve) => {
    cluster.afterBackup = resolve;
  });
  await cluster.shipper.ship();
  await verified;
  assert.is(cluster.store.uploads.filter((name) => name.includes('/full/')).length, 1);
  await cluster.ship();
  assert.is((await cluster.files('full')).length, 2);
});

test('the retention keeps its whole time, and nothing is deleted while backups fail', async () => {
  await using cluster = await ShippedCluster.start();
  const moments: Awaited<ReturnType<typeof write>>[] = [];
  for (let hour = 0; hour < 7; hour++) {
    cluster.aheadMillis = hour * hourMillis;
    // A server sends at most four backups within five seconds.
    if (hour % 3 === 2) await cluster.run(cluster.data);
    moments.push(await write(cluster, `hour ${hour}`));
  }
  // 3.5 hours back from the sixth needs the backup of the second.
  const kept = await cluster.files('full');
  const [span, ...others] = await restorableSpans(cluster.folder);
  assert.equal([kept.length, span?.from.revision, others], [5, moments[2]?.revision, []]);
  assert.is((await cluster.files('log')).length, 4);
  assert.equal(await cluster.restored({ revision: moments[3]?.revision }), moments[3]?.contents);

  await cluster.run(cluster.data);
  cluster.store.failing = /\/full\//;
  cluster.aheadMillis += 1000 * hourMillis;
  await write(cluster, 'much later');
  assert.match(cluster.failures.join(), 'the store is away');
  assert.equal(await cluster.files('full'), kept);
  // A clock that is far ahead deletes only one backup for each new one.
  cluster.store.failing = null;
  cluster.aheadMillis += 61_000;
  await cluster.ship();
  assert.equal([cluster.shipper.error, (await cluster.files('full'))[0]], [null, kept[1]]);
});

test('encrypted files show nothing, and need a private key', async () => {
  await using cluster = await ShippedCluster.start();
  const keysOf = (text: string) => {
    fs.writeFileSync(path.join(cluster.directory, 'key'), text);
    return readBackupKeys(path.join(cluster.directory, 'key'));
  };
  const [own, other] = [await generateBackupKey(), await generateBackupKey()];
  cluster.useKeys(await keysOf(own.publicKey));
  await cluster.client.put('large', Buffer.alloc(300_000, 'secret'));
  await write(cluster, 'one');
  const { contents } = await write(cluster, 'two');
  const files = [...(await cluster.files('full')), ...(await cluster.files('log'))];
  for (const file of files) assert.match(fs.readFileSync(file, 'latin1'), /^age-enc(?!.*secret)/s);
  assert.match(await messageOf(cluster.restored({})), 'has no private key for these backups');
  cluster.useKeys(null);
  assert.match(await messageOf(cluster.restored({})), 'is encrypted: give its key file');
  const uploads = cluster.store.uploads.length;
  assert.match(await messageOf(cluster.ship()), 'give this server backup-key-file too');
  assert.is(cluster.store.uploads.length, uploads);
  cluster.useKeys(await keysOf(other.text + own.text));
  assert.equal(await cluster.restored({}), contents);
  flipByte(String(files.at(-1)));
  assert.match(await messageOf(cluster.restored({})), 'the last time that can be restored');
  for (const text of ['', own.text.replace(/.\n$/, '\n')]) {
    assert.match(
      await messageOf(keysOf(text)),
      /key is no key file: quorate snapshot key makes one$/,
    );
  }
});

test('a copy of the cluster neither continues its backups, nor is mixed into them', async () => {
  await using cluster = await ShippedCluster.start();
  await write(cluster, 'one');
  await write(cluster, 'shared');
  await cluster.stop();
  const copy = `${cluster.data}-copy`;
  fs.cpSync(cluster.data, copy, { recursive: true });
  // Both have begun to ship before the other one wrote anything.
  const logs = `${cluster.folder.location}/log`;
  await cluster.run(copy);
  fs.cpSync(logs, `${logs}-shared`, { recursive: true });
  await write(cluster, 'of the copy');
  await write(cluster, 'more of the copy');
  const foreign = String((await cluster.files('log')).at(-1));
  fs.renameSync(logs, `${logs}-copy`);
  fs.renameSync(`${logs}-shared`, logs);
  await cluster.run(cluster.data);
  cluster.replaceShipper();
  await write(cluster, 'of the original');
  fs.copyFileSync(foreign.replace(logs, `${logs}-copy`), foreign);
  assert.match(await messageOf(cluster.restored({})), /\(revision 4\): .* a copy of this cluster$/);
  for (const writes of [0, 10]) {
    for (let i = 0; i < writes; i++) await cluster.client.put('beyond', 'the copy');
    cluster.replaceShipper();
    assert.match(await messageOf(cluster.ship()), 'a copy of this cluster has written to');
  }
  // The entry to compare is gone, but later ones are older than the file.
  fs.renameSync(foreign, foreign.replace(/-\d{4}(?=\d{4}T)/, '-2999'));
  cluster.droppedUpTo = (await cluster.client.status()).appliedIndex - 1;
  cluster.replaceShipper();
  assert.match(await messageOf(cluster.ship()), 'a copy of this cluster has written to');
});

test('a request to restore is carried out by one server, once', async () => {
  await using cluster = await ShippedCluster.start();
  // The full backup then has this write, so that the first file of the log is not needed.
  cluster.beforeBackup = () => cluster.client.append('early');
  await write(cluster, 'one');
  const { contents } = await write(cluster, 'two');
  const dataOf = (id: string): string => path.join(cluster.directory, id);
  const request = (id: string, folder = cluster.folder) =>
    restoreOnce(folder, { id, data: dataOf(id), target: {} }, cluster.listener);
  const root = await BackupFolder.open(cluster.directory);
  assert.match(await messageOf(request('a', root)), `the lost cluster: ${cluster.folder.location}`);

  // A failed restore does not use it up, and it stays with its server.
  const file = String((await cluster.files('log')).at(-1));
  flipByte(file);
  assert.match(await messageOf(request('a')), 'cannot be used');
  flipByte(file);
  const elsewhere = { id: 'a', data: dataOf('other'), target: {} };
  fs.mkdirSync(`${elsewhere.data}/log`, { recursive: true });
  const moved = restoreOnce(cluster.folder, elsewhere, cluster.listener);
  assert.match(await messageOf(moved), 'is not empty');
  assert.equal(fs.readdirSync(elsewhere.data), ['log']);
  const byHand = { id: 'a', data: dataOf('a'), target: { revision: 2 } };
  await restoreToPoint(cluster.folder, byHand, cluster.listener);
  assert.match(await messageOf(request('a')), 'is not empty');
  fs.rmSync(dataOf('a'), { recursive: true });
  // This is left if the server is killed while it writes its directory.
  fs.mkdirSync(`${dataOf('a')}/log`, { recursive: true });
  fs.writeFileSync(`${dataOf('a')}/backup.key`, 'of the operator');
  assert.match(await messageOf(request('a')), 'is not empty');
  fs.rmSync(`${dataOf('a')}/backup.key`);
  const downloads = temporaryNameFor('restore', dataOf('a'));
  fs.mkdirSync(downloads);
  const claims = await Promise.all(['b', 'a', 'c'].map((id) => request(id)));
  assert.equal(
    claims.map(({ server, hasRestored }) => `${server} ${hasRestored}`),
    ['a false', 'a true', 'a false'],
  );
  assert.not.ok(fs.existsSync(downloads));
  // This is left if it is killed just before the end.
  fs.writeFileSync(String(claims[1]?.file), JSON.stringify({ ...claims[1], done: false }));
  assert.ok((await request('a')).hasRestored);
  const corrected = { id: 'a', data: dataOf('a'), target: { revision: 2 } };
  const second = restoreOnce(cluster.folder, corrected, cluster.listener);
  assert.match(await messageOf(second), 'is not empty');
  await cluster.run(dataOf('a'));
  assert.equal(await contentsOf(cluster.client), contents);
  await cluster.stop();
  fs.rmSync(dataOf('a'), { recursive: true });
  assert.not.ok((await request('a')).hasRestored);
  assert.equal(['a', 'b', 'c'].map(dataOf).filter(fs.existsSync), []);

  fs.truncateSync(String(claims[0]?.file), 9);
  assert.match(await messageOf(request('a')), 'restore-to-end.json is damaged: delete it');
  fs.rmSync(String(claims[0]?.file));
  const race = await Promise.all(['a', 'b', 'c'].map((id) => request(id)));
  assert.is(race.filter(({ hasRestored }) => hasRestored).length, 1);
});

test('nothing counts as restorable before the first full backup is stored', async () => {
  await using cluster = await ShippedCluster.start();
  const begun = new Promise<(value: null) => void>((resolve) => {
    cluster.beforeBackup = () => new Promise((resume) => resolve(resume));
  });
  const { shipper } = cluster;
  for (let round = 0; round < 3; round++) await shipper.ship();
  assert.equal([shipper.ageMillis, shipper.error], [null, 'the first full backup is not complete']);
  (await begun)(null);
  await cluster.ship();
  assert.is(shipper.error, null);
  assert.type(shipper.ageMillis, 'number');
});

test('uploads go on during a long listing, also after a change of the leader', async () => {
  await using cluster = await ShippedCluster.start();
  for (const text of ['one', 'two', 'three']) await write(cluster, text);
  const end = cluster.shipper.index;
  let resume = (): void => {};
  const listed = new Promise<void>((resolve) => {
    resume = resolve;
  });
  cluster.store.beforeLogList = async (after) => Number(after) < end && listed;
  cluster.replaceShipper();
  for (const text of ['four', 'five']) {
    const { index } = await cluster.client.put('a', text);
    while (!(await cluster.shipper.ship()));
    assert.ok(cluster.shipper.index >= index && cluster.shipper.checking !== null);
  }
  resume();
  await cluster.ship();
  assert.equal([cluster.shipper.error, cluster.warnings], [null, []]);
});

test('the loss of the last files, or of the record of the end, is an error', async () => {
  await using cluster = await ShippedCluster.start();
  await write(cluster, 'in the full backup');
  const { revision, contents } = await write(cluster, 'lost');
  const [logs, record] = [`${cluster.folder.location}/log`, `${cluster.folder.location}/end.json`];
  fs.renameSync(logs, `${logs}-lost`);
  assert.match(await messageOf(cluster.restored({})), /\(revision 2\): the log after entry/);
  fs.rmSync(record);
  assert.match(await messageOf(cluster.restored({})), `${record} is missing or damaged`);
  fs.renameSync(`${logs}-lost`, logs);
  assert.equal(await cluster.restored({ revision }), contents);
  // The next check misses the record, and the round after it writes the record again.
  cluster.aheadMillis += 30_000;
  for (let round = 0; round < 2; round++) await cluster.ship();
  assert.equal([await cluster.restored({}), cluster.warnings], [contents, []]);
});

test('backups that version 0.1.0 and this one wrote in turn are restored whole', async () => {
  await using cluster = await ShippedCluster.start();
  const record = `${cluster.folder.location}/end.json`;
  const allFiles = async () => [...(await cluster.files('full')), ...(await cluster.files('log'))];
  for (const isOld of [true, false, true, false]) {
    const [before, recorded] = [await allFiles(), fs.existsSync(record) && fs.readFileSync(record)];
    cluster.replaceShipper();
    await write(cluster, 'one');
    const { contents } = await write(cluster, `by an old server: ${isOld}`);
    if (isOld) {
      const added = (await allFiles()).filter((file) => !before.includes(file));
      for (const file of added) fs.renameSync(file, file.replace(/(\/\d{16}-)0/, '$1'));
      if (recorded) fs.writeFileSync(record, recorded);
      else fs.rmSync(record);
    }
    assert.equal(await cluster.restored({}), contents);
    assert.match(cluster.warnings.splice(0).join(), isOld ? /^an earlier version/ : /^$/);
  }
  assert.is((await cluster.files('full')).length, 1);
});

test('an agent ends when a round hangs', async () => {
  await using cluster = await ShippedCluster.start();
  const { folder, directory: temporaryDirectory } = cluster;
  const clock = new FakeClock();
  const readLog = () => new Promise<never>(() => {});
  const agent = runAgent(
    { clusterId: '', everyMillis: hourMillis, retentionMillis: hourMillis },
    {
      folder,
      readLog,
      temporaryDirectory,
      server: { accept: () => false, clusterId: null },
      report: () => {},
    },
    clock,
  );
  clock.pass(600_000);
  const ended = await Promise.race([messageOf(agent), cluster.client.put('a', 'later event')]);
  assert.is(ended, 'the store does not answer');
});

/** A copy ships five writes and a full backup, while the shipper of the cluster keeps running. */
async function shipFromCopy(cluster: ShippedCluster): Promise<void> {
  await write(cluster, 'shared');
  const { shipper } = cluster;
  await cluster.stop();
  fs.cpSync(cluster.data, `${cluster.data}-copy`, { recursive: true });
  await cluster.run(`${cluster.data}-copy`);
  cluster.replaceShipper();
  for (let i = 0; i < 5; i++) await write(cluster, `${i} of the copy`);
  cluster.shipper.fullAt = 0;
  await cluster.ship();
  await cluster.run(cluster.data);
  cluster.shipper = shipper;
  cluster.aheadMillis += 30_000;
}

test('a running shipper notices a copy that is ahead', async () => {
  await using cluster = await ShippedCluster.start();
  await shipFromCopy(cluster);
  assert.match(await messageOf(cluster.ship()), 'a copy of this cluster has written to');
});

test('a full backup follows the files of a copy that is behind', async () => {
  await using cluster = await ShippedCluster.start();
  await shipFromCopy(cluster);
  for (let i = 0; i < 50; i++) await cluster.client.put('beyond', 'the copy');
  const { contents } = await write(cluster, 'of the original');
  assert.equal(await cluster.restored({}), contents);
});

test('a second shipper of the same cluster is no copy', async () => {
  await using cluster = await ShippedCluster.start();
  await write(cluster, 'one');
  const { shipper } = cluster;
  cluster.replaceShipper();
  await write(cluster, 'two');
  cluster.aheadMillis += 30_000;
  await shipper.ship();
  assert.equal([shipper.error, shipper.takingFull], [null, null]);
});

test('the retention deletes incomplete files, but not the copies of an operator', async () => {
  await using cluster = await ShippedCluster.start();
  await write(cluster, 'one');
  const [full] = await cluster.files('full');
  const files = [`${full}`, `${full}.0123456789ab.tmp`, `${full}.keep`];
  for (const file of files) fs.writeFileSync(file, '');
  await cluster.folder.prune([], 1000);
  assert.equal(files.map(fs.existsSync), [false, false, true]);
});

test.run();
