/**
 * Divides the keys of an import into transactions, for `quorate import` and the console.
 *
 * Invariants: the keys keep their order, and no batch has a key twice, which a transaction could
 * not write.
 */

import { byteText } from '../../../core/base/text/byte-text.ts';
import { mebibyte } from '../../../core/base/text/units.ts';

/** Limits of a transaction, so that other clients wait only for milliseconds. A larger key is
 * written alone. */
const batchKeysMax = 500;
const batchBytesMax = mebibyte;

/** A key with its value, as bytes or as strings with one character per byte. */
type Sized = Readonly<Record<'key' | 'value', Uint8Array | string>>;

/** Groups keys into batches, and reads only as fast as the batches are taken. If `pairs` throws,
 * this yields the keys before the error, and then throws it too. */
export async function* batchesOf<Pair extends Sized>(
  pairs: AsyncIterable<Pair> | Iterable<Pair>,
): AsyncGenerator<readonly Pair[], void, undefined> {
  const batch = new Map<string, Pair>();
  let bytes = 0;
  try {
    for await (const pair of pairs) {
      const { key, value } = pair;
      const [name, size] = [
        typeof key === 'string' ? key : byteText(key),
        key.length + value.length,
      ];
      const isFull = batch.size >= batchKeysMax || bytes + size > batchBytesMax;
      if (batch.size > 0 && (isFull || batch.has(name))) {
        yield [...batch.values()];
        batch.clear();
        bytes = 0;
      }
      batch.set(name, pair);
      bytes += size;
    }
  } catch (error) {
    if (batch.size > 0) yield [...batch.values()];
    throw error;
  }
  if (batch.size > 0) yield [...batch.values()];
}
