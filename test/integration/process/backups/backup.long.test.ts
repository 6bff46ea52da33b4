/**
 * A backup as an operator takes it: from a running cluster, checked, restored after all servers
 * were lost, and joined by others.
 */

// time limit: 150 s

import * as fs from 'node:fs';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { assertLines, quorate } from '../../../support/process/commands.ts';
import { recordsAt, Servers, statusAt } from '../../../support/process/servers.ts';

test('saved from a follower, restored, and joined by another server', async () => {
  const servers = new Servers(['--stabilisation', '300']);
  try {
    const first = await servers.add('server1');
    const second = await servers.add('server2');
    const client = await servers.client();
    for (let i = 1; i <= 20; i++) await client.append(`record ${i}`);
    await client.put('key', 'value');
    const wanted = await recordsAt(first.address);
    const old = await statusAt(first.address);
    const file = path.join(servers.directory, 'one.backup');
    const saved = await quorate(['snapshot', 'save', file, '-t', second.address]);
    assert.is(saved.code, 0, saved.err);
    assert.match(saved.out, /cluster "quorate" .* 1 key, 1 stream, .* SHA-256 [0-9a-f]{64}/);
    const again = ['snapshot', 'save', file, '-t', second.address];
    assertLines((await quorate(again)).err, [/one\.backup exists: .*--force/]);
    assert.is((await quorate([...again, '--force'])).code, 0);
    const running = await quorate(['verify', first.data]);
    assertLines(running.err, [/in use by process \d+: stop that server first/]);

    await Promise.all([first.kill(), second.stop()]);
    const whole = await quorate(['verify', second.data, '--json']);
    assert.is(whole.code, 0, whole.out + whole.err);
    fs.rmSync(second.data, { recursive: true });
    const verified = await quorate(['snapshot', 'verify', file, '--json']);
    assert.is(verified.code, 0, verified.err);
    assert.is((JSON.parse(verified.out) as { clusterId: string }).clusterId, old.clusterId);
    // It gets the name of the server that made the backup.
    const restore = (data: string) => quorate(['snapshot', 'restore', file, '--data', data]);
    assertLines((await restore(first.data)).err, [/is not empty/]);
    const restored = await restore(second.data);
    assert.is(restored.code, 0, restored.err);
    assert.match(restored.out, /first server of a new cluster/);

    await servers.start(second, { peers: [] });
    assert.equal(await recordsAt(second.address), wanted);
    fs.rmSync(first.data, { recursive: true });
    await servers.start(first, { peers: [second.address] });
    await first.says('snapshot installed');
    assert.equal(await recordsAt(first.address), wanted);
    const now = await statusAt(first.address);
    assert.is.not(now.clusterId, old.clusterId);
    assert.equal(now.members.map(({ name }) => name).sort(), [first.name, second.name]);
  } finally {
    await servers.stopAll();
  }
});

test('a backup that is too large for memory goes through a temporary store', async () => {
  const servers = await Servers.cluster(1);
  try {
    const server = await servers.leader();
    const client = await servers.client();
    const values = Array.from({ length: 20 }, (_, number) => Buffer.alloc(1_000_000, number));
    for (const [number, value] of values.entries()) await client.put(`key ${number}`, value);
    await client.append('record');
    const file = path.join(servers.directory, 'large.backup');
    const saved = await quorate(['snapshot', 'save', file, '-t', server.address]);
    assert.is(saved.code, 0, saved.err);
    assert.match(saved.out, /20 keys, 1 stream/);
    await server.stop();
    fs.rmSync(server.data, { recursive: true });
    const restored = await quorate(['snapshot', 'restore', file, '--data', server.data]);
    assert.is(restored.code, 0, restored.err);
    assert.equal(fs.readdirSync(servers.directory).sort(), ['large.backup', server.name]);

    await servers.start(server);
    assert.equal(await recordsAt(server.address), ['record']);
    const reader = await servers.client();
    for (const [number, value] of values.entries()) {
      const found = await reader.get(`key ${number}`);
      assert.ok(found !== null && value.equals(found.value), `key ${number}`);
    }
  } finally {
    await servers.stopAll();
  }
});

test.run();
