/**
 * Measures, joins and trims byte arrays, without Node's `Buffer`.
 */

/** Bytes of all parts together. */
export function lengthOf(parts: readonly { readonly length: number }[]): number {
  let sum = 0;
  for (const { length } of parts) sum += length;
  return sum;
}

/** The parts in one array. A single part is returned itself, not copied. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) return parts[0] as Uint8Array;
  const all = new Uint8Array(lengthOf(parts));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

/** Returns `view`, or a copy of it if its underlying buffer is more than twice as long. A small
 * view that is kept would otherwise keep the whole buffer in memory. */
export function trimBuffer(view: Uint8Array): Uint8Array {
  return view.length * 2 >= view.buffer.byteLength ? view : new Uint8Array(view);
}
