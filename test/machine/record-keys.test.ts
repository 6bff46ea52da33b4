/**
 * The memory of the index of record keys. client/entities.test.ts checks its answers.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { RecordKeys } from '../../src/machine/streams/record-keys.js';

test('keys do not pile up if each trim deletes more of them than it can visit', () => {
  const keys = new RecordKeys();
  const sizes: number[] = [];
  for (let round = 0, firstSeq = 1, seq = 1; round < 4; round++) {
    for (const end = seq + 30_000; seq < end; seq++) {
      keys.add(`key ${seq}`, seq);
      keys.sweep(firstSeq);
    }
    sizes.push(keys.bytesWith(seq));
    keys.trim(seq - 10, seq - 10 - firstSeq);
    firstSeq = seq - 10;
  }
  assert.ok((sizes[3] as number) < 1.5 * (sizes[0] as number), sizes.join(' '));
});

test.run();
