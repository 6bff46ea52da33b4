/**
 * Encodes and decodes the messages of src/proto/schemas with their generated codecs. Adds what a
 * server needs for untrusted input: strict UTF-8, a limit on the objects of a request, and one
 * error type.
 */

import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { ByteParts, type Payload, partsOf } from '../base/encoding/byte-parts.ts';
import { joinBytes } from '../base/encoding/join-bytes.ts';
import { decodeUtf8 } from '../base/text/utf8.ts';

export type { Decoded } from '../base/decoded.ts';

/** The generated codec of a message. */
export interface MessageType<T = unknown> {
  encode(message: T, writer: BinaryWriter): BinaryWriter;
  decode(reader: BinaryReader): T;
  fromPartial(message: never): T;
}

type Scalar = Uint8Array | string | number | boolean | null | undefined;

/** A message to encode. Fields with their defaults may be omitted. */
export type Writable<T> = T extends bigint
  ? bigint | number
  : T extends Scalar
    ? T
    : T extends readonly (infer Item)[]
      ? readonly Writable<Item>[]
      : T extends { readonly $case: string; readonly value: unknown }
        ? { readonly $case: T['$case']; readonly value: Writable<T['value']> }
        : { readonly [K in keyof T]?: Writable<T[K]> | undefined };

/** The bytes are not a valid message of the requested type. */
export class ProtobufError extends Error {
  override readonly name = 'ProtobufError';
}

/** A message has a value that does not fit its field, such as a fraction for a whole number. */
export class EncodeError extends Error {
  override readonly name = 'EncodeError';
}

/** The most tags and lengths in a request. The limit is needed because two bytes can become an
 * object of several hundred bytes. The largest transaction (`txnOpsMax`) needs about 230,000. */
const requestFieldsMax = 300_000;

/** After a message above this size, the shared writer is replaced, bytes. A writer keeps the buffer
 * of its largest message, which is also why it is only held weakly. */
const sharedBytesMax = 4 * 1024 * 1024;

/** A protobuf writer with a fast path for 64-bit fields: most numbers are small, and need no
 * conversion to a bigint. */
class Writer extends BinaryWriter {
  override int64(value: string | number | bigint): this {
    return isUint32(value) ? this.uint32(value) : super.int64(value);
  }

  override uint64(value: string | number | bigint): this {
    return isUint32(value) ? this.uint32(value) : super.uint64(value);
  }
}

function isUint32(value: unknown): value is number {
  return typeof value === 'number' && value >>> 0 === value;
}

/** The property under which a message has its fields that are encoded already. */
const encodedFields = Symbol('encoded fields');

/** Adds fields that are encoded already to a message, and returns it. `encode` appends their bytes,
 * but only for the outermost message: see `embedded`. */
export function withEncoded<T extends object>(message: T, parts?: readonly Uint8Array[]): T {
  return parts === undefined ? message : Object.assign(message, { [encodedFields]: parts });
}

/** The fields that `withEncoded` has added to a message; undefined: there are none. */
export function encodedPartsOf(message: object): readonly Uint8Array[] | undefined {
  return (message as { readonly [encodedFields]?: readonly Uint8Array[] })[encodedFields];
}

/** Encodes the field with this number, whose value is an encoded message or other bytes. The value
 * is not copied. */
export function embedded(field: number, message: Payload): ByteParts {
  const head = new BinaryWriter().tag(field, WireType.LengthDelimited).uint32(message.length);
  return new ByteParts([head.finish(), ...partsOf(message)]);
}

let sharedWriter: WeakRef<Writer> | null = null;

/**
 * Encodes a message.
 * @param head bytes to put before the message
 * @throws EncodeError
 */
export function encode<T>(
  type: MessageType<T>,
  message: NoInfer<Writable<T>>,
  head?: Uint8Array,
): Uint8Array {
  const bytes = encodeOwnFields(type, message, head);
  const parts = encodedPartsOf(message as object);
  return parts === undefined ? bytes : joinBytes([bytes, ...parts]);
}

/** Like `encode`, but leaves out the fields that `withEncoded` has added. */
export function encodeOwnFields<T>(
  type: MessageType<T>,
  message: NoInfer<Writable<T>>,
  head?: Uint8Array,
): Uint8Array {
  const shared = sharedWriter?.deref() ? sharedWriter : new WeakRef(new Writer());
  const writer = shared.deref() as Writer;
  // The writer is shared again only after a success. After an error, it would still hold a part of
  // this message.
  sharedWriter = null;
  if (head !== undefined) writer.raw(head);
  try {
    const bytes = type.encode(type.fromPartial(message as never), writer).finish();
    if (bytes.length <= sharedBytesMax) sharedWriter = shared;
    return bytes;
  } catch (cause) {
    throw new EncodeError((cause as Error).message, { cause });
  }
}

/** Decodes a message. Its `bytes` fields are views of the input. @throws ProtobufError */
export function decode<T>(type: MessageType<T>, bytes: Uint8Array): T {
  return read(type, new BinaryReader(bytes, strictUtf8));
}

/** Like `decode`, for values that a program may keep for long. A view would keep the whole message
 * in memory, so `bytes` fields that fill less than half of their buffer are copied. */
export function decodeCopying<T>(type: MessageType<T>, bytes: Uint8Array): T {
  return read(type, new CopyingReader(bytes));
}

/** Like `decode`, for an untrusted message from a client.
 * @throws ProtobufError also if the message has too many fields */
export function decodeRequest<T>(type: MessageType<T>, bytes: Uint8Array): T {
  const reader = new BinaryReader(bytes, strictUtf8);
  if (bytes.length > requestFieldsMax) {
    reader.uint32 = limited(reader.uint32.bind(reader));
    // The items of packed lists have no tags, so the reads of 64-bit numbers are limited too.
    reader.int64 = limited(reader.int64.bind(reader));
    reader.uint64 = limited(reader.uint64.bind(reader));
  }
  return read(type, reader);
}

function limited<T>(next: () => T): () => T {
  let left = requestFieldsMax;
  return () => {
    if (--left < 0) throw new Error('it has too many fields');
    return next();
  };
}

/** The estimated memory of one decoded field or list item, bytes. It is that of the largest kind, a
 * view of bytes. */
const valueBytes = 100;

/** Estimates the memory of a decoded request, bytes. Two bytes on the network can become several
 * hundred. */
export function decodedBytes(request: object): number {
  const open = [request];
  let values = 0;
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    for (const value of Object.values(next)) {
      values += 1;
      if (typeof value === 'object' && value !== null && !ArrayBuffer.isView(value))
        open.push(value);
    }
  }
  return values * valueBytes;
}

function read<T>(type: MessageType<T>, reader: BinaryReader): T {
  try {
    const message = type.decode(reader);
    if (reader.pos < reader.len) throw new Error('it has an invalid tag');
    return message;
  } catch (error) {
    const { message } = error as Error;
    throw new ProtobufError(message.includes('SAFE_INTEGER') ? 'a number is beyond 2^53' : message);
  }
}

function strictUtf8(bytes: Uint8Array): string {
  const text = decodeUtf8(bytes);
  if (text === null) throw new Error('a string is not valid UTF-8');
  return text;
}

/** Neighbouring small fields of a long message share one copy of this many bytes. A buffer for each
 * field took more than half of the time of a client that reads a stream. */
const pieceBytes = 4096;

/** This many small `bytes` fields of a message each get a copy of their own. Later small fields
 * share copies. */
const ownCopiesMax = 16;

/** Copies bytes into a new array of the same class. A Buffer's own `slice` would return a view. */
export function copyOf(bytes: Uint8Array): Uint8Array {
  return Uint8Array.prototype.slice.call(bytes);
}

class CopyingReader extends BinaryReader {
  readonly #message: Uint8Array;
  /** The last copy that small fields share, and its offset in the message; null: there is none
   * yet. */
  #piece: Uint8Array | null = null;
  #pieceAt = 0;
  #smallFields = 0;

  constructor(message: Uint8Array) {
    super(message, strictUtf8);
    this.#message = message;
  }

  override bytes(): Uint8Array {
    const view = super.bytes();
    if (view.length * 2 >= view.buffer.byteLength) return view;
    const isSmall = view.length > 0 && view.length * 4 <= pieceBytes;
    if (!isSmall || ++this.#smallFields <= ownCopiesMax) return copyOf(view);
    const [start, end] = [this.pos - view.length, this.pos];
    if (this.#piece === null || end > this.#pieceAt + pieceBytes) {
      this.#piece = copyOf(this.#message.subarray(start, start + pieceBytes));
      this.#pieceAt = start;
    }
    return this.#piece.subarray(start - this.#pieceAt, end - this.#pieceAt);
  }
}
