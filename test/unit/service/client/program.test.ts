/**
 * A client as part of a program: when it keeps the process alive, how it closes, and what it does
 * with a blocked event loop, a shared signal, memory, and a mistake of the library.
 */

import { getEventListeners } from 'node:events';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type Client, createClient } from '../../../../src/service/client/client.ts';
import { ClientCore } from '../../../../src/service/client/core.ts';
import { resolveOptions } from '../../../../src/service/client/options.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { three, world } from '../../../support/client/world.ts';

/** A client, and whether it keeps its process alive a second later. */
function inProcess() {
  const { clock, cluster } = world();
  let isAwaited = false;
  const client = cluster.client({}, 7, (is) => {
    isAwaited = is;
  });
  const isAlive = (millis = 1000) => clock.elapse(millis).then(() => isAwaited);
  return { clock, cluster, client, isAlive };
}

type Held = AsyncDisposable & { ref(): unknown; unref(): unknown };

const holdings: Readonly<Record<string, (client: Client) => Promise<Held>>> = {
  lease: (client) => client.lease(),
  lock: (client) => client.lock('a'),
  leadership: (client) => client.elect('a', 'me'),
};

for (const [name, take] of Object.entries(holdings)) {
  test(`a ${name} keeps the process alive until it is given up, except after unref`, async () => {
    const { clock, client, isAlive } = inProcess();
    const held = await clock.until(take(client));
    assert.ok(await isAlive());
    held.unref();
    assert.not.ok(await isAlive());
    held.ref();
    assert.ok(await isAlive());
    await clock.until(Promise.resolve(held[Symbol.asyncDispose]()));
    held.ref();
    assert.not.ok(await isAlive());
  });
}

test('a lock that is lost does not keep the process alive', async () => {
  const { clock, cluster, client, isAlive } = inProcess();
  await clock.until(client.lock('a', { ttlMillis: 1000 }));
  for (const address of three) cluster.kill(address);
  assert.not.ok(await isAlive(2000));
});

const loops: Readonly<Record<string, (client: Client) => AsyncIterable<unknown>>> = {
  follow: (client) => client.follow(),
  watch: (client) => client.watch({ key: 'a' }),
  'a watch with initial values': (client) => client.watch({ key: 'a', initial: true }),
  observe: (client) => client.observe('a'),
};

for (const [name, begin] of Object.entries(loops)) {
  for (const millis of [0, 100]) {
    test(`close after ${millis} ms ends a loop over ${name} without an error`, async () => {
      const { clock, client } = inProcess();
      const loop = async (): Promise<void> => {
        for await (const _ of begin(client));
      };
      const looping = loop();
      if (millis > 0) await clock.elapse(millis);
      await clock.until(Promise.all([client.close(), looping]));
    });
  }
}

test('close fails a loop over rangeAll, which would otherwise look complete', async () => {
  const { clock, client } = inProcess();
  const failed = errorOf(client.rangeAll({ prefix: '' }).next());
  await clock.until(client.close());
  assert.is((await failed).code, 'DISCONNECTED');
});

for (const sentMillis of [0, 10]) {
  test(`a write succeeds although the loop is blocked ${sentMillis} ms after it`, async () => {
    const { clock, cluster, client } = inProcess();
    await clock.until(client.append('first'));
    cluster.commandMillis = 60;
    const write = client.append('second');
    if (sentMillis > 0) await clock.elapse(sentMillis);
    clock.block(6000);
    assert.is((await clock.until(write)).seq, 2);
  });
}

test('a call right after a blocked event loop has its usual time limit', async () => {
  const { clock, cluster, client } = inProcess();
  await clock.until(client.append('first'));
  cluster.fate = () => 'lost';
  clock.block(6000);
  const failed = await clock.until(errorOf(client.append('second', { timeoutMillis: 500 })), 600);
  assert.is(failed.code, 'TIMEOUT');
});

test('a last repeat that a busy server refuses does not hide why the call failed', async () => {
  const { clock, cluster, client } = inProcess();
  await clock.until(client.append('first'));
  const endsAt = clock.monotonicMillis() + 300;
  let refusals = 0;
  cluster.fate = () => {
    const isLast = clock.monotonicMillis() > endsAt - 250 && ++refusals > 0;
    return { code: isLast ? 'OVERLOADED' : 'DISK_FAILED', message: isLast ? 'busy' : 'full' };
  };
  const { message } = await clock.until(errorOf(client.append('second', { timeoutMillis: 300 })));
  assert.ok(refusals > 0);
  assert.match(message, 'full');
});

test('many calls add one listener to their signal, and it aborts those still open', async () => {
  const { clock, cluster, client } = inProcess();
  const stop = new AbortController();
  const { signal } = stop;
  const listeners = () => getEventListeners(signal, 'abort').length;
  await clock.until(client.get('a', { signal }));
  assert.is(listeners(), 0);
  cluster.fate = () => 'lost';
  const calls = Array.from({ length: 20 }, () => [
    client.append('x', { signal }),
    client.follow({ signal }).next(),
  ]);
  await clock.until(client.get('a', { signal }));
  assert.is(listeners(), 1);
  stop.abort('enough');
  const reasons = await Promise.all(calls.flat().map((call) => call.catch((reason) => reason)));
  assert.equal(new Set(reasons), new Set(['enough']));
});

const mistake = new TypeError('a mistake');
const throwMistake = () => {
  throw mistake;
};

/** Each plants a mistake in code that no call of the program has started. */
const mistakes: Readonly<Record<string, (core: ClientCore) => unknown>> = {
  'a timer': (core) => core.clock.after(10, throwMistake),
  'the end of a turn': (core) => core.runningClock.afterTurn(throwMistake),
  'a tick': (core) => Object.assign(core.watches, { check: throwMistake }),
  'an event of a socket': (core) => {
    Object.assign(core.link.window, { wake: throwMistake });
    core.link.post({ id: core.link.expect({ kind: 'probe', replied() {} }), method: 'Status' });
  },
};

for (const [name, plant] of Object.entries(mistakes)) {
  test(`an exception in ${name} closes the client with it, and the program lives`, async () => {
    const { clock, cluster } = world();
    const reported: unknown[] = [];
    let isAwaited = false;
    const core = new ClientCore(resolveOptions({ targets: three }), {
      ...cluster.deps(1),
      onBroken: ({ cause }) => reported.push(cause),
      awaited: (is) => {
        isAwaited = is;
      },
    });
    const client = createClient(core);
    const lease = await clock.until(client.lease());
    cluster.fate = () => 'lost';
    const pending = [client.append('x'), client.watch({ key: 'a' }).next()].map(errorOf);
    await clock.elapse(10);
    plant(core);
    const errors = await clock.until(Promise.all(pending));
    assert.ok(errors.every(({ cause }) => cause === mistake));
    assert.match((await errorOf(client.get('a'))).message, 'a mistake');
    await clock.elapse(1000);
    assert.equal([reported, lease.signal.aborted, isAwaited], [[mistake], true, false]);
  });
}

test('a small value does not keep its reply in memory', async () => {
  const { clock, client } = inProcess();
  const large = new Uint8Array(500_000);
  const [watch, follow] = [client.watch({ prefix: '' }), client.follow()];
  const puts = [
    { put: 'a', value: 'x' },
    { put: 'b', value: large },
  ];
  await clock.until(Promise.all([client.txn({ do: puts }), client.appendBatch(['x', large])]));
  const [pair] = (await clock.until(client.range({ prefix: '' }))).keys;
  const small = [
    pair?.key,
    pair?.value,
    (await clock.until(client.read())).records[0]?.data,
    (await clock.until(follow.next())).value?.data,
    (await clock.until(watch.next())).value?.events[0]?.value,
    (await clock.until(client.delete({ all: true }, { prevKv: true }))).prevKvs[0]?.value,
  ];
  assert.equal(
    small.map((bytes) => bytes?.buffer.byteLength),
    [1, 1, 1, 1, 1, 1],
  );
});

test('small records that share a copy of their reply have their own bytes', async () => {
  const { clock, client } = inProcess();
  const texts = Array.from({ length: 900 }, (_, at) => `${at} `.repeat(at % 400));
  await clock.until(client.appendBatch(texts));
  const { records } = await clock.until(client.read({ limit: 900 }));
  assert.equal(
    records.map(({ data }) => Buffer.from(data).toString()),
    texts,
  );
  assert.ok(new Set(records.map(({ data }) => data.buffer)).size < 600);
  assert.ok(records.every(({ data }) => data.buffer.byteLength <= 4096));
});

test.run();
