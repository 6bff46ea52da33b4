/**
 * UTF-8, by the platform's TextEncoder and TextDecoder. Source: WHATWG Encoding Standard.
 */

// This folder is compiled without the types of Node and the DOM, to keep I/O out of it. TextEncoder
// and TextDecoder do no I/O, so they are declared by hand.
declare const TextEncoder: new () => {
  encodeInto(text: string, into: Uint8Array): { readonly read: number; readonly written: number };
};
declare const TextDecoder: new (
  encoding: 'utf-8',
  options: { fatal: boolean; ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };

const encoder = new TextEncoder();
// With `ignoreBOM`, a leading U+FEFF stays a part of the text.
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** ASCII up to this length is converted by a loop, which is faster than a call of the platform. V8
 * would keep a longer text as a chain of its pieces. */
const shortMax = 12;

/** The length of `text` in UTF-8, bytes. TextEncoder cannot count without encoding. */
export function utf8Length(text: string): number {
  let bytes = text.length;
  for (let i = 0; i < text.length; i++) {
    const point = text.codePointAt(i) as number;
    if (point >= 0x80) bytes += point < 0x800 ? 1 : 2;
    // A surrogate pair is two UTF-16 units. Its four bytes are counted, so skip the second unit.
    if (point > 0xffff) i++;
  }
  return bytes;
}

/**
 * Writes `text` into `into` from `position`. There must be space for `utf8Length(text)` bytes. A
 * lone surrogate becomes U+FFFD.
 * @returns the position after the last byte written.
 */
export function encodeUtf8(text: string, into: Uint8Array, position: number): number {
  if (text.length <= shortMax) {
    let at = 0;
    for (; at < text.length && text.charCodeAt(at) < 0x80; at++) {
      into[position + at] = text.charCodeAt(at);
    }
    if (at === text.length) return position + at;
  }
  return position + encoder.encodeInto(text, into.subarray(position)).written;
}

/** Encodes `text` into a new array. A lone surrogate becomes U+FFFD. */
export function utf8Bytes(text: string): Uint8Array {
  // In Jest, the result of `encoder.encode` would not be an `instanceof Uint8Array`.
  const ascii = new Uint8Array(text.length);
  // Counting the bytes takes ten times as long as encoding them, and most text needs no count.
  if (encoder.encodeInto(text, ascii).read === text.length) return ascii;
  const bytes = new Uint8Array(utf8Length(text));
  encoder.encodeInto(text, bytes);
  return bytes;
}

/**
 * Decodes bytes start … end−1. Overlong forms, surrogates and broken sequences are never repaired,
 * so that different bytes never give the same text.
 * @returns null when they are not well-formed UTF-8.
 */
export function decodeUtf8(
  bytes: Uint8Array,
  start = 0,
  end: number = bytes.length,
): string | null {
  if (end - start <= shortMax && end <= bytes.length) {
    let [text, at] = ['', start];
    for (; at < end && (bytes[at] as number) < 0x80; at++) {
      text += String.fromCharCode(bytes[at] as number);
    }
    if (at === end) return text;
  }
  try {
    return decoder.decode(bytes.subarray(start, end));
  } catch {
    return null;
  }
}
