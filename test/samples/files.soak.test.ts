/**
 * This build starts on the data directory that was kept for 0.1.0, and restores its unencrypted
 * backups. The directory is that of a killed server, so a part of its state is only in the log.
 * formats.long.test.ts has the samples of all formats, and writes new ones.
 */

// Left to the soak, because it starts three servers. Run it after a change of a format.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Client } from '../../src/service/client/client.ts';
import { testWith, tool } from '../requirements.ts';
import { quorate } from '../support/process/commands.ts';
import { type ServerProcess, withServers } from '../support/process/servers.ts';
import { samplesNamed } from './releases.ts';

const test = testWith(tool('tar', 'system'));

const archive = 'files.tar.gz';
const day = 86_400_000;
const textOf = (bytes?: Uint8Array): string => Buffer.from(bytes ?? []).toString();

async function succeed(...words: readonly string[]): Promise<string> {
  const { code, out, err } = await quorate(words);
  assert.is(code, 0, err);
  return out;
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

for (const path of samplesNamed(archive)) {
  for (const source of ['sample', 'backup', 'backups']) {
    test(`reads "${source}" in ${path}`, () =>
      withServers([], async (servers) => {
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
