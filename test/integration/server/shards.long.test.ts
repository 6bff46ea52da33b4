/**
 * Shards and state machines on real servers: embedded and remote clients, servers that stop, a
 * participant that is killed, permissions, and metrics.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type Client, connect, type Shards } from '../../../src/index.ts';
import {
  namesOfRange,
  rangeOfNames,
} from '../../../src/service/state/commands/permission-names.ts';
import { password, withStage } from '../../support/access/stage.ts';
import { errorOf } from '../../support/caught-errors.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { TestFleet } from '../../support/server/test-fleet.ts';
import { text } from '../../support/state/fixtures.ts';

const timeoutMillis = 60_000;

/** Waits until the owners' values, sorted, are these letters. */
async function untilOwned(shards: Shards, letters: string): Promise<void> {
  const now = () =>
    shards
      .owners()
      .map((owner) => owner?.value ?? '-')
      .sort()
      .join('');
  await eventually(`the owners are ${letters}`, () => now() === letters);
}

function listOf(client: Client, errors: unknown[], name = 'list') {
  const apply = (list: Map<number, string>, item: string) => list.set(list.size, item).size;
  const onError = (error: unknown) => void errors.push(error);
  return client.machine(name, { initial: new Map(), apply, onError });
}

test('embedded and remote clients share shards and a state, while the leader stops', async () => {
  await using fleet = new TestFleet();
  const small = { recordBytesMax: 100_000, stabilisation: 300 };
  const [a, b, c] = [
    await fleet.start('a', small),
    await fleet.start('b', small),
    await fleet.start('c', small),
  ];
  await eventually('all vote', () => a.status().faultTolerance === 1);
  await using first = await connect({ server: a, timeoutMillis });
  await using second = await connect({ server: b, timeoutMillis });
  await using remote = await connect({ targets: [...a.addresses, ...c.addresses], timeoutMillis });
  const errors: unknown[] = [];
  const join = (client: Client, value: string) =>
    client.shards(
      'rooms',
      { count: 6, value, onError: (error) => errors.push(error) },
      (shard, lock) => client.put(`owner/${shard}`, value, { fence: lock }),
    );
  const [, , rooms] = [join(first, 'a'), join(second, 'b'), join(remote, 'r')];
  await untilOwned(rooms, 'aabbrr');
  const [near, far] = await Promise.all([listOf(second, errors), listOf(remote, errors)]);
  const stopping = first.close().then(() => a.stop());
  const results: number[] = [];
  for (let round = 0; round < 20; round++) {
    const items = Array.from({ length: 10 }, (_, at) => `${round}.${at}`.padEnd(10_000));
    results.push(
      ...(await Promise.all(items.map((item, at) => (at % 2 ? near : far).submit(item)))),
    );
  }
  await stopping;
  await untilOwned(rooms, 'bbbrrr');
  assert.equal([new Set(results).size, Math.max(...results)], [200, 200]);
  const firstSeq = async () => (await remote.tail({ stream: 'machine/list//log' })).firstSeq;
  await eventually('the log is trimmed', async () => (await firstSeq()) > 100);
  assert.equal([...(await (await listOf(remote, errors)).read())], [...(await near.read())]);
  assert.equal(errors, []);
});

test('the shards of a killed process move, and the metrics count them', async () => {
  await using fleet = new TestFleet();
  const metricsListen = `127.0.0.1:${await freePort()}`;
  const server = await fleet.start('a', { metricsListen });
  await using client = await connect({ server, timeoutMillis });
  const program = `
    const { connect } = await import('./src/service/client/connect.ts');
    const client = await connect({ targets: ['${server.addresses[0]}'], timeoutMillis: 60000 });
    client.shards('rooms', { count: 4, value: 'k', ttlMillis: 3000 }, () => {});`;
  const flags = ['--input-type=module', '--eval', program];
  const child = spawn(process.execPath, flags, { stdio: 'inherit' });
  const rooms = client.shards('rooms', { count: 4, value: 'a' }, () => {});
  try {
    await untilOwned(rooms, 'aakk');
  } finally {
    child.kill('SIGKILL');
  }
  await once(child, 'exit');
  await untilOwned(rooms, 'aaaa');
  // A key of another kind, and a participant that has claimed none of its nine shards.
  for (const key of ['shards/mine', 'shards/zones//participant/9/1']) await client.put(key, '');
  const page = await (await fetch(`http://${metricsListen}/metrics`)).text();
  const lines = ['quorate_shards{state="owned"} 4', 'quorate_shards{state="unowned"} 9'];
  assert.equal(page.match(/^quorate_shards.*/gm), lines);
});

test('a user needs the permission for the name, and with read only follows', () =>
  withStage({}, async (stage) => {
    const permissions = (access: 'read' | 'readWrite') =>
      (['shards', 'machines'] as const).map((on) => {
        const names = { on, name: text('list'), isPrefix: false };
        assert.equal(namesOfRange(rangeOfNames(names)), names);
        return { access, ...rangeOfNames(names) };
      });
    await stage.addUser('ann', permissions('readWrite'));
    await stage.addUser('bob', permissions('read'));
    const login = { targets: [stage.address], password, timeoutMillis };
    await using ann = await connect({ ...login, user: 'ann' });
    await using bob = await connect({ ...login, user: 'bob' });
    const errors: unknown[] = [];
    const options = { count: 2, value: 'a', onError: () => {} };
    ann.shards('list', options, () => {});
    await untilOwned(bob.shards('list', options), 'aa');
    const [writer, reader] = [await listOf(ann, errors), await listOf(bob, errors)];
    await writer.submit('one');
    assert.is(await reader.read((list) => list.get(0)), 'one');
    const denied = [
      () => ann.shards('list2', options, () => {}).ready(),
      () => bob.shards('list', options, () => {}).ready(),
      () => listOf(ann, errors, 'list2'),
      () => reader.submit('two'),
    ];
    for (const call of denied) assert.is((await errorOf(call())).code, 'PERMISSION_DENIED');
    await eventually('the reader has compared', () => reader.metrics().checksTotal > 0);
    assert.equal(errors, []);
  }));

test.run();
