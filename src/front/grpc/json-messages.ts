/**
 * Messages as JSON: names as in the `.proto` files, 64-bit numbers as strings, bytes
 * in base64, and no fields with their default. Source: protobuf.dev, "ProtoJSON format".
 */

import { leaseIdOf } from '../../base/lease-id.js';
import { type Field, type MessageType, ProtobufError } from '../../grpc/protobuf.js';

/** A JSON object. */
export type Json = Readonly<Record<string, unknown>>;

/** The choices of a call. */
export interface JsonStyle {
  readonly bytesAs: 'base64' | 'utf8';
  /** Whether unknown fields are an error. Otherwise they are ignored. */
  readonly isStrict: boolean;
}

/** Converts a message to JSON. */
export function toJson(type: MessageType, value: Json, style: JsonStyle): Json {
  const json: Record<string, unknown> = {};
  for (const name of type.names) {
    const field = type.fields[name] as Field<unknown>;
    const of = value[name];
    if (of === undefined) continue;
    if (field.isRepeated) {
      const list = of as readonly unknown[];
      if (list.length > 0) json[name] = list.map((item) => valueToJson(field, item, style));
    } else {
      const isDefault = of === field.initial || (of as { readonly length?: number }).length === 0;
      if (!isDefault) json[name] = valueToJson(field, of, style);
    }
  }
  return json;
}

function valueToJson(
  { kind, type, valueNames, has32Bits }: Field<unknown>,
  value: unknown,
  style: JsonStyle,
): unknown {
  switch (kind) {
    case 'number':
    case 'id':
      return has32Bits ? value : String(value);
    case 'bytes':
      return Buffer.from(value as Uint8Array).toString(style.bytesAs);
    case 'enum':
      return valueNames?.[value as number] ?? value;
    case 'message':
      return toJson((type as () => MessageType)(), value as Json, style);
    default:
      return value;
  }
}

/** Most values in one text. */
const valuesMax = 1000;

/**
 * Parses objects that follow each other. Long whole numbers become strings, because `JSON.parse`
 * would round them, and etcd's clients send ids of 64 bits as numbers.
 * @throws SyntaxError
 */
export function jsonValues(text: string): readonly unknown[] {
  const values: unknown[] = [];
  const tokens = /[{}"]|-?\d[\d.eE+-]*/g;
  let [part, copied, depth] = ['', 0, 0];
  for (let found = tokens.exec(text); found !== null; found = tokens.exec(text)) {
    const [token] = found;
    if (token === '"') tokens.lastIndex = endOfString(text, tokens.lastIndex);
    else if (token === '{') depth += 1;
    else if (token === '}' && --depth === 0) {
      values.push(JSON.parse(part + text.slice(copied, tokens.lastIndex)));
      [part, copied] = ['', tokens.lastIndex];
      if (values.length > valuesMax) throw new SyntaxError(`more than ${valuesMax} requests`);
    } else if (/^-?[1-9]\d{15,19}$/.test(token)) {
      part += `${text.slice(copied, found.index)}"${token}"`;
      copied = tokens.lastIndex;
    }
  }
  const rest = part + text.slice(copied);
  return values.length > 0 && rest.trim() === '' ? values : [...values, JSON.parse(rest)];
}

/** The position behind the string whose characters begin at `from`. */
function endOfString(text: string, from: number): number {
  const marks = /"|\\./gs;
  marks.lastIndex = from;
  for (let found = marks.exec(text); found !== null; found = marks.exec(text)) {
    if (found[0] === '"') return marks.lastIndex;
  }
  return text.length;
}

/** Reads a message from JSON. @throws ProtobufError */
export function fromJson(type: MessageType, json: unknown, style: JsonStyle): Json {
  if (typeof json !== 'object' || json === null || Array.isArray(json)) {
    throw new ProtobufError('a message is a JSON object');
  }
  const given = new Map(Object.entries(json));
  const value: Record<string, unknown> = {};
  for (const name of type.names) {
    const field = type.fields[name] as Field<unknown>;
    const camelCase = name.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
    const of = given.get(name) ?? given.get(camelCase);
    given.delete(name);
    given.delete(camelCase);
    if (of === undefined || of === null) value[name] = field.initial;
    else if (!field.isRepeated) value[name] = valueFromJson(field, name, of, style);
    else if (Array.isArray(of))
      value[name] = of.map((item) => valueFromJson(field, name, item, style));
    else throw new ProtobufError(`${name} is a list`);
  }
  const [unknown] = given.keys();
  if (style.isStrict && unknown !== undefined) {
    throw new ProtobufError(`unknown field "${unknown}": use ${type.names.join(', ') || 'none'}`);
  }
  return value;
}

function valueFromJson(
  field: Field<unknown>,
  name: string,
  json: unknown,
  style: JsonStyle,
): unknown {
  const { kind, type, valueNames = [] } = field;
  switch (kind) {
    case 'number':
    case 'id':
    case 'enum': {
      const known = valueNames.indexOf(json as string);
      if (known >= 0) return known;
      if (typeof json === 'object') break;
      return wholeFromJson(String(json), name, kind === 'id');
    }
    case 'bool':
      if (typeof json === 'boolean') return json;
      break;
    case 'string':
      if (typeof json === 'string' && json.isWellFormed()) return json;
      break;
    case 'bytes':
      if (typeof json !== 'string') break;
      if (style.bytesAs === 'utf8' || isBase64(json)) {
        return new Uint8Array(Buffer.from(json, style.bytesAs));
      }
      throw new ProtobufError(`${name} is not base64: encode it, or add ?text to the path`);
    default:
      return fromJson((type as () => MessageType)(), json, style);
  }
  throw new ProtobufError(`invalid value for ${name}`);
}

/** A decimal number of 64 bits. A leading zero is rejected, as by etcd: the text may be an id that
 * was copied from a command, and is hexadecimal. */
function wholeFromJson(text: string, name: string, isId: boolean): unknown {
  if (/^-?(?:0|[1-9]\d{0,19})$/.test(text)) {
    const number = Number(text);
    if (!isId || Number.isSafeInteger(number)) return number;
    // The ids of members have no sign. As in gRPC, they have the same 64 bits as signed ones.
    const whole = BigInt(text);
    if (whole >= -(2n ** 63n) && whole < 2n ** 64n) return leaseIdOf(BigInt.asIntN(64, whole));
  }
  throw new ProtobufError(`invalid value for ${name}: write a decimal number of 64 bits`);
}

/** Padding is optional. One character alone encodes no byte. */
function isBase64(text: string): boolean {
  return /^[\w+/-]*={0,2}$/.test(text) && text.replace(/=+$/, '').length % 4 !== 1;
}
