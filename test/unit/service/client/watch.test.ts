/**
 * Watches of the client in virtual time: every revision once, whole, in order, across lost servers,
 * servers that are behind, slow readers and compactions.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../../../../src/service/client/client.ts';
import type {
  KeyEvent,
  Watch,
  WatchOptions,
} from '../../../../src/service/client/types/key-shapes.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { error, world } from '../../../support/client/world.ts';

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

function words({ type, key, value }: KeyEvent): string {
  return type === 'put' ? `${text(key)}=${text(value)}` : `no ${text(key)}`;
}

/** The next `count` revisions that have events, as `3: a=1, no b`. */
async function take(watch: Watch, count: number): Promise<string[]> {
  const lines: string[] = [];
  while (lines.length < count) {
    const { value } = await watch.next();
    if (value === undefined) break;
    if (value.events.length > 0) {
      lines.push(`${value.revision}: ${value.events.map(words).join(', ')}`);
    }
  }
  return lines;
}

test('a watch gives what is written after it began, also when nothing was awaited', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.put('a', '1'));
  const watch = client.watch({ key: 'a' });
  const write = client.txn({
    do: [
      { put: 'a', value: '2' },
      { put: 'b', value: '' },
    ],
  });
  void client.delete('a');
  await clock.until(write);
  assert.equal(await clock.until(take(watch, 2)), ['3: a=2', '4: no a']);
  watch.close();
  assert.equal(await watch.next(), { done: true, value: undefined });
});

test('trap 54: writes wait for a watch that begins now, whatever its server', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.put('a', '1'));
  cluster.readError = () => error('NO_LEADER');
  const watch = client.watch({ prefix: '' });
  const write = client.put('a', '2');
  await clock.elapse(200);
  assert.is(cluster.machine.revision, 2, 'it is not known yet what the watch begins behind');
  cluster.kill('a:1');
  cluster.readError = null;
  await clock.until(write);
  assert.equal(await clock.until(take(watch, 1)), ['3: a=2']);
});

test('what is asked for: keys, from when, which changes, what was before', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  for (const [key, value] of ['a1', 'b1', 'a2', 'c1'].map((pair) => [...pair])) {
    await clock.until(client.put(key as string, value as string));
  }
  await clock.until(client.delete({ all: true }));
  const cases: readonly [WatchOptions, string[]][] = [
    [{ key: 'a', revision: 1 }, ['2: a=1', '4: a=2', '6: no a']],
    [{ prefix: 'b', revision: 3 }, ['3: b=1', '6: no b']],
    [{ from: 'b', to: 'c', revision: 2 }, ['3: b=1', '6: no b']],
    [{ from: 'b', revision: 4 }, ['5: c=1', '6: no b, no c']],
    [{ to: 'b', revision: 4 }, ['4: a=2', '6: no a']],
    [{ prefix: '', revision: 1, only: 'delete' }, ['6: no a, no b, no c']],
    [{ prefix: '', revision: 5, only: 'put' }, ['5: c=1']],
  ];
  for (const [what, expected] of cases) {
    const watch = client.watch(what);
    assert.equal(await clock.until(take(watch, expected.length)), expected, JSON.stringify(what));
    watch.close();
  }
  const watch = client.watch({ key: 'a', revision: 2, previous: true });
  const before: (string | undefined)[] = [];
  for (let i = 0; i < 3; i++) {
    const { value } = await clock.until(watch.next());
    const previous = value?.events[0]?.previous;
    before.push(previous && text(previous.value));
  }
  assert.equal(before, [undefined, '1', '2']);
});

const wrong: readonly [WatchOptions, RegExp][] = [
  [{}, /a key, a prefix, or/],
  [{ key: 'a', prefix: 'b' }, /a key, a prefix, or/],
  [{ key: '' }, /1 to 2097152 bytes/],
  [{ key: 'a', revision: -1 }, /^revision must be a whole/],
  [{ key: 'a', only: 'both' as 'put' }, /^only must be one of 'put', 'delete'/],
  [{ key: 'a', since: 5 } as WatchOptions, /"since"/],
];

for (const [what, expected] of wrong) {
  test(`rejected here: ${JSON.stringify(what)}`, () => {
    const { cluster } = world();
    const client = cluster.client();
    assert.throws(
      () => client.watch(what),
      (error: Error) => expected.test(error.message),
    );
  });
}

/** Writes `count` revisions, each to two keys, while servers are lost. */
async function writeThrough(client: Client, count: number, at: (i: number) => void): Promise<void> {
  for (let i = 0; i < count; i++) {
    const value = `${i}`;
    await client.txn({
      do: [
        { put: 'a', value },
        { put: 'b', value },
        { put: 'z', value },
      ],
    });
    at(i);
  }
}

test('trap 54: nothing is lost, repeated or torn over servers that go', async () => {
  const { clock, cluster } = world();
  const reader = cluster.client();
  const writer = cluster.client({}, 8);
  const watch = reader.watch({ from: 'a', to: 'c', revision: 1 });
  const count = 400;
  const write = writeThrough(writer, count, (i) => {
    if (i % 50 === 20) cluster.cut(['a:1', 'b:1', 'c:1'][(i / 10) % 3] as string);
    if (i === 200) cluster.kill('a:1');
  });
  const [lines] = await clock.until(Promise.all([take(watch, count), write]));
  const expected = Array.from({ length: count }, (_, i) => `${i + 2}: a=${i}, b=${i}`);
  assert.equal(lines, expected);
});

test('trap 54: a server that is behind takes nobody back in time', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const writer = cluster.client({ targets: ['c:1'] }, 8);
  await clock.until(writer.put('a', '0'));
  const behind = cluster.holdBack('b:1');
  const watch = client.watch({ key: 'a', revision: 1 });
  const quiet = client.watch({ key: 'b' });
  await clock.until(writer.put('a', '1'));
  assert.equal(await clock.until(take(watch, 2)), ['2: a=0', '3: a=1']);
  cluster.kill('a:1');
  await clock.until(writer.put('a', '2'));
  await clock.until(writer.put('b', '2'));
  await clock.elapse(500);
  assert.is(client.address, 'b:1');
  const next = take(watch, 1);
  const first = take(quiet, 1);
  await clock.elapse(500);
  behind.catchUp();
  assert.equal(await clock.until(next), ['4: a=2']);
  assert.equal(await clock.until(first), ['5: b=2']);
});

test('a compaction while it is away ends a watch, unless it had been told so far', async () => {
  const { clock, cluster } = world(['a:1']);
  const client = cluster.client();
  const writer = cluster.client({}, 8);
  const late = client.watch({ key: 'a' });
  const quiet = client.watch({ key: 'q' });
  await clock.until(writer.put('a', '1'));
  for (let i = 0; i < 10; i++) await clock.until(writer.put('x', `${i}`));
  // The progress that is asked for once a second takes both along.
  await clock.elapse(1500);
  const server = cluster.servers.get('a:1');
  assert.ok(server);
  server.isFull = true;
  cluster.cut('a:1');
  const { revision } = cluster.machine;
  cluster.machine.apply(
    { index: cluster.machine.appliedIndex + 1, term: 1, timeMillis: 0 },
    { op: 'compactKeys', revision, tag: null },
  );
  cluster.skipIndex();
  server.isFull = false;
  await clock.until(writer.put('q', '2'));
  assert.equal(await clock.until(take(quiet, 1)), [`${revision + 1}: q=2`]);
  assert.equal(await clock.until(take(late, 1)), ['2: a=1'], 'it was told before');
  const past = await clock.until(errorOf(client.watch({ key: 'a', revision: 3 }).next()));
  assert.equal([past.code, past.hints.expected], ['COMPACTED', revision]);
});

test('trap 54: a slow reader misses nothing, though its server goes', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const writer = cluster.client({}, 8);
  const watch = client.watch({ key: 'a', revision: 1 });
  const value = 'x'.repeat(100_000);
  for (let i = 0; i < 60; i++) await clock.until(writer.put('a', `${i} ${value}`));
  // It is asked how far the watches are: this one is behind.
  await clock.elapse(2500);
  cluster.kill('a:1');
  const seen: number[] = [];
  while (seen.length < 60) {
    const { value: item } = await clock.until(watch.next());
    for (const event of item?.events ?? []) seen.push(Number.parseInt(text(event.value), 10));
  }
  assert.equal(
    seen,
    Array.from({ length: 60 }, (_, i) => i),
  );
});

test('a revision of many parts comes whole, whatever the reader has space for', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const value = 'x'.repeat(900_000);
  const keys = ['a', 'b', 'c', 'd'];
  for (const key of keys) await clock.until(client.put(key, value));
  const watch = client.watch({ prefix: '', previous: true });
  await clock.until(client.delete({ all: true }));
  const { value: item } = await clock.until(watch.next());
  assert.equal(
    item?.events.map(({ key, previous }) => [text(key), previous?.value.length]),
    keys.map((key) => [key, 900_000]),
  );
});

test('trap 54: half a revision is forgotten with the server that sent it', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const writer = cluster.client({ targets: ['b:1'] }, 8);
  const watch = client.watch({ prefix: '', revision: 1 });
  await clock.elapse(100);
  const [, far] = cluster.servers.get('a:1')?.streams[0] ?? [];
  assert.ok(far);
  // One more message leaves, and then none.
  far.space = 1;
  const put = ['a', 'b', 'c'].map((key) => ({ put: key, value: key.repeat(700_000) }));
  await clock.until(writer.txn({ do: put }));
  await clock.elapse(100);
  assert.is(far.space, 0);
  cluster.kill('a:1');
  const { value: item } = await clock.until(watch.next());
  assert.equal(
    item?.events.map(({ key }) => text(key)),
    ['a', 'b', 'c'],
  );
});

test('signs of life come where nothing happens, and say how far all has been given', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const watch = client.watch({ key: 'a', progressMillis: 200 });
  await clock.until(client.put('b', ''));
  const first = await clock.until(watch.next());
  assert.equal(first.value, { revision: 2, events: [] });
  const beganMillis = clock.monotonicMillis();
  for (let i = 0; i < 5; i++) await clock.until(watch.next());
  const tookMillis = clock.monotonicMillis() - beganMillis;
  assert.ok(tookMillis >= 1000 && tookMillis < 1600, `five in ${tookMillis} ms`);
  await clock.until(client.put('a', 'x'));
  assert.equal(await clock.until(take(watch, 1)), ['3: a=x']);
});

test('an abort ends a watch with its reason', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const stop = new AbortController();
  const aborted = client.watch({ key: 'a', signal: stop.signal }).next();
  await clock.elapse(50);
  stop.abort(new Error('enough'));
  const reason = await clock.until(aborted.catch((error: Error) => error.message));
  assert.is(reason, 'enough');
});

test('a client that begins a watch in every turn still writes', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.put('a', '1'));
  let turnsLeft = 200;
  const begin = (): void => {
    client.watch({ key: 'a' });
    turnsLeft -= 1;
    if (turnsLeft > 0) clock.afterTurn(begin);
  };
  begin();
  await clock.until(client.put('a', '2'));
  assert.ok(turnsLeft > 170, `the write took ${200 - turnsLeft} turns`);
});

test.run();
