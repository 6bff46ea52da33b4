/**
 * How the console turns values, their differences and leases into text.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { leaseWarnings } from '../../../../src/addons/console/page/lease-warnings.ts';
import {
  fieldBytes,
  fieldText,
  isPlainText,
  lineEndOf,
  returnSign,
  shown,
} from '../../../../src/addons/console/page/text.ts';
import { differenceOf } from '../../../../src/addons/console/page/value-text.ts';
import { utf8Text } from '../../../../src/core/base/text/byte-text.ts';
import { sizeText } from '../../../../src/core/base/text/units.ts';

test('invisible characters are escaped, unless ordinary text needs them', () => {
  const scotland = '🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}';
  const emoji = [
    '👨\u200d👩\u200d👧',
    '👩🏽\u200d💻',
    '🏳\ufe0f\u200d🌈',
    '🏴\u200d☠\ufe0f',
    scotland,
  ];
  for (const text of [...emoji, 'می\u200cخواهم', 'क्\u200dष', 'שלום\u200f!']) {
    assert.is(shown(utf8Text(text)), text);
  }
  for (const [text, expected] of [
    ['ad\u200dmin', 'ad\\u{200d}min'],
    ['e\u0301\u200c', 'e\u0301\\u{200c}'],
    ['a\u200f1', 'a\\u{200f}1'],
    ['م\u202eb', 'م\\u{202e}b'],
    ['م\u200c\u200c', 'م\u200c\\u{200c}'],
    ['a\u{e0067}\0', 'a\\u{e0067}\\x00'],
  ] as const) {
    assert.is(shown(utf8Text(text)), expected);
  }
});

test('a text field gives back the bytes that it got, however their lines end', () => {
  const parts = ['', 'é', '\n', '\r', '\r\n', returnSign];
  const texts = parts.flatMap((a) => parts.flatMap((b) => parts.map((c) => utf8Text(a + b + c))));
  for (const bytes of texts.filter(isPlainText)) {
    assert.not.match(fieldText(bytes), '\r');
    assert.is(fieldBytes(fieldText(bytes), lineEndOf(bytes)), bytes);
  }
  const others = ['a\r\nb\n', 'a\rb', utf8Text(`${returnSign}\r`), 'a\0', '\xff'];
  assert.equal(others.map(isPlainText), [true, true, false, false, false]);
});

function changes(before: string, after: string): readonly string[] {
  return differenceOf(before, after).flatMap(([sign, lines]) =>
    sign === ' ' ? [] : lines.map((line) => sign + line.replace(/ {2,}/g, ' ')),
  );
}

test('a difference shows each change, also an invisible one', () => {
  const long = '\0'.repeat(100_000);
  const rows: readonly (readonly [string, string, ...string[]])[] = [
    ['a', 'a\n', '+(a line break at the end)'],
    ['a\n', 'a\n\n', '+'],
    ['{"a":1}\n', '{"a":2}', '− "a": 1', '+ "a": 2', '−(a line break at the end)'],
    ['{"a":1}', '{"a": 1}', '−{"a":1}', '+{"a": 1}'],
    ['a', 'a ', '−a', '+a\\x20'],
    ['a\r\nb\r\n', 'a\r\nc\r\n', '−b', '+c'],
    ['a\nb', 'a\r\nb', '−a', '+a\\x0d'],
    ['', 'a', '+a'],
    [`${long}a`, `${long}b`, '−186a0 61 a', '+186a0 62 b'],
  ];
  for (const [before, after, ...expected] of rows) assert.equal(changes(before, after), expected);
  assert.is(changes(`a${long}a`, `b${long}b`).length, 4);
  assert.match(String(differenceOf(long, long.replaceAll('\0', '\x01')).at(-1)), '4,202 more');
});

test('any two unequal short values have a changed line', () => {
  const parts = ['', 'a', ' ', '\n', '\r', '\r\n', '\0', '[]'];
  const values = new Set(parts.flatMap((one) => parts.map((other) => one + other)));
  for (const before of values) {
    for (const after of values) {
      assert.is(
        changes(before, after).length > 0,
        before !== after,
        JSON.stringify([before, after]),
      );
    }
  }
});

test('the keys of locks are known in each protocol, also without a lease', () => {
  const rows = [
    ['keys', 'plain', '0', ''],
    ['keys', 'service/a', '255', 'lease'],
    ['keys', 'jobs/ff', '255', 'lease,lock'],
    ['keys', 'lock/a//0000000000000001', '0', 'lock'],
    ['keys', 'shards/rooms//shard/3', '7', 'lease,lock'],
    ['znodes', '/locks/lock-0000000004', '7', 'lease,lock'],
    ['znodes', '/queue/item-0000000004', '0', ''],
  ] as const;
  for (const [space, key, lease, expected] of rows) {
    const warnings = leaseWarnings(space, 'Delete', [{ key, lease }]);
    const kinds = warnings.map((text) => (text.includes('will not come back') ? 'lease' : 'lock'));
    assert.is(String(kinds), expected, key);
  }
});

test('one byte is singular', () => {
  assert.equal([0, 1, 1.2, 2].map(sizeText), ['0 bytes', '1 byte', '1 byte', '2 bytes']);
});

test.run();
