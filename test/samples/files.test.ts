/**
 * This build starts on the data directory of each release, and restores its backups. The directory
 * is that of a killed server, so a part of its state is only in the log. The codecs' tests read the
 * samples of messages (support/codecs/codec-suite.ts).
 */

// soak only: it starts three servers for each release. Run it after a change of a format

import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Client } from '../../src/client/client.js';
import { testWith, tool } from '../requirements.js';
import { quorate } from '../support/process/commands.js';
import { type ServerProcess, Servers } from '../support/process/servers.js';
import { isAddingSamples, newSample, samplesNamed } from './releases.js';

const test = testWith(tool('tar', 'system'));

const archive = 'files.tar.gz';
const day = 86_400_000;
const textOf = (bytes?: Uint8Array): string => Buffer.from(bytes ?? []).toString();

async function succeed(...words: readonly string[]): Promise<string> {
  const { code, out, err } = await quorate(words);
  assert.is(code, 0, err);
  return out;
}

/** Writes something of each part of the state, with names that begin with `place`. */
async function fill(client: Client, { address }: ServerProcess, place: string): Promise<void> {
  await client.put(`${place}/colour`, 'blue');
  await client.put(`${place}/colour`, 'grün');
  await client.put(`${place}/large`, 'x'.repeat(20_000));
  await client.put(`${place}/deleted`, '');
  await client.delete(`${place}/deleted`);
  await client.put(`${place}/leased`, '', { lease: await client.grantLease({ ttlMillis: day }) });
  await client.appendBatch(['one', 'two', 'three'], { stream: place });
  await client.append('four', { stream: place, key: 'ann' });
  await client.trim(2, { stream: place });
  const stop = new AbortController();
  await client.consume({ stream: place, group: 'workers', signal: stop.signal }, async (job) => {
    await job.ack();
    if (job.seq === 4) stop.abort();
  });
  await client.append('five', { stream: place });
  await succeed('zk', 'set', `/${place}/node`, 'tea', '-t', address);
  await succeed('role', 'add', place, '-t', address);
  await succeed('user', 'add', place, '-t', address);
}

async function assertFilled(client: Client, { address }: ServerProcess, place: string) {
  const { keys } = await client.range({ prefix: `${place}/` });
  assert.equal(
    keys.map(({ key, value, version }) => [textOf(key), textOf(value), version]),
    [
      [`${place}/colour`, 'grün', 2],
      [`${place}/large`, 'x'.repeat(20_000), 1],
      [`${place}/leased`, '', 1],
    ],
  );
  assert.is((await client.leaseStatus(keys[2]?.lease ?? 0))?.ttlMillis, day);
  const { records } = await client.read({ stream: place });
  const lines = records.map(({ seq, data }) => `${seq} ${textOf(data)}`);
  assert.equal(lines, ['2 two', '3 three', '4 four', '5 five']);
  assert.is((await client.read({ stream: place, key: 'ann' })).records[0]?.seq, 4);
  assert.is((await client.groups({ stream: place }))[0]?.firstOpenSeq, 5);
  assert.is((await succeed('zk', 'get', `/${place}/node`, '-t', address)).trim(), 'tea');
  assert.match(await succeed('role', 'list', '-t', address), place);
  assert.match(await succeed('user', 'list', '-t', address), place);
}

async function withServers(work: (servers: Servers) => Promise<void>): Promise<void> {
  const servers = new Servers();
  await work(servers).finally(() => servers.stopAll());
}

async function writeSamples(servers: Servers): Promise<void> {
  const at = (name: string): string => join(servers.directory, name);
  mkdirSync(at('backups'));
  const flags = ['--backup-to', at('backups'), '--host-id', 'sample'];
  const server = await servers.add('sample', { flags });
  const client = await servers.client();
  await fill(client, server, 'store');
  // A stop writes a checkpoint.
  await server.stop();
  await servers.start(server, { flags });
  await fill(client, server, 'log');
  await succeed('snapshot', 'save', at('backup'), '-t', server.address);
  const { revision } = await client.put('last', '');
  const restore = ['snapshot', 'restore', at('backups'), '--data', at('trial')];
  // It ends when the log is shipped up to there.
  for (let tries = 1; (await quorate([...restore, '--to-revision', `${revision}`])).code !== 0; ) {
    assert.ok(tries++ < 100, server.tail());
  }
  await server.kill();
  const words = ['-czf', newSample(archive), '-C', servers.directory];
  const leftOut = ['lock', '*.mdb-lock', 'reserve'].map((name) => `--exclude=${name}`);
  execFileSync('tar', [...words, ...leftOut, 'sample', 'backup', 'backups']);
}

if (isAddingSamples) await withServers(writeSamples);

for (const path of samplesNamed(archive)) {
  for (const source of ['sample', 'backup', 'backups']) {
    test(`reads "${source}" in ${path}`, () =>
      withServers(async (servers) => {
        const { directory } = servers;
        execFileSync('tar', ['-xzf', path, '-C', directory, '--no-same-owner', source]);
        const server = await servers.place('sample');
        if (source === 'sample') await succeed('verify', server.data);
        else await succeed('snapshot', 'restore', join(directory, source), '--data', server.data);
        await servers.start(server);
        const client = await servers.client();
        for (const place of ['store', 'log']) await assertFilled(client, server, place);
        assert.is((await client.get('last')) === null, source === 'backup');
        await client.put('new', 'value');
      }));
  }
}

test.run();
