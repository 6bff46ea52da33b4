/**
 * Which known name was meant by one that is not known.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { nearName } from '../../../../../src/core/base/text/near-name.ts';

const known = [
  'timeoutMillis',
  'signal',
  'lease',
  'prevKv',
  'expectedModRevision',
  'bytesMax',
  'ageMillisMax',
  'consistency',
];

const meant: readonly (readonly [string, string | null])[] = [
  ['expectedRevision', 'expectedModRevision'],
  ['expectedmodrevision', 'expectedModRevision'],
  ['timeout', 'timeoutMillis'],
  ['timeoutMs', 'timeoutMillis'],
  ['leaseId', 'lease'],
  ['maxBytes', 'bytesMax'],
  ['max_bytes', 'bytesMax'],
  ['maxAge', 'ageMillisMax'],
  ['consitency', 'consistency'],
  ['colour', null],
  ['x', null],
  ['', null],
  ['lease'.repeat(1000), null],
];

for (const [name, expected] of meant) {
  test(`"${name.slice(0, 30)}" is meant to be ${expected}`, () => {
    assert.is(nearName(name, known), expected);
  });
}

test('nothing is near where nothing is known', () => {
  assert.is(nearName('lease', []), null);
});

test.run();
