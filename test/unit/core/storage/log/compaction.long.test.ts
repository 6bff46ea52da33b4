/**
 * A log that lets go of its beginning: what is behind the base is deleted or kept for its records,
 * what is in front of it is as it was, and a power cut at any step leaves a log that opens.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { Index, LogBase } from '../../../../../src/core/raft/types.ts';
import type { IndexRange, LogStore } from '../../../../../src/core/storage/log/log-store.ts';
import type { OpenedWal } from '../../../../../src/core/storage/log/open-wal.ts';
import { type Fate, MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { base, commands, WalFixture } from '../../../../support/storage/wal-fixture.ts';
import { checkEntries, emptyState, stateOf, WalModel, work } from '../wal-model.ts';

const options = { segmentBytesMax: 8192 };

/** What is at `index` of a log whose terms are these. */
function baseAt(index: Index, terms: readonly number[]): LogBase {
  const term = terms[index - base.index - 1] as number;
  return { ...base, index, term };
}

/** Appends entries of one term, 300 bytes each, ten a write. */
function fill(fixture: WalFixture, store: LogStore, last: Index): void {
  for (let first = base.index + 1; first <= last; first += 10) {
    const entries = commands(first, Math.min(last, first + 9), 1, 300);
    store.append({ truncateFrom: null, hardState: { term: 1, vote: 2 }, entries }, () => {});
    fixture.settle();
  }
}

function compact(
  fixture: WalFixture,
  store: LogStore,
  index: Index,
  holds: (range: IndexRange) => boolean,
): number {
  let freed = -1;
  store.compact({ ...base, index, term: 1 }, holds, (bytes) => {
    freed = bytes;
  });
  fixture.settle();
  return freed;
}

function segments(fixture: WalFixture): string[] {
  let found: readonly string[] = [];
  fixture.disk.list('data/wal', (_, names) => {
    found = names;
  });
  fixture.settle();
  return found
    .filter((name) => name.endsWith('.wal'))
    .map((name) => `${Number.parseInt(name, 10)}`);
}

/** Everything that can be read up to the log's end. */
function readable(fixture: WalFixture, store: LogStore, last: Index): Index[] {
  const entries = fixture.readRecords(store, base.index + 1, last);
  for (const entry of entries) checkEntries([entry], entry.index);
  return entries.map(({ index }) => index);
}

function indexes(first: Index, last: Index): Index[] {
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

test('what no record needs is deleted, and the log opens from its base on', () => {
  const fixture = new WalFixture(new MemoryDisk(), options);
  const { store } = fixture.create();
  fill(fixture, store, 203);
  const before = segments(fixture);
  const freed = compact(fixture, store, 150, () => false);
  const after = segments(fixture);
  assert.is(freed, (before.length - after.length) * 8192);
  assert.ok(freed >= 5 * 8192, `${freed} bytes freed`);
  const [kept = 0] = readable(fixture, store, 203);
  assert.ok(kept > 125 && kept <= 151, `it begins at ${kept}`);
  assert.equal(readable(fixture, store, 203), indexes(kept, 203));
  fixture.close(store);

  const again = fixture.open();
  const { recovered } = again;
  assert.equal(recovered.origin, base);
  assert.is(recovered.base.index, 150);
  assert.equal(recovered.termRuns, [{ firstIndex: 151, term: 1 }]);
  assert.equal(recovered.hardState, { term: 1, vote: 2 });
  assert.equal(readable(fixture, again.store, 203), indexes(kept, 203));
  assert.equal(segments(fixture), after);
});

test('records before the base can be read at any moment of a compaction', () => {
  const fixture = new WalFixture(new MemoryDisk(), options);
  const { store } = fixture.create();
  fill(fixture, store, 203);
  const all = indexes(base.index + 1, 203);
  compact(fixture, store, 150, () => true);
  // Nothing can go: the base moves within a segment.
  for (const index of [151, 152]) {
    assert.is(
      compact(fixture, store, index, () => true),
      0,
    );
    assert.equal(readable(fixture, store, 203), all);
  }
  // The first read runs while the manifest is written.
  store.compact(
    { ...base, index: 200, term: 1 },
    () => true,
    () => {},
  );
  assert.equal(readable(fixture, store, 203), all);
});

test('segments with records stay as archive, are not read at a start, and go later', () => {
  const fixture = new WalFixture(new MemoryDisk(), options);
  const { store } = fixture.create();
  fill(fixture, store, 203);
  const holds = ({ first, last }: IndexRange): boolean => first <= 60 && last >= 50;
  compact(fixture, store, 150, holds);
  const files = store.rangesUpTo(150);
  const archived = { first: files[0]?.first ?? 0, last: files.at(-1)?.last ?? 0 };
  const live = { first: readable(fixture, store, 203).find((at) => at > archived.last) ?? 0 };
  assert.ok(archived.first <= 50 && archived.last >= 60 && archived.last < live.first);
  const all = [...indexes(archived.first, archived.last), ...indexes(live.first, 203)];
  assert.equal(readable(fixture, store, 203), all);
  fixture.close(store);

  // Anyone who read the archive at a start would meet this.
  const [name] = segments(fixture);
  const path = `data/wal/${String(name).padStart(12, '0')}.wal`;
  const bytes = fixture.disk.peek(path);
  const good = bytes.slice();
  bytes.fill(0xff);
  const again = fixture.open();
  const isFirst = archived.first;
  assert.throws(
    () => fixture.readRecords(again.store, isFirst, isFirst),
    /damaged at byte 512, entries/,
  );
  fixture.close(again.store);
  bytes.set(good);

  const third = fixture.open();
  assert.equal(readable(fixture, third.store, 203), all);
  // Trimmed meanwhile: the same base, and less of an archive.
  assert.ok(compact(fixture, third.store, 150, () => false) > 0);
  assert.equal(readable(fixture, third.store, 203), indexes(live.first, 203));
});

test('a segment with a bad header is not believed, one with a bad batch up to there', () => {
  const fixture = new WalFixture(new MemoryDisk(), options);
  const { store } = fixture.create();
  fill(fixture, store, 203);
  compact(fixture, store, 150, () => true);
  fixture.close(store);
  const path = 'data/wal/000000000002.wal';
  const { first, last } = fixture.open().store.rangesUpTo(150)[1] as IndexRange;
  const damage = (offset: number): WalFixture => {
    const disk = fixture.disk.clone();
    const bytes = disk.peek(path);
    bytes[offset] = (bytes[offset] as number) ^ 1;
    return new WalFixture(disk, options);
  };
  const inPayload = damage(1536 + 700);
  const opened = inPayload.open();
  assert.throws(() => readable(inPayload, opened.store, 203), /000002.wal: damaged at byte 1536/);
  assert.equal(inPayload.readRecords(opened.store, first, first + 1).length, 2);
  const inHeader = damage(1536 + 20);
  const other = inHeader.open();
  const message = new RegExp(`000002.wal: damaged at byte 1536, entries ${first} … ${last}`);
  assert.throws(() => inHeader.readRecords(other.store, first, first), message);
  assert.is(inHeader.readRecords(other.store, last + 1, last + 1).length, 1);
});

test('a read that is under way while its segment goes finds what is true then', () => {
  const fixture = new WalFixture(new MemoryDisk(), options);
  const { store } = fixture.create();
  fill(fixture, store, 203);
  const found: (string | number)[] = [];
  for (const index of [20, 100, 180]) {
    store.readRecords([index], 1, (error, [entry]) => {
      found.push(error?.code ?? (entry === null ? 0 : 1));
    });
  }
  // What was begun last ends first: the reads meet files that are gone.
  fixture.disk.next = (count) => count - 1;
  const holds = ({ first }: IndexRange): boolean => first > 60;
  store.compact({ ...base, index: 150, term: 1 }, holds, () => {});
  fixture.settle();
  assert.equal([...found].sort(), [0, 1, 1]);
});

test('the newest segment with term and vote never goes', () => {
  const fixture = new WalFixture(new MemoryDisk(), options);
  const { store } = fixture.create();
  fill(fixture, store, 203);
  compact(fixture, store, 203, () => false);
  fixture.close(store);
  const { recovered, store: again } = fixture.open();
  assert.equal(recovered.hardState, { term: 1, vote: 2 });
  assert.equal([recovered.base.index, recovered.lastIndex], [203, 203]);
  assert.equal(recovered.tail, []);
  const entries = commands(204, 204, 1, 10);
  again.append({ truncateFrom: null, hardState: null, entries }, () => {});
  fixture.settle();
  assert.is(fixture.read(again, 204, 204).length, 1);
});

test('trap 30: term and vote stay when the first batch of their segment was torn off', () => {
  const fixture = new WalFixture(new MemoryDisk(), options);
  fill(fixture, fixture.create().store, 33);
  assert.equal(segments(fixture), ['1', '2', '3']);
  // The power went while the second segment got its header and first batch: only that is there.
  fixture.disk.peek('data/wal/000000000002.wal').fill(0, 512);
  const { store, recovered } = fixture.open();
  const { lastIndex, hardState } = recovered;
  assert.equal([lastIndex, hardState], [21, { term: 1, vote: 2 }]);
  // Nothing in the segment has them yet, so the one before it must stay.
  compact(fixture, store, lastIndex, () => false);
  assert.is(segments(fixture)[0], '1');
  const entries = commands(lastIndex + 1, lastIndex + 3, 1, 300);
  store.append({ truncateFrom: null, hardState: null, entries }, () => {});
  fixture.settle();
  compact(fixture, store, lastIndex + 2, () => false);
  assert.is(segments(fixture)[0], '2');
  fixture.close(store);
  assert.equal(fixture.open().recovered.hardState, { term: 1, vote: 2 });
});

/** Blocks of 16 entries: two of three hold records. */
function holdsAny({ first, last }: IndexRange): boolean {
  for (let index = first; index <= last; index++) if ((index >> 4) % 3 !== 0) return true;
  return false;
}

/** Why the log that a crash left is wrong, or null. */
function validate(disk: MemoryDisk, model: WalModel): string | null {
  const fixture = new WalFixture(disk, options);
  try {
    const opened = fixture.open();
    const wrong = model.validate(stateOf(fixture, opened, model.newest.terms));
    if (wrong !== null) return wrong;
    const { recovered, store } = opened;
    const there = new Set(readable(fixture, store, recovered.lastIndex));
    for (let index = base.index + 1; index <= recovered.base.index; index++) {
      const isHeld = holdsAny({ first: index, last: index });
      if (isHeld && !there.has(index)) return `entry ${index} is gone with its records`;
    }
    const { term } = recovered.base;
    const right = model.newest.terms[recovered.base.index - base.index - 1] ?? 0;
    return term === right ? null : `base of term ${term}, not ${right}`;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Lets go of the log up to some entry that is on disk and stays. */
function compactSomewhere(opened: OpenedWal, model: WalModel, rng: Rng): void {
  const { terms } = model.newest;
  const last = base.index + terms.length;
  if (last === model.committed) return;
  const index = rng.between(model.committed + 1, last);
  model.committed = index;
  opened.store.compact(baseAt(index, terms), holdsAny, () => {});
}

const any: readonly Fate[] = ['old', 'new', 'zero'];

test('a power cut at every step of a compaction, with appends beside it', () => {
  let crashes = 0;
  let compacted = 0;
  for (let seed = 1; seed <= 10; seed++) {
    for (let crashAt = 1; ; crashAt++) {
      const rng = new Rng(seed);
      const fixture = new WalFixture(new MemoryDisk(), options);
      const opened = fixture.create();
      const model = new WalModel(emptyState);
      work(fixture, opened.store, model, rng, 60);
      compactSomewhere(opened, model, rng);
      fixture.settle();
      work(fixture, opened.store, model, rng, 30);
      compactSomewhere(opened, model, rng);
      fixture.disk.crashAt = fixture.disk.operations + crashAt;
      work(fixture, opened.store, model, rng, 8);
      if (!fixture.disk.isCrashed) break;
      const fates = new Rng(seed * 1000 + crashAt);
      for (const fate of [() => 'old', () => 'new', () => any[fates.below(3)]]) {
        const wrong = validate(fixture.disk.afterCrash(fate as (what: string) => Fate), model);
        const where = `${crashAt} (${fixture.disk.trace.at(-1)})`;
        assert.is(wrong, null, `seed ${seed}, crash at ${where}: ${wrong}`);
        crashes++;
      }
      if (fixture.disk.trace.some((step) => step.includes('rename data/wal/manifest'))) compacted++;
    }
  }
  assert.ok(crashes > 500 && compacted > 150, `${crashes} crashes, ${compacted} with a manifest`);
});

test('compaction after compaction, crash after crash', () => {
  let compacted = 0;
  for (let seed = 1; seed <= 40; seed++) {
    const rng = new Rng(seed);
    const fate = (): Fate => any[rng.below(3)] as Fate;
    let fixture = new WalFixture(new MemoryDisk(), options);
    let opened = fixture.create();
    let model = new WalModel(emptyState);
    for (let round = 0; round < 8; round++) {
      work(fixture, opened.store, model, rng, 20);
      compactSomewhere(opened, model, rng);
      fixture.disk.crashAt = fixture.disk.operations + 1 + rng.below(40);
      work(fixture, opened.store, model, rng, 20);
      const disk = fixture.disk.afterCrash(fate);
      const wrong = validate(disk.clone(), model);
      assert.is(wrong, null, `seed ${seed}, round ${round}: ${wrong}`);
      fixture = new WalFixture(disk, options);
      opened = fixture.open();
      if (opened.recovered.base.index > base.index) compacted++;
      const { committed } = model;
      model = new WalModel(stateOf(fixture, opened, model.newest.terms));
      model.committed = committed;
    }
  }
  assert.ok(compacted > 200, `only ${compacted} compacted logs`);
});

test.run();
