/**
 * The limits of the JSON that the gateway converts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { txnOpsMax } from '../../src/base/limits.js';
import { jsonValues } from '../../src/listener/http/json-messages.js';

const listOf = (length: number, item: string): string => `{"a":[${Array(length).fill(item)}]}`;

test('a text with very many items is rejected before it is parsed', () => {
  const texts = ['{}', '[]', '0', '""'].map((item) => listOf(200_000, item));
  for (const text of [...texts, '['.repeat(200_000), listOf(500, '0').repeat(500)]) {
    assert.throws(() => jsonValues(text), /fields and items/);
  }
});

test('the largest transaction is parsed, and so is a string of many commas', () => {
  const largest = listOf(txnOpsMax, '{"put":{"key":"a","value":"b"}}');
  for (const text of [largest, listOf(1, `"${'{[,'.repeat(200_000)}"`)]) {
    assert.equal(jsonValues(text), [JSON.parse(text)]);
  }
});

test.run();
