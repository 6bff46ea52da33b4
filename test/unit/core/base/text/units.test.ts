/**
 * Durations and sizes: what is read, and what is rejected.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  formatDuration,
  formatSize,
  mebibyte,
  parseDuration,
  parseSize,
} from '../../../../../src/core/base/text/units.ts';

test('a duration has a unit, unless the caller knows one', () => {
  const rows: readonly (readonly [string, number | null])[] = [
    ['0s', 0],
    ['500ms', 500],
    ['1.1s', 1100],
    ['10 s', null],
    ['1h30m', 5_400_000],
    ['1m30s500ms', 90_500],
    ['7d', 604_800_000],
    ...['', '5', 's', '-1s', '1S', '1M', '1h30', '1..5s', '6 hours', '0.1ms', '999999999999d'].map(
      (text) => [text, null] as const,
    ),
  ];
  for (const [text, millis] of rows) {
    assert.is(parseDuration(text), millis, text);
    if (millis !== null) assert.is(parseDuration(formatDuration(millis)), millis, text);
  }
  assert.equal([parseDuration('5', 1), parseDuration('1.5', 1000)], [5, 1500]);
  assert.is(parseDuration('5ms', 1000), 5);
});

test('a size is binary or decimal, and never a guess', () => {
  const rows: readonly (readonly [string, number | null])[] = [
    ['0', 0],
    ['1024', 1024],
    ['1e+09', 1e9],
    ['512B', 512],
    ['2GiB', 2 ** 31],
    ['2Gi', 2 ** 31],
    ['1.5 MiB', 1_572_864],
    ['2gb', 2e9],
    ['1kB', 1000],
    ['1TiB', 2 ** 40],
    ...['', 'MiB', '2G', '2iB', '-1', '0x10', '0.1', '1s', '99999TiB'].map(
      (text) => [text, null] as const,
    ),
  ];
  for (const [text, bytes] of rows) assert.is(parseSize(text), bytes, text);
  const inMebibytes = ['64', '2GiB', '1KiB'].map((text) => parseSize(text, mebibyte));
  assert.equal(inMebibytes, [64, 2048, null]);
});

test('a size is written in its largest whole unit', () => {
  for (const text of ['0', '100B', '1KiB', '1536KiB', '4MB', '4MiB', '10GB', '1000TB']) {
    assert.is(formatSize(parseSize(text) ?? -1), text);
  }
});

test.run();
