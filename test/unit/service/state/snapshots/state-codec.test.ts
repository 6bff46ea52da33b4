/**
 * Rows and headers of snapshots: round trips, chunks, fuzz. The bytes of a whole file are held by
 * unit/core/storage/snapshots/snapshot-golden.test.ts.
 */

import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { WireError } from '../../../../../src/core/base/encoding/wire-error.ts';
import {
  decodeSnapshotHeader,
  encodeSnapshotHeader,
} from '../../../../../src/core/storage/codecs/snapshot-codec.ts';
import { decodeRows, StateChunks } from '../../../../../src/service/state/snapshots/state-codec.ts';
import type { StateRow } from '../../../../../src/service/state/snapshots/state-rows.ts';
import { logBase, reply } from '../../../../support/codecs/arbitraries.ts';
import { authRow } from '../../../../support/codecs/auth-arbitraries.ts';
import {
  bytes,
  counter,
  label,
  line,
  positive,
} from '../../../../support/codecs/basic-arbitraries.ts';
import { clusterRow } from '../../../../support/codecs/cluster-arbitraries.ts';
import { codecSuite } from '../../../../support/codecs/codec-suite.ts';
import { groupRow } from '../../../../support/codecs/group-arbitraries.ts';
import { leaseRow } from '../../../../support/codecs/lease-arbitraries.ts';
import { znodeRow } from '../../../../support/codecs/znode-arbitraries.ts';

const ids = fc.array(counter, { maxLength: 4 });
const u32 = fc.nat(0xffff_ffff);
const list = fc.record({ front: counter, tailAt: counter, tail: ids });
const limit = fc.option(positive);

/** Every kind of row. */
const row: fc.Arbitrary<StateRow> = fc.oneof(
  clusterRow,
  fc.record({
    kind: fc.constant('policy' as const),
    index: counter,
    words: fc.array(fc.record({ name: label, value: line }), { maxLength: 3 }),
  }),
  fc.record({
    kind: fc.constant('tombstone' as const),
    id: counter,
    peerId: label,
    name: line,
    removedAtIndex: counter,
    mayRejoin: fc.boolean(),
  }),
  fc.record({
    kind: fc.constant('history' as const),
    index: counter,
    term: counter,
    timeMillis: counter,
    reason: line,
    voters: ids,
    votersOutgoing: ids,
    learners: ids,
    learnersNext: ids,
  }),
  leaseRow,
  znodeRow,
  groupRow,
  authRow,
  fc.record({ kind: fc.constant('aging' as const), after: label }),
  fc.record({
    kind: fc.constant('streamTable' as const),
    lastOwner: counter,
    firstGarbage: counter,
    nextGarbage: counter,
  }),
  fc.record({
    kind: fc.constant('deletions' as const),
    count: counter,
    lastIndex: counter,
    index: counter,
    recordIndex: counter,
  }),
  fc.record({
    kind: fc.constant('keys' as const),
    revision: counter,
    compactedRevision: counter,
    historyFrom: counter,
    live: counter,
    changes: counter,
  }),
  fc.record({ kind: fc.constant('revisionGap' as const), after: counter, before: counter }),
  fc.record({ kind: fc.constant('stored' as const), table: fc.nat(255), run: bytes }),
  fc.record({
    kind: fc.constant('session' as const),
    id: counter,
    nextSequence: counter,
    firstKept: counter,
  }),
  fc.record({ kind: fc.constant('reply' as const), reply }),
  fc.record({ kind: fc.constant('longReply' as const), bytes: counter }),
  fc.record({
    kind: fc.constant('stream' as const),
    name: label,
    id: counter,
    owner: counter,
    fence: counter,
    lastKeyedSeq: counter,
    lastDelayedSeq: counter,
    lastTrim: fc.option(fc.record({ recordIndex: counter, index: counter })),
    offsets: fc.record({ firstSeq: counter, nextSeq: counter, lastIndex: counter, runs: list }),
    times: fc.record({
      totalBytes: counter,
      frontBytes: counter,
      totalCharged: counter,
      frontCharged: counter,
      lastMillis: counter,
      marks: list,
    }),
    retention: fc.record({ recordsMax: limit, bytesMax: limit, ageMillisMax: limit }),
  }),
  fc.record({
    kind: fc.constant('views' as const),
    views: fc.array(fc.record({ view: counter, firstSeq: counter, endSeq: limit }), {
      minLength: 1,
      maxLength: 3,
    }),
  }),
);

function encodeRows(rows: readonly StateRow[]): Uint8Array {
  const chunks = new StateChunks(rows.values());
  const parts: Uint8Array[] = [];
  for (let chunk = chunks.next(); chunk !== null; chunk = chunks.next()) parts.push(chunk);
  assert.is(chunks.count, rows.length);
  return new Uint8Array(Buffer.concat(parts));
}

function rowsIn(chunk: Uint8Array): readonly StateRow[] {
  const rows: StateRow[] = [];
  const count = decodeRows(chunk, (each) => rows.push(each));
  assert.is(count, rows.length);
  return rows;
}

codecSuite(test, {
  name: 'rows',
  values: fc.array(row, { maxLength: 4 }),
  encode: encodeRows,
  decode: rowsIn,
  canonical: true,
});

codecSuite(test, {
  name: 'header',
  values: fc.record({ clusterId: line, base: logBase, timeMillis: counter, version: u32 }),
  encode: encodeSnapshotHeader,
  decode: decodeSnapshotHeader,
  canonical: false,
});

test('a chunk is closed between rows when it has 64 KiB, and none is empty', () => {
  const run = new Uint8Array(29_999);
  const rows = Array.from({ length: 10 }, () => ({ kind: 'stored', table: 1, run }) as const);
  const chunks = new StateChunks(rows.values());
  const lengths: number[] = [];
  for (let chunk = chunks.next(); chunk !== null; chunk = chunks.next()) {
    lengths.push(chunk.length);
    assert.ok(rowsIn(chunk).length > 0);
  }
  assert.equal(lengths, [90_015, 90_015, 90_015, 30_005]);
  assert.is(new StateChunks([].values()).next(), null);
});

test('a row is made only when its chunk is asked for', () => {
  let made = 0;
  function* rows(): Generator<StateRow> {
    for (;;) {
      made += 1;
      yield { kind: 'stored', table: 1, run: new Uint8Array(1000) };
    }
  }
  const chunks = new StateChunks(rows());
  assert.is(made, 0);
  chunks.next();
  assert.ok(made > 60 && made < 70, `${made}`);
});

test('a row of an unknown kind is rejected, never skipped', () => {
  assert.throws(
    () => rowsIn(Uint8Array.of(200, 0, 0)),
    (error: unknown) => error instanceof WireError && /unknown kind 200/.test(error.message),
  );
});

test.run();
