/**
 * Follows of the client in virtual time: every record once, across losses, until they are ended.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { errorOf } from '../../../support/caught-errors.ts';
import { MemoryCluster } from '../../../support/client/memory-cluster.ts';
import { world } from '../../../support/client/world.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

test('a follow gives what is there and what comes, across a lost server, each once', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const writer = cluster.client();
  const total = 3000;
  const wanted: string[] = [];
  const write = async () => {
    for (let i = 0; i < total; i += 100) {
      const batch = Array.from({ length: 100 }, (_, j) => `r${i + j}`);
      wanted.push(...batch);
      await writer.appendBatch(batch);
      if (i === 1000) cluster.cut('a:1');
      if (i === 2000) cluster.kill('a:1');
    }
  };
  const seen: string[] = [];
  const follow = async () => {
    for await (const record of client.follow()) {
      seen.push(Buffer.from(record.data).toString());
      if (seen.length === total) return;
    }
  };
  await clock.until(Promise.all([write(), follow()]));
  assert.equal(seen, wanted);
});

test('a follow on a server that died silently goes on elsewhere', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const records = client.follow();
  const first = records.next();
  await clock.elapse(100);
  const paused = cluster.servers.get('a:1');
  assert.ok(paused);
  paused.isPaused = true;
  for (const [near] of paused.streams) near.other = null;
  const writer = cluster.client({ targets: ['b:1'] });
  await clock.until(writer.append('x'));
  // The memory cluster tells every watcher, so only a deaf stream keeps the record from a's client.
  for (const [, far] of paused.streams) far.other = null;
  const result = await clock.until(first);
  assert.is(result.value?.seq, 1);
});

test('an abort ends a follow with its reason, leaving a loop ends it quietly', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.append('x'));
  const stop = new AbortController();
  const seen: number[] = [];
  const loop = (async () => {
    for await (const record of client.follow({ signal: stop.signal })) {
      seen.push(record.seq);
      stop.abort(new Error('enough'));
    }
  })().catch((error: Error) => error.message);
  assert.is(await clock.until(loop), 'enough');
  assert.equal(seen, [1]);
});

test('only what comes from now on is followed, also of a stream not written yet', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.appendBatch(['old', 'older'], { stream: 'written' }));
  const last = { backwards: true, limit: 1 } as const;
  for (const [stream, next] of [
    ['written', 3],
    ['new', 1],
  ] as const) {
    const { nextSeq } = await clock.until(client.read({ stream, ...last }));
    assert.is(nextSeq, next);
    const follow = client.follow({ stream, from: nextSeq });
    const first = follow.next();
    await clock.elapse(100);
    await clock.until(client.append('x', { stream }));
    assert.is((await clock.until(first)).value?.seq, next);
  }
});

test('one follow or watch more than a client may have fails, and the others go on', async () => {
  const clock = new FakeClock();
  const cluster = new MemoryCluster(clock, ['a:1'], { followsMax: 2, watchesMax: 2 });
  const client = cluster.client();
  const follows = [1, 2, 3].map(() => client.follow());
  const watches = [1, 2, 3].map(() => client.watch({ key: 'k' }));
  const readers = [...follows, ...watches].map((reader) => reader.next());
  for (const at of [2, 5]) {
    const error = await clock.until(errorOf(readers[at] as Promise<unknown>));
    assert.equal([error.code, error.retry, error.hints.expected], ['OVERLOADED', 'same', 2]);
    assert.match(error.message, /end one/);
  }
  await clock.until(Promise.all([client.append('x'), client.put('k', 'v')]));
  for (const at of [0, 1, 3, 4]) {
    assert.ok((await clock.until(readers[at] as Promise<{ value: unknown }>)).value);
  }
  // Where one was ended there is space.
  await (follows[0] as { return(): Promise<unknown> }).return();
  assert.is((await clock.until(client.follow().next())).value?.seq, 1);
});

test('who follows and watches on a server whose disk is full hears what comes', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ targets: ['b:1'] });
  cluster.holdBack('b:1');
  const watch = client.watch({ key: 'k', revision: 2 });
  const change = watch.next();
  await clock.elapse(100);
  assert.is(client.address, 'b:1');
  cluster.fullDisks.add('b:1');
  await clock.until(cluster.client({}, 8).put('k', 'v'));
  assert.is((await clock.until(change)).value?.revision, 2);
  assert.is.not(client.address, 'b:1');
  await clock.elapse(60_000);
  assert.is(cluster.dials.filter((address) => address === 'b:1').length, 1, 'it stays away');
});

test('close fails a write that was sent with DISCONNECTED', async () => {
  const { clock, cluster } = world();
  cluster.fate = (command) => (command.op === 'append' ? 'lost' : 'done');
  const client = cluster.client();
  const append = errorOf(client.append('x'));
  await clock.elapse(50);
  await clock.until(client.close());
  assert.is((await append).code, 'DISCONNECTED');
  await clock.elapse(10);
  assert.is(cluster.applied.at(-1)?.op, 'closeSession');
});

test.run();
