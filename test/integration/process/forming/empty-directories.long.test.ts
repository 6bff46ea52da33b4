/**
 * Real servers with empty data directories: they get into the cluster that misses them or that
 * exists, and create one only where there is none. The command of a server never changes.
 */

// time limit: 300 s

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { soak } from '../../../soak.ts';
import { quorate } from '../../../support/process/commands.ts';
import { freePort } from '../../../support/process/free-port.ts';
import { recordsAt, ServerProcess, Servers, statusAt } from '../../../support/process/servers.ts';

const quick = ['--stabilisation', '300'];
const created = 'created a new, empty cluster';

test('a first server that lost its disk finds the others by its old command', async () => {
  const servers = await Servers.cluster(3, quick);
  try {
    await servers.untilVoters(3);
    const client = await servers.client();
    await client.append('kept');
    const { clusterId } = await client.status();
    const first = servers.byName('server1');
    for (let round = 0; round < 2; round++) {
      await first.kill();
      fs.rmSync(first.data, { recursive: true });
      const from = first.lines.length;
      await first.start({ flags: quick });
      await first.says('joined the cluster', { from });
      assert.not.ok(first.lines.slice(from).some(({ msg }) => msg === created));
      const isWhole = ({ members }: { members: readonly unknown[] }): boolean =>
        members.length === 3;
      await servers.until('its old self is replaced', isWhole);
      await servers.untilVoters(3);
    }
    assert.is((await statusAt(first.address)).clusterId, clusterId);
    await client.append('and on');
    assert.equal(await recordsAt(first.address), ['kept', 'and on']);
  } finally {
    await servers.stopAll();
  }
});

soak('killed while it asks to join, it does not create a cluster either', async () => {
  const servers = await Servers.cluster(3, quick);
  try {
    await servers.untilVoters(3);
    const first = servers.byName('server1');
    await first.kill();
    fs.rmSync(first.data, { recursive: true });
    const begun = first.lines.length;
    for (const event of ['listening', 'asking to join', 'joined the cluster']) {
      const from = first.lines.length;
      await first.start({ flags: quick });
      await first.says(event, { from });
      await first.kill();
    }
    await first.start({ flags: quick });
    await servers.until('one server1', ({ members }) => {
      return members.length === 3 && members.every(({ health }) => health === 'alive');
    });
    assert.not.ok(first.lines.slice(begun).some(({ msg }) => msg === created));
  } finally {
    await servers.stopAll();
  }
});

soak('with EXPECT empty machines join the cluster that was restored meanwhile', async () => {
  const servers = new Servers([...quick, '--expect', '3']);
  try {
    const all: ServerProcess[] = [];
    for (const name of ['server1', 'server2', 'server3']) all.push(await servers.place(name));
    await Promise.all(all.map((server) => servers.start(server)));
    await servers.untilVoters(3);
    await Promise.race(all.map((server) => server.says(created)));
    const client = await servers.client();
    await client.append('saved');
    const backup = `${servers.directory}/backup`;
    const [first, ...others] = all as [ServerProcess, ServerProcess, ServerProcess];
    const saved = await quorate(['snapshot', 'save', backup, '-t', first.address]);
    assert.is(saved.code, 0, saved.err);
    for (const server of all) await server.kill();
    for (const server of all) fs.rmSync(server.data, { recursive: true });
    await Promise.all(others.map((server) => servers.start(server)));
    const restore = ['snapshot', 'restore', backup, '--data', first.data, '--id', first.name];
    const restored = await quorate(restore);
    assert.is(restored.code, 0, restored.err);
    await servers.start(first);
    await servers.untilVoters(3);
    for (const { address } of all) assert.equal(await recordsAt(address), ['saved']);
  } finally {
    await servers.stopAll();
  }
});

soak('three machines made from the image of one that waited are three servers', async () => {
  const servers = new Servers([...quick, '--expect', '3']);
  try {
    const image = await servers.place('server1');
    const others = [await servers.place('server2'), await servers.place('server3')];
    await servers.start(image);
    await image.says('creating a cluster together with others');
    await image.stop();
    for (const { data } of others) fs.cpSync(image.data, data, { recursive: true });
    await Promise.all([image, ...others].map((server) => servers.start(server)));
    await servers.untilVoters(3);
  } finally {
    await servers.stopAll();
  }
});

test('two copies of the directory of a cluster of one do not both serve', async () => {
  const servers = await Servers.cluster(1, quick);
  try {
    const image = servers.byName('server1');
    await (await servers.client()).append('before');
    await image.stop();
    const copy = new ServerProcess(image.name, await freePort(), `${servers.directory}/copy`);
    servers.all.push(copy);
    fs.cpSync(image.data, copy.data, { recursive: true });
    await image.start({ flags: quick });
    await (await servers.client({ only: image })).append('after');
    copy.launch({ peers: [image.address], flags: quick });
    assert.is(await copy.exit(), 1);
    assert.match(copy.plain.join('\n'), /another process runs on a copy of the data directory/);
    copy.launch({ flags: quick });
    assert.is(await copy.exit(), 1);
    assert.match(
      copy.plain.join('\n'),
      /was in use.*move the directory away and start with an empty one/,
    );
    assert.equal(await recordsAt(image.address), ['before', 'after']);
  } finally {
    await servers.stopAll();
  }
});

test.run();
