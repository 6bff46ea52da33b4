/**
 * Reads the bytes of values, keys and records as text or JSON. Calls accept text themselves, so
 * writing needs only `JSON.stringify`.
 */

/** The decoder keeps a byte order mark, so that text comes back exactly as it was written. */
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Reads bytes as text.
 * @throws TypeError if they are not UTF-8.
 * @example
 * for await (const record of client.follow()) console.log(asText(record.data));
 */
export function asText(bytes: Uint8Array): string;
/** Reads bytes as text, if there are any. Undefined stays undefined. */
export function asText(bytes: Uint8Array | undefined): string | undefined;
export function asText(bytes: Uint8Array | undefined): string | undefined {
  return bytes === undefined ? undefined : decode(bytes);
}

/**
 * Reads bytes as JSON.
 * @typeParam Value what the program expects. Nothing checks that
 * @throws TypeError if they are not UTF-8; SyntaxError if they are not JSON.
 * @example
 * const pair = await client.get('limits');
 * const limits = asJson(pair?.value) ?? { calls: 10 };
 */
export function asJson<Value = unknown>(bytes: Uint8Array): Value;
/** Reads bytes as JSON, if there are any. Undefined stays undefined. */
export function asJson<Value = unknown>(bytes: Uint8Array | undefined): Value | undefined;
export function asJson(bytes: Uint8Array | undefined): unknown {
  return bytes === undefined ? undefined : JSON.parse(decode(bytes));
}

function decode(bytes: Uint8Array): string {
  if (ArrayBuffer.isView(bytes)) return decoder.decode(bytes);
  throw new TypeError('asText and asJson take bytes, such as pair?.value or record.data');
}
