/**
 * A snapshot file of format 3, byte for byte, with a row of every kind. It must be written so for
 * ever, or the format's number must rise; and whatever number it has by then, this file must be
 * read. It was renewed several times before there was a release.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { snapshotName } from '../../../../../src/core/storage/snapshots/snapshot-files.ts';
import { decodeRows, StateChunks } from '../../../../../src/service/state/snapshots/state-codec.ts';
import type { StateRow } from '../../../../../src/service/state/snapshots/state-rows.ts';
import { MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { headerAt, SnapshotFixture } from '../../../../support/storage/snapshot-fixture.ts';
import { goldenSnapshot } from '../snapshot-golden.ts';

const rows: readonly StateRow[] = [
  { kind: 'policy', index: 4, words: [{ name: 'voters', value: '5' }] },
  { kind: 'tombstone', id: 2, peerId: 'p2', name: 'n2', removedAtIndex: 7, mayRejoin: true },
  {
    kind: 'history',
    index: 7,
    term: 3,
    timeMillis: 1_700_000_000_000,
    reason: 'grün',
    voters: [1, 3],
    votersOutgoing: [1, 2],
    learners: [4],
    learnersNext: [2],
  },
  { kind: 'leaseTime', uptimeMillis: 80_000, leaseMillis: 70_000, lastGiven: 15, unchecked: 7 },
  { kind: 'lease', id: 7, ttlMillis: 10_000, endMillis: 75_000, isExtended: true },
  { kind: 'lease', id: 15, ttlMillis: 9000, endMillis: null, isExtended: false },
  { kind: 'keys', revision: 9, compactedRevision: 8, historyFrom: 8, live: 1, changes: 1 },
  { kind: 'session', id: 11, nextSequence: 6, firstKept: 5 },
  {
    kind: 'reply',
    reply: { kind: 'appended', firstSeq: 1, lastSeq: 2, index: 12, term: 3 },
  },
  { kind: 'reading', index: 14, uptimeMillis: 70_000 },
  {
    kind: 'stream',
    name: 'log',
    id: 12,
    owner: 1,
    fence: 6,
    lastKeyedSeq: 4,
    lastDelayedSeq: 0,
    lastTrim: { recordIndex: 12, index: 17 },
    offsets: {
      firstSeq: 2,
      nextSeq: 5,
      lastIndex: 18,
      runs: { front: 0, tailAt: 0, tail: [1, 3, 12, 17, 2, 1] },
    },
    times: {
      totalBytes: 2 ** 40,
      frontBytes: 0,
      totalCharged: 102,
      frontCharged: 0,
      lastMillis: 1_700_000_001_000,
      marks: { front: 0, tailAt: 0, tail: [1, 1_700_000_000_000, 0, 0, 0] },
    },
    retention: { recordsMax: 3, bytesMax: null, ageMillisMax: 86_400_000 },
  },
  {
    kind: 'views',
    views: [
      { view: 3, firstSeq: 1, endSeq: 3 },
      { view: 4, firstSeq: 3, endSeq: null },
    ],
  },
];

const path = `data/snapshots/${snapshotName(20)}`;

test('a snapshot is written byte for byte as in format 3', () => {
  const disk = new MemoryDisk();
  const fixture = new SnapshotFixture(disk);
  const chunk = new StateChunks(rows.values()).next() as Uint8Array;
  assert.is(fixture.write(20, [chunk]), null);
  const written = Buffer.from(disk.peek(path)).toString('hex');
  assert.is(written, goldenSnapshot);
});

test('the snapshot of format 3 is read', () => {
  const disk = new MemoryDisk();
  disk.put(path, new Uint8Array(Buffer.from(goldenSnapshot, 'hex')));
  const { header, chunks } = new SnapshotFixture(disk).load(20);
  assert.equal(header, headerAt(20));
  const found: StateRow[] = [];
  for (const chunk of chunks) decodeRows(chunk, (row) => found.push(row));
  assert.equal(found, rows);
});

test.run();
