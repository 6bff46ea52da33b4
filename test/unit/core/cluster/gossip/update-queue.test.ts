/**
 * What a frame takes along: news first, each thing so often and no more, bounded.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  frameUpdatesMax,
  timesMaxFor,
  UpdateQueue,
} from '../../../../../src/core/cluster/gossip/rules/update-queue.ts';
import type {
  MemberRecord,
  MembershipUpdate,
} from '../../../../../src/core/transport/messages/member-record.ts';

function update(subject: string, given: Partial<MembershipUpdate> = {}): MembershipUpdate {
  return { kind: 'suspect', subject, sequence: 1, reporter: 'a', ...given };
}

function record(peerId: string, sequence: number) {
  const empty = new Uint8Array(0);
  return { record: { peerId, sequence } as MemberRecord, payload: empty, signature: empty };
}

test('everything is said as often as it should, and no more', () => {
  const queue = new UpdateQueue();
  queue.addUpdate(update('p1'));
  queue.addRecord(record('p2', 5));
  for (let i = 0; i < 3; i++) {
    const { updates, records } = queue.take(3);
    assert.equal([updates.length, records.length], [1, 1]);
  }
  assert.equal(queue.take(3), { updates: [], records: [] });
});

test('what was said least often goes first', () => {
  const queue = new UpdateQueue();
  for (let i = 0; i < frameUpdatesMax; i++) queue.addUpdate(update(`old${i}`));
  queue.take(9);
  queue.addUpdate(update('new'));
  assert.is(queue.take(9).updates[0]?.subject, 'new');
});

test('a frame takes few along, and all have their turn', () => {
  const queue = new UpdateQueue();
  for (let i = 0; i < 20; i++) queue.addUpdate(update(`p${i}`));
  const seen = new Set<string>();
  for (let i = 0; i < 3; i++) {
    const { updates } = queue.take(9);
    assert.is(updates.length, frameUpdatesMax);
    for (const { subject } of updates) seen.add(subject);
  }
  assert.is(seen.size, 20);
});

test('reporters of one subject stand beside each other; a death or a record replaces them', () => {
  const queue = new UpdateQueue();
  queue.addUpdate(update('p1'));
  queue.addUpdate(update('p1', { reporter: 'b' }));
  assert.is(queue.take(9).updates.length, 2);
  queue.addUpdate(update('p1', { kind: 'dead' }));
  assert.equal(
    queue.take(9).updates.map(({ kind }) => kind),
    ['dead'],
  );
  queue.addRecord(record('p1', 2));
  assert.equal(queue.take(9).updates, []);
  queue.addUpdate(update('p1', { sequence: 2 }));
  assert.equal(queue.take(9).records, []);
});

test('a flood of updates stays bounded', () => {
  const queue = new UpdateQueue();
  for (let i = 0; i < 5000; i++) queue.addUpdate(update(`p${i}`));
  let frames = 0;
  while (queue.take(1).updates.length > 0) frames += 1;
  assert.is(frames, 256 / frameUpdatesMax);
});

test('how often grows with the logarithm of the members', () => {
  assert.equal([1, 2, 5, 12, 50, 1000].map(timesMaxFor), [4, 4, 6, 8, 12, 20]);
});

test.run();
