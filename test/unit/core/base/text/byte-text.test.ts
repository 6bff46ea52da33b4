/**
 * Keys as strings: every byte comes back, and their order is that of the bytes.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { compareBytes } from '../../../../../src/core/base/byte-order.ts';
import { byteText, textBytes } from '../../../../../src/core/base/text/byte-text.ts';

test('every byte comes back, whatever the length', () => {
  for (const length of [0, 1, 255, 4096, 4097, 10_000]) {
    const bytes = Uint8Array.from({ length }, (_, i) => (i * 7) % 256);
    const text = byteText(bytes);
    assert.is(text.length, length);
    assert.equal(textBytes(text), bytes);
  }
});

test('texts stand in the order of their bytes', () => {
  const keys = [[], [0], [0, 0], [1], [0x7f], [0x80], [0xc3, 0xa9], [0xff], [0xff, 0]];
  for (const a of keys) {
    for (const b of keys) {
      const [one, two] = [Uint8Array.from(a), Uint8Array.from(b)];
      assert.is(byteText(one) < byteText(two), compareBytes(one, two) < 0, `${a} and ${b}`);
    }
  }
});

test.run();
