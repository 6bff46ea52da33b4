/**
 * The tokens of a program's data: what comes back, and what is rejected.
 */

import { deepStrictEqual } from 'node:assert';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { tokensOf, ValueReader, ValueWriter } from '../../../../src/addons/machines/values.ts';
import { partlyHidden } from '../../../support/client/partly-hidden.ts';

/** A value after a round trip through JSON, in slices of one token. */
function copyOf<Value>(value: Value): Value {
  const [writer, reader] = [new ValueWriter(value, 'it'), new ValueReader()];
  while (!reader.isDone)
    reader.add(JSON.parse(Buffer.from(JSON.stringify(writer.slice(1))).toString()));
  assert.equal(writer.slice(1), []);
  return reader.value as Value;
}

test('any plain data comes back, and then has the same tokens', async () => {
  const kinds = { withMap: true, withSet: true, withBigInt: true, withNullPrototype: true };
  const bytes = fc.uint8Array().chain((one) => fc.constantFrom(one, Buffer.from(one)));
  const odd = fc.constantFrom(
    undefined,
    null,
    -0,
    Number.NaN,
    Number.NEGATIVE_INFINITY,
    'a\ud83d',
    '\n',
  );
  const values = [
    fc.string(),
    fc.double(),
    fc.boolean(),
    fc.date({ noInvalidDate: true }),
    bytes,
    odd,
  ];
  const key = fc.constantFrom('b', 'a', '1', '__proto__', 'constructor');
  await fc.assert(
    fc.property(fc.anything({ ...kinds, values, key }), (value) => {
      deepStrictEqual(copyOf(value), value);
      deepStrictEqual(tokensOf(copyOf(value), 'it'), tokensOf(value, 'it'));
    }),
  );
});

test('an object that appears twice, or in itself, stays one object', () => {
  const ann = { born: new Date(5), friends: new Set<unknown>() };
  ann.friends.add(ann);
  const [, first, index] = copyOf([Buffer.from('x'), ann, new Map([[ann, ann.born]])] as const);
  assert.ok(first.friends.has(first));
  assert.is(index.get(first), first.born);
});

test('a long chain needs no stack', () => {
  let chain: object = {};
  for (let links = 0; links < 50_000; links++) chain = [chain];
  assert.is(tokensOf(new ValueReader().add(tokensOf(chain, 'it')).value, 'it').length, 50_001);
});

test('stored tokens keep their meaning, also for values of another context', () => {
  const value = runInNewContext(
    '({ a: [1, "x"], m: new Map([[2n, new Date(7)]]), b: Uint8Array.of(1) })',
  );
  assert.is(
    JSON.stringify(tokensOf(value, 'it')),
    '[["o",6],"a",["a",2],1,"x","m",["m",2],["bigint","2"],["Date","7"],"b",["Uint8Array","AQ=="]]',
  );
});

class Account {}

for (const [name, value] of Object.entries({
  Account: new Account(),
  Function: () => {},
  Symbol: Symbol('s'),
  RegExp: /x/,
})) {
  test(`a value of the class ${name} is rejected`, () => {
    assert.throws(
      () => tokensOf({ list: [value] }, 'the state'),
      new RegExp(`^the state .* ${name}:`),
    );
  });
}

test('what a copy would lack is rejected', () => {
  for (const value of [...partlyHidden, Object.create({ inherited: 1 })]) {
    assert.throws(() => tokensOf({ list: [value] }, 'it'), /^it contains /);
  }
  const getter = Object.defineProperty({}, 'sum', { get: () => 1, enumerable: true });
  for (const value of [getter, Object.defineProperty({}, 'sum', { value: 1 })]) {
    assert.throws(() => new ValueWriter(value, 'it', true).slice(100), /^it contains a getter/);
  }
});

test.run();
