/**
 * Combinations of an eviction, damage, a full disk and a restart. In each the server waits, and
 * joins again as soon as it can.
 */

// time limit: 480 s

import * as fs from 'node:fs';
import * as assert from 'uvu/assert';
import { nodeClock } from '../../../../src/core/base/node-clock.ts';
import { promised } from '../../../../src/core/storage/disk/disk-errors.ts';
import { openDataDirectory } from '../../../../src/service/server/data-directory/data-directory.ts';
import { namespaces, root, testWith } from '../../../requirements.ts';
import { quorate } from '../../../support/process/commands.ts';
import { eventually } from '../../../support/process/eventually.ts';
import {
  recordsAt,
  type ServerProcess,
  Servers,
  statusAt,
} from '../../../support/process/servers.ts';
import { SmallDisk } from '../../../support/process/small-disk.ts';
import { EventLog } from '../../../support/storage/wal-fixture.ts';

const test = testWith(root, namespaces('--mount'));

const flags = ['--stabilisation', '300', '--state-bytes-max', '0'];

/** Takes all free space, and keeps the blocks of the directory's files, as a snapshot of the volume
 * would. @returns a function that frees both */
function holdAllSpace(disk: SmallDisk, data: string): () => void {
  const held = fs.mkdtempSync(`${disk.directory}/held-`);
  for (const [at, name] of fs.readdirSync(data, { recursive: true }).entries()) {
    const file = `${data}/${name}`;
    if (fs.statSync(file).isFile() && !file.includes('/lock/')) fs.linkSync(file, `${held}/${at}`);
  }
  assert.throws(() => fs.writeFileSync(`${held}/other`, new Uint8Array(80 << 20)), /ENOSPC/);
  return () => fs.rmSync(held, { recursive: true });
}

function damage({ data }: ServerProcess): void {
  const file = fs.openSync(`${data}/log/000000000001.wal`, 'r+');
  fs.writeSync(file, 'damage', 12);
  fs.closeSync(file);
}

/** Waits until a server, and the leader, say that it waits for space. */
async function assertWaits(servers: Servers, small: ServerProcess): Promise<void> {
  for (const { address } of [small, servers.byName('a')]) {
    await eventually(`${address} names it`, async () => {
      const { out } = await quorate(['status', '-t', address]);
      return /WARNING +the disk is full on small/.test(out);
    });
  }
}

/** Restarts a server on a full disk, after a crash and after a stop.
 * @returns a function that frees the space that was taken meanwhile */
async function interrupt(servers: Servers, small: ServerProcess, disk: SmallDisk) {
  await small.kill();
  await servers.start(small);
  await assertWaits(servers, small);
  assert.is(await small.stop(), 0);
  // Now there is not even space for the lock.
  const free = holdAllSpace(disk, small.data);
  const from = small.lines.length;
  small.launch({ flags });
  await small.says('the disk is full', { from });
  return free;
}

const combinations = [
  ['evicted', 'damaged'],
  ['evicted', 'full'],
  ['damaged', 'full', 'interrupted'],
  ['evicted', 'full', 'interrupted'],
  ['evicted', 'damaged', 'full', 'interrupted'],
];
for (const faults of combinations) {
  test(`a server comes back: ${faults.join(', ')}`, async () => {
    const servers = new Servers(flags);
    const disk = SmallDisk.mount(`${servers.directory}/small`, '70m');
    try {
      for (const name of ['a', 'b', 'c']) await servers.add(name);
      await servers.untilVoters(3);
      const small = await servers.add('small');
      const client = await servers.client({ only: servers.byName('a') });
      await client.append('kept');
      await servers.untilStandby();
      const old = (await statusAt(small.address)).self.memberId;
      if (faults.includes('damaged')) await small.kill();
      else small.signal('SIGSTOP');
      if (faults.includes('evicted')) {
        await client.setPolicy('dead-after=1s shrink-after=1s');
        await eventually('the eviction', async () => (await client.status()).members.length === 3);
        await client.setPolicy('shrink-after=1h');
      }
      const held = faults.includes('full') ? [holdAllSpace(disk, small.data)] : [];
      if (faults.includes('damaged')) {
        damage(small);
        await servers.start(small);
      } else small.signal('SIGCONT');
      if (faults.includes('full')) await assertWaits(servers, small);
      if (faults.includes('interrupted')) held.push(await interrupt(servers, small, disk));
      for (const free of held) free();
      await eventually('its return', async () => {
        const { members, waitingForSpace } = await client.status();
        const next = members.find(({ name, memberId }) => name === 'small' && memberId !== old);
        return next?.role === 'standby' && waitingForSpace === undefined;
      });
      assert.equal(await recordsAt(small.address), ['kept']);
    } finally {
      for (const server of servers.all) await server.kill();
      disk.unmount();
      await servers.stopAll();
    }
  });
}

test('a wrong state is marked as such on a full disk, also for the next start', async () => {
  const servers = new Servers();
  const disk = SmallDisk.mount(`${servers.directory}/small`, '24m');
  const owner = { path: `${disk.directory}/data`, serverName: 'a', clusterName: null };
  const deps = { clock: nodeClock, log: new EventLog(), fatal: assert.unreachable };
  const membership = { clusterName: 'test', clusterId: 'c1', memberId: 1, joinIndex: 0 };
  let directory = await openDataDirectory(owner, deps);
  const error = () => directory.openLog(membership).then(String, String);
  try {
    await promised((done) => directory.saveMembership(membership, done));
    const free = holdAllSpace(disk, owner.path);
    await directory.distrust('its state differs');
    assert.match(await error(), /its state differs/);
    await directory.close();
    free();
    directory = await openDataDirectory(owner, deps);
    assert.match(await error(), /found to be wrong/);
  } finally {
    await directory.close();
    disk.unmount();
    await servers.stopAll();
  }
});

test.run();
