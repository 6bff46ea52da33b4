/**
 * A log on a full disk goes on within the files that it has: an old segment becomes the next one.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { LogStore } from '../../../../../src/core/storage/log/log-store.ts';
import type { Fate } from '../../../../support/storage/memory-disk.ts';
import { base, command, commands } from '../../../../support/storage/wal-fixture.ts';
import { FullDiskFixture, none, reserve, segmentBytesMax } from './full-disk-fixture.ts';

const entryBytes = 700;

/** A log with its next segment and its reserve, on a disk that has space only for a manifest. */
class Stage extends FullDiskFixture {
  readonly store: LogStore = this.begin('create');
  #lastIndex = base.index;

  /** @param hasNeighbour whether another program takes that space too, and all that becomes free.
   * Only an existing file can grow then, within its last block. */
  constructor(hasNeighbour = false) {
    super();
    this.look();
    this.disk.spaceBytes = segmentBytesMax / 2;
    if (!hasNeighbour) return;
    this.disk.faultAt = (_, name) => (name.startsWith('create') ? { code: 'ENOSPC' } : null);
    this.disk.space = (_, done) => this.clock.afterTurn(() => done(null, 0));
  }

  get acknowledgedIndex(): number {
    return base.index + this.done.length;
  }

  write(): void {
    const entries = [command(++this.#lastIndex, 1, entryBytes)];
    this.append(this.store, [{ ...none, hardState: { term: 1, vote: 1 }, entries }]);
  }

  compact(): void {
    const newBase = { ...base, index: this.acknowledgedIndex, term: 1 };
    this.store.compact(
      newBase,
      () => false,
      () => {},
    );
  }

  /** Writes entries, and compacts whenever the log asks for it, as a member does. */
  work(entries: number): void {
    for (let count = 0; count < entries && !this.disk.isCrashed; count++) {
      if (this.store.lacksSegment()) this.compact();
      this.write();
    }
  }

  /** The store takes the space of the reserve. */
  growStore(): void {
    this.store.reportShortage({ code: 'ENOSPC', message: 'the store is full' });
    this.settle();
    this.disk.spaceBytes -= segmentBytesMax;
    this.store.reportShortage(null);
    this.look();
  }
}

test('a log goes on without a shortage, and without creating a segment', () => {
  const stage = new Stage();
  const before = stage.disk.trace.length;
  stage.work(200);
  assert.is(stage.done.length, 200);
  assert.equal(stage.reported, []);
  const created = stage.disk.trace.slice(before).filter((name) => /^create .*\.wal/.test(name));
  assert.equal(created, []);
});

test('a log goes on although another program takes every block that becomes free', () => {
  const stage = new Stage(true);
  stage.work(200);
  assert.equal([stage.done.length, stage.reported, stage.log.events], [200, [], []]);
  assert.is(stage.disk.peek(reserve).length, segmentBytesMax);
});

test('a crash at every step of reusing segments loses nothing, and shows no old byte', () => {
  for (const hasNeighbour of [false, true]) crashEverywhere(hasNeighbour);
});

function crashEverywhere(hasNeighbour: boolean): void {
  const sound = new Stage(hasNeighbour);
  const first = sound.disk.operations + 1;
  sound.work(30);
  assert.ok(sound.disk.trace.filter((name) => /^rename .*\.wal$/.test(name)).length >= 3);
  for (let crashAt = first; crashAt <= sound.disk.operations; crashAt++) {
    const stage = new Stage(hasNeighbour);
    stage.disk.crashAt = crashAt;
    stage.work(30);
    const rng = new Rng(crashAt);
    const anyFate = (): Fate => (['old', 'new', 'zero'] as const)[rng.below(3)] as Fate;
    const onlyNames = (what: string): Fate => (what.startsWith('name') ? 'new' : 'old');
    for (const fate of [() => 'old' as const, () => 'new' as const, onlyNames, anyFate]) {
      const what = `crash at ${stage.disk.trace.at(-1)} (${crashAt})`;
      const after = new FullDiskFixture(stage.disk.afterCrash(fate));
      const { store, recovered } = after.open();
      const [from, to] = [recovered.base.index + 1, recovered.lastIndex];
      assert.ok(to >= stage.acknowledgedIndex, what);
      assert.ok(recovered.tornBytes <= 2048, `${what}: more than one write is torn`);
      assert.equal(
        after.read(store, from, to).map(({ data }) => [...data]),
        commands(from, to, 1, entryBytes).map(({ data }) => [...data]),
        what,
      );
    }
  }
}

test('a read of a segment that is reused meanwhile reports no damage', () => {
  const stage = new Stage();
  while (!stage.store.lacksSegment()) stage.write();
  const { disk } = stage;
  // The read has opened the file, and reaches the disk only after the zeros.
  const readLater = disk.readLater.bind(disk);
  let resume = (): void => assert.unreachable('nothing was read');
  disk.readLater = (run) => {
    disk.readLater = readLater;
    resume = run;
  };
  const results: unknown[] = [];
  stage.store.read(4, 5, 1e9, (error, entries) => results.push(error, entries));
  stage.settle();
  stage.compact();
  stage.settle();
  assert.not.ok(stage.store.lacksSegment());
  resume();
  stage.settle();
  assert.equal(results, [null, []]);
});

test('free pages of the store stand in for the reserve, as long as they last', () => {
  const stage = new Stage();
  stage.growStore();
  stage.store.reportFreePages(segmentBytesMax - 1);
  assert.equal(stage.reported, ['ENOSPC']);
  stage.store.reportFreePages(segmentBytesMax);
  stage.work(100);
  assert.equal([stage.done.length, stage.reported], [100, ['ENOSPC', null]]);
  stage.store.reportFreePages(segmentBytesMax - 1);
  assert.equal(stage.reported, ['ENOSPC', null, 'ENOSPC']);
});

test('an incomplete reserve in the store is a shortage, which costs the log nothing', () => {
  const stage = new Stage();
  stage.store.reportFreePages(100 * segmentBytesMax, { code: 'EDQUOT', message: 'the store' });
  stage.work(100);
  stage.look();
  assert.equal([stage.done.length, stage.reported], [100, ['EDQUOT']]);
  assert.is(stage.disk.peek(reserve).length, segmentBytesMax);
  stage.compact();
  stage.look();
  stage.store.reportFreePages(100 * segmentBytesMax);
  assert.equal(stage.reported, ['EDQUOT', null]);
});

test('where overwriting needs space, only a real reserve ends the shortage', () => {
  const stage = new Stage();
  stage.store.reportFreePages(100 * segmentBytesMax);
  Object.assign(stage.disk, { isCopying: true, spaceBytes: 0 });
  stage.write();
  stage.disk.spaceBytes = segmentBytesMax / 2;
  stage.look();
  assert.equal(stage.reported, ['ENOSPC']);
  stage.disk.spaceBytes = 2 * segmentBytesMax;
  stage.look();
  assert.equal(stage.reported, ['ENOSPC', null]);
  assert.is(stage.disk.peek(reserve).length, segmentBytesMax);
});

test('a segment that cannot be overwritten is deleted, and its space is used', () => {
  const stage = new Stage();
  while (!stage.store.lacksSegment()) stage.write();
  stage.disk.isCopying = true;
  stage.compact();
  stage.settle();
  assert.ok(stage.store.lacksSegment());
  stage.look();
  assert.equal([stage.store.lacksSegment(), stage.fatal], [false, []]);
});

test.run();
