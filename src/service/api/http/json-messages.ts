/**
 * Converts between JSON and encoded messages. Names are those of the `.proto` files. Source:
 * protobuf.dev, "ProtoJSON format". We add bytes as text, and errors that say what to do.
 */

import {
  type DescField,
  type DescMessage,
  fromBinary,
  fromJson,
  type JsonObject,
  type JsonValue,
  ScalarType,
  toBinary,
  toJson,
} from '@bufbuild/protobuf';
import { type ReflectMessage, reflect } from '@bufbuild/protobuf/reflect';
import { hasMoreItems, jsonValues } from '../../../core/base/encoding/json-text.ts';
import { ProtobufError } from '../../../core/wire/protobuf.ts';

/** The options for converting the messages of one call to and from JSON. */
export interface JsonStyle {
  readonly bytesAs: 'base64' | 'utf8';
  /** Whether unknown fields are an error. Otherwise they are ignored. */
  readonly isStrict: boolean;
  /** Whether an empty bound of a range is an error (`boundOf`). @default false */
  readonly guardsRanges?: boolean;
}

/** Converts an encoded message to JSON. */
export function jsonOf(type: DescMessage, bytes: Uint8Array, style: JsonStyle): JsonValue {
  const message = fromBinary(type, bytes);
  const taken: Buffer[] = [];
  takeBytes(reflect(type, message, false), taken);
  const json = toJson(type, message, { useProtoFieldName: true });
  return mapScalars(type, json, style, ({ scalar }, value) => {
    if (scalar !== ScalarType.BYTES) return value;
    const position = Number(Buffer.from(value as string, 'base64').toString());
    return (taken[position] as Buffer).toString(style.bytesAs);
  });
}

/**
 * Moves the values of all `bytes` fields to `taken`, and replaces each by its position in that
 * list, as decimal text. The protobuf library makes base64 one character at a time, so each MiB
 * would take 45 MiB of the heap.
 */
function takeBytes(message: ReflectMessage, taken: Buffer[]): void {
  const take = (value: unknown): Uint8Array => {
    const { buffer, byteOffset, length } = value as Uint8Array;
    return Buffer.from(`${taken.push(Buffer.from(buffer, byteOffset, length)) - 1}`);
  };
  for (const field of message.fields) {
    if ((!field.message && field.scalar !== ScalarType.BYTES) || !message.isSet(field)) continue;
    if (field.fieldKind === 'message') takeBytes(message.get(field), taken);
    else if (field.fieldKind === 'scalar') message.set(field, take(message.get(field)));
    else if (field.fieldKind === 'list') {
      const list = message.get(field);
      for (const [at, item] of list.entries()) {
        if (field.message) takeBytes(item as ReflectMessage, taken);
        else list.set(at, take(item));
      }
    }
  }
}

/** Encodes a message that is given as JSON. @throws ProtobufError */
export function bytesOf(type: DescMessage, json: unknown, style: JsonStyle): Uint8Array {
  try {
    const standard = mapScalars(type, json as JsonValue, style, (field, value) => {
      if (field.scalar === ScalarType.UINT64 && Number(value) < 0)
        throw new Error(`${field.name} must be from 0 on`);
      if (typeof value !== 'string') return value;
      const text = standardText(field, value, style);
      return style.guardsRanges && field.scalar === ScalarType.BYTES ? boundOf(field, text) : text;
    });
    return toBinary(type, fromJson(type, standard));
  } catch (error) {
    throw new ProtobufError((error as Error).message);
  }
}

/** The messages in which an empty `key` would delete or grant all keys before `end`. */
const withGuardedKey = ['DeleteRequest', 'Permission'];

/**
 * Checks a `bytes` field that may bound a range. Scripts build JSON from variables, and an unset
 * variable must not widen a range. So "after all keys" is one zero byte here, as in etcd.
 * @returns the field in base64, as gRPC has it
 * @throws Error if the bound is empty
 */
function boundOf({ name, parent }: DescField, base64: string): string {
  const isEnd = name === 'end';
  if (!isEnd && !(name === 'key' && withGuardedKey.includes(parent.name))) return base64;
  const bytes = Buffer.from(base64, 'base64');
  if (bytes.length > 0) return isEnd && bytes.length === 1 && bytes[0] === 0 ? '' : base64;
  const other = isEnd
    ? 'to end after all keys, give a zero byte ("AA==", or "\\u0000" with ?text)'
    : 'to begin before all keys, give only end';
  throw new Error(`${name} is empty: perhaps a variable is not set; ${other}`);
}

/** Returns a copy of a JSON message with `map` applied to each scalar, and without unknown fields.
 * @throws Error if the JSON does not fit the type */
function mapScalars(
  type: DescMessage,
  json: JsonValue,
  style: JsonStyle,
  map: (field: DescField, value: JsonValue) => JsonValue,
): JsonValue {
  if (typeof json !== 'object' || json === null || Array.isArray(json)) {
    throw new Error('a message is a JSON object');
  }
  const mapped: JsonObject = {};
  for (const [name, value] of Object.entries(json)) {
    const field = type.fields.find((each) => each.name === name || each.jsonName === name);
    if (field === undefined && style.isStrict) {
      const known = type.fields.map((each) => each.name).join(', ');
      throw new Error(`unknown field "${name}": use ${known || 'none'}`);
    }
    if (field === undefined || value === null) continue;
    const one = (item: JsonValue): JsonValue =>
      field.message ? mapScalars(field.message, item, style, map) : map(field, item);
    if (field.fieldKind !== 'list') mapped[name] = one(value);
    else if (Array.isArray(value)) mapped[name] = value.map(one);
    else throw new Error(`${name} is a list`);
  }
  return mapped;
}

/** Checks a string value of a request, and converts it to standard ProtoJSON.
 * @throws Error if the value is invalid */
function standardText({ name, scalar }: DescField, text: string, style: JsonStyle): string {
  if (scalar === ScalarType.BYTES) {
    if (style.bytesAs === 'utf8') return Buffer.from(text).toString('base64');
    // Base64 padding is optional. But a last group of one character encodes no byte, and is
    // rejected.
    if (/^[\w+/-]*={0,2}$/.test(text) && text.replace(/=+$/, '').length % 4 !== 1) return text;
    throw new Error(`${name} is not base64: encode it, or add ?text to the path`);
  }
  if (scalar === ScalarType.STRING && /\p{Surrogate}/u.test(text)) {
    throw new Error(`invalid value for ${name}: it has half of a surrogate pair`);
  }
  const is64Bits = scalar === ScalarType.INT64 || scalar === ScalarType.UINT64;
  // As in etcd, a 64-bit number with a leading zero is rejected: it may be a hexadecimal id that
  // was copied from the output of a command.
  if (!is64Bits) return text;
  const number = /^-?(?:0|[1-9]\d{0,19})$/.test(text) ? BigInt(text) : null;
  const wrap = scalar === ScalarType.INT64 ? BigInt.asIntN : BigInt.asUintN;
  if (number !== null && wrap(64, number) === number) return text;
  throw new Error(`invalid value for ${name}: write a decimal number of 64 bits`);
}

/** The most JSON requests in the body of one HTTP request. */
const valuesMax = 1000;

/** The most objects, lists and commas in the body of one HTTP request. Each takes microseconds and
 * hundreds of bytes to convert. A transaction of `txnOpsMax` puts has 66,000. */
const itemsMax = 100_000;

/** Parses the JSON requests in a body. @throws SyntaxError */
export function requestsIn(text: string): readonly unknown[] {
  if (!hasMoreItems(text, itemsMax)) return jsonValues(text, valuesMax);
  throw new SyntaxError(`more than ${itemsMax} fields and items: send less, or use gRPC`);
}
