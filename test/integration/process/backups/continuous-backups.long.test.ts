/**
 * Continuous backups as an operator uses them, with real servers and a real MinIO: the drills of
 * docs/guides/backups.md, after writes during which leaders were killed. The steps share one
 * cluster. It has three servers in a soak, and otherwise one.
 */

// time limit: 400 s

import * as fs from 'node:fs';
import * as path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { ZooKeeperClient } from '../../../../src/addons/zookeeper/migrate/zookeeper-client.ts';
import { Rng } from '../../../../src/core/base/rng.ts';
import { type Client, connect } from '../../../../src/service/client/connect.ts';
import type { RestorableSpan } from '../../../../src/service/tools/backup/continuous/backup-folder.ts';
import { testWith } from '../../../requirements.ts';
import { sample, soakWith } from '../../../soak.ts';
import { assertLines, quorate } from '../../../support/process/commands.ts';
import { Servers } from '../../../support/process/servers.ts';
import { createTestServer } from '../../../support/server/test-server.ts';
import { Minio, minio } from './minio.ts';

const test = testWith(minio);
const seed = Number(process.env['SEED'] ?? Date.now() % 1_000_000);
const rng = new Rng(seed);

const serverCount = sample(1, 3);

let s3: Minio;
let servers: Servers;
let client: Client;
let location: string;
let keyFile: string;
/** The revision that ends each round of the load, which has one record and one znode. */
const rounds: number[] = [];

test.before(async () => {
  s3 = await Minio.start();
  servers = new Servers(['--stabilisation', '300']);
  location = `${s3.bucket}/präfix`;
  keyFile = path.join(servers.directory, 'backup.key');
});

test.after(async () => {
  await servers?.stopAll();
  await s3?.[Symbol.asyncDispose]();
});

function settings(...more: readonly string[]) {
  const flags = ['--backup-to', location, '--backup-key-file', keyFile, ...more];
  return { flags, environment: s3.environment };
}

async function run(...words: readonly string[]): Promise<string> {
  const { code, out, err } = await quorate(words, { ...settings(), millis: 60_000 });
  assert.equal([code, err], [0, ''], `quorate ${words.join(' ')}`);
  return out;
}

async function listed(): Promise<{ location: string; spans: readonly RestorableSpan[] }[]> {
  return JSON.parse(await run('snapshot', 'list', location, '--json'));
}

/** Only the store shows what has arrived there. */
async function untilShipped(revision: number): Promise<void> {
  for (let tries = 0; tries < 20; tries++) {
    await sleep(2000);
    if (Number((await listed())[0]?.spans.at(-1)?.to.revision) >= revision) return;
  }
  assert.unreachable(`revision ${revision} was not shipped`);
}

function zooKeeperAt(targets: readonly string[]): Promise<ZooKeeperClient> {
  const plain = { tls: null, user: null, isPrivate: false };
  return ZooKeeperClient.connect({ targets, timeoutMillis: 15_000, ...plain });
}

async function keysOf(source: Client, revision = 0): Promise<readonly string[]> {
  const lines: string[] = [];
  for await (const pair of source.rangeAll({ prefix: '' }, revision > 0 ? { revision } : {})) {
    lines.push(`${Buffer.from(pair.key)}=${Buffer.from(pair.value)} at ${pair.modRevision}`);
  }
  return lines;
}

/** Writes rounds, and beside them puts that share entries. */
async function load(count: number, meanwhile: () => Promise<void>): Promise<void> {
  const other = await servers.client();
  let isOver = false;
  const puts = async (): Promise<void> => {
    for (let value = 0; !isOver; value++) {
      await Promise.all([1, 2, 3].map(() => other.put(`load/${rng.below(50)}`, String(value))));
      await sleep(sample(40, 2));
    }
  };
  const putting = puts();
  const zk = await zooKeeperAt(servers.running.map(({ address }) => address));
  for (let left = count; left > 0; left--) {
    await client.append(`round ${rounds.length}`);
    await zk.create(`/round-${rounds.length}`, Buffer.from('data'));
    rounds.push((await client.put('round', String(rounds.length))).revision);
  }
  await zk.close();
  await meanwhile();
  isOver = true;
  await putting;
}

/** Restores a copy, as the page says, and runs it in this process. */
async function copyAt(...target: readonly string[]) {
  const data = fs.mkdtempSync(path.join(servers.directory, 'copy-'));
  const names = ['--data', data, '--id', 'copy', '--cluster', 'copy'];
  await run('snapshot', 'restore', location, '--key-file', keyFile, ...names, ...target);
  return createTestServer({ id: 'copy', cluster: 'copy', data });
}

test('the log has no gap after leaders were killed under load', async () => {
  assert.match(await run('snapshot', 'key', keyFile), /has the key age1/);
  for (let id = 1; id <= serverCount; id++) await servers.add(`server${id}`, settings());
  await servers.untilVoters(serverCount);
  await servers.until('a full backup', ({ backup }) => backup?.server != null, 60_000);
  client = await servers.client();
  for (let kills = sample(1, 5); kills > 0; kills--) {
    await load(sample(15, 200), async () => {
      const leader = await servers.leader();
      await leader.kill();
      await servers.start(leader, settings());
    });
  }
  await load(15, async () => {});
  await untilShipped(Number(rounds.at(-1)));
  assert.match(await run('snapshot', 'list', location), /^s3:.*\n.*FROM.*\nrestorable .* 1\n$/);
  const status = await run('status', '-t', (await servers.leader()).address);
  assert.match(status, /^backups +last full one .* ago, server\d ships the log$/m);
});

test('random revisions have the keys, znodes and records that the cluster had then', async () => {
  for (let left = sample(1, 20); left > 0; left--) {
    const isRound = left % 2 === 0;
    const last = Number(rounds.at(-1));
    const revision = isRound ? Number(rounds[rng.below(rounds.length)]) : rng.between(2, last);
    await using copy = await copyAt('--to-revision', String(revision));
    await using reader = await connect({ server: copy });
    const why = `revision ${revision} of SEED=${seed}`;
    assert.equal(await keysOf(reader), await keysOf(client, revision), why);
    const zk = await zooKeeperAt(copy.addresses);
    const znodes = (await zk.children('/')).filter((name) => name.startsWith('round-'));
    await zk.close();
    const { records } = await reader.read({ limit: 10_000 });
    const done = rounds.filter((each) => each <= revision).length;
    // Between two rounds, the next one may have its record, and then its znode.
    const allowed = ['0,0', ...(rounds.includes(revision) ? [] : ['1,0', '1,1'])];
    assert.ok(allowed.includes(`${records.length - done},${znodes.length - done}`), why);
    const texts = records.map(({ data }) => String(Buffer.from(data)));
    assert.equal(
      texts,
      [...texts.keys()].map((at) => `round ${at}`),
      why,
    );
    assert.equal(znodes, [...znodes.keys()].map((at) => `round-${at}`).sort(), why);
  }
});

test('drill: undo a wrong deletion', async () => {
  const wanted = (await keysOf(client)).map((line) => line.split(' at ')[0]);
  const { revision } = await client.delete({ prefix: 'load/' });
  await client.compact(revision);
  await untilShipped(revision);
  await using copy = await copyAt('--to-revision', String(revision - 1));
  const file = path.join(servers.directory, 'keys.jsonl');
  await run('export', 'load/', '-t', String(copy.addresses[0]), '-o', file);
  await run('import', file, '-t', (await servers.leader()).address);
  assert.equal(
    (await keysOf(client)).map((line) => line.split(' at ')[0]),
    wanted,
  );
});

soakWith(minio)('wrong buckets, keys and credentials are errors of one line', async () => {
  const wrongLogin = { ...s3.environment, AWS_SECRET_ACCESS_KEY: 'wrong' };
  const restore = ['snapshot', 'restore', location, '--data', path.join(servers.directory, 'no')];
  for (const [words, environment, line] of [
    [['snapshot', 'list', 's3://missing'], s3.environment, /s3:..missing: .*bucket does not exist/],
    [['snapshot', 'list', location], wrongLogin, /signature/],
    [restore, s3.environment, /is encrypted: give its key file/],
  ] as const) {
    assertLines((await quorate(words, { environment })).err, [line]);
  }
});

soakWith(minio)('a store that hangs raises an alarm, stops no write, and gets all', async () => {
  s3.setPaused(true);
  await load(50, async () => {
    await servers.until('an alarm', ({ backup }) => backup?.error != null);
    await load(50, async () => {});
  });
  s3.setPaused(false);
  await servers.until('no alarm', ({ backup }) => backup?.error === null);
  await untilShipped(Number(rounds.at(-1)));
  assert.is((await listed())[0]?.spans.length, 1);
});

test('drill: rebuild a lost cluster from S3, with all but the last five seconds', async () => {
  const lock = await client.lock('work');
  await lock.release();
  const wanted = await keysOf(client);
  // This is the promise under test.
  await sleep(5000);
  await Promise.all(servers.all.map((server) => server.kill()));
  for (const { data } of servers.all) fs.rmSync(data, { recursive: true });

  const [lost] = await listed();
  const order = settings('--expect', String(serverCount), '--restore-from', String(lost?.location));
  await Promise.all(servers.all.map((server) => servers.start(server, order)));
  await servers.untilVoters(serverCount);
  const restorers = servers.all.filter(({ lines }) => {
    return lines.some(({ msg }) => msg === 'restored from the backups');
  });
  assert.is(restorers.length, 1);
  // The client of the lost cluster goes on with the new one.
  assert.equal(await keysOf(client), wanted);
  assert.ok((await (await servers.client()).lock('work')).token > lock.token);
  await servers.until('a full backup', ({ backup }) => backup?.server != null, 60_000);
  assert.is((await listed()).length, 2);

  // The setting stays, and the order is used up. Not even an empty cluster is created.
  await Promise.all(servers.all.map((server) => server.kill()));
  const [first] = restorers as [(typeof restorers)[number]];
  fs.rmSync(first.data, { recursive: true });
  const from = first.lines.length;
  await first.start(settings('--leader', '--restore-from', String(lost?.location)));
  await first.says('the order to restore is taken: this server restores nothing', { from });
  const waiting = await servers.until('it waits', ({ self }) => self.role === 'joining');
  assert.match(String(waiting.self.waitingFor), 'or delete the file of the order');
  assert.not.ok(fs.existsSync(`${first.data}/log`));
});

test.run();
