/**
 * Replies and errors: round trips, the numbers of the codes, limits.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ByteReader } from '../../../../../src/core/base/encoding/byte-reader.ts';
import { ByteWriter } from '../../../../../src/core/base/encoding/byte-writer.ts';
import type { Format } from '../../../../../src/core/base/encoding/format.ts';
import { error as errorFormat } from '../../../../../src/core/base/encoding/rejection-format.ts';
import { type ErrorCode, errorTable } from '../../../../../src/core/base/errors.ts';
import type { KeyResult, StreamState } from '../../../../../src/service/model/data.ts';
import { reply as replyFormat } from '../../../../../src/service/state/reply-format.ts';
import { error, reply } from '../../../../support/codecs/arbitraries.ts';
import { codecSuite, hex, isWireError } from '../../../../support/codecs/codec-suite.ts';

const writer = new ByteWriter();

codecSuite(test, {
  name: 'reply',
  values: reply,
  encode: (value) => finished(() => replyFormat.write(writer, value)),
  decode: (bytes) => whole(bytes, replyFormat),
  canonical: true,
});

codecSuite(test, {
  name: 'error',
  values: error,
  encode: (value) => finished(() => errorFormat.write(writer, value)),
  decode: (bytes) => whole(bytes, errorFormat),
  canonical: true,
});

/** The numbers are the format: a line may be added, none changed. */
const codes: [ErrorCode, number][] = [
  ['NOT_LEADER', 1],
  ['NO_LEADER', 2],
  ['OVERLOADED', 3],
  ['LEADER_CHANGED', 4],
  ['TIMEOUT', 5],
  ['DISCONNECTED', 6],
  ['STOPPING', 7],
  ['NOT_MEMBER', 8],
  ['SESSION_EXPIRED', 9],
  ['OUT_OF_ORDER', 10],
  ['REPLY_FORGOTTEN', 11],
  ['TOO_LARGE', 12],
  ['BAD_REQUEST', 13],
  ['NOT_FOUND', 14],
  ['CONFLICT', 15],
  ['CHANGE_IN_PROGRESS', 16],
  ['CHANGE_REFUSED', 17],
  ['WRONG_CLUSTER', 18],
  ['DAMAGED', 19],
  ['DISK_FAILED', 20],
  ['SEALED', 21],
  ['FENCED', 22],
  ['TRIMMED', 23],
  ['UPGRADE_PENDING', 24],
  ['UNREACHABLE', 36],
  ['COMPACTED', 25],
  ['FUTURE_REVISION', 26],
  ['DUPLICATE_KEY', 27],
  ['TOO_MANY_OPS', 28],
  ['LEASE_NOT_FOUND', 29],
  ['LOCKED', 30],
  ['STATE_FULL', 31],
  ['BEHIND', 32],
  ['UNAUTHENTICATED', 33],
  ['LOGIN_EXPIRED', 34],
  ['PERMISSION_DENIED', 35],
  ['HANDLER_FAILED', 40],
];

test('every error code has its number for ever', () => {
  for (const [code, number] of codes) {
    const bytes = finished(() => errorFormat.write(writer, { code, message: '' }));
    assert.is(bytes[0], number, code);
  }
  assert.equal(codes.map(([code]) => code).toSorted(), Object.keys(errorTable).toSorted());
});

test('golden bytes: an error with everything', () => {
  const leader = { name: 'n', addresses: ['a:1'] };
  const value = {
    code: 'NOT_LEADER',
    message: 'm',
    leader,
    retryAfterMillis: 5,
    expected: 6,
  } as const;
  assert.is(
    hex(finished(() => errorFormat.write(writer, value))),
    '01' +
      '010000006d' +
      '01010000006e' +
      '0100000003000000613a31' +
      '010500000000000000' +
      '010600000000000000',
  );
});

test('golden bytes: a stream that was changed', () => {
  const state: StreamState = {
    id: 7,
    firstSeq: 3,
    nextSeq: 9,
    bytes: 600,
    fence: 4,
    views: [
      { view: 1, firstSeq: 1, endSeq: 5 },
      { view: 2, firstSeq: 5, endSeq: null },
    ],
    retention: { recordsMax: 6, bytesMax: null, ageMillisMax: null },
  };
  const number = (value: number): string => {
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64LE(BigInt(value));
    return bytes.toString('hex');
  };
  const numbers = (...values: number[]): string => values.map(number).join('');
  assert.is(
    hex(
      finished(() =>
        replyFormat.write(writer, { kind: 'streamChanged', state, index: 8, term: 7 }),
      ),
    ),
    `08${numbers(8, 7)}${numbers(7, 3, 9, 600, 4, 6, 0, 0)}02${numbers(1, 1, 5, 2, 5, 0)}`,
  );
});

test('golden bytes: what a transaction did', () => {
  const pair = { key: Uint8Array.of(1), value: Uint8Array.of(2, 3) };
  const prevKv = { ...pair, createRevision: 4, modRevision: 5, version: 6, lease: 7 };
  const numbers = [4, 5, 6, 7].map((value) => `0${value}00000000000000`).join('');
  const results: readonly KeyResult[] = [
    { kind: 'put', createRevision: 4, version: 7, prevKv },
    { kind: 'deleted', count: 1, prevKvs: [] },
    { kind: 'range', keys: [], more: true, count: 2 },
  ];
  const done = { kind: 'txn', succeeded: true, results, revision: 9, index: 8, term: 3 } as const;
  const u64 = (value: number): string => `0${value}00000000000000`;
  assert.is(
    hex(finished(() => replyFormat.write(writer, done))),
    `0c${u64(8)}${u64(3)}${u64(9)}010300` +
      `09${u64(4)}${u64(7)}01${'0100000001'}${'020000000203'}${numbers}` +
      `0a${u64(1)}00000000` +
      `0b${u64(2)}0100000000`,
  );
});

test('unknown codes, kinds and flags are rejected', () => {
  const bytes = finished(() => errorFormat.write(writer, { code: 'TIMEOUT', message: '' }));
  for (const [at, value] of [
    [0, 0],
    [0, 200],
    [0, 255],
    [1, 8],
    [1, 128],
  ] as const) {
    const wrong = bytes.slice();
    wrong[at] = value;
    assert.throws(() => whole(wrong, errorFormat), isWireError);
  }
  for (const kind of [0, 4, 5, 14, 255]) {
    const wrong = new Uint8Array(17);
    wrong[0] = kind;
    assert.throws(() => whole(wrong, replyFormat), isWireError);
  }
});

test('a message over its limit is rejected when read', () => {
  const bytes = Buffer.alloc(5 + 1025, 0x61);
  bytes.set([1]);
  for (const [count, fits] of [
    [1024, true],
    [1025, false],
    [2 ** 31, false],
    [2 ** 32 - 1, false],
  ] as const) {
    bytes.writeUInt32LE(count, 1);
    const frame = Buffer.concat([bytes.subarray(0, 5 + count), Buffer.alloc(3)]);
    if (fits) assert.is(whole(frame, errorFormat).message.length, count);
    else assert.throws(() => whole(frame, errorFormat), isWireError);
  }
});

function finished(write: () => void): Uint8Array {
  writer.discard();
  write();
  return writer.finish();
}

function whole<Value>(bytes: Uint8Array, format: Format<Value>): Value {
  const reader = new ByteReader(bytes);
  const value = format.read(reader);
  reader.expectEnd('it');
  return value;
}

test.run();
