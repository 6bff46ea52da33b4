/**
 * Work that is interrupted: a join, a restore, the first process of a container, and a server whose
 * program is deleted. What is left behind must not keep a server out, or pass for something else.
 */

// Left to the soak, because it starts many processes.
// time limit: 400 s

import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../../src/service/client/connect.ts';
import type { ClusterStatus } from '../../../../src/service/proto/client/client-messages.ts';
import { namespaces, root, testWith } from '../../../requirements.ts';
import { assertLines, quorate } from '../../../support/process/commands.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { Running } from '../../../support/process/running.ts';
import {
  recordsAt,
  type ServerProcess,
  type Servers,
  within,
  withServers,
} from '../../../support/process/servers.ts';

const project = fileURLToPath(new URL('../../../..', import.meta.url));
const program = join(project, 'bin/quorate.js');
const quick = ['--stabilisation', '300'];
const isolation = ['--pid', '--mount-proc', '--fork', '--kill-child'];

function namesIn(directory: string): readonly string[] {
  return fs.existsSync(directory) ? fs.readdirSync(directory) : [];
}

test('a server that is killed again and again while it joins becomes one member', () =>
  withServers(quick, async (servers) => {
    for (const name of ['server1', 'server2', 'server3']) await servers.add(name);
    await servers.untilVoters(3);
    const client = await servers.client();
    await client.append('before');
    const peers = servers.all.map(({ address }) => address);
    const newcomer = await servers.place('server4');
    for (const name of ['lock', 'identity.json']) {
      newcomer.launch({ peers, flags: quick });
      await eventually(name, () => namesIn(newcomer.data).includes(name), 60_000, 1);
      await newcomer.kill();
    }
    // Each start gets a little further than the one before.
    for (const millis of [0, 20, 40, 60, 90, 130, 200, 300, 500, 900]) {
      await servers.start(newcomer);
      await pause(millis);
      await newcomer.kill();
    }
    await servers.start(newcomer);
    await client.append('after');
    const standsBy = (status: ClusterStatus): boolean => {
      const own = status.members.find(({ memberId }) => memberId === status.self.memberId);
      return own?.name === newcomer.name && own.role === 'standby' && own.health === 'alive';
    };
    // If the leader has seen three of the crashes, it does not count on it for a minute.
    const { members } = await servers.until('the newcomer stands by', standsBy, 60_000 + 30_000);
    assert.equal(
      members.map(({ name }) => name).sort(),
      servers.all.map(({ name }) => name),
    );
    for (const { address } of servers.all) {
      assert.equal(await recordsAt(address), ['before', 'after'], address);
    }
  }));

test('a server that stops while it installs a large snapshot has it at its next start', () =>
  withServers(quick, async (servers) => {
    const flags = ['--snapshot-entries', '50', '--catch-up-bytes', '0', '--log-level', 'debug'];
    const leader = await servers.add('server1', { flags });
    const client = await servers.client({ timeoutMillis: 60_000 });
    const value = 'x'.repeat(1_000_000);
    for (let number = 0; number < 300; number++) await client.put(`key/${number}`, value);
    await leader.says('log compacted', { millis: 60_000 });
    const newcomer = await servers.add('server2');
    const snapshots = (): readonly string[] => namesIn(join(newcomer.data, 'snapshots'));
    await eventually('the installation', () => snapshots().length > 0, 60_000, 1);
    assert.is(await newcomer.stop(), 0, newcomer.tail());
    await servers.start(newcomer);
    const reader = await connect({ targets: [newcomer.address], preferLeader: false });
    const found = await reader.get('key/299').finally(() => reader.close());
    assert.is(found?.value.length, value.length);
  }));

testWith(root, namespaces(...isolation))(
  'the first process of a container is not kept out by a lock with its own process id',
  () =>
    withServers(quick, async (servers) => {
      const words = ['unshare', ...isolation];
      const server = await servers.place('server1', { ip: '127.0.0.1', words });
      await server.start();
      await (await servers.client()).append('before');

      const children = `/proc/${server.pid}/task/${server.pid}/children`;
      const first = Number.parseInt(fs.readFileSync(children, 'utf8'), 10);
      process.kill(first, 'SIGKILL');
      await server.exit();
      assert.ok(namesIn(join(server.data, 'lock')).some((name) => name.endsWith('.holder')));
      await server.start();
      assert.equal(await recordsAt(server.address), ['before']);
    }),
);

test('a server whose program was deleted admits others, serves a backup and hands over', () =>
  withServers(quick, async (servers) => {
    const installed = join(servers.directory, 'installed');
    for (const part of ['package.json', 'bin', 'dist/program']) {
      const filter = (file: string): boolean => !file.endsWith('.map');
      fs.cpSync(join(project, part), join(installed, part), { recursive: true, filter });
    }
    fs.symlinkSync(join(project, 'node_modules'), join(installed, 'node_modules'));
    const old = await servers.add('server1', { program: join(installed, 'bin/quorate.js') });
    await servers.leader();
    // The files of another version have other names.
    for (const part of ['bin', 'dist']) fs.rmSync(join(installed, part), { recursive: true });

    await (await servers.client()).append('record');
    for (const name of ['server2', 'server3']) await servers.add(name);
    await servers.untilVoters(3);
    const backup = join(servers.directory, 'one.backup');
    for (const words of [
      ['snapshot', 'save', backup],
      ['transfer-leader', 'server2'],
    ]) {
      const { code, err } = await quorate([...words, '-t', old.address]);
      assert.is(code, 0, err);
    }
    assert.equal(await recordsAt(old.address), ['record']);
    assert.is(await old.stop(), 0, old.tail());
  }));

/** Records of 1,000 bytes. Their restore takes long enough to be interrupted. */
const recordCount = 60_000;

async function saveLargeBackup(servers: Servers, file: string): Promise<ServerProcess> {
  const server = await servers.add('server1');
  const client = await servers.client({ timeoutMillis: 60_000 });
  const batch = Array.from({ length: 2000 }, () => 'x'.repeat(1000));
  for (let count = 0; count < recordCount; count += batch.length) await client.appendBatch(batch);
  const saved = await quorate(['snapshot', 'save', file, '-t', server.address], { millis: 60_000 });
  assert.is(saved.code, 0, saved.err);
  await server.stop();
  return server;
}

test('what an interrupted restore leaves is no data directory, and the errors say what to do', () =>
  withServers(quick, async (servers) => {
    const file = join(servers.directory, 'large.backup');
    const server = await saveLargeBackup(servers, file);
    const { data, address } = server;
    const restore = ['snapshot', 'restore', file, '--data', data];
    const options = { environment: { TMPDIR: servers.directory }, millis: 60_000 };
    const env = { ...process.env, ...options.environment };
    const stores = () => namesIn(servers.directory).filter((name) => name.includes('-store-'));
    const words = [process.execPath, program, 'snapshot', 'verify', file];
    const terminated = new Running(words, project, env);
    await eventually(
      'its store',
      () => stores().some((name) => namesIn(join(servers.directory, name)).length > 0),
      60_000,
      1,
    ).finally(() => terminated.end('SIGTERM'));
    assert.equal([await terminated.ended, stores()], [143, []]);
    const moments = {
      'the log is created': () => namesIn(data).includes('log'),
      'records are written': () => namesIn(join(data, 'log')).length > 0,
    };
    for (const signal of ['SIGINT', 'SIGKILL'] as const) {
      for (const [moment, isReached] of Object.entries(moments)) {
        const what = `${signal} when ${moment}`;
        fs.rmSync(data, { recursive: true });
        const running = new Running([process.execPath, program, ...restore], project, env);
        await eventually(what, isReached, 60_000, 1).finally(() => running.end(signal));
        assert.is.not(await within(30_000, what, running.ended), 0, what);
        const started = await quorate(['start', '--no-mdns', '--listen', address, '--data', data]);
        assert.is.not(started.code, 0, what);
        assert.match(started.err, /has a log but no identity.json: .*move the directory away/);
        assertLines((await quorate(restore, options)).err, [/is not empty: move it away/], what);
      }
    }
    fs.rmSync(data, { recursive: true });
    const restored = await quorate(restore, options);
    assert.is(restored.code, 0, restored.err);
    await servers.start(server);
    assert.is((await (await servers.client()).append('next')).seq, recordCount + 1);
  }));

test.run();
