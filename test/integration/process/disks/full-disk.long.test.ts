/**
 * Disks that fill under real servers: small file systems of their own. The server stays, reports
 * it, and goes on by itself when there is space; what was acknowledged is there.
 */

// time limit: 420 s

import * as fs from 'node:fs';
import * as path from 'node:path';
import * as assert from 'uvu/assert';
import type { QuorateError } from '../../../../src/core/base/errors.ts';
import { nodeClock } from '../../../../src/core/base/node-clock.ts';
import { lockDirectory } from '../../../../src/core/storage/directory/directory-lock.ts';
import { attempted, promised } from '../../../../src/core/storage/disk/disk-errors.ts';
import { NodeDisk } from '../../../../src/core/storage/disk/node-disk.ts';
import { reserveName } from '../../../../src/core/storage/log/disk-space-guard.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import { connect } from '../../../../src/service/client/connect.ts';
import type { ClusterStatus } from '../../../../src/service/proto/client/client-messages.ts';
import { openDataDirectory } from '../../../../src/service/server/data-directory/data-directory.ts';
import { freeSomeBlocks } from '../../../../src/service/server/data-directory/full-disk.ts';
import { namespaces, root, testWith } from '../../../requirements.ts';
import { soakWith } from '../../../soak.ts';
import { quorate } from '../../../support/process/commands.ts';
import { eventually } from '../../../support/process/eventually.ts';
import {
  type LogLine,
  recordsAt,
  type ServerProcess,
  Servers,
  statusAt,
  within,
} from '../../../support/process/servers.ts';
import { SmallDisk } from '../../../support/process/small-disk.ts';
import { EventLog } from '../../../support/storage/wal-fixture.ts';

const test = testWith(root, namespaces('--mount'));
const soak = soakWith(root, namespaces('--mount'));

const mebibyte = 1024 * 1024;
/** The default quota would reject writes before the disk is full. */
const noQuota = ['--state-bytes-max', '0'];

test('the only voter rejects writes while its disk is full, and takes them again', async () => {
  const servers = new Servers(noQuota);
  const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '100m');
  try {
    const server = await servers.place('small');
    await servers.start(server);
    const client = await servers.client({ timeoutMillis: 3000 });
    const acknowledged: number[] = [];
    // A small disk has small files: half of it is filled without a shortage.
    for (let number = 0; number < 45; number++) {
      await client.append(record(number));
      acknowledged.push(number);
    }
    assert.is(count(server, 'the disk is full'), 0, server.tail());
    const error = await fill(client, acknowledged);
    // The client asks again until its time has ended, and tells why it was rejected.
    assert.is(error.code, 'TIMEOUT', error.message);
    assert.match(
      error.message,
      /disk is full \(ENOSPC\): there is no space .*\/small\/log; until you free some/,
    );
    const reported = await server.says('the disk is full');
    assert.is(reported['level'], 50);
    const before = acknowledged.length;
    assert.ok(before > 25, `${before} fitted`);
    // It is there, leads, answers reads of every kind, and says what is wrong.
    const status = await statusAt(server.address);
    assert.is(status.self.role, 'leader');
    assert.match(status.self.alarm ?? '', /^the disk is full \(ENOSPC\)/);
    const { out } = await quorate(['status', '-t', server.address]);
    assert.match(out, /^ALARM {8}the disk is full/m);
    // By another client: the reads of the first one wait for its write, which is still in doubt.
    const reader = await servers.client();
    const found = await reader.read({ from: 1, limit: 1, consistency: 'linearizable' });
    assert.is(found.records.length, 1);
    // The one that was not confirmed may be there, as the client said.
    const kept = (await recordsAt(server.address)).length;
    assert.ok(kept === before || kept === before + 1, `${kept} of ${before}`);
    // Ended and started again it is as before: the reserve gives the space that a start wants.
    await server.kill();
    await servers.start(server);
    await servers.leader();
    // What waited for space when it ended may have come to the disk by then, unconfirmed.
    const there = (await recordsAt(server.address)).length;
    assert.ok(there === kept || there === before + 1, `${there}, after ${kept} of ${before}`);
    const again = await servers.client({ timeoutMillis: 3000 });
    const rejected = await fill(again, acknowledged);
    assert.match(rejected.message, /disk is full/);
    const from = server.lines.length;
    disk.resize('400m');
    await server.says('the disk has space again', { from });
    assert.ok((await again.append('space again')).seq > acknowledged.length);
    assert.is((await statusAt(server.address)).self.alarm, null);
    const numbers = new Set((await recordsAt(server.address)).map((one) => one.slice(0, 8)));
    const lost = acknowledged.filter((number) => !numbers.has(String(number).padStart(8, '0')));
    assert.equal(lost, []);
    assert.is(count(server, 'the disk is full'), 2, 'once in each life');
  } finally {
    for (const server of servers.all) await server.kill();
    disk.unmount();
    await servers.stopAll();
  }
});

soak(
  'a server with the default settings works on a disk of 100 MiB, without an alarm',
  async () => {
    const servers = new Servers();
    const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '100m');
    try {
      const server = await servers.add('small', { flags: ['--leader'] });
      const client = await servers.client();
      await client.append('first');
      const reserve = path.join(server.data, 'log', reserveName);
      await eventually('the log has its reserve', () => fs.existsSync(reserve));
      await client.put('key', 'value');
      assert.is((await client.append('second')).seq, 2);
      const { code, out } = await quorate(['status', '-t', server.address]);
      assert.is(code, 0);
      assert.not.match(out, 'ALARM');
    } finally {
      for (const server of servers.all) await server.kill();
      disk.unmount();
      await servers.stopAll();
    }
  },
);

test('deleting keys lets writes go on, although another program keeps the disk full', async () => {
  const servers = new Servers(noQuota);
  const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '96m');
  try {
    const server = await servers.place('small');
    await servers.start(server);
    const client = await servers.client({ timeoutMillis: 4000 });
    const value = 'x'.repeat(10_000);
    const putKeys = (number: number): Promise<unknown> => {
      const keys = Array.from({ length: 20 }, (_, i) => `${number % 2}/${number}/${i}`);
      return client.txn({ do: keys.map((key) => ({ put: key, value })) });
    };
    for (let number = 400; number < 550; number++) await putKeys(number);
    const other = new Uint8Array(96 * mebibyte);
    assert.throws(() => fs.writeFileSync(`${disk.directory}/other`, other), /ENOSPC/);
    assert.match((await fill(client, [], putKeys)).message, /disk is full/);
    const operator = await servers.client({ timeoutMillis: 30_000 });
    await operator.compact((await operator.delete({ prefix: '0/' })).revision);
    // Ten times the log's three files.
    for (let number = 0; number < 120; number++) {
      const { revision } = await operator.put('1/last', record(number));
      await operator.compact(revision);
    }
  } finally {
    for (const server of servers.all) await server.kill();
    disk.unmount();
    await servers.stopAll();
  }
});

/** Writes a mebibyte of each kind of data, and deletes all of that kind. */
const kindsOfData = {
  keys: {
    write: (client: Client, number: number) => client.put(`key/${number}`, record(number)),
    remove: async (client: Client) => {
      await client.compact((await client.delete({ prefix: 'key/' })).revision);
    },
  },
  records: {
    write: (client: Client, number: number) => client.append(record(number)),
    remove: (client: Client) => client.trim(71),
  },
};

for (const [kind, { write, remove }] of Object.entries(kindsOfData)) {
  test(`deleting ${kind} frees a follower that is the only one with a full disk`, async () => {
    const servers = new Servers([...noQuota, '--stabilisation', '300']);
    const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '64m');
    try {
      await servers.add('first');
      const second = await servers.add('second');
      const small = await servers.add('small');
      await servers.untilVoters(3);
      const client = await servers.client({ timeoutMillis: 60_000 });
      await client.put('kept', 'value');
      for (let number = 0; number < 70; number++) await write(client, number);
      await small.says('the disk is full');
      await remove(client);
      const isBack = ({ joint, members }: ClusterStatus): boolean => {
        const one = members.find(({ name }) => name === 'small');
        return !joint && one?.role === 'voter' && one.memberId > 70;
      };
      await servers.until('small votes as a new member', isBack, 90_000);
      await second.kill();
      await client.put('written', 'without the second');
      assert.is((await statusAt(small.address)).self.alarm, null);
      const reader = await connect({ targets: [small.address], preferLeader: false });
      const kept = await reader.get('kept', { consistency: 'stale' }).finally(() => reader.close());
      assert.is(Buffer.from(kept?.value ?? []).toString(), 'value');
    } finally {
      for (const server of servers.all) await server.kill();
      disk.unmount();
      await servers.stopAll();
    }
  });
}

test('a directory that cannot be created on a full disk is reported as ENOSPC', async () => {
  const servers = new Servers();
  const small = SmallDisk.mount(path.join(servers.directory, 'small'), '1m,nr_inodes=2');
  const disk = new NodeDisk();
  try {
    const deep = `${small.directory}/data/log`;
    const [error] = await attempted((done) => disk.makeDirectory(deep, done));
    assert.is(error?.code, 'ENOSPC');
    assert.ok(fs.existsSync(path.dirname(deep)));
  } finally {
    disk.close();
    small.unmount();
    await servers.stopAll();
  }
});

test('a server that has given up its cluster waits for space to start over', async () => {
  const servers = new Servers();
  const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '24m');
  const log = new EventLog();
  const owner = { path: `${disk.directory}/data`, serverName: 'small', clusterName: null };
  const fatal = assert.unreachable;
  const directory = await openDataDirectory(owner, { clock: nodeClock, log, fatal });
  try {
    const other = `${disk.directory}/other`;
    assert.throws(() => fs.writeFileSync(other, new Uint8Array(24 * mebibyte)), /ENOSPC/);
    const reset = directory.reset(new AbortController().signal);
    await eventually('it waits', () => log.events.includes('the disk is full'));
    fs.rmSync(other);
    await within(10_000, 'the reset', reset);
  } finally {
    await directory.close();
    disk.unmount();
    await servers.stopAll();
  }
});

for (const freeBytes of [0, mebibyte]) {
  test(`an evicted server with ${freeBytes} free bytes deletes its log, for good`, async () => {
    const servers = new Servers();
    const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '24m');
    const data = `${disk.directory}/data`;
    const deps = { clock: nodeClock, log: new EventLog(), fatal: assert.unreachable };
    const open = () => openDataDirectory({ path: data, serverName: 'a', clusterName: null }, deps);
    const membership = { clusterName: 'test', clusterId: 'c1', memberId: 1, joinIndex: 0 };
    let directory = await open();
    try {
      await promised((done) => directory.saveMembership(membership, done));
      for (const name of ['log', 'store']) {
        fs.mkdirSync(`${data}/${name}`);
        fs.writeFileSync(`${data}/${name}/old`, new Uint8Array(4 * mebibyte));
      }
      const { bavail, bsize } = fs.statfsSync(data);
      fs.writeFileSync(`${disk.directory}/other`, new Uint8Array(bavail * bsize - freeBytes));
      await within(10_000, 'setting aside', directory.setAside(membership));
      assert.is(fs.existsSync(`${data}/store`), freeBytes > 0, 'the state goes only if it must');
      // The server begins to join, and is restarted.
      await promised((done) => directory.keepIdentity(done));
      fs.mkdirSync(`${data}/log`);
      await directory.close();
      directory = await open();
      assert.equal(fs.readdirSync(`${data}/${directory.identity.former?.log}`), []);
      assert.ok(fs.existsSync(`${data}/log`), 'the new log was set aside');
    } finally {
      await directory.close();
      disk.unmount();
      await servers.stopAll();
    }
  });
}

test('a server starts again on a disk that is full to the last block', async () => {
  const servers = new Servers(noQuota);
  const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '24m');
  try {
    const server = await servers.place('small');
    await servers.start(server);
    await (await servers.client()).append('kept');
    await server.kill();
    // As the server makes it after some seconds.
    const reserve = `${server.data}/log/reserve`;
    const { size } = fs.statSync(`${server.data}/log/000000000001.wal`);
    fs.writeFileSync(reserve, new Uint8Array(size));
    const freeSpace = () => freeSomeBlocks(server.data);
    const running = await lockDirectory(server.data);
    const fill = (name: string) => () => {
      fs.writeFileSync(`${server.data}/${name}`, new Uint8Array(24 * mebibyte));
    };
    assert.throws(fill('other'), /ENOSPC/);
    assert.match(await lockDirectory(server.data, { freeSpace }).then(String, String), /is in use/);
    assert.is(fs.statSync(reserve).size, size, 'the reserve of a running server was cut');
    running.release();
    assert.throws(fill('more'), /ENOSPC/);
    await servers.start(server);
    await servers.leader();
    assert.equal(await recordsAt(server.address), ['kept']);
  } finally {
    for (const server of servers.all) await server.kill();
    disk.unmount();
    await servers.stopAll();
  }
});

soak('a server whose disk is full of keys starts again, and deleting them frees it', async () => {
  const servers = new Servers(noQuota);
  const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '64m');
  try {
    const server = await servers.place('small');
    await servers.start(server);
    const client = await servers.client({ timeoutMillis: 3000 });
    const acknowledged: number[] = [];
    const error = await fill(client, acknowledged, (number) => {
      return client.put(`key/${number}`, record(number));
    });
    assert.match(error.message, /disk is full/);
    await server.kill();
    await servers.start(server);
    const again = await servers.client();
    for (const number of acknowledged) {
      const found = await again.get(`key/${number}`);
      assert.ok(Buffer.from(record(number)).equals(found?.value ?? Buffer.of()), `key ${number}`);
    }
    const from = server.lines.length;
    await again.compact((await again.delete({ prefix: 'key/' })).revision);
    await server.says('the store has given space back', { from, millis: 60_000 });
    await again.put('space', 'again');
  } finally {
    for (const server of servers.all) await server.kill();
    disk.unmount();
    await servers.stopAll();
  }
});

soak('keys can be deleted although the disk has filled near the end of a segment', async () => {
  const servers = new Servers(noQuota);
  const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '64m');
  try {
    const server = await servers.add('small');
    const client = await servers.client();
    // The first segment has 4 MiB.
    for (let number = 0; number < 3; number++) await client.put(`key/${number}`, record(number));
    const next = path.join(server.data, 'log', '000000000002.wal');
    await eventually('the next segment is made', () => fs.existsSync(next));
    const other = new Uint8Array(64 * mebibyte);
    assert.throws(() => fs.writeFileSync(`${disk.directory}/other`, other), /ENOSPC/);
    // The next checkpoint finds no space. If an earlier one was still due, the put is rejected.
    const writer = await servers.client({ timeoutMillis: 1000 });
    await writer.put('more', 'x'.repeat(300_000)).catch(({ message }: QuorateError) => {
      assert.match(message, /disk is full/);
    });
    await server.says('the disk is full', { millis: 60_000 });
    assert.is((await client.delete({ prefix: 'key/' })).count, 3);
  } finally {
    for (const server of servers.all) await server.kill();
    disk.unmount();
    await servers.stopAll();
  }
});

soak('small, scattered keys reach the quota before they fill the disk', async () => {
  const servers = new Servers();
  const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '100m');
  try {
    const server = await servers.place('small');
    await servers.start(server);
    const client = await servers.client();
    const value = 'x'.repeat(400);
    const putScattered = (number: number): Promise<unknown> => {
      const keys = Array.from({ length: 200 }, (_, i) => ((200 * number + i) * 7919) % 1_000_003);
      return client.txn({ do: keys.map((key) => ({ put: `${key % 2}/${key}`, value })) });
    };
    assert.is((await fill(client, [], putScattered)).code, 'STATE_FULL');
    // Another program takes the rest.
    const other = new Uint8Array(100 * mebibyte);
    assert.throws(() => fs.writeFileSync(`${disk.directory}/other`, other), /ENOSPC/);
    const from = server.lines.length;
    await client.delete({ prefix: '0/' });
    await server.says('the data is far from its limit again', { from });
    for (let number = 0; number < 50; number++) await putScattered(number % 10);
  } finally {
    for (const server of servers.all) await server.kill();
    disk.unmount();
    await servers.stopAll();
  }
});

soak('a standby replaces a voter whose disk is full, and then another voter may die', async () => {
  const servers = new Servers(['--stabilisation', '300']);
  const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '64m');
  try {
    await servers.add('first');
    const second = await servers.add('second');
    const small = await servers.add('small');
    await servers.untilVoters(3);
    await servers.add('standby');
    await servers.untilStandby();
    const client = await servers.client({ timeoutMillis: 60_000 });
    // Another program takes the rest.
    const other = new Uint8Array(64 * mebibyte);
    assert.throws(() => fs.writeFileSync(`${disk.directory}/other`, other), /ENOSPC/);
    for (let number = 0; number < 30; number++) await client.append(record(number));
    await small.says('the disk is full');
    const isSwapped = ({ joint, members }: ClusterStatus): boolean => {
      const voters = members.filter(({ role }) => role === 'voter').map(({ name }) => name);
      return !joint && voters.sort().join() === 'first,second,standby';
    };
    await servers.until('the swap', isSwapped, 40_000);
    assert.ok(small.isRunning, small.tail());
    await second.kill();
    assert.is((await client.append('without the second')).seq, 31);
  } finally {
    for (const server of servers.all) await server.kill();
    disk.unmount();
    await servers.stopAll();
  }
});

soak('a newcomer waits for space, when it joins and when it loads its snapshot', async () => {
  const servers = new Servers(noQuota);
  const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '170m');
  try {
    const flags = ['--snapshot-entries', '50', '--catch-up-bytes', '0', '--log-level', 'debug'];
    const leader = await servers.add('leader', { flags });
    const client = await servers.client({ timeoutMillis: 60_000 });
    for (let number = 0; number < 144; number++) await client.put(`key/${number}`, record(number));
    await leader.says('log compacted', { millis: 60_000 });
    leader.signal('SIGSTOP');
    const small = await servers.add('small');
    const other = `${disk.directory}/other`;
    assert.throws(() => fs.writeFileSync(other, new Uint8Array(250 * mebibyte)), /ENOSPC/);
    leader.signal('SIGCONT');
    const waits = { where: ({ todo }: LogLine) => /no part/.test(String(todo)), millis: 60_000 };
    await small.says('the disk is full', waits);
    const from = small.lines.length;
    fs.rmSync(other);
    // The snapshot fits, but too little of the store beside it.
    await small.says('snapshot received', { millis: 60_000 });
    await small.says('the disk is full', { ...waits, from });
    disk.resize('800m');
    await small.says('snapshot installed', { millis: 60_000 });
    assert.is(await small.stop(), 0, small.tail());
  } finally {
    for (const server of servers.all) await server.kill();
    disk.unmount();
    await servers.stopAll();
  }
});

test('a leader whose disk fills hands over, and catches up when it has space', async () => {
  const servers = new Servers([...noQuota, '--stabilisation', '300']);
  const disk = SmallDisk.mount(path.join(servers.directory, 'small'), '70m');
  try {
    const small = await servers.place('small');
    await servers.start(small);
    for (const name of ['other1', 'other2']) await servers.add(name);
    await servers.untilVoters(3);
    const client = await servers.client();
    if ((await servers.leader()) !== small) await client.transferLeader('small');
    await servers.until('small leads', ({ leader }) => leader?.name === 'small');
    const acknowledged: number[] = [];
    // Nobody is rejected: the client is led to who can write.
    for (let number = 0; number < 60; number++) {
      await client.append(record(number));
      acknowledged.push(number);
    }
    await small.says('the disk is full');
    assert.match(String((await small.says('leadership transferred'))['reason']), /has a full disk/);
    const leader = await servers.leader();
    assert.is.not(leader.name, 'small');
    const status = await statusAt(small.address);
    assert.is(status.self.role, 'follower');
    assert.match(status.self.alarm ?? '', /the disk is full/);
    assert.is((await statusAt(leader.address)).self.alarm, null);
    // It hears its leader, keeps its vote, and is behind.
    const { members, lastIndex, faultTolerance } = await statusAt(leader.address);
    const behind = members.find(({ name }) => name === 'small');
    assert.is(behind?.health, 'alive');
    assert.ok((behind?.matchIndex as number) < lastIndex, `${behind?.matchIndex} of ${lastIndex}`);
    assert.is(faultTolerance, 0, 'a voter that stores nothing counts as failed');
    // What it has it answers; who wants what is newer is sent to the others. The reader
    // is too patient to leave by itself.
    const patient = { preferLeader: false, attemptTimeoutMillis: 600_000 };
    const reader = await connect({ targets: [small.address], ...patient });
    try {
      const stale = await reader.read({ from: 1, limit: 1, consistency: 'stale' });
      assert.is(stale.records[0]?.seq, 1);
      const newest = await reader.read({ from: 60, limit: 1 });
      assert.is(newest.records[0]?.seq, 60);
    } finally {
      await reader.close();
    }
    // So is who follows there, though it never asks for what is newest.
    const follower = await connect({ targets: [small.address], preferLeader: false });
    try {
      const follow = follower.follow({ from: 55 });
      for (let seq = 55; seq <= 60; seq++) {
        const next = await within(10_000, `record ${seq}`, follow.next());
        assert.is(next.value?.seq, seq);
      }
    } finally {
      await follower.close();
    }
    disk.resize('600m');
    await small.says('the disk has space again');
    await servers.until('small has it all', ({ members: all, lastIndex: last, self }) => {
      const one = all.find(({ name }) => name === 'small');
      return self.role === 'leader' && one?.matchIndex === last;
    });
    await client.append(record(60));
    acknowledged.push(60);
    for (const server of servers.all) {
      await servers.until(
        `${server.name} has applied it`,
        ({ self, appliedIndex, lastIndex: to }) =>
          self.name === server.name ? appliedIndex === to : false,
      );
      const numbers = (await recordsAt(server.address)).map((one) => Number(one.slice(0, 8)));
      assert.equal(numbers, acknowledged, server.name);
    }
    assert.is(count(small, 'the disk is full'), 1);
    assert.is(small.isRunning, true);
  } finally {
    for (const server of servers.all) await server.kill();
    disk.unmount();
    await servers.stopAll();
  }
});

function record(number: number): string {
  return String(number).padStart(8, '0') + 'x'.repeat(mebibyte - 8);
}

/** Writes until it is rejected; notes what was acknowledged. @returns the error. */
async function fill(
  client: Client,
  acknowledged: number[],
  write = (number: number): Promise<unknown> => client.append(record(number)),
): Promise<QuorateError> {
  for (let number = acknowledged.length; number < 400; number++) {
    const failure = await write(number).then(
      () => null,
      (error: QuorateError) => error,
    );
    if (failure !== null) return failure;
    acknowledged.push(number);
  }
  throw new Error('the disk took everything');
}

function count(server: ServerProcess, event: string): number {
  return server.lines.filter(({ msg }) => msg === event).length;
}

test.run();
