/**
 * UTF-8: lengths, positions, strict decoding, and the memory of decoded text.
 */

// own process: it measures the memory

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  decodeUtf8,
  encodeUtf8,
  utf8Bytes,
  utf8Length,
} from '../../../../../src/core/base/text/utf8.ts';

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

test('strings of all lengths of sequence are encoded as the platform does', () => {
  const lone = ['\ud800', 'a\udc00b', '\udfff\ud800', 'x\ud83d'];
  const rows = [
    '',
    'plain',
    'é',
    'ß€',
    '😀',
    'a😀b€c',
    '\u0000\u007f\u0080\u07ff\u0800\uffff',
    ...lone,
  ];
  for (const text of rows) {
    const expected = encoder.encode(text);
    assert.equal([...utf8Bytes(text)], [...expected], JSON.stringify(text));
    assert.is(utf8Length(text), expected.length);
    assert.is(decodeUtf8(expected), decoder.decode(expected));
  }
  const long = 'abc€😀'.repeat(5000);
  assert.is(decodeUtf8(utf8Bytes(long)), long);
});

test('ill-formed bytes are rejected, and a byte order mark is kept', () => {
  const illFormed = {
    overlong: [0xc0, 0xaf],
    surrogate: [0xed, 0xa0, 0x80],
    'above U+10FFFF': [0xf4, 0x90, 0x80, 0x80],
    truncated: [0xe2, 0x82],
    'continuation alone': [0x80],
  };
  for (const [name, bytes] of Object.entries(illFormed)) {
    assert.is(decodeUtf8(Uint8Array.from(bytes)), null, name);
    assert.is(decodeUtf8(Uint8Array.of(0x61)), 'a', `${name} affects the next call`);
  }
  assert.is(decodeUtf8(Uint8Array.of(0xef, 0xbb, 0xbf, 0x61)), '\ufeffa');
});

test('text is written at a position, and the bytes around it stay', () => {
  const bytes = new Uint8Array(6).fill(7);
  assert.is(encodeUtf8('a€', bytes, 1), 5);
  assert.equal([...bytes], [7, 0x61, 0xe2, 0x82, 0xac, 7]);
});

test('decoded text that is not ASCII takes about as much heap as its bytes', () => {
  const bytes = utf8Bytes('я'.repeat(4000));
  const before = process.memoryUsage().heapUsed;
  const texts = Array.from({ length: 500 }, () => decodeUtf8(bytes));
  const ratio = (process.memoryUsage().heapUsed - before) / (texts.length * bytes.length);
  assert.ok(ratio < 2, `${ratio.toFixed(1)} times its bytes`);
});

test('only the bytes asked for are read', () => {
  assert.is(decodeUtf8(utf8Bytes('a€b'), 1, 4), '€');
  assert.is(decodeUtf8(utf8Bytes('a€b'), 1, 3), null);
});

test.run();
