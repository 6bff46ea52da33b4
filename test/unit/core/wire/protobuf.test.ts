/**
 * What we add to the generated codecs: errors of one type, and limits for requests.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  decode,
  decodeRequest,
  encode,
  type MessageType,
  ProtobufError,
} from '../../../../src/core/wire/protobuf.ts';
import { KeyValue, TxnRequest } from '../../../../src/proto/generated/etcdserverpb/kv.ts';
import * as v1 from '../../../../src/proto/generated/quorate/v1/quorate.ts';
import { txnOpsMax } from '../../../../src/service/model/limits.ts';
import { thrownBy } from '../../../support/caught-errors.ts';

function faultIn(type: MessageType, bytes: Uint8Array): string {
  return thrownBy(() => decodeRequest(type, bytes), ProtobufError).message;
}

test('malformed messages are rejected', () => {
  const cases = [
    [v1.GroupRequest, '0a05616263', /premature EOF/],
    [v1.GroupRequest, '0a02c328', /not valid UTF-8/],
    [v1.Session, '0880808080808080807f', /beyond 2\^53/],
    [v1.Session, '08ffffffffffffffffffffff', /invalid varint/],
    [v1.Session, '0f', /wire type/],
  ] as const;
  for (const [type, hex, text] of cases) assert.match(faultIn(type, Buffer.from(hex, 'hex')), text);
});

test('text keeps a leading byte order mark', () => {
  const request = { stream: '\ufeffпоток', group: '😀' };
  assert.equal(decode(v1.GroupRequest, encode(v1.GroupRequest, request)), request);
});

test('a request cannot be nested without end', () => {
  const nested = (depth: number): object =>
    depth === 0 ? {} : { success: [{ request_txn: nested(depth - 1) }] };
  decodeRequest(TxnRequest, encode(TxnRequest, nested(48)));
  assert.match(faultIn(TxnRequest, encode(TxnRequest, nested(50))), /recursion limit/);
});

test('a request cannot consist of a million objects, but of the largest transaction', () => {
  const empty = Buffer.alloc(2_000_000, '0a00', 'hex');
  assert.is(faultIn(TxnRequest, empty), 'it has too many fields');
  const key = Buffer.from('key');
  const get = { key, end: key, limit: 1, revision: 1, sortBy: 'mod', descending: true };
  const success = Array(txnOpsMax).fill({ op: { $case: 'get', value: get } });
  decodeRequest(v1.TxnRequest, encode(v1.TxnRequest, { success }));
});

test('a message that cannot be encoded leaves nothing in the next one', () => {
  assert.throws(() => encode(KeyValue, { key: Buffer.from('a'), version: 1.5 }));
  assert.equal([...encode(KeyValue, { version: 1 })], [0x20, 1]);
});

test('the items of packed lists count as fields', () => {
  const leases = encode(v1.RenewLeasesRequest, { leases: Array(400_000).fill('1') });
  assert.is(faultIn(v1.RenewLeasesRequest, leases), 'it has too many fields');
  const seqs = encode(v1.RetryRequest, { seqs: Array(400_000).fill(1) });
  assert.is(faultIn(v1.RetryRequest, seqs), 'it has too many fields');
});

test.run();
