/**
 * What the tests of the store share: random rows, and the port's callbacks as promises.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Rng } from '../../../src/core/base/rng.ts';
import type { RowChanges, RowReader, Store, StoreError } from '../../../src/core/base/store.ts';
import { segmentLength } from '../../../src/core/storage/store/row-trie.ts';

/** A change of a row. */
export type Change = readonly [key: string, value: Uint8Array | null];

/** All keys. */
export const everything = { from: '', end: null };

let root: string | undefined;

/** An empty directory, which is removed when the process ends. */
export function newDirectory(): string {
  if (root === undefined) {
    const made = mkdtempSync(join(tmpdir(), 'quorate-rows-'));
    process.on('exit', () => rmSync(made, { recursive: true, force: true }));
    root = made;
  }
  return mkdtempSync(join(root, 'store-'));
}

/** Writes a batch, and returns its error. */
export function tryWrite(store: Store, changes: RowChanges): Promise<StoreError | null> {
  return new Promise((resolve) => store.write(changes, resolve));
}

/** Writes a batch, which must succeed. */
export async function write(store: Store, changes: RowChanges): Promise<void> {
  assert.equal(await tryWrite(store, changes), null);
}

/** Closes a store. */
export function close(store: Store): Promise<void> {
  return new Promise((resolve) => store.close(resolve));
}

/** A value whose bytes depend on `seed` and on their position. */
export function testValue(seed: number, length: number): Uint8Array {
  return new Uint8Array(Buffer.alloc(length, `${seed};`));
}

/** Rows with the keys `prefix` + number, in order. A `length` of null deletes them. */
export function numbered(prefix: string, count: number, length: number | null, seed = 0): Change[] {
  return Array.from({ length: count }, (_, i) => [
    prefix + String(i).padStart(7, '0'),
    length === null ? null : testValue(seed + i, length),
  ]);
}

/** Keys often share a long prefix, and end near the end of a segment. */
export function randomKey(rng: Rng): string {
  const letter = (): string => '\x00\x01ab\xff'.charAt(rng.below(5));
  let key = '';
  for (let segments = rng.below(3) === 0 ? rng.between(1, 3) : 0; segments > 0; segments--) {
    key += (rng.below(2) === 0 ? 'a' : '\xff').repeat(segmentLength - 1);
    if (segments > 1) key += letter();
  }
  for (let letters = rng.below(5); letters > 0 || key === ''; letters--) key += letter();
  return key;
}

/** A batch with values of all sizes that the store treats differently. */
export function randomBatch(rng: Rng, rows: number, deletedPercent: number): Change[] {
  const keys = new Set(Array.from({ length: rows }, () => randomKey(rng)));
  return [...keys].sort().map((key) => {
    const length = [0, 1, 30, 300, 300, 2100, 4000, 4001, 8144, 20_000][rng.below(10)] ?? 0;
    return [key, rng.below(100) < deletedPercent ? null : testValue(rng.uint32(), length)];
  });
}

/** The first `limit` rows of a scan, each as one text. */
export function scanned(
  reader: RowReader,
  span: Parameters<RowReader['scan']>[0] = everything,
  direction: 'ascending' | 'descending' = 'ascending',
  limit = Number.POSITIVE_INFINITY,
): string[] {
  const rows: [string, Uint8Array][] = [];
  reader.scan(span, direction, (key, value) => rows.push([key, value]) < limit);
  return rows.map(([key, value]) => `${key}=${text(value)}`);
}

/** A value as a text, which is faster to compare. */
export function text(value: Uint8Array | null): string | null {
  return value && Buffer.from(value.buffer, value.byteOffset, value.length).toString('latin1');
}

/** Compares long lists without printing them. */
export function assertSame(actual: readonly string[], expected: readonly string[]): void {
  assert.is(actual.length, expected.length, 'the number of rows differs');
  const first = actual.findIndex((row, i) => row !== expected[i]);
  assert.is(first, -1, `row ${first} differs`);
}
