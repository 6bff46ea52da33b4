/**
 * The slower cases of an upgrade from the older version (older-version.ts): snapshots between the
 * versions, and clusters that were open. upgrade.long.test.ts has the upgrade under load.
 */

// Left to the soak, because it sends large snapshots. Run it after a change of a format.
// time limit: 900 s
// needs the registry: it builds the older version

import * as fs from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { testWith } from '../../requirements.ts';
import { eventually } from '../../support/process/eventually.ts';
import { buildOlderVersion, history } from '../../support/process/older-version.ts';
import { recordsAt, type ServerProcess, Servers } from '../../support/process/servers.ts';

const test = testWith(history);

const flags = ['--stabilisation', '300', '--state-check', '500', '--snapshot-entries', '200'];

/** The flags with which a server listens on all interfaces. */
const everywhere = ({ port }: ServerProcess): string[] => ['--listen', `0.0.0.0:${port}`];

/** The name, size and time of each file in a data directory. */
function filesOf({ data }: ServerProcess): readonly string[] {
  const names = fs.readdirSync(data, { recursive: true, encoding: 'utf8' }).sort();
  return names.flatMap((name) => {
    const stats = fs.statSync(join(data, name));
    return stats.isFile() ? [`${name} ${stats.size} ${stats.mtimeMs}`] : [];
  });
}

/** Asserts that a member of several refuses to start without its secret or `--open`. */
async function assertRefuses(server: ServerProcess): Promise<void> {
  const [before, from] = [filesOf(server), server.lines.length];
  server.launch({ flags: everywhere(server) });
  assert.is(await server.exit(), 1);
  await eventually('it says why', () => server.lines.length > from);
  assert.match(server.lines.splice(from).at(-1)?.msg ?? '', /SECRET.*OPEN=1.*quorate secret new/);
  assert.equal(filesOf(server), before);
}

test('old and new servers send each other snapshots', async () => {
  const compacting = ['--snapshot-entries', '10', '--segment-bytes-max', '4MiB'];
  const servers = new Servers([...flags, ...compacting, '--log-level', 'debug']);
  const program = join(buildOlderVersion(), 'bin/quorate.js');
  try {
    const old = await servers.add('old', { program });
    const client = await servers.client();
    for (let at = 0; at < 60; at++) await client.put(`key ${at}`, Buffer.alloc(2e5, at));
    await old.says('log compacted');
    const young = [await servers.add('young1'), await servers.add('young2')];
    for (const server of young) await server.says('snapshot installed');
    await servers.untilVoters(3);
    // Without the old server, only new ones can send.
    await old.stop();
    const added = await servers.add('old2', { program });
    await added.says('snapshot installed');
    for (const server of [...young, added]) {
      const found = await (await servers.client({ only: server })).get('key 7');
      assert.ok(Buffer.alloc(2e5, 7).equals(found?.value ?? Buffer.alloc(0)), server.name);
    }
  } finally {
    await servers.stopAll();
  }
});

test('an open cluster stays open only with the flag', async () => {
  const servers = new Servers([...flags, '--open']);
  try {
    const program = join(buildOlderVersion(), 'bin/quorate.js');
    for (const name of ['a', 'b', 'c']) {
      const server = await servers.place(name);
      await servers.start(server, { program, flags: everywhere(server) });
    }
    await servers.untilVoters(3);
    await (await servers.client()).append('kept');
    const server = servers.byName('c');
    assert.is(await server.stop(), 0);
    await assertRefuses(server);
    await servers.start(server, { flags: everywhere(server) });
    assert.equal(await recordsAt(server.address), ['kept']);
  } finally {
    await servers.stopAll();
  }
});

test('an open server of the older version that is alone is closed, with its data', async () => {
  const servers = new Servers();
  try {
    const server = await servers.place('a');
    const program = join(buildOlderVersion(), 'bin/quorate.js');
    await servers.start(server, { program, flags: [...everywhere(server), '--open'] });
    await (await servers.client()).append('kept');
    assert.is(await server.stop(), 0);
    const environment = { XDG_CONFIG_HOME: servers.directory };
    await servers.start(server, { flags: everywhere(server), environment });
    const { file } = await server.says('this server has made a secret for its cluster');
    assert.match(await recordsAt(server.address).then(String, String), 'needs its secret');
    assert.equal(await recordsAt(server.address, fs.readFileSync(String(file), 'utf8')), ['kept']);
  } finally {
    await servers.stopAll();
  }
});

test.run();
