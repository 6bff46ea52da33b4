/**
 * Encodes the values that programs send each other, as MessagePack. Node's own `v8.serialize` does
 * not fit: an older Node.js cannot read what a newer one writes, and fleets upgrade one by one.
 *
 * Invariant: a value that MessagePack would change silently is wrapped, or refused.
 */

import { addExtension, Packr } from 'msgpackr/pack';
import { invalidInput } from '../../../core/base/errors.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import { hiddenFieldsOf, hiddenPartOf } from './hidden-parts.ts';

/** The deepest nesting of a value. The limit also finds a value that contains itself. */
const depthMax = 100;

/** After a value above this size, the encoder gets a small buffer again, bytes. It would keep the
 * large one for ever. */
const sharedBytesMax = 4 * 1024 * 1024;

// Without copies, bytes that a program keeps would keep a whole buffer of the network.
const packr = new Packr({ moreTypes: true, copyBuffers: true });

/** A value of which msgpackr would drop a part: the bytes of a text that begins with a byte order
 * mark, or an error and its properties. */
class Wrapped {
  readonly parts: readonly [object, object?];

  constructor(...parts: Wrapped['parts']) {
    this.parts = parts;
  }
}

addExtension({
  Class: Wrapped,
  type: 1,
  write: ({ parts }: Wrapped) => parts,
  read: ([first, properties]: Wrapped['parts']) =>
    properties ? Object.assign(first, properties) : String(first),
});

/** Throws the error for a value with this flaw. */
type Refuse = (flaw: string) => never;

/** How a value is checked. */
interface Rules {
  readonly refuse: Refuse;
  /** Whether an object of a class is refused if its copy would lack some of its fields. */
  readonly needsAllFields: boolean;
}

const byteOrderMark = '\ufeff';

/** A `toJSON` in an object of exactly these classes is ignored, but one in a subclass is called. */
const builtIn = new Set<unknown>([Object, Map, Set, Error, Date, RegExp, ArrayBuffer]);

/**
 * Encodes what JSON can hold, and also undefined, bigints, bytes, dates, maps, sets and errors. An
 * object of another class becomes its `toJSON()`, or a plain object. The result may be a view of a
 * larger buffer.
 * @param name what the value is, for errors
 * @throws QuorateError BAD_REQUEST if the value holds anything else
 */
export function encodeValue(value: unknown, name: string): Uint8Array {
  const refuse = (flaw: string): never => {
    throw invalidInput(`${name} cannot be sent: it has ${flaw}`);
  };
  return encode(value, { refuse, needsAllFields: false });
}

/** Like `encodeValue`, for a value that may be stored and read back. It also refuses an object with
 * fields that its copy would lack, such as private ones. */
export function encodeWhole(value: unknown, name: string): Uint8Array {
  const refuse = (flaw: string): never => {
    throw invalidInput(`${name} cannot be copied: it has ${flaw}`);
  };
  return encode(value, { refuse, needsAllFields: true });
}

function encode(value: unknown, rules: Rules): Uint8Array {
  const bytes = packr.pack(packable(value, 0, rules));
  if (bytes.length > sharedBytesMax) packr.useBuffer(Buffer.allocUnsafeSlow(8192));
  return bytes;
}

/** Decodes the result of `encodeValue`. @throws Error for other bytes */
export function decodeValue(bytes: Uint8Array): unknown {
  // Given a plain Uint8Array, msgpackr would return those in place of Buffers.
  return packr.unpack(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
}

/** A copy of a value, made only of what msgpackr does not change. */
function packable(value: unknown, depth: number, rules: Rules): unknown {
  const refuse: Refuse = rules.refuse;
  if (typeof value === 'function' || typeof value === 'symbol') refuse(`a ${typeof value}`);
  if (typeof value === 'string') {
    if (!value.isWellFormed()) refuse('half of a surrogate pair');
    return value.startsWith(byteOrderMark) ? new Wrapped(Buffer.from(value)) : value;
  }
  if (typeof value !== 'object' || value === null) return value;
  if (depth >= depthMax) refuse(`a cycle, or more than ${depthMax} levels`);
  const copy = (part: unknown) => packable(part, depth + 1, rules);
  const { toJSON, constructor: type } = value as { toJSON?: unknown; constructor: unknown };
  const isList = Array.isArray(value) || ArrayBuffer.isView(value);
  const hasJson = typeof toJSON === 'function' && toJSON !== Date.prototype.toJSON;
  if (hasJson && !isList && !builtIn.has(type)) return copy(toJSON.call(value));
  const hidden = rules.needsAllFields && !builtIn.has(type) ? hiddenFieldsOf(value) : null;
  if (hidden !== null) refuse(`${hidden}: use a plain object, or give its class a toJSON`);
  return value instanceof Error ? packableError(value, copy) : packableObject(value, copy, refuse);
}

function packableError(error: Error, copy: (part: unknown) => unknown): object {
  const bare =
    error instanceof AggregateError
      ? Object.assign(Object.create(AggregateError.prototype), { errors: copy(error.errors) })
      : Object.create(Error.prototype);
  for (const key of ['name', 'message', 'cause'] as const) bare[key] = copy(error[key]);
  const properties = Object.entries(error);
  return properties.length > 0
    ? new Wrapped(bare, copy(Object.fromEntries(properties)) as object)
    : bare;
}

function packableObject(value: object, copy: (part: unknown) => unknown, refuse: Refuse): object {
  const type = value.constructor;
  const kind = Object.prototype.toString.call(value).slice(8, -1);
  // An object of a program's own class arrives as a plain one, so its symbols may stay behind.
  const hidden = kind === 'Object' && type && type !== Object ? null : hiddenPartOf(value);
  if (hidden !== null) refuse(hidden);
  if (Array.isArray(value)) return [...value].map(copy);
  if (value instanceof Set) return new Set(Array.from(value, copy));
  if (value instanceof Map && type === Map)
    return new Map([...value].map(([key, item]) => [copy(key), copy(item)]));
  if ([Date, RegExp, ArrayBuffer].some((leaf) => value instanceof leaf)) return value;
  if (ArrayBuffer.isView(value) && kind !== 'Float16Array') return value;
  if (kind !== 'Object') refuse(`an object of the class ${oneLine(kind, 60)}`);
  const plain: Record<string, unknown> = {};
  for (const key of Object.keys(value)) {
    if (key === '__proto__') refuse('a property named __proto__');
    // msgpackr keeps the mark in a text of up to 64 bytes, such as the first heading of a CSV file.
    if (copy(key) !== key && Buffer.byteLength(key) > 64) refuse('a long name with U+FEFF first');
    plain[key] = copy((value as typeof plain)[key]);
  }
  return plain;
}
