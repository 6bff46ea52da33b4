/**
 * Small results do not keep the large strings and buffers that they come from.
 */

// own process: it measures the memory

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../../../src/core/base/text/units.ts';
import { parentOf } from '../../../../src/service/state/zookeeper/znode-path.ts';
import { liveBytes } from '../../../support/api/live-memory.ts';
import { put } from '../../../support/state/key-ops.ts';
import { Store } from './key-store.ts';

test('the path of a parent does not keep the long name of its child', async () => {
  const paths = Array.from({ length: 50 }, (_, at) => `/the-parent-number-${at}`);
  const before = await liveBytes();
  const parents = paths.map((path) => parentOf(`${path}/${'x'.repeat(mebibyte)}`));
  assert.ok((await liveBytes()) - before < 10 * mebibyte);
  assert.equal(parents, paths);
});

test('a past version does not keep its block of the history', () => {
  const store = new Store();
  for (const value of ['old', 'new']) store.perform(put('k', value));
  const { reader, history, revision } = store.restored().keys;
  const value = reader.get('k', history.positionOf(revision))?.inline as Uint8Array;
  assert.is(Buffer.from(value.buffer).toString(), 'old');
});

test.run();
