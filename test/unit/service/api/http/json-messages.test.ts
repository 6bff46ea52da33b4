/**
 * The limits of the JSON that the gateway converts.
 */

import { type DescMessage, fromBinary, toJson } from '@bufbuild/protobuf';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../../../../src/core/base/text/units.ts';
import { encode } from '../../../../../src/core/wire/protobuf.ts';
import { RangeResponse, TxnResponse } from '../../../../../src/proto/generated/etcdserverpb/kv.ts';
import { LeaseTimeToLiveResponse } from '../../../../../src/proto/generated/etcdserverpb/lease.ts';
import { bytesOf, jsonOf, requestsIn } from '../../../../../src/service/api/http/json-messages.ts';
import { txnOpsMax } from '../../../../../src/service/model/limits.ts';
import { descriptors } from '../../../../../src/service/proto/descriptors.ts';

const listOf = (length: number, item: string): string => `{"a":[${Array(length).fill(item)}]}`;

test('a text with very many items is rejected before it is parsed', () => {
  const texts = ['{}', '[]', '0', '""'].map((item) => listOf(200_000, item));
  for (const text of [...texts, '['.repeat(200_000), listOf(500, '0').repeat(500)]) {
    assert.throws(() => requestsIn(text), /fields and items/);
  }
});

test('the largest transaction is parsed, and so is a string of many commas', () => {
  const largest = listOf(txnOpsMax, '{"put":{"key":"a","value":"b"}}');
  for (const text of [largest, listOf(1, `"${'{[,'.repeat(200_000)}"`)]) {
    assert.equal(requestsIn(text), [JSON.parse(text)]);
  }
});

const base64 = { bytesAs: 'base64', isStrict: true } as const;
const typeOf = (name: string) => descriptors().getMessage(`etcdserverpb.${name}`) as DescMessage;

test('bytes become the same JSON as in the library, in lists and in nested messages', () => {
  const keys = ['', '0', '12', 'größe', '\0\xff'].map((key) => Buffer.from(key, 'latin1'));
  const kvs = keys.map((key, at) => ({ key, value: Buffer.alloc(at, 255), version: at }));
  const responses = [{ response_range: { kvs } }, { response_put: { prev_kv: kvs[3] ?? {} } }];
  for (const [type, bytes] of [
    [typeOf('LeaseTimeToLiveResponse'), encode(LeaseTimeToLiveResponse, { ID: 1, keys })],
    [typeOf('TxnResponse'), encode(TxnResponse, { succeeded: true, responses })],
  ] as const) {
    const expected = toJson(type, fromBinary(type, bytes), { useProtoFieldName: true });
    assert.is(JSON.stringify(jsonOf(type, bytes, base64)), JSON.stringify(expected));
  }
});

test('the JSON of a large value takes little more of the heap than its text', () => {
  const type = typeOf('RangeResponse');
  const bytes = encode(RangeResponse, { kvs: [{ value: Buffer.alloc(4 * mebibyte, 'v') }] });
  const before = process.memoryUsage().heapUsed;
  const json = jsonOf(type, bytes, base64);
  const grown = process.memoryUsage().heapUsed - before;
  assert.ok(grown < 16 * mebibyte, `${grown} bytes`);
  assert.ok(JSON.stringify(json).length > 5 * mebibyte);
});

test('an unset variable widens no range, in any message that has one', () => {
  const style = { bytesAs: 'utf8', isStrict: true, guardsRanges: true } as const;
  const parse = (name: string, json: object) => {
    const type = descriptors().getMessage(`quorate.v1.${name}`) as DescMessage;
    return jsonOf(type, bytesOf(type, json, style), style);
  };
  for (const name of ['GetRequest', 'DeleteRequest', 'Compare', 'WatchRequest', 'Permission']) {
    assert.throws(() => parse(name, { key: 'a', end: '' }), /end is empty/);
    assert.equal(parse(name, { key: 'a', end: '\0' }), { key: 'a', end: '' });
    assert.equal(parse(name, { end: '\0\0' }), { end: '\0\0' });
  }
  const nested = (range: object) => ({ failure: [{ txn: { success: [{ delete: range }] } }] });
  assert.throws(() => parse('TxnRequest', nested({ key: 'a', end: '' })), /end is empty/);
  assert.throws(() => parse('TxnRequest', nested({ key: '', end: 'b' })), /key is empty/);
  assert.throws(() => parse('Permission', { key: '', end: 'b' }), /key is empty/);
  assert.equal(parse('GetRequest', { key: '', prefix: true }), { prefix: true });
});

test.run();
