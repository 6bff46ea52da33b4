/**
 * Binary formats as tables. One line defines how a field is written and read, so the two cannot
 * differ. The fields are encoded in the order of the table. The type of the values can be derived
 * from the table (`ValueOf`, `UnionOf`), so it cannot differ either.
 */

import { assert } from '../assert.ts';
import { numbersMax } from '../limits.ts';
import { ByteReader } from './byte-reader.ts';
import { ByteWriter } from './byte-writer.ts';
import { WireError } from './wire-error.ts';

/** How a value is written and read. Both throw WireError and nothing else. */
export interface Format<T> {
  write(writer: ByteWriter, value: T): void;
  read(reader: ByteReader): T;
}

/** The type of the objects that a `record` format encodes. Its `maybe` fields are optional. */
export type ValueOf<F> = F extends Format<infer T> ? Flat<WithOptional<T>> : never;

/** The union that a table of variants describes. The field `Tag` has the name of the member. */
export type UnionOf<Tag extends string, Table extends Record<string, Variant<object>>> = {
  [Name in keyof Table]: Flat<Record<Tag, Name> & ValueOf<Table[Name]['body']>>;
}[keyof Table];

type Flat<T> = { readonly [Name in keyof T]: T[Name] };

type WithOptional<T> = Partial<T> & {
  [Name in keyof T as undefined extends T[Name] ? never : Name]: T[Name];
};

/** The writer behind `encode`. Values that are encoded one after the other share its buffer, which
 * saves an allocation for each. */
const shared = new ByteWriter();

/** Encodes a value. The result is a view of a shared buffer of 64 KiB, and keeps all of that buffer
 * in memory. So copy a result that is kept for long. */
export function encode<T>(format: Pick<Format<T>, 'write'>, value: T): Uint8Array {
  // If the previous call threw half-way, its bytes would otherwise precede this value.
  shared.discard();
  format.write(shared, value);
  return shared.finish();
}

/** Decodes the value at the beginning of the bytes. Byte fields of the result are views of `bytes`,
 * not copies. */
export function decode<T>(format: Format<T>, bytes: Uint8Array): T {
  return format.read(new ByteReader(bytes));
}

/** A whole number in 0 … 2⁵³−1. */
export const u64: Format<number> = {
  write: (writer, value) => writer.u64(value),
  read: (reader) => reader.u64(),
};

/** A signed number of 64 bits. It is read as a bigint only beyond ±(2⁵³−1). */
export const i64: Format<number | bigint> = {
  write: (writer, value) => writer.i64(value),
  read: (reader) => reader.i64(),
};

/** A whole number in ±(2⁵³−1). */
export const signed = checked(i64, Number.isSafeInteger, 'a number beyond 2^53') as Format<number>;

/** A whole number from 1 on, or null, which is written as 0. */
export const u64OrNull: Format<number | null> = {
  write: (writer, value) => {
    if (value === 0) throw new WireError('0 where it stands for nothing');
    writer.u64(value ?? 0);
  },
  read: (reader) => reader.u64() || null,
};

/** A whole number in 0 … 255. */
export const u8: Format<number> = {
  write: (writer, value) => writer.u8(value),
  read: (reader) => reader.u8(),
};

/** A whole number in 0 … 2¹⁶−1. */
export const u16: Format<number> = {
  write: (writer, value) => writer.u16(value),
  read: (reader) => reader.u16(),
};

/** A whole number in 0 … 2³²−1. */
export const u32: Format<number> = {
  write: (writer, value) => writer.u32(value),
  read: (reader) => reader.u32(),
};

/** One byte, 0 or 1. */
export const flag: Format<boolean> = {
  write: (writer, value) => writer.u8(value ? 1 : 0),
  read: (reader) => {
    const value = reader.u8();
    if (value > 1) throw new WireError(`a flag of value ${value}`);
    return value === 1;
  },
};

/** A string of at most `bytesMax` bytes. @param name what it is, for errors. */
export function text(bytesMax: number, name: string): Format<string> {
  return {
    write: (writer, value) => writer.utf8(value, bytesMax, name),
    read: (reader) => reader.utf8(bytesMax, name),
  };
}

/** At most `bytesMax` bytes; what is read is a view. @param name what they are, for errors. */
export function bytes(bytesMax: number, name: string): Format<Uint8Array> {
  return {
    write: (writer, value) => writer.bytes(value, bytesMax, name),
    read: (reader) => reader.bytes(bytesMax, name),
  };
}

/** One of a fixed list of values, encoded as one byte with its index in `choices`. */
export function word<Choice>(choices: readonly Choice[]): Format<Choice> {
  return {
    write: (writer, value) => writer.u8(choices.indexOf(value)),
    read: (reader) => {
      const number = reader.u8();
      const value = choices[number];
      if (value === undefined) throw new WireError(`a word of unknown number ${number}`);
      return value;
    },
  };
}

/** A value that may be null: a byte of 1 followed by the value, or a byte of 0 for null. */
export function optional<T>(of: Format<T>): Format<T | null> {
  return {
    write: (writer, value) => {
      flag.write(writer, value !== null);
      if (value !== null) of.write(writer, value);
    },
    read: (reader) => (flag.read(reader) ? of.read(reader) : null),
  };
}

/** A list: its length, then its items. Each item must take at least one byte, so that a forged
 * length soon runs into the end of the input.
 * @param countMax longer lists are rejected. */
export function list<T>(
  count: Format<number>,
  of: Format<T>,
  countMax: number,
  name: string,
): Format<readonly T[]> {
  const check = (length: number): void => {
    if (length > countMax) throw new WireError(`${length} ${name}, more than ${countMax}`);
  };
  return {
    write: (writer, values) => {
      check(values.length);
      count.write(writer, values.length);
      for (const value of values) of.write(writer, value);
    },
    read: (reader) => {
      let left = count.read(reader);
      check(left);
      const values: T[] = [];
      for (; left > 0; left--) values.push(of.read(reader));
      return values;
    },
  };
}

/** All bytes up to the end, as a view. */
export const rest: Format<Uint8Array> = {
  write: (writer, value) => writer.raw(value),
  read: (reader) => reader.raw(reader.remaining),
};

/** Wraps a format so that reading throws WireError for a value that fails `isValid`. Writing is not
 * checked.
 * @param error the error's text. */
export function checked<T>(
  of: Format<T>,
  isValid: (value: T) => boolean,
  error: string,
): Format<T> {
  return {
    write: of.write,
    read: (reader) => {
      const value = of.read(reader);
      if (!isValid(value)) throw new WireError(error);
      return value;
    },
  };
}

/** A field that may be undefined: a byte of 1 followed by the value, or a byte of 0. */
export function maybe<T>(of: Format<T>): Format<T | undefined> {
  return {
    write: (writer, value) => {
      flag.write(writer, value !== undefined);
      if (value !== undefined) of.write(writer, value);
    },
    read: (reader) => (flag.read(reader) ? of.read(reader) : undefined),
  };
}

/** The mark of an `added` field is this many bytes of 255, which begin no valid `u64`, `flag` or
 * `text`. */
const addedMarkBytes = 8;

/**
 * A field that was added to a released format. While the field is undefined it takes no bytes, so
 * released data stays readable, also for released programs. The next field must begin with a `u64`,
 * a `flag` or a `text`. A command that has the field needs a new version of the state machine
 * (`since`).
 */
export function added<T>(of: Format<T>): Format<T | undefined> {
  return {
    write: (writer, value) => {
      if (value === undefined) return;
      for (let count = 0; count < addedMarkBytes; count++) writer.u8(0xff);
      of.write(writer, value);
    },
    read: (reader) => (reader.skipRun(0xff, addedMarkBytes) ? of.read(reader) : undefined),
  };
}

/** A format for each field. */
export type Fields<T> = { readonly [Name in keyof T]-?: Format<T[Name]> };

/** The format of an object: its fields, one after the other, in the order of `fields`. */
export function record<T extends object>(fields: Fields<T>): Format<T> {
  const rows = Object.entries(fields) as [keyof T, Format<T[keyof T]>][];
  return {
    write: (writer, value) => {
      for (const [name, format] of rows) format.write(writer, value[name]);
    },
    read: (reader) => {
      const value: Partial<T> = {};
      for (const [name, format] of rows) {
        const field = format.read(reader);
        if (field !== undefined) value[name] = field;
      }
      return value as T;
    },
  };
}

/** One member of a tagged union: the byte that identifies it on the wire and must never change, and
 * the format of its other fields. */
export interface Variant<T> {
  readonly code: number;
  readonly body: Format<T>;
}

/** The fields of a union's member without its tag. */
type Body<T, Tag extends keyof T, Name> = T extends unknown
  ? Name extends T[Tag]
    ? Omit<T, Tag>
    : never
  : never;

/** The members of a union, by the value of their field `Tag`. */
export type Variants<T, Tag extends keyof T> = {
  readonly [Name in T[Tag] & string]: Variant<Body<T, Tag, Name>>;
};

/** A union: the code of a member, then its body. @param name what it is, for errors. */
export function union<T extends object, Tag extends keyof T & string>(
  tag: Tag,
  variants: Variants<T, Tag>,
  name: string,
): Format<T> {
  const bodies = variants as Readonly<Record<string, Variant<object>>>;
  const readBody = bodyReader<T>(tag, bodies, name);
  return {
    write: (writer, value) => {
      const { code, body } = bodies[value[tag] as string] as Variant<object>;
      writer.u8(code);
      body.write(writer, value);
    },
    read: (reader) => readBody(reader.u8(), reader),
  };
}

/** Returns a function that reads the fields of a union's member, for a caller that has already read
 * the member's code. */
export function bodyReader<T>(
  tag: string,
  variants: Readonly<Record<string, Variant<object>>>,
  name: string,
): (code: number, reader: ByteReader) => T {
  const byCode: ([string, Format<object>] | undefined)[] = [];
  for (const [member, { code, body }] of Object.entries(variants)) {
    assert(byCode[code] === undefined, `${name}: ${code} stands for one thing`);
    byCode[code] = [member, body];
  }
  return (code, reader) => {
    const found = byCode[code];
    if (found === undefined) throw new WireError(`${name} of unknown kind ${code}`);
    const value = found[1].read(reader) as Record<string, unknown>;
    value[tag] = found[0];
    return value as T;
  };
}

/** A recursive format. Values that are nested more than `depthMax` deep are rejected. */
export function nested<T>(of: () => Format<T>, depthMax: number, name: string): Format<T> {
  let depth = 0;
  const within = <R>(work: () => R): R => {
    if (depth >= depthMax) throw new WireError(`${name} nested too deep`);
    depth += 1;
    try {
      return work();
    } finally {
      depth -= 1;
    }
  };
  return {
    write: (writer, value) => within(() => of().write(writer, value)),
    read: (reader) => within(() => of().read(reader)),
  };
}

const two53 = 2 ** 53;

/**
 * A list of numbers, each encoded as a varint of its difference from the previous number. This
 * keeps lease keepalives small: a busy log has many of them, each with many lease ids. A negative
 * difference is written plus 2⁵³.
 */
export const numbers: Format<readonly number[]> = {
  write: (writer, values) => {
    checkCount(values.length);
    writer.u32(values.length);
    let before = 0;
    for (const value of values) {
      if (!Number.isSafeInteger(value) || value < 0) throw new WireError(`${value} is no number`);
      const step = value - before;
      writer.varint(step < 0 ? step + two53 : step);
      before = value;
    }
  },
  read: (reader) => {
    const count = reader.u32();
    checkCount(count);
    if (count > reader.remaining) throw new WireError(`${count} numbers, cut`);
    const values: number[] = [];
    let value = 0;
    for (let i = 0; i < count; i++) {
      const step = reader.varint();
      const up = two53 - value;
      value = step < up ? value + step : step - up;
      values.push(value);
    }
    return values;
  },
};

function checkCount(count: number): void {
  if (count <= numbersMax) return;
  throw new WireError(`${count} numbers, more than the ${numbersMax} allowed`);
}
