/**
 * Finding and cutting text in bytes.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { fromUtf8Text, utf8Text } from '../../../../../src/core/base/text/byte-text.ts';
import { excerpt, finderOf } from '../../../../../src/core/base/text/excerpts.ts';

test('letters match in either case, at their position in bytes, and match nothing else', () => {
  for (const [wanted, text, at] of [
    ['aB', 'xAb', 1],
    ['П', '😀', -1],
    ['П', 'İ😀п', 6],
    ['ÄS', 'äs', 0],
    ['ΟΣ', 'λογος', 6],
    ['東', '京東', 3],
    ['', 'a', 0],
  ] as const) {
    assert.is(finderOf(utf8Text(wanted))(utf8Text(text)), at, `${wanted} in ${text}`);
  }
});

test('an excerpt has whole characters wherever it is cut, and binary data stays as long', () => {
  const text = utf8Text('aж紀😀b');
  for (let from = -2; from <= text.length; from++) {
    for (let end = from; end <= text.length + 2; end++) {
      assert.ok('aж紀😀b'.includes(fromUtf8Text(excerpt(text, from, end))), `${from} to ${end}`);
    }
  }
  assert.is(excerpt('\x80'.repeat(20), 5, 15).length, 10);
});

test.run();
