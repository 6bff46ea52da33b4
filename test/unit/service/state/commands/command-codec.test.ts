/**
 * Machine commands: round trips, golden bytes, single records, limits, lies.
 */

// own process: it measures the memory

import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { commandBytesMax } from '../../../../../src/core/base/limits.ts';
import { batchRecordsMax } from '../../../../../src/service/model/limits.ts';
import {
  decodeCommand,
  encodeCommand,
  recordsIn,
  retag,
} from '../../../../../src/service/state/commands/command-codec.ts';
import type { Command } from '../../../../../src/service/state/commands/commands.ts';
import type { TxnOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { command } from '../../../../support/codecs/arbitraries.ts';
import { codecSuite, hex, isWireError } from '../../../../support/codecs/codec-suite.ts';
import { compare, put, range, remove, txn } from '../../../../support/state/key-ops.ts';

const tag = { session: 0x0102, sequence: 3, acknowledgedBelow: 2 };
const text = (value: string) => new Uint8Array(Buffer.from(value));

codecSuite(test, {
  name: 'command',
  values: command,
  encode: encodeCommand,
  decode: decodeCommand,
  canonical: true,
});

const zero = '0000000000000000';
/** Key "k" and value "v". */
const putHead = `090100${'010000006b'}01${'0100000076'}`;
/** Stream "log" with the records "ab" and "c"; stream "s" with an empty record. */
const twoRecords = `03000000${'6c6f67'}${'0200'}${'020000006162'}${'0100000063'}`;
const emptyRecord = `01000000${'73'}${'0100'}${'00000000'}`;

const golden: [string, Command, string][] = [
  ['registerSession', { op: 'registerSession' }, '0101'],
  ['closeSession', { op: 'closeSession', session: 258 }, '02010201000000000000'],
  [
    'append of two in a session',
    { op: 'append', tag, stream: 'log', records: [text('ab'), text('c')] },
    `030101${'0201000000000000'}${'0300000000000000'}${'0200000000000000'}${twoRecords}000000`,
  ],
  [
    'append without a session',
    { op: 'append', tag: null, stream: 'é', records: [text('')] },
    '030100' + '02000000' + 'c3a9' + '0100' + '00000000' + '000000',
  ],
  ['put', { ...put('k', 'v'), tag: null }, `${putHead}01${zero}000000`],
  [
    'put with all its words, in a session',
    { ...put('k', null, { lease: 2 ** 53 - 1, prevKv: true }), tag },
    `090101${'0201000000000000'}${'0300000000000000'}${'0200000000000000'}` +
      `${'010000006b'}0001${'ffffffffffff1f00'}000100`,
  ],
  [
    'put that keeps the lease',
    { ...put('k', 'v', { lease: null }), tag: null },
    `${putHead}00000000`,
  ],
  [
    'sequential put',
    { ...put('k', 'v', { sequential: true }), tag: null },
    `${putHead}01${zero}00000100`,
  ],
  [
    'delete to the end',
    { ...remove('k..', true), tag: null },
    '0a0100' + '010000006b' + '0100000000' + '01',
  ],
  [
    'transaction',
    { ...txn([compare('k', 'mod', '>', 5)], [range('a', { limit: 1 })], [txn([], [])]), tag: null },
    `0c0100${'0100'}${'010000006b'}000302${'0500000000000000'}` +
      `${'0100'}0b${'0100000061'}00${zero}${'0100000000000000'}00000000${zero.repeat(4)}00` +
      `${'0100'}0c000000000000`,
  ],
  ['compaction', { op: 'compactKeys', revision: 7, tag: null }, '0d01000700000000000000'],
  [
    'conditional setPolicy',
    { op: 'setPolicy', words: [{ name: 'voters', value: '5' }], expectedIndex: 7 },
    `060101${'0700000000000000'}01000000${'06000000'}${'766f74657273'}${'01000000'}35`,
  ],
  ['giveUp', { op: 'giveUp' }, '4201'],
  ['raiseVersion', { op: 'raiseVersion', version: 3 }, '40010300000000000000'],
  [
    'append under every condition, in a session',
    {
      op: 'append',
      tag,
      stream: 'log',
      records: [text('ab'), text('c')],
      conditions: { expectSeq: 4, fence: 5, view: 6 },
    },
    `030101${'0201000000000000'}${'0300000000000000'}${'0200000000000000'}` +
      `${twoRecords}000001` +
      `01${'0400000000000000'}01${'0500000000000000'}01${'0600000000000000'}000000`,
  ],
  [
    'append under a fence',
    {
      op: 'append',
      tag: null,
      stream: 's',
      records: [text('')],
      conditions: { expectSeq: null, fence: 5, view: null },
    },
    `030100${emptyRecord}000001` + `0001${'0500000000000000'}00000000`,
  ],
  [
    'append under a claim',
    {
      op: 'append',
      tag: null,
      stream: 's',
      records: [text('')],
      conditions: {
        expectSeq: null,
        fence: null,
        view: 6,
        claim: { key: text('k7'), createRevision: 7 },
      },
    },
    `030100${emptyRecord}000001` +
      `000001${'0600000000000000'}01${'020000006b37'}${'0700000000000000'}000000`,
  ],
  [
    'seal of whatever view',
    { op: 'changeStream', tag: null, stream: 's', change: { kind: 'seal', view: null } },
    '080100' + '0100000073' + '010000',
  ],
  [
    'seal of one view, in a session',
    { op: 'changeStream', tag, stream: 's', change: { kind: 'seal', view: 2 } },
    `080101${'0201000000000000'}${'0300000000000000'}${'0200000000000000'}` +
      '0100000073' +
      '0101020000000000000000',
  ],
  [
    'openView',
    { op: 'changeStream', tag: null, stream: 's', change: { kind: 'openView', after: 2 } },
    '080100' + '0100000073' + '02020000000000000000',
  ],
  [
    'trim',
    { op: 'changeStream', tag: null, stream: 's', change: { kind: 'trim', beforeSeq: 9 } },
    '080100' + '0100000073' + '03090000000000000000',
  ],
  [
    'setRetention',
    {
      op: 'changeStream',
      tag: null,
      stream: 's',
      change: { kind: 'setRetention', recordsMax: 1, bytesMax: null, ageMillisMax: 3 },
    },
    `080100${'0100000073'}0401${'0100000000000000'}0001${'0300000000000000'}00`,
  ],
  [
    'grantLease of whatever number',
    { op: 'grantLease', tag: null, lease: 0, ttlMillis: 10_000 },
    `14010000${'00000000000000'}${'1027000000000000'}`,
  ],
  ['revokeLease', { op: 'revokeLease', tag: null, lease: 7 }, `150100${'0700000000000000'}`],
  [
    'renewLeases: up by little, down to 1, up to the last number there is',
    { op: 'renewLeases', leases: [300, 301, 1, 2 ** 53 - 1] },
    `160104000000${'ac02'}${'01'}${'d4fdffffffffff0f'}${'feffffffffffff0f'}`,
  ],
  [
    'expireLeases',
    { op: 'expireLeases', term: 3, uptimeMillis: 10, leaseMillis: 9, graceMillis: 5 },
    `1701${'0300000000000000'}${'0a00000000000000'}${'0900000000000000'}${'0500000000000000'}`,
  ],
];

for (const [name, value, bytes] of golden) {
  test(`golden bytes: ${name}`, () => {
    assert.is(hex(encodeCommand(value)), bytes);
    assert.is(hex(encodeCommand(decodeCommand(Buffer.from(bytes, 'hex')))), bytes);
  });
}

test('a command is given another tag, and is otherwise the same', async () => {
  const next = { session: 2 ** 53 - 1, sequence: 2 ** 40 + 1, acknowledgedBelow: 2 ** 32 };
  await fc.assert(
    fc.property(command, (one) => {
      fc.pre('tag' in one && one.tag !== null);
      const bytes = new Uint8Array(encodeCommand(one));
      retag(bytes, next);
      assert.equal(hex(bytes), hex(encodeCommand({ ...one, tag: next })));
    }),
  );
  const untagged = encodeCommand({ ...put('k', 'v'), tag: null });
  assert.throws(() => retag(untagged, next), /only a command with a tag/);
});

test('records are views of the command, not copies', () => {
  const bytes = encodeCommand({ op: 'append', tag, stream: 'log', records: [text('abc')] });
  const decoded = decodeCommand(bytes);
  assert.ok(decoded.op === 'append' && decoded.records[0]?.buffer === bytes.buffer);
  assert.ok(recordsIn(bytes)('log', 0)?.data.buffer === bytes.buffer);
});

test('any one record is found', () => {
  const records = Array.from({ length: 500 }, (_, i) => text('x'.repeat(i % 7) + i));
  const conditions = { expectSeq: 1, fence: null, view: 2 };
  const claimed = { ...conditions, claim: { key: text('lock'), createRevision: 3 } };
  const manners = [{}, { conditions }, { conditions: claimed }];
  for (const more of manners.flatMap((one) => [
    { ...one, tag },
    { ...one, tag: null },
  ])) {
    const bytes = encodeCommand({ op: 'append', stream: 'log', records, ...more });
    const find = recordsIn(bytes);
    for (const [i, record] of records.entries()) {
      assert.is(hex(find('log', i)?.data as Uint8Array), hex(record));
    }
    for (const offset of [-1, 500, 2 ** 32, Number.NaN]) {
      assert.is(find('log', offset), null);
    }
  }
});

test('streams that follow each other keep their own names', () => {
  const name = (stream: string) => {
    const bytes = encodeCommand({ op: 'append', tag: null, stream, records: [text('1')] });
    const decoded = decodeCommand(bytes);
    return decoded.op === 'append' ? decoded.stream : '';
  };
  for (const stream of ['a', 'a', 'b', 'ab', 'ba', 'ab', '', 'ü', 'a']) {
    assert.is(name(stream), stream);
  }
});

test('a name that was kept does not change when its frame does', () => {
  const bytes = encodeCommand({ op: 'append', tag: null, stream: 'one', records: [] });
  decodeCommand(bytes);
  bytes.set(text('two'), 7);
  const decoded = decodeCommand(bytes);
  assert.is(decoded.op === 'append' && decoded.stream, 'two');
});

test('unknown kinds, versions and flags are rejected (trap 46)', () => {
  const rows = [
    '',
    '03',
    '0001',
    '0901',
    'ff01',
    '0302',
    '0300',
    '030102',
    '050102',
    '05010002',
  ].concat(
    // Conditions: cut, too many; changes: cut, of no kind, with a flag of 2.
    ['0301', '030100', '03010001', `03010010${'00'.repeat(40)}`],
    ['0801', '080100', '080102', '08010000000000', `0801000000000005${'00'.repeat(12)}`],
    ['08010000000000010200'],
  );
  for (const row of rows) assert.throws(() => decodeCommand(Buffer.from(row, 'hex')), isWireError);
});

test('a command of the limit is written and read, one byte more is not', () => {
  const sized = (valueBytes: number): Command[] => {
    const write = put('k', null, { value: new Uint8Array(valueBytes) });
    return [
      { ...write, tag: null },
      { ...txn([], [write, write]), tag: null },
    ];
  };
  for (const [i, empty] of sized(0).entries()) {
    const space = (commandBytesMax - encodeCommand(empty).length) / (i + 1);
    const full = encodeCommand(sized(Math.floor(space))[i] as Command);
    assert.ok(full.length > commandBytesMax - 2);
    decodeCommand(full);
    assert.throws(() => encodeCommand(sized(Math.floor(space) + 1)[i] as Command), isWireError);
  }
  assert.throws(
    () => decodeCommand(new Uint8Array(commandBytesMax + 1).fill(4, 0, 1)),
    isWireError,
  );
});

test('a batch of the limit is written and read, one record more is not', () => {
  const batch = (count: number): Command => {
    return { op: 'append', tag, stream: 'log', records: Array(count).fill(text('')) };
  };
  decodeCommand(encodeCommand(batch(batchRecordsMax)));
  assert.throws(() => encodeCommand(batch(batchRecordsMax + 1)), isWireError);
  const bytes = Buffer.alloc(12 + 4 * (batchRecordsMax + 1));
  bytes.set([3, 1, 0]);
  bytes.writeUInt16LE(batchRecordsMax + 1, 7);
  assert.throws(() => decodeCommand(bytes), /records, more than/);
});

test('lengths that lie are rejected before anything is allocated', () => {
  const whole = encodeCommand({
    op: 'append',
    tag,
    stream: 'log',
    records: [text('a'), text('bc')],
  });
  const lies = [commandBytesMax, commandBytesMax + 1, 2 ** 31, 2 ** 32 - 1, 0x7fff_ffff];
  const before = process.memoryUsage().arrayBuffers;
  // Length of the name, count, and both lengths of records.
  for (const at of [27, 34, 36, 41]) {
    for (const lie of lies) {
      const bytes = Buffer.from(whole);
      bytes.writeUInt32LE(lie, at);
      assert.throws(() => decodeCommand(bytes), isWireError, `${lie} at ${at}`);
    }
  }
  // Even a small Buffer may allocate a whole new pool, which is still far below the smallest lie.
  assert.ok(process.memoryUsage().arrayBuffers - before < commandBytesMax / 2);
});

test('numbers above 2^53 - 1 are rejected, never rounded', () => {
  const conditions = { expectSeq: 1, fence: 1, view: 1 };
  const records = [text('a')];
  const whole = encodeCommand({ op: 'append', tag, stream: 'log', records, conditions });
  for (const at of [3, 11, 19, 45, 54, 63]) {
    for (const number of [2n ** 53n, 2n ** 63n, 2n ** 64n - 1n]) {
      const bytes = Buffer.from(whole);
      bytes.writeBigUInt64LE(number, at);
      assert.throws(() => decodeCommand(bytes), isWireError);
    }
  }
  assert.throws(() => encodeCommand({ op: 'closeSession', session: 2 ** 53 }), isWireError);
  assert.throws(() => encodeCommand({ op: 'closeSession', session: -1 }), isWireError);
});

test('a command that could not be written leaves nothing behind in the next', () => {
  const bad = { session: 1, sequence: -1, acknowledgedBelow: 0 };
  assert.throws(() => encodeCommand({ ...remove('k'), tag: bad }), isWireError);
  assert.is(hex(encodeCommand({ op: 'registerSession' })), '0101');
});

test('transactions are nested as deep as the machine checks, and no deeper', () => {
  const nested = (depth: number): TxnOp =>
    depth === 0 ? txn([], []) : txn([], [nested(depth - 1)]);
  const deepest = { ...nested(129), tag: null };
  assert.equal(decodeCommand(encodeCommand(deepest)), deepest);
  assert.throws(() => encodeCommand({ ...nested(130), tag: null }), isWireError);
  // As a peer without that limit would write it.
  const level = Buffer.from('0000' + '0100' + '0c', 'hex');
  const bytes = Buffer.concat([Buffer.from('0c0100', 'hex'), ...Array(100_000).fill(level)]);
  assert.throws(() => decodeCommand(bytes), /nested too deep/);
});

test.run();
