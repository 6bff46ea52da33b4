/**
 * What a program gets wrong at first: each is said in one line, before anything is sent, by a
 * promise that rejects. Programs without types can pass anything.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ErrorCode } from '../../../../src/core/base/errors.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import { connect, connectWith } from '../../../../src/service/client/connect.ts';
import { type ConnectOptions, resolveOptions } from '../../../../src/service/client/options.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { three, world } from '../../../support/client/world.ts';

/** What a program without types may pass for anything. */
function any<T>(value: unknown): T {
  return value as T;
}

test('connect says what is wrong with its options, all of it', async () => {
  const rows: readonly (readonly [unknown, RegExp])[] = [
    ['db1:5555, x:0', /^[^;]*"x:0": port 0 is not allowed here$/],
    [['localhost:5555'], /options must be an object of targets, .*, not an Array/],
    [null, /options must be an object of targets, .*, not null/],
    [
      { targets: 'localhost:5555' },
      /targets must be a list of servers, such as \[".*, not "localhost:5555"/,
    ],
    [{ targets: [] }, /targets must be a list of servers/],
    [{ targets: [undefined] }, /targets\[0\] must be text/],
    [{ targets: undefined }, /targets must not be undefined/],
    [{ server: {} }, /server must be what createServer gave/],
    [{ targets: ['a:b:c', 'x:0'] }, /a:b:c.*"x:0": port 0 is not allowed here/],
    [
      { target: ['a:1'], timeoutMillis: '5' },
      /no option "target"; did you mean "targets"\?; timeoutMillis must be a whole number/,
    ],
    [{ preferLeader: 'yes' }, /preferLeader must be true or false, not "yes"/],
    [
      { inflightCommandsMax: 9999, groupRecordsMax: 99999 },
      /from 1 to 2048, not 9999; .* from 1 to 10000, not 99999/,
    ],
    [{ secret: 'hunter2' }, /this is no secret/],
  ];
  for (const [options, message] of rows) {
    const error = await errorOf(connect(any(options)));
    assert.is(error.code, 'BAD_REQUEST', String(message));
    assert.match(error.message, message);
  }
});

test('without targets a client goes to this machine', () => {
  assert.equal(resolveOptions({}).targets, ['127.0.0.1:5555', '127.0.0.1:5556', '127.0.0.1:5557']);
  assert.equal(resolveOptions({ targets: ['db1', ':6000'] }).targets, [
    'db1:5555',
    '127.0.0.1:6000',
  ]);
  const nothing = any<ConnectOptions>({ timeoutMillis: undefined });
  assert.equal(resolveOptions(nothing), resolveOptions({}), 'undefined says nothing');
});

test('an attempt to connect ends when it is aborted, with its reason', async () => {
  for (const address of three) {
    const { clock, cluster } = world();
    for (const other of three) cluster.kill(other);
    const stop = new AbortController();
    const settings = resolveOptions({ targets: [address] });
    const attempt = connectWith(settings, cluster.deps(1), stop.signal).catch((reason) => reason);
    await clock.elapse(100);
    stop.abort('enough');
    assert.is(await clock.until(attempt), 'enough');
    assert.ok(clock.monotonicMillis() < 200);
    const late = connectWith(settings, cluster.deps(1), stop.signal).catch((reason) => reason);
    assert.is(await clock.until(late), 'enough');
  }
});

test('who gives up while the first server is being asked hears which one', async () => {
  const { clock, cluster } = world();
  cluster.handshakeMillis = 400;
  const settings = resolveOptions({ targets: ['a:1'], timeoutMillis: 100 });
  const error = await clock.until(errorOf(connectWith(settings, cluster.deps(1))));
  assert.match(error.message, /^no server answered at a:1 within 0\.1 s \(a:1: no answer yet\)$/);
});

test('what one server answers is not hidden by the ports where nothing listens', async () => {
  const { clock, cluster } = world();
  const dial = (address: string): Promise<never> =>
    Promise.reject(new Error(address === 'a:1' ? 'it needs a secret' : 'connection refused'));
  const settings = resolveOptions({ targets: ['a:1', 'b:1'], inOrder: true, timeoutMillis: 500 });
  const deps = { ...cluster.deps(1), dialer: { dial, stop: async () => {} } };
  const error = await clock.until(errorOf(connectWith(settings, deps)));
  assert.match(error.message, /\(a:1: it needs a secret\)$/);
});

const wrongCalls: readonly (readonly [string, (client: Client) => Promise<unknown>, RegExp])[] = [
  ['a number', (client) => client.append(any(42)), /data must be text or a Uint8Array, not 42/],
  ['nothing', (client) => client.append(any(undefined)), /not undefined/],
  ['an object', (client) => client.put('k', any({ a: 1 })), /not an object: JSON.stringify/],
  ['a list as key', (client) => client.get(any([1])), /not an Array/],
  ['null in a batch', (client) => client.appendBatch(['x', any(null)]), /not null/],
  ['a time below 0', (client) => client.append('x', { timeoutMillis: -1 }), /above 0, not -1/],
  [
    'a time as text',
    (client) => client.get('k', { timeoutMillis: any('5s') }),
    /above 0, not "5s"/,
  ],
];

for (const [what, call, message] of wrongCalls) {
  test(`a call with ${what} rejects, and the calls beside it go on`, async () => {
    const { clock, cluster } = world();
    const client = cluster.client();
    const before = client.append('before');
    const wrong = errorOf(call(client));
    const after = client.append('after');
    const error = await clock.until(wrong);
    assert.is(error.code, 'BAD_REQUEST');
    assert.match(error.message, message);
    await clock.until(Promise.all([before, after]));
    assert.equal(cluster.texts(), ['before', 'after']);
  });
}

test('a client that was closed reports it, and that nothing was done', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(Promise.all([client.close(), client.close()]));
  for (const call of [() => client.append('x'), () => client.get('k'), () => client.status()]) {
    const error = await errorOf(call());
    assert.equal([error.code, error.retry], ['STOPPING' satisfies ErrorCode, 'same']);
    assert.match(error.message, /closed.*nothing was done.*connect again/);
  }
  const readers = [
    () => client.follow(),
    () => client.watch({ key: 'k' }),
    () => client.rangeAll('k'),
    () => client.observe('n'),
  ];
  for (const begin of readers) assert.throws(begin, /closed.*nothing was done.*connect again/);
});

test('a write that was never sent when its client was closed was not done', async () => {
  const { clock, cluster } = world();
  for (const address of three) cluster.kill(address);
  const client = cluster.client();
  const write = errorOf(client.append('x'));
  await clock.elapse(100);
  await clock.until(client.close());
  const error = await write;
  assert.equal([error.code, error.retry], ['STOPPING', 'same']);
  assert.match(error.message, /nothing was written/);
});

test.run();
