/**
 * The files of a log follow the size of the data: small for an empty server, large for a full one.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { LogStore } from '../../../../../src/core/storage/log/log-store.ts';
import { lengthWithin, segmentLength } from '../../../../../src/core/storage/log/segment-length.ts';
import {
  completeWalOptions,
  type WalOptions,
} from '../../../../../src/core/storage/log/wal-options.ts';
import { segmentPath } from '../../../../../src/core/storage/segments/segment-files.ts';
import { type Fate, MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { base, command, commands, WalFixture } from '../../../../support/storage/wal-fixture.ts';
import { none, reserve } from './full-disk-fixture.ts';

const mebibyte = 2 ** 20;
const [short, long] = [8192, 65_536];
const growing = { segmentBytesMin: short / 2, segmentBytesMax: long };

/** A log whose owner reports the size of a state. */
class Stage extends WalFixture {
  readonly store: LogStore;
  acknowledged = base.index;

  constructor(disk: MemoryDisk | null = null, options: Partial<WalOptions> = growing) {
    super(disk ?? new MemoryDisk(), options);
    const { store, recovered } = disk === null ? this.create() : this.open();
    this.store = store;
    this.acknowledged = recovered.lastIndex;
  }

  report(stateBytes: number): void {
    for (let count = 0; count < 3; count++) {
      this.store.reportStateBytes(stateBytes);
      this.clock.fire();
      this.settle();
    }
  }

  write(count: number, atOnce = 1): void {
    for (let done = 0; done < count && !this.disk.isCrashed; done += atOnce) {
      const entries = commands(this.acknowledged + 1, this.acknowledged + atOnce, 1, 700);
      this.store.append({ ...none, entries }, () => {
        this.acknowledged += atOnce;
      });
      this.settle();
    }
  }

  /** The lengths of a segment, of the next one and of the reserve. */
  lengths(segmentId: number): number[] {
    const paths = [segmentId, segmentId + 1].map((id) => segmentPath('data/wal', id));
    return [...paths, reserve].map((path) => this.disk.peek(path).length);
  }
}

test('a segment is a sixteenth of the data, from 4 to 64 MiB', () => {
  const bounds = completeWalOptions({ directory: 'log', clusterId: 'c', memberId: 1 });
  const lengths = [0, 127, 128, 511, 1024, 1e6].map((mebibytes) => {
    return segmentLength(bounds, mebibytes * mebibyte) / mebibyte;
  });
  assert.equal(lengths, [4, 4, 8, 16, 64, 64]);
  const within = [9, 8, 3.99, 2, 1.99].map((free) => {
    return (lengthWithin(bounds, 8 * mebibyte, free * mebibyte) ?? 0) / mebibyte;
  });
  assert.equal(within, [8, 8, 3, 2, 0]);
});

test('the reserve grows and shrinks with the state, without any write', () => {
  const stage = new Stage();
  stage.report(0);
  assert.equal(stage.lengths(1), [short, short, short]);
  stage.report(16 * long);
  assert.equal(stage.lengths(1), [short, short, long]);
  stage.write(8);
  stage.report(16 * long);
  assert.equal(stage.lengths(2), [short, long, long]);
  stage.report(0);
  assert.equal(stage.lengths(2), [short, short, short]);
  assert.is(stage.clock.fire(), 0, 'no timer is left');
});

test('a reserve that has no space to grow stays, and is no shortage', () => {
  const stage = new Stage();
  stage.report(0);
  stage.store.watchSpace(() => assert.unreachable('a shortage'));
  stage.disk.spaceBytes = long;
  stage.report(16 * long);
  assert.equal(stage.lengths(1), [short, short, short]);
});

test('segments grow with the appends that arrive at once', () => {
  const stage = new Stage();
  stage.report(0);
  stage.write(50, 50);
  assert.ok(stage.store.segmentBytes() >= 4 * short, `${stage.store.segmentBytes()} bytes`);
});

test('a log with long files opens whole, and gives their space back', () => {
  const old = new Stage(null, { segmentBytesMin: long, segmentBytesMax: long });
  old.write(3);
  old.report(0);
  assert.equal(old.lengths(1), [long, long, long]);
  const stage = new Stage(old.disk.afterCrash(() => 'old'));
  stage.report(0);
  const [current = 0, ...others] = stage.lengths(1);
  assert.ok(current < 2 * short, `${current} bytes`);
  assert.equal(others, [short, short]);
  stage.write(40);
  assert.is(stage.read(stage.store, 4, 99).length, 43);
});

test('a crash at every step of resizing loses nothing', () => {
  const work = (stage: Stage): void => {
    for (const stateBytes of [0, 16 * long, 16 * long, 0]) {
      stage.report(stateBytes);
      stage.write(4);
    }
  };
  const sound = new Stage();
  const first = sound.disk.operations + 1;
  work(sound);
  for (let crashAt = first; crashAt <= sound.disk.operations; crashAt++) {
    const stage = new Stage();
    stage.disk.crashAt = crashAt;
    work(stage);
    const rng = new Rng(crashAt);
    const fate = (): Fate => (['old', 'new', 'zero'] as const)[rng.below(3)] as Fate;
    const after = new Stage(stage.disk.afterCrash(fate));
    assert.ok(after.acknowledged >= stage.acknowledged, `crash at ${crashAt}`);
    after.write(10);
    const { data } = after.read(after.store, after.acknowledged, after.acknowledged)[0] ?? {};
    assert.equal([...(data ?? [])], [...command(after.acknowledged, 1, 700).data]);
  }
});

test.run();
