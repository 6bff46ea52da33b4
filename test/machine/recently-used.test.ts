/**
 * The cache of decoded history: what it keeps.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../src/base/units.js';
import { RecentlyUsed } from '../../src/machine/keys/recently-used.js';

const keptOf = (cache: RecentlyUsed<string>): string =>
  [1, 2, 3, 4, 5].map((id) => cache.get(id) ?? '-').join('');

test('the item that was used least recently is dropped', () => {
  const cache = new RecentlyUsed<string>(3);
  for (const id of [1, 2, 3, 3]) cache.add(id, `${id}`);
  cache.get(1);
  cache.add(4, '4');
  assert.is(keptOf(cache), '1-34-');
});

test('large items take the room of several, and the last one always stays', () => {
  const cache = new RecentlyUsed<string>(16);
  for (const id of [1, 2, 3, 4]) cache.add(id, `${id}`, mebibyte);
  assert.is(keptOf(cache), '-234-');
  cache.add(5, '5', 100 * mebibyte);
  assert.is(keptOf(cache), '----5');
});

test.run();
