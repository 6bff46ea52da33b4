/**
 * Idempotency keys, keys with a time to live, and counters, through the client.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../../../../src/service/client/client.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { world } from '../../../support/client/world.ts';

function started() {
  const { clock, cluster } = world();
  const client = cluster.client();
  const value = async (key: string) => {
    const pair = await clock.until(client.get(key));
    return pair && Buffer.from(pair.value).toString();
  };
  return { clock, cluster, client, value };
}

const once = { idempotencyKey: 'order 17' };

const writes: Record<string, (client: Client, data: string) => Promise<unknown>> = {
  append: (client, data) => client.append(data, once),
  appendBatch: (client, data) => client.appendBatch([data, data], once),
  put: (client, data) => client.put('k', data, { ...once, expectedModRevision: 0 }),
  putSequential: (client, data) => client.putSequential('k/', data, once),
  add: (client) => client.add('k', 3, once),
  txn: (client, data) => client.txn({ do: [{ append: data }, { add: 'k', amount: 1 }] }, once),
};

for (const [name, write] of Object.entries(writes)) {
  test(`${name} with an idempotency key is done once, also by another client`, async () => {
    const { clock, cluster, client } = started();
    const state = () => [cluster.machine.revision, cluster.machine.stream('log')?.nextSeq];
    const empty = state();
    const first = await clock.until(write(client, 'first'));
    const written = state();
    assert.not.equal(written, empty);
    await clock.until(client.close());
    assert.equal(await clock.until(write(cluster.client(), 'again')), first);
    assert.equal(state(), written);
  });
}

test('an idempotency key belongs to its stream, and ends after its time', async () => {
  const { clock, client } = started();
  const append = async (stream: string) => {
    const options = { ...once, stream, idempotencyMillis: 5000 };
    return (await clock.until(client.append(stream, options))).index;
  };
  const first = await append('a');
  assert.ok((await append('b')) > first);
  await clock.elapse(5000);
  assert.is(await append('a'), first);
  await clock.elapse(1000);
  assert.ok((await append('a')) > first);
  const { records } = await clock.until(client.read({ stream: 'a' }));
  assert.equal(
    records.map(({ data }) => Buffer.from(data).toString()),
    ['a', 'a'],
  );
});

test('a write that fails does not use up its idempotency key', async () => {
  const { clock, client, value } = started();
  await clock.until(errorOf(client.put('k', 'v', { ...once, expectedModRevision: 9 })));
  await clock.until(errorOf(client.put('k', 'v', { ...once, lease: 99 })));
  await clock.until(client.put('k', 'v', once));
  assert.is(await value('k'), 'v');
});

test('a key with a time to live ends after it, unless it is written again', async () => {
  const { clock, cluster, client, value } = started();
  for (const key of ['ends', 'renewed', 'stays', 'kept', 'deleted']) {
    await clock.until(client.put(key, 'v', { ttlMillis: 2000 }));
  }
  await clock.elapse(1900);
  await clock.until(client.put('renewed', 'v', { ttlMillis: 2000 }));
  await clock.until(client.put('stays', 'v'));
  await clock.until(client.put('kept', 'w', { lease: 'keep' }));
  await clock.until(client.delete('deleted'));
  assert.equal([await value('ends'), cluster.machine.leases.size], ['v', 3]);
  await clock.elapse(700);
  const left = [
    await value('ends'),
    await value('renewed'),
    await value('stays'),
    await value('kept'),
  ];
  assert.equal(left, [null, 'v', 'v', null]);
  assert.is((await errorOf(client.put('k', 'v', { ttlMillis: 1, lease: 1 }))).code, 'BAD_REQUEST');
});

test('a transaction can move the lease of one key with a time to live to another', async () => {
  const { clock, client, value } = started();
  await clock.until(client.put('old', 'v', { ttlMillis: 1000 }));
  const lease = (await clock.until(client.get('old')))?.lease as number;
  await clock.until(client.txn({ do: [{ delete: 'old' }, { put: 'new', value: 'v', lease }] }));
  assert.is(await value('new'), 'v');
  await clock.elapse(2000);
  assert.is(await value('new'), null);
});

test('add counts from 0, and its time to live begins with the key', async () => {
  const { clock, client, value } = started();
  const add = async (amount: number) =>
    await clock.until(client.add('n', amount, { ttlMillis: 2000 }));
  assert.is(await add(5), 5);
  await clock.elapse(1500);
  assert.equal([await add(-7), await value('n')], [-2, '-2']);
  await clock.elapse(1200);
  assert.is(await add(1), 1);
});

test('add rejects a value that is no whole number, and a sum that is not exact', async () => {
  const { clock, client, value } = started();
  const largest = String(Number.MAX_SAFE_INTEGER);
  const cases = [
    ['', 'CONFLICT'],
    ['1.5', 'CONFLICT'],
    ['1e3', 'CONFLICT'],
    [largest, 'TOO_LARGE'],
  ] as const;
  for (const [old, code] of cases) {
    await clock.until(client.put('n', old));
    assert.equal(
      [(await clock.until(errorOf(client.add('n', 1)))).code, await value('n')],
      [code, old],
    );
  }
  assert.is((await errorOf(client.add('n', 0.5))).code, 'BAD_REQUEST');
});

test.run();
