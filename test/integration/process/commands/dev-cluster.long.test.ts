/**
 * `quorate dev` beyond what the README does (manual/readme.long.test.ts): it keeps data if asked,
 * brings back what was killed, and leaves no server behind, however it ends.
 */

// time limit: 180 s

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { quorate } from '../../../support/process/commands.ts';
import { freePort } from '../../../support/process/free-port.ts';
import { Running } from '../../../support/process/running.ts';
import { statusAt, within } from '../../../support/process/servers.ts';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-dev-test-'));
const environment = { ...process.env, TMPDIR: directory };
const data = path.join(directory, 'data');
const clusters: Running[] = [];

test.after(async () => {
  for (const cluster of clusters) cluster.end('SIGKILL');
  await Promise.all(clusters.map((cluster) => cluster.ended));
  fs.rmSync(directory, { recursive: true });
});

function dev(...words: readonly string[]): Running {
  const all = [process.execPath, 'bin/quorate.js', 'dev', ...words];
  const cluster = new Running(all, '.', environment);
  clusters.push(cluster);
  return cluster;
}

test('a killed server comes back, and data that is kept outlasts the cluster', async () => {
  const port = await freePort();
  const address = `127.0.0.1:${port}`;
  const client = (...words: readonly string[]) =>
    quorate([...words, '-t', address, '--timeout', '50s'], {
      environment: { TMPDIR: directory },
      millis: 60_000,
    });
  const words = ['--servers', '1', '--port', `${port}`, '--data', data];

  const first = dev(...words);
  await first.says('ready');
  assert.is((await client('append', 'kept')).out, '1\n');
  assert.match((await client('dev', 'kill-leader')).out, /^killed server1, /);
  await first.says('server1 ended (SIGKILL). It starts again');
  await first.says('server1 is the leader now, in term 2');
  assert.match((await client('query')).out, /kept/);

  first.end('SIGKILL');
  await first.ended;
  // The server holds the port and the directory until it is gone.
  const isGone = async (): Promise<boolean> => {
    return statusAt(address).then(
      () => false,
      () => true,
    );
  };
  while (!(await within(10_000, 'the end of the server', isGone())));

  const second = dev(...words);
  await second.says('ready');
  assert.match((await client('query')).out, /kept/);
  assert.match((await client('auth', 'enable')).out, /^password of root/);
  second.end('SIGTERM');
  assert.is(await second.ended, 0, second.out);

  const withUsers = dev(...words);
  await withUsers.says('ready');
  assert.match((await client('query')).err, /log in/);
  withUsers.end('SIGTERM');
  assert.is(await withUsers.ended, 0, withUsers.out);
  assert.equal(fs.readdirSync(directory), ['data']);
  assert.equal(fs.readdirSync(data), ['dev-server1']);

  fs.mkdirSync(path.join(data, 'dev-server2'));
  const tooFew = dev(...words);
  assert.is(await tooFew.ended, 2);
  assert.match(tooFew.out, 'has the data of 2 servers: use --servers 2');
});

test('a port that is in use is named, and nothing is started', async () => {
  const port = await freePort();
  const other = dev('--servers', '1', '--port', `${port}`);
  await other.says('ready');
  const rejected = dev('--port', `${port - 1}`);
  assert.is(await rejected.ended, 1);
  assert.match(rejected.out, new RegExp(`^quorate: cannot listen on .*port ${port} is in use; `));
});

test.run();
