/**
 * Calls that wait in the client do not affect each other: not by their errors, their time limits,
 * or their cancellation.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Queue } from '../../../../../src/core/base/collections/queue.ts';
import type { QuorateError } from '../../../../../src/core/base/errors.ts';
import { MemoryCluster } from '../../../../support/client/memory-cluster.ts';
import { world } from '../../../../support/client/world.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

function codesOf(calls: readonly Promise<unknown>[]): Promise<string[]> {
  return Promise.all(
    calls.map((call) =>
      call.then(
        () => 'done',
        ({ code }: QuorateError) => code,
      ),
    ),
  );
}

function smallRecords() {
  const clock = new FakeClock();
  const cluster = new MemoryCluster(clock, ['a:1'], { recordBytesMax: 1000 });
  return { clock, cluster, client: cluster.client() };
}

const texts = ['a', 'x'.repeat(1001), 'b', 'x'.repeat(3000), 'c'];

test('a record that is too large fails alone, and the others keep their order', async () => {
  const { clock, cluster, client } = smallRecords();
  const calls = [...texts.map((text) => client.append(text)), client.appendBatch(['d'])];
  const codes = await clock.until(codesOf(calls));
  assert.equal(codes, ['done', 'TOO_LARGE', 'done', 'TOO_LARGE', 'done', 'done']);
  assert.equal([cluster.texts(), await calls[4]], [[...'abcd'], { ...(await calls[0]), seq: 3 }]);
  const large = ['x', 'y'].map((letter) => client.append(letter.repeat(2000)));
  assert.equal(await clock.until(codesOf([...large, client.put('k', '')])), [
    'TOO_LARGE',
    'TOO_LARGE',
    'done',
  ]);
});

test('if such a batch was in doubt before, the others may be repeated', async () => {
  const { clock, cluster, client } = smallRecords();
  await clock.until(client.put('k', ''));
  const codes = codesOf(texts.map((text) => client.append(text)));
  clock.endTurn();
  cluster.cut('a:1');
  assert.equal(await clock.until(codes), [
    'NO_LEADER',
    'TOO_LARGE',
    'NO_LEADER',
    'TOO_LARGE',
    'NO_LEADER',
  ]);
  assert.equal(cluster.texts(), []);
});

test('commands of a machine do not fail because they share a record', async () => {
  const { clock, client } = smallRecords();
  const apply = (list: string[], text: string) => list.push(text);
  const machine = await clock.until(client.machine('list', { initial: [], apply }));
  const all = [...texts, ...Array.from({ length: 200 }, (_, at) => `command ${at}`)];
  const codes = await clock.until(codesOf(all.map((text) => machine.submit(text))));
  assert.equal(
    codes,
    all.map(({ length }) => (length > 1000 ? 'TOO_LARGE' : 'done')),
  );
  assert.equal(
    machine.state,
    all.filter(({ length }) => length < 1000),
  );
});

test('after late answers, calls with a shorter limit than the client still wait', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ timeoutMillis: 120_000 });
  await clock.until(client.put('k', ''));
  cluster.commandMillis = 200;
  const puts = (count: number, timeoutMillis: number) =>
    Array.from({ length: count }, (_, at) => client.put(`k${at}`, '', { timeoutMillis }));
  assert.equal(new Set(await clock.until(codesOf(puts(9, 100)))), new Set(['TIMEOUT']));
  await clock.elapse(2000);
  const writes = puts(50, 50_000);
  const reads = Array.from({ length: 50 }, () => client.get('k', { timeoutMillis: 50_000 }));
  assert.equal([...new Set(await clock.until(codesOf([...writes, ...reads])))], ['done']);
});

test('cancelling waiting writes takes linear time, and the others keep their order', async () => {
  const { clock, cluster } = world();
  const [client, stop, { filter }] = [cluster.client(), new AbortController(), Queue.prototype];
  const calls = Array.from({ length: 3000 }, (_, at) =>
    client.append(`${at}`, { stream: `s${at % 2}`, ...(at % 1000 > 0 && { signal: stop.signal }) }),
  );
  const codes = codesOf(calls);
  let visited = 0;
  Queue.prototype.filter = function counting(keep) {
    visited += this.length;
    filter.call(this, keep);
  };
  stop.abort();
  Queue.prototype.filter = filter;
  const last = await clock.until(client.append('last', { stream: 's1' }));
  assert.ok(visited <= 2 * calls.length, `${visited} writes were visited`);
  const { records } = await clock.until(client.read({ stream: 's0' }));
  assert.equal(
    [records.map(({ data }) => Buffer.from(data).toString()), last.seq],
    [['0', '1000', '2000'], 1],
  );
  assert.is((await codes).filter((code) => code === 'done').length, 3);
});

test.run();
