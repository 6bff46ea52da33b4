/**
 * Many entities in few streams, through the client: keys of records, follows of a key and of a
 * prefix, and transactions that append.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../src/core/base/rng.ts';
import type { PrefixRecord, ReadOptions } from '../../../../src/service/client/types/calls.ts';
import type { KeyAction } from '../../../../src/service/client/types/key-shapes.ts';
import type { StreamRecord } from '../../../../src/service/proto/client/client-messages.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { three, world } from '../../../support/client/world.ts';

const text = ({ data }: StreamRecord): string => Buffer.from(data).toString();

function started() {
  const { clock, cluster } = world();
  return { clock, cluster, client: cluster.client() };
}

/** Collects what a follow gives, and the code of its error. */
function collected<Item>(follow: AsyncIterable<Item>) {
  const found = { items: [] as Item[], code: '' };
  void (async () => {
    for await (const item of follow) found.items.push(item);
  })().catch((error: { code: string }) => {
    found.code = error.code;
  });
  return found;
}

test('writers of different keys do not conflict; writers of one key do', async () => {
  const { clock, client } = started();
  const append = (key: string, lastOfKey: number) =>
    client.append(key, { key, expectSeq: { lastOfKey } });
  const first = await clock.until(Promise.all([append('a', 0), append('b', 0), append('a', 1)]));
  assert.equal(
    first.map(({ seq }) => seq),
    [1, 2, 3],
  );
  const { code, hints } = await clock.until(errorOf(append('a', 1)));
  assert.equal([code, hints.expected], ['CONFLICT', 3]);
  await clock.until(client.trim(3));
  assert.is((await clock.until(append('b', 0))).seq, 4, 'a trimmed record does not count');
  assert.is(
    (await errorOf(client.append('x', { expectSeq: { lastOfKey: 0 } }))).code,
    'BAD_REQUEST',
  );
});

test('a read of a key gives the same as a read of all and a filter', async () => {
  const { clock, client } = started();
  const rng = new Rng(1);
  await clock.until(client.setRetention({ recordsMax: 150 }));
  const writes = Array.from({ length: 400 }, (_, at) =>
    client.appendBatch(
      [`${at}`, 'more'].slice(rng.below(2)),
      at % 7 ? { key: `k${rng.below(30)}` } : {},
    ),
  );
  await clock.until(Promise.all(writes));
  const { firstSeq } = await clock.until(client.tail());
  for (let round = 0; round < 60; round++) {
    const [key, limit] = [`k${rng.below(31)}`, 1 + rng.below(8)];
    const from = rng.below(2) === 0 ? undefined : firstSeq + rng.below(160);
    const options: ReadOptions = { from, backwards: rng.below(2) === 0 };
    const all = await clock.until(client.read(options));
    const some = await clock.until(client.read({ ...options, key, limit }));
    assert.equal(some.records, all.records.filter((record) => record.key === key).slice(0, limit));
    assert.ok(some.complete);
  }
});

test('a follow of a rare key survives retention and a change of servers', async () => {
  const { clock, cluster, client } = started();
  await clock.until(client.setRetention({ recordsMax: 20 }));
  const found = collected(cluster.client().follow({ key: 'rare' }));
  await clock.until(client.append('first', { key: 'rare' }));
  for (let at = 0; at < 100; at++) await clock.until(client.append('other', { key: 'common' }));
  cluster.kill('a:1');
  await clock.until(client.append('second', { key: 'rare' }));
  await clock.elapse(1000);
  assert.equal([found.items.map(text), found.code], [['first', 'second'], '']);
});

test('a follow of a prefix gives the log order, from any record and across losses', async () => {
  const { clock, cluster, client } = started();
  const rng = new Rng(2);
  const expected: string[] = [];
  const write = (): Promise<unknown> => {
    const streams = Array.from(
      { length: 1 + rng.below(3) },
      () => `${rng.below(9) ? 'in' : 'io'}/${rng.below(40)}`,
    );
    const appends = streams.map((stream, at) => ({ stream, append: `${expected.length} ${at}` }));
    const inside = appends.filter(({ stream }) => stream.startsWith('in/'));
    inside.sort((a, b) => Number(a.stream > b.stream) - Number(a.stream < b.stream));
    expected.push(...inside.map(({ stream, append }) => `${stream} ${append}`));
    return client.txn({ do: appends });
  };
  const names = (items: readonly PrefixRecord[]) =>
    items.map((item) => `${item.stream} ${text(item)}`);
  await clock.until(Promise.all(Array.from({ length: 300 }, write)));
  const found = collected(cluster.client().follow({ prefix: 'in/' }));
  for (let round = 0; round < 30; round++) {
    await clock.until(Promise.all(Array.from({ length: 5 }, write)));
    for (const address of three) cluster.cut(address);
  }
  await clock.elapse(2000);
  assert.equal(names(found.items), expected);
  for (const at of [0, 1, 2, 3, 100, 101, expected.length - 1]) {
    const rest = collected(client.follow({ prefix: 'in/', after: found.items[at]?.position }));
    await clock.elapse(10);
    assert.equal(names(rest.items), expected.slice(at + 1));
  }
});

test('one follow of a prefix covers more streams than a client may follow one by one', async () => {
  const { clock, client } = started();
  const streams = Array.from({ length: 5000 }, (_, at) => `s/${(at * 7919) % 5000}`);
  await clock.until(Promise.all(streams.map((stream) => client.append('r', { stream }))));
  const found = collected(client.follow({ prefix: 's/' }));
  await clock.elapse(10);
  assert.equal(
    found.items.map(({ stream }) => stream),
    streams,
  );
});

test('a follow of a prefix fails if records that it has not read are trimmed', async () => {
  const { clock, cluster, client } = started();
  for (const stream of ['p/a', 'p/b', 'p/b']) await clock.until(client.append('old', { stream }));
  await clock.until(client.trim(3, { stream: 'p/b' }));
  const found = collected(cluster.client({ targets: ['b:1'] }).follow({ prefix: 'p/' }));
  await clock.elapse(10);
  cluster.cut('b:1');
  await clock.elapse(1000);
  assert.equal([found.items.length, found.code], [1, ''], 'an earlier trim is no gap');
  const after = found.items[0]?.position;
  const resumed = collected(client.follow({ prefix: 'p/', after }));
  await clock.elapse(10);
  assert.is(resumed.code, '', 'nor is it one after a restart');
  await clock.until(
    Promise.all([client.append('x', { stream: 'p/c' }), client.trim(2, { stream: 'p/c' })]),
  );
  const late = collected(client.follow({ prefix: 'p/', after }));
  await clock.elapse(1000);
  assert.equal([found.items.length, found.code, late.code], [1, 'TRIMMED', 'TRIMMED']);
});

test('a follow ends with its stream, also if a new one has taken the name meanwhile', async () => {
  const { clock, cluster, client } = started();
  await clock.until(client.append('old'));
  const { streamId } = await clock.until(client.read());
  const near = collected(client.follow());
  const away = collected(cluster.client({ targets: ['b:1'] }).follow());
  await clock.elapse(10);
  cluster.cut('b:1');
  const [deleted] = await clock.until(
    Promise.all([client.deleteStream('log'), client.appendBatch(['a', 'b'])]),
  );
  await clock.elapse(1000);
  assert.equal(deleted, { records: 1, groups: 0 });
  for (const { items, code } of [near, away])
    assert.equal([items.map(text), code], [['old'], 'NOT_FOUND']);
  assert.is((await clock.until(errorOf(client.read({ from: 2, streamId })))).code, 'NOT_FOUND');
});

test('a follow of a prefix goes on after a deletion, unless it has missed records', async () => {
  const { clock, client } = started();
  const stream = 'p/a';
  const found = collected(client.follow({ prefix: 'p/' }));
  await clock.until(client.appendBatch(['1', '2'], { stream }));
  await clock.elapse(10);
  await clock.until(client.deleteStream(stream));
  await clock.until(client.append('new', { stream }));
  const [missed, resumed] = found.items.map(({ position: after }) =>
    collected(client.follow({ prefix: 'p/', after })),
  );
  await clock.elapse(10);
  assert.equal([found.items.map(text), found.code], [['1', '2', 'new'], '']);
  assert.equal([missed?.code, resumed?.code, resumed?.items.map(text)], ['TRIMMED', '', ['new']]);
});

test('a writer that was locked out of a deleted stream cannot write to a new one', async () => {
  const { clock, cluster, client } = started();
  const old = cluster.client();
  await clock.until(old.append('a', { fence: 5 }));
  await clock.until(client.append('b', { fence: 7 }));
  await clock.until(client.deleteStream('log'));
  await clock.until(client.append('c', { fence: 1 }));
  assert.is((await clock.until(errorOf(old.append('d', { fence: 5 })))).code, 'NOT_FOUND');
  assert.is((await clock.until(old.append('e', { fence: 8 }))).seq, 2);
});

test('a transaction appends to several streams and writes keys, or does nothing', async () => {
  const { clock, client } = started();
  const transfer = (lastOfKey: number): KeyAction[] => [
    { append: '-5', key: 'ann', expectSeq: { lastOfKey } },
    { add: 'transfers', amount: 1 },
    { append: 'note', stream: 'audit' },
    { append: '+5', key: 'bob' },
  ];
  const { results } = await clock.until(client.txn({ do: transfer(0) }));
  const appended = (seq: number) => ({ kind: 'appended', firstSeq: seq, lastSeq: seq });
  assert.equal(results, [appended(1), { kind: 'added', value: 1 }, appended(1), appended(2)]);
  assert.is((await clock.until(errorOf(client.txn({ do: transfer(0) })))).code, 'CONFLICT');
  await clock.until(client.txn({ if: [{ keys: 'transfers', version: 0 }], else: transfer(1) }));
  const { records } = await clock.until(client.read());
  assert.equal(
    records.map((record) => `${record.key}${text(record)}`),
    ['ann-5', 'bob+5', 'ann-5', 'bob+5'],
  );
  assert.is((await clock.until(client.tail({ stream: 'audit' }))).nextSeq, 3);
  assert.is(await clock.until(client.add('transfers', 0)), 2);
});

test('a transaction may not append to one stream in two branches', async () => {
  const { clock, client } = started();
  const branches = {
    if: [{ keys: 'k', version: 1 }],
    do: [{ append: 'a' }],
    else: [{ append: 'b' }],
  };
  assert.match((await clock.until(errorOf(client.txn(branches)))).message, 'same branch');
});

test.run();
