/**
 * `quorate dev kill-leader` and the shell's `connect`, with servers of `quorate start`: both must
 * find the server that is meant, and no other.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { filesByLsof, serverProcess } from '../../../../src/service/cli/server/kill-leader.ts';
import { connect } from '../../../../src/service/client/connect.ts';
import { testWith, tool } from '../../../requirements.ts';
import { quorate } from '../../../support/process/commands.ts';
import { freePort } from '../../../support/process/free-port.ts';
import { type ServerProcess, Servers, within } from '../../../support/process/servers.ts';

const servers = new Servers();
let leader: ServerProcess;
let other: ServerProcess;

test.before(async () => {
  leader = await servers.add('server1', { flags: ['--leader'] });
  other = await servers.add('server2', { peers: [leader.address] });
  await other.says('joined the cluster');
});

test.after(() => servers.stopAll());

test('the shell connects to a member by its name, and keeps a connection that works', async () => {
  const dead = `127.0.0.1:${await freePort()}`;
  const lines = [
    'hold backup',
    `connect ${dead}`,
    'hold backup',
    'connect server2',
    `connect http://${leader.address}/`,
  ];
  const words = ['shell', '-t', `http://${leader.address}`, '--timeout', '3s'];
  const { out } = await quorate(words, { input: `${lines.join('\n')}\n` });
  const [, failed, ...rest] = out.trim().split('\n');
  assert.match(failed ?? '', `error: no server answered at ${dead}`);
  const [first, second] = [other, leader].map(({ address }) => `connected to ${address}`);
  assert.equal(rest, ['already held', `${first}; released "backup"`, second]);
});

test('a proxy in front of the leader is not killed', async () => {
  const port = await freePort();
  const forward = `require('net').createServer((socket) => {
    const server = require('net').connect(${leader.port}, '127.0.0.1');
    socket.on('error', () => {}).pipe(server).pipe(socket);
  }).listen(${port}, '127.0.0.1', () => console.log());`;
  const proxy = spawn(process.execPath, ['-e', forward]);
  try {
    await within(20_000, 'the proxy', once(proxy.stdout, 'data'));
    const { code, err } = await quorate(['dev', 'kill-leader', '-t', `:${port}`]);
    assert.is(code, 1);
    assert.match(err, 'server1 is the leader, but is no process of yours on this machine');
    assert.equal([proxy.signalCode, leader.isRunning], [null, true]);
  } finally {
    proxy.kill();
  }
});

test('a process on this machine is not taken for a leader on another one', () => {
  const log = '/data/log/000000000001.wal';
  const files = new Map([
    [7, ['10.0.0.1:40000->10.0.0.2:5555']],
    [8, [log, '10.0.0.1:5555->10.0.0.2:40000', '10.0.0.1:5555->10.0.0.1:40001']],
    [9, ['10.0.0.1:40001->10.0.0.1:5555']],
    // It is still connected to the server here, which has named the leader.
    [10, ['10.0.0.1:40001->10.0.0.1:5555', '10.0.0.1:40000->10.0.0.2:5555']],
  ]);
  const found = [7, 9, 10, 11].map((client) => serverProcess(files, client, 'name:5555'));
  assert.equal(found, [null, 8, null, null]);
});

testWith(tool('lsof', 'system'))('without /proc, lsof finds the same process', async () => {
  await using _client = await connect({ targets: [leader.address] });
  assert.is(serverProcess(filesByLsof(), process.pid, leader.address), leader.pid);
});

test('the leader is killed, whichever server is asked', async () => {
  const { out, err } = await quorate(['dev', 'kill-leader', '-t', other.address]);
  assert.match(out, /^killed server1, /, err);
  assert.is(await leader.exit(), 'SIGKILL');
  assert.ok(other.isRunning);
});

test.run();
