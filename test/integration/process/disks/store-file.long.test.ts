/**
 * Real servers send their store's file: to a server that loses power at each step, from a store
 * that is damaged, and not to a disk that has room only for the rows.
 */

// runs alone: another test's mount namespace would keep the disk that has lost its power
// time limit: 400 s

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { currentFile } from '../../../../src/core/storage/store/store-files.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import { verifyDirectory } from '../../../../src/service/tools/verify/verify.ts';
import { Disk, removeDisks } from '../../../lab/disks.ts';
import { diskRequirements } from '../../../lab/lab-requirements.ts';
import { root, testWith } from '../../../requirements.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { recordsAt, type ServerProcess, Servers } from '../../../support/process/servers.ts';
import { SmallDisk } from '../../../support/process/small-disk.ts';

/** The log is soon compacted, and only the receiver of a file finds damage. */
const flags = ['--stabilisation', '300', '--state-check', '500', '--snapshot-entries', '10'].concat(
  ['--catch-up-bytes', '0', '--segment-bytes-max', '4MiB', '--scrub-bytes-per-second', '0'],
  ['--log-level', 'debug'],
);

const hook = new URL('../../../support/process/stop-at-step.mjs', import.meta.url).href;

/** Writes a record, and `count` values of 100 kB. Then each server compacts its log. */
async function fill(servers: Servers, count: number): Promise<Client> {
  const client = await servers.client();
  await client.append('a record');
  for (let at = 0; at < count; at++) await client.put(`key ${at}`, Buffer.alloc(1e5, `<${at}>`));
  const { commitIndex } = await client.status();
  // A leader keeps as much log for a follower as its state has.
  for (let at = 0; at < count / 10 + 6; at++) {
    await client.compact((await client.put('large', Buffer.alloc(1e6))).revision);
  }
  for (let at = 0; at < 40; at++) await client.put('small', `${at}`);
  for (const server of servers.running) {
    await server.says('log compacted', { where: ({ index }) => Number(index) > commitIndex / 2 });
  }
  return client;
}

/** Waits until a server has the same state as the others, and checks its records. */
async function assertAlike(servers: Servers, server: ServerProcess, client: Client): Promise<void> {
  await client.put('small', 'last');
  const { commitIndex } = await client.status();
  await servers.until(`${server.name} has the state of the others`, ({ self, machine }) => {
    return self.name === server.name && (machine?.alikeAt ?? 0) >= commitIndex;
  });
  assert.equal(await recordsAt(server.address), ['a record']);
}

/** What a server has been offered, in order. */
function offers({ lines }: ServerProcess) {
  return lines.filter(({ msg, as }) => msg === 'receiving a snapshot' && as !== undefined);
}

/** The steps of an installation: the target of a rename, and the number of syncs after it. */
const steps = [
  ['snapshots/\\d+\\.mdb$', 0],
  ['snapshots/\\d+\\.mdb$', 2],
  ['log/manifest$', 0],
  ['log/manifest$', 1],
  ['store/\\d+\\.mdb$', 0],
  ['store/\\d+\\.mdb$', 1],
] as const;

testWith(...diskRequirements)('a voter survives a power cut at each step', async () => {
  const servers = new Servers([...flags, '--snapshot-bytes-per-second', '10MB']);
  try {
    const victim = await servers.place('victim');
    const disk = await Disk.make(victim.data);
    await servers.add('server1', { peers: [] });
    await servers.add('server2');
    await servers.start(victim);
    const { members } = await servers.untilVoters(3);
    await victim.stop();
    const client = await fill(servers, 100);
    const cutPower = async (): Promise<void> => {
      await disk.cut();
      await victim.kill();
      await disk.restore();
      const found: string[] = [];
      const { isWhole } = await verifyDirectory(victim.data, {
        found: ({ reason }) => found.push(reason),
        progress: () => {},
      });
      assert.ok(isWhole, found.join('\n'));
    };

    await servers.start(victim);
    const arrived = () =>
      fs.statSync(`${victim.data}/incoming/snapshot`, { throwIfNoEntry: false });
    await eventually('half of the file', () => (arrived()?.size ?? 0) > 5e6);
    victim.signal('SIGSTOP');
    await cutPower();
    for (const [STOP_AFTER, syncs] of steps) {
      const from = victim.lines.length;
      const environment = { NODE_OPTIONS: `--import ${hook}`, STOP_AFTER, STOP_SYNCS: `${syncs}` };
      victim.launch({ flags, environment });
      await victim.says('paused at the step', { from, millis: 60_000 });
      await cutPower();
      // The rename may be on the disk although it was not synced. Then no later step remains.
      if (STOP_AFTER.startsWith('store') && !fs.readdirSync(`${victim.data}/snapshots`)[0]) break;
    }
    await servers.start(victim);
    await assertAlike(servers, victim, client);

    assert.ok(offers(victim).every(({ as }) => as === 'file'));
    assert.ok(Number(offers(victim)[1]?.['fileOffset']) > 0, 'the transfer has resumed');
    const ids = (all: typeof members) => all.map(({ memberId }) => memberId);
    assert.equal(ids((await servers.untilVoters(3)).members), ids(members), 'nobody was repaired');
    assert.equal(fs.readdirSync(`${victim.data}/snapshots`), []);
    assert.is(fs.readdirSync(`${victim.data}/store`).filter((f) => f.endsWith('.mdb')).length, 1);
  } finally {
    for (const server of servers.all) await server.kill();
    await removeDisks(servers.directory);
    await servers.stopAll();
  }
});

test('damage does not spread, and the sender that has it repairs itself', async () => {
  const servers = await Servers.cluster(3, [...flags, '--state-check', '0']);
  try {
    await servers.untilVoters(3);
    const client = await fill(servers, 60);
    const leader = await servers.leader();
    // Servers in the zone of the new server are asked first.
    const sender = servers.all.find((server) => server !== leader) as ServerProcess;
    const zone = { flags: ['--zone', 'near'] };
    assert.is(await sender.stop(), 0);
    const path = currentFile(`${sender.data}/store`) as string;
    const file = fs.readFileSync(path, 'latin1');
    fs.writeFileSync(path, file.replaceAll('<7><7>', '<7><8>'), 'latin1');
    const from = sender.lines.length;
    await servers.start(sender, zone);
    await sender.says('ready to serve client requests', { from });

    const added = await servers.add('server4', zone);
    await added.says('snapshot not received', { where: ({ code }) => code === 'DAMAGED' });
    await sender.says('the state of this member is wrong; it stops serving', { from });
    await sender.says('joined the cluster', { from });
    const { commitIndex } = await client.status();
    for (const server of [added, sender]) {
      await servers.until(`${server.name} has caught up`, ({ self, appliedIndex }) => {
        return self.name === server.name && appliedIndex >= commitIndex;
      });
      const there = await servers.client({ only: server });
      const found = await there.get('key 7', { consistency: 'stale' });
      assert.ok(Buffer.alloc(1e5, '<7>').equals(found?.value ?? Buffer.alloc(0)), server.name);
    }
  } finally {
    await servers.stopAll();
  }
});

testWith(root)('a disk without room for the free pages of a file gets the rows', async () => {
  const servers = await Servers.cluster(1, flags);
  const disk = SmallDisk.mount(`${servers.directory}/server2`, '32m');
  try {
    const client = await fill(servers, 10);
    // Each of these values takes a whole page, twice its size.
    const puts = Array.from({ length: 5000 }, (_, at) => client.put(`p${at}`, Buffer.alloc(2050)));
    await Promise.all(puts);
    for (let at = 0; at < 40; at++) await client.put('small', `${at}`);
    const added = await servers.add('server2');
    await added.says('receiving a snapshot', { where: ({ as }) => as === 'rows' });
    assert.not(offers(added).some(({ as }) => as === 'file'));
    disk.resize('200m');
    await added.says('snapshot installed', { millis: 60_000 });
  } finally {
    await Promise.all(servers.all.map((server) => server.kill()));
    disk.unmount();
    await servers.stopAll();
  }
});

test.run();
