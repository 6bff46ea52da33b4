/**
 * The values of messages: each arrives as it was, or is refused.
 */

import { deepStrictEqual } from 'node:assert';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { decodeValue, encodeValue } from '../../../../src/service/client/support/structured.ts';
import { partlyHidden } from '../../../support/client/partly-hidden.ts';

const sent = (value: unknown): unknown => decodeValue(Uint8Array.from(encodeValue(value, 'data')));

test('values arrive with their types', () => {
  const values: unknown[] = [
    ...[undefined, null, true, '', 'é😀'.repeat(100), 0.1, 2 ** 53, Number.NaN, 5n, 2n ** 80n],
    ...[Buffer.from('a'), Uint8Array.of(1), Float64Array.of(0.5), Uint8Array.of(1, 2).buffer],
    ...[new Date(-5), /a/g, new Set([1]), new Map([[{ a: 1 }, new Map()]])],
    ...[
      '\ufeff',
      `\ufeff${'name;price'.repeat(10)}`,
      { '\ufeffname': 1 },
      Array(100).fill(undefined),
    ],
    { constructor: 'x', toString: 1, 'a b': undefined, 7: [[]] },
    Array.from({ length: 200 }, (_, n) => ({ [`key ${n % 70}`]: n })),
  ];
  for (const value of values) deepStrictEqual(sent(value), value);
  deepStrictEqual(sent(values), values);
});

test('an object of another class becomes its JSON, or a plain object', () => {
  const point = new (class {
    x = 1;
  })();
  const bare = Object.assign(Object.create(null), { y: 2 });
  deepStrictEqual(sent([point, bare, new URL('a:b')]), [{ x: 1 }, { y: 2 }, 'a:b']);
});

test('an error arrives as its JSON if its class has one, and keeps its inner errors', () => {
  class HttpError extends Error {
    toJSON = () => ({ status: 404 });
  }
  assert.equal(sent(new HttpError('not found')), { status: 404 });
  const all = sent(new AggregateError([new RangeError('one')], 'all')) as AggregateError;
  assert.equal([all, ...all.errors].map(String), ['AggregateError: all', 'RangeError: one']);
});

test('an error keeps its properties, also inside another error', () => {
  const cause = Object.assign(new TypeError('no such file'), { code: 'ENOENT', paths: ['a'] });
  const error = Object.assign(new Error('failed', { cause }), { name: 'LoadError', status: 404 });
  const got = sent(error) as Error;
  assert.equal([String(got), { ...got }], [String(error), { ...error }]);
  assert.equal([String(got.cause), { ...(got.cause as Error) }], [String(cause), { ...cause }]);
});

test('what would arrive changed is refused, wherever it is', () => {
  const cycle: unknown[] = [];
  cycle.push(cycle, cycle);
  const wrong = [
    ...[() => {}, Symbol('a'), Promise.resolve(), new WeakMap(), cycle, 'a\ud83d'],
    ...[JSON.parse('{"__proto__":1}'), { '\ud83d': 1 }],
    ...[...partlyHidden, Float16Array.of(1), { ['\ufeff'.repeat(30)]: 1 }],
    Object.assign(new Error('failed'), { retry() {} }),
    new AggregateError([() => {}], 'all failed'),
    new (class extends Error {
      toJSON = () => ({ retry() {} });
    })(),
    Object.assign(new Error('its JSON is not sent', { cause: () => {} }), { toJSON: () => 1 }),
  ];
  for (const value of wrong) {
    for (const whole of [value, { in: [new Map([[1, new Set([value])]])] }]) {
      assert.throws(() => sent(whole), /^data cannot be sent: it has /);
    }
  }
});

test.run();
