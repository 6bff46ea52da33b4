/**
 * Watches with initial values, and live maps: they end up with the keys of the store, also after a
 * compaction, an outage or a restore.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../../../../src/service/client/client.ts';
import type { LiveMap, Watch } from '../../../../src/service/client/types/key-shapes.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { MemoryBackup } from '../../../support/client/memory-backup.ts';
import { MemoryCluster } from '../../../support/client/memory-cluster.ts';
import { error, three, world } from '../../../support/client/world.ts';

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const shown = (map: LiveMap): string =>
  [...map].map(([key, value]) => `${key}=${text(value)}`).join(' ');

/** The next item, as `3: a=2 (1), no b`, with previous values in brackets. */
async function line(watch: Watch): Promise<string> {
  const { value: item } = await watch.next();
  const events = item?.events.map(({ type, key, value, previous }) => {
    const before = previous ? ` (${text(previous.value)})` : '';
    return (type === 'put' ? `${text(key)}=${text(value)}` : `no ${text(key)}`) + before;
  });
  return `${item?.revision}: ${events?.join(', ')}`;
}

/** The keys k/a, k/b, k/c and z at revision 5, and two clients on different servers. */
async function withKeys() {
  const { clock, cluster } = world();
  const [reader, writer] = [
    cluster.client({ targets: ['a:1'] }),
    cluster.client({ targets: ['b:1'] }),
  ];
  for (const key of ['k/a', 'k/b', 'k/c', 'z']) await clock.until(writer.put(key, '1'));
  return { clock, cluster, reader, writer };
}

/** Changes k/a, deletes k/b and creates k/d at the revisions 6 to 8, and compacts them. */
async function changeAndCompact(writer: Client): Promise<void> {
  await Promise.all([writer.put('k/a', '2'), writer.delete('k/b'), writer.put('k/d', '1')]);
  await writer.compact(8);
}

test('it gives the current values, then every change, also one during the read', async () => {
  const { clock, cluster, reader, writer } = await withKeys();
  const watch = reader.watch({ prefix: 'k/', initial: true });
  const first = line(watch);
  // After the watch has learned the revision, and before it reads the keys.
  let reads = 0;
  cluster.readError = () => {
    if (++reads !== 2) return null;
    void writer.put('k/a', '2');
    return error('OVERLOADED', { retryAfterMillis: 10 });
  };
  assert.is(await clock.until(first), '5: k/a=1, k/b=1, k/c=1');
  assert.is(await clock.until(line(watch)), '6: k/a=2');
  assert.is(await clock.until(line(reader.watch({ key: 'none', initial: true }))), '6: ');
});

test('after a compaction it gives the difference, with deletions', async () => {
  const { clock, cluster, reader, writer } = await withKeys();
  const watch = reader.watch({ prefix: 'k/', initial: true, previous: true });
  await clock.until(line(watch));
  cluster.readError = () => error('NO_LEADER');
  cluster.cut('a:1');
  await clock.until(changeAndCompact(writer));
  cluster.readError = null;
  assert.is(await clock.until(line(watch)), '8: k/a=2 (1), k/d=1, no k/b (1)');
  await clock.until(writer.delete('k/d'));
  assert.is(await clock.until(line(watch)), '9: no k/d (1)');
});

test('after a restore a map has the restored keys, and follows the new cluster', async () => {
  const { clock, cluster, reader, writer } = await withKeys();
  const backup = new MemoryBackup(cluster);
  const map = await clock.until(reader.liveMap({ prefix: 'k/' }));
  await clock.until(changeAndCompact(writer));
  await clock.until(map.reached(8));
  assert.is(shown(map), 'k/a=2 k/c=1 k/d=1');
  const next = new MemoryCluster(clock, three, {}, backup);
  [next.clusterId, next.replaces] = ['b'.repeat(16), [backup.lost]];
  cluster.dial = (address, signal) => next.dial(address, signal);
  for (const address of three) cluster.cut(address);
  await clock.until(map.reached(9));
  assert.is(shown(map), 'k/a=1 k/c=1 k/b=1');
  const { revision } = await clock.until(writer.delete('k/c'));
  await clock.until(map.reached(revision));
  assert.is(shown(map), 'k/a=1 k/b=1');
});

test('during an outage a watch waits for its values, and a new map fails in time', async () => {
  const { clock, cluster, reader } = await withKeys();
  cluster.readError = () => error('NO_LEADER');
  const first = line(reader.watch({ key: 'z', initial: true }));
  const failed = await clock.until(
    errorOf(reader.liveMap({ prefix: '', timeoutMillis: 100 })),
    200,
  );
  assert.is(failed.code, 'NO_LEADER');
  await clock.elapse(6000);
  cluster.readError = null;
  assert.is(await clock.until(first), '5: z=1');
});

test('close ends a pending next, and an abort fails it', async () => {
  const { clock, reader } = await withKeys();
  const stop = new AbortController();
  const closed = reader.watch({ key: 'z', initial: true });
  const aborted = reader.watch({ key: 'z', initial: true, signal: stop.signal });
  await clock.until(Promise.all([closed.next(), aborted.next()]));
  const pending = [closed.next(), aborted.next().catch((reason) => reason)];
  closed.close();
  stop.abort('enough');
  assert.equal(await clock.until(Promise.all(pending)), [
    { done: true, value: undefined },
    'enough',
  ]);
});

test('a live map takes a key of 200 kB', async () => {
  const { clock, reader, writer } = await withKeys();
  await clock.until(writer.put('k/'.padEnd(200_000, 'x'), '1'));
  assert.is((await clock.until(reader.liveMap({ prefix: 'k/' }))).size, 4);
});

test('initial values cannot be combined with a revision or a filter', () => {
  const client = world().cluster.client();
  for (const other of [{ revision: 2 }, { only: 'put' }] as const) {
    assert.throws(() => client.watch({ key: 'a', initial: true, ...other }), /initial cannot be/);
  }
});

test('a loop over a map misses no last change, and ends when the map is closed', async () => {
  const { clock, reader, writer } = await withKeys();
  await clock.until(writer.put(Uint8Array.of(0x7a, 0xff), 'not text'));
  const map = await clock.until(reader.liveMap({ prefix: 'z' }));
  const seen: string[] = [];
  const loop = async (): Promise<void> => {
    for await (const now of map.changes()) {
      seen.push(shown(now));
      if (seen.length > 1) map.close();
      else
        await map.reached(
          (await Promise.all([writer.put('z', '2'), writer.put('z', '3')]))[1].revision,
        );
    }
  };
  await clock.until(loop());
  assert.equal(seen, ['z=1', 'z=3']);
  assert.is((await errorOf(map.reached(99))).code, 'STOPPING');
  assert.not.ok(map.signal.aborted);
  assert.throws(() => (map as unknown as Map<string, string>).set('z', '4'), /read-only/);
});

test('a map that cannot follow any more says so', async () => {
  const { clock, cluster, reader } = await withKeys();
  const map = await clock.until(reader.liveMap({ prefix: 'z' }));
  const changes = map.changes()[Symbol.asyncIterator]();
  await changes.next();
  cluster.clusterId = 'c'.repeat(16);
  cluster.cut('a:1');
  assert.is((await clock.until(errorOf(changes.next()))).code, 'WRONG_CLUSTER');
  assert.is(map.signal.reason.code, 'WRONG_CLUSTER');
});

test.run();
