/**
 * Which server a client uses: a near one, and none that is drained or stays behind.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ConnectOptions } from '../../../../src/service/client/options.ts';
import type { MemberStatus } from '../../../../src/service/proto/client/client-messages.ts';
import { error, three, world } from '../../../support/client/world.ts';

/** A client that watches, and knows only the leader. The replica `c:1` is beside it. */
async function farClient(options: ConnectOptions = {}, replica: Partial<MemberStatus> = {}) {
  const { clock, cluster } = world();
  cluster.roundTripMillis.set('a:1', 100).set('b:1', 90).set('c:1', 2);
  cluster.members.set('c:1', { role: 'replica', ...replica });
  const client = cluster.client({ targets: ['a:1'], preferLeader: true, ...options });
  const change = client.watch({ key: 'k' })[Symbol.asyncIterator]().next();
  await clock.elapse(2000);
  return { clock, cluster, client, change };
}

test('a far client moves to a near replica, and stays there for all its calls', async () => {
  const { clock, cluster, client, change } = await farClient();
  assert.is(client.address, 'c:1');
  cluster.asked.length = 0;
  for (let second = 0; second < 60; second++) {
    await clock.until(client.put('k', 'v'));
    await clock.until(client.get('k'));
    await clock.elapse(1000);
  }
  await clock.until(change);
  assert.equal([...new Set(cluster.asked)], ['c:1']);
  const streams = three.map((address) => cluster.servers.get(address)?.streams.length);
  assert.equal(streams, [1, 0, 1], 'servers that are as far get no handshake');
});

test('preferNear is as preferLeader, unless it is given', async () => {
  for (const [options, address] of [
    [{ preferLeader: false }, 'a:1'],
    [{ preferLeader: false, preferNear: true }, 'c:1'],
    [{ preferNear: false }, 'a:1'],
  ] as const) {
    assert.is((await farClient(options)).client.address, address, JSON.stringify(options));
  }
});

test('a near server is used only when it is fit', async () => {
  for (const flaw of [
    { drained: true },
    { problem: 'behind' },
    { health: 'suspect' },
    { disk: 'full' },
    { role: 'learner' },
  ] as const) {
    const { clock, cluster, client } = await farClient({}, flaw);
    await clock.elapse(60_000);
    assert.not.ok(cluster.dials.includes('c:1'), JSON.stringify(flaw));
    cluster.members.delete('c:1');
    await clock.elapse(310_000);
    assert.is(client.address, 'c:1', JSON.stringify(flaw));
  }
});

test('clients on one network dial no other server, even if names or servers are slow', async () => {
  for (const isLookupSlow of [true, false]) {
    const { clock, cluster } = world();
    cluster.lookupMillis = isLookupSlow ? 200 : 0;
    const client = cluster.client({ preferLeader: true });
    void client.follow().next();
    await clock.until(client.put('k', 'v'));
    await clock.elapse(1000);
    for (const [near] of cluster.servers.get('a:1')?.streams ?? []) near.delayMillis = 200;
    await clock.elapse(60_000);
    assert.equal(cluster.dials, ['a:1']);
  }
});

test('a client that is far from all servers tries one of each zone, ever more rarely', async () => {
  const addresses = Array.from({ length: 21 }, (_, at) => `s${at}:1`);
  const { clock, cluster } = world(addresses);
  for (const [at, address] of addresses.entries()) {
    cluster.roundTripMillis.set(address, 100);
    cluster.members.set(address, { zone: `zone${at % 2}` });
  }
  const client = cluster.client({ preferLeader: true });
  void client.follow().next();
  await clock.elapse(600_000);
  assert.is(client.address, 's0:1');
  const tries = cluster.dials.length - 1;
  assert.ok(tries >= 6 && tries <= 16, `${tries} dials in ten minutes`);
});

test('a client that only watches leaves a replica that stays behind, and returns', async () => {
  const { clock, cluster, client } = await farClient();
  await clock.elapse(10_000);
  cluster.members.set('c:1', { role: 'replica', problem: 'behind' });
  await clock.elapse(2000);
  assert.is.not(client.address, 'c:1');
  cluster.members.set('c:1', { role: 'replica' });
  await clock.elapse(20_000);
  assert.is(client.address, 'c:1');
});

test('a near replica that cannot serve reads is left, and tried ever more rarely', async () => {
  const { clock, cluster, client } = await farClient();
  cluster.readError = (address) => (address === 'c:1' ? error('BEHIND') : null);
  for (let second = 0; second < 600; second++) {
    await clock.until(client.get('k'));
    await clock.elapse(1000);
  }
  const tries = cluster.servers.get('c:1')?.streams.length ?? 0;
  assert.ok(tries >= 3 && tries <= 12, `${tries} tries in ten minutes`);
});

test('the clients of a drained server move, idle ones too, but operators stay', async () => {
  const { clock, cluster } = world();
  cluster.leader = 'b:1';
  cluster.members.set('b:1', { drained: true });
  const [writer, idle] = [cluster.client({ preferLeader: true }), cluster.client()];
  const operator = cluster.client();
  await clock.until(Promise.all([writer.append('x'), idle.get('k'), operator.status()]));
  cluster.members.set('a:1', { drained: true });
  for (let seq = 2; seq < 100; seq++) {
    assert.is((await clock.until(writer.append('x'))).seq, seq);
    assert.is((await clock.until(operator.status())).self.name, 'a:1');
    await clock.elapse(100);
  }
  assert.equal([writer.address, idle.address], ['c:1', 'c:1']);
  assert.not.ok(cluster.dials.includes('b:1'), 'it leads, but is drained too');
});

test('a client leaves each server that is about to stop, and writes on meanwhile', async () => {
  const { clock, cluster } = world();
  const [writer, operator] = [cluster.client(), cluster.client()];
  await clock.until(Promise.all([writer.append('x'), operator.status()]));
  cluster.handshakeMillis = 50;
  for (const seq of [2, 3]) {
    const { address } = writer;
    const moved = cluster.servers.get(address)?.front.askToLeave() as Promise<unknown>;
    await clock.elapse(20);
    assert.equal([(await clock.until(writer.append('x'))).seq, writer.address], [seq, address]);
    const beganAt = clock.monotonicMillis();
    await clock.until(moved);
    assert.ok(clock.monotonicMillis() - beganAt <= 50, 'the server waits only for the move');
    assert.is.not(writer.address, address);
    if (seq === 2) assert.is(operator.address, address);
    await clock.until(writer.get('k'));
  }
});

test('a server that is about to stop waits only briefly for a client that is stuck', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.append('x'));
  cluster.handshakeMillis = 60_000;
  const beganAt = clock.monotonicMillis();
  await clock.until(cluster.servers.get('a:1')?.front.askToLeave() as Promise<unknown>);
  assert.equal([clock.monotonicMillis() - beganAt, client.address], [250, 'a:1']);
});

test('a client that reaches only the drained server keeps its connection', async () => {
  const { clock, cluster } = world();
  for (const address of ['b:1', 'c:1']) cluster.kill(address);
  cluster.members.set('a:1', { drained: true });
  const client = cluster.client();
  void client.follow({ stream: 'other' }).next();
  for (let seq = 1; seq <= 600; seq++) {
    assert.is((await clock.until(client.append('x'))).seq, seq);
    await clock.elapse(1000);
  }
  const dials = (address: string) => cluster.dials.filter((one) => one === address).length;
  assert.is(dials('a:1'), 1);
  assert.ok(dials('b:1') >= 3 && dials('b:1') <= 10, `${dials('b:1')} tries in ten minutes`);
  cluster.members.delete('a:1');
  cluster.revive('b:1');
  await clock.elapse(400_000);
  assert.is(client.address, 'a:1', 'the drain is undone');
  cluster.members.set('a:1', { drained: true });
  await clock.elapse(2000);
  assert.is(client.address, 'b:1');
});

test('a client that has lost its server tries a drained one last', async () => {
  const { clock, cluster } = world();
  cluster.members.set('b:1', { drained: true });
  const client = cluster.client();
  await clock.until(client.append('x'));
  for (const address of ['a:1', 'c:1']) cluster.kill(address);
  await clock.until(client.append('x'));
  assert.equal(cluster.dials, ['a:1', 'c:1', 'b:1']);
});

/** Why a client prefers the servers `a:1` and `b:1` to `c:1`. */
const preferences: Record<string, { options?: ConnectOptions; drained?: boolean }> = {
  'is the last of its list': {},
  'is not on its list': { options: { targets: ['a:1', 'b:1'], inOrder: false } },
  'is drained': { options: { inOrder: false }, drained: true },
};

for (const [why, { options, drained = false }] of Object.entries(preferences)) {
  for (const fate of [error('NO_LEADER'), 'lost'] as const) {
    const others = fate === 'lost' ? 'lose' : 'reject';
    test(`a client with a watch finds a server that ${why}, if two ${others} writes`, async () => {
      const { clock, cluster } = world();
      cluster.members.set('c:1', { drained });
      const client = cluster.client({ ...options, timeoutMillis: 20_000 });
      void client.watch({ key: 'k' })[Symbol.asyncIterator]().next();
      await clock.until(client.append('x'));
      await clock.elapse(5000);
      assert.is.not(client.address, 'c:1');
      cluster.fate = (_, address) => (address === 'c:1' ? 'done' : fate);
      assert.is((await clock.until(client.append('y'))).seq, 2);
    });
  }
}

test('a client tries the servers that it has left last, until it has stayed at one', async () => {
  for (const [stayMillis, next] of [
    [1000, 'c:1'],
    [130_000, 'a:1'],
  ] as const) {
    const { clock, cluster } = world();
    const client = cluster.client();
    for (const behind of ['a:1', 'b:1']) {
      await clock.until(client.append('x'));
      await clock.elapse(stayMillis);
      cluster.readError = (address) => (address === behind ? error('BEHIND') : null);
      await clock.until(client.get('k'));
    }
    assert.equal(cluster.dials, ['a:1', 'b:1', next]);
  }
});

/** What a server that is behind answers if `a:1` leads. */
const behindA = { ...error('BEHIND'), leader: { name: 'a:1', addresses: ['a:1'] } };

test('a server that is behind sends a client back to a leader that it has left', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  cluster.readError = (address) => (address === 'a:1' ? error('STOPPING') : null);
  await clock.until(client.get('k'));
  cluster.readError = (address) => (address === 'a:1' ? null : behindA);
  await clock.until(client.get('k'));
  assert.equal(cluster.dials, ['a:1', 'b:1', 'a:1']);
});

test('if that leader fails again, the client still tries every server', async () => {
  const { clock, cluster } = world(['a:1', 'b:1', 'c:1', 'd:1']);
  const client = cluster.client();
  cluster.readError = (address) => {
    if (address === 'd:1') return null;
    return address === 'a:1' ? error('STOPPING') : behindA;
  };
  await clock.until(client.get('k'));
  assert.equal(cluster.dials, ['a:1', 'b:1', 'a:1', 'c:1', 'a:1', 'd:1']);
});

test('a client that writes asks for the status only after a change, and then moves', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ targets: ['a:1'], preferLeader: true });
  const statusesInAMinute = async (): Promise<number> => {
    const before = cluster.statuses;
    for (let write = 0; write < 20; write++) {
      await clock.until(client.put('k', 'v'));
      await clock.elapse(3000);
    }
    return cluster.statuses - before;
  };
  await statusesInAMinute();
  // The server itself looks at its status once a second.
  const statuses = await statusesInAMinute();
  assert.ok(statuses <= 61, `${statuses} statuses`);
  cluster.leader = 'b:1';
  await statusesInAMinute();
  assert.is(client.address, 'b:1');
});

test.run();
