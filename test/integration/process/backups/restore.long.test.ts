/**
 * Restores as people type them: as etcd's manual describes it, and through pipes. The name `-`
 * never creates a file.
 */

// time limit: 180 s

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../../src/service/client/connect.ts';
import { terminal, testWith } from '../../../requirements.ts';
import { assertLines, quorateOnTerminal } from '../../../support/process/commands.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { freePort } from '../../../support/process/free-port.ts';
import { statusAt } from '../../../support/process/servers.ts';
import { createTestServer } from '../../../support/server/test-server.ts';

const program = fileURLToPath(new URL('../../../../bin/quorate.js', import.meta.url));
const cwd = fs.mkdtempSync(join(tmpdir(), 'quorate-restore-'));
const temporary = join(cwd, 'tmp');
const env = { PATH: process.env['PATH'], TMPDIR: temporary, QUORATE_STABILISATION: '300' };

function run(line: string, input: Uint8Array = Buffer.alloc(0), more = {}) {
  const options = { cwd, env: { ...env, ...more }, input, timeout: 60_000 };
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [program, ...line.split(' ')],
    options,
  );
  return { code: status, bytes: stdout, err: String(stderr) };
}

function succeed(line: string, input?: Uint8Array): Buffer {
  const { code, bytes, err } = run(line, input);
  assert.is(code, 0, `${line}: ${err}`);
  return bytes;
}

test.before(async () => {
  fs.mkdirSync(temporary);
  const server = await createTestServer({ data: join(cwd, 'old') });
  const client = await connect({ server });
  await client.put('key', 'before');
  await client.close();
  await server.stop();
});
test.after(() => fs.rmSync(cwd, { recursive: true, force: true }));

test("a snapshot that is restored on each member with etcd's flags gives one cluster", async () => {
  succeed('snapshot save etcd.db --format etcd --data old');
  const members: { name: string; peer: string; client: string }[] = [];
  for (const name of ['m1', 'm2', 'm3']) {
    const [peer, client] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    members.push({ name, peer, client });
  }
  const cluster = members.map(({ name, peer }) => `${name}=http://${peer}`).join();
  for (const { name, peer } of members) {
    const flags = `--name ${name} --initial-cluster ${cluster} --initial-cluster-token prod`;
    succeed(`snapshot restore etcd.db ${flags} --initial-advertise-peer-urls http://${peer}`);
  }
  // The manual starts them without the list of members, and without the token.
  const children = members.map(({ name, peer, client }) => {
    const urls = [
      '--listen-peer-urls',
      `http://${peer}`,
      '--listen-client-urls',
      `http://${client}`,
    ];
    const words = [program, 'etcd', '--name', name, ...urls];
    return spawn(process.execPath, words, { cwd, env, stdio: 'ignore' });
  });
  const ended = Promise.all(children.map((child) => once(child, 'exit')));
  try {
    const ids = new Set<string | null>();
    for (const { peer } of members) {
      ids.add(await clusterOfThreeAt(peer));
      const client = await connect({ targets: [peer], preferLeader: false });
      const pair = await client.get('key').finally(() => client.close());
      assert.is(String(Buffer.from(pair?.value ?? [])), 'before');
    }
    assert.is(ids.size, 1);
  } finally {
    for (const child of children) child.kill('SIGKILL');
    await ended;
  }
});

/** Waits until the server is in a cluster that tolerates a failure. @returns its id */
async function clusterOfThreeAt(address: string): Promise<string | null> {
  const ask = async () => {
    const status = await statusAt(address).catch(() => null);
    return status?.faultTolerance === 1 && status;
  };
  return (await eventually(`three servers at ${address}`, ask, 90_000)).clusterId;
}

test('a backup goes to standard output, and is verified and restored from standard input', () => {
  const saved = run('snapshot save - --data old');
  assert.is(saved.code, 0, saved.err);
  assert.match(saved.err, /^standard output contains cluster .* 1 key, /);
  assert.match(String(succeed('snapshot verify -', saved.bytes)), /^standard input is not damaged/);
  const bump = 4e15;
  const line = `snapshot restore - --data piped --json --bump-revision ${bump}`;
  const { from, revision } = JSON.parse(String(succeed(line, saved.bytes)));
  assert.equal([from.file, from.keys, revision], ['-', 1, from.revision + bump]);
  assertLines(run('snapshot verify -', saved.bytes.subarray(0, -1)).err, [/standard-input/]);
  assert.equal(fs.readdirSync(temporary), []);
  assert.not.ok(fs.existsSync(join(cwd, '-')));

  // Its revisions are ahead of the clock now.
  const ahead = succeed('snapshot save - --data piped');
  const warned = run('snapshot restore - --data ahead', ahead);
  assert.is(warned.code, 0, warned.err);
  assertLines(warned.err, [/ahead of this machine's clock/]);
});

test('other files and directories cannot be "-", and a backup replaces no device', () => {
  const table = [
    ['secret new -', {}],
    ['zk export - --data old', {}],
    ['status --secret-file -', {}],
    ['snapshot restore etcd.db --data-dir -', {}],
    ['start --no-mdns', { QUORATE_AUDIT_LOG: '-' }],
  ] as const;
  for (const [line, variables] of table) {
    const { code, err } = run(line, undefined, variables);
    assert.is(code, 2, `${line}: ${err}`);
    assertLines(err, [/"-".*give a path/], line);
  }
  assert.not.ok(fs.existsSync(join(cwd, '-')));
  fs.symlinkSync('/dev/null', join(cwd, 'device'));
  assertLines(run('snapshot save device --force --data old').err, [/not a regular file/]);
});

testWith(terminal)('a backup is not written to a terminal', async () => {
  const { code, out } = await quorateOnTerminal(['snapshot', 'save', '-'], []);
  assert.is(code, 2);
  assert.match(out, /not for a terminal/);
});

test.run();
