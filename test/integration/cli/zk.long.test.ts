/**
 * `quorate zk` against a real server, and znodes as fencing tokens.
 */

import { once } from 'node:events';
import * as net from 'node:net';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ZooKeeperClient } from '../../../src/addons/zookeeper/migrate/zookeeper-client.ts';
import { buildShellProgram } from '../../../src/service/cli/program.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { CommandStage, closeStages } from '../../support/cli/command-stage.ts';
import { freePort } from '../../support/process/free-port.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';

interface Stage {
  readonly address: string;
  readonly output: CommandStage;
  readonly stop: () => PromiseLike<void>;
  /** What a command line prints, with `|` between the lines. */
  readonly run: (line: string, targets?: string) => Promise<string>;
}

function withServer(use: (stage: Stage) => Promise<void>): Promise<void> {
  return withDirectory(async (data) => {
    await using server = await createTestServer({ data });
    const [address, output] = [server.addresses[0] as string, new CommandStage()];
    const run = async (line: string, targets = address): Promise<string> => {
      const words = ['-t', targets, '--timeout', '30s', ...line.split(' ')];
      const program = buildShellProgram({ code: 0 });
      const lines = await output.run(async () => {
        await program.parseAsync(words, { from: 'user' });
      });
      return lines.join('|');
    };
    await use({ address, output, run, stop: () => server[Symbol.asyncDispose]() });
  });
}

test('znodes are written, read, listed and deleted', () =>
  withServer(async ({ address, run }) => {
    const steps: readonly (readonly [string, string | RegExp])[] = [
      ['zk set /app/db/host ten', 'version 0'],
      ['zk set /app/db/host eleven', 'version 1'],
      ['zk set /app/db/host x --if-version 0', /^error: \/app\/db\/host has another version/],
      ['zk set /app/new x --if-version 0', /^error: \/app\/new does not exist/],
      ['zk set /app/bytes base64:/wA= --encoded', 'version 0'],
      ['zk get /app/db/host', 'eleven'],
      ['zk get /app/bytes --json', /^{"path":"\/app\/bytes","dataBase64":"\/wA=","czxid":\d+,/],
      ['zk get /app --stat', /\|version +0\|cversion +2\|.*\|numChildren +2\|/],
      ['zk get /app --stat', /^czxid +0x[\da-f]+\|.*\|ephemeralOwner +0x0\|/],
      ['zk get /app/', /Expected a path/],
      ['zk ls', 'app|zookeeper'],
      ['zk ls -r /app', '/app/bytes|/app/db|/app/db/host'],
      ['zk rm /app', /^error: \/app has children; add --recursive/],
      ['zk rm -r /', /^error: \/ cannot be deleted/],
      ['zk rm /app/db/host --if-version 1', 'deleted 1 znode'],
      ['zk rm -r /app', 'deleted 3 znodes'],
      ['lease ls --json', ''],
    ];
    for (const [line, expected] of steps) {
      if (typeof expected === 'string') assert.is(await run(line), expected, line);
      else assert.match(await run(line), expected, line);
    }
    const dead = `127.0.0.1:${await freePort()}`;
    assert.is(await run('zk ls', `${dead},${address}`), 'zookeeper');
    assert.match(await run('zk ls', dead), /^error: no server answered .*ECONNREFUSED/);
  }));

test('only the user who has created a znode can read it', () =>
  withServer(async ({ run }) => {
    process.env['QUORATE_ZK_USER'] = 'ann:one';
    await run('zk set /secret tea');
    assert.is(await run('zk get /secret'), 'tea');
    process.env['QUORATE_ZK_USER'] = '';
    assert.match(await run('zk get /secret'), /^error: \/secret is protected by an ACL/);
    assert.match(await run('zk ls -r'), /\/zookeeper\/quota\|error: \/secret is protected/);
    process.env['QUORATE_PASSWORD'] = 'one';
    assert.is(await run('zk get /secret --user ann'), 'tea');
    await run('zk set /open milk --user ann');
    assert.is(await run('zk get /open'), 'milk');
  }));

test('a watch prints changes, and fails when it may miss some', () =>
  withServer(async ({ address, output, run, stop }) => {
    const writer = await ZkClient.connect(address);
    const { write } = process.stderr;
    const watches = new Promise((resolve) => {
      process.stderr.write = (text) => resolve(text) === undefined;
    });
    const lines = run('zk watch -r /a');
    assert.is(await watches, 'watching /a\n');
    process.stderr.write = write;
    output.heard = (text) => text.startsWith('deleted') && void stop();
    void writer.call({ op: 'create', path: '/a' });
    void writer.call({ op: 'create', path: '/a/b' });
    void writer.call({ op: 'setData', path: '/a/b' });
    void writer.call({ op: 'delete', path: '/a/b' });
    const expected = 'created /a|created /a/b|dataChanged /a/b|deleted /a/b|error: ';
    assert.match(await lines, expected);
    assert.match(await lines, /later changes are not shown/);
  }));

test('a znode fences appends until it is deleted, also if it is created again', () =>
  withServer(async ({ address, run }) => {
    const [first, second] = [await ZkClient.connect(address), await ZkClient.connect(address)];
    const lock = { op: 'create', path: '/lóck', flags: 1 } as const;
    const { zxid: old } = await first.call(lock);
    assert.match(await run(`append one --znode /lóck --fence ${old}`), /^\D*1\b/);
    await first.call({ op: 'closeSession' });
    assert.match(await run(`append two --znode /lóck --fence ${old}`), /does not exist any more/);
    const { zxid: token } = await second.call(lock);
    await using client = await connect({ targets: [address] });
    const write = (czxid: number) =>
      client.txn({ do: [{ append: 'three', fence: { znode: '/lóck', token: czxid } }] }).then(
        ({ succeeded }) => succeeded,
        ({ code }) => code,
      );
    assert.equal([await write(old), await write(token)], ['FENCED', true]);
    assert.is((await client.read()).records.length, 2);
    assert.match(await run('append x --znode /lóck'), '--znode needs its czxid');
  }));

test.after(closeStages);
test('a session ends when its pings get no answer', async () => {
  // The reply to a connect request: a session of 300 ms.
  const reply = Buffer.from([0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 1, 44]);
  let requests = 0;
  await using server = net.createServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', () => {
      if (++requests === 1) socket.write(reply);
      if (requests === 10) socket.destroy();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const targets = [`127.0.0.1:${(server.address() as net.AddressInfo).port}`];
  const options = { targets, timeoutMillis: 30_000, tls: null, user: null, isPrivate: false };
  const client = await ZooKeeperClient.connect(options);
  assert.match(await client.ended.catch(String), 'it is silent');
});

test.run();
