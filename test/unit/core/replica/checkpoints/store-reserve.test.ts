/**
 * The reserve inside the store's file: how large it is, and when its lack is a shortage.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { StoreError } from '../../../../../src/core/base/store.ts';
import { StoreReserve } from '../../../../../src/core/replica/checkpoints/store-reserve.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const mebibyte = 2 ** 20;

/** A store of 3 MiB, so with a reserve of 4 MiB and a margin of 1 MiB. Sizes are in MiB. */
class Stage {
  readonly clock = new FakeClock();
  disk = 100;
  used = 3;
  free = 0;
  unwritten = 0;
  isShort = false;
  wantsCheckpoint = false;
  readonly reserve: StoreReserve;

  constructor() {
    const stage = this;
    const resize = (bytes: number, done: (error: StoreError | null) => void): void => {
      const growth = Math.min(bytes / mebibyte - this.free, this.disk);
      this.free += growth;
      this.disk -= growth;
      done(this.free < bytes / mebibyte ? { code: 'ENOSPC', message: 'full' } : null);
    };
    this.reserve = new StoreReserve({
      clock: this.clock,
      diskSpace: () => ({ totalBytes: 2 ** 40, freeBytes: this.disk * mebibyte }),
      room: {
        get usedBytes() {
          return stage.used * mebibyte;
        },
        get freeBytes() {
          return stage.free * mebibyte;
        },
        resize,
      },
      wal: {
        segmentBytes: () => 4 * mebibyte,
        lacksSegment: () => false,
        reportFreePages: (_, lack) => {
          this.isShort = lack != null;
        },
      },
      checkpointer: {
        heapBytes: 0,
        unwrittenPagesBytes: () => this.unwritten * mebibyte,
        want: () => {
          this.wantsCheckpoint = true;
        },
      },
    });
    this.after({});
  }

  /** Changes sizes, and lets two seconds pass. */
  after(sizes: Partial<Pick<Stage, 'disk' | 'used' | 'free' | 'unwritten'>>): Stage {
    Object.assign(this, sizes, { wantsCheckpoint: false });
    for (let count = 0; count < 2; count++) {
      this.clock.pass(1000);
      this.reserve.ticked();
    }
    return this;
  }
}

test('the reserve follows the size of the store', () => {
  const stage = new Stage();
  const rooms = [0, 3, 24, 56, 1e6, 0].map((used) => stage.after({ used, disk: 100 }).free);
  assert.equal(rooms, [1.25, 5, 6.25, 10, 81.25, 1.25]);
});

test('unwritten rows get their space in advance, unless the disk has plenty', () => {
  assert.is(new Stage().after({ unwritten: 7 }).free, 12);
  assert.is(new Stage().after({ unwritten: 7 }).after({ unwritten: 0 }).free, 5);
  assert.is(new Stage().after({ unwritten: 7, disk: 10_000 }).free, 5);
});

test('on a full disk the store gives nothing back', () => {
  assert.is(new Stage().after({ unwritten: 7 }).after({ unwritten: 0, disk: 0 }).free, 12);
});

test('a shortage begins before the reserve is used, and ends when the margin is free', () => {
  const stage = new Stage();
  const seen = (sizes: Parameters<Stage['after']>[0]): boolean[] => {
    const { wantsCheckpoint, isShort } = stage.after(sizes);
    return [wantsCheckpoint, isShort];
  };
  assert.equal(seen({ disk: 0, unwritten: 0.9 }), [false, false]);
  assert.equal(seen({ unwritten: 2 }), [true, false]);
  assert.equal(seen({ unwritten: 0, free: 4 }), [false, false]);
  assert.equal(seen({ free: 3.9 }), [true, true]);
  assert.equal(seen({ free: 4.9 }), [true, true]);
  assert.equal(seen({ free: 5 }), [false, false]);
  assert.equal(seen({ unwritten: 3.1 }), [true, true], 'a burst may take half of the reserve');
  assert.equal(seen({ disk: 10 }).at(1), false);
});

test.run();
