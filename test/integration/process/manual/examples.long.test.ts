/**
 * The programs of docs/examples for our library, against three real servers: each does what its
 * head says, also while leaders and programs are killed.
 */

// time limit: 240 s

import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import * as Y from 'yjs';
import { freePort } from '../../../support/process/free-port.ts';
import { Example, servers, waitMillisMax, withoutLeader } from './example.ts';

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

test('leader: one leads, the next goes on where it ended', async () => {
  const one = new Example('leader.mjs', 'one');
  await one.says(/one counted to 2\n/);
  const two = new Example('leader.mjs', 'two');
  await two.says(/two stands by/);
  await one.says(/one counted to 5\n/);
  assert.not.match(two.out, /leads/);
  one.process.kill('SIGTERM');
  const last = Number([...(await one.end()).matchAll(/counted to (\d+)/g)].at(-1)?.[1]);
  await two.says(/two leads, token \d+\ntwo counted to \d+\n/);
  assert.is(Number(/counted to (\d+)/.exec(two.out)?.[1]), last + 1);
  two.process.kill('SIGTERM');
  await two.end();
});

test('daily job: started everywhere, done once', async () => {
  const all = [1, 2, 3].map(() => new Example('daily-job.mjs'));
  const said = await Promise.all(all.map((one) => one.end()));
  assert.is(said.filter((out) => out.startsWith('wrote')).length, 1, said.join(''));
  assert.match(await new Example('daily-job.mjs').end(), /was written before/);
  const client = await servers.client();
  assert.is((await client.read({ stream: 'reports' })).records.length, 3);
});

test('the programs in TypeScript for our client have at most 25 lines', () => {
  const files = readdirSync('docs/examples').filter((file) => /^(?!zk-).*\.ts$/.test(file));
  assert.is(files.length, 4);
  for (const file of files) {
    const lines = readFileSync(`docs/examples/${file}`, 'utf8').trimEnd().split('\n');
    assert.ok(lines.length <= 25, `${file} has ${lines.length} lines`);
  }
});

test('job queue: each job has one result, although producer, worker and leader die', async () => {
  const client = await servers.client();
  const names = Array.from({ length: 120 }, (_, i) => `job${i + 1}`);
  const producer = new Example('job-queue.ts', ...names);
  await producer.says(/job10 is job 10\n/);
  await producer.kill();
  const doomed = new Example('job-queue.ts');
  await doomed.says(/working on job1,/);
  await doomed.kill();
  const workers = [new Example('job-queue.ts'), new Example('job-queue.ts')];
  const again = new Example('job-queue.ts', ...names);
  await Promise.race(workers.map((worker) => worker.says(/working on/)));
  await withoutLeader(() => again.end());
  assert.is(again.out, names.map((name, i) => `${name} is job ${i + 1}\n`).join(''));
  const signal = AbortSignal.timeout(waitMillisMax);
  for await (const _ of client.follow({ stream: 'results', from: names.length, signal })) break;
  // Nothing is left that could give another result.
  const [group] = await client.groups({ stream: 'jobs' });
  assert.is(group?.firstOpenSeq, names.length + 1);
  const { records } = await client.read({ stream: 'results' });
  assert.equal(
    records.map(({ data }) => text(data)).sort(),
    names.map((name) => name.toUpperCase()).sort(),
  );
  await Promise.any(workers.map((worker) => worker.says(/delivery 2/)));
});

test('service discovery: readers see exactly the instances that are alive', async () => {
  const start = (...words: string[]) => new Example('service-discovery.ts', ...words);
  const [reader, doomed, a, b] = [start(), start(), start('a:1'), start('b:1'), start('c:1')];
  await Promise.all([reader, doomed].map((one) => one.says(/\[a:1, b:1, c:1\]\n$/)));
  await Promise.all([doomed.kill(), a.kill()]);
  // This one loses its lease, and must register again.
  b.process.kill('SIGSTOP');
  const late = start();
  await withoutLeader(() => Promise.all([reader, late].map((one) => one.says(/\[c:1\]\n$/))));
  b.process.kill('SIGCONT');
  await Promise.all([reader, late].map((one) => one.says(/\[b:1, c:1\]\n$/)));
});

test('live configuration: readers get each change whole and in order', async () => {
  const start = (...words: string[]) => new Example('live-config.ts', ...words);
  const change = (version: number) => start(`a=${version}`, `b=${version}`).end();
  const [reader, doomed] = [start(), start()];
  await Promise.all([reader, doomed].map((one) => one.says(/no settings/)));
  await change(1);
  await doomed.says(/b=1/);
  await doomed.kill();
  await withoutLeader(async () => {
    await change(2);
    await reader.says(/b=2/);
  });
  const late = start();
  await late.says(/b=2/);
  await change(3);
  await Promise.all([reader, late].map((one) => one.says(/b=3\n/)));
  const lines = (...versions: number[]) =>
    versions.map((n) => `config/a=${n} config/b=${n}\n`).join('');
  assert.is(reader.out, `no settings\n${lines(1, 2, 3)}`);
  assert.is(late.out, lines(2, 3));
});

test('rate limiter: all servers together allow exactly the limit in each window', async () => {
  const start = async (limit: number, seconds: number) => {
    const port = await freePort();
    const example = new Example('rate-limiter.ts', `${port}`, `${limit}`, `${seconds}`);
    await example.says(/listening/);
    const ask = async (path: string) => {
      const response = await fetch(`http://127.0.0.1:${port}${path}`);
      await response.text();
      return response.status;
    };
    return { example, ask };
  };
  const [one, two, doomed, brief] = await Promise.all([
    start(100, 600),
    start(100, 600),
    start(100, 600),
    start(1, 1),
  ]);
  const burst = (web: typeof one) => Array.from({ length: 30 }, () => web.ask('/ann'));
  const statuses = await Promise.all(burst(doomed));
  await doomed.example.kill();
  // The leader dies while requests are in progress.
  const leader = await servers.leader();
  const answers = [one, two, one, two].flatMap(burst);
  await Promise.race(answers);
  statuses.push(...(await withoutLeader(() => Promise.all(answers), leader)));
  assert.equal(statuses.sort(), [...Array(100).fill(200), ...Array(50).fill(429)]);
  const client = await servers.client();
  assert.is(await client.add('requests/ann', 0), 150, 'each request was counted once');
  assert.is(await brief.ask('/bob'), 200);
  const signal = AbortSignal.timeout(waitMillisMax);
  for await (const _ of client.watch({ key: 'requests/bob', only: 'delete', revision: 1, signal }))
    break;
  assert.is(await brief.ask('/bob'), 200, 'a new window has begun');
});

test('documents: no edit fails or is lost when programs are killed or stop', async () => {
  assert.ok(readFileSync('docs/examples/documents.mjs', 'utf8').trimEnd().split('\n').length <= 50);
  const start = async () => {
    const port = await freePort();
    const example = new Example('documents.mjs', `${port}`);
    await example.says(/listening/);
    return { example, url: `http://127.0.0.1:${port}` };
  };
  const [lasting, killed, stopped] = [await start(), await start(), await start()];
  const edit = async (name: string, count: number) => {
    const doc = new Y.Doc();
    for (let at = 0; at < count; at++) {
      const before = Y.encodeStateVector(doc);
      doc.getText().insert(at, `${at % 10}`);
      const body = Buffer.from(Y.encodeStateAsUpdate(doc, before));
      const response = await fetch(`${lasting.url}/${name}`, { method: 'POST', body });
      assert.is(response.status, 200, await response.text());
      if (name === 'a' && at === 30) await killed.example.kill();
      if (name === 'a' && at === 60) stopped.example.process.kill('SIGTERM');
    }
    const copy = new Y.Doc();
    Y.applyUpdate(copy, await (await fetch(`${lasting.url}/${name}`)).bytes());
    assert.is(copy.getText().toString(), '0123456789'.repeat(count / 10));
  };
  await Promise.all([...'abcdef'].map((name) => edit(name, 120)));
  await stopped.example.end();
  assert.is((await fetch(`${lasting.url}/a`, { method: 'POST', body: 'no update' })).status, 400);
});

test.run();
