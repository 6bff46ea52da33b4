/**
 * Frames of the channel `snapshot`: what is written is read, and what no correct server sends is
 * rejected.
 */

import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { WireError } from '../../../../../src/core/base/encoding/wire-error.ts';
import type { Entry } from '../../../../../src/core/raft/types.ts';
import { decodeEntries, encodeEntry } from '../../../../../src/core/storage/codecs/entry-codec.ts';
import {
  decodeTransfer,
  encodeTransfer,
  type TransferMessage,
} from '../../../../../src/core/transport/messages/transfer-codec.ts';
import { logBase } from '../../../../support/codecs/arbitraries.ts';
import { bytes, counter, line } from '../../../../support/codecs/basic-arbitraries.ts';
import { codecSuite } from '../../../../support/codecs/codec-suite.ts';

type Entries = Extract<TransferMessage, { type: 'entries' }>;

function command(index: number, term: number, data = new Uint8Array(0)): Entry {
  const fields = { kind: 'command' as const, timeMillis: 5, configuration: null, encoded: null };
  return { index, term, data, ...fields };
}

const entries: fc.Arbitrary<TransferMessage> = fc
  .record({
    transfer: counter,
    after: fc.nat(),
    steps: fc.array(fc.record({ step: fc.integer({ min: 1, max: 9 }), data: bytes }), {
      maxLength: 6,
    }),
    more: fc.integer({ min: 1, max: 9 }),
  })
  .map(({ transfer, after, steps, more }) => {
    let index = after;
    const list = steps.map(({ step, data }, i) => {
      index += step;
      return command(index, 1 + Math.floor(i / 2), data);
    });
    return { type: 'entries', transfer, after, upTo: index + more, entries: list };
  });

const message: fc.Arbitrary<TransferMessage> = fc.oneof(
  fc.record({
    type: fc.constant('offer' as const),
    transfer: counter,
    header: fc.record({
      clusterId: line,
      base: logBase,
      timeMillis: counter,
      version: fc.nat(0xffff_ffff),
    }),
    id: counter,
    estimatedBytes: counter,
  }),
  entries,
  fc.record({
    type: fc.constant('wanted' as const),
    index: counter,
    file: fc.record({ format: line, freeBytes: counter }),
  }),
  fc.record({
    type: fc.constant('piece' as const),
    transfer: counter,
    offset: counter,
    bytes: fc.uint8Array({ maxLength: 300 }),
  }),
  fc.record({
    type: fc.constant('taken' as const),
    transfer: counter,
    entriesAfter: counter,
    fileOffset: counter,
  }),
  fc.record({
    type: fc.constant('declined' as const),
    transfer: counter,
    isNeedless: fc.boolean(),
    reason: line,
  }),
  fc.record({
    type: fc.constant('needed' as const),
    index: counter,
    term: counter,
    senders: fc.array(counter, { maxLength: 3 }),
  }),
  fc.record({
    type: fc.constant('receiving' as const),
    index: counter,
    bytes: counter,
    percent: fc.nat(99),
  }),
  fc.record({ type: fc.constantFrom('keep' as const, 'wanted' as const), index: counter }),
  fc.record({ type: fc.constant('failed' as const) }),
);

/** Without the cache of encoded bytes. */
function plain(value: TransferMessage): unknown {
  if (value.type !== 'entries') return value;
  return { ...value, entries: value.entries.map((entry) => ({ ...entry, encoded: null })) };
}

codecSuite(test, {
  name: 'transfer',
  values: message,
  encode: encodeTransfer,
  decode: decodeTransfer,
  // The header holds JSON.
  canonical: false,
  plain,
});

function entriesOf(after: number, upTo: number, list: readonly Entry[]): Entries {
  return { type: 'entries', transfer: 7, after, upTo, entries: list };
}

const wrong: readonly (readonly [string, TransferMessage])[] = [
  ['entries that begin at what is there', entriesOf(4, 9, [command(4, 1)])],
  ['entries twice', entriesOf(4, 9, [command(5, 1), command(5, 1)])],
  ['falling terms', entriesOf(4, 9, [command(5, 2), command(6, 1)])],
  ['entries beyond the range', entriesOf(4, 5, [command(6, 1)])],
  ['a range of nothing', entriesOf(4, 4, [])],
];

for (const [name, sent] of wrong) {
  test(`${name}: rejected`, () => {
    const written = encodeTransfer(sent);
    assert.throws(
      () => decodeTransfer(written),
      (error: unknown) => error instanceof WireError,
    );
  });
}

test('entries from one read of the log and from several are written alike', () => {
  const made = [1, 2, 3, 4].map((index) => command(index, 1, Uint8Array.of(index, index)));
  const apart = made.map((entry) => decodeEntries(encodeEntry(entry).slice())[0] as Entry);
  const joined = Buffer.concat(made.map((entry) => encodeEntry(entry)));
  const together = decodeEntries(new Uint8Array(joined));
  const mixed = [together[0], together[1], apart[2], together[3]] as Entry[];
  const expected = Buffer.from(encodeTransfer(entriesOf(0, 4, apart))).toString('hex');
  for (const list of [together, mixed]) {
    assert.is(Buffer.from(encodeTransfer(entriesOf(0, 4, list))).toString('hex'), expected);
  }
});

test.run();
