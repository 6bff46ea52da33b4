/**
 * `force-new-cluster` on a real directory whose log was compacted: all data comes back, also after
 * an interruption, and the server starts although its peers are lost.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { switchPaths } from '../../../src/core/storage/offline/directory-switch.ts';
import { connect } from '../../../src/service/client/connect.ts';
import type { Reported } from '../../../src/service/tools/backup/backup.ts';
import { openSurvivor } from '../../../src/service/tools/backup/force-new-cluster.ts';
import { memberIdentity, openStoppedLog } from '../../../src/service/tools/stopped-directory.ts';
import { verifyDirectory } from '../../../src/service/tools/verify/verify.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { configurationOf } from '../../unit/core/raft/lone-core.ts';
import { makeSmallDirectory } from './small-directory.ts';

const root = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-rebuild-'));
const template = path.join(root, 'template');
const quiet = (): void => {};

// A voter of three, with a compacted log. No checkpoint has the last 80 entries of that log.
test.before(async () => {
  await makeSmallDirectory(template, path.join(root, 'backup'));
  const { membership } = await memberIdentity(template, '');
  const { store, recovered } = await openStoppedLog(template, membership);
  const { base, origin, lastIndex, hardState, tail } = recovered;
  assert.ok(base.index > origin.index);
  const three = configurationOf(3);
  const members = [...base.configuration.members, ...three.members.slice(1)];
  const entry = {
    index: lastIndex + 1,
    term: hardState.term,
    timeMillis: tail.at(-1)?.timeMillis ?? 0,
    kind: 'configuration',
    data: new Uint8Array(0),
    configuration: { ...three, members },
    encoded: null,
  } as const;
  const write = { truncateFrom: null, hardState: null, entries: [entry] };
  await new Promise<void>((done) => store.append(write, () => store.close(done)));
});

test.after(() => fs.rmSync(root, { recursive: true, force: true }));

function copyOf(from: string, name: string): string {
  const data = path.join(root, name);
  fs.cpSync(from, data, { recursive: true, filter: (file) => path.basename(file) !== 'lock' });
  return data;
}

async function rebuild(data: string, reported: Reported = quiet) {
  using survivor = await openSurvivor(data);
  return await survivor.rebuild([], reported);
}

/** Starts the server with peers that do not answer, and checks that it has all data and writes. */
async function assertServes(data: string): Promise<void> {
  await using server = await createTestServer({ id: 'a', data, peers: ['127.0.0.1:1'], expect: 3 });
  await using client = await connect({ server, timeoutMillis: 10_000 });
  await client.put('after', 'the rebuild');
  assert.is((await client.read({ stream: 's1' })).records.length, 73);
  assert.is((await client.range({ prefix: 'key ' })).count, 60);
  assert.not.ok(fs.existsSync(switchPaths(data).work));
}

test('a compacted log is rebuilt to its last entry, and the old directory is kept', async () => {
  const data = copyOf(template, 'whole');
  const old = await memberIdentity(data, '');
  const { clusterId, aside } = await rebuild(data);
  assert.is.not(clusterId, old.membership.clusterId);
  assert.equal((await memberIdentity(data, '')).privateKey, old.privateKey);
  await assertServes(data);
  const kept = await verifyDirectory(aside, { found: quiet, progress: quiet });
  assert.equal([kept.isWhole, kept.membership], [true, old.membership]);
});

test('a crash during the backup or the restore leaves the old member', async () => {
  const data = copyOf(template, 'crashing');
  const { membership } = await memberIdentity(data, '');
  // A copy of the directory is what a process leaves that is killed at this moment.
  const crashed = new Map<boolean, string>();
  await rebuild(data, () => {
    const isRestoring = fs.existsSync(switchPaths(data).restored);
    if (!crashed.has(isRestoring)) crashed.set(isRestoring, copyOf(data, `crash-${isRestoring}`));
  });
  assert.is(crashed.size, 2);
  for (const left of crashed.values()) {
    assert.equal((await memberIdentity(left, '')).membership, membership);
    await rebuild(left);
    await assertServes(left);
  }
});

test('a restore that fails reports that nothing was changed, and leaves no files', async () => {
  const data = copyOf(template, 'failing');
  const { work, restored } = switchPaths(data);
  const block = (): void => void fs.mkdirSync(`${restored}/obstacle`, { recursive: true });
  const message = await rebuild(data, block).catch((error: Error) => error.message);
  assert.match(String(message), /^nothing was changed: /);
  assert.not.ok(fs.existsSync(work));
  await rebuild(data);
  await assertServes(data);
});

test('a start finishes a rebuild that stopped while it moved the files', async () => {
  const data = copyOf(template, 'moving');
  const { restored } = switchPaths(data);
  // The identity cannot be written, so the move stops with the new log and the old identity.
  const obstacle = `${data}/identity.json.tmp`;
  fs.mkdirSync(`${obstacle}/full`, { recursive: true });
  const message = await rebuild(data).catch((error: Error) => error.message);
  assert.match(String(message), /^force-new-cluster is unfinished .* start this server/);
  assert.not.ok(fs.existsSync(`${restored}/log`));
  fs.rmSync(obstacle, { recursive: true });
  await assertServes(data);
  const again = await rebuild(data).catch((error: Error) => error.message);
  assert.match(String(again), /this server forms a majority: start it again/);
});

test('a damaged store is rejected before the report', async () => {
  const data = copyOf(template, 'damaged');
  const store = `${(await rebuild(data)).aside}/store`;
  for (const name of fs.readdirSync(store)) {
    fs.writeFileSync(`${store}/${name}`, fs.readFileSync(`${store}/${name}`).fill(7));
  }
  const message = await openSurvivor(path.dirname(store)).catch((error: Error) => error.message);
  assert.match(String(message), /use another voter or a backup$/);
});

test.run();
