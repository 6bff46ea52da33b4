/**
 * The space of the heap: how much V8 is told to let gather, for heaps of every size. What it does
 * with that shows only in a server under load.
 */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { growingPercent } from '../../../../../src/service/server/process/heap-growth.ts';

const test = suite('heap space');
const mebibyte = 1024 * 1024;

test('a heap grows by the space for garbage, or by a quarter if that is more', () => {
  for (let heap = 1; heap < 4000; heap++) {
    const grown = (heap * growingPercent(heap * mebibyte, 64 * mebibyte)) / 100;
    const wanted = Math.max(64, heap / 4);
    assert.ok(grown > wanted * 0.95 && grown <= wanted, `${heap} MiB grow by ${grown}`);
  }
});

test.run();
