/**
 * What a person can get wrong when starting a server, with the real program: settings, ports and
 * data directories. Every fault is one line that says what to do, the exit code is right, and what
 * was there before is still there afterwards.
 */

// time limit: 90 s

import * as fs from 'node:fs';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { testWith, tool } from '../../../requirements.ts';
import { assertLines, quorate } from '../../../support/process/commands.ts';
import { recordsAt, type ServerProcess, Servers } from '../../../support/process/servers.ts';

const quick = ['--stabilisation', '300'];
const isRoot = process.getuid?.() === 0;
const nobody = 65_534;
const withoutRoot = isRoot ? testWith(tool('setpriv', 'system')) : test;

test('flags win over the environment, the environment over the file', async () => {
  const servers = new Servers();
  try {
    const file = path.join(servers.directory, 'server.yaml');
    fs.writeFileSync(file, 'id: by-file\ncluster: by-file\nlog-level: error\n');
    const server = await servers.place('by-flag');
    const environment = { QUORATE_CLUSTER: 'by-environment', QUORATE_LOG_LEVEL: 'error' };
    await server.start({ flags: ['--config', file, '--log-level', 'info'], environment });
    const listening = await server.says('listening');
    assert.is(listening['name'], 'by-flag');
    assert.is(listening['cluster'], 'by-environment');
    const client = await servers.client();
    assert.is((await client.append('served')).seq, 1);
  } finally {
    await servers.stopAll();
  }
});

test('a port in use creates nothing, and the directory joins once the port is right', async () => {
  const servers = await Servers.cluster(1, quick);
  try {
    const [first] = servers.all as [ServerProcess];
    const second = await servers.place('server2');
    second.launch({ flags: ['--listen', first.address] });
    assert.is(await second.exit(), 1);
    assertLines(second.plain.join('\n'), [
      /cannot listen on .*: port \d+ is in use; .*another port/,
    ]);
    assert.not.ok(second.lines.some(({ msg }) => msg === 'created a new, empty cluster'));
    await servers.start(second);
    await second.says('joined the cluster');
    const status = await servers.until('both', ({ members }) => members.length === 2);
    assert.equal(
      status.members.map(({ name }) => name),
      ['server1', 'server2'],
    );
  } finally {
    await servers.stopAll();
  }
});

test('an address that is not of this machine, or has no number, is one line', async () => {
  const servers = new Servers();
  try {
    const data = ['--no-mdns', '--open', '--data', path.join(servers.directory, 'data')];
    const foreign = await quorate(['start', '-a', '192.0.2.1:5555', ...data]);
    assert.is(foreign.code, 1);
    assertLines(lastOf(foreign.err), [/cannot listen on 192\.0\.2\.1:5555: .*no such address/]);
    const unknown = await quorate(['start', '-a', 'nobody.invalid:5555', ...data]);
    assert.is(unknown.code, 1);
    assertLines(lastOf(unknown.err), [/nobody\.invalid/]);
  } finally {
    await servers.stopAll();
  }
});

withoutRoot('a data directory that cannot be used is one line that names it', async () => {
  const servers = new Servers();
  try {
    const file = path.join(servers.directory, 'file');
    fs.writeFileSync(file, 'not a directory');
    const link = path.join(servers.directory, 'link');
    fs.symlinkSync(path.join(servers.directory, 'none'), link);
    const closed = path.join(servers.directory, 'closed');
    fs.mkdirSync(closed, { mode: 0o500 });
    fs.chmodSync(servers.directory, 0o755);
    const rows: [string, RegExp][] = [
      [file, /file cannot be used: .*is a file.*--data/],
      [path.join(file, 'below'), /below cannot be used: .*is a file.*--data/],
      [path.join(link, 'below'), /below cannot be used: .*broken link.*--data/],
      // Where nothing can be made by anyone.
      ['/proc/data', /data cannot be used \(\w+\): .*--data/],
      [closed, /closed cannot be used \(EACCES\): .*--data/],
    ];
    for (const [data, pattern] of rows) {
      // Root may write everywhere, so it becomes nobody for that one.
      const as = isRoot && data === closed ? { uid: nobody } : {};
      const { code, err } = await quorate(['start', '--no-mdns', '-a', ':0', '--data', data], as);
      assert.is(code, 1, err);
      assertLines(err, [pattern], data);
    }
    assert.is(fs.readFileSync(file, 'utf8'), 'not a directory');
  } finally {
    await servers.stopAll();
  }
});

test('a data directory of another cluster or server is rejected, and stays as it was', async () => {
  const servers = await Servers.cluster(1);
  try {
    const [server] = servers.all as [ServerProcess];
    await (await servers.client()).append('mine');
    assert.is(await server.stop(), 0);
    const before = identityOf(server);
    const rows: [string[], RegExp][] = [
      [['--cluster', 'other'], /belongs to cluster "quorate", not "other": .*--cluster quorate/],
      [['--id', 'server9'], /belongs to server "server1", not "server9": .*--id server1/],
    ];
    for (const [flags, pattern] of rows) {
      server.plain.length = 0;
      server.launch({ flags });
      assert.is(await server.exit(), 1);
      assertLines(server.plain.join('\n'), [pattern]);
    }
    assert.is(identityOf(server), before);
    await servers.start(server);
    await servers.leader();
    assert.equal(await recordsAt(server.address), ['mine']);
  } finally {
    await servers.stopAll();
  }
});

test('one process at a time on a directory; after kill -9 the next has it at once', async () => {
  const servers = await Servers.cluster(1);
  try {
    const [first] = servers.all as [ServerProcess];
    await (await servers.client()).append('kept');
    const second = await quorate(['start', '--no-mdns', '-a', ':0', '--data', first.data]);
    assert.is(second.code, 1);
    assertLines(second.err, [new RegExp(`is in use by process ${first.pid}: stop it first`)]);
    await first.kill();
    await servers.start(first);
    await servers.leader();
    assert.equal(await recordsAt(first.address), ['kept']);
  } finally {
    await servers.stopAll();
  }
});

/** The last line: log lines may come before it. */
function lastOf(reported: string): string {
  return reported.trimEnd().split('\n').at(-1) ?? '';
}

function identityOf(server: ServerProcess): string {
  return fs.readFileSync(path.join(server.data, 'identity.json'), 'utf8');
}

test.run();
