/**
 * This build opens the data directories and the backups of every format, and reads back each item
 * as the program of that format has read it. format-writer.ts describes the samples.
 */

// time limit: 600 s

import * as fs from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { identityFormat } from '../../src/core/storage/directory/directory-files.ts';
import { migrations } from '../../src/service/server/migrations/steps.ts';
import { machineVersions } from '../../src/service/state/versions.ts';
import { testWith, tool } from '../requirements.ts';
import { quorate } from '../support/process/commands.ts';
import { eventually } from '../support/process/eventually.ts';
import { type ServerProcess, Servers, statusAt } from '../support/process/servers.ts';
import { filesIn, formatSample, formatSampleNames, unpack } from './format-samples.ts';
import { writeFormatSample } from './format-writer.ts';
import { Build, type Contents, password, readItems } from './items.ts';
import { isAddingSamples } from './releases.ts';

const test = testWith(tool('tar', 'system'));

const build = new Build('.');

const presentSample = `${identityFormat}-${machineVersions.newest}`;
if (isAddingSamples && !fs.existsSync(formatSample(presentSample))) {
  await writeFormatSample(build, formatSample(presentSample));
}

/** One situation of a sample, unpacked into the directory of some servers. */
interface Situation {
  readonly servers: Servers;
  readonly expected: Contents;
  at(name: string): string;
}

async function assertSame({ address }: ServerProcess, expected: Contents): Promise<void> {
  assert.equal(await readItems(build, address, expected.revision), expected);
}

/** Starts a restored server, whose history begins anew. */
async function assertRestored({ servers, expected }: Situation, name: string): Promise<void> {
  const server = await servers.start(await servers.place(name), { peers: [] });
  assert.equal((await readItems(build, server.address)).items, expected.items);
}

const restore = ({ at }: Situation, source: string, ...flags: readonly string[]) =>
  build.run(['snapshot', 'restore', at(source), '--id', 'new', '--data', at('new'), ...flags]);

/** The names of the samples by their format, the oldest first. */
const samples = Map.groupBy(formatSampleNames().toSorted(), (name) => Number.parseInt(name, 10));

test('each format has a sample', () => {
  const formats = [...migrations.map(({ from }) => from), identityFormat];
  assert.equal(new Set(samples.keys()), new Set(formats));
});

for (const sample of formatSampleNames()) {
  const given = (folder: string, name: string, run: (situation: Situation) => Promise<void>) => {
    test(`sample ${sample}: ${name}`, async () => {
      const servers = new Servers();
      const at = (file: string): string => join(servers.directory, file);
      try {
        unpack(sample, folder, servers.directory);
        const expected = JSON.parse(fs.readFileSync(at('contents.json'), 'utf8'));
        await run({ servers, expected, at });
      } finally {
        await servers.stopAll();
      }
    });
  };

  given('killed', 'a killed server has all items, and its users log in', async (situation) => {
    const { servers, expected, at } = situation;
    const before = filesIn(at('a'));
    await build.run(['verify', at('a')]);
    assert.equal(filesIn(at('a')), before, 'verify changes nothing');
    const server = await servers.start(await servers.place('a'));
    await assertSame(server, expected);
    const run = (...words: string[]) => build.run([...words, '-t', server.address]);
    await run('user', 'add', 'root');
    await run('user', 'grant', 'root', 'root');
    await run('auth', 'enable');
    const words = ['get', 'items/store/colour', '--user', 'store', '-t', server.address];
    const { out, err } = await quorate(words, { environment: { QUORATE_PASSWORD: password } });
    assert.is(out.trim(), 'grün', err);
    await server.stop();
    await build.run(['verify', at('a')]);
  });

  given('file', 'with a secret, users from before 0.3.0 stay limited', async (situation) => {
    const { servers, at } = situation;
    await restore(situation, 'backup');
    await build.run(['secret', 'new', at('secret')]);
    const flags = ['--secret-file', at('secret')];
    const server = await servers.start(await servers.place('new'), { flags, peers: [] });
    await server.says('ready to serve client requests');
    const post = (path: string, body: object, headers = {}) =>
      fetch(`http://${server.address}/v1/${path}`, {
        method: 'POST',
        body: JSON.stringify(body),
        headers,
      });
    const key = 'items/store/colour';
    const isOld = Number(sample.split('-')[1] ?? 1) < 3;
    assert.is((await post('get?text', { key })).status, isOld ? 401 : 200);
    if (!isOld) return;
    const { token } = await (await post('authenticate', { name: 'store', password })).json();
    const asUser = async (path: string) =>
      (await post(path, { key }, { authorization: token })).status;
    assert.equal([await asUser('get?text'), await asUser('delete?text')], [200, 403]);
  });

  given('file', 'a backup file is verified and restored, and stays as it is', async (situation) => {
    const backup = situation.at('backup');
    const bytes = fs.readFileSync(backup);
    const summary = JSON.parse(await build.run(['snapshot', 'verify', backup, '--json']));
    // The last frame ends with the hash, and a CRC.
    const recorded = bytes.subarray(-36, -4).toString('hex');
    assert.equal([summary.sha256, summary.bytes], [recorded, bytes.length]);
    await restore(situation, 'backup');
    assert.ok(fs.readFileSync(backup).equals(bytes));
    await assertRestored(situation, 'new');
  });

  given('continuous', 'encrypted continuous backups are restored', async (situation) => {
    await restore(situation, 'backups', '--key-file', situation.at('key'));
    await assertRestored(situation, 'new');
  });

  given('three', 'three servers whose logs differ have the same items', async (situation) => {
    const { servers, expected } = situation;
    for (const name of ['a', 'b', 'c']) await servers.place(name);
    await Promise.all(servers.all.map((server) => servers.start(server)));
    await servers.leader();
    for (const server of servers.all) {
      await assertSame(server, expected);
      assert.is((await statusAt(server.address)).machine?.version, machineVersions.newest);
    }
  });

  // The other tests are about files, which the version of the state machine does not change.
  if (samples.get(Number.parseInt(sample, 10))?.[0] !== sample) continue;

  given('killed', 'a backup of a stopped server leaves its format', async (situation) => {
    const { at } = situation;
    const before = filesIn(at('a'))['identity.json'];
    await build.run(['snapshot', 'save', at('saved'), '--data', at('a')]);
    assert.is(filesIn(at('a'))['identity.json'], before);
    await restore(situation, 'saved');
    await assertRestored(situation, 'new');
  });

  given('three', 'force-new-cluster keeps all items', async (situation) => {
    await build.run(['members', 'force-new-cluster', '--data', situation.at('a'), '--yes']);
    await assertRestored(situation, 'a');
  });

  given('file', 'a restored directory starts for the first time', async (situation) => {
    for (const command of ['inspect', 'verify']) await build.run([command, situation.at('a')]);
    await assertRestored(situation, 'a');
  });

  given('continuous', 'an upgraded server continues its backups', async (situation) => {
    const { servers, at } = situation;
    unpack(sample, 'killed', servers.directory);
    const flags = ['--backup-to', at('backups'), '--backup-key-file', at('key')];
    const server = await servers.start(await servers.place('a'), { flags });
    const { revision } = await build.withClient(server.address, (client) => client.put('new', ''));
    const words = ['snapshot', 'restore', at('backups'), '--key-file', at('key'), '--id', 'new'];
    words.push('--data', at('new'), '--to-revision', `${revision}`);
    await eventually('the upload of the log', async () => (await quorate(words)).code === 0);
    await server.kill();
    await assertRestored(situation, 'new');
  });

  given('rebuilt', 'a rebuilt cluster has all items, also on a new member', async (situation) => {
    const { servers, expected, at } = situation;
    const [name = ''] = ['a', 'b', 'c'].filter((each) => fs.existsSync(at(each)));
    await assertSame(await servers.start(await servers.place(name)), expected);
    const joined = await servers.add('new');
    await joined.says('ready to serve client requests');
    await assertSame(joined, expected);
  });
}

test.run();
