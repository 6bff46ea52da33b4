/**
 * Maintenance at real servers: drains with and without a standby, `can-stop`, clients of all
 * protocols during a drain and a stop, and the roles of servers.
 */

// time limit: 240 s

import { type EventEmitter, once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import * as grpc from '@grpc/grpc-js';
import zookeeper from 'node-zookeeper-client';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { encode } from '../../../../src/core/wire/protobuf.ts';
import { PutRequest } from '../../../../src/proto/generated/etcdserverpb/kv.ts';
import type { ClusterStatus } from '../../../../src/service/proto/client/client-messages.ts';
import { type Outcome, quorate } from '../../../support/process/commands.ts';
import { type ServerProcess, Servers, statusAt, within } from '../../../support/process/servers.ts';

const servers = new Servers(['--stabilisation', '300']);

/** Each server has a zone of its own. */
const own = (name: string) => ({ flags: ['--zone', `zone-${name}`] });

test.before(async () => {
  for (const name of ['pod-1', 'pod-2', 'pod-3']) await servers.add(name, own(name));
  await servers.untilVoters(3);
});

test.after(() => servers.stopAll());

function run(server: ServerProcess, words: string): Promise<Outcome> {
  return quorate([...words.split(' '), '-t', server.address, '--timeout', '15']);
}

/** What a command printed, if it has this exit code. */
async function at(server: ServerProcess, words: string, expected = 0): Promise<string> {
  const { code, out, err } = await run(server, words);
  assert.is(code, expected, `${words}: ${out}${err}`);
  return out + err;
}

function memberOf({ members }: ClusterStatus, { name }: ServerProcess) {
  return members.find((member) => member.name === name);
}

/** The leader, and two other servers. */
async function roles(): Promise<readonly [ServerProcess, ServerProcess, ServerProcess]> {
  const leader = await servers.leader();
  const [first, second] = servers.running.filter((server) => server !== leader);
  assert.ok(first && second);
  return [leader, first, second];
}

/** Waits until the leader counts on all members. */
function untilWhole(): Promise<ClusterStatus> {
  return servers.until('all are in service', ({ self, members, faultTolerance }) => {
    const areWell = members.every(({ health, drained }) => health === 'alive' && !drained);
    return self.role === 'leader' && faultTolerance === 1 && areWell;
  });
}

/** Repeats a call. `goesOn` waits for more successes; both functions throw its first error. */
function repeat(call: () => Promise<unknown>) {
  let [count, isStopped] = [0, false];
  const done = (async () => {
    for (; !isStopped; count++) await Promise.all([call(), setTimeout(5)]);
  })();
  done.catch(() => {});
  return {
    goesOn: async () => {
      for (const wanted = count + 20; count < wanted;) await Promise.race([done, setTimeout(20)]);
    },
    stop: () => {
      isStopped = true;
      return done.then(() => count);
    },
  };
}

test('can-stop answers by its exit code, for names and for zones', async () => {
  const [leader, first, second] = await roles();
  assert.match(await at(first, `members can-stop ${leader.name}`), 'a majority remains');
  await at(first, `members can-stop --zone zone-${second.name}`);
  const two = `members can-stop ${first.name} --zone zone-${second.name}`;
  assert.match(await at(first, two, 1), 'only 1 of 3 voters would be left');
  assert.match(await at(first, 'members can-stop --zone moon', 1), 'no member is in zone "moon"');
  await at(first, 'members can-stop', 2);
});

test('a policy with an unknown zone changes nothing', async () => {
  const [leader] = await roles();
  const { code, err } = await run(leader, 'policy set voters=5 leader-zones=moon');
  assert.is.not(code, 0);
  assert.match(err, /"moon".*zone-pod-1, zone-pod-2, zone-pod-3/);
  assert.is(JSON.parse(await at(leader, 'policy show --json')).index, 0);
});

test('without a standby the vote stays, and a second drain is refused', async () => {
  const [leader, first, second] = await roles();
  assert.match(await at(first, `members drain ${first.name}`), 'It keeps its vote');
  assert.match(await at(first, `members drain ${second.name}`, 1), `drained: ${first.name}`);
  await at(first, `members can-stop ${leader.name}`, 1);
  await first.stop();
  await servers.start(first, own(first.name));
  const status = JSON.parse(await at(first, 'status --json')) as ClusterStatus;
  assert.equal([status.self.name, memberOf(status, first)?.drained], [first.name, true]);
  await at(first, `members undrain ${first.name}`);
  await untilWhole();
  await at(first, `members can-stop ${leader.name}`);
});

test('a standby replaces a drained leader, and no client notices that or its stop', async () => {
  const [leader, first] = await roles();
  const standby = await servers.add('pod-4', own('pod-4'));
  await servers.untilStandby();
  const library = await servers.client({ only: leader });
  const records = library.follow();
  const followed = records.next();
  // These two begin at the first address.
  const etcd = new grpc.Client(
    `ipv4:${leader.address},${first.address}`,
    grpc.credentials.createInsecure(),
    { 'grpc.enable_http_proxy': 0 },
  );
  const zk = zookeeper.createClient(`${leader.address},${first.address}`, { spinDelay: 100 });
  const { connectionManager } = zk as unknown as { connectionManager: { servers: unknown[] } };
  connectionManager.servers = [leader, first].map(({ port }) => ({ host: '127.0.0.1', port }));
  const connected = () => within(20_000, 'a session', once(zk as EventEmitter, 'connected'));
  const put = Buffer.from(encode(PutRequest, { key: Buffer.from('etcd') }));
  const same = (bytes: Buffer): Buffer => bytes;
  const appends = repeat(() => library.append('x'));
  const etcdPut = promisify((done: grpc.requestCallback<Buffer>) => {
    etcd.makeUnaryRequest('/etcdserverpb.KV/Put', same, same, put, done);
  });
  const puts = repeat(etcdPut);
  try {
    zk.connect();
    await connected();
    await promisify((done: () => void) =>
      zk.create('/own', zookeeper.CreateMode.EPHEMERAL, done),
    )();
    await Promise.all([appends.goesOn(), puts.goesOn(), followed]);
    const moved = connected();
    assert.match(await at(leader, `members drain ${leader.name}`), 'has no vote: it may stop');
    const status = await statusAt(first.address);
    assert.equal(
      [leader, standby].map((server) => memberOf(status, server)?.role === 'voter'),
      [false, true],
    );
    await moved;
    await servers.until('the library has moved', () => library.address !== leader.address);
    await Promise.all([appends.goesOn(), puts.goesOn()]);
    // This client has connected to the first address again. A put that is open at a stop fails.
    const count = await puts.stop();
    assert.is((await library.get('etcd'))?.version, count);
    assert.is(await leader.stop(), 0);
    await appends.goesOn();
    await etcdPut();
    const stat = await promisify((done: (error: unknown, stat: zookeeper.Stat) => void) => {
      zk.exists('/own', done);
    })();
    assert.equal(stat?.ephemeralOwner, zk.getSessionId());
    const appended = await appends.stop();
    assert.is((await library.tail()).nextSeq, appended + 1);
    for (let seq = 2; seq <= appended; seq++) assert.is((await records.next()).value?.seq, seq);
  } finally {
    await Promise.allSettled([appends.stop(), puts.stop()]);
    etcd.close();
    zk.close();
  }
});

test('a replica never votes, and serves reads and watches; a follower does not lead', async () => {
  await servers.stopAll();
  const others = new Servers(['--stabilisation', '300']);
  try {
    const follower = await others.add('follower', { flags: ['--role', 'follower'] });
    const replica = await others.add('replica', { flags: ['--role', 'replica'] });
    for (const name of ['second', 'third']) await others.add(name);
    await others.until('another leader', ({ self, faultTolerance }) => {
      return self.role === 'leader' && self.name !== follower.name && faultTolerance === 1;
    });
    const [reader, writer] = [await others.client({ only: replica }), await others.client()];
    const { revision } = await writer.put('k', 'old');
    const change = reader.watch({ key: 'k', revision: revision + 1 }).next();
    await writer.put('k', 'new');
    assert.is(Buffer.from((await reader.get('k'))?.value ?? []).toString(), 'new');
    await within(10_000, 'the change', change);
    assert.is(reader.address, replica.address);
    assert.match(await at(replica, 'members drain follower'), 'no standby is ready');
    const status = await reader.status();
    assert.equal(
      [follower, replica].map((server) => memberOf(status, server)?.role),
      ['voter', 'replica'],
    );
    assert.not.match(await at(replica, 'members history --json'), /"voters":\s*\[[^\]]*replica/);
  } finally {
    await others.stopAll();
  }
});

test('a replica that knows no server creates no cluster, and says what it needs', async () => {
  const alone = new Servers();
  try {
    const replica = await alone.place('replica');
    await replica.start({ flags: ['--role', 'replica'] });
    // Another server would have created a cluster after 1.2 s.
    await setTimeout(3000);
    const { clusterId, self } = await statusAt(replica.address);
    assert.is(clusterId, null);
    assert.match(self.waitingFor ?? '', '--peers');
  } finally {
    await alone.stopAll();
  }
});

test.run();
