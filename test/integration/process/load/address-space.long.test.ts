/**
 * A server whose address space is limited, as by `ulimit -v`.
 */

import { spawnSync } from 'node:child_process';
import * as assert from 'uvu/assert';
import { linux, testWith, tool } from '../../../requirements.ts';
import { Servers } from '../../../support/process/servers.ts';

const test = testWith(linux, tool('prlimit', 'system'));

const limited = ['prlimit', `--as=${16 * 2 ** 30}`, '--'];

test('in 16 GiB of addresses a server says what it needs, and then it serves', async () => {
  const servers = new Servers();
  try {
    const words = ['env', 'NODE_OPTIONS=--disable-wasm-trap-handler', ...limited];
    const server = await servers.place('server1', { ip: '127.0.0.1', words });
    const start = [process.execPath, 'bin/quorate.js', 'start', '--listen', 'no address'];
    const { stderr } = spawnSync('prlimit', [...limited.slice(1), ...start], { encoding: 'utf8' });
    assert.match(stderr, `ulimit -v`);
    assert.match(stderr, String(words[1]));
    await servers.start(server);
    await (await servers.client()).put('a', 'b');
  } finally {
    await servers.stopAll();
  }
});

test.run();
