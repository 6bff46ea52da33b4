/**
 * Deleting streams and groups, and the rows and limits that keep their memory bounded.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { heldByLeaseMax } from '../../../../../src/service/model/limits.ts';
import type { Command } from '../../../../../src/service/state/commands/commands.ts';
import type { Consume } from '../../../../../src/service/state/commands/group-commands.ts';
import { weightOf } from '../../../../../src/service/state/formats.ts';
import { deletionsMax } from '../../../../../src/service/state/streams/deleted-streams.ts';
import { text } from '../../../../support/state/fixtures.ts';
import { storedSections } from '../../../../support/state/stream-rows.ts';
import { StreamBench, word } from './stream-bench.ts';

const deletion = { op: 'deleteStream', tag: null, stream: 's' } as const;

class Queue extends StreamBench {
  constructor() {
    super();
    for (const lease of [1, 2]) this.apply({ op: 'grantLease', tag: null, lease, ttlMillis: 1e9 });
  }

  appendWith(options: { key?: string; delayMillis?: number }, count = 3): void {
    const records = Array(count).fill(text('r'));
    this.apply({ op: 'append', tag: null, stream: 's', records, ...options });
  }

  consume(given: Partial<Consume> = {}): readonly number[] | string {
    const results = { acknowledged: [], returned: [], retries: [], trims: false };
    const asked = { stream: 's', group: 'g', lease: 1, createAt: 1, limit: 1000, ...results };
    const reply = this.apply({ op: 'consume', tag: null, ...asked, ...given });
    return reply.kind === 'delivered' ? reply.seqs : word(reply);
  }

  /** Writes time checkpoints while the machine asks for one at once. @returns their number */
  catchUp(): number {
    const { leases } = this.machine;
    let count = 0;
    for (; leases.untilNextEnd(leases.time) < 0; count++) this.pass(0);
    return count;
  }
}

test('a deletion frees everything, in steps that the machine asks for', () => {
  const queue = new Queue();
  const empty = queue.machine.weight;
  for (let i = 0; i < 2000; i++) queue.appendWith({ key: `k${i}`, delayMillis: 1e9 }, 1 + (i % 2));
  queue.appendWith({});
  queue.pass(1);
  for (let i = 0; i < 2; i++) queue.consume();
  queue.consume({ retries: [{ seq: 3001, delayMillis: 1e9 }], returned: [3002], limit: 0 });
  assert.ok(
    queue.machine.weight.total > 1e6 && queue.machine.weight.heap < 20_000,
    JSON.stringify(queue.machine.weight),
  );
  assert.is(
    weightOf(deletion, () => true),
    'frees',
  );
  const reply = queue.apply(deletion);
  assert.equal(reply, {
    kind: 'streamDeleted',
    records: 3003,
    groups: 1,
    index: reply.index,
    term: 1,
  });
  assert.ok(storedSections(queue.machine).length > 5000, 'one entry deletes few rows');
  assert.ok(queue.catchUp() > 3);
  assert.is(storedSections(queue.machine), 'x', 'only the note of the deletion is left');
  queue.apply({ op: 'revokeLease', tag: null, lease: 1 });
  queue.apply({ op: 'grantLease', tag: null, lease: 1, ttlMillis: 1e9 });
  assert.equal(queue.machine.weight, empty);
  assert.is(word(queue.apply(deletion)), 'NOT_FOUND');
});

test('a new stream of the name inherits nothing, and rejects what is meant for the old one', () => {
  const queue = new Queue();
  queue.appendWith({ key: 'k', delayMillis: 1e9 });
  const existedAt = queue.add(1, { fence: 7 }).index;
  queue.retain({ recordsMax: 1 });
  queue.seal();
  queue.apply(deletion);
  assert.is(word(queue.add(1, { fence: 5, existedAt })), 'NOT_FOUND');
  assert.is(queue.bounds, null);
  const { index } = queue.add(2, { fence: 1, view: 1, expectSeq: 1 });
  assert.equal(
    [queue.bounds, queue.machine.stream('s')?.id, queue.consume()],
    [[1, 3], index, [1, 2]],
  );
  const query = { key: 'k', range: [1, 9], limit: 9, backwards: false } as const;
  assert.equal(queue.machine.streams.find('s')?.locateKey(query) ?? [], []);
  const change = { kind: 'trim', beforeSeq: 3 } as const;
  const old: Command[] = [
    { ...deletion, existedAt },
    { ...deletion, op: 'changeStream', change, existedAt },
  ];
  for (const command of old) assert.is(word(queue.apply(command)), 'NOT_FOUND');
  assert.is(word(queue.add(1, { fence: 5, existedAt })), 'NOT_FOUND');
  assert.is(word(queue.add(1, { existedAt: index })), 'appended');
});

test('a repeated append gets its first reply, and does not bring the stream back', () => {
  const queue = new Queue();
  const write = { op: 'append', stream: 's', records: [text('r')] } as const;
  const once = { op: 'writeOnce', tag: null, key: text('k'), ttlMillis: 500, write } as const;
  const first = queue.apply(once);
  queue.apply(deletion);
  assert.equal([queue.apply(once), queue.bounds], [first, null]);
});

test('a lease that held records of a deleted group cannot acknowledge those of a new one', () => {
  const queue = new Queue();
  queue.add(1);
  assert.equal(queue.consume(), [1]);
  queue.apply(deletion);
  queue.add(1);
  assert.is(queue.consume(), 'NOT_FOUND');
  assert.equal(queue.consume({ lease: 2 }), [1]);
  assert.is(queue.consume({ acknowledged: [1] }), 'FENCED');
});

test('a lease holds a limited number of records, and results make room', () => {
  const queue = new Queue();
  queue.add(10_000);
  for (let held = 0; held < heldByLeaseMax;) held += queue.consume().length;
  assert.is(queue.consume(), 'TOO_LARGE');
  assert.equal(queue.consume({ acknowledged: [1] }), [heldByLeaseMax + 1]);
});

test('the end of a long delay takes several entries, and frees each record for each group', () => {
  const queue = new Queue();
  queue.appendWith({ delayMillis: 10 }, 1500);
  for (const group of ['a', 'b']) assert.equal(queue.consume({ group }), []);
  queue.pass(0);
  queue.pass(11);
  assert.ok(queue.catchUp() >= 2);
  const waiting = queue.machine.groups.list('s').map((group) => group.waiting);
  assert.equal(waiting, [1500, 1500]);
});

test('the age limits of many streams are applied in several entries', () => {
  const queue = new Queue();
  const change = {
    kind: 'setRetention',
    recordsMax: null,
    bytesMax: null,
    ageMillisMax: 5,
  } as const;
  const names = Array.from({ length: 1200 }, (_, i) => `s${i}`);
  for (const stream of names) {
    queue.apply({ op: 'changeStream', tag: null, stream, change });
    queue.append(stream, 1);
  }
  queue.pass(0);
  queue.catchUp();
  queue.pass(10);
  assert.is(queue.catchUp(), 2);
  assert.ok(names.every((name) => queue.machine.stream(name)?.firstSeq === 2));
});

test('the records of a key are those of a plain list, and trims delete their rows', () => {
  const [queue, rng] = [new Queue(), new Rng(1)];
  const keys = [''];
  for (let i = 0; i < 600; i++) {
    const [key, count] = ['k'.repeat(rng.between(1, 3)), rng.between(1, 4)];
    queue.appendWith({ key }, count);
    keys.push(...Array(count).fill(key));
    if (i % 50 === 49) queue.trim(rng.below(keys.length));
    const range = [rng.below(keys.length), rng.below(keys.length + 3)] as const;
    const query = { key, range, limit: rng.between(1, 9), backwards: i % 2 === 0 };
    const all = queue.machine.streams
      .locate('s', 1, 9999)
      .filter(({ seq }) => keys[seq] === key && seq >= range[0] && seq < range[1]);
    const wanted = query.backwards ? all.slice(-query.limit) : all.slice(0, query.limit);
    assert.equal(queue.machine.streams.find('s')?.locateKey(query) ?? [], wanted);
  }
  queue.trim(keys.length);
  queue.catchUp();
  assert.is(storedSections(queue.machine), '');
});

test('only the last deletions are listed', () => {
  const queue = new Queue();
  const indexes = Array.from({ length: deletionsMax + 2 }, () => {
    queue.add(1);
    return queue.apply(deletion).index;
  });
  const { deletions } = queue.machine.streams;
  assert.equal(
    deletions.after(0, 1e6).map(({ index }) => index),
    indexes.slice(2),
  );
  assert.is(deletions.forgotten.index, indexes[1]);
});

test.run();
