/**
 * The rule that messages and state machines share: an object is refused if a copy of its items
 * would lack a part of it. Both encodings see only the items of a collection, and the properties of
 * a plain object that have names.
 */

import { isDeepStrictEqual } from 'node:util';

/** Describes the part of a built-in or plain object that a copy would lack; null: there is none. */
export function hiddenPartOf(value: object): string | null {
  const isEnumerable = (key: symbol) => Object.prototype.propertyIsEnumerable.call(value, key);
  if (Object.getOwnPropertySymbols(value).some(isEnumerable)) return 'a symbol as a key';
  if (Array.isArray(value)) {
    // The search ends at the first hole, so an array with a huge index costs nothing.
    if (value.findIndex((item, at) => item === undefined && !(at in value)) >= 0) {
      return 'an array with holes';
    }
    // Listing the keys of a long array or of bytes would make a text of each index.
    const isList =
      value.length < 64
        ? Object.keys(value).length === value.length
        : isDeepStrictEqual(value, value.slice());
    return isList ? null : 'an array with named properties';
  }
  if (ArrayBuffer.isView(value) && 'subarray' in value) {
    const bare = (value as Uint8Array).subarray();
    return isDeepStrictEqual(value, bare) ? null : 'bytes with named properties';
  }
  const kind = Object.prototype.toString.call(value);
  if (kind === '[object Object]' || Object.keys(value).length === 0) return null;
  return `an object of the class ${kind.slice(8, -1)} with named properties`;
}

/** How a class uses a private field in its source, also after a compiler has rewritten that. */
const privateField = /\.#[\p{ID_Start}_$]|_+(?:classPrivateField|private(?:Add|Get))|\.set\(this,/u;

const classesWithPrivateFields = new WeakMap<object, boolean>();

/** Describes the fields of an object of a class that a copy would lack; null: there are none.
 * JavaScript shows private fields only in the source of their class. */
export function hiddenFieldsOf(value: object): string | null {
  const name = `an object of the class ${value.constructor?.name}`;
  for (let at = Object.getPrototypeOf(value); at !== null; at = Object.getPrototypeOf(at)) {
    const isPrivate = (prototype: object) => privateField.test(String(prototype.constructor));
    if (classesWithPrivateFields.getOrInsertComputed(at, isPrivate)) {
      return `${name} with private fields`;
    }
  }
  if (Object.prototype.toString.call(value) !== '[object Object]') return null;
  const hasHidden = Reflect.ownKeys(value).length > Object.keys(value).length;
  return hasHidden ? `${name} with a symbol as a key, or a field that is not enumerable` : null;
}
