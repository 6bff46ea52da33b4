/**
 * The little of Protocol Buffers that the few messages to etcd need: fields of bytes and numbers,
 * written one behind the other and read back by their numbers.
 */

const kind = { number: 0, bytes: 2 } as const;

/** A field of a message: its number and what it holds. */
export type Field = readonly [number: number, value: Uint8Array | string | number];

/** The bytes of a message. */
export function encodeFields(fields: readonly Field[]): Uint8Array {
  const parts = fields.flatMap(([number, value]) => {
    if (typeof value === 'number') return [varint((number << 3) | kind.number), varint(value)];
    const bytes = typeof value === 'string' ? Buffer.from(value) : value;
    return [varint((number << 3) | kind.bytes), varint(bytes.length), bytes];
  });
  return Buffer.concat(parts);
}

/** The fields of a message, each with its last value. @throws Error for other kinds of fields. */
export function decodeFields(bytes: Uint8Array): ReadonlyMap<number, Uint8Array | bigint> {
  return new Map(fieldsOf(bytes));
}

/** The same in their order, with each value of a repeated one. */
export function* fieldsOf(bytes: Uint8Array): Generator<readonly [number, Uint8Array | bigint]> {
  let at = 0;
  const next = (): bigint => {
    let value = 0n;
    for (let shift = 0n; ; shift += 7n) {
      const byte = bytes[at++] ?? 0;
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
  };
  while (at < bytes.length) {
    const tag = Number(next());
    const number = tag >> 3;
    if ((tag & 7) === kind.number) {
      yield [number, next()];
    } else if ((tag & 7) === kind.bytes) {
      const length = Number(next());
      yield [number, bytes.subarray(at, at + length)];
      at += length;
    } else {
      throw new Error(`field ${number} is of kind ${tag & 7}`);
    }
  }
}

/** @param value whole, at most 2^53. */
function varint(value: number): Uint8Array {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes.push((rest % 0x80) | 0x80);
  bytes.push(rest);
  return Uint8Array.from(bytes);
}
