/**
 * Watches at a server: what each is notified of every history, whatever it can take, whenever it
 * came, and however little time there is at once.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { frameBytesMax } from '../../../../../src/core/base/limits.ts';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { encode } from '../../../../../src/core/wire/protobuf.ts';
import { WatchResponse } from '../../../../../src/proto/generated/quorate/v1/quorate.ts';
import type { WatchRequest } from '../../../../../src/service/proto/client/client-messages.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import {
  type PlainChange,
  type Reported,
  type WatchingClient,
  WatchStage,
} from '../../../../support/replica/watch-stage.ts';
import { base } from '../../../../support/state/fixtures.ts';
import { put, remove, txn } from '../../../../support/state/key-ops.ts';
import { KeyWorld } from '../../../../support/state/key-world.ts';

const everything = { end: new Uint8Array(0) };

/** As `1 put a=x` and `2 delete a`. */
function words({ changes }: Reported): string[] {
  return changes.map(({ revision, type, key, value, before }) => {
    const after = before === null ? '' : ` after ${before}`;
    return `${revision} ${type} ${key}${type === 'put' ? `=${value}` : ''}${after}`;
  });
}

test('trap 54: a watch is told what it asked for, from where it asked', () => {
  const stage = new WatchStage();
  stage.apply(put('a', '1'), put('b', '1'), txn([], [put('a', '2'), put('ab', '2')]), remove('a'));
  const client = stage.client();
  const one = client.watch(1, 'a');
  const range = client.watch(2, 'a', { end: Buffer.from('b'), revision: 4 });
  const all = client.watch(3, '', { ...everything, revision: 3, previous: true });
  const puts = client.watch(4, 'a', { only: 'put' });
  const deletions = client.watch(5, 'a', { only: 'delete' });
  const next = client.watch(6, 'a', { revision: 6 });
  const later = client.watch(7, 'a', { revision: 7 });
  stage.clock.settle();
  assert.equal(words(next), []);
  stage.put('a', '3');
  stage.put('a', '4');
  stage.clock.settle();
  assert.equal(words(one), ['2 put a=1', '4 put a=2', '5 delete a', '6 put a=3', '7 put a=4']);
  assert.equal(words(range).slice(0, 3), ['4 put a=2', '4 put ab=2', '5 delete a']);
  assert.equal(words(all), [
    '3 put b=1',
    '4 put a=2 after 1',
    '4 put ab=2',
    '5 delete a after 2',
    '6 put a=3',
    '7 put a=4 after 3',
  ]);
  assert.equal(words(puts), ['2 put a=1', '4 put a=2', '6 put a=3', '7 put a=4']);
  assert.equal(words(deletions), ['5 delete a']);
  assert.equal(words(next), ['6 put a=3', '7 put a=4']);
  assert.equal(words(later), ['7 put a=4'], 'nothing before the revision that was asked for');
  assert.equal(client.watches.progress(), { revision: 7, behind: [] });
});

test('trap 54: a compaction takes nothing from who is up to date', () => {
  const stage = new WatchStage();
  const client = stage.client();
  const live = client.watch(1, 'a', { previous: true });
  stage.clock.settle();
  // All of this is applied before the watches have their turn.
  for (let i = 0; i < 600; i++) stage.put('a', `${i}`);
  stage.compact(601);
  for (let i = 0; i < 600; i++) stage.put('b', '');
  stage.clock.settle();
  assert.equal(live.changes, stage.expected(live.request));
  assert.is(live.changes.length, 600);
  const late = client.watch(2, 'a', { revision: 600 });
  const first = client.watch(3, 'a', { revision: 601 });
  stage.clock.settle();
  assert.equal([late.error?.code, late.error?.expected], ['COMPACTED', 601]);
  assert.equal(words(first), ['601 put a=599']);
  assert.is(stage.machine.keyChanges.sweptRevision, 2);
  stage.put('c');
  stage.clock.settle();
  stage.put('c');
  assert.is(stage.machine.keyChanges.sweptRevision, 601, 'and then it is swept out');
});

test('trap 54: a large revision outlasts its compaction only for who is receiving it', () => {
  const stage = new WatchStage();
  const { machine } = stage;
  for (let i = 0; i < 3000; i++) stage.put(`a${i}`, 'v'.repeat(400));
  const revision = machine.revision + 1;
  const client = stage.client();
  const request = { end: Buffer.from('b'), revision, credit: 1 };
  const [slow, stalled] = [client.watch(1, 'a', request), client.watch(2, 'a', request)];
  stage.clock.settle();
  stage.apply(remove('a..b'));
  stage.clock.settle();
  stage.compact(revision);
  const pass = (millis: number): void => {
    stage.clock.settle();
    stage.clock.pass(millis);
    stage.holds.ticked();
    while (machine.sweep());
  };
  pass(29_000);
  client.grant(1, 1e9);
  pass(1000);
  assert.equal([slow.error, slow.changes.length], [null, 3000]);
  client.grant(2, 1e9);
  const late = client.watch(3, 'a', request);
  const current = client.watch(4, 'a', { revision: machine.revision });
  stage.clock.settle();
  for (const { error } of [stalled, late]) {
    assert.equal([error?.code, error?.expected], ['COMPACTED', revision + 1]);
  }
  assert.is(current.error, null);
});

test('trap 54: who is up to date is told if the server has ended its hold', () => {
  const stage = new WatchStage();
  const live = stage.client().watch(1, 'a');
  stage.clock.settle();
  for (let i = 0; i < 600; i++) stage.put('a', `${i}`);
  stage.compact(601);
  stage.machine.keyChanges.endHoldsBefore(601);
  while (stage.machine.sweep());
  stage.clock.settle();
  assert.equal([live.error?.code, live.changes], ['COMPACTED', []]);
});

test('trap 54: a watch of the future hears nothing before, and takes nobody along', () => {
  const stage = new WatchStage();
  const client = stage.client();
  const future = client.watch(1, 'a', { revision: 5 });
  stage.clock.settle();
  const present = client.watch(2, 'a', { revision: 2 });
  for (const value of ['1', '2', '3', '4']) {
    stage.clock.settle();
    stage.put('a', value);
  }
  stage.clock.settle();
  assert.equal(words(present), ['2 put a=1', '3 put a=2', '4 put a=3', '5 put a=4']);
  assert.equal(words(future), ['5 put a=4']);
});

test('trap 54: who comes from a lost cluster is told so, and never waits for its revisions', () => {
  const stage = new WatchStage();
  const client = stage.client();
  stage.put('a', '1');
  const present = client.watch(1, 'a');
  // As a client has it that was told more than the log has from which the cluster was rebuilt.
  const future = client.watch(2, 'a', { revision: 9 });
  stage.clock.settle();
  stage.machine.beginAnew(0);
  const { revision } = stage.machine;
  stage.watches.applied();
  stage.clock.settle();
  for (const { error } of [present, future]) {
    assert.equal([error?.code, error?.expected], ['COMPACTED', revision]);
  }
  const next = client.watch(3, 'a', { revision: revision + 1 });
  stage.put('a', '2');
  stage.clock.settle();
  assert.equal(words(next), [`${revision + 1} put a=2`]);
});

test('who takes nothing is behind, costs its place alone, and goes on from there', () => {
  const stage = new WatchStage();
  const client = stage.client();
  const slow = client.watch(1, 'a', { credit: 100 });
  const quick = client.watch(2, 'a');
  stage.clock.settle();
  for (let i = 0; i < 100; i++) {
    stage.put('a', `${i}`);
    stage.clock.settle();
  }
  assert.is(quick.changes.length, 100);
  assert.is(slow.changes.length, 3);
  assert.equal(client.watches.progress(), { revision: 101, behind: [1] });
  client.grant(1, 300);
  stage.clock.settle();
  assert.is(slow.changes.length, 10);
  client.grant(1, 1_000_000);
  stage.clock.settle();
  assert.equal(slow.changes, quick.changes);
  assert.equal(client.watches.progress(), { revision: 101, behind: [] });
  client.watches.cancel(1);
  stage.put('a');
  stage.clock.settle();
  assert.equal([slow.changes.length, quick.changes.length], [100, 101]);
});

/** Tells a change of 100 kB to so many watches of each client. @returns how often work looked at
 * the clock, to give way to others. */
function looksFor(clients: number, watchesOfEach: number): number {
  const stage = new WatchStage();
  const notes = Array.from({ length: clients }, () => {
    const client = stage.client();
    return Array.from({ length: watchesOfEach }, (_, id) => client.watch(id + 1, 'a'));
  }).flat();
  stage.clock.settle();
  stage.clock.stepMillis = 1;
  const before = stage.clock.monotonicMillis();
  stage.put('a', 'x'.repeat(100_000));
  stage.clock.settle();
  assert.ok(notes.every(({ changes }) => changes.length === 1));
  return stage.clock.monotonicMillis() - before;
}

test('a large change is work again for each client, and once for all watches of one', () => {
  const [one, many] = [looksFor(1, 100), looksFor(100, 1)];
  assert.ok(many > one * 3, `${many} looks at the clock for 100 clients, ${one} for one`);
});

test('a slow watch that the history has left behind is told so', () => {
  const stage = new WatchStage();
  const client = stage.client();
  const slow = client.watch(1, 'a', { credit: 1 });
  stage.clock.settle();
  for (let i = 0; i < 10; i++) stage.put('a', `${i}`);
  stage.clock.settle();
  stage.compact(8);
  client.grant(1, 1000);
  stage.clock.settle();
  assert.equal(words(slow), ['2 put a=0']);
  assert.equal([slow.error?.code, slow.error?.expected], ['COMPACTED', 8]);
  assert.is(client.watches.size, 0);
});

test('a client that cancels its watches when one is compacted takes no change from others', () => {
  // Its second watch is compacted too, or is not.
  for (const revision of [2, 4]) {
    const stage = new WatchStage();
    for (const value of ['1', '2', '3']) stage.put('a', value);
    stage.compact(3);
    const waiter = stage.client();
    waiter.onNotified = () => waiter.stop();
    waiter.watch(1, 'a', { revision: 2 });
    waiter.watch(2, 'a', { revision });
    const other = stage.client().watch(1, 'a', { revision: 3 });
    stage.clock.settle();
    assert.equal(words(other), ['3 put a=2', '4 put a=3']);
    assert.is(stage.watches.count, 1);
  }
});

test('a watch that is cancelled within a large revision does not get the rest', () => {
  const stage = new WatchStage();
  stage.apply(txn([], [put('a', 'x'.repeat(600_000)), put('b', 'y'.repeat(600_000))]));
  const client = stage.client();
  client.onNotified = () => client.stop();
  const watch = client.watch(1, '', { ...everything, revision: 2 });
  stage.clock.settle();
  assert.equal([watch.parts, watch.isWhole], [[1], false]);
});

test('trap 54: a revision too large for a message comes in parts of whole changes', () => {
  const stage = new WatchStage();
  const client = stage.client();
  const live = client.watch(1, '', { ...everything, previous: true, credit: 1 });
  stage.clock.settle();
  const half = 'x'.repeat(600_000);
  const most = 'y'.repeat(4 * 1024 * 1024 - 100);
  stage.apply(txn([], [put('a', half), put('b', half), put('c', ''), put('d', half)]));
  stage.apply(put('e', most), put('e', most), remove('a..d'));
  for (let i = 0; i < 40; i++) {
    stage.clock.settle();
    client.grant(1, 500_000);
  }
  assert.equal(live.changes, stage.expected(live.request));
  assert.equal(live.parts, [1, 2, 1, 1, 2, 2, 4]);
  const pair = { createRevision: 1, modRevision: 1, version: 1 };
  const changes = [{ key: { key: Buffer.alloc(4096), value: Buffer.from(most), ...pair } }];
  assert.ok(encode(WatchResponse, { revision: 1, changes }).length < frameBytesMax);
});

/** Deletes 1,100 keys `k…` at once, and puts `z` in the same revision, while a key or range is
 * watched. @returns what the watch is told, and how many changes were read for it */
function largeDeletion(from: string, request: Partial<WatchRequest> = {}) {
  const stage = new WatchStage();
  for (let i = 1000; i < 2100; i++) stage.put(`k${i}`, `${i}`);
  const watch = stage.client().watch(1, from, { revision: 1102, ...request });
  stage.clock.settle();
  stage.apply(txn([], [remove('k..l'), put('z', '1')]));
  const { reader } = stage.machine.keyChanges;
  const changeAt = reader.changeAt.bind(reader);
  let reads = 0;
  reader.changeAt = (position) => {
    reads += 1;
    return changeAt(position);
  };
  stage.clock.settle();
  return { told: words(watch), reads };
}

test('a watch that pauses in a large revision does not search its rest each time', () => {
  const stage = new WatchStage();
  const puts = Array.from({ length: 10_000 }, (_, n) => put(`k${n}`, ''));
  stage.apply(txn([], puts));
  const { history } = stage.machine.keyChanges;
  const entryAt = history.entryAt.bind(history);
  let reads = 0;
  history.entryAt = (position) => {
    reads += 1;
    return entryAt(position);
  };
  const client = stage.client();
  const slow = client.watch(1, '', { ...everything, credit: 1 });
  for (let part = 0; part < 10; part++) {
    stage.clock.settle();
    client.grant(1, 60_000);
  }
  assert.equal([slow.changes.length, slow.parts.length], [puts.length, 10]);
  assert.ok(reads < 2.1 * puts.length, `${reads} reads`);
});

test('a large deletion reaches each watch that overlaps it, and is not read for others', () => {
  const all = Array.from({ length: 1100 }, (_, i) => `1102 delete k${1000 + i} after ${1000 + i}`);
  assert.equal(largeDeletion('j', { end: Buffer.from('m'), previous: true }).told, all);
  assert.equal(largeDeletion('k1500').told, ['1102 delete k1500']);
  assert.equal(largeDeletion('z'), { told: ['1102 put z=1'], reads: 1 });
});

test('another machine in the place of the first: everyone goes on from its place', () => {
  const stage = new WatchStage();
  const client = stage.client();
  const live = client.watch(1, 'a');
  for (let i = 0; i < 5; i++) stage.put('a', `${i}`);
  stage.clock.settle();
  // It has to apply again what the first had applied.
  const first = stage.machine;
  stage.machine = new Machine(base);
  stage.watches.renewed();
  const early = client.watch(2, 'a', { revision: 3 });
  stage.clock.settle();
  assert.is(live.changes.length, 5);
  stage.put('a', 'new');
  stage.machine = first;
  stage.watches.renewed();
  stage.clock.settle();
  assert.equal(live.changes, stage.expected(live.request));
  assert.equal(early.changes, stage.expected(early.request));
});

/**
 * One random history with random clients.
 * @param isReentrant one client cancels and begins watches while it is notified
 * @returns how many watches were lost to compactions
 */
function play(seed: number, isReentrant = false): number {
  const rng = new Rng(seed);
  const stage = new WatchStage();
  const world = new KeyWorld(rng);
  world.leases = [0];
  const clients = [stage.client(), stage.client(), stage.client()];
  let lastId = 0;
  const begin = (client: WatchingClient): void => {
    const { key, end } = world.range();
    lastId += 1;
    client.watch(lastId, Buffer.from(key).toString('latin1'), {
      end,
      revision: Math.max(1, stage.machine.revision + 2 - rng.below(8)),
      only: ([null, null, 'put', 'delete'] as const)[rng.below(4)] ?? null,
      previous: rng.below(2) === 0,
      credit: rng.below(2) === 0 ? rng.below(200) : 1_000_000,
    });
  };
  const steps: readonly ((client: WatchingClient) => void)[] = [
    begin,
    begin,
    (client) => client.block(),
    (client) => client.unblock(),
    (client) => client.grant(1 + rng.below(lastId), rng.below(400)),
    () => stage.clock.settle(),
    () => {
      const { revision, compactedRevision } = stage.machine.keyChanges;
      if (rng.below(5) === 0 && revision > compactedRevision) stage.compact(revision);
    },
  ];
  for (const client of isReentrant ? clients.slice(0, 1) : []) {
    client.onNotified = () => {
      if (rng.below(2) === 0) return;
      client.stop();
      for (let count = rng.below(4); count > 0; count--) begin(client);
    };
  }
  stage.clock.stepMillis = rng.below(2) * 5;
  for (let i = 0; i < 150; i++) {
    const op = world.op(2);
    if (rng.below(2) === 0 && op.op !== 'range' && op.op !== 'acknowledge') stage.apply(op);
    else steps[rng.below(steps.length)]?.(clients[rng.below(3)] as WatchingClient);
  }
  for (const client of clients) {
    client.onNotified = () => {};
    client.unblock();
    for (const id of client.notes.keys()) client.grant(id, 1_000_000);
  }
  stage.clock.settle();
  const notes = clients.flatMap((client) => [...client.notes.values()]);
  return notes.filter((note) => !isWholeStory(stage, note, `seed ${seed}`)).length;
}

/** Checks what a watch was told. @returns false when it was cut short by a compaction. */
function isWholeStory(stage: WatchStage, note: Reported, seed: string): boolean {
  // What was before the revision of a compaction may be forgotten.
  const known = (change: PlainChange): PlainChange =>
    stage.compactions.has(change.revision) ? { ...change, before: null } : change;
  const expected = stage.expected(note.request).map(known);
  const changes = note.changes.map(known);
  const { error } = note;
  if (error === null) {
    assert.ok(note.isWhole, `${seed}: half a revision`);
    assert.equal(changes, expected, seed);
    return true;
  }
  assert.is(error.code, 'COMPACTED');
  assert.equal(changes, expected.slice(0, changes.length), seed);
  const left = expected[changes.length];
  assert.ok((error.expected ?? 0) > (changes.at(-1)?.revision ?? 0), `${seed}: no reason to end`);
  return left === undefined;
}

test('trap 54: each watch of thousands of histories is told all, once, in order', () => {
  let lost = 0;
  for (let seed = 1; seed <= 500; seed++) lost += play(seed);
  assert.ok(lost > 20, `${lost} watches met a compaction`);
});

test('the same holds if a client cancels and begins watches while it is notified', () => {
  for (let seed = 1; seed <= 500; seed++) play(seed, true);
});

test.run();
