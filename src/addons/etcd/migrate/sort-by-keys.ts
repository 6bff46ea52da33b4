/**
 * Sorts keys that lie in one buffer, by their bytes. It is a radix sort from the first byte on, in
 * which the engine sorts plain numbers. A function that compares two keys would read each key
 * about twenty times, from memory that is in no cache.
 */

/** Each sorted number has a digit of three bytes in its upper 27 bits, and an index in its lower 26
 * bits. A byte takes 9 bits, so that the end of a key sorts before the byte 0. */
const digitBytes = 3;
const indexes = 2 ** 26;

/**
 * Sorts the offsets of different keys in place. There must be fewer than 2²⁶.
 * @param lengthAt returns the length of the key at an offset in `bytes`
 */
export function sortByKeys(
  keysAt: Int32Array,
  bytes: Uint8Array,
  lengthAt: (keyAt: number) => number,
): void {
  const numbers = new Float64Array(keysAt.length);
  const unsorted = new Int32Array(keysAt.length);
  /** The ranges of `keysAt` that are not sorted yet. Their keys agree in `known` bytes. */
  const groups = keysAt.length > 1 ? [{ from: 0, end: keysAt.length, known: 0 }] : [];
  for (let group = groups.pop(); group !== undefined; group = groups.pop()) {
    const { from, end, known } = group;
    const first = keysAt[from] as number;
    let common = lengthAt(first);
    for (let index = from + 1; index < end && common > known; index++) {
      const keyAt = keysAt[index] as number;
      const most = Math.min(common, lengthAt(keyAt));
      common = known;
      while (common < most && bytes[keyAt + common] === bytes[first + common]) common += 1;
    }
    for (let index = from; index < end; index++) {
      const keyAt = keysAt[index] as number;
      unsorted[index] = keyAt;
      numbers[index] = digitOf(bytes, keyAt + common, keyAt + lengthAt(keyAt)) * indexes + index;
    }
    numbers.subarray(from, end).sort();
    for (let index = from, equalFrom = from; index < end; index++) {
      const digit = Math.floor((numbers[index] as number) / indexes);
      keysAt[index] = unsorted[(numbers[index] as number) - digit * indexes] as number;
      if (index + 1 < end && (numbers[index + 1] as number) < (digit + 1) * indexes) continue;
      if (index > equalFrom)
        groups.push({ from: equalFrom, end: index + 1, known: common + digitBytes });
      equalFrom = index + 1;
    }
  }
}

/** The digit that begins at `from`, in a key that ends at `end`. */
function digitOf(bytes: Uint8Array, from: number, end: number): number {
  let digit = 0;
  for (let at = from; at < from + digitBytes; at++) {
    digit = (digit << 9) | (at < end ? (bytes[at] as number) + 1 : 0);
  }
  return digit;
}
