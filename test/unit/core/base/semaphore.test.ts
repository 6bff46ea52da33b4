/**
 * No permit is lost, and no task waits while one is free.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Semaphore } from '../../../../src/core/base/semaphore.ts';

test('tasks get their permits in order, and one that has left gets none', () => {
  const semaphore = new Semaphore(2);
  const granted: number[] = [];
  const permits = [0, 1, 2, 3, 4].map((n) => semaphore.permit(() => granted.push(n)));
  assert.equal(
    permits.map(({ acquire }) => acquire()),
    [true, true, false, false, false],
  );
  for (const n of [2, 0, 0]) permits[n]?.release();
  assert.equal(granted, [3]);
  assert.ok(permits[3]?.acquire());
  permits[3]?.release();
  assert.equal(granted, [3, 4]);
});

test('tasks that end at once do not fill the stack, and one that throws stops no other', () => {
  const semaphore = new Semaphore(1);
  const first = semaphore.permit(() => assert.unreachable());
  first.acquire();
  let ended = 0;
  for (let n = 0; n < 50_000; n++) {
    const permit = semaphore.permit(() => {
      permit.release();
      if (++ended === 7) throw new Error('the store is closed');
    });
    permit.acquire();
  }
  assert.throws(first.release, /the store is closed/);
  assert.equal([ended, first.acquire()], [50_000, true]);
});

test('from both ends, new tasks pass a burst, and do not starve it', () => {
  const semaphore = new Semaphore(1, 'bothEnds');
  const granted = [0];
  const permits = Array.from({ length: 9 }, (_, n) => semaphore.permit(() => granted.push(n)));
  for (const permit of permits.slice(0, 5)) permit.acquire();
  for (let turn = 0; turn < 8; turn++) {
    permits[5 + turn]?.acquire();
    permits[granted[turn] as number]?.release();
  }
  assert.equal(granted, [0, 1, 6, 2, 8, 3, 7, 4, 5]);
});

test.run();
