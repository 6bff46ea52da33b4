/**
 * The cache of decoded history and znodes: what it keeps.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../../../../src/core/base/text/units.ts';
import { RecentlyUsed } from '../../../../../src/service/state/rows/recently-used.ts';

/** Whether an item is kept. Each call fills a new cache, because a hit changes what stays. */
function keptOf(bytesMax: number, use: (cache: RecentlyUsed<number, string>) => void): string {
  const kept = [1, 2, 3, 4, 5].map((id) => {
    const cache = new RecentlyUsed<number, string>(bytesMax);
    use(cache);
    return cache.get(id) ?? '-';
  });
  return kept.join('');
}

test('the items that were used least recently are dropped', () => {
  const kept = keptOf(4, (cache) => {
    for (const id of [1, 2, 3, 3]) cache.add(id, `${id}`, 1);
    cache.get(1);
    cache.add(4, '4', 1);
  });
  assert.is(kept, '1-34-');
});

test('large items take the room of several, and the last one always stays', () => {
  const fill = (cache: RecentlyUsed<number, string>): void => {
    for (const id of [1, 2, 3, 4]) cache.add(id, `${id}`, mebibyte);
  };
  assert.is(keptOf(16 * mebibyte, fill), '1234-');
  assert.is(keptOf(4 * mebibyte, fill), '--34-');
  const kept = keptOf(4 * mebibyte, (cache) => {
    fill(cache);
    cache.add(5, '5', 100 * mebibyte);
  });
  assert.is(kept, '----5');
});

test('a deleted item is gone from both generations', () => {
  const kept = keptOf(4, (cache) => {
    for (const id of [1, 2, 1]) cache.add(id, `${id}`, 1);
    cache.delete(1);
  });
  assert.is(kept, '-2---');
});

test.run();
