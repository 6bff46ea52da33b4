/**
 * Protocol Buffers (proto3). Tables of fields describe messages; their types, their encoding and
 * their decoding follow from these.
 *
 * When a message is read, a missing field gets its default: 0, '', no bytes, false, an empty list,
 * or undefined for a message. Fields with their default are not written. Unknown fields are
 * skipped. Source: protobuf.dev, "Encoding".
 */

import { joinBytes } from '../base/join-bytes.js';
import { decodeUtf8, encodeUtf8, utf8Length } from '../base/utf8.js';

/** The encoding of a field. `number` and `id` have 64 bits. */
type Kind = 'number' | 'id' | 'enum' | 'bool' | 'string' | 'bytes' | 'message';

/** A field of a message. `T` is the type of its value. */
export interface Field<T> {
  readonly number: number;
  readonly kind: Kind;
  /** Type of a `message` field. A function, because messages may contain themselves. */
  readonly type: (() => MessageType) | null;
  /** Names of the values 0, 1, 2, … of an `enum` field. */
  readonly valueNames?: readonly string[];
  /** JSON has such a number as it is, and one of 64 bits as a string. */
  readonly has32Bits?: true;
  readonly isRepeated: boolean;
  /** Value of a missing field. Undefined: the field is optional, and default values are written. */
  readonly initial: T;
}

/** The fields of a message by their names in the `.proto` file. */
export type Fields = Readonly<Record<string, Field<unknown>>>;

/** The value of a message with these fields, as `decode` returns it. */
export type MessageOf<F extends Fields> = {
  readonly [K in keyof F]: F[K] extends Field<infer T> ? T : never;
};

/** A field with its name. All entries have one shape, which makes access to them fast. */
interface Entry extends Omit<Field<unknown>, 'valueNames'> {
  readonly name: string;
  readonly isVarint: boolean;
}

function entryOf([name, field]: [string, Field<unknown>]): Entry {
  const { number, kind, type, isRepeated, initial } = field;
  const isVarint = kind !== 'string' && kind !== 'bytes' && kind !== 'message';
  return { name, number, kind, type, isRepeated, initial, isVarint };
}

/** A description of a message. */
export class MessageType<F extends Fields = Fields> {
  readonly fields: F;
  readonly names: readonly string[];
  /** The fields by rising number. */
  readonly entries: readonly Entry[];
  readonly byNumber: readonly (Entry | undefined)[];
  /** A message without fields, as `decode` returns it. */
  readonly empty: Readonly<Record<string, unknown>>;

  constructor(fields: F) {
    this.fields = fields;
    this.entries = Object.entries(fields)
      .map(entryOf)
      .sort((a, b) => a.number - b.number);
    this.names = this.entries.map(({ name }) => name);
    const byNumber: Entry[] = [];
    for (const entry of this.entries) byNumber[entry.number] = entry;
    this.byNumber = byNumber;
    this.empty = Object.fromEntries(this.entries.map(({ name, initial }) => [name, initial]));
  }
}

/** The value of a message type. */
export type ValueOf<M> = M extends MessageType<infer F> ? MessageOf<F> : never;

function scalar<T>(kind: Kind, initial: T): (number: number) => Field<T> {
  return (number) => ({ number, kind, type: null, isRepeated: false, initial });
}

/** `int64` or `uint64`. Beyond 2^53 the number is rounded. */
export const int = scalar('number', 0);

/** `uint32`. */
export function uint32(number: number): Field<number> {
  return { ...int(number), has32Bits: true };
}

/** `int64` or `uint64` without rounding: a bigint outside ±2^53. */
export const id = scalar<number | bigint>('id', 0);
/** `bool`. */
export const bool = scalar('bool', false);

/** `string`, in UTF-8. */
export const string = scalar('string', '');

/** `bytes`. */
export const bytes = scalar<Uint8Array>('bytes', new Uint8Array(0));

/** An enum whose values are 0, 1, 2, … */
export function enumeration(number: number, valueNames: readonly string[]): Field<number> {
  return { ...scalar('enum', 0)(number), valueNames };
}

/** A field that contains a message. */
export function message<F extends Fields>(
  number: number,
  type: MessageType<F>,
): Field<MessageOf<F> | undefined> {
  return recursive(number, () => type);
}

/** A field with a message that is described later, because it may contain this one. */
export function recursive<T>(number: number, type: () => MessageType): Field<T | undefined> {
  return { number, kind: 'message', type, isRepeated: false, initial: undefined };
}

/** A list of such fields. */
export function repeated<T>(field: Field<T>): Field<readonly NonNullable<T>[]> {
  return { ...field, isRepeated: true, initial: [] };
}

/** A field whose presence matters, such as one of a `oneof`. */
export function optional<T>(field: Field<T>): Field<T | undefined> {
  return { ...field, initial: undefined };
}

/** The bytes are not a valid message of the requested type. */
export class ProtobufError extends Error {
  override readonly name = 'ProtobufError';
}

/** Deepest nesting of messages: limits the use of the stack. */
const depthMax = 64;

const two32 = 2 ** 32;

/** Wire types. */
const wire = { varint: 0, fixed64: 1, length: 2, fixed32: 5 } as const;

/**
 * Decodes a message. Its `bytes` fields are views of the input.
 * @throws ProtobufError when it is malformed.
 */
export function decode<F extends Fields>(
  type: MessageType<F>,
  input: Uint8Array,
  start = 0,
  end: number = input.length,
): MessageOf<F> {
  return new Reader(input).message(type, start, end, 0) as MessageOf<F>;
}

class Reader {
  readonly #bytes: Uint8Array;
  #at = 0;
  /** The upper 32 bits of the last varint. */
  #high = 0;

  constructor(input: Uint8Array) {
    this.#bytes = input;
  }

  message(type: MessageType, start: number, end: number, depth: number): Record<string, unknown> {
    if (depth > depthMax) throw new ProtobufError('too many messages within one another');
    const value: Record<string, unknown> = { ...type.empty };
    this.#at = start;
    while (this.#at < end) {
      const tag = this.#varint(end);
      const entry = type.byNumber[tag >>> 3];
      if (entry === undefined) this.#skip(tag & 7, end);
      else this.#field(value, entry, tag & 7, end, depth);
    }
    return value;
  }

  #field(
    value: Record<string, unknown>,
    field: Entry,
    wireType: number,
    end: number,
    depth: number,
  ): void {
    const { name, isVarint } = field;
    const isPacked = isVarint && field.isRepeated && wireType === wire.length;
    if (wireType !== (isVarint ? wire.varint : wire.length) && !isPacked) {
      throw new ProtobufError(`field ${name} has wire type ${wireType}`);
    }
    if (!field.isRepeated) {
      value[name] = this.#value(field, end, depth);
      return;
    }
    // The initial list is shared by all messages.
    let list = value[name] as unknown[];
    if (list === field.initial) {
      list = [];
      value[name] = list;
    }
    if (!isPacked) {
      list.push(this.#value(field, end, depth));
      return;
    }
    const last = this.#length(end) + this.#at;
    while (this.#at < last) list.push(this.#value(field, last, depth));
  }

  #value({ kind, type, name }: Entry, end: number, depth: number): unknown {
    if (kind === 'number' || kind === 'enum') return this.#signed(end);
    if (kind === 'bool') return this.#varint(end) !== 0 || this.#high !== 0;
    if (kind === 'id') {
      const low = this.#varint(end);
      const number = (this.#high | 0) * two32 + low;
      if (Number.isSafeInteger(number)) return number;
      return BigInt.asIntN(64, (BigInt(this.#high) << 32n) | BigInt(low));
    }
    const length = this.#length(end);
    const start = this.#at;
    const last = start + length;
    if (kind === 'message') {
      const inner = this.message((type as () => MessageType)(), start, last, depth + 1);
      if (this.#at !== last) throw new ProtobufError(`field ${name} is cut off`);
      return inner;
    }
    this.#at = last;
    if (kind === 'bytes') return this.#bytes.subarray(start, last);
    const text = decodeUtf8(this.#bytes, start, last);
    if (text === null) throw new ProtobufError(`field ${name} is not valid UTF-8`);
    return text;
  }

  #signed(end: number): number {
    const low = this.#varint(end);
    return (this.#high | 0) * two32 + low;
  }

  #length(end: number): number {
    const length = this.#varint(end);
    if (this.#high !== 0 || length > end - this.#at) throw cutOff();
    return length;
  }

  /** Returns the lower 32 bits of a varint; `#high` has the upper ones. */
  #varint(end: number): number {
    let low = 0;
    this.#high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.#at >= end) throw cutOff();
      const byte = this.#bytes[this.#at++] as number;
      const bits = byte & 0x7f;
      if (shift < 28) low |= bits << shift;
      else if (shift === 28) {
        low |= bits << 28;
        this.#high = bits >>> 4;
      } else this.#high |= bits << (shift - 32);
      if (byte < 0x80) {
        this.#high >>>= 0;
        return low >>> 0;
      }
    }
    throw new ProtobufError('a number of more than 10 bytes');
  }

  #skip(wireType: number, end: number): void {
    if (wireType === wire.varint) this.#varint(end);
    else if (wireType === wire.length) {
      const length = this.#length(end);
      this.#at += length;
    } else if (wireType === wire.fixed64) this.#at += 8;
    else if (wireType === wire.fixed32) this.#at += 4;
    else throw new ProtobufError(`wire type ${wireType}`);
    if (this.#at > end) throw cutOff();
  }
}

function cutOff(): ProtobufError {
  return new ProtobufError('the message is cut off');
}

/** A message to write. Fields with their defaults may be omitted. */
export type Writable<F extends Fields> = {
  readonly [K in keyof F]?: F[K] extends Field<infer T> ? WritableValue<T> : never;
};
type WritableValue<T> = T extends Uint8Array | string | number | bigint | boolean | undefined
  ? T
  : T extends readonly (infer U)[]
    ? readonly WritableValue<U>[]
    : { readonly [K in keyof T]?: WritableValue<T[K]> };

const slabBytes = 32 * 1024;

/** Fewer bytes are copied faster by a loop than by a call. */
const loopBytesMax = 24;

/** Most bytes of a varint. */
const varintBytesMax = 10;

/**
 * Writes messages from their end to their start, so that the length of a nested message is known
 * when it is needed. Small messages share a slab, and a large one spans several. Written bytes are
 * never overwritten or moved.
 */
export class ProtobufWriter {
  #slab = new Uint8Array(slabBytes);
  /** Start of the written bytes in the slab. */
  #at = slabBytes;
  /** End of the message that is being written, or of its part in this slab. */
  #end = slabBytes;
  /** Its parts in earlier slabs, the last part first, and their bytes. */
  #parts: Uint8Array[] = [];
  #partsBytes = 0;

  /** Encodes a message, after `headBytes` free bytes for the caller. */
  encode<F extends Fields>(type: MessageType<F>, value: Writable<F>, headBytes = 0): Uint8Array {
    return joinBytes(this.encodeParts(type, value, headBytes));
  }

  /** The same in one or more parts, which saves a copy. The first part has all free bytes. */
  encodeParts<F extends Fields>(
    type: MessageType<F>,
    value: Writable<F>,
    headBytes = 0,
  ): Uint8Array[] {
    this.#end = this.#at;
    this.#parts = [];
    this.#partsBytes = 0;
    this.#message(type, value as Readonly<Record<string, unknown>>);
    this.#reserve(headBytes);
    this.#at -= headBytes;
    const parts = this.#parts;
    this.#parts = [];
    parts.push(this.#slab.subarray(this.#at, this.#end));
    // The slab of a large value is not kept for the next messages.
    if (this.#slab.length > slabBytes) this.#begin(slabBytes);
    return parts.reverse();
  }

  /** Bytes of the message so far. */
  get #written(): number {
    return this.#partsBytes + this.#end - this.#at;
  }

  #message({ entries }: MessageType, value: Readonly<Record<string, unknown>>): void {
    for (let i = entries.length - 1; i >= 0; i--) {
      const entry = entries[i] as Entry;
      const of = value[entry.name];
      if (of === undefined) continue;
      if (entry.isRepeated) {
        const list = of as readonly unknown[];
        for (let item = list.length - 1; item >= 0; item--) this.#field(entry, list[item]);
      } else if (!isDefault(entry, of)) this.#field(entry, of);
    }
  }

  #field({ kind, number, type, isVarint }: Entry, value: unknown): void {
    if (isVarint) {
      if (typeof value === 'boolean') this.#varint(value ? 1 : 0, 0);
      else this.#integer(value as number | bigint);
      this.#varint(number * 8 + wire.varint, 0);
      return;
    }
    const before = this.#written;
    if (kind === 'bytes') this.#bytes(value as Uint8Array);
    else if (kind === 'string') {
      const length = utf8Length(value as string);
      this.#reserve(length);
      this.#at -= length;
      encodeUtf8(value as string, this.#slab, this.#at);
    } else this.#message((type as () => MessageType)(), value as Readonly<Record<string, unknown>>);
    this.#varint(this.#written - before, 0);
    this.#varint(number * 8 + wire.length, 0);
  }

  #bytes(content: Uint8Array): void {
    const { length } = content;
    this.#reserve(length);
    this.#at -= length;
    if (length > loopBytesMax) this.#slab.set(content, this.#at);
    else for (let i = 0; i < length; i++) this.#slab[this.#at + i] = content[i] as number;
  }

  /** Negative numbers take ten bytes, as two's complement of 64 bits. */
  #integer(value: number | bigint): void {
    if (typeof value === 'number') this.#varint(value >>> 0, Math.floor(value / two32) >>> 0);
    else this.#varint(Number(BigInt.asUintN(32, value)), Number(BigInt.asUintN(32, value >> 32n)));
  }

  /** Writes a number, given by its lower and upper 32 bits. */
  #varint(low: number, high: number): void {
    this.#reserve(varintBytesMax);
    const slab = this.#slab;
    const bits = high === 0 ? 32 - Math.clz32(low | 1) : 64 - Math.clz32(high);
    const last = this.#at - 1;
    this.#at -= ((bits + 6) / 7) | 0;
    let lower = low;
    let upper = high;
    for (let at = this.#at; at < last; at++) {
      slab[at] = (lower & 0x7f) | 0x80;
      lower = (lower >>> 7) | (upper << 25);
      upper >>>= 7;
    }
    slab[last] = lower;
  }

  /** Makes space before the written bytes, in a new slab if necessary. */
  #reserve(count: number): void {
    if (this.#at >= count) return;
    if (this.#at < this.#end) this.#parts.push(this.#slab.subarray(this.#at, this.#end));
    this.#partsBytes = this.#written;
    this.#begin(Math.max(slabBytes, count));
  }

  #begin(bytes: number): void {
    this.#slab = new Uint8Array(bytes);
    this.#at = bytes;
    this.#end = bytes;
  }
}

function isDefault({ kind, initial }: Entry, value: unknown): boolean {
  if (initial === undefined) return false;
  if (kind === 'bytes') return (value as Uint8Array).length === 0;
  return value === initial || value === 0n;
}
