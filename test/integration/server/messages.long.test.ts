/**
 * Broadcasts and calls between real embedded servers: what arrives, in which order, which errors a
 * caller gets, and the limits.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../../src/core/base/text/units.ts';
import type { Server } from '../../../src/index.ts';
import { errorOf, rejectionOf } from '../../support/caught-errors.ts';
import { eventually } from '../../support/process/eventually.ts';
import { SeenEvents, TestFleet, untilAllMet } from '../../support/server/test-fleet.ts';
import { CollectedLog } from '../../support/transport/transport-world.ts';

const fleet = new TestFleet();
const log = new CollectedLog();
/** The least memory, with which each limit of messages is 8 MiB. */
const small = { memoryBytesMax: 256 * mebibyte };
let [a, b, c] = [] as unknown as [Server, Server, Server];

test.before(async () => {
  a = await fleet.start('a', small);
  b = await fleet.start('b', { ...small, log });
  c = await fleet.start('c', small);
  await untilAllMet([a, b, c]);
});
test.after(() => fleet[Symbol.asyncDispose]());

const never = (): Promise<never> => new Promise(() => {});

test('a broadcast reaches each member once, the sender too, and a call is answered', async () => {
  const got: string[] = [];
  for (const [name, server] of Object.entries({ a, b, c })) {
    server.handle('hello', (data, from) => got.push(`${name} ${data} ${from}`) && name);
  }
  await b.broadcast('hello', 'all');
  const answers = await Promise.all(['a', 'b', 'c'].map((name) => b.call(name, 'hello', 'one')));
  assert.equal(answers, ['a', 'b', 'c']);
  assert.equal(got.sort(), ['a all b', 'a one b', 'b all b', 'b one b', 'c all b', 'c one b']);
});

test('data arrives as it was when it was sent, or is refused', async () => {
  b.handle('echo', async (data) => data);
  const data = { bytes: Buffer.alloc(2 * mebibyte - 200, 7), at: new Date(5), ids: new Set([1n]) };
  const answer = a.call<typeof data>('b', 'echo', data);
  data.bytes.fill(0);
  const { bytes, ...rest } = await answer;
  assert.ok(bytes.equals(Buffer.alloc(data.bytes.length, 7)));
  assert.equal(rest, { at: data.at, ids: data.ids });
  assert.is(await a.call('b', 'echo'), undefined);
  assert.is((await errorOf(a.call('b', 'echo', Buffer.alloc(2 * mebibyte)))).code, 'TOO_LARGE');
  const wrong = [
    a.broadcast('echo', { run() {} }),
    a.broadcast('', 1),
    a.broadcast('x'.repeat(257), 1),
    a.call(5 as never, 'echo'),
    a.call('b', 'echo', 1, { timeoutMillis: 0 }),
    a.call('b', 'echo', 1, { timeout: 5 } as never),
  ];
  for (const { code } of await Promise.all(wrong.map(errorOf))) assert.is(code, 'BAD_REQUEST');
  assert.throws(() => b.handle('echo', () => {}), /has a handler/);
  assert.throws(() => b.handle('other', 5 as never), /handler must be a function/);
  assert.throws(() => b.onGap(5 as never), /listener must be a function/);
});

test('the broadcasts and calls of a sender begin in its order, small or large', async () => {
  const got: number[] = [];
  c.handle('even', ([n]: [number]) => void got.push(n));
  c.handle('odd', ([n]: [number]) => void got.push(n));
  const numbers = Array.from({ length: 3000 }, (_, n) => n);
  const dataOf = (n: number) => [n, Buffer.alloc(n % 501 === 0 ? 600_000 : 0)];
  await Promise.all(
    numbers.map((n) => (n % 2 ? a.call('c', 'odd', dataOf(n)) : a.broadcast('even', dataOf(n)))),
  );
  assert.equal(got, numbers);
});

test('a caller learns why it has no answer', async () => {
  const thrown = Object.assign(new RangeError('no room'), { code: 'E_ROOM' });
  b.handle('throws', () => Promise.reject(thrown));
  b.handle('odd throw', () => {
    throw Object.create(null);
  });
  b.handle('odd result', () => () => {});
  b.handle('removed', () => 1)();
  b.handle('waits', never);
  const { code, message, cause } = await errorOf(a.call('b', 'throws'));
  assert.equal([code, message], ['HANDLER_FAILED', 'the handler of "throws" on b failed: no room']);
  assert.equal({ ...(cause as object) }, { name: 'RangeError', code: 'E_ROOM' });
  const codeOf = async (...call: Parameters<Server['call']>) =>
    (await errorOf(a.call(...call))).code;
  assert.is(await codeOf('b', 'odd throw'), 'HANDLER_FAILED');
  assert.is(await codeOf('b', 'odd result'), 'HANDLER_FAILED');
  assert.is(await codeOf('b', 'removed'), 'NOT_FOUND');
  assert.is(await codeOf('nobody', 'throws'), 'NOT_FOUND');
  assert.is(await codeOf('b', 'waits', 1, { timeoutMillis: 20 }), 'TIMEOUT');
  const abort = new AbortController();
  const aborted = rejectionOf(a.call('b', 'waits', 1, { signal: abort.signal }));
  abort.abort(thrown);
  assert.is(await aborted, thrown);
  await a.broadcast('throws');
  await eventually('it is logged', () => log.has('a broadcast was not handled'));
});

test('handlers that never return fill only the share of their topic', async () => {
  let begun = 0;
  const remove = b.handle('hangs', () => ++begun && never());
  b.handle('works', async () => 'yes');
  for (let n = 0; n < 20; n++) await a.broadcast('hangs', Buffer.alloc(mebibyte));
  assert.is((await errorOf(a.call('b', 'hangs'))).code, 'OVERLOADED');
  assert.is(begun, 4);
  assert.is(await a.call('b', 'works'), 'yes');
  remove();
  b.handle('hangs', () => 'cured');
  assert.is(await a.call('b', 'hangs'), 'cured');
});

test('an overloaded sender is told, and all that it was not told of arrives', async () => {
  let count = 0;
  c.handle('flood', () => ++count);
  const sends = Array.from({ length: 300 }, () => a.broadcast('flood', Buffer.alloc(100_000)));
  const results = await Promise.allSettled(sends);
  const codes = results.flatMap((one) => (one.status === 'rejected' ? one.reason.code : []));
  assert.equal(new Set(codes), new Set(['OVERLOADED']));
  assert.is(await a.call('c', 'flood'), sends.length - codes.length + 1);
});

test('a loop that sends for ever leaves turns to its server, also if each send fails', async () => {
  for (const send of [() => a.broadcast('none'), () => a.broadcast(''), () => a.call('x', 'y')]) {
    let hasTurned = false;
    void nextTurn().then(() => (hasTurned = true));
    for (let n = 0; n < 3; n++) await send().catch(() => {});
    assert.ok(hasTurned);
  }
});

test('a stop finishes the calls that have begun, refuses new ones, and sends all', async () => {
  const d = await fleet.start('d', { ...small, role: 'replica' });
  await untilAllMet([a, d], 4);
  const [began, end] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()];
  let [count, gaps] = [0, 0];
  a.handle('last words', () => ++count);
  const stopListening = a.onGap(() => ++gaps);
  d.handle('slow', () => began.resolve() ?? end.promise);
  const open = a.call('d', 'slow');
  await began.promise;
  const stopped = d.stop();
  assert.is((await errorOf(a.call('d', 'slow'))).code, 'STOPPING');
  for (let n = 0; n < 500; n++) void d.broadcast('last words', Buffer.alloc(5000));
  end.resolve('done');
  assert.is(await open, 'done');
  await stopped;
  stopListening();
  assert.equal([count, gaps], [500, 0]);
});

test('a stop ends the calls to a member, and it is heard at once after its restart', async () => {
  const seen = new SeenEvents(a.watchMembers());
  const began = new Promise((resolve) => c.handle('last', () => resolve(null) ?? never()));
  const open = errorOf(a.call('c', 'last', 1, { timeoutMillis: 60_000 }));
  await began;
  await c.stop();
  assert.is((await open).code, 'DISCONNECTED');
  assert.is((await errorOf(a.call('c', 'last'))).code, 'UNREACHABLE');
  assert.is((await errorOf(c.broadcast('last'))).code, 'STOPPING');
  c = await fleet.start('c', small);
  await untilAllMet([a, b, c]);
  c.handle('last', () => 'again');
  assert.is(await c.call('a', 'hello'), 'a');
  assert.is(await a.call('c', 'last'), 'again');
  await Promise.all([c.flush(), a.flush()]);
  await a.call('c', 'last');
  assert.is(seen.of('c'), 'join leave join');
});

test('after a restart, a broadcast waits until it is known which members run', async () => {
  await using own = new TestFleet();
  const all = [await own.start('first'), await own.start('second', { role: 'replica' })];
  for (const server of all) await server.stop();
  const second = await own.restart('second', { role: 'replica' });
  await untilAllMet([second], 1);
  const steps: string[] = [];
  second.handle('ping', () => {});
  const sent = second.broadcast('ping').then(() => steps.push('sent'));
  await second.call('second', 'ping').then(() => steps.push('called'));
  await sent;
  assert.equal(steps, ['called', 'sent']);
});

test.run();
