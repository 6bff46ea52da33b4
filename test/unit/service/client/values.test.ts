/**
 * Values as text and as JSON.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { asJson, asText } from '../../../../src/service/client/values.ts';

test('text comes back exactly, and a missing value stays missing', () => {
  for (const text of ['', 'größer 🙂', '\ufeffa']) assert.is(asText(Buffer.from(text)), text);
  assert.equal(asJson(Buffer.from('{"a":[1]}')), { a: [1] });
  assert.equal([asText(undefined), asJson(undefined)], [undefined, undefined]);
});

test('bytes that are no text, or no JSON, are not guessed at', () => {
  assert.throws(
    () => asText(Uint8Array.of(0xff)),
    (error: Error) => error instanceof TypeError,
  );
  assert.throws(
    () => asJson(Buffer.from('')),
    (error: Error) => error instanceof SyntaxError,
  );
});

test('a whole pair, or the null of a missing key, gets advice', () => {
  for (const wrong of [{ value: Buffer.from('a') }, null]) {
    assert.throws(() => asJson(wrong as never), /take bytes, such as pair\?\.value/);
  }
});

test.run();
